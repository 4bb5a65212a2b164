//! Triggers every cause of connection and request errors, and checks the message and the hint.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::time::Duration;

use crate::docs::documented_causes;
use crate::quorum::without_quorum;
use crate::support::certs::{Authority, CertSpec, ClientAuth, Folder, Pair, fixture};
use crate::support::fake::Kv;
use crate::support::live::{Live, line};
use crate::support::relay::FullBacklog;
use crate::support::{Etcd, Fake, Outcome, Run, project, skip_unsupported, words};
use crate::tls::proxy::TlsProxy;

/// Declares the test of each cause. `every_cause_has_a_test` fails if one is missing.
macro_rules! cause_tests {
    ($($cause:ident => $test:ident;)*) => {
        const TESTED: &[&str] = &[$(stringify!($cause)),*];
        mod each {
            $(#[test] fn $test() { super::$test(); })*
        }
    };
}

cause_tests! {
    // No connection.
    Address => missing_port_is_reported;
    NameNotFound => unknown_host_name_is_reported;
    NameServer => failing_name_server_is_retried_and_reported;
    Refused => refused_connection_is_reported;
    NoRoute => unreachable_network_is_reported;
    Socket => missing_unix_socket_is_reported;
    ConnectTimeout => connection_timeout_is_reported;
    NoResponse => unresponsive_server_is_reported;
    Proxy => unavailable_proxy_is_reported;
    ProxyRefused => proxy_error_is_reported;
    // Another protocol.
    HttpStatus => unavailable_load_balancer_is_reported;
    TlsRequired => plain_text_to_a_tls_port_is_reported;
    ClosedEarly => connection_closed_before_a_response_is_reported;
    NotHttp2 => server_without_http2_is_reported;
    PeerPort => peer_port_is_reported;
    NotTls => tls_to_a_plain_text_port_is_reported;
    NoHttp2 => tls_server_without_http2_is_reported;
    Other => internal_error_of_a_tls_server_is_reported;
    // Certificates.
    UnknownCa => untrusted_ca_is_reported;
    NoCaCertificate => ca_file_without_a_certificate_is_reported;
    Expired => expired_certificate_is_reported;
    NotYetValid => certificate_that_is_not_yet_valid_is_reported;
    NameMismatch => server_name_mismatch_is_reported;
    WrongPurpose => certificate_without_server_authentication_is_reported;
    InvalidIssuer => issuer_without_certificate_signing_is_reported;
    ClientCertRequired => missing_client_certificate_is_reported;
    ClientCertRejected => rejected_client_certificate_is_reported;
    UnsupportedKey => unsupported_key_size_is_reported;
    // A missing or incomplete response.
    ConnectionLost => lost_connection_is_reported;
    ResponseTimeout => response_timeout_is_reported;
    Unconfirmed => unconfirmed_write_is_reported;
    ServerMessage => unavailable_server_is_reported;
    // A rejected request.
    InvalidCredentials => invalid_password_is_reported;
    AuthNotEnabled => disabled_authentication_is_reported_only_with_debug;
    CredentialsRequired => missing_credentials_are_reported;
    PermissionDenied => denied_permission_is_reported;
    NoLeader => missing_leader_is_reported;
    NoSpace => exceeded_quota_is_reported;
    Compacted => compacted_revision_is_reported;
    TooLarge => oversized_request_is_reported;
    Kine => request_that_kine_does_not_support_is_reported;
    UnknownRpc => unsupported_rpc_is_reported;
}

/// Variants that only contain a cause of another enum.
const NESTED: [&str; 2] = ["Tls", "Rejected"];

#[test]
fn every_cause_has_a_test() {
    let mut causes = variants("src/cluster/cause.rs", "Cause");
    causes.extend(variants("src/cluster/cause.rs", "Rejection"));
    causes.extend(variants("src/cluster/tls/cause.rs", "TlsCause"));
    assert!(causes.len() > 30, "{causes:?}");
    let untested: Vec<_> = causes
        .iter()
        .filter(|cause| !TESTED.contains(&cause.as_str()) && !NESTED.contains(&cause.as_str()))
        .collect();
    assert!(untested.is_empty(), "causes without a test: {untested:?}");
    let removed: Vec<_> =
        TESTED.iter().filter(|test| !causes.iter().any(|cause| cause == *test)).collect();
    assert!(removed.is_empty(), "tests of causes that do not exist: {removed:?}");
}

/// Returns the names of an enum's variants, which it reads from the source file.
fn variants(file: &str, name: &str) -> Vec<String> {
    let text = fs::read_to_string(project().join(file)).expect("could not read a source file");
    let (_, body) = text.split_once(&format!(" enum {name} {{\n")).expect("the file has this enum");
    let (body, _) = body.split_once("\n}\n").expect("the enum ends with a brace");
    let names = body
        .lines()
        .filter_map(|line| line.strip_prefix("    "))
        .filter(|line| line.starts_with(char::is_uppercase));
    names
        .map(|line| {
            line.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default().to_owned()
        })
        .collect()
}

/// Shortens tests of errors that the client retries until the command timeout.
const SHORT_TIMEOUT: &str = "--command-timeout=500ms";

/// Runs a command with an endpoint.
fn execute(endpoint: &str, line: &str) -> Outcome {
    run(endpoint, line).outcome()
}

fn run(endpoint: &str, line: &str) -> Run {
    let mut all = vec!["--endpoints", endpoint, "--dial-timeout=20s", "--command-timeout=20s"];
    all.extend(words(line));
    Run::ours(all)
}

/// Checks that stderr consists of the cause, the hint (unless it is empty) and the official last line, and that the
/// guide to troubleshooting explains the cause. `cause` is empty if the message is that of the server.
#[track_caller]
fn assert_error(outcome: &Outcome, endpoint: &str, cause: &str, hint: &str, last: &str) {
    let stderr = outcome.said();
    let lines: Vec<&str> = stderr.lines().collect();
    let expected = format!("{endpoint}: {cause}");
    assert!(outcome.status != 0, "{outcome}");
    assert!(
        lines.first().is_some_and(|line| line.starts_with(&expected)),
        "expected {expected:?}\n{outcome}"
    );
    let end = lines.last().copied().unwrap_or_default();
    assert!(end == format!("Error: {last}"), "{outcome}");
    let is_documented = documented_causes().iter().any(|message| lines[0].contains(message));
    assert!(
        cause.is_empty() || is_documented,
        "docs/troubleshooting.md does not explain this cause\n{outcome}"
    );
    let hints: Vec<_> = lines.iter().filter_map(|line| line.strip_prefix("hint: ")).collect();
    match hint {
        "" => assert!(hints.is_empty() && lines.len() == 2, "{outcome}"),
        hint => assert!(
            matches!(hints.as_slice(), [one] if one.contains(hint)) && lines.len() == 3,
            "{hint}: {outcome}"
        ),
    }
}

const DEADLINE_EXCEEDED: &str = "context deadline exceeded";

#[track_caller]
fn assert_get_fails(endpoint: &str, line: &str, cause: &str, hint: &str) {
    assert_error(
        &execute(endpoint, &format!("get key {line}")),
        endpoint,
        cause,
        hint,
        DEADLINE_EXCEEDED,
    );
}

fn missing_port_is_reported() {
    assert_get_fails(
        "127.0.0.1",
        "",
        "address 127.0.0.1: missing port in address",
        "HOST:PORT or a URL",
    );
}

fn unknown_host_name_is_reported() {
    let endpoint = "http://no-such-name.invalid:2379";
    assert_get_fails(
        endpoint,
        "",
        "could not resolve the name \"no-such-name.invalid\"",
        "check the name",
    );
}

fn failing_name_server_is_retried_and_reported() {
    crate::connection::network::inside("names::failing_servers");
}

fn refused_connection_is_reported() {
    assert_get_fails(
        &Fake::refusing().endpoint(),
        SHORT_TIMEOUT,
        "connection refused",
        "check that etcd is running",
    );
}

fn unreachable_network_is_reported() {
    // TCP does not support multicast addresses.
    assert_get_fails(
        "224.0.0.1:2379",
        SHORT_TIMEOUT,
        "could not connect (network is unreachable)",
        "",
    );
}

fn missing_unix_socket_is_reported() {
    assert_get_fails(
        "unix:missing.sock",
        SHORT_TIMEOUT,
        "could not open the socket (no such file or directory)",
        "this is its socket",
    );
}

fn connection_timeout_is_reported() {
    let Some(full_backlog) = FullBacklog::new() else {
        return skip_unsupported(
            "an endpoint that drops SYNs: this kernel's queue cannot be filled",
        );
    };
    assert_get_fails(
        &full_backlog.address.to_string(),
        SHORT_TIMEOUT,
        "no connection within the dial timeout",
        "--dial-timeout",
    );
}

fn unresponsive_server_is_reported() {
    assert_get_fails(
        &Fake::silent().endpoint(),
        SHORT_TIMEOUT,
        "connected, but the server did not respond",
        "--dial-timeout",
    );
}

fn unavailable_load_balancer_is_reported() {
    let balancer = answering(b"HTTP/1.1 503 Service Unavailable\r\n\r\n");
    assert_get_fails(
        &balancer,
        SHORT_TIMEOUT,
        "a proxy or web server responds with HTTP status 503",
        "",
    );
}

fn unavailable_proxy_is_reported() {
    let proxy = Fake::refusing();
    let run = run("etcd.test:2379", &format!("get key {SHORT_TIMEOUT}"));
    let outcome = run.env("HTTPS_PROXY", proxy.endpoint()).outcome();
    assert_error(&outcome, "etcd.test:2379", "through the proxy ", "", DEADLINE_EXCEEDED);
}

fn proxy_error_is_reported() {
    let web = Fake::web();
    let outcome = run("etcd.test:2379", &format!("get key {SHORT_TIMEOUT}"))
        .env("HTTPS_PROXY", web.endpoint())
        .outcome();
    assert!(outcome.said().contains("400"), "{outcome}");
    assert_error(&outcome, "etcd.test:2379", "through the proxy ", "", DEADLINE_EXCEEDED);
}

/// A server with TLS, and the `--cacert` flag for its CA.
pub struct TlsServer {
    pub etcd: Etcd,
    pub folder: Folder,
    pub trusting: String,
}

impl TlsServer {
    pub fn with(authority: &Authority, pair: &Pair, extra: &[&str]) -> Self {
        let folder = Folder::new();
        let (cert, key) = folder.pair("server", pair);
        let ca = folder.write("ca.crt", &authority.cert);
        let flags =
            [format!("--cert-file={}", cert.display()), format!("--key-file={}", key.display())];
        let trusted = format!("--trusted-ca-file={}", ca.display());
        let extra: Vec<String> =
            extra.iter().map(|flag| flag.replace("--trusted-ca-file", &trusted)).collect();
        let all: Vec<&str> = flags.iter().chain(&extra).map(String::as_str).collect();
        let etcd = Etcd::with(&all);
        Self { etcd, folder, trusting: format!("--cacert {}", ca.display()) }
    }

    pub fn saying(says: &CertSpec<'_>) -> Self {
        let authority = Authority::new("etcd-ca");
        let pair = authority.issue(says);
        Self::with(&authority, &pair, &[])
    }

    pub fn endpoint(&self) -> String {
        format!("https://{}", self.etcd.address())
    }
}

fn plain_text_to_a_tls_port_is_reported() {
    let secure = TlsServer::saying(&CertSpec::default());
    let endpoint = secure.etcd.endpoint();
    let outcome = execute(&endpoint, &format!("get key {SHORT_TIMEOUT}"));
    let stderr = outcome.said();
    assert!(
        stderr.contains("the connection was plain text")
            || stderr.contains("closed the connection before"),
        "{outcome}"
    );
    assert_error(
        &outcome,
        &endpoint,
        "the server ",
        "use https:// with --cacert, --cert and --key",
        DEADLINE_EXCEEDED,
    );
    // A server that sends a TLS alert.
    let alert = answering(b"\x15\x03\x01\0\x02\x02\x16");
    assert_get_fails(
        &alert,
        "",
        "the server expects TLS, but the connection was plain text",
        "use https://",
    );
}

/// Starts a server that reads once from each connection, sends these bytes, and closes it. Returns its address.
pub fn answering(bytes: &'static [u8]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("could not bind a port");
    let address = listener.local_addr().expect("a bound socket has an address").to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let _ = stream.read(&mut [0; 1024]);
            let _ = stream.write_all(bytes);
        }
    });
    address
}

