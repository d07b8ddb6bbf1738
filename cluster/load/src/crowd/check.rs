//! Checks that a crowd was treated as the waiting room promises: in the order of the draw, and nobody without a turn.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::subject::user_id;
use rowlock_client::types::{Booking, BookingState, UserId};

use super::order::Draw;
use super::{Seen, subject};

/// Violations of the room's promises. All 0: it kept its word.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct Wrong {
    /// People who were admitted before somebody with an earlier position in the draw.
    pub out_of_order: u64,
    /// Bookings of people who had no turn when they were made.
    pub without_turn: u64,
    /// Seats that two bookings have.
    pub double_sales: u64,
}

/// Returns the number of people who were admitted before somebody ahead of them.
pub fn out_of_order(draw: &Draw, people: &[Seen]) -> u64 {
    let mut steps: BTreeMap<u64, Vec<u32>> = BTreeMap::new();
    for seen in people {
        if let (Some(entry), Some(admitted_ms)) = (seen.entry, seen.admitted_ms) {
            steps.entry(admitted_ms).or_default().push(draw.place(entry));
        }
    }
    // Going backwards from the last admission: nobody may have a later position than somebody admitted after them.
    let (mut wrong, mut first_later) = (0, u32::MAX);
    for places in steps.into_values().rev() {
        wrong += places.iter().filter(|place| **place > first_later).count() as u64;
        first_later = places.into_iter().chain([first_later]).min().unwrap_or(first_later);
    }
    wrong
}

/// Checks all bookings of the event. Returned places that were offered to somebody on the waitlist need no turn:
/// everybody on it had one.
pub fn bookings(all: &[Booking], people: &[Seen], pass_ms: u64) -> (u64, u64) {
    let turns =
        people.iter().filter_map(|seen| Some((user_id(&subject(seen.number)), seen.admitted_ms?)));
    let turns: BTreeMap<UserId, u64> = turns.collect();
    let had_turn = |booking: &Booking| {
        let admitted = turns.get(&booking.user);
        admitted.is_some_and(|&admitted_ms| {
            let is_offer = booking.extras.waiter.is_some();
            is_offer || (admitted_ms..=admitted_ms + pass_ms).contains(&booking.created_ms)
        })
    };
    let without_turn = all.iter().filter(|booking| !had_turn(booking)).count() as u64;
    let live = all.iter().filter(|booking| {
        matches!(
            booking.state,
            BookingState::Held
                | BookingState::Paying
                | BookingState::Capturing
                | BookingState::Confirmed
        )
    });
    let (mut sold, mut twice) = (BTreeSet::new(), 0);
    for seat in live.flat_map(|booking| &booking.seats) {
        twice += u64::from(!sold.insert(*seat));
    }
    (without_turn, twice)
}
