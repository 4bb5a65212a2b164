//! The README and the guides that need a control-plane node with mutual TLS.

use std::fs;
use std::time::Duration;

use super::{Guide, Sandbox};
use crate::support::certs::{Authority, CertSpec};

const PKI: &str = "/etc/kubernetes/pki/etcd";

/// A sandbox with the files of a kubeadm node. No endpoint is set, so commands have to discover or name the server.
struct Node {
    sandbox: Sandbox,
    authority: Authority,
}

impl Node {
    /// Starts a server whose certificate expires in 11 days.
    fn start() -> Option<Self> {
        let mut node = Self { sandbox: Sandbox::start()?, authority: Authority::new("etcd-ca") };
        node.issue_server(&CertSpec { days: Some(11), ..CertSpec::default() });
        let Self { sandbox, authority } = &mut node;
        for name in ["client", &format!("{PKI}/healthcheck-client")] {
            issue_client(sandbox, authority, name);
        }
        sandbox.write("ca.crt", &authority.cert);
        sandbox.write(&format!("{PKI}/ca.crt"), &authority.cert);
        let root = sandbox.folder.path().display().to_string();
        sandbox.etcd().restart_with(&[
            &format!("--cert-file={root}{PKI}/server.crt"),
            &format!("--key-file={root}{PKI}/server.key"),
            &format!("--trusted-ca-file={root}{PKI}/ca.crt"),
            "--client-cert-auth",
        ]);
        let address = sandbox.etcd().address();
        sandbox.names.push((address.clone(), "10.0.0.4:2379"));
        sandbox.names.push((format!("{root}/etc/"), "/etc/"));
        sandbox.connection = vec![
            ("ETCDCTL_DISCOVERY", String::new()),
            ("ETCDCTL_DISCOVERY_LOCAL", address),
            ("ETCDCTL_DISCOVERY_PROC", format!("{root}/proc")),
            ("ETCDCTL_DISCOVERY_ROOT", root),
        ];
        Some(node)
    }

    /// Replaces the files of the server's certificate, without a restart.
    fn issue_server(&self, spec: &CertSpec<'_>) {
        let pair = self.authority.issue(&CertSpec { common_name: "node-1", ..*spec });
        self.sandbox.write(&format!("{PKI}/server.crt"), &pair.cert);
        self.sandbox.write(&format!("{PKI}/server.key"), &pair.key);
    }
}

/// Writes `NAME.crt` and `NAME.key`.
fn issue_client(sandbox: &Sandbox, authority: &Authority, name: &str) {
    let pair = authority.issue(&CertSpec { common_name: "admin", ..CertSpec::default() });
    sandbox.write(&format!("{name}.crt"), &pair.cert);
    sandbox.write(&format!("{name}.key"), &pair.key);
}

#[test]
fn the_readme_connects_with_tls_finds_a_problem_saves_a_backup_and_restores_a_key() {
    let Some(Node { sandbox, .. }) = Node::start() else { return };
    let mut guide = Guide::open("../README.md");
    guide.run_until("import", &sandbox);
    let run = |line: &str| sandbox.shell(line, Duration::from_secs(60)).assert_succeeds().stdout;
    let get = "etcdctl get /registry/namespaces/default -w raw";
    let value = run(get);
    assert_eq!(run("etcdctl del /registry/namespaces/default"), b"1\n");
    guide.finish(&sandbox);
    assert_eq!(run(get), value);
}

#[test]
fn the_guide_to_connecting_works_and_lists_certificates_that_are_discovered() {
    let Some(Node { sandbox, authority }) = Node::start() else { return };
    let mut guide = Guide::open("connect.md");
    guide.finish(&sandbox);
    for name in ["kubeadm", "k3s", "RKE2", "OpenShift", "Talos"] {
        let row = guide.text.lines().find(|line| line.starts_with(&format!("| {name} |"))).unwrap();
        let paths: Vec<_> = row.split('`').skip(1).step_by(2).collect();
        let [folder, ca, cert] = paths[..] else { panic!("{row}") };
        let ca = sandbox.write(&format!("{folder}/{ca}"), &authority.cert);
        issue_client(&sandbox, &authority, &format!("{folder}/{}", cert.trim_end_matches(".crt")));
        let outcome = sandbox.shell("etcdctl get key", Duration::from_secs(60)).assert_succeeds();
        assert!(outcome.said().contains(&format!("certificates of {name} in")), "{outcome}");
        fs::remove_file(ca).unwrap();
    }
}

#[test]
fn the_guide_to_certificates_renews_one_without_a_restart_and_a_ca_with_one() {
    let Some(mut node) = Node::start() else { return };
    let flags = "--cacert ca.crt --cert client.crt --key client.key";
    let endpoint = node.sandbox.etcd().address();
    let line = format!(
        "etcdctl context set node --endpoints https://{endpoint} {flags}\netcdctl context use node"
    );
    node.sandbox.example(&line, Duration::from_secs(60)).assert_succeeds();
    let mut guide = Guide::open("certificates.md");
    guide.run_until("etcdctl get", &node.sandbox);
    node.issue_server(&CertSpec { years: (2000, 2025), ..CertSpec::default() });
    guide.run_next(&node.sandbox);
    node.issue_server(&CertSpec { days: Some(365), ..CertSpec::default() });
    guide.run_until("new.crt", &node.sandbox);

    let Node { mut sandbox, authority } = node;
    let successor = Authority::new("new-ca");
    issue_client(&sandbox, &successor, "new");
    sandbox.write(&format!("{PKI}/ca.crt"), &(authority.cert + &successor.cert));
    guide.run_next(&sandbox);
    sandbox.etcd().restart();
    guide.finish(&sandbox);
}
