//! Ticket types, and taxes in payments.

use rowlock_proto::error_code::ErrorCode;

use super::{Sum, count_of};
use crate::testing::model::{Basket, Said, Sale, Show, Where, no};

/// Adult, child, carer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sort {
    pub name: String,
    /// Price by category; empty: a share of the category's price.
    pub fixed: Vec<u64>,
    pub share: u64,
    pub most: u32,
    /// For companions of wheelchair users.
    pub along: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum On {
    All,
    Category(usize),
    Fees,
}

/// Rate in thousandths of a percent, whether it comes on top, and what it applies to.
pub type Levy = (u64, bool, On);
/// Rate, whether it comes on top, the amount paid, and the tax in it.
pub type Levied = (u64, bool, i64, i64);

/// A place and its ticket type.
pub(super) type Named = (Where, String);

impl Show {
    /// Ticket type of each place of a basket.
    pub(in crate::testing::model) fn sorts_of(
        &self,
        basket: &Basket,
    ) -> Result<Vec<String>, Box<Said>> {
        let offered = &self.rules.offered;
        let mut names = basket.sorts.clone();
        names.resize(basket.wants(), String::new());
        if names.iter().any(|name| !name.is_empty() && !offered.contains(name)) {
            return Err(Box::new(no(ErrorCode::TicketTypeUnknown)));
        }
        if let Some(first) = offered.first() {
            names.iter_mut().filter(|it| it.is_empty()).for_each(|it| it.clone_from(first));
        }
        Ok(names)
    }

    pub(in crate::testing::model) fn price_as(&self, place: Where, sort: &str) -> u64 {
        let kind = self.kind_of(place);
        match self.rules.sorts.iter().find(|known| known.name == sort) {
            None => self.prices[kind],
            Some(known) if known.fixed.is_empty() => {
                (self.prices[kind] * known.share + 5_000) / 10_000
            }
            Some(known) => known.fixed[kind],
        }
    }

    /// Refuses `after` for a customer who had `before`.
    pub(in crate::testing::model) fn too_many(
        &self,
        before: &[Named],
        after: &[Named],
    ) -> Option<Said> {
        let wheels = |place: Where| match place {
            Where::Seat(seat) => self.spots[seat as usize].wheelchair,
            Where::Area(_) => false,
        };
        let refused =
            |most: u32| Some(Said::Refused(ErrorCode::TicketTypeLimit, Vec::new(), most.into()));
        for sort in &self.rules.sorts {
            let of = |all: &[Named]| count_of(all.iter().filter(|it| it.1 == sort.name).count());
            let others = |all: &[Named]| {
                count_of(all.iter().filter(|it| it.1 != sort.name && wheels(it.0)).count())
            };
            if sort.most != 0 && of(after) > sort.most && of(after) > of(before) {
                return refused(sort.most);
            }
            let alone = |all: &[Named]| of(all).saturating_sub(others(all));
            if sort.along && alone(after) > alone(before) {
                return refused(others(after));
            }
        }
        None
    }
}

impl Sale {
    /// Returns the sale's places and their ticket types, without some places.
    pub(in crate::testing::model) fn named(&self, without: &[u32]) -> Vec<Named> {
        let here = self.here().into_iter().filter(|(number, ..)| !without.contains(number));
        here.map(|(number, place, _)| (place, self.bill.sorts[number as usize].clone())).collect()
    }

    /// Returns the discount on those of `places` that `pick` selects.
    pub(super) fn off_on(&self, places: &[(usize, u64)], pick: &dyn Fn(usize) -> bool) -> u64 {
        let Some(deal) = &self.bill.deal else { return 0 };
        let fits = |kind: usize| deal.category.is_none_or(|wanted| wanted == kind);
        let prices = |pick: &dyn Fn(usize) -> bool| -> Vec<u64> {
            let all = places.iter().filter(|(kind, _)| fits(*kind) && pick(*kind));
            all.map(|(_, price)| *price).collect()
        };
        let (own, all) = (prices(pick), prices(&|_| true).iter().sum::<u64>());
        let sum = own.iter().sum::<u64>();
        match deal.off {
            Sum::Each(most) => own.iter().map(|&price| price.min(most)).sum(),
            Sum::Once(_) if all == 0 => 0,
            Sum::Once(most) => all.min(most) * sum / all,
            Sum::Share(share) => sum * share / 10_000,
        }
    }

