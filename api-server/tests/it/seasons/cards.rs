//! Season cards: what they stand for, how they are replaced, and what the door says about them.

use std::sync::atomic::Ordering::SeqCst;

use api_documents::tickets::png;
use rowlock_client::imports::barcode_hash;
use rowlock_proto::version::ClusterVersion;
use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::harness::{Reply, Server, cash, wait_for};
use crate::mime::Part;
use crate::support::door_links::House;
use crate::support::seasons::{Season, Subscriber, body, in_days};

const BEA: &str = "bea@example.org";

fn hash(card: &str, event: &str) -> String {
    hex::encode(barcode_hash(event.parse().unwrap(), card))
}

async fn door_list(server: &Server, event: &str) -> Reply {
    http!(server, "organiser" GET "/events/{event}/door-list" => 200)
}

/// Returns the entry with which an offline door refuses a card.
async fn listed_refusal(server: &Server, card: &str, event: &str) -> Value {
    let (list, hash) = (door_list(server, event).await, hash(card, event));
    assert!(!list.at("/tickets").to_string().contains(&hash), "the card is listed as valid");
    list.list("/ended").iter().find(|row| row["cardHash"] == hash).unwrap().clone()
}

async fn scan(server: &Server, card: &str, event: &str) -> Reply {
    http!(server, "organiser" POST "/tickets/redeem" {"code": card, "eventId": event, "door": "North"})
}

/// Returns the hold of a season ticket that Bea has bought as a guest.
async fn buy_as_guest(season: &Season<'_>) -> Reply {
    let server = season.server;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, anyone POST ("/seasons/{}/bookings", season.id)
        {"seatIds": seats[..1], "buyer": {"email": BEA, "name": "Bea Berg"}} => 201);
    server.pay_as(&held, held.token()).await;
    held
}

async fn card_behind(server: &Server, booking: &str, token: &str) -> String {
    let view = http!(server, bearer(token) GET "/bookings/{booking}/season" => 200, .cards len 1);
    view.text_at("/cards/0/code").to_owned()
}

fn tokens_in(text: &str) -> Vec<String> {
    let token = |rest: &str| rest.split(['"', ' ', '\r', '\n']).next().unwrap().to_owned();
    text.split("/orders/").skip(1).map(token).collect()
}

/// Returns the other dates' tokens on the page of a guest's order.
async fn tokens_on_page(server: &Server, booking: &str, token: &str) -> Vec<String> {
    let cookie = format!("__Host-rowlock_order={token}; rowlock_order={token}");
    tokens_in(&http!(server, anyone GET root "/bookings/{booking}" ["cookie": cookie]).text)
}

/// Waits for the email that brings new cards.
async fn email_with_new_card(server: &Server, to: &str) -> Part {
    wait_for("the new card", async || {
        let mut emails = server.emails().into_iter().map(|email| Part::parse(&email));
        emails.find(|email| {
            email.header("To").contains(to) && email.text("text/plain").contains("was replaced")
        })
    })
    .await
}

/// Waits for the email with this subject, and returns its text without line breaks.
async fn text_of_email(server: &Server, subject: &str) -> String {
    let email = wait_for("the email", async || {
        let mut emails = server.emails().into_iter().map(|email| Part::parse(&email));
        emails.find(|email| email.header("Subject").starts_with(subject))
    })
    .await;
    Vec::from_iter(email.text("text/plain").split_whitespace()).join(" ")
}

fn shows_code(email: &Part, code: &str) -> bool {
    email.all("image/").iter().any(|picture| picture.bytes == png(code).unwrap())
}

