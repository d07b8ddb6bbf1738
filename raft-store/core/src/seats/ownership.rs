//! The owners of an event's places, and the only code that changes them.
//!
//! Invariants:
//! - `owners[seat]` is the number of the one booking that owns the seat, or 0 (P1).
//! - A booking owns all its places that are not gone, or none, as its state says (P2).
//! - `counts`, `taken` and `areas` are the sums of what bookings own and what is blocked. No area is over its capacity.
//! - Bookings get rising numbers (`numbering.rs`), and keep them.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::BookingState::{
    self, Capturing, Confirmed, Expired, Held, Paying, RefundDue, Refunded, Released,
};
use rowlock_proto::ids::UserId;
use rowlock_types::{AreaCounts, AreaLine, BookingTerms, SeatCounts};

use super::blocked::{AreaReason, Blocked};
use super::booking::{Booking, Place, Places, seat_count};
use super::bookings::Bookings;
use super::free_index::Free;
use super::layout::Layout;
use super::numbering::Numbering;
use super::owners::Owners;
use super::priced_seats::PricedSeats;

/// Every step that a booking's state may take.
const TRANSITIONS: &[(BookingState, BookingState)] = &[
    (Held, Paying),
    // The hold is sold without a provider, or a payment attempt that had ended succeeds after all.
    (Held, Confirmed),
    (Held, Released),
    (Held, Expired),
    (Paying, Capturing),
    (Paying, Confirmed),
    (Capturing, Confirmed),
    // The payment was declined.
    (Paying, Held),
    (Capturing, Held),
    // A payment succeeds after the hold has ended. The booking is confirmed if its places are still free, and is
    // refunded otherwise.
    (Released, Confirmed),
    (Expired, Confirmed),
    (Released, RefundDue),
    (Expired, RefundDue),
    (Confirmed, Refunded),
    // A collected booking is stored as expired.
    (Released, Expired),
];

/// A booking's claim on its places: it holds them, has bought them, or does not own them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    None,
    Held,
    Sold,
}

impl Claim {
    pub(crate) const fn of(state: BookingState) -> Self {
        match state {
            Held | Paying | Capturing => Self::Held,
            Confirmed => Self::Sold,
            Released | Expired | RefundDue | Refunded => Self::None,
        }
    }
}

const fn is_in_payment(state: BookingState) -> bool {
    matches!(state, Paying | Capturing)
}

/// Describes places that changed between free, held and sold. Higher layers use it to update their own counts.
#[derive(Debug)]
#[must_use]
pub(crate) struct Moved {
    pub user: UserId,
    pub terms: BookingTerms,
    pub places: Places,
    pub from: Claim,
    pub to: Claim,
}

/// The seats and bookings of one event.
#[derive(Clone, Debug)]
pub(crate) struct Seats {
    layout: Arc<Layout>,
    /// For each seat, the number of the booking that owns it, or 0 if it has no owner. Empty until the first seat is
    /// held.
    owners: Owners,
    blocked: Blocked,
    bookings: Bookings,
    /// True if the three fields above are on disk only.
    evicted: bool,
    numbering: Numbering,

    // Derived from the owners, the bookings and the blocked seats.
    counts: SeatCounts,
    /// Number of bookings that are in payment.
    open_attempts: u32,
    /// Number of owned or blocked seats in each category. Empty until the first seat is held or blocked.
    taken: Vec<u32>,
    areas: Vec<AreaCounts>,
    /// One index of free seats for each sales channel. The channel's first best-available search builds it.
    free: BTreeMap<u8, Free>,
}

/// The part of [`Seats`] that is stored on disk. It holds the data while an event is being loaded or evicted.
#[derive(Clone, Debug, Default)]
pub(crate) struct StoredSeats {
    pub owners: Owners,
    pub blocked: Blocked,
    pub bookings: Bookings,
    pub numbering: Numbering,
}

/// Changes of ownership.
impl Seats {
    /// Adds a new hold under the next number, and gives it all its places. The caller has checked that they are free.
    pub(crate) fn hold(&mut self, booking: Booking) -> Moved {
        let seq = booking.seq();
        let places = booking.places();
        assert_eq!(booking.state, Held, "a booking begins as a hold");
        assert_eq!(seq, self.next_seq(), "a booking gets the next number");

        self.bookings.push(booking);
        self.move_places(seq, places, Claim::None, Claim::Held)
    }

