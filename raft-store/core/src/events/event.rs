//! One event: its seats and bookings, all other data about it, and the counts that are derived from them.
//!
//! Every change of ownership passes through this file, which keeps the counts outside `seats/` up to date.
//!
//! Invariants:
//! - `by_key` has one entry for each booking. `per_user` counts the places that each user owns, except desk sales.
//! - `revenue` is the sum of its bookings' money.
//! - These hold for an event in memory. A cold one (`eviction.rs`) has only its counts, revenue and allocated places.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, SeatMapHash, UserId};
use rowlock_proto::shard::Slot;
use rowlock_types::access::BookingAccess;
use rowlock_types::attributes::Attributes;
use rowlock_types::money::season_records::DateSeason;
use rowlock_types::purchases::PendingChange;
use rowlock_types::terms::KeptPlaces;
use rowlock_types::terms::settings_history::SettingsHistory;
use rowlock_types::{
    AreaCounts, AreaLine, BookingTerms, EventSpec, EventState, Refusal, SYSTEM, SeatCounts,
};

use super::attributes::BookingAttributes;
use super::buyers::Buyers;
use super::deadlines::{Deadline, Deadlines};
use super::door_log::DoorLog;
use super::eviction::Residency;
use super::grace_period::GracePeriod;
use super::imports::Imports;
use super::keys::{KeyOwner, Keys};
use super::lifecycle::Lifecycle;
use super::purchases::Purchases;
use super::requests::Requests;
use super::retention::Retention;
use super::revenue::Revenue;
use super::risk::Risk;
use super::seasons::Subscriptions;
use super::terms::Terms;
use super::terms::days::day_count;
use super::waiting_room::WaitingRoom;
use super::waitlist::Waitlist;
use crate::dirty::Marks;
use crate::record_key::EventNo;
use crate::request::require;
use crate::restores::VersionFloor;
use crate::seats::blocked::{AreaReason, Blocked};
use crate::seats::booking::{Booking, Place, Places, is_lapsed};
use crate::seats::bookings::Bookings;
use crate::seats::free_index::Free;
use crate::seats::layout::Layout;
use crate::seats::numbering::Numbering;
use crate::seats::ownership::{Claim, Moved, Seats, StoredSeats};
use crate::seats::priced_seats::PricedSeats;
use crate::seats::reserved::Reserved;
use crate::table::Table;

/// Time for which a refusal is remembered.
pub const REFUSAL_MEMORY_MS: u64 = 10 * 60 * 1_000;
/// Limit of remembered refusals of one user.
pub const REFUSALS_PER_USER_MAX: u32 = 32;
/// Limit of remembered refusals of one event. Beyond it, the oldest are dropped, regardless of their user.
pub const REFUSALS_PER_EVENT_MAX: usize = 65_536;
/// Number of refusals in one state record.
pub const REFUSALS_PER_BLOCK: u64 = 64;

