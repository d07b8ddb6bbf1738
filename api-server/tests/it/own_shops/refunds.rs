//! A refund that the shop has not settled may have been paid all the same.

use super::{HOUR_MS, open};
use crate::harness::{Server, cash};

const OWED: &str = "/organisations/me/owed-refunds";

/// Returns the path of a booking that owes 80.00.
async fn owing() -> (Server, String) {
    let (server, shop, _) = open().await;
    let booking = format!("/bookings/{}", shop.sell(&server, 1).await);
    http!(server, "sue" POST "{booking}/refund" {"reason": "rain"} => 200);
    (server, booking)
}

#[tokio::test]
async fn unsettled_refund_is_not_paid_at_the_desk_however_old_it_is() {
    let (server, booking) = owing().await;
    let settle = format!("{booking}/refunds/0/settle");
    for tender in ["cash", "card", "invoice"] {
        http!(server, "sue" POST settle {"reference": "till", "tender": tender} => 409 "booking-state-conflict");
        server.cluster.advance(25 * HOUR_MS);
    }

    http!(server, "shop" GET OWED => .refunds[*].amountMinor == [8000]);
    http!(server, "shop" POST settle {"reference": "re-1"} => 200);
    for reference in ["till", "re-1"] {
        http!(server, "sue" POST settle {"reference": reference, "tender": "cash", "providerRefused": true} => 409);
    }
}

#[tokio::test]
async fn refund_that_the_provider_refused_is_paid_at_the_desk_after_a_day() {
    let (server, booking) = owing().await;
    let settle = format!("{booking}/refunds/0/settle");
    let cash = serde_json::json!({"reference": "till", "tender": "cash", "providerRefused": true});
    http!(server, "sue" POST settle with cash => 409 "booking-state-conflict");

    server.cluster.advance(25 * HOUR_MS);
    http!(server, "shop" POST settle with cash => 403 "not-allowed");
    http!(server, "shop" POST settle {"reference": "failed", "providerRefused": true} => 422 "invalid");
    for _ in 0..2 {
        http!(server, "sue" POST settle with cash => 200, .refunds[*].status == ["PAID"]);
    }
    http!(server, "shop" GET OWED => .refunds len 0);
}

#[tokio::test]
async fn chargeback_replaces_an_unsettled_refund_only_if_the_provider_refused_it() {
    let (server, booking) = owing().await;
    let chargeback =
        serde_json::json!({"reference": "arn-1", "amount": 30, "reason": "fraudulent"});
    http!(server, "sue" POST "{booking}/chargebacks" with chargeback => 409 "booking-state-conflict");
    http!(server, "shop" GET OWED => .refunds[*].amountMinor == [8000]);

    http!(server, "sue" POST "{booking}/chargebacks" {..chargeback.clone(), "providerRefused": true} => 200);
    http!(server, "sue" POST "{booking}/chargebacks" with chargeback => 200, .chargebacks len 1);
    http!(server, "shop" GET OWED => .refunds[*].amountMinor == [5000]);
}

#[tokio::test]
async fn refund_names_the_part_that_the_desk_owes_and_never_gives_it_to_the_provider() {
    let (server, shop, _) = open().await;
    let (sold, seats) = (shop.sell(&server, 1).await, server.seats(&shop.event).await);
    http!(server, "sue" POST "/bookings/{sold}/exchange" {"seatIds": [seats[3]], "paid": cash(170)} => 200);

    let at_desk = serde_json::json!([{"number": 1, "amountMinor": 17_000, "status": "DESK"}]);
    http!(server, "sue" POST "/bookings/{sold}/refund" {"reason": "rain"}
        => 200, .owedRefunds[*].amountMinor == [8_000], .otherOwedRefunds == at_desk);
    http!(server, "shop" POST "/bookings/{sold}/refunds/0/settle" {"reference": "re-1"}
        => 200, json omits "owedRefunds", .otherOwedRefunds == at_desk);
    http!(server, "shop" GET OWED => .refunds len 0);

    http!(server, "sue" POST "/bookings/{sold}/refunds/1/settle" {"reference": "till"}
        => 200, json omits "otherOwedRefunds");
}
