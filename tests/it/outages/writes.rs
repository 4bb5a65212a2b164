//! Writes whose connection is cut are applied once.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

use super::link::{Fate, PROMPTLY, link};
use super::{at, clients};
use crate::hostile::server::{DATA, HEADERS, HostileServer};
use crate::support::{Etcd, Run, ours, run, words};

const CREATE: &[u8] = b"create(\"t\") = \"0\"\n\nput t v\n\n\n";

/// Writes that fail or show in the revision if they are applied twice, their output, and the command that checks them.
const WRITES: [(&str, &str, &str); 6] = [
    ("put k v", "OK", "get KEY"),
    ("txn", "SUCCESS", "get KEY"),
    ("del k", "1", "get KEY"),
    ("role add r", "Role r created", "role get NAME"),
    ("user add u --no-password", "User u created", "user get NAME"),
    ("member add m --learner --peer-urls http://127.0.0.1:2", "Member", "member list"),
];

/// The first connection forwards requests for a while, but ends before the first byte of the server.
fn cut_before_the_first_byte(etcd: &Etcd) -> HostileServer {
    link(etcd, |connection, _| {
        if connection > 0 {
            return PROMPTLY;
        }
        sleep(Duration::from_millis(200));
        Fate::Cut
    })
}

fn cut_before_the_response(etcd: &Etcd) -> HostileServer {
    link(
        etcd,
        |connection, frame| if (connection, frame) == (0, HEADERS) { Fate::Cut } else { PROMPTLY },
    )
}

#[test]
fn writes_wait_for_the_first_frame_of_the_server() {
    run::in_parallel(clients(), |client| {
        let etcd = Etcd::start();
        for (line, output, _) in WRITES {
            let link = cut_before_the_first_byte(&etcd);
            let outcome = at(client, &link.endpoint(), line).stdin(CREATE).outcome();
            assert!(outcome.status == 0 && outcome.text().starts_with(output), "{outcome}");
        }
        assert!(etcd.contents().contains(r#""revision":"4""#), "{}", etcd.contents());
        let link = cut_before_the_first_byte(&etcd);
        at(Run::ours, &link.endpoint(), "put k v --if-absent").outcome().assert_prints("OK\n");
    });
}

#[test]
fn writes_without_a_response_are_not_sent_again_and_say_how_to_check() {
    for (position, client) in clients().into_iter().enumerate() {
        let etcd = Etcd::start();
        for (line, _, check) in WRITES {
            let link = cut_before_the_response(&etcd);
            let outcome = at(client, &link.endpoint(), line).stdin(CREATE).outcome();
            outcome.assert_fails(
                1,
                "rpc error: code = Unavailable desc = error reading from server: EOF",
            );
            let hint = format!(
                "may have been applied: check the result before you repeat it, with `etcdctl {check}`"
            );
            assert!(position > 0 || outcome.said().contains(&hint), "{outcome}");
        }
        assert!(etcd.contents().contains(r#""revision":"4""#), "{}", etcd.contents());
        for (check, shown) in [
            ("get t", "v"),
            ("role get r", "Role r"),
            ("user get u", "User: u"),
            ("member list", "unstarted"),
        ] {
            assert!(ours(&etcd, &words(check)).text().contains(shown), "{check}");
        }
    }
}

#[test]
fn on_purpose_a_grant_without_a_response_makes_one_lease() {
    let etcd = Etcd::start();
    let cut =
        |line: &str| at(Run::ours, &cut_before_the_response(&etcd).endpoint(), line).outcome();
    let granted = cut("lease grant 600");
    let text = granted.text();
    let id = text.split(' ').nth(1).unwrap_or_default();
    granted.assert_prints(&format!("lease {id} granted with TTL(600s)\n"));
    ours(&etcd, &["lease", "list"]).assert_prints(&format!("found 1 leases\n{id}\n"));
    let revoked = cut(&format!("lease revoke {id}"));
    assert!(revoked.status == 1 && revoked.said().contains("may have been applied"), "{revoked}");
    ours(&etcd, &["lease", "list"]).assert_prints("found 0 leases\n");
}

#[test]
fn a_mirror_does_not_repeat_a_write_without_a_response() {
    let source = Etcd::start();
    for key in [b"a", b"b", b"c"] {
        source.put(key, b"");
    }
    for client in clients() {
        let (destination, responses) = (Etcd::start(), AtomicUsize::new(0));
        let link = link(&destination, move |_, frame| {
            if frame == DATA && responses.fetch_add(1, Ordering::SeqCst) == 1 {
                Fate::Cut
            } else {
                PROMPTLY
            }
        });
        let outcome =
            at(client, &source.endpoint(), &format!("make-mirror {}", link.endpoint())).outcome();
        assert_eq!(outcome.status, 1, "{outcome}");
        assert!(destination.contents().contains(r#""revision":"3""#), "{}", destination.contents());
    }
}
