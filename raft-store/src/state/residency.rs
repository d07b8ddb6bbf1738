//! Eviction and loading of events: the disk side of the core's `state/eviction.rs`.
//!
//! ```text
//! each interval, and a requested flush ──> evict idle events until the cache is within its limit,
//!                                          and further while the node is short of memory
//! apply, audit: the event is cold ──> load it under the lock
//! read: the event is cold ──> read it outside the lock, then insert it
//! periodically: its sale begins soon ──> read it ahead
//! ```
//!
//! Invariants:
//! - Events are evicted only while both the state and the write-behind side are locked, so never in the middle of a
//!   flush: records that are not dirty then are on disk. A crash at any time finds the same rows as if no event had
//!   ever been cold.
//! - While a snapshot is being installed, no reader loads an event: the rows may be deleted before the state that they
//!   belong to. Apply needs no check for this, since it does not run then.
//! - The digest of a replica is that of its rows, so it does not depend on what is in memory.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use rowlock_core::codec::record_key::{BODY_TAGS, EventNo, Tag, event_prefixes};
use rowlock_core::codec::{self, EventRecord, RetentionRecord, ShardRecord};
use rowlock_core::events::event::Event;
use rowlock_core::events::eviction::Left;
use rowlock_core::payments::shares::Shares;
use rowlock_core::rows::{CACHED_TAGS, Wanted, audit_rows};
use rowlock_core::{ColdEventReader, RecordKey, State};
use rowlock_proto::shard::ShardId;
use rowlock_types::Subject;
use sha2::{Digest as _, Sha256};

use crate::engine::failpoint::{self, Point};
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, Generation, KeyRange, Meta, Space};
use crate::engine::{self, Pace, View};
use crate::state::applied::{self, Applied};
use crate::state::group::{Corruption, Group, Halted, Live};
use crate::state::pressure::{CacheLimits, Pressure, Share};
use crate::state::stored_rows::{self, StoredRows};

/// Bytes of rows that a digest reads at a time.
const DIGEST_BYTES: usize = 1 << 20;
/// Maximum number of events that one read-ahead loads.
const READ_AHEAD_MAX: usize = 64;
/// While a state is loaded, events are evicted each time that at least this much has been added.
const LOAD_STEP_BYTES_MIN: u64 = 1 << 20;

