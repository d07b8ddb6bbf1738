//! Additional taxes, waivable fees and waived fees, mixed into the histories of several kinds of sale.

use super::payment_history;
use crate::tests::eviction::check_eviction;
use crate::tests::histories::{Histories, check_accepted_and_refused, compare_histories};
use crate::tests::moves::{Dice, move_history};
use crate::tests::terms::TermsOp;
use crate::tests::*;

/// Separates items from the indexes of the marked ones.
fn with_indexes<T>(marked: Vec<(T, bool)>) -> (Vec<T>, Vec<usize>) {
    let indexes = (0..marked.len()).filter(|&at| marked[at].1).collect();
    (marked.into_iter().map(|(item, _)| item).collect(), indexes)
}

fn waivable_fees() -> impl Strategy<Value = TermsRequest> {
    let fee = ((terms::amount(), terms::category()), prop::bool::weighted(0.7));
    prop::collection::vec(fee, 1..4).prop_map(|marked| {
        let (fees, waivable) = with_indexes(marked);
        TermsRequest::WaivableFees { fees, waivable }
    })
}

fn additional_taxes() -> impl Strategy<Value = TermsRequest> {
    prop::collection::vec((terms::tax(), any::<bool>()), 1..5).prop_map(|marked| {
        let (taxes, additional) = with_indexes(marked);
        TermsRequest::AdditionalTaxes { taxes, additional }
    })
}

fn terms_op(request: TermsRequest) -> Op {
    Op::Terms { event_no: 0, op: TermsOp::Request(request) }
}

/// Generates the terms that a history begins with. Some places are free, and some cost enough to show each tax.
fn first_terms() -> impl Strategy<Value = Vec<Op>> {
    let prices = prop::sample::select(vec![vec![10_u64, 20], vec![0, 20], vec![1_234, 7]]);

    // The model has no limits by a buyer's address, and the histories of moves give addresses.
    let promotion = terms::promotion().prop_map(|promotion| Promotion {
        code: "spring".to_owned(),
        uses_per_user: 0,
        ..promotion
    });

    (waivable_fees(), additional_taxes(), prices, promotion).prop_map(
        |(fees, taxes, prices, promotion)| {
            let requests =
                [fees, taxes, TermsRequest::Prices(prices), TermsRequest::AddPromotion(promotion)];
            Vec::from(requests.map(terms_op))
        },
    )
}

/// Returns a request to waive the fees of a desk hold, or `None` if there is none.
pub(in crate::tests) fn resolve(model: &Model, mut dice: Dice) -> Option<Request> {
    let wants_hold = dice.below(3) > 0;
    let (booking, _) = dice.booking(model, |booking| {
        booking.cart.desk && (!wants_hold || booking.state == BookingState::Held)
    })?;

    let user = if dice.rarely() { 1 + dice.below(3) } else { 0 };
    Some(Request::Seller { booking, user, action: SellerAction::WaiveFees })
}

pub(in crate::tests) fn price_rule_history() -> Histories {
    let sales = prop_oneof![payment_history(), terms::terms_history(), move_history()];
    let promotion = (1_u8..3).prop_map(|pick| Op::Terms {
        event_no: 0,
        op: TermsOp::ApplyPromotion { pick, code: "spring".to_owned() },
    });
    let op = prop_oneof![
        6 => promotion,
        4 => any::<u64>().prop_map(|dice| Op::WaiveFees(Dice(dice))),
        1 => waivable_fees().prop_map(terms_op),
        1 => additional_taxes().prop_map(terms_op),
    ];

    (first_terms(), ops::with_interleaved(sales, op, 1))
        .prop_map(|(first, steps)| first.into_iter().map(|op| (0, op)).chain(steps).collect())
        .boxed()
}

#[test]
fn p6_random_price_rules_match_the_model() {
    compare_histories(0x7a8e, 200_000, price_rule_history);
}

#[test]
fn price_rules_alike_on_a_replica_that_evicts_and_crashes() {
    check_eviction(400, &price_rule_history());
}

#[test]
fn histories_have_price_rules_accepted_and_refused() {
    let commands = ["set-additional-taxes", "set-waivable-fees", "waive-fees"];
    check_accepted_and_refused(&price_rule_history(), &commands);
}
