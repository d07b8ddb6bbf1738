//! Final state: it must match the change feed, and all sums must be right.
//!
//! Money is conserved: charges equal refunds, the fees kept from them, and the price of what is owned. Chargebacks may
//! stand for a part of the refunds.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_jepsen_base::history::{BookingState, SeatState};
use serde::{Deserialize, Serialize};

use super::Lifecycle;
use super::hall::Hall;

/// Seats, or places of an area.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts {
    pub available: u32,
    pub held: u32,
    pub sold: u32,
    pub blocked: u32,
}

/// A booking, and what became of its places and its money.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Booking {
    pub id: String,
    pub state: BookingState,
    pub seats: Vec<u32>,
    /// In the area.
    pub places: u32,
    pub total: u64,
    pub refunded: u64,
    /// Part of the refunds that is not paid yet.
    pub owed: u64,
    /// Fees kept from the price of returned places.
    pub fees: u64,
    /// Numbers of places whose tickets are void, and of places whose holders are inside.
    pub void: Vec<u32>,
    pub inside: Vec<u32>,
}

/// Sums of an event, as it reports them itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Money {
    pub charged: u64,
    pub refunded: u64,
    pub owed: u64,
    pub charged_back: u64,
}

/// An event as all its reads show it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Last {
    pub life: Lifecycle,
    pub prices: Vec<u64>,
    pub seats: Vec<SeatState>,
    pub counts: Counts,
    pub area: Counts,
    pub blocked: Vec<(u32, String)>,
    /// Area, reason and count.
    pub places: Vec<(u32, String, u32)>,
    /// Seats that are kept for a channel.
    pub kept: Vec<u32>,
    /// Promotions, access codes and channels that are closed.
    pub closed: Vec<String>,
    pub bookings: Vec<Booking>,
    pub money: Money,
}

/// Returns the seat state that a booking's state implies.
const fn owned_as(state: BookingState) -> Option<SeatState> {
    match state {
        BookingState::Held | BookingState::Paying | BookingState::Capturing => {
            Some(SeatState::Held)
        }
        BookingState::Confirmed => Some(SeatState::Sold),
        BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => None,
    }
}

pub(super) fn verify(hall: &Hall<'_>, last: &Last, tell: &mut impl FnMut(String)) {
    let mut same = |what: &str, is: String, feed: String| {
        if is != feed {
            tell(format!("at the end, {what}: {is}; by the change feed: {feed}"));
        }
    };
    same("the event", format!("{:?}", last.life), format!("{:?}", hall.life));
    same("prices", format!("{:?}", last.prices), format!("{:?}", hall.prices));
    let blocked: BTreeMap<u32, &str> =
        last.blocked.iter().map(|(seat, reason)| (*seat, reason.as_str())).collect();
    same("blocked seats", format!("{blocked:?}"), format!("{:?}", hall.blocked));
    let places: BTreeMap<(u32, &str), u32> = last
        .places
        .iter()
        .map(|(area, reason, count)| ((*area, reason.as_str()), *count))
        .collect();
    same("blocked places", format!("{places:?}"), format!("{:?}", hall.places));
    let tickets = |of: fn(&Booking) -> &Vec<u32>| -> BTreeSet<(&str, u32)> {
        let all = last.bookings.iter();
        all.flat_map(|it| of(it).iter().map(move |&place| (it.id.as_str(), place))).collect()
    };
    same("void tickets", format!("{:?}", tickets(|it| &it.void)), format!("{:?}", hall.void));
    same("tickets let in", format!("{:?}", tickets(|it| &it.inside)), format!("{:?}", hall.inside));
    let owners = owners(last, tell);
    if owners != hall.owners {
        let feed = &hall.owners;
        tell(format!("P1: the final seat owners are {owners:?}; by the change feed: {feed:?}"));
    }
    seats(last, tell);
    money(last, tell);
}

/// Returns the booking that has each seat.
fn owners<'a>(last: &'a Last, tell: &mut impl FnMut(String)) -> BTreeMap<u32, &'a str> {
    let mut owners = BTreeMap::new();
    for booking in last.bookings.iter().filter(|it| owned_as(it.state).is_some()) {
        for &seat in &booking.seats {
            if let Some(other) = owners.insert(seat, booking.id.as_str()) {
                tell(format!("P1: seat {seat} belongs to both {other} and {}", booking.id));
            }
        }
    }
    owners
}

/// Checks that states, counts and bookings agree.
fn seats(last: &Last, tell: &mut impl FnMut(String)) {
    let mut expected: Vec<SeatState> = last.seats.iter().map(|_| SeatState::Available).collect();
    let mut set = |seat: u32, state: SeatState| {
        if let Some(known) = usize::try_from(seat).ok().and_then(|seat| expected.get_mut(seat)) {
            *known = state;
        }
    };
    // Seats kept for a channel read as blocked while nobody has them, but don't count as blocked.
    last.kept.iter().for_each(|&seat| set(seat, SeatState::Blocked));
    last.blocked.iter().for_each(|(seat, _)| set(*seat, SeatState::Blocked));
    let mut area = Counts::default();
    for booking in &last.bookings {
        let Some(state) = owned_as(booking.state) else { continue };
        booking.seats.iter().for_each(|&seat| set(seat, state));
        if state == SeatState::Sold {
            area.sold += booking.places;
        } else {
            area.held += booking.places;
        }
    }
    if expected != last.seats {
        tell(format!("seats are {:?}, their bookings say {expected:?}", last.seats));
    }
    let count = |state| {
        let count = expected.iter().filter(|it| **it == state).count();
        u32::try_from(count).unwrap_or(u32::MAX)
    };
    let (held, sold) = (count(SeatState::Held), count(SeatState::Sold));
    let blocked = u32::try_from(last.blocked.len()).unwrap_or(u32::MAX);
    let all = u32::try_from(last.seats.len()).unwrap_or(u32::MAX);
    let available = all.saturating_sub(held + sold + blocked);
    let ours = Counts { available, held, sold, blocked };
    if ours != last.counts {
        tell(format!("the event counts {:?}, but its seats add up to {ours:?}", last.counts));
    }
    area.blocked = last.places.iter().map(|(_, _, count)| count).sum();
    // The available places follow from the area's size.
    area.available = last.area.available;
    if area != last.area {
        tell(format!("the area counts {:?}, but its bookings add up to {area:?}", last.area));
    }
}

fn money(last: &Last, tell: &mut impl FnMut(String)) {
    let sum = |of: fn(&Booking) -> u64| last.bookings.iter().map(of).sum::<u64>();
    let (refunded, owed, fees) = (sum(|it| it.refunded), sum(|it| it.owed), sum(|it| it.fees));
    let worth = sum(|it| if it.state == BookingState::Confirmed { it.total } else { 0 });
    let money = &last.money;
    if (refunded, owed) != (money.refunded, money.owed) {
        tell(format!(
            "P6: bookings show {refunded} refunded, {owed} owed; the event says {money:?}"
        ));
    }
    let least = refunded + fees + worth;
    if !(least..=least + money.charged_back).contains(&money.charged) {
        tell(format!(
            "P6: {worth} sold, {refunded} refunded and {fees} in fees don't match {money:?}"
        ));
    }
}
