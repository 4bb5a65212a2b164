//! `snapshot restore` creates the data directory atomically.

use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::{text, tree};
use crate::support::{Run, kubernetes, run};

/// The number of restores that are killed, each after a longer delay.
const MOMENTS: u32 = 100;

/// Returns the names of all files in a directory, including hidden ones.
fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("could not read a directory");
    let mut names: Vec<_> = entries
        .map(|entry| {
            entry.expect("could not read a directory").file_name().to_string_lossy().into_owned()
        })
        .collect();
    names.sort();
    names
}

/// Starts a restore, sends it a signal after a delay, and waits for its end.
fn restore_with_signal(
    snapshot: &Path,
    data: &Path,
    delay: Duration,
    signal: rustix::process::Signal,
) {
    let run = Run::ours(["snapshot", "restore", text(snapshot), "--data-dir", text(data)]);
    let mut running = run.start();
    sleep(delay);
    // Ignore the error if the command has already ended.
    let _ = rustix::process::kill_process(rustix::process::Pid::from_child(&running.child), signal);
    running.child.wait().expect("could not wait for the command");
}

/// Restores a snapshot, and returns the duration and the created files.
fn restore(snapshot: &Path, data: &Path) -> (Duration, Vec<String>) {
    let begun = Instant::now();
    let outcome =
        Run::ours(["snapshot", "restore", text(snapshot), "--data-dir", text(data)]).outcome();
    assert_eq!(outcome.status, 0, "{outcome}");
    (begun.elapsed(), tree(data))
}

#[test]
fn restore_is_atomic_if_it_is_killed() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let whole = folder.path().join("whole");
    let (took, wanted) = restore(&snapshot, &whole);
    let (mut absent, mut complete) = (0, 0);
    for moment in 0..MOMENTS {
        let data = folder.path().join("data");
        restore_with_signal(
            &snapshot,
            &data,
            took * moment / MOMENTS,
            rustix::process::Signal::KILL,
        );
        if data.exists() {
            assert_eq!(tree(&data), wanted, "at moment {moment}");
            complete += 1;
            fs::remove_dir_all(&data).unwrap();
        } else {
            absent += 1;
        }
    }
    assert!(absent > 0, "{absent} absent, {complete} complete");
    // The remains of killed commands do not prevent a restore.
    let (_, again) = restore(&snapshot, &folder.path().join("data"));
    assert_eq!(again, wanted);
    assert_eq!(names(folder.path()), ["data", "snapshot.db", "whole"]);
}

#[test]
fn restore_into_an_empty_directory_is_atomic_if_it_is_killed() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let (took, wanted) = restore(&snapshot, &folder.path().join("whole"));
    for moment in 0..20 {
        let data = folder.path().join("data");
        fs::create_dir_all(&data).unwrap();
        restore_with_signal(&snapshot, &data, took * moment / 20, rustix::process::Signal::KILL);
        if data.join("member").exists() {
            let made = tree(&data.join("member"));
            assert_eq!(made, tree(&folder.path().join("whole/member")), "at moment {moment}");
            fs::remove_dir_all(&data).unwrap();
        }
    }
    let data = folder.path().join("data");
    let _ = fs::remove_dir_all(&data);
    fs::create_dir_all(data.join(".member.restoring/snap")).unwrap();
    let (_, again) = restore(&snapshot, &data);
    assert_eq!(again[1..], wanted[1..]);
    assert_eq!(names(&data), ["member"]);
}

#[test]
fn an_interrupted_restore_removes_its_files() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let (took, wanted) = restore(&snapshot, &folder.path().join("whole"));
    let data = folder.path().join("data");
    for moment in 0..20 {
        restore_with_signal(&snapshot, &data, took * moment / 20, rustix::process::Signal::TERM);
        if data.exists() {
            assert_eq!(tree(&data), wanted, "at moment {moment}");
            fs::remove_dir_all(&data).unwrap();
        }
        assert_eq!(names(folder.path()), ["snapshot.db", "whole"], "at moment {moment}");
    }
}

