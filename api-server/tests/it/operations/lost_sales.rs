//! The list of charges whose booking is lost, and their refunds.

use std::sync::Arc;

use api_app::money::payment::lost_sales::Worker;
use api_app::orders::moves::repair;
use api_payments::routed::Routed;
use rowlock_client::CLUSTER;
use rowlock_client::key::request_key;
use rowlock_client::moves::Handover;
use rowlock_client::restores::LostSale;
use rowlock_client::restores::LostSaleState::{self, Booked, Open, Refunded, Refunding, Resolved};
use rowlock_client::types::{BookingId, EventId, ShardId};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::restores::{reconcile, restore, sell};
use crate::harness::Server;
use crate::payments::provider_webhooks::tell;
use crate::psp::{Fault, Psp};

const PRICE: u64 = 16_000;

/// Returns a restored server, and the one sale that it has lost.
async fn lose_one() -> (Psp, Server, LostSale) {
    let (psp, old) = Server::with_stripe(true).await;
    let new = restore(&old).await;
    let paid = sell(&old).await;
    reconcile(&new).await;
    let sale = list(&new).await.remove(0);
    assert_eq!((sale.booking.to_string(), sale.amount, sale.state), (paid.id(), PRICE, Open));
    (psp, new, sale)
}

/// Returns a server whose cluster lacks all that `old` does from now on, without having been restored.
fn fork(old: &Server) -> Server {
    Server::over(old.cluster.copy(), Arc::clone(&old.app.provider))
}

async fn search(server: &Server) {
    server.cluster.register_consumer(ShardId(0), "restore-1-2", None).await.unwrap();
    reconcile(server).await;
}

async fn tell_of_charge(server: &Server, intent: &str) {
    let event = json!({"type": "payment_intent.succeeded", "data": {"object": {"id": intent, "object": "payment_intent"}}});
    check!(tell(server, &event).await => success);
}

async fn list(server: &Server) -> Vec<LostSale> {
    server.cluster.lost_sales(0).await.unwrap()
}

async fn decide(server: &Server, to: LostSaleState) {
    for sale in list(server).await {
        let new = sale.changed(to, &"long ".repeat(200), 0);
        assert!(server.cluster.put_lost_sale(Some(&sale), &new).await.unwrap());
    }
}

/// Lets a server check the moves, which it does before any refund, and then work. Returns the state of the first sale.
async fn poll(server: &Server) -> LostSaleState {
    repair::run(server.app.clone(), CancellationToken::new()).await;
    poll_without_check(server).await
}

async fn poll_without_check(server: &Server) -> LostSaleState {
    Worker::default().poll(&server.app).await.unwrap();
    list(server).await[0].state
}

fn refunded(psp: &Psp, sale: &LostSale) -> u64 {
    psp.account(&sale.booking.to_string()).refunded
}

#[tokio::test]
async fn p6_lost_sale_is_refunded_once_despite_a_lost_answer_two_servers_and_another_restore() {
    let (psp, new, sale) = lose_one().await;
    assert_eq!((poll(&new).await, refunded(&psp, &sale)), (Open, 0));
    psp.refund_manually(&sale.payment, 500);
    decide(&new, Refunding).await;
    let (other, again) = (new.sibling(), restore(&new).await);
    psp.fail_next("refund", Fault::DoneUnanswered);
    tokio::join!(poll(&new), poll(&other));
    assert_eq!([poll(&new).await, poll(&again).await], [Refunded; 2]);
    assert_eq!(refunded(&psp, &sale), PRICE);
    assert_eq!(list(&new).await[0].note, list(&again).await[0].note);
    assert!(!new.cluster.put_lost_sale(Some(&sale), &sale.changed(Resolved, "", 0)).await.unwrap());
}

#[tokio::test]
async fn sale_that_is_open_in_a_backup_and_was_refunded_since_is_settled() {
    let (_psp, new, _) = lose_one().await;
    let again = restore(&new).await;
    decide(&new, Refunding).await;
    poll(&new).await;
    reconcile(&again).await;
    assert_eq!(list(&again).await[0].state, Refunded);
}

#[tokio::test]
async fn refused_refund_is_open_again_and_a_pending_one_stays_until_it_is_paid() {
    let (psp, new, sale) = lose_one().await;
    psp.refuse_refunds(1);
    decide(&new, Refunding).await;
    assert_eq!((poll(&new).await, refunded(&psp, &sale)), (Open, 0));
    assert!(list(&new).await[0].note.contains("refused"));
    psp.set_insufficient_funds();
    decide(&new, Refunding).await;
    assert_eq!(poll(&new).await, Refunding);
    psp.end_refunds("succeeded");
    assert_eq!((poll(&new).await, refunded(&psp, &sale)), (Refunded, PRICE));
}

