//! People who buy without an account, and what strangers can't do with their addresses; buyers whom the desk sells to.

use std::sync::atomic::Ordering;

use serde_json::json;

use crate::harness::{Server, cash};
use crate::shop::pages::{Browser, location, sign_up};
use crate::support::guests::{holds, pays, settle};

const KEY: &str = "0d7a4c1e-5b0f-4c9e-9d0e-1f2a3b4c5d6e";

/// The path of the secret link in the last email to somebody.
pub(crate) fn link_to(server: &Server, email: &str) -> String {
    let start = "https://shop.example/orders/";
    let emails = server.emails();
    let its = emails.iter().filter(|message| message.contains(&format!("To: <{email}>")));
    let link = its.rev().find_map(|message| message.split_once(start)).expect("a link").1;
    format!("/orders/{}", link.split_whitespace().next().unwrap())
}

#[tokio::test]
async fn guest_buys_with_email_and_link_opens_only_that_booking() {
    let (server, event, seats) = Server::with_seats().await;
    let nobody = json!({"eventId": event, "seatIds": [seats[0]], "buyer": {"name": "Bea"}});
    http!(server, anyone POST "/bookings" with nobody => 401 "not-signed-in");
    check!(holds(&server, &event, &[&seats[0]], "bea@example.org", "1").await => 400 "malformed");
    let held = check!(holds(&server, &event, &[&seats[0], &seats[1]], "Bea@example.org ", KEY).await => 201);
    // A repeat has the same answer.
    check!(holds(&server, &event, &[&seats[0], &seats[1]], "Bea@example.org ", KEY).await => text == held.text);
    let paid = check!(pays(&server, &held).await => .tickets len 2);

    // The token opens only this booking and its tickets.
    let (token, id) = (held.text_at("/orderToken"), held.text_at("/bookingId"));
    http!(server, bearer(token) GET "/bookings/{id}" => .buyer.name == "Bea Berg");
    http!(server, bearer(token) GET ("/tickets/{}/download?format=pdf", paid.text_at("/tickets/0/ticketId")) => 200);
    let other = holds(&server, &event, &[&seats[2]], "bea@example.org", "").await;
    http!(server, bearer(token) GET "/bookings/{other}" => 403 "not-allowed");
    http!(server, bearer(token) GET "/users/me/bookings" => 403 "not-allowed");
    http!(server, bearer(token) GET "/events/{event}/bookings" => 403 "not-allowed");

    // The email has the token in a link, which opens the tickets in any browser.
    settle(&server).await;
    let link = link_to(&server, "bea@example.org");
    let mut browser = Browser::new(&server);
    let opened = location(&browser.open(&link).await);
    assert_eq!(opened, format!("/bookings/{id}"));
    http!(browser, GET opened => text counts {"data:image/png": 2}, has "Sign in", lacks "Sign out");
    http!(Browser::new(&server), GET opened => 303, header["location"] starts "/sign-in");
    http!(browser, GET "{link}x" => 404);
}

#[tokio::test]
async fn guests_downloads_read_order_event_and_attributes_with_one_query() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], "bea@example.org", "").await;
    pays(&server, &held).await;
    let (token, faults) = (held.text_at("/orderToken"), &server.cluster.faults);
    server.stop_indexer();
    // This fills the caches.
    http!(server, bearer(token) GET "/bookings/{held}/download" => 200);

    faults.orders_read.store(0, Ordering::SeqCst);
    http!(server, bearer(token) GET "/bookings/{held}/download" => 200);
    assert_eq!(faults.orders_read.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn guests_ticket_is_read_with_the_query_that_checks_the_token() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], "bea@example.org", "").await;
    pays(&server, &held).await;
    let (token, faults) = (held.text_at("/orderToken"), &server.cluster.faults);
    let order = http!(server, bearer(token) GET "/bookings/{held}" => 200);
    let ticket = order.text_at("/tickets/0/ticketId");
    server.stop_indexer();
    // This fills the caches.
    http!(server, bearer(token) GET "/tickets/{ticket}/download" => 200);
    faults.orders_read.store(0, Ordering::SeqCst);
    http!(server, bearer(token) GET "/tickets/{ticket}/download" => 200);
    assert_eq!(faults.orders_read.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn guest_bookings_are_visible_only_to_owner_of_address() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], "bea@example.org", "").await;
    pays(&server, &held).await;
    settle(&server).await;

    // Mallory opens an account with Bea's address. That shows nothing of her tickets.
    let body = json!({"email": "bea@example.org", "password": "correct horse"});
    let account = http!(server, anyone POST "/auth/register" with body => 201);
    http!(server, token_in(account) GET "/users/me/guest-bookings" => .bookings == []);

    // Once the link in the email was opened, the account is Bea's and has her bookings.
    let emails = server.until_emails(2).await;
    let secret = crate::accounts::emails::token(&emails, "verify-email");
    http!(server, anyone POST "/auth/verify-email" {"token": secret} => 204);
    let bookings = http!(server, token_in(account) GET "/users/me/guest-bookings"
        => .bookings[0].bookingId == held.text_at("/bookingId"));
    http!(server, bearer(bookings.text_at("/bookings/0/orderToken")) GET "/bookings/{held}" => .status == "CONFIRMED");

    // Buyers who lost the email have the links sent again, and strangers learn nothing by asking.
    http!(server, anyone POST "/auth/booking-links" {"email": "nobody@example.org"} => 202);
    http!(server, anyone POST "/auth/booking-links" {"email": "bea@example.org"} => 202);
    server.until_emails(emails.len() + 1).await;
    assert!(server.emails().iter().any(|message| message.contains("Subject: Your orders")));
    assert!(!server.emails().iter().any(|message| message.contains("nobody@example.org")));
}

