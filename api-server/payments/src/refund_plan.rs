//! Computes the request that a provider needs to pay a refund. This module does no I/O.
//!
//! A part of the charge may have been refunded manually, in the provider's dashboard. That amount is deducted from our
//! own refunds, and only the rest is paid.
//!
//! Some currencies are paid in whole units only. A refund then pays the rounded-down total of all refunds including
//! itself, minus the rounded-down total before it. So a fraction that is left over is paid with a later refund.
//!
//! The code handles these failures:
//! - A refund was paid, but the response was lost: the provider lists it under its key.
//! - A refund was refused, and a later one is paid first: each refund considers only those decided before it, so that
//!   no manual refund is deducted twice.
//! - A refund was accepted, but waits for funds in the organiser's account: it stays owed until paid, since it may
//!   fail.
//! - A larger amount was refused, and the provider replays that refusal: the remainder is requested under a new key.
//!
//! Invariants:
//! - Our payments never bring the refunded amount above what was decided.
//! - Once all refunds are settled, the refunded amount is what was decided, except for a fraction that can't be paid.
//!   A full refund has no such fraction, since the amount could be charged.

use crate::provider::{Error, NewRefund};

/// Reference of a refund that needed no payment.
pub const NOTHING_TO_PAY: &str = "nothing to pay";
/// Reference of a refund that was paid manually; also appended to the reference of one that was partly paid manually.
const ELSEWHERE: &str = "refunded elsewhere";

/// A refund in a provider's ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) id: String,
    /// Our idempotency key, if we requested the refund. Other refunds can have any text here.
    pub(crate) name: String,
    /// Refunded amount in minor units.
    pub(crate) amount: u64,
    /// True if the refund is paid or pending; false if it has failed.
    pub(crate) is_effective: bool,
    /// True if the refund is accepted but not paid yet, and may still fail.
    pub(crate) is_pending: bool,
}

/// A charge in a provider's ledger, with all its refunds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Charge {
    /// Charged amount in minor units.
    pub(crate) amount: u64,
    pub(crate) currency: String,
    /// The smallest unit that the provider pays in this currency, in minor units. Every amount must be a multiple of
    /// it.
    pub(crate) amount_step: u64,
    pub(crate) refunds: Vec<Entry>,
    /// True if `refunds` contains chargebacks too.
    pub(crate) lists_chargebacks: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Nothing is left to pay: the refund is settled with this reference.
    Settle(String),
    /// The provider has accepted the refund with this id, but not paid it yet.
    Wait(String),
    Request(RefundRequest),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RefundRequest {
    /// Amount in minor units; `None` refunds all that is left of the charge.
    pub(crate) amount: Option<u64>,
    /// Idempotency key: the same key pays once.
    pub(crate) key: String,
    /// True if `amount` is only the rest of the refund, because a part was refunded manually.
    pub(crate) is_remainder: bool,
}

impl Charge {
    /// Returns the next step to pay `new`. `refused` is true if the provider has just refused this refund.
    pub(crate) fn next_step(&self, new: &NewRefund, refused: bool) -> Next {
        let named = |refund: &&Entry| refund.name == new.key;
        if let Some(paid) = self.refunds.iter().filter(named).find(|refund| refund.is_effective) {
            return match paid.is_pending {
                true => Next::Wait(paid.id.clone()),
                false => Next::Settle(self.paid_refund_reference(new, paid)),
            };
        }
        let mut key = retry_key(&new.key, self.refunds.iter().filter(named).count());
        let Some((before, after)) = self.decided_totals(new) else {
            let refunded = effective_total(self.refunds.iter());
            return if refunded > 0 && refunded >= self.amount {
                Next::Settle(ELSEWHERE.to_owned())
            } else {
                Next::Request(RefundRequest { amount: None, key, is_remainder: false })
            };
        };
        if before == after {
            return Next::Settle(NOTHING_TO_PAY.to_owned());
        }
        let refunded = effective_total(
            self.refunds.iter().filter(|refund| !is_later_refund(&refund.name, &new.key)),
        );
        let due = after.saturating_sub(refunded.max(before));
        if due == 0 {
            return Next::Settle(ELSEWHERE.to_owned());
        }
        let is_remainder = due < after - before;
        if is_remainder && refused {
            key = format!("{key}:rest:{due}");
        }
        Next::Request(RefundRequest { amount: Some(due), key, is_remainder })
    }

    /// Returns the reference that settles `new`, given the provider's refund `made`. Fails if `made` failed or is
    /// pending.
    pub(crate) fn settlement_reference(
        &self,
        new: &NewRefund,
        made: &Entry,
    ) -> Result<String, Error> {
        match made {
            Entry { is_effective: false, .. } => Err(Error::Refused(format!("{} failed", made.id))),
            Entry { is_pending: true, .. } => Err(Error::Pending(made.id.clone())),
            Entry { .. } => Ok(self.paid_refund_reference(new, made)),
        }
    }

    /// Returns the total of decided refunds without and with `new`, each rounded down to an amount that the provider
    /// can pay. Returns `None` if `new` refunds the whole charge.
    fn decided_totals(&self, new: &NewRefund) -> Option<(u64, u64)> {
        let amount = new.amount?;
        let mut before = new.before.refunded;
        if self.lists_chargebacks {
            before = before.saturating_add(new.before.charged_back);
        }
        let payable = |sum: u64| sum - sum % self.amount_step;
        Some((payable(before), payable(before.saturating_add(amount))))
    }

    /// Returns the reference of a paid refund. Every server must compute the same one, since a refund can be settled
    /// with only one reference.
    fn paid_refund_reference(&self, new: &NewRefund, paid: &Entry) -> String {
        match self.decided_totals(new) {
            Some((before, after)) if paid.amount < after - before => {
                format!("{}, the rest {ELSEWHERE}", paid.id)
            }
            Some(_) | None => paid.id.clone(),
        }
    }
}

fn effective_total<'a>(refunds: impl Iterator<Item = &'a Entry>) -> u64 {
    refunds.filter(|refund| refund.is_effective).map(|refund| refund.amount).sum()
}

/// Returns true if the refund key `name` belongs to the same booking as `key`, and was decided after it.
fn is_later_refund(name: &str, key: &str) -> bool {
    let both = split_key(name).zip(split_key(key));
    both.is_some_and(|((of, number), (ours, this))| of == ours && number > this)
}

/// Splits a key into the part before its refund's number, and the number.
fn split_key(key: &str) -> Option<(&str, u32)> {
    let (of, number) = key.rsplit_once(':')?;
    Some((of, number.parse().ok()?))
}

/// Returns the idempotency key for a refund that has failed `failed` times. Each retry needs a new key, since the
/// provider would replay the failure for the old one. All servers count the same failures, so the refund is paid only
/// once.
fn retry_key(key: &str, failed: usize) -> String {
    if failed == 0 { key.to_owned() } else { format!("{key}:{failed}") }
}

#[cfg(test)]
mod tests;
