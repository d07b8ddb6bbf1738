//! One change causes one email to each person, and that email is complete.

use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::money::payment::refunds::pay_owed;
use api_app::notify::{Notifier, Transport};
use rowlock_client::consume::Handle as _;
use rowlock_client::operations::OperationFilter;
use rowlock_client::types::{ChangeKind, ShardId};
use serde_json::json;

use super::wording::{email, emails};
use crate::harness::{Server, cash, until};
use crate::mime::Part;
use crate::orders::moves::hold;
use crate::support::seasons::{Season, Subscriber, dates};
use crate::support::transfers::{ANN, BEN, Order, emails_to};

const TEXT: &str = "text/plain";
const PDF: &str = "application/pdf";
const ALICE: &str = "alice@example.com";
const CY: &str = "cy@example.org";

/// Ann's order, of which she has sent two tickets to Ben and one to Cy.
async fn shared_order(server: &Server) -> Order<'_> {
    let order = Order::new(server).await;
    for (place, friend) in [(0, BEN), (1, CY), (2, BEN)] {
        check!(order.send(place, friend).await => success);
    }
    order
}

#[tokio::test]
async fn friend_gets_all_their_tickets_and_no_others_for_a_new_date() {
    let server = &Server::new();
    let order = shared_order(server).await;

    http!(server, "organiser" PATCH ("/events/{}", order.event) {"date": "2099-12-22T19:00:00Z"} => 200);

    for (friend, count) in [(BEN, 2), (CY, 1)] {
        let moved = email(server, friend, "New date").await;
        assert_eq!(moved.all("image/png").len(), count);

        let text = moved.text(TEXT);
        let link = text.split_once("/t/").unwrap().1.split_whitespace().next().unwrap();
        assert_eq!(
            http!(server, anyone GET "/ticket-links/{link}" => 200).list("/tickets").len(),
            count
        );
        check!(text => lacks "sent on");
    }
}

#[tokio::test]
async fn friend_hears_once_of_a_refund_that_names_their_seats() {
    for body in [json!({"reason": "ill"}), json!({"reason": "ill", "places": [0, 2]})] {
        let server = &Server::new();
        let order = shared_order(server).await;

        http!(server, "organiser" POST ("{}/refund", order.path()) with body => 200);

        let refunded = email(server, BEN, "Your tickets are no longer valid").await;
        assert_eq!(refunded.text(TEXT).matches(", seat ").count(), 2);
        check!(refunded.text("text/calendar") => has "STATUS:CANCELLED");
        assert_eq!(emails_to(server, BEN).len(), 1);
    }
}

/// Sells Alice two seats for three dates. She sends the first to Ben on two dates, and to Cy on the third. Returns her first
/// booking, and the seats of its event.
async fn shared_season(server: &Server) -> (String, Vec<String>) {
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0, 1]).await;
    for (date, friend) in [(0, BEN), (1, CY), (2, BEN)] {
        let order = http!(server, "alice" GET ("/bookings/{}", alice.booking(date)));
        http!(server, "alice" POST ("/tickets/{}/send", order.text_at("/tickets/0/ticketId")) {"email": friend} => success);
    }
    (alice.booking(0).to_owned(), server.seats(&season.events[0]).await)
}

#[tokio::test]
async fn friend_hears_once_of_a_refund_of_all_remaining_dates() {
    for is_one_seat in [false, true] {
        let server = &Server::new();
        let (booking, seats) = shared_season(server).await;
        let mut refund = json!({"dates": "remaining", "reason": "ill"});
        if is_one_seat {
            refund["seatIds"] = json!([seats[0]]);
        }

        http!(server, "organiser" POST "/bookings/{booking}/refund" with refund => 200);

        let refunded = email(server, BEN, "Your tickets are no longer valid").await;
        assert_eq!(refunded.text(TEXT).matches(", seat ").count(), 2);
        assert_eq!(refunded.all("text/calendar").len(), 2);
        check!(refunded.text(TEXT) => lacks ["season card", "/orders/", "/bookings/"]);

        assert_eq!(emails(server, CY, "A ticket is no longer valid").await.len(), 1);
        assert!(emails(server, BEN, "A ticket is no longer valid").await.is_empty());
    }
}