#[tokio::test]
async fn card_admits_to_the_seat_that_its_owner_holds_that_night() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (card, other) = (alice.card().await, server.event().await);

    alice.exchange(0, 2).await;
    check!(alice.scan(&card, 0).await => 200, .seat.seatNumber == "3");

    let moved = alice.move_to(1, &other, 1).await;
    check!(alice.scan_at(&card, &other).await => 200, .seat.seatNumber == "2");
    http!(server, "alice" GET "/bookings/{moved}/season" => .cards len 1, .cards[0].code == card, .cards[0].eventIds len 3);
    http!(server, "alice" GET "/bookings/{moved}/season-cards.pdf" => 200);
    // The desk has sold the move, but not the season ticket.
    http!(server, "organiser" GET "/bookings/{moved}/season" => 200, .cards len 0);

    let ticket = alice.send(2).await;
    check!(alice.scan(&card, 2).await => 409);
    http!(server, "alice" POST "/tickets/{ticket}/take-back" => success);
    check!(alice.scan(&card, 2).await => 200, .ticketId == ticket);

    // A scanner would take an `oldBarcodeHash` for the ticket's first code.
    let event = &season.events[2];
    check!(door_list(server, event).await => .tickets[0].cardHash == hash(&card, event), .tickets[0] omits "oldBarcodeHash");
}

#[tokio::test]
async fn card_shows_the_seat_of_most_dates_to_come() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;

    alice.exchange(0, 2).await;
    check!(alice.view().await => .cards[0].seat.seatNumber == "1");
    alice.exchange(2, 2).await;
    check!(alice.view().await => .cards[0].seat.seatNumber == "3");
}

#[tokio::test]
async fn refusal_of_a_card_has_its_reason_the_name_and_the_seat() {
    let server = &Server::new();
    let season = Season::of_dates(server, 4).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (card, other) = (alice.card().await, server.event().await);
    alice.send(0).await;
    alice.refund(1).await;
    alice.move_to(2, &other, 1).await;

    let expect = async |date: usize, code: &str, reason: &str| {
        check!(alice.scan(&card, date).await => 409, .code == code, .cardReason == reason, .name == "alice@…", .seat.seatNumber == "1");
        let listed = listed_refusal(server, &card, &season.events[date]).await;
        check!(listed => .refusal == code, .cardReason == reason, .name == "alice@…", .seat.seatNumber == "1");
    };
    expect(0, "ticket-replaced", "TRANSFERRED").await;
    expect(1, "ticket-void", "REFUNDED").await;
    expect(2, "ticket-void", "MOVED").await;
    check!(alice.scan(&card, 2).await => .movedTo.eventId == other);

    check!(scan(server, &card, &other).await => 200);
    check!(scan(server, &card, &other).await => 409 "ticket-redeemed", .name == "alice@…", .seat.seatNumber == "2");

    alice.report_loss(3).await;
    expect(3, "ticket-replaced", "REPLACED").await;
    check!(alice.scan(&card, 3).await => .reason == "NEW_CODES");
}

#[tokio::test]
async fn refusal_of_a_card_names_a_chargeback_until_that_is_reversed() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (card, booking) = (alice.card().await, alice.booking(0));

    http!(server, "organiser" POST "/bookings/{booking}/chargebacks"
        {"reference": "case", "amount": 100, "reason": "fraud", "voidTickets": true} => 200);
    for event in &season.events {
        check!(scan(server, &card, event).await => 409 "ticket-void", .cardReason == "CHARGEBACK", .name == "alice@…");
        check!(listed_refusal(server, &card, event).await => .refusal == "ticket-void", .cardReason == "CHARGEBACK");
    }

    http!(server, "organiser" POST "/bookings/{booking}/chargebacks/case/reverse" => 200);
    check!(alice.scan(&card, 1).await => 200);
}

#[tokio::test]
async fn door_list_says_that_the_order_of_a_card_is_under_review() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let event = &season.events[0];
    http!(server, "organiser" PUT "/events/{event}/risk" {"lookFrom": 40} => 200);
    let held = season.hold("alice", &[0]).await;
    http!(server, "alice" POST "/bookings/{held}/payment" {"paymentMethodId": "pm_card_riskLevelElevated", "amount": 100} => 200);

    let list = door_list(server, event).await;
    let listed =
        list.list("/ended").iter().find(|row| row["cardHash"].is_string()).unwrap().clone();
    check!(listed => .refusal == "order-under-review", .cardReason == null);
}

