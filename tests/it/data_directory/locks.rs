//! The lock on a database, between offline commands and servers. After waiting for it, they use the current file.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, PipeReader, Read, Write, pipe};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Child;
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use super::{kubernetes, text};
use crate::support::permissions::with_file_permissions;
use crate::support::{Etcd, Run, SERVERS};

const TIMEOUT: Duration = Duration::from_secs(30);
/// The capacity of a pipe in bytes.
const PIPE_CAPACITY: usize = 64 << 10;

fn storage_version(data: &Path) -> String {
    let db = data.join("member/snap/db");
    let outcome = Run::ours(["snapshot", "status", text(&db)]).outcome();
    assert_eq!(outcome.status, 0, "{outcome}");
    outcome.text().trim_end().rsplit(", ").next().unwrap_or_default().to_owned()
}

/// Reads the first line of a running command's stderr.
fn first_line(child: &mut Child) -> (String, impl Read + use<>) {
    let mut stderr = BufReader::new(child.stderr.take().expect("standard error is not a pipe"));
    let mut line = String::new();
    stderr.read_line(&mut line).expect("could not read a line");
    (line, stderr)
}

#[test]
fn offline_commands_reopen_the_database_after_waiting_for_the_lock() {
    let Some((_folder, data)) = kubernetes() else { return };
    let path = data.join("member/snap/db");
    for (line, version) in [
        ("migrate --target-version 3.7", "3.7.0"),
        ("defrag", "3.7.0"),
        ("migrate --target-version 3.6", "3.6.0"),
    ] {
        let before = File::open(&path).unwrap();
        before.lock().unwrap();
        let args = line.split(' ').chain(["--data-dir", text(&data), "--timeout", "0"]);
        let mut waiting = Run::ours(args).start();
        let (warning, mut rest) = first_line(&mut waiting.child);
        let process = std::process::id();
        assert!(
            warning.starts_with(&format!("waiting for {}, which is locked by ", path.display())),
            "{warning}"
        );
        assert!(warning.contains(&format!(" (process {process}): stop that member")), "{warning}");
        // Replace the file, like an offline defrag.
        fs::copy(&path, path.with_extension("new")).unwrap();
        fs::rename(path.with_extension("new"), &path).unwrap();
        drop(before);
        let mut stderr = String::new();
        rest.read_to_string(&mut stderr).unwrap();
        assert!(waiting.child.wait().unwrap().success(), "{stderr}");
        assert_eq!(storage_version(&data), version, "{line}: {stderr}");
    }
}

#[test]
fn concurrent_offline_commands_wait_for_each_other() {
    let Some((_folder, data)) = kubernetes() else { return };
    let run = |line: &str| {
        let outcome = Run::ours(line.split(' ').chain(["--data-dir", text(&data)])).outcome();
        assert_eq!(outcome.status, 0, "{outcome}");
    };
    for (target, version) in [("3.7", "3.7.0"), ("3.6", "3.6.0"), ("3.7", "3.7.0")] {
        thread::scope(|scope| {
            scope.spawn(|| run("defrag"));
            scope.spawn(|| run(&format!("migrate --target-version {target}")));
            scope.spawn(|| run("defrag"));
        });
        assert_eq!(storage_version(&data), version);
        let mut files = data.join("member/snap").read_dir().unwrap().flatten();
        assert!(!files.any(|file| file.file_name().to_string_lossy().starts_with("db.tmp")));
    }
}

#[test]
fn a_signal_ends_waiting_for_the_database_lock() {
    let Some((_folder, data)) = kubernetes() else { return };
    let held = File::open(data.join("member/snap/db")).unwrap();
    held.lock().unwrap();
    for line in ["defrag", "migrate --target-version 3.7"] {
        for signal in [Signal::INT, Signal::TERM] {
            let args = line.split(' ').chain(["--data-dir", text(&data), "--timeout", "0"]);
            let mut waiting = Run::ours(args).start();
            let _rest = first_line(&mut waiting.child);
            kill_process(Pid::from_child(&waiting.child), signal).unwrap();
            let begun = Instant::now();
            let status = loop {
                if let Some(status) = waiting.child.try_wait().unwrap() {
                    break status;
                }
                assert!(begun.elapsed() < TIMEOUT, "{line} still waits");
                thread::sleep(Duration::from_millis(5));
            };
            assert_eq!(status.signal(), Some(signal.as_raw()), "{line}");
        }
    }
}

