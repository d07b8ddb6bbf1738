//! Deducts the refunds that were made elsewhere, as in the provider's dashboard, from those that orders owe. No I/O.
//!
//! Every checkout computes the same deduction, from the payment's refunds and all orders that it has paid for:
//! - A refund that was already sent to the provider accounts for the amount by which it was reduced.
//! - A refund that was settled without being sent to the provider, as by staff, accounts for its whole amount.
//! - The rest is deducted from the other owed refunds, in the order in which they were decided.

use super::RefundId;
use crate::engine::order::Order;
use crate::engine::provider::{PaymentDetails, RefundDetails, RefundStatus};
use crate::sales::moves::RefundKind;

/// Reference of a refund that was paid elsewhere in full.
pub(super) const ELSEWHERE: &str = "refunded elsewhere";

/// Returns the refunds that no checkout has asked for, and that have not failed.
pub(super) fn without_key(payment: &PaymentDetails) -> impl Iterator<Item = &RefundDetails> {
    let refunds = payment.refunds.iter();
    refunds.filter(|refund| refund.key.is_none() && refund.status != RefundStatus::Failed)
}

/// The deductions of one payment.
struct Account {
    /// The sum of the refunds that were made elsewhere.
    made: u64,
    /// The sum that the refunds which are sent or settled have deducted.
    used: u64,
    /// The other owed refunds with their amounts, in the order in which they deduct.
    waiting: Vec<(RefundId, u64)>,
}

impl Account {
    fn of(payment: &PaymentDetails, orders: &[Order]) -> Self {
        let made = without_key(payment).fold(0_u64, |sum, it| sum.saturating_add(it.amount));

        let mut used = orders.iter().map(|order| used_by_settled(payment, order)).sum::<u64>();
        let mut waiting = Vec::new();
        for order in orders {
            for refund in &order.payable {
                let pending = order.details.ledger.pending_refund(refund.number);
                let mut listed =
                    payment.refunds.iter().filter(|it| it.status != RefundStatus::Failed);
                let is_sent = |it: &&RefundDetails| {
                    it.key.as_ref() == Some(&refund.key) || Some(it.id.as_str()) == pending
                };

                if let Some(sent) = listed.find(is_sent) {
                    used += refund.amount.saturating_sub(own_amount(sent));
                } else {
                    let decided = order.details.extras.refunds.get(refund.number as usize);
                    let decided_ms = decided.map_or(0, |it| it.decided_ms);
                    waiting.push((decided_ms, order.id, refund.number, refund.amount));
                }
            }
        }
        waiting.sort_unstable();

        let waiting = waiting.into_iter();
        let waiting =
            waiting.map(|(_, order, number, amount)| (RefundId { order, number }, amount));
        Self { made, used, waiting: waiting.collect() }
    }
}

/// Returns the part of an owed refund that was paid elsewhere. Returns `None` while that depends on a pending refund.
pub(super) fn deduction(payment: &PaymentDetails, orders: &[Order], of: RefundId) -> Option<u64> {
    let Account { made, used, waiting } = Account::of(payment, orders);

    let mut left = made.saturating_sub(used);
    for (refund, amount) in waiting {
        let part = left.min(amount);
        if refund == of {
            let may_fail = without_key(payment).any(|it| it.status == RefundStatus::Pending);
            return (part == 0 || !may_fail).then_some(part);
        }
        left -= part;
    }
    None
}

/// Returns the unsent refunds of other orders that deduct after `of`, the last one first.
pub(super) fn later_of_others(
    payment: &PaymentDetails,
    orders: &[Order],
    of: RefundId,
) -> Vec<RefundId> {
    let waiting = Account::of(payment, orders).waiting.into_iter().map(|(refund, _)| refund);
    let later = waiting.rev().take_while(|&refund| refund != of);
    later.filter(|refund| refund.order != of.order).collect()
}

/// Returns the sum that was deducted for refunds which have failed since.
pub(super) fn deducted_but_unpaid(payment: &PaymentDetails, orders: &[Order]) -> u64 {
    let Account { made, used, .. } = Account::of(payment, orders);

    // A refund that staff have paid in another way counts as used too, but nothing of it is missing.
    let elsewhere = payment.refunds.iter().filter(|refund| refund.key.is_none());
    let failed = elsewhere.filter(|refund| refund.status == RefundStatus::Failed);
    let failed = failed.fold(0_u64, |sum, refund| sum.saturating_add(refund.amount));
    used.saturating_sub(made).min(failed)
}

/// Returns the sum that the order's settled refunds have deducted.
fn used_by_settled(payment: &PaymentDetails, order: &Order) -> u64 {
    let (ledger, extras) = (&order.details.ledger, &order.details.extras);
    let is_paid_otherwise = |number: u32| {
        extras.money.as_ref().is_some_and(|money| money.desk_refunds.contains(&number))
            || ledger.payouts.iter().any(|payout| payout.refund == number)
            || ledger
                .refund_details
                .iter()
                .any(|it| it.refund == number && it.kind == RefundKind::Move)
    };

    let mut used = 0;
    for (number, refund) in (0..).zip(&extras.refunds) {
        if refund.reference.is_empty() || is_paid_otherwise(number) {
            continue;
        }

        // Staff may have settled it under a reference of their own, although the provider has it.
        let key = Some(ledger.refund_key(order.id, number));
        let sent = payment.refunds.iter().find(|it| it.id == refund.reference || it.key == key);
        used += refund.amount.saturating_sub(sent.map_or(0, own_amount));
    }
    used
}

/// Returns the amount of a refund, unless it counts among those that were made elsewhere.
fn own_amount(refund: &RefundDetails) -> u64 {
    if refund.key.is_some() || refund.status == RefundStatus::Failed { refund.amount } else { 0 }
}
