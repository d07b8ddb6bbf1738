//! Moves to another date: the owner, the payment, chargebacks, interruptions and wording.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::money::payment::after_restore;
use api_app::money::payment::refunds::pay_owed;
use api_app::orders::moves::repair;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::moves::{Handover, MovePlan};
use rowlock_client::refunds::BookingRefund;
use rowlock_client::types::BookingState;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash, changed};
use crate::payments::provider_webhooks::tell;
use crate::psp::Psp;
use crate::shop::pages::Browser;
use crate::support::guests;

const LATER: Duration = Duration::from_secs(60);

/// Returns a server, and Alice's order of two seats at 80.00.
async fn sold() -> (Psp, Server, Reply) {
    let (psp, server) = Server::with_stripe(false).await;
    server.add_user("alice").await;
    let order = server.buy(&server.event().await, "alice").await;
    (psp, server, order)
}

/// Holds seats of a new date at the desk. Seats 0 to 2 cost 80.00, and the others 250.00.
pub(crate) async fn hold(server: &Server, seats: &[usize]) -> Reply {
    let date = json!({"date": "2099-04-03T19:30:00Z"});
    let event = server.event_with(&server.venue().await, date).await;
    server.set(&event, "refund-policy", json!({"hoursBefore": 1})).await;
    let all = server.seats(&event).await;
    let seats: Vec<_> = seats.iter().map(|&at| &all[at]).collect();
    http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": seats} => success)
}

fn body(new: &Reply, carries: bool) -> Value {
    let carry = if carries { json!({"carryPayment": true}) } else { json!({}) };
    changed(json!({"toBookingId": new.id()}), &carry)
}

/// Moves an order with its payment, and returns the hold that became the new order.
pub(crate) async fn carry(server: &Server, old: &Reply, seats: &[usize], more: Value) -> Reply {
    let new = hold(server, seats).await;
    let body = changed(body(&new, true), &more);
    http!(server, "organiser" POST "/bookings/{old}/move" with body => 200, .moved == true);
    new
}

pub(super) async fn moved(server: &Server, old: &Reply, carries: bool) -> Reply {
    let new = hold(server, &[0, 1]).await;
    let body = body(&new, carries);
    http!(server, "organiser" POST "/bookings/{old}/move" with body => 200);
    new
}

pub(crate) async fn refund(server: &Server, order: &Reply) -> Reply {
    http!(server, "organiser" POST "/bookings/{order}/refund" {"reason": "ill"} => 200)
}

#[tokio::test]
async fn order_that_is_read_during_an_outage_never_lacks_its_move() {
    let (_psp, server, old) = sold().await;
    let new = moved(&server, &old, true).await;
    for calls in 0..30 {
        server.cluster.faults.calls_left.store(calls, Ordering::SeqCst);
        let read = http!(server, "organiser" GET "/bookings/{new}");
        if read.status != 503 {
            check!(read => 200, .movedFrom.bookingReference == old.at("/bookingReference"));
            return;
        }
    }
    panic!("the order was never read");
}

/// Checks that a chargeback of the 160.00 that `old` has cost counts against `new`, to which it was moved.
pub(super) async fn check_chargeback_reaches(server: &Server, old: &Reply, new: &Reply) {
    let back =
        |amount| json!({"reference": "c", "amount": amount, "reason": "r", "voidTickets": true});
    let path = format!("/bookings/{old}/chargebacks");
    check!(server.post(&path, "organiser", back(161)).await => 422 "chargeback-too-much");
    for _ in 0..2 {
        check!(server.post(&path, "organiser", back(160)).await => 200);
    }
    check!(server.post(&path, "organiser", back(100)).await => 422 "idempotency-key-reused");
    http!(server, "organiser" POST path {..back(1), "reference": "d"} => 422 "chargeback-too-much");
    http!(server, "organiser" GET "/bookings/{new}"
        => .chargebacks[*].amount == [160.0], .tickets[*].status == ["VOID", "VOID"]);
    check!(refund(server, new).await => .refunds[*].amount == [0.0]);
    http!(server, "organiser" POST "{path}/c/reverse" => 200);
    http!(server, "organiser" GET "/bookings/{new}" => .refunds[*].amount == [0.0, 160.0]);
}

#[tokio::test]
async fn chargeback_after_a_move_reaches_the_new_tickets() {
    for carries in [false, true] {
        let (_psp, server, old) = sold().await;
        let new = moved(&server, &moved(&server, &old, carries).await, carries).await;
        check_chargeback_reaches(&server, &old, &new).await;
    }
}