    /// Skips the numbers that a restore may have lost. Returns false if that is done already.
    pub(crate) fn skip_numbers(&mut self, restore: u64, now_ms: u64) -> bool {
        let index = self.next_index();
        self.numbering.skip(restore, index, now_ms)
    }

    /// Changes the state of a booking, and takes, sells or gives back all its places accordingly.
    pub(crate) fn transition(&mut self, seq: u32, state: BookingState) -> Moved {
        let booking = self.booking_mut(seq).expect("the caller has found the booking");
        let step = (booking.state, state);
        assert!(TRANSITIONS.contains(&step), "illegal transition of a booking: {step:?}");

        let from = Claim::of(booking.state);
        let to = Claim::of(state);
        booking.state = state;
        // A step such as `Held` to `Paying` changes no owner and no count, so it moves no place.
        let places = if from == to { Places::default() } else { booking.places() };

        self.open_attempts += u32::from(is_in_payment(state));
        self.open_attempts -= u32::from(is_in_payment(step.0));
        self.move_places(seq, places, from, to)
    }

    /// Takes some places back from a booking, which keeps the others.
    pub(crate) fn give_up(&mut self, seq: u32, numbers: &[u32]) -> Moved {
        let (booking, claim) = self.booking_with_claim(seq);
        let given_up = (0..booking.place_count()).filter(|number| numbers.contains(number));
        let places = booking.places_numbered(given_up);

        booking.extras_mut().mark_gone(numbers);
        self.move_places(seq, places, claim, Claim::None)
    }

    /// Frees the places that a booking offers in an exchange, so that a search can find them too. The same command
    /// must cancel or finish the exchange.
    pub(crate) fn begin_exchange(&mut self, seq: u32, given: &[u32]) -> Moved {
        let (booking, claim) = self.booking_with_claim(seq);
        let places = booking.places_numbered(given.iter().copied());
        self.move_places(seq, places, claim, Claim::None)
    }

    /// Gives the offered places back to a booking whose exchange was refused.
    pub(crate) fn cancel_exchange(&mut self, seq: u32, given: &[u32]) -> Moved {
        let (booking, claim) = self.booking_with_claim(seq);
        let places = booking.places_numbered(given.iter().copied());
        self.move_places(seq, places, Claim::None, claim)
    }

    /// Gives a booking the places `added`, with their prices and ticket types, for those that it offered.
    pub(crate) fn finish_exchange(
        &mut self,
        seq: u32,
        given: &[u32],
        added: &[(Place, u64)],
        types: &[u8],
    ) -> Moved {
        let (booking, claim) = self.booking_with_claim(seq);
        let first = booking.place_count();
        booking.exchange(given, added, types);
        let places = booking.places_numbered(first..booking.place_count());
        self.move_places(seq, places, Claim::None, claim)
    }

    /// Gives new places to a hold that has offered all its own with [`Self::begin_exchange`], and forgets the old ones.
    pub(crate) fn regrant(
        &mut self,
        seq: u32,
        seats: PricedSeats,
        areas: Vec<AreaLine>,
        types: Vec<u8>,
    ) -> Moved {
        let (booking, claim) = self.booking_with_claim(seq);
        assert_eq!(claim, Claim::Held, "only a hold is granted again");
        booking.regrant(seats, areas, types);
        let places = booking.places();
        self.move_places(seq, places, Claim::None, claim)
    }

    /// Gives a booking, with its places, to another user.
    pub(crate) fn set_user(&mut self, seq: u32, user: UserId, terms: BookingTerms) {
        self.booking_mut(seq).expect("the caller has found the booking").terms = terms;
        self.bookings.set_user(self.numbering.index_after(seq), user);
    }

    /// Erases a booking that ended unpaid. Its number is not used again.
    pub(crate) fn erase_booking(&mut self, seq: u32) {
        if self.booking(seq).is_some_and(|booking| booking.state != Expired) {
            let moved = self.transition(seq, Expired);
            assert_eq!(moved.from, Claim::None, "a booking that owns places is not collected");
        }
        if let Some(booking) = self.booking_mut(seq) {
            booking.erase();
        }
    }

