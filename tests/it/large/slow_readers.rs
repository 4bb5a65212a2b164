//! Large reads beside a slow reader, a slow destination, or other requests.

use std::time::Duration;

use crate::large::{DEADLINE, Reading, store};
use crate::quorum::wait_for;
use crate::support::live::{Live, line};
use crate::support::{Etcd, Run, ours, reference_client, words};

/// Returns the number of bytes that the server has sent to clients.
fn sent(etcd: &Etcd) -> f64 {
    std::thread::sleep(Duration::from_millis(50));
    etcd.metric("etcd_network_client_grpc_sent_bytes_total").expect("the server did not respond")
}

fn fill(etcd: &Etcd, keys: usize, value: &[u8]) {
    store(etcd, (0..keys).map(|i| (format!("/key/{i:05}").into_bytes(), value.to_vec())));
}

fn compact(etcd: &Etcd) {
    etcd.put(b"other", b"");
    ours(etcd, &words("compaction latest --physical")).assert_succeeds();
}

#[test]
fn a_compaction_does_not_end_a_read_whose_consumer_waits() {
    let (etcd, destination) = (Etcd::start(), Etcd::start());
    // Several pages, and more than all buffers together.
    fill(&etcd, 15_000, &[b'v'; 4000]);
    let received_and_compacted = |before: f64| {
        wait_for(|| (sent(&etcd) - before > 60.3e6).then_some(()));
        compact(&etcd);
    };
    let lines = ["get /key/ --prefix", "export /key/", "grep -F v /key/ -w jsonl"];
    let official = reference_client().map(|_| Run::reference(line(&etcd, lines[0])));
    for run in lines.map(|text| Run::ours(line(&etcd, text))).into_iter().chain(official) {
        let before = sent(&etcd);
        let reading = Reading::of(run);
        received_and_compacted(before);
        let (bytes, status, stderr) = reading.end();
        assert_eq!((status, &*stderr), (Some(0), ""));
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!(text.matches("/key/0").count() + text.matches("/key/1").count(), 15_000);
    }
    destination.freeze();
    let (before, endpoint) = (sent(&etcd), destination.endpoint());
    let _mirror = Live::start(Run::ours(line(
        &etcd,
        &format!("make-mirror --command-timeout 2m {endpoint}"),
    )));
    received_and_compacted(before);
    destination.thaw();
    wait_for(|| {
        (ours(&destination, &words("get /key/ --prefix --count-only")).text() == "15000\n")
            .then_some(())
    });
}

#[test]
fn commands_that_read_and_write_at_once_handle_200_megabytes() {
    let etcd = Etcd::start();
    let folder = tempfile::tempdir().expect("could not create a directory");
    let run = |text: &str| {
        let args = line(&etcd, &format!("{text} --command-timeout 30s"));
        Run::ours(args).inside(folder.path()).deadline(DEADLINE).outcome()
    };
    fill(&etcd, 600, &vec![b'a'; 340_000]);
    let revision = super::ranges::revision(&etcd);
    let changed = || run(&format!("diff /key/ --prefix --rev {revision}")).text().lines().count();
    run("del /key/ --prefix --backup-to backup").assert_prints("600\n");
    assert_eq!(changed(), 600);
    run(&format!("undo /key/ --prefix --to-rev {revision} --yes")).assert_succeeds();
    run(&format!("diff /key/ --prefix --rev {revision}")).assert_prints("");
    etcd.put(b"/key/00000", b"changed");
    etcd.put(b"/key/00000-new", b"");
    assert_eq!(changed(), 2);
    run("import backup --prefix /key/ --delete --overwrite --yes").assert_succeeds();
    run(&format!("diff /key/ --prefix --rev {revision}")).assert_prints("");
}
