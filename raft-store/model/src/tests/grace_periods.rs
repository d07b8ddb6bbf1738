//! Grace periods of cancellations, mixed into the histories of every kind of sale.

use super::eviction::check_eviction;
use super::histories::compare_histories;
use super::*;

fn grace_op() -> impl Strategy<Value = Op> {
    let grace_ms = prop::sample::select(vec![2_000_u64, 20_000, 700_000, 86_400_000]);
    let action = prop_oneof![
        grace_ms.prop_map(|grace_ms| LifecycleAction::CancelAfter { grace_ms }),
        Just(LifecycleAction::Uncancel),
    ];
    let event_no = prop_oneof![5 => Just(0_usize), 1 => Just(1_usize)];
    (event_no, action, 0_u64..6).prop_map(|(event_no, action, key)| {
        let request = Request::Lifecycle { event_no, action };
        // A few keys are shared, so that duplicates arrive after their effect was undone.
        Op::Request(match key {
            0..4 => request,
            _ => Request::Idempotent { key: 1_000 + key, request: Box::new(request) },
        })
    })
}

pub(super) fn grace_history() -> BoxedStrategy<Vec<(i64, Op)>> {
    let sales = prop_oneof![
        history(),
        payments::payment_history(),
        waitlists::waitlist_history(),
        waiting_rooms::waiting_room_history(),
        terms::terms_history(),
        retention::retention_history(),
    ];
    ops::with_inserted(sales, grace_op())
}

#[test]
fn p4_p6_random_grace_periods_match_the_model() {
    compare_histories(0x9_4ace, 50_000, grace_history);
}

#[test]
fn grace_period_ends_alike_on_a_replica_that_evicts_and_crashes() {
    check_eviction(200, &grace_history());
}
