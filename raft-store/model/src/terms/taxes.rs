//! The taxes in a booking's price.
//!
//! A place or a fee has the first ordinary tax that fits, and every additional one that fits. Each tax is computed on
//! the net amount, once for all that the booking pays under it, and rounded half up.

use std::collections::BTreeSet;

use super::count_of;
use crate::data::{Amount, Booking, Tax, TaxLine, TaxScope, Terms};

/// A tax rate of 100%.
const WHOLE_RATE: i64 = 100_000;

/// Indexes of the taxes on one place or fee. Taxes that differ only in their scope count as the first of them.
type TaxSet = BTreeSet<usize>;

/// What a booking pays under one set of taxes.
struct Part {
    taxes: TaxSet,
    net: i64,
    /// Index and amount of each included tax.
    included: Vec<(usize, i64)>,
}

impl Part {
    /// Returns how often the tax lines count this part beyond the first time.
    fn repeats(&self) -> i64 {
        i64::from(count_of(self.taxes.len())) - 1
    }
}

#[derive(Default)]
pub(super) struct Taxes {
    pub(super) lines: Vec<TaxLine>,
    /// Net amount that the lines count more than once.
    overlap: i64,
}

/// Returns `amount * by / of`, rounded half up.
fn scale(amount: i64, by: i64, of: i64) -> i64 {
    if of == 0 { 0 } else { (2 * amount * by + of) / (2 * of) }
}

/// Returns the nth part of an amount that is split by weights: the difference between two rounded running sums.
fn nth_part(amount: i64, weights: &[i64], n: usize) -> i64 {
    let up_to = |n: usize| scale(amount, weights[..n].iter().sum(), weights.iter().sum());
    up_to(n + 1) - up_to(n)
}

impl Terms {
    pub(super) fn set_taxes(&mut self, taxes: Vec<Tax>, additional: Vec<usize>) {
        self.had_fees_or_taxes |= !taxes.is_empty();
        self.taxes = taxes;
        self.price_rules.additional_taxes = additional;
    }
}

impl Booking {
    /// Returns the taxes on the fees, or on the places of one category.
    fn taxes_on(&self, scope: TaxScope) -> TaxSet {
        let taxes = &self.terms.taxes;
        let fitting = (0..taxes.len()).filter(|&at| [TaxScope::All, scope].contains(&taxes[at].2));
        let (additional, ordinary): (Vec<usize>, Vec<usize>) =
            fitting.partition(|at| self.terms.price_rules.additional_taxes.contains(at));

        let first_alike = |at: usize| {
            let (rate, on_top, _) = taxes[at];
            taxes.iter().position(|other| (other.0, other.1) == (rate, on_top)).unwrap_or(at)
        };
        ordinary.into_iter().take(1).chain(additional).map(first_alike).collect()
    }

    fn tax_sets_of(&self, places: &[(usize, u64)]) -> BTreeSet<TaxSet> {
        places.iter().map(|(category, _)| self.taxes_on(TaxScope::Category(*category))).collect()
    }

    /// Returns the sum of the discounts on the places with each set of taxes.
    pub(super) fn discount_by_taxes(&self, places: &[(usize, u64)]) -> u64 {
        let discount = |set: TaxSet| {
            self.discount_on(places, &|category| self.taxes_on(TaxScope::Category(category)) == set)
        };
        self.tax_sets_of(places).into_iter().map(discount).sum()
    }

    /// Takes the included taxes out of an amount. Their sum is rounded once, and then split by their rates.
    fn part_of(&self, taxes: TaxSet, paid: i64) -> Part {
        let indexes = Vec::from_iter(taxes.iter().copied().filter(|&at| !self.terms.taxes[at].1));
        let rates = Vec::from_iter(indexes.iter().map(|&at| self.terms.taxes[at].0.cast_signed()));

        let rate: i64 = rates.iter().sum();
        let tax = scale(paid, rate, WHOLE_RATE + rate);
        let included =
            indexes.into_iter().enumerate().map(|(n, at)| (at, nth_part(tax, &rates, n)));
        Part { taxes, net: paid - tax, included: included.collect() }
    }

    fn taxed_parts(&self, places: &[(usize, u64)], fees: u64) -> Vec<Part> {
        let of_fees = self.taxes_on(TaxScope::Fees);
        let mut sets = self.tax_sets_of(places);
        sets.insert(of_fees.clone());

        let mut parts = Vec::new();
        for set in sets {
            let has_set = |category: usize| self.taxes_on(TaxScope::Category(category)) == set;
            let own = places.iter().filter(|(category, _)| has_set(*category));
            let listed: u64 = own.map(|(_, price)| price).sum();
            let own_fees = if set == of_fees { fees } else { 0 };

            let paid = listed - self.discount_on(places, &has_set) + own_fees;
            if paid > 0 && !set.is_empty() {
                parts.push(self.part_of(set, paid.cast_signed()));
            }
        }
        parts
    }