    /// The rate of the places of a category.
    fn rate_of(&self, kind: usize) -> Option<(u64, bool)> {
        let fits = |levy: &&Levy| levy.2 == On::All || levy.2 == On::Category(kind);
        self.bill.levies.iter().find(fits).map(|levy| (levy.0, levy.1))
    }

    /// Returns the whole discount: with taxes, it is rounded for each rate.
    pub(super) fn off_all(&self, places: &[(usize, u64)]) -> u64 {
        let shared = self.bill.deal.as_ref().is_some_and(|it| matches!(it.off, Sum::Share(_)));
        if !shared || self.bill.levies.is_empty() {
            return self.off_on(places, &|_| true);
        }
        let mut rates: Vec<Option<(u64, bool)>> = Vec::new();
        for (kind, _) in places {
            if !rates.contains(&self.rate_of(*kind)) {
                rates.push(self.rate_of(*kind));
            }
        }
        rates.iter().map(|rate| self.off_on(places, &|kind| self.rate_of(kind) == *rate)).sum()
    }

    /// Returns the taxes on the sale's places and fees, without some places.
    pub(in crate::testing::model) fn levied(&self, without: &[u32]) -> Vec<Levied> {
        if self.is_gift() {
            return Vec::new();
        }
        let (places, fees) = (self.priced(without), self.on_top_of(without).1);
        let on_fees = |levy: &&Levy| matches!(levy.2, On::All | On::Fees);
        let of_fees = self.bill.levies.iter().find(on_fees).map(|levy| (levy.0, levy.1));
        let (mut lines, mut off): (Vec<Levied>, u64) = (Vec::new(), 0);
        let mut rates: Vec<(u64, bool)> = Vec::new();
        for &(rate, on_top, _) in &self.bill.levies {
            if !rates.contains(&(rate, on_top)) {
                rates.push((rate, on_top));
            }
        }
        off += self.off_on(&places, &|kind| self.rate_of(kind).is_none());
        for at in rates {
            let its = |kind: usize| self.rate_of(kind) == Some(at);
            let own = self.off_on(&places, &its);
            off += own;
            let sum: u64 = places.iter().filter(|(kind, _)| its(*kind)).map(|it| it.1).sum();
            let paid = sum - own + if of_fees == Some(at) { fees } else { 0 };
            let (rate, on_top) = at;
            let whole = 100_000 + if on_top { 0 } else { rate };
            let tax = (2 * paid * rate + whole) / (2 * whole);
            if paid > 0 {
                let gross = paid + if on_top { tax } else { 0 };
                lines.push((rate, on_top, gross.cast_signed(), tax.cast_signed()));
            }
        }
        if self.bill.deal.as_ref().is_some_and(|deal| matches!(deal.off, Sum::Once(_))) {
            let rest = self.off_all(&places) - off;
            let greatest = lines.iter().map(|line| line.2).max();
            if let Some(line) = lines.iter_mut().rfind(|line| Some(line.2) == greatest) {
                line.2 -= rest.cast_signed();
            }
        }
        lines
    }

    /// Records the tax in the next refund, if `left` remains.
    pub(in crate::testing::model) fn levy_back(&mut self, before: &[Levied], left: &[Levied]) {
        let mut lines = before.to_vec();
        for &(rate, on_top, gross, tax) in left {
            match lines.iter_mut().find(|line| (line.0, line.1) == (rate, on_top)) {
                Some(line) => (line.2, line.3) = (line.2 - gross, line.3 - tax),
                None => lines.push((rate, on_top, -gross, -tax)),
            }
        }
        lines.retain(|line| (line.2, line.3) != (0, 0));
        if !lines.is_empty() {
            self.till.levied_back.insert(count_of(self.back.len()), lines);
        }
    }
}
