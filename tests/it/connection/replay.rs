//! `history` and `undo` with servers that do not answer progress requests: old ones, and `etcd grpc-proxy`.

use std::io::{self, Read as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::thread;
use std::time::Duration;

use super::{OtherServer, run_at};
use crate::support::{Etcd, Fake, run, servers};

fn grpc_proxy(etcd: &Etcd) -> OtherServer {
    OtherServer::start(|address| {
        let mut command = Command::new(servers::default_binary().expect("etcd is not available"));
        command.args(["grpc-proxy", "start", "--endpoints", &etcd.address()]);
        command.args(["--listen-addr", address, "--advertise-client-url", address]);
        command
    })
}

/// Forwards to a server, but pauses each connection for 2.5 seconds after a number of response bytes.
fn pausing(server: SocketAddr, after: u64) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("could not bind a port");
    let address = listener.local_addr().expect("no local address").to_string();
    let forward = move |mut client: TcpStream| {
        let mut server = TcpStream::connect(server)?;
        let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
        thread::spawn(move || io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Both)));
        io::copy(&mut (&server).take(after), &mut client)?;
        thread::sleep(Duration::from_millis(2500));
        io::copy(&mut server, &mut client)
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            thread::spawn(move || forward(client));
        }
    });
    address
}

/// Deletes the key `k`, and writes another one, so that the deletion is not the last revision.
fn delete(etcd: &Etcd) {
    etcd.ask("/v3/kv/deleterange", r#"{"key":"aw=="}"#);
    etcd.put(b"other", b"");
}

/// Asserts that the end of a history is found if it is empty, fills one response exactly, or is longer.
fn assert_finds_the_end(etcd: &Etcd, endpoint: &str) {
    let assert_restores = |value: &str| {
        run_at(endpoint, "undo k --yes").assert_succeeds();
        run_at(endpoint, "get k").assert_prints(&format!("k\n{value}\n"));
    };
    for version in 1..1000 {
        etcd.put(b"k", version.to_string().as_bytes());
    }
    delete(etcd);
    run_at(endpoint, "undo never --yes").assert_fails(1, "no version of \"never\" is kept");
    assert_restores("999");
    etcd.put(b"k", b"newest");
    delete(etcd);
    let all = run_at(endpoint, "history k --prefix --reverse -w jsonl");
    assert_eq!((all.text().lines().count(), all.said().as_str()), (1003, ""));
    assert_restores("newest");
}

#[test]
fn history_and_undo_end_through_a_grpc_proxy() {
    let etcd = Etcd::start();
    let proxy = grpc_proxy(&etcd);
    assert_finds_the_end(&etcd, &proxy.address);
    run_at(&etcd.address(), "compaction 1000").assert_succeeds();
    let direct = run_at(&etcd.address(), "history k").assert_succeeds();
    run_at(&proxy.address, "history k").assert_prints(&direct.text());
}

#[test]
fn a_stalled_replay_is_never_taken_for_the_whole_history() {
    let Some(etcd) = Etcd::version("3.4") else { return };
    assert_finds_the_end(&etcd, &etcd.address());
    delete(&etcd);
    let server = etcd.address().parse().unwrap();
    let line = "history k --limit 2";
    let whole = run_at(&etcd.address(), line).assert_succeeds().text();
    // Before, within and after the first response.
    run::in_parallel((400..1000).step_by(100).chain([10_000, 18_500]), |after| {
        let paused = run_at(&pausing(server, after), line);
        assert_eq!((&paused.text(), paused.said().as_str()), (&whole, ""), "after {after} bytes");
    });
    let stalled = Fake::stalling_after(server, 10_000);
    let failed = run_at(&stalled.endpoint(), "undo k --yes --command-timeout=3s");
    assert!(failed.said().contains("Error: could not read the whole history"), "{failed}");
    run_at(&pausing(server, 10_000), "undo k --yes").assert_succeeds();
    run_at(&etcd.address(), "get k").assert_prints("k\nnewest\n");
}

#[test]
fn an_empty_history_that_cannot_be_confirmed_is_a_warning_for_history_and_an_error_for_undo() {
    let Some(etcd) = Etcd::version_with("3.4", &["--bcrypt-cost=4"]) else { return };
    etcd.put(b"other", b"");
    etcd.put(b"app/key", b"value");
    let setup = "user add root:pw, user grant-role root root, user add app:pw, role add app, \
                 role grant-permission app readwrite app/ --prefix, user grant-role app app, auth enable";
    for line in setup.split(", ") {
        run_at(&etcd.address(), line).assert_succeeds();
    }
    let as_app = |line: &str| run_at(&etcd.address(), &format!("{line} --user app:pw"));
    assert_eq!(as_app("history app/key").assert_succeeds().said(), "");
    let (history, undo) = run::both(|| as_app("history app/no"), || as_app("undo app/no --yes"));
    assert!(history.said().contains("may be missing"), "{history}");
    assert!(undo.said().contains("Error: could not read the whole history"), "{undo}");
}

#[test]
fn doctor_does_not_take_a_grpc_proxy_for_a_member() {
    let etcd = Etcd::start();
    let proxy = grpc_proxy(&etcd);
    let alone = run_at(&proxy.address, "doctor").assert_succeeds().text();
    assert!(alone.contains("the endpoint is a proxy"), "{alone}");
    assert!(!alone.contains("member remove") && !alone.contains("voting"), "{alone}");
    let both = run_at(&format!("{},{}", proxy.address, etcd.address()), "doctor");
    assert!(both.status == 0 && both.text().contains("1 member: "), "{both}");
    let streamed = run_at(&proxy.address, "get '' --prefix --stream");
    assert!(etcd.minor() != "3.7" || !streamed.said().contains("upgrade"), "{streamed}");
}
