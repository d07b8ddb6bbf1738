//! One group's log, as openraft writes and reads it.
//!
//! Owns: the group's rows of `log`, its vote, its purge mark, what it knows to be committed,
//! and a cache of the newest entries.
//! Must not: sync (that is the log writer's) or know what a command is.
//!
//! Invariants:
//! - Indexes have no gap and leader ids never decrease, in memory, on disk, and at every opening.
//! - An entry is readable when `append` returns, and durable when its callback says so.
//! - No operation leaves the group's key range.

pub mod history;
pub mod log_writer;
mod pins;
mod tail;
mod truncated;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, ControlFlow, Range, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use futures_util::Stream;
use history::{Committed, History};
use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use pins::Sizes;
pub use pins::{Needed, Pins, Transfer};
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::shard::ShardId;
use tail::Tail;

use crate::engine::failpoint::{self, Point};
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Meta, Space};
use crate::engine::{Batch, checksum};
use crate::log::log_writer::Syncer;
use crate::raft::raft_bytes;
use crate::raft::types::{Entry, LogId, TypeConfig, Vote};

/// Version of an entry, a vote and a purge mark on disk.
const VERSION: u8 = 1;
/// Size limit of one read from disk. The last entry may exceed it.
const READ_BYTES_MAX: usize = 2 << 20;
/// Applied entries that an opening checks. The log of a busy shard has gigabytes of earlier ones, which only a follower
/// that lags may need. They are checked when they are read, and by the background check of the store's files.
const APPLIED_CHECKED_MAX: u64 = 1_024;
/// Approximate size of an entry on disk without its commands.
const STORED_ENTRY_BYTES: usize = 34;
/// Bytes that a batch reserves for an entry's key and header.
const ROW_HEAD_BYTES: usize = 64;

