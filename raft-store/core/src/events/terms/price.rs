//! The price of a booking: the original prices of its places, less its promotion, plus the fees and taxes that were in
//! force when it was made. The computation is pure, so a booking's price does not depend on the time.
//!
//! The price of some of a booking's places is the price of the whole booking minus the price of the remaining places.
//! So partial refunds always add up to the amount that was charged. Cash rounding and refunds of an amount are part of
//! the price, so the same holds with them.

use rowlock_proto::currency::{round_cash, steps};
use rowlock_types::BookingTerms;
use rowlock_types::terms::{Price, Priced, Tariff, Tax, signed};

use super::Terms;
use crate::events::event::Event;
use crate::seats::booking::{Booking, Place};
use crate::seats::ledger::Adjustments;

/// Returns the price after cash rounding and refunds of an amount. Neither takes it below 0.
fn adjusted(mut price: Price, by: &Adjustments) -> Price {
    let exact = price.total();
    let rounded = round_cash(exact, by.cash_step).saturating_add_signed(by.rounding);
    price.rounding = signed(rounded) - signed(exact);
    price.reduction = by.reduction.min(rounded);
    if price.reduction > 0 {
        price.scale_taxes(rounded - price.reduction, rounded);
    }
    price
}

impl Terms {
    /// Taxes of bookings under this version of the fees.
    pub fn taxes_of(&self, version: u16) -> &[Tax] {
        let set = self.taxes.iter().rev().find(|(from, _)| *from <= version);
        set.map_or(&[], |(_, taxes)| taxes)
    }

    pub(super) fn tariff(&self, under: BookingTerms, currency: [u8; 3]) -> Tariff<'_> {
        let version = usize::from(under.fees).checked_sub(1).filter(|_| !under.no_fees);
        Tariff {
            promotion: self.promotion(under.promotion),
            fees: version.and_then(|version| self.fees.get(version)).map_or(&[][..], Vec::as_slice),
            taxes: self.taxes_of(under.fees),
            rules: self.rules_of(under.fees),
            steps: steps(&currency),
        }
    }
}

impl Event {
    fn price_under_terms(
        &self,
        under: BookingTerms,
        places: impl Iterator<Item = (Place, u64)>,
    ) -> Price {
        let Some(terms) = self.terms.as_deref().filter(|_| under != BookingTerms::default()) else {
            let places = places.fold(0_u64, |sum, (_, price)| sum.saturating_add(price));
            return Price { places, ..Price::default() };
        };
        let places: Vec<Priced> =
            places.map(|(place, price)| (self.category(place), price)).collect();
        terms.tariff(under, self.spec.currency).price(&places)
    }

    /// Returns the price of the places that the booking still has.
    pub fn price_of(&self, booking: &Booking) -> Price {
        self.price_without(booking, &[])
    }

    pub fn total_of(&self, booking: &Booking) -> u64 {
        self.price_of(booking).total()
    }

    /// Returns the price of the booking without some of its places.
    pub fn price_without(&self, booking: &Booking, numbers: &[u32]) -> Price {
        if booking.is_complimentary() {
            return Price::default();
        }
        let charged = |number: u32| !booking.is_gone(number) && !numbers.contains(&number);
        let places = booking.all_places().filter(|(number, ..)| charged(*number));
        let price =
            self.price_under_terms(booking.terms, places.map(|(_, place, price)| (place, price)));
        match booking.adjustments() {
            Some(by) => adjusted(price, by),
            None => price,
        }
    }

    /// Returns the booking's original price: that of all the places that were granted, without a promotion.
    pub fn original_price(&self, booking: &Booking) -> Price {
        let under = BookingTerms { promotion: 0, ..booking.terms };
        self.price_under_terms(under, booking.granted_places())
    }
}
