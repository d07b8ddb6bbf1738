//! The set of records that changed since the last flush.

use std::collections::BTreeSet;

use crate::record_key::{EventNo, RecordKey};

/// Number of blocks of seats that are cached outside the sorted set.
const BLOCKS: usize = 64;

/// A set of dirty records. Keys that nearly every command touches are cached outside the sorted set, so that a hold
/// rarely has to search it.
#[derive(Clone, Debug)]
pub(crate) struct Dirty {
    shard: bool,
    /// The block of bookings that was touched last.
    bookings: Option<(EventNo, u32)>,
    /// A direct-mapped cache of the seat blocks that are already in `keys`. The index is the block number modulo
    /// `BLOCKS`, and a block stays cached until another block replaces it.
    seats: Box<[Option<(EventNo, u32)>]>,
    keys: BTreeSet<RecordKey>,
}

impl Default for Dirty {
    fn default() -> Self {
        let seats = vec![None; BLOCKS].into_boxed_slice();
        Self { shard: false, bookings: None, seats, keys: BTreeSet::new() }
    }
}

impl Dirty {
    pub(crate) fn insert(&mut self, key: RecordKey) {
        let is_known = if let RecordKey::Bookings(no, block) = key {
            self.bookings.replace((no, block)) == Some((no, block))
        } else if let RecordKey::Seats(no, block) = key {
            let index = usize::try_from(block).unwrap_or(0) % BLOCKS;
            let seats = self.seats.get_mut(index);
            seats.is_some_and(|last| last.replace((no, block)) == Some((no, block)))
        } else {
            key == RecordKey::Shard && std::mem::replace(&mut self.shard, true)
        };
        if !is_known {
            self.keys.insert(key);
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.keys.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &RecordKey> {
        self.keys.iter()
    }

    pub(crate) fn take(&mut self) -> BTreeSet<RecordKey> {
        (self.shard, self.bookings) = (false, None);
        self.seats.fill(None);
        std::mem::take(&mut self.keys)
    }
}
