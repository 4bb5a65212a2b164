//! Each command that writes a file or a key is interrupted once and then run twice. Each reads what the one before it
//! has written, so a loss anywhere shows at the end.

use rustix::process::Signal;

use super::shell::{MARKER, Shell};
use crate::support::live::Live;
use crate::support::retry_until_success;

impl Shell {
    /// Ends a command in the middle of a file, by a limit for its size in blocks.
    #[track_caller]
    fn interrupt_file(&self, command: &str, blocks: u32) {
        let outcome =
            self.run(&format!("ulimit -c 0; ulimit -f {blocks}; {command} || kill -l $?"));
        assert!(outcome.text().ends_with("XFSZ\n"), "{outcome}");
    }

    #[track_caller]
    fn twice(&self, command: &str) {
        self.ok(&format!("{command}; {command}"));
    }

    #[track_caller]
    fn write_file(&self, command: &str) {
        self.interrupt_file(command, 4);
        self.twice(command);
    }

    #[track_caller]
    fn write_keys(&self, command: &str) {
        self.interrupt(command, Signal::KILL);
        self.twice(command);
    }

    fn background(&self, command: &str) -> Live {
        Live::start(self.script(&self.etcd.endpoint(), &format!("exec {command}")))
    }
}

#[test]
fn keys_survive_all_writing_commands_when_these_are_interrupted_and_repeated() {
    let shell = Shell::start();
    shell.etcd.put(b"a/binary", &b"\xff\0\r\n".repeat(3000));
    shell.etcd.put(b"a/empty", b"");
    shell.write_keys(&format!("$e put a/put {MARKER}"));
    shell.write("txn", format!("\nput a/txn {MARKER}\n\n\n"));
    shell.write_keys("$e txn < txn");
    shell.write_keys(&format!("$e lock {MARKER} true"));
    let elect = format!("$e elect {MARKER} me");
    shell.interrupt(&elect, Signal::KILL);
    for _ in 0..2 {
        let mut leader = shell.background(&elect);
        leader.wait_for_lines(2);
        leader.end_with_signal(Signal::TERM);
    }
    let expected = shell.pairs();

    let context = "$etcdctl context set test --endpoints $endpoint";
    shell.interrupt_file(context, 0);
    shell.twice(context);
    shell.write_file("$e --context test snapshot save all.db");
    shell.write_file("$e export a/ --snapshot all.db --db some.db");
    let restore = "$e snapshot restore some.db --data-dir data";
    shell.interrupt_file(restore, 4);
    shell.ok(restore);
    shell.refuses(restore, 1, "not empty");
    shell.write_file("$etcdctl migrate --data-dir data --target-version 3.6 --force");
    shell.write_file("$etcdctl defrag --data-dir data");
    shell.write_file("$e export --snapshot data -o export");

    shell.ok("$e del a/ --prefix");
    shell.write_keys("$e import export --prefix a/ --dest-prefix b/ --max-txn-ops 1 --yes");
    shell.write_file("$e del b/ --prefix --backup-to deleted");
    shell.ok("$e put c/put before-import");
    shell.write_keys(
        "$e import deleted --prefix b/ --dest-prefix c/ --overwrite --backup-to imported --yes",
    );
    assert_eq!(shell.ok("$e get c/put --snapshot imported -w raw"), "before-import");

    let revision =
        || shell.ok("$e get c -w fields | sed -n 's/^\"Revision\" : //p'").trim().to_owned();
    let undo =
        format!("$e undo c/ --prefix --to-rev {} --delete --backup-to undone --yes", revision());
    shell.ok("$e del c/ --prefix; $e put c/new before-undo");
    shell.write_keys(&undo);
    assert_eq!(shell.ok("$e get c/new --snapshot undone -w raw"), "before-undo");

    // These two never end. A key that is written for each run shows that it has caught up.
    let watch =
        format!("$e watch d/ --prefix --rev {} --resume-file position -w jsonl", revision());
    let mirror = "$e make-mirror $endpoint --prefix c/ --dest-prefix d/ --checkpoint checkpoint";
    shell.interrupt(mirror, Signal::KILL);
    let mut events = String::new();
    for run in ["z1", "z2"] {
        shell.ok(&format!("$e put c/{run} 1"));
        let mirror = shell.background(mirror);
        retry_until_success(|| shell.run(&format!("$e get d/{run} | grep -q .")));
        mirror.end_with_signal(Signal::TERM);
        if events.is_empty() {
            shell.interrupt_file(&watch, 0);
        }
        let mut watch = shell.background(&watch);
        events += &watch.wait_until(|text| text.contains(run) && text.ends_with('\n'));
        watch.end_with_signal(Signal::TERM);
    }
    shell.write("events", events);
    shell.ok("$e del '' --prefix");
    shell.write_keys("$e import events --prefix d/ --exclude d/z --dest-prefix a/ --yes");
    assert!(shell.pairs() == expected, "{}", shell.ok("$e ls -lR"));
}