#[tokio::test]
async fn email_about_one_date_says_that_the_card_admits_to_it() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let other = server.event().await;
    let note = "You can also show your season card at the door.";

    alice.exchange(0, 2).await;
    server.send_emails().await;
    check!(text_of_email(server, "Your seats have changed").await => has note);

    alice.move_to(1, &other, 1).await;
    server.send_emails().await;
    check!(text_of_email(server, "Your tickets for the new date").await => has note);
}

#[tokio::test]
async fn p7_replaced_card_does_not_let_its_finder_in_on_a_used_ticket() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (lost, event) = (alice.card().await, &season.events[0]);
    let admitted = check!(scan(server, &lost, event).await => 200);

    let new = alice.report_loss(0).await.remove(0);
    http!(server, "organiser" POST "/tickets/leave" {"ticketId": admitted.at("/ticketId"), "door": "North"} => 200);

    check!(scan(server, &lost, event).await => 409 "ticket-replaced", .cardReason == "REPLACED");
    check!(listed_refusal(server, &lost, event).await => .cardReason == "REPLACED");
    let upload = |id: &str, card: &str| json!({"scanId": id, "code": card, "door": "West", "scannedAt": in_days(server, 0)});
    http!(server, "organiser" POST "/events/{event}/scans" {"scans": [upload("a", &lost), upload("b", &new)]}
        => .results[*].status == ["REPLACED", "ADMITTED"]);
}

#[tokio::test]
async fn no_earlier_card_admits_however_often_it_was_replaced() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;

    let mut cards = vec![alice.card().await];
    for _ in 0..5 {
        cards.extend(alice.report_loss(0).await);
    }
    let current = cards.pop().unwrap();

    check!(alice.scan(&cards[0], 1).await => 409, .cardReason == "REPLACED");
    for card in &cards {
        assert!(alice.scan(card, 1).await.status.is_client_error());
    }
    check!(alice.scan(&current, 1).await => 200);
}

#[tokio::test]
async fn card_that_ended_under_version_3_does_not_come_back_after_the_upgrade() {
    // Only an API server can write a season. Until the raise, this one needs only commands that version 3 has.
    let server = &Server::of_cluster(&Cluster::at_version(ClusterVersion::V3), |_| {});
    let season = Season::of_dates(server, 5).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (lost, other) = (alice.card().await, server.event().await);
    alice.exchange(0, 2).await;
    let sent_before = alice.send(1).await;
    // New codes were stored as transfers to the buyer, which ended her card and gave her no other.
    for date in 2..5 {
        server.cluster.renew_first_code(alice.booking(date)).await;
    }

    server.cluster.finalize().await;
    alice.exchange(0, 1).await;
    alice.exchange(2, 2).await;
    for ticket in [sent_before, alice.send(3).await] {
        http!(server, "alice" POST "/tickets/{ticket}/take-back" => success);
    }
    alice.move_to(4, &other, 0).await;

    for (date, reason) in ["EXCHANGED", "ENDED", "ENDED", "ENDED", "MOVED"].into_iter().enumerate()
    {
        check!(alice.scan(&lost, date).await => 409, .cardReason == reason);
        check!(listed_refusal(server, &lost, &season.events[date]).await => .cardReason == reason);
    }
    check!(alice.scan_at(&lost, &other).await => 404 "ticket-not-found");
    check!(alice.view().await => .cards len 0);
    server.send_emails().await;
    check!(text_of_email(server, "Your tickets for the new date").await
        => has "Show these tickets at the door instead of your season card.");

    let new = alice.report_loss(0).await.remove(0);
    for event in season.events[..4].iter().chain([&other]) {
        check!(alice.scan_at(&new, event).await => 200);
        assert!(alice.scan_at(&lost, event).await.status.is_client_error());
    }
}

