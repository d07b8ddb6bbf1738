//! Snapshots: the transfer of a group's whole state from one replica to another.
//!
//! Building a snapshot costs a flush and a view of the engine: the rows are read when they are sent. They travel in
//! chunks, and are written under a new generation as they arrive; installing switches to that generation.
//!
//! ```text
//! chunk    checksummed: crc:4 version:1 kind:1 body
//!   0 head   revision:8, snapshot meta (raft_bytes)          exactly one, first
//!   1 rows   (key length:4, value length:4, key, value)*     at most 1 MiB and one row
//!   3 feed   floor:8, then as rows                           likewise; in backups from cluster version 5
//!   2 end    rows:8, crc:4 over the bodies of kinds 1 and 3  exactly one, last
//! ```
//!
//! Invariants:
//! - A snapshot's rows and its meta come from one view, so they reflect the same log index.
//! - A replica or a backup also gets the changes that named consumers have yet to acknowledge. Otherwise a restore, or
//!   replacing all replicas in turn, would lose their messages.
//! - Memory is bounded by a chunk on either side.
//! - The receiver indexes the rows as they arrive (`index.rs`), so installing reads no user.
//! - Install is atomic: one synced batch switches generation, applied record and the log's start. A crash before it
//!   leaves the old state, a crash after it the new one, and orphaned rows are deleted at the next opening.

mod backup;
mod division;
mod install;
mod rebuild;
mod receive;

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::{fmt, io};

pub use backup::{BackupPoint, Restore, is_uninitialized};
use bytes::Bytes;
pub use division::{Divider, Round, Sink};
pub(crate) use install::install;
use openraft::RaftSnapshotBuilder;
pub(crate) use rebuild::rebuild;
pub use receive::{Received, SnapshotReceiver};
use rowlock_core::RecordKey;
use rowlock_core::codec::{self, ConsumersRecord};
use rowlock_proto::shard::ShardId;
use tokio::sync::oneshot;

use crate::engine::fault::Fault;
use crate::engine::keys::{self, Generation, KeyRange, Meta, Space};
use crate::engine::{self, View, checksum};
use crate::log::Transfer;
use crate::raft::raft_bytes;
use crate::raft::types::{SnapshotMeta, TypeConfig};
use crate::state::applied::{self, Applied};
use crate::state::group::Group;
use crate::state::handle::StateHandle;

/// Size limit of the rows in one chunk. The last row may exceed it.
pub const CHUNK_BYTES_MAX: usize = 1 << 20;

const VERSION: u8 = 1;
const HEAD: u8 = 0;
const ROWS: u8 = 1;
const END: u8 = 2;
const FEED: u8 = 3;

