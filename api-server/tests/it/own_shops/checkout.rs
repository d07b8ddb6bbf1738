//! The route that runs the saga for a shop. The client's test kit has the cases of the saga itself.

use serde_json::{Value, json};

use super::{HOUR_MS, open};
use crate::harness::{Reply, Server, changed};

fn pay() -> Value {
    json!({"goal": "pay", "amountMinor": 8000})
}

fn status(kind: &str) -> Value {
    json!({"status": {"kind": kind}})
}

fn charged_payment(booking: &Reply, refunds: &Value) -> Value {
    let key = format!("{booking}:1");
    json!({"payment": {"id": "p1", "key": key, "amountMinor": 8000, "currency": "usd",
        "status": {"kind": "charged"}, "refunds": refunds}})
}

/// Runs a checkout, which must ask for these calls, and gives it their results. Each request is sent twice, as after a
/// lost answer, unless `first` has the goal `refund` or `resume`, whose repeats skip what is done.
async fn run(server: &Server, booking: &Reply, first: Value, calls: &[(&str, Value)]) -> Reply {
    let is_repeated = first["goal"] != "refund" && first["goal"] != "resume";
    let first = changed(json!({"provider": "bank"}), &first);
    let (mut body, mut calls) = (first.clone(), calls.iter());

    loop {
        if is_repeated {
            http!(server, "shop" POST "/bookings/{booking}/checkout" with body.clone() => 200);
        }
        let step = http!(server, "shop" POST "/bookings/{booking}/checkout" with body => 200);

        let Some((name, result)) = calls.next() else { return step };
        assert_eq!(step.at("/call/name"), name);
        body = changed(first.clone(), &json!({"state": step.at("/state"), "result": result}));
    }
}

async fn sell(server: &Server, booking: &Reply) -> Reply {
    let calls = [("create", json!({"id": "p1"})), ("charge", status("charged"))];
    run(server, booking, pay(), &calls).await
}

#[tokio::test]
async fn p6_checkout_sells_once_although_each_request_is_repeated() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;

    let sold = sell(&server, &held).await;
    assert_eq!(sold.at("/outcome"), "sold");
    assert!(sold.at("/booking/tickets/0/code").is_string());
    assert_eq!(sold.at("/booking/payment/attempt"), 1);
    assert_eq!(run(&server, &held, pay(), &[]).await.at("/outcome"), "sold");
}

#[tokio::test]
async fn refused_total_can_be_corrected_and_a_failed_create_is_repeated_after_a_pause() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    let path = format!("/bookings/{held}/checkout");
    http!(server, "shop" POST path {"goal": "pay", "provider": "bank", "amountMinor": 80}
        => 422 "amount-mismatch", .totalMinor == 8000);

    let again = run(&server, &held, pay(), &[("create", json!({}))]).await;
    let payment = json!({"key": format!("{held}:1"), "bookingId": held.id(), "amountMinor": 8000, "currency": "USD"});
    assert_eq!(again.at("/call"), &json!({"name": "create", "waitMs": 500, "payment": payment}));
}

#[tokio::test]
async fn ids_and_urls_that_look_like_cards_and_any_reason_are_accepted() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;

    let url = "https://bank.example/pay?id=4242424242424242";
    let page = json!({"status": {"kind": "action", "url": url}});
    let calls = [("create", json!({"id": "4242424242424242"})), ("charge", page)];
    assert_eq!(run(&server, &held, pay(), &calls).await.at("/url"), url);

    let declined =
        json!({"status": {"kind": "declined", "reason": format!("\n{}", "ü".repeat(200))}});
    let calls = [("status", declined), ("cancel", status("canceled"))];
    let failed = run(&server, &held, pay(), &calls).await;
    assert_eq!(failed.at("/booking/payment/reason"), &json!("ü".repeat(127)));
}

