//! `rowlock-node replay-log`: applies archived log entries to one file of a backup, and writes the resulting state as
//! another. `rowctl backup restore --at` runs it, since rowctl must not link the storage engine.
//!
//! Invariants:
//! - The result is a state that the shard really had: entries are applied in order, and the replay stops before the
//!   first whose stamp is too late. Stamps may go back when the leader changes, so later entries are not looked at.
//! - The result depends on the backup, the log and the time alone, not on how far the archive goes or how it is cut
//!   into segments. So entries without commands, which change no record, are left out. So is housekeeping at the end,
//!   which the archive may get only later.
//! - The result has the replayed changes that named consumers had yet to acknowledge, as a backup of that moment would.
//! - An entry that can't be read or applied ends the replay with an error. None is skipped.

use std::fs::File;
use std::io::{BufReader, BufWriter, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use openraft::EntryPayload as Payload;
use prost::Message as _;
use rowlock_core::codec;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ShardId, backup, v1};
use rowlock_raft_store::audit::ChangeBytes;
use rowlock_raft_store::feed::Retention;
use rowlock_raft_store::snapshot::{BackupPoint, SnapshotReader};
use rowlock_raft_store::store::{self, Tuning};
use rowlock_raft_store::{manual_driver, raft_bytes};
use serde::Serialize;

use crate::backup::audit;
use crate::backup::log_archive::has_only_housekeeping;
use crate::base::change_bytes::change_bytes;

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
pub(crate) struct Replayed {
    term: u64,
    index: u64,
    revision: u64,
    clock_ms: u64,
    cluster_version: u32,
}

impl Replayed {
    pub(crate) const fn new(point: BackupPoint, version: ClusterVersion) -> Self {
        let BackupPoint { term, index, revision, clock_ms } = point;
        Self { term, index, revision, clock_ms, cluster_version: version.number() }
    }
}

pub fn run(args: &Args) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let replayed = runtime.block_on(replay(args))?;
    writeln!(std::io::stdout(), "{}", serde_json::to_string(&replayed)?).context("write the result")
}

async fn replay(args: &Args) -> anyhow::Result<Replayed> {
    let mut tuning = tuning();
    if let Some(clock_bound_ms) = clock_bound_ms(&args.log)? {
        tuning.inventory.clock_bound_ms = clock_bound_ms;
    }
    let shard = ShardId(args.shard);
    let (store, group) = audit::load(&args.snapshot, &args.scratch, shard, tuning).await?;
    let mut replay = Replay::new(group)?;
    replay.housekeeping_after = last_needed(&args.log, replay.index, args.until_ms)?;
    replay.log(&args.log, args.until_ms).await?;
    let replayed = save(&mut replay, &args.to)?;
    store.close()?;
    Ok(replayed)
}

/// Returns the settings of a store in which a log is replayed.
pub(crate) fn tuning() -> Tuning {
    let change_bytes = ChangeBytes(change_bytes);

    // The old cluster may have kept more for its consumers than the default. The new one applies its own limit.
    let feed = Retention { pinned_bytes_max: u64::MAX, ..Retention::default() };
    Tuning { flush_interval_ms: None, change_bytes, feed, ..Tuning::default() }
}

fn open(log: &Path) -> anyhow::Result<BufReader<File>> {
    Ok(BufReader::new(File::open(log).context("open the log")?))
}

fn next_part(log: &mut BufReader<File>) -> anyhow::Result<Option<v1::LogPart>> {
    Ok(backup::read_chunk(log)?.map(|chunk| v1::LogPart::decode(&*chunk)).transpose()?)
}

/// Returns the clock bound with which a log must be applied, or `None` if the log is empty.
pub(crate) fn clock_bound_ms(log: &Path) -> anyhow::Result<Option<u64>> {
    Ok(next_part(&mut open(log)?)?.map(|first| first.clock_bound_ms))
}

/// Returns the index after which a replay from `passed` to `until_ms` meets only housekeeping.
fn last_needed(log: &Path, passed: u64, until_ms: u64) -> anyhow::Result<u64> {
    let (mut log, mut needed) = (open(log)?, passed);
    while let Some(part) = next_part(&mut log)? {
        for (index, bytes) in (part.first..).zip(&part.entries).filter(|it| it.0 > passed) {
            // The replay itself reports an entry that can't be read.
            if let Ok(entry) = raft_bytes::decode_entry(bytes)
                && let Payload::Normal(payload) = &entry.payload
                && let Ok(batch) = codec::decode_batch(payload.bytes())
            {
                if batch.stamp_ms > until_ms {
                    return Ok(needed);
                } else if !has_only_housekeeping(&batch) {
                    needed = needed.max(index);
                }
            }
        }
    }
    Ok(needed)
}

pub(crate) struct Replay {
    pub(crate) group: store::Group,
    /// The last entry that was passed.
    pub(crate) index: u64,
    unflushed_bytes: usize,
    /// Later entries are still applied, but count only if they change the revision.
    housekeeping_after: u64,
    /// The state before the entries that don't count.
    result: Option<(BackupPoint, SnapshotReader)>,
}

impl Replay {
    pub(crate) fn new(group: store::Group) -> anyhow::Result<Self> {
        let index =
            group.state.applied_index().context("the shard in the backup was never initialised")?;
        Ok(Self { group, index, unflushed_bytes: 0, housekeeping_after: u64::MAX, result: None })
    }

    /// Applies the entries of a file that are new, up to the first that is stamped after `until_ms`.
    pub(crate) async fn log(&mut self, log: &Path, until_ms: u64) -> anyhow::Result<()> {
        let mut log = open(log)?;
        while let Some(part) = next_part(&mut log)?
            && self.part(&part, until_ms).await?
        {}
        Ok(())
    }

    /// Applies the entries of a part that are new. Returns false once the time is reached.
    async fn part(&mut self, part: &v1::LogPart, until_ms: u64) -> anyhow::Result<bool> {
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
                if batch.stamp_ms > until_ms {
                    return Ok(false);
                }
                if index > self.housekeeping_after && self.result.is_none() {
                    self.result = Some(self.group.state.save()?);
                }
                let applied = manual_driver::apply(&mut self.group.machine, vec![entry]).await;
                applied.with_context(|| format!("apply entry {index}"))?;
                self.result
                    .take_if(|(point, _)| point.revision != self.group.state.progress().revision);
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
                "the backup does not match the log archive: entry {last} gives revision {found}, but gave \
                 {expected} in the cluster"
            );
        }
        Ok(true)
    }
}

fn save(replay: &mut Replay, to: &Path) -> anyhow::Result<Replayed> {
    let state = &replay.group.state;
    let (point, mut reader) = replay.result.take().map_or_else(|| state.save(), Ok)?;
    let writing = || format!("write {}", to.display());
    let mut file = BufWriter::new(File::create(to).with_context(writing)?);
    while let Some(chunk) = reader.next_chunk()? {
        backup::write_chunk(&chunk, &mut file).with_context(writing)?;
    }
    file.flush().with_context(writing)?;
    Ok(Replayed::new(point, state.version()))
}