#[tokio::test]
async fn friend_gets_the_new_seats_of_all_remaining_dates_in_one_email() {
    let server = &Server::new();
    let (booking, seats) = shared_season(server).await;

    http!(server, "organiser" POST "/bookings/{booking}/exchange"
        {"dates": "remaining", "give": [seats[0]], "seatIds": [seats[2]]} => 200);

    for (friend, dates) in [(BEN, 2), (CY, 1)] {
        let reseated = email(server, friend, "Your seats have changed").await;
        assert_eq!(reseated.all(PDF).len(), dates, "{friend}");

        let text = reseated.text(TEXT);
        assert_eq!(text.matches("/t/").count(), dates, "{friend}");
        for rest in text.split("/t/").skip(1) {
            let link = rest.split_whitespace().next().unwrap();
            http!(server, anyone GET "/ticket-links/{link}" => 200, .tickets len 1);
        }
        check!(text => lacks "season card");
    }
    assert_eq!(emails(server, ALICE, "Your seats have changed").await.len(), 1);
}

#[tokio::test]
async fn friend_hears_once_of_all_dates_although_the_refund_is_interrupted() {
    let server = &Server::new();
    let (booking, _) = shared_season(server).await;
    server.skip_feeds().await;

    // The third command refunds the first date.
    server.stop_after(3);
    http!(server, "organiser" POST "/bookings/{booking}/refund" {"dates": "remaining", "reason": "ill"} => 503);
    server.recover().await;

    assert_eq!((emails_to(server, BEN).len(), emails_to(server, CY).len()), (1, 1));
    let refunded = email(server, BEN, "Your tickets are no longer valid").await;
    assert_eq!(refunded.text(TEXT).matches(", seat ").count(), 2);
}

#[tokio::test]
async fn cancellation_that_is_refunded_at_once_sends_one_email_to_each_person() {
    let server = &Server::new();
    let order = shared_order(server).await;

    http!(server, "organiser" POST ("/events/{}/cancel", order.event) => 200);
    server
        .reconcile_until(Duration::from_secs(60), async || {
            let seen = http!(server, "organiser" GET ("{}", order.path()));
            seen.texts("/refunds/*/status").first().is_some_and(|status| status != "OWED")
        })
        .await;

    check!(email(server, ANN, "Cancelled").await.text(TEXT)
        => has "You get $240.00 back", lacks ["We have refunded", "other dates"]);
    for address in [ANN, BEN, CY] {
        assert_eq!(emails_to(server, address).len(), 1, "{address}");
    }
}

#[tokio::test]
async fn cancelled_date_says_that_the_card_stays_valid_unless_it_was_the_last() {
    let server = &Server::new();
    server.add_user("alice").await;
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[0]).await;

    for (date, booking) in ticket.texts("/dates/*/bookingId").iter().enumerate() {
        season.cancel(date).await;

        let cancelled = emails(server, ALICE, "Cancelled").await;
        let mut texts = cancelled.iter().map(|email| email.text(TEXT));
        let text = texts.find(|text| text.contains(booking)).expect("an email about this date");
        let says_so = text.contains("Your season card stays valid for the other dates.");
        assert_eq!(says_so, date < 2, "{text}");
    }
}

#[tokio::test]
async fn reversed_chargeback_brings_each_person_the_tickets_of_all_their_dates() {
    let server = &Server::new();
    server.add_user("alice").await;
    let ticket = Season::open(server).await.buy("alice", &[0, 1]).await;
    for date in &ticket.texts("/dates/*/bookingId")[..2] {
        let order = http!(server, "alice" GET "/bookings/{date}");
        http!(server, "alice" POST ("/tickets/{}/send", order.text_at("/tickets/1/ticketId")) {"email": BEN} => success);
    }
    http!(server, "organiser" POST "/bookings/{ticket}/chargebacks"
        {"reference": "case", "amount": 200, "reason": "fraud", "voidTickets": true} => 200);

    http!(server, "organiser" POST "/bookings/{ticket}/chargebacks/case/reverse" => 200);

    for (address, dates) in [(ALICE, 3), (BEN, 2)] {
        let valid = email(server, address, "Your tickets are valid again").await;
        assert_eq!(valid.all(PDF).len(), dates, "{address}");
        assert_eq!(valid.text(TEXT).matches("/t/").count(), dates, "{address}");
        check!(valid.text(TEXT) => lacks "instead of your season card");
    }
}

