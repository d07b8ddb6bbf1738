//! A booking: a hold and what becomes of it. Its states are drawn in `mod.rs`.
//!
//! Only `Held`, `Paying`, `Capturing` and `Confirmed` bookings own seats. A `RefundDue` booking stays in that state
//! after the customer is repaid. The repayment is recorded in its list of refunds.
//!
//! The *places* of a booking are numbered from 0: first its seats, then its places in standing areas, then places added
//! by exchanges. A place that was individually returned or exchanged is *gone*. Its number is never reused.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::{AreaLine, BookingTerms, Refund, SYSTEM, Ticket};

use super::ledger::Money;
use super::priced_seats::PricedSeats;
use crate::clock::Clock;

/// The stored state of a booking.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Booking {
    pub id: BookingId,
    pub user: UserId,
    /// Only `Seats::transition` changes it.
    pub(super) state: BookingState,
    /// The seats that were granted. Only the amendment of a renewal changes the list; seats that are given back stay.
    seats: PricedSeats,
    /// Key of the request that made the booking, to recognise retries (P4).
    pub key: RequestKey,
    pub fingerprint: u64,
    /// Log index and replicated time at which the hold was granted.
    pub index: u64,
    pub created_ms: u64,
    /// Expiry time of the hold, as shown to the customer. The hold becomes due twice the clock bound later.
    pub expires_ms: u64,
    /// The latest payment attempt, or `None` if no payment was started.
    pub payment: Option<Box<Payment>>,
    /// The terms of sale that apply to the booking.
    pub terms: BookingTerms,
    /// Data that most bookings never have.
    pub extras: Option<Box<Extras>>,
    /// Payments without a provider, chargebacks and exchanges.
    pub money: Option<Box<Money>>,
}

/// The fields that a booking gets when its hold is granted.
#[derive(Debug)]
pub(crate) struct Grant {
    pub id: BookingId,
    pub user: UserId,
    pub seats: PricedSeats,
    pub key: RequestKey,
    pub fingerprint: u64,
    pub index: u64,
    pub created_ms: u64,
    pub expires_ms: u64,
}

/// Data that only some bookings have.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Extras {
    /// Places in areas, as they were granted.
    pub areas: Vec<AreaLine>,
    /// Ticket type of each place that the booking ever had, indexed by place number. A missing entry means no type.
    pub types: Vec<u8>,
    /// Sorted numbers of the places that were removed from the booking while it kept the others.
    pub gone: Vec<u32>,
    /// Expiry time of the hold before it was extended, or 0 if it was not extended.
    pub extended_from_ms: u64,
    /// The amount that was charged. It is set when the first refund is recorded.
    pub charged: u64,
    /// The booking's refunds, oldest first.
    pub refunds: Vec<Refund>,
    /// Tickets that were transferred or scanned, by the number of their place.
    pub tickets: BTreeMap<u32, Ticket>,
    /// Keys of requests that are stored nowhere else: the request that extended the hold, and those that started up to
    /// `ATTEMPTS_MAX` earlier payment attempts.
    pub requests: Vec<Request>,
    /// Fingerprints of the requests that gave places back or refunded an amount: one for each of them.
    pub prints: Vec<RequestFingerprint>,
}

/// A completed request, stored to recognise its retries (P4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Request {
    /// Number of the payment attempt that the request began; 0 if it extended the hold.
    pub attempt: u32,
    pub key: RequestKey,
}

impl Request {
    pub const fn extension(key: RequestKey) -> Self {
        Self { attempt: 0, key }
    }
}

/// Fingerprint of a request, which distinguishes a retry from another request with the same key (P4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct RequestFingerprint {
    pub key: RequestKey,
    pub fingerprint: u64,
}

/// Limit of earlier payment attempts whose requests are remembered; the oldest are dropped.
const ATTEMPTS_MAX: u32 = 8;

impl Extras {
    /// Remembers the request that began a payment attempt. Called when a newer attempt replaces that one.
    pub fn add_attempt(&mut self, request: Request) {
        // Attempt 0 marks the request that extended the hold, which is never dropped.
        let is_kept = |stored: &Request| {
            stored.attempt == 0 || stored.attempt.saturating_add(ATTEMPTS_MAX) > request.attempt
        };
        self.requests.retain(is_kept);
        self.requests.push(request);
    }