#[derive(Clone, Debug)]
pub struct Event {
    pub id: EventId,
    /// The slot of the event's ID. It is cached, because computing it takes a hash and every command needs it.
    pub slot: Slot,
    pub event_no: u32,
    pub spec: EventSpec,
    pub state: EventState,
    pub created_ms: u64,
    pub revision: u64,
    /// Layout of the map; shared by all its events.
    pub layout: Arc<Layout>,
    /// Other layers read it through [`Self::seats`], and change it through the methods here.
    pub(super) seats: Seats,
    /// Seat records that were read from disk. They stay here until [`Self::rebuild`] has validated them.
    pub(crate) loading: Option<Box<StoredSeats>>,
    /// Contact details of buyers who don't own their booking.
    pub buyers: Buyers,
    /// Descriptive data. Rules read only the keys that `rowlock_types::attributes` declares. It stays in memory while the
    /// event is cold, like `spec`.
    pub attributes: Attributes,
    pub(crate) booking_attributes: BookingAttributes,
    /// Links and codes that are no longer valid, by booking number.
    pub(crate) access: BTreeMap<u32, BookingAccess>,
    /// The version that a ticket's next code has at least, if a restore may have lost some of its codes.
    pub(crate) version_floor: VersionFloor,
    /// Epochs and season cards of bookings.
    pub(crate) purchases: Purchases,
    /// Changes of purchases that are not finished, by the number of their root. A cold event keeps them.
    pub(crate) pending_changes: BTreeMap<u32, PendingChange>,
    /// Open reservations of places, and those that ended recently. Each change of several dates has one for each booking.
    pub(crate) reservations: Vec<Reserved>,
    /// The seasons that have this date, at most `SEASONS_PER_DATE_MAX`. A cold event keeps them.
    pub seasons: Vec<DateSeason>,
    /// The terms of subscribers, at most one for each lead of a season ticket.
    pub(crate) subscriptions: Subscriptions,
    /// Fraud thresholds, and risk notes on orders.
    pub risk: Risk,
    /// Remembered refusals, oldest first; `refusals_from` is the number of the first.
    pub refusals: VecDeque<Remembered>,
    pub refusals_from: u64,
    /// Recent requests of organisers.
    pub requests: Requests,
    /// The latest edits of prices and settings, bounded by `settings/mod.rs`.
    pub(crate) settings_history: SettingsHistory,
    /// The waiting room, if there ever was one.
    pub waiting_room: Option<Box<WaitingRoom>>,
    pub lifecycle: Lifecycle,
    /// The cancellation that can still be taken back, if there is one.
    pub grace_period: Option<GracePeriod>,
    pub retention: Retention,
    pub doors: DoorLog,
    /// Barcodes of the bookings that were imported from another system.
    pub imports: Imports,
    /// The waitlist, if there ever was one.
    pub waitlist: Option<Box<Waitlist>>,
    /// The event's terms of sale, if any were ever set.
    pub terms: Option<Box<Terms>>,

    // Derived; rebuilt after a load.
    pub revenue: Revenue,
    pub(crate) by_key: Keys,
    /// Deadline of every `Held` booking. Rules change them through `Context`, which keeps the shard's index.
    pub(crate) deadlines: Deadlines,
    pub per_user: Table<UserId, UserCounts>,
    /// Counts of the places allocated to channels. Set only while the event is cold, when `terms` is not in memory.
    pub allocated: Option<Box<KeptPlaces>>,

    /// The event's cache status and size on this replica. Not replicated.
    pub residency: Residency,
    /// Blocks that changed since this replica's last flush. Not replicated.
    pub(crate) marks: Marks,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct UserCounts {
    /// Places that the user's live bookings own.
    pub seats: u32,
    /// Number of those places that are not paid for yet.
    pub held: u32,
    /// Bookings that ended unpaid.
    pub lapsed: u32,
    pub refusals: u32,
}

/// A refusal that is stored to answer retries of its request (P4).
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
    /// Returns a new event in the draft state.
    pub fn new(id: EventId, event_no: u32, spec: EventSpec, layout: Arc<Layout>) -> Self {
        Self {
            id,
            slot: id.slot(),
            event_no,
            spec,
            state: EventState::Draft,
            created_ms: 0,
            revision: 0,
            seats: Seats::new(Arc::clone(&layout)),
            loading: None,
            layout,
            buyers: Buyers::default(),
            attributes: Attributes::default(),
            booking_attributes: BookingAttributes::default(),
            access: BTreeMap::new(),
            version_floor: VersionFloor::default(),
            reservations: Vec::new(),
            seasons: Vec::new(),
            subscriptions: Subscriptions::default(),
            risk: Risk::default(),
            refusals: VecDeque::new(),
            refusals_from: 0,
            requests: Requests::new(),
            settings_history: SettingsHistory::default(),
            waiting_room: None,
            lifecycle: Lifecycle::default(),
            grace_period: None,
            retention: Retention::default(),
            doors: DoorLog::default(),
            imports: Imports::default(),
            purchases: Purchases::default(),
            pending_changes: BTreeMap::new(),
            waitlist: None,
            terms: None,
            revenue: Revenue::default(),
            by_key: Keys::default(),
            deadlines: Deadlines::default(),
            per_user: Table::default(),
            allocated: None,
            residency: Residency::default(),
            marks: Marks::default(),
        }
    }

    /// Returns the slot and number by which bookings and records name the event.
    pub const fn no(&self) -> EventNo {
        (self.slot.number(), self.event_no)
    }

    /// Asserts that the event is not cold.
    pub fn assert_whole(&self) {
        self.seats.assert_whole();
    }

