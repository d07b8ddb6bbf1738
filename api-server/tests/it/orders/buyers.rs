//! Buyers who are not the user of their booking: limits by address, desk sales, changes by others, and their data.

use std::collections::HashSet;

use api_app::orders::personal_data;
use axum::http::header;
use rowlock_client::subject;
use rowlock_client::types::{BookingId, EventId, ShardId};
use rowlock_client::user_lists::{LISTINGS_MAX, Listing, listings};
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash, until, visa};
use crate::money::old_records;
use crate::orders::guests::link_to;
use crate::shop::pages::{Browser, location, sign_up};
use crate::support::guests::{holds, pays, settle};
use crate::world::World;

const BEA: &str = "bea@example.org";

async fn try_to_pay(server: &Server, held: &Reply, amount: &Value) -> Reply {
    http!(server, token_in(held) POST "/bookings/{held}/payment" with visa(amount))
}

pub(super) async fn redeem(server: &Server, code: &str) -> Reply {
    http!(server, "admin" POST "/tickets/redeem" {"code": code, "door": "North"})
}

fn has_email(server: &Server, to: &str, subject: &str) -> bool {
    let (to, subject) = (format!("To: <{to}>"), format!("Subject: {subject}"));
    server.emails().iter().any(|email| email.contains(&to) && email.contains(&subject))
}

pub(super) async fn until_email(server: &Server, to: &str, subject: &str) {
    until(subject, async || has_email(server, to, subject)).await;
}

/// Registers an account, verifies its address, and returns its access token.
pub(super) async fn verified_account(server: &Server, email: &str) -> String {
    let account =
        http!(server, anyone POST "/auth/register" {"email": email, "password": "correct horse"});
    verify(server, email).await;
    account.text_at("/accessToken").to_owned()
}

pub(super) async fn verify(server: &Server, email: &str) {
    until_email(server, email, "Confirm your email address").await;
    let emails = server.emails();
    let mut own = emails.iter().filter(|it| it.contains(&format!("To: <{email}>")));
    let link = own.find_map(|it| it.split_once("verify-email?token=")).unwrap().1;
    http!(server, anyone POST "/auth/verify-email" {"token": link.split_whitespace().next().unwrap()} => 204);
}

/// Sells a seat for cash at the desk.
pub(super) async fn sell(server: &Server, event: &str, who: &str, sale: Value) -> Reply {
    let held = http!(server, who POST "/events/{event}/bookings" with sale);
    http!(server, who POST "/bookings/{held}/confirm-direct" with cash(held.at("/totalAmount")) => 200)
}

#[tokio::test]
async fn payments_with_one_address_on_two_servers_stop_at_the_limit_before_any_charge() {
    let server = Server::new();
    let other = server.sibling();
    let event = server.event_with(&server.venue().await, json!({"maxSeatsPerUser": 2})).await;
    let seats = server.seats(&event).await;
    let one = holds(&server, &event, &[&seats[0], &seats[1]], "b.ea@gmail.com", "").await;
    let two = holds(&other, &event, &[&seats[2], &seats[3]], "Bea+2@googlemail.com", "").await;
    let (first, second) = tokio::join!(
        try_to_pay(&server, &one, one.at("/totalAmount")),
        try_to_pay(&other, &two, two.at("/totalAmount"))
    );
    let (paid, refused) = if first.status == 200 { (first, second) } else { (second, first) };
    check!(paid => 200);
    check!(refused => 409 "limit-exceeded");
    assert_eq!(server.ledger_lines("create"), 1);
}

#[tokio::test]
async fn guest_and_account_with_one_address_share_the_limit() {
    let server = Server::new();
    let event = server.event_with(&server.venue().await, json!({"maxSeatsPerUser": 2})).await;
    let seats = server.seats(&event).await;
    for who in ["ann", "bob"] {
        server.add_user(who).await;
    }
    server.buy(&event, "ann").await;
    for spelling in ["ann@example.com", "\"ann\"@example.com", "ann@ｅxample.com"] {
        check!(holds(&server, &event, &[&seats[2]], spelling, "").await => 409 "limit-exceeded");
    }

    pays(&server, &holds(&server, &event, &[&seats[2], &seats[3]], "bob@example.com", "").await)
        .await;
    let held = http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[4]]});
    http!(server, "bob" POST "/bookings/{held}/payment" with visa(held.at("/totalAmount")) => 409 "limit-exceeded");
}