#[test]
fn a_failed_restore_removes_its_files() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let bytes = fs::read(&snapshot).unwrap();
    let file = |name: &str, bytes: &[u8]| fs::write(folder.path().join(name), bytes).unwrap();
    file("bare", &bytes[..bytes.len() - 32]);
    let mut changed = bytes.clone();
    changed[100_000] ^= 1;
    file("changed", &changed);
    file("garbage", &vec![7; 100_000]);
    file("cut", &bytes[..1 << 20]);
    fs::create_dir(folder.path().join("empty")).unwrap();
    let before = names(folder.path());
    for (line, message) in [
        ("bare", "snapshot missing hash but --skip-hash-check=false"),
        ("changed", "expected sha256 ["),
        ("garbage --skip-hash-check", "garbage is not an etcd database: invalid database"),
        (
            "cut --skip-hash-check",
            "cut: corrupt at byte 1048576: the file is truncated: its pages take ",
        ),
        ("snapshot.db --data-dir bare/x", "mkdir bare: not a directory"),
        ("snapshot.db --bump-revision 9223372036854775807 --mark-compacted", "cannot grow by"),
        ("snapshot.db --wal-dir empty", "wal-dir \"empty\" exists"),
    ] {
        for flag in ["", " --data-dir a/b/c", " --data-dir empty"] {
            let line = format!("snapshot restore{flag} {line}");
            let outcome = Run::ours(line.split_whitespace()).inside(folder.path()).outcome();
            assert!(outcome.status == 1 && outcome.said().contains(message), "{outcome}");
            assert_eq!(names(folder.path()), before, "{outcome}");
            assert!(names(&folder.path().join("empty")).is_empty(), "{outcome}");
        }
    }
}

#[test]
fn a_full_disk_is_reported_and_the_files_are_removed() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    // Limits the file size, in blocks of 512 bytes: first to less than the database, then to less than the WAL.
    for blocks in [1000, 20_000] {
        let script = format!(
            "trap '' XFSZ; ulimit -f {blocks}; exec \"$etcdctl\" snapshot restore {} --data-dir d",
            text(&snapshot)
        );
        let outcome = Run::ours_in_shell(&script).inside(folder.path()).outcome();
        assert_eq!(outcome.status, 1, "{outcome}");
        assert!(outcome.said().contains("file too large"), "{outcome}");
        assert_eq!(names(folder.path()), ["snapshot.db"], "{outcome}");
    }
}

#[test]
fn concurrent_restores_to_the_same_directory_do_not_conflict() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let data = folder.path().join("data");
    let run_restore =
        || Run::ours(["snapshot", "restore", text(&snapshot), "--data-dir", text(&data)]).outcome();
    let (first, second) = run::both(run_restore, run_restore);
    assert!(first.status == 0 || second.status == 0, "{first}{second}");
    let (_, wanted) = restore(&snapshot, &folder.path().join("whole"));
    assert_eq!(tree(&data), wanted);
    assert_eq!(names(folder.path()), ["data", "snapshot.db", "whole"]);
}

#[test]
fn the_wal_directory_may_be_inside_the_data_directory_by_any_path() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let (_, wanted) = restore(&snapshot, &folder.path().join("whole"));
    std::os::unix::fs::symlink(".", folder.path().join("link")).unwrap();
    let here = folder.path().canonicalize().unwrap();
    for wal in ["d/member/wal", "link/d/member/wal", "./x/../d/member/wal", "ABSOLUTE/d/member/wal"]
    {
        for exists in [false, true] {
            if exists {
                fs::create_dir(folder.path().join("d")).unwrap();
            }
            let wal = wal.replace("ABSOLUTE", text(&here));
            let args = ["snapshot", "restore", "snapshot.db", "--data-dir", "d", "--wal-dir", &wal];
            let outcome = Run::ours(args).inside(folder.path()).outcome();
            assert_eq!(outcome.status, 0, "{outcome}");
            assert_eq!(tree(&folder.path().join("d"))[1..], wanted[1..], "{outcome}");
            fs::remove_dir_all(folder.path().join("d")).unwrap();
        }
    }
}

