//! The change feed of one group: the newest changes are in memory, older ones on disk, and the oldest are compacted.
//!
//! ```text
//!    compacted     |        rows on disk        |
//! -----------------+-----------------------------+----------------> revision
//!                floor              |    tail in memory   |
//!                                  base        flushed   now
//! ```
//!
//! Invariants:
//! - Revisions are dense, so a missing change is seen at once. Only a restore skips revisions, and a row without
//!   changes stands for them. No read goes beyond that row: the reader gets [`Error::RestoreGap`].
//! - Every change that is not on disk yet is in the tail: `base <= flushed`.
//! - The feed is this replica's own. An installed snapshot brings only the changes that named consumers need, and the
//!   floor moves to the first of them, or else to its revision.
//! - A named consumer pins the changes that it has not acknowledged beyond retention, up to a separate limit. Past that
//!   limit its pin is broken, and it gets `Compacted`: an abandoned consumer must not fill the disk.

use std::collections::VecDeque;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rowlock_core::codec;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::backup::changes_between;
use rowlock_proto::shard::ShardId;
use rowlock_types::Change;

pub use self::run::{ChangeBytes, SLICE_CHANGES_MAX, Slice};
pub(crate) use self::run::{Encoded, Run, slices};
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Generation, KeyRange, Space};
use crate::engine::{Batch, View, checksum};

pub mod audit;
mod run;

/// Rows of version 1 do not record the command that caused each change.
const VERSION_1: u8 = 1;
const VERSION: u8 = 2;
/// Marks the row of the revisions that a restore skipped.
const VERSION_GAP: u8 = 3;
/// Limits of the number of flushed changes that stay in memory. Between them, [`TAIL_AGE_MAX_MS`] decides.
const TAIL_CHANGES_MIN: u64 = 1_024;
const TAIL_CHANGES_MAX: u64 = 16_384;
/// A watcher that keeps up is less than this behind the newest change. Keeping older changes would only make new ones
/// take fresh memory.
const TAIL_AGE_MAX_MS: u64 = 1_000;
/// Maximum number of changes in one row on disk.
const ROW_CHANGES_MAX: usize = 1_024;
/// Maximum number of changes that one read returns.
pub const READ_CHANGES_MAX: usize = 4_096;

/// Retention limits of the feed on disk. The first one that is reached applies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Retention {
    pub changes_max: u64,
    pub bytes_max: u64,
    /// Limit of the additional bytes that lagging named consumers may pin.
    pub pinned_bytes_max: u64,
}

impl Default for Retention {
    fn default() -> Self {
        Self { changes_max: 500_000, bytes_max: 64 << 20, pinned_bytes_max: 1 << 30 }
    }
}

/// The requested changes are compacted. The caller must read the state at revision `oldest` or later, and resume there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the change feed is compacted: only changes after revision {oldest} are available")]
pub struct Compacted {
    /// Earliest revision after which changes can be read.
    pub oldest: u64,
}

/// Disk usage of the feed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Usage {
    /// The feed on disk has every change after this revision.
    pub floor: u64,
    pub bytes: u64,
    /// Bytes beyond retention that consumers have pinned.
    pub pinned_bytes: u64,
    /// Number of pins that were broken since this replica was opened. Each needs an operator's attention.
    pub pins_broken: u64,
}

