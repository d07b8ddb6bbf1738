//! The bookings of an event, indexed by number. They are grouped in the same blocks as on disk, so that adding a
//! booking never moves the others in memory.
//!
//! Invariants: every block except the last is full. `newest` and `before` form a linked list for each user, which
//! contains all of that user's bookings that were not garbage-collected.

use rowlock_proto::ids::UserId;

use super::booking::Booking;
use crate::record_key::BOOKINGS_PER_BLOCK;
use crate::table::Table;

const PER_BLOCK: usize = BOOKINGS_PER_BLOCK as usize;

#[derive(Clone, Debug, Default)]
pub struct Bookings {
    blocks: Vec<Vec<Booking>>,
    /// Derived: the number of each user's newest booking.
    newest: Table<UserId, u32>,
    /// Derived: for each booking, the number of the same user's previous booking; 0 if there is none.
    before: Vec<u32>,
}

impl Bookings {
    pub fn len(&self) -> usize {
        self.blocks.last().map_or(0, |last| (self.blocks.len() - 1) * PER_BLOCK + last.len())
    }
    pub const fn is_empty(&self) -> bool {
        self.blocks.is_empty()
    }

    /// Returns the bookings of one state record; none past the end.
    pub fn block(&self, block: u32) -> &[Booking] {
        self.blocks.get(block as usize).map_or(&[], Vec::as_slice)
    }
    pub fn get(&self, index: usize) -> Option<&Booking> {
        self.blocks.get(index / PER_BLOCK)?.get(index % PER_BLOCK)
    }
    pub fn get_mut(&mut self, index: usize) -> Option<&mut Booking> {
        self.blocks.get_mut(index / PER_BLOCK)?.get_mut(index % PER_BLOCK)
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
        self.before.push(self.newest.get(booking.user).unwrap_or(0));
        self.newest.insert(booking.user, number);
        match self.blocks.last_mut() {
            Some(last) if last.len() < PER_BLOCK => last.push(booking),
            // The first block starts small, since most events have either few bookings or very many.
            first => {
                let size = if first.is_none() { 1 } else { PER_BLOCK };
                let mut block = Vec::with_capacity(size);
                block.push(booking);
                self.blocks.push(block);
            }
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &Booking> + Clone {
        self.blocks.iter().flatten()
    }

    /// Returns the bookings from `index` on, without visiting earlier ones.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = &Booking> {
        let blocks = self.blocks.get(index / PER_BLOCK..).unwrap_or_default();
        blocks.iter().flatten().skip(index % PER_BLOCK)
    }
}

impl Extend<Booking> for Bookings {
    fn extend<I: IntoIterator<Item = Booking>>(&mut self, bookings: I) {
        for booking in bookings {
            self.push(booking);
        }
    }
}
