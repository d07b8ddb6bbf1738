//! Decides how a purchase's chargebacks follow the money that a provider's dispute has taken.
//!
//! The cluster never changes a chargeback, so past reports stay as they were. A dispute therefore has a series of them,
//! with the references `ID`, `ID:2`, `ID:3` and so on. If its amount rises, the difference is added. If it falls, the latest
//! ones are reversed, and what is then missing is added.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::types::{Chargeback, ChargebackOrder};

use super::{Disputable, Purchase};
use crate::movements::chargebacks;

/// The parts of one chargeback, one for each booking that it has reached.
type Parts<'a> = Vec<&'a Chargeback>;

impl Purchase {
    /// Returns the ids of the disputes that may have chargebacks here. Staff choose their own references, so only the
    /// provider can tell whether it has such a dispute.
    pub fn dispute_ids(&self) -> BTreeSet<String> {
        self.chargeback_parts().map(|part| split(&part.order.reference).0.to_owned()).collect()
    }

    /// Returns the sum of a dispute's chargebacks that were not reversed.
    pub fn charged_back_by(&self, dispute: &str) -> u64 {
        self.series(dispute).values().map(|parts| standing(parts)).sum()
    }

    /// Returns the reference of the next chargeback to reverse for a dispute that has `taken` this amount.
    pub fn excess_chargeback(&self, dispute: &str, taken: u64) -> Option<String> {
        let is_too_much = self.charged_back_by(dispute) > taken;

        // An interrupted reversal is finished in any case, or some dates would bear the whole dispute.
        let series = self.series(dispute);
        let excess = series
            .values()
            .rfind(|parts| standing(parts) > 0 && (is_too_much || has_reversal(parts)))?;
        Some(excess.first()?.order.reference.clone())
    }

    /// True if at most one command brings a dispute's sum to `taken`.
    pub fn follows_dispute_at_once(&self, dispute: &str, taken: u64) -> bool {
        let standing = self.series(dispute).values().filter(|parts| standing(parts) > 0).count();
        let only_rises = self.charged_back_by(dispute) <= taken;
        self.holding_payment().count() == 1 && (only_rises || (taken, standing) == (0, 1))
    }

    /// Returns the chargeback that raises a dispute's sum to `taken`, once none is in excess.
    pub fn missing_chargeback(
        &self,
        dispute: &str,
        taken: u64,
        reason: &str,
    ) -> Option<ChargebackOrder> {
        let missing = taken.saturating_sub(self.charged_back_by(dispute));
        if missing == 0 {
            return None;
        }

        let reference = match self.series(dispute).last_key_value() {
            None => dispute.to_owned(),
            Some((number, latest)) => match self.completion(latest, missing) {
                Some(completed) => return Some(completed),
                None => format!("{dispute}:{}", u32::from(*number) + 1),
            },
        };
        Some(ChargebackOrder { reference, amount: missing, reason: reason.to_owned(), void: false })
    }

    /// Returns the whole of a chargeback that has not reached all its bookings, if those can take what is `missing`.
    /// Before cluster version 5, another server may still be recording it, so a new reference could count that amount twice.
    fn completion(&self, parts: &[&Chargeback], missing: u64) -> Option<ChargebackOrder> {
        if has_reversal(parts) || parts.len() >= self.holding_payment().count() {
            return None;
        }

        let amount = standing(parts) + missing;
        let whole = ChargebackOrder { amount, ..parts.first()?.order.clone() };
        self.check_chargeback(&whole, Disputable::Remainder).is_ok().then_some(whole)
    }

    /// Returns the chargebacks of a dispute by their numbers.
    fn series(&self, dispute: &str) -> BTreeMap<u8, Parts<'_>> {
        let mut series = BTreeMap::<u8, Parts<'_>>::new();
        for part in self.chargeback_parts() {
            let (id, number) = split(&part.order.reference);
            if id == dispute {
                series.entry(number).or_default().push(part);
            }
        }
        series
    }

    fn chargeback_parts(&self) -> impl Iterator<Item = &Chargeback> {
        self.holding_payment().flat_map(|order| chargebacks(order))
    }
}

/// Splits a reference into the id of its dispute and its number in the series.
fn split(reference: &str) -> (&str, u8) {
    let numbered = reference.rsplit_once(':');
    numbered.and_then(|(id, number)| Some((id, number.parse().ok()?))).unwrap_or((reference, 1))
}

fn standing(parts: &[&Chargeback]) -> u64 {
    parts.iter().filter(|part| part.reversed_ms.is_none()).map(|part| part.order.amount).sum()
}

fn has_reversal(parts: &[&Chargeback]) -> bool {
    parts.iter().any(|part| part.reversed_ms.is_some())
}