#[tokio::test]
async fn per_person_limit_counts_guest_purchases_by_address() {
    let (server, venue) = Server::with_venue().await;
    let event = server.event_with(&venue, json!({"maxSeatsPerUser": 2})).await;
    let seats = server.seats(&event).await;
    // Unpaid holds are not counted: a stranger can't use up Bea's limit.
    let held = holds(&server, &event, &[&seats[0], &seats[1]], "bea@example.org", "").await;
    let hers = holds(&server, &event, &[&seats[2]], "bea@example.org", "").await;
    assert_eq!((held.status.as_u16(), hers.status.as_u16()), (201, 201), "{}", hers.text);
    pays(&server, &held).await;
    settle(&server).await;
    check!(holds(&server, &event, &[&seats[3]], "bea@example.org", "").await
        => 409 "limit-exceeded", .maxSeatsPerUser == 2);
    // The places of the refused hold are free again at once.
    check!(holds(&server, &event, &[&seats[3]], "ann@example.org", "").await => 201);

    // A waiting room needs an account: otherwise each invented address would be a place in the draw.
    let guarded = server.event_with(&venue, json!({})).await;
    http!(server, "organiser" POST "/events/{guarded}/queue" {});
    let seats = server.seats(&guarded).await;
    check!(holds(&server, &guarded, &[&seats[0]], "bea@example.org", "").await => 403 "queue-pass-needed");
    let strict = Server::with(|options| options.verified_buyers = true);
    let event = strict.event().await;
    let seats = strict.seats(&event).await;
    check!(holds(&strict, &event, &[&seats[0]], "bea@example.org", "").await => 401 "not-signed-in");
}

#[tokio::test]
async fn rate_limited_guest_keeps_existing_hold() {
    let (server, event, seats) = Server::with_seats().await;
    let ask = async || holds(&server, &event, &[&seats[0]], "bea@example.org", KEY).await;
    let held = check!(ask().await => 201);
    // Seats that somebody else has taken don't count.
    for _ in 0..25 {
        check!(holds(&server, &event, &[&seats[0]], "ann@example.org", "").await => 409 "seat-taken");
    }
    let mut last = ask().await;
    while last.status == 201 {
        last = ask().await;
    }
    check!(last => 429 "rate-limited");
    http!(server, token_in(held) GET "/bookings/{held}" => .status == "PENDING");
}

/// Returns the fields of the checkout's form. The address is encoded already.
fn payment_by(email: &str) -> String {
    format!("email={email}&name=Bea&method=pm_card_visa")
}

#[tokio::test]
async fn shop_holds_seats_before_asking_for_buyer() {
    let (server, event, seats) = Server::with_seats().await;
    let mut browser = Browser::new(&server);
    let page = http!(browser, GET "/events/{event}");
    let held = http!(browser, POST "/events/{event}/hold" from page with ("seat={}", seats[0]));
    let booking = location(&held);
    assert!(booking.starts_with("/bookings/"), "{booking}");
    http!(browser, POST "/events/{event}/hold" from page with ("seat={}", seats[0]) => redirects booking);
    let checkout = http!(browser, GET booking
        => has ["Where should we send your tickets?", "pm_card_visa", "id=\"countdown\""]);
    http!(browser, POST "{booking}/pay" from checkout with "method=pm_card_visa" => 422);
    let (mistyped, correct) = (payment_by("bea%40example"), payment_by("bea%40example.org"));
    http!(browser, POST "{booking}/pay" from checkout with mistyped => 422);
    http!(browser, POST "{booking}/pay" from checkout with correct => redirects booking);
    http!(browser, GET booking => text counts {"data:image/png": 1});
    // Nobody else can open the booking, signed in or not.
    let mut other = Browser::new(&server);
    http!(other, GET booking => 303, header["location"] starts "/sign-in");
    sign_up(&mut other, "ann", "/").await;
    http!(other, GET booking => 404);
}