#[tokio::test]
async fn dispute_of_a_shared_charge_is_spread_over_its_orders() {
    let (psp, server, old) = sold().await;
    let new = carry(&server, &old, &[3], json!({"places": [1], "tender": "cash"})).await;
    for (status, is_won) in [("needs_response", false), ("under_review", false), ("won", true)] {
        psp.dispute("dp_1", "pi_0", 16_000, status);
        check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
        for order in [&old, &new] {
            let found = http!(server, "organiser" GET "/bookings/{order}" => .chargebacks[*].amount == [80.0]);
            assert_eq!(found.json["chargebacks"][0]["reversedAt"].is_string(), is_won);
        }

        // The bank has taken the whole price of the old ticket, but not the cash that the new one cost on top.
        http!(server, "organiser" GET "/bookings/{old}" => .tickets[*].status == [if is_won { "VALID" } else { "VOID" }]);
        http!(server, "organiser" GET "/bookings/{new}" => .tickets[*].status == ["VALID"]);
    }
}

#[tokio::test]
async fn chargeback_after_a_payout_at_the_desk_is_recorded_in_full() {
    for carries in [false, true] {
        let (_psp, server, old) = sold().await;
        let new = hold(&server, &[0]).await;
        http!(server, "organiser" POST "/bookings/{old}/move" {..body(&new, carries), "tender": "cash"} => .toPayOut == 80.0);
        http!(server, "organiser" POST "/bookings/{old}/chargebacks" {"reference": "c", "amount": 160, "reason": "r"}
            => 200, .chargebacks[*].amount == [80.0]);
        http!(server, "organiser" GET "/bookings/{new}" => .chargebacks[*].amount == [80.0]);
    }
}

#[tokio::test]
async fn moved_order_reaches_the_account_that_named_a_postal_address() {
    for carries in [false, true] {
        let (_psp, server, old) = sold().await;
        http!(server, "alice" PUT "/bookings/{old}/buyer" {"name": "Alice A", "address": "1 High St"} => 200);
        let new = moved(&server, &old, carries).await;
        http!(server, "organiser" POST "/bookings/{new}/resend" => success);
        // A program that moves without the payment may print the tickets.
        let seen = http!(server, "organiser" GET "/bookings/{new}");
        assert_eq!(seen.json["tickets"][0]["code"].is_string(), !carries);
        http!(server, "alice" GET "/bookings/{new}" => 200, .tickets[0].code is "string", .buyer.address == "1 High St");
        http!(server, "organiser" PUT "/bookings/{new}/buyer" {"email": "eve@example.org"} => 403 "not-allowed");
    }
}

#[tokio::test]
async fn move_onto_a_hold_of_another_buyer_is_refused() {
    for carries in [false, true] {
        let (_psp, server, old) = sold().await;
        let new = hold(&server, &[0, 1]).await;
        for (email, status) in [("eve@example.org", 422), ("alice@example.com", 200)] {
            http!(server, "organiser" PUT "/bookings/{new}/buyer" {"email": email} => 200);
            let body = body(&new, carries);
            http!(server, "organiser" POST "/bookings/{old}/move" with body => status status);
        }
    }
}

#[tokio::test]
async fn pages_and_door_name_the_new_date_and_no_refund() {
    for carries in [false, true] {
        let (_psp, server, _) = sold().await;
        let event = server.event().await;
        let seats = server.seats(&event).await;
        let old =
            guests::holds(&server, &event, &[&seats[0], &seats[1]], "bea@example.org", "").await;
        let paid = guests::pays(&server, &old).await;
        let new = moved(&server, &old, carries).await;
        http!(server, "organiser" GET "/events/{event}/bookings" => .bookings[0].moved == true);
        let mut browser = Browser::new(&server);
        browser.open(&format!("/orders/{}", old.token())).await;
        let page = http!(browser, GET "/bookings/{old}" => lacks "refunded", has "Moved to Fri 3 Apr 2099");
        http!(browser, GET "/bookings" => has ["Moved to Fri 3 Apr 2099", "href=\"/orders/"], lacks "Refunded");
        let token = page.text.split("href=\"/orders/").nth(1).unwrap().split('"').next().unwrap();
        browser.open(&format!("/orders/{token}")).await;
        let page = http!(browser, GET "/bookings/{new}" => 200, has "Moved from ");
        assert_eq!(page.text.contains("Return tickets"), carries);
        for scan in [
            json!({"code": paid.at("/tickets/0/code")}),
            json!({"bookingReference": old.at("/bookingReference")}),
        ] {
            http!(server, "door" POST "/tickets/redeem" {..scan, "door": "West"}
                => 409 "ticket-void", .movedTo.bookingReference == new.at("/bookingReference"));
        }
    }
}