#[tokio::test]
async fn chargebacks_that_add_up_to_the_price_cause_one_email_and_their_reversals_another() {
    let server = &Server::new();
    server.add_user("alice").await;
    let ticket = Season::open(server).await.buy("alice", &[3]).await;

    for (reference, amount) in [("first", 120), ("second", 180)] {
        http!(server, "organiser" POST "/bookings/{ticket}/chargebacks"
            {"reference": reference, "amount": amount, "reason": "fraud"} => 200);
    }
    email(server, ALICE, "Your tickets are no longer valid").await;

    for reference in ["first", "second"] {
        server.cluster.advance(1_000);
        http!(server, "organiser" POST "/bookings/{ticket}/chargebacks/{reference}/reverse" => 200);
    }
    assert_eq!(email(server, ALICE, "Your tickets are valid again").await.all(PDF).len(), 3);
}

#[tokio::test]
async fn reversed_chargeback_brings_the_season_card_that_was_replaced_meanwhile() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (booking, old_card) = (alice.booking(0), alice.card().await);
    http!(server, "alice" PUT "/bookings/{booking}/buyer" {"email": CY} => 200);
    http!(server, "organiser" POST "/bookings/{booking}/chargebacks"
        {"reference": "case", "amount": 100, "reason": "fraud", "voidTickets": true} => 200);
    http!(server, "organiser" PUT "/bookings/{booking}/buyer" {"email": ANN} => 200);

    http!(server, "organiser" POST "/bookings/{booking}/chargebacks/case/reverse" => 200);

    let new_card = alice.card().await;
    assert_ne!(new_card, old_card);
    check!(alice.scan(&new_card, 1).await => 200);

    let valid = email(server, ANN, "Your tickets are valid again").await;
    let picture = api_documents::tickets::png(&new_card).unwrap();
    assert!(valid.all("image/png").iter().any(|part| part.bytes == picture));
    check!(valid.text(TEXT) => has "Your season card was replaced.");
}

#[tokio::test]
async fn email_about_charged_back_dates_says_why_and_promises_no_season_card() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let booking = alice.booking(0);
    http!(server, "alice" PUT "/bookings/{booking}/buyer" {"email": CY} => 200);
    http!(server, "organiser" POST "/bookings/{booking}/chargebacks"
        {"reference": "case", "amount": 100, "reason": "fraud", "voidTickets": true} => 200);

    http!(server, "organiser" PUT "/bookings/{booking}/buyer" {"email": ANN} => 200);
    http!(server, "alice" POST "/bookings/{booking}/new-codes" => 200);

    // The requests send both emails. Reading the feed would add that of the sale.
    let sent = emails_to(server, ANN);
    assert_eq!(sent.len(), 2, "one for the correction, and one for the new codes");
    for email in sent {
        check!(Part::parse(&email).text(TEXT)
            => has "The bank has taken back money", lacks "your season card");
    }
}

#[tokio::test]
async fn cancelled_date_names_the_refund_that_the_whole_chargeback_leaves() {
    let server = &Server::new();
    server.add_user("alice").await;
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[3]).await;
    // Each date cost 100.00, and records 20.00 of this.
    http!(server, "organiser" POST "/bookings/{ticket}/chargebacks"
        {"reference": "case", "amount": 60, "reason": "fraud", "voidTickets": false} => 200);

    season.cancel(2).await;

    check!(email(server, ALICE, "Cancelled").await.text(TEXT) => has "You get $40.00 back");
    http!(server, "organiser" GET ("/bookings/{}", ticket.text_at("/dates/2/bookingId"))
        => .refunds[*].amountMinor == [4_000]);
}

#[tokio::test]
async fn cancelled_date_names_no_amount_while_the_chargeback_of_other_dates_is_not_deducted() {
    let server = &Server::new();
    server.add_user("alice").await;
    let season = Season::open(server).await;
    let ticket = season.buy("alice", &[3]).await;
    http!(server, "organiser" POST "/bookings/{ticket}/chargebacks"
        {"reference": "case", "amount": 60, "reason": "fraud", "voidTickets": false} => 200);
    server.send_emails().await;
    let revision = server.cluster.revision().await;
    season.cancel(2).await;

    // The other dates can't give their parts of the chargeback. The mailing to open renewals can't be queued either, so
    // the batch is left for a retry, but the buyer's email does not wait for that.
    server.cluster.faults.commands_left.store(0, Ordering::SeqCst);
    let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
    notifier.changes(ShardId(0), &server.cluster.changes(revision).await).await.unwrap_err();
    server.cluster.faults.commands_left.store(u64::MAX, Ordering::SeqCst);

    let sent = emails_to(server, ALICE).into_iter().map(|email| Part::parse(&email));
    let cancelled: Vec<_> =
        sent.filter(|it| it.header("Subject").starts_with("Cancelled")).collect();
    check!(cancelled[0].text(TEXT) => has "Your order shows what you get back", lacks "You get $");
}

