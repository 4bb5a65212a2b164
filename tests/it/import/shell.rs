//! A server and a directory for shell commands, which combine our commands as users do.

use std::fs;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::support::live::{End, Live};
use crate::support::relay::observing;
use crate::support::{Etcd, Outcome, Run, project};

/// Text in a value at which [`Shell::interrupt`] stops a command.
pub const MARKER: &str = "STOP-STOP-STOP";

pub struct Shell {
    pub etcd: Etcd,
    folder: TempDir,
}

impl Shell {
    pub fn start() -> Self {
        Self::of(Etcd::start())
    }

    pub fn of(etcd: Etcd) -> Self {
        Self { etcd, folder: TempDir::new().expect("could not create a directory") }
    }

    /// Prepares a script that ends at its first failure. `$e` is our program with the endpoint.
    pub fn script(&self, endpoint: &str, script: &str) -> Run {
        Run::ours_in_shell(&format!(
            "set -e; cd \"$folder\"; e=\"$etcdctl --endpoints {endpoint}\"; {script}"
        ))
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
        .env("endpoint", endpoint)
        .env("fixtures", project().join("tests/fixtures"))
        .env("XDG_CONFIG_HOME", self.folder.path())
        .env("folder", self.folder.path())
    }

    pub fn run(&self, script: &str) -> Outcome {
        self.script(&self.etcd.endpoint(), script).outcome()
    }

    /// Runs a script that must succeed, and returns its output.
    #[track_caller]
    pub fn ok(&self, script: &str) -> String {
        self.run(script).assert_succeeds().text()
    }

    /// Asserts that a script fails with this text on standard error.
    #[track_caller]
    pub fn refuses(&self, script: &str, status: i32, text: &str) {
        let outcome = self.run(script);
        assert!(
            outcome.status == status && outcome.said().contains(text),
            "expected {status}, {text:?}\n{outcome}"
        );
    }

    /// Runs a command with `--dry-run` and then with `--yes`, and asserts that both report the same.
    #[track_caller]
    pub fn plan_and_write(&self, command: &str) -> Outcome {
        let before = self.pairs();
        let plan = self.run(&format!("{command} --dry-run"));
        assert!(self.pairs() == before, "{plan}");
        let real = self.run(&format!("{command} --yes"));
        assert_eq!(
            (plan.status, plan.text(), plan.said()),
            (real.status, real.text(), real.said())
        );
        real
    }

    pub fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        fs::write(self.folder.path().join(name), bytes).expect("could not write a file");
    }

    /// Returns all keys and values, in hexadecimal.
    pub fn pairs(&self) -> String {
        self.ok("$e get '' --prefix --hex")
    }

    pub fn address(&self) -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], self.etcd.port()))
    }

    /// Sends a signal to a command when it writes the marker, which does not reach the server.
    pub fn interrupt(&self, command: &str, signal: Signal) -> End {
        let (relay, stopped) = self.stopping_relay();
        let live = Live::start(self.script(&relay.to_string(), &format!("exec {command}")));
        assert!(
            stopped.recv_timeout(Duration::from_secs(60)).is_ok(),
            "{command}: {}",
            live.stderr()
        );
        live.end_with_signal(signal)
    }

    fn stopping_relay(&self) -> (SocketAddr, Receiver<()>) {
        let (stop, stopped) = channel();
        let relay = observing(self.address(), move |data| {
            if has_marker(data) {
                let _ = stop.send(());
                loop {
                    std::thread::park();
                }
            }
        });
        (relay, stopped)
    }
}

/// Returns whether data has a part of the marker, which may be split between two reads.
pub fn has_marker(data: &[u8]) -> bool {
    data.windows(5).any(|bytes| bytes == b"STOP-")
}

/// Returns the line of a pair in a file that is written by hand.
pub fn pair(key: &str, value: &str) -> String {
    format!("{}\n", serde_json::json!({ "key": key, "value": value }))
}
