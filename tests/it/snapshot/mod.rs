//! Snapshot files: saving, checking and reading them.

mod inputs;
mod losses;
mod memory;
mod offline;
mod revisions;
mod save;
mod status;

use std::path::Path;

use crate::support::live::line;
use crate::support::{Etcd, Outcome, Run, words};

/// Runs a command in a directory, without a server.
fn run_offline(folder: &Path, text: &str) -> Outcome {
    Run::ours(words(text)).inside(folder).outcome()
}

/// Runs commands in a directory, and asserts that they succeed.
#[track_caller]
fn prepare(etcd: &Etcd, folder: &Path, commands: &[&str]) {
    for text in commands {
        let outcome = Run::ours(line(etcd, text)).inside(folder).outcome();
        assert_eq!(outcome.status, 0, "{outcome}");
    }
}
