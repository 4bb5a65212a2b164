//! Checkpoints of `make-mirror` and `watch` only resume the history, the keys and the destination that they belong to.

use std::fs;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use crate::large::store;
use crate::support::live::{Live, line};
use crate::support::{Etcd, Run, ours, project, words};

const WATCH: &str = "watch a/ --prefix --resume-file watch";

fn mirror_to(destination: &Etcd) -> String {
    format!("make-mirror --prefix a/ --checkpoint mirror {}", destination.endpoint())
}

/// The directory in which commands run.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(TempDir::new().expect("could not create a directory"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn start(&self, etcd: &Etcd, text: &str) -> Live {
        let mut args = line(etcd, text);
        for arg in args.iter_mut().skip(3).filter(|arg| matches!(arg.as_str(), "watch" | "mirror"))
        {
            *arg = self.path(arg).display().to_string();
        }
        Live::start(Run::ours(args))
    }

    #[track_caller]
    fn run(&self, etcd: &Etcd, commands: &[&str]) {
        for text in commands {
            let outcome = Run::ours(line(etcd, text)).inside(self.0.path()).outcome();
            assert_eq!(outcome.status, 0, "{outcome}");
        }
    }

    /// Waits until a client has recorded a revision in a file.
    #[track_caller]
    fn wait_for(&self, client: &mut Live, file: &str, revision: i64) {
        let end = Instant::now() + Duration::from_secs(60);
        let read = || serde_json::from_slice::<Value>(&fs::read(self.path(file)).ok()?).ok();
        while read().is_none_or(|checkpoint| checkpoint["revision"] != revision) {
            assert!(client.lives() && Instant::now() < end, "{:?}\n{}", read(), client.stderr());
            sleep(Duration::from_millis(10));
        }
    }

    /// Restores `s.db` in place of a server, which keeps its address and cluster ID.
    fn restore(&self, etcd: &mut Etcd, flags: &str) {
        etcd.kill();
        fs::remove_dir_all(etcd.data()).expect("could not remove a directory");
        let (url, token) = (Etcd::UNUSED_PEER_URL, Etcd::TOKEN);
        let restore = format!(
            "snapshot restore s.db --data-dir {} --initial-cluster default={url} \
             --initial-advertise-peer-urls {url} --initial-cluster-token {token} {flags}",
            etcd.data().display()
        );
        self.run(etcd, &[&restore]);
        etcd.restart();
    }
}

#[track_caller]
fn assert_rejected(client: Live, why: &str) {
    let end = client.end();
    let explains = end.stderr.contains(why) && end.stderr.contains("hint: to start anew, remove ");
    assert!(end.status == 128 && explains, "expected {why:?}: {end:?}");
}

#[test]
fn a_restore_of_the_source_is_noticed_while_running_and_after_its_revision_has_caught_up() {
    let (mut source, destination, folder) = (Etcd::start(), Etcd::start(), Folder::new());
    let commands = [("watch", WATCH), ("mirror", &mirror_to(&destination))];
    folder.run(&source, &["put a/1 kept", "snapshot save s.db"]);
    for (lost, instead, why) in [
        ("put a/1 lost", "put a/1 other", "lacks the put of \"a/1\" at revision 3"),
        ("del a/1", "put b 1", "other keys at revision 3"),
        ("put b 1", "put a/1 missed", "other keys at revision 3"),
    ] {
        folder.run(&source, &[lost]);
        let running = commands.map(|(file, text)| {
            let mut client = folder.start(&source, text);
            folder.wait_for(&mut client, file, 3);
            client
        });
        folder.restore(&mut source, "");
        for client in running {
            assert_rejected(client, "its revision is 2, but was 3");
        }
        folder.run(&source, &[instead]);
        for (file, text) in commands {
            assert_rejected(folder.start(&source, text), why);
            fs::remove_file(folder.path(file)).unwrap();
        }
        folder.restore(&mut source, "");
    }
    // Each round has followed the hint, so the lost value was replaced.
    ours(&destination, &words("get a/1")).assert_prints("a/1\nkept\n");
}

#[test]
fn a_checkpoint_is_rejected_with_other_keys_or_another_destination() {
    let (source, mut destination, folder) = (Etcd::start(), Etcd::start(), Folder::new());
    let other = Etcd::with(&["--initial-cluster-token", "another"]);
    let mirror = mirror_to(&destination);
    source.put(b"a/1", b"1");
    folder.run(&destination, &["snapshot save s.db"]);
    folder.wait_for(&mut folder.start(&source, &mirror), "mirror", 2);
    folder.wait_for(&mut folder.start(&source, WATCH), "watch", 2);
    for (text, why) in [
        (&*format!("{mirror} --prefix b/"), "not to a mirror of the prefix \"b/\""),
        (&format!("{mirror} --dest-prefix c/"), "to the prefix \"c/\""),
        (&mirror_to(&other), "belongs to the destination cluster "),
        ("watch a/ --resume-file watch", "not to a watch of the key \"a/\""),
        ("watch a/ --prefix --resume-file mirror", "belongs to a mirror of "),
    ] {
        assert_rejected(folder.start(&source, text), why);
    }
    folder.restore(&mut destination, "");
    assert_rejected(folder.start(&source, &mirror), "its revision is 1, but was 2");
    destination.put(b"x", b"1");
    assert_rejected(folder.start(&source, &mirror), "lacks the put of \"a/1\"");
}

