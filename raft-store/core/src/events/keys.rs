//! The index of an event's idempotency keys: finds the booking or the refusal that answered a request (P4).
//!
//! Every hold adds an entry, so an entry is small: 32 bits of the key's hash, and the number of its booking or refusal.
//! The key itself is read from there.
//!
//! The code handles these failures:
//! - Two keys have the same hash: both have an entry, and a lookup compares the whole user and key.
//! - A key is used again after its refusal was forgotten: the new entry replaces the old one.
//! - An event has had more refusals than an entry can count: few are remembered at once, so the low bits suffice.

use std::num::NonZeroU32;

use rowlock_proto::ids::{BOOKINGS_PER_EVENT_MAX, RequestKey, UserId};

use super::event::{Event, REFUSALS_PER_EVENT_MAX};
use crate::table::{Key, Table};

/// The bit that marks the number of a refusal.
const REFUSAL: u32 = 1 << 31;
const _: () =
    assert!(BOOKINGS_PER_EVENT_MAX < REFUSAL && REFUSALS_PER_EVENT_MAX < REFUSAL as usize);

/// The booking or the refusal that answered the request with a given idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyOwner {
    Booking(u32),
    Refusal(u64),
}

pub(crate) type Keys = Table<KeyEntry, ()>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KeyEntry {
    hash: u32,
    /// The number of a booking, or `REFUSAL` and the low bits of the number of a refusal.
    owner: NonZeroU32,
}

impl Key for KeyEntry {
    /// Leaves the owner out, so that a lookup can find the entry's bucket.
    fn hash(self) -> u64 {
        u64::from(self.hash) << 16
    }
}

fn hash_of(request: (UserId, RequestKey)) -> u32 {
    u32::try_from(request.hash() >> 32).unwrap_or(0)
}

fn low_bits(number: u64) -> u32 {
    u32::try_from(number % u64::from(REFUSAL)).unwrap_or(0)
}

impl KeyEntry {
    fn new(request: (UserId, RequestKey), owner: KeyOwner) -> Self {
        let owner = match owner {
            KeyOwner::Booking(seq) => seq,
            KeyOwner::Refusal(number) => REFUSAL | low_bits(number),
        };
        let owner = NonZeroU32::new(owner).expect("bookings are numbered from 1");
        Self { hash: hash_of(request), owner }
    }

    /// Returns the number of the entry's booking; `None` for a refusal.
    pub(crate) fn booking(self) -> Option<u32> {
        Some(self.owner.get()).filter(|owner| owner & REFUSAL == 0)
    }
}

impl Event {
    /// Returns the booking or the remembered refusal that answered a user's request.
    pub(crate) fn key_owner(&self, request: (UserId, RequestKey)) -> Option<KeyOwner> {
        let hash = hash_of(request);
        let bucket = self.by_key.probe(KeyEntry { hash, owner: NonZeroU32::MIN });

        // Different keys can share a hash, so the whole user and key are compared.
        let mut candidates =
            bucket.filter(|entry| entry.hash == hash).filter_map(|entry| self.request_of(entry));
        candidates.find(|&(candidate, _)| candidate == request).map(|(_, owner)| owner)
    }

    fn request_of(&self, entry: KeyEntry) -> Option<((UserId, RequestKey), KeyOwner)> {
        if let Some(seq) = entry.booking() {
            let booking = self.booking(seq)?;
            return Some((booking.hold_request(), KeyOwner::Booking(seq)));
        }

        // The entry has only the low bits of the refusal's number, so the distance from the oldest one may wrap.
        let position = entry.owner.get().wrapping_sub(low_bits(self.refusals_from)) % REFUSAL;
        let refusal = self.refusals.get(position as usize)?;
        let number = self.refusals_from + u64::from(position);
        Some(((refusal.user, refusal.key), KeyOwner::Refusal(number)))
    }

    /// Makes `owner` the answer to a request, in place of any earlier one.
    pub(crate) fn put_key(&mut self, request: (UserId, RequestKey), owner: KeyOwner) {
        if let Some(earlier) = self.key_owner(request) {
            self.remove_key(request, earlier);
        }
        self.by_key.insert(KeyEntry::new(request, owner), ());
    }

