//! Decides when a group is flushed, from what it has applied since its last flush.
//!
//! A flush delays the commands that are applied or synced beside it, so it is either small or rare:
//! - Entries that change few records, as in an on-sale, are flushed in small batches. Waiting would save few writes.
//! - Entries that are spread over many records wait for longer than the interval, while more keep coming. Each flush
//!   writes whole blocks again, however few of their bookings are new, so such a flush is never small.
//!
//! The replicas of a group apply the same entries, and would all begin a large flush at the same one. So its limits differ
//! from node to node: while one node's syncs wait behind a flush, the others commit.

use rowlock_proto::NodeId;

/// The write-behind thread looks at each group this many times in an interval.
pub(crate) const ROUNDS_PER_INTERVAL: u32 = 4;
/// Longest wait of a large flush.
const ROUNDS_MAX: u32 = 5 * ROUNDS_PER_INTERVAL;
/// Most records of a small flush.
const SMALL_RECORDS_MAX: usize = 256;
/// Size of the entries at which a small flush begins: about 1,200 holds.
const SMALL_BYTES_MIN: usize = 64 << 10;
/// A small flush also waits for this many bytes of entries for each record: about 20 holds.
const SMALL_BYTES_PER_RECORD: usize = 1 << 10;
/// Size of the entries at which every flush begins. It bounds the batch, and the replay after a restart.
const BYTES_MAX: usize = 2 << 20;
/// Number of records at which every flush begins. It bounds the time for which a flush holds the state's lock.
const RECORDS_MAX: usize = 8_192;
/// A node's limits of a large flush, in percent of those above. Nodes with consecutive ids get different ones.
const LIMIT_PERCENTS: [u16; 5] = [80, 100, 95, 90, 85];

/// The entries that a group has applied since its last flush.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Backlog {
    limit_percent: u16,
    bytes: usize,
    /// Rounds in which a large flush was put off, and `bytes` in the last of them.
    rounds: u32,
    bytes_seen: usize,
}

impl Backlog {
    pub(crate) fn new(node: NodeId) -> Self {
        let turn = usize::try_from(node.0 % LIMIT_PERCENTS.len() as u64).expect("an index fits");
        Self { limit_percent: LIMIT_PERCENTS[turn], bytes: 0, rounds: 0, bytes_seen: 0 }
    }

    pub(crate) const fn clear(&mut self) {
        *self = Self { bytes: 0, rounds: 0, bytes_seen: 0, ..*self };
    }

    pub(crate) const fn add(&mut self, entry_bytes: usize) {
        self.bytes += entry_bytes;
    }

    /// Returns true if a group with so many dirty `records` should be flushed at once.
    pub(crate) fn is_full(&self, records: usize) -> bool {
        if records <= SMALL_RECORDS_MAX {
            self.bytes > SMALL_BYTES_MIN.max(records * SMALL_BYTES_PER_RECORD)
        } else {
            let limit = |max: usize| max * usize::from(self.limit_percent) / 100;
            self.bytes > limit(BYTES_MAX) || records > limit(RECORDS_MAX)
        }
    }

    /// Counts a round, and returns true if the group should be flushed in it.
    pub(crate) fn is_due(&mut self, records: usize, ends_interval: bool) -> bool {
        if records <= SMALL_RECORDS_MAX {
            return ends_interval || self.is_full(records);
        }
        self.rounds += 1;
        let is_quiet = std::mem::replace(&mut self.bytes_seen, self.bytes) == self.bytes;
        let rounds_max = ROUNDS_MAX * u32::from(self.limit_percent) / 100;
        is_quiet || self.rounds >= rounds_max || self.is_full(records)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const MANY: usize = SMALL_RECORDS_MAX + 1;

    fn of(bytes: usize) -> Backlog {
        Backlog { bytes, ..Backlog::new(NodeId(1)) }
    }

    #[test]
    fn few_records_are_flushed_in_small_batches_and_at_each_interval() {
        assert!(!of(SMALL_BYTES_MIN).is_full(12));
        assert!(of(SMALL_BYTES_MIN + 1).is_full(12));
        assert!(!of(SMALL_BYTES_MIN + 1).is_full(100), "each record has few changes");
        assert!(!of(50).is_due(3, false));
        assert!(of(50).is_due(3, true));
    }

    #[test]
    fn many_records_wait_up_to_a_limit_of_bytes_records_or_rounds() {
        assert!(!of(BYTES_MAX).is_full(RECORDS_MAX));
        assert!(of(BYTES_MAX + 1).is_full(MANY));
        assert!(of(50).is_full(RECORDS_MAX + 1));
        let mut backlog = of(0);
        let flushed_in = (1..=2 * ROUNDS_MAX).find(|_| {
            backlog.add(50);
            backlog.is_due(MANY, true)
        });
        assert_eq!(flushed_in, Some(ROUNDS_MAX));
    }

    #[test]
    fn neighbouring_nodes_begin_a_large_flush_at_different_entries_and_in_different_rounds() {
        let (mut entries, mut rounds) = (BTreeSet::new(), BTreeSet::new());
        for node in (7..12).map(NodeId) {
            let mut backlog = Backlog::new(node);
            entries.insert((1..=BYTES_MAX).find(|_| {
                backlog.add(1 << 10);
                backlog.is_full(MANY)
            }));

            backlog.clear();
            rounds.insert((1..=ROUNDS_MAX).find(|_| {
                backlog.add(50);
                backlog.is_due(MANY, true)
            }));
        }

        assert_eq!(entries.iter().flatten().count(), 5);
        assert_eq!(rounds.iter().flatten().count(), 5);
    }

    #[test]
    fn many_records_are_flushed_when_no_more_entries_come() {
        let mut backlog = of(50);
        assert!(!backlog.is_due(MANY, false));
        assert!(backlog.is_due(MANY, false));
    }
}