#[tokio::test]
async fn link_that_new_codes_ended_stays_ended_after_a_second_move() {
    // Only before version 5 can a program replace the code of one booking of a purchase.
    let server = Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let old = guests::holds(&server, &event, &[&seats[0], &seats[1]], "bea@example.org", "").await;
    guests::pays(&server, &old).await;
    let between = moved(&server, &old, true).await;
    let mut browser = Browser::new(&server);
    browser.open(&format!("/orders/{}", old.token())).await;
    http!(browser, GET "/bookings/{old}" => has "href=\"/orders/");
    server.cluster.renew_first_code(&between.to_string()).await;
    server.cluster.finalize().await;
    moved(&server, &between, true).await;
    http!(browser, GET "/bookings/{old}" => has "Moved to ", lacks "href=\"/orders/");
}

#[tokio::test]
async fn p6_refunds_of_a_shared_charge_all_go_to_the_first_card() {
    let (psp, server, old) = sold().await;
    let between = carry(&server, &old, &[0], json!({"places": [1]})).await;
    let new = carry(&server, &between, &[3], json!({"tender": "cash"})).await;
    http!(server, "alice" GET "/bookings/{old}" => .movedTo[0].bookingId == between.id(), .movedTo[0].carried == 80.0,
        .refunds[0].kind == "MOVE", .refunds[0].places == [1], .refunds[0].counterpart == between.at("/bookingReference"));
    http!(server, "alice" GET "/bookings/{new}"
        => .movedFrom.bookingId == between.id(), .paymentId == "pi_0", .receipts[*].amount == [170.0],
            .carriedOnline == 80.0, .receipts[0].reference lacks "moved", .receipts[0] omits "carried");
    assert_eq!(psp.account(&old.id()).refunded, 0);
    check!(refund(&server, &old).await => .refunds[1].kind == "PLACES", .refunds[1].places == [0]);
    http!(server, "alice" POST "/bookings/{new}/refund" {"reason": "ill"} => 200, .refunds[0].kind == "RETURN",
        .refunds[*].amount == [80.0, 170.0], .refunds[*].status == ["PAID", "OWED"]);
    assert_eq!(psp.account(&old.id()).refunded, 16_000);
}

#[tokio::test]
async fn p6_surplus_and_cancellation_of_the_new_date_go_to_the_first_card() {
    let (psp, server, old) = sold().await;
    let new = carry(&server, &old, &[0], json!({})).await;
    http!(server, "alice" GET "/bookings/{old}" => .refunds[*].kind == ["MOVE", "MOVE_SURPLUS"]);
    assert_eq!(psp.account(&old.id()).refunded, 8_000);
    let event = new.text_at("/eventId").parse().unwrap();
    server.cluster.cancel_event(event, CLUSTER, request_key()).await.unwrap();
    server.reconcile_until(LATER, async || psp.account(&old.id()).refunded == 16_000).await;
}

#[tokio::test]
async fn p6_refund_of_a_shared_charge_in_the_dashboard_is_deducted_once() {
    for (manual, first) in [(3_000, 0), (3_000, 1), (8_000, 1), (11_000, 0), (16_000, 1)] {
        let (psp, server, old) = sold().await;
        let orders = [&old, &carry(&server, &old, &[0], json!({"places": [1]})).await];
        psp.refund_manually("pi_0", manual);
        for (at, refunded) in [(first, manual.max(8_000)), (1 - first, 16_000)] {
            check!(refund(&server, orders[at]).await => lacks "OWED");
            assert_eq!(psp.account(&old.id()).refunded, refunded);
        }
    }
}

#[tokio::test]
async fn p6_shares_that_are_refunded_at_once_deduct_a_dashboard_refund_once() {
    let (psp, server, old) = sold().await;
    let new = carry(&server, &old, &[0], json!({"places": [1]})).await;
    psp.refund_manually("pi_0", 8_000);

    let mut owing = Vec::new();
    for order in [&old, &new] {
        let (id, all) = (order.id().parse().unwrap(), BookingRefund::default());
        let decided = server.cluster.refund_booking(id, all, CLUSTER, request_key()).await;
        owing.push(decided.unwrap().value.booking);
        server.cluster.advance(1_000);
    }

    // Another server has not seen the first refund, whose shard's clock is behind. It deducts the dashboard's refund from
    // the second, and settles that unless it comes too late.
    assert!(pay_owed(&server.app, &owing[0]).await.is_some());
    let reference = "refunded elsewhere";
    server.cluster.settle_refund(owing[1].id, 0, reference, CLUSTER, request_key()).await.ok();

    assert_eq!(psp.account(&old.id()).refunded, 16_000);
}

