//! The users and events of current holds, in about 16 bytes for each hold.
//!
//! An event numbers its bookings in order, and a booking's ID begins with that number. So holds are
//! kept in groups of consecutive numbers: the ID is implied by the position, the event is stored once, and the holds of
//! a busy sale are appended to memory that is in the cache.

use std::collections::HashMap;

use rowlock_client::types::{BookingId, EventId, UserId};

/// Limit of holds; when it is reached, all are forgotten.
const HOLDS_MAX: usize = 1 << 19;

/// The holds among 64 consecutive bookings of an event.
#[derive(Debug)]
pub struct Group {
    event: EventId,
    /// One bit for each booking; set if it is held.
    held: u64,
    /// One user for each bit that is set, from the lowest.
    users: Vec<UserId>,
}

impl Group {
    const fn new(event: EventId) -> Self {
        Self { event, held: 0, users: Vec::new() }
    }

    /// Returns the index in `users` that belongs to `bit`.
    const fn index(&self, bit: u64) -> usize {
        (self.held & (bit - 1)).count_ones() as usize
    }
}

/// Returns the key of the booking's group, and its bit there.
const fn locate(booking: BookingId) -> (u64, u64) {
    let locator = booking.locator().to_bits();
    (locator / 64, 1 << (locator % 64))
}

#[derive(Debug, Default)]
pub struct Holds {
    pub groups: HashMap<u64, Group>,
    pub len: usize,
}

impl Holds {
    pub fn insert(&mut self, booking: BookingId, user: UserId, event: EventId) {
        if self.len >= HOLDS_MAX {
            self.groups.clear();
            self.len = 0;
        }
        let (key, bit) = locate(booking);
        let group = self.groups.entry(key).or_insert_with(|| Group::new(event));
        // A cluster that was restored gives the numbers of lost events to new ones.
        if group.event != event {
            self.len -= group.users.len();
            *group = Group::new(event);
        }
        let index = group.index(bit);
        if group.held & bit == 0 {
            group.held |= bit;
            group.users.insert(index, user);
            self.len += 1;
        } else {
            group.users[index] = user;
        }
    }

    pub fn remove(&mut self, booking: BookingId) -> Option<(UserId, EventId)> {
        let (key, bit) = locate(booking);
        let group = self.groups.get_mut(&key).filter(|group| group.held & bit != 0)?;
        let index = group.index(bit);
        let hold = (group.users.remove(index), group.event);
        group.held &= !bit;
        self.len -= 1;
        if group.held == 0 {
            self.groups.remove(&key);
        } else if group.users.len() * 8 <= group.users.capacity() {
            // Otherwise a single long hold would keep the memory of a whole group.
            group.users.shrink_to_fit();
        }
        Some(hold)
    }
}
