//! Validates the seat ids and place numbers of requests.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use rowlock_client::types::EventId;
use rowlock_proto::{ErrorCode, SeatId};
use serde_json::json;

/// Maximum seats per booking.
pub const SEATS_MAX: usize = 100;
/// Maximum number of invalid ids that an error echoes, and characters of each.
const ECHOED_IDS_MAX: usize = 20;
const ECHOED_ID_CHARS_MAX: usize = 64;

/// A number of places that fits a booking, so that it is safe to allocate something for each.
#[derive(Clone, Copy, Debug)]
pub struct PlaceCount(usize);

impl PlaceCount {
    /// Checks the quantity that a request has in `field`.
    pub fn new(field: &str, quantity: u32) -> Result<Self, Problem> {
        match quantity as usize {
            count @ 1..=SEATS_MAX => Ok(Self(count)),
            _ => Err(Problem::field(field, format!("must be 1 to {SEATS_MAX}"))),
        }
    }

    /// Counts the seats that [`parse_seat_ids`] has returned.
    pub const fn of_seats(seats: &[u32]) -> Self {
        Self(seats.len())
    }

    pub const fn get(self) -> usize {
        self.0
    }
}

/// Parses a booking's seat ids into indexes of `event`. The core validates them again.
pub fn parse_seat_ids(event: EventId, ids: &[String]) -> Result<Vec<u32>, Problem> {
    parse_seat_ids_up_to(event, ids, SEATS_MAX)
}

/// Like [`parse_seat_ids`], for at most `max` seats.
pub fn parse_seat_ids_up_to(
    event: EventId,
    ids: &[String],
    max: usize,
) -> Result<Vec<u32>, Problem> {
    if ids.is_empty() {
        return Err(Problem::new(ErrorCode::NoSeats, "seatIds is empty"));
    }
    if ids.len() > max {
        let detail = format!("seatIds has {} seats; at most {max} are allowed", ids.len());
        return Err(Problem::new(ErrorCode::TooManySeats, detail).with("maxSeats", json!(max)));
    }
    let echoed = |bad: Vec<&String>| -> Vec<String> {
        let short = bad.into_iter().take(ECHOED_IDS_MAX);
        short.map(|id| id.chars().take(ECHOED_ID_CHARS_MAX).collect()).collect()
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
    let refuse = |code, detail: &str, bad| {
        Err(Problem::new(code, detail).with("seatIds", json!(echoed(bad))))
    };
    if !unknown.is_empty() {
        return refuse(ErrorCode::SeatUnknown, "seatIds contains unknown seat ids", unknown);
    }
    if !foreign.is_empty() {
        let detail = "the seats in seatIds belong to another event";
        return refuse(ErrorCode::SeatOfAnotherEvent, detail, foreign);
    }
    if !repeated.is_empty() {
        return refuse(
            ErrorCode::SeatRepeated,
            "seatIds contains duplicates; list each seat once",
            repeated,
        );
    }
    Ok(seats)
}

/// Validates the place numbers of a request and returns them sorted.
pub fn validate_places(mut places: Vec<u32>) -> Result<Vec<u32>, Problem> {
    places.sort_unstable();
    let each_once = places.is_sorted_by(|one, next| one < next);
    if places.is_empty() || !each_once || places.len() > SEATS_MAX {
        let detail = format!("must name 1 to {SEATS_MAX} places, each once");
        return Err(Problem::field("places", detail));
    }
    Ok(places)
}