    /// Returns a booking that owns its places, and whether they are held or sold.
    fn booking_with_claim(&mut self, seq: u32) -> (&mut Booking, Claim) {
        let booking = self.booking_mut(seq).expect("the caller has found the booking");
        let claim = Claim::of(booking.state);
        assert_ne!(claim, Claim::None, "single places move only while a booking owns places");
        (booking, claim)
    }

    fn move_places(&mut self, seq: u32, places: Places, from: Claim, to: Claim) -> Moved {
        let booking = self.booking_or_collected(seq).expect("the caller has found the booking");
        let user = booking.user;
        let terms = booking.terms;

        if from == Claim::None {
            self.take(seq, &places);
        } else if to == Claim::None {
            self.give_back(seq, &places);
        }
        self.update_counts(&places, from, to);

        Moved { user, terms, places, from, to }
    }

    /// P1: the only code that gives a seat to a booking.
    fn take(&mut self, seq: u32, places: &Places) {
        for &seat in &places.seats {
            assert!(self.is_free(seat), "a seat is given only while it is available");
            self.set_owner(seat, seq);
        }

        // Places in areas have no owner to record. `update_counts` counts them.
        for &(area, count) in &places.areas {
            assert!(self.has_room(area, count), "places are given only while there is room");
        }
    }

    /// P1: the only code that takes a seat from a booking.
    fn give_back(&mut self, seq: u32, places: &Places) {
        for &seat in &places.seats {
            assert_eq!(self.owner(seat), Some(seq), "only its owner gives a seat back");
            self.set_owner(seat, 0);
        }
    }

    fn set_owner(&mut self, seat: u32, owner: u32) {
        self.owners.allocate(self.layout.categories.len());
        self.owners.set(usize::try_from(seat).unwrap_or(usize::MAX), owner);
        self.count_seat(seat, owner == 0);
    }

    /// Updates the counts of available, held and sold places after their claim changed.
    fn update_counts(&mut self, places: &Places, from: Claim, to: Claim) {
        let step = |held: &mut u32, sold: &mut u32, count: u32| {
            let part = |claim: Claim, of: Claim| if claim == of { count } else { 0 };
            *held = *held + part(to, Claim::Held) - part(from, Claim::Held);
            *sold = *sold + part(to, Claim::Sold) - part(from, Claim::Sold);
        };

        let SeatCounts { available, held, sold, .. } = &mut self.counts;
        let unblocked = *available + *held + *sold;
        step(held, sold, seat_count(&places.seats));
        *available = unblocked - *held - *sold;

        for &(area, count) in &places.areas {
            if let Some(area) = self.areas.get_mut(usize::from(area)) {
                step(&mut area.held, &mut area.sold, count);
            }
        }
    }

    /// Counts a seat as free, or as taken, in its category.
    fn count_seat(&mut self, seat: u32, free: bool) {
        self.seat_changed(seat);

        let Some(category) = self.layout.category(Place::Seat(seat)) else { return };
        if self.taken.is_empty() {
            self.taken = vec![0; self.layout.category_count];
        }
        if let Some(taken) = self.taken.get_mut(usize::from(category)) {
            *taken = if free { *taken - 1 } else { *taken + 1 };
        }
    }
}

/// Blocking, and the capacity of areas.
impl Seats {
    /// Takes a seat without an owner out of sale. Returns false if it was blocked already.
    pub(crate) fn block(&mut self, seat: u32, reason: Arc<str>) -> bool {
        assert_eq!(self.owner(seat), Some(0), "a seat is blocked only while it has no owner");
        let is_new = self.blocked.seats.insert(seat, reason).is_none();
        if is_new {
            self.counts.available -= 1;
            self.counts.blocked += 1;
            self.count_seat(seat, false);
        }
        is_new
    }

    /// Records whether a blocked seat was removed from the plan.
    pub(crate) fn set_removed(&mut self, seat: u32, is_removed: bool) {
        if is_removed {
            self.blocked.removed.insert(seat);
        } else {
            self.blocked.removed.remove(&seat);
        }
    }

    /// Unblocks a seat. Returns false if it was not blocked.
    pub(crate) fn unblock(&mut self, seat: u32) -> bool {
        self.set_removed(seat, false);
        let was_blocked = self.blocked.seats.remove(&seat).is_some();
        if was_blocked {
            self.counts.blocked -= 1;
            self.counts.available += 1;
            self.count_seat(seat, true);
        }
        was_blocked
    }