#[tokio::test]
async fn guests_count_by_address_for_held_places_and_codes() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" PUT "/events/{event}/limits" {"maxHeldPlaces": 2});
    let code = json!({"code": "WELCOME", "percent": 50, "maxUsesPerUser": 1});
    http!(server, "organiser" POST "/events/{event}/promotions" with code);
    let apply = async |held: &Reply| http!(server, token_in(held) POST "/bookings/{held}/promotion" {"code": "WELCOME"});
    let one = holds(&server, &event, &[&seats[0]], BEA, "").await;
    let two = holds(&server, &event, &[&seats[1]], BEA, "").await;
    check!(holds(&server, &event, &[&seats[2]], BEA, "").await => 409 "held-limit-exceeded");
    let (first, second) = (apply(&one).await, apply(&two).await);
    check!(try_to_pay(&server, &one, first.at("/totalAmount")).await => 200);
    check!(try_to_pay(&server, &two, second.at("/totalAmount")).await => 409 "promotion-used-up");
    // The refused hold gave its seat back, and deleting the address frees no code.
    http!(server, token_in(one) DELETE "/bookings/{one}/buyer" => 204);
    let three = holds(&server, &event, &[&seats[2]], BEA, "").await;
    check!(apply(&three).await => 409 "promotion-used-up");
}

#[tokio::test]
async fn guest_of_the_shop_cannot_pay_over_the_api_without_an_address() {
    let (server, event) = Server::with_event().await;
    let mut browser = Browser::new(&server);
    let page = http!(browser, GET "/events/{event}");
    let seat = format!("seat={}", server.seats(&event).await[0]);
    let held = http!(browser, POST "/events/{event}/hold" from page with seat);
    let mut cookies = held.headers.get_all(header::SET_COOKIE).iter();
    let token = cookies.find_map(|it| it.to_str().unwrap().strip_prefix("__Host-rowlock_order="));
    let token = token.unwrap().split(';').next().unwrap();
    http!(server, bearer(token) POST ("{}/payment", location(&held)) with visa(80)
        => 422 "invalid", .field == "buyer.email");
    http!(server, bearer(token) POST ("{}/confirm-direct", location(&held)) {"tender": "free"}
        => 422 "invalid", .field == "buyer.email");
}

#[tokio::test]
async fn places_that_guests_hold_are_capped_by_client_address() {
    let server = Server::with(|options| {
        options.rate_limit = Some(vec!["10.0.0.0/8".parse().unwrap()]);
        options.guest_places_max = 3;
    });
    let (event, floor) = server.event_with_floor().await;
    let post = async |from: &str, path: &str, token: &str, body: Value| {
        let proxy = "10.0.0.1:4711";
        http!(server, bearer(token) POST path peer proxy ["x-forwarded-for": from] with body)
    };
    let standing = |quantity: u32| json!([{"areaId": floor, "quantity": quantity}]);
    let hold = async |from: &str, quantity: u32| {
        let body = json!({"eventId": event, "areas": standing(quantity), "buyer": {"email": BEA}});
        post(from, "/bookings", "", body).await
    };
    let first = check!(hold("2001:db8::1", 2).await => 201);
    check!(hold("2001:db8::2", 2).await => 429 "rate-limited", .maxGuestPlaces == 3);
    let seats = server.seats(&event).await;
    let account = server.token_of("ann");
    let cart = |seats| json!({"eventId": event, "seatIds": seats, "buyer": {"email": BEA}});
    check!(post("2001:db8:0:1::1", "/bookings", "", cart(&seats[..2])).await => 201);
    check!(post("2001:db8::1", "/bookings", &account, cart(&seats[2..4])).await => 201);

    let (exchange, token) = (format!("/bookings/{first}/exchange"), first.text_at("/orderToken"));
    let grow =
        async |to: u32| post("2001:db8::1", &exchange, token, json!({"areas": standing(to)})).await;
    check!(grow(4).await => 429 "rate-limited");
    check!(grow(3).await => 200);
    check!(hold("2001:db8::1", 1).await => 429 "rate-limited");

    // Places that were released or paid for no longer count.
    http!(server, token_in(first) DELETE "/bookings/{first}" => 204);
    pays(&server, &hold("2001:db8::1", 2).await).await;
    check!(hold("2001:db8::1", 2).await => 201);
}