#[tokio::test]
async fn card_admits_one_person_on_a_night_to_which_a_second_ticket_was_moved() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (card, event) = (alice.card().await, &season.events[1]);
    alice.move_to(0, event, 2).await;

    // Each booking is on a page of its own.
    let listed_seats = async || {
        let pages = server.pages(&format!("/events/{event}/door-list?limit=1"), "organiser").await;
        let tickets = pages.iter().flat_map(|page| page.list("/tickets"));
        let with_card = tickets.filter(|ticket| ticket["cardHash"].is_string());
        Vec::from_iter(with_card.map(|ticket| ticket["seat"]["seatNumber"].clone()))
    };
    check!(alice.scan(&card, 1).await => 200, .seat.seatNumber == "1");
    assert_eq!(listed_seats().await, ["1"]);

    alice.refund(1).await;
    check!(alice.scan(&card, 1).await => 200, .seat.seatNumber == "3");
    assert_eq!(listed_seats().await, ["3"]);
    assert!(!door_list(server, event).await.at("/ended").to_string().contains(&hash(&card, event)));
}

#[tokio::test]
async fn p4_repeated_scan_of_a_card_succeeds_and_uses_no_other_ticket() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let card = alice.card().await;
    let scan = async |date: usize| {
        let key = format!("scan-{date}");
        http!(server, "organiser" POST "/tickets/redeem" key key {"code": card, "eventId": season.events[date], "door": "North"})
    };

    let first = check!(scan(0).await => 200);
    http!(server, "organiser" POST ("/tickets/{}/unredeem", first.text_at("/ticketId")) => 200);
    alice.exchange(0, 2).await;
    check!(scan(0).await => 200, .ticketId == first.at("/ticketId"), .status == "VALID");
    check!(alice.scan(&card, 0).await => 200, .seat.seatNumber == "3");

    check!(scan(1).await => 200);
    alice.report_loss(2).await;
    check!(scan(1).await => 200, .laterRefusal == "ticket-replaced");
}

#[tokio::test]
async fn reference_on_the_card_finds_the_ticket_of_each_date() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let alice = Subscriber::new(&season, &[0]).await;
    let (reference, other) = (alice.ticket.at("/bookingReference"), server.event().await);
    let give_reference = async |event: &str| http!(server, "organiser" POST "/tickets/redeem" {"bookingReference": reference, "eventId": event, "door": "North"});

    check!(give_reference(&other).await => 409 "ticket-of-another-event");
    alice.exchange(1, 2).await;
    alice.move_to(2, &other, 1).await;

    for (event, seat) in [(&season.events[1], "3"), (&other, "2")] {
        check!(door_list(server, event).await => .tickets[0].seasonReference == reference);
        check!(give_reference(event).await => 200, .eventId == event, .seat.seatNumber == seat);
    }
    check!(give_reference(&season.events[2]).await => 409 "ticket-void", .movedTo.eventId == other);
}

#[tokio::test]
async fn door_link_of_a_later_date_takes_the_reference_on_the_card() {
    let house = House::new().await;
    let (server, [first, later]) = (&house.server, &house.events);
    let id = http!(server, "olga" POST "/seasons" with body(&house.events) => 201).id();
    let ticket = Season { server, id, events: house.events.to_vec() }.buy("alice", &[0]).await;
    let event = if ticket.text_at("/dates/0/eventId") == first { later } else { first };

    let link = house.create("", json!({"eventId": event})).await;
    http!(server, token_in(link) POST "/tickets/redeem" {"bookingReference": ticket.at("/bookingReference"), "door": "North"}
        => 200, .eventId == event);
}

