//! The set of records that changed since the last flush.
//!
//! Every hold changes a block of seats and a block of bookings. Each event marks such blocks in its own [`Marks`], so a
//! hold searches nothing that grows with the shard. All other records are in one sorted set.
//!
//! The code handles these failures:
//! - A mark is never taken, so its record is never written: an event's first mark lists the event in [`Dirty`], and
//!   the list and the marks are emptied together.
//! - A marked event is evicted: it is listed, so it counts as dirty and stays in memory.

use std::collections::BTreeSet;
use std::mem::take;

use crate::record_key::{EventNo, RecordKey};

/// Number of blocks in one [`Word`].
const PER_WORD: u64 = u64::BITS as u64;

/// A kind of record that an event has in numbered blocks, and that holds change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Blocks {
    Seats,
    Bookings,
    Refusals,
    Extras,
    BookingTerms,
}

impl Blocks {
    pub(crate) fn key(self, no: EventNo, block: u64) -> RecordKey {
        // Only the blocks of refusals are numbered beyond 32 bits.
        let narrow = u32::try_from(block).unwrap_or(u32::MAX);
        match self {
            Self::Seats => RecordKey::Seats(no, narrow),
            Self::Bookings => RecordKey::Bookings(no, narrow),
            Self::Refusals => RecordKey::Refusals(no, block),
            Self::Extras => RecordKey::Extras(no, narrow),
            Self::BookingTerms => RecordKey::BookingTerms(no, narrow),
        }
    }
}

/// The dirty blocks of one event, as a sparse bitmap.
#[derive(Clone, Debug, Default)]
pub(crate) struct Marks {
    /// Sorted by kind and first block. No word is zero.
    words: Vec<Word>,
}

#[derive(Clone, Copy, Debug)]
struct Word {
    kind: Blocks,
    /// Number of the block of the lowest bit; a multiple of `PER_WORD`.
    first: u64,
    bits: u64,
}

impl Marks {
    /// Marks a block. Returns false if it was marked already.
    fn insert(&mut self, kind: Blocks, block: u64) -> bool {
        let (first, bit) = (block - block % PER_WORD, 1_u64 << (block % PER_WORD));
        let at = self.words.partition_point(|word| (word.kind, word.first) < (kind, first));
        match self.words.get_mut(at).filter(|word| (word.kind, word.first) == (kind, first)) {
            Some(word) => {
                let is_new = word.bits & bit == 0;
                word.bits |= bit;
                is_new
            }
            None => {
                self.words.insert(at, Word { kind, first, bits: bit });
                true
            }
        }
    }

    /// Clears the marks of event `no`, and adds their keys to `keys`.
    pub(crate) fn drain_into(&mut self, no: EventNo, keys: &mut Vec<RecordKey>) {
        for Word { kind, first, mut bits } in self.words.drain(..) {
            while bits != 0 {
                keys.push(kind.key(no, first + u64::from(bits.trailing_zeros())));
                bits &= bits - 1;
            }
        }
    }
}

/// The dirty records of a shard.
#[derive(Clone, Debug, Default)]
pub(crate) struct Dirty {
    /// Every command changes the shard's own record, so it is kept out of `keys`.
    shard: bool,
    keys: BTreeSet<RecordKey>,
    /// Events that have marks, and the number of their marks.
    marked: Vec<EventNo>,
    marks: usize,
}

impl Dirty {
    #[inline]
    pub(crate) fn insert(&mut self, key: RecordKey) {
        if matches!(key, RecordKey::Shard) {
            self.shard = true;
        } else {
            self.keys.insert(key);
        }
    }

    /// Marks a block of event `no`, which owns `marks`.
    pub(crate) fn mark(&mut self, no: EventNo, marks: &mut Marks, kind: Blocks, block: u64) {
        if marks.words.is_empty() {
            self.marked.push(no);
        }
        self.marks += usize::from(marks.insert(kind, block));
    }

    pub(crate) fn len(&self) -> usize {
        usize::from(self.shard) + self.keys.len() + self.marks
    }

    /// Returns the events that have a dirty record.
    pub(crate) fn events(&self) -> BTreeSet<EventNo> {
        let others = self.keys.iter().filter_map(|key| key.event());
        self.marked.iter().copied().chain(others).collect()
    }

    /// Empties the set, and returns its keys except those of marks. The caller must drain the marks of all
    /// [`Self::events`]; the result has room for them.
    pub(crate) fn take(&mut self) -> Vec<RecordKey> {
        let mut keys = Vec::with_capacity(self.len());
        keys.extend(take(&mut self.shard).then_some(RecordKey::Shard));
        keys.extend(take(&mut self.keys));
        self.marked.clear();
        self.marks = 0;
        keys
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::shard::mix64;

    use super::*;

    #[test]
    fn marks_of_several_events_match_a_sorted_set_across_flushes() {
        use Blocks::{BookingTerms, Bookings, Extras, Refusals, Seats};
        let (mut dirty, mut plain) = (Dirty::default(), BTreeSet::new());
        let mut marks: [Marks; 3] = Default::default();
        for round in 1..3_000_u64 {
            let dice = mix64(round);
            let pick = |shift: u32, of: u64| usize::try_from((dice >> shift) % of).unwrap();
            let kind = *[Seats, Bookings, Refusals, Extras, BookingTerms].get(pick(0, 5)).unwrap();
            let block = (dice >> 8) % 200 + if kind == Refusals { 1 << 40 } else { 0 };
            let (event, own) = (0..).zip(&mut marks).nth(pick(32, 3)).unwrap();
            dirty.mark((7, event), own, kind, block);
            let other = if round % 2 == 0 { RecordKey::Shard } else { RecordKey::Event((9, 1)) };
            dirty.insert(other);
            plain.extend([kind.key((7, event), block), other]);
            assert_eq!(dirty.len(), plain.len());
            if round % 500 == 0 || round % 500 == 2 {
                let events = dirty.events();
                assert_eq!(events, plain.iter().filter_map(|key| key.event()).collect());
                let mut keys = dirty.take();
                for (event, own) in (0..).zip(&mut marks) {
                    own.drain_into((7, event), &mut keys);
                }
                keys.sort_unstable();
                assert_eq!(keys, Vec::from_iter(take(&mut plain)));
            }
        }
    }
}