fn set_unreadable(server: &Server, booking: Option<&str>) {
    *server.cluster.faults.unreadable_booking.lock().unwrap() =
        booking.map(|id| id.parse().unwrap());
}

#[tokio::test]
async fn cancelled_date_names_no_amount_while_another_date_is_unreadable() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[3]).await;
    server.send_emails().await;
    let revision = server.cluster.revision().await;
    season.cancel(2).await;

    // Only that date could tell of a chargeback that has reached it first.
    set_unreadable(server, Some(alice.booking(0)));
    server.send_emails_after(revision).await;

    let mut sent = emails_to(server, ALICE).into_iter().map(|email| Part::parse(&email));
    let cancelled = sent.find(|it| it.header("Subject").starts_with("Cancelled")).unwrap();
    check!(cancelled.text(TEXT) => has "Your order shows what you get back", lacks "You get $");
}

#[tokio::test]
async fn cancelled_date_names_no_wrong_amount_wherever_the_record_of_a_chargeback_has_stopped() {
    for commands in 2.. {
        let server = &Server::new();
        let season = Season::open(server).await;
        let alice = Subscriber::new(&season, &[3]).await;
        server.stop_after(commands);
        http!(server, "organiser" POST ("/bookings/{}/chargebacks", alice.booking(0))
            {"reference": "case", "amount": 60, "reason": "fraud"});

        let other = &server.sibling();
        let first = other.cluster.booking_now(alice.booking(0).parse().unwrap()).await;
        let has_begun = first.extras.money.is_some_and(|money| !money.chargebacks.is_empty());
        season.on(other).cancel(2).await;

        let text = email(other, ALICE, "Cancelled").await.text(TEXT);
        let is_right = text.contains("You get $40.00 back") || !text.contains("You get $");
        assert!(is_right || !has_begun, "{commands}: {text}");
        if !server.was_interrupted() {
            break;
        }
    }
}

#[tokio::test]
async fn retries_of_a_deduction_store_one_operation() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[3]).await;
    http!(server, "organiser" POST ("/bookings/{}/chargebacks", alice.booking(0))
        {"reference": "case", "amount": 60, "reason": "fraud"} => 200);
    season.cancel(2).await;
    let owing = server.cluster.booking_now(alice.booking(2).parse().unwrap()).await;

    // The one command reaches the table of operations, and none reaches a date.
    for _ in 0..3 {
        server.stop_after(1);
        pay_owed(&server.app, &owing).await;
    }

    let open = server.cluster.operations(ShardId(0), &OperationFilter::default()).await.unwrap();
    assert_eq!(open.iter().filter(|it| it.kind == "shift-chargebacks").count(), 1);
}

#[tokio::test]
async fn chargeback_whose_other_date_is_unreadable_holds_up_no_other_buyers_tickets() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[3]).await;
    http!(server, "organiser" POST ("/bookings/{}/chargebacks", alice.booking(0))
        {"reference": "case", "amount": 300, "reason": "fraud"} => 200);
    Order::new(server).await;

    // The unreadable date stands for one in another shard, whose changes are in another feed.
    let unreadable = alice.booking(2);
    let mut changes = server.cluster.changes(0).await;
    changes.retain(|change| match &change.kind {
        ChangeKind::Money { booking, .. } => booking.to_string() != unreadable,
        ChangeKind::SeatsSold { event, .. } => !season.events.contains(&event.to_string()),
        _ => false,
    });
    set_unreadable(server, Some(unreadable));
    let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
    Box::pin(notifier.changes(ShardId(0), &changes)).await.unwrap();
    assert_eq!((emails_to(server, ANN).len(), emails_to(server, ALICE).len()), (1, 0));

    set_unreadable(server, None);
    Box::pin(api_app::notify::send_queued(&server.app, Duration::from_secs(3_600))).await;
    let sent = emails_to(server, ALICE);
    assert_eq!(sent.len(), 1);
    check!(&sent[0] => has "Subject: Your tickets are no longer valid");
}

