//! A cluster that was restored from a backup: lost refunds, receipt numbers, and repeated requests.

use std::sync::Arc;

use api_app::money::payment::after_restore;
use api_app::money::payment::reconcile::reconcile_booking;
use api_app::notify::{Notifier, Transport};
use api_app::orders::moves::repair;
use api_app::organisations::webhooks::Dispatcher;
use api_payments::provider::NewRefund;
use api_payments::saga::ResumeReason;
use rowlock_client::WatchError;
use rowlock_client::consume::Handle as _;
use rowlock_client::engine::{Engine, Notice};
use rowlock_client::organisations::MemberRole;
use rowlock_client::types::{BookingId, Named, OrganisationId, ShardId};
use rowlock_client::{CLUSTER, key, subject};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, TIMEOUT, event_body, venue_body};
use crate::money::old_records;
use crate::payments::paypal::{self, Fake};
use crate::psp::Fault;
use crate::support::saga::Bank;

const SEAT: u64 = 8_000;

/// A server of a cluster that is restored from a backup of `old` as it is now. Both have the same provider.
pub(super) async fn restore(old: &Server) -> Server {
    Server::over(old.cluster.restored().await, Arc::clone(&old.app.provider))
}

pub(super) async fn reconcile(server: &Server) {
    let running = Box::pin(after_restore::reconcile(&server.app, repair::check_for_search));
    tokio::time::timeout(TIMEOUT, running).await.expect("the reconciliation ends");
    assert_eq!(server.cluster.consumers(ShardId(0)).await.unwrap().value, []);
    assert!(server.metrics().await.contains("\nrowlock_restore_pending 0\n"));
}

async fn has_count(server: &Server, outcome: &str, count: u32) -> bool {
    let line = format!("payments_total{{outcome=\"{outcome}\"}} {count}\n");
    server.metrics().await.contains(&line)
}

/// Sells two seats of a new event to alice. Returns the paid booking.
pub(super) async fn sell(server: &Server) -> Reply {
    server.buy(&server.event().await, "alice").await
}

async fn refund(server: &Server, paid: &Reply, who: &str, places: Value) -> Reply {
    http!(server, who POST "/bookings/{paid}/refund" {"places": places, "reason": "ill"} => 200)
}

async fn scan(server: &Server, paid: &Reply, place: usize) -> Reply {
    let ticket = paid.text_at(&format!("/tickets/{place}/ticketId"));
    http!(server, "door" POST "/tickets/redeem" {"ticketId": ticket, "door": "West"})
}

#[tokio::test]
async fn p6_lost_refunds_are_recorded_once_and_void_their_tickets() {
    let (psp, old) = Server::with_stripe(true).await;
    let (whole, part, by_hand, kept) =
        (sell(&old).await, sell(&old).await, sell(&old).await, sell(&old).await);
    let new = restore(&old).await;
    refund(&old, &whole, "organiser", json!([0])).await;
    refund(&old, &whole, "organiser", json!([1])).await;
    refund(&old, &part, "organiser", json!([1])).await;
    psp.refund_manually(by_hand.text_at("/paymentId"), 2 * SEAT);
    let before = psp.accounts();
    http!(new, "organiser" GET "/bookings/{whole}" => .status == "CONFIRMED");
    reconcile(&new).await;
    assert_eq!(psp.accounts(), before, "nothing is paid again");
    assert!(has_count(&new, "restore_refund_recorded", 3).await);
    http!(new, "organiser" GET "/bookings/{whole}" => .refunds[1].refundId == "re_1");
    http!(new, "organiser" GET "/bookings/{part}" => .refunds[0].status == "PAID");
    for (paid, place) in [(&whole, 0), (&whole, 1), (&part, 1), (&by_hand, 0)] {
        check!(scan(&new, paid, place).await => 409 "ticket-void");
    }
    check!(scan(&new, &kept, 0).await => 200);
    refund(&new, &part, "organiser", json!([0])).await;
    assert_eq!(psp.account(&part.id()).refunded, 2 * SEAT);
}

#[tokio::test]
async fn scan_of_a_lost_ticket_names_the_restore_to_those_who_may_admit() {
    let old = Server::new();
    let members = [(subject::user_id("olga"), MemberRole::Owner)];
    let organisation = old.cluster.add_organisation(70, &members).await.to_string();
    let venue =
        http!(old, "olga" POST "/venues" {..venue_body(), "organisationId": organisation} => 201);
    let event = old.event_by("olga", &venue.id(), json!({"organisationId": organisation})).await;
    let new = restore(&old).await;
    let (lost, of_lost_event) = (old.buy(&event, "alice").await, sell(&old).await);

    for paid in [&lost, &of_lost_event] {
        http!(new, "olga" POST "/tickets/redeem" {"code": paid.at("/tickets/0/code"), "door": "West"}
            => 404 "ticket-not-found", .reason == "LOST_IN_RESTORE", .detail has "restored from a backup");
    }
    http!(new, "mallory" POST "/tickets/redeem" {"code": lost.at("/tickets/0/code"), "door": "West"}
        => 403 "not-allowed");
}

