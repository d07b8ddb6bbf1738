//! Price of a sale under its terms.

use rowlock_proto::error_code::ErrorCode;

use super::{Deal, Extra, Sum, count_of};
use crate::testing::model::{Said, Sale};

impl Sale {
    /// Counts the places that a deal is for.
    pub(super) fn fitting(&self, deal: &Deal) -> u32 {
        let kind = |number: u32| self.bill.kinds[number as usize];
        let fits = |number: u32| deal.category.is_none_or(|wanted| wanted == kind(number));
        count_of(self.here().iter().filter(|(number, ..)| fits(*number)).count())
    }

    /// Ends the deal of a buyer who has given back what it asked for: they pay as anybody does.
    pub(in crate::testing::model) fn lose_deal(&mut self) {
        if self.bill.deal.as_ref().is_some_and(|deal| self.fitting(deal) < deal.least.max(1)) {
            self.bill.deal = None;
        }
    }

    /// Refuses to let a customer change this sale to `after`, if that has too few places for the deal.
    pub(in crate::testing::model) fn outgrown(&self, after: &Self) -> Option<Said> {
        let deal = self.bill.deal.as_ref()?;
        let least = deal.least.max(1);
        let refused = Said::Refused(ErrorCode::PromotionDoesNotFit, Vec::new(), least.into());
        (self.fitting(deal) >= least && after.fitting(deal) < least).then_some(refused)
    }

    /// Returns the discount and the fees of the places that are left.
    pub fn on_top(&self) -> (u64, u64) {
        if self.is_gift() { (0, 0) } else { self.on_top_of(&[]) }
    }

    pub(super) fn priced(&self, without: &[u32]) -> Vec<(usize, u64)> {
        let here = self.here().into_iter().filter(|(number, ..)| !without.contains(number));
        here.map(|(number, _, price)| (self.bill.kinds[number as usize], price)).collect()
    }

    pub(super) fn on_top_of(&self, without: &[u32]) -> (u64, u64) {
        let places = self.priced(without);
        let of = |category: Option<usize>| -> Vec<u64> {
            let fit = |kind: usize| category.is_none_or(|wanted| wanted == kind);
            places.iter().filter(|(kind, _)| fit(*kind)).map(|(_, price)| *price).collect()
        };
        let off_of = |category: Option<usize>| {
            self.off_on(&places, &|kind| category.is_none_or(|wanted| wanted == kind))
        };
        let fee = |&(sum, category): &Extra| {
            let prices = of(category);
            match sum {
                _ if prices.is_empty() => 0,
                Sum::Each(fee) => fee * prices.len() as u64,
                Sum::Once(fee) => fee,
                Sum::Share(share) => {
                    let base = prices.iter().sum::<u64>() - off_of(category);
                    (base * share + 5_000) / 10_000
                }
            }
        };
        (self.off_all(&places), self.bill.fees.iter().map(fee).sum())
    }

    /// Returns the price without some places.
    pub fn total_without(&self, without: &[u32]) -> u64 {
        if self.is_gift() {
            return 0;
        }
        let (off, fees) = self.on_top_of(without);
        let taxes = self.levied(without).into_iter().filter(|line| line.1);
        let taxes = taxes.map(|line| line.3.cast_unsigned()).sum::<u64>();
        self.priced(without).iter().map(|(_, price)| price).sum::<u64>() - off + fees + taxes
    }
}