    /// Records the ticket types of new places, whose numbers start at `first`.
    fn add_types(&mut self, first: u32, types: &[u8]) {
        if !types.is_empty() {
            self.types.resize(usize::try_from(first).unwrap_or(usize::MAX), 0);
            self.types.extend_from_slice(types);
        }
    }

    /// Marks these places as gone, while the others stay.
    pub(super) fn mark_gone(&mut self, numbers: &[u32]) {
        self.gone.extend_from_slice(numbers);
        self.gone.sort_unstable();
    }
}

/// A seat, or a place in an area.
// The order of the variants and of their fields is the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub enum Place {
    Seat(u32),
    Area(u16),
}

/// A set of seats and places in areas.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Places {
    pub seats: Vec<u32>,
    /// Area and count.
    pub areas: Vec<(u16, u32)>,
    /// Places that have a ticket type.
    pub typed: Vec<Typed>,
}

/// A place and the number of its ticket type, which is 0 if it has no type.
pub type Typed = (Place, u8);

impl Places {
    pub fn of(places: impl Iterator<Item = Typed>) -> Self {
        let mut all = Self::default();
        for (place, no) in places {
            all.typed.extend(Some((place, no)).filter(|_| no != 0));
            match place {
                Place::Seat(seat) => all.seats.push(seat),
                Place::Area(area) => match all.areas.iter_mut().find(|(of, _)| *of == area) {
                    Some((_, count)) => *count += 1,
                    None => all.areas.push((area, 1)),
                },
            }
        }
        all
    }

    /// Returns the places that have a ticket type, followed by the places in areas that have none.
    pub fn with_types(&self) -> Vec<Typed> {
        let untyped = self.areas.iter().flat_map(|&(area, count)| {
            let typed = self.typed.iter().filter(|(place, _)| *place == Place::Area(area)).count();
            let count = usize::try_from(count).unwrap_or(usize::MAX);
            std::iter::repeat_n((Place::Area(area), 0), count.saturating_sub(typed))
        });
        self.typed.iter().copied().chain(untyped).collect()
    }

    pub fn count(&self) -> u32 {
        let seats = u32::try_from(self.seats.len()).unwrap_or(u32::MAX);
        self.areas.iter().fold(seats, |sum, (_, count)| sum.saturating_add(*count))
    }
}

/// The replicated state of a booking's payment (P6).
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Payment {
    /// Number of the last attempt, from 1.
    pub attempt: u32,
    /// The request that began the attempt, and its log index, to recognise retries (P4).
    pub begun_key: RequestKey,
    pub begun_index: u64,
    pub deadline_ms: u64,
    /// The payment intent of this attempt. It is empty until `AttachIntent` is applied.
    pub intent: String,
    /// Time at which the payment was confirmed; 0 if it is not.
    pub confirmed_ms: u64,
    pub decline_reason: String,
}

impl Booking {
    /// Returns a new hold. It owns nothing until `Seats::hold` adds it.
    pub(crate) fn new(grant: Grant) -> Self {
        Self::load(grant, BookingState::Held, None)
    }

    /// Builds a booking from its stored record. Its terms, extras and money are loaded later, from separate records.
    pub(crate) fn load(grant: Grant, state: BookingState, payment: Option<Box<Payment>>) -> Self {
        let Grant { id, user, seats, key, fingerprint, index, created_ms, expires_ms } = grant;

        Self {
            id,
            user,
            state,
            seats,
            key,
            fingerprint,
            index,
            created_ms,
            expires_ms,
            payment,
            terms: BookingTerms::default(),
            extras: None,
            money: None,
        }
    }

    pub const fn state(&self) -> BookingState {
        self.state
    }

    /// Returns the seats that were originally granted, including those that were since returned or exchanged.
    pub fn granted_seats(&self) -> &[u32] {
        self.seats.seats()
    }

    /// Returns the price of each granted seat, as it was when held.
    pub fn prices(&self) -> &[u64] {
        self.seats.prices()
    }

