//! Receipts and credit notes name their buyer, add up, and say what happened.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use rowlock_client::money::Paper;
use rowlock_client::types::{BookingId, BookingState, Named};
use rowlock_client::{key, subject};
use serde_json::{Value, json};

use crate::harness::{Reply, Server, venue_body, visa};
use crate::pdf;
use crate::shop::pages::{self, Browser};

/// Returns an event with balcony seats at 50.00 that include 19 % of tax.
async fn taxed_event(server: &Server, zone: &str) -> String {
    let hall = http!(server, "organiser" POST "/venues" {..venue_body(), "timeZone": zone});
    let prices = json!({"prices": {"Balcony": 50, "Floor": 90}});
    let event = server.event_with(hall.text_at("/id"), prices).await;
    server.set(&event, "taxes", json!({"taxes": [{"name": "VAT", "percent": 19}]})).await;
    event
}

/// Sells a hold at the desk, and returns the booking's id.
async fn sell(server: &Server, held: &Reply, tender: &str, amount: &Value) -> String {
    let id = held.text_at("/bookingId");
    let sale = match tender {
        "complimentary" => json!({"tender": tender, "reason": "press"}),
        _ => json!({"tender": tender, "amount": amount, "reference": "till"}),
    };
    http!(server, "organiser" POST "/bookings/{id}/confirm-direct" with sale => 200);
    id.to_owned()
}

async fn desk_sale(
    server: &Server,
    event: &str,
    seat: usize,
    tender: &str,
    buyer: Value,
) -> String {
    let body = json!({"seatIds": [server.seats(event).await[seat]], "buyer": buyer});
    let held = http!(server, "organiser" POST "/events/{event}/bookings" with body);
    sell(server, &held, tender, held.at("/totalAmount")).await
}

/// Returns the text of a PDF, with `|` between its parts.
pub(super) async fn text(server: &Server, id: &str, query: &str) -> String {
    let file = http!(server, "organiser" GET "/bookings/{id}/receipt.pdf{query}" => 200);
    let text = pdf::text(&file.text).replace(['\u{2068}', '\u{2069}'], "");
    text.lines().filter(|line| !line.is_empty()).collect::<Vec<_>>().join("|")
}

#[tokio::test]
async fn receipts_name_the_buyer_of_guests_accounts_and_desk_sales() {
    let server = Server::new();
    server.add_user("alice").await;
    server.add_user("organiser").await;
    let event = taxed_event(&server, "America/New_York").await;
    let seats = server.seats(&event).await;
    let buyer = json!({"name": "Example Ltd", "email": "a@example.org", "address": "1 Road\nTown"});
    let mut bookings = vec![desk_sale(&server, &event, 0, "invoice", buyer.clone()).await];
    for (seat, who) in [(1, ""), (2, "alice")] {
        let held = http!(server, who POST "/bookings" {"eventId": event, "seatIds": [seats[seat]], "buyer": buyer});
        let token =
            if who.is_empty() { held.text_at("/orderToken") } else { &server.token_of(who) };
        http!(server, bearer(token) POST "/bookings/{held}/payment" with visa(50) => 200);
        bookings.push(held.id());
    }
    for id in &bookings {
        http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => 200);
        for query in ["", "?refund=0"] {
            check!(text(&server, id, query).await => has "Buyer|Example Ltd|1 Road|Town|a@example.org|",
                has "|$50.00|Net amount|$42.02|VAT 19 % on $42.02|$7.98|");
        }
    }
    check!(text(&server, &bookings[0], "").await => has "|On invoice, ");
    // The clerk is not the buyer.
    let nameless = desk_sale(&server, &event, 3, "cash", Value::Null).await;
    assert!(!text(&server, &nameless, "").await.contains("Buyer"));
}

#[tokio::test]
async fn buyer_gives_an_address_in_the_shop() {
    let (server, event) = Server::with_event().await;
    let mut browser = Browser::new(&server);
    let booking = pages::held(&mut browser, &event).await;
    let page = http!(browser, GET booking);
    let fields =
        "email=ann%40example.org&name=Example+Ltd&address=1+Road%0D%0ATown&method=pm_card_visa";
    http!(browser, POST "{booking}/pay" from page with fields => redirects booking);
    let id = booking.strip_prefix("/bookings/").unwrap();
    check!(text(&server, id, "").await => has "Buyer|Example Ltd|1 Road|Town|");
    // The address gives sellers no way to have an account's tickets sent to themselves.
    http!(server, "organiser" PUT "{booking}/buyer" {"email": "seller@example.org"} => 403 "not-allowed");
}

