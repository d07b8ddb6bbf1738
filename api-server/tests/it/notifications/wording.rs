//! An email's words follow what its recipient holds, and what has happened to their money.

use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Server, changed};
use crate::mime::Part;
use crate::money::old_records;
use crate::support::seasons::Season;
use crate::support::transfers::{ANN, BEN, Order, emails_to};

const TEXT: &str = "text/plain";
const CALENDAR: &str = "text/calendar";
const NEW_DATE: &str = "2099-12-22T19:00:00Z";

pub(super) async fn emails(server: &Server, to: &str, subject: &str) -> Vec<Part> {
    server.send_emails().await;
    let all = emails_to(server, to).into_iter().map(|it| Part::parse(&it));
    all.filter(|it| it.header("Subject").starts_with(subject)).collect()
}

pub(super) async fn email(server: &Server, to: &str, subject: &str) -> Part {
    let mut found = emails(server, to, subject).await;
    assert_eq!(found.len(), 1, "{subject} to {to}");
    found.remove(0)
}

/// Ann's order, whose third ticket she has sent to Ben.
async fn shared_order(server: &Server) -> Order<'_> {
    let order = Order::new(server).await;
    check!(order.send(2, BEN).await => success);
    order
}

async fn charge_back(order: &Order<'_>) {
    http!(order.server, "organiser" POST ("{}/chargebacks", order.path())
        {"reference": "c", "amount": 240, "reason": "fraud", "voidTickets": true} => 200);
}

/// Moves an order to `count` seats a week later.
async fn move_order(order: &Order<'_>, count: usize, options: &Value) {
    let server = order.server;
    let event = server.event_with(&server.venue().await, json!({"date": NEW_DATE})).await;
    let seats = server.seats(&event).await;
    let hold = http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": seats[..count]} => 201);
    let body = changed(json!({"toBookingId": hold.id()}), options);
    http!(server, "organiser" POST ("{}/move", order.path()) with body => 200);
}

fn property(email: &Part, name: &str) -> String {
    email.text(CALENDAR).lines().find_map(|it| it.strip_prefix(name)).unwrap().to_owned()
}

#[tokio::test]
async fn holders_hear_when_a_chargeback_voids_their_tickets_and_when_it_is_reversed() {
    let server = Server::new();
    let order = shared_order(&server).await;
    charge_back(&order).await;
    http!(server, "organiser" PATCH ("/events/{}", order.event) {"date": NEW_DATE} => 200);
    for holder in [ANN, BEN] {
        assert!(emails(&server, holder, "New date").await.is_empty());
        let void = email(&server, holder, "Your tickets are no longer valid").await;
        assert_eq!(property(&void, "STATUS:"), "CANCELLED");
        check!(emails_to(&server, holder).concat() => lacks ["stay valid", "Enjoy", "/t/"]);
    }
    http!(server, "organiser" POST ("/events/{}/messages", order.event) {"subject": "A", "text": "B"} => .sent == 0);
    http!(server, "organiser" POST ("{}/chargebacks/c/reverse", order.path()) => success);
    for (holder, codes) in [(ANN, 2), (BEN, 1)] {
        let valid = email(&server, holder, "Your tickets are valid again").await;
        assert_eq!(valid.all("image/png").len(), codes);
    }
}

#[tokio::test]
async fn void_ticket_is_not_called_valid_after_a_refund_or_a_new_date() {
    let server = Server::new();
    let order = Order::new(&server).await;
    http!(server, "organiser" POST ("{}/void", order.ticket(0)) {"reason": "lost"} => success);
    http!(server, "organiser" POST ("{}/refund", order.path()) {"places": [1], "reason": "ill"} => success);
    let text = email(&server, ANN, "Your refund").await.text(TEXT);
    let (void, valid) = text.split_once("These tickets stay valid:").unwrap();
    assert_eq!([void, valid].map(|it| it.matches(", seat ").count()), [2, 1], "{text}");
    http!(server, "organiser" PATCH ("/events/{}", order.event) {"date": NEW_DATE} => 200);
    check!(email(&server, ANN, "New date").await.text(TEXT) => lacks "Your tickets stay valid", has "· no longer valid");
}

#[tokio::test]
async fn chargeback_that_is_won_after_a_cancellation_does_not_cancel_again() {
    let server = Server::new();
    let order = shared_order(&server).await;
    charge_back(&order).await;
    http!(server, "organiser" POST ("/events/{}/cancel", order.event) => 200);
    http!(server, "organiser" POST ("{}/chargebacks/c/reverse", order.path()) => success);
    for holder in [ANN, BEN] {
        check!(email(&server, holder, "Cancelled").await.text(TEXT) => lacks ["You get", "gets the refund"]);
    }

    // Only the payment is announced, since a lower chargeback could still cut the refund.
    assert!(emails(&server, ANN, "Your refund").await.is_empty());
    server.skip_feeds().await;
    Box::pin(server.recover()).await;
    let sent = emails_to(&server, ANN);
    let refunds = Vec::from_iter(sent.iter().filter(|it| it.contains("Subject: Your refund")));
    assert_eq!(refunds.len(), 1);
    check!(Part::parse(refunds[0]).text(TEXT) => has "We have refunded $240.00");
}

