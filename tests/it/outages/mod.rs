//! Servers and networks that fail for a moment: what the official client gets through, ours does too, and nothing is
//! applied twice or held twice.

mod balancers;
mod link;
mod locks;
mod members;
mod writes;

use crate::support::{Run, reference_client, words};

type Client = fn(Vec<String>) -> Run;

/// Returns our client, and the official one if it is available.
fn clients() -> Vec<Client> {
    let official = reference_client().map(|_| Run::reference as Client);
    [Run::ours as Client].into_iter().chain(official).collect()
}

/// Returns a run of a client. Text after ` -- ` is a shell script.
fn at(client: Client, endpoints: &str, line: &str) -> Run {
    let (line, script) =
        line.split_once(" -- ").map_or((line, None), |(line, script)| (line, Some(script)));
    let command = script.into_iter().flat_map(|script| ["--", "sh", "-c", script]);
    let args = ["--endpoints", endpoints].into_iter().chain(words(line)).chain(command);
    client(args.map(str::to_owned).collect())
}