#[tokio::test]
async fn p7_refunded_ticket_is_refused_before_the_reconciliation_reaches_it() {
    let old = Server::new();
    let paid = sell(&old).await;
    let new = restore(&old).await;
    refund(&old, &paid, "organiser", json!([1])).await;
    check!(scan(&new, &paid, 1).await => 409 "ticket-void");
    check!(scan(&new, &paid, 0).await => 200);
    reconcile(&new).await;
    assert_eq!(old.ledger_lines("refund"), 1);
}

#[tokio::test]
async fn p6_new_refund_with_the_key_of_a_lost_one_is_neither_swallowed_nor_paid_twice() {
    // The new refund is paid before or after the reconciliation, and is for the other seat or for both.
    for (is_paid_first, places) in
        [(true, vec![0]), (false, vec![0]), (true, vec![]), (false, vec![])]
    {
        let (psp, old) = Server::with_stripe(true).await;
        let paid = sell(&old).await;
        let new = restore(&old).await;
        refund(&old, &paid, "organiser", json!([1])).await;
        let (number, named) = (paid.id().parse().unwrap(), Named { places: &places, seats: &[] });
        let decided =
            new.cluster.refund_places(number, named, "ill", false, CLUSTER, key::request_key());
        decided.await.unwrap();
        if is_paid_first {
            assert!(reconcile_booking(&new.app, number, |_| ResumeReason::Poll).await);
        }
        reconcile(&new).await;
        assert!(reconcile_booking(&new.app, number, |_| ResumeReason::Poll).await);
        assert_eq!(psp.account(&paid.id()).refunded, 2 * SEAT, "{is_paid_first} {places:?}");
        http!(new, "organiser" GET "/bookings/{paid}" => .status == "REFUNDED");
    }
}

#[tokio::test]
async fn p6_lost_refund_of_an_amount_voids_no_ticket_and_is_not_paid_again() {
    for amount in [1_000, 2 * SEAT] {
        let (psp, old) = Server::with_stripe(true).await;
        let paid = sell(&old).await;
        let new = restore(&old).await;
        let path = format!("/bookings/{paid}/refund");
        let body = json!({"amount": amount / 100, "reason": "pillar"});
        http!(old, "organiser" POST path with body => 200);
        reconcile(&new).await;
        assert!(has_count(&new, "restore_unresolved", 1).await);
        check!(scan(&new, &paid, 0).await => 200);
        http!(new, "organiser" POST path with body => .refunds[0].status == "PAID");
        assert_eq!(psp.account(&paid.id()).refunded, amount);
    }
}

#[tokio::test]
async fn p6_return_fee_of_a_lost_refund_is_not_paid_out() {
    let (psp, old) = Server::with_stripe(true).await;
    let event = old.event().await;
    http!(old, "organiser" PUT "/events/{event}/refund-policy" {"hoursBefore": 1, "percent": 12.5} => 200);
    let paid = old.buy(&event, "alice").await;
    let new = restore(&old).await;
    refund(&old, &paid, "alice", json!([0])).await;
    reconcile(&new).await;
    http!(new, "organiser" GET "/bookings/{paid}" => .refunds[0].amount == 70.0, .refunds[0].status == "PAID");
    assert_eq!(psp.account(&paid.id()).refunded, 7_000);
    refund(&new, &paid, "organiser", json!([1])).await;
    assert_eq!(psp.account(&paid.id()).refunded, 7_000 + SEAT);
}

#[tokio::test]
async fn lost_refund_of_a_ticket_that_is_used_in_the_backup_is_recorded() {
    let old = Server::new();
    let paid = sell(&old).await;
    check!(scan(&old, &paid, 0).await => 200);
    let new = restore(&old).await;
    http!(old, "organiser" POST ("/tickets/{}/unredeem", paid.text_at("/tickets/0/ticketId")) => 200);
    refund(&old, &paid, "organiser", json!([0])).await;
    reconcile(&new).await;
    http!(new, "organiser" GET "/bookings/{paid}" => .refunds[0].status == "PAID");
    check!(scan(&new, &paid, 1).await => 200);
}