#[tokio::test]
async fn credit_note_says_that_an_earlier_refund_is_listed_without_its_added_tax() {
    let server = Server::new();
    let event = taxed_event(&server, "America/New_York").await;
    let added = json!({"taxes": [{"name": "GST", "percent": 10, "included": false}]});
    server.set(&event, "taxes", added).await;
    let id = desk_sale(&server, &event, 0, "card", json!({"name": "Ann"})).await;
    http!(server, "organiser" POST "/bookings/{id}/refund" {"amount": 11, "reason": "pillar"} => 200);
    http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => 200);
    check!(text(&server, &id, "?refund=1").await => has ["Refunded amount, before added taxes", "$10.00", "$44.00"]);
}

#[tokio::test]
async fn credit_notes_list_the_seat_and_the_kept_fee() {
    let server = Server::new();
    let event = taxed_event(&server, "America/New_York").await;
    server.set(&event, "refund-policy", json!({"hoursBefore": 0, "percent": 50})).await;
    let paid = server.buy(&event, "alice").await;
    let id = paid.text_at("/bookingId");
    http!(server, "alice" POST "/bookings/{id}/refund" {"places": [1], "reason": "ill"} => 200);
    // A return over gRPC leaves no note.
    let (all, alice) = (Named { places: &[], seats: &[] }, subject::user_id("alice"));
    let returned =
        server.cluster.return_places(id.parse().unwrap(), all, "", alice, key::request_key());
    returned.await.unwrap();
    let fee = "|1|$50.00|Return fee that is kept|1|-$25.00|";
    let first = [&format!("seat 2{fee}Refunded|$25.00|")[..], "|Reason: ill|Refunded the way"];
    check!(text(&server, id, "?refund=0").await => has first);
    let second = [&format!("seat 1{fee}")[..], "|Reason: Returned by the customer|"];
    check!(text(&server, id, "?refund=1").await => has second);
    check!(text(&server, id, "").await => has ["seat 1|1|$50.00|", "seat 2|1|$50.00|Total|$100.00"]);
}

#[tokio::test]
async fn credit_note_says_whether_the_desk_has_paid() {
    let server = Server::new();
    let event = taxed_event(&server, "America/New_York").await;
    let mut notes = Vec::new();
    for (seat, is_settled) in [(0, false), (1, true)] {
        let id = desk_sale(&server, &event, seat, "cash", Value::Null).await;
        http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => 200);
        if is_settled {
            http!(server, "organiser" POST "/bookings/{id}/refunds/0/settle" {"reference": "till"});
        }
        notes.push(text(&server, &id, "?refund=0").await);
    }
    assert!(notes[0].ends_with("|To be refunded at the desk"), "{}", notes[0]);
    assert!(!notes[0].contains("Refunded") && notes[1].ends_with("|Refunded at the desk"));
    let gift = desk_sale(&server, &event, 2, "complimentary", Value::Null).await;
    http!(server, "organiser" GET "/bookings/{gift}/receipts" => 200, .receipts == []);
    http!(server, "organiser" GET "/bookings/{gift}/receipt.pdf" => 409 "booking-state-conflict");
}

#[tokio::test]
async fn german_credit_note_is_all_german_and_an_issued_one_stays() {
    let server = Server::new();
    let event = taxed_event(&server, "Europe/Berlin").await;
    let new = desk_sale(&server, &event, 0, "cash", Value::Null).await;
    let old = desk_sale(&server, &event, 1, "cash", Value::Null).await;
    http!(server, "organiser" POST "/events/{event}/cancel" => 200);
    let issued = json!({"issuedMs": 1_700_000_000_000_u64, "currency": "EUR", "language": "de",
        "total": 5000, "taxes": [{"name": "VAT", "rate": 19_000, "gross": 5000, "tax": 798}]});
    let issued = Paper { place: 2 << 16, content: issued.to_string().into_bytes() };
    server.cluster.keep_paper(old.parse().unwrap(), issued).await.unwrap();
    let parts = ["Rechnungskorrektur ", "Platz 1|1|", "|Grund: Die Veranstaltung wurde abgesagt|"];
    check!(text(&server, &new, "?refund=0").await => has parts);
    let parts = ["Gutschrift 2023-00001|", "|Erstattet|50,00 €|VAT 19 % in 50,00 €|7,98 €"];
    check!(text(&server, &old, "?refund=0").await => has parts);
}

/// Something that happens to a sold booking. The inventory may refuse it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Return,
    ReturnOverGrpc,
    RefundPlace,
    RefundAll,
    RefundInCash,
    RefundAmount,
    ExchangeCheaper,
    ExchangeDearer,
    Chargeback,
    IssueReceipts,
}