#[tokio::test]
async fn goodwill_survives_a_move_with_its_payment() {
    let (psp, server, old) = sold().await;
    http!(server, "organiser" POST "/bookings/{old}/refund" {"amount": 15, "reason": "noise"} => 200);
    let new = hold(&server, &[0, 1]).await;

    for is_dry_run in [true, false, false] {
        let body = changed(body(&new, true), &json!({"dryRun": is_dry_run}));
        http!(server, "organiser" POST "/bookings/{old}/move" with body
            => 200, .newAmount == 145.0, .carried == 145.0, .toPay == 0.0, .toRefund == 0.0);
    }
    http!(server, "alice" GET "/bookings/{new}" => .totalAmount == 145.0, .priceReduction == 15.0);

    refund(&server, &new).await;
    assert_eq!(psp.account(&old.id()).refunded, 16_000);
}

#[tokio::test]
async fn goodwill_is_kept_once_by_tickets_that_move_one_by_one() {
    for goodwill in [15, 100, 160] {
        let (psp, server, old) = sold().await;
        http!(server, "organiser" POST "/bookings/{old}/refund" {"amount": goodwill, "reason": "noise"} => 200);

        // Without a tender, a move is refused unless it costs nothing.
        for place in [0, 1] {
            let new = carry(&server, &old, &[0], json!({"places": [place]})).await;
            refund(&server, &new).await;
        }
        assert_eq!(psp.account(&old.id()).refunded, 16_000, "goodwill of {goodwill}");
    }
}

#[tokio::test]
async fn dispute_of_the_whole_charge_after_a_refunded_surplus_takes_the_rest() {
    let (psp, server, old) = sold().await;
    let new = carry(&server, &old, &[0], json!({})).await;
    for (status, is_won) in
        [("needs_response", false), ("under_review", false), ("won", true), ("won", true)]
    {
        psp.dispute("dp_1", "pi_0", 16_000, status);
        check!(tell(&server, &psp.events().pop().unwrap()).await => 200);
        let found =
            http!(server, "organiser" GET "/bookings/{new}" => .chargebacks[*].amount == [80.0]);
        assert_eq!(found.json["chargebacks"][0]["reversedAt"].is_string(), is_won);
        assert_eq!(found.text_at("/tickets/0/status"), if is_won { "VALID" } else { "VOID" });
    }
}

#[tokio::test]
async fn chargeback_above_the_charge_names_the_charge() {
    let (_psp, server, old) = sold().await;
    for order in [&old, &carry(&server, &old, &[0], json!({})).await] {
        http!(server, "organiser" POST "/bookings/{order}/chargebacks" {"reference": "c", "amount": 161, "reason": "r"}
            => 422 "chargeback-too-much", .detail has "160.00 USD", .disputable == 160.0);
    }
}

#[tokio::test]
async fn desk_sale_keeps_its_tender_and_counts_once() {
    let server = Server::new();
    let (old, sale) = (hold(&server, &[0]).await, cash(80));
    http!(server, "organiser" POST "/bookings/{old}/confirm-direct" with sale => 200);
    let new = carry(&server, &old, &[3], json!({"tender": "card"})).await;
    http!(server, "organiser" GET "/bookings/{new}" => .atDesk == true, .receipts[*].tender == ["cash", "card"],
        .receipts[0].carried == true, .receipts[1] omits "carried", json omits "carriedOnline");
    for (order, sum) in [(&old, 0.0), (&new, 80.0)] {
        http!(server, "organiser" GET ("/events/{}/money", order.text_at("/eventId")) => .cash == sum, .refunded == 0.0);
    }
}

#[tokio::test]
async fn payment_is_not_carried_with_a_separate_refund() {
    let (_psp, server, old) = sold().await;
    let body = body(&hold(&server, &[0, 1]).await, true);
    http!(server, "organiser" POST "/bookings/{old}/move" {..body, "refundSeparately": true} => 422 "invalid");
}

