//! Ticket types: their prices and limits.

use rowlock_proto::error_code::ErrorCode;

use super::{Amount, count_of};
use crate::testing::model::{Booking, Cart, Event, Place, Response, refuse};

/// A ticket type, such as adult, child or carer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TicketType {
    pub name: String,
    /// Price by category. If empty, the price is `share` of the category's price.
    pub fixed: Vec<u64>,
    pub share: u64,
    pub max: u32,
    /// For companions of wheelchair users.
    pub companion: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaxScope {
    All,
    Category(usize),
    Fees,
}

/// A tax: its rate in thousandths of a percent, whether it is added to the price, and what it applies to.
pub type Tax = (u64, bool, TaxScope);
/// Tax rate, whether the tax is added to the price, the gross amount, and the tax in it.
pub type TaxLine = (u64, bool, i64, i64);

/// A place and its ticket type.
pub(super) type TypedPlace = (Place, String);

impl Event {
    /// Returns the ticket type of each place in a cart.
    pub(in crate::testing::model) fn ticket_types_of(
        &self,
        cart: &Cart,
    ) -> Result<Vec<String>, Box<Response>> {
        let on_sale = &self.terms.types_on_sale;
        let mut names = cart.ticket_types.clone();
        names.resize(cart.quantity(), String::new());
        if names.iter().any(|name| !name.is_empty() && !on_sale.contains(name)) {
            return Err(Box::new(refuse(ErrorCode::TicketTypeUnknown)));
        }
        if let Some(first) = on_sale.first() {
            names.iter_mut().filter(|it| it.is_empty()).for_each(|it| it.clone_from(first));
        }
        Ok(names)
    }

    pub(in crate::testing::model) fn price_of(&self, place: Place, ticket_type: &str) -> u64 {
        let category = self.category_of(place);
        match self.terms.ticket_types.iter().find(|known| known.name == ticket_type) {
            None => self.prices[category],
            Some(known) if known.fixed.is_empty() => {
                (self.prices[category] * known.share + 5_000) / 10_000
            }
            Some(known) => known.fixed[category],
        }
    }

    /// Refuses a change from `before` to `after` that newly breaks a limit of a ticket type.
    pub(in crate::testing::model) fn check_ticket_type_limits(
        &self,
        before: &[TypedPlace],
        after: &[TypedPlace],
    ) -> Option<Response> {
        let is_wheelchair = |place: Place| match place {
            Place::Seat(seat) => self.seat_info[seat as usize].wheelchair,
            Place::Area(_) => false,
        };
        let refused =
            |max: u32| Some(Response::Refused(ErrorCode::TicketTypeLimit, Vec::new(), max.into()));
        for ticket_type in &self.terms.ticket_types {
            let of = |all: &[TypedPlace]| {
                count_of(all.iter().filter(|it| it.1 == ticket_type.name).count())
            };
            let others = |all: &[TypedPlace]| {
                count_of(
                    all.iter().filter(|it| it.1 != ticket_type.name && is_wheelchair(it.0)).count(),
                )
            };
            if ticket_type.max != 0 && of(after) > ticket_type.max && of(after) > of(before) {
                return refused(ticket_type.max);
            }
            let unaccompanied = |all: &[TypedPlace]| of(all).saturating_sub(others(all));
            if ticket_type.companion && unaccompanied(after) > unaccompanied(before) {
                return refused(others(after));
            }
        }
        None
    }
}

impl Booking {
    /// Returns the booking's places with their ticket types, leaving out the places `without`.
    pub(in crate::testing::model) fn typed_places(&self, without: &[u32]) -> Vec<TypedPlace> {
        let current = self.places().into_iter().filter(|(number, ..)| !without.contains(number));
        current
            .map(|(number, place, _)| (place, self.terms.ticket_types[number as usize].clone()))
            .collect()
    }

    /// Returns the discount on those of `places` that `pick` selects.
    pub(super) fn discount_on(&self, places: &[(usize, u64)], pick: &dyn Fn(usize) -> bool) -> u64 {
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
    pub(super) fn total_discount(&self, places: &[(usize, u64)]) -> u64 {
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
    pub(in crate::testing::model) fn tax_lines(&self, without: &[u32]) -> Vec<TaxLine> {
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
    pub(in crate::testing::model) fn record_refund_taxes(
        &mut self,
        before: &[TaxLine],
        left: &[TaxLine],
    ) {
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