/// Why no changes were returned.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Compacted(#[from] Compacted),
    /// The reader has all changes from before a restore, and the feed goes on after the revision `began`.
    #[error("the shard was restored: its feed continues after revision {began}")]
    RestoreGap { began: u64 },
    #[error(transparent)]
    Fault(#[from] Fault),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Corruption {
    #[error("corrupt change feed row")]
    Checksum(#[from] checksum::Error),
    #[error("corrupt change feed row")]
    Codec(#[from] codec::Error),
    #[error("feed row has a key of the wrong length")]
    Key,
    #[error("the feed row of a restore has the wrong length")]
    Gap,
}

/// The content of a row on disk.
enum Row {
    Changes(Vec<Change>),
    /// A restore has skipped the revisions after `ended`, up to the one in the row's key.
    Gap {
        ended: u64,
    },
}

/// The newest changes.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    runs: VecDeque<Arc<Run>>,
    /// Revision before the first change in the tail.
    base: u64,
    revision: u64,
    flushed: u64,
    /// One more than the revision at which a watcher last read the tail; 0: none has.
    watched_next: AtomicU64,
}

impl Tail {
    /// Returns an empty tail at `revision`.
    pub(crate) fn at(revision: u64) -> Self {
        Self { base: revision, revision, flushed: revision, ..Self::default() }
    }

    /// Appends the changes of one entry.
    pub(crate) fn push(&mut self, changes: Vec<Change>) {
        let Some(last) = changes.last() else { return };
        assert_eq!(
            last.revision,
            self.revision + changes.len() as u64,
            "revisions must be consecutive"
        );
        let watched = self.watched_next.get_mut().checked_sub(1);
        let is_watched = watched.is_some_and(|read| self.revision - read <= TAIL_CHANGES_MAX);
        self.revision = last.revision;
        self.runs.push_back(Arc::new(Run::new(changes, is_watched)));
    }

    /// Returns the changes that are not on disk yet, grouped by entry.
    pub(crate) fn unflushed(&self) -> Vec<Arc<Run>> {
        let newest = self.runs.iter().rev();
        let mut unflushed: Vec<_> = newest
            .take_while(|run| run.last().is_some_and(|last| last.revision > self.flushed))
            .cloned()
            .collect();
        unflushed.reverse();
        unflushed
    }

    /// Records that the changes up to `revision` are on disk, and removes the oldest of them. Drop the result after
    /// releasing the lock, since that takes time.
    pub(crate) fn flushed(&mut self, revision: u64) -> Vec<Arc<Run>> {
        self.flushed = revision;
        let newest_ms = self.runs.back().and_then(|run| run.last()).map_or(0, |last| last.time_ms);
        // The time of changes never goes back, so the old runs are at the front.
        let is_old = |run: &Arc<Run>| {
            run.last().is_some_and(|last| {
                let is_recent = newest_ms.saturating_sub(last.time_ms) <= TAIL_AGE_MAX_MS;
                let kept = if is_recent { TAIL_CHANGES_MAX } else { TAIL_CHANGES_MIN };
                last.revision <= revision.saturating_sub(kept)
            })
        };
        let count = self.runs.partition_point(is_old);
        let old: Vec<_> = self.runs.drain(..count).collect();
        self.base = old.last().and_then(|run| run.last()).map_or(self.base, |last| last.revision);
        old
    }

    /// Records that a watcher reads the tail, so that a flush keeps the bytes of the next changes for it.
    pub(crate) fn mark_watched(&self) {
        self.watched_next.store(self.revision + 1, Ordering::Relaxed);
    }

    /// Returns the runs with the next `max` changes after `revision`; `None` if the tail begins later.
    fn after(&self, revision: u64, max: usize) -> Option<Vec<Arc<Run>>> {
        if revision < self.base {
            return None;
        }
        // Runs are sorted, so a binary search finds the first one that is needed.
        let start = self
            .runs
            .partition_point(|run| run.last().is_some_and(|last| last.revision <= revision));
        let mut missing = max;
        let needed = self.runs.range(start..).take_while(|run| {
            let is_needed = missing > 0;
            missing = missing.saturating_sub(run.after(revision).len());
            is_needed
        });
        Some(needed.cloned().collect())
    }
}

/// Rows of the feed on disk, and their size.
#[derive(Debug)]
pub(crate) struct Rows {
    retention: Retention,
    /// Last revision and bytes of each row.
    rows: VecDeque<(u64, u64)>,
    bytes: u64,
    floor: u64,
    /// Number and size of the oldest rows, which are beyond retention.
    pinned_rows: usize,
    pinned_bytes: u64,
    pins_broken: u64,
}

impl Rows {
    /// Returns an empty feed at `revision`.
    pub(crate) fn at(retention: Retention, revision: u64) -> Self {
        let (rows, floor) = (VecDeque::new(), revision);
        Self { retention, rows, bytes: 0, floor, pinned_rows: 0, pinned_bytes: 0, pins_broken: 0 }
    }

    /// Reads the last revision and the size of each existing row.
    pub(crate) fn open(
        disk: &Disk,
        retention: Retention,
        group: ShardId,
        generation: Generation,
        floor: u64,
    ) -> Result<Self, Fault> {
        let mut found = Self::at(retention, floor);
        let mut corrupt = false;
        let range = KeyRange::prefix(&keys::generation(group, generation));
        disk.scan(Space::Feed, &range, &mut |key, value| match keys::feed_revision(key) {
            Some(last) => {
                found.push(last, value.len() as u64);
                ControlFlow::Continue(())
            }
            None => {
                corrupt = true;
                ControlFlow::Break(())
            }
        })?;
        if corrupt { Err(disk.raise_damage("open a feed", Corruption::Key)) } else { Ok(found) }
    }

    /// Counts a row after all others, by its last revision and its size.
    pub(crate) fn push(&mut self, last: u64, bytes: u64) {
        self.rows.push_back((last, bytes));
        self.bytes += bytes;
    }

    /// Returns the last revision of the last row, or the floor.
    pub(crate) fn newest(&self) -> u64 {
        self.rows.back().map_or(self.floor, |&(last, _)| last)
    }

    /// Adds the row for a restore, after which the feed goes on at the revision `began`.
    pub(crate) fn put_gap(
        &mut self,
        group: ShardId,
        generation: Generation,
        began: u64,
        batch: &mut Batch,
    ) {
        let ended = self.newest().to_be_bytes();
        let mut row = Vec::new();
        checksum::wrap(VERSION_GAP, &mut row, |out| out.extend_from_slice(&ended));

        batch.put(Space::Feed, &keys::feed(group, generation, began), &row);
        self.push(began, row.len() as u64);
    }

    /// Makes a feed that is still being received begin after `floor`. Its rows stay as far as they continue from there.
    pub(crate) fn move_floor(
        &mut self,
        group: ShardId,
        generation: Generation,
        floor: u64,
        batch: &mut Batch,
    ) {
        let deleted_until = if floor < self.floor { u64::MAX } else { floor };
        while let Some((last, bytes)) = self.rows.pop_front_if(|row| row.0 <= deleted_until) {
            batch.delete(Space::Feed, &keys::feed(group, generation, last));
            self.bytes -= bytes;
        }
        self.floor = floor;
    }

    /// Adds the rows of `runs` to the batch, and deletes those that retention no longer covers and no consumer needs,
    /// given the consumers' `positions`. Past a limit, rows are deleted even if a consumer needs them, which leaves it
    /// behind.
    pub(crate) fn put<'a>(
        &mut self,
        group: ShardId,
        generation: Generation,
        runs: impl Iterator<Item = &'a Arc<Run>>,
        positions: &[u64],
        batch: &mut Batch,
    ) {
        let mut changes = runs.flat_map(|run| run.iter());
        let mut row: Vec<&Change> = Vec::new();
        loop {
            row.clear();
            row.extend(changes.by_ref().take(ROW_CHANGES_MAX));
            let Some(last) = row.last() else { break };
            let before = batch.size();
            let key = keys::feed(group, generation, last.revision);
            batch.put_with(Space::Feed, &key, |out| {
                checksum::wrap(VERSION, out, |out| {
                    codec::encode_row(row.iter().copied(), out);
                });
            });
            self.push(last.revision, (batch.size() - before) as u64);
        }
        self.apply_retention();
        // A consumer below the floor must read the state again anyway, so it pins nothing.
        let floor = self.floor;
        let pin = positions.iter().copied().filter(|&position| position >= floor).min();
        while let Some(&(last, bytes)) = self.rows.front().filter(|_| self.pinned_rows > 0) {
            let is_needed = pin.is_some_and(|pin| last > pin);
            if is_needed && self.pinned_bytes <= self.retention.pinned_bytes_max {
                break;
            }
            batch.delete(Space::Feed, &keys::feed(group, generation, last));
            self.rows.pop_front();
            self.bytes -= bytes;
            self.pinned_rows -= 1;
            self.pinned_bytes -= bytes;
            self.floor = last;
        }
        let left_behind = |&&position: &&u64| position >= floor && position < self.floor;
        self.pins_broken += positions.iter().filter(left_behind).count() as u64;
    }

    /// Counts the rows that retention no longer covers. The newest row is never among them.
    fn apply_retention(&mut self) {
        let newest = self.newest();
        let before = self.pinned_rows.checked_sub(1).and_then(|row| self.rows.get(row));
        let mut covered_after = before.map_or(self.floor, |(last, _)| *last);
        while let Some(&(last, bytes)) = self.rows.get(self.pinned_rows) {
            let over = self.bytes - self.pinned_bytes > self.retention.bytes_max
                || changes_between(covered_after, newest) > self.retention.changes_max;
            if !over || last == newest {
                break;
            }
            self.pinned_rows += 1;
            self.pinned_bytes += bytes;
            covered_after = last;
        }
    }

    pub(crate) const fn usage(&self) -> Usage {
        let (floor, bytes, pinned_bytes) = (self.floor, self.bytes, self.pinned_bytes);
        Usage { floor, bytes, pinned_bytes, pins_broken: self.pins_broken }
    }
}