fn connection_closed_before_a_response_is_reported() {
    assert_get_fails(
        &Fake::closing().endpoint(),
        SHORT_TIMEOUT,
        "the server closed the connection before responding",
        "the port probably expects TLS",
    );
}

fn server_without_http2_is_reported() {
    assert_get_fails(
        &Fake::web().endpoint(),
        "",
        "the server does not support HTTP/2",
        "without an HTTP/1 proxy in between",
    );
}

fn peer_port_is_reported() {
    for minor in ["3.6", "3.7"] {
        let Some(etcd) = Etcd::version(minor) else {
            continue;
        };
        let peers = format!("127.0.0.1:{}", etcd.peer_port());
        if execute(&peers, "get key").status == 0 {
            // Up to etcd 3.6, members also accept clients on the peer port.
            assert_eq!(minor, "3.6");
            continue;
        }
        let hint = format!("use the client URL: {}", etcd.endpoint());
        assert_get_fails(&peers, "", "this is a peer port, which only members use", &hint);
    }
}

fn tls_to_a_plain_text_port_is_reported() {
    let etcd = Etcd::start();
    assert_get_fails(
        &format!("https://{}", etcd.address()),
        "",
        "the server does not use TLS",
        "use http://",
    );
}

fn tls_server_without_http2_is_reported() {
    let authority = Authority::new("etcd-ca");
    let pair = authority.issue(&CertSpec::default());
    let plain = Etcd::start();
    let port = TlsProxy { alpn: b"http/1.1", ..TlsProxy::new(&pair) }.before(&plain);
    let folder = Folder::new();
    let ca = folder.write("ca.crt", &authority.cert);
    let trusting = format!("--cacert {}", ca.display());
    assert_get_fails(
        &format!("https://127.0.0.1:{port}"),
        &trusting,
        "the server supports TLS, but not HTTP/2",
        "check that this is etcd's client port",
    );
}

