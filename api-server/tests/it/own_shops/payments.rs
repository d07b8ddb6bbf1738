//! The fence, refunds and recovery of a shop with its own provider.

use std::time::Duration;

use serde_json::json;

use super::{HOUR_MS, open};
use crate::support::own_shop::{OwnShop, order};

const OWED: &str = "/organisations/me/owed-refunds";

#[tokio::test]
async fn p6_attempt_keeps_its_seats_after_the_hold_has_ended() {
    let (server, shop, event) = open().await;
    let held = shop.hold(&server, 1).await;
    let path = format!("/bookings/{held}/attempts");
    http!(server, "shop" POST path {"amountMinor": 80} => 422 "amount-mismatch", .totalMinor == 8000);
    for _ in 0..2 {
        http!(server, "shop" POST path key "k" {"amountMinor": 8000} => 201, .attempt == 1, .state == "OPEN", .stale == false);
    }
    http!(server, "shop" POST path {"amountMinor": 8000} => 409 "payment-in-progress");
    http!(server, "shop" POST "{path}/1/confirm" => 409 "payment-fenced");
    http!(server, "shop" PUT "{path}/1/intent" {"intent": "a:b", "provider": "a:b"} => 422 "invalid");
    http!(server, "shop" PUT "{path}/1/intent" {"intent": "a:b", "provider": "bank"} => 200, .intent == "a:b");
    http!(server, "shop" PUT "{path}/1/intent" {"intent": "other"} => 409 "payment-fenced");
    server.cluster.advance(HOUR_MS);
    server.reconcile(Duration::from_millis(HOUR_MS)).await;
    http!(server, "shop" POST "{event}/holds" {..order(1), "reference": null} => 409 "seat-taken");
    http!(server, "shop" GET "{event}/attempts?open=true" => .attempts[0].overdue == true, .attempts[0].provider == "bank");
    http!(server, "shop" POST "{path}/1/authorize" => 200, .state == "AUTHORIZED");
    http!(server, "shop" POST "{path}/1/confirm" {"intent": "other"} => 409 "payment-fenced");
    http!(server, "shop" POST "{path}/1/confirm" {"intent": "a:b"} => 200, .state == "SOLD", .amountMinor == 8000);
    http!(server, "shop" POST "{path}/1/fail" => 409 "payment-fenced");
    http!(server, "shop" POST path {"amountMinor": 8000} => 201, .state == "SOLD");
    http!(server, "shop" GET "{event}/attempts?open=true" => .attempts len 0);
    http!(server, "shop" GET "{event}/attempts" => .attempts[*].state == ["SOLD"]);
}

#[tokio::test]
async fn p6_slow_shop_and_its_recovery_fence_each_other() {
    let (server, shop, _) = open().await;
    let path = format!("/bookings/{}/attempts", shop.charging(&server, 1).await);
    http!(server, "shop" POST "{path}/1/fail" {"withoutIntent": true} => 409 "payment-fenced");
    http!(server, "shop" POST "{path}/1/fail" {"reason": "no funds"} => 200, .reason == "no funds", .booking.status == "PENDING");
    http!(server, "shop" POST path key "k" {"amountMinor": 8000} => 201, .attempt == 2, json omits "intent");
    http!(server, "shop" POST "{path}/1/fail" => 409 "payment-fenced");
    http!(server, "shop" POST "{path}/1/confirm" {"intent": "pay-1"} => 409 "payment-fenced");
    for _ in 0..2 {
        http!(server, "shop" POST "{path}/2/fail" {"withoutIntent": true} => 200, .state == "FAILED");
    }
    http!(server, "shop" PUT "{path}/2/intent" {"intent": "pay-2"} => 409 "payment-fenced");
    http!(server, "shop" POST path key "k" {"amountMinor": 8000} => 409 "payment-fenced");
}

#[tokio::test]
async fn p6_charge_for_lost_seats_is_owed_until_it_is_settled() {
    let (server, shop, _) = open().await;
    let late = shop.charging(&server, 1).await;
    server.cluster.advance(HOUR_MS);
    http!(server, "shop" POST "/bookings/{late}/attempts/1/fail" => 200, .booking.status == "EXPIRED");
    shop.hold(&server, 1).await;
    let due = http!(server, "shop" POST "/bookings/{late}/attempts/1/confirm" => 200, .state == "REFUND_DUE");
    http!(server, "shop" GET OWED => .refunds == due.at("/booking/owedRefunds"), .refunds[*].amountMinor == [8000]);
    // Some providers' ids look like card numbers.
    for _ in 0..2 {
        http!(server, "shop" POST "/bookings/{late}/refunds/0/settle" {"reference": "4242424242424242"} => 200);
    }
    http!(server, "shop" POST "/bookings/{late}/refunds/0/settle" {"reference": "other"} => 409 "booking-state-conflict");
    http!(server, "shop" POST "/bookings/{late}/attempts/1/confirm" => 200, .state == "REFUNDED");
    http!(server, "shop" GET OWED => .refunds len 0);
}

