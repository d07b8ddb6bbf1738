//! Taxes: how much of what a booking costs is tax, by rate.
//!
//! The tax is computed once on all that a booking pays at one rate, and rounded half up. The tax refunded with some of
//! the places is the booking's tax with them, less its tax without them. So partial refunds add up to exactly what was
//! charged.
//!
//! A place or a fee has the first ordinary tax that fits, and every additional one that fits. Each is computed on the
//! net amount, so no tax is charged on another. A line's `gross` is that net amount plus its own tax.
//!
//! Taxes are set with a version of the fees, which bookings name: a changed rate affects no existing booking.

use std::collections::BTreeMap;
use std::sync::Arc;

use rowlock_proto::currency::split;

use super::price::{Price, Priced, Tariff, signed, sum};
use super::{Discount, Tax, TaxLine, WHOLE_RATE, round_to_step};

/// A set of taxes: bit n stands for the tax at index n. An event has at most 16.
type TaxSet = u32;

fn bit(index: usize) -> TaxSet {
    u32::try_from(index).ok().and_then(|index| 1_u32.checked_shl(index)).unwrap_or(0)
}

/// Part of a price to which one set of taxes applies.
#[derive(Debug)]
struct Part {
    set: TaxSet,
    /// Amount without any tax.
    net: u64,
    /// Each included tax, by its index.
    included: BTreeMap<usize, u64>,
}

impl Tariff<'_> {
    /// Returns the taxes that are charged on something that `fits`. Taxes with the same name, rate and `included` flag
    /// count as the first of them.
    pub(super) fn tax_set(&self, fits: impl Fn(&Tax) -> bool) -> TaxSet {
        let (mut set, mut has_ordinary) = (0, false);
        for (at, tax) in (0..).zip(self.taxes).filter(|(_, tax)| fits(tax)) {
            let is_additional = self.rules.additional_taxes.contains(&at);
            if is_additional || !std::mem::replace(&mut has_ordinary, true) {
                set |= self.taxes.iter().position(|it| it.has_same_rate(tax)).map_or(0, bit);
            }
        }
        set
    }

    fn taxes_in(&self, set: TaxSet) -> impl Iterator<Item = (usize, &Tax)> {
        self.taxes.iter().enumerate().filter(move |(at, _)| set & bit(*at) != 0)
    }

    /// Takes the included taxes out of an amount. Their sum is rounded once, so the net amount never falls when `paid`
    /// rises.
    fn part(&self, set: TaxSet, paid: u64) -> Part {
        let included = self.taxes_in(set).filter(|(_, tax)| tax.included);
        let (indexes, rates): (Vec<usize>, Vec<u64>) =
            included.map(|(at, tax)| (at, u64::from(tax.rate))).unzip();
        let (rate, step) = (u128::from(rates.iter().sum::<u64>()), self.steps.counted);
        let whole = u128::from(WHOLE_RATE) + rate;
        let all = round_to_step(u128::from(paid) * rate, whole, step).min(paid);
        let mut amounts: Vec<u64> = split(all / step, &rates).iter().map(|it| it * step).collect();
        if let Some(first) = amounts.first_mut() {
            *first += all % step;
        }
        Part { set, net: paid - all, included: indexes.into_iter().zip(amounts).collect() }
    }

    /// Returns an amount with the taxes of `set` that come on top of it.
    pub(super) fn with_taxes_on_top(&self, set: TaxSet, paid: u64) -> u64 {
        let net = self.part(set, paid).net;
        let on_top = self.taxes_in(set).filter(|(_, tax)| !tax.included);
        on_top.fold(paid, |sum, (_, tax)| sum.saturating_add(tax.amount_for(net, self.steps)))
    }
}

