//! However a dispute at PayPal ends, the buyer of 160.00 gets no more and no less than that back.

use std::sync::Arc;

use api_payments::circuit_breaker::CircuitBreaker;
use serde_json::{Value, json};

use super::paypal::{Fake, paid, pay};
use crate::harness::{Reply, Server};
use crate::support::saga::Bank;

fn dollars(value: &str) -> Value {
    json!({"currency_code": "USD", "value": value})
}

fn open_claim() -> Value {
    json!({"status": "UNDER_REVIEW", "dispute_life_cycle_stage": "CHARGEBACK"})
}

fn won_by_buyer(stage: &str, reason: &str, refunded: &str) -> Value {
    let outcome = json!({"outcome_code": "RESOLVED_BUYER_FAVOUR", "outcome_reason": reason,
        "amount_refunded": dollars(refunded)});
    json!({"status": "RESOLVED", "dispute_life_cycle_stage": stage, "dispute_outcome": outcome})
}

async fn report(server: &Server) -> Reply {
    http!(server, anyone POST "/webhooks/paypal"
        {"event_type": "CUSTOMER.DISPUTE.UPDATED", "resource": {"dispute_id": "PP-D-1"}})
}

/// Refunds the remaining tickets, and returns the sum of the refunds that PayPal lists.
async fn refund_rest(fake: &Fake, server: &Server, booking: &str) -> u64 {
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"reason": "ill"} => 200, lacks "OWED");
    fake.account(booking).await.refunded
}

#[tokio::test]
async fn p6_inquiry_that_ends_with_an_accepted_offer_is_no_chargeback() {
    let (fake, server, booking) = paid().await;
    fake.refund_by_hand("20.00");
    fake.set_dispute("160.00", won_by_buyer("INQUIRY", "INQUIRY_OFFER_PARTIAL_REFUND", "20.00"));

    check!(report(&server).await => 200);

    http!(server, "organiser" GET "/bookings/{booking}" => .chargebacks == null);
    assert_eq!(refund_rest(&fake, &server, &booking).await, 16_000);
}

#[tokio::test]
async fn p6_dispute_that_our_own_refund_ends_is_no_chargeback() {
    for stage in ["INQUIRY", "CHARGEBACK"] {
        let (fake, server, booking) = paid().await;
        http!(server, "organiser" POST "/bookings/{booking}/refund" {"places": [0], "reason": "ill"} => 200);
        fake.set_dispute("80.00", won_by_buyer(stage, "SELLER_ISSUED_REFUND", "80.00"));

        check!(report(&server).await => 200);

        http!(server, "organiser" GET "/bookings/{booking}" => .tickets[*].status == ["VALID"]);
        assert_eq!(refund_rest(&fake, &server, &booking).await, 16_000, "{stage}");
    }
}

#[tokio::test]
async fn p6_claim_that_is_settled_for_a_part_counts_with_that_part() {
    // PayPal's specification does not say whether the order's refunds include a settlement.
    for (is_listed, listed_in_the_end) in [(true, 16_000), (false, 14_000)] {
        let (fake, server, booking) = paid().await;
        fake.set_dispute("160.00", open_claim());
        check!(report(&server).await => 200);
        http!(server, "organiser" GET "/bookings/{booking}" => .tickets[*].status == ["VOID", "VOID"]);

        if is_listed {
            fake.refund_by_hand("20.00");
        }
        fake.set_dispute(
            "160.00",
            won_by_buyer("CHARGEBACK", "PARTIAL_REFUND_OFFER_ACCEPTED", "20.00"),
        );
        check!(report(&server).await => 200);

        http!(server, "organiser" GET "/bookings/{booking}" => .tickets[*].status == ["VALID", "VALID"]);
        assert_eq!(refund_rest(&fake, &server, &booking).await, listed_in_the_end);
    }
}

#[tokio::test]
async fn p6_refund_of_the_rest_does_not_reverse_a_lost_claim() {
    let (fake, server, booking) = paid().await;
    fake.set_dispute("40.00", open_claim());
    check!(report(&server).await => 200);
    assert_eq!(refund_rest(&fake, &server, &booking).await, 12_000);

    fake.set_dispute("40.00", won_by_buyer("CHARGEBACK", "NO_SELLER_RESPONSE", "40.00"));
    check!(report(&server).await => 200);

    http!(server, "organiser" GET "/bookings/{booking}" => .chargebacks[*].amount == [40.0],
        .chargebacks[0].reversedAt == null);
    assert_eq!(fake.account(&booking).await.refunded, 12_000);
}

#[tokio::test]
async fn lost_claim_voids_the_tickets_although_paypal_lists_it_as_a_refund() {
    let (fake, server, booking) = paid().await;
    fake.refund_by_hand("160.00");
    fake.set_dispute("160.00", won_by_buyer("CHARGEBACK", "NO_SELLER_RESPONSE", "160.00"));

    check!(report(&server).await => 200);

    http!(server, "organiser" GET "/bookings/{booking}" => .tickets[*].status == ["VOID", "VOID"]);
}

#[tokio::test]
async fn claim_counts_with_what_the_seller_has_lost_apart_from_fees() {
    let (fake, server, booking) = paid().await;
    let movement = |party, kind, reason, value| json!({"party": party, "type": kind, "reason": reason, "amount": dollars(value)});
    let mut claim = won_by_buyer("CHARGEBACK", "PROTECTION_POLICY_APPLIES", "160.00");
    claim["fund_movements"] = json!([
        movement("SELLER", "DEBIT", "DISPUTE_SETTLEMENT", "160.00"),
        movement("SELLER", "DEBIT", "DISPUTE_FEE", "15.00"),
        movement("SELLER", "CREDIT", "DISPUTE_SETTLEMENT", "100.00"),
        movement("BUYER", "CREDIT", "DISPUTE_SETTLEMENT", "160.00"),
    ]);
    fake.set_dispute("160.00", claim);

    check!(report(&server).await => 200);

    http!(server, "organiser" GET "/bookings/{booking}" => .chargebacks[*].amount == [60.0]);
}

#[tokio::test]
async fn missing_permission_for_disputes_stops_no_sale_and_loses_no_chargeback() {
    let fake = Fake::start().await;
    let server = Server::with_provider(Arc::new(CircuitBreaker::new(fake.client(true).await)));
    let booking = server.booking().await;
    check!(pay(&server, &booking, "k").await => 202);
    fake.approve_all();
    fake.set_dispute("160.00", open_claim());

    fake.forbid_disputes(true);
    for _ in 0..6 {
        check!(report(&server).await => 503 "payment-provider-down");
    }
    check!(pay(&server, &booking, "k").await => 200);

    fake.forbid_disputes(false);
    check!(report(&server).await => 200);
    http!(server, "organiser" GET "/bookings/{booking}" => .chargebacks[*].amount == [160.0]);
}
