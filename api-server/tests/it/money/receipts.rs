//! Receipts and credit notes.

use std::sync::Arc;

use api_payments::sandbox::Sandbox;
use rowlock_client::money::Paper;
use rowlock_client::types::BookingId;
use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::pdf;

async fn sold(server: &Server, event: &str, seat: &str, who: &str) -> String {
    let booked = http!(server, who POST "/bookings" {"eventId": event, "seatIds": [seat]});
    server.pay(&booked, who).await.id()
}

async fn papers(server: &Server, booking: &str, who: &str) -> Reply {
    http!(server, who GET "/bookings/{booking}/receipts" => 200)
}

fn number(reply: &Reply, place: usize) -> u32 {
    let number = reply.text_at(&format!("/receipts/{place}/number"));
    number.split_once('-').expect("year-number").1.parse().unwrap()
}

#[tokio::test]
async fn receipt_is_immutable_and_refunds_get_credit_notes() {
    let (server, event) = Server::with_event().await;
    let booked = server.book(&event, "alice").await;
    let id = booked.text_at("/bookingId");
    let path = format!("/bookings/{id}/receipt.pdf");
    http!(server, "alice" GET path => 409 "booking-state-conflict");
    server.pay(&booked, "alice").await;
    let first = http!(server, "alice" GET path => header["content-type"] == "application/pdf", text starts "%PDF-1.7");
    http!(server, "bob" GET path => 404 "booking-not-found");
    http!(server, "door" GET path => 404 "booking-not-found");
    http!(server, "organiser" PATCH "/events/{event}" {"name": "Another name", "date": "2099-12-20T18:00:00Z"} => 200);
    for places in [json!([0]), json!([1])] {
        http!(server, "organiser" POST "/bookings/{id}/refund" {"places": places, "reason": "ill"} => 200);
        http!(server, "organiser" GET path => text == first.text);
    }
    let all = papers(&server, id, "alice").await;
    let rows = all.list("/receipts");
    check!(all
        => .receipts[*].kind == ["RECEIPT", "CREDIT_NOTE", "CREDIT_NOTE"], .receipts[*].amount == [160.0, 80.0, 80.0]);
    assert_eq!([0, 1, 2].map(|place| number(&all, place)), [1, 2, 3]);
    for row in &rows[1..] {
        assert_eq!(row["corrects"], rows[0]["number"]);
        let path = row["downloadUrl"].as_str().unwrap().strip_prefix("/api/v1").unwrap();
        http!(server, "alice" GET path => 200, text != first.text);
    }
    http!(server, "alice" GET "{path}?refund=7" => 404 "refund-not-found");
}

#[tokio::test]
async fn receipts_format_amounts_in_their_language() {
    let (server, venue) = Server::with_venue().await;
    for (currency, sum) in [("EUR", "€1,600.00"), ("HUF", "HUF 1,600"), ("KWD", "KWD 1,600.000")]
    {
        let changes = json!({"currency": currency, "prices": {"Balcony": 800, "Floor": 900}});
        let event = server.event_with(&venue, changes).await;
        let paid = server.buy(&event, "alice").await;
        let text = pdf::text(&http!(server, "alice" GET "/bookings/{paid}/receipt.pdf").text);
        assert!(text.lines().any(|line| line == sum), "{text}");
    }
}

#[tokio::test]
async fn receipt_numbers_have_no_gaps_when_two_servers_issue_concurrently() {
    let server = Server::new();
    let books = Arc::new(Sandbox::open(&server.ledger()).unwrap());
    let other = Server::over(server.cluster.clone(), books);
    let event = server.event().await;
    let mut bookings = Vec::new();
    for seat in server.seats(&event).await {
        bookings.push(sold(&server, &event, &seat, "alice").await);
    }
    // A server died after it had stored the first receipt, and before that receipt had a number.
    let id: BookingId = bookings[0].parse().unwrap();
    let content = br#"{"issuedMs": 1700000000000, "currency": "USD", "total": 8000}"#.to_vec();
    server.cluster.keep_paper(id, Paper { place: 0, content }).await.unwrap();
    let cases = bookings.iter().flat_map(|id| [(&server, id), (&other, id), (&server, id)]);
    let cases = cases.map(|(server, id)| papers(server, id, "alice"));
    let all = futures_util::future::join_all(cases).await;
    for same in all.chunks(3) {
        assert!(same.iter().all(|reply| reply.json["receipts"] == same[0].json["receipts"]));
    }
    // That receipt is of another year than the rest.
    check!(&all[0] => .receipts[0].number == "2023-00001");
    let mut numbers: Vec<u32> = all.chunks(3).skip(1).map(|same| number(&same[0], 0)).collect();
    numbers.sort_unstable();
    assert_eq!(numbers, (1..=4).collect::<Vec<u32>>());
}

