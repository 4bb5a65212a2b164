//! Both clients find the same hosts, with the same queries.

use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};
use std::process::Command;
use std::sync::Arc;

use super::zone::{FIRST, SECOND, Zone};
use super::{INSIDE, inside, is_inside, start_proxy_at};
use crate::support::certs::Folder;
use crate::support::{Etcd, Run, reference_etcdutl, relay, skip_unsupported, words};

const HOSTS: &str = "# 127.0.0.1 comment\n10.9.9.8 listed etcd.corp.test\n127.0.0.1\tx Listed dotted.test. # note\n";

/// A server with one key, the name servers, and the configuration files of the namespace.
struct Network {
    etcd: Etcd,
    zone: Arc<Zone>,
    files: Folder,
}

impl Network {
    fn start() -> Self {
        assert!(std::env::var_os(INSIDE).is_some(), "not in a mount namespace");
        let (etcd, files) = (Etcd::start(), Folder::new());
        etcd.put(b"key", b"value");
        for name in ["resolv.conf", "hosts", "nsswitch.conf"] {
            let (file, place) = (files.write(name, ""), format!("/etc/{name}"));
            let mounted = Command::new("mount").arg("--bind").arg(file).arg(&place).status();
            assert!(mounted.is_ok_and(|status| status.success()), "could not mount {place}");
        }
        let network = Self { zone: Zone::serve(etcd.port()), etcd, files };
        network.configure("");
        network
    }

    /// Writes resolv.conf, with a line before the name servers.
    fn configure(&self, line: &str) {
        let servers = format!("nameserver {FIRST}\nnameserver {SECOND}\n");
        self.files.write("resolv.conf", format!("search other.test corp.test\n{line}\n{servers}"));
    }

    fn endpoint(&self, host: &str) -> String {
        format!("--endpoints={host}:{}", self.etcd.port())
    }

    #[track_caller]
    fn assert_both_find(&self, host: &str, is_found: bool) {
        let (endpoint, timeout) = (self.endpoint(host), "--command-timeout=300ms");
        if is_found {
            return assert_both_read(&endpoint, |run| run);
        }
        let ours = Run::ours([&endpoint, "get", "key", PATIENT]).outcome();
        assert!(ours.said().contains("(no such host)"), "{ours}");
        ours.assert_matches_official(
            &Run::reference([&endpoint, "get", "key", timeout]).outcome(),
            host,
        );
    }

    /// Asserts that both clients read the key, after the same queries.
    #[track_caller]
    fn assert_same_queries(&self, flag: &str, with: impl Fn(Run) -> Run) {
        self.zone.take_queries();
        let [ours, theirs] = clients(flag).map(|run| {
            with(run).outcome().assert_prints("key\nvalue\n");
            self.zone.take_queries()
        });
        assert_eq!(ours, theirs, "{flag}");
    }
}

const PATIENT: &str = "--command-timeout=20s";

/// Returns our client and the official one, which read the key.
fn clients(flag: &str) -> [Run; 2] {
    let line = [flag, "get", "key", PATIENT];
    [Run::ours(line), Run::reference(line)]
}

#[track_caller]
fn assert_both_read(flag: &str, with: impl Fn(Run) -> Run) {
    for run in clients(flag) {
        with(run).outcome().assert_prints("key\nvalue\n");
    }
}