#[tokio::test]
async fn recall_tells_the_buyer_why_their_tickets_come_again() {
    for is_season in [false, true] {
        let server = &Server::new();
        server.add_user("alice").await;
        let paid = match is_season {
            true => Season::open(server).await.buy("alice", &[0]).await,
            false => server.buy(&server.event().await, "alice").await,
        };

        http!(server, "organiser" PUT "/bookings/{paid}/buyer" {"name": "Alice", "recallTickets": true} => 200);

        let sent = emails_to(server, "alice@example.com");
        assert_eq!(sent.len(), 1);
        check!(Part::parse(&sent[0]).text(TEXT)
            => has "The organiser has returned the tickets", lacks "Thank you");
    }
}

const MOVED_DATES: &str =
    "moved from Tuesday, 15 December 2099, 19:00 UTC to Tuesday, 22 December 2099";

/// Returns the calendar entries of a move's email: for the new date, and for the old one.
fn calendar_entries(email: &Part) -> [&Part; 2] {
    let entries = email.all(CALENDAR);
    assert_eq!(entries.len(), 2);
    [entries[0], entries[1]]
}

#[tokio::test]
async fn move_brings_the_tickets_cancels_the_old_entry_and_promises_no_refund() {
    for options in [json!({}), json!({"carryPayment": true})] {
        let server = Server::new();
        let order = Order::new(&server).await;
        let first = email(&server, ANN, "Your tickets").await;

        move_order(&order, 3, &options).await;

        let moved = email(&server, ANN, "Your tickets for the new date").await;
        assert_eq!(emails_to(&server, ANN).len(), 2, "{options}");
        assert_eq!(moved.all("image/png").len(), 3);
        check!(moved.text(TEXT) => has [MOVED_DATES, "\nTuesday, 22 December", "$240.00 was set against", "\nOld order "],
            lacks ["You get", "has refunded", "separate email", "\nTuesday, 15 December", order.token.as_str()]);

        let [new, old] = calendar_entries(&moved);
        assert_eq!(property(new, "STATUS:"), "CONFIRMED");
        check!(old.text(CALENDAR) => has ["STATUS:CANCELLED", "Moved to Tue 22 Dec 2099"]);
        assert_eq!(property(old, "UID:"), property(&first, "UID:"));
        let sequence = |email| property(email, "SEQUENCE:").parse::<u32>().unwrap();
        assert!(sequence(old) > sequence(&first));
    }
}

#[tokio::test]
async fn move_that_version_2_stored_announces_its_return_and_its_sale() {
    let cluster = Cluster::at_version(ClusterVersion::V2);
    let first = old_records::publish_event(&cluster, json!({})).await;
    let second = old_records::publish_event(&cluster, json!({"date": NEW_DATE})).await;
    let old = old_records::sell_online(&cluster, first, &[0, 1, 2]).await;
    old_records::move_by_texts(&cluster, old, second, &[0, 1, 2]).await;
    cluster.finalize().await;

    let server = Server::resumed(cluster, "");
    let moved = email(&server, ANN, "Your change of date").await;
    check!(moved.text(TEXT) => has [MOVED_DATES, "$240.00 was set against", "View your new order", "\nOld order "],
        lacks ["refund", "You get"]);
    check!(moved.text(CALENDAR) => has ["STATUS:CANCELLED", "Moved to Tue 22 Dec 2099"]);
    let tickets = emails(&server, ANN, "Your tickets").await;
    assert!(tickets.iter().any(|it| it.text(TEXT).contains(MOVED_DATES)));
    assert!(emails(&server, ANN, "Your refund").await.is_empty());
}

#[tokio::test]
async fn move_to_cheaper_tickets_names_only_the_money_that_goes_back() {
    for (options, money) in [
        (json!({"tender": "cash"}), ["$160.00 was set against", "organiser has refunded $80.00"]),
        (json!({"carryPayment": true}), ["$160.00 was set against", "You get $80.00 back"]),
        (
            json!({"carryPayment": true, "tender": "cash"}),
            ["$160.00 was set against", "organiser has refunded $80.00"],
        ),
        (json!({"tender": "cash", "refundSeparately": true}), ["$240.00", "the payment method"]),
    ] {
        let server = Server::new();
        move_order(&Order::new(&server).await, 2, &options).await;

        let moved = email(&server, ANN, "Your tickets for the new date").await;
        check!(moved.text(TEXT) => has [money[0], money[1]]);
        assert_eq!(emails_to(&server, ANN).len(), 1, "{options}");
    }
}

#[tokio::test]
async fn move_of_some_tickets_keeps_the_calendar_entry_for_the_rest() {
    let server = Server::new();
    move_order(&Order::new(&server).await, 1, &json!({"places": [0]})).await;
    let moved = email(&server, ANN, "Your tickets for the new date").await;
    check!(moved.text(TEXT) => has ["Some of your tickets have been moved", "stay valid for Tuesday, 15 December", "View your old order"]);
    assert_eq!(property(calendar_entries(&moved)[1], "STATUS:"), "CONFIRMED");
}

#[tokio::test]
async fn tickets_name_their_sender_their_full_price_and_what_to_bring() {
    let (server, event) = Server::with_event().await;
    let types = json!({"ticketTypes": [{"name": "Student", "condition": "Student card"}]});
    server.set(&event, "ticket-types", types).await;
    server.set(&event, "fees", json!({"fees": [{"name": "Service", "perPlace": 1.5}]})).await;
    check!(Order::of(&server, event).await.send(2, BEN).await => success);
    check!(email(&server, ANN, "Your tickets").await.text(TEXT) => has ["$81.50", "Student card"], lacks "$80.00");
    let sent = email(&server, BEN, "A ticket for you").await;
    for kind in [TEXT, "text/html"] {
        check!(sent.text(kind) => has [ANN, "has sent you this ticket", "Student card"]);
    }
}
