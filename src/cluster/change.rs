//! Which RPCs change something, and how to find out whether one was applied.

/// What a request changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Keys,
    History,
    Leases,
    Members,
    /// The leader, or the target version of a downgrade.
    Status,
    Defragmentation,
    Authentication,
    Users,
    Roles,
}

impl Change {
    /// Returns what the RPC with this path changes, or `None` if it only reads.
    pub fn of(path: &str) -> Option<Self> {
        Some(match path.rsplit('/').next()? {
            "Put" | "DeleteRange" | "Txn" => Self::Keys,
            "Compact" => Self::History,
            "LeaseGrant" | "LeaseRevoke" => Self::Leases,
            "MoveLeader" | "Downgrade" => Self::Status,
            "Defragment" => Self::Defragmentation,
            "AuthEnable" | "AuthDisable" => Self::Authentication,
            name if name.ends_with("Get") || name.ends_with("List") => return None,
            name if name.starts_with("Member") => Self::Members,
            name if name.starts_with("User") => Self::Users,
            name if name.starts_with("Role") => Self::Roles,
            _ => return None,
        })
    }

    /// Returns the hint for a request whose response is missing.
    pub fn hint(self) -> String {
        let command = match self {
            Self::Keys => "get KEY",
            Self::History => "get KEY --rev 1",
            Self::Leases => "lease list",
            Self::Members => "member list",
            Self::Status | Self::Defragmentation => "endpoint status --cluster",
            Self::Authentication => "auth status",
            Self::Users => "user get NAME",
            Self::Roles => "role get NAME",
        };
        format!("check the result before you repeat it, with `etcdctl {command}`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_writes_change_something() {
        for path in [
            "KV/Put",
            "KV/Txn",
            "Maintenance/Defragment",
            "Auth/UserAdd",
            "Auth/RoleGrantPermission",
        ] {
            assert!(Change::of(path).is_some(), "{path}");
        }
        for path in [
            "KV/Range",
            "Auth/UserGet",
            "Auth/RoleList",
            "Maintenance/Status",
            "Cluster/MemberList",
        ] {
            assert_eq!(Change::of(path), None, "{path}");
        }
    }
}