fn internal_error_of_a_tls_server_is_reported() {
    let endpoint = format!("https://{}", answering(b"\x15\x03\x03\0\x02\x02\x50"));
    assert_get_fails(
        &endpoint,
        "",
        "TLS failed: the server refused the connection (InternalError)",
        "",
    );
}

fn untrusted_ca_is_reported() {
    let secure = TlsServer::saying(&CertSpec::default());
    let endpoint = secure.endpoint();
    assert_get_fails(
        &endpoint,
        "",
        "the server's certificate is signed by \"etcd-ca\", which is not trusted here",
        "pass that CA with --cacert",
    );
    let other = secure.folder.write("other.crt", Authority::new("other").cert);
    assert_get_fails(
        &endpoint,
        &format!("--cacert {}", other.display()),
        "the server's certificate is signed by \"etcd-ca\", which is not in ",
        "is the CA of this cluster",
    );
}

fn ca_file_without_a_certificate_is_reported() {
    let authority = Authority::new("etcd-ca");
    let secure = TlsServer::with(&authority, &authority.issue(&CertSpec::default()), &[]);
    let endpoint = secure.endpoint();
    let der = openssl(&["x509", "-outform", "der"], authority.cert.as_bytes());
    let cut = authority.cert.replace("-----END", "");
    for (name, bytes, why, hint) in [
        ("ca.der", &der[..], ": it is in DER", "`openssl x509 -inform der -in "),
        ("empty.crt", b"", ": it is empty", "the CA's certificate in PEM"),
        ("text.crt", b"nothing\n", "", "the CA's certificate in PEM"),
        ("cut.crt", cut.as_bytes(), ": its PEM block is corrupt", "the CA's certificate in PEM"),
    ] {
        let file = secure.folder.write(name, bytes);
        let cause = format!("{} has no certificate in PEM{why}", file.display());
        assert_get_fails(&endpoint, &format!("--cacert {}", file.display()), &cause, hint);
    }
    // The official client rejects a CA file with a private key before it connects.
    let key = fixture("p256.key.pem");
    let outcome = execute(&endpoint, &format!("get key --cacert {}", key.display()));
    assert_eq!(outcome.status, 128, "{outcome}");
    let why = format!("{} has \"PRIVATE KEY\", but a CA file", key.display());
    assert!(outcome.said().starts_with(&why), "{outcome}");
    // The CA file is not used for a server without TLS.
    let plain = Etcd::start();
    let flag = format!("--cacert {}", secure.folder.path("ca.der").display());
    assert_eq!(execute(&plain.endpoint(), &format!("get key {flag}")).status, 0);
}

