//! New codes for an order of one date end every code and link, and cause one email for each person.

use rowlock_client::CLUSTER;
use rowlock_client::risk::Reason;

use crate::harness::{Reply, Server, cash};
use crate::mime::Part;
use crate::support::guests::settle;
use crate::support::multi_day_events::Festival;
use crate::support::transfers::{ANN, BEN, Order, code_behind, emailed_link, emails_to, scan};

const KEY: &str = "a-key-that-nobody-guesses";

fn code_in(order: &Reply, place: usize) -> &str {
    order.text_at(&format!("/tickets/{place}/code"))
}

async fn step_out(server: &Server, code: &str) {
    check!(scan(server, code).await => 200);
    http!(server, "door" POST "/tickets/leave" {"code": code, "door": "North"} => 200);
}

async fn charge_back(order: &Order<'_>) {
    http!(order.server, "organiser" POST ("{}/chargebacks", order.path())
        {"reference": "case", "amount": 240, "reason": "fraud", "voidTickets": true} => 200);
}

/// Returns the text of the one email about new codes that an address has got.
async fn only_email(server: &Server, to: &str) -> String {
    settle(server).await;

    let all = emails_to(server, to).into_iter().map(|email| Part::parse(&email));
    let found: Vec<_> =
        all.filter(|email| email.header("Subject").starts_with("New ticket codes")).collect();
    assert_eq!(found.len(), 1, "emails to {to}");
    found[0].text("text/plain")
}

/// Checks that Ann's first link and codes have ended, and that her one email leads to codes which admit.
async fn check_replaced(order: &Order<'_>, renewed: &Reply) {
    let (server, path) = (order.server, order.path());
    let token = renewed.text_at("/orderToken");
    check!(only_email(server, ANN).await => has token);

    http!(server, bearer(order.token) GET path => 401);
    let now = http!(server, bearer(token) GET path => 200);
    for place in 0..3 {
        check!(scan(server, order.first_code(place)).await => 409 "ticket-replaced");
        check!(scan(server, code_in(&now, place)).await => 200);
    }
}

#[tokio::test]
async fn new_codes_end_the_code_of_a_visitor_who_has_stepped_out() {
    let server = &Server::new();
    let order = Order::new(server).await;
    step_out(server, order.first_code(0)).await;

    let renewed = http!(server, bearer(order.token) POST ("{}/new-codes", order.path()) => 200);

    check_replaced(&order, &renewed).await;
}

#[tokio::test]
async fn cash_buyer_whose_only_ticket_was_let_out_gets_a_new_code() {
    let server = &Server::new();
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let held = http!(server, "organiser" POST "/events/{event}/bookings"
        {"seatIds": [seats[0]], "buyer": {"name": "Bea Berg"}} => 201);
    let sold =
        http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(80) => 200);
    step_out(server, code_in(&sold, 0)).await;

    let renewed = http!(server, "organiser" POST "/bookings/{held}/new-codes" => 200);

    check!(scan(server, code_in(&sold, 0)).await => 409 "ticket-replaced");
    check!(scan(server, code_in(&renewed, 0)).await => 200);
}

#[tokio::test]
async fn new_codes_end_the_code_of_a_pass_whose_visitor_has_stepped_out() {
    let festival = Festival::new().await;
    let server = &festival.server;
    let paid = server.pay(&festival.hold("ann", 1, "Weekend pass").await, "ann").await;
    step_out(server, code_in(&paid, 0)).await;

    let renewed = http!(server, "ann" POST "/bookings/{paid}/new-codes" => 200);

    check!(scan(server, code_in(&paid, 0)).await => 409 "ticket-replaced");
    check!(scan(server, code_in(&renewed, 0)).await => 200);
}

#[tokio::test]
async fn new_codes_during_a_chargeback_outlast_its_reversal() {
    let server = &Server::new();
    let order = Order::new(server).await;
    let path = order.path();
    charge_back(&order).await;

    let renewed = http!(server, bearer(order.token) POST "{path}/new-codes" => 200);

    http!(server, "organiser" POST "{path}/chargebacks/case/reverse" => 200);
    check_replaced(&order, &renewed).await;
}