/// Returns the runs of the tail with the next `max` changes after `revision`, if they are there.
pub(crate) fn from_tail(
    tail: &Tail,
    floor: u64,
    revision: u64,
    max: usize,
) -> Result<Option<Vec<Arc<Run>>>, Compacted> {
    let revision = if is_injected(Bug::FeedGapped) { revision.max(tail.base) } else { revision };
    if let Some(runs) = tail.after(revision, max) {
        return Ok(Some(runs));
    }
    if revision < floor { Err(Compacted { oldest: floor }) } else { Ok(None) }
}

fn decode_stored_row(stored: &[u8]) -> Result<Row, Corruption> {
    match checksum::verify(VERSION, stored) {
        Ok(body) => Ok(Row::Changes(codec::decode_row(body)?)),
        Err(checksum::Error::Version(VERSION_1)) => {
            Ok(Row::Changes(codec::decode_changes(checksum::verify(VERSION_1, stored)?)?))
        }
        Err(checksum::Error::Version(VERSION_GAP)) => {
            let ended = checksum::verify(VERSION_GAP, stored)?.try_into();
            Ok(Row::Gap { ended: u64::from_be_bytes(ended.map_err(|_| Corruption::Gap)?) })
        }
        Err(error) => Err(error.into()),
    }
}