/// Runs `openssl` and returns its output.
fn openssl(args: &[&str], input: &[u8]) -> Vec<u8> {
    let mut command = std::process::Command::new("openssl");
    command.args(args).stdin(std::process::Stdio::piped()).stdout(std::process::Stdio::piped());
    let mut child = command.spawn().expect("could not run openssl");
    child
        .stdin
        .take()
        .expect("stdin is a pipe")
        .write_all(input)
        .expect("could not write to openssl");
    child.wait_with_output().expect("could not read the output of openssl").stdout
}

fn expired_certificate_is_reported() {
    let secure = TlsServer::saying(&CertSpec { years: (2000, 2001), ..CertSpec::default() });
    assert_get_fails(
        &secure.endpoint(),
        &secure.trusting,
        "the server's certificate expired on ",
        "kubeadm certs renew",
    );
}

fn certificate_that_is_not_yet_valid_is_reported() {
    let secure = TlsServer::saying(&CertSpec { years: (2090, 2099), ..CertSpec::default() });
    assert_get_fails(
        &secure.endpoint(),
        &secure.trusting,
        "the server's certificate is not valid before ",
        "check the clock",
    );
}

fn server_name_mismatch_is_reported() {
    let secure =
        TlsServer::saying(&CertSpec { names: &["etcd.test", "10.1.2.3"], ..CertSpec::default() });
    assert_get_fails(
        &secure.endpoint(),
        &secure.trusting,
        "the server's certificate is not valid for this name, only for etcd.test, 10.1.2.3",
        "use one of these names",
    );
}

fn certificate_without_server_authentication_is_reported() {
    let secure = TlsServer::saying(&CertSpec { purposes: &[ClientAuth], ..CertSpec::default() });
    assert_get_fails(
        &secure.endpoint(),
        &secure.trusting,
        "the server's certificate is not valid for server authentication",
        "serverAuth",
    );
}

fn issuer_without_certificate_signing_is_reported() {
    let authority = Authority::with("etcd-ca", |ca| {
        ca.key_usages = vec![rcgen::KeyUsagePurpose::DigitalSignature];
    });
    let secure = TlsServer::with(&authority, &authority.issue(&CertSpec::default()), &[]);
    assert_get_fails(
        &secure.endpoint(),
        &secure.trusting,
        "a CA that signed the server's certificate may not issue it: it may not sign certificates",
        "issue the server's certificate from another CA",
    );
}

pub fn start_requiring_client_certificate() -> TlsServer {
    let authority = Authority::new("etcd-ca");
    let pair = authority.issue(&CertSpec::default());
    TlsServer::with(&authority, &pair, &["--trusted-ca-file", "--client-cert-auth"])
}

fn missing_client_certificate_is_reported() {
    let secure = start_requiring_client_certificate();
    assert_get_fails(
        &secure.endpoint(),
        &secure.trusting,
        "the server requires a client certificate, but none was given",
        "pass one with --cert and --key",
    );
}

fn rejected_client_certificate_is_reported() {
    let secure = start_requiring_client_certificate();
    let (cert, key) =
        secure.folder.pair("client", &Authority::new("other").issue(&CertSpec::default()));
    let flags = format!("{} --cert {} --key {}", secure.trusting, cert.display(), key.display());
    let cause = format!("the server rejects the client certificate {}", cert.display());
    assert_get_fails(&secure.endpoint(), &flags, &cause, "the server's --trusted-ca-file");
}

fn unsupported_key_size_is_reported() {
    let file = |name: &str| fixture(name).display().to_string();
    let flags = [
        format!("--cert-file={}", file("rsa1024.pem")),
        format!("--key-file={}", file("rsa1024.key.pem")),
    ];
    let etcd = Etcd::with(&flags.each_ref().map(String::as_str));
    let trusting = format!("--cacert {}", file("ca.pem"));
    assert_get_fails(
        &format!("https://{}", etcd.address()),
        &trusting,
        "the server's key is 1024-bit RSA",
        "--insecure-skip-tls-verify",
    );
}

