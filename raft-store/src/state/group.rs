//! One group's state: the live copy in memory, and the copy on disk, which is written behind.
//!
//! ```text
//!   apply --> Live (state, applied, feed tail)      a read lock for readers
//!               | dirty records, every so often
//!               v
//!   flush --> DiskState (what is on disk)           one flush at a time, in order
//! ```
//!
//! Owns: both sides and the order of writes. Must not: decide what a command does.
//!
//! Invariants:
//! - A flush writes records, index rows, feed rows and the matching applied record in one batch.
//! - The disk is behind memory, never ahead.
//! - `DiskState` is locked before `Live`, never after it.
//! - A halted group writes no state.
//!
//! A flush holds the state's lock only to capture its records, and encodes them while commands go on. It handles these
//! cases:
//! - A command changes a captured block of bookings: it changes a copy, and marks the record for the next flush.
//! - An event's records are no longer dirty, but not written yet: eviction needs the lock of `DiskState`, and waits.
//! - The group halts in between: the flush ends without a write.
//! - The node crashes in between: the disk has the previous flush, and the log has the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard};

use rowlock_core::codec::record_key::EventNo;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_core::{Captured, RecordKey, State, codec};
use rowlock_proto::NodeId;
use rowlock_proto::ids::EventId;
use rowlock_proto::shard::ShardId;
use rowlock_proto::version::{ClusterVersion, TooNew};
use rowlock_types::About;