/// Ways in which the log on disk can be corrupt.
#[derive(Debug, thiserror::Error)]
pub enum Corruption {
    #[error("entry {index}")]
    Checksum { index: u64, source: checksum::Error },
    #[error("entry {index}")]
    Bytes { index: u64, source: raft_bytes::Error },
    #[error("entry {index} is where entry {expected} should be")]
    Gap { expected: u64, index: u64 },
    #[error("log entry {index} has an older leader than the previous entry")]
    Leader { index: u64 },
    #[error("invalid log key")]
    Key,
    #[error("{0}")]
    Meta(&'static str, #[source] MetaCorruption),
}

#[derive(Debug, thiserror::Error)]
pub enum MetaCorruption {
    #[error(transparent)]
    Checksum(#[from] checksum::Error),
    #[error(transparent)]
    Bytes(#[from] raft_bytes::Error),
}

#[derive(Debug, Default)]
struct Memory {
    vote: Option<Vote>,
    purged: Option<LogId>,
    last: Option<LogId>,
    tail: Tail,
    sizes: Sizes,
    history: History,
}

#[derive(Debug)]
struct Shared {
    group: ShardId,
    disk: Disk,
    syncer: Syncer,
    pins: Arc<Pins>,
    memory: Mutex<Memory>,
}

/// The log of one group. Clones share it; all of them may read while one writes.
#[derive(Clone, Debug)]
pub struct GroupLog {
    shared: Arc<Shared>,
}

fn next_index(last: Option<&LogId>) -> u64 {
    last.map_or(0, |last| last.index + 1)
}

/// Returns the entry under `expected`'s key, if its checksum and its index are right.
fn check(expected: u64, stored: &[u8]) -> Result<&[u8], Corruption> {
    let body = checksum::verify(VERSION, stored)
        .map_err(|source| Corruption::Checksum { index: expected, source })?;
    let id = raft_bytes::entry_log_id(body)
        .map_err(|source| Corruption::Bytes { index: expected, source })?;
    if id.index != expected {
        return Err(Corruption::Gap { expected, index: id.index });
    }
    Ok(body)
}

fn read_meta<T>(
    disk: &Disk,
    group: ShardId,
    what: Meta,
    name: &'static str,
    decode: impl FnOnce(&[u8]) -> Result<T, raft_bytes::Error>,
) -> Result<Option<T>, Fault> {
    let Some(stored) = disk.get(Space::Meta, &keys::meta(group, what))? else { return Ok(None) };
    checksum::verify(VERSION, &stored)
        .map_err(MetaCorruption::from)
        .and_then(|body| Ok(decode(body)?))
        .map(Some)
        .map_err(|source| disk.raise_damage("open a log", Corruption::Meta(name, source)))
}

impl GroupLog {
    /// Reads the end of the log, to check that it is complete. The state on disk has the entries up to `applied`.
    pub(crate) fn open(
        group: ShardId,
        disk: Disk,
        syncer: Syncer,
        pins: Arc<Pins>,
        applied: Option<LogId>,
    ) -> Result<Self, Fault> {
        let mut history = History::read(&disk, group)?;
        history.advance_to(applied);

        let applied_next = next_index(applied.as_ref());
        let vote = read_meta(&disk, group, Meta::Vote, "vote", raft_bytes::decode_vote)?;
        let purged =
            read_meta(&disk, group, Meta::Purged, "purge mark", raft_bytes::decode_log_id)?;

        // Old applied entries are skipped, so that a long log does not delay the start.
        let mut start = next_index(purged.as_ref());
        let mut from = 0;
        // The limit for pinned entries needs the sizes of all of them.
        let needed =
            pins.of(group).map_or(applied_next, |(archived, _)| archived.min(applied_next));
        let recent = needed.saturating_sub(APPLIED_CHECKED_MAX);
        if recent > start && disk.get(Space::Log, &keys::log(group, recent))?.is_some() {
            start = recent;
            from = recent;
        }

        let mut last = purged;
        let mut sizes = Sizes::default();
        let mut corruption = None;
        disk.scan(Space::Log, &keys::log_range(group, from, u64::MAX), &mut |key, stored| {
            let checked = check_next(group, start, last, key, stored);
            match checked {
                Ok(id) => {
                    last = Some(id);
                    sizes.push(id, stored.len());
                }
                Err(found) => {
                    corruption = Some(found);
                    return ControlFlow::Break(());
                }
            }
            ControlFlow::Continue(())
        })?;
        if let Some(corruption) = corruption {
            return Err(disk.raise_damage("open a log", corruption));
        }

        let memory = Memory { vote, purged, last, tail: Tail::default(), sizes, history };
        Ok(Self {
            shared: Arc::new(Shared { group, disk, syncer, pins, memory: Mutex::new(memory) }),
        })
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.shared.memory.lock().expect("nothing panics while it holds the log's memory")
    }

    pub(crate) fn purged(&self) -> Option<LogId> {
        self.memory().purged
    }

    /// Returns the last log id, or that of the last purged entry if the log is empty.
    pub fn last(&self) -> Option<LogId> {
        self.memory().last
    }

    pub(crate) fn last_committed(&self) -> Option<LogId> {
        self.memory().history.last()
    }

    pub(crate) fn history(&self) -> Vec<Committed> {
        self.memory().history.entries()
    }

    /// Remembers that an entry is committed. That reaches the disk with the next append.
    pub(crate) fn record_committed(&self, entry: &Entry) {
        self.memory().history.record(entry);
    }

    /// Takes over what the sender of an installed snapshot remembers. That reaches the disk with the next append.
    pub(crate) fn inherit_history(&self, of_sender: &[Committed]) {
        self.memory().history.inherit(of_sender);
    }

    /// Adds to `batch` what was committed since the last append.
    pub(crate) fn save_history(&self, batch: &mut Batch) {
        self.memory().history.save(self.shared.group, batch);
    }

    /// Returns the range of indexes in the log.
    pub(crate) fn indexes(&self) -> Range<u64> {
        let memory = self.memory();
        next_index(memory.purged.as_ref())..next_index(memory.last.as_ref())
    }

    /// Returns the approximate size of the log, without the entries that its opening skipped.
    pub(crate) fn bytes(&self) -> u64 {
        self.memory().sizes.total()
    }

    /// Returns the last entry to delete when Raft purges up to `upto`, or `None` if all are pinned.
    fn purgeable(&self, upto: LogId) -> Option<LogId> {
        let pin = self.shared.pins.of(self.shared.group);
        let memory = self.memory();
        match pin {
            // Past the log's end, the next append would leave a gap after the pinned entries.
            Some((archived, bytes_max))
                if memory.last.is_some_and(|last| last.index >= upto.index) =>
            {
                memory.sizes.purgeable(upto, archived, bytes_max)
            }
            Some(_) | None => Some(upto),
        }
    }

    /// Adds to `batch` the changes that purge the log up to `upto`. Once the batch is durable,
    /// [`Self::purged_in_batch`] updates the memory.
    pub(crate) fn purge_in_batch(&self, upto: &LogId, batch: &mut Batch) {
        let group = self.shared.group;
        batch.put_with(Space::Meta, &keys::meta(group, Meta::Purged), |out| {
            checksum::wrap(VERSION, out, |out| raft_bytes::put_log_id(upto, out));
        });
        batch.delete_range(Space::Log, &keys::log_range(group, 0, upto.index + 1));
    }

    pub(crate) fn purged_in_batch(&self, upto: LogId) {
        let mut memory = self.memory();
        memory.tail.drop_until(upto.index + 1);
        memory.sizes.drop_until(upto.index + 1);
        memory.purged = Some(upto);
        memory.history.advance_to(Some(upto));

        // Log ids are ordered by term first. A snapshot can cover uncommitted entries of a later term than its own, so only
        // the index tells whether any entry is left.
        let last_left = memory.last.filter(|last| last.index > upto.index);
        memory.last = last_left.or(Some(upto));
    }

    /// Returns the entries from `from` up to, not including, `to`, as far as they exist: at most `bytes_max` bytes,
    /// plus one more entry.
    fn read(&self, from: u64, to: u64, bytes_max: usize) -> Result<Vec<Entry>, Fault> {
        let mut found = Vec::new();
        if from >= to {
            return Ok(found);
        }

        let cached_from = {
            let memory = self.memory();
            if memory.tail.read(from, to, bytes_max, &mut found) {
                return Ok(found);
            }
            memory.tail.first().unwrap_or(u64::MAX)
        };

        let group = self.shared.group;
        let mut bytes = 0;
        // The range may start before the log does, so gaps are checked only from the first entry found.
        let mut expected = None;
        let mut corruption = None;
        let range = keys::log_range(group, from, to.min(cached_from));
        self.shared.disk.scan(Space::Log, &range, &mut |key, stored| {
            let Some(expected_index) = expected.or_else(|| keys::log_index(group, key)) else {
                corruption = Some(Corruption::Key);
                return ControlFlow::Break(());
            };
            let entry = check(expected_index, stored).and_then(|body| {
                raft_bytes::decode_entry(&Bytes::copy_from_slice(body))
                    .map_err(|source| Corruption::Bytes { index: expected_index, source })
            });
            match entry {
                Ok(entry) => found.push(entry),
                Err(error) => {
                    corruption = Some(error);
                    return ControlFlow::Break(());
                }
            }

            expected = Some(expected_index + 1);
            bytes += stored.len();
            if bytes >= bytes_max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        if let Some(corruption) = corruption {
            return Err(self.shared.disk.raise_damage("read a log", corruption));
        }

        // The rest of the range is in the cache, if the scan has reached its first entry.
        let next = expected.unwrap_or(cached_from);
        if next == cached_from && bytes < bytes_max {
            // The cache may have dropped entries meanwhile; then the caller asks again.
            self.memory().tail.read(next, to, bytes_max - bytes, &mut found);
        }
        Ok(found)
    }

    /// Returns the entries from `from` up to, not including, `to`, up to a limit in bytes.
    pub(crate) fn entries(&self, from: u64, to: u64) -> Result<Vec<Entry>, Fault> {
        self.read(from, to, READ_BYTES_MAX)
    }

    /// Overwrites an entry, and syncs. See `repair.rs`.
    pub(crate) fn rewrite(&self, entry: &Entry) -> Result<(), Fault> {
        let mut batch = Batch::default();
        batch.put_with(Space::Log, &keys::log(self.shared.group, entry.log_id.index), |out| {
            checksum::wrap(VERSION, out, |out| raft_bytes::put_entry(entry, out));
        });
        self.shared.disk.write("rewrite an entry", &batch)?;
        self.shared.disk.sync()?;

        // The cache may have the old entry.
        self.memory().tail = Tail::default();
        Ok(())
    }

    /// Reads the first part of a range, and fails if its first entry is missing: apply must not skip an entry.
    fn read_contiguous(&self, from: u64, to: u64) -> Result<Vec<Entry>, Fault> {
        let piece = self.read(from, to, READ_BYTES_MAX)?;
        match piece.first() {
            Some(first) if first.log_id.index != from => {
                let corruption = Corruption::Gap { expected: from, index: first.log_id.index };
                Err(self.shared.disk.raise_damage("read a log", corruption))
            }
            Some(_) | None => Ok(piece),
        }
    }
}

fn check_next(
    group: ShardId,
    start: u64,
    last: Option<LogId>,
    key: &[u8],
    stored: &[u8],
) -> Result<LogId, Corruption> {
    let index = keys::log_index(group, key).ok_or(Corruption::Key)?;
    let expected = next_index(last.as_ref()).max(start);
    if index != expected {
        return Err(Corruption::Gap { expected, index });
    }

    let body = check(index, stored)?;
    let id =
        raft_bytes::entry_log_id(body).map_err(|source| Corruption::Bytes { index, source })?;
    if last.is_some_and(|last| id.leader_id < last.leader_id) {
        return Err(Corruption::Leader { index });
    }
    Ok(id)
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(&from) => from,
        Bound::Excluded(&before) => before.saturating_add(1),
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(&last) => last.saturating_add(1),
        Bound::Excluded(&to) => to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

impl RaftLogReader<TypeConfig> for GroupLog {
    /// Reads in pieces of bounded size. Raft collects them all before it applies the first (decision 0001).
    async fn entries_stream<R>(
        &mut self,
        range: R,
    ) -> impl Stream<Item = Result<Entry, io::Error>> + OptionalSend
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (next, to) = bounds(&range);
        let read = Vec::new().into_iter();
        futures_util::stream::iter(Pieces { log: self.clone(), next, to, read })
    }

    async fn try_get_log_entries<R>(&mut self, range: R) -> Result<Vec<Entry>, io::Error>
    where
        R: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        let (mut from, to) = bounds(&range);
        let mut found = Vec::new();
        loop {
            let mut piece = self.read(from, to, READ_BYTES_MAX)?;
            let Some(last) = piece.last() else { return Ok(found) };
            from = last.log_id.index + 1;
            found.append(&mut piece);
        }
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.memory().vote)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        Ok(self.read(start, end, READ_BYTES_MAX)?)
    }
}

/// Reads a range piece by piece.
struct Pieces {
    log: GroupLog,
    next: u64,
    to: u64,
    read: std::vec::IntoIter<Entry>,
}

impl Iterator for Pieces {
    type Item = Result<Entry, io::Error>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.read.as_slice().is_empty() && self.next < self.to {
            match self.log.read_contiguous(self.next, self.to) {
                Ok(piece) => self.read = piece.into_iter(),
                Err(fault) => {
                    self.to = self.next;
                    return Some(Err(fault.into()));
                }
            }
            self.next = self.read.as_slice().last().map_or(self.to, |last| last.log_id.index + 1);
        }
        self.read.next().map(Ok)
    }
}

impl RaftLogStorage<TypeConfig> for GroupLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let memory = self.memory();
        Ok(LogState { last_purged_log_id: memory.purged, last_log_id: memory.last })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let mut batch = Batch::default();
        batch.put_with(Space::Meta, &keys::meta(self.shared.group, Meta::Vote), |out| {
            checksum::wrap(VERSION, out, |out| raft_bytes::put_vote(vote, out));
        });
        self.shared.disk.write("write a vote", &batch)?;