    /// Sets the number of places that are blocked for a reason. The caller has checked that there is room.
    pub(crate) fn set_blocked(&mut self, reason: AreaReason, count: u32) {
        let before = self.blocked.places.remove(&reason).unwrap_or(0);
        if let Some(area) = self.areas.get_mut(usize::from(reason.0)) {
            area.blocked = area.blocked - before + count;
        }
        if count > 0 {
            self.blocked.places.insert(reason, count);
        }
    }

    /// Sets the number of days of the event. An area's capacity is multiplied by it, since a place that is taken on
    /// Friday is free again on Saturday. The caller has checked that the taken places still fit.
    pub(crate) fn set_days(&mut self, days: u32) {
        for (area, &(_, places)) in self.areas.iter_mut().zip(&self.layout.areas) {
            area.capacity = places.saturating_mul(days);
        }
    }
}

/// Construction, loading and eviction.
impl Seats {
    /// Returns seats that are all free.
    pub(crate) fn new(layout: Arc<Layout>) -> Self {
        let total = u32::try_from(layout.categories.len()).unwrap_or(u32::MAX);
        Self {
            owners: Owners::default(),
            blocked: Blocked::default(),
            bookings: Bookings::default(),
            evicted: false,
            numbering: Numbering::default(),
            counts: SeatCounts { total, available: total, ..SeatCounts::default() },
            open_attempts: 0,
            taken: Vec::new(),
            areas: layout.empty_area_counts(),
            free: BTreeMap::new(),
            layout,
        }
    }

    /// Builds the seats from their records. Returns `None` if owners and bookings disagree, which happens if the
    /// records were written at different log indexes.
    pub(crate) fn load(layout: Arc<Layout>, stored: StoredSeats) -> Option<Self> {
        let StoredSeats { owners, blocked, bookings, numbering } = stored;
        let mut seats = Self { owners, blocked, bookings, numbering, ..Self::new(layout) };
        let mut counts = seats.counts;
        let mut areas = seats.areas_without_owners(1);
        counts.blocked = u32::try_from(seats.blocked.seats.len()).unwrap_or(u32::MAX);
        let add = |sum: &mut u32, more: u32| *sum = sum.saturating_add(more);

        for (seq, booking) in seats.numbered() {
            let sold = match Claim::of(booking.state) {
                Claim::None => continue,
                Claim::Held => false,
                Claim::Sold => true,
            };
            let places = booking.places();
            if places.seats.iter().any(|&seat| seats.owner(seat) != Some(seq)) {
                return None;
            }
            add(if sold { &mut counts.sold } else { &mut counts.held }, seat_count(&places.seats));
            for &(area, count) in &places.areas {
                if let Some(area) = areas.get_mut(usize::from(area)) {
                    add(if sold { &mut area.sold } else { &mut area.held }, count);
                }
            }
        }

        // Every booking owns its seats. Equal counts show that no other seat has an owner.
        let owned = counts.held.saturating_add(counts.sold);
        if seats.owners().filter(|&owner| owner != 0).count() != owned as usize {
            return None;
        }

        counts.available = counts.total.saturating_sub(counts.blocked).saturating_sub(owned);
        seats.taken = seats.count_taken();
        seats.open_attempts = seats.count_open_attempts();
        seats.counts = counts;
        seats.areas = areas;
        Some(seats)
    }

    /// Changes to a layout with at least as many seats and areas, and counts again. No owner changes (P1).
    pub(crate) fn set_layout(&mut self, layout: Arc<Layout>) {
        self.assert_whole();
        let mut stored = self.evict();
        stored.owners.grow(layout.categories.len());
        *self = Self::load(layout, stored).expect("the new layout has every owned seat");
    }

    /// Takes the owners, blocked places and bookings out of memory, and keeps the counts.
    pub(crate) fn evict(&mut self) -> StoredSeats {
        self.evicted = true;
        self.free.clear();
        StoredSeats {
            owners: std::mem::take(&mut self.owners),
            blocked: std::mem::take(&mut self.blocked),
            bookings: std::mem::take(&mut self.bookings),
            numbering: self.numbering.clone(),
        }
    }

    /// Asserts that owners and bookings are in memory. Without this check, code that forgot to load a cold event would
    /// treat its sold seats as free.
    pub(crate) fn assert_whole(&self) {
        assert!(!self.evicted, "a cold event is read back before it is looked into");
    }
}

