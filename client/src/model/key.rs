//! Fresh ids and keys.

use std::cell::RefCell;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_proto::shard::hash64;
use rowlock_proto::{BookingId, EventId, OrganisationId, RequestKey, Slot, UserId, VenueId};

thread_local! {
    static SEEDED: RefCell<Option<StdRng>> = const { RefCell::new(None) };
}

/// Draws this thread's request keys from `seed` from now on, or at random again if it is `None`. For simulations, in
/// which no other client's keys can collide.
pub fn seed(seed: Option<u64>) {
    SEEDED.set(seed.map(StdRng::seed_from_u64));
}

/// A key that no other request has.
pub fn request_key() -> RequestKey {
    let seeded = SEEDED.with_borrow_mut(|rng| rng.as_mut().map(|rng| rng.random()));
    RequestKey(seeded.unwrap_or_else(rand::random))
}

/// Returns the idempotency key for one booking's part of a change. Two bookings may be of one event, which takes a key
/// only once.
///
/// The key's lower half is a checksum of its upper half, by which readers of the feed recognise a part. They send no
/// email about it, because the request sends each person one for the whole change. Servers of different releases must
/// agree on this formula.
#[doc(hidden)]
pub fn part_key(request: RequestKey, booking: BookingId) -> RequestKey {
    with_checksum(hash64(&[request.to_bytes(), booking.to_bytes()].concat()))
}

#[doc(hidden)]
pub fn is_part_key(key: RequestKey) -> bool {
    u64::try_from(key.0 >> 64).is_ok_and(|upper| key == with_checksum(upper))
}

fn with_checksum(upper: u64) -> RequestKey {
    let checksum = hash64(&[b"part of a purchase".as_slice(), &upper.to_be_bytes()].concat());
    RequestKey((u128::from(upper) << 64) | u128::from(checksum))
}

/// An event id that no other event has.
pub fn event_id() -> EventId {
    EventId(rand::random())
}

/// A venue id that no other venue has.
pub fn venue_id() -> VenueId {
    VenueId(rand::random())
}

/// An organisation id that no other organisation has.
pub fn organisation_id() -> OrganisationId {
    OrganisationId(rand::random())
}

/// Returns an e-mail address as it is compared and stored: without outer space, in lower case.
pub fn normal_email(email: &str) -> String {
    email.trim().to_lowercase()
}

/// The slot in which an address is claimed.
pub fn email_slot(email: &str) -> Slot {
    Slot::of(normal_email(email).as_bytes())
}

/// A fresh user id in the slot of the address, so that one shard decides who has it.
pub fn user_id_for_email(email: &str) -> UserId {
    UserId::new(email_slot(email), rand::random())
}
