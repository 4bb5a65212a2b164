//! Certificate extensions that restrict what a CA may issue.

use std::collections::BTreeSet;

use crate::cluster::tls::der::{BIT_STRING, BOOLEAN, INTEGER, OCTET_STRING, OID, Reader, context};
use crate::cluster::tls::policy::Policies;

const BASIC_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 0x13];
const NAME_CONSTRAINTS: &[u8] = &[0x55, 0x1d, 0x1e];
const KEY_USAGE: &[u8] = &[0x55, 0x1d, 0x0f];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 0x1d, 0x25];

/// Tags of the names that Go compares with name constraints: e-mail addresses, DNS names, URIs and IP addresses.
const KNOWN_NAMES: [u8; 4] = [0x81, 0x82, 0x86, 0x87];

/// The parsed extensions. The default is a certificate without extensions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Extensions<'a> {
    pub ca: bool,
    /// The byte of the certificate with the CA flag, if the flag is set.
    pub ca_flag: Option<&'a u8>,
    /// Maximum number of CAs between this one and the server's certificate.
    pub path_length: Option<u64>,
    /// Whether its key may sign certificates.
    pub signs: bool,
    /// Whether it has critical name constraints that Go does not support.
    pub unknown_constraints: bool,
    pub policies: Policies<'a>,
    /// The bytes of the certificate that mark policy extensions as critical.
    pub critical_policy_flags: Vec<&'a u8>,
}

impl Default for Extensions<'_> {
    fn default() -> Self {
        Self {
            ca: false,
            ca_flag: None,
            path_length: None,
            signs: true,
            unknown_constraints: false,
            policies: Policies::default(),
            critical_policy_flags: Vec::new(),
        }
    }
}

/// Parses the extensions of a certificate. Returns Go's message on errors.
pub fn read<'a>(tbs: &mut Reader<'a>) -> Result<Extensions<'a>, &'static str> {
    const MALFORMED: &str = "x509: malformed extensions";
    let mut list = Reader(tbs.read(context(3)).ok_or(MALFORMED)?).sequence().ok_or(MALFORMED)?;
    let mut found = Extensions::default();
    let mut seen = BTreeSet::new();
    while !list.is_empty() {
        let mut extension = list.sequence().ok_or("x509: malformed extension")?;
        let oid = extension.read(OID).ok_or("x509: malformed extension OID field")?;
        let critical = match extension.next_is(BOOLEAN).then(|| extension.read(BOOLEAN)) {
            None | Some(Some([0])) => None,
            Some(Some([flag @ 0xff])) => Some(flag),
            Some(_) => return Err("x509: malformed extension critical field"),
        };
        let value = extension.read(OCTET_STRING).ok_or("x509: malformed extension value field")?;
        // A second extension could lift the constraints of the first.
        if !seen.insert(oid) {
            return Err("x509: certificate contains duplicate extensions");
        }
        match oid {
            BASIC_CONSTRAINTS => {
                const INVALID: &str = "x509: invalid basic constraints";
                let mut inside = Reader(value).sequence().ok_or(INVALID)?;
                if inside.next_is(BOOLEAN) {
                    found.ca_flag = match inside.read(BOOLEAN) {
                        Some([0]) => None,
                        Some([flag @ 0xff]) => Some(flag),
                        _ => return Err(INVALID),
                    };
                    found.ca = found.ca_flag.is_some();
                }
                if inside.next_is(INTEGER) {
                    let most =
                        inside.unsigned().filter(|digits| digits.len() < 8).ok_or(INVALID)?;
                    let most = most.iter().fold(0, |sum, &digit| (sum << 8) | u64::from(digit));
                    found.path_length = Some(most);
                }
            }
            KEY_USAGE => {
                const SIGNS_CERTIFICATES: u8 = 0x04;
                let Some([0..8, bits @ ..]) = Reader(value).read(BIT_STRING) else {
                    return Err("x509: invalid key usage");
                };
                let (first, second) = (bits.first().unwrap_or(&0), bits.get(1).unwrap_or(&0));
                // As in Go, an empty key usage is no restriction.
                let any = *first != 0 || second & 0x80 != 0;
                found.signs = !any || first & SIGNS_CERTIFICATES != 0;
            }
            NAME_CONSTRAINTS => {
                const INVALID: &str = "x509: invalid NameConstraints extension";
                let mut inside = Reader(value).sequence().ok_or(INVALID)?;
                let subtrees =
                    [context(0), context(1)].map(|tag| inside.read(tag).unwrap_or_default());
                if !inside.is_empty() {
                    return Err(INVALID);
                }
                if subtrees.iter().all(|subtrees| subtrees.is_empty()) {
                    return Err("x509: empty name constraints extension");
                }
                for mut subtrees in subtrees.map(Reader) {
                    while !subtrees.is_empty() {
                        let mut subtree = subtrees.sequence().ok_or(INVALID)?;
                        let name = subtree.any().ok_or(INVALID)?;
                        found.unknown_constraints |=
                            critical.is_some() && !KNOWN_NAMES.contains(&name.tag);
                    }
                }
            }
            EXTENDED_KEY_USAGE => {
                const INVALID: &str = "x509: invalid extended key usages";
                let mut purposes = Reader(value).sequence().ok_or(INVALID)?;
                while !purposes.is_empty() {
                    purposes.read(OID).ok_or(INVALID)?;
                }
            }
            _ => {
                if found.policies.read(oid, value)? {
                    found.critical_policy_flags.extend(critical);
                }
            }
        }
    }
    Ok(found)
}