        // A vote counts only once it is durable: a voter that forgot its vote would break P3.
        if !is_injected(Bug::VoteNotAwaited) {
            self.shared.syncer.barrier().await?;
        }
        self.memory().vote = Some(*vote);
        Ok(())
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let group = self.shared.group;
        let appended: Vec<Entry> = entries.into_iter().collect();
        let sizes = appended.iter().map(|entry| ROW_HEAD_BYTES + raft_bytes::payload_bytes(entry));
        let mut batch = Batch::with_capacity(ROW_HEAD_BYTES + sizes.sum::<usize>());
        self.save_history(&mut batch);

        // A log without entries or a purge mark may begin anywhere; any other must continue without a gap.
        let mut last = self.last();
        for entry in &appended {
            let index = entry.log_id.index;
            if last.is_some_and(|last| index != last.index + 1) {
                let expected = next_index(last.as_ref());
                let corruption = Corruption::Gap { expected, index };
                return Err(self.shared.disk.raise_damage("append to a log", corruption).into());
            }
            last = Some(entry.log_id);
            batch.put_with(Space::Log, &keys::log(group, index), |out| {
                checksum::wrap(VERSION, out, |out| raft_bytes::put_entry(entry, out));
            });
        }

        self.shared.disk.write_later(&batch)?;
        failpoint::pass(Point::LogWritten);

