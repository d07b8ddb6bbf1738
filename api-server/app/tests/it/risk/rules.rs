//! Tests of `src/risk/rules.rs`.

use rowlock_api_server_app::risk::rules::{Signals, reasons};

fn score(signals: Signals) -> u32 {
    reasons(&signals).iter().map(|reason| reason.points).sum()
}

#[test]
fn normal_buyers_score_zero_and_a_shared_address_alone_is_not_refused() {
    let family = Signals { unpaid: 4, address_unpaid: 6, ..Signals::default() };
    assert_eq!(score(family), 0);
    let network = Signals { address_unpaid: 4_000, address_paid: 1_000, ..Signals::default() };
    assert_eq!(score(network), 0);
    let dormitory = Signals { address_unpaid: 9_000, address_paid: 40, ..Signals::default() };
    assert_eq!(score(dormitory), 70, "not enough to refuse alone");
}

#[test]
fn weak_signals_alone_do_not_refuse_an_order() {
    let quick = Signals { paid_after_ms: Some(800), throwaway_email: true, ..Signals::default() };
    assert_eq!(score(quick), 40);
    assert_eq!(score(Signals { unpaid: 20, ..Signals::default() }), 100);
}