/// Accessors. Callers of `booking_mut` must not replace the booking, or change which places it has.
impl Seats {
    pub(crate) fn booking(&self, seq: u32) -> Option<&Booking> {
        self.booking_or_collected(seq).filter(|booking| !booking.is_collected())
    }

    pub(crate) fn booking_mut(&mut self, seq: u32) -> Option<&mut Booking> {
        self.assert_whole();
        let booking = self.bookings.get_mut(self.numbering.index_of(seq)? as usize);
        booking.filter(|booking| !booking.is_collected())
    }

    /// Returns a booking, even if it was collected.
    pub(crate) fn booking_or_collected(&self, seq: u32) -> Option<&Booking> {
        self.assert_whole();
        self.bookings.get(self.numbering.index_of(seq)? as usize)
    }

    pub(crate) const fn numbering(&self) -> &Numbering {
        &self.numbering
    }

    fn next_index(&self) -> u32 {
        u32::try_from(self.bookings.len()).unwrap_or(u32::MAX)
    }

    pub(crate) fn next_seq(&self) -> u32 {
        self.numbering.seq_at(self.next_index())
    }

    /// Returns all bookings with their numbers, also collected ones, which have no id.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (u32, &Booking)> {
        (0..).map(|index| self.numbering.seq_at(index)).zip(self.bookings.iter())
    }

    pub(crate) const fn bookings(&self) -> &Bookings {
        &self.bookings
    }

    /// Returns the number of the booking that owns the seat, or 0 if it has no owner. Returns `None` if there is no
    /// such seat.
    pub(crate) fn owner(&self, seat: u32) -> Option<u32> {
        let owner = self.stored_owners().get(usize::try_from(seat).ok()?);
        owner.or_else(|| (seat < self.counts.total).then_some(0))
    }

    /// Returns the owner of each seat, in order.
    pub(crate) fn owners(&self) -> impl Iterator<Item = u32> {
        let total = self.layout.categories.len();
        self.stored_owners().range(0..total).chain(std::iter::repeat(0)).take(total)
    }

    /// Returns the owners as they are stored; empty if nobody has ever owned a seat.
    pub(crate) fn stored_owners(&self) -> &Owners {
        self.assert_whole();
        &self.owners
    }

    /// Returns true if the seat has no owner and is not blocked.
    pub(crate) fn is_free(&self, seat: u32) -> bool {
        self.owner(seat) == Some(0)
            && (self.blocked.seats.is_empty() || !self.blocked.seats.contains_key(&seat))
    }

    pub(crate) fn has_room(&self, area: u16, count: u32) -> bool {
        self.areas.get(usize::from(area)).is_some_and(|area| area.available() >= count)
    }

    pub(crate) const fn blocked(&self) -> &Blocked {
        &self.blocked
    }

    pub(crate) const fn counts(&self) -> SeatCounts {
        self.counts
    }

    pub(crate) const fn open_attempts(&self) -> u32 {
        self.open_attempts
    }

    fn count_open_attempts(&self) -> u32 {
        let in_payment = self.bookings.iter().filter(|booking| is_in_payment(booking.state));
        u32::try_from(in_payment.count()).unwrap_or(u32::MAX)
    }

    pub(crate) fn areas(&self) -> &[AreaCounts] {
        &self.areas
    }

    /// Returns the number of owned or blocked seats in each category; missing ones are 0.
    pub(crate) fn taken(&self) -> &[u32] {
        &self.taken
    }

    /// Recounts the seats of each category that are owned or blocked.
    pub(crate) fn count_taken(&self) -> Vec<u32> {
        let live = self.bookings.iter().filter(|booking| booking.state.owns_seats());
        let seats = live.flat_map(Booking::current_seats).chain(self.blocked.seats.keys().copied());
        let mut taken = Vec::new();
        for category in seats.filter_map(|seat| self.layout.category(Place::Seat(seat))) {
            taken.resize(self.layout.category_count, 0);
            if let Some(count) = taken.get_mut(usize::from(category)) {
                *count += 1;
            }
        }
        taken
    }

    /// Returns the counts of the areas as if nobody had a place in them.
    pub(crate) fn areas_without_owners(&self, days: u32) -> Vec<AreaCounts> {
        let mut areas = self.layout.empty_area_counts();
        areas.iter_mut().for_each(|area| area.capacity = area.capacity.saturating_mul(days));
        for ((area, _), count) in &self.blocked.places {
            if let Some(area) = areas.get_mut(usize::from(*area)) {
                area.blocked += count;
            }
        }
        areas
    }

    pub(crate) const fn free_indexes(&self) -> &BTreeMap<u8, Free> {
        &self.free
    }

    pub(crate) const fn free_indexes_mut(&mut self) -> &mut BTreeMap<u8, Free> {
        &mut self.free
    }

    /// Marks a seat as changed, so that the next search checks it again.
    pub(crate) fn seat_changed(&mut self, seat: u32) {
        for free in self.free.values_mut() {
            free.touch(&self.layout, seat);
        }
    }
}

