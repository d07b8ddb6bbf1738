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
//! - A refund has failed, before or after it was settled: it is requested under a new key, which counts the provider's
//!   refunds of that name. After [`TRIES_MAX`] failures it is left to staff, unless the caller ignores them.
//! - A refund fails after a later one has deducted a manual refund: it does not deduct that again.
//! - A larger amount was refused, and the provider replays that refusal: the remainder is requested under a new key.
//! - A restore lost a refund, and a new one has its key: the lost one counts for the refund that has recorded it. If
//!   none has, it counts only with its amount, and the rest is requested under a new key.
//! - Several bookings share the charge: their refunds form one sequence, so a manual refund is deducted from the next
//!   ones of any of them, and a fraction is paid with a later one.
//!
//! Invariants:
//! - Our payments never bring the refunded amount above what was decided.
//! - Once all refunds are settled, the refunded amount is what was decided, except for a fraction that can't be paid.
//!   A full refund has no such fraction, since the amount could be charged.

use crate::provider::{Charge, Entry, Error, NewRefund, SharedCharge};

pub use rowlock_proto::saga::NOTHING_TO_PAY;
/// Reference of a refund that was paid manually; also appended to the reference of one that was partly paid manually.
const ELSEWHERE: &str = "refunded elsewhere";
/// A refund that has failed this many times is not requested again: the customer's card is probably closed.
pub const TRIES_MAX: usize = 3;

/// Returns the reference of a refund of which the provider's refunds `ids` have paid only a part.
pub fn partial_reference(ids: &str) -> String {
    format!("{ids}, the rest {ELSEWHERE}")
}

