//! DNS names, discovery by SRV records, and proxies, in a network namespace with its own name server.
//!
//! Each test runs this program again in new user, network and mount namespaces, or is skipped if these are not
//! permitted.

mod names;
mod zone;

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
use std::process::Command;
use std::sync::{Arc, Mutex};

use hickory_proto::op::{Message, MessageType, ResponseCode};
use hickory_proto::rr::rdata::{A, SRV};
use hickory_proto::rr::{Name, RData, Record, RecordType};

use crate::support::certs::{Authority, CertSpec, Folder};
use crate::support::{Etcd, Outcome, Run, has_reference, relay, run, skip_unsupported, words};

/// Environment variable that is set in the namespace.
const INSIDE: &str = "IN_A_NETWORK_OF_ITS_OWN";
/// This machine's address in the namespace, which is not a loopback address.
const ADDRESS: Ipv4Addr = Ipv4Addr::new(10, 9, 9, 9);

/// Runs an ignored test of this module in a new network namespace.
#[track_caller]
pub fn inside(test: &str) {
    let folder = Folder::new();
    let conf = folder.write("resolv.conf", format!("nameserver {ADDRESS}\noptions timeout:1\n"));
    let in_namespace = |script: &str| {
        let script = format!("ip link set lo up && ip addr add {ADDRESS}/32 dev lo && {script}");
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "--net", "--mount", "sh", "-c", &script]);
        command
    };
    let mount = "mount --bind \"$0\" /etc/resolv.conf";
    let possible = in_namespace(mount).arg(&conf).output();
    if !possible.is_ok_and(|output| output.status.success()) {
        skip_unsupported("namespaces for a network (unshare, ip, mount)");
        return;
    }
    let output = in_namespace(&format!("{mount} && exec \"$@\""))
        .arg(&conf)
        .arg(std::env::current_exe().expect("no path of this program"))
        .args(["--exact", "--ignored", "--nocapture"])
        .arg(format!("connection::network::{test}"))
        .env(INSIDE, "1")
        .output()
        .expect("could not run unshare");
    let log = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && log.contains("1 passed"), "{log}");
}

fn is_inside() -> bool {
    std::env::var_os(INSIDE).is_some() && has_reference()
}

/// Starts a DNS server at an address, which runs until the program ends. `hosts` are A records, `records` are SRV
/// records (name, port, target).
pub fn start_name_server(
    address: Ipv4Addr,
    hosts: &[(&str, Ipv4Addr)],
    records: &[(&str, u16, &str)],
) {
    let absolute = |name: &str| Name::from_ascii(format!("{name}.")).expect("invalid name");
    let hosts: Vec<_> = hosts.iter().map(|(name, host)| (absolute(name), *host)).collect();
    let records: Vec<_> =
        records.iter().map(|(name, port, host)| (absolute(name), *port, absolute(host))).collect();
    let socket = UdpSocket::bind((address, 53)).expect("could not bind port 53");
    std::thread::spawn(move || {
        let mut packet = [0; 1500];
        while let Ok((length, client)) = socket.recv_from(&mut packet) {
            let Ok(mut message) = Message::from_vec(&packet[..length]) else { continue };
            message.metadata.message_type = MessageType::Response;
            message.metadata.recursion_available = true;
            let Some(query) = message.queries.first().cloned() else { continue };
            let name = query.name().clone();
            let data: Vec<RData> = match query.query_type() {
                RecordType::A => {
                    let found = hosts.iter().filter(|(host, _)| *host == name);
                    found.map(|(_, host)| RData::A(A(*host))).collect()
                }
                RecordType::SRV => {
                    let found = records.iter().filter(|(service, ..)| *service == name);
                    found
                        .map(|(_, port, host)| RData::SRV(SRV::new(0, 0, *port, host.clone())))
                        .collect()
                }
                _ => vec![],
            };
            let known = hosts.iter().any(|(host, _)| *host == name) || !data.is_empty();
            if name.to_ascii().contains("broken") {
                message.metadata.response_code = ResponseCode::ServFail;
            } else if !known {
                message.metadata.response_code = ResponseCode::NXDomain;
            }
            for data in data {
                message.add_answer(Record::from_rdata(name.clone(), 60, data));
            }
            let response = message.to_vec().expect("could not encode the response");
            // The client may have closed its socket.
            let _ = socket.send_to(&response, client);
        }
    });
}

