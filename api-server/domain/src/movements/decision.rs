//! The refunds that one command has decided.

use rowlock_client::ledger::{FormerPlace, Ledger};
use rowlock_client::moves::RefundKind;
use rowlock_client::types::{Booking, TaxLine};

use super::{Refund, refunds};

/// A refund with all its parts: those that a move carries, that the provider pays, and that the desk pays.
#[derive(Clone, Debug)]
pub struct Decision<'a> {
    /// The first part. The cluster stores the taxes of all parts with it.
    pub first: Refund<'a>,
    pub kind: RefundKind,
    /// The places that were given up; `None` for a refund that was stored without them.
    pub places: Option<Vec<&'a FormerPlace>>,
    /// The amount of each part.
    amounts: Vec<u64>,
}

impl Decision<'_> {
    pub fn amount(&self) -> u64 {
        self.amounts.iter().sum()
    }

    pub fn has_refund(&self, number: u32) -> bool {
        number.checked_sub(self.first.number).is_some_and(|at| (at as usize) < self.amounts.len())
    }

    /// True if places were returned, moved or exchanged.
    pub fn is_for_places(&self) -> bool {
        let is_only_money = matches!(self.kind, RefundKind::Amount | RefundKind::ChargebackWon);
        self.places.as_ref().map_or(!is_only_money, |places| !places.is_empty())
    }

    /// Returns the taxes in the part with this refund number.
    pub fn taxes_of(&self, number: u32) -> impl Iterator<Item = TaxLine> {
        let at = number.saturating_sub(self.first.number) as usize;
        self.first.taxes.iter().map(move |line| {
            let [gross, tax] = [line.gross, line.tax].map(|it| portion(it, &self.amounts, at));
            TaxLine { gross, tax, ..line.clone() }
        })
    }
}

/// Returns the part of `whole` that belongs to `weights[at]`. The parts add up; the last has all if no weight is set.
pub fn portion(whole: i64, weights: &[u64], at: usize) -> i64 {
    let sum = |count: usize| weights.iter().take(count).map(|&it| i128::from(it)).sum::<i128>();
    let of_first = |count: usize| {
        let part = (i128::from(whole) * sum(count)).checked_div(sum(weights.len())).unwrap_or(0);
        i64::try_from(part).ok().filter(|_| count < weights.len()).unwrap_or(whole)
    };
    of_first(at + 1) - of_first(at)
}

/// Groups the refunds of a booking, in their order.
pub fn decisions<'a>(booking: &'a Booking, ledger: &'a Ledger) -> Vec<Decision<'a>> {
    let mut all: Vec<Decision<'a>> = Vec::new();
    for refund in refunds(booking) {
        let kind = refund.kind(ledger);
        let numbers = refund.places(ledger);
        let continues = |last: &&mut Decision<'a>| {
            let is_desk_part =
                last.amounts.len() == 1 && refund.is_at_desk() && !last.first.is_at_desk();
            last.first.was_decided_with(&refund)
                && refund.taxes.is_empty()
                && numbers.is_empty()
                && (kind == RefundKind::MoveSurplus || (kind == last.kind && is_desk_part))
        };
        if let Some(last) = all.last_mut().filter(continues) {
            last.amounts.push(refund.amount);
        } else {
            let is_recorded = ledger.refund_details.iter().any(|it| it.refund == refund.number);
            let places = ledger.former_places.iter().filter(|it| numbers.contains(&it.number));
            let places = is_recorded.then(|| places.collect());
            all.push(Decision { first: refund, kind, places, amounts: vec![refund.amount] });
        }
    }
    all
}