    pub(crate) const fn seats(&self) -> &Seats {
        &self.seats
    }
    pub(crate) const fn numbering(&self) -> &Numbering {
        self.seats.numbering()
    }
    pub(crate) const fn bookings(&self) -> &Bookings {
        self.seats.bookings()
    }
    pub(crate) const fn blocked(&self) -> &Blocked {
        self.seats.blocked()
    }
    pub(crate) const fn counts(&self) -> SeatCounts {
        self.seats.counts()
    }
    pub(crate) fn areas(&self) -> &[AreaCounts] {
        self.seats.areas()
    }
    pub(crate) fn owner(&self, seat: u32) -> Option<u32> {
        self.seats.owner(seat)
    }
    pub(crate) fn is_free(&self, seat: u32) -> bool {
        self.seats.is_free(seat)
    }
    pub(crate) fn booking(&self, seq: u32) -> Option<&Booking> {
        self.seats.booking(seq)
    }
    pub(crate) fn booking_mut(&mut self, seq: u32) -> Option<&mut Booking> {
        self.seats.booking_mut(seq)
    }
    pub(crate) const fn free_indexes_mut(&mut self) -> &mut BTreeMap<u8, Free> {
        self.seats.free_indexes_mut()
    }

    /// Returns the deadlines of the event's holds, the earliest first.
    pub(crate) fn held_deadlines(&self) -> impl Iterator<Item = Deadline> {
        self.deadlines.iter(self.id)
    }

    /// Returns the deadlines that are due at `now_ms`, the earliest first.
    pub(crate) fn due_holds(&self, now_ms: u64) -> impl Iterator<Item = Deadline> {
        self.held_deadlines().take_while(move |deadline| deadline.at_ms <= now_ms)
    }

    /// Returns the booking with this ID. The random part of the ID must match too.
    pub(crate) fn find_booking(&self, id: BookingId) -> Result<&Booking, Refusal> {
        let booking = self.booking(id.locator().seq()).filter(|booking| booking.id == id);
        booking.ok_or_else(|| Refusal::of(ErrorCode::BookingNotFound))
    }

    /// Returns the booking if `principal` may act on it. Another user's booking is reported as not found.
    pub(crate) fn owned_booking(
        &self,
        principal: UserId,
        id: BookingId,
    ) -> Result<&Booking, Refusal> {
        let booking = self.find_booking(id)?;
        require(principal == booking.user || principal == SYSTEM, ErrorCode::BookingNotFound)?;
        Ok(booking)
    }

    /// Adds a new hold, and returns its places. Rules must call `Context::add_hold` instead.
    pub(super) fn add_hold(&mut self, booking: Booking) -> Places {
        self.put_key((booking.user, booking.key), KeyOwner::Booking(booking.seq()));
        self.count_booking(booking.terms, booking.user, true);

        let moved = self.seats.hold(booking);
        self.update_counts_after_move(&moved);
        moved.places
    }

    /// Changes the state of a booking from `from` to `to`. Returns the places that moved, and whether the change
    /// unblocked the booking's user on the waitlist. Rules must call `Context::transition` instead.
    pub(super) fn transition(
        &mut self,
        seq: u32,
        from: BookingState,
        to: BookingState,
    ) -> (Places, bool) {
        let moved = self.seats.transition(seq, to);

        if is_lapsed(from) != is_lapsed(to) {
            self.update_lapsed_count(moved.user, moved.terms, is_lapsed(to));
        }
        if from.owns_seats() != to.owns_seats() {
            self.count_booking(moved.terms, moved.user, to.owns_seats());
        }

        let unblocked = self.update_counts_after_move(&moved);
        (moved.places, unblocked)
    }

    /// Assigns a desk booking to a customer. It counts towards their limits from now on, even if it exceeds them.
    /// Rules must call `Context::assign_booking` instead.
    pub(super) fn give_to_customer(&mut self, seq: u32, owner: UserId) {
        let Some(booking) = self.booking(seq) else { return };
        let clerk = booking.user;
        let at_desk = booking.terms;
        let claim = Claim::of(booking.state());
        let terms = BookingTerms { desk: false, ..at_desk };
        let count = booking.places().count();

        self.seats.set_user(seq, owner, terms);
        if claim != Claim::None {
            self.count_booking(at_desk, clerk, false);
            self.count_booking(terms, owner, true);
            self.update_user_counts(owner, terms, |counts| {
                counts.seats += count;
                counts.held += if claim == Claim::Held { count } else { 0 };
            });
        }
    }