#[tokio::test]
async fn failed_refund_of_a_lost_sale_raises_the_alert_only_in_the_cluster_that_lists_it() {
    let (psp, new, _) = lose_one().await;
    decide(&new, Refunding).await;
    assert_eq!(poll(&new).await, Refunded);

    let (failure, other) =
        (psp.fail_refund("re_0"), Server::with_provider(Arc::clone(&new.app.provider)));
    for server in [&new, &other] {
        check!(tell(server, &failure).await => 200);
    }
    check!(new.metrics().await => has "payments_total{outcome=\"refund_failed\"} 1");
    check!(other.metrics().await => lacks "payments_total{outcome=\"refund_failed\"} 1");
}

#[tokio::test]
async fn server_without_the_provider_leaves_a_refund_to_one_that_has_it() {
    let (psp, new, sale) = lose_one().await;
    new.cluster.register_consumer(ShardId(0), "api-reconciler.stripe", None).await.unwrap();
    let without = Server::over(new.cluster.clone(), Arc::new(Routed::new(Vec::new(), Vec::new())));

    decide(&new, Refunding).await;
    assert_eq!(poll(&without).await, Refunding);
    assert_eq!((poll(&new).await, refunded(&psp, &sale)), (Refunded, PRICE));
}

#[tokio::test]
async fn p6_restored_hold_gets_either_its_lost_charge_or_a_refund() {
    for is_paid_again in [true, false] {
        let old = Server::new();
        let held = old.book(&old.event().await, "alice").await;
        let new = restore(&old).await;
        old.pay(&held, "alice").await;
        reconcile(&new).await;
        decide(&new, Refunding).await;
        if is_paid_again {
            check!(new.pay(&held, "alice").await => 200);
            assert_eq!((poll(&new).await, old.ledger_lines("refund")), (Booked, 0));
        } else {
            assert_eq!((poll(&new).await, old.ledger_lines("refund")), (Refunded, 1));
            http!(new, "alice" GET "/bookings/{held}" => .status == "CANCELLED");
        }
    }
}

#[tokio::test]
async fn charges_are_listed_once_across_pages_and_keep_their_decisions() {
    let old = Server::new();
    let new = restore(&old).await;
    for _ in 0..34 {
        sell(&old).await;
    }
    reconcile(&new).await;
    decide(&new, Resolved).await;
    let before = list(&new).await;
    new.cluster.register_consumer(ShardId(0), "restore-1", None).await.unwrap();
    reconcile(&new.sibling()).await;
    assert_eq!((before.len(), list(&new).await), (34, before));
}

#[tokio::test]
async fn charge_that_succeeds_after_the_comparison_is_listed_by_its_webhook() {
    let (psp, old) = Server::with_stripe(true).await;
    let (new, unrelated) =
        (restore(&old).await, Server::with_provider(Arc::clone(&old.app.provider)));
    reconcile(&new).await;
    let intent = psp.charge_manually(&BookingId(7).to_string(), PRICE);
    for (server, count) in [(&new, 1), (&new, 1), (&unrelated, 0)] {
        tell_of_charge(server, &intent).await;
        assert_eq!(list(server).await.len(), count);
    }

    search(&unrelated).await;
    let late = psp.charge_manually(&BookingId(8).to_string(), PRICE);
    tell_of_charge(&unrelated, &late).await;
    assert_eq!(list(&unrelated).await[1].payment, late);
}

#[tokio::test]
async fn p6_charge_that_pays_for_a_moved_order_on_a_later_shard_is_not_refunded() {
    for is_restored in [true, false] {
        let (psp, old) = Server::with_stripe(true).await;
        let held = crate::orders::moves::hold(&old, &[0, 1]).await;
        let new = if is_restored { restore(&old).await } else { fork(&old) };
        if !is_restored {
            // A running server has made its own check before the loss.
            repair::run(new.app.clone(), CancellationToken::new()).await;
        }
        let lost = sell(&old).await;
        http!(old, "organiser" POST "/bookings/{lost}/move" {"toBookingId": held.id(), "carryPayment": true} => 200);
        // Only the new order's half of the move is restored.
        let to = held.id().parse().unwrap();
        let moved = old.cluster.order(to).await.unwrap().value;
        let mut handover = Handover::default();
        (handover.funds.provider, handover.intent, handover.charged_for) =
            (PRICE, moved.intent.clone(), moved.ledger.charged_for);
        new.cluster
            .begin_move(to, moved.ledger.moves[0].plan.clone(), CLUSTER, request_key())
            .await
            .unwrap();
        new.cluster.settle_move(to, 1, Some(handover), CLUSTER, request_key()).await.unwrap();

        if is_restored {
            reconcile(&new).await;
            decide(&new, Refunding).await;
            assert_eq!(poll_without_check(&new).await, Refunding);
            repair::run(new.app.clone(), CancellationToken::new()).await;
        } else {
            search(&new).await;
            decide(&new, Refunding).await;
        }
        assert_eq!((poll_without_check(&new).await, psp.account(&lost.id()).refunded), (Open, 0));
        assert!(list(&new).await[0].note.contains(&to.reference().to_string()));
    }
}