#[tokio::test]
async fn event_can_require_accounts_or_confirmed_addresses() {
    let (server, event, seats) = Server::with_seats().await;
    check!(holds(&server, &event, &[&seats[4]], BEA, "").await => 201);
    http!(server, "organiser" PUT "/events/{event}/limits" {"accountsOnly": true} => .accountsOnly == true);
    check!(holds(&server, &event, &[&seats[0]], BEA, "").await => 401 "not-signed-in");
    check!(server.book(&event, "ann").await => 201);
    let mut browser = Browser::new(&server);
    let shown = http!(browser, GET "/events/{event}"
        => has "Tickets for this event need an account.");
    let seat = format!("seat={}", seats[2]);
    http!(browser, POST "/events/{event}/hold" from shown with seat => 303, header["location"] starts "/sign-in");

    http!(server, "organiser" PUT "/events/{event}/limits" {"verifiedOnly": true});
    http!(server, "organiser" GET "/events/{event}/terms" => .limits.verifiedOnly == true);
    check!(holds(&server, &event, &[&seats[2]], BEA, "").await => 401 "not-signed-in");
    sign_up(&mut browser, "bob", "/").await;
    let shown = http!(browser, GET "/events/{event}" => has "need a confirmed email address");
    http!(browser, POST "/events/{event}/hold" from shown with seat => 403);
    verify(&server, "bob@example.org").await;
    http!(browser, POST "/events/{event}/hold" from shown with seat => 303, header["location"] starts "/bookings/");
    sell(&server, &event, "organiser", json!({"seatIds": [seats[3]]})).await;
}

#[tokio::test]
async fn purchase_that_version_1_stored_counts_towards_the_limit_of_its_address() {
    let cluster = Cluster::at_version(ClusterVersion::V1);
    let event = old_records::publish_event(&cluster, json!({"maxSeatsPerUser": 2})).await;
    let order = old_records::sell_online(&cluster, event, &[0, 1]).await;
    let buyer = cluster.booking_now(order).await.extras.buyer.unwrap();
    cluster.finalize().await;

    let (server, event) = (Server::resumed(cluster, ""), event.to_string());
    let seats = server.seats(&event).await;
    check!(holds(&server, &event, &[&seats[2]], &buyer.email, "").await => 409 "limit-exceeded");
}

#[tokio::test]
async fn desk_sales_are_listed_on_request_while_the_clerk_may_sell() {
    let world = World::of_organisation().await;
    let (server, sam) = (&world.server, subject::user_id("sam"));
    let event = server.event_by("admin", &world.venue, world.owned(json!({}))).await;
    let seats = server.seats(&event).await;
    let own = server.buy(&event, "sam").await;
    let older = sell(server, &event, "sam", json!({"seatIds": [seats[2]]})).await;
    server.cluster.advance(1_000);
    let newer = sell(server, &event, "sam", json!({"seatIds": [seats[3]]})).await;
    sell(server, &event, "ida", json!({"seatIds": [seats[4]]})).await;
    let list = async |query: &str| http!(server, "sam" GET "/users/me/bookings?{query}");
    let check = async |query: &str, sale: &Reply| {
        check!(list(query).await => .bookings len 1,
        .bookings[0].bookingId == sale.at("/bookingId"), .bookings[0].totalAmount == sale.at("/totalAmount"),
        .bookings[0].ticketIds[0] == sale.at("/tickets/0/ticketId"))
    };
    check("atDesk=false", &own).await;
    // The second round is after the event was archived, when only hidden rows name the sales.
    for (ms, in_memory) in [(0, 3), (100 * 365 * 86_400_000, 0)] {
        server.cluster.advance(ms);
        server.cluster.collect_accounts().await;
        let found = server.cluster.user_bookings(ShardId(0), sam).await.unwrap();
        assert_eq!(found.value.len(), in_memory);
        let first = check!(check("atDesk=true&limit=1&details=true", &newer).await => .pagination.total == 2);
        check("atDesk=true&limit=1&page=2", &older).await;
        let next = format!("atDesk=true&cursor={}", first.text_at("/pagination/nextCursor"));
        check!(check(&next, &older).await => .pagination.nextCursor == null);
    }
    http!(server, "olga" DELETE ("/organisations/{}/members/{sam}", world.organisation) => 204);
    check!(list("atDesk=true").await => .bookings == [], .pagination.total == 0);
}