/// True if the refund with this reference has deducted a manual refund.
pub fn has_deducted(reference: &str) -> bool {
    reference.ends_with(ELSEWHERE)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// Nothing is left to pay: the refund is settled with this reference.
    Settle(String),
    /// The provider has accepted the refund with this id, but not paid it yet.
    Wait(String),
    Request(RefundRequest),
    /// The refund has failed too often, most recently for this reason.
    GiveUp(String),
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

impl NewRefund {
    /// Returns the key of the booking's refund that an entry pays.
    fn key_of(&self, entry: &Entry) -> String {
        let recorded = self.recorded.iter().find(|(id, _)| *id == entry.id);
        match recorded.zip(split_key(&self.key)) {
            Some(((_, number), (of, _))) => format!("{of}:{number}"),
            None => entry.name.clone(),
        }
    }
}

impl Charge {
    /// Returns the sum of the refunds that are paid or pending.
    pub fn refunded(&self) -> u64 {
        effective_total(self.refunds.iter())
    }

    /// Returns the charge with only the refunds of one of the bookings that share it.
    #[must_use]
    pub fn share(&self, shared: &SharedCharge) -> Self {
        let mut share = Self { lists_chargebacks: false, ..self.clone() };
        share.refunds.retain(|refund| refund.name.starts_with(&shared.own));
        share
    }

    /// Returns true if something was refunded that none of the bookings asked for.
    pub fn has_unknown_refunds(&self, shared: &SharedCharge) -> bool {
        let prefixes = || shared.others.iter().chain([&shared.own]);
        let unknown =
            self.refunds.iter().filter(|it| !prefixes().any(|of| it.name.starts_with(of)));
        effective_total(unknown) > if self.lists_chargebacks { shared.charged_back } else { 0 }
    }

    /// Returns the next step to pay `new`. `refused` is true if the provider has just refused this refund.
    pub(crate) fn next_step(&self, new: &NewRefund, refused: bool) -> Next {
        let is_failure = |entry: &&Entry| !entry.is_effective && entry.name == new.key;
        let failures = Vec::from_iter(self.refunds.iter().filter(is_failure));
        let latest = failures.iter().max_by_key(|entry| entry.created_ms);

        match (self.next_step_of_share(new, refused), latest) {
            (Next::Request(_), Some(latest)) if failures.len() >= TRIES_MAX => {
                Next::GiveUp(latest.failure().to_owned())
            }
            (next, _) => next,
        }
    }

    fn next_step_of_share(&self, new: &NewRefund, refused: bool) -> Next {
        let Some(shared) = &new.shared else { return self.next_own_step(new, refused) };
        let mut until_now = self.clone();
        until_now.refunds.retain(|it| {
            !shared.others.iter().any(|of| it.name.starts_with(of))
                || shared.earlier_names.iter().any(|name| [&it.name, &it.id].contains(&name))
        });
        match until_now.next_own_step(new, refused) {
            Next::Request(_) if self.refunded() >= self.amount => {
                Next::Settle(ELSEWHERE.to_owned())
            }
            next => next,
        }
    }

    fn next_own_step(&self, new: &NewRefund, refused: bool) -> Next {
        let effective = self.refunds.iter().filter(|refund| refund.is_effective);
        let (own, others): (Vec<&Entry>, Vec<&Entry>) =
            effective.partition(|refund| new.key_of(refund) == new.key);
        if let Some(pending) = own.iter().find(|refund| refund.is_pending) {
            return Next::Wait(pending.id.clone());
        }
        let settle = |otherwise: &str| match own.as_slice() {
            [] => Next::Settle(otherwise.to_owned()),
            paid => Next::Settle(self.paid_refund_reference(new, paid)),
        };
        let used = self.refunds.iter().filter(|refund| refund.name == new.key).count();
        let mut key = retry_key(&new.key, used);
        let Some((before, after)) = self.decided_totals(new) else {
            let refunded = self.refunded();
            return if !own.is_empty() || (refunded > 0 && refunded >= self.amount) {
                settle(ELSEWHERE)
            } else {
                Next::Request(RefundRequest { amount: None, key, is_remainder: false })
            };
        };
        if before == after {
            return settle(NOTHING_TO_PAY);
        }
        let is_earlier = |it: &&Entry| new.is_last || !is_later_refund(&new.key_of(it), &new.key);
        let refunded = effective_total(others.into_iter().filter(is_earlier))
            .saturating_sub(self.deducted_by_later_refunds(new));
        let covered = refunded.max(before).saturating_add(effective_total(own.iter().copied()));
        let due = after.saturating_sub(covered);
        if due == 0 {
            return settle(ELSEWHERE);
        }
        let is_remainder = due < after - before;
        if is_remainder && refused {
            key = format!("{key}:rest:{due}");
        }
        Next::Request(RefundRequest { amount: Some(due), key, is_remainder })
    }

    /// Returns the sum of the manual refunds that the booking's later refunds have deducted in place of `new`. They do so
    /// only while `new` looks paid.
    fn deducted_by_later_refunds(&self, new: &NewRefund) -> u64 {
        if self.refunds.iter().all(|entry| entry.is_effective || entry.name != new.key) {
            return 0;
        }

        let deducted_by = |&(number, amount): &(u32, u64)| {
            let has_paid = |entry: &&Entry| {
                new.recorded.iter().any(|(id, of)| *id == entry.id && *of == number)
            };
            let paid: u64 = self.refunds.iter().filter(has_paid).map(|entry| entry.amount).sum();

            // A fraction is left to a later refund, and so is no deduction.
            let unpaid = amount.saturating_sub(paid);
            unpaid - unpaid % self.amount_step
        };
        new.deducting_later.iter().map(deducted_by).sum()
    }

    /// Returns the reference that settles `new`, given the provider's refund `made`. Fails if `made` failed or is
    /// pending.
    pub(crate) fn settlement_reference(
        &self,
        new: &NewRefund,
        made: &Entry,
    ) -> Result<String, Error> {
        match made {
            Entry { is_effective: false, .. } => Err(Error::Refused(made.failure().to_owned())),
            Entry { is_pending: true, .. } => Err(Error::Pending(made.id.clone())),
            Entry { .. } => Ok(self.paid_refund_reference(new, &[made])),
        }
    }

    /// Returns the total of decided refunds without and with `new`, each rounded down to an amount that the provider
    /// can pay. Returns `None` if `new` refunds the whole charge.
    fn decided_totals(&self, new: &NewRefund) -> Option<(u64, u64)> {
        let amount = new.amount?;
        let (of_others, charged_back) = new
            .shared
            .as_ref()
            .map_or((0, new.before.charged_back), |it| (it.earlier_amount, it.charged_back));
        let mut before = new.before.refunded.saturating_add(of_others);
        if self.lists_chargebacks {
            before = before.saturating_add(charged_back);
        }
        let payable = |sum: u64| sum - sum % self.amount_step;
        Some((payable(before), payable(before.saturating_add(amount))))
    }

    /// Returns the reference of a paid refund. Every server must compute the same one, since a refund can be settled
    /// with only one reference.
    fn paid_refund_reference(&self, new: &NewRefund, paid: &[&Entry]) -> String {
        let mut ids: Vec<&str> = paid.iter().map(|refund| refund.id.as_str()).collect();
        ids.sort_unstable();
        let (ids, amount) = (ids.join(", "), effective_total(paid.iter().copied()));
        let expected = match new.shared {
            // Which booking pays a fraction depends on the order in which their refunds are settled.
            Some(_) => new.amount.map(|decided| decided - decided % self.amount_step),
            None => self.decided_totals(new).map(|(before, after)| after - before),
        };
        if expected.is_some_and(|expected| amount < expected) {
            partial_reference(&ids)
        } else {
            ids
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

/// Returns the idempotency key for a refund whose key the provider has `used` times, for a failed or a lost refund. Each
/// retry needs a new key, since the provider would replay its answer for the old one. All servers count the same
/// refunds, so this one is paid only once.
fn retry_key(key: &str, used: usize) -> String {
    if used == 0 { key.to_owned() } else { format!("{key}:{used}") }
}

#[cfg(test)]
mod tests;
