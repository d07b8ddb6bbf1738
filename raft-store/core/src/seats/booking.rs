//! A booking: a hold and what becomes of it.
//!
//! ```text
//! Held --begin payment--> Paying --confirm--> Confirmed
//!  |  <--declined, time left--'  |    (or by Capturing: `money/capture.rs`)
//!  |--due--> Expired             '--declined or cancelled, no time left--> Expired
//!  '--release--> Released
//!
//! Expired, Released --a success that comes late--> Confirmed, if all its seats are free,
//!                                                 else RefundDue
//!
//! Confirmed --all of it refunded--> Refunded
//! ```
//!
//! Only `Held`, `Paying`, `Capturing` and `Confirmed` bookings own seats. A `RefundDue` booking keeps that state after
//! its money went back, which is then on record as its refund.
//!
//! The *places* of a booking are numbered from 0: its seats in order, then its places in areas without
//! seats, then those that came by exchange. A place that was given back, alone, or exchanged is *gone*;
//! its number is not used again.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::{AreaLine, BookingTerms, Refund, Ticket};

use super::ledger::Money;
use crate::fault_injection::{RuleBug, injected};

/// A booking as it is kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Booking {
    pub id: BookingId,
    pub user: UserId,
    pub state: BookingState,
    /// Never changes after the hold: what was granted stays on record.
    pub seats: Box<[u32]>,
    /// Price of each seat, as it was when held.
    pub prices: Box<[u64]>,
    /// The request that made it, for its repeats (P4).
    pub key: RequestKey,
    pub fingerprint: u64,
    /// Log index and clock of the grant.
    pub index: u64,
    pub created_ms: u64,
    /// End of the hold as told to the customer; it is due `2 * bound` later.
    pub expires_ms: u64,
    /// Present once a payment was begun.
    pub payment: Option<Box<Payment>>,
    /// Terms that it was made under.
    pub terms: BookingTerms,
    /// Data that most bookings never have.
    pub extras: Option<Box<Extras>>,
    /// Payments without a provider, chargebacks and exchanges.
    pub money: Option<Box<Money>>,
}

/// Data that only some bookings have.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Extras {
    /// Places in areas, as they were granted.
    pub areas: Vec<AreaLine>,
    /// Ticket type of each place that it ever had, by the place's number. Missing entries mean no type.
    pub types: Vec<u8>,
    /// Numbers of the places that were given back while the rest stayed; in order.
    pub gone: Vec<u32>,
    /// End of the hold as told to the customer before it was extended; 0: it was not.
    pub extended_from_ms: u64,
    /// Amount paid; known once a refund is decided.
    pub charged: u64,
    /// Money that goes back, in the order in which it was decided.
    pub refunds: Vec<Refund>,
    /// Tickets that something happened to, by the number of their place.
    pub tickets: BTreeMap<u32, Ticket>,
    /// Requests that nothing else has on record: at most the one that extended the hold, and those of `ATTEMPTS_MAX`
    /// attempts to pay.
    pub requests: Vec<Request>,
    /// Fingerprints of the requests that gave places back: at most one for each place that was granted.
    pub prints: Vec<RequestPrint>,
}

/// A request that was done, for its repeats (P4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Request {
    /// The attempt to pay that it began; 0: it extended the hold.
    pub attempt: u32,
    pub key: RequestKey,
}

impl Request {
    pub const fn extension(key: RequestKey) -> Self {
        Self { attempt: 0, key }
    }
}

/// Fingerprint of a request: it tells its repeats from another request under its key (P4).
#[derive(Clone, Copy, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct RequestPrint {
    pub key: RequestKey,
    pub fingerprint: u64,
}

/// Attempts to pay, before the last one, of which the requests are remembered; the oldest go.
const ATTEMPTS_MAX: u32 = 8;

impl Extras {
    /// Remembers the request that began an attempt to pay, since another attempt follows.
    pub fn add_attempt(&mut self, request: Request) {
        let is_kept = |it: &Request| {
            it.attempt == 0 || it.attempt.saturating_add(ATTEMPTS_MAX) > request.attempt
        };
        self.requests.retain(is_kept);
        self.requests.push(request);
    }

    /// Adds the ticket types of new places, of which the first has the number `first`.
    pub fn add_types(&mut self, first: u32, types: &[u8]) {
        if !types.is_empty() {
            self.types.resize(usize::try_from(first).unwrap_or(usize::MAX), 0);
            self.types.extend_from_slice(types);
        }
    }

    /// Marks these places as gone, while the others stay.
    pub fn lose(&mut self, numbers: &[u32]) {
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

/// Seats, and places in areas, that go somewhere together.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Places {
    pub seats: Vec<u32>,
    /// Area and count.
    pub areas: Vec<(u16, u32)>,
    /// Places that have a ticket type.
    pub typed: Vec<Typed>,
}

/// A place and the number of its ticket type; 0: none.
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

