//! Reservations: places that are kept for one booking, so that its exchange can't be refused for lack of them. The core's
//! `sales/reservations.rs` has the rules.

use bincode::{Decode, Encode};

use crate::cart::{Cart, check_cart, check_places_and_seats};
use crate::limits::required;
use crate::money::ExchangeOrder;
use crate::money::seasons::SeasonDate;
use crate::refusal::{Refusal, invalid};
use crate::wire::{FromWire, IntoWire};

/// Time after [`Reservation::begun_ms`] within which places can be reserved. A reservation that was made does not expire.
pub const RESERVING_MS_MAX: u64 = 60 * 60 * 1_000;

/// Identifies the reservations that one change makes, one for each booking.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = Reservation)]
pub struct Reservation {
    pub id: u128,
    /// The time at which the change began.
    pub begun_ms: u64,
}

/// The places that a paid booking is to get in an exchange, or all places that an unpaid renewal is to have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode, FromWire, IntoWire)]
#[wire(message = WantedPlaces)]
pub struct WantedPlaces {
    /// Numbers of the places that a paid booking gives up. If there are none, it gives up all, as a renewal always does.
    pub give: Vec<u32>,
    pub seats: Vec<u32>,
    /// The area of each standing place, in rising order.
    pub standing: Vec<u32>,
    /// One ticket type for each place, seats first, or none.
    pub types: Vec<String>,
    /// Channels of other seasons, whose kept seats a date of a paid season ticket may take too.
    pub shared_channels: Vec<String>,
}

impl WantedPlaces {
    #[doc(hidden)]
    pub fn exchange(&self) -> ExchangeOrder {
        let (seats, standing) = (self.seats.clone(), self.standing.clone());
        let places = SeasonDate { seats, standing, ..SeasonDate::default() }.cart();

        let take = Cart { types: self.types.clone(), ..places };
        ExchangeOrder { give: self.give.clone(), take, ..ExchangeOrder::default() }
    }

    #[doc(hidden)]
    pub fn check(&self) -> Result<(), Refusal> {
        if !self.standing.is_sorted() {
            return Err(invalid("the areas of standing places must be in rising order"));
        }
        if self.shared_channels.len() > usize::from(u8::MAX) {
            return Err(invalid("a reservation can share at most 255 channels"));
        }
        self.shared_channels.iter().try_for_each(|name| required("channel", name))?;

        check_places_and_seats(&self.give, &[])?;
        check_cart(&self.exchange().take)
    }
}