const STEPS: [Step; 10] = [
    Step::Return,
    Step::ReturnOverGrpc,
    Step::RefundPlace,
    Step::RefundAll,
    Step::RefundInCash,
    Step::RefundAmount,
    Step::ExchangeCheaper,
    Step::ExchangeDearer,
    Step::Chargeback,
    Step::IssueReceipts,
];

/// The terms of an event, a sale of two balcony seats and one on the floor, and what follows.
#[derive(Debug)]
struct Story {
    cents: u32,
    taxes: Value,
    fees: Value,
    has_discount: bool,
    tender: &'static str,
    steps: Vec<Step>,
}

fn stories() -> impl Strategy<Value = Story> {
    let gst = json!({"name": "GST", "percent": 5, "included": false});
    let qst = json!({"name": "QST", "percent": 9.975, "included": false, "additional": true});
    let low = json!({"name": "Low", "percent": 7, "categories": ["Floor"]});
    let vat = json!({"name": "VAT", "percent": 19});
    let taxes = vec![json!([]), json!([vat]), json!([gst]), json!([gst, qst]), json!([low, vat])];
    let fees = vec![
        json!([]),
        json!([{"name": "Service", "percent": 2.5}]),
        json!([{"name": "Print", "perPlace": 0.3}, {"name": "Post", "perBooking": 1.99}]),
    ];
    let tenders = vec!["online", "online", "online", "cash", "cash", "card", "invoice"];
    let steps = prop::collection::vec(prop::sample::select(STEPS.to_vec()), 1..5);
    let (taxes, fees) = (prop::sample::select(taxes), prop::sample::select(fees));
    (1_000..5_000_u32, taxes, fees, any::<bool>(), prop::sample::select(tenders), steps).prop_map(
        |(cents, taxes, fees, has_discount, tender, steps)| Story {
            cents,
            taxes,
            fees,
            has_discount,
            tender,
            steps,
        },
    )
}

/// Sets up the story's event in Swiss francs, whose cash is rounded, and returns the sold booking and the seats.
async fn begin(server: &Server, venue: &str, story: &Story) -> (String, Vec<String>) {
    let prices = json!({"Balcony": f64::from(story.cents) / 100.0, "Floor": 77.77});
    let event = server.event_with(venue, json!({"currency": "CHF", "prices": prices})).await;
    server.set(&event, "fees", json!({"fees": story.fees})).await;
    server.set(&event, "taxes", json!({"taxes": story.taxes})).await;
    server.set(&event, "refund-policy", json!({"hoursBefore": 0, "percent": 30})).await;
    let seats = server.seats(&event).await;
    let body = json!({"eventId": event, "seatIds": [seats[0], seats[1], seats[3]]});
    let mut held = http!(server, "alice" POST "/bookings" with body);
    let id = held.id();
    if story.has_discount {
        http!(server, "organiser" POST "/events/{event}/promotions" {"code": "WELCOME", "percent": 15});
        held = http!(server, "alice" POST "/bookings/{id}/promotion" {"code": "WELCOME"});
    }
    let due = held.at("/totalAmount").as_f64().expect(&held.text);
    match story.tender {
        "online" => drop(server.pay(&held, "alice").await),
        "cash" => drop(sell(server, &held, "cash", &json!((due * 20.0).round() / 20.0)).await),
        other => drop(sell(server, &held, other, &json!(due)).await),
    }
    (id, seats)
}

/// Returns true if the step was carried out.
async fn take(server: &Server, id: &str, seats: &[String], step: Step) -> bool {
    let reply = match step {
        Step::Return => {
            http!(server, "alice" POST "/bookings/{id}/refund" {"places": [0], "reason": "a"})
        }
        Step::ReturnOverGrpc => {
            let (place, alice) = (Named { places: &[1], seats: &[] }, subject::user_id("alice"));
            let id = id.parse().unwrap();
            let returned = server.cluster.return_places(id, place, "", alice, key::request_key());
            return returned.await.is_ok();
        }
        Step::RefundPlace => {
            http!(server, "organiser" POST "/bookings/{id}/refund" {"places": [2], "reason": "b"})
        }
        Step::RefundAll => http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "c"}),
        Step::RefundInCash => {
            http!(server, "organiser" POST "/bookings/{id}/refund" {"places": [1], "tender": "cash", "reason": "d"})
        }
        Step::RefundAmount => {
            http!(server, "organiser" POST "/bookings/{id}/refund" {"amount": 7.77, "reason": "e"})
        }
        Step::ExchangeCheaper => {
            http!(server, "organiser" POST "/bookings/{id}/exchange" {"seatIds": [seats[2]], "givePlaces": [2]})
        }
        Step::ExchangeDearer => {
            let body = json!({"seatIds": [seats[4]], "givePlaces": [0]});
            let asked = http!(server, "organiser" POST "/bookings/{id}/exchange" with body);
            let paid =
                json!({"tender": "card", "amount": asked.at("/difference"), "reference": "x"});
            http!(server, "organiser" POST "/bookings/{id}/exchange" {..body, "paid": paid})
        }
        Step::Chargeback => {
            http!(server, "organiser" POST "/bookings/{id}/chargebacks" {"reference": "x", "amount": 5, "reason": "f"})
        }
        Step::IssueReceipts => http!(server, "organiser" GET "/bookings/{id}/receipts"),
    };
    reply.status.is_success()
}