/// Reason why a snapshot can't be sent, received or installed. The current state stays.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This node must stop.
    #[error(transparent)]
    Fault(#[from] Fault),
    #[error("read a snapshot")]
    Engine(#[from] engine::Error),
    #[error("invalid snapshot chunk")]
    Checksum(#[from] checksum::Error),
    #[error("invalid snapshot chunk")]
    Bytes(#[from] raft_bytes::Error),
    #[error("snapshot chunk {0}")]
    Chunk(&'static str),
    #[error("cannot read the last applied log position")]
    Applied(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("invalid shard record")]
    Shard(#[from] codec::Error),
    #[error("invalid snapshot row")]
    Row(#[source] codec::Error),
    #[error(transparent)]
    TooNew(#[from] rowlock_proto::version::TooNew),
    #[error(transparent)]
    Division(#[from] rowlock_core::division::Error),
    #[error("write a chunk")]
    Sink(#[source] io::Error),
    #[error("the shard is not initialized")]
    Uninitialized,
    #[error("invalid members for a restored shard: {0}")]
    Members(String),
    #[error("snapshot mismatch: expected {expected}, got {found}")]
    Meta { expected: Box<SnapshotMeta>, found: Box<SnapshotMeta> },
    #[error("the state differs from that of the other replicas")]
    Diverged,
    #[error("the replica is not halted at an entry")]
    NotHalted,
    #[error("the state does not include entry {0}, at which the replica is halted")]
    BeforeHalt(u64),
    #[error("adjust the log to the new state")]
    Log(#[source] io::Error),
    #[error("a received snapshot can't be forwarded")]
    NotBuilt,
    #[error("start a thread to build or load a snapshot")]
    Thread(#[source] io::Error),
    #[error("the snapshot thread stopped unexpectedly")]
    ThreadGone,
}

impl From<applied::Error> for Error {
    fn from(error: applied::Error) -> Self {
        Self::Applied(Box::new(error))
    }
}

pub type Snapshot = openraft::alias::SnapshotOf<TypeConfig, SnapshotData>;

/// A snapshot's data, as openraft holds it: a handle to the rows, never the rows themselves.
#[derive(Debug)]
pub enum SnapshotData {
    /// A view of this replica's state, to be sent.
    Built(BuiltSnapshot),
    /// Rows that arrived here and wait to be installed.
    Received(Received),
}

impl SnapshotData {
    /// Returns a reader for the chunks to send to another replica.
    pub fn into_reader(self) -> Result<SnapshotReader, Error> {
        let Self::Built(mut built) = self else { return Err(Error::NotBuilt) };
        let feed_floor = built.feed_floor_to_send()?;
        SnapshotReader::new(built, feed_floor)
    }
}

/// A consistent view of a group's state on disk.
pub struct BuiltSnapshot {
    view: Box<dyn View>,
    group: ShardId,
    applied: Applied,
    diverged: bool,
    transfers: Weak<()>,
}

impl BuiltSnapshot {
    fn record(&mut self, key: RecordKey) -> Result<Option<Vec<u8>>, Error> {
        let prefix = state_prefix(self.group, self.applied.generation);
        Ok(self.view.get(Space::State, &[&prefix[..], &key.to_bytes()[..]].concat())?)
    }

    fn consumer_positions(&mut self) -> Result<Vec<u64>, Error> {
        let Some(record) = self.record(RecordKey::Consumers)? else { return Ok(Vec::new()) };
        let consumers = ConsumersRecord::decode(&record)?.by_name;
        Ok(consumers.into_values().map(|consumer| consumer.position).collect())
    }

    /// Returns the position of the slowest consumer for which the feed is still kept.
    fn feed_floor_to_send(&mut self) -> Result<Option<u64>, Error> {
        let positions = self.consumer_positions()?.into_iter();
        Ok(positions.filter(|&position| position >= self.applied.feed_floor).min())
    }
}

impl fmt::Debug for BuiltSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BuiltSnapshot")
            .field("group", &self.group)
            .field("applied", &self.applied.log_id)
            .finish_non_exhaustive()
    }
}

/// Returns a snapshot of the current state on disk.
pub(crate) fn current(group: &Group) -> Result<Snapshot, Error> {
    // The applied record is read from the view, so it matches the rows even if a flush runs meanwhile.
    let mut view = group.disk.view()?;
    let applied = match view.get(Space::Meta, &keys::meta(group.id, Meta::Applied))? {
        Some(stored) => Applied::decode(&stored)?,
        None => Applied::default(),
    };

    let meta = applied.meta();
    let diverged = group.diverged.load(Ordering::Relaxed);
    let transfers = group.transfers.source();
    let built = BuiltSnapshot { view, group: group.id, applied, diverged, transfers };
    Ok(Snapshot { meta, snapshot: SnapshotData::Built(built) })
}

impl StateHandle {
    /// Returns the current state for a backup. Flushes.
    pub fn save(&self) -> Result<(BackupPoint, SnapshotReader), Error> {
        backup::save(&self.group)
    }

    /// Returns a receiver for the chunks of a snapshot from the leader.
    pub fn receive_snapshot(&self) -> SnapshotReceiver {
        SnapshotReceiver::new(Arc::clone(&self.group))
    }
}

/// Does long work on a thread of its own, since the caller's thread serves every group of the node. In manual mode
/// there are no threads.
async fn on_thread<T: Send + 'static>(
    group: &Group,
    name: &str,
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    if group.syncer.is_manual() {
        return work();
    }

    let (done, is_done) = oneshot::channel();
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(move || drop(done.send(work()))).map_err(Error::Thread)?;
    is_done.await.map_err(|_| Error::ThreadGone)?
}

/// Builds a snapshot: flushes, then takes a view.
#[derive(Debug)]
pub struct SnapshotBuilder {
    group: Arc<Group>,
}

impl SnapshotBuilder {
    pub(crate) const fn new(group: Arc<Group>) -> Self {
        Self { group }
    }

    fn build(&self) -> Result<Snapshot, Error> {
        if let Some(halted) = self.group.read().lasting_halt() {
            // A halted group's state on disk is valid, but its log must not be purged before the repair.
            return Err(Error::Applied(Box::new(halted)));
        }

        self.group.flush()?;
        let snapshot = current(&self.group)?;
        self.group.disk_state().has_snapshot = true;
        Ok(snapshot)
    }
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let builder = Self::new(Arc::clone(&self.group));
        let built = on_thread(&self.group, "snapshot-build", move || builder.build()).await;
        built.map_err(io::Error::other)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    Head,
    Rows,
    /// The feed rows with the changes after this revision.
    Feed(u64),
    Done,
}

/// Reads a snapshot chunk by chunk.
#[derive(Debug)]
pub struct SnapshotReader {
    built: BuiltSnapshot,
    rest: KeyRange,
    prefix_len: usize,
    phase: Phase,
    /// The revision after which the feed is sent, if any of it is.
    feed_floor: Option<u64>,
    rows: u64,
    crc: crc32fast::Hasher,
}

fn chunk(kind: u8, body: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let mut out = Vec::new();
    checksum::wrap(VERSION, &mut out, |out| {
        out.push(kind);
        body(out);
    });
    out.into()
}

fn put_len(part: &[u8], out: &mut Vec<u8>) {
    let len = u32::try_from(part.len()).expect("a row is under 4 GiB");
    out.extend_from_slice(&len.to_be_bytes());
}

fn put_row(key: &[u8], value: &[u8], out: &mut Vec<u8>) {
    put_len(key, out);
    put_len(value, out);
    out.extend_from_slice(key);
    out.extend_from_slice(value);
}

impl SnapshotReader {
    fn new(built: BuiltSnapshot, feed_floor: Option<u64>) -> Result<Self, Error> {
        if built.diverged {
            return Err(Error::Diverged);
        }

        let prefix = state_prefix(built.group, built.applied.generation);
        Ok(Self {
            rest: KeyRange::prefix(&prefix),
            prefix_len: prefix.len(),
            built,
            phase: Phase::Head,
            feed_floor,
            rows: 0,
            crc: crc32fast::Hasher::new(),
        })
    }

    pub fn meta(&self) -> SnapshotMeta {
        self.built.applied.meta()
    }

    /// Keeps the log entries after this snapshot, up to a limit, until the result is dropped.
    pub fn begin_transfer(&self) -> Transfer {
        Transfer::begin(&self.built.transfers)
    }

    /// The next chunk; `None` after the last. Reads at most one chunk from disk.
    pub fn next_chunk(&mut self) -> Result<Option<Bytes>, Error> {
        match self.phase {
            Phase::Head => {
                self.phase = Phase::Rows;
                Ok(Some(chunk(HEAD, |out| {
                    out.extend_from_slice(&self.built.applied.revision.to_be_bytes());
                    raft_bytes::put_snapshot_meta(&self.meta(), out);
                })))
            }
            Phase::Rows => match (self.next_rows(Space::State, ROWS, &[])?, self.feed_floor) {
                (None, Some(floor)) => {
                    let group = self.built.group;
                    let generation = self.built.applied.generation;
                    self.rest = keys::feed_after(group, generation, floor);
                    self.phase = Phase::Feed(floor);
                    self.next_chunk()
                }
                (rows, _) => Ok(Some(rows.unwrap_or_else(|| self.end()))),
            },
            Phase::Feed(floor) => {
                let rows = self.next_rows(Space::Feed, FEED, &floor.to_be_bytes())?;
                Ok(Some(rows.unwrap_or_else(|| self.end())))
            }
            Phase::Done => Ok(None),
        }
    }

    fn end(&mut self) -> Bytes {
        self.phase = Phase::Done;
        let crc = self.crc.clone().finalize();
        chunk(END, |out| {
            out.extend_from_slice(&self.rows.to_be_bytes());
            out.extend_from_slice(&crc.to_be_bytes());
        })
    }

    /// Returns a chunk with `head` and the next rows of `space`; `None` if there are no more.
    fn next_rows(&mut self, space: Space, kind: u8, head: &[u8]) -> Result<Option<Bytes>, Error> {
        let found = self.built.view.rows(space, &self.rest, CHUNK_BYTES_MAX)?;
        if found.rows.is_empty() {
            return Ok(None);
        }

        self.rows += found.rows.len() as u64;
        self.rest.from = found.next.unwrap_or_else(|| self.rest.to.clone());

        Ok(Some(chunk(kind, |out| {
            let start = out.len();
            out.extend_from_slice(head);
            for (key, value) in &found.rows {
                // Keys travel without their prefix, since the receiver stores them under a generation of its own.
                put_row(&key[self.prefix_len..], value, out);
            }
            self.crc.update(&out[start..]);
        })))
    }
}

fn state_prefix(group: ShardId, generation: Generation) -> [u8; 8] {
    keys::generation(group, generation)
}