#[tokio::test]
async fn seller_sets_legal_details_for_receipts() {
    let server = Server::with(|options| options.seller = String::new());
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let id = sold(&server, &event, &seats[0], "alice").await;
    http!(server, "alice" GET "/bookings/{id}/receipts" => 409 "booking-state-conflict");
    let made = http!(server, "organiser" POST "/organisations" {"name": "Apex"});
    let organisation = made.text_at("/id");
    let path = format!("/organisations/{organisation}");
    http!(server, "organiser" PATCH path {"termsUrl": "javascript:alert(1)"} => 422 "invalid");
    http!(server, "organiser" PATCH path {"email": "nobody"} => 422 "invalid");
    http!(server, "organiser" PATCH path {"taxId": "a\nb"} => 422 "invalid");
    // A French SIRET always passes Luhn's check, and the second begins like a Diners Club card.
    for siret in ["73282932000074", "38000000000006", "SIRET 732 829 320 00074"] {
        http!(server, "organiser" PATCH path {"taxId": siret} => .taxId == siret);
    }
    http!(server, "organiser" PATCH path {"address": "SIRET 732 829 320 00074"} => 200);
    http!(server, "organiser" PATCH path {"address": "x".repeat(1025)} => 422 "invalid");
    let legal = json!({"legalName": "Apex Ltd", "address": "1 Road\nGraz", "taxId": "ATU1"});
    http!(server, "organiser" PATCH path with legal => .name == "Apex", .address == "1 Road\nGraz");
    // Fields that are not named stay.
    let now = http!(server, "organiser" PATCH path {"name": "Apex & Sons", "taxId": ""}
        => .name == "Apex & Sons", .legalName == "Apex Ltd", json omits "taxId");
    http!(server, "organiser" GET path => json == now.json);
    let owned = json!({"organisationId": organisation});
    let venue = server.venue().await;
    let event = server.event_by("organiser", &venue, owned).await;
    let seats = server.seats(&event).await;
    let id = sold(&server, &event, &seats[0], "alice").await;
    assert_eq!(number(&papers(&server, &id, "alice").await, 0), 1);
}

/// | | paid | 10 % in it |
/// |---|---:|---:|
/// | two in the balcony | 160.00 | 14.55 |
/// | one moves to the floor | 170.00 | 15.45 |
/// | both are given back | 330.00 | 30.00 |
#[tokio::test]
async fn exchange_receipts_have_their_own_taxes() {
    let (server, event) = Server::with_event().await;
    http!(server, "organiser" PUT "/events/{event}/taxes" {"taxes": [{"name": "VAT", "percent": 10}]} => 200);
    let id = &server.buy(&event, "alice").await.id();
    let seats = server.seats(&event).await;
    let paid = json!({"tender": "card", "amount": 170, "reference": "till-7"});
    let other = json!({"seatIds": [seats[3]], "givePlaces": [0], "paid": paid});
    http!(server, "organiser" POST "/bookings/{id}/exchange" with other => 200);
    http!(server, "organiser" POST "/bookings/{id}/refund" {"reason": "ill"} => 200);
    papers(&server, id, "alice").await;
    let kept = server.cluster.papers(id.parse().unwrap()).await.unwrap().value;
    let mut taxes: Vec<(i64, i64)> = Vec::new();
    // Notes on refunds are stored after the receipts' keys.
    for paper in kept.iter().filter(|paper| paper.place < 3 << 16) {
        let content: Value = serde_json::from_slice(&paper.content).unwrap();
        let lines = content["taxes"].as_array().unwrap().iter();
        taxes.extend(lines.map(|it| (it["gross"].as_i64().unwrap(), it["tax"].as_i64().unwrap())));
    }
    assert_eq!(taxes[..2], [(16_000, 1_455), (17_000, 1_545)]);
    let back = taxes[2..].iter().fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1));
    assert_eq!(back, (33_000, 3_000));
}
