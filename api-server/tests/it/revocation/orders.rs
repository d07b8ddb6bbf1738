//! The links, codes and buyers of orders.

use rowlock_client::people::UserKind;
use rowlock_proto::version::ClusterVersion;
use serde_json::json;

use super::{account, email_with, word_after};
use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash};
use crate::money::old_records;
use crate::shop::pages::{Browser, field, location};
use crate::support::door_links::House;
use crate::support::guests::{holds, pays, settle};
use crate::support::transfers::{ANN, BEN, Order, code_behind, emailed_link, emails_to, scan};
use crate::world::World;

const RIGHT: &str = "right@example.org";
const KEY: &str = "a-key-that-nobody-guesses";

#[tokio::test]
async fn new_codes_end_earlier_links_and_the_buyer_gets_a_new_one() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let path = order.path();
    settle(&server).await;
    let renewed = http!(server, bearer(order.token) POST "{path}/new-codes" => 200);
    http!(server, bearer(order.token) GET path => 401);
    http!(server, anyone GET root ("/orders/{}", order.token) => 404);
    let token = renewed.text_at("/orderToken");
    http!(server, bearer(token) GET path => .tickets == renewed.at("/tickets"));
    check!(scan(&server, order.first_code(0)).await => 409 "ticket-replaced", .reason == "NEW_CODES");

    settle(&server).await;
    check!(email_with(&server, ANN, "New ticket codes").await => has token);
    http!(server, anyone POST "/auth/booking-links" {"email": ANN} => 202);
    check!(email_with(&server, ANN, "Subject: Your orders").await => has token);
    http!(server, "organiser" POST ("/events/{}/messages", order.event) {"subject": "News", "text": "Hello"} => success);
    check!(email_with(&server, ANN, "News").await => has token);
    let ann = account(&server, ANN).await;
    http!(server, token_in(ann) GET "/users/me/guest-bookings" => .bookings[0].orderToken == token);
}

#[tokio::test]
async fn p4_ended_link_only_repeats_the_request_that_ended_it() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let renew = order.path() + "/new-codes";
    let first = http!(server, bearer(order.token) POST renew key KEY => 200);
    http!(server, bearer(order.token) POST renew key KEY => 200, text == first.text);
    http!(server, bearer(order.token) POST renew key "another-key-of-this-length" => 401);
    http!(server, bearer(order.token) POST renew => 401);
    let second = http!(server, token_in(first) POST renew key "1" => 200);
    http!(server, token_in(first) POST renew key "1" => 401); // anybody could guess this key
    http!(server, token_in(first) POST renew key KEY => lacks second.text_at("/orderToken"));
    http!(server, bearer(order.token) POST renew key KEY => 401);
    check!(scan(&server, second.text_at("/tickets/0/code")).await => 200);
}

#[tokio::test]
async fn each_request_for_new_codes_has_its_email_also_after_an_exchange() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], ANN, "").await;
    pays(&server, &held).await;
    let first = http!(server, token_in(held) POST "/bookings/{held}/new-codes" => 200);
    http!(server, token_in(first) POST "/bookings/{held}/exchange" {"seatIds": [seats[1]]} => 200);
    http!(server, token_in(first) POST "/bookings/{held}/new-codes" => 200);
    settle(&server).await;
    check!(emails_to(&server, ANN).concat() => text counts {"Subject: New ticket codes": 2});
}

#[tokio::test]
async fn guests_order_gets_an_address_after_it_was_moved_without_one() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], ANN, "").await;
    pays(&server, &held).await;
    http!(server, token_in(held) DELETE "/bookings/{held}/buyer" => 204);
    let other = server.event().await;
    let seats = server.seats(&other).await;
    let new =
        http!(server, "organiser" POST "/events/{other}/bookings" {"seatIds": [seats[0]]} => 201);
    http!(server, "organiser" POST "/bookings/{held}/move" {"toBookingId": new.id(), "carryPayment": true} => 200);
    http!(server, "organiser" PUT "/bookings/{new}/buyer" {"email": RIGHT} => 200);
}

#[tokio::test]
async fn new_codes_in_the_shop_lock_out_only_other_browsers() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let (mut own, mut other) = (Browser::new(&server), Browser::new(&server));
    let link = format!("/orders/{}", order.token);
    let path = location(&own.open(&link).await);
    http!(other, GET link => redirects path);
    let form = http!(own, GET "{path}/new-codes");
    let nonce = field(&form.text, "nonce");
    http!(own, POST "{path}/new-codes" from form with "nonce={nonce}");
    http!(other, GET path => 303);
    http!(own, GET path => 200);
}

#[tokio::test]
async fn link_stays_ended_when_its_address_comes_back() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let path = order.path();
    for email in [RIGHT, ANN] {
        http!(server, "organiser" PUT "{path}/buyer" {"email": email} => 200);
        http!(server, bearer(order.token) GET path => 401);
    }
    check!(scan(&server, order.first_code(0)).await => .reason == "ADDRESS_CHANGED", lacks "passed on");
}