use crate::engine::Batch;
use crate::engine::failpoint::{self, Point};
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Generation, Meta, Space};
use crate::feed::audit::{self, Chains, ChangeBytes};
use crate::feed::{self, Retention, Rows, Run, Tail};
use crate::log::log_writer::Syncer;
use crate::log::{GroupLog, Pins, Transfer};
use crate::raft::types::{LogId, StoredMembership};
use crate::raft::watch;
use crate::state::applied::{self, Applied};
use crate::state::backlog::Backlog;
use crate::state::cut::Cuts;
use crate::state::deferral::Deferral;
use crate::state::pressure::CacheLimits;
use crate::state::residency::{self, Cache, load_state};
use crate::state::write_behind::Waker;
use crate::state::{index, repair, row_cache, unapplied};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Corruption {
    #[error(transparent)]
    Applied(#[from] applied::Error),
    #[error(transparent)]
    TooNew(#[from] TooNew),
    #[error("record under an unknown key")]
    Key,
    #[error("record {key:?}")]
    Record { key: RecordKey, source: codec::Error },
    #[error("state is inconsistent")]
    State(#[source] codec::Error),
    #[error("the stored state has revision {found}, expected {expected}")]
    Revision { expected: u64, found: u64 },
    #[error("the first {purged} log entries are purged, but the state includes only {applied}")]
    Purged { purged: u64, applied: u64 },
}

/// This group stopped at an entry that it could not apply. Its log is intact: `rowctl log show` shows the entry.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("group is halted at entry {index}: {text}")]
pub struct Halted {
    /// The entry that could not be applied.
    pub index: u64,
    /// Message of the panic or error.
    pub text: Arc<str>,
}

/// Progress of a group's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    pub applied: Option<LogId>,
    pub revision: u64,
    /// The replicated clock, milliseconds since 1970.
    pub clock_ms: u64,
    pub halted: bool,
}

/// The current state, in memory.
#[derive(Debug)]
pub(crate) struct Live {
    pub(crate) state: State,
    pub(crate) applied: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) tail: Tail,
    pub(crate) feed: feed::Usage,
    pub(crate) generation: Generation,
    pub(crate) backlog: Backlog,
    pub(crate) cache: Cache,
    pub(crate) rows: row_cache::Counters,
    /// A copy of [`DiskState::installing`], for readers that must not wait for a flush.
    pub(crate) installing: bool,
    /// Number of commands since every invariant was last checked.
    pub(crate) unchecked: usize,
    pub(crate) halted: Option<Halted>,
    /// The cluster version of a state that was freed for a snapshot. Meanwhile `state` is empty, and `halted` keeps
    /// readers and flushes away from it.
    pub(crate) freed: Option<ClusterVersion>,
    /// Indexes of entries whose commands must never be applied: one for each skip that an operator has prepared.
    pub(crate) skips: BTreeSet<u64>,
}

impl Live {
    /// Returns the halt that needs a repair. A freed state needs none.
    pub(crate) fn lasting_halt(&self) -> Option<Halted> {
        self.halted.clone().filter(|_| self.freed.is_none())
    }

    /// Returns true if the group should be flushed before its interval is over.
    pub(crate) fn wants_flush(&self) -> bool {
        self.backlog.is_full(self.state.dirty_records())
    }
}

/// The state on disk.
#[derive(Debug)]
pub(crate) struct DiskState {
    pub(crate) applied: Applied,
    pub(crate) feed: Rows,
    pub(crate) chains: Chains,
    /// A snapshot is being installed: the state in memory must not be written any more.
    pub(crate) installing: bool,
    /// The start of the log may have been dropped, so a snapshot must be available.
    pub(crate) has_snapshot: bool,
    /// Reused from flush to flush: fresh memory of this size is a page fault every 4 KiB.
    batch: Batch,
}

/// Data that a flush takes from the live state.
struct FlushData {
    applied: Applied,
    runs: Vec<Arc<Run>>,
    /// The dirty records, in the order of their keys. `None`: there is nothing to store.
    records: Vec<(RecordKey, Option<Captured>)>,
    /// The index rows that changed. `None`: the row is deleted.
    index_rows: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// Position of each named consumer.
    positions: Vec<u64>,
}

/// The parts of one group that openraft does not own.
#[derive(Debug)]
pub(crate) struct Group {
    pub(crate) id: ShardId,
    pub(crate) disk: Disk,
    pub(crate) syncer: Syncer,
    pub(crate) log: GroupLog,
    pub(crate) config: rowlock_core::Config,
    pub(crate) retention: Retention,
    pub(crate) change_bytes: ChangeBytes,
    pub(crate) cache_limits: CacheLimits,
    /// Number of readers for which no row may be evicted.
    pub(crate) eviction_pauses: AtomicUsize,
    /// Invariants are checked after each entry.
    pub(crate) checked: bool,
    pub(crate) version_max: ClusterVersion,
    pub(crate) waker: Waker,
    pub(crate) cuts: Cuts,
    pub(crate) deferral: Arc<Deferral>,
    /// The state differs from that of a majority, and must not be copied.
    pub(crate) diverged: AtomicBool,
    /// Source of the transfers of snapshots to followers.
    pub(crate) transfers: Transfer,
    /// No entry from this one on was applied before the group was opened.
    pub(crate) unapplied_at_open: u64,
    live: RwLock<Live>,
    disk_state: Mutex<DiskState>,
    pub(crate) progress: watch::Sender<Progress>,
    /// One more than the log index up to which the state is on disk; 0: none.
    persisted_next: AtomicU64,
    /// The greatest generation that any row of this group had.
    generation_seen: AtomicU32,
}

/// Everything that is needed to open a [`Group`].
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) id: ShardId,
    pub(crate) node: NodeId,
    pub(crate) disk: Disk,
    pub(crate) syncer: Syncer,
    pub(crate) pins: Arc<Pins>,
    pub(crate) config: rowlock_core::Config,
    pub(crate) retention: Retention,
    pub(crate) change_bytes: ChangeBytes,
    pub(crate) cache_limits: CacheLimits,
    pub(crate) checked: bool,
    pub(crate) version_max: ClusterVersion,
    pub(crate) waker: Waker,
}

/// Deletes the rows of every generation but the current one: those of an unfinished install, or from before a finished
/// one.
fn delete_orphans(disk: &Disk, group: ShardId, current: Generation) -> Result<(), Fault> {
    let mut batch = Batch::default();
    for space in [Space::State, Space::Feed] {
        for range in
            [keys::generations_before(group, current), keys::generations_after(group, current)]
        {
            if !disk.is_empty(space, &range)? {
                batch.delete_range(space, &range);
            }
        }
    }
    for range in keys::other_indexes(group, current) {
        if !disk.is_empty(Space::Meta, &range)? {
            batch.delete_range(Space::Meta, &range);
        }
    }

    if batch.is_empty() { Ok(()) } else { disk.write("delete rows of obsolete snapshots", &batch) }
}

/// Refuses a state of a later cluster version, before any of its other records can be misread.
fn check_version(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    version_max: ClusterVersion,
) -> Result<(), Fault> {
    let key = RecordKey::Version;
    let row = [&keys::generation(group, generation)[..], &key.to_bytes()[..]].concat();
    let Some(record) = disk.get(Space::State, &row)? else { return Ok(()) };

    let raise = |corruption: Corruption| disk.raise_damage("open the shard's state", corruption);
    let version = codec::VersionRecord::decode(&record)
        .map_err(|source| raise(Corruption::Record { key, source }))?;
    version.check(version_max).map(drop).map_err(|too_new| raise(too_new.into()))
}