impl Price {
    /// Returns this price with its taxes added. The discount is computed separately for the places with each set of
    /// taxes, so that giving up a place can't make the other places more expensive.
    pub(super) fn with_taxes(mut self, tariff: &Tariff<'_>, places: &[Priced]) -> Self {
        let mut by_set: BTreeMap<TaxSet, Vec<Priced>> = BTreeMap::new();
        for &place in places {
            let set = tariff.tax_set(|tax| tax.applies_to_place(place.0));
            by_set.entry(set).or_default().push(place);
        }
        let (mut paid, mut off) = (BTreeMap::new(), 0);
        for (set, its) in by_set {
            let discount = tariff.discount_on(&its, places);
            off += discount;
            paid.insert(set, sum(&its).saturating_sub(discount));
        }
        for (fee, amount) in tariff.charged_fees(places) {
            let its: &mut u64 =
                paid.entry(tariff.tax_set(|tax| tax.applies_to_fee(fee))).or_default();
            *its = its.saturating_add(amount);
        }
        paid.retain(|&set, paid| set != 0 && *paid > 0);
        let parts: Vec<Part> = paid.into_iter().map(|(set, paid)| tariff.part(set, paid)).collect();
        let mut lines = Vec::new();
        for (at, tax) in tariff.taxes_in(parts.iter().fold(0, |all, part| all | part.set)) {
            let its = || parts.iter().filter(|part| part.set & bit(at) != 0);
            let net = its().fold(0_u64, |sum, part| sum.saturating_add(part.net));
            let amount = if tax.included {
                its().filter_map(|part| part.included.get(&at)).sum()
            } else {
                let amount = tax.amount_for(net, tariff.steps);
                self.on_top = self.on_top.saturating_add(amount);
                amount
            };
            let line = TaxLine {
                name: Arc::clone(&tax.name),
                rate: tax.rate,
                included: tax.included,
                gross: signed(net.saturating_add(amount)),
                tax: signed(amount),
            };
            lines.push((at, line));
        }
        let repeats = |part: &Part| u64::from(part.set.count_ones().saturating_sub(1));
        let overlap = parts.iter().map(|part| part.net.saturating_mul(repeats(part)));
        self.tax_overlap = overlap.fold(0, u64::saturating_add);
        match tariff.promotion.map(|promotion| promotion.discount) {
            // A per-booking discount is split between the rates. The rounding difference is subtracted from the largest
            // amount, in each line that counts it.
            Some(Discount::PerBooking(_)) => {
                let rest = self.discount.saturating_sub(off);
                let largest = lines.iter().max_by_key(|(_, line)| line.gross).map(|it| bit(it.0));
                let its = parts.iter().filter(|part| largest.is_some_and(|it| part.set & it != 0));
                if let Some(part) = its.max_by_key(|part| part.net) {
                    for (_, line) in lines.iter_mut().filter(|(at, _)| part.set & bit(*at) != 0) {
                        line.gross -= signed(rest);
                    }
                    self.tax_overlap = self.tax_overlap.saturating_sub(rest * repeats(part));
                }
            }
            Some(Discount::Share(_) | Discount::RoundedShare(_) | Discount::PerPlace(_)) | None => {
                self.discount = off;
            }
        }
        self.taxes = lines.into_iter().map(|(_, line)| line).collect();
        self
    }

    /// Reduces the taxes to the fraction `left / whole`, which is what remains of the price after refunds of an amount.
    pub fn scale_taxes(&mut self, left: u64, whole: u64) {
        let scale = |amount: u64, by: u64, of: u64| match of {
            0 => 0,
            _ => round_to_step(u128::from(amount) * u128::from(by), of.into(), 1),
        };
        let unsigned = |amount: i64| u64::try_from(amount).unwrap_or(0);
        let nets: Vec<u64> = self.taxes.iter().map(|it| unsigned(it.gross - it.tax)).collect();
        let mut parts: Vec<u64> = self.taxes.iter().map(|it| unsigned(it.tax)).collect();
        let net = nets.iter().sum::<u64>().saturating_sub(self.tax_overlap);
        parts.push(net);
        // The taxed amount is scaled once and then split, so that the taxes and the net amount add up to it.
        let mut parts = split(scale(parts.iter().sum(), left, whole), &parts);
        let net_left = parts.pop().unwrap_or(0);
        let nets = match self.tax_overlap {
            0 => split(net_left, &nets),
            _ => nets.iter().map(|&its| scale(its, net_left, net)).collect(),
        };
        self.tax_overlap = nets.iter().sum::<u64>().saturating_sub(net_left);
        for (line, (net, tax)) in self.taxes.iter_mut().zip(nets.into_iter().zip(parts)) {
            (line.gross, line.tax) = (signed(net + tax), signed(tax));
        }
        self.taxes.retain(|line| line.gross != 0);
    }

    /// Returns the taxes on the places that are given up. `rest` is the price of the others.
    pub fn taxes_without(&self, rest: &Self) -> Vec<TaxLine> {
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
