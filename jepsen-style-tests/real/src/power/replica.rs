//! The process whose power is cut: replicas on the store of a node, driven as fast as they go.
//!
//! Owns: the opening of a store, the reports about it, and the load. Must not: check results, or know when the power goes. It
//! reports on its standard output, one JSON object a line.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use nix::sys::prctl;
use nix::sys::signal::Signal;
use rowlock_core::State;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::engine::mark::Marking;
use rowlock_raft_store::engine::rocks::Setup;
use rowlock_raft_store::store::{Config, Group, Identity, Store, Tuning};
use rowlock_raft_store::types::{Entry, LogId, Vote};
use rowlock_raft_store::{manual_driver, raft_bytes};

use super::durability::ReplicaReport;
use super::{Mode, story};

/// Small, so that new logs and table files are written all the time.
const WRITE_BUFFER_BYTES: usize = 256 << 10;
const FLUSH_INTERVAL_MS: u64 = 3;
/// Most votes of one run, and so the distance between the terms of two runs.
const TERMS_PER_RUN: u64 = 1_000_000;
/// Number of appends between two votes, between two snapshots, and between two installed snapshots.
const VOTE_EVERY: u64 = 31;
const COMPACT_EVERY: u64 = 40;
const INSTALL_EVERY: u64 = 97;
/// Entries that a snapshot leaves in the log.
const LOG_KEPT: u64 = 5;

/// Arguments of the process.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    #[arg(long)]
    dir: PathBuf,
    #[arg(long, value_enum)]
    mode: Mode,
    /// Number of this run among those on the same data.
    #[arg(long)]
    run: u64,
    /// Number of acknowledged entries of each shard.
    #[arg(long, value_delimiter = ',')]
    kept: Vec<u64>,
    /// Drops entries that were not acknowledged, as a new leader may.
    #[arg(long)]
    drop_rest: bool,
    /// Opens the store, reports its content, and ends.
    #[arg(long)]
    look: bool,
}

fn say(said: &ReplicaReport) -> io::Result<()> {
    let mut line = serde_json::to_string(said)?;
    line.push('\n');
    io::stdout().lock().write_all(line.as_bytes())
}

/// Runs until the disk fails or the reader of its reports is gone.
pub fn main(args: &Args) -> ExitCode {
    // Otherwise a process that hangs in its opening would outlive an interrupted suite.
    prctl::set_pdeathsig(Signal::SIGKILL).ok();
    match run(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::info!(error = format!("{error:#}"), "ended");
            ExitCode::FAILURE
        }
    }
}

fn open(args: &Args) -> anyhow::Result<Store> {
    let recovery = args.mode.recovery();
    let setup = Setup { recovery, write_buffer_bytes: WRITE_BUFFER_BYTES, ..Setup::default() };
    let shards = (0..story::SHARDS).map(ShardId);
    let identity = Identity {
        cluster: [7; 16],
        node: NodeId(1),
        replicas: shards.map(|shard| (shard, story::replica(shard))).collect(),
    };

    // The other modes show what RocksDB does by itself.
    let marking = if args.mode == Mode::Shipped { Marking::Checked } else { Marking::Off };
    let tuning =
        Tuning { flush_interval_ms: Some(FLUSH_INTERVAL_MS), marking, ..Tuning::default() };
    Ok(Store::open_with(Config { dir: args.dir.clone(), identity, tuning }, setup)?)
}

fn open_groups(store: &Store) -> anyhow::Result<Vec<(ShardId, Group)>> {
    let shards = (0..story::SHARDS).map(ShardId);
    shards.map(|shard| Ok((shard, store.group(shard, story::replica(shard))?))).collect()
}

fn run(args: &Args) -> anyhow::Result<()> {
    let opened = open(args).and_then(|store| Ok((open_groups(&store)?, store)));
    let (groups, store) = match opened {
        Ok(opened) => opened,
        Err(error) => return Ok(say(&ReplicaReport::Refused { why: format!("{error:#}") })?),
    };
    let runtime =
        tokio::runtime::Builder::new_current_thread().build().context("start the async runtime")?;
    runtime.block_on(async {
        let mut replicas = Vec::new();
        for (shard, group) in groups {
            let kept = args.kept.get(shard.0 as usize).copied().unwrap_or(0);
            let term = args.run * TERMS_PER_RUN;
            let mut replica = Replica { shard, group, next: 0, term };
            if !replica.look(kept, args.drop_rest).await? {
                return Ok(());
            }
            replicas.push(replica);
        }
        say(&ReplicaReport::Ready)?;
        if args.look {
            return Ok(());
        }
        futures_util::future::try_join_all(replicas.iter_mut().map(Replica::live)).await?;
        drop(store);
        Ok(())
    })
}