    /// Places that are in areas or have a ticket type.
    pub fn with_types(&self) -> Vec<Typed> {
        let others = self.areas.iter().flat_map(|&(area, count)| {
            let typed = self.typed.iter().filter(|it| it.0 == Place::Area(area)).count();
            let count = usize::try_from(count).unwrap_or(usize::MAX);
            std::iter::repeat_n((Place::Area(area), 0), count.saturating_sub(typed))
        });
        self.typed.iter().copied().chain(others).collect()
    }

    pub fn count(&self) -> u32 {
        let seats = u32::try_from(self.seats.len()).unwrap_or(u32::MAX);
        self.areas.iter().fold(seats, |sum, (_, count)| sum.saturating_add(*count))
    }
}

/// The fence: what the log knows of a booking's payment.
#[derive(Clone, Debug, PartialEq, Eq, bincode::Encode, bincode::Decode)]
pub struct Payment {
    /// Number of the last attempt, from 1.
    pub attempt: u32,
    /// The request that began the attempt, and its log index, for its repeats (P4).
    pub begun_key: RequestKey,
    pub begun_index: u64,
    pub deadline_ms: u64,
    /// The intent attached at this attempt; empty until then.
    pub intent: String,
    /// 0: not confirmed.
    pub confirmed_ms: u64,
    pub decline_reason: String,
}

impl Booking {
    /// Forgets the intent of the last payment, since the booking has a new price or is sold in another way. If that
    /// attempt was over and succeeds after all, it is refused, and its money goes back.
    pub fn fence_off(&mut self) {
        if let Some(payment) = &mut self.payment {
            payment.intent.clear();
        }
    }

    /// Every place that it ever had: its number, what it is, its price.
    pub fn all_places(&self) -> impl Iterator<Item = (u32, Place, u64)> {
        let added = self.money.iter().flat_map(|money| money.added.iter().copied());
        let all = self.granted_places().chain(added);
        (0..).zip(all).map(|(number, (place, price))| (number, place, price))
    }

    /// Returns true if it has, or had, places that came by exchange: then seats may stand after places in areas.
    pub fn is_exchanged(&self) -> bool {
        self.money.as_ref().is_some_and(|money| !money.added.is_empty())
    }

    /// Returns the places that were granted, with their prices; the others came by exchange.
    pub fn granted_places(&self) -> impl Iterator<Item = (Place, u64)> {
        let seats = self.seats.iter().zip(&self.prices);
        let seats = seats.map(|(&seat, &price)| (Place::Seat(seat), price));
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

    /// The places that are not gone.
    pub fn places(&self) -> Places {
        if self.extras.is_none() {
            return Places { seats: self.seats.to_vec(), ..Places::default() };
        }
        let here = self.all_places().filter(|(number, ..)| !self.is_gone(*number));
        Places::of(here.map(|(number, place, _)| (place, self.type_of(number))))
    }

    /// The seats that are not gone, in the order in which they were granted.
    pub fn seats_here(&self) -> impl Iterator<Item = u32> {
        let here = self.all_places().filter(|(number, ..)| !self.is_gone(*number));
        here.filter_map(|(_, place, _)| match place {
            Place::Seat(seat) => Some(seat),
            Place::Area(_) => None,
        })
    }

    pub fn seats_here_count(&self) -> u32 {
        match &self.extras {
            None => u32::try_from(self.seats.len()).unwrap_or(u32::MAX),
            Some(_) => u32::try_from(self.seats_here().count()).unwrap_or(u32::MAX),
        }
    }

    /// Returns the requests that are remembered by their keys alone.
    pub fn requests(&self) -> &[Request] {
        self.extras.as_ref().map_or(&[][..], |extras| &extras.requests)
    }

    /// The attempt to pay that a request began, if others followed.
    pub fn earlier_attempt(&self, key: RequestKey) -> Option<u32> {
        let request = self.requests().iter().find(|it| it.attempt != 0 && it.key == key);
        request.map(|request| request.attempt)
    }

    /// Returns true if the same request gave places back before, false if another one under its key did; `None`:
    /// neither is known.
    pub fn knows(&self, request: RequestPrint) -> Option<bool> {
        let prints = self.extras.as_ref().map_or(&[][..], |extras| &extras.prints);
        let mut known = prints.iter().filter(|it| it.key == request.key).peekable();
        known.peek()?;
        Some(known.any(|it| *it == request) || injected(RuleBug::OtherUnderKey))
    }

    pub fn extras_mut(&mut self) -> &mut Extras {
        self.extras.get_or_insert_default()
    }
    pub fn attempt(&self) -> u32 {
        self.payment.as_ref().map_or(0, |payment| payment.attempt)
    }
}