#[tokio::test]
async fn p6_lost_sale_neither_changes_nor_opens_the_booking_that_got_its_number() {
    let (psp, old) = Server::with_stripe(true).await;
    let event = old.event().await;
    let new = fork(&old);
    let lost = old.buy(&event, "alice").await;
    let held = new.book(&event, "bob").await;
    let before = new.cluster.booking_now(held.id().parse().unwrap()).await;

    search(&new).await;
    let sale = list(&new).await.remove(0);
    let reference = sale.booking.reference();
    assert_eq!(reference, before.id.reference());

    // `rowctl lost-sale resolve` sends this command.
    new.cluster.release(sale.booking, CLUSTER, request_key()).await.unwrap_err();
    tell_of_charge(&new, &sale.payment).await;
    decide(&new, Refunding).await;
    assert_eq!((poll(&new).await, refunded(&psp, &sale)), (Refunded, PRICE));
    search(&new).await;
    assert_eq!(new.cluster.booking_now(before.id).await, before);

    let paid = check!(new.pay(&held, "bob").await => 200);
    assert_ne!(paid.text_at("/paymentId"), sale.payment);
    search(&new).await;
    assert_eq!((list(&new).await.len(), psp.account(&held.id()).refunded), (1, 0));

    let ticket = lost.text_at("/tickets/0/ticketId");
    http!(new, "door" POST "/tickets/redeem" {"ticketId": ticket, "door": "West"} => 404);
    http!(new, "alice" GET "/bookings/{lost}" => 404);
    http!(new, "alice" GET "/bookings/{reference}" => 404);
}

#[tokio::test]
async fn search_records_a_lost_refund_and_lists_no_payment_that_is_under_way() {
    let (psp, old) = Server::with_stripe(true).await;
    let returned = sell(&old).await;
    let new = fork(&old);
    http!(old, "organiser" POST "/bookings/{returned}/refund" {"places": [0, 1], "reason": "ill"} => 200);

    let paying = new.book(&new.event().await, "bob").await;
    let booking = paying.id().parse().unwrap();
    let intent = psp.charge_manually(&paying.id(), PRICE);
    new.cluster.begin_payment(booking, PRICE, CLUSTER, request_key()).await.unwrap();
    new.cluster.attach_intent(booking, 1, &intent, CLUSTER, request_key()).await.unwrap();

    search(&new).await;
    assert_eq!(list(&new).await, []);
    http!(new, "bob" GET "/bookings/{paying}" => .status == "CONFIRMED");
    http!(new, "alice" GET "/bookings/{returned}" => .status == "REFUNDED");
    assert_eq!(psp.account(&returned.id()).refunded, PRICE);
}

#[tokio::test]
async fn report_has_the_lost_sale_of_a_restored_event_after_each_restore() {
    let (_psp, old) = Server::with_stripe(true).await;
    let event = old.event().await;
    let first = restore(&old).await;
    let lost = old.buy(&event, "alice").await;
    reconcile(&first).await;

    let second = restore(&first).await;
    reconcile(&second).await;

    for server in [first, second] {
        let payment = lost.text_at("/paymentId");
        http!(server, "organiser" GET "/reports/treasurer?event={event}" => .unmatched[*].reference == [payment]);
    }
}

/// Publishes a copy of `model` in its slot, since only the events of one slot compete for numbers. Each `choice` has its id.
async fn event_in_slot_of(server: &Server, model: EventId, choice: usize) -> String {
    let id = (1..).map(EventId).filter(|id| id.slot() == model.slot()).nth(choice).unwrap();
    let spec = server.cluster.event(model).await.unwrap().value.spec;

    server.cluster.create_event(id, spec, CLUSTER, request_key()).await.unwrap();
    server.cluster.publish_event(id, CLUSTER, request_key()).await.unwrap();
    id.to_string()
}

#[tokio::test]
async fn report_never_has_the_sale_of_a_lost_event_whose_number_its_own_has_taken() {
    let (_psp, old) = Server::with_stripe(true).await;
    let model = old.event().await.parse().unwrap();
    let first = restore(&old).await;

    let lost_event = event_in_slot_of(&old, model, 0).await;
    let own_event = event_in_slot_of(&first, model, 1).await;
    let lost = old.buy(&lost_event, "alice").await;
    let own = first.book(&own_event, "bob").await;
    let event_of = |id: String| {
        let locator = id.parse::<BookingId>().unwrap().locator();
        (locator.slot(), locator.event_no())
    };
    assert_eq!(event_of(lost.id()), event_of(own.id()));

    // The new event is older than the entry, and is in the second backup.
    reconcile(&first).await;
    let second = restore(&first).await;
    reconcile(&second).await;

    for server in [first, second] {
        assert_eq!(list(&server).await[0].booking.to_string(), lost.id());
        let path = format!("/reports/treasurer?event={own_event}");
        http!(server, "organiser" GET "{path}" => 200, .unmatched == null, .unmatchedIncomplete == null);
    }
}