#[tokio::test]
async fn new_codes_during_a_review_outlast_it() {
    let server = &Server::new();
    let order = Order::new(server).await;
    let (path, id) = (order.path(), order.paid.id().parse().unwrap());
    let reasons = vec![Reason { rule: "same-card".to_owned(), points: 60 }];
    server.cluster.note_risk(id, reasons, true, CLUSTER).await.unwrap();

    let renewed = http!(server, bearer(order.token) POST "{path}/new-codes" => 200);

    http!(server, "organiser" POST "{path}/judgement" {"fine": true} => success);
    check_replaced(&order, &renewed).await;
}

#[tokio::test]
async fn visitor_who_is_inside_leaves_with_the_old_code_and_needs_the_new_one_to_come_back() {
    let server = &Server::new();
    let order = Order::new(server).await;
    let old = order.first_code(0);
    check!(scan(server, old).await => 200);

    let renewed = http!(server, bearer(order.token) POST ("{}/new-codes", order.path()) => 200);

    // The admission stays, so the new code admits no second person.
    check!(scan(server, code_in(&renewed, 0)).await => 409 "ticket-redeemed");
    http!(server, "door" POST "/tickets/leave" {"code": old, "door": "North"} => 200);
    check_replaced(&order, &renewed).await;
    http!(server, "door" POST "/tickets/leave" {"code": old, "door": "North"} => 409 "ticket-replaced");
}

#[tokio::test]
async fn new_codes_end_the_link_while_a_friend_holds_all_tickets() {
    let server = &Server::new();
    let order = Order::new(server).await;
    check!(order.send(0, BEN).await => 200);
    let bens = code_behind(server, &emailed_link(server, BEN).await).await;
    for place in 1..3 {
        check!(order.send(place, BEN).await => 200);
    }

    let renewed = http!(server, bearer(order.token) POST ("{}/new-codes", order.path()) => 200);

    check!(order.take_back(0).await => 401);
    check!(only_email(server, ANN).await => has renewed.text_at("/orderToken"));

    check!(scan(server, &bens).await => 409 "ticket-replaced");
    let email = only_email(server, BEN).await;
    let link = email.split_once("/t/").unwrap().1.split_whitespace().next().unwrap();
    let shown = http!(server, anyone GET "/ticket-links/{link}" => 200);
    check!(scan(server, code_in(&shown, 0)).await => 200);
}

#[tokio::test]
async fn friend_replaces_the_codes_of_used_tickets_too() {
    let (server, event) = Server::with_event().await;
    let server = &server;
    server.add_user("bob").await;
    let paid = server.buy(&event, "ann").await;
    for ticket in paid.texts("/tickets/*/ticketId") {
        http!(server, "ann" POST "/tickets/{ticket}/transfer" {"userId": "bob"} => 200);
    }
    let given = http!(server, "bob" GET "/bookings/{paid}" => 200);
    step_out(server, code_in(&given, 0)).await;
    check!(scan(server, code_in(&given, 1)).await => 200);

    let renewed = http!(server, "bob" POST "/bookings/{paid}/new-codes" => 200);

    only_email(server, "bob@example.com").await;
    http!(server, "door" POST "/tickets/leave" {"code": code_in(&given, 1), "door": "North"} => 200);
    for place in 0..2 {
        check!(scan(server, code_in(&given, place)).await => 409 "ticket-replaced");
        check!(scan(server, code_in(&renewed, place)).await => 200);
    }
}

#[tokio::test]
async fn p4_repeat_of_new_codes_changes_nothing_after_the_visitor_has_come_back() {
    let server = &Server::new();
    let order = Order::new(server).await;
    let renew = order.path() + "/new-codes";
    step_out(server, order.first_code(0)).await;
    let first = http!(server, bearer(order.token) POST renew key KEY => 200);
    check!(scan(server, code_in(&first, 0)).await => 200);

    let repeat = http!(server, bearer(order.token) POST renew key KEY => 200);

    assert_eq!(repeat.at("/orderToken"), first.at("/orderToken"));
    check!(scan(server, code_in(&first, 1)).await => 200);
    only_email(server, ANN).await;
}

#[tokio::test]
async fn new_codes_bring_one_email_after_a_ticket_was_taken_back() {
    let server = &Server::new();
    let order = Order::new(server).await;
    check!(order.send(0, BEN).await => 200);
    check!(order.take_back(0).await => 200);

    let renewed = http!(server, bearer(order.token) POST ("{}/new-codes", order.path()) => 200);

    check_replaced(&order, &renewed).await;
}