#[cfg(test)]
mod tests {
    use rowlock_proto::ids::{BookingId, BookingLocator, EventId, RequestKey};
    use rowlock_proto::seat_map::{Category, Row, Seat, SeatMap, Section, Shape};

    use super::*;
    use crate::seats::booking::Grant;
    use crate::seats::priced_seats::PricedSeats;

    /// Returns a row of four seats, of which booking 1 holds the first two.
    fn two_held() -> Seats {
        let seat =
            |x_mm: i32| Seat { label: x_mm.to_string(), x_mm, y_mm: 0, category: 0, flags: 0 };
        let row = Row {
            label: "1".to_owned(),
            shape: Shape::Line,
            seats: [0, 500, 1_000, 1_500].map(seat).into(),
        };
        let map = SeatMap {
            categories: vec![Category { name: "A".to_owned(), colour: 0 }],
            sections: vec![Section { name: "S".to_owned(), rows: vec![row] }],
            ..SeatMap::default()
        };
        let mut seats = Seats::new(Arc::new(Layout::of(&map)));
        drop(seats.hold(booking(1, &[0, 1])));
        seats
    }

    fn booking(seq: u32, seats: &[u32]) -> Booking {
        let locator = BookingLocator::new(EventId(1).slot(), 1, seq).unwrap();
        Booking::new(Grant {
            id: BookingId::new(locator, 7),
            user: UserId(1),
            seats: PricedSeats::new(seats, vec![0; seats.len()]),
            key: RequestKey(seq.into()),
            fingerprint: 0,
            index: 1,
            created_ms: 0,
            expires_ms: 1,
        })
    }

    #[test]
    fn p2_transitions_move_all_places_of_a_booking() {
        let mut seats = two_held();
        for (state, owners, held, sold) in [
            (Paying, [1, 1, 0, 0], 2, 0),
            (Held, [1, 1, 0, 0], 2, 0),
            (Expired, [0, 0, 0, 0], 0, 0),
            (Confirmed, [1, 1, 0, 0], 0, 2),
            (Refunded, [0, 0, 0, 0], 0, 0),
        ] {
            drop(seats.transition(1, state));
            assert_eq!(seats.owners().collect::<Vec<_>>(), owners, "{state:?}");
            let counts = seats.counts();
            assert_eq!((counts.held, counts.sold, counts.available), (held, sold, 4 - held - sold));
        }
    }

    #[test]
    #[should_panic(expected = "illegal transition")]
    fn transition_outside_the_table_panics() {
        drop(two_held().transition(1, Refunded));
    }

    #[test]
    #[should_panic(expected = "a seat is given only while it is available")]
    fn p1_late_sale_of_a_seat_with_another_owner_panics() {
        let mut seats = two_held();
        drop(seats.transition(1, Expired));
        drop(seats.hold(booking(2, &[1, 2])));
        drop(seats.transition(1, Confirmed));
    }

    #[test]
    fn load_refuses_owners_that_disagree_with_bookings() {
        let mut seats = two_held();
        let (layout, counts, stored) = (Arc::clone(&seats.layout), seats.counts(), seats.evict());
        assert_eq!(Seats::load(Arc::clone(&layout), stored.clone()).unwrap().counts(), counts);
        for (seat, owner) in [(0, 0), (0, 2), (3, 1)] {
            let mut damaged = stored.clone();
            damaged.owners.set(seat, owner);
            assert!(
                Seats::load(Arc::clone(&layout), damaged).is_none(),
                "seat {seat}, owner {owner}"
            );
        }
    }
}
