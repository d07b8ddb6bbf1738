//! Refunds that are owed and payments that are open outlive the servers that knew of them.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rowlock_client::key::request_key;
use rowlock_client::subject::user_id;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::{Value, json};

use super::refused_refunds::until_put_off;
use crate::cluster::Cluster;
use crate::harness::{Reply, Server, TIMEOUT, visa};
use crate::psp::{Fault, Psp};
use crate::support::saga::PAST_ALL_MS;

/// Runs the server's reconciler, as of an hour later, until `done`.
async fn looked_after(server: &Server, done: impl AsyncFn() -> bool) {
    server.reconcile_until(Duration::from_secs(3_600), done).await;
}

/// A server whose index is in `data`, or in memory.
fn start(cluster: Cluster, psp: &Psp, data: Option<&Path>) -> Server {
    let provider = Arc::new(psp.client(false));
    match data {
        Some(dir) => Server::over_on_disk(cluster, provider, dir),
        None => Server::over(cluster, provider),
    }
}

/// Starts another server on the same data, which has not seen any change itself.
async fn restarted(server: Server, psp: &Psp, data: Option<&Path>) -> Server {
    if let Some(dir) = data {
        written(dir, server.cluster.revision().await).await;
    }
    let cluster = server.cluster.clone();
    server.end().await;
    start(cluster, psp, data)
}

/// Waits until the index on disk has reached `revision`: a server that opens it is not sent earlier changes.
async fn written(dir: &Path, revision: u64) {
    let began = Instant::now();
    loop {
        let meta = std::fs::read_to_string(dir.join("meta.json")).unwrap_or_default();
        let meta: Value = serde_json::from_str(&meta).unwrap_or_default();
        let payload: Value =
            serde_json::from_str(meta["payload"].as_str().unwrap_or("")).unwrap_or_default();
        if payload["positions"][0].as_u64() >= Some(revision) {
            return;
        }
        assert!(began.elapsed() < TIMEOUT, "the index is behind: {payload}");
        tokio::task::yield_now().await;
    }
}

async fn refund(server: &Server, booked: &Reply, places: Value) -> Reply {
    http!(server, "organiser" POST "/bookings/{booked}/refund" {"places": places, "reason": "ill"})
}

#[tokio::test]
async fn p6_owed_refund_is_paid_after_restart() {
    let dir = tempfile::tempdir().unwrap();
    for (data, cancelled) in [(None, false), (Some(dir.path()), false), (Some(dir.path()), true)] {
        let psp = Psp::start().await.unwrap();
        let server = start(Cluster::new(), &psp, data);
        let event = server.event().await;
        let booked = server.book(&event, "alice").await;
        let (id, due) = (booked.text_at("/bookingId"), if cancelled { 16_000 } else { 8_000 });
        server.pay(&booked, "alice").await;
        psp.set_down(true);
        if cancelled {
            // The event has no held and no sold seats then, and can't be found.
            http!(server, "organiser" POST "/events/{event}/cancel" {} => 200);
        } else {
            check!(refund(&server, &booked, json!([0])).await => .refunds[0].status == "OWED");
        }
        let server = restarted(server, &psp, data).await;
        psp.set_down(false);
        looked_after(&server, async || psp.account(id).refunded == due).await;
        http!(server, "alice" GET "/bookings/{id}" => .refunds[0].status == "PAID");
        // A refund that was paid raises no alert.
        check!(server.metrics().await => has "\nrefunds_owed 0\n");
        server.end().await;
        // The next server belongs to another cluster.
        std::fs::remove_dir_all(dir.path()).unwrap();
    }
}

/// Alice is charged after Bob has got her seats, and is not refunded yet. Returns the event and her booking.
async fn charged_late(server: &Server, psp: &Psp) -> (String, BookingId) {
    let event = server.event().await;
    let id = server.book(&event, "alice").await.id();
    psp.fail_next("confirm", Fault::Lost);
    http!(server, "alice" POST "/bookings/{id}/payment" with visa(160.0) => 503 "unknown-outcome");
    let booking: BookingId = id.parse().unwrap();
    looked_after(server, async || server.state(booking).await == BookingState::Held).await;
    server.cluster.advance(PAST_ALL_MS);
    server.buy(&event, "bob").await;
    psp.charge_abandoned(&server.cluster.booking_now(booking).await.intent);
    psp.fail_next("refund", Fault::Broken);
    check!(crate::payments::provider_webhooks::tell(server, &psp.events().pop().unwrap()).await
        => 503 "payment-provider-down");
    assert_eq!(server.state(booking).await, BookingState::RefundDue);
    (event, booking)
}

