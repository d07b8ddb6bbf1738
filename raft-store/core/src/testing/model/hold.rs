//! Request for one hold, and the checks that need no state.

use rowlock_proto::error_code::ErrorCode;

use super::{Party, SEATS_OF_A_HOLD, Said, no};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Basket {
    /// Requested by the command that only knows seats.
    pub plain: bool,
    pub seats: Vec<u32>,
    pub party: Option<Party>,
    /// Area and count.
    pub areas: Vec<(u16, u32)>,
    /// Ticket type of each place, or none at all.
    pub sorts: Vec<String>,
    /// An access code; empty: none.
    pub word: String,
    /// For a customer at the desk.
    pub desk: bool,
}

impl Basket {
    pub fn wants(&self) -> usize {
        let areas: usize = self.areas.iter().map(|&(_, count)| count as usize).sum();
        let party = self.party.as_ref().map_or(0, |party| party.size as usize);
        self.seats.len() + party + areas
    }

    pub(super) fn malformed(&self) -> Option<Said> {
        if self.wants() == 0 {
            return Some(no(ErrorCode::NoSeats));
        }
        if self.wants() > SEATS_OF_A_HOLD {
            let most = SEATS_OF_A_HOLD as u64;
            return Some(Said::Refused(ErrorCode::TooManySeats, Vec::new(), most));
        }
        let odd = !self.sorts.is_empty() && self.sorts.len() != self.wants();
        repeated(&self.seats).or_else(|| odd.then(|| no(ErrorCode::Invalid)))
    }
}

/// Seats that are named more than once.
pub(super) fn repeated(seats: &[u32]) -> Option<Said> {
    let mut twice = Vec::new();
    for seat in seats {
        if seats.iter().filter(|&other| other == seat).count() > 1 && !twice.contains(seat) {
            twice.push(*seat);
        }
    }
    (!twice.is_empty()).then_some(Said::Refused(ErrorCode::SeatRepeated, twice, 0))
}