#[tokio::test]
async fn partial_refund_without_a_note_bars_all_tickets_until_a_review() {
    let (psp, old) = Server::with_stripe(true).await;
    let (unknown, goodwill) = (sell(&old).await, sell(&old).await);
    let new = restore(&old).await;
    // The provider may have stored refunds that are older than the notes.
    let key = format!("{}:refund:0", unknown.id());
    let intent = unknown.text_at("/paymentId").to_owned();
    let without_note = NewRefund { key, intent, amount: Some(SEAT), ..NewRefund::default() };
    old.provider().refund(without_note).await.unwrap();
    psp.refund_manually(goodwill.text_at("/paymentId"), 500);
    reconcile(&new).await;
    assert!(has_count(&new, "restore_unresolved", 2).await);
    check!(scan(&new, &unknown, 0).await => 409 "order-under-review");
    check!(scan(&new, &goodwill, 0).await => 200);
    refund(&new, &unknown, "organiser", json!([1])).await;
    assert_eq!(psp.account(&unknown.id()).refunded, SEAT);
}

#[tokio::test]
async fn charges_of_lost_sales_are_reported_and_not_refunded() {
    let (psp, old) = Server::with_stripe(true).await;
    let held = old.book(&old.event().await, "alice").await;
    let new = restore(&old).await;
    let lost = sell(&old).await;
    let paid = old.pay(&held, "alice").await;
    refund(&old, &paid, "organiser", json!([0, 1])).await;
    // The work goes on after an outage.
    psp.fail_next("intents", Fault::Broken);
    reconcile(&new).await;
    assert!(has_count(&new, "restore_unresolved", 1).await);
    assert_eq!(psp.account(&lost.id()).refunded, 0);
    // Paying the hold again would be answered with the charge that was refunded.
    http!(new, "organiser" GET "/bookings/{paid}" => .status == "CANCELLED");
}

#[tokio::test]
async fn reconciliation_continues_where_the_last_holder_of_its_lease_stopped() {
    let (_psp, old) = Server::with_stripe(true).await;
    let (early, late) = (sell(&old).await, sell(&old).await);
    let new = restore(&old).await;
    for paid in [&early, &late] {
        refund(&old, paid, "organiser", json!([0, 1])).await;
    }
    let name = marker(&new).await;
    let second = std::time::Duration::from_secs(1);
    let holder = "api-dead 1/1/0 provider:re_1";
    new.cluster.lease_consumer(ShardId(0), &name, holder, second).await.unwrap();
    new.cluster.advance(5_000);
    reconcile(&new).await;
    http!(new, "organiser" GET "/bookings/{early}" => .status == "REFUNDED");
    http!(new, "organiser" GET "/bookings/{late}" => .status == "CONFIRMED"); // its page was done
}

#[tokio::test]
async fn p6_lost_paypal_refund_is_read_from_its_order_and_a_lost_charge_is_reported() {
    let fake = Fake::start().await;
    let old = Server::with_provider(fake.client(true).await);
    let buy = async || {
        let booked = old.book(&old.event().await, "alice").await;
        check!(paypal::pay(&old, &booked.id(), "k").await => 202);
        fake.approve_all();
        paypal::pay(&old, &booked.id(), "k").await
    };
    let paid = buy().await;
    let new = restore(&old).await;
    refund(&old, &paid, "organiser", json!([1])).await;
    buy().await;
    reconcile(&new).await;
    check!(scan(&new, &paid, 1).await => 409 "ticket-void");
    check!(scan(&new, &paid, 0).await => 200);
    assert_eq!(fake.account(&paid.id()).await.refunded, SEAT);
    assert!(has_count(&new, "restore_unresolved", 1).await);
}