#[test]
fn names_are_resolved_with_the_queries_of_the_official_client() {
    inside("names::queries");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn queries() {
    if !is_inside() {
        return;
    }
    let network = Network::start();
    for (configuration, hosts) in [
        ("", "etcd1.prod etcd ETCD.corp.test etcd.corp.test. under_score alias several"),
        // No failure ends the search.
        ("", "outside-empty outside-servfail outside-refused.prod"),
        // The next server is asked.
        ("", "first-servfail first-refused first-lame first-badversion"),
        // One address family suffices.
        ("", "v6-servfail v6-nxdomain v4-nxdomain v4-refused"),
        ("", "udp-truncated noise badanswer"),
        ("options ndots:5", "etcd1.prod outside-empty.corp.test"),
        ("options ndots:0", "etcd"),
        ("options use-vc", "udp-silent"),
        ("options rotate single-request", "etcd"),
        ("domain corp.test", "etcd"),
        ("nameserver 127.0.0.55", "etcd"),
    ] {
        network.configure(configuration);
        for host in words(hosts) {
            network.assert_same_queries(&network.endpoint(host), |run| run);
        }
    }
    network.configure("");
    network.assert_same_queries(&network.endpoint("etcd"), |run| run.env("GODEBUG", "netedns0=0"));
    for domain in words("noise badauthority badadditional twoopt udp-truncated first-badversion") {
        network.assert_same_queries(&format!("--discovery-srv={domain}"), |run| run);
    }
    let [ours, theirs] = clients("--discovery-srv=badanswer.corp.test.").map(Run::outcome);
    ours.assert_matches_official(&theirs, "a malformed SRV record");
    for host in words("etcd1.prod. first-nxdomain first-empty 127.1") {
        network.assert_both_find(host, false);
    }
    // The lookup takes longer than the dial timeout.
    network.configure("options timeout:3");
    network.assert_both_find("first-silent", true);
    let doctor = Run::ours([&network.endpoint("first-silent.prod"), "doctor", PATIENT]).outcome();
    assert!(doctor.text().contains("resolves to 127.0.0.1"), "{doctor}");
}

#[test]
fn the_hosts_file_and_dns_are_used_in_the_order_of_the_official_client() {
    inside("names::sources");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn sources() {
    if !is_inside() {
        return;
    }
    let network = Network::start();
    network.files.write("hosts", HOSTS);
    for (nsswitch, host) in [
        ("", "LISTED"),
        ("", "dotted.test"),
        ("", "comment"),
        ("", "note"),
        ("hosts: dns files", "etcd.corp.test"),
        ("hosts: dns files", "dotted.test."),
        ("hosts: resolve [!UNAVAIL=return] files", "listed"),
        ("hosts: mdns4_minimal [NOTFOUND=return] files dns", "listed"),
        ("hosts: dns\nmalformed", "listed"),
    ] {
        network.files.write("nsswitch.conf", nsswitch);
        network.assert_same_queries(&network.endpoint(host), |run| run);
    }
    for (nsswitch, host) in [("hosts: files", "etcd"), ("hosts: dns", "dotted.test.")] {
        network.files.write("nsswitch.conf", nsswitch);
        network.assert_both_find(host, false);
    }
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn failing_servers() {
    if std::env::var_os(INSIDE).is_none() {
        return;
    }
    let network = Network::start();
    let failed =
        Run::ours([&network.endpoint("servfail"), "get", "key", "--command-timeout=2s"]).outcome();
    failed.assert_fails(1, "context deadline exceeded");
    let said = failed.said();
    assert!(said.contains(&format!("name server {SECOND}:53: server misbehaving")), "{failed}");
    assert!(said.contains("hint: check the name servers"), "{failed}");
    // Each name fails for a second, and only with one of the search domains.
    let [one, other] =
        ["briefly-servfail.a", "briefly-servfail.b"].map(|host| network.endpoint(host));
    Run::ours([&one, "get", "key", PATIENT]).outcome().assert_prints("key\nvalue\n");
    if is_inside() {
        Run::reference([&other, "get", "key", PATIENT]).outcome().assert_prints("key\nvalue\n");
    }
}

#[test]
fn snapshot_restore_compares_peer_urls_by_their_preferred_address() {
    inside("names::restore");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn restore() {
    if !is_inside() || reference_etcdutl().is_none() {
        return;
    }
    let network = Network::start();
    let snapshot = network.files.path("snapshot.db").display().to_string();
    let save = [&network.endpoint("etcd"), "snapshot", "save", &snapshot];
    Run::ours(save).outcome().assert_succeeds();
    for (host, address, status) in
        [("etcd1.prod", "127.0.0.1", 0), ("several", "127.0.0.1", 0), ("several", "10.9.9.9", 1)]
    {
        let line = format!(
            "snapshot restore {snapshot} --initial-cluster default=http://{host}:2380 \
             --initial-advertise-peer-urls http://{address}:2380"
        );
        let [ours, theirs] = [Run::ours(words(&line)), Run::reference_etcdutl(words(&line))]
            .map(|run| run.inside(&Folder::new().path("")).outcome());
        assert_eq!(ours.status, status, "{ours}");
        assert_eq!(
            (ours.status, ours.last_error()),
            (theirs.status, theirs.last_error()),
            "{theirs}"
        );
    }
}

#[test]
fn zones_abstract_sockets_and_quoted_empty_endpoints_are_read_as_by_the_official_client() {
    inside("names::addresses");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn addresses() {
    if !is_inside() {
        return;
    }
    let network = Network::start();
    for run in clients("--hex=false") {
        let outcome = run.env("ETCDCTL_ENDPOINTS", "\"\"").outcome();
        outcome.assert_fails(2, "etcdclient: no available endpoints");
    }
    let server = network.etcd.address().parse().unwrap();
    let name = SocketAddr::from_abstract_name("etcd").unwrap();
    relay::from_socket(UnixListener::bind_addr(&name).unwrap(), move || {
        std::net::TcpStream::connect(server)
    });
    assert_both_read("--endpoints=unix:@etcd", |run| run);
    assert_both_read("--endpoints=unix://@etcd", |run| run);

    let added = Command::new("ip").args(words("addr add fe80::1/64 dev lo nodad")).status();
    if !added.unwrap().success() {
        return skip_unsupported("IPv6");
    }
    let port = relay::at_address("::", server).unwrap();
    network.files.write("hosts", "fe80::1%lo nxdomain");
    for host in words("http://[fe80::1%25lo] http://[fe80::1%251] nxdomain") {
        assert_both_read(&format!("--endpoints={host}:{port}"), |run| run);
    }
    network.zone.listen("[fe80::1%1]");
    network.configure("nameserver fe80::1%lo");
    network.assert_same_queries(&network.endpoint("first-nxdomain"), |run| run);
}

#[test]
fn the_address_of_a_proxy_is_read_as_by_the_official_client() {
    inside("names::proxy_addresses");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn proxy_addresses() {
    if !is_inside() {
        return;
    }
    let network = Network::start();
    let port = relay::at_address("10.9.9.9", network.etcd.address().parse().unwrap()).unwrap();
    let (_, requests) = start_proxy_at(443);
    let remote = format!("10.9.9.9:{port}");
    let assert_same_requests = |endpoints: &str, proxy: &str, is_used: bool| {
        let [ours, theirs] = clients(&format!("--endpoints={endpoints}")).map(|run| {
            run.env("HTTPS_PROXY", proxy).outcome().assert_prints("key\nvalue\n");
            requests.lock().unwrap().drain(..).next()
        });
        assert_eq!((&ours, ours.is_some()), (&theirs, is_used), "{endpoints} through {proxy}");
    };
    for proxy in words(
        "http://127.0.0.1 https://127.0.0.1/ 127.0.0.1 :443 proxy.prod proxy.prod:443 http://several \
         socks5://user:secret@127.0.0.1 tcp://127.0.0.1 http://user@127.0.0.1 user:p@ss%2F@127.0.0.1",
    ) {
        assert_same_requests(&remote, proxy, true);
    }
    assert_same_requests(&remote, "http://%zz", false);
    // The proxy is not used at all if the first endpoint is exempt.
    assert_same_requests(&format!("127.0.0.1:1,{remote}"), "127.0.0.1", false);
}