fn lost_connection_is_reported() {
    let etcd = Etcd::start();
    etcd.put(b"key", &b"x".repeat(100_000));
    let fake = Fake::closing_after(
        etcd.address().parse().expect("the server has a valid address"),
        20_000,
    );
    let outcome = execute(&fake.endpoint(), "put key value --prev-kv");
    let stderr = outcome.said();
    let expected = format!("{}: the connection was lost (", fake.endpoint());
    assert!(stderr.starts_with(&expected), "{outcome}");
    assert!(
        stderr.contains("Error: rpc error: code = Unavailable desc = error reading from"),
        "{outcome}"
    );
}

fn response_timeout_is_reported() {
    let fake = Fake::kv(Kv { delay: Duration::from_secs(30), keys: 1, ..Kv::default() });
    assert_get_fails(
        &fake.endpoint(),
        "--prefix --command-timeout=700ms",
        "no answer within 700ms (--command-timeout)",
        "increase --command-timeout",
    );
}

/// Starts a proxy that forwards only the first bytes of the server's responses: the client connects, but its requests
/// get no response.
fn stalling_proxy(etcd: &Etcd) -> Fake {
    Fake::stalling_after(etcd.address().parse().expect("the server has a valid address"), 9)
}

fn unconfirmed_write_is_reported() {
    let etcd = Etcd::start();
    let fake = stalling_proxy(&etcd);
    let limit = "--command-timeout=700ms";
    for line in ["put key value", "del key", "compaction 1", "user add a:b"] {
        let cause = format!(
            "no answer within 700ms ({}); the request may still be applied",
            "--command-timeout"
        );
        let outcome = execute(&fake.endpoint(), &format!("{line} {limit}"));
        assert_error(
            &outcome,
            &fake.endpoint(),
            &cause,
            "check the result before you repeat it",
            DEADLINE_EXCEEDED,
        );
    }
    // The request was applied.
    assert!(execute(&etcd.endpoint(), "user list").text().contains('a'));
    // The message differs for a request that does not write.
    let outcome = execute(&fake.endpoint(), &format!("user list {limit}"));
    assert!(!outcome.said().contains("applied"), "{outcome}");
}

#[test]
fn stalled_range_reports_the_number_of_received_keys() {
    let etcd = Etcd::start();
    for i in 0..40 {
        etcd.put(format!("key{i}").as_bytes(), &vec![b'v'; 50_000]);
    }
    let fake = Fake::stalling_after(
        etcd.address().parse().expect("the server has a valid address"),
        1_000_000,
    );
    let outcome =
        execute(&fake.endpoint(), "get --prefix key --keys-only=false --command-timeout=2s");
    outcome.assert_fails(1, DEADLINE_EXCEEDED);
    let received = outcome.text().lines().filter(|line| line.starts_with("key")).count();
    assert!((10..40).contains(&received), "received {received} keys");
    assert!(
        outcome.said().contains(&format!("\nreceived {received} keys\n")),
        "{}",
        outcome.said()
    );
}

#[test]
fn defrag_timeout_reports_that_the_server_continues() {
    let etcd = Etcd::start();
    let fake = stalling_proxy(&etcd);
    let outcome = execute(&fake.endpoint(), "defrag --command-timeout=700ms");
    let stderr = outcome.said();
    let lines: Vec<&str> = stderr.lines().collect();
    let [cause, hint, last] = lines.as_slice() else { panic!("{outcome}") };
    let expected = "no answer within 700ms (--command-timeout); the server continues to defragment its database";
    assert_eq!(*cause, format!("{}: {expected}", fake.endpoint()));
    assert!(hint.contains("endpoint status") && hint.contains("--command-timeout"), "{outcome}");
    let official = format!("Failed to defragment etcd member[{}]. took ", fake.endpoint());
    assert!(
        last.starts_with(&official) && last.ends_with("(context deadline exceeded)"),
        "{outcome}"
    );
    assert_eq!(outcome.status, 1, "{outcome}");
}

fn unavailable_server_is_reported() {
    let fake = Fake::kv(Kv { unavailable: usize::MAX, keys: 1, ..Kv::default() });
    let outcome = execute(&fake.endpoint(), "get key --command-timeout=2s");
    let stderr = outcome.said();
    assert!(
        stderr.starts_with(&format!("{}: ", fake.endpoint())) && !stderr.contains("nothing"),
        "{outcome}"
    );
    assert_error(&outcome, &fake.endpoint(), "", "", DEADLINE_EXCEEDED);
}

/// Starts a server with authentication. The user `reader` may read keys from `a` to `c`, which is excluded.
pub fn guarded() -> Etcd {
    let etcd = Etcd::with(&["--bcrypt-cost=4"]);
    enable_authentication(&etcd.endpoint(), "");
    etcd
}

fn enable_authentication(endpoint: &str, flags: &str) {
    for line in [
        "user add root:root-secret",
        "user grant-role root root",
        "role add part",
        "role grant-permission part read a c",
        "user add reader:reader-secret",
        "user grant-role reader part",
        "auth enable",
    ] {
        let outcome = execute(endpoint, &format!("{line} {flags}"));
        assert_eq!(outcome.status, 0, "{outcome}");
    }
}