#[track_caller]
fn agree(line: &str, with: impl Fn(Run) -> Run + Sync) -> Outcome {
    let line: Vec<&str> = words(line).into_iter().chain(["--command-timeout=2s"]).collect();
    let (ours, theirs) =
        run::both(|| with(Run::ours(&line)).outcome(), || with(Run::reference(&line)).outcome());
    ours.assert_matches_official(&theirs, "in a network namespace");
    ours
}

#[test]
fn cluster_is_discovered_by_dns_srv_records() {
    inside("discovery");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn discovery() {
    if !is_inside() {
        return;
    }
    let folder = Folder::new();
    let ca = Authority::new("ca");
    folder.write("ca.pem", &ca.cert);
    let names = &["one.test", "127.0.0.1"][..];
    let (cert, key) = folder.pair("server", &ca.issue(&CertSpec { names, ..CertSpec::default() }));
    let plain = Etcd::start();
    let flags =
        [format!("--cert-file={}", cert.display()), format!("--key-file={}", key.display())];
    let tls = Etcd::with(&flags.each_ref().map(String::as_str));
    plain.put(b"which", b"plain");
    // With TLS, the JSON gateway cannot be used, so the official client writes the key.
    let ca_file = folder.path("ca.pem").display().to_string();
    let args = ["--endpoints", &format!("https://{}", tls.address()), "--cacert", &ca_file];
    let put = Run::reference(args.into_iter().chain(["put", "which", "tls"])).outcome();
    assert!(put.status == 0, "{put}");
    let (plain_port, tls_port) = (plain.port(), tls.port());
    start_name_server(
        ADDRESS,
        &[("one.test", Ipv4Addr::LOCALHOST), ("two.test", Ipv4Addr::LOCALHOST)],
        &[
            ("_etcd-client._tcp.plain.test", plain_port, "one.test"),
            ("_etcd-client._tcp.two.test", 1, "two.test"),
            ("_etcd-client._tcp.two.test", plain_port, "two.test"),
            ("_etcd-client-ssl._tcp.tls.test", tls_port, "one.test"),
            ("_etcd-client-ssl._tcp.other.test", tls_port, "two.test"),
            ("_etcd-client-ssl._tcp.both.test", tls_port, "one.test"),
            ("_etcd-client._tcp.both.test", plain_port, "one.test"),
            ("_etcd-client-blue._tcp.plain.test", plain_port, "two.test"),
            ("_etcd-client-ssl-blue._tcp.tls.test", tls_port, "one.test"),
        ],
    );
    let directory = folder.path("");
    let in_directory = |line: &str| agree(line, |run| run.inside(&directory));
    for (line, value) in [
        ("-d plain.test get which", Some("plain")),
        ("--discovery-srv plain.test get which", Some("plain")),
        ("-d two.test get which", Some("plain")),
        ("-d plain.test --discovery-srv-name blue get which", Some("plain")),
        ("-d tls.test --cacert ca.pem get which", Some("tls")),
        ("-d tls.test --cacert ca.pem --discovery-srv-name blue get which", Some("tls")),
        ("-d tls.test --insecure-skip-tls-verify get which", Some("tls")),
        ("-d tls.test --insecure-discovery=false --cacert ca.pem get which", Some("tls")),
        // --endpoints is ignored.
        ("-d plain.test --endpoints 127.0.0.1:1 get which", Some("plain")),
        // The certificate is not valid for the host, or not trusted.
        ("-d other.test --cacert ca.pem get which", None),
        ("-d tls.test get which", None),
        // Without SRV records, or with a failing name server.
        ("-d none.test get which", None),
        ("-d plain.test --discovery-srv-name red get which", None),
        ("-d broken.test get which", None),
        // If only insecure endpoints are found, --endpoints is used, but with TLS.
        (
            &format!(
                "-d plain.test --insecure-discovery=false --endpoints 127.0.0.1:{plain_port} get which"
            ),
            None,
        ),
    ] {
        let outcome = in_directory(line);
        match value {
            Some(value) => outcome.assert_prints(&format!("which\n{value}\n")),
            None => assert!(outcome.status == 1, "{outcome}"),
        }
    }
    let ignored = in_directory(&format!(
        "-d both.test --insecure-discovery=false --cacert ca.pem --endpoints 127.0.0.1:{plain_port} get which"
    ));
    assert!(ignored.said().contains("ignoring discovered insecure endpoint"), "{ignored}");
    let none = in_directory("-d none.test get which");
    assert_eq!(
        none.last_error().map(String::from_utf8_lossy).as_deref(),
        Some(
            "Error: dns lookup errors: lookup _etcd-client-ssl._tcp.none.test on 10.9.9.9:53: no such host \
             and lookup _etcd-client._tcp.none.test on 10.9.9.9:53: no such host"
        )
    );
    agree("get which", |run| {
        run.env("ETCDCTL_DISCOVERY_SRV", "blue.test").env("ETCDCTL_DISCOVERY_SRV_NAME", "x")
    });
    agree("get which", |run| run.env("ETCDCTL_DISCOVERY_SRV", "plain.test"))
        .assert_prints("which\nplain\n");
    // The name is reported as returned by DNS, with its trailing dot.
    let refused = Run::ours(words("-d two.test --dial-timeout 100ms get which -w json --debug"));
    let stderr = refused.outcome().said();
    assert!(stderr.contains("http://two.test.:"), "{stderr}");
}

/// Starts a proxy that supports `CONNECT`, and records the requests. It rejects tunnels to port 9.
fn start_proxy_at(port: u16) -> (SocketAddr, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind(("127.0.0.1", port)).expect("could not bind a port");
    let address = listener.local_addr().expect("no local address");
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&requests);
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let recorded = Arc::clone(&recorded);
            std::thread::spawn(move || tunnel(client, &recorded));
        }
    });
    (address, requests)
}

