//! The price of a booking: discounts, fees and taxes.

use rowlock_proto::error_code::ErrorCode;

use super::count_of;
use crate::data::{Amount, Booking, Fee, MoveState, Promotion, Response, Tax, TaxLine, TaxScope};

impl Booking {
    /// Counts the places that a promotion applies to.
    pub(super) fn eligible_places(&self, promotion: &Promotion) -> u32 {
        let category = |number: u32| self.terms.categories[number as usize];
        let fits = |number: u32| promotion.category.is_none_or(|wanted| wanted == category(number));
        count_of(self.places().iter().filter(|(number, ..)| fits(*number)).count())
    }

    /// Removes the promotion if the booking no longer has its minimum number of places.
    pub(crate) fn drop_promotion_below_minimum(&mut self) {
        if self
            .terms
            .promotion
            .as_ref()
            .is_some_and(|promotion| self.eligible_places(promotion) < promotion.places_min.max(1))
        {
            self.terms.promotion = None;
        }
    }

    /// Refuses a change to `after` that leaves too few places for the promotion.
    pub(crate) fn check_promotion_minimum(&self, after: &Self) -> Option<Response> {
        let promotion = self.terms.promotion.as_ref()?;
        let min = promotion.places_min.max(1);
        let refused = Response::Refused(ErrorCode::PromotionDoesNotFit, Vec::new(), min.into());
        (self.eligible_places(promotion) >= min && after.eligible_places(promotion) < min)
            .then_some(refused)
    }

    /// Returns true if a change to `after` uses more of a fixed discount, of which moved places may have taken the rest.
    pub(crate) fn regains_moved_discount(&self, after: &Self) -> bool {
        let promotion = self.terms.promotion.as_ref();
        promotion.is_some_and(|it| matches!(it.discount, Amount::PerBooking(_)))
            && self.ledger.moves_out.iter().any(|it| it.state == MoveState::Done)
            && after.discount_and_fees().0 > self.discount_and_fees().0
    }

    /// Returns the discount and the fees of the places that are left.
    pub fn discount_and_fees(&self) -> (u64, u64) {
        if self.is_complimentary() { (0, 0) } else { self.discount_and_fees_without(&[]) }
    }

    fn priced_places(&self, without: &[u32]) -> Vec<(usize, u64)> {
        let current = self.places().into_iter().filter(|(number, ..)| !without.contains(number));
        current.map(|(number, _, price)| (self.terms.categories[number as usize], price)).collect()
    }

    fn discount_and_fees_without(&self, without: &[u32]) -> (u64, u64) {
        let places = self.priced_places(without);
        let of = |only: Option<usize>| -> Vec<u64> {
            let fit = |category: usize| only.is_none_or(|wanted| wanted == category);
            places.iter().filter(|(category, _)| fit(*category)).map(|(_, price)| *price).collect()
        };
        let discount_of = |only: Option<usize>| {
            self.discount_on(&places, &|category| only.is_none_or(|wanted| wanted == category))
        };
        let fee = |&(amount, only): &Fee| {
            let prices = of(only);
            match amount {
                _ if prices.is_empty() => 0,
                Amount::PerPlace(fee) => fee * prices.len() as u64,
                Amount::PerBooking(fee) => fee,
                Amount::Share(share) => {
                    let base = prices.iter().sum::<u64>() - discount_of(only);
                    (base * share + 5_000) / 10_000
                }
            }
        };
        (self.total_discount(&places), self.terms.fees.iter().map(fee).sum())
    }

    /// Returns the total price, leaving out the places `without`.
    pub fn total_without(&self, without: &[u32]) -> u64 {
        self.full_total(without).saturating_sub(self.ledger.reduction)
    }

    /// Returns the total price before refunds of an amount.
    pub(crate) fn full_total(&self, without: &[u32]) -> u64 {
        if self.is_complimentary() {
            return 0;
        }
        let (discount, fees) = self.discount_and_fees_without(without);
        let taxes = self.full_tax_lines(without).into_iter().filter(|line| line.1);
        let taxes = taxes.map(|line| line.3.cast_unsigned()).sum::<u64>();
        self.priced_places(without).iter().map(|(_, price)| price).sum::<u64>() - discount
            + fees
            + taxes
    }

    /// Returns the discount on those of `places` that `pick` selects.
    fn discount_on(&self, places: &[(usize, u64)], pick: &dyn Fn(usize) -> bool) -> u64 {
        let Some(promotion) = &self.terms.promotion else { return 0 };
        let fits = |category: usize| promotion.category.is_none_or(|wanted| wanted == category);
        let prices = |pick: &dyn Fn(usize) -> bool| -> Vec<u64> {
            let all = places.iter().filter(|(category, _)| fits(*category) && pick(*category));
            all.map(|(_, price)| *price).collect()
        };
        let (own, all) = (prices(pick), prices(&|_| true).iter().sum::<u64>());
        let sum = own.iter().sum::<u64>();
        match promotion.discount {
            Amount::PerPlace(max) => own.iter().map(|&price| price.min(max)).sum(),
            Amount::PerBooking(_) if all == 0 => 0,
            Amount::PerBooking(max) => all.min(max) * sum / all,
            Amount::Share(share) => sum * share / 10_000,
        }
    }

