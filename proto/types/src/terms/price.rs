//! The price of some places under a promotion, fees and taxes. The core charges by this code, and the API server
//! quotes by it. It decides what `apply` does, so a change of its results needs a new cluster version.

use rowlock_proto::currency::{Steps, split};

use super::{Discount, Fee, FeeKind, PriceRules, Promotion, Tax, TaxLine, WHOLE, share_of};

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
}

pub fn signed(minor: u64) -> i64 {
    i64::try_from(minor).unwrap_or(i64::MAX)
}

/// The terms that determine the price of one booking.
#[derive(Clone, Copy, Debug)]
pub struct Tariff<'a> {
    pub promotion: Option<&'a Promotion>,
    pub fees: &'a [Fee],
    pub taxes: &'a [Tax],
    pub rules: &'a PriceRules,
    pub steps: Steps,
}

/// Category and price of a place.
pub type Priced = (Option<u8>, u64);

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
    /// Returns the price of a booking of these places.
    pub fn price(&self, places: &[Priced]) -> Price {
        let off = self.promotion.map_or(0, |promotion| {
            let eligible = in_categories(places, &promotion.categories);
            discount(promotion.discount, &eligible, self.steps.charged)
        });
        let fees = self.charged_fees(places).fold(0_u64, |sum, (_, it)| sum.saturating_add(it));
        let price = Price { places: sum(places), discount: off, fees, ..Price::default() };
        if self.taxes.is_empty() { price } else { price.with_taxes(self, places) }
    }

    /// Returns the price of each place, less its discount, plus its part of the fees and of the taxes on top.
    pub fn values(&self, places: &[Priced]) -> Vec<u64> {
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