fn tunnel(mut client: TcpStream, recorded: &Mutex<Vec<String>>) -> std::io::Result<()> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        client.read_exact(&mut byte)?;
        head.extend(byte);
    }
    let head = String::from_utf8_lossy(&head).into_owned();
    recorded.lock().expect("a lock is poisoned").push(head.clone());
    let target = head.split(' ').nth(1).unwrap_or_default();
    let (host, port) = target.rsplit_once(':').unwrap_or_default();
    if port == "9" {
        return client.write_all(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n");
    }
    let host = if host.contains("etcd.test") { ADDRESS.to_string() } else { host.to_owned() };
    let server = TcpStream::connect((host, port.parse().unwrap_or(0)))?;
    client.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n")?;
    relay::forward(client, server)
}

#[test]
fn proxy_settings_have_the_same_effect_as_in_the_official_client() {
    inside("proxies");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn proxies() {
    if !is_inside() {
        return;
    }
    let etcd = Etcd::start();
    etcd.put(b"key", b"value");
    start_name_server(ADDRESS, &[("etcd.test", ADDRESS), ("www.etcd.test", ADDRESS)], &[]);
    let server = etcd.address().parse().expect("host and port");
    let port = relay::at_address(&ADDRESS.to_string(), server).expect("could not bind the address");
    let (proxy, requests) = start_proxy_at(0);
    let proxy_url = format!("http://{proxy}");
    let without_scheme = proxy.to_string();
    let with_password = format!("http://user:pass%20word@{proxy}");
    let local_port = etcd.port();
    let refusing = "http://127.0.0.1:1";
    let by_name = format!("etcd.test:{port}");
    let by_url = format!("http://etcd.test:{port}/path");
    let by_address = format!("{ADDRESS}:{port}");
    let mut differences = Vec::new();
    for (endpoint, variables) in [
        (&by_name, vec![("HTTPS_PROXY", &*proxy_url)]),
        (&by_url, vec![("HTTPS_PROXY", &*proxy_url)]),
        (&by_address, vec![("HTTPS_PROXY", &*proxy_url)]),
        (&by_name, vec![("https_proxy", &*proxy_url)]),
        (&by_name, vec![("https_proxy", refusing), ("HTTPS_PROXY", &*proxy_url)]),
        (&by_name, vec![("HTTPS_PROXY", ""), ("https_proxy", &*proxy_url)]),
        (&by_name, vec![("HTTPS_PROXY", &*without_scheme)]),
        (&by_name, vec![("HTTPS_PROXY", &*with_password)]),
        // Other variables are ignored.
        (
            &by_name,
            vec![("HTTP_PROXY", refusing), ("http_proxy", refusing), ("ALL_PROXY", refusing)],
        ),
        // With NO_PROXY.
        (&by_name, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", "etcd.test")]),
        (&by_name, vec![("HTTPS_PROXY", refusing), ("no_proxy", "etcd.test")]),
        (&by_name, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", "other, .TEST ,x")]),
        (&by_name, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", "test")]),
        (&by_name, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", "*")]),
        (&by_address, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", "10.9.0.0/16")]),
        (&by_address, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", "10.9.9.9")]),
        (&by_name, vec![("HTTPS_PROXY", &*proxy_url), ("NO_PROXY", ".etcd.test")]),
        (&by_name, vec![("HTTPS_PROXY", &*proxy_url), ("NO_PROXY", "cd.test,10.9.0.0/16")]),
        (&by_name, vec![("HTTPS_PROXY", &*proxy_url), ("NO_PROXY", "")]),
        (&by_name, vec![("HTTPS_PROXY", &*proxy_url), ("NO_PROXY", "*.etcd.test,etcd.test:1")]),
        (
            &format!("www.etcd.test:{port}"),
            vec![("HTTPS_PROXY", refusing), ("NO_PROXY", ".etcd.test")],
        ),
        (&by_name, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", &*by_name)]),
        (&by_address, vec![("HTTPS_PROXY", refusing), ("NO_PROXY", &*by_address)]),
        // No proxy is used for loopback addresses.
        (&format!("127.0.0.1:{local_port}"), vec![("HTTPS_PROXY", refusing)]),
        (&format!("localhost:{local_port}"), vec![("HTTPS_PROXY", refusing)]),
        (&format!("http://localhost:{local_port}"), vec![("HTTPS_PROXY", refusing)]),
        // The proxy is unreachable, or rejects the tunnel.
        (&by_name, vec![("HTTPS_PROXY", refusing)]),
        (&"etcd.test:9".to_owned(), vec![("HTTPS_PROXY", &*proxy_url)]),
    ] {
        let run_and_record = |run: Run| {
            let run = variables.iter().fold(run, |run, (name, value)| run.env(*name, *value));
            let outcome = run.outcome();
            let mut requests = std::mem::take(&mut *requests.lock().expect("a lock is poisoned"));
            // A rejected request may be retried.
            requests.dedup();
            (outcome, requests)
        };
        let line = ["--endpoints", endpoint, "get", "key", "--command-timeout=1s"];
        let (ours, our_requests) = run_and_record(Run::ours(line));
        let (theirs, their_requests) = run_and_record(Run::reference(line));
        let same = ours.status == theirs.status
            && ours.stdout == theirs.stdout
            && ours.last_error() == theirs.last_error();
        if !same || our_requests != their_requests {
            differences.push(format!(
                "{endpoint}, {variables:?}:\n  ours   {} {our_requests:?}\n  theirs {} {their_requests:?}\n{}",
                ours.status, theirs.status, ours.said()
            ));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    let run = Run::ours(["--endpoints", "etcd.test:9", "get", "key"]);
    let refused = run.env("HTTPS_PROXY", &with_password).outcome();
    let stderr = refused.said();
    assert!(stderr.contains("403") && stderr.contains(&without_scheme), "{refused}");
    assert!(!stderr.contains("pass"), "the password is printed\n{refused}");
}

#[test]
fn a_proxy_that_starts_late_and_is_overloaded_is_waited_for_as_by_the_official_client() {
    inside("late_proxy");
}

#[test]
#[ignore = "another test runs it in a network namespace"]
fn late_proxy() {
    if !is_inside() {
        return;
    }
    let etcd = Etcd::start();
    let port = relay::at_address(&ADDRESS.to_string(), etcd.address().parse().unwrap()).unwrap();
    let line = [&format!("--endpoints=etcd.test:{port}"), "put", "a", "b", "--command-timeout=20s"];
    for (run, proxy) in [(Run::ours(line), "127.0.0.1:81"), (Run::reference(line), "127.0.0.1:82")]
    {
        std::thread::spawn(move || {
            std::thread::sleep(std::time::Duration::from_millis(700));
            let listener = TcpListener::bind(proxy)?;
            let (mut first, _) = listener.accept()?;
            first.write_all(b"HTTP/1.1 503 Service Unavailable\nContent-Length: 0\n\n")?;
            listener.incoming().try_for_each(|client| tunnel(client?, &Mutex::default()))
        });
        run.env("HTTPS_PROXY", proxy).outcome().assert_prints("OK\n");
    }
}
