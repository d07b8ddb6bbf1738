//! Reads the seat ids in requests.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use rowlock_client::types::EventId;
use rowlock_proto::{ErrorCode, SeatId};
use serde_json::json;

/// Seats of one booking.
pub const SEATS_MAX: usize = 100;
/// Bad ids that a problem repeats, and characters of each.
const NAMED_MAX: usize = 20;
const NAMED_CHARS_MAX: usize = 64;

/// Returns seat ids as indexes of `event`, or the problem with them. The core checks again.
pub fn seats_of(event: EventId, ids: &[String]) -> Result<Vec<u32>, Problem> {
    seats_named(event, ids, SEATS_MAX)
}

/// Returns the same as [`seats_of`], for at most `most` seats.
pub(crate) fn seats_named(
    event: EventId,
    ids: &[String],
    most: usize,
) -> Result<Vec<u32>, Problem> {
    if ids.is_empty() {
        return Err(Problem::new(ErrorCode::NoSeats, "seatIds is empty"));
    }
    if ids.len() > most {
        let what = format!("seatIds has {} seats; at most {most} are allowed", ids.len());
        return Err(Problem::new(ErrorCode::TooManySeats, what).with("maxSeats", json!(most)));
    }
    let named = |bad: Vec<&String>| -> Vec<String> {
        let short = bad.into_iter().take(NAMED_MAX);
        short.map(|id| id.chars().take(NAMED_CHARS_MAX).collect()).collect()
    };
    let (mut unknown, mut foreign, mut repeated) = (Vec::new(), Vec::new(), Vec::new());
    let (mut seats, mut seen) = (Vec::with_capacity(ids.len()), BTreeSet::new());
    for id in ids {
        match id.parse::<SeatId>().map(|seat| seat.index_in(event)) {
            Err(_) => unknown.push(id),
            Ok(None) => foreign.push(id),
            Ok(Some(seat)) if !seen.insert(seat) => repeated.push(id),
            Ok(Some(seat)) => seats.push(seat),
        }
    }
    let refuse =
        |code, what: &str, bad| Err(Problem::new(code, what).with("seatIds", json!(named(bad))));
    if !unknown.is_empty() {
        return refuse(
            ErrorCode::SeatUnknown,
            "there are no seats with the ids in seatIds",
            unknown,
        );
    }
    if !foreign.is_empty() {
        let what = "the seats in seatIds belong to another event";
        return refuse(ErrorCode::SeatOfAnotherEvent, what, foreign);
    }
    if !repeated.is_empty() {
        return refuse(ErrorCode::SeatRepeated, "the seats in seatIds are there twice", repeated);
    }
    Ok(seats)
}