#[tokio::test]
async fn desk_sale_behind_a_thousand_other_bookings_is_reached_by_cursor() {
    let (server, event, seats) = Server::with_seats().await;
    let sold = sell(&server, &event, "organiser", json!({"seatIds": [seats[0]]})).await;
    let booking = server.cluster.booking_now(sold.id().parse().unwrap()).await;
    let sale = listings(&booking, 1, &[].into()).remove(0);
    // Their event does not exist, as after a restore.
    let newer = |id| Listing {
        booking: BookingId(id),
        event: EventId(1),
        created_ms: sale.created_ms + 1,
        ..sale.clone()
    };
    for rows in (1..=1_000).map(newer).collect::<Vec<_>>().chunks(LISTINGS_MAX) {
        server.cluster.apply_listings(ShardId(0), ShardId(0), rows).await.unwrap();
    }
    let path = "/users/me/bookings?atDesk=true";
    let first = http!(server, "organiser" GET path => .bookings == []);
    let next = format!("{path}&cursor={}", first.text_at("/pagination/nextCursor"));
    http!(server, "organiser" GET next => .bookings[0].bookingId == sold.at("/bookingId"));
}

#[tokio::test]
async fn removed_clerk_loses_desk_sales_and_the_organisation_keeps_them() {
    let world = World::of_organisation().await;
    let server = &world.server;
    let event = server.event_by("admin", &world.venue, world.owned(json!({}))).await;
    let seats = server.seats(&event).await;
    let sale = json!({"seatIds": &seats[..2], "buyer": {"name": "Bea Berg", "email": BEA}});
    let sold = sell(server, &event, "sam", sale).await;
    let unnamed = sell(server, &event, "sam", json!({"seatIds": [seats[2]]})).await;
    let path = format!("/bookings/{sold}");
    let ticket = format!("/tickets/{}", sold.text_at("/tickets/0/ticketId"));
    // The buyer hears of a ticket that the clerk passes on.
    http!(server, "sam" POST ("/tickets/{}/transfer", sold.text_at("/tickets/1/ticketId")) {"userId": "alice"} => 200);
    settle(server).await;
    assert!(has_email(server, BEA, "A ticket was sent on"));
    assert!(!has_email(server, "sam@example.org", "Your tickets"));
    http!(server, "sam" GET "/users/me/bookings" => .bookings == []);
    http!(server, "olga" GET "/bookings/{unnamed}" => 200, lacks "sam@");
    http!(server, "olga" GET "/events/{event}/bookings" => 200, lacks "sam@");
    http!(server, "olga" GET "/events/{event}/door-list" => 200, lacks "sam@");

    http!(server, "olga" DELETE ("/organisations/{}/members/{}", world.organisation, subject::user_id("sam")) => 204);
    http!(server, "sam" GET path => 404);
    http!(server, "sam" GET "{path}/download" => 404);
    http!(server, "sam" GET "{path}/receipt.pdf" => 404);
    http!(server, "sam" GET ticket => 404);
    http!(server, "sam" GET "{ticket}/download" => 404);
    http!(server, "sam" GET "{ticket}/download?format=png" => 404);
    http!(server, "sam" POST "{ticket}/transfer" {"userId": "alice"} => 404);
    http!(server, "sam" POST "{path}/refund" {"reason": "ill"} => 404);
    http!(server, "sam" POST "{path}/exchange" {"seatIds": &seats[3..5]} => 404);
    http!(server, "sam" POST "{path}/new-codes" => 404);
    http!(server, "sam" POST "{path}/resend" => 404);
    http!(server, "sam" PUT "{path}/buyer" {"email": "sam@example.org"} => 404);
    http!(server, "sam" DELETE "{path}/buyer" => 404);
    http!(server, "sam" GET "/users/me/export" => .bookings == []);
    http!(server, "ida" GET path => .atDesk == true);
    http!(server, "ida" GET "{path}/download" => 200);
    http!(server, "dora" GET "{path}/download" => 404);
}

