//! Holding seats: the cart, the checks in the order in which they apply, and the grant.

use rowlock_proto::error_code::ErrorCode;

use super::{Party, Response, SEATS_PER_HOLD_MAX, refuse};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cart {
    /// True if the request is sent as `HoldSeats`, which can only name seats.
    pub seats_only: bool,
    pub seats: Vec<u32>,
    pub party: Option<Party>,
    /// Area and count.
    pub areas: Vec<(u16, u32)>,
    /// Ticket type of each place, or an empty list for the default type.
    pub ticket_types: Vec<String>,
    /// Empty if the request has no access code.
    pub access_code: String,
    /// True if a seller holds the places for a customer at the desk.
    pub desk: bool,
}

impl Cart {
    pub fn quantity(&self) -> usize {
        let areas: usize = self.areas.iter().map(|&(_, count)| count as usize).sum();
        let party = self.party.as_ref().map_or(0, |party| party.size as usize);
        self.seats.len() + party + areas
    }

    pub(super) fn check_shape(&self) -> Option<Response> {
        if self.quantity() == 0 {
            return Some(refuse(ErrorCode::NoSeats));
        }
        if self.quantity() > SEATS_PER_HOLD_MAX {
            let max = SEATS_PER_HOLD_MAX as u64;
            return Some(Response::Refused(ErrorCode::TooManySeats, Vec::new(), max));
        }
        let invalid = !self.ticket_types.is_empty() && self.ticket_types.len() != self.quantity();
        check_duplicate_seats(&self.seats).or_else(|| invalid.then(|| refuse(ErrorCode::Invalid)))
    }
}

/// Refuses seats that are named more than once.
pub(super) fn check_duplicate_seats(seats: &[u32]) -> Option<Response> {
    let mut duplicates = Vec::new();
    for seat in seats {
        if seats.iter().filter(|&other| other == seat).count() > 1 && !duplicates.contains(seat) {
            duplicates.push(*seat);
        }
    }
    (!duplicates.is_empty()).then_some(Response::Refused(ErrorCode::SeatRepeated, duplicates, 0))
}
