//! The places of a sale, by number.

use super::{Booking, BookingState};

/// A seat, or one place in a general admission area.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Seat(u32),
    Area(u16),
}

impl Booking {
    /// Returns every place that was granted or added by an exchange, with its price.
    pub(super) fn all_places(&self) -> Vec<(Place, u64)> {
        let mut all: Vec<(Place, u64)> = self
            .seats
            .iter()
            .zip(&self.prices)
            .map(|(&seat, &price)| (Place::Seat(seat), price))
            .collect();
        for &(area, count, price) in &self.areas {
            all.extend((0..count).map(|_| (Place::Area(area), price)));
        }
        all.extend(&self.exchanges.added);
        all
    }

    /// Returns the number, place and price of each place that the booking still has.
    pub(super) fn places(&self) -> Vec<(u32, Place, u64)> {
        let all = (0_u32..).zip(self.all_places());
        all.filter(|(number, _)| !self.removed.contains(number))
            .map(|(number, (place, price))| (number, place, price))
            .collect()
    }

    pub fn total(&self) -> u64 {
        self.total_without(&[])
    }

    pub(super) fn is_live(&self) -> bool {
        match self.state {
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
}