    /// Returns the line of the tax with this index, if any part has it.
    fn tax_line(&self, at: usize, parts: &[Part]) -> Option<TaxLine> {
        let (rate, on_top, _) = self.terms.taxes[at];
        let own = Vec::from_iter(parts.iter().filter(|part| part.taxes.contains(&at)));
        let net: i64 = own.iter().map(|part| part.net).sum();

        let included = own.iter().flat_map(|part| &part.included).filter(|(of, _)| *of == at);
        let tax: i64 = if on_top {
            scale(net, rate.cast_signed(), WHOLE_RATE)
        } else {
            included.map(|(_, tax)| tax).sum()
        };
        (!own.is_empty()).then_some((rate, on_top, net + tax, tax))
    }

    /// Returns the taxes before refunds of an amount, leaving out the places `without`.
    pub(super) fn full_taxes(&self, without: &[u32]) -> Taxes {
        if self.is_complimentary() || self.terms.taxes.is_empty() {
            return Taxes::default();
        }

        let places = self.priced_places(without);
        let parts = self.taxed_parts(&places, self.discount_and_fees_without(without).1);
        let indexed =
            (0..self.terms.taxes.len()).filter_map(|at| Some((at, self.tax_line(at, &parts)?)));
        let mut lines = Vec::from_iter(indexed);
        let mut overlap: i64 = parts.iter().map(|part| part.net * part.repeats()).sum();

        // A discount per booking is split between the parts and rounded down. The rest comes off the largest part of
        // the largest line. Among equals, the later tax counts as the larger.
        let promotion = self.terms.promotion.as_ref();
        if promotion.is_some_and(|promotion| matches!(promotion.discount, Amount::PerBooking(_)))
            && let Some(&(largest, _)) = lines.iter().max_by_key(|(_, line)| line.2)
        {
            let rest =
                (self.total_discount(&places) - self.discount_by_taxes(&places)).cast_signed();
            let candidates = parts.iter().filter(|part| part.taxes.contains(&largest));
            let part = candidates
                .max_by_key(|part| (part.net, Vec::from_iter(part.taxes.iter().rev().copied())))
                .expect("a line has a part");

            for (_, line) in lines.iter_mut().filter(|(at, _)| part.taxes.contains(at)) {
                line.2 -= rest;
            }
            overlap = (overlap - rest * part.repeats()).max(0);
        }
        Taxes { lines: lines.into_iter().map(|(_, line)| line).collect(), overlap }
    }

    /// Returns the taxes on the booking's places and fees, leaving out the places `without`.
    pub(crate) fn tax_lines(&self, without: &[u32]) -> Vec<TaxLine> {
        let Taxes { lines, overlap } = self.full_taxes(without);
        let (left, full) = (self.total_without(without), self.full_total(without));
        if left == full {
            return lines;
        }

        // Refunds of an amount scale all that is taxed once. The result is split into the taxes and the net amount.
        let nets: Vec<i64> = lines.iter().map(|line| (line.2 - line.3).max(0)).collect();
        let net = (nets.iter().sum::<i64>() - overlap).max(0);
        let weights: Vec<i64> = lines.iter().map(|line| line.3).chain([net]).collect();
        let taxed = scale(weights.iter().sum(), left.cast_signed(), full.cast_signed());
        let net_left = nth_part(taxed, &weights, lines.len());

        let scaled = lines.iter().enumerate().map(|(n, line)| {
            let tax = nth_part(taxed, &weights, n);
            let own_net = if overlap == 0 {
                nth_part(net_left, &nets, n)
            } else {
                scale(nets[n], net_left, net)
            };
            (line.0, line.1, own_net + tax, tax)
        });
        scaled.filter(|line| line.2 != 0).collect()
    }

    /// Records the difference between `before` and `left` as the taxes of the next refund.
    pub(crate) fn record_refund_taxes(&mut self, before: &[TaxLine], left: &[TaxLine]) {
        let mut lines = before.to_vec();
        for &(rate, on_top, gross, tax) in left {
            match lines.iter_mut().find(|line| (line.0, line.1) == (rate, on_top)) {
                Some(line) => (line.2, line.3) = (line.2 - gross, line.3 - tax),
                None => lines.push((rate, on_top, -gross, -tax)),
            }
        }
        lines.retain(|line| (line.2, line.3) != (0, 0));
        if !lines.is_empty() {
            self.ledger.refund_taxes.insert(count_of(self.refunds.len()), lines);
        }
    }
}
