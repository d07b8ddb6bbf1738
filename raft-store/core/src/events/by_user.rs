//! The index of events by user, with which a user's list visits only the events in which the user has booked.
//!
//! It covers the events that are in memory, and is derived from their bookings. It names *candidates*: it compares 24
//! bits of a user's hash, and forgets no user of an event before the event is evicted. The query looks the user up in
//! each candidate, so a needless one changes no answer.
//!
//! Holds are far more frequent than lists, so the index is made for writing. It is a fixed number of unsorted buckets,
//! and a user's first booking of an event appends six bytes to one of them. A hash table would cost that hold a cache
//! miss, take twice the memory or more, and stall the shard whenever it grew. A lookup scans one bucket.
//!
//! Invariants:
//! - An event in memory has one entry for each of its `Bookings::user_hashes`.
//! - At most a quarter of the entries belong to evicted events. Their numbers are reused only once they are purged.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::ids::{EventId, UserId};
use rowlock_proto::shard::mix64;

use super::event::Event;
use crate::seats::bookings::UserHash;
use crate::table::Table;

/// One bucket for each value of a byte. The ends of so few buckets stay in the processor's cache.
const BUCKETS: usize = 1 << u8::BITS;
/// Smallest number of entries by which a bucket grows.
const GROWTH_MIN: usize = 4;

/// A user who has booked an event. It is packed, because padding would add a third.
#[derive(Clone, Copy, Debug)]
#[repr(Rust, packed(2))]
struct Entry {
    /// Two more bytes of the hash that chose the bucket.
    tag: u16,
    /// Position of the event in `EventsByUser::events`.
    number: u32,
}

/// An event that has entries.
#[derive(Clone, Copy, Debug)]
struct Indexed {
    id: EventId,
    entries: usize,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct EventsByUser {
    /// Empty until the first entry is added.
    buckets: Vec<Vec<Entry>>,
    /// `None`: the event was evicted.
    events: Vec<Option<Indexed>>,
    numbers: Table<EventId, u32>,
    /// Numbers that no entry uses.
    vacant: Vec<u32>,
    entries: usize,
    /// Number of those entries whose events were evicted.
    evicted_entries: usize,
}

/// Returns the bucket and the tag of a user.
fn locate(user: UserHash) -> (usize, u16) {
    let [bucket, high, low, _] = user.bits().to_be_bytes();
    (usize::from(bucket), u16::from_be_bytes([high, low]))
}

/// Returns an entry's share in the checksum of its event.
fn checksum((bucket, tag): (usize, u16)) -> u64 {
    mix64(1 << 32 | (bucket as u64) << 16 | u64::from(tag))
}

impl EventsByUser {
    /// Returns all events in memory in which `user` has bookings, and rarely another.
    pub(crate) fn candidates(&self, user: UserId) -> BTreeSet<EventId> {
        let (bucket, tag) = locate(UserHash::of(user));
        let entries = self.buckets.get(bucket).into_iter().flatten();
        let matching = entries.filter(|&&Entry { tag: its_tag, .. }| its_tag == tag);
        matching.filter_map(|entry| self.event_at(entry.number)).collect()
    }

    fn event_at(&self, number: u32) -> Option<EventId> {
        self.events.get(number as usize)?.map(|event| event.id)
    }

    /// Notes that `user` is about to get a booking of `event`.
    pub(super) fn add_user(&mut self, event: &Event, user: UserId) {
        let user = UserHash::of(user);
        if !event.bookings().has_user_hash(user) {
            self.add(event.id, user);
        }
    }

    /// Adds the users of an event that was loaded.
    pub(crate) fn add_event(&mut self, event: &Event) {
        self.remove_event(event.id);
        for user in event.bookings().user_hashes() {
            self.add(event.id, user);
        }
    }

    fn add(&mut self, event: EventId, user: UserHash) {
        let number = self.numbers.get(event).unwrap_or_else(|| self.assign_number(event));
        if let Some(Some(indexed)) = self.events.get_mut(number as usize) {
            indexed.entries += 1;
        }
        self.entries += 1;

        let (bucket, tag) = locate(user);
        let bucket = self.buckets.get_mut(bucket).expect("a byte names a bucket");
        if bucket.len() == bucket.capacity() {
            // Doubling would leave up to half of the memory unused.
            bucket.reserve_exact((bucket.len() / 4).max(GROWTH_MIN));
        }
        bucket.push(Entry { tag, number });
    }

    fn assign_number(&mut self, id: EventId) -> u32 {
        self.buckets.resize_with(BUCKETS, Vec::new);

        let next = u32::try_from(self.events.len()).expect("a shard has fewer than 2^32 events");
        let number = self.vacant.pop().unwrap_or(next);
        let indexed = Some(Indexed { id, entries: 0 });
        match self.events.get_mut(number as usize) {
            Some(vacant) => *vacant = indexed,
            None => self.events.push(indexed),
        }

        self.numbers.insert(id, number);
        number
    }