impl Group {
    pub(crate) fn open(parts: Parts) -> Result<Arc<Self>, Fault> {
        let Parts { id, disk, syncer, config, retention, cache_limits, .. } = parts;
        let Parts { change_bytes, checked, version_max, waker, .. } = parts;

        let applied = match disk.get(Space::Meta, &keys::meta(id, Meta::Applied))? {
            Some(stored) => Applied::decode(&stored).map_err(|error| {
                disk.raise_damage("open the shard's state", Corruption::from(error))
            })?,
            None => Applied::default(),
        };
        let applied_next = applied.log_id.map_or(0, |applied| applied.index + 1);

        // Raft replays the log from the applied index, so no later entry may have been purged.
        let log = GroupLog::open(id, disk.clone(), syncer.clone(), parts.pins, applied.log_id)?;
        let purged_next = log.purged().map_or(0, |purged| purged.index + 1);
        if purged_next > applied_next {
            let corruption = Corruption::Purged { purged: purged_next, applied: applied_next };
            return Err(disk.raise_damage("open the shard's state", corruption));
        }

        check_version(&disk, id, applied.generation, version_max)?;
        delete_orphans(&disk, id, applied.generation)?;
        index::ensure(&disk, id, &applied)?;

        let Applied { generation, revision, .. } = applied;
        let state = load_state(&disk, config, id, generation, revision, &cache_limits)?;
        let feed = Rows::open(&disk, retention, id, applied.generation, applied.feed_floor)?;

        let progress = Progress {
            applied: applied.log_id,
            revision: applied.revision,
            clock_ms: state.clock_ms(),
            halted: false,
        };
        let skips = repair::prepared(&disk, id)?;
        let unapplied_from = unapplied::take(&disk, id)?.filter(|&from| from >= applied_next);
        Ok(Arc::new(Self {
            id,
            disk,
            syncer,
            config,
            retention,
            change_bytes,
            eviction_pauses: AtomicUsize::new(0),
            checked,
            version_max,
            waker,
            cuts: Cuts::default(),
            deferral: Arc::default(),
            diverged: AtomicBool::new(false),
            transfers: Transfer::default(),
            unapplied_at_open: unapplied_from.unwrap_or_else(|| log.indexes().end),
            live: RwLock::new(Live {
                tail: Tail::at(applied.revision),
                feed: feed.usage(),
                generation: applied.generation,
                state,
                applied: applied.log_id,
                membership: applied.membership.clone(),
                backlog: Backlog::new(parts.node),
                cache: Cache::new(&cache_limits.pressure),
                rows: row_cache::Counters::default(),
                installing: false,
                unchecked: 0,
                halted: None,
                freed: None,
                skips,
            }),
            progress: watch::Sender::new(progress),
            persisted_next: AtomicU64::new(applied_next),
            generation_seen: AtomicU32::new(applied.generation.0),
            disk_state: Mutex::new(DiskState {
                applied,
                feed,
                chains: Chains::default(),
                installing: false,
                has_snapshot: log.purged().is_some(),
                batch: Batch::default(),
            }),
            log,
            cache_limits,
        }))
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Live> {
        self.live.read().expect("a panic in apply is caught before it can poison the state")
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, Live> {
        self.live.write().expect("a panic in apply is caught before it can poison the state")
    }

    pub(crate) fn disk_state(&self) -> MutexGuard<'_, DiskState> {
        self.disk_state.lock().expect("nothing panics while it holds the disk state")
    }

    /// Marks the start or the end of a snapshot's installation.
    pub(crate) fn set_installing(&self, installing: bool) {
        let mut disk_state = self.disk_state();
        disk_state.installing = installing;
        self.write().installing = installing;
    }

    /// Frees the state in memory if the snapshot that replaces it may not fit beside it. Events with holds can't be
    /// evicted, so a full node would otherwise run out of memory at this step after every restart. The disk keeps the old
    /// state, and the log keeps what was not flushed.
    pub(crate) fn make_room_for_snapshot(&self) {
        let old_state = {
            let mut disk_state = self.disk_state();
            let mut live = self.write();
            let has_room = self.cache_limits.pressure.has_room_for(live.state.resident_bytes());
            if has_room || live.halted.is_some() {
                return;
            }

            let index = live.applied.map_or(0, |applied| applied.index + 1);
            live.halted = Some(Halted { index, text: "a snapshot is being installed".into() });
            live.freed = Some(live.state.version());
            disk_state.installing = true;
            live.installing = true;
            std::mem::replace(&mut live.state, State::new(self.config))
        };

        // Freeing the events takes time, so it happens outside both locks.
        drop(old_state);
        self.write().report_cache_size();
    }

    pub(crate) fn persisted(&self) -> Option<u64> {
        self.persisted_next.load(Ordering::Acquire).checked_sub(1)
    }

    pub(crate) fn set_persisted(&self, applied: Option<LogId>) {
        let next = applied.map_or(0, |applied| applied.index + 1);
        self.persisted_next.store(next, Ordering::Release);
    }

    /// Returns a generation that no row of this group has.
    pub(crate) fn fresh_generation(&self) -> Generation {
        Generation(self.generation_seen.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Writes the changes since the last flush, without a sync, and evicts what is beyond the memory limits. Does
    /// nothing if the group is halted.
    pub(crate) fn flush(&self) -> Result<(), Fault> {
        self.write_dirty(&mut || ())?;
        self.evict_rows()?;
        self.evict()
    }

    /// Writes the changes since the last flush, if there are any. Calls `pause` often, holding at most the lock of
    /// `DiskState`. Apply needs that lock only at a cut and for a snapshot, and the log never needs it.
    pub(crate) fn write_dirty(&self, pause: &mut dyn FnMut()) -> Result<(), Fault> {
        let mut disk_state = self.disk_state();
        if disk_state.installing {
            return Ok(());
        }

        let DiskState { applied: on_disk, feed, chains, batch, .. } = &mut *disk_state;
        let Some(taken) = self.take_dirty(on_disk) else { return Ok(()) };
        let FlushData { mut applied, runs, records, index_rows, positions } = taken;
        failpoint::pass(Point::FlushCaptured);

        batch.clear();
        let prefix = keys::generation(self.id, applied.generation);
        let mut row = prefix.to_vec();
        for (key, record) in records {
            pause();
            row.truncate(prefix.len());
            row.extend_from_slice(&key.to_bytes());
            match record.and_then(Captured::encode) {
                Some(bytes) => batch.put(Space::State, &row, &bytes),
                None => batch.delete(Space::State, &row),
            }
        }

        let index_prefix = keys::index(self.id, applied.generation);
        for (key, value) in index_rows {
            index::put(index_prefix, &key, value.as_deref(), batch);
        }

        let Some(numbers) = self.event_numbers(runs.iter().flat_map(|run| run.iter())) else {
            return Ok(());
        };
        failpoint::pass(Point::FlushEncoded);

        let changes = (runs.iter().inspect(|_| pause()), &numbers);
        let into = (self.change_bytes, &mut *batch);
        chains.add(&self.disk, self.id, applied.generation, changes, into)?;

        let pins_broken = feed.usage().pins_broken;
        feed.put(self.id, applied.generation, runs.iter().inspect(|_| pause()), &positions, batch);
        let usage = feed.usage();
        applied.feed_floor = usage.floor;
        if usage.pins_broken > pins_broken {
            let shard = self.id.0;
            let oldest = usage.floor;
            tracing::error!(
                shard,
                oldest,
                "a consumer is too far behind: deleting changes that it has not read"
            );
        }

        // The applied record is in the same batch as the records, so a restart replays exactly the entries that they
        // lack. No sync is needed, since the log still has those entries.
        applied.put(self.id, batch);
        self.log.save_history(batch);
        index::put_stamp(self.id, &applied, batch);
        pause();
        self.disk.write("flush the shard's state", batch)?;
        failpoint::pass(Point::FlushWritten);

        self.set_persisted(applied.log_id);
        let old_runs = {
            let mut live = self.write();
            live.feed = usage;
            live.tail.flushed(applied.revision)
        };
        disk_state.applied = applied;

        // Freeing old changes takes time, so it happens outside both locks.
        drop((runs, disk_state));
        for run in old_runs {
            pause();
            drop(run);
        }
        Ok(())
    }

    /// Evicts events beyond the memory limit.
    pub(crate) fn evict(&self) -> Result<(), Fault> {
        let evicted = {
            let disk_state = self.disk_state();
            // After a failed flush, records that are not dirty may be missing on disk.
            self.disk.check()?;
            let mut live = self.write();
            if disk_state.installing || live.halted.is_some() {
                return Ok(());
            }
            live.evict(&self.cache_limits)
        };
        // Freeing the events takes time, so it happens outside both locks.
        drop(evicted);
        Ok(())
    }

    /// Counts a round of the write-behind thread, and returns true if the group should be flushed in it.
    pub(crate) fn is_flush_due(&self, ends_interval: bool) -> bool {
        let mut live = self.write();
        live.report_cache_size();

        let records = live.state.dirty_records();
        live.backlog.is_due(records, ends_interval)
    }

    /// Captures the dirty records and the applied record, at one moment.
    fn take_dirty(&self, on_disk: &Applied) -> Option<FlushData> {
        let mut live = self.write();
        live.backlog.clear();
        if live.halted.is_some() || live.applied == on_disk.log_id {
            return None;
        }

        let keys = live.state.take_dirty();
        let records = keys.into_iter().map(|key| (key, live.state.capture_record(key))).collect();
        let index_rows = live.state.take_index_rows();

        let applied = Applied {
            generation: on_disk.generation,
            log_id: if is_injected(Bug::AppliedBehind) { on_disk.log_id } else { live.applied },
            membership: live.membership.clone(),
            revision: live.state.revision(),
            feed_floor: on_disk.feed_floor,
        };
        let runs = live.tail.unflushed();
        let positions = live.state.consumer_positions();
        Some(FlushData { applied, runs, records, index_rows, positions })
    }

    /// Returns event numbers for the changes that name no booking; `None` if the group is halted. An event keeps its
    /// number for good, so the state may be newer than the changes.
    fn event_numbers<'a>(
        &self,
        changes: impl Iterator<Item = &'a rowlock_types::Change>,
    ) -> Option<BTreeMap<EventId, EventNo>> {
        let mut events = BTreeSet::new();
        for change in changes {
            if let About::Event(event) = change.kind.about() {
                events.insert(event);
            }
        }

        let live = self.read();
        let numbered = |event| Some((event, live.state.event_number(event)?));
        live.halted.is_none().then(|| events.into_iter().filter_map(numbered).collect())
    }

    /// Returns the current head of an event's audit chain. Flushes first.
    pub(crate) fn audit_head(&self, no: EventNo) -> Result<audit::Head, residency::Error> {
        self.flush()?;
        let disk_state = self.disk_state();
        if disk_state.installing {
            return Err(residency::Error::Installing);
        }
        let Applied { generation, revision, .. } = disk_state.applied;
        let codec::ChainRecord { head, changes, .. } =
            audit::read_head(&self.disk, self.id, generation, no)?;
        Ok(audit::Head { head, changes, revision })
    }

    pub(crate) fn restores(&self, no: EventNo) -> Result<audit::Restores, residency::Error> {
        let disk_state = self.disk_state();
        if disk_state.installing {
            return Err(residency::Error::Installing);
        }
        let Applied { generation, revision, .. } = disk_state.applied;
        Ok(audit::read_restores(&self.disk, self.id, generation, no, revision)?)
    }

    /// Returns the runs with the next `max` changes after `revision`, from memory or from disk.
    fn runs_after(&self, revision: u64, max: usize) -> Result<Vec<Arc<Run>>, feed::Error> {
        let generation = {
            let live = self.read();
            if let Some(runs) = feed::from_tail(&live.tail, live.feed.floor, revision, max)? {
                return Ok(runs);
            }
            live.generation
        };
        let changes = feed::from_disk(&self.disk, self.id, generation, revision, max)?;
        Ok(vec![Arc::new(Run::new(changes, false))])
    }

    /// Up to `max` changes after `revision`.
    pub(crate) fn feed_after(
        &self,
        revision: u64,
        max: usize,
    ) -> Result<Vec<rowlock_types::Change>, feed::Error> {
        let max = max.min(feed::READ_CHANGES_MAX);
        let runs = self.runs_after(revision, max)?;
        Ok(runs.iter().flat_map(|run| run.after(revision)).take(max).cloned().collect())
    }

    /// Returns up to `max` changes after `revision`, encoded for watchers.
    pub(crate) fn encoded_after(
        &self,
        revision: u64,
        max: usize,
    ) -> Result<Vec<feed::Slice>, feed::Error> {
        let max = max.min(feed::READ_CHANGES_MAX);
        self.read().tail.mark_watched();
        let runs = self.runs_after(revision, max)?;
        Ok(feed::slices(runs.iter().map(Arc::as_ref), revision, max, self.change_bytes))
    }
}