#[tokio::test]
async fn lines_and_taxes_add_up_for_every_kind_of_sale_and_refund() {
    let server = Server::new().without_search();
    let (venue, mut runner) = (server.venue().await, TestRunner::deterministic());
    let (mut steps_taken, mut descriptions) = (BTreeSet::new(), BTreeSet::new());
    for _ in 0..40 {
        let story = stories().new_tree(&mut runner).unwrap().current();
        let (id, seats) = begin(&server, &venue, &story).await;
        let (booking, mut taken): (BookingId, _) = (id.parse().unwrap(), BTreeSet::new());
        let mut issued = Vec::new();
        for &step in story.steps.iter().chain(&[Step::IssueReceipts]) {
            if take(&server, &id, &seats, step).await {
                taken.insert(step);
            }
            let now = server.cluster.papers(booking).await.unwrap().value;
            assert!(now.starts_with(&issued), "an issued receipt changed: {story:?}");
            issued = now;
        }
        // The taxes of receipts less those of credit notes, by name, must be those of the booking now.
        let (mut taxes, mut kept_fees) = (BTreeMap::<String, i64>::new(), 0);
        for paper in issued.iter().filter(|paper| paper.place < 3 << 16) {
            let content: Value = serde_json::from_slice(&paper.content).unwrap();
            let about = format!("{content} {story:?}");
            let lines = content["lines"].as_array().unwrap();
            let amount = |line: &Value| line["amount"].as_i64().unwrap();
            assert_eq!(lines.iter().map(amount).sum::<i64>(), content["total"], "{about}");
            for line in lines {
                let description = line["description"].as_str().unwrap();
                let needs = match description {
                    "Already paid back by the bank (chargeback)" => Step::Chargeback,
                    "Tickets that were returned or exchanged since" | "Returned tickets" => {
                        Step::ReturnOverGrpc
                    }
                    "Refunded with another credit note" => Step::ExchangeDearer,
                    "Refunded amount" | "Refunded amount, before added taxes" => Step::RefundAmount,
                    _ => Step::IssueReceipts,
                };
                assert!(
                    taken.contains(&needs) && description != "Complimentary",
                    "{description}: {about}"
                );
                kept_fees -=
                    if description == "Return fee that is kept" { amount(line) } else { 0 };
                descriptions.insert(description.to_owned());
            }
            let sign = if paper.place < 2 << 16 { 1 } else { -1 };
            for tax in content["taxes"].as_array().unwrap() {
                let name = tax["name"].as_str().unwrap().to_owned();
                *taxes.entry(name).or_default() += sign * tax["tax"].as_i64().unwrap();
            }
        }
        let now = server.cluster.booking(booking).await.unwrap().value;
        if now.extras.refunds.iter().all(|refund| refund.amount > 0) {
            for tax in now.extras.taxes.iter().filter(|_| now.state == BookingState::Confirmed) {
                *taxes.entry(tax.name.to_string()).or_default() -= tax.tax;
            }
            assert!(taxes.values().all(|left| *left == 0), "{taxes:?} {story:?}");
            let fees = now.extras.money.map_or(0, |money| money.return_fees);
            let is_reduced = taken.contains(&Step::RefundAmount);
            assert!(is_reduced || u64::try_from(kept_fees) == Ok(fees), "{kept_fees} {story:?}");
        }
        steps_taken.extend(taken);
    }
    assert_eq!(Vec::from_iter(steps_taken), STEPS);
    for line in ["Cash rounding", "QST 9.975 %", "Discount WELCOME", "Return fee that is kept"] {
        assert!(descriptions.contains(line), "{line} is not in {descriptions:?}");
    }
}

#[tokio::test]
async fn receipt_of_a_season_ticket_names_its_concession() {
    let server = &Server::new();
    let season = crate::seasons::concessions::season_with_concession(server).await;
    let seats = server.seats(&season.events[0]).await;
    let held = http!(server, "organiser" POST ("/seasons/{}/desk-bookings", season.id)
        {"seatIds": [seats[0]], "ticketTypes": ["Reduced"]} => 201);

    let id = sell(server, &held, "cash", held.at("/totalAmount")).await;
    check!(text(server, &id, "").await => has "seat 1, Reduced");
}
