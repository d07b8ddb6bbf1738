//! One event: its seats, its bookings, and the indexes that are derived from them.
//!
//! Invariants:
//! - `owners[seat]` is the number of the one booking that owns the seat, or 0 (P1).
//! - `held + sold` of `counts` are the seats that have an owner; `sold` those of confirmed ones.
//! - `held + sold` of an area are the places of its live bookings; with those that are blocked they are at most
//!   its capacity.
//! - `by_key` has one entry for each booking; `per_user` sums the owned places of each user, but for those
//!   that the desk sells.
//! - Bookings are numbered from 1 without gaps and never removed from their place.
//! - `takings` are the sums of its bookings' money.
//! - All of this is of a whole event. A cold one (`cold.rs`) has only counts, areas, takings and kept places.

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;
use std::ops::Range;
use std::sync::Arc;

use rowlock_proto::BookingState;
use rowlock_proto::ids::{EventId, RequestKey, UserId};
use rowlock_proto::shard::Slot;
use rowlock_types::terms::KeptPlaces;
use rowlock_types::{AreaCounts, BookingTerms, EventSpec, EventState, Refusal, SeatCounts};

use super::door_log::Book;
use super::eviction::Residency;
use super::lifecycle::Life;
use super::requests::Requests;
use super::retention::Retention;
use super::terms::Terms;
use super::terms::usage::is_lapsed;
use super::waiting_room::Queue;
use super::waitlist::Waitlist;
use crate::fault_injection::{RuleBug, injected};
use crate::sales::blocking::Blocked;
use crate::sales::buyers::Buyers;
use crate::sales::risk::Risk;
use crate::seats::booking::{Booking, Places};
use crate::seats::bookings::Bookings;
use crate::seats::free_index::Free;
use crate::seats::layout::Layout;
use crate::seats::ledger::Takings;
use crate::seats::owners::Owners;
use crate::table::Table;

/// Seats of one state record.
pub const SEATS_PER_BLOCK: u32 = 512;
/// Time for which a refusal is remembered.
pub const REFUSAL_MEMORY_MS: u64 = 10 * 60 * 1_000;
/// Refusals that are remembered of one user.
pub const REFUSALS_PER_USER_MAX: u32 = 32;
/// Refusals that are remembered of one event. Past that the oldest are dropped, regardless of their user.
pub const REFUSALS_PER_EVENT_MAX: usize = 65_536;
/// Refusals of one state record.
pub const REFUSALS_PER_BLOCK: u64 = 64;

#[derive(Clone, Debug)]
pub struct Event {
    pub id: EventId,
    /// Slot of the ID. It is a hash, and every command needs it, so it is cached.
    pub slot: Slot,
    pub event_no: u32,
    pub spec: EventSpec,
    pub state: EventState,
    pub created_ms: u64,
    pub revision: u64,
    /// Layout of the map; shared by all its events.
    pub layout: Arc<Layout>,
    /// Number of the booking that owns the seat; 0: nobody. Empty until a seat has its first owner.
    owners: Owners,
    pub blocked: Blocked,
    /// Booking number n is at index n - 1.
    pub bookings: Bookings,
    /// Buyers of bookings that belong to somebody else.
    pub buyers: Buyers,
    /// Orders that may be fraud.
    pub risk: Risk,
    /// Remembered refusals, oldest first; `refusals_from` is the number of the first.
    pub refusals: VecDeque<Remembered>,
    pub refusals_from: u64,
    /// Recent requests of organisers.
    pub requests: Requests,
    /// The waiting room, if there ever was one.
    pub queue: Option<Box<Queue>>,
    pub life: Life,
    pub retention: Retention,
    pub doors: Book,
    /// The waitlist, if there ever was one.
    pub waitlist: Option<Box<Waitlist>>,
    /// Terms on which it is sold, if any were ever set.
    pub terms: Option<Box<Terms>>,

    // Derived; rebuilt after a load.
    pub counts: SeatCounts,
    /// Number of owned or blocked seats in each category. Empty: there were none yet.
    pub taken: Vec<u32>,
    pub areas: Vec<AreaCounts>,
    pub takings: Takings,
    pub by_key: Table<(UserId, RequestKey), KeyOwner>,
    pub per_user: Table<UserId, UserCounts>,
    /// Caches of free seats by the channel of the search, built by the first search for the best seats.
    pub free: BTreeMap<u8, Free>,
    /// Of a cold event: places that are kept for channels, if any. Other events have them in their terms.
    pub kept: Option<Box<KeptPlaces>>,

