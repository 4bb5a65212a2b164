//! Rules for the issuers of a server certificate, each violated separately. Both clients accept the same chains.

use etcdctl::cluster::tls::TlsCause;
use rcgen::{
    BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa,
    KeyUsagePurpose, NameConstraints, date_time_ymd,
};

use crate::support::certs::{Authority, CertSpec, ClientAuth, Folder, Pair, extension};
use crate::tls::proxy::{self, TlsProxy};
use crate::tls::servers::{Connection, check_connections};
use crate::tls::{official_successes, ours, reference, with_ca};

type Change = fn(&mut CertificateParams);

/// A rule for a CA: its description, the change to the CA's certificate, and the error for certificates that it issued,
/// if they are rejected.
type Rule = (&'static str, Change, Option<&'static str>);

const NO_SIGNING: &str = "it may not sign certificates";
const NO_SERVERS: &str = "its extended key usage excludes servers";
const NO_SUCH_NAMES: &str = "its name constraints exclude the server's names";
const TOO_LONG: &str = "its path length constraint is exceeded";
const UNKNOWN_EXTENSION: &str = "it has an unknown critical extension";

fn only_names_below(ca: &mut CertificateParams, name: &str) {
    ca.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName(name.to_owned())],
        excluded_subtrees: Vec::new(),
    });
}

fn path_length(ca: &mut CertificateParams, most: u8) {
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(most));
}

/// Rules for roots and intermediate CAs.
const RULES: [Rule; 9] = [
    ("may sign certificates", |ca| ca.key_usages = vec![KeyUsagePurpose::KeyCertSign], None),
    (
        "may not sign certificates",
        |ca| ca.key_usages = vec![KeyUsagePurpose::DigitalSignature],
        Some(NO_SIGNING),
    ),
    ("not a CA", |ca| ca.is_ca = IsCa::ExplicitNoCa, Some(NO_SIGNING)),
    (
        "any extended key usage",
        |ca| ca.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any],
        None,
    ),
    (
        "only for client authentication",
        |ca| ca.extended_key_usages = vec![ClientAuth],
        Some(NO_SERVERS),
    ),
    ("name constraints with the name", |ca| only_names_below(ca, "localhost"), None),
    (
        "name constraints without the name",
        |ca| only_names_below(ca, "etcd.test"),
        Some(NO_SUCH_NAMES),
    ),
    (
        "an unknown extension",
        |ca| ca.custom_extensions = vec![extension(&[1, 2, 3], &[5, 0], false)],
        None,
    ),
    (
        "an unknown critical extension",
        |ca| ca.custom_extensions = vec![extension(&[1, 2, 3], &[5, 0], true)],
        Some(UNKNOWN_EXTENSION),
    ),
];

/// Rules for the root of a chain with an intermediate CA.
const ROOT_RULES: [Rule; 2] = [
    ("path length 0", |ca| path_length(ca, 0), Some(TOO_LONG)),
    ("path length 1", |ca| path_length(ca, 1), None),
];

/// A rule for intermediate CAs.
const EXPIRED: Rule =
    ("expired", |ca| ca.not_after = date_time_ymd(2001, 1, 1), Some("it has expired"));

#[test]
fn issuers_are_verified_by_the_rules_of_the_official_client() {
    let Some(program) = reference("3.7", "etcd") else { return };
    let etcd = proxy::start(&program, &[]);
    let folder = Folder::new();
    let mut connections = Vec::new();
    // Server certificates with the CA flag are verified by separate code, with the same result.
    for flag in [false, true] {
        let says = CertSpec { ca: flag, ..CertSpec::default() };
        let mut add = |what, root: &Authority, pair: &Pair, why: Option<&'static str>| {
            let port = TlsProxy::new(pair).before(&etcd);
            let files = with_ca(&folder.write(&format!("{port}.pem"), &root.cert));
            let wanted = why.map_or(Ok(()), |why| Err(TlsCause::InvalidIssuer(why)));
            connections.push(Connection { what, host: "localhost", port, files, wanted });
        };
        for (what, change, why) in RULES {
            let root = Authority::with("root", change);
            add(what, &root, &root.issue(&says), why);
        }
        let root = Authority::new("root");
        for (what, change, why) in RULES.into_iter().chain([EXPIRED]) {
            add(what, &root, &root.below_with("middle", change).issue(&says), why);
        }
        for (what, change, why) in ROOT_RULES {
            let root = Authority::with("root", change);
            add(what, &root, &root.below("middle").issue(&says), why);
        }
    }
    check_connections(&connections);
}

#[test]
fn extensions_are_checked_even_if_the_server_certificate_is_in_the_ca_file() {
    let Some(program) = reference("3.7", "etcd") else { return };
    let etcd = proxy::start(&program, &[]);
    let folder = Folder::new();
    let root = Authority::new("root");
    let root_file = folder.write("root.pem", &root.cert);
    let unknown = "the server's certificate has an unknown critical extension";
    let cases: [(&'static str, Change, _); 3] = [
        ("no further extension", |_| (), Ok(())),
        (
            "any extended key usage",
            |cert| cert.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any],
            Ok(()),
        ),
        (
            "an unknown critical extension",
            |cert| cert.custom_extensions = vec![extension(&[1, 2, 3], &[5, 0], true)],
            Err(TlsCause::Other(unknown.to_owned())),
        ),
    ];
    let mut connections = Vec::new();
    for (what, change, wanted) in cases {
        for flag in [false, true] {
            let pair = root.issue_with(&CertSpec { ca: flag, ..CertSpec::default() }, change);
            let port = TlsProxy::new(&pair).before(&etcd);
            let server_file = folder.write(&format!("{port}.pem"), &pair.cert);
            for file in [&root_file, &server_file] {
                let (files, wanted) = (with_ca(file), wanted.clone());
                connections.push(Connection { what, host: "localhost", port, files, wanted });
            }
        }
    }
    check_connections(&connections);
}

