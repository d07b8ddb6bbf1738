//! Refunds that the desk pays, sent to both the inventory and the model.

use super::refund_reports::report_history;
use crate::tests::histories::{Histories, check_accepted_and_refused, compare_histories};
use crate::tests::moves::Dice;
use crate::tests::*;

/// Returns the payment of a refund that may be owed, pending or settled, or `None` if no booking has one.
pub(in crate::tests) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    let has_refund = |booking: &Booking| !booking.refunds.is_empty() || booking.owes_full_refund();
    let (number, booking) = dice.booking(model, has_refund)?;
    let count = booking.refunds.len().max(1) + usize::from(dice.rarely());
    let refund = u32::try_from(dice.any(0..count)?).unwrap();

    // One reference is that of moves' payouts, and the other that of a provider's first attempt.
    let name = dice.any(["till", "till", "re_0"])?.to_owned();
    let tender = dice.any([Tender::Cash, Tender::Cash, Tender::Card, Tender::Invoice])?;

    let user = if dice.rarely() { 1 + dice.below(3) } else { 0 };
    let action = SellerAction::SettleAtDesk { refund, tender, name };
    Some(Request::Seller { booking: number, user, action })
}

/// Histories in which the desk pays refunds while providers report on them, and banks take money back.
pub(in crate::tests) fn desk_refund_history() -> Histories {
    let payouts = any::<u64>().prop_map(|dice| Op::DeskRefund(Dice(dice)));
    ops::with_inserted(report_history(), payouts)
}

#[test]
fn p4_p6_random_desk_refunds_match_the_model() {
    compare_histories(0xde5c, 100_000, desk_refund_history);
}

#[test]
fn histories_have_desk_refunds_accepted_and_refused() {
    check_accepted_and_refused(&desk_refund_history(), &["settle-at-desk"]);
}
