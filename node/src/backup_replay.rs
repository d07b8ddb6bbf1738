//! `rowlock-node replay-log`: applies archived log entries to one file of a backup, and writes the resulting state as
//! another. `rowctl backup restore --at` runs it, since rowctl must not link the storage engine.
//!
//! Invariants:
//! - The result is a state that the shard really had: entries are applied in order, and the replay stops before the
//!   first whose stamp is too late. Stamps may go back when the leader changes, so later entries are not looked at.
//! - The result depends on the backup, the log and the time alone, not on how far the archive goes or how it is cut
//!   into segments. So entries without commands, which change no record, are left out.
//! - An entry that can't be read or applied ends the replay with an error. None is skipped.

use std::fs::File;
use std::io::{BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use openraft::EntryPayload as Payload;
use prost::Message as _;
use rowlock_core::codec;
use rowlock_proto::{ShardId, backup, v1};
use rowlock_raft_store::audit::ChangeBytes;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{self, Tuning};
use rowlock_raft_store::{manual_driver, raft_bytes};
use serde::Serialize;

use crate::{backup_audit, grpc};

/// The subcommand's name, given as the first argument.
pub const NAME: &str = "replay-log";
/// Size of the entries between two flushes, which bounds the changes in memory.
const FLUSH_BYTES: usize = 8 << 20;

#[derive(Clone, Debug, clap::Parser)]
#[command(name = "rowlock-node replay-log", about = "Replays archived entries on a backup's file")]
pub struct Args {
    /// Empty directory for the state. The caller deletes it.
    #[arg(long)]
    scratch: PathBuf,
    #[arg(long)]
    shard: u32,
    /// The shard's file of the backup.
    #[arg(long)]
    snapshot: PathBuf,
    /// File with the segments to replay, each as one chunk.
    #[arg(long)]
    log: PathBuf,
    /// Latest stamp that is applied.
    #[arg(long)]
    until_ms: u64,
    /// File for the resulting state.
    #[arg(long)]
    to: PathBuf,
}

/// The line of JSON that is printed at the end.
#[derive(Debug, Serialize)]
struct Replayed {
    term: u64,
    index: u64,
    revision: u64,
    clock_ms: u64,
    cluster_version: u32,
}

pub fn run(args: &Args) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let replayed = runtime.block_on(replay(args))?;
    writeln!(std::io::stdout(), "{}", serde_json::to_string(&replayed)?).context("write the result")
}

async fn replay(args: &Args) -> anyhow::Result<Replayed> {
    let mut log = BufReader::new(File::open(&args.log).context("open the log")?);
    let mut next = || -> anyhow::Result<Option<v1::LogPart>> {
        Ok(backup::read_chunk(&mut log)?.map(|chunk| v1::LogPart::decode(&*chunk)).transpose()?)
    };
    let mut part = next()?;
    let mut tuning = Tuning {
        flush_interval_ms: None,
        change_bytes: ChangeBytes(grpc::change_bytes),
        ..Tuning::default()
    };
    if let Some(first) = &part {
        tuning.inventory.clock_bound_ms = first.clock_bound_ms;
    }
    let shard = ShardId(args.shard);
    let (store, group) = backup_audit::load(&args.snapshot, &args.scratch, shard, tuning).await?;
    let index = group.state.applied_index().context("the backup's shard has never begun")?;
    let mut replay = Replay { group, index, until_ms: args.until_ms, unflushed_bytes: 0 };
    while let Some(current) = part
        && replay.part(&current).await?
    {
        part = next()?;
    }
    let replayed = save(&replay.group.state, &args.to)?;
    store.close()?;
    Ok(replayed)
}

struct Replay {
    group: store::Group,
    /// The last entry that was passed.
    index: u64,
    until_ms: u64,
    unflushed_bytes: usize,
}

impl Replay {
    /// Applies the entries of a part that are new. Returns false once the time is reached.
    async fn part(&mut self, part: &v1::LogPart) -> anyhow::Result<bool> {
        let mut last = 0;
        for (index, bytes) in (part.first..).zip(&part.entries) {
            last = index;
            // Segments overlap with the backup, and with those of a second archiver.
            if index <= self.index {
                continue;
            }
            let too_new = || {
                format!(
                    "entry {index} can't be read; if a later version of Rowlock wrote it, restore with that version"
                )
            };
            let entry = raft_bytes::decode_entry(bytes).with_context(too_new)?;
            let expected = self.index + 1;
            ensure!(
                index == expected && entry.log_id.index == index,
                "entry {expected} is missing"
            );
            if let Payload::Normal(payload) = &entry.payload {
                let batch = codec::decode_batch(payload.bytes()).with_context(too_new)?;
                if batch.stamp_ms > self.until_ms {
                    return Ok(false);
                }
                let applied = manual_driver::apply(&mut self.group.machine, vec![entry]).await;
                applied.with_context(|| format!("apply entry {index}"))?;
                self.unflushed_bytes += bytes.len();
            }
            self.index = index;
            if self.unflushed_bytes >= FLUSH_BYTES {
                self.group.state.flush()?;
                self.unflushed_bytes = 0;
            }
        }
        let found = self.group.state.progress().revision;
        if let Some(expected) = part.revision.filter(|_| last == self.index) {
            ensure!(
                found == expected,
                "entry {last} leads to revision {found}, but in the cluster it led to {expected}: the backup and \
                 the archive are not of the same history"
            );
        }
        Ok(true)
    }
}

fn save(state: &StateHandle, to: &Path) -> anyhow::Result<Replayed> {
    let (point, mut reader) = state.save()?;
    let writing = || format!("write {}", to.display());
    let mut file = BufWriter::new(File::create(to).with_context(writing)?);
    while let Some(chunk) = reader.next_chunk()? {
        backup::write_chunk(&chunk, &mut file).with_context(writing)?;
    }
    file.flush().with_context(writing)?;
    Ok(Replayed {
        term: point.term,
        index: point.index,
        revision: point.revision,
        clock_ms: point.clock_ms,
        cluster_version: state.read(|state| state.version().number())?,
    })
}
