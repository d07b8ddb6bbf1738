//! The numbers of an event's bookings, from which their references and ids are made. They count up from 1, and skip
//! ahead at the event's first booking after a restore.
//!
//! The code handles these failures:
//! - The restore lost bookings, and nobody knows how many: the first gaps are at least four million numbers wide.
//! - It lost an event, and a new one gets that event's number: new events of a restored shard begin with a gap too.
//! - The same backup is restored twice: the number after a gap is the time in milliseconds, modulo 2^25. So a later
//!   restore begins beyond the bookings of an earlier one, unless those were more than 1,000 a second. If over nine
//!   hours lie between them, the chance of an overlap is the number of their bookings in 33 million.
//! - An event lives through many restores: gaps shrink with the numbers that are left, and never take the last 2^24.
//!
//! Invariant: numbers rise with the index in the list of bookings.

use rowlock_proto::ids::BOOKINGS_PER_EVENT_MAX;

/// Numbers that no gap takes.
const RESERVE: u32 = 1 << 24;

/// The first booking after a gap.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
struct Start {
    /// The number of the shard's restore, from 1.
    restore: u64,
    index: u32,
    seq: u32,
}

const FIRST: Start = Start { restore: 0, index: 0, seq: 1 };

/// Converts between a booking's number and its index. It has at most one entry for each restore.
#[derive(Clone, Debug, Default, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub(crate) struct Numbering(Vec<Start>);

impl Numbering {
    /// Returns the number of the booking at `index`, which may be the next one.
    pub(crate) fn seq_at(&self, index: u32) -> u32 {
        let start = self.0.iter().rfind(|it| it.index <= index).unwrap_or(&FIRST);
        start.seq.saturating_add(index - start.index)
    }

    /// Returns the index of the first booking with a number above `seq`.
    pub(crate) fn index_after(&self, seq: u32) -> u32 {
        let mut end = u32::MAX;
        for start in self.0.iter().rev() {
            if start.seq <= seq {
                return start.index.saturating_add(seq - start.seq).saturating_add(1).min(end);
            }
            end = start.index;
        }
        seq.min(end)
    }

    /// Returns `None` for a number that was skipped.
    pub(crate) fn index_of(&self, seq: u32) -> Option<u32> {
        self.index_after(seq).checked_sub(1).filter(|&index| self.seq_at(index) == seq)
    }

    /// Returns the number of the last restore that is known to precede the booking `seq`, or 0.
    pub(crate) fn restore_before(&self, seq: u32) -> u64 {
        self.0.iter().rfind(|start| start.seq <= seq).unwrap_or(&FIRST).restore
    }

    /// Leaves a gap before the booking at `index`. Returns false if this restore has its gap already.
    pub(super) fn skip(&mut self, restore: u64, index: u32, now_ms: u64) -> bool {
        if restore <= self.0.last().unwrap_or(&FIRST).restore {
            return false;
        }
        let next = self.seq_at(index);
        let left = (BOOKINGS_PER_EVENT_MAX - RESERVE).saturating_sub(next);
        let period = 1_u32 << (left / 4).max(1).ilog2();
        let least = next + period / 8;
        let more = now_ms.wrapping_sub(least.into()) % u64::from(period);
        self.0.push(Start { restore, index, seq: least + u32::try_from(more).unwrap_or(0) });
        true
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::shard::mix64;

    use super::*;

    #[test]
    fn numbers_match_a_plain_list_through_many_restores() {
        let (mut numbering, mut all) = (Numbering::default(), Vec::new());
        for index in 0..600 {
            let restore = u64::from(index / 3 + 1);
            assert_eq!(numbering.skip(restore, index, mix64(restore)), index % 3 == 0);
            all.push(numbering.seq_at(index));
        }
        assert!(all.is_sorted_by(|a, b| a < b) && all.first() > Some(&4_000_000));
        assert!(all.last() < Some(&(BOOKINGS_PER_EVENT_MAX - RESERVE + 600)));
        for seq in all.iter().take(599).flat_map(|&it| [it - 1, it, it + 1]).chain([0, 1]) {
            assert_eq!(numbering.index_of(seq).map(|it| it as usize), all.binary_search(&seq).ok());
            assert_eq!(numbering.index_after(seq) as usize, all.partition_point(|&it| it <= seq));
        }
    }

    #[test]
    fn later_restore_of_any_backup_begins_a_number_further_for_each_millisecond() {
        let first = |bookings, later_ms: u64| {
            let mut numbering = Numbering::default();
            numbering.skip(1, bookings, 1_800_000_000_000 + later_ms);
            numbering.seq_at(bookings)
        };
        assert_eq!([first(70, 9_000), first(0, 9_000)], [first(70, 0) + 9_000; 2]);
    }
}