struct Replica {
    shard: ShardId,
    group: Group,
    next: u64,
    term: u64,
}

/// Returns the index from which each term begins.
fn terms(entries: &[Entry]) -> BTreeMap<u64, u64> {
    let mut terms = BTreeMap::new();
    let mut last = None;
    for entry in entries {
        let term = entry.log_id.leader_id.term;
        if last.replace(term) != Some(term) {
            terms.insert(entry.log_id.index, term);
        }
    }
    terms
}

fn end_of(last: Option<LogId>) -> u64 {
    last.map_or(0, |last| last.index + 1)
}

impl Replica {
    fn wrong(&self, what: &str) -> anyhow::Result<bool> {
        say(&ReplicaReport::Wrong { what: format!("shard {} {what}", self.shard) })?;
        Ok(false)
    }

    /// Reports the content of the log, and builds the state of the entries that count. Returns false if something is
    /// wrong.
    async fn look(&mut self, kept: u64, drop_rest: bool) -> anyhow::Result<bool> {
        let shard = self.shard.0;
        let mut entries = manual_driver::entries(&mut self.group.log).await?;
        let next = end_of(self.group.log.last());
        let first = entries.first().map_or(next, |entry| entry.log_id.index);
        let vote = manual_driver::read_vote(&mut self.group.log).await?;
        let vote = vote.map_or(0, |vote| vote.leader_id.term);
        let found = terms(&entries);
        say(&ReplicaReport::Found {
            shard,
            vote,
            first,
            next,
            terms: found.into_iter().collect(),
        })?;
        if next < kept {
            return Ok(false);
        }
        let is_another = |entry: &&Entry| {
            let LogId { leader_id, index } = entry.log_id;
            let written = story::entry(self.shard, index, leader_id.term);
            raft_bytes::encode_entry(entry) != raft_bytes::encode_entry(&written)
        };
        if let Some(entry) = entries.iter().find(is_another) {
            return self
                .wrong(&format!("recovered entry {}, which it never wrote", entry.log_id.index));
        }
        let last_kept = entries.iter().find(|entry| entry.log_id.index + 1 == kept);
        if let Some(last) = last_kept.map(|entry| entry.log_id).filter(|_| drop_rest) {
            manual_driver::truncate_after(&mut self.group.log, Some(last)).await?;
            entries.retain(|entry| entry.log_id.index < kept);
        }
        self.next = end_of(self.group.log.last());
        // Opening the store has rewritten the entries that were found after a crash.
        let rest: Vec<Entry> =
            entries.iter().filter(|entry| entry.log_id.index >= kept).cloned().collect();
        let runs = terms(&rest);
        let ends = runs.keys().skip(1).copied().chain([self.next]);
        for ((&from, &term), next) in runs.iter().zip(ends) {
            say(&ReplicaReport::Kept { shard, from, next, term })?;
        }
        let applied = self.group.state.applied_index().map_or(0, |index| index + 1);
        if applied > self.next {
            return self.wrong(&format!("has applied {applied} entries, but its log has {next}"));
        }
        entries.retain(|entry| entry.log_id.index >= applied);
        manual_driver::apply(&mut self.group.machine, entries).await?;
        let digest = hex::encode(self.group.state.read(State::events_digest)?);
        say(&ReplicaReport::State { shard, next: self.next, digest })?;
        Ok(true)
    }

    async fn vote(&mut self) -> io::Result<()> {
        self.term += 1;
        let vote = Vote::new_committed(self.term, story::replica(self.shard).0);
        manual_driver::save_vote(&mut self.group.log, &vote).await?;
        say(&ReplicaReport::Voted { shard: self.shard.0, term: self.term })
    }

    async fn live(&mut self) -> io::Result<()> {
        for round in u64::from(self.shard.0).. {
            if round % VOTE_EVERY == u64::from(self.shard.0) {
                self.vote().await?;
            }
            let count = if round % 13 == 5 { 3 } else { 1 };
            let (from, next) = (self.next, self.next + count);
            let entries: Vec<Entry> =
                (from..next).map(|index| story::entry(self.shard, index, self.term)).collect();
            manual_driver::append(&mut self.group.log, entries.clone()).await?;
            self.next = next;
            say(&ReplicaReport::Kept { shard: self.shard.0, from, next, term: self.term })?;
            manual_driver::apply(&mut self.group.machine, entries).await?;
            if round % INSTALL_EVERY == INSTALL_EVERY - 1 {
                manual_driver::reinstall(&mut self.group.machine).await?;
            } else if round % COMPACT_EVERY == COMPACT_EVERY - 1 {
                let Group { log, machine, .. } = &mut self.group;
                manual_driver::compact(log, machine, LOG_KEPT).await?;
            }
        }
        Ok(())
    }
}