    /// Not replicated.
    pub residency: Residency,
}

/// Evicted parts of an event, as memory that is yet to be freed.
#[derive(Debug)]
pub struct Left {
    _owners: Owners,
    _blocked: Blocked,
    _bookings: Bookings,
    _buyers: Buyers,
    _risk: Risk,
    _refusals: VecDeque<Remembered>,
    _requests: Requests,
    _by_key: Table<(UserId, RequestKey), KeyOwner>,
    _per_user: Table<UserId, UserCounts>,
    _doors: Book,
    _waitlist: Option<Box<Waitlist>>,
    _terms: Option<Box<Terms>>,
    _free: BTreeMap<u8, Free>,
}

/// User who takes places, and how.
#[derive(Clone, Copy, Debug)]
pub struct Taker {
    pub user: UserId,
    pub terms: BookingTerms,
    /// Bought, not only held.
    pub sold: bool,
}

impl Taker {
    pub const fn of(booking: &Booking, sold: bool) -> Self {
        Self { user: booking.user, terms: booking.terms, sold }
    }
}

/// Booking or refusal that a key was used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyOwner {
    Booking(u32),
    Refusal(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct UserCounts {
    /// Places that the user's live bookings own.
    pub seats: u32,
    /// Places among them that are not paid.
    pub held: u32,
    /// Bookings that ended unpaid.
    pub lapsed: u32,
    pub refusals: u32,
}

/// A refusal that is kept for the repeats of its request (P4).
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Remembered {
    pub user: UserId,
    pub key: RequestKey,
    pub fingerprint: u64,
    pub index: u64,
    pub at_ms: u64,
    pub refusal: Refusal,
}

impl Event {
    /// A draft.
    pub fn new(id: EventId, event_no: u32, spec: EventSpec, layout: Arc<Layout>) -> Self {
        let mut event = Self {
            id,
            slot: id.slot(),
            event_no,
            spec,
            state: EventState::Draft,
            created_ms: 0,
            revision: 0,
            layout,
            owners: Owners::default(),
            blocked: Blocked::default(),
            bookings: Bookings::default(),
            buyers: Buyers::new(),
            risk: Risk::default(),
            refusals: VecDeque::new(),
            refusals_from: 0,
            requests: Requests::new(),
            queue: None,
            life: Life::default(),
            retention: Retention::default(),
            doors: Book::default(),
            waitlist: None,
            terms: None,
            counts: SeatCounts::default(),
            taken: Vec::new(),
            areas: Vec::new(),
            takings: Takings::default(),
            by_key: Table::default(),
            per_user: Table::default(),
            free: BTreeMap::new(),
            kept: None,
            residency: Residency::default(),
        };
        event.counts = event.all_available();
        event.areas = event.layout.no_places_taken();
        event
    }

    /// Asserts that the event is not cold. The seats and bookings of a cold event are on disk, and code that forgot to
    /// read them back would take sold seats for free ones.
    pub fn assert_whole(&self) {
        assert!(!self.residency.is_cold(), "a cold event is read back before it is looked into");
    }

    /// Evicts all data that is on disk, and all that is derived from it.
    pub fn leave(&mut self) -> Left {
        Left {
            _owners: take(&mut self.owners),
            _blocked: take(&mut self.blocked),
            _bookings: take(&mut self.bookings),
            _buyers: take(&mut self.buyers),
            _risk: take(&mut self.risk),
            _refusals: take(&mut self.refusals),
            _requests: take(&mut self.requests),
            _doors: take(&mut self.doors),
            _waitlist: self.waitlist.take(),
            _terms: self.terms.take(),
            _by_key: take(&mut self.by_key),
            _per_user: take(&mut self.per_user),
            _free: take(&mut self.free),
        }
    }

    pub fn booking(&self, seq: u32) -> Option<&Booking> {
        self.booking_ever(seq).filter(|booking| !booking.is_collected())
    }
    pub fn booking_mut(&mut self, seq: u32) -> Option<&mut Booking> {
        self.booking_ever_mut(seq).filter(|booking| !booking.is_collected())
    }
    /// Returns a booking, even if it was collected.
    pub fn booking_ever(&self, seq: u32) -> Option<&Booking> {
        self.assert_whole();
        self.bookings.get(usize::try_from(seq.checked_sub(1)?).ok()?)
    }
    pub fn booking_ever_mut(&mut self, seq: u32) -> Option<&mut Booking> {
        self.assert_whole();
        self.bookings.get_mut(usize::try_from(seq.checked_sub(1)?).ok()?)
    }
    pub fn seat_total(&self) -> u32 {
        u32::try_from(self.layout.categories.len()).unwrap_or(u32::MAX)
    }
    /// The owner's number, 0 if there is none, `None` if there is no such seat.
    pub fn owner(&self, seat: u32) -> Option<u32> {
        self.assert_whole();
        let owner = self.owners.get(usize::try_from(seat).ok()?);
        owner.or_else(|| (seat < self.seat_total()).then_some(0))
    }
    /// The owner of each seat, in order.
    pub fn owners(&self) -> impl Iterator<Item = u32> {
        self.assert_whole();
        let total = usize::try_from(self.seat_total()).unwrap_or(usize::MAX);
        self.owners.range(0..total).chain(std::iter::repeat(0)).take(total)
    }
    /// Returns the owners as they are stored; empty if nobody has ever owned a seat.
    pub fn kept_owners(&self) -> &Owners {
        self.assert_whole();
        &self.owners
    }
    /// Returns true if the seat has no owner and is not blocked.
    pub fn is_free(&self, seat: u32) -> bool {
        self.owner(seat) == Some(0)
            && (self.blocked.seats.is_empty()
                || !self.blocked.seats.contains_key(&seat)
                || injected(RuleBug::BlockedIsFree))
    }
    /// Loads stored owners. Returns false if there are no such seats.
    pub fn load_owners(&mut self, first: usize, owners: &[u32]) -> bool {
        self.owners.allocate(self.layout.categories.len());
        (first..).zip(owners).all(|(seat, &owner)| self.owners.set(seat, owner))
    }
    fn set_owner(&mut self, seat: u32, owner: u32) {
        self.owners.allocate(self.layout.categories.len());
        self.owners.set(usize::try_from(seat).unwrap_or(usize::MAX), owner);
        self.seat_changed(seat);
    }
    /// Marks a seat as changed, so that the next search checks it again.
    pub fn seat_changed(&mut self, seat: u32) {
        for free in self.free.values_mut() {
            free.touch(&self.layout, seat);
        }
    }

    /// Gives `seats` to booking `seq` of `user`. P1: the caller has seen that each is available.
    fn take_seats(&mut self, seats: &[u32], seq: u32, sold: bool) {
        for &seat in seats {
            assert!(self.is_free(seat), "a seat is given only while it is available");
            self.set_owner(seat, seq);
            self.count_seat(seat, false);
        }
        let count = seat_count(seats);
        self.counts.available -= count;
        if sold {
            self.counts.sold += count;
        } else {
            self.counts.held += count;
        }
    }

    /// Takes `seats` back from booking `seq`, which holds them, or has bought them.
    fn return_seats(&mut self, seats: &[u32], seq: u32, sold: bool) {
        for &seat in seats {
            assert_eq!(self.owner(seat), Some(seq), "only its owner gives a seat back");
            self.set_owner(seat, 0);
            self.count_seat(seat, true);
        }
        let count = seat_count(seats);
        *(if sold { &mut self.counts.sold } else { &mut self.counts.held }) -= count;
        self.counts.available += count;
    }

    /// Takes a seat without an owner out of sale.
    pub fn block(&mut self, seat: u32, reason: Arc<str>) {
        if self.blocked.seats.insert(seat, reason).is_none() {
            self.counts.available -= 1;
            self.counts.blocked += 1;
            self.count_seat(seat, false);
        }
        self.seat_changed(seat);
    }

    /// Unblocks a seat. Returns false if it was not blocked.
    pub fn unblock(&mut self, seat: u32) -> bool {
        let was = self.blocked.seats.remove(&seat).is_some();
        if was {
            self.counts.blocked -= 1;
            self.counts.available += 1;
            self.count_seat(seat, true);
            self.seat_changed(seat);
        }
        was
    }

    pub fn has_room(&self, area: u16, count: u32) -> bool {
        self.areas.get(usize::from(area)).is_some_and(|area| area.available() >= count)
    }

    /// Gives places in areas to a booking of `user`. The caller has seen that there is room.
    fn take_areas(&mut self, areas: &[(u16, u32)], sold: bool) {
        self.assert_whole();
        for &(area, count) in areas {
            let Some(area) = self.areas.get_mut(usize::from(area)) else { continue };
            assert!(count <= area.available(), "places are given only while there is room");
            *(if sold { &mut area.sold } else { &mut area.held }) += count;
        }
    }

    /// Takes places back from a booking that holds them, or has bought them.
    fn return_areas(&mut self, areas: &[(u16, u32)], sold: bool) {
        for &(area, count) in areas {
            let Some(area) = self.areas.get_mut(usize::from(area)) else { continue };
            *(if sold { &mut area.sold } else { &mut area.held }) -= count;
        }
    }

    /// Marks what a booking holds as sold. Returns true if its user waits for other places, and may have them now.
    pub fn sell(&mut self, places: &Places, by: Taker) -> bool {
        let seats = seat_count(&places.seats);
        self.counts.held -= seats;
        self.counts.sold += seats;
        for &(area, count) in &places.areas {
            if let Some(area) = self.areas.get_mut(usize::from(area)) {
                area.held -= count;
                area.sold += count;
            }
        }
        self.count(by, |counts| counts.held -= places.count())
    }

    /// Gives free places to booking `seq`. P1: the caller has seen that each of them is free.
    pub fn take(&mut self, places: &Places, seq: u32, by: Taker) {
        self.take_seats(&places.seats, seq, by.sold);
        self.take_areas(&places.areas, by.sold);
        self.count_places(places, by.terms, true);
        self.count(by, |counts| {
            counts.seats += places.count();
            counts.held += if by.sold { 0 } else { places.count() };
        });
    }

    /// Takes places back from booking `seq`, which holds them, or has bought them.
    pub fn give_back(&mut self, places: &Places, seq: u32, by: Taker) {
        self.return_seats(&places.seats, seq, by.sold);
        self.return_areas(&places.areas, by.sold);
        self.count_places(places, by.terms, false);
        self.count(by, |counts| {
            counts.seats -= places.count();
            counts.held -= if by.sold { 0 } else { places.count() };
        });
    }

    /// Updates the counts of a booking's user, who may also be on the waitlist: see `sell`.
    fn count(&mut self, by: Taker, change: impl FnOnce(&mut UserCounts)) -> bool {
        count(&mut self.per_user, by, change);
        self.rebar(by.user)
    }

    /// Counts a booking that ended unpaid, or subtracts one that came back to life after that.
    pub fn count_lapsed(&mut self, by: Taker, more: bool) {
        self.count(by, |counts| {
            counts.lapsed = if more { counts.lapsed + 1 } else { counts.lapsed - 1 };
        });
    }

    /// Remembers a refusal, and drops those that are too old or too many. Returns the numbers of the dropped refusals
    /// and of the new one, whose records must be written.
    pub fn remember_refusal(&mut self, remembered: Remembered) -> (Range<u64>, Option<u64>) {
        self.assert_whole();
        let first = self.refusals_from;
        let now = remembered.at_ms;
        while self.refusals.front().is_some_and(|oldest| {
            oldest.at_ms.saturating_add(REFUSAL_MEMORY_MS) < now
                || self.refusals.len() >= REFUSALS_PER_EVENT_MAX
        }) {
            self.forget_oldest_refusal();
        }
        let gone = first..self.refusals_from;
        let number = self.refusals_from + self.refusals.len() as u64;
        let refused = self.per_user.get(remembered.user).unwrap_or_default().refusals;
        // Past the limit a repeat is judged again. That changes nothing unless seats came back meanwhile, and then it
        // is granted once, since a grant is remembered.
        if refused >= REFUSALS_PER_USER_MAX {
            return (gone, None);
        }
        self.per_user.change(remembered.user, |counts| counts.refusals += 1);
        self.by_key.insert((remembered.user, remembered.key), KeyOwner::Refusal(number));
        self.refusals.push_back(remembered);
        (gone, Some(number))
    }

    /// Drops refusals that are too old to be repeated, and returns their numbers.
    pub fn forget_refusals(&mut self, now_ms: u64) -> Range<u64> {
        self.assert_whole();
        let first = self.refusals_from;
        let is_old = |oldest: &Remembered| oldest.at_ms.saturating_add(REFUSAL_MEMORY_MS) < now_ms;
        while self.refusals.front().is_some_and(is_old) {
            self.forget_oldest_refusal();
        }
        first..self.refusals_from
    }

    fn forget_oldest_refusal(&mut self) {
        let Some(oldest) = self.refusals.pop_front() else { return };
        let key = (oldest.user, oldest.key);
        if self.by_key.get(key) == Some(KeyOwner::Refusal(self.refusals_from)) {
            self.by_key.remove(key);
        }
        self.refusals_from += 1;
        self.per_user.change(oldest.user, |counts| counts.refusals -= 1);
    }

    /// Counts of an event of which nothing is held or sold.
    fn all_available(&self) -> SeatCounts {
        let total = self.seat_total();
        let blocked = u32::try_from(self.blocked.seats.len()).unwrap_or(u32::MAX);
        SeatCounts {
            total,
            available: total.saturating_sub(blocked),
            blocked,
            ..SeatCounts::default()
        }
    }

    /// Rebuilds derived data after the records were loaded. Does not report inconsistencies: a later check finds them.
    pub fn rebuild(&mut self) {
        self.by_key.clear();
        self.per_user.clear();
        self.free.clear();
        let mut counts = self.all_available();
        // Refusals first: a key that was refused, forgotten and then granted belongs to its booking.
        for (number, remembered) in (self.refusals_from..).zip(&self.refusals) {
            let key = (remembered.user, remembered.key);
            self.by_key.insert(key, KeyOwner::Refusal(number));
            self.per_user.change(remembered.user, |counts| counts.refusals += 1);
        }
        let mut areas = self.areas_without_owners();
        let numbered = (1..).zip(self.bookings.iter());
        for (seq, booking) in numbered.filter(|(_, booking)| !booking.is_collected()) {
            self.by_key.insert((booking.user, booking.key), KeyOwner::Booking(seq));
            let sold = booking.state == BookingState::Confirmed;
            let by = Taker::of(booking, sold);
            if is_lapsed(booking.state) {
                count(&mut self.per_user, by, |counts| counts.lapsed += 1);
            }
            if !booking.state.owns_seats() {
                continue;
            }
            let places = booking.places();
            let seats = seat_count(&places.seats);
            let add = |sum: &mut u32, more: u32| *sum = sum.saturating_add(more);
            counts.available = counts.available.saturating_sub(seats);
            add(if sold { &mut counts.sold } else { &mut counts.held }, seats);
            for (area, count) in &places.areas {
                if let Some(area) = areas.get_mut(usize::from(*area)) {
                    add(if sold { &mut area.sold } else { &mut area.held }, *count);
                }
            }
            count(&mut self.per_user, by, |counts| {
                add(&mut counts.seats, places.count());
                add(&mut counts.held, if sold { 0 } else { places.count() });
            });
        }
        self.counts = counts;
        self.taken = self.count_taken();
        self.areas = areas;
        let mut takings = Takings::default();
        for booking in self.bookings.iter() {
            takings.add(&Takings::of(booking, self.total_of(booking)));
        }
        self.takings = takings;
        self.count_terms_again();
        self.doors.count_again(&self.bookings);
    }
}

/// Updates the counts that a user's limits are checked against. Sales at the desk don't count, since they are for
/// others.
fn count(
    per_user: &mut Table<UserId, UserCounts>,
    by: Taker,
    change: impl FnOnce(&mut UserCounts),
) {
    if !by.terms.desk {
        per_user.change(by.user, change);
    }
}

/// A booking has at most `SEATS_PER_HOLD_MAX` seats, so the count fits.
pub fn seat_count(seats: &[u32]) -> u32 {
    u32::try_from(seats.len()).unwrap_or(u32::MAX)
}