async fn owed_for(server: &Server, event: &str) -> u64 {
    server.cluster.event_money(event.parse().unwrap()).await.unwrap().value.owed
}

#[tokio::test]
async fn p6_late_charge_is_refunded_and_settled_after_restart() {
    let (psp, server) = Server::with_stripe(false).await;
    let (event, booking) = charged_late(&server, &psp).await;
    assert_eq!(owed_for(&server, &event).await, 16_000);
    let server = restarted(server, &psp, None).await;
    looked_after(&server, async || !server.cluster.booking_now(booking).await.owes_late()).await;
    assert_eq!(psp.account(&booking.to_string()).refunded, 16_000);
    // This tells the next server that nothing is owed.
    assert_eq!(owed_for(&server, &event).await, 0);
    http!(server, "alice" GET "/bookings/{booking}" => .refunds[0].status == "PAID");
}

#[tokio::test]
async fn p6_late_charge_is_refunded_once_by_two_concurrent_servers() {
    let (psp, server) = Server::with_stripe(false).await;
    let (event, booking) = charged_late(&server, &psp).await;
    let other = start(server.cluster.clone(), &psp, None);
    let is_settled = async || !server.cluster.booking_now(booking).await.owes_late();
    tokio::join!(looked_after(&server, &is_settled), looked_after(&other, &is_settled));
    assert_eq!(psp.account(&booking.to_string()).refunded, 16_000);
    assert_eq!(owed_for(&server, &event).await, 0);
}

#[tokio::test]
async fn refused_refund_of_a_late_charge_waits_and_shows_its_reason() {
    let (psp, server) = Server::with_stripe(false).await;
    let (event, booking) = charged_late(&server, &psp).await;
    psp.refuse_refunds(u32::MAX);
    until_put_off(&server, booking).await;
    http!(server, "organiser" GET "/events/{event}/refunds?owed=true"
        => .refunds[0].providerRefusal.reason == "charge_disputed");
}

#[tokio::test]
async fn p6_refund_of_a_late_charge_is_settled_by_hand_only_once_the_provider_has_given_up() {
    let (psp, server) = Server::with_stripe(false).await;
    let (event, booking) = charged_late(&server, &psp).await;
    let (charge, settle) =
        (psp.events().pop().unwrap(), format!("/bookings/{booking}/refunds/0/settle"));
    // The booking is a day old, so the server asks the provider, which would otherwise pay.
    psp.fail_next("refund", Fault::Broken);
    http!(server, "organiser" POST settle {"reference": "transfer 7"} => 409 "booking-state-conflict");

    looked_after(&server, async || !server.cluster.booking_now(booking).await.owes_late()).await;
    for refund in ["re_0", "re_1", "re_2"] {
        check!(crate::payments::provider_webhooks::tell(&server, &psp.fail_refund(refund)).await => 200);
    }
    http!(server, "organiser" POST "/bookings/{booking}/refunds/1/settle" {"reference": "transfer 7"} => 404);
    http!(server, "organiser" POST settle {"reference": "transfer 7", "tender": "cash"} => 422, .field == "tender");
    http!(server, "organiser" POST settle {"reference": "transfer 7"} => 200, .refunds[0].refundId == "transfer 7");

    check!(crate::payments::provider_webhooks::tell(&server, &charge).await => 200);
    looked_after(&server, async || server.metrics().await.contains("\nrefunds_owed 0\n")).await;
    assert_eq!((owed_for(&server, &event).await, psp.refund_count()), (0, 3));
}

#[tokio::test]
async fn p6_attempt_to_settle_a_late_charge_is_refused_if_the_provider_pays_after_all() {
    let (psp, server) = Server::with_stripe(false).await;
    let (event, booking) = charged_late(&server, &psp).await;
    psp.refuse_refunds(1);
    until_put_off(&server, booking).await;

    http!(server, "organiser" POST "/bookings/{booking}/refunds/0/settle" {"reference": "transfer 7"}
        => 409, .detail has "has paid");
    assert_eq!(psp.account(&booking.to_string()).refunded, 16_000);
    assert_eq!(owed_for(&server, &event).await, 0);
}

#[tokio::test]
async fn p6_failed_refund_of_a_late_charge_is_paid_again_once() {
    let (psp, server) = Server::with_stripe(false).await;
    let (_, booking) = charged_late(&server, &psp).await;
    looked_after(&server, async || !server.cluster.booking_now(booking).await.owes_late()).await;

    let failure = psp.fail_refund("re_0");
    for _ in 0..2 {
        check!(crate::payments::provider_webhooks::tell(&server, &failure).await => 200);
    }
    http!(server, "alice" GET "/bookings/{booking}" => .refunds[0].refundId == "re_1");
    assert_eq!((psp.account(&booking.to_string()).refunded, psp.refund_count()), (16_000, 2));
}

