//! Connecting to a server: the syntax of endpoints, TLS, several endpoints of which some are unreachable, limits, DNS
//! and proxies.

use std::ffi::OsString;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tokio::net::TcpSocket;

use crate::support::certs::Folder;
use crate::support::{Outcome, Run, run, words};

mod empty_root;
mod endpoints;
mod failover;
pub mod kine;
mod limits;
pub mod network;
mod replay;
mod tls;

/// Returns the arguments with `--endpoints` in front.
fn with_endpoints(endpoints: &str, args: &[&str]) -> Vec<OsString> {
    ["--endpoints", endpoints].iter().chain(args).map(OsString::from).collect()
}

/// Runs both clients in the same directory, asserts that their output is equal, and returns ours.
#[track_caller]
fn agree_in(folder: &Path, args: &[OsString]) -> Outcome {
    let (ours, theirs) = run::both(
        || Run::ours(args).inside(folder).outcome(),
        || Run::reference(args).inside(folder).outcome(),
    );
    ours.assert_matches_official(&theirs, &format!("{args:?}"));
    ours
}

/// Returns the outcome and the duration of a run.
fn timed(run: Run) -> (Outcome, Duration) {
    let start = Instant::now();
    let outcome = run.outcome();
    (outcome, start.elapsed())
}

/// Runs our client at an endpoint, with a timeout that suffices on a busy machine.
fn run_at(endpoint: &str, line: &str) -> Outcome {
    Run::ours(with_endpoints(endpoint, &words(&format!("--command-timeout=20s {line}")))).outcome()
}

/// A server with etcd's API that is not a member, killed on drop.
struct OtherServer {
    address: String,
    process: Child,
    _folder: Folder,
}

impl OtherServer {
    /// Runs the command for a free address in a temporary directory, and waits until it listens.
    fn start(command: impl FnOnce(&str) -> Command) -> Self {
        // Reserves the port. Go sets the same option, so the server can listen on it.
        let socket = TcpSocket::new_v4().expect("could not create a socket");
        socket.set_reuseaddr(true).expect("could not set SO_REUSEADDR");
        socket.bind(([127, 0, 0, 1], 0).into()).expect("could not bind a loopback port");
        let address = socket.local_addr().expect("no local address").to_string();
        let (mut command, folder) = (command(&address), Folder::new());
        command.env_clear().current_dir(folder.path("")).stderr(Stdio::null());
        let process = command.spawn().expect("could not start the server");
        let mut server = Self { address, process, _folder: folder };
        while TcpStream::connect(&server.address).is_err() {
            assert!(matches!(server.process.try_wait(), Ok(None)), "the server has ended");
            std::thread::sleep(Duration::from_millis(20));
        }
        server
    }
}

impl Drop for OtherServer {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
