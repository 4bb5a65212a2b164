//! Watches that resume from a checkpoint file, or continue after a compaction.

use std::ffi::OsString;
use std::path::PathBuf;

use super::{for_each_event, print, unwrap_keys};
use crate::arg;
use crate::checkpoint::{Checkpoint, wait_until_due};
use crate::cluster::Cluster;
use crate::cluster::kms::Plugins;
use crate::cluster::watch::WatchUpdate;
use crate::error::{Error, Exit, Result};
use crate::kube::encryption::Keys;
use crate::output::{self, Format, Output};
use crate::proto::{Event, KeyValue, ResponseHeader, WatchResponse};
use crate::reply::{Fact, Reply, Value};
use crate::request::{Range, Watch};

const HEADING: &str = "Resuming";

#[derive(Clone, Debug, clap::Args)]
#[group(skip)]
pub struct Flags {
    /// Record progress in FILE and resume from it
    ///
    /// No event is missed. Events of the last 200 ms may be printed again.
    #[arg(long, help_heading = HEADING, value_name = "FILE", value_parser = arg::path())]
    resume_file: Option<PathBuf>,
    /// What to do if events were compacted
    ///
    /// fail: exit with status 5. resync: print every current key as a PUT event, then continue; -w jsonl marks the start and
    /// the end, and keys in between that are missing were deleted. skip: continue with the oldest event there is.
    #[arg(
        long,
        help_heading = HEADING,
        value_name = "fail|resync|skip",
        value_enum,
        default_value = "fail",
        hide_possible_values = true
    )]
    on_compacted: OnCompacted,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum OnCompacted {
    Fail,
    Resync,
    Skip,
}

impl Flags {
    /// Returns whether none of the flags is set.
    pub fn are_unset(&self) -> bool {
        self.resume_file.is_none() && self.on_compacted == OnCompacted::Fail
    }
}

/// Prints events and runs the command.
pub struct Consumer<'a> {
    pub out: &'a mut Output,
    pub command: &'a [OsString],
    pub keys: Keys,
    pub plugins: Plugins,
}

impl Consumer<'_> {
    pub async fn take(&mut self, update: WatchUpdate) -> Result<()> {
        unwrap_keys(&update, &self.keys, &mut self.plugins).await;
        let response = print(update, self.out)?;
        for_each_event(self.command, &response).await
    }
}

/// A watch that records its progress.
pub struct Follower<'a> {
    pub cluster: &'a Cluster,
    pub watch: Watch,
    checkpoint: Option<Checkpoint>,
    on_compacted: OnCompacted,
    /// The last revision whose events were processed.
    reached: i64,
}

impl<'a> Follower<'a> {
    /// Creates a watch that continues after the recorded revision. If there is none, the current revision is recorded.
    ///
    /// # Errors
    /// The checkpoint file cannot be read or written, or belongs to another cluster.
    pub async fn new(cluster: &'a Cluster, mut watch: Watch, flags: Flags) -> Result<Self> {
        let mut checkpoint = flags.resume_file.as_deref().map(Checkpoint::open).transpose()?;
        if let Some(checkpoint) = &mut checkpoint {
            // Whoever may watch a range may read its first key.
            let (key, _) = watch.end.clone().bounds(watch.key.clone());
            let now = Range { key, count_only: true, ..Range::default() };
            let header = cluster.range(now).await?.header();
            checkpoint.is_of(&header)?;
            if checkpoint.revision() > 0 {
                watch.revision = checkpoint.revision().saturating_add(1);
            } else {
                if watch.revision == 0 {
                    watch.revision = header.revision.saturating_add(1);
                }
                checkpoint.reached(&header, watch.revision.saturating_sub(1))?;
                checkpoint.write()?;
            }
        }
        let reached = watch.revision.saturating_sub(1);
        let on_compacted = flags.on_compacted;
        Ok(Self { cluster, watch, checkpoint, on_compacted, reached })
    }