#[tokio::test]
async fn p6_open_payment_for_standing_places_is_found_after_restart() {
    let (psp, server) = Server::with_stripe(false).await;
    let (event, floor) = server.event_with_floor().await;
    let cart = json!({"eventId": event, "areas": [{"areaId": floor, "quantity": 2}]});
    let booked = http!(server, "alice" POST "/bookings" with cart => 201);
    let booking: BookingId = booked.id().parse().unwrap();
    let total = server.cluster.booking_now(booking).await.total;
    server.cluster.begin_payment(booking, total, user_id("alice"), request_key()).await.unwrap();
    let server = restarted(server, &psp, None).await;
    looked_after(&server, async || server.state(booking).await == BookingState::Held).await;
}

#[tokio::test]
async fn p6_owed_refund_survives_exchange() {
    let (psp, server) = Server::with_stripe(false).await;
    let event = server.event().await;
    let seen = |name: &'static str| {
        server.until("/events/search", move |reply| reply.text_at("/events/0/name") == name)
    };
    seen("Dvořák: New World").await;
    // Asks about everything that is there from the start.
    server.reconcile(Duration::ZERO).await;
    let booked = server.book(&event, "alice").await;
    server.pay(&booked, "alice").await;
    psp.set_down(true);
    check!(refund(&server, &booked, json!([0])).await => .refunds[0].status == "OWED");
    let free = server.seats(&event).await[2].clone();
    let id = booked.text_at("/bookingId");
    http!(server, "organiser" POST "/bookings/{id}/exchange"
        {"seatIds": [free], "give": [booked.text_at("/seats/1/id")]} => 200);
    // Once the new name is found, the server has seen all of these changes.
    http!(server, "organiser" PATCH "/events/{event}" {"name": "Dolphins"} => 200);
    seen("Dolphins").await;
    psp.set_down(false);
    looked_after(&server, async || psp.account(id).refunded == 8_000).await;
}

/// Stripe has accepted a refund. Then that one fails, or another is decided; and Stripe refuses.
#[tokio::test]
async fn refused_refund_raises_alert_even_if_another_was_accepted() {
    for fails in [true, false] {
        let (psp, server) = Server::with_stripe(false).await;
        let booked = server.buy(&server.event().await, "alice").await;
        psp.set_insufficient_funds();
        check!(refund(&server, &booked, json!([0])).await => .refunds[0].status == "OWED");
        let calls = psp.calls();
        looked_after(&server, async || psp.calls() > calls).await;
        assert!(server.metrics().await.contains("\nrefunds_owed 0\n"));
        psp.refuse_refunds(u32::MAX);
        if fails {
            psp.end_refunds("failed");
        } else {
            refund(&server, &booked, json!([1])).await;
        }
        let is_told = async || server.metrics().await.contains("\nrefunds_owed 1\n");
        looked_after(&server, is_told).await;
    }
}

#[tokio::test]
async fn one_round_asks_for_all_refunds_although_the_provider_answers_none() {
    let psp = Psp::start().await.unwrap();
    let server = start(Cluster::new(), &psp, None);
    let (venue, mut orders) = (server.venue().await, Vec::new());
    for _ in 0..3 {
        let booked = server.book(&server.event_with(&venue, json!({})).await, "alice").await;
        server.pay(&booked, "alice").await;
        orders.push(booked);
    }
    psp.set_down(true);
    for booked in &orders {
        check!(refund(&server, booked, json!([0])).await => .refunds[0].status == "OWED");
    }
    server
        .reconcile_until(Duration::ZERO, async || {
            server.metrics().await.contains("\nrefunds_owed 3\n")
        })
        .await;
    psp.set_down(false);
    orders.iter().for_each(|_| psp.fail_next("refund", Fault::DoneHung));
    let is_asked = |booked: &Reply| psp.account(booked.text_at("/bookingId")).refunded > 0;
    let all_asked = crate::harness::until("all refunds", async || orders.iter().all(is_asked));
    // In turn, each would have waited for the timeout of the one before.
    let all_asked = tokio::time::timeout(api_payments::stripe::CALL_TIME_MAX, all_asked);
    tokio::select! {
        () = server.reconcile(Duration::from_secs(3_600)) => panic!("the round did not wait for answers"),
        asked = all_asked => asked.unwrap(),
    }
}