/// Returns the first of `revisions` whose next change is from `time_ms` or later, or else the last of them.
pub(crate) fn revision_before(
    disk: &Disk,
    view: &mut dyn View,
    (group, generation): (ShardId, Generation),
    revisions: RangeInclusive<u64>,
    time_ms: u64,
) -> Result<u64, Fault> {
    // The time of changes never goes back. Revisions that a restore has skipped count as old.
    let (mut low, mut high) = revisions.into_inner();
    while low < high {
        let middle = low.midpoint(high);
        let page = view.rows(Space::Feed, &keys::feed_after(group, generation, middle), 1);
        let page = page.map_err(|error| disk.raise("read a feed", error))?;
        let row = page.rows.first().map(|(_, stored)| decode_stored_row(stored)).transpose();
        let row = row.map_err(|error| disk.raise_damage("read a feed", error))?;

        let is_recent = match row {
            Some(Row::Changes(changes)) => {
                changes.iter().any(|next| next.revision == middle + 1 && next.time_ms >= time_ms)
            }
            Some(Row::Gap { .. }) | None => false,
        };
        (low, high) = if is_recent { (low, middle) } else { (middle + 1, high) };
    }
    Ok(low)
}

/// Reads up to `max` changes after `revision` from disk. A short result does not mean that there are no more.
pub(crate) fn from_disk(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    revision: u64,
    max: usize,
) -> Result<Vec<Change>, Error> {
    let range = keys::feed_after(group, generation, revision);
    let mut found: Vec<Change> = Vec::new();
    let (mut gap, mut corruption) = (None, None);
    disk.scan(Space::Feed, &range, &mut |key, stored| {
        match decode_stored_row(stored) {
            Ok(Row::Changes(row)) => {
                found.extend(row.into_iter().filter(|change| change.revision > revision));
            }
            Ok(Row::Gap { ended }) => {
                gap = keys::feed_revision(key).map(|began| (ended, began));
                return ControlFlow::Break(());
            }
            Err(error) => {
                corruption = Some(error);
                return ControlFlow::Break(());
            }
        }
        if found.len() >= max { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    if let Some(corruption) = corruption {
        return Err(disk.raise_damage("read a feed", corruption).into());
    }
    found.truncate(max);

    // Rows may have been deleted between reading the floor and the scan.
    match (found.first(), gap) {
        (Some(first), _) if first.revision != revision + 1 => {
            Err(Compacted { oldest: first.revision - 1 }.into())
        }
        (None, Some((ended, _))) if revision < ended => Err(Compacted { oldest: ended }.into()),
        (None, Some((_, began))) => Err(Error::RestoreGap { began }),
        (Some(_), _) | (None, None) => Ok(found),
    }
}

#[cfg(test)]
mod tests;
