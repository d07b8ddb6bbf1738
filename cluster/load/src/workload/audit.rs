//! Reads every booking and seat back, and counts violations, above all seats that were sold twice.

use std::collections::BTreeMap;

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::Client;
use rowlock_client::types::{Booking, BookingId, BookingState, EventId, SeatState};

use super::setup::patiently;

const IN_FLIGHT_MAX: usize = 8;

/// Findings of reading back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// Seats that more than one live booking has.
    pub double_sales: u64,
    /// Seats whose state contradicts their bookings.
    pub mismatches: u64,
    /// Acknowledged bookings that are not there, or have other seats.
    pub lost: u64,
}

impl Found {
    /// Describes each kind of violation that was found.
    pub fn violations(self) -> Vec<String> {
        let all = [
            (self.double_sales, "seats were sold twice"),
            (self.mismatches, "seats do not match their bookings"),
            (self.lost, "acknowledged bookings are missing"),
        ];
        all.iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect()
    }
}

/// Reads `events` back; `kept` are the bookings that were acknowledged.
pub async fn audit(
    client: &Client,
    events: &[EventId],
    kept: &[(BookingId, Vec<u32>)],
) -> anyhow::Result<Found> {
    let read: Vec<(Found, BTreeMap<BookingId, Vec<u32>>)> = stream::iter(events)
        .map(|&event| async move {
            let bookings =
                patiently(|| client.all_bookings(event)).await.context("read bookings back")?;
            let seats = patiently(|| client.seats(event)).await.context("read seats back")?.value;
            let found = count_violations(&bookings, &seats.states);
            let live = bookings.into_iter().filter(is_live);
            Ok::<_, anyhow::Error>((found, live.map(|b| (b.id, b.seats)).collect()))
        })
        .buffer_unordered(IN_FLIGHT_MAX)
        .try_collect()
        .await?;
    let mut sum = Found::default();
    let mut all = BTreeMap::new();
    for (found, live) in read {
        sum.double_sales += found.double_sales;
        sum.mismatches += found.mismatches;
        all.extend(live);
    }
    let there = |(id, seats): &&(BookingId, Vec<u32>)| {
        all.get(id).is_some_and(|held| {
            held.len() == seats.len() && seats.iter().all(|seat| held.contains(seat))
        })
    };
    sum.lost = kept.iter().filter(|booking| !there(booking)).count() as u64;
    Ok(sum)
}

fn is_live(booking: &Booking) -> bool {
    match booking.state {
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Confirmed => true,
        BookingState::Released
        | BookingState::Expired
        | BookingState::RefundDue
        | BookingState::Refunded => false,
    }
}

pub fn count_violations(bookings: &[Booking], states: &[SeatState]) -> Found {
    let mut found = Found::default();
    let mut owners: Vec<Vec<BookingState>> = vec![Vec::new(); states.len()];
    for booking in bookings.iter().filter(|booking| is_live(booking)) {
        for &seat in &booking.seats {
            match owners.get_mut(seat as usize) {
                Some(owners) => owners.push(booking.state),
                None => found.mismatches += 1,
            }
        }
    }
    for (owners, state) in owners.iter().zip(states) {
        let fits = matches!(
            (owners.as_slice(), state),
            ([], SeatState::Available | SeatState::Blocked)
                | ([BookingState::Confirmed], SeatState::Sold)
                | (
                    [BookingState::Held | BookingState::Paying | BookingState::Capturing],
                    SeatState::Held
                )
        );
        found.double_sales += u64::from(owners.len() > 1);
        found.mismatches += u64::from(!fits);
    }
    found
}