        {
            let mut memory = self.memory();
            memory.last = last;
            for entry in appended {
                memory
                    .sizes
                    .push(entry.log_id, STORED_ENTRY_BYTES + raft_bytes::payload_bytes(&entry));
                memory.tail.push(entry);
            }
        }

        // P3: Raft counts the entries as stored only when the log writer has synced them and calls back.
        if is_injected(Bug::AppendNotAwaited) {
            callback.io_completed(Ok(()));
        } else {
            self.shared.syncer.append_done(group, callback);
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let from = next_index(last.as_ref());
        let mut batch = Batch::default();
        self.keep_truncated(from, &mut batch)?;
        batch.delete_range(Space::Log, &keys::log_range(self.shared.group, from, u64::MAX));
        // Unsynced: whatever is appended next comes later in the same write-ahead log.
        self.shared.disk.write("truncate a log", &batch)?;

        let mut memory = self.memory();
        memory.tail.drop_from(from);
        memory.sizes.drop_from(from);
        memory.last = memory.last.min(last).max(memory.purged);
        Ok(())
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        let Some(upto) = self.purgeable(upto) else { return Ok(()) };
        if self.purged().is_some_and(|purged| purged >= upto) {
            return Ok(());
        }

        let mut batch = Batch::default();
        self.purge_in_batch(&upto, &mut batch);
        // Unsynced: the state that includes these entries comes before this in the write-ahead log.
        self.shared.disk.write("purge a log", &batch)?;
        self.purged_in_batch(upto);
        Ok(())
    }
}
