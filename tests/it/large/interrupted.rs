//! Writes, restarts, compactions and the loss of a member during a long read: all keys are of one revision, or the read
//! fails.

use std::io::{BufRead as _, BufReader};

use crate::large::ranges::revision;
use crate::large::{
    DEADLINE, Reading, TOTAL_BYTES, VALUE_BYTES, fill_with_large_values, on_filled, store,
};
use crate::support::etcd::Cluster;
use crate::support::{Etcd, Run, official};

/// The timeouts allow for a server that starts on a busy machine.
const ARGS: [&str; 6] =
    ["get", "key/", "key0", "--command-timeout=60s", "--dial-timeout=60s", "--consistency=l"];

fn read_undisturbed(endpoints: &str) -> Vec<u8> {
    let run = Run::scene(["--endpoints", endpoints].iter().chain(&ARGS));
    let outcome = run.deadline(DEADLINE).outcome();
    assert!(outcome.status == 0, "{outcome}");
    outcome.stdout
}

#[test]
fn long_reads_return_one_revision_despite_writes_and_restarts() {
    on_filled(&["3.4", "3.6", "3.7"], fill_with_large_values, |mut etcd| {
        read_during_writes(&etcd);
        read_during_restarts(&mut etcd);
        read_a_compacted_revision(&etcd);
    });
}

fn read_during_writes(etcd: &Etcd) {
    let expected = read_undisturbed(&etcd.endpoint());
    let mut reading = Reading::paced(&etcd.endpoint(), &ARGS);
    reading.read_to(expected.len() / 4);
    let last = TOTAL_BYTES / VALUE_BYTES;
    // Keys that were read already, that are not read yet, and that did not exist.
    let keys = (0..500).chain(last - 500..last + 500);
    store(etcd, keys.map(|i| (format!("key/{i:05}").into_bytes(), b"changed".to_vec())));
    official(etcd, &["del", "key/24000", "key/24500"]);
    reading.assert_prints(&expected, &format!("etcd {}, writes", etcd.minor()));
}

fn read_during_restarts(etcd: &mut Etcd) {
    let expected = read_undisturbed(&etcd.endpoint());
    let mut reading = Reading::paced(&etcd.endpoint(), &ARGS);
    for quarter in [1, 2] {
        reading.read_to(expected.len() / 4 * quarter);
        etcd.kill();
        std::thread::scope(|scope| {
            // Meanwhile, buffered data is read, and the lost connection is detected.
            let restarting = scope.spawn(|| etcd.restart());
            reading.read_to(expected.len() / 4 * (quarter + 1));
            restarting.join().expect("the restart failed");
        });
    }
    reading.assert_prints(&expected, &format!("etcd {}, restarts", etcd.minor()));
}

fn read_a_compacted_revision(etcd: &Etcd) {
    let expected = read_undisturbed(&etcd.endpoint());
    let mut reading = Reading::paced(&etcd.endpoint(), &ARGS);
    reading.read_to(expected.len() / 4);
    etcd.put(b"other", b"value");
    let current = revision(etcd);
    etcd.ask("/v3/kv/compaction", &format!(r#"{{"revision":"{current}","physical":true}}"#));
    let (bytes, status, stderr) = reading.end();
    let minor = etcd.minor();
    assert_eq!(
        (status, stderr.lines().last()),
        (Some(1), Some("Error: etcdserver: mvcc: required revision has been compacted")),
        "etcd {minor}: {stderr}"
    );
    assert!(
        stderr.contains("no more could be buffered") && stderr.contains("set TMPDIR"),
        "{stderr}"
    );
    assert!(bytes.len() < expected.len() && expected.starts_with(&bytes), "etcd {minor}");
}

#[test]
fn long_read_continues_at_another_member_if_one_is_killed() {
    let mut cluster = Cluster::start(3);
    fill_with_large_values(&cluster.members[0]);
    let endpoints = cluster.endpoints();
    let expected = read_undisturbed(&endpoints);
    let mut args = ARGS.to_vec();
    args.push("--debug");
    let mut reading = Reading::paced(&endpoints, &args);
    let stderr = reading.running.child.stderr.take().expect("stderr is a pipe");
    let mut lines = BufReader::new(stderr).lines().map_while(Result::ok);
    let first_response = lines.find(|line| line.contains(": answers")).expect("no member responds");
    let serving =
        cluster.members.iter().position(|member| first_response.contains(&member.endpoint()));
    reading.read_to(expected.len() / 3);
    cluster.kill(serving.expect("the response is from no member"));
    reading.read_to(usize::MAX);
    let log: Vec<String> = lines.collect();
    let status = reading.running.child.wait().expect("could not wait");
    assert!(status.success() && reading.bytes == expected, "{status}: {log:?}");
    // The rest was requested from another member.
    assert!(log.iter().any(|line| line.contains("retrying")), "{log:?}");
}
