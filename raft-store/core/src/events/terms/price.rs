//! The price of a booking: the original prices of its places, less its promotion, plus the fees and taxes that were in
//! force when it was made. The computation is pure, so a booking's price does not depend on the time.
//!
//! The price of some of a booking's places is the price of the whole booking minus the price of the remaining places.
//! So partial refunds always add up to the amount that was charged.

use rowlock_proto::currency::steps;
use rowlock_types::BookingTerms;
use rowlock_types::terms::{Discount, Fee, FeeKind, Promotion, TaxLine, WHOLE, share_of};

use super::Terms;
use crate::events::event::Event;
use crate::seats::booking::{Booking, Place};

/// Breakdown of a booking's price, in minor units.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Price {
    pub places: u64,
    /// Discount of the promotion.
    pub discount: u64,
    /// Fees on top of the places.
    pub fees: u64,
    /// Taxes that are not in the prices.
    pub on_top: u64,
    /// Taxes by rate, for every rate that applies.
    pub taxes: Vec<TaxLine>,
}

impl Price {
    pub fn total(&self) -> u64 {
        let places = self.places.saturating_sub(self.discount);
        places.saturating_add(self.fees).saturating_add(self.on_top)
    }
}

/// Category and price of a place.
pub(super) type Priced = (Option<u8>, u64);

pub(super) fn sum(places: &[Priced]) -> u64 {
    // Validated prices cannot overflow, since PRICE_MAX times SEATS_PER_HOLD_MAX fits. The sum saturates anyway, so
    // that a higher price in a log cannot stop a shard.
    places.iter().fold(0, |sum, (_, price)| sum.saturating_add(*price))
}

/// Returns the places that a fee or a promotion for `categories` applies to.
fn in_categories(places: &[Priced], categories: &[u8]) -> Vec<Priced> {
    let fits = |category: Option<u8>| {
        categories.is_empty() || category.is_some_and(|it| categories.contains(&it))
    };
    places.iter().copied().filter(|&(category, _)| fits(category)).collect()
}

/// Returns a percentage discount. The remaining price is rounded up to a multiple of `step`.
fn percentage_discount(amount: u64, hundredths: u32, step: u64) -> u64 {
    let rest = u128::from(amount) * u128::from(WHOLE.saturating_sub(hundredths));
    let rest = rest.div_ceil(u128::from(WHOLE) * u128::from(step)) * u128::from(step);
    amount.saturating_sub(u64::try_from(rest).unwrap_or(u64::MAX))
}

fn discount(discount: Discount, places: &[Priced], step: u64) -> u64 {
    match discount {
        Discount::Share(hundredths) => percentage_discount(sum(places), hundredths, 1),
        Discount::RoundedShare(hundredths) => percentage_discount(sum(places), hundredths, step),
        Discount::PerPlace(most) => {
            places.iter().fold(0, |sum, (_, price)| sum.saturating_add(most.min(*price)))
        }
        Discount::PerBooking(most) => most.min(sum(places)),
    }
}

/// Returns the share of a promotion's discount that falls on `some`, which is a subset of the booking's `places`.
pub(super) fn discount_on(
    promotion: &Promotion,
    some: &[Priced],
    places: &[Priced],
    step: u64,
) -> u64 {
    let some = in_categories(some, &promotion.categories);
    match promotion.discount {
        Discount::Share(_) | Discount::RoundedShare(_) | Discount::PerPlace(_) => {
            discount(promotion.discount, &some, step)
        }
        // One discount for all these places: each gets a share in proportion to its price.
        Discount::PerBooking(_) => {
            let all = in_categories(places, &promotion.categories);
            let off = u128::from(discount(promotion.discount, &all, step)) * u128::from(sum(&some));
            let part = off.checked_div(u128::from(sum(&all))).unwrap_or(0);
            u64::try_from(part).unwrap_or(u64::MAX)
        }
    }
}

pub(super) fn fee(fee: &Fee, places: &[Priced], promotion: Option<&Promotion>, step: u64) -> u64 {
    let its = in_categories(places, &fee.categories);
    match fee.kind {
        _ if its.is_empty() => 0,
        FeeKind::PerPlace(minor) => minor.saturating_mul(its.len() as u64),
        FeeKind::PerBooking(minor) => minor,
        FeeKind::Share(hundredths) | FeeKind::RoundedShare(hundredths) => {
            let off = promotion.map_or(0, |promotion| discount_on(promotion, &its, places, step));
            let step = if matches!(fee.kind, FeeKind::Share(_)) { 1 } else { step };
            share_of(sum(&its).saturating_sub(off), hundredths, step)
        }
    }
}

impl Terms {
    pub(crate) fn price(&self, under: BookingTerms, places: &[Priced], currency: [u8; 3]) -> Price {
        let (promotion, steps) = (self.promotion(under.promotion), steps(&currency));
        let off = promotion.map_or(0, |promotion| {
            discount(
                promotion.discount,
                &in_categories(places, &promotion.categories),
                steps.charged,
            )
        });
        let version = usize::from(under.fees).checked_sub(1);
        let fees =
            version.and_then(|version| self.fees.get(version)).map_or(&[][..], Vec::as_slice);
        let charged = fees.iter().map(|it| fee(it, places, promotion, steps.charged));
        let charged = charged.fold(0, u64::saturating_add);
        let price = Price { places: sum(places), discount: off, fees: charged, ..Price::default() };
        match self.taxes_of(under.fees) {
            [] => price,
            taxes => price.with_taxes(taxes, steps, places, fees, promotion),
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
        terms.price(under, &places, self.spec.currency)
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
        self.price_under_terms(booking.terms, places.map(|(_, place, price)| (place, price)))
    }

    /// Returns the booking's original price: that of all the places that were granted, without a promotion.
    pub fn original_price(&self, booking: &Booking) -> Price {
        let under = BookingTerms { promotion: 0, ..booking.terms };
        self.price_under_terms(under, booking.granted_places())
    }
}