    /// Returns the booking's number within its event, from 1.
    pub(crate) fn seq(&self) -> u32 {
        self.id.locator().seq()
    }

    /// Returns true if the booking is a hold that has expired but is not retired yet (P5).
    pub(crate) fn is_due(&self, clock: Clock) -> bool {
        self.state == BookingState::Held && clock.due_at(self.expires_ms) <= clock.now_ms
    }

    /// Returns true if the booking was garbage-collected, so that only a placeholder for its number remains.
    pub fn is_collected(&self) -> bool {
        self.granted_seats().is_empty() && self.extras.is_none()
    }

    /// Erases all of the booking but its state. It stays in the list, so that its number is not reused.
    pub(super) fn erase(&mut self) {
        (self.id, self.user, self.key) = (BookingId(0), SYSTEM, RequestKey(0));
        self.seats = PricedSeats::default();
        (self.extras, self.payment, self.money) = (None, None, None);
        self.terms = BookingTerms::default();
        (self.fingerprint, self.index, self.created_ms, self.expires_ms) = (0, 0, 0, 0);
    }

    /// Replaces the places numbered `given` with the places `added`, which have the ticket types `types`.
    pub(super) fn exchange(&mut self, given: &[u32], added: &[(Place, u64)], types: &[u8]) {
        let next = self.place_count();
        self.extras_mut().mark_gone(given);
        self.extras_mut().add_types(next, types);
        self.money_mut().added.extend_from_slice(added);
    }

    /// Replaces all places, as if the hold had been granted with these. They are numbered from 0.
    pub(super) fn regrant(&mut self, seats: PricedSeats, areas: Vec<AreaLine>, types: Vec<u8>) {
        self.seats = seats;
        if self.extras.is_some() || !areas.is_empty() || !types.is_empty() {
            let extras = self.extras_mut();
            extras.areas = areas;
            extras.types = types;
        }
    }

    /// Returns a copy as it would be after an exchange, for pricing.
    pub(crate) fn after_exchange(
        &self,
        given: &[u32],
        added: &[(Place, u64)],
        types: &[u8],
    ) -> Self {
        let mut after = self.clone();
        after.exchange(given, added, types);
        after
    }

    /// Returns a copy as it would be without these places, for pricing.
    pub(crate) fn without(&self, numbers: &[u32]) -> Self {
        let mut after = self.clone();
        after.extras_mut().mark_gone(numbers);
        after
    }

    /// Returns the places with these numbers, in the order given.
    pub(super) fn places_numbered(&self, numbers: impl Iterator<Item = u32>) -> Places {
        let all: Vec<Place> = self.all_places().map(|(_, place, _)| place).collect();
        let typed = |number: u32| Some((*all.get(number as usize)?, self.type_of(number)));
        Places::of(numbers.filter_map(typed))
    }

    /// Returns the number of a place's ticket type, or 0 if the place has no type.
    pub fn type_of(&self, number: u32) -> u8 {
        let types = self.extras.as_ref().map_or(&[][..], |extras| &extras.types);
        usize::try_from(number).ok().and_then(|at| types.get(at)).copied().unwrap_or(0)
    }

    /// Returns the booking's current places with their ticket types, excluding the places in `numbers`.
    pub(crate) fn typed_places_without(&self, numbers: &[u32]) -> Vec<Typed> {
        let places = self.all_places();
        let places =
            places.filter(|(number, ..)| !self.is_gone(*number) && !numbers.contains(number));
        places.map(|(number, place, _)| (place, self.type_of(number))).collect()
    }

    /// Gives the granted seats other prices.
    pub(crate) fn set_prices(&mut self, seats: PricedSeats) {
        assert_eq!(seats.seats(), self.seats.seats(), "the granted seats never change");
        self.seats = seats;
    }

    /// Clears the intent of the last payment attempt, because the booking has a new price or was sold another way. If
    /// that attempt succeeds late, it is refused and refunded.
    pub fn clear_intent(&mut self) {
        if let Some(payment) = &mut self.payment {
            payment.intent.clear();
        }
    }