    /// Builds the index, once the bookings and refusals are loaded.
    pub(super) fn rebuild_keys(&mut self) {
        self.by_key.clear();

        // Refusals come first. If a key was refused and later granted, the booking then replaces the refusal.
        for (position, number) in (0..self.refusals.len()).zip(self.refusals_from..) {
            if let Some(refusal) = self.refusals.get(position) {
                self.put_key((refusal.user, refusal.key), KeyOwner::Refusal(number));
            }
        }

        for index in 0..self.booking_count() {
            let seq = self.numbering().seq_at(index);
            if let Some(booking) = self.booking(seq) {
                self.put_key(booking.hold_request(), KeyOwner::Booking(seq));
            }
        }
    }

    /// Forgets a request, unless it has got another answer than `owner` since.
    pub(crate) fn remove_key(&mut self, request: (UserId, RequestKey), owner: KeyOwner) {
        self.by_key.remove(KeyEntry::new(request, owner));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use rowlock_proto::error_code::ErrorCode;
    use rowlock_proto::ids::{EventId, SeatMapHash, VenueId};
    use rowlock_proto::seat_map::SeatMap;
    use rowlock_types::{EventSpec, Refusal};

    use super::*;
    use crate::events::event::{REFUSAL_MEMORY_MS, Remembered};
    use crate::seats::layout::Layout;

    const USER: UserId = UserId(5);

    fn event() -> Event {
        let spec = EventSpec {
            name: "Gala".to_owned(),
            description: "An evening".to_owned(),
            category: "concert".to_owned(),
            venue: VenueId(7),
            venue_name: "Hall".to_owned(),
            city: "Town".to_owned(),
            country: "Land".to_owned(),
            position_e6: Some((52_520_000, -13_405_000)),
            date_ms: 1_000_000_000,
            sale_start_ms: 0,
            currency: *b"EUR",
            prices: vec![8_000, 5_000],
            image_url: String::new(),
            hold_ttl_ms: 600_000,
            max_seats_per_user: 0,
            map: SeatMapHash([0; 32]),
            time_zone: String::new(),
            organisation: None,
        };
        Event::new(EventId(1), 1, spec, Arc::new(Layout::of(&SeatMap::default())))
    }

    fn refuse(event: &mut Event, key: RequestKey, at_ms: u64) -> Option<KeyOwner> {
        let refusal = Refusal::of(ErrorCode::SeatTaken);
        let remembered =
            || Remembered { user: USER, key, fingerprint: 0, index: 1, at_ms, refusal };
        event.remember_refusal(USER, at_ms, remembered).1.map(KeyOwner::Refusal)
    }

    #[test]
    fn p4_keys_with_the_same_hash_keep_their_own_answers() {
        let mut seen = BTreeMap::new();
        let mut keys = (1..10_000_000).map(RequestKey);
        let same = keys.find_map(|key| Some((seen.insert(hash_of((USER, key)), key)?, key)));
        let (one, other) = same.unwrap();
        let mut event = event();
        let first = refuse(&mut event, one, 0);
        assert_eq!(event.key_owner((USER, other)), None);
        let second = refuse(&mut event, other, 1);
        assert_eq!([one, other].map(|key| event.key_owner((USER, key))), [first, second]);
        event.forget_refusals(REFUSAL_MEMORY_MS + 1);
        assert_eq!([one, other].map(|key| event.key_owner((USER, key))), [None, second]);
    }

    #[test]
    fn p4_key_that_is_refused_again_keeps_only_its_later_answer() {
        let (mut event, key) = (event(), RequestKey(1));
        refuse(&mut event, key, 0);
        let later = refuse(&mut event, key, 1);
        assert_eq!((event.key_owner((USER, key)), event.by_key.sorted().len()), (later, 1));
        event.forget_refusals(REFUSAL_MEMORY_MS + 1);
        assert_eq!(event.key_owner((USER, key)), later);
    }

    #[test]
    fn p4_refusals_are_found_where_their_low_bits_wrap_around() {
        let mut event = event();
        let from = 3 * u64::from(REFUSAL) - 2;
        event.refusals_from = from;
        let keys = [1, 2, 3, 4].map(RequestKey);
        let stored = keys.map(|key| refuse(&mut event, key, 0));
        assert_eq!(stored, [0, 1, 2, 3].map(|later| Some(KeyOwner::Refusal(from + later))));
        assert_eq!(keys.map(|key| event.key_owner((USER, key))), stored);
    }
}