    /// Passes every event to the consumer.
    ///
    /// # Errors
    /// The server ended the watch, or the consumer failed.
    pub async fn run(&mut self, consumer: &mut Consumer<'_>) -> Result<()> {
        let mut watches = self.cluster.watches().requiring_leader();
        let wants_progress = self.watch.progress_notify;
        // Progress notifications advance the recorded revision while there are no events, so that it is not compacted.
        let with_progress = |watch: &Watch| Watch { progress_notify: true, ..watch.clone() };
        watches.add(with_progress(&self.watch));
        loop {
            let update = tokio::select! {
                update = watches.next() => update?,
                () = wait_until_due(self.checkpoint.as_ref()) => {
                    self.record()?;
                    continue;
                }
            };
            let canceled_error =
                || Error::new(Exit::Interrupted, "watch is canceled by the server");
            let Some(update) = update else { return Err(canceled_error()) };
            let oldest = update.response.compact_revision;
            if let Some(end) = &update.end {
                if oldest == 0 || self.on_compacted == OnCompacted::Fail {
                    let canceled_error = end.causes.add_to(canceled_error());
                    self.record()?;
                    consumer.take(update).await?;
                    return Err(canceled_error);
                }
                self.watch.revision = if self.on_compacted == OnCompacted::Resync {
                    self.resync(oldest, consumer).await?
                } else {
                    let (from, to) = (self.reached.saturating_add(1), oldest.saturating_sub(1));
                    output::warn(&format!(
                        "events of the revisions {from} to {to} were compacted, and are skipped"
                    ));
                    oldest
                };
                watches.add(with_progress(&self.watch));
                continue;
            }
            let header = update.response.header.unwrap_or_default();
            let reached = update.revision();
            if wants_progress || !update.response.events.is_empty() {
                consumer.take(update).await?;
            }
            self.reach(&header, reached)?;
        }
    }

    fn reach(&mut self, header: &ResponseHeader, revision: i64) -> Result<()> {
        self.reached = self.reached.max(revision);
        match &mut self.checkpoint {
            Some(checkpoint) => checkpoint.reached(header, revision),
            None => Ok(()),
        }
    }

    fn record(&mut self) -> Result<()> {
        self.checkpoint.as_mut().map_or(Ok(()), Checkpoint::write)
    }

    /// Passes all current keys to the consumer. Returns the revision to continue from.
    async fn resync(&mut self, oldest: i64, consumer: &mut Consumer<'_>) -> Result<i64> {
        let Watch { key, end, .. } = self.watch.clone();
        let mut pages = self.cluster.range(Range { key, end, ..Range::default() }).await?;
        let header = pages.header();
        let last_processed = self.reached;
        output::warn(&format!(
            "events after revision {last_processed} were compacted up to {oldest}: these are all current keys"
        ));
        let numbers = [
            ("revision", "Revision", header.revision),
            ("lost_after", "LostAfter", last_processed),
        ];
        print_marker("RESYNC", &numbers, consumer.out)?;
        consumer.out.is_resync = true;
        let mut pairs = Vec::new();
        while pages.next(&mut pairs).await? {
            let put = |pair: &crate::reply::Pair| Event {
                kv: Some(KeyValue {
                    key: pair.key.to_vec(),
                    value: pair.value.to_vec(),
                    create_revision: pair.create_revision,
                    mod_revision: pair.mod_revision,
                    version: pair.version,
                    lease: pair.lease,
                }),
                ..Event::default()
            };
            let events = pairs.iter().map(put).collect();
            let response =
                WatchResponse { header: Some(header), events, ..WatchResponse::default() };
            consumer.take(WatchUpdate { watch: 0, response, end: None }).await?;
        }
        consumer.out.is_resync = false;
        print_marker("RESYNCED", &[("revision", "Revision", header.revision)], consumer.out)?;
        self.reach(&header, header.revision)?;
        Ok(header.revision.saturating_add(1))
    }
}

/// Prints a marker between events. Only `jsonl` supports them.
fn print_marker(
    name: &str,
    numbers: &[(&'static str, &'static str, i64)],
    out: &mut Output,
) -> Result<()> {
    if out.format != Format::Jsonl {
        return Ok(());
    }
    let mut facts = vec![Fact::text("type", "Type", "TYPE", name.to_owned())];
    for &(name, field, number) in numbers {
        facts.push(Fact::hidden(name, field, Value::Number(number)));
    }
    out.print(&Reply::File(facts))
}