#[tokio::test]
async fn buyer_is_told_of_own_exchanges_and_of_voids() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], BEA, "").await;
    pays(&server, &held).await;
    http!(server, token_in(held) POST "/bookings/{held}/exchange" {"seatIds": [seats[1]]} => 200);
    settle(&server).await;
    assert!(has_email(&server, BEA, "Your seats have changed"));
    let moved = http!(server, "organiser" POST "/bookings/{held}/exchange" {"seatIds": [seats[0]]});
    let void = format!("/tickets/{}/void", moved.text_at("/tickets/0/ticketId"));
    http!(server, "organiser" POST void {"reason": "resold"} => 200);
    settle(&server).await;
    assert!(has_email(&server, BEA, "A ticket is no longer valid"));
}

#[tokio::test]
async fn address_that_is_removed_or_replaced_is_told_and_loses_its_codes() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], BEA, "").await;
    let (paid, buyer) = (pays(&server, &held).await, format!("/bookings/{held}/buyer"));
    settle(&server).await;
    let account = verified_account(&server, BEA).await;
    http!(server, "organiser" PUT buyer {"name": "Bea"} => 200);
    until_email(&server, BEA, "Your address was removed").await;
    http!(server, "organiser" PUT buyer {"email": "seller@example.org"});
    check!(redeem(&server, paid.text_at("/tickets/0/code")).await => 409 "ticket-replaced");
    http!(server, bearer(account) GET "/users/me/guest-bookings" => .bookings == []);
    http!(server, "organiser" PUT buyer {"email": BEA});
    until_email(&server, "seller@example.org", "Another address").await;
    http!(server, bearer(account) GET "/users/me/guest-bookings" => .bookings[0].bookingId == held.at("/bookingId"));

    // Printed tickets of a desk sale stay valid when it gets its first address.
    let sold = sell(&server, &event, "organiser", json!({"seatIds": [seats[1]]})).await;
    http!(server, "organiser" PUT "/bookings/{sold}/buyer" {"email": BEA});
    check!(redeem(&server, sold.text_at("/tickets/0/code")).await => 200);

    // A name for the receipt does not let sellers redirect the tickets of an account.
    server.add_user("ann").await;
    let named = json!({"eventId": event, "seatIds": [seats[2]], "buyer": {"name": "Ann Ltd"}});
    let anns = server.pay(&http!(server, "ann" POST "/bookings" with named), "ann").await;
    http!(server, "organiser" PUT "/bookings/{anns}/buyer" {"email": "seller@example.org"} => 403 "not-allowed");
}

#[tokio::test]
async fn holder_of_a_given_ticket_reads_and_renews_only_that_ticket() {
    let (server, event) = Server::with_event().await;
    server.add_user("bob").await;
    let paid = server.buy(&event, "ann").await;
    http!(server, "ann" POST ("/tickets/{}/transfer", paid.text_at("/tickets/1/ticketId")) {"userId": "bob"} => 200);
    let given = http!(server, "bob" GET "/bookings/{paid}" => .role == "HOLDER", .tickets len 1,
        .tickets[0].ticketId == paid.at("/tickets/1/ticketId"), .totalAmount == 0.0, .paymentId == null);

    let renew = format!("/bookings/{paid}/new-codes");
    http!(server, "carl" POST renew => 404 "booking-not-found");
    let renewed = http!(server, "bob" POST renew key "k1");
    http!(server, "bob" POST renew key "k1" => text == renewed.text); // a repeat changes no code
    settle(&server).await;
    assert!(has_email(&server, "bob@example.com", "New ticket codes"));
    check!(redeem(&server, given.text_at("/tickets/0/code")).await => 409 "ticket-replaced");
    check!(redeem(&server, renewed.text_at("/tickets/0/code")).await => 200);
    check!(redeem(&server, paid.text_at("/tickets/0/code")).await => 200);
}

#[tokio::test]
async fn holder_is_told_when_the_organiser_refunds_a_given_ticket() {
    let (server, event) = Server::with_event().await;
    for who in ["ann", "bob", "carl"] {
        server.add_user(who).await;
    }
    let paid = server.buy(&event, "ann").await;
    for (place, to) in ["bob", "carl"].into_iter().enumerate() {
        let ticket = paid.text_at(&format!("/tickets/{place}/ticketId"));
        http!(server, "ann" POST "/tickets/{ticket}/transfer" {"userId": to} => 200);
    }
    // The second refund ends the booking.
    for (place, expected) in [(0, [false, true, false]), (1, [false, true, true])] {
        http!(server, "organiser" POST "/bookings/{paid}/refund" {"reason": "asked for", "places": [place]} => 200);
        settle(&server).await;
        let told = ["ann", "bob", "carl"].map(|who| {
            has_email(&server, &format!("{who}@example.com"), "A ticket is no longer valid")
        });
        assert_eq!(told, expected);
    }
}

