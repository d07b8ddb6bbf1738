//! The bookings of an event, indexed by number. They are grouped in the same blocks as on disk, so that adding a
//! booking never moves the others in memory.
//!
//! A flush shares the blocks that it writes, and releases each as soon as it is encoded. Only a block that changes in
//! between is copied, once.
//!
//! Invariants: every block except the last is full. `newest` and `before` form a linked list for each user, which
//! contains all of that user's bookings that were not garbage-collected.

use std::cmp::Ordering;
use std::sync::Arc;

use rowlock_proto::ids::UserId;

use super::booking::Booking;
use crate::record_key::BOOKINGS_PER_BLOCK;
use crate::table::Table;

const PER_BLOCK: usize = BOOKINGS_PER_BLOCK as usize;

/// The bookings of one state record.
pub(crate) type Block = Arc<Vec<Booking>>;

#[derive(Clone, Debug, Default)]
pub struct Bookings {
    full: Vec<Block>,
    /// The block of the newest booking. It is not in the list, which saves every hold a cache miss.
    last: Block,
    /// Derived: the number of each user's newest booking.
    newest: Table<UserId, u32>,
    /// Derived: for each booking, the number of the same user's previous booking; 0 if there is none.
    before: Vec<u32>,
}

impl Bookings {
    pub const fn len(&self) -> usize {
        self.before.len()
    }
    pub const fn is_empty(&self) -> bool {
        self.before.is_empty()
    }

    /// Returns the bookings of one state record; `None` past the end.
    pub(crate) fn block(&self, block: u32) -> Option<&Block> {
        self.block_at(block as usize).filter(|block| !block.is_empty())
    }
    fn block_at(&self, at: usize) -> Option<&Block> {
        self.full.get(at).or_else(|| (at == self.full.len()).then_some(&self.last))
    }
    pub fn get(&self, index: usize) -> Option<&Booking> {
        self.block_at(index / PER_BLOCK)?.get(index % PER_BLOCK)
    }
    pub fn get_mut(&mut self, index: usize) -> Option<&mut Booking> {
        let at = index / PER_BLOCK;
        let block = match at.cmp(&self.full.len()) {
            Ordering::Less => self.full.get_mut(at)?,
            Ordering::Equal => &mut self.last,
            Ordering::Greater => return None,
        };
        Arc::make_mut(block).get_mut(index % PER_BLOCK)
    }

    /// Bookings of `user`, the newest first.
    pub fn of_user(&self, user: UserId) -> impl Iterator<Item = &Booking> {
        let index_of = |number: u32| number.checked_sub(1).map(|index| index as usize);
        let first = self.newest.get(user).and_then(index_of);
        let before = move |&at: &usize| self.before.get(at).copied().and_then(index_of);
        let all = std::iter::successors(first, before).filter_map(|at| self.get(at));
        all.filter(|booking| !booking.is_collected())
    }

    pub fn push(&mut self, booking: Booking) {
        let number = u32::try_from(self.len() + 1).unwrap_or(u32::MAX);
        self.before.push(self.newest.insert(booking.user, number).unwrap_or(0));
        if self.last.len() == PER_BLOCK {
            let next = Arc::new(Vec::with_capacity(PER_BLOCK));
            self.full.push(std::mem::replace(&mut self.last, next));
        }
        let last = Arc::make_mut(&mut self.last);
        if last.len() == last.capacity() {
            // The first block starts small, since most events have either few bookings or very many. A copied block
            // has no spare room either, and must not grow past a block's size.
            let capacity = if last.is_empty() { 1 } else { (4 * last.len()).min(PER_BLOCK) };
            last.reserve_exact(capacity - last.len());
        }
        last.push(booking);
    }

    pub fn iter(&self) -> impl Iterator<Item = &Booking> + Clone {
        self.iter_from(0)
    }

    /// Returns the bookings from `index` on, without visiting earlier ones.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = &Booking> + Clone {
        let blocks = (index / PER_BLOCK..).map_while(|at| self.block_at(at));
        blocks.flat_map(|block| block.iter()).skip(index % PER_BLOCK)
    }
}

impl Extend<Booking> for Bookings {
    fn extend<I: IntoIterator<Item = Booking>>(&mut self, bookings: I) {
        for booking in bookings {
            self.push(booking);
        }
    }
}