fn invalid_password_is_reported() {
    let etcd = guarded();
    let last = "etcdserver: authentication failed, invalid user ID or password";
    for user in ["reader", "nobody"] {
        let outcome = execute(&etcd.endpoint(), &format!("get a --user {user}:wrong-secret"));
        let cause = format!("invalid user name or password for the user {user:?}");
        assert_error(&outcome, &etcd.endpoint(), &cause, "check --user and --password", last);
        assert!(!outcome.said().contains("wrong-secret"), "{outcome}");
    }
}

fn disabled_authentication_is_reported_only_with_debug() {
    // This is not an error, so it is only reported with --debug.
    let etcd = Etcd::start();
    etcd.put(b"a", b"value");
    execute(&etcd.endpoint(), "get a --user root:any").assert_prints("a\nvalue\n");
    let outcome = execute(&etcd.endpoint(), "get a --user root:any --debug");
    let expected =
        format!("debug: {}: authentication is not enabled on the server\n", etcd.endpoint());
    assert!(outcome.status == 0 && outcome.said().contains(&expected), "{outcome}");
}

fn missing_credentials_are_reported() {
    let etcd = guarded();
    let outcome = execute(&etcd.endpoint(), "get a");
    let cause = "the server requires authentication";
    assert_error(
        &outcome,
        &etcd.endpoint(),
        cause,
        "pass --user NAME",
        "etcdserver: user name is empty",
    );
}

fn denied_permission_is_reported() {
    let etcd = guarded();
    let denied = "the user \"reader\" may not";
    for (line, action) in [
        ("get d", "read the key \"d\""),
        ("get a z", "read the keys from \"a\" to \"z\""),
        ("get --from-key b", "read the keys from \"b\" on"),
        ("get --prefix ''", "read all keys"),
        ("put a 1", "write the key \"a\""),
        ("put d 1 --prev-kv", "read and write the key \"d\""),
        ("del d", "delete the key \"d\""),
        ("user list", "do this: it requires the role root"),
    ] {
        let outcome = execute(&etcd.endpoint(), &format!("{line} --user reader:reader-secret"));
        let hint = if action.starts_with("do") {
            "a user that has the role root"
        } else {
            "grant-permission"
        };
        assert_error(
            &outcome,
            &etcd.endpoint(),
            &format!("{denied} {action}"),
            hint,
            "etcdserver: permission denied",
        );
    }
    let txn = run(&etcd.endpoint(), "txn --user reader:reader-secret")
        .stdin(b"ver(\"a\") > \"0\"\n\nget a\n\nput x 1\n\n")
        .outcome();
    let cause = format!("{denied} read or write one of the key \"a\", the key \"x\"");
    assert_error(
        &txn,
        &etcd.endpoint(),
        &cause,
        "grant-permission",
        "etcdserver: permission denied",
    );
    // For a watch, the server's reason is printed before the cause.
    for (line, action) in [
        ("watch d", "watch the key \"d\""),
        ("watch c d", "watch the keys with the prefix \"c\""),
        ("watch c e", "watch the keys from \"c\" to \"e\""),
    ] {
        let outcome = execute(&etcd.endpoint(), &format!("{line} --user reader:reader-secret"));
        let cause = format!("{denied} {action}; it may read the keys from \"a\" to \"c\"");
        assert_watch_error(&outcome, &etcd.endpoint(), &cause, "`etcdctl watch a c`");
    }
}

#[test]
fn denied_range_is_reported_with_the_permitted_ranges() {
    let etcd = guarded();
    put_as_root(&etcd, "/app/x");
    let root = "--user root:root-secret";
    let reader = "--user reader:reader-secret";
    let last = "etcdserver: permission denied";
    let assert_denied = |line: &str, cause: &str, hint: &str| {
        let outcome = execute(&etcd.endpoint(), &format!("{line} {reader}"));
        assert_error(&outcome, &etcd.endpoint(), "the user \"reader\" may not ", hint, last);
        let first = outcome.said().lines().next().unwrap_or_default().to_owned();
        assert!(first.ends_with(cause), "expected {cause:?}\n{outcome}");
    };
    assert_denied(
        "get d",
        "the user \"reader\" may not read the key \"d\"; it may read the keys from \"a\" to \"c\"",
        "`etcdctl get a c`",
    );
    assert_denied(
        "put d 1",
        "may not write the key \"d\"; it has no permission to write any key",
        "grant-permission",
    );
    for line in [
        "role add app",
        "role grant-permission app readwrite --prefix /app/",
        "role grant-permission app write w",
        "user grant-role reader app",
    ] {
        assert_eq!(execute(&etcd.endpoint(), &format!("{line} {root}")).status, 0, "{line}");
    }
    // The hint selects the permitted range that is most similar to the requested one.
    assert_denied(
        "get --prefix /",
        "it may read the keys with the prefix \"/app/\", the keys from \"a\" to \"c\"",
        "`etcdctl get --prefix /app/`",
    );
    execute(&etcd.endpoint(), &format!("get --prefix /app/ {reader}"))
        .assert_prints("/app/x\nvalue\n");
    assert_denied(
        "put d 1",
        "it may write the keys with the prefix \"/app/\", the key \"w\"",
        "readwrite",
    );
}

/// Writes a key as root.
fn put_as_root(etcd: &Etcd, key: &str) {
    let line = format!("put {key} value --user root:root-secret");
    execute(&etcd.endpoint(), &line).assert_prints("OK\n");
}

