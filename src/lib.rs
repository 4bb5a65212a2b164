//! An etcd client compatible with `etcdctl`.
//!
//! The program only calls [`run`]. The library exists for tests, fuzzing and benchmarks, and has no stable API.

#![warn(missing_docs)]

pub(crate) mod arg;
pub mod bolt;
pub(crate) mod buffer;
pub(crate) mod checkpoint;
pub(crate) mod child;
pub mod cli;
pub mod cluster;
pub mod cmd;
pub(crate) mod color;
pub(crate) mod context;
pub mod contexts;
pub(crate) mod discovery;
pub(crate) mod dns;
pub(crate) mod env;
pub mod error;
pub mod export;
pub(crate) mod files;
pub(crate) mod global;
pub mod go;
pub(crate) mod grammar;
pub mod hex;
pub(crate) mod input;
pub(crate) mod json_text;
pub(crate) mod key_hash;
pub mod keyspace;
pub mod kube;
pub(crate) mod listing;
pub(crate) mod login;
pub mod member;
pub(crate) mod operate;
pub(crate) mod output;
pub(crate) mod progress;
pub(crate) mod proto;
pub mod render;
pub mod reply;
pub mod request;
pub mod secret;
pub mod snapshot;
pub(crate) mod source;
pub(crate) mod survey;
pub(crate) mod terminal;
pub mod text;
pub(crate) mod varint;
pub mod version;

use std::ffi::{OsStr, OsString};

/// Runs a command line, prints errors, and returns the exit status. `program` is the path that the program was started
/// with: under the name `etcdutl`, it is the offline utility. `commit` is what `--version` prints, or empty.
#[must_use]
pub fn run(program: &OsStr, args: &[OsString], vars: &[(OsString, OsString)], commit: &str) -> u8 {
    match cli::run(program, args, vars, commit) {
        Ok(()) => 0,
        Err(error) => {
            for line in error.lines(!env::hints_off(vars)) {
                terminal::eprint_wrapped(&line);
            }
            error.exit.code()
        }
    }
}