/// Returns whether the official client and ours accept a server certificate with an additional extension.
fn accepted_with(oid: &[u64], content: &[u8]) -> Option<(bool, bool)> {
    let (program, etcdctl) = (reference("3.7", "etcd")?, reference("3.7", "etcdctl")?);
    let etcd = proxy::start(&program, &[]);
    let folder = Folder::new();
    let root = Authority::new("root");
    let says = CertSpec { purposes: &[], ..CertSpec::default() };
    let pair = root.issue_with(&says, |cert| {
        cert.custom_extensions = vec![extension(oid, content, false)];
    });
    let port = TlsProxy::new(&pair).before(&etcd);
    let files = with_ca(&folder.write("root.pem", &root.cert));
    let theirs = official_successes(&etcdctl, &[("localhost", port, &files)]);
    Some((theirs == [true], ours("localhost", port, &files).is_ok()))
}

#[test]
fn on_purpose_an_empty_extended_key_usage_is_rejected() {
    let Some(accepted) = accepted_with(&[2, 5, 29, 37], &[0x30, 0]) else { return };
    assert_eq!(accepted, (true, false));
}

#[test]
fn on_purpose_irrelevant_extensions_are_not_parsed() {
    // Authority information access, which has the URL of the OCSP server.
    let Some(accepted) = accepted_with(&[1, 3, 6, 1, 5, 5, 7, 1, 1], &[5, 0]) else { return };
    assert_eq!(accepted, (false, true));
}

#[test]
fn on_purpose_a_wildcard_for_a_top_level_domain_is_rejected() {
    let Some(program) = reference("3.7", "etcd") else { return };
    let etcd = proxy::start(&program, &[]);
    let folder = Folder::new();
    let root = Authority::new("root");
    let files = with_ca(&folder.write("root.pem", &root.cert));
    let port = TlsProxy::new(&root.issue(&CertSpec { names: &["*.test"], ..CertSpec::default() }))
        .before(&etcd);
    assert!(matches!(ours("etcd.test", port, &files), Err(TlsCause::NameMismatch { .. })));
}

/// Adds critical policy extensions by their names.
fn with_policies(names: &str) -> impl FnOnce(&mut CertificateParams) {
    let lookup = |name| {
        let (id, content): (u64, &[u8]) = match name {
            "a" => (32, b"\x30\x06\x30\x04\x06\x02\x2a\x01"),
            "b" => (32, b"\x30\x06\x30\x04\x06\x02\x2a\x02"),
            "any" => (32, b"\x30\x08\x30\x06\x06\x04\x55\x1d\x20\x00"),
            "a=b" => (33, b"\x30\x0a\x30\x08\x06\x02\x2a\x01\x06\x02\x2a\x02"),
            "a=any" => (33, b"\x30\x0c\x30\x0a\x06\x02\x2a\x01\x06\x04\x55\x1d\x20\x00"),
            "required" => (36, b"\x30\x03\x80\x01\x00"),
            "required-after-2" => (36, b"\x30\x03\x80\x01\x02"),
            "no-mapping" => (36, b"\x30\x03\x81\x01\x00"),
            "no-any" => (54, b"\x02\x01\x00"),
            _ => panic!("unknown extension {name}"),
        };
        extension(&[2, 5, 29, id], content, true)
    };
    move |cert| cert.custom_extensions = names.split_whitespace().map(lookup).collect()
}

#[test]
fn critical_policy_extensions_are_accepted_and_enforced_as_by_the_official_client() {
    let Some(program) = reference("3.7", "etcd") else { return };
    let etcd = proxy::start(&program, &[]);
    let folder = Folder::new();
    // The extensions of the root, two intermediate CAs, and the server.
    let chains = [
        ("a a=b required no-any | | |", true),
        ("| no-mapping no-any | a a=b | a", true),
        ("| a required | a | a", true),
        ("| a required | a | b", false),
        ("| a required | | a", false),
        ("| any required | any | b", true),
        ("| a required | any | b", false),
        ("| a required no-any | any | a", false),
        ("| a required | a a=b | b", true),
        ("| a required | a a=b | a", false),
        ("| a no-mapping | a a=b required | b", false),
        ("| a | a a=any | a", false),
        ("| | required-after-2 |", true),
        ("| required-after-2 | |", false),
        ("| | | a required", false),
    ];
    check_connections(&chains.map(|(what, is_valid)| {
        let names: Vec<&str> = what.split('|').collect();
        let root = Authority::with("root", with_policies(names[0]));
        let upper = root.below_with("upper", with_policies(names[1]));
        let lower = upper.below_with("lower", with_policies(names[2]));
        let mut pair = lower.issue_with(&CertSpec::default(), with_policies(names[3]));
        pair.cert += &upper.cert;
        let port = TlsProxy::new(&pair).before(&etcd);
        let files = with_ca(&folder.write(&format!("{port}.pem"), &root.cert));
        let violated = TlsCause::InvalidIssuer("its policy constraints are not satisfied");
        let wanted = is_valid.then_some(()).ok_or(violated);
        Connection { what, host: "localhost", port, files, wanted }
    }));
}
