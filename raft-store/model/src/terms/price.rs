//! The price of a booking: its places, discounts and fees. `taxes` adds the taxes.

use rowlock_proto::error_code::ErrorCode;

use super::count_of;
use crate::data::{
    Amount, Booking, BookingNo, BookingState, Fee, Model, MoveState, Promotion, Response, Terms,
    refuse,
};

impl Terms {
    pub(super) fn set_fees(&mut self, fees: Vec<Fee>, waivable: Vec<usize>) {
        self.had_fees_or_taxes |= !fees.is_empty();
        self.fees = fees;
        self.price_rules.waivable_fees = waivable;
    }
}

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

    pub(super) fn priced_places(&self, without: &[u32]) -> Vec<(usize, u64)> {
        let current = self.places().into_iter().filter(|(number, ..)| !without.contains(number));
        current.map(|(number, _, price)| (self.terms.categories[number as usize], price)).collect()
    }

    pub(crate) fn remove_fees(&mut self) {
        self.terms.fees.clear();
        self.terms.can_waive_fees = false;
    }

    /// Returns true if one of `places` costs nothing after its discount.
    fn costs_nothing(&self, places: &[(usize, u64)], (category, price): (usize, u64)) -> bool {
        let applies = |promotion: &Promotion, category: usize| {
            promotion.category.is_none_or(|wanted| wanted == category)
        };
        let promotion =
            self.terms.promotion.as_ref().filter(|promotion| applies(promotion, category));
        let is_given_away = promotion.is_some_and(|promotion| match promotion.discount {
            Amount::PerPlace(max) => price <= max,
            Amount::Share(share) => share == 10_000,
            Amount::PerBooking(max) => {
                let eligible = places.iter().filter(|(other, _)| applies(promotion, *other));
                eligible.map(|(_, price)| price).sum::<u64>() <= max
            }
        });
        price == 0 || is_given_away
    }

    /// Returns the amount that the fee with this index adds to `places`.
    fn fee_amount(&self, index: usize, places: &[(usize, u64)]) -> u64 {
        let (amount, only) = self.terms.fees[index];
        let fits = |category: usize| only.is_none_or(|wanted| wanted == category);
        let own = Vec::from_iter(places.iter().copied().filter(|(category, _)| fits(*category)));

        let is_waivable = self.terms.price_rules.waivable_fees.contains(&index);
        let charged =
            own.iter().filter(|&&place| !(is_waivable && self.costs_nothing(places, place)));
        let charged = charged.count() as u64;

        match amount {
            Amount::PerPlace(fee) => fee * charged,
            Amount::PerBooking(fee) => fee * charged.min(1),
            Amount::Share(share) => {
                let listed: u64 = own.iter().map(|(_, price)| price).sum();
                ((listed - self.discount_on(places, &fits)) * share + 5_000) / 10_000
            }
        }
    }

    pub(super) fn discount_and_fees_without(&self, without: &[u32]) -> (u64, u64) {
        let places = self.priced_places(without);
        let fees = (0..self.terms.fees.len()).map(|index| self.fee_amount(index, &places));
        (self.total_discount(&places), fees.sum())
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
        let taxes = self.full_taxes(without).lines.into_iter().filter(|line| line.1);
        let taxes = taxes.map(|line| line.3.cast_unsigned()).sum::<u64>();
        self.priced_places(without).iter().map(|(_, price)| price).sum::<u64>() - discount
            + fees
            + taxes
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

    /// Returns the total discount. A percentage is rounded separately for the places with each set of taxes.
    pub(super) fn total_discount(&self, places: &[(usize, u64)]) -> u64 {
        let shared =
            self.terms.promotion.as_ref().is_some_and(|it| matches!(it.discount, Amount::Share(_)));
        if shared { self.discount_by_taxes(places) } else { self.discount_on(places, &|_| true) }
    }
}

impl Model {
    /// Takes all fees off a hold that was made at the desk. A retry is accepted whatever became of the hold.
    pub(crate) fn waive_fees(&mut self, id: BookingNo) -> Response {
        let hold = self.known_booking(id);
        if !hold.cart.desk {
            return refuse(ErrorCode::Invalid);
        }

        match hold.state {
            _ if !hold.terms.can_waive_fees => {}
            BookingState::Held => {
                hold.remove_fees();
                // A failed payment that succeeds late has the old price.
                hold.intent.clear();
            }
            BookingState::Expired => return refuse(ErrorCode::BookingExpired),
            _ => return refuse(ErrorCode::BookingStateConflict),
        }
        Response::Booking(self.snapshot(id.0, id.1))
    }
}
