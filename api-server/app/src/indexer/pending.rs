//! Events of a shard that have to be read again, and the revision up to which the index on disk can be trusted.
//!
//! Counts are kept in memory and change with every hold; the document on disk has the counts of the time when it was
//! written. So the feed position that is stored with the documents is the revision just before the oldest change of
//! seats that the documents lack: from there on the feed delivers all missing changes, and duplicates are recognised by
//! their revision. Events whose seats changed are written again a few at a time, so that the position advances.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::types::EventId;

use crate::app::fleet;

#[derive(Debug, Default)]
pub struct Pending {
    /// Events whose counts can't be derived from the feed alone.
    stale: BTreeSet<EventId>,
    /// Events whose own data has changed, and was not read since.
    edited: BTreeSet<EventId>,
    /// For each event, the revision of the first change that its document lacks; not used by an index in memory.
    unwritten: BTreeMap<EventId, u64>,
    is_persistent: bool,
    /// Number of refreshes since the counts were last read.
    refreshes: u32,
}

impl Pending {
    pub fn new(is_persistent: bool) -> Self {
        Self { is_persistent, ..Self::default() }
    }

    /// Records that the seats of an event changed.
    pub fn mark_changed(&mut self, event: EventId, revision: u64) {
        if self.is_persistent {
            self.unwritten.entry(event).or_insert(revision);
        }
    }

    /// Records that the event has to be read again.
    pub fn mark_stale(&mut self, event: EventId) {
        self.stale.insert(event);
    }

    /// Records that the event's own data has changed, so that searches need a new document.
    pub fn mark_edited(&mut self, event: EventId) {
        self.edited.insert(event);
    }

    pub fn is_edited(&self, event: EventId) -> bool {
        self.edited.contains(&event)
    }

    pub(crate) fn is_stale(&self, event: EventId) -> bool {
        self.stale.contains(&event)
    }

    /// Returns up to `count_max` events to read next: first the stale ones, then those with the oldest unwritten
    /// change.
    pub fn next_batch(&self, count_max: usize) -> Vec<EventId> {
        let mut next: Vec<EventId> = self.stale.iter().copied().take(count_max).collect();
        let mut oldest: Vec<_> =
            self.unwritten.iter().filter(|(event, _)| !self.stale.contains(event)).collect();
        oldest.sort_unstable_by_key(|(_, revision)| **revision);
        next.extend(oldest.into_iter().map(|(event, _)| *event).take(count_max - next.len()));
        next
    }

    /// Returns the events to read at this refresh, in a fleet of `servers`. Edited events never wait for a later one.
    pub fn next_refresh(&mut self, servers: u32, count_max: usize) -> Vec<EventId> {
        self.refreshes += 1;
        if self.refreshes < fleet::slowdown(servers) {
            return self.edited.iter().copied().take(count_max).collect();
        }

        self.refreshes = 0;
        self.next_batch(count_max)
    }

    /// Records that the event was read after every change so far, and that its document will be written.
    pub fn mark_written(&mut self, event: EventId) {
        self.stale.remove(&event);
        self.edited.remove(&event);
        self.unwritten.remove(&event);
    }

    /// Returns the highest revision up to which all changes are indexed, if the feed was read up to `revision`.
    pub fn indexed_revision(&self, revision: u64) -> u64 {
        self.unwritten.values().min().map_or(revision, |oldest| oldest.saturating_sub(1))
    }
}