/// Starts an offline command with a full pipe as standard error, so that it blocks at its first message, while it holds
/// the lock. It continues when the pipe is read.
fn start_blocked(line: &str, data: &Path) -> (Child, PipeReader) {
    let (reader, mut writer) = pipe().expect("could not create a pipe");
    writer.write_all(&vec![b'.'; PIPE_CAPACITY]).expect("could not fill a pipe");
    let mut command = Run::ours(line.split(' ').chain(["--data-dir", text(data)])).into_command();
    let child = command.stderr(writer).spawn().expect("could not run");
    let begun = Instant::now();
    // Trying to acquire the lock here could make the command wait.
    let lock = format!(" {} ", child.id());
    while !fs::read_to_string("/proc/locks").expect("could not read /proc/locks").contains(&lock) {
        assert!(begun.elapsed() < TIMEOUT, "the command never took the lock");
        thread::sleep(Duration::from_millis(5));
    }
    (child, reader)
}

/// bbolt opens the file before it waits for the lock, so the file may have been replaced when it acquires the lock.
#[test]
fn a_server_started_during_defrag_never_uses_the_replaced_file() {
    for minor in SERVERS {
        let Some(mut etcd) = Etcd::version(minor) else { continue };
        (0..200u8).for_each(|n| etcd.put(&[b'k', n], &vec![n; 2000]));
        etcd.stop();
        let data = etcd.data().canonicalize().unwrap();
        let db = data.join("member/snap/db");

        let (mut child, mut pipe) = start_blocked("defrag", &data);
        etcd.begin();
        assert!(etcd.opens(&db), "etcd {minor} did not open its database");
        let mut stderr = Vec::new();
        pipe.read_to_end(&mut stderr).unwrap();
        assert!(child.wait().unwrap().success(), "{}", stderr.escape_ascii());
        assert!(etcd.ends(), "etcd {minor} runs on a deleted file");
        etcd.restart();
        assert!(etcd.opens(&db), "etcd {minor} runs on another file");
        assert_eq!(etcd.contents().matches("\"key\"").count(), 200, "etcd {minor}");
    }
}

#[test]
fn a_server_started_during_migrate_uses_the_migrated_database() {
    for (minor, target) in [("3.6", "3.5"), ("3.7", "3.6")] {
        let Some(mut etcd) = Etcd::version(minor) else { continue };
        etcd.put(b"key", b"value");
        etcd.stop();
        let data = etcd.data().canonicalize().unwrap();
        let line = format!("migrate --force --target-version {target}");
        let (mut child, mut pipe) = start_blocked(&line, &data);
        etcd.begin();
        assert!(etcd.opens(&data.join("member/snap/db")), "etcd {minor} has another file open");
        let mut stderr = Vec::new();
        pipe.read_to_end(&mut stderr).unwrap();
        assert!(child.wait().unwrap().success(), "{}", stderr.escape_ascii());
        assert!(etcd.serves(), "etcd {minor} does not serve requests");
        assert!(etcd.contents().contains("\"dmFsdWU=\""), "etcd {minor}");
    }
}

/// The replaced file is not invalidated if it is still needed.
#[track_caller]
fn assert_defrag_warns(data: &Path, reason: &str) {
    let outcome = Run::ours(["defrag", "--data-dir", text(data)]).outcome();
    let warning = format!(
        "\ta server that was started during defragmentation must be restarted\t{{\"error\": \"{reason}\"}}\n"
    );
    assert!(outcome.status == 0 && outcome.said().contains(&warning), "{outcome}");
}

/// A copy created with `cp --link` remains valid.
#[test]
fn defrag_does_not_change_other_hard_links() {
    let Some((folder, data)) = kubernetes() else { return };
    let copy = folder.path().join("copy.db");
    fs::hard_link(data.join("member/snap/db"), &copy).unwrap();
    let before = fs::read(&copy).unwrap();
    assert_defrag_warns(&data, "the replaced file has another hard link");
    assert!(fs::read(&copy).unwrap() == before);
    let outcome = Run::ours(["defrag", "--data-dir", text(&data)]).outcome();
    assert!(outcome.status == 0 && !outcome.said().contains("must be restarted"), "{outcome}");
}

#[test]
fn defrag_warns_about_running_servers_if_the_rename_may_be_undone() {
    let Some((_folder, data)) = kubernetes() else { return };
    let snap = data.join("member/snap");
    let set_mode = |mode| fs::set_permissions(&snap, fs::Permissions::from_mode(mode)).unwrap();
    // A directory without read permission cannot be opened, and so not be synced.
    set_mode(0o300);
    with_file_permissions(|| assert_defrag_warns(&data, "the directory was not synced"));
    set_mode(0o700);
}