#[test]
fn a_checkpoint_fits_after_any_changes_and_a_destination_may_be_write_only() {
    let (source, destination, folder) =
        (Etcd::start(), Etcd::with(&["--bcrypt-cost=4"]), Folder::new());
    folder.run(
        &destination,
        &[
            "user add root:r",
            "user grant-role root root",
            "user add w:p",
            "role add w",
            "role grant-permission w write a/ --prefix",
            "user grant-role w w",
            "auth enable",
        ],
    );
    let mirror = format!("{} --dest-user w:p", mirror_to(&destination));
    let resume = |revision| {
        let mut watch = folder.start(&source, WATCH);
        folder.wait_for(&mut folder.start(&source, &mirror), "mirror", revision);
        folder.wait_for(&mut watch, "watch", revision);
    };
    resume(1);
    // One revision that is received in several parts.
    store(&source, (0..5).map(|i| (format!("a/{i}").into_bytes(), vec![b'v'; 100_000])));
    resume(2);
    folder.run(&source, &["put a/1 2", "put a/new 1", "del a/new"]);
    resume(5);
    folder.run(&source, &["compaction 5", "del a/ --prefix"]);
    resume(6);
    folder.run(&source, &["put a/ 1", "compaction 7"]);
    resume(7);
    source.put(b"a/1", b"3");
    resume(8);
    ours(&destination, &words("get a/ --prefix --user root:r")).assert_prints("a/\n1\na/1\n3\n");
}

#[test]
fn the_hint_about_compacted_events_helps_after_a_restore_with_a_bumped_revision() {
    let (mut etcd, folder) = (Etcd::start(), Folder::new());
    folder.run(&etcd, &["put a/1 kept", "snapshot save s.db", "put a/1 lost"]);
    folder.wait_for(&mut folder.start(&etcd, WATCH), "watch", 3);
    let recorded = fs::read(folder.path("watch")).unwrap();
    folder.restore(&mut etcd, "--bump-revision 11 --mark-compacted");
    etcd.put(b"a/2", b"new");
    let end = folder.start(&etcd, WATCH).end();
    let hint = end.stderr.lines().find(|line| line.starts_with("hint: ")).unwrap();
    let flags: Vec<_> = hint.split('`').skip(1).step_by(2).collect();
    assert_eq!((end.status, flags.len()), (5, 2), "{end:?}");
    for flag in flags {
        fs::write(folder.path("watch"), &recorded).unwrap();
        let mut watch = folder.start(&etcd, &format!("{WATCH} {flag}"));
        watch.wait_until(|text| text.contains("a/2\nnew\n"));
        folder.wait_for(&mut watch, "watch", 14);
    }
}

#[test]
fn checkpoints_of_every_version_are_resumed() {
    for version in [1, 2] {
        let (source, destination, folder) = (Etcd::start(), Etcd::start(), Folder::new());
        let commands = [("watch", WATCH), ("mirror", &mirror_to(&destination))];
        destination.put(b"a/1", b"1");
        for (file, text) in commands {
            let fixture =
                project().join(format!("tests/fixtures/checkpoints/{file}-{version}.json"));
            fs::copy(fixture, folder.path(file)).unwrap();
            assert_rejected(folder.start(&source, text), "its revision is 1, but was 2");
        }
        folder.run(&source, &["put a/1 1", "put a/2 2"]);
        for (file, text) in commands {
            let mut client = folder.start(&source, text);
            folder.wait_for(&mut client, file, 3);
            if version == 1 {
                client.wait_for_error("does not record what it belongs to");
            }
            if file == "watch" {
                assert_eq!(client.wait_for_lines(3), "PUT\na/2\n2\n");
            }
        }
        // Equal revisions show that the first key was not copied again.
        assert_eq!(destination.contents(), source.contents());
    }
}

#[test]
fn a_running_mirror_notices_a_restored_destination_by_its_raft_term() {
    let (source, mut destination, folder) = (Etcd::start(), Etcd::start(), Folder::new());
    folder.run(&destination, &["snapshot save s.db"]);
    destination.restart();
    source.put(b"a/1", b"1");
    let mut mirror = folder.start(&source, &mirror_to(&destination));
    folder.wait_for(&mut mirror, "mirror", 2);
    folder.restore(&mut destination, "");
    source.put(b"a/2", b"2");
    assert_rejected(mirror, "destination cluster was restored or replaced: its raft term is ");
}
