//! Events of a shard that have to be read again, and the revision up to which the index on disk can be trusted.
//!
//! Counts are kept in memory and change with every hold; the document on disk has the counts of the time when it was
//! written. So the feed position that is stored with the documents is the revision just before the oldest change of
//! seats that the documents lack: from there on the feed delivers all missing changes, and duplicates are recognised by
//! their revision. Events whose seats changed are written again a few at a time, so that the position advances.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::types::EventId;

#[derive(Debug, Default)]
pub(crate) struct Pending {
    /// Events whose counts can't be derived from the feed alone.
    stale: BTreeSet<EventId>,
    /// Events whose own data has changed, and was not read since.
    edited: BTreeSet<EventId>,
    /// For each event, the revision of the first change that its document lacks; not used by an index in memory.
    unwritten: BTreeMap<EventId, u64>,
    is_persistent: bool,
}

impl Pending {
    pub(crate) fn new(is_persistent: bool) -> Self {
        Self { is_persistent, ..Self::default() }
    }

    /// Records that the seats of an event changed.
    pub(crate) fn mark_changed(&mut self, event: EventId, revision: u64) {
        if self.is_persistent {
            self.unwritten.entry(event).or_insert(revision);
        }
    }

    /// Records that the event has to be read again.
    pub(crate) fn mark_stale(&mut self, event: EventId) {
        self.stale.insert(event);
    }

    /// Records that the event's own data has changed, so that searches need a new document.
    pub(crate) fn mark_edited(&mut self, event: EventId) {
        self.edited.insert(event);
    }

    pub(crate) fn is_edited(&self, event: EventId) -> bool {
        self.edited.contains(&event)
    }

    pub(crate) fn is_stale(&self, event: EventId) -> bool {
        self.stale.contains(&event)
    }

    /// Returns up to `count_max` events to read next: first the stale ones, then those with the oldest unwritten
    /// change.
    pub(crate) fn next_batch(&self, count_max: usize) -> Vec<EventId> {
        let mut next: Vec<EventId> = self.stale.iter().copied().take(count_max).collect();
        let mut oldest: Vec<_> =
            self.unwritten.iter().filter(|(event, _)| !self.stale.contains(event)).collect();
        oldest.sort_unstable_by_key(|(_, revision)| **revision);
        next.extend(oldest.into_iter().map(|(event, _)| *event).take(count_max - next.len()));
        next
    }

    /// Records that the event was read after every change so far, and that its document will be written.
    pub(crate) fn mark_written(&mut self, event: EventId) {
        self.stale.remove(&event);
        self.edited.remove(&event);
        self.unwritten.remove(&event);
    }

    /// Returns the highest revision up to which all changes are indexed, if the feed was read up to `revision`.
    pub(crate) fn indexed_revision(&self, revision: u64) -> u64 {
        self.unwritten.values().min().map_or(revision, |oldest| oldest.saturating_sub(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: EventId = EventId(1);
    const TWO: EventId = EventId(2);

    #[test]
    fn position_stays_before_the_oldest_unwritten_change() {
        let mut pending = Pending::new(true);
        assert_eq!(pending.indexed_revision(9), 9);
        pending.mark_changed(TWO, 10);
        pending.mark_changed(ONE, 11);
        pending.mark_changed(TWO, 12);
        assert_eq!(pending.indexed_revision(12), 9);
        // The event with the oldest change comes first, unless another is stale.
        assert_eq!(pending.next_batch(1), [TWO]);
        pending.mark_stale(ONE);
        assert_eq!(pending.next_batch(5), [ONE, TWO]);
        pending.mark_written(TWO);
        assert_eq!(pending.indexed_revision(12), 10);
        pending.mark_written(ONE);
        assert_eq!((pending.indexed_revision(13), pending.next_batch(5)), (13, vec![]));
    }

    #[test]
    fn event_stays_edited_until_a_read_succeeds() {
        let mut pending = Pending::new(false);
        pending.mark_edited(ONE);
        // The read failed.
        pending.mark_stale(ONE);
        assert_eq!((pending.next_batch(5), pending.is_edited(ONE)), (vec![ONE], true));
        pending.mark_written(ONE);
        assert!(!pending.is_edited(ONE));
    }

    #[test]
    fn in_memory_index_tracks_no_unwritten_changes() {
        let mut pending = Pending::new(false);
        pending.mark_changed(ONE, 3);
        assert_eq!((pending.indexed_revision(3), pending.next_batch(5)), (3, vec![]));
    }
}