    /// Returns every place that the booking ever had, as (number, place, price).
    pub fn all_places(&self) -> impl Iterator<Item = (u32, Place, u64)> {
        let added = self.money.iter().flat_map(|money| money.added.iter().copied());
        let all = self.granted_places().chain(added);
        (0..).zip(all).map(|(number, (place, price))| (number, place, price))
    }

    /// Returns true if the booking ever got places by exchange. Its seats may then be numbered after places in areas.
    pub fn is_exchanged(&self) -> bool {
        self.money.as_ref().is_some_and(|money| !money.added.is_empty())
    }

    /// Returns the places that were granted, with their prices; the others came by exchange.
    pub fn granted_places(&self) -> impl Iterator<Item = (Place, u64)> {
        let seats = self.seats.iter().map(|(seat, price)| (Place::Seat(seat), price));
        let areas = self.extras.iter().flat_map(|extras| &extras.areas).flat_map(|line| {
            let count = usize::try_from(line.count).unwrap_or(usize::MAX);
            std::iter::repeat_n((Place::Area(line.area), line.price), count)
        });
        seats.chain(areas)
    }

    pub fn place_count(&self) -> u32 {
        u32::try_from(self.all_places().count()).unwrap_or(u32::MAX)
    }

    pub fn is_gone(&self, number: u32) -> bool {
        self.extras.as_ref().is_some_and(|extras| extras.gone.binary_search(&number).is_ok())
    }

    /// Returns the places that the booking still has.
    pub fn places(&self) -> Places {
        // Places in areas, ticket types and gone places all need extras, so without them only the seats remain.
        if self.extras.is_none() {
            return Places { seats: self.granted_seats().to_vec(), ..Places::default() };
        }

        let current = self.all_places().filter(|(number, ..)| !self.is_gone(*number));
        Places::of(current.map(|(number, place, _)| (place, self.type_of(number))))
    }

    /// Returns the seats that the booking still has, in the order in which they were granted.
    pub fn current_seats(&self) -> impl Iterator<Item = u32> {
        let current = self.all_places().filter(|(number, ..)| !self.is_gone(*number));
        current.filter_map(|(_, place, _)| match place {
            Place::Seat(seat) => Some(seat),
            Place::Area(_) => None,
        })
    }

    pub fn current_seat_count(&self) -> u32 {
        match &self.extras {
            None => seat_count(self.granted_seats()),
            Some(_) => u32::try_from(self.current_seats().count()).unwrap_or(u32::MAX),
        }
    }

    /// Returns the requests that are remembered by their keys alone.
    pub fn requests(&self) -> &[Request] {
        self.extras.as_ref().map_or(&[][..], |extras| &extras.requests)
    }

    /// Returns the number of the payment attempt that the request `key` began, unless it is the latest attempt.
    pub fn earlier_attempt(&self, key: RequestKey) -> Option<u32> {
        let request =
            self.requests().iter().find(|request| request.attempt != 0 && request.key == key);
        request.map(|request| request.attempt)
    }

    /// Compares `request` with the stored requests that freed places. Returns `Some(true)` if it is a retry of one,
    /// `Some(false)` if a different request used its key, and `None` if its key is new.
    pub fn is_retry_of_stored_request(&self, request: RequestFingerprint) -> Option<bool> {
        let prints = self.extras.as_ref().map_or(&[][..], |extras| &extras.prints);
        let mut same_key = prints.iter().filter(|stored| stored.key == request.key).peekable();
        same_key.peek()?;
        Some(same_key.any(|stored| *stored == request))
    }

    pub fn extras_mut(&mut self) -> &mut Extras {
        self.extras.get_or_insert_default()
    }
    pub fn attempt(&self) -> u32 {
        self.payment.as_ref().map_or(0, |payment| payment.attempt)
    }
}

/// Returns true if a booking in this state ended unpaid.
pub(crate) const fn is_lapsed(state: BookingState) -> bool {
    match state {
        BookingState::Released | BookingState::Expired => true,
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed
        | BookingState::RefundDue
        | BookingState::Refunded => false,
    }
}

/// Returns the number of seats as a `u32`. It fits, since a booking has at most `SEATS_PER_HOLD_MAX` seats.
pub fn seat_count(seats: &[u32]) -> u32 {
    u32::try_from(seats.len()).unwrap_or(u32::MAX)
}
