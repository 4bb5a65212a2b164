//! Terminals that get their size after the program has started, as in `kubectl exec -it`, or never.

use std::io::{Read, Write};
use std::time::Instant;

use rustix::termios::{Winsize, tcsetwinsize};

use crate::support::live::line;
use crate::support::{Etcd, Run, relay, run, words};

/// Runs a command on a terminal that has no size until the command connects, and answers no. Returns the output.
fn with_late_size(etcd: &Etcd, text: &str) -> String {
    let (mut master, slave) = run::terminal().expect("could not open a pseudo terminal");
    let resized = master.try_clone().expect("could not duplicate a file descriptor");
    let address = relay::observing(etcd.address().parse().expect("invalid address"), move |_| {
        let size = Winsize { ws_row: 24, ws_col: 80, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&resized, size).expect("could not set the terminal size");
    });
    master.write_all(b"n\n").expect("could not type");
    let copy = || slave.try_clone().expect("could not duplicate a file descriptor");
    let run = Run::ours(words(&format!("--endpoints {address} {text}"))).env("TERM", "xterm");
    let ended = run.into_command().stdin(copy()).stdout(copy()).stderr(slave).status();
    ended.expect("could not run our program");
    let mut output = Vec::new();
    // Reading fails when the last process has closed the terminal.
    let _ = master.read_to_end(&mut output);
    String::from_utf8_lossy(&output).into_owned()
}

#[test]
fn a_terminal_is_interactive_if_its_size_is_late_but_not_if_it_never_comes() {
    let etcd = Etcd::start();
    etcd.put(b"key", b"\x1b[2J");
    let shown = with_late_size(&etcd, "get key");
    assert!(shown.contains(r"\x1b[2J"), "{shown:?}");
    let asked = with_late_size(&etcd, "del '' --prefix");
    assert!(asked.contains("Continue? [y/N]") && asked.contains("nothing was done"), "{asked}");
    let begun = Instant::now();
    let unasked = Run::ours(line(&etcd, "del '' --prefix")).env("TERM", "xterm").on_terminal();
    unasked.assert_prints("1\r\n");
    assert!(begun.elapsed().as_secs() >= 1, "the command did not wait for a size");
}
