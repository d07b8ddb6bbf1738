//! The value of a booking's places by category and ticket type, by which reports split its money.
//!
//! Only readers use this, so it is no part of the stored format.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::currency::split;
use rowlock_types::ledger::Share;
use rowlock_types::terms::FeeKind;

use super::price::{Priced, Tariff, in_categories};
use crate::events::event::Event;
use crate::seats::booking::Booking;

impl Tariff<'_> {
    /// Returns the price of each place, less its discount, plus its part of the fees and of the taxes on top.
    fn values(&self, places: &[Priced]) -> Vec<u64> {
        let net = |&place: &Priced| place.1.saturating_sub(self.discount_on(&[place], places));
        let nets: Vec<u64> = places.iter().map(net).collect();
        let taxed = |(place, &net): (&Priced, &u64)| {
            self.with_taxes_on_top(self.tax_set(|tax| tax.applies_to_place(place.0)), net)
        };
        let mut values: Vec<u64> = places.iter().zip(&nets).map(taxed).collect();
        for (at, (fee, amount)) in (0..).zip(self.charged_fees(places)) {
            let is_waived = self.rules.waived_fees.contains(&at);
            let weight = |(&place, &net): (&Priced, &u64)| match fee.kind {
                _ if in_categories(&[place], &fee.categories).is_empty() => 0,
                FeeKind::PerPlace(_) | FeeKind::PerBooking(_) => u64::from(net > 0 || !is_waived),
                FeeKind::Share(_) | FeeKind::RoundedShare(_) => net,
            };
            let weights: Vec<u64> = places.iter().zip(&nets).map(weight).collect();
            let amount = self.with_taxes_on_top(self.tax_set(|it| it.applies_to_fee(fee)), amount);
            for (value, part) in values.iter_mut().zip(split(amount, &weights)) {
                *value = value.saturating_add(part);
            }
        }
        values
    }
}

impl Event {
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
        let mut shares: BTreeMap<(u8, u8), (u64, u64)> = BTreeMap::new();
        for (all, is_kept) in [(kept, true), (returned, false)] {
            let (types, places): (Vec<u8>, Vec<Priced>) = all.into_iter().unzip();
            let prices = || places.iter().map(|it| it.1).collect();
            let values = tariff.map_or_else(prices, |it| it.values(&places));
            for ((no, place), value) in types.into_iter().zip(&places).zip(values) {
                let sums = shares.entry((place.0.unwrap_or(0), no)).or_default();
                let sum = if is_kept { &mut sums.0 } else { &mut sums.1 };
                *sum = sum.saturating_add(value);
            }
        }
        let share = |((category, no), (kept, returned)): ((u8, u8), (u64, u64))| Share {
            category: category.into(),
            ticket_type: self.type_name(no),
            kept,
            returned,
        };
        shares.into_iter().map(share).collect()
    }
}