#[tokio::test]
async fn guest_gets_the_new_card_by_email_and_keeps_the_links_to_all_dates() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let held = buy_as_guest(&season).await;
    let lost = card_behind(server, &held.id(), held.token()).await;

    let renewed = http!(server, bearer(held.token()) POST "/bookings/{held}/new-codes" => 200);
    let token = renewed.text_at("/orderToken");
    let new = card_behind(server, &held.id(), token).await;

    let email = email_with_new_card(server, BEA).await;
    assert!(shows_code(&email, &new) && !shows_code(&email, &lost));
    assert_eq!(email.all("application/pdf").len(), 1);

    let tokens = tokens_on_page(server, &held.id(), token).await;
    assert_eq!(tokens.len(), 2);
    for (date, token) in (1..).zip(tokens) {
        let booking = held.text_at(&format!("/dates/{date}/bookingId"));
        assert_eq!(card_behind(server, booking, &token).await, new);
    }
}

#[tokio::test]
async fn corrected_address_gets_the_new_card() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let held = buy_as_guest(&season).await;
    let old = card_behind(server, &held.id(), held.token()).await;

    http!(server, "organiser" PUT "/bookings/{held}/buyer" {"email": "right@example.org"} => success);
    let email = email_with_new_card(server, "right@").await;
    let token = &tokens_in(&email.text("text/plain"))[0];
    let booking = api_app::auth::orders::booking_of_token(token).unwrap().to_string();
    let new = card_behind(server, &booking, token).await;

    assert!(shows_code(&email, &new));
    for event in &season.events {
        check!(scan(server, &old, event).await => 409, .cardReason == "REPLACED", .reason == "ADDRESS_CHANGED");
        check!(scan(server, &new, event).await => 200);
    }
}

#[tokio::test]
async fn old_link_leads_to_no_new_card_or_link_while_new_codes_are_half_done() {
    let first = Server::new();
    let held = buy_as_guest(&Season::open(&first).await).await;
    let lost = card_behind(&first, &held.id(), held.token()).await;
    let mut old_tokens = tokens_on_page(&first, &held.id(), held.token()).await;
    old_tokens.insert(0, held.token().to_owned());

    let mut was_half_done = false;
    for commands in 1..20 {
        let server = &Server::of_cluster(&first.cluster.copy(), |_| {});
        let commands_left = &server.cluster.faults.commands_left;
        commands_left.store(commands, SeqCst);
        let renewed = http!(server, bearer(held.token()) POST "/bookings/{held}/new-codes");
        commands_left.store(u64::MAX, SeqCst);
        if renewed.status.is_success() {
            return assert!(was_half_done);
        }

        let mut open_links = 0;
        for (booking, token) in held.texts("/dates/*/bookingId").iter().zip(&old_tokens) {
            let view = http!(server, bearer(token) GET "/bookings/{booking}/season");
            if view.status.is_success() {
                open_links += 1;
                assert!(view.list("/cards").iter().all(|card| card["code"] == lost), "{commands}");
                let linked = tokens_on_page(server, booking, token).await;
                assert!(linked.iter().all(|token| old_tokens.contains(token)), "{commands}");
            }
        }
        was_half_done |= (1..3).contains(&open_links);
    }
    panic!("the request never ended");
}

#[tokio::test]
async fn desk_replaces_and_prints_the_card_of_a_subscriber_without_email() {
    let server = &Server::new();
    let season = Season::open(server).await;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": seats[..1], "buyer": {"name": "Dee Dahl"}} => 201);
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with cash(100) => 200);
    let token = server.token_of("organiser");
    let lost = card_behind(server, &held.id(), &token).await;

    http!(server, "organiser" POST "/bookings/{held}/new-codes" => 200);
    let new = card_behind(server, &held.id(), &token).await;
    http!(server, "organiser" GET "/bookings/{held}/season-cards.pdf" => 200);

    for event in &season.events {
        check!(scan(server, &lost, event).await => 409, .cardReason == "REPLACED", .name == "Dee Dahl");
        check!(scan(server, &new, event).await => 200);
    }
}
