//! The price of a booking: the original prices of its places, less its promotion, plus the fees and taxes that were in
//! force when it was made. The computation is pure, so a booking's price does not depend on the time.
//!
//! The price of some of a booking's places is the price of the whole booking minus the price of the remaining places.
//! So partial refunds always add up to the amount that was charged. Cash rounding and refunds of an amount are part of
//! the price, so the same holds with them.

use rowlock_proto::currency::{Steps, round_cash, steps};
use rowlock_types::BookingTerms;
use rowlock_types::terms::{
    Discount, Fee, FeeKind, PriceRules, Promotion, Tax, TaxLine, WHOLE, share_of,
};

use super::Terms;
use crate::events::event::Event;
use crate::seats::booking::{Booking, Place};
use crate::seats::ledger::Adjustments;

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
    /// Amount that `taxes` count more than once, since several rates apply to it.
    pub tax_overlap: u64,
    /// Cash rounding. It carries no tax.
    pub rounding: i64,
    /// Refunded amounts. `taxes` are net of them, and the other fields are not.
    pub reduction: u64,
}

impl Price {
    pub fn total(&self) -> u64 {
        let places = self.places.saturating_sub(self.discount);
        let charged = places.saturating_add(self.fees).saturating_add(self.on_top);
        charged.saturating_add_signed(self.rounding).saturating_sub(self.reduction)
    }

    /// Returns the price after cash rounding and refunds of an amount. Neither takes it below 0.
    fn adjusted(mut self, by: &Adjustments) -> Self {
        let exact = self.total();
        let rounded = round_cash(exact, by.cash_step).saturating_add_signed(by.rounding);
        self.rounding = signed(rounded) - signed(exact);
        self.reduction = by.reduction.min(rounded);
        if self.reduction > 0 {
            self.scale_taxes(rounded - self.reduction, rounded);
        }
        self
    }
}

pub(crate) fn signed(minor: u64) -> i64 {
    i64::try_from(minor).unwrap_or(i64::MAX)
}

/// The terms that determine the price of one booking.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tariff<'a> {
    pub promotion: Option<&'a Promotion>,
    pub fees: &'a [Fee],
    pub taxes: &'a [Tax],
    pub rules: &'a PriceRules,
    pub steps: Steps,
}

/// Category and price of a place.
pub(super) type Priced = (Option<u8>, u64);

pub(super) fn sum(places: &[Priced]) -> u64 {
    // Validated prices cannot overflow, since PRICE_MAX times SEATS_PER_HOLD_MAX fits. The sum saturates anyway, so
    // that a higher price in a log cannot stop a shard.
    places.iter().fold(0, |sum, (_, price)| sum.saturating_add(*price))
}

/// Returns the places that a fee or a promotion for `categories` applies to.
pub(super) fn in_categories(places: &[Priced], categories: &[u8]) -> Vec<Priced> {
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
fn discount_on(promotion: &Promotion, some: &[Priced], places: &[Priced], step: u64) -> u64 {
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

impl Tariff<'_> {
    /// Returns the discount on `some` of the booking's `places`.
    pub(super) fn discount_on(&self, some: &[Priced], places: &[Priced]) -> u64 {
        self.promotion.map_or(0, |it| discount_on(it, some, places, self.steps.charged))
    }

    /// Returns each fee with the amount that it adds to a booking of these places.
    pub(super) fn charged_fees(&self, places: &[Priced]) -> impl Iterator<Item = (&Fee, u64)> {
        (0..).zip(self.fees).map(move |(at, fee)| {
            (fee, self.fee(fee, self.rules.waived_fees.contains(&at), places))
        })
    }

    fn fee(&self, fee: &Fee, is_waived: bool, places: &[Priced]) -> u64 {
        let mut its = in_categories(places, &fee.categories);
        if is_waived && matches!(fee.kind, FeeKind::PerPlace(_) | FeeKind::PerBooking(_)) {
            its.retain(|&place| place.1 > self.discount_on(&[place], places));
        }
        match fee.kind {
            _ if its.is_empty() => 0,
            FeeKind::PerPlace(minor) => minor.saturating_mul(its.len() as u64),
            FeeKind::PerBooking(minor) => minor,
            FeeKind::Share(hundredths) | FeeKind::RoundedShare(hundredths) => {
                let off = self.discount_on(&its, places);
                let exact = matches!(fee.kind, FeeKind::Share(_));
                let step = if exact { 1 } else { self.steps.charged };
                share_of(sum(&its).saturating_sub(off), hundredths, step)
            }
        }
    }
}

impl Terms {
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

    pub(crate) fn price(&self, under: BookingTerms, places: &[Priced], currency: [u8; 3]) -> Price {
        let tariff = self.tariff(under, currency);
        let off = tariff.promotion.map_or(0, |promotion| {
            let eligible = in_categories(places, &promotion.categories);
            discount(promotion.discount, &eligible, tariff.steps.charged)
        });
        let fees = tariff.charged_fees(places).fold(0_u64, |sum, (_, it)| sum.saturating_add(it));
        let price = Price { places: sum(places), discount: off, fees, ..Price::default() };
        if tariff.taxes.is_empty() { price } else { price.with_taxes(&tariff, places) }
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
        let price =
            self.price_under_terms(booking.terms, places.map(|(_, place, price)| (place, price)));
        match booking.adjustments() {
            Some(by) => price.adjusted(by),
            None => price,
        }
    }

    /// Returns the booking's original price: that of all the places that were granted, without a promotion.
    pub fn original_price(&self, booking: &Booking) -> Price {
        let under = BookingTerms { promotion: 0, ..booking.terms };
        self.price_under_terms(under, booking.granted_places())
    }
}
