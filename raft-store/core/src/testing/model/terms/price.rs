//! The price of a booking: discounts, fees and taxes.

use rowlock_proto::error_code::ErrorCode;

use super::{Amount, Fee, Promotion, count_of};
use crate::testing::model::{Booking, Response};

impl Booking {
    /// Counts the places that a promotion applies to.
    pub(super) fn eligible_places(&self, promotion: &Promotion) -> u32 {
        let category = |number: u32| self.terms.categories[number as usize];
        let fits = |number: u32| promotion.category.is_none_or(|wanted| wanted == category(number));
        count_of(self.places().iter().filter(|(number, ..)| fits(*number)).count())
    }

    /// Removes the promotion if the booking no longer has its minimum number of places.
    pub(in crate::testing::model) fn drop_promotion_below_minimum(&mut self) {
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
    pub(in crate::testing::model) fn check_promotion_minimum(
        &self,
        after: &Self,
    ) -> Option<Response> {
        let promotion = self.terms.promotion.as_ref()?;
        let min = promotion.places_min.max(1);
        let refused = Response::Refused(ErrorCode::PromotionDoesNotFit, Vec::new(), min.into());
        (self.eligible_places(promotion) >= min && after.eligible_places(promotion) < min)
            .then_some(refused)
    }

    /// Returns the discount and the fees of the places that are left.
    pub fn discount_and_fees(&self) -> (u64, u64) {
        if self.is_complimentary() { (0, 0) } else { self.discount_and_fees_without(&[]) }
    }

    pub(super) fn priced_places(&self, without: &[u32]) -> Vec<(usize, u64)> {
        let current = self.places().into_iter().filter(|(number, ..)| !without.contains(number));
        current.map(|(number, _, price)| (self.terms.categories[number as usize], price)).collect()
    }

    pub(super) fn discount_and_fees_without(&self, without: &[u32]) -> (u64, u64) {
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
        if self.is_complimentary() {
            return 0;
        }
        let (discount, fees) = self.discount_and_fees_without(without);
        let taxes = self.tax_lines(without).into_iter().filter(|line| line.1);
        let taxes = taxes.map(|line| line.3.cast_unsigned()).sum::<u64>();
        self.priced_places(without).iter().map(|(_, price)| price).sum::<u64>() - discount
            + fees
            + taxes
    }
}