#[tokio::test]
async fn a_guest_who_holds_places_of_two_events_can_buy_both() {
    let (server, venue) = Server::with_venue().await;
    let mut browser = Browser::new(&server);
    let mut bookings = Vec::new();
    for _ in 0..2 {
        let event = server.event_with(&venue, json!({})).await;
        let page = http!(browser, GET "/events/{event}");
        let seat = format!("seat={}", server.seats(&event).await[0]);
        bookings.push(location(&http!(browser, POST "/events/{event}/hold" from page with seat)));
    }
    for booking in &bookings {
        let checkout = http!(browser, GET booking => has "Where should we send your tickets?");
        let payment = payment_by("bea%40example.org");
        http!(browser, POST "{booking}/pay" from checkout with payment => redirects *booking);
    }
    for booking in &bookings {
        http!(browser, GET booking => has "bea@example.org", text counts {"data:image/png": 1});
    }
}

#[tokio::test]
async fn desk_records_buyer_and_deletes_it_on_request() {
    let (server, event, seats) = Server::with_seats().await;
    let base = format!("/events/{event}/bookings");
    let buyer = json!({"name": "Carl Öst", "email": "carl@example.org", "phone": "+46 8 1234",
        "address": "Storgatan 1\n111 22 Stockholm"});
    let held = http!(server, "organiser" POST base {"seatIds": [seats[0]], "buyer": buyer} => 201);
    let path = format!("/bookings/{held}");
    http!(server, "organiser" POST "{path}/confirm-direct" with cash(held.at("/totalAmount"))
        => .buyer.address == "Storgatan 1\n111 22 Stockholm");
    settle(&server).await;
    let link = link_to(&server, "carl@example.org");
    let token = link.trim_start_matches("/orders/").to_owned();
    http!(server, bearer(token) GET path => .status == "CONFIRMED");
    // The booking belongs to the clerk. Its link has none of the clerk's rights, and changes nothing.
    http!(server, bearer(token) POST "{path}/refund" {"reason": "ill"} => 403 "not-allowed");

    // Sellers find the buyer by a part of the name, the number or the street.
    for (words, count) in [("öst", 1), ("%2B46%208", 1), ("storgatan", 1), ("berg", 0)] {
        http!(server, "organiser" GET "{base}?q={words}" => .bookings len count);
    }
    http!(server, "organiser" GET "{base}?format=csv" => has "Carl Öst");

    // A corrected address gets the tickets, and the old link is dead.
    let emails = server.emails().len();
    http!(server, "organiser" PUT "{path}/buyer" {"name": "Carl Öst", "email": "carl@example.net"} => 200);
    server.until_emails(emails + 2).await;
    http!(server, bearer(token) GET path => 401);
    let new = link_to(&server, "carl@example.net").trim_start_matches("/orders/").to_owned();
    http!(server, bearer(new) GET path => 200);
    // Whoever has the new address finds the booking with it.
    http!(server, anyone POST "/auth/booking-links" {"email": "carl@example.net"} => 202);
    server.until_emails(emails + 3).await;

    // Once the buyer is deleted, nothing is known of him any more: no change of the feed ever had his name.
    http!(server, "organiser" DELETE "{path}/buyer" => 204);
    http!(server, "organiser" GET base => lacks "Carl");
    let feed = format!("{:?}", server.cluster.changes(0).await);
    assert!(!feed.contains("Carl") && !feed.contains("carl@"), "{feed}");

    // Staff can't have a customer's own tickets sent to themselves.
    let body = json!({"eventId": event, "seatIds": [seats[1]]});
    let anns = server.pay(&http!(server, "ann" POST "/bookings" with body), "ann").await;
    http!(server, "organiser" PUT "/bookings/{anns}/buyer" {"email": "thief@example.org"} => 403 "not-allowed");
}

#[tokio::test]
async fn sign_out_clears_guest_bookings_from_browser() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], "bea@example.org", "").await;
    pays(&server, &held).await;
    let mut browser = Browser::new(&server);
    sign_up(&mut browser, "ann", "/").await;
    let booking =
        location(&browser.open(&format!("/orders/{}", held.text_at("/orderToken"))).await);
    let tickets = http!(browser, GET booking => 200);
    http!(browser, POST "/sign-out" from tickets => redirects "/");
    http!(browser, GET booking => 303, header["location"] starts "/sign-in");
}

/// Otherwise whoever has a booking could fill any mailbox.
#[tokio::test]
async fn resending_tickets_is_rate_limited_for_buyers_but_not_sellers() {
    let (server, event, seats) = Server::with_seats().await;
    let held = holds(&server, &event, &[&seats[0]], "bea@example.org", "").await;
    pays(&server, &held).await;
    for _ in 0..5 {
        http!(server, token_in(held) POST "/bookings/{held}/resend" => 202);
    }
    http!(server, token_in(held) POST "/bookings/{held}/resend" => 429 "rate-limited");
    http!(server, "organiser" POST "/bookings/{held}/resend" => 202);

    let body = json!({"eventId": event, "seatIds": [seats[1]]});
    let anns = server.pay(&http!(server, "ann" POST "/bookings" with body), "ann").await;
    for number in 0..5 {
        http!(server, "ann" PUT "/bookings/{anns}/buyer" {"email": format!("ann-{number}@example.org")} => 200);
    }
    http!(server, "ann" PUT "/bookings/{anns}/buyer" {"email": "ann-5@example.org"} => 429 "rate-limited");
}
