//! Refunds that a restore has lost, sent to both the inventory and the model.

use super::payment_history;
use crate::tests::histories::{Histories, check_accepted_and_refused, compare_histories};
use crate::tests::moves::{Dice, move_history};
use crate::tests::*;

/// Returns a lost refund of some places. The provider has paid their price, less, or rarely more.
fn new_refund(booking: &Booking, key: u64, dice: &mut Dice) -> SellerAction {
    let mut places: Vec<u32> = booking.places().iter().map(|(place, ..)| *place).collect();
    places.retain(|_| dice.below(2) == 0);

    let price = booking.value_of(&places);
    let amount = if dice.below(2) == 0 { price } else { dice.below(price + 2) };
    places.extend(dice.rarely().then_some(99));
    SellerAction::RecordRefund { key, places, amount }
}

/// Returns `None` if no booking is sold.
pub(in crate::tests) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    let (number, booking) = dice.booking(model, Booking::was_sold)?;

    // Other kinds of refund have these keys too. The key of an earlier lost refund gives a retry of it.
    let key = 1 + dice.below(12);
    let retry =
        booking.past_requests.removals.iter().find_map(|(its_key, removal)| match removal {
            Removal::LostRefund { places, amount } if *its_key == key => {
                Some(SellerAction::RecordRefund { key, places: places.clone(), amount: *amount })
            }
            _ => None,
        });

    let action = retry.unwrap_or_else(|| new_refund(booking, key, &mut dice));
    let user = if dice.rarely() { 1 + dice.below(3) } else { 0 };
    Some(Request::Seller { booking: number, user, action })
}

pub(in crate::tests) fn lost_refund_history() -> Histories {
    let sales = prop_oneof![payment_history(), terms::terms_history(), move_history()];
    let refunds = any::<u64>().prop_map(|dice| Op::LostRefund(Dice(dice)));

    // Only a booking with a refund policy can have paid a fee.
    (terms::refund_policy_op(), ops::with_inserted(sales, refunds))
        .prop_map(|(policy, steps)| std::iter::once((0, policy)).chain(steps).collect())
        .boxed()
}

#[test]
fn p4_p6_random_lost_refunds_match_the_model() {
    compare_histories(0x1057, 100_000, lost_refund_history);
}

#[test]
fn histories_have_lost_refunds_accepted_and_refused() {
    check_accepted_and_refused(&lost_refund_history(), &["record-refund"]);
}
