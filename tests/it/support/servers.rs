//! Determines the versions of etcd that a test runs on, independently of the official client.
//!
//! These are [`SERVERS`] after `make reference`, or else the version in `ETCD` or `PATH`.

use std::path::PathBuf;
use std::sync::LazyLock;

use super::reference::{self, Mode};
use super::{Etcd, on_path, project, run, skips};

/// The server versions that the program supports, oldest first.
pub const SERVERS: [&str; 4] = ["3.4", "3.5", "3.6", "3.7"];

/// Runs a test on each available server version.
#[track_caller]
pub fn each(test: impl Fn(&Etcd)) {
    of(&SERVERS, test);
}

/// Runs a test on the newest server version, if the result does not depend on the version.
#[track_caller]
pub fn newest(test: impl Fn(&Etcd)) {
    of(&newest_minors(), test);
}

/// Returns the newest version, or nothing if `make reference` has built only others.
#[track_caller]
pub fn newest_minors() -> Vec<&'static str> {
    match reference::mode() {
        Mode::Live => here(&["3.7"]),
        Mode::Record | Mode::Replay => vec![any()],
    }
}

/// Runs a test on the given versions that are available.
#[track_caller]
pub fn of(minors: &[&str], test: impl Fn(&Etcd)) {
    for minor in here(minors) {
        test(&Etcd::version(minor).expect("no such server"));
    }
}

/// Returns the given versions that are available, and records the others as missing. A machine without `make reference`
/// has a single version. If it is in the range of the given versions, it is used instead of them, because they are only
/// examples.
#[track_caller]
pub fn here<'a>(minors: &[&'a str]) -> Vec<&'a str> {
    let oldest_and_newest = (minors.iter().min(), minors.iter().max());
    if reference::mode() != Mode::Live
        && let (Some(oldest), Some(newest)) = oldest_and_newest
        && (*oldest..=*newest).contains(&any())
    {
        minors.iter().filter(|minor| **minor != any()).for_each(|minor| missing(minor));
        return vec![any()];
    }
    let (available, unavailable): (Vec<_>, Vec<_>) =
        minors.iter().copied().partition(|minor| binary_of(minor).is_some());
    unavailable.into_iter().for_each(missing);
    available
}

/// Runs a test in parallel on the given versions that are available, because it mostly waits.
#[track_caller]
pub fn in_parallel(minors: &[&str], test: impl Fn(&str) + Sync) {
    run::in_parallel(here(minors), test);
}

#[track_caller]
fn missing(minor: &str) {
    skips::skip_without(&format!("etcd {minor}"));
}

/// Returns the server of a minor version. Records it as missing if there is none.
#[track_caller]
pub fn binary(minor: &str) -> Option<PathBuf> {
    let binary = binary_of(minor);
    if binary.is_none() {
        missing(minor);
    }
    binary
}

/// Returns the minor version of [`default_binary`].
pub fn any() -> &'static str {
    static ANY: LazyLock<String> = LazyLock::new(|| {
        super::etcd::version_of(&default_binary().expect("no etcd (make test installs it)"))
    });
    &ANY
}

/// Returns the server for tests that do not depend on the version: `ETCD`, or else the newest that `make reference`
/// built, or else the one in `PATH`.
pub fn default_binary() -> Option<PathBuf> {
    if let Some(named) = std::env::var_os("ETCD") {
        return Some(named.into());
    }
    let newest = (reference::mode() == Mode::Live).then(|| binary_of("3.7")).flatten();
    newest.or_else(packaged)
}

/// Returns the server of a minor version: built by `make reference`, or in `PATH`.
fn binary_of(minor: &str) -> Option<PathBuf> {
    let has_version = |binary: &PathBuf| super::etcd::version_of(binary) == minor;
    if reference::mode() != Mode::Live {
        return default_binary().filter(has_version);
    }
    super::etcd::built(minor).or_else(|| packaged().filter(has_version))
}

/// Returns the server in `PATH`, or else the one that `scripts/dependencies` has unpacked.
fn packaged() -> Option<PathBuf> {
    let unpacked = project().join("target/etcd-server/usr/bin/etcd");
    on_path("etcd").or_else(|| unpacked.is_file().then_some(unpacked))
}