/// The reason why a state can't be read now.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Halted(#[from] Halted),
    /// This node must stop.
    #[error(transparent)]
    Fault(#[from] Fault),
    #[error("a snapshot is being installed")]
    Installing,
    #[error("the read was stopped")]
    Stopped,
    #[error("read a database snapshot")]
    Engine(#[from] engine::Error),
    #[error(transparent)]
    Row(#[from] stored_rows::Error),
    #[error("cannot read the last applied log position")]
    Applied(#[source] Box<dyn std::error::Error + Send + Sync>),
    #[error("invalid shard record")]
    Shard(#[source] codec::Error),
}

impl From<applied::Error> for Error {
    fn from(error: applied::Error) -> Self {
        Self::Applied(Box::new(error))
    }
}

/// Size of a group's event cache, and its hits and misses.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Residency {
    /// Estimated size of the seats and bookings in memory.
    pub bytes: u64,
    pub cold_events: u64,
    /// Commands and readers that found their event in memory, and those that did not.
    pub hits: u64,
    pub loads: u64,
    pub evictions: u64,
}

/// Digest by which replicas are compared.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StateDigest {
    pub digest: [u8; 32],
    /// Hash of the audit chains, which are stored beside the state.
    pub chains: [u8; 32],
    pub applied_index: Option<u64>,
    pub revision: u64,
    /// The replicated clock, milliseconds since 1970.
    pub clock_ms: u64,
}

impl StateDigest {
    /// One hash of the state and its audit chains.
    pub fn of_all(&self) -> [u8; 32] {
        Sha256::new().chain_update(self.digest).chain_update(self.chains).finalize().into()
    }
}

/// Reported size and counters of a group's event cache.
#[derive(Debug)]
pub(crate) struct Cache {
    share: Share,
    pub(crate) hits: u64,
    pub(crate) loads: u64,
    pub(crate) evictions: u64,
}

impl Cache {
    pub(crate) fn new(pressure: &Arc<Pressure>) -> Self {
        Self { share: Share::new(pressure), hits: 0, loads: 0, evictions: 0 }
    }
}

/// Reads all rows of one event, in key order.
fn read_event_rows(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    no: EventNo,
) -> Result<Vec<(RecordKey, Vec<u8>)>, Fault> {
    let prefix = keys::generation(group, generation);
    let mut rows = Vec::new();
    let mut corrupt = false;

    for event_prefix in event_prefixes(no) {
        let range = KeyRange::prefix(&[&prefix[..], &event_prefix[..]].concat());
        disk.scan(Space::State, &range, &mut |key, bytes| {
            let key = key.strip_prefix(&prefix[..]).and_then(RecordKey::from_bytes);
            match key {
                Some(key) => rows.push((key, bytes.to_vec())),
                None => corrupt = true,
            }
            if corrupt { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
    }
    if corrupt {
        Err(disk.raise_damage("load an event from disk", Corruption::Key))
    } else {
        Ok(rows)
    }
}

/// Reads a cold event, and its seat map if no event in memory uses that.
fn read_event(
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    mut reader: ColdEventReader,
    no: EventNo,
) -> Result<Event, Fault> {
    let rows = read_event_rows(disk, group, generation, no)?;
    let map = reader.read_seat_map(&rows, &mut StoredRows::latest(disk, group, generation));
    map.and_then(|()| Ok(reader.read(&rows)?))
        .map_err(|error| error.raise(disk, "load an event from disk"))
}

fn load_event(
    state: &mut State,
    disk: &Disk,
    group: ShardId,
    generation: Generation,
    no: EventNo,
) -> Result<(), Fault> {
    let event = read_event(disk, group, generation, state.cold_event_reader(no), no)?;
    state
        .install_cold_event(no, event)
        .map_err(|error| disk.raise_damage("load an event from disk", Corruption::State(error)))
}

/// Passes the rows of one range to `load`, as they are read.
fn load_rows(
    disk: &Disk,
    prefix: &[u8],
    range: &KeyRange,
    mut load: impl FnMut(RecordKey, &[u8]) -> Result<(), codec::Error>,
) -> Result<(), Fault> {
    let mut corruption = None;
    disk.scan(Space::State, range, &mut |key, bytes| {
        let loaded = key
            .strip_prefix(prefix)
            .and_then(RecordKey::from_bytes)
            .ok_or(Corruption::Key)
            .and_then(|key| load(key, bytes).map_err(|source| Corruption::Record { key, source }));
        match loaded {
            Ok(()) => ControlFlow::Continue(()),
            Err(found) => {
                corruption = Some(found);
                ControlFlow::Break(())
            }
        }
    })?;
    corruption
        .map_or(Ok(()), |corruption| Err(disk.raise_damage("load the shard's state", corruption)))
}

/// Evicts the events that exceed the cache's limit, or for which the node lacks memory.
fn evict_excess(state: &mut State, limits: &CacheLimits) -> Vec<Left> {
    let mut evicted = state.evict_over(limits.event_bytes);
    if let Some(aim) = limits.pressure.aim(state.resident_bytes()) {
        evicted.extend(state.evict_down_to(aim, limits.floors.event_bytes));
    }
    evicted
}

/// Loads the state of a generation. It evicts events as it goes, so that memory use stays within `limits`.
/// Of the rows that are read on demand it touches only the seat maps of current events, so the others take no time.
pub(crate) fn load_state(
    disk: &Disk,
    config: rowlock_core::Config,
    group: ShardId,
    generation: Generation,
    revision: u64,
    limits: &CacheLimits,
) -> Result<State, Fault> {
    let mut stored = StoredRows::latest(disk, group, generation);
    let state = State::with_rows_on_disk(config, &mut stored);
    let mut state = state.map_err(|error| error.raise(disk, "load the shard's state"))?;

    let raise = |corruption: Corruption| disk.raise_damage("load the shard's state", corruption);
    let prefix = keys::generation(group, generation);
    let tagged = |tag: u8| KeyRange::prefix(&[&prefix[..], &[tag]].concat());

    // Archived events stay on disk. They are found first, so that the later passes can skip their records.
    let mut archived = BTreeSet::new();
    load_rows(disk, &prefix, &tagged(Tag::Retention as u8), |key, bytes| {
        let is_archived = RetentionRecord::decode(bytes)?.is_archived();
        archived.extend(key.event().filter(|_| is_archived));
        Ok(())
    })?;
    let is_archived = |key: RecordKey| key.event().is_some_and(|no| archived.contains(&no));

    // An event can only be loaded after its seat map.
    let mut maps = BTreeSet::new();
    load_rows(disk, &prefix, &tagged(Tag::Event as u8), |key, bytes| {
        if !is_archived(key) {
            maps.insert(EventRecord::decode(bytes)?.spec.map);
        }
        Ok(())
    })?;
    for map in maps {
        if let Some(missing) = state.missing(Wanted::SeatMap(map)) {
            let read = missing.read(&mut stored);
            state.install(read.map_err(|error| error.raise(disk, "load the shard's state"))?);
        }
    }

    // This pass reads the ranges between two kinds of tags: those of events' bodies, which follow below, and those of
    // rows that are read on demand.
    let mut load = |key: RecordKey, bytes: &[u8]| {
        if is_archived(key) { Ok(()) } else { state.load_record(key, bytes) }
    };
    let mut from = prefix.to_vec();
    for tag in BODY_TAGS.iter().chain(CACHED_TAGS).collect::<BTreeSet<_>>() {
        let to = [&prefix[..], &[*tag]].concat();
        load_rows(disk, &prefix, &KeyRange { from, to }, &mut load)?;
        from = [&prefix[..], &[*tag + 1]].concat();
    }
    let KeyRange { to, .. } = KeyRange::prefix(&prefix);
    load_rows(disk, &prefix, &KeyRange { from, to }, &mut load)?;

    // Evicting on the way lets a shard open even if its events don't all fit in memory, or if the state that a snapshot
    // replaces is still there. An eviction looks at every event, so one after each event would take quadratic time.
    let mut share = Share::new(&limits.pressure);
    let step_bytes =
        limits.floors.event_bytes.min(limits.event_bytes / 10).max(LOAD_STEP_BYTES_MIN);
    let mut kept_bytes = 0;
    for no in state.event_numbers() {
        load_event(&mut state, disk, group, generation, no)?;
        if state.resident_bytes() >= kept_bytes + step_bytes {
            share.report(&state);
            drop(evict_excess(&mut state, limits));
            kept_bytes = state.resident_bytes();
        }
    }
    drop(evict_excess(&mut state, limits));

    state
        .finish_load_without(archived.len() as u64)
        .map_err(|error| raise(Corruption::State(error)))?;

    let found = state.revision();
    if found == revision {
        Ok(state)
    } else {
        Err(raise(Corruption::Revision { expected: revision, found }))
    }
}

impl Live {
    /// Loads an event from disk, if it is cold.
    pub(crate) fn ensure_loaded(
        &mut self,
        disk: &Disk,
        group: ShardId,
        cold: Option<EventNo>,
    ) -> Result<(), Fault> {
        match cold {
            None => self.cache.hits += 1,
            Some(no) => {
                self.cache.loads += 1;
                load_event(&mut self.state, disk, group, self.generation, no)?;
            }
        }
        Ok(())
    }

    /// Evicts events beyond the memory limit. Drop the result after releasing the lock, since that takes time.
    pub(crate) fn evict(&mut self, limits: &CacheLimits) -> Vec<Left> {
        self.report_cache_size();
        let evicted = evict_excess(&mut self.state, limits);
        self.cache.evictions += evicted.len() as u64;
        self.report_cache_size();
        evicted
    }

    /// Tells the node how much this state has in its caches.
    pub(crate) fn report_cache_size(&mut self) {
        self.cache.share.report(&self.state);
    }

    /// Evicts events to make room for others whose sale begins soon. Drop the result after releasing the lock, too.
    fn make_room(&mut self, bytes_max: u64) -> Vec<Left> {
        let evicted = self.state.make_room(bytes_max);
        self.cache.evictions += evicted.len() as u64;
        evicted
    }
}

impl Group {
    /// Calls `inspect` with the state, after loading the event of `subject` if it is known to be cold. An archived event
    /// needs [`Self::read_with`].
    pub(crate) fn read_of<T>(
        &self,
        subject: Option<Subject>,
        inspect: impl FnOnce(&State) -> T,
    ) -> Result<T, Error> {
        {
            let live = self.read();
            if let Some(halted) = &live.halted {
                return Err(halted.clone().into());
            }
            if subject.and_then(|subject| live.state.cold_event_for_subject(subject)).is_none() {
                return Ok(inspect(&live.state));
            }
        }

        self.load_concurrently(
            |state| subject.and_then(|subject| state.cold_event_for_subject(subject)),
            inspect,
        )
    }

    /// Loads the event that `cold` names without blocking apply: the state is locked only to insert the event.
    fn load_concurrently<T>(
        &self,
        cold: impl Fn(&State) -> Option<EventNo>,
        inspect: impl FnOnce(&State) -> T,
    ) -> Result<T, Error> {
        // No event is evicted while this lock is held, so a cold event has its rows on disk.
        let disk_state = self.disk_state();
        if disk_state.installing {
            return Err(Error::Installing);
        }

        let cold = {
            let live = self.read();
            cold(&live.state).map(|no| (no, live.generation, live.state.cold_event_reader(no)))
        };
        let corrupt =
            |error| self.disk.raise_damage("load an event from disk", Corruption::State(error));

        // If the event turns out not to be needed, it is freed after the lock is released.
        let mut found = None;
        if let Some((no, generation, reader)) = cold {
            let event = read_event(&self.disk, self.id, generation, reader, no)?;
            failpoint::pass(Point::EventRead);
            found = Some((no, event));
        }

        let mut live = self.write();
        if let Some(halted) = &live.halted {
            return Err(halted.clone().into());
        }

        // A command may have loaded it meanwhile.
        match found.take_if(|(no, _)| live.state.is_cold(*no)) {
            Some((no, event)) => {
                live.cache.loads += 1;
                live.state.install_cold_event(no, event).map_err(corrupt)?;
            }
            None => live.cache.hits += 1,
        }

        Ok(inspect(&live.state))
    }

    /// Runs `work` with the disk state and the live state locked, so that no flush is in progress.
    fn with_both_locks<T>(
        &self,
        work: impl FnOnce(&mut Live) -> Result<T, Fault>,
    ) -> Result<T, Error> {
        let disk_state = self.disk_state();
        if disk_state.installing {
            return Err(Error::Installing);
        }

        let mut live = self.write();
        if let Some(halted) = &live.halted {
            return Err(halted.clone().into());
        }

        Ok(work(&mut live)?)
    }

    /// Checks every invariant, event by event, so that commands go on in between. Cold events and users are read without
    /// loading them into the state.
    pub(crate) fn audit(&self) -> Result<Vec<String>, Error> {
        let inspect = |state: &State| (state.audited_events(), state.audit_shared());
        let (events, mut found) = self.read_of(None, inspect)?;

        for event in events {
            found.extend(self.read_of(None, |state| state.audit_one(event))?);
            failpoint::pass(Point::EventAudited);
        }

        for no in self.read_of(None, State::cold_events)? {
            found.extend(self.audit_cold(no)?);
        }

        found.extend(self.scan_rows(|rows| match audit_rows(rows) {
            Err(stored_rows::Error::Decode(error)) => {
                Ok(vec![format!("a row is damaged: {error}")])
            }
            audited => audited,
        })?);
        Ok(found)
    }

    fn audit_cold(&self, no: EventNo) -> Result<Vec<String>, Error> {
        // The event's rows don't change while this lock is held.
        let disk_state = self.disk_state();
        if disk_state.installing {
            return Err(Error::Installing);
        }

        let (generation, reader) = {
            let live = self.read();
            if !live.state.is_cold(no) {
                return Ok(Vec::new());
            }
            (live.generation, live.state.cold_event_reader(no))
        };

        let event = read_event(&self.disk, self.id, generation, reader, no)?;
        failpoint::pass(Point::EventRead);
        let live = self.read();
        // A command may have loaded and changed it meanwhile.
        Ok(if live.state.is_cold(no) { live.state.audit_cold(event) } else { Vec::new() })
    }

    /// Lists the shares of all events, one by one. Cold events are read without loading them into the state.
    pub(crate) fn shares(&self) -> Result<Shares, Error> {
        let mut shares = Shares::default();
        for no in self.read_of(None, |state| Vec::from_iter(state.created_events()))? {
            // A cold event's rows don't change while this lock is held.
            let disk_state = self.disk_state();
            if disk_state.installing {
                return Err(Error::Installing);
            }

            let live = self.read();
            if let Some(event) = live.state.resident_event(no) {
                shares.add(event);
                continue;
            }

            let generation = live.generation;
            let reader = live.state.cold_event_reader(no);
            drop(live);
            shares.add(&read_event(&self.disk, self.id, generation, reader, no)?);
        }
        Ok(shares)
    }

    /// Loads the cold events whose sale begins soon. If memory is full, events whose sale does not begin soon are
    /// evicted for them.
    pub(crate) fn read_ahead(&self) -> Result<(), Fault> {
        let Ok(soon) = self.read_of(None, State::cold_before_sale) else { return Ok(()) };

        // During a shortage, these events can only take the place of others.
        let limits = &self.cache_limits;
        let mut bytes_max = limits.event_bytes;
        if limits.pressure.is_short() {
            let resident_bytes = self.read().state.resident_bytes();
            bytes_max = bytes_max.min(resident_bytes.max(limits.floors.event_bytes));
        }

        let has_room = |state: &State| state.resident_bytes() < bytes_max / 10 * 9;
        if !soon.is_empty() && matches!(self.read_of(None, has_room), Ok(false)) {
            // Halted or installing: there is nothing to read ahead for.
            drop(self.with_both_locks(|live| Ok(live.make_room(bytes_max))));
        }

        for no in soon.into_iter().take(READ_AHEAD_MAX) {
            let cold = |state: &State| (has_room(state) && state.is_cold(no)).then_some(no);
            match self.load_concurrently(cold, has_room) {
                Ok(true) => {}
                Ok(false) => return Ok(()),
                Err(Error::Fault(fault)) => return Err(fault),
                // Halted or installing: there is nothing to read ahead for.
                Err(_) => return Ok(()),
            }
        }
        Ok(())
    }

    /// Returns a hash of all records, equal to [`State::digest`] of a fully loaded state.
    pub(crate) fn digest(&self) -> Result<StateDigest, Error> {
        self.read_of(None, |_| ())?;
        self.digest_of(self.flushed_view()?, &mut |_| ControlFlow::Continue(()))
    }

    pub(crate) fn digest_of(
        &self,
        mut view: Box<dyn View>,
        pace: &mut Pace<'_>,
    ) -> Result<StateDigest, Error> {
        let applied = match view.get(Space::Meta, &keys::meta(self.id, Meta::Applied))? {
            Some(stored) => Applied::decode(&stored)?,
            None => Applied::default(),
        };

        let prefix = keys::generation(self.id, applied.generation);
        let mut rest = KeyRange::prefix(&prefix);
        let mut hash = Sha256::new();
        let mut chains = Sha256::new();
        let mut clock_ms = 0;
        loop {
            let found = view.rows(Space::State, &rest, DIGEST_BYTES)?;
            for (key, bytes) in &found.rows {
                let key = key.strip_prefix(&prefix[..]).unwrap_or(key);
                let record = RecordKey::from_bytes(key);
                if record == Some(RecordKey::Shard) {
                    clock_ms = ShardRecord::decode(bytes).map_err(Error::Shard)?.clock_ms;
                }

                let is_chain = matches!(record, Some(RecordKey::Chain(_)));
                let hash = if is_chain { &mut chains } else { &mut hash };
                hash.update((key.len() as u64).to_le_bytes());
                hash.update(key);
                hash.update((bytes.len() as u64).to_le_bytes());
                hash.update(bytes);
            }

            if pace(found.rows.iter().map(|(key, bytes)| key.len() + bytes.len()).sum()).is_break()
            {
                return Err(Error::Stopped);
            }
            match found.next {
                Some(next) if !found.rows.is_empty() => rest.from = next,
                Some(_) | None => break,
            }
        }

        Ok(StateDigest {
            digest: hash.finalize().into(),
            chains: chains.finalize().into(),
            applied_index: applied.log_id.map(|applied| applied.index),
            revision: applied.revision,
            clock_ms,
        })
    }

    pub(crate) fn residency(&self) -> Residency {
        let live = self.read();
        Residency {
            bytes: live.state.resident_bytes(),
            cold_events: live.state.cold_event_count(),
            hits: live.cache.hits,
            loads: live.cache.loads,
            evictions: live.cache.evictions,
        }
    }
}