#[test]
fn a_restore_succeeds_after_one_with_a_wal_directory_was_killed() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let (took, _) = restore(&snapshot, &folder.path().join("whole"));
    let [data, wal] = ["data", "wal"].map(|name| folder.path().join(name));
    let command = || {
        let args = ["snapshot", "restore", text(&snapshot), "--data-dir", text(&data)];
        Run::ours([&args[..], &["--wal-dir", text(&wal)]].concat())
    };
    for moment in 0..30 {
        let mut running = command().start();
        // Directories are renamed near the end.
        sleep(took * (moment + 15) / 45);
        let _ = running.child.kill();
        running.child.wait().unwrap();
        if !data.exists() {
            let outcome = command().outcome();
            assert_eq!(outcome.status, 0, "at moment {moment}\n{outcome}");
        }
        assert!(wal.exists());
        fs::remove_dir_all(&data).unwrap();
        fs::remove_dir_all(&wal).unwrap();
        assert_eq!(names(folder.path()), ["snapshot.db", "whole"], "at moment {moment}");
    }
}

#[test]
fn invalid_snapshots_are_reported_with_a_matching_hint() {
    let Some((folder, snapshot)) = kubernetes() else { return };
    let bytes = fs::read(&snapshot).unwrap();
    let pages = bytes.len() - 32;
    let mut changed = bytes.clone();
    changed[100_000] ^= 1;
    let tar = [&[b's'; 257][..], b"ustar", &[0; 250], &bytes[..1024]].concat();
    let another = "take another snapshot";
    for (name, bytes, cause, hint) in [
        ("bare", &bytes[..pages], "", "restore it with --skip-hash-check"),
        ("changed", &changed[..], "the checksum of the contents is ", another),
        ("cut_hash", &bytes[..pages + 31], ": 31 bytes follow its last page", another),
        ("more", &[&bytes[..], b"\n"].concat(), ": 33 bytes follow its last page", another),
        ("cut_pages", &bytes[..pages - 4096], "the file is truncated: its pages take ", another),
        (
            "s.gz",
            &[&[0x1f, 0x8b], &bytes[..999]].concat(),
            "s.gz is a gzip file that is corrupt",
            "copy the file again",
        ),
        (
            "s.zip",
            &[b"PK\x03\x04", &bytes[..999]].concat(),
            "s.zip is a zip archive",
            "unzip s.zip",
        ),
        (
            "s.zst",
            &[&[0x28, 0xb5, 0x2f, 0xfd], &bytes[..999]].concat(),
            "s.zst is a zstd file",
            "unzstd s.zst",
        ),
        (
            "s.xz",
            &[b"\xfd7zXZ\0", &bytes[..1050]].concat(),
            "s.xz is an xz file",
            "unxz --keep s.xz",
        ),
        ("s.tar", &tar, "s.tar is a tar archive", "tar -xf s.tar"),
        (
            "s.sqlite",
            &[&b"SQLite format 3\0"[..], &[0; 8176]].concat(),
            "s.sqlite is an SQLite database",
            "sqlite3 s.sqlite",
        ),
        (
            "s.html",
            b"\n<!DOCTYPE html>\n<title>Sign in</title>",
            "s.html is a web page",
            "a failed download",
        ),
        (
            "s.xml",
            b"<?xml version='1.0'?><Error/>",
            "s.xml is an XML document",
            "a failed download",
        ),
    ] {
        fs::write(folder.path().join(name), bytes).unwrap();
        let run = |line: &str| Run::ours(line.split(' ')).inside(folder.path()).outcome();
        let outcome = run(&format!("snapshot restore {name} --data-dir d"));
        let stderr = outcome.said();
        assert_eq!(outcome.status, 1, "{outcome}");
        assert!(
            stderr.contains(cause) && stderr.contains(hint),
            "wanted {cause:?}, {hint:?}\n{outcome}"
        );
        assert_eq!(stderr.contains("--skip-hash-check\n"), name == "bare", "{outcome}");
        if name.starts_with("s.") {
            for line in ["snapshot status", "snapshot verify", "hashkv", "get x --snapshot"] {
                let outcome = run(&format!("{line} {name}"));
                assert_eq!(outcome.status, 1, "{outcome}");
                let stderr = outcome.said();
                assert!(stderr.contains(cause) && stderr.contains(hint), "{outcome}");
            }
            let outcome = run(&format!("snapshot restore {name} --data-dir d --skip-hash-check"));
            assert!(outcome.status == 1 && outcome.said().contains(hint), "{outcome}");
        }
        assert!(!folder.path().join("d").exists(), "{outcome}");
    }
}