#[tokio::test]
async fn refunds_returns_and_cancellations_are_settled_without_a_wait() {
    let (server, shop, event) = open().await;
    http!(server, "sue" PUT "{event}/refund-policy" {"hoursBefore": 1, "perPlace": 5} => 200);
    let (one, two) = (shop.sell(&server, 1).await, shop.sell(&server, 2).await);
    let manager = shop.key(&server, "manager", &["refunds:write"]).await;
    http!(server, "shop" POST "/bookings/{one}/refund" {"reason": "rain"} => 403 "not-allowed");
    http!(server, "shop" POST "/bookings/{one}/refund?customer=c-1" {"reason": "rain", "amountMinor": 1} => 403 "not-allowed");
    http!(server, token_in(manager) POST "/bookings/{one}/refund" {"reason": "rain", "amountMinor": 1000}
        => 200, .owedRefunds[0].intent == "pay-1", .refunds[0].amountMinor == 1000);
    http!(server, token_in(manager) POST "/bookings/{one}/refunds/0/settle" {"reference": "re-1"} => 200, json omits "owedRefunds");
    http!(server, "shop" POST "/bookings/{two}/refund?customer=c-2" {"reason": "ill"} => 200, .owedRefunds[0].amountMinor == 7500);
    http!(server, "shop" POST "/bookings/{two}/refunds/0/settle" {"reference": "till", "tender": "cash"} => 403 "not-allowed");
    http!(server, "shop" POST "/bookings/{two}/refunds/7/settle" {"reference": "re-2"} => 404 "refund-not-found");
    http!(server, "shop" POST "/bookings/{two}/refunds/0/settle" {"reference": "re-2"} => 200, .refunds[0].status == "PAID");
    http!(server, "sue" POST "{event}/cancel" {"graceSeconds": 0} => 200);
    http!(server, "shop" GET OWED => .refunds[*].amountMinor == [7000], .refunds[0].number == 1);
}

#[tokio::test]
async fn open_attempts_of_all_events_are_listed_once_in_pages() {
    let (server, shop, _) = open().await;
    let event =
        server.event_by("sue", &shop.venue, json!({"organisationId": shop.organisation})).await;
    let other = OwnShop { event, ..shop.clone() };
    for (shop, seat) in [(&shop, 1), (&other, 2), (&shop, 3)] {
        shop.charging(&server, seat).await;
    }
    let pages = server.pages("/organisations/me/attempts?open=true&limit=1", "shop").await;
    let mut found: Vec<_> = pages.iter().flat_map(|it| it.texts("/attempts/*/reference")).collect();
    found.sort_unstable();
    assert_eq!((pages.len(), found.join(" ").as_str()), (3, "order-1 order-2 order-3"));
    http!(server, "shop" GET "/organisations/me/attempts?cursor=x" => 422 "invalid");
}

#[tokio::test]
async fn free_hold_is_sold_when_its_attempt_begins() {
    let (server, shop, event) = open().await;
    http!(server, "sue" POST "{event}/promotions" {"code": "GIFT", "percent": 100} => 201);
    let held = shop.hold(&server, 1).await;
    http!(server, "shop" POST "/bookings/{held}/promotion" {"code": "GIFT"} => 200, .totalMinor == 0);
    for _ in 0..2 {
        http!(server, "shop" POST "/bookings/{held}/attempts" key "k" {"amountMinor": 0} => 201, .state == "SOLD");
    }
}

#[tokio::test]
async fn sale_shows_at_the_desk_the_door_and_in_reports_and_sends_no_email() {
    let (server, shop, event) = open().await;
    let sold = shop.sell(&server, 1).await;
    shop.sell(&server, 2).await;
    let code = sold.text_at("/booking/tickets/0/code");
    http!(server, "shop" GET "/organisations/me/orders/order-1" => .tickets[0].code == code, .payment.state == "SOLD");
    http!(server, "shop" GET ("/tickets/{}/download?format=svg", sold.text_at("/booking/tickets/0/ticketId")) => 200);
    http!(server, "sue" GET "/bookings/{sold}" => .buyer.customer == "c-1", .paymentId == "pay-1", .tickets[0] omits "code");
    http!(server, "sue" GET "{event}/bookings?q=order-1" => .bookings[*].reference == ["order-1"], .bookings[0].buyer.customer == "c-1");
    http!(server, "sue" GET "{event}/door-list" => has "order-1");
    http!(server, "sue" POST "/tickets/redeem" {"code": code, "door": "North"} => 200);
    http!(server, "sue" GET "{event}/money" => has "\"provider\":160");
    http!(server, "sue" GET ("/reports/treasurer?organisationId={}", shop.organisation) => 200, has "160");
    server.send_emails().await;
    assert_eq!(server.emails(), [""; 0]);
}

#[tokio::test]
async fn order_that_the_desk_moves_stays_with_the_shop() {
    let (server, shop, event) = open().await;
    let sold = shop.sell(&server, 2).await;
    let dates = http!(server, "sue" POST "{event}/dates" {"dates": ["2099-12-16T19:00"], "publish": true} => 200);
    let later = dates.text_at("/dates/0/eventId");
    let seat = &server.seats(later).await[1];
    let new = http!(server, "sue" POST "/events/{later}/bookings" {"seatIds": [seat]} => 201);
    http!(server, "sue" POST "/bookings/{sold}/move" {"toBookingId": new.id(), "carryPayment": true} => 200);
    http!(server, "shop" GET "/bookings/{new}" => 200, .reference == "order-2", .tickets[0].code is "string");
    http!(server, "shop" GET OWED => .refunds len 0);
    http!(server, "sue" POST "/bookings/{new}/refund" {"reason": "rain"} => 200);
    http!(server, "shop" GET OWED => .refunds[*].intent == ["pay-1"]);
    http!(server, "shop" POST "/bookings/{new}/refunds/0/settle" {"reference": "re-1"} => 200);
}