#[tokio::test]
async fn new_codes_of_another_holder_leave_the_buyers_link() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let ben = account(&server, BEN).await;
    check!(order.send(0, BEN).await => 200);
    http!(server, token_in(ben) POST ("{}/new-codes", order.path()) => 200, json omits "orderToken");
    http!(server, bearer(order.token) GET (order.path()) => 200);
    check!(scan(&server, order.first_code(0)).await => .reason == "TRANSFERRED");
}

#[tokio::test]
async fn code_whose_replacement_was_stored_without_a_cause_is_refused_without_a_reason() {
    let cluster = Cluster::at_version(ClusterVersion::V2);
    let event = old_records::publish_event(&cluster, json!({})).await;
    let order = old_records::sell_online(&cluster, event, &[0]).await;
    cluster.renew_first_code(&order.to_string()).await;
    cluster.finalize().await;

    let server = Server::resumed(cluster, "");
    let read = http!(server, "alice" GET "/bookings/{order}" => 200);
    http!(server, "door" POST "/tickets/redeem" {"ticketId": read.at("/tickets/0/ticketId"), "ticketVersion": 0, "door": "North"}
        => 409 "ticket-replaced", .reason == null, lacks "passed on");
}

#[tokio::test]
async fn guests_and_friends_have_their_kind() {
    let server = Server::new();
    let (order, inventory) = (Order::new(&server).await, &server.app.inventory);
    check!(order.send(0, BEN).await => 200);
    settle(&server).await;
    let sender = server.cluster.booking_now(order.paid.id().parse().unwrap()).await.user;
    let friend = inventory.person(order.holder(0).await).await.unwrap().value;
    assert_eq!(friend.kind, UserKind::Friend { sender, address: BEN.to_owned() });
    assert!(!friend.entry.user.email.contains(BEN));
    let guest = inventory.guest(ANN).await.unwrap().unwrap();
    assert_eq!(inventory.person(guest).await.unwrap().value.kind, UserKind::Guest);
}

#[tokio::test]
async fn guests_order_gets_an_address_after_its_buyer_was_deleted() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let path = order.path();
    http!(server, bearer(order.token) DELETE "{path}/buyer" => 204);
    http!(server, "organiser" PUT "{path}/buyer" {"email": RIGHT} => 200);
    check!(scan(&server, order.first_code(0)).await => 409 "ticket-replaced");
    let token = word_after(&email_with(&server, RIGHT, "/orders/").await, "/orders/");
    let read = http!(server, bearer(token) GET path => 200);
    check!(scan(&server, read.text_at("/tickets/0/code")).await => 200);
}

#[tokio::test]
async fn accounts_order_gets_no_address_from_staff_after_its_buyer_was_deleted() {
    let (server, event) = Server::with_event().await;
    server.add_user("ann").await;
    let buyer = format!("/bookings/{}/buyer", server.buy(&event, "ann").await);
    http!(server, "ann" PUT buyer {"email": BEN} => 200);
    http!(server, "ann" DELETE buyer => 204);
    http!(server, "organiser" PUT buyer {"email": RIGHT} => 403 "not-allowed");
    http!(server, "organiser" PUT buyer {"name": "Eve"} => 403 "not-allowed");
}

#[tokio::test]
async fn correction_recalls_the_tickets_that_were_sent_on() {
    let server = Server::new();
    let order = Order::new(&server).await;
    let (path, cy) = (order.path(), account(&server, "cy@example.org").await);
    for (place, to) in [BEN, "cy@example.org", "used@example.org"].into_iter().enumerate() {
        check!(order.send(place, to).await => 200);
    }
    let bens = code_behind(&server, &emailed_link(&server, BEN).await).await;
    let used = code_behind(&server, &emailed_link(&server, "used@example.org").await).await;
    check!(scan(&server, &used).await => 200);
    let (cys, friend) = (http!(server, token_in(cy) GET path), order.holder(0).await);

    http!(server, "organiser" PUT "{path}/buyer" {"email": RIGHT, "recallTickets": true} => 200);
    for code in [&bens, cys.text_at("/tickets/0/code")] {
        check!(scan(&server, code).await => 409 "ticket-replaced", .reason == "RECALLED");
    }
    for to in [BEN, "cy@example.org"] {
        email_with(&server, to, "was taken back").await;
    }
    settle(&server).await;
    http!(server, token_in(cy) GET "/users/me/bookings" => .bookings == []);
    server.app.inventory.user(friend).await.unwrap_err();
    let token = word_after(&email_with(&server, RIGHT, "/orders/").await, "/orders/");
    let read = http!(server, bearer(token) GET path => .tickets[2].status == "REDEEMED");
    check!(scan(&server, read.text_at("/tickets/1/code")).await => 200);

    // The stranger who is inside can leave, but not come back.
    http!(server, "door" POST "/tickets/leave" {"code": used, "door": "North"} => 200);
    check!(scan(&server, &used).await => 409 "ticket-replaced", .reason == "RECALLED");
}