#[test]
fn permitted_ranges_are_reported_for_certificate_and_token_users() {
    let cause =
        "the user \"reader\" may not read the key \"d\"; it may read the keys from \"a\" to \"c\"";
    let last = "etcdserver: permission denied";
    let authority = Authority::new("etcd-ca");
    let pair = authority.issue(&CertSpec::default());
    let flags = ["--trusted-ca-file", "--client-cert-auth", "--bcrypt-cost=4"];
    let secure = TlsServer::with(&authority, &pair, &flags);
    let client = authority.issue(&CertSpec { common_name: "reader", ..CertSpec::default() });
    let (cert, key) = secure.folder.pair("reader", &client);
    let flags = format!("{} --cert {} --key {}", secure.trusting, cert.display(), key.display());
    enable_authentication(&secure.endpoint(), &flags);
    let outcome = execute(&secure.endpoint(), &format!("get d {flags}"));
    assert_error(&outcome, &secure.endpoint(), cause, "`etcdctl get a c`", last);

    let (public, private) = (fixture("rsa2048.public.pem"), fixture("rsa2048.key.pem"));
    let tokens = format!(
        "--auth-token=jwt,pub-key={},priv-key={},sign-method=RS256,ttl=10m",
        public.display(),
        private.display()
    );
    let etcd = Etcd::with(&["--bcrypt-cost=4", &tokens]);
    enable_authentication(&etcd.endpoint(), "");
    let answer =
        etcd.ask("/v3/auth/authenticate", r#"{"name":"reader","password":"reader-secret"}"#);
    let (_, token) = answer.split_once("\"token\":\"").expect("the response has a token");
    let token = token.split('"').next().unwrap_or_default();
    let outcome = execute(&etcd.endpoint(), &format!("get d --auth-jwt-token {token}"));
    assert_error(&outcome, &etcd.endpoint(), cause, "`etcdctl get a c`", last);
}

#[test]
fn interactive_watch_reports_causes_and_hints() {
    let etcd = guarded();
    let args = line(&etcd, "watch -i --user reader:reader-secret");
    let mut live = Live::start(Run::ours(&args));
    live.type_in("watch d\n");
    let cause =
        "the user \"reader\" may not watch the key \"d\"; it may read the keys from \"a\" to \"c\"";
    live.wait_for_error("hint: ");
    let stderr = live.stderr();
    let lines: Vec<&str> = stderr.lines().collect();
    let [reason, cause_line, hint] = lines.as_slice() else { panic!("{stderr}") };
    assert!(
        reason.starts_with("watch was canceled (") && hint.contains("etcdctl watch a c"),
        "{stderr}"
    );
    assert_eq!(*cause_line, format!("{}: {cause}", etcd.endpoint()));
    // The session continues.
    live.type_in("watch a\n");
    put_as_root(&etcd, "a");
    live.wait_until(|stdout| stdout.ends_with("PUT\na\nvalue\n"));
    let mut without_hints = Live::start(Run::ours(&args).env("ETCDCTL_HINTS", "off"));
    without_hints.type_in("watch d\n");
    without_hints.wait_for_error("watch was canceled (");
    without_hints.close_stdin();
    assert!(!without_hints.end().stderr.contains("may not"));
}

/// Checks that stderr consists of the server's reason, the cause, the hint and the official last line.
#[track_caller]
fn assert_watch_error(outcome: &Outcome, endpoint: &str, cause: &str, hint: &str) {
    let stderr = outcome.said();
    let lines: Vec<&str> = stderr.lines().collect();
    let [reason, cause_line, hint_line, last] = lines.as_slice() else { panic!("{outcome}") };
    assert!(outcome.status == 5 && reason.starts_with("watch was canceled ("), "{outcome}");
    assert_eq!(*cause_line, format!("{endpoint}: {cause}"), "{outcome}");
    assert!(hint_line.starts_with("hint: ") && hint_line.contains(hint), "{outcome}");
    assert_eq!(*last, "Error: watch is canceled by the server", "{outcome}");
}

fn missing_leader_is_reported() {
    let (cluster, endpoint) = without_quorum();
    for line in ["put key value", "get key", "member list"] {
        // A member of etcd 3.4 responds from its local state.
        if line == "member list" && cluster.members[0].minor() == "3.4" {
            continue;
        }
        let outcome = execute(&endpoint, &format!("{line} --command-timeout=1s"));
        let cause = "the cluster has no leader: a majority of its members is unavailable";
        assert_error(&outcome, &endpoint, cause, "--consistency=s", DEADLINE_EXCEEDED);
    }
}

fn exceeded_quota_is_reported() {
    const QUOTA: u64 = 400_000;
    for minor in ["3.4", "3.7"] {
        let Some(etcd) = Etcd::version_with(minor, &[&format!("--quota-backend-bytes={QUOTA}")])
        else {
            continue;
        };
        let value = "x".repeat(100_000);
        let write = || run(&etcd.endpoint(), "put key").stdin(value.as_bytes()).outcome();
        let error = (0..20)
            .map(|_| write())
            .find(|outcome| outcome.status != 0)
            .expect("the writes exceed the quota");
        let hint = "run `etcdctl maintain`: ";
        let last = "etcdserver: mvcc: database space exceeded";
        assert_error(
            &error,
            &etcd.endpoint(),
            "the database has reached its quota: its size is ",
            hint,
            last,
        );
        if minor == "3.7" {
            assert!(error.said().contains("(400000 bytes)"), "{error}");
        }
        // The command of the hint solves the problem.
        execute(&etcd.endpoint(), "maintain --keep 0").assert_succeeds();
        execute(&etcd.endpoint(), "put key small").assert_prints("OK\n");
    }
}

fn compacted_revision_is_reported() {
    let etcd = Etcd::start();
    for value in ["1", "2", "3", "4"] {
        etcd.put(b"key", value.as_bytes());
    }
    assert_eq!(execute(&etcd.endpoint(), "compaction 4").status, 0);
    let last = "etcdserver: mvcc: required revision has been compacted";
    for line in ["get key --rev 2", "get --prefix k --rev 3", "compaction 2"] {
        let outcome = execute(&etcd.endpoint(), line);
        let cause = "the requested revision has been compacted; the oldest available is 4";
        assert_error(&outcome, &etcd.endpoint(), cause, "use revision 4 or a later one", last);
    }
    execute(&etcd.endpoint(), "get key --rev 4 --print-value-only").assert_prints("3\n");
    for line in ["watch key --rev 2", "watch k --prefix --rev 3"] {
        let outcome = execute(&etcd.endpoint(), line);
        let cause = "the requested revision has been compacted; the oldest available is 4";
        assert_watch_error(&outcome, &etcd.endpoint(), cause, "use revision 4 or a later one");
    }
    let without_hints =
        run(&etcd.endpoint(), "watch key --rev 2").env("ETCDCTL_HINTS", "off").outcome();
    assert_eq!(without_hints.said().lines().count(), 2, "{without_hints}");
}

fn oversized_request_is_reported() {
    let etcd = Etcd::start();
    let value = vec![b'x'; 1_800_000];
    let outcome = run(&etcd.endpoint(), "put key").stdin(&value).outcome();
    assert_error(
        &outcome,
        &etcd.endpoint(),
        "the request has 18000",
        "the server's --max-request-bytes",
        "etcdserver: request is too large",
    );
    // This exceeds the message size limit of the server's gRPC connection, which is larger than --max-request-bytes.
    let value = vec![b'x'; 3_000_000];
    let outcome =
        run(&etcd.endpoint(), "put key --max-request-bytes 4000000").stdin(&value).outcome();
    assert!(
        outcome.said().starts_with(&format!("{}: the request has 30000", etcd.endpoint())),
        "{outcome}"
    );
    // This exceeds the client's own limit, so nothing is sent.
    let outcome = run(&etcd.endpoint(), "put key").stdin(&value).outcome();
    let stderr = outcome.said();
    assert!(
        stderr.starts_with("the request has 30000")
            && stderr.contains("hint: increase --max-request-bytes"),
        "{outcome}"
    );
}

fn request_that_kine_does_not_support_is_reported() {
    crate::connection::kine::unsupported_requests_are_explained();
}

fn unsupported_rpc_is_reported() {
    let Some(etcd) = Etcd::version("3.4") else { return };
    let outcome = execute(&etcd.endpoint(), "auth status");
    let cause = "the server, etcd 3.4.";
    let last = "rpc error: code = Unimplemented desc = unknown method AuthStatus for service etcdserverpb.Auth";
    assert_error(&outcome, &etcd.endpoint(), cause, "upgrade the server", last);
    assert!(outcome.said().contains("does not support the RPC Auth/AuthStatus"), "{outcome}");
}

#[test]
fn failed_endpoints_are_reported_in_the_given_order() {
    let (refused, silent, web) = (Fake::refusing(), Fake::silent(), Fake::web());
    let etcd = Etcd::start();
    let mut expected = vec![
        (silent.endpoint(), "connected, but the server did not respond"),
        (refused.endpoint(), "connection refused"),
        (web.endpoint(), "the server does not support HTTP/2"),
    ];
    // Up to etcd 3.6, members also accept clients on the peer port.
    if etcd.minor() == "3.7" {
        let peers = format!("127.0.0.1:{}", etcd.peer_port());
        expected.push((peers, "this is a peer port, which only members use"));
    }
    for first in 0..expected.len() {
        let mut order = expected.clone();
        order.rotate_left(first);
        let endpoints: Vec<&str> = order.iter().map(|(endpoint, _)| &**endpoint).collect();
        let outcome = execute(&endpoints.join(","), &format!("get key {SHORT_TIMEOUT}"));
        outcome.assert_fails(1, DEADLINE_EXCEEDED);
        let stderr = outcome.said();
        for (line, (endpoint, cause)) in stderr.lines().zip(&order) {
            assert!(line.starts_with(&format!("{endpoint}: {cause}")), "{cause}: {outcome}");
        }
    }
}

#[test]
fn causes_and_hints_can_be_disabled() {
    let etcd = guarded();
    for (endpoint, last) in [
        (Fake::refusing().endpoint(), DEADLINE_EXCEEDED),
        (etcd.endpoint(), "etcdserver: user name is empty"),
    ] {
        let outcome =
            run(&endpoint, &format!("get a {SHORT_TIMEOUT}")).env("ETCDCTL_HINTS", "off").outcome();
        assert_eq!(outcome.said(), format!("Error: {last}\n"), "{outcome}");
    }
}