    /// Removes an event whose bookings leave memory.
    pub(crate) fn remove_event(&mut self, id: EventId) {
        let Some(number) = self.numbers.get(id) else { return };
        self.numbers.remove(id);
        let removed = self.events.get_mut(number as usize).and_then(Option::take);
        self.evicted_entries += removed.map_or(0, |event| event.entries);

        // An event's entries may be in any bucket, so one pass serves many evictions.
        if self.evicted_entries * 4 > self.entries {
            self.purge();
        }
    }

    /// Drops the entries of evicted events.
    fn purge(&mut self) {
        let events = &self.events;
        for bucket in &mut self.buckets {
            bucket.retain(|entry| matches!(events.get(entry.number as usize), Some(Some(_))));
            bucket.shrink_to_fit();
        }
        self.entries -= std::mem::take(&mut self.evicted_entries);

        let unused = (0_u32..).zip(events).filter(|(_, event)| event.is_none());
        self.vacant = unused.map(|(number, _)| number).collect();
    }

    /// Returns true if the index has exactly the users of `events`. It compares a checksum for each event, because a
    /// lookup of each user would hold the shard's lock for seconds.
    pub(crate) fn matches<'a>(&self, events: impl Iterator<Item = &'a Event>) -> bool {
        let expected = events.filter_map(|event| {
            let users = event.bookings().user_hashes();
            let sum = users.map(locate).map(checksum).reduce(u64::wrapping_add)?;
            Some((event.id, sum))
        });
        let stored_entries: usize = self.buckets.iter().map(Vec::len).sum();

        stored_entries == self.entries && self.checksums() == expected.collect()
    }

    fn checksums(&self) -> BTreeMap<EventId, u64> {
        let mut sums = vec![0_u64; self.events.len()];
        for (bucket, entries) in self.buckets.iter().enumerate() {
            for &Entry { tag, number } in entries {
                if let Some(sum) = sums.get_mut(number as usize) {
                    *sum = sum.wrapping_add(checksum((bucket, tag)));
                }
            }
        }

        let events = self.events.iter().zip(sums);
        events.filter_map(|(event, sum)| Some((event.as_ref()?.id, sum))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(index: &mut EventsByUser, event: u128, user: u128) {
        index.add(EventId(event), UserHash::of(UserId(user)));
    }

    fn bytes(index: &EventsByUser) -> usize {
        index.buckets.iter().map(Vec::capacity).sum::<usize>() * size_of::<Entry>()
    }

    /// Returns 10,000 events with ten users each. User 0 has booked every thousandth.
    fn large_index() -> EventsByUser {
        let mut index = EventsByUser::default();
        for event in 0..10_000 {
            for user in 1..=10 {
                add(&mut index, event, event * 10 + user);
            }
            if event % 1_000 == 0 {
                add(&mut index, event, 0);
            }
        }
        index
    }

    #[test]
    fn lookup_among_ten_thousand_events_names_hardly_any_of_other_users() {
        let index = large_index();
        let own: BTreeSet<EventId> = (0..10).map(|step| EventId(step * 1_000)).collect();
        assert!(index.candidates(UserId(0)).is_superset(&own));

        let mut visited = 0;
        for user in 1..=1_000 {
            let candidates = index.candidates(UserId(user));
            assert!(candidates.contains(&EventId((user - 1) / 10)));
            visited += candidates.len();
        }
        assert!(visited <= 1_050, "{visited} events for 1,000 lists");
    }

    #[test]
    fn entry_takes_less_than_eight_bytes_and_eviction_frees_them() {
        let mut index = large_index();
        assert!(bytes(&index) < 8 * index.entries, "{} bytes", bytes(&index));

        for event in 0..10_000 {
            index.remove_event(EventId(event));
            assert!(index.evicted_entries * 4 <= index.entries);
        }
        assert_eq!(bytes(&index), 0);
    }

    #[test]
    fn random_additions_and_evictions_match_a_sorted_set() {
        let (mut index, mut plain) = (EventsByUser::default(), BTreeSet::<(u128, u128)>::new());
        let mut dice = 7_u64;
        for _ in 0..3_000 {
            dice = mix64(dice);
            let (user, event) = (u128::from(dice >> 8 & 7), u128::from(dice >> 16 & 31));
            if dice & 7 == 0 {
                index.remove_event(EventId(event));
                plain.retain(|&(_, booked)| booked != event);
            } else if plain.insert((user, event)) {
                add(&mut index, event, user);
            }

            let booked = plain.range((user, 0)..=(user, u128::MAX));
            let booked: BTreeSet<EventId> = booked.map(|&(_, event)| EventId(event)).collect();
            assert_eq!(index.candidates(UserId(user)), booked);
        }
        assert!(index.events.len() < 100, "numbers are reused: {}", index.events.len());
    }
}
