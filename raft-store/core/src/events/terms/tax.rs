//! Taxes: how much of what a booking costs is tax, by rate.
//!
//! The tax is computed once on all that a booking pays at one rate, and rounded half up. The tax refunded with some of
//! the places is the booking's tax with them, less its tax without them. So partial refunds add up to exactly what was
//! charged.
//!
//! Taxes are set with a version of the fees, which bookings name: a changed rate affects no existing booking.

use std::sync::Arc;

use rowlock_proto::currency::Steps;
use rowlock_types::terms::{Discount, Fee, Promotion, Tax, TaxLine};

use super::Terms;
use super::price::{Price, Priced, discount_on, fee, sum};

/// Returns the index of the first tax that matches `fits`. Taxes with the same name, rate and `included` flag share the
/// index of the first of them.
fn tax_index(taxes: &[Tax], fits: impl Fn(&Tax) -> bool) -> Option<usize> {
    let first = taxes.iter().find(|tax| fits(tax))?;
    taxes.iter().position(|tax| tax.has_same_rate(first))
}

fn signed(minor: u64) -> i64 {
    i64::try_from(minor).unwrap_or(i64::MAX)
}

impl Price {
    /// Returns this price with its taxes added. The discount is computed separately for the places at each tax rate, so
    /// that giving up a place can't make the other places more expensive.
    pub(super) fn with_taxes(
        mut self,
        taxes: &[Tax],
        steps: Steps,
        places: &[Priced],
        fees: &[Fee],
        promotion: Option<&Promotion>,
    ) -> Self {
        let mut off = 0;
        let rates = (0..taxes.len()).map(Some).chain([None]);
        for at in rates {
            let is_its =
                |category: Option<u8>| tax_index(taxes, |tax| tax.applies_to_place(category)) == at;
            let its: Vec<Priced> = places.iter().copied().filter(|it| is_its(it.0)).collect();
            let discount = promotion
                .map_or(0, |promotion| discount_on(promotion, &its, places, steps.charged));
            off += discount;
            let Some(tax) = at.and_then(|at| taxes.get(at)) else { continue };
            let its_fees =
                fees.iter().filter(|it| tax_index(taxes, |tax| tax.applies_to_fee(it)) == at);
            let its_fees = its_fees.map(|it| fee(it, places, promotion, steps.charged));
            let paid = its_fees.fold(sum(&its).saturating_sub(discount), u64::saturating_add);
            if paid == 0 {
                continue;
            }
            let amount = tax.amount_for(paid, steps);
            let on_top = if tax.included { 0 } else { amount };
            self.on_top = self.on_top.saturating_add(on_top);
            self.taxes.push(TaxLine {
                name: Arc::clone(&tax.name),
                rate: tax.rate,
                included: tax.included,
                gross: signed(paid.saturating_add(on_top)),
                tax: signed(amount),
            });
        }
        match promotion.map(|promotion| promotion.discount) {
            // A per-booking discount is split between the rates. The rounding difference is subtracted from the largest
            // amount.
            Some(Discount::PerBooking(_)) => {
                let rest = signed(self.discount.saturating_sub(off));
                if let Some(line) = self.taxes.iter_mut().max_by_key(|line| line.gross) {
                    line.gross -= rest;
                }
            }
            Some(Discount::Share(_) | Discount::RoundedShare(_) | Discount::PerPlace(_)) | None => {
                self.discount = off;
            }
        }
        self
    }

    /// Returns the taxes on the places that are given up. `rest` is the price of the others.
    pub(crate) fn taxes_without(&self, rest: &Self) -> Vec<TaxLine> {
        let mut lines = self.taxes.clone();
        for left in &rest.taxes {
            match lines.iter_mut().find(|line| line.has_same_rate(left)) {
                Some(line) => {
                    line.gross -= left.gross;
                    line.tax -= left.tax;
                }
                None => {
                    lines.push(TaxLine { gross: -left.gross, tax: -left.tax, ..left.clone() });
                }
            }
        }
        lines.retain(|line| (line.gross, line.tax) != (0, 0));
        lines
    }
}

impl Terms {
    /// Taxes of bookings under this version of the fees.
    pub fn taxes_of(&self, version: u16) -> &[Tax] {
        let set = self.taxes.iter().rev().find(|(from, _)| *from <= version);
        set.map_or(&[], |(_, taxes)| taxes)
    }
}
