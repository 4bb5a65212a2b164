//! The examples in the README, compared with the program.

use std::fs;

use crate::docs::{Sandbox, console_blocks, run_block};
use crate::pod::USING;
use crate::support::{Etcd, Run, ours, project, servers, words};

fn readme() -> String {
    fs::read_to_string(project().join("README.md")).expect("could not read README.md")
}

#[test]
fn the_introduction_of_the_readme_matches_the_output() {
    let Some(sandbox) = Sandbox::start() else { return };
    let blocks = console_blocks(&readme());
    // The sandbox sets the endpoint, so that no server is discovered.
    assert!(blocks[0].contains(USING), "the README does not contain {USING:?}");
    run_block("README.md", &blocks[0].replace(USING, ""), &sandbox);
}

#[test]
fn the_error_in_the_readme_matches_the_output() {
    let etcd = Etcd::start();
    let endpoint = etcd.endpoint().replace("http://", "https://");
    let outcome = Run::ours(["--endpoints", &endpoint, "get", "key"]).outcome();
    let stderr =
        String::from_utf8_lossy(&outcome.stderr).replace(&endpoint, "https://127.0.0.1:2379");
    assert!(readme().contains(&stderr), "the README does not contain this error:\n{stderr}");
}

#[test]
fn the_commands_in_the_readme_succeed() {
    servers::newest(|etcd| {
        let folder = tempfile::tempdir().expect("could not create a directory");
        let saved = folder.path().join("backup.db");
        let saved = saved.to_str().expect("the path is not UTF-8");
        assert_eq!(ours(etcd, &["snapshot", "save", saved]).status, 0);
        fs::write(folder.path().join("change.txt"), "\n\nput key value\n\n\n")
            .expect("could not write a file");
        let keys = project().join("tests/fixtures/kube/encryption-config.yaml");
        fs::copy(keys, folder.path().join("config.yaml")).expect("could not write a file");
        let readme = readme();
        let commands = readme.lines().filter_map(|line| {
            let (_, command) = line.split_once("| `etcdctl ")?;
            command.split_once('`').map(|(command, _)| command)
        });
        let mut run = 0;
        for command in commands.filter(|command| !command.contains('…')) {
            let endpoint = etcd.endpoint();
            let line = ["--endpoints", &endpoint].into_iter().chain(words(command));
            let outcome = Run::ours(line).inside(folder.path()).outcome();
            assert!(outcome.status == 0, "etcdctl {command}: {outcome}");
            run += 1;
        }
        assert!(run >= 5, "only {run} commands were found in the README");
    });
}

#[test]
fn the_doctor_output_in_the_readme_has_the_actual_steps() {
    let readme = readme();
    let (_, shown) =
        readme.split_once("$ etcdctl doctor\n").expect("the README has no output of doctor");
    let (shown, _) = shown.split_once("```").expect("the code block does not end");
    // A row begins with a status; wrapped lines are indented further.
    let rows = shown.lines().filter(|line| line.starts_with("  ") && !line.starts_with("   "));
    let documented: Vec<_> = rows.filter_map(|row| row.split_whitespace().nth(1)).collect();
    let etcd = Etcd::start();
    let outcome = Run::ours(["--endpoints", &etcd.endpoint(), "doctor"]).outcome();
    let text = outcome.text();
    let rows = text.lines().skip(1);
    let printed: Vec<_> = rows.filter_map(|row| row.split_whitespace().next()).collect();
    assert_eq!(documented, printed, "{outcome}");
}