async fn sell(server: &Server, who: &str, event: &str, seat: &str) -> Reply {
    let held = http!(server, who POST "/events/{event}/bookings" {"seatIds": [seat], "buyer": {"email": ANN}} => 201);
    http!(server, who POST "/bookings/{held}/confirm-direct" with cash(held.at("/totalAmount")) => 200)
}

#[tokio::test]
async fn only_managers_recall_and_only_desk_sales_keep_codes() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let event = server.event_by("olga", &world.venue, world.owned(json!({}))).await;
    let order = Order::of(server, event).await;
    let buyer = order.path() + "/buyer";
    http!(server, "sam" PUT buyer {"email": RIGHT, "recallTickets": true} => 403 "not-allowed");
    http!(server, bearer(order.token) PUT buyer {"email": RIGHT, "recallTickets": true} => 403 "not-allowed");
    http!(server, "olga" PUT buyer {"email": RIGHT, "keepCodes": true} => 422 "invalid", .field == "keepCodes");
    http!(server, "olga" PUT buyer {"name": "Ann", "recallTickets": true} => 422 "invalid", .field == "buyer.email");
    http!(server, bearer(order.token) GET (order.path()) => .tickets[0].code == order.first_code(0));
}

#[tokio::test]
async fn desk_sale_keeps_its_codes_on_request_or_by_the_organisations_setting() {
    let House { server, keys, events: [event, _], .. } = House::new().await;
    let (organisation, seats) = (keys.trim_end_matches("/api-keys"), server.seats(&event).await);
    let cases = [
        (false, Some(true), true),
        (false, None, false),
        (true, None, true),
        (true, Some(false), false),
    ];
    for (seat, (setting, asked, is_kept)) in seats.iter().zip(cases) {
        if setting {
            http!(server, "olga" PATCH organisation {"keepCodes": true} => 200, .keepCodes == true);
        }
        let sold = sell(&server, "olga", &event, seat).await;
        http!(server, "olga" PUT "/bookings/{sold}/buyer" {"email": RIGHT, "keepCodes": asked} => 200);
        http!(server, "olga" GET organisation => .keepCodes == setting);
        let scanned = http!(server, "olga" POST "/tickets/redeem" {"code": sold.at("/tickets/0/code"), "door": "North"});
        assert_eq!(scanned.status.is_success(), is_kept, "{setting} {asked:?}");
        let told = email_with(&server, ANN, sold.text_at("/bookingReference")).await;
        assert_eq!(told.contains("your codes"), !is_kept, "{told}");
    }
}

#[tokio::test]
async fn with_transfers_off_only_staff_change_a_sold_orders_name_or_address() {
    let (server, event, seats) = Server::with_seats().await;
    server.add_user("ann").await;
    server.set(&event, "transfers", json!({"allowed": false})).await;
    let hold = json!({"eventId": event, "seatIds": [seats[0]]});
    let held = http!(server, "ann" POST "/bookings" key KEY with hold => 201);
    let buyer = format!("/bookings/{held}/buyer");
    http!(server, "ann" PUT buyer {"name": "Ann Ltd"} => 200);
    server.pay(&held, "ann").await;
    http!(server, "ann" PUT buyer {"name": "Ben"} => 403 "not-allowed");
    http!(server, "ann" PUT buyer {"name": "Ann Ltd", "email": BEN} => 403 "not-allowed");
    http!(server, "ann" PUT buyer {"name": "Ann Ltd", "address": "1 Road"} => 200);
    http!(server, "organiser" PUT buyer {"name": "Ann plc"} => 200);
    http!(server, "ann" DELETE buyer => 204);
    http!(server, "ann" PUT buyer {"name": "Ben"} => 403 "not-allowed");
    // Nor does a repeat of the hold name somebody else.
    let other = server.sibling();
    http!(other, "ann" POST "/bookings" key KEY {..hold.clone(), "buyer": {"name": "Ben", "email": BEN}});
    http!(server, "organiser" GET "/bookings/{held}" => lacks BEN);
}

#[tokio::test]
async fn ticket_changes_hands_five_times_an_hour_also_between_accounts() {
    let server = Server::rate_limited();
    let event = server.event().await;
    server.add_user("ann").await;
    server.add_user("bob").await;
    let paid = server.buy(&event, "ann").await;
    let transfer = format!("/tickets/{}/transfer", paid.text_at("/tickets/0/ticketId"));
    for (from, to) in [("ann", "bob"), ("bob", "ann")].into_iter().cycle().take(5) {
        http!(server, from POST transfer {"userId": to} => 200);
    }
    http!(server, "bob" POST transfer {"userId": "ann"} => 429);
}