#[tokio::test]
async fn account_exports_and_deletes_what_was_bought_with_its_address() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], BEA, "").await;
    pays(&server, &held).await;
    let buyer = json!({"name": "Bea Berg", "email": BEA, "address": "1 Road"});
    sell(&server, &event, "organiser", json!({"seatIds": [seats[1]], "buyer": buyer})).await;
    settle(&server).await;
    http!(server, token_in(held) GET "/users/me/export" => .bookings len 1);

    let account = verified_account(&server, BEA).await;
    http!(server, bearer(account) GET "/users/me/export"
        => .account.email == BEA, .bookings len 2, has "1 Road", lacks "RWL");
    http!(server, bearer(account) DELETE "/users/me" {"password": "correct horse"} => 204);
    http!(server, "organiser" GET "/events/{event}/bookings" => lacks ["Bea", BEA]);
    assert_eq!(server.app.inventory.guest(BEA).await, Ok(None));
}

#[tokio::test]
async fn shop_pages_renew_codes_and_download_and_delete_data() {
    let (server, event, seats) = Server::with_seats().await;
    let sale = json!({"seatIds": [seats[0]], "buyer": {"name": "Bea Berg", "email": BEA}});
    let sold = sell(&server, &event, "organiser", sale).await;
    settle(&server).await;
    let mut browser = Browser::new(&server);
    let path = location(&browser.open(&link_to(&server, BEA)).await);
    http!(browser, GET path => has [format!("{path}/new-codes"), format!("{path}/data")]);
    let form = http!(browser, GET "{path}/new-codes");
    http!(browser, POST "{path}/new-codes" from form => 200);
    check!(redeem(&server, sold.text_at("/tickets/0/code")).await => 409 "ticket-replaced");
    http!(browser, GET "{path}/export.json" => has "Bea Berg");
    let form = http!(browser, GET "{path}/data");
    http!(browser, POST "{path}/forget" from form => 200);
    http!(server, "organiser" GET path => .buyer == null);
    assert_eq!(server.app.inventory.guest(BEA).await, Ok(None));

    sign_up(&mut browser, "ann", "/").await;
    let form = http!(browser, GET "/account");
    http!(browser, GET "/account/export.json" => has "ann@example.org");
    http!(browser, POST "/account/verify" from form => 200);
    http!(browser, POST "/account/delete" from form with "password=wrong" => 403);
    http!(browser, POST "/account/delete" from form with "password=correct+horse" => 200);
    http!(browser, GET "/account" => 303, header["location"] starts "/sign-in");
    assert!(server.app.inventory.user_by_email("ann@example.org").await.is_err());
}

#[tokio::test]
async fn guest_with_free_tickets_can_delete_their_data() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" POST "/events/{event}/promotions" {"code": "FREE", "percent": 100});
    let held = holds(&server, &event, &[&server.seats(&event).await[0]], BEA, "").await;
    http!(server, token_in(held) POST "/bookings/{held}/promotion" {"code": "FREE"});
    check!(try_to_pay(&server, &held, &json!(0)).await => 200);
    http!(server, token_in(held) DELETE "/bookings/{held}/buyer" => 204);
}

#[tokio::test]
async fn buyers_expire_only_after_their_event() {
    let (server, event) = Server::with_event().await;
    let held = holds(&server, &event, &[&server.seats(&event).await[0]], BEA, "").await;
    pays(&server, &held).await;
    let date_ms =
        server.app.inventory.event(event.parse().unwrap()).await.unwrap().value.spec.date_ms;
    let mut done = HashSet::new();
    for (before_ms, email) in [(date_ms, Some(BEA)), (date_ms + 1, None)] {
        personal_data::expire(&server.app, before_ms, &mut done).await.unwrap();
        http!(server, "organiser" GET "/bookings/{held}" => .status == "CONFIRMED", .buyer.email == email);
    }
}