    /// Returns the tax rate of a category, and whether the tax is added to the price.
    fn rate_of(&self, category: usize) -> Option<(u64, bool)> {
        let fits = |tax: &&Tax| tax.2 == TaxScope::All || tax.2 == TaxScope::Category(category);
        self.terms.taxes.iter().find(fits).map(|tax| (tax.0, tax.1))
    }

    /// Returns the total discount. A percentage is rounded separately for each tax rate.
    fn total_discount(&self, places: &[(usize, u64)]) -> u64 {
        let shared =
            self.terms.promotion.as_ref().is_some_and(|it| matches!(it.discount, Amount::Share(_)));
        if !shared || self.terms.taxes.is_empty() {
            return self.discount_on(places, &|_| true);
        }
        let mut rates: Vec<Option<(u64, bool)>> = Vec::new();
        for (category, _) in places {
            if !rates.contains(&self.rate_of(*category)) {
                rates.push(self.rate_of(*category));
            }
        }
        rates
            .iter()
            .map(|rate| self.discount_on(places, &|category| self.rate_of(category) == *rate))
            .sum()
    }

    /// Returns the taxes on the booking's places and fees, leaving out the places `without`.
    pub(crate) fn tax_lines(&self, without: &[u32]) -> Vec<TaxLine> {
        let lines = self.full_tax_lines(without);
        let (left, full) = (self.total_without(without), self.full_total(without));
        if left == full {
            return lines;
        }
        // The nth part of an amount is the difference between two rounded running sums.
        let round = |amount: i64, by: i64, of: i64| (2 * amount * by + of) / (2 * of).max(1);
        let part = |amount: i64, weights: &[i64], n: usize| {
            let up_to = |n: usize| round(amount, weights[..n].iter().sum(), weights.iter().sum());
            up_to(n + 1) - up_to(n)
        };
        let nets: Vec<i64> = lines.iter().map(|line| line.2 - line.3).collect();
        let weights: Vec<i64> =
            lines.iter().map(|line| line.3).chain([nets.iter().sum()]).collect();
        let taxed = round(weights.iter().sum(), left.cast_signed(), full.cast_signed());
        let net = part(taxed, &weights, lines.len());
        let scaled = lines.iter().enumerate().map(|(n, line)| {
            let tax = part(taxed, &weights, n);
            (line.0, line.1, part(net, &nets, n) + tax, tax)
        });
        scaled.filter(|line| line.2 != 0).collect()
    }

    fn full_tax_lines(&self, without: &[u32]) -> Vec<TaxLine> {
        if self.is_complimentary() {
            return Vec::new();
        }
        let (places, fees) =
            (self.priced_places(without), self.discount_and_fees_without(without).1);
        let on_fees = |tax: &&Tax| matches!(tax.2, TaxScope::All | TaxScope::Fees);
        let of_fees = self.terms.taxes.iter().find(on_fees).map(|tax| (tax.0, tax.1));
        let (mut lines, mut discount): (Vec<TaxLine>, u64) = (Vec::new(), 0);
        let mut rates: Vec<(u64, bool)> = Vec::new();
        for &(rate, on_top, _) in &self.terms.taxes {
            if !rates.contains(&(rate, on_top)) {
                rates.push((rate, on_top));
            }
        }
        discount += self.discount_on(&places, &|category| self.rate_of(category).is_none());
        for at in rates {
            let its = |category: usize| self.rate_of(category) == Some(at);
            let own = self.discount_on(&places, &its);
            discount += own;
            let sum: u64 =
                places.iter().filter(|(category, _)| its(*category)).map(|it| it.1).sum();
            let paid = sum - own + if of_fees == Some(at) { fees } else { 0 };
            let (rate, on_top) = at;
            let whole = 100_000 + if on_top { 0 } else { rate };
            let tax = (2 * paid * rate + whole) / (2 * whole);
            if paid > 0 {
                let gross = paid + if on_top { tax } else { 0 };
                lines.push((rate, on_top, gross.cast_signed(), tax.cast_signed()));
            }
        }
        if self
            .terms
            .promotion
            .as_ref()
            .is_some_and(|promotion| matches!(promotion.discount, Amount::PerBooking(_)))
        {
            let rest = self.total_discount(&places) - discount;
            let greatest = lines.iter().map(|line| line.2).max();
            if let Some(line) = lines.iter_mut().rfind(|line| Some(line.2) == greatest) {
                line.2 -= rest.cast_signed();
            }
        }
        lines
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
