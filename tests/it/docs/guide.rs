//! Runs the `console` blocks of a page, and compares their output.
//!
//! `…` matches any text within a line, or any number of lines if it is on a line of its own. It never hides an error.

use std::collections::VecDeque;
use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use super::Sandbox;
use crate::support::project;

const TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A page, with the commands that have not run yet. Between them, a test does what the prose tells the reader to do.
pub struct Guide {
    pub text: String,
    steps: VecDeque<Step>,
}

impl Guide {
    /// Reads a page, whose path is relative to `docs/`.
    pub fn open(name: &str) -> Self {
        let text =
            fs::read_to_string(project().join("docs").join(name)).expect("could not read a page");
        let steps: VecDeque<_> = text.split("```console\n").skip(1).flat_map(steps).collect();
        assert!(!steps.is_empty(), "{name} has no commands");
        Self { text, steps }
    }

    /// Runs the commands before the next one that contains a text.
    #[track_caller]
    pub fn run_until(&mut self, text: &str, sandbox: &Sandbox) {
        let count = self.steps.iter().position(|step| step.command.contains(text));
        for _ in 0..count.unwrap_or_else(|| panic!("no further command contains {text:?}")) {
            self.run_next(sandbox);
        }
    }

    /// Runs the next command.
    #[track_caller]
    pub fn run_next(&mut self, sandbox: &Sandbox) {
        self.run_within(Duration::ZERO, sandbox);
    }

    /// Repeats the next command until the cluster has reached the state that the page shows. Returns its output.
    #[track_caller]
    pub fn retry_next(&mut self, sandbox: &Sandbox) -> String {
        self.run_within(TIMEOUT, sandbox)
    }

    /// Runs all remaining commands.
    #[track_caller]
    pub fn finish(&mut self, sandbox: &Sandbox) {
        while !self.steps.is_empty() {
            self.run_next(sandbox);
        }
    }

    #[track_caller]
    fn run_within(&mut self, time: Duration, sandbox: &Sandbox) -> String {
        let step = self.steps.pop_front().expect("the page has no further command");
        let [command, expected] = [step.command, step.output].map(|text| {
            sandbox.names.iter().fold(text, |text, (actual, name)| text.replace(name, actual))
        });
        let end = Instant::now() + time;
        loop {
            let printed = sandbox.shell(&format!("exec 2>&1; {command}"), TIMEOUT).text();
            if shows(&expected, &printed) {
                return printed;
            }
            assert!(
                Instant::now() < end,
                "$ {command}\nexpected:\n{expected}\nprinted:\n{printed}"
            );
            sleep(RETRY_INTERVAL);
        }
    }
}

/// A command, and the output that the page shows.
struct Step {
    command: String,
    output: String,
}

/// Parses the block at the beginning of a text. Its commands start with `$`.
fn steps(text: &str) -> Vec<Step> {
    let (block, _) = text.split_once("```").expect("the block is closed");
    // Blocks in lists are indented.
    let indent = block.len() - block.trim_start_matches(' ').len();
    let block = format!("\n{}", block.trim_end()).replace(&format!("\n{:indent$}", ""), "\n");
    let step = |text: &str| {
        let (command, output) = text.split_once('\n').unwrap_or((text, ""));
        assert_ne!(output, "…", "any output matches that of {command}");
        Step { command: command.to_owned(), output: output.to_owned() }
    };
    block.replace("\\\n", "").split("\n$ ").skip(1).map(step).collect()
}

/// Returns whether the text of a page shows an output.
fn shows(expected: &str, printed: &str) -> bool {
    let [expected, printed] = [expected, printed].map(|text| text.lines().collect::<Vec<_>>());
    let fails = |lines: &[&str]| lines.iter().any(|line| line.starts_with("Error: "));
    fails(&expected) == fails(&printed) && output_matches(&expected, &printed)
}

fn output_matches(expected: &[&str], printed: &[&str]) -> bool {
    match (expected.split_first(), printed.split_first()) {
        (None, None) => true,
        (Some((&"…", rest)), _) => {
            (0..=printed.len()).any(|from| output_matches(rest, &printed[from..]))
        }
        (Some((pattern, rest)), Some((line, others))) => {
            line_matches(pattern.trim_end(), line.trim_end()) && output_matches(rest, others)
        }
        _ => false,
    }
}

/// Returns whether a line matches a pattern with `…`.
fn line_matches(pattern: &str, line: &str) -> bool {
    let Some((before, after)) = pattern.split_once('…') else { return pattern == line };
    let Some(rest) = line.strip_prefix(before) else { return false };
    rest.char_indices()
        .map(|(at, _)| at)
        .chain([rest.len()])
        .any(|at| line_matches(after, &rest[at..]))
}

#[test]
fn ellipsis_matches_any_text() {
    assert!(line_matches("a … c", "a b c") && line_matches("…", "") && !line_matches("a…c", "abd"));
    assert!(
        output_matches(&["a", "…", "d"], &["a", "b", "c", "d"])
            && !output_matches(&["a"], &["a", "b"])
    );
}

#[test]
fn ellipsis_does_not_hide_an_error() {
    assert!(shows("a\n…", "a\nb\n") && !shows("a\n…", "a\nError: b\n"));
}