    /// Takes some places back from a booking, which keeps the others, and returns them.
    pub(super) fn give_up(&mut self, seq: u32, numbers: &[u32]) -> Places {
        self.move_places(|seats| seats.give_up(seq, numbers))
    }

    /// Frees the places that a booking offers in an exchange, and returns them.
    pub(crate) fn begin_exchange(&mut self, seq: u32, given: &[u32]) -> Places {
        self.move_places(|seats| seats.begin_exchange(seq, given))
    }

    /// Gives the offered places back to a booking whose exchange was refused.
    pub(crate) fn cancel_exchange(&mut self, seq: u32, given: &[u32]) {
        self.move_places(|seats| seats.cancel_exchange(seq, given));
    }

    /// Replaces all places of a hold that has offered them, and returns the new ones. The caller has checked that they
    /// are free.
    pub(crate) fn regrant(
        &mut self,
        seq: u32,
        priced: PricedSeats,
        areas: Vec<AreaLine>,
        types: Vec<u8>,
    ) -> Places {
        self.move_places(|seats| seats.regrant(seq, priced, areas, types))
    }

    /// Gives a booking its new places, and returns them. The caller has checked that they are free.
    pub(crate) fn finish_exchange(
        &mut self,
        seq: u32,
        given: &[u32],
        added: &[(Place, u64)],
        types: &[u8],
    ) -> Places {
        self.move_places(|seats| seats.finish_exchange(seq, given, added, types))
    }

    fn move_places(&mut self, change: impl FnOnce(&mut Seats) -> Moved) -> Places {
        let moved = change(&mut self.seats);
        self.update_counts_after_move(&moved);
        moved.places
    }

    /// Takes a seat without an owner out of sale.
    pub(crate) fn block(&mut self, seat: u32, reason: Arc<str>) {
        if self.seats.block(seat, reason) {
            self.update_free_allocated_counts(&[seat], false);
        }
    }

    /// Records whether a blocked seat was removed from the plan.
    pub(crate) fn set_removed(&mut self, seat: u32, is_removed: bool) {
        self.seats.set_removed(seat, is_removed);
    }

    /// Unblocks a seat. Returns false if it was not blocked.
    pub(crate) fn unblock(&mut self, seat: u32) -> bool {
        let was_blocked = self.seats.unblock(seat);
        if was_blocked {
            self.update_free_allocated_counts(&[seat], true);
        }
        was_blocked
    }

    /// Sets the number of places that are blocked for a reason. The caller has checked that there is room.
    pub(crate) fn set_blocked(&mut self, reason: AreaReason, count: u32) {
        self.seats.set_blocked(reason, count);
    }

    /// Returns the number of days on which each place of an area can be sold.
    pub(crate) fn days(&self) -> u32 {
        self.terms.as_deref().map_or(1, |terms| day_count(&terms.capacities))
    }

    /// Updates the capacity of the areas after the event's days changed.
    pub(crate) fn update_area_capacities(&mut self) {
        self.seats.set_days(self.days());
    }

    /// Changes to another map. The caller has checked that it has room for every place that is taken.
    pub(crate) fn set_map(&mut self, map: SeatMapHash, layout: Arc<Layout>) {
        self.seats.set_layout(Arc::clone(&layout));
        (self.spec.map, self.layout) = (map, layout);
        self.update_area_capacities();
        self.rebuild_terms_usage();
    }

    /// Updates the usage of the terms and the user's counts. Returns true if that unblocked the user on the waitlist.
    fn update_counts_after_move(&mut self, moved: &Moved) -> bool {
        let &Moved { user, terms, ref places, from, to } = moved;
        if from == to {
            return false;
        }

        // The terms count held and sold places alike, so their usage changes only when places are taken or freed.
        if from == Claim::None || to == Claim::None {
            self.update_free_allocated_counts(&places.seats, to == Claim::None);
            self.count_places(places, terms, to != Claim::None);
        }

        let count = places.count();
        let owned = |claim: Claim| if claim == Claim::None { 0 } else { count };
        let held = |claim: Claim| if claim == Claim::Held { count } else { 0 };
        self.update_user_counts(user, terms, |counts| {
            counts.seats = counts.seats + owned(to) - owned(from);
            counts.held = counts.held + held(to) - held(from);
        })
    }