#[tokio::test]
async fn reason_that_imitates_a_move_links_no_order() {
    let (_psp, server, old) = sold().await;
    let (other, sale) = (hold(&server, &[0]).await, cash(80));
    http!(server, "organiser" POST "/bookings/{other}/confirm-direct" with sale => 200);
    let reason = format!("Moved to Friday, {}", other.text_at("/bookingReference"));
    http!(server, "organiser" POST "/bookings/{old}/refund" {"places": [0], "reason": reason} => .movedTo == null);
    http!(server, "organiser" POST "/bookings/{old}/move" {"toBookingId": other.id()} => 409 "booking-state-conflict");
}

#[tokio::test]
async fn p4_move_that_stops_at_any_call_is_finished_by_another_server() {
    let (_psp, server, _) = sold().await;
    let (other, mut ends) = (server.sibling(), std::collections::BTreeSet::new());
    let mut turn = 0;
    for _ in 0..400 {
        let (calls, is_disturbed) = (turn / 2, turn % 2 == 1);
        let old = server.buy(&server.event().await, "alice").await;
        let new = hold(&server, &[0, 1]).await;
        let [old_id, new_id] = [&old, &new].map(|it| it.id().parse().unwrap());
        server.cluster.faults.calls_left.store(calls, Ordering::SeqCst);
        let first =
            server.post(&format!("/bookings/{old}/move"), "organiser", body(&new, true)).await;
        server.cluster.faults.calls_left.store(u64::MAX, Ordering::SeqCst);
        let has_begun = server.state(new_id).await != BookingState::Held;
        let scan = json!({"code": old.at("/tickets/0/code"), "door": "West"});
        let is_used =
            is_disturbed && server.post("/tickets/redeem", "door", scan).await.status == 200;
        ends.insert((server.state(new_id).await == BookingState::Paying, is_used));
        other
            .reconcile_until(LATER, async || other.state(new_id).await != BookingState::Paying)
            .await;
        let expected = match has_begun && !is_used {
            true => [BookingState::Refunded, BookingState::Confirmed],
            false => [BookingState::Confirmed, BookingState::Held],
        };
        assert_eq!(
            [server.state(old_id).await, server.state(new_id).await],
            expected,
            "{calls} calls"
        );
        // The number of calls before a step varies, so one pass may miss a step.
        turn = match first.status == 200 {
            true if ends.len() == 4 => break,
            true => 0,
            false => turn + 1,
        };
    }
    assert_eq!(ends.len(), 4, "moves were both finished and abandoned");
}

#[tokio::test]
async fn p6_move_of_which_one_half_is_lost_is_completed_or_refunded() {
    for is_old_lost in [true, false] {
        let (psp, server, old) = sold().await;
        let [from, to] = [&old, &hold(&server, &[0, 1]).await].map(|it| it.id().parse().unwrap());
        let mut plan = MovePlan::new(from, to, 1, CLUSTER);
        (plan.value, plan.carried) = (16_000, 16_000);
        if is_old_lost {
            let mut handover = Handover::default();
            (handover.funds.provider, handover.intent, handover.charged_for) =
                (16_000, "pi_0".to_owned(), Some(from));
            server.cluster.begin_move(to, plan, CLUSTER, request_key()).await.unwrap();
            server
                .cluster
                .settle_move(to, 1, Some(handover), CLUSTER, request_key())
                .await
                .unwrap();
        } else {
            server.cluster.move_out(from, plan, CLUSTER, request_key()).await.unwrap();
        }
        repair::run(server.app.clone(), CancellationToken::new()).await;
        let refunded = if is_old_lost { 0 } else { 16_000 };
        server.reconcile_until(LATER, async || psp.account(&old.id()).refunded == refunded).await;
        let found = http!(server, "alice" GET "/bookings/{old}" => .status == "REFUNDED");
        assert_eq!(found.json["movedTo"].is_array(), is_old_lost);
    }
}

#[tokio::test]
async fn p6_lost_refund_of_a_share_voids_only_its_own_order() {
    let server = Server::new();
    let old = server.buy(&server.event().await, "alice").await;
    let new = carry(&server, &old, &[0], json!({"places": [1]})).await;
    let restored = Server::over(server.cluster.restored().await, Arc::clone(&server.app.provider));
    refund(&server, &new).await;
    Box::pin(after_restore::reconcile(&restored.app, repair::check_for_search)).await;
    http!(restored, "alice" GET "/bookings/{new}" => .status == "REFUNDED", .refunds[*].kind == ["RESTORED"]);
    http!(restored, "alice" GET "/bookings/{old}" => .status == "CONFIRMED");
    assert_eq!(server.ledger_lines("refund"), 1);
}