/// Returns the number of the booking's last receipt or credit note.
async fn number(server: &Server, paid: &Reply) -> String {
    let all = http!(server, "alice" GET "/bookings/{paid}/receipts");
    let last = all.list("/receipts").last().unwrap();
    last["number"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn receipt_numbers_are_never_issued_twice_whichever_backup_is_restored() {
    let old = Server::new();
    let (numbered, unnumbered) = (sell(&old).await, sell(&old).await);
    let mut issued = vec![number(&old, &numbered).await];
    let (first, second) = (restore(&old).await, restore(&old).await);
    issued.push(number(&old, &unnumbered).await);
    second.cluster.advance(1_000);
    for new in [&first, &second] {
        assert_eq!(number(new, &numbered).await, issued[0]);
        let begun = number(new, &unnumbered).await;
        let next = number(new, &sell(new).await).await;
        assert!(begun.contains("-R") && begun.ends_with("-00001"), "{begun}");
        assert_eq!(next, begun.replace("-00001", "-00002"));
        issued.extend([begun, next]);
    }
    refund(&first, &numbered, "organiser", json!([0])).await;
    assert_eq!(number(&first, &numbered).await, issued[2].replace("-00001", "-00003"));
    let third = restore(&first).await;
    third.cluster.advance(2_000);
    assert_eq!(number(&third, &unnumbered).await, issued[2]);
    issued.push(number(&third, &sell(&third).await).await);
    let distinct: std::collections::BTreeSet<_> = issued.iter().collect();
    assert_eq!(distinct.len(), issued.len(), "{issued:?}");
    // A caller that knows no series gets no number of one.
    let booking: BookingId = unnumbered.id().parse().unwrap();
    let numbers = first.cluster.paper_numbers(OrganisationId(0), booking).await.unwrap();
    assert_eq!(numbers.value, []);
}

#[tokio::test]
async fn references_and_ids_are_not_used_again_whichever_backup_is_restored() {
    // The same requests give the same event id, and the same random part of a booking's id.
    let sell_two = async |server: &Server, venue: &Reply, kept: &str| {
        let body = event_body(&venue.id());
        let new = http!(server, "organiser" POST "/events" key "k" with body => 201);
        http!(server, "organiser" POST "/events/{new}/publish" => 200);
        let mut names = Vec::new();
        for event in [kept.to_owned(), new.id()] {
            let free = http!(server, "bob" GET "/events/{event}/seats?status=AVAILABLE");
            let seat = free.text_at("/seats/0/id");
            let held = http!(server, "bob" POST "/bookings" key (seat) {"eventId": event, "seatIds": [seat]} => 201);
            let paid = check!(server.pay(&held, "bob").await => 200);
            let fields = ["/bookingReference", "/bookingId", "/tickets/0/ticketId", "/paymentId"];
            names.extend(fields.map(|it| paid.text_at(it).to_owned()));
        }
        names
    };
    let old = Server::new();
    let (venue, event) =
        (http!(old, "organiser" POST "/venues" with venue_body()), old.event().await);
    let kept = old.buy(&event, "alice").await;
    let (first, second) = (restore(&old).await, restore(&old).await);
    let mut names = sell_two(&old, &venue, &event).await;
    second.cluster.advance(60_000);
    for new in [&first, &second] {
        names.extend(sell_two(new, &venue, &event).await);
        http!(new, "organiser" GET ("/bookings/{}", names[0]) => 404 "booking-not-found");
        http!(new, "organiser" GET ("/bookings/{}", names[names.len() - 8]) => 200);
        http!(new, "organiser" GET "/events/{event}/bookings" => .bookings len 2);
        check!(scan(new, &kept, 0).await => 200);
    }
    let distinct: std::collections::BTreeSet<_> = names.iter().collect();
    assert_eq!(distinct.len(), names.len(), "{names:?}");
}

#[tokio::test]
async fn backup_of_an_old_version_repeats_no_receipt_number_or_reference_once_it_is_raised() {
    for version in [ClusterVersion::V1, ClusterVersion::V2, ClusterVersion::V3] {
        let old = Cluster::at_version(version);
        let event = old_records::publish_event(&old, json!({})).await;
        let kept = old_records::sell_online(&old, event, &[2]).await;
        let restored = old.restored().await;
        let lost = old_records::sell_online(&old, event, &[0, 1]).await;
        restored.finalize().await;

        let new = Server::resumed(restored, "");
        let receipts = http!(new, "organiser" GET "/bookings/{kept}/receipts" => 200);
        let number = receipts.text_at("/receipts/0/number");
        assert!(number.contains("-R") && number.ends_with("-00001"), "{version}: {number}");

        let paid = new.buy(&event.to_string(), "bob").await;
        assert_ne!(paid.text_at("/bookingReference"), lost.reference().to_string(), "{version}");
    }
}

async fn marker(server: &Server) -> String {
    server.cluster.consumers(ShardId(0)).await.unwrap().value.remove(0).name
}

#[tokio::test]
async fn number_whose_receipt_was_lost_is_not_given_to_another() {
    let old = Server::new();
    let paid = sell(&old).await;
    // The seller's shard was saved after the receipt was numbered, and the event's before it was stored.
    let year = jiff::Timestamp::now().to_string()[..4].parse().unwrap();
    let receipt = (paid.id().parse().unwrap(), 0);
    old.cluster.number_paper(OrganisationId(0), receipt, year).await.unwrap();
    assert!(number(&restore(&old).await, &paid).await.contains("-R"));
}

#[tokio::test]
async fn p4_repeats_are_recognised_after_a_restore() {
    let old = Server::new();
    let venue = http!(old, "organiser" POST "/venues" key "k" with venue_body());
    let new_event = event_body(&venue.id());
    let event = http!(old, "organiser" POST "/events" key "k" with new_event);
    http!(old, "organiser" PATCH "/venues/{venue}" {"name": "Edited"} => 200);
    http!(old, "organiser" PATCH "/events/{event}" {"name": "Edited"} => 200);
    let (paid, held) = (sell(&old).await, old.book(&old.event().await, "alice").await);
    old.add_user("bob").await;
    check!(scan(&old, &paid, 1).await => 200);
    let ticket = |place: usize| paid.text_at(&format!("/tickets/{place}/ticketId")).to_owned();
    let transfer = format!("/tickets/{}/transfer", ticket(0));
    let send_others = async |server: &Server| {
        http!(server, "alice" POST transfer key "k" {"userId": "bob"} => 200);
        http!(server, "door" POST ("/tickets/{}/unredeem", ticket(1)) key "k" => 200);
        http!(server, "alice" POST "/bookings/{held}/extend" key "k" => 200);
    };
    send_others(&old).await;

    let new = restore(&old).await;
    // An edit in the new cluster's feed says nothing about the creation.
    http!(new, "organiser" PATCH "/venues/{venue}" {"city": "Ulm"} => 200);
    http!(new, "organiser" POST "/venues" key "k" with venue_body() => status venue.status, .id == venue.id());
    http!(new, "organiser" POST "/events" key "k" with new_event => status event.status, .id == event.id());
    send_others(&new).await;
    http!(new, "mallory" POST transfer key "k" {"userId": "bob"} => 404 "ticket-not-found");
    let unaware = new.sibling();
    http!(unaware, "organiser" POST "/events" key "k" {..new_event, "name": "Other"} => 422 "idempotency-key-reused");
}

/// Returns the revision at which a reader that is no named consumer finds the feed to begin.
async fn feed_start(cluster: &Cluster, after: u64) -> Option<u64> {
    match cluster.watch(ShardId(0), after).next().await {
        Err(WatchError::Compacted { oldest }) => oldest,
        other => panic!("a restored cluster gave out {other:?}"),
    }
}

#[tokio::test]
async fn owed_changes_reach_an_own_shop_before_the_gap_and_no_other_reader() {
    let old = Server::new();
    old.venue().await;
    let shop = old.cluster.register_consumer(ShardId(0), "shop", None).await.unwrap().value;
    sell(&old).await;
    let owed = old.cluster.changes(shop.position).await;
    let new = old.cluster.restored().await;

    let began = new.revision().await;
    for after in [0, shop.position, old.cluster.revision().await] {
        assert_eq!(feed_start(&new, after).await, Some(began), "after {after}");
    }

    let (sender, mut notices) = tokio::sync::mpsc::unbounded_channel();
    let engine = Engine::from(new.server_client());
    tokio::spawn(async move { engine.consume("shop", |it| async { Ok(sender.send(it)?) }).await });
    let mut handled = Vec::new();
    while let Notice::Changed { change, .. } = notices.recv().await.unwrap() {
        handled.push(*change);
    }
    assert_eq!(handled, owed);
}

#[tokio::test]
async fn restore_of_version_4_reports_skipped_changes_only_of_a_consumer_that_was_behind() {
    let old = Server::of_cluster(&Cluster::at_version(ClusterVersion::V4), |_| {});
    let shard = ShardId(0);
    let letters = old.cluster.register_consumer(shard, "letters", None).await.unwrap().value;
    old.event().await;
    old.cluster.register_consumer(shard, "webhooks", None).await.unwrap();
    let waiting = old.cluster.revision().await - letters.position;
    assert!(waiting > 0);

    let once = restore(&old).await;
    let twice = restore(&once).await;
    for server in [&once, &twice] {
        let oldest = feed_start(&server.cluster, 0).await;
        let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
        notifier.read_anew(shard, oldest).await.unwrap();
        Dispatcher::new(server.app.clone()).read_anew(shard, oldest).await.unwrap();

        let metrics = server.metrics().await;
        for (consumer, changes) in [("letters", waiting), ("webhooks", 0)] {
            let line =
                format!("rowlock_skipped_changes_total{{consumer=\"{consumer}\"}} {changes}\n");
            assert!(metrics.contains(&line), "{line} is not in {metrics}");
        }
    }
}