    /// Increments the user's count of bookings that ended unpaid if `more` is true. Otherwise decrements the count,
    /// which happens when such a booking is paid late or garbage-collected.
    pub(super) fn update_lapsed_count(&mut self, user: UserId, terms: BookingTerms, more: bool) {
        self.update_user_counts(user, terms, |counts| {
            counts.lapsed = if more { counts.lapsed + 1 } else { counts.lapsed - 1 };
        });
    }

    /// Updates the counts that a user's limits are checked against. Sales at the desk don't count, since they are for
    /// others. Returns true if the waitlist no longer blocks the user.
    fn update_user_counts(
        &mut self,
        user: UserId,
        terms: BookingTerms,
        change: impl FnOnce(&mut UserCounts),
    ) -> bool {
        if !terms.desk {
            self.per_user.change(user, change);
        }
        self.refresh_blocked_user(user)
    }

    /// Remembers a refusal, and drops those that are too old or too many. Returns the numbers of the dropped refusals
    /// and of the new one, whose records must be written. `build` is called only if `user` has room for one more.
    pub fn remember_refusal(
        &mut self,
        user: UserId,
        now_ms: u64,
        build: impl FnOnce() -> Remembered,
    ) -> (Range<u64>, Option<u64>) {
        self.assert_whole();

        let first = self.refusals_from;
        while self.refusals.front().is_some_and(|oldest| {
            oldest.at_ms.saturating_add(REFUSAL_MEMORY_MS) < now_ms
                || self.refusals.len() >= REFUSALS_PER_EVENT_MAX
        }) {
            self.forget_oldest_refusal();
        }
        let gone = first..self.refusals_from;

        let number = self.refusals_from + self.refusals.len() as u64;
        let refused = self.per_user.get(user).unwrap_or_default().refusals;
        // Beyond the limit, the refusal is not stored, so a retry is evaluated again. That is safe: the retry succeeds
        // only if seats were freed meanwhile, and at most once, since granted holds are always stored.
        if refused >= REFUSALS_PER_USER_MAX {
            return (gone, None);
        }

        self.per_user.change(user, |counts| counts.refusals += 1);
        let remembered = build();
        self.put_key((user, remembered.key), KeyOwner::Refusal(number));
        self.refusals.push_back(remembered);
        (gone, Some(number))
    }

    /// Drops the refusals that are older than `REFUSAL_MEMORY_MS`, and returns their numbers.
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
        self.remove_key((oldest.user, oldest.key), KeyOwner::Refusal(self.refusals_from));
        self.refusals_from += 1;
        self.per_user.change(oldest.user, |counts| counts.refusals -= 1);
    }

    /// Rebuilds derived data after the records were loaded. Returns false if seats and bookings disagree.
    #[must_use]
    pub(crate) fn rebuild(&mut self) -> bool {
        if let Some(stored) = self.loading.take() {
            let Some(seats) = Seats::load(Arc::clone(&self.layout), *stored) else { return false };
            self.seats = seats;
        }
        self.update_area_capacities();
        self.rebuild_keys();

        self.per_user.clear();
        for remembered in &self.refusals {
            self.per_user.change(remembered.user, |counts| counts.refusals += 1);
        }
        for booking in self.seats.bookings().iter().filter(|booking| !booking.is_collected()) {
            // A clerk sells to other people, so desk sales don't count towards the clerk's limits.
            if booking.terms.desk {
                continue;
            }

            let claim = Claim::of(booking.state());
            let owned = if claim == Claim::None { 0 } else { booking.places().count() };
            let held = if claim == Claim::Held { owned } else { 0 };
            self.per_user.change(booking.user, |counts| {
                counts.lapsed += u32::from(is_lapsed(booking.state()));
                counts.seats = counts.seats.saturating_add(owned);
                counts.held = counts.held.saturating_add(held);
            });
        }

        let mut revenue = Revenue::default();
        for booking in self.seats.bookings().iter() {
            revenue.add(&Revenue::of(booking, self.total_of(booking)));
        }
        self.revenue = revenue;

        self.rebuild_terms_usage();
        self.doors.rebuild_counts(self.seats.bookings());
        true
    }
}
