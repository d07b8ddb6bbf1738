//! The value of a booking's places by category and ticket type, by which reports split its money.
//!
//! Only readers use this, so it is no part of the stored format.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_types::ledger::{FormerPlace, Share};
use rowlock_types::terms::Priced;

use crate::events::event::Event;
use crate::seats::booking::{Booking, Place};

impl Event {
    /// Describes the places that the refunds of a sold booking may name, and those that a date of a season ticket has
    /// exchanged, since its subscription keeps their ticket types.
    pub(crate) fn former_places_of(&self, booking: &Booking) -> Vec<FormerPlace> {
        let is_exchanged =
            booking.money.as_deref().is_some_and(|money| !money.exchanges.is_empty());
        let is_exchanged_season = is_exchanged && booking.season().is_some();
        if booking.refunds().is_empty() && !is_exchanged_season {
            return Vec::new();
        }
        // All places are valued together, so that a later return changes no value.
        let priced = booking.all_places().map(|(_, place, price)| (self.category(place), price));
        let priced: Vec<Priced> = priced.collect();
        let values = match self.terms.as_deref() {
            Some(terms) => terms.tariff(booking.terms, self.spec.currency).values(&priced),
            None => priced.iter().map(|it| it.1).collect(),
        };
        let is_valid = booking.state() == BookingState::Confirmed;
        let all = booking.all_places().zip(values);
        all.filter(|((number, ..), _)| !is_valid || booking.is_gone(*number))
            .map(|((number, place, price), value)| {
                let (is_seat, index) = match place {
                    Place::Seat(seat) => (true, seat),
                    Place::Area(area) => (false, area.into()),
                };
                let category = self.category(place).unwrap_or(0).into();
                let ticket_type = self.type_name(booking.type_of(number));
                FormerPlace { number, is_seat, index, category, ticket_type, price, value }
            })
            .collect()
    }

    /// Returns the value of the places that a sold booking still has, and of those that were refunded.
    pub(crate) fn shares_of(&self, booking: &Booking) -> Vec<Share> {
        let is_valid = booking.state() == BookingState::Confirmed;
        let granted = booking.granted_places().count();
        let (mut kept, mut returned) = (Vec::new(), Vec::<(u8, Priced)>::new());
        for (number, place, price) in booking.all_places() {
            let it = (booking.type_of(number), (self.category(place), price));
            // A place that was exchanged for one that cost at least as much was not refunded.
            if number as usize >= granted {
                let same = returned.iter().position(|old| *old == it);
                if let Some(at) = same.or_else(|| returned.iter().position(|old| old.1.1 <= price))
                {
                    returned.remove(at);
                }
            }
            if is_valid && !booking.is_gone(number) { &mut kept } else { &mut returned }.push(it);
        }
        let tariff = self.terms.as_deref().map(|it| it.tariff(booking.terms, self.spec.currency));
        let mut shares: BTreeMap<(u8, u8), (u64, u64, u32)> = BTreeMap::new();
        for (all, is_kept) in [(kept, true), (returned, false)] {
            let (types, places): (Vec<u8>, Vec<Priced>) = all.into_iter().unzip();
            let prices = || places.iter().map(|it| it.1).collect();
            let values = tariff.map_or_else(prices, |it| it.values(&places));
            for ((no, place), value) in types.into_iter().zip(&places).zip(values) {
                let sums = shares.entry((place.0.unwrap_or(0), no)).or_default();
                let sum = if is_kept { &mut sums.0 } else { &mut sums.1 };
                *sum = sum.saturating_add(value);
                sums.2 += u32::from(!is_kept);
            }
        }
        let share =
            |((category, no), (kept, returned, count)): ((u8, u8), (u64, u64, u32))| Share {
                category: category.into(),
                ticket_type: self.type_name(no),
                kept,
                returned,
                returned_places: count,
            };
        shares.into_iter().map(share).collect()
    }
}