#[tokio::test]
async fn p6_payment_that_cannot_be_cancelled_is_abandoned_only_by_a_shop_that_can_resume() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    let calls = [("create", json!({"id": "p1"})), ("charge", status("action"))];
    run(&server, &held, pay(), &calls).await;

    let calls = [("cancel", status("action"))];
    let kept = run(&server, &held, json!({"goal": "abandon"}), &calls);
    assert_eq!(kept.await.at("/outcome"), "action");

    let mut waiting = charged_payment(&held, &json!([]));
    waiting["payment"]["status"]["kind"] = json!("action");
    let abandon = json!({"goal": "abandon", "canDescribe": true});
    let calls = [("cancel", status("action")), ("describe", waiting)];
    let ended = run(&server, &held, abandon, &calls);
    assert_eq!(ended.await.at("/booking/payment/reason"), "abandoned");
}

#[tokio::test]
async fn recovery_gives_up_an_overdue_payment_and_skips_another_providers() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    run(&server, &held, pay(), &[("create", json!({"id": "p1"}))]).await;

    let foreign = json!({"goal": "recover", "provider": "other"});
    assert_eq!(run(&server, &held, foreign, &[]).await.at("/outcome"), "nothing");

    let recover = || json!({"goal": "recover"});
    let young = run(&server, &held, recover(), &[("status", status("action"))]).await;
    assert_eq!(young.at("/outcome"), "action");

    server.cluster.advance(HOUR_MS);
    let calls = [("status", status("action")), ("cancel", status("canceled"))];
    assert_eq!(run(&server, &held, recover(), &calls).await.at("/booking/status"), "EXPIRED");
}

#[tokio::test]
async fn p6_refund_that_fails_late_is_owed_again_under_a_new_key() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    sell(&server, &held).await;
    http!(server, "sue" POST "/bookings/{held}/refund" {"reason": "rain"} => 200);

    let described = |status| {
        let refunds = json!([{"id": "r1", "key": format!("{held}:refund:0"), "amountMinor": 8000, "status": status}]);
        ("describe", charged_payment(&held, &refunds))
    };
    let refund = json!({"goal": "refund", "canDescribe": true});
    let resume = || json!({"goal": "resume", "canDescribe": true, "intent": "p1"});
    let owed = "/organisations/me/owed-refunds";

    let unrefunded = ("describe", charged_payment(&held, &json!([])));
    let calls = [unrefunded, ("refund", json!({"id": "r1"})), described("pending")];
    run(&server, &held, refund, &calls).await;
    http!(server, "shop" GET owed => .refunds[*].status == ["PENDING"]);
    let settle = format!("/bookings/{held}/refunds/0/settle");
    http!(server, "sue" POST settle {"reference": "receipt 7"} => 409 "booking-state-conflict");
    run(&server, &held, resume(), &[described("paid")]).await;
    http!(server, "shop" GET owed => .refunds len 0);

    let again = run(&server, &held, resume(), &[described("failed"), described("failed")]).await;
    let key = format!("{held}:refund:0:1");
    assert_eq!(again.at("/call/refund/key"), &json!(key));
    http!(server, "shop" GET owed => .refunds[*].status == ["OWED"], .refunds[0].key == key);
    http!(server, "sue" POST settle {"reference": "transfer 17"} => 409 "booking-state-conflict");
}

#[tokio::test]
async fn resume_is_unfinished_without_the_provider_and_refuses_an_unknown_payment() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    let resume = json!({"goal": "resume", "provider": "bank", "canDescribe": true, "intent": "p1"});

    let silent = run(&server, &held, resume.clone(), &[("describe", json!({}))]).await;
    assert_eq!(silent.at("/unfinished"), true);

    let asked = run(&server, &held, resume.clone(), &[]).await;
    let unknown = json!({"state": asked.at("/state"), "result": {"unknownPayment": true}});
    http!(server, "shop" POST "/bookings/{held}/checkout" with changed(resume, &unknown) => 404 "payment-not-found");
}