#[tokio::test]
async fn move_to_another_buyer_tells_the_old_one_and_sends_the_tickets_to_the_new_one() {
    let server = &Server::new();
    let (old, new) = (hold(server, &[0]).await, hold(server, &[0]).await);
    for (order, address) in [(&old, ANN), (&new, BEN)] {
        http!(server, "organiser" PUT "/bookings/{order}/buyer" {"email": address} => 200);
    }
    http!(server, "organiser" POST "/bookings/{old}/confirm-direct" with cash(80) => 200);

    http!(server, "organiser" POST "/bookings/{old}/move" {"toBookingId": new.id(), "carryPayment": true} => 200);

    assert!(email(server, ANN, "Your change of date").await.all(PDF).is_empty());
    let tickets = email(server, BEN, "Your tickets").await;
    assert_eq!(tickets.all(PDF).len(), 1);
    check!(tickets.text(TEXT) => lacks "Old order");
}

#[tokio::test]
async fn exchange_for_fewer_seats_names_its_refund_in_the_one_email() {
    let server = &Server::new();
    let order = Order::new(server).await;
    let seats = server.seats(&order.event).await;
    server.skip_feeds().await;

    http!(server, "organiser" POST ("{}/exchange", order.path()) {"seatIds": [seats[2]]} => 200);
    Box::pin(server.recover()).await;

    let sent = emails_to(server, ANN);
    assert_eq!(sent.len(), 1);
    check!(Part::parse(&sent[0]).text(TEXT) => has ["new tickets", "You get $160.00 back"]);
}

#[tokio::test]
async fn exchange_for_fewer_seats_on_one_of_several_dates_is_one_email() {
    let server = &Server::new();
    server.add_user("alice").await;
    let events = dates(server, &server.venue().await, 2).await;
    let (first, second) =
        (server.book(&events[0], "alice").await, server.book(&events[1], "alice").await);
    http!(server, "alice" POST "/bookings/{first}/payment"
        {"paymentMethodId": "pm_card_visa", "amount": 320, "withBookingIds": [second.id()]} => 200);
    let seats = server.seats(&events[1]).await;
    server.skip_feeds().await;

    http!(server, "organiser" POST "/bookings/{second}/exchange" {"seatIds": [seats[2]]} => 200);
    Box::pin(server.recover()).await;

    let sent = emails_to(server, ALICE);
    assert_eq!(sent.len(), 1);
    check!(Part::parse(&sent[0]).text(TEXT) => has ["new tickets", "You get $80.00 back"]);
}

#[tokio::test]
async fn exchange_is_one_email_although_its_changes_come_in_several_batches() {
    let server = &Server::new();
    let order = Order::new(server).await;
    let seats = server.seats(&order.event).await;
    let revision = server.cluster.revision().await;
    http!(server, "organiser" POST ("{}/exchange", order.path()) {"seatIds": [seats[2]]} => 200);

    let mut notifier = Notifier::new(server.app.clone(), Transport::Email);
    for change in server.cluster.changes(revision).await {
        Box::pin(notifier.changes(ShardId(0), &[change])).await.unwrap();
    }

    let sent = emails_to(server, ANN);
    assert_eq!(sent.len(), 1);
    check!(Part::parse(&sent[0]).text(TEXT) => has ["new tickets", "You get $160.00 back"]);
}

#[tokio::test]
async fn renamed_row_of_a_hall_is_one_email_for_all_dates_of_a_season_ticket() {
    let server = &Server::new();
    let (booking, _) = shared_season(server).await;
    let event = http!(server, "alice" GET "/bookings/{booking}").text_at("/eventId").to_owned();
    let venue = server.cluster.event(event.parse().unwrap()).await.unwrap().value.spec.venue;
    server.skip_feeds().await;

    let plan = crate::events::plan_changes::plan("AA", "1,3");
    http!(server, "organiser" PUT "/venues/{venue}/seat-map" with plan => success);
    let open = OperationFilter::default();
    until("the mailing", async || {
        server.cluster.operations(ShardId(0), &open).await.unwrap().is_empty()
    })
    .await;
    Box::pin(server.recover()).await;

    for (address, seats) in [(ALICE, 3), (BEN, 2), (CY, 1)] {
        let all = emails_to(server, address).into_iter().map(|email| Part::parse(&email));
        let renamed = Vec::from_iter(all.filter(|it| it.header("Subject").contains("new names")));
        assert_eq!(renamed.len(), 1, "{address}");
        assert!(renamed[0].text(TEXT).matches("row AA").count() >= seats, "{address}");
    }
}