#[tokio::test]
async fn request_that_does_not_fit_its_goal_is_refused_and_begins_nothing() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;

    for wrong in [
        json!({"goal": "pay"}),
        json!({"goal": "abandon", "amountMinor": 8000}),
        json!({"goal": "resume", "intent": "p1"}),
        json!({"goal": "resume", "canDescribe": true}),
        changed(pay(), &json!({"provider": "a:b"})),
        changed(pay(), &json!({"provider": "http/bank"})),
        changed(pay(), &json!({"result": {}})),
        changed(pay(), &json!({"state": "e30"})),
        changed(pay(), &json!({"state": "?", "result": {}})),
    ] {
        let body = changed(json!({"provider": "bank"}), &wrong);
        http!(server, "shop" POST "/bookings/{held}/checkout" with body => 422 "invalid");
    }
    http!(server, "shop" GET "/bookings/{held}" => json omits "payment");
}

#[tokio::test]
async fn p6_late_charge_is_listed_until_its_refund_is_paid() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    let calls = [("create", json!({"id": "p1"})), ("charge", status("canceled"))];
    run(&server, &held, pay(), &calls).await;
    let calls = [("create", json!({"id": "p2"})), ("charge", status("charged"))];
    run(&server, &held, pay(), &calls).await;

    let resume = json!({"goal": "resume", "canDescribe": true, "intent": "p1"});
    let calls = [("describe", charged_payment(&held, &json!([]))), ("refund", json!({}))];
    assert_eq!(run(&server, &held, resume, &calls).await.at("/unfinished"), true);
    let list = "/organisations/me/late-charges";
    let charge = json!({"bookingId": held.id(), "provider": "bank", "intent": "p1"});
    http!(server, "shop" GET list => .charges == json!([charge]));
    let report = format!("/reports/treasurer?event={}", shop.event);
    let row = json!({"kind": "charge", "resolved": false, "eventId": held.at("/eventId"), "reference": "p1",
        "currency": "USD", "amount": 80.0});
    http!(server, "sue" GET "{report}" => .unmatched == [row]);

    let by_hand = json!([{"id": "r1", "amountMinor": 8000, "status": "paid"}]);
    let recover = json!({"goal": "recover", "canDescribe": true, "intent": "p1"});
    let calls = [("describe", charged_payment(&held, &by_hand))];
    assert_eq!(run(&server, &held, recover, &calls).await.at("/outcome"), "refunded");
    http!(server, "shop" GET list => .charges len 0);
    http!(server, "sue" GET "{report}" => 200, .unmatched == null);
}

#[tokio::test]
async fn chargeback_is_recorded_while_a_refund_is_pending() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    sell(&server, &held).await;
    http!(server, "sue" POST "/bookings/{held}/refund" {"reason": "rain", "amountMinor": 1000} => 200);

    let refund = json!({"goal": "refund", "canDescribe": true});
    let unrefunded = ("describe", charged_payment(&held, &json!([])));
    let calls = [unrefunded, ("refund", json!({"id": "r1"})), ("describe", json!({}))];
    run(&server, &held, refund, &calls).await;

    http!(server, "sue" POST "/bookings/{held}/chargebacks" {"reference": "d1", "reason": "fraud", "amount": 70} => 200);
}

#[tokio::test]
async fn p6_charge_that_a_slow_checkout_cannot_record_is_listed_before_its_refund() {
    let (server, shop, _) = open().await;
    let held = shop.hold(&server, 1).await;
    let first = changed(pay(), &json!({"provider": "bank", "canDescribe": true}));
    let calls = [("create", json!({"id": "p1"})), ("charge", status("charged"))];
    let mut slow = run(&server, &held, first.clone(), &calls).await;

    http!(server, "shop" POST "/bookings/{held}/attempts/1/fail" => 200);
    http!(server, "shop" POST "/bookings/{held}/attempts" {"amountMinor": 8000} => 201);
    for _ in 0..2 {
        let result = charged_payment(&held, &json!([]));
        let body = changed(first.clone(), &json!({"state": slow.at("/state"), "result": result}));
        slow = http!(server, "shop" POST "/bookings/{held}/checkout" with body => 200);
    }

    assert_eq!(slow.at("/call/name"), "refund");
    http!(server, "shop" GET "/organisations/me/late-charges" => .charges[*].intent == ["p1"]);
}
