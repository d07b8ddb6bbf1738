//! Bookings of an event, and their buyers.

use std::sync::atomic::Ordering;

use api_app::tokens::Role;
use rowlock_client::key::request_key;
use rowlock_client::subject::user_id;
use serde_json::json;

use crate::harness::Server;
use crate::support::box_office::BoxOffice;

/// Eve, who has a strange name, paid for a seat and a place to stand; Alice, who has no account, holds a seat, and Bob
/// gave his back. Returns the event.
async fn booked() -> (Server, String) {
    let (server, event, floor) = Server::with_floor().await;
    let seats = server.seats(&event).await;
    let eve = json!({"email": "eve@example.org", "password": "correct horse",
        "firstName": "=1+1", "lastName": "Ek, \"Evil\""});
    let eve = http!(server, anyone POST "/auth/register" with eve);
    let body = json!({"eventId": event, "seatIds": seats[..1],
        "areas": [{"areaId": floor, "quantity": 1}]});
    let held = http!(server, token_in(eve) POST "/bookings" with body => 201);
    server.pay_as(&held, eve.token()).await;
    http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seats[1]]});
    let held = http!(server, "bob" POST "/bookings" {"eventId": event, "seatIds": [seats[2]]});
    http!(server, "bob" DELETE "/bookings/{held}" => 204);
    (server, event)
}

#[tokio::test]
async fn booking_is_found_by_buyer() {
    let (server, event) = booked().await;
    let path = format!("/events/{event}/bookings");
    let all = http!(server, "organiser" GET path => 200, .bookings[*].status == ["CONFIRMED", "PENDING", "CANCELLED"]);
    let first = check!(all.at("/bookings/0") => .buyer.email == "eve@example.org", .buyer.firstName == "=1+1",
        .seats[0].seatNumber == "1", .areas[0].name == "Pit", .totalAmount == 330.0);
    let whole = format!("/bookings/{}", all.text_at("/bookings/0/bookingId"));
    let whole = http!(server, "organiser" GET whole => .seats == first["seats"]);
    // Sellers see that there are tickets, but can't get in with them.
    check!(whole => .tickets[*].status == ["VALID", "VALID"]);
    for ticket in whole.list("/tickets") {
        check!(ticket => json omits "code", json omits "qrCode", json omits "downloadUrl");
    }
    // A buyer without an account has only an id.
    let second = all.at("/bookings/1/buyer").as_object().unwrap();
    assert_eq!(second.keys().collect::<Vec<_>>(), ["userId"]);

    for (status, count) in [("pending", 1), ("CONFIRMED", 1), ("EXPIRED", 0), ("REFUNDED", 0)] {
        http!(server, "organiser" GET "{path}?status={status}" => 200, .bookings len count);
    }
    let pages = server.pages(&format!("{path}?limit=1"), "organiser").await;
    check!(all => .bookings == Vec::from_iter(pages.iter().flat_map(|page| page.list("/bookings"))));
    for odd in ["status=lost", "limit=0", "limit=501", "cursor=x", "format=xml"] {
        http!(server, "organiser" GET "{path}?{odd}" => 422 "invalid");
    }
}

#[tokio::test]
async fn csv_export_has_all_bookings_and_no_formulas() {
    let (server, event) = booked().await;
    let table = http!(server, "organiser" GET "/events/{event}/bookings?format=csv"
        => header["content-type"] == "text/csv; charset=utf-8; header=present");
    let lines: Vec<&str> = table.text.split("\r\n").collect();
    let names = "reference,status,created,email,firstName,lastName,places,seats,amount,currency,name,phone,address";
    assert_eq!((lines.len(), lines[0]), (5, names), "{}", table.text);
    let eve =
        ",eve@example.org,'=1+1,\"Ek, \"\"Evil\"\"\",2,\"BALCONY row A, seat 1; Pit\",330.00,USD";
    assert!(lines[1].starts_with("BKG-") && lines[1].contains(eve), "{}", lines[1]);
    http!(server, "organiser" GET "/events/{event}/bookings?format=csv&limit=1&status=PENDING"
        => text counts {"\r\n": 2});
}

#[tokio::test]
async fn long_csv_export_is_complete_or_aborted() {
    let (server, event) = booked().await;
    let path = format!("/events/{event}/bookings");
    let all = http!(server, "organiser" GET path);
    // Bob changes his mind again and again.
    let (hall, bob) = (event.parse().unwrap(), user_id("bob"));
    for _ in 0..2_500 {
        let held = server.cluster.hold(hall, &[3], bob, request_key()).await.unwrap().value;
        server.cluster.release(held.id, bob, request_key()).await.unwrap();
    }
    let lines = async |query: &str| {
        let table = http!(server, "organiser" GET "{path}?format=csv{query}" => 200);
        let lines = table.text.lines().skip(1);
        lines.map(|line| line.split(',').next().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let mut references = lines("").await;
    assert_eq!(references[0], all.text_at("/bookings/0/bookingReference"));
    references.sort();
    references.dedup();
    assert_eq!(references.len(), 2_503);
    assert_eq!(lines("&status=CANCELLED").await.len(), 2_501);
    assert_eq!(lines("&status=PENDING").await.len(), 1);

    let url = format!("{}/api/v1{path}?format=csv", server.serve().await);
    let token = server.token("organiser", Role::Organiser);
    let download = async || {
        let asked = crate::http().build().unwrap().get(&url).bearer_auth(&token).send().await?;
        Ok::<_, reqwest::Error>((asked.status(), asked.text().await?))
    };
    let (status, text) = download().await.unwrap();
    assert_eq!((status.as_u16(), text.lines().count()), (200, 2_504));
    server.cluster.faults.readable.store(2_000, Ordering::SeqCst);
    assert!(download().await.is_err(), "a part passes for the whole");
    // Nothing was sent yet, so the error can still be answered as a problem document.
    server.cluster.faults.readable.store(0, Ordering::SeqCst);
    http!(server, "organiser" GET "{path}?format=csv" => 503 "unavailable");
}

#[tokio::test]
async fn list_and_csv_say_who_is_owed_money_after_a_cancellation() {
    let office = BoxOffice::open().await;
    let (server, event, seats) = (office.server(), &office.event, &office.seats);
    let in_cash = office.sell("sam", &seats[..1], "cash", json!({"name": "Ann"})).await;
    office.sell("sam", &seats[1..2], "card", json!({"name": "Ben"})).await;
    office.sell("sam", &seats[3..4], "invoice", json!({"name": "Cy"})).await;
    let path = format!("/events/{event}/bookings");
    http!(server, "sam" GET "{path}?owed=true" => 200, .bookings len 0);

    http!(server, "max" POST "/events/{event}/cancel" => 200);
    let owed = format!("{path}?owed=true");
    server.until_as(&owed, "sam", |reply| reply.list("/bookings").len() == 3).await;
    http!(server, "max" POST "/bookings/{in_cash}/refunds/0/settle" {"reference": "till-1"} => 200);

    http!(server, "sam" GET owed => .bookings[*].buyer.name == ["Ben", "Cy"], .bookings[*].refundOwed == [27.5, 11.5],
        .bookings[*].refundOwedAtDesk == [27.5, 11.5], .bookings[*].paymentMethods == [["card"], ["invoice"]]);
    http!(server, "sam" GET "{owed}&q=cy" => .bookings[*].buyer.name == ["Cy"]);
    http!(server, "sam" GET "{path}?format=csv&payments=true" => has [
        ",address,paymentMethod,refundOwed,refundOwedAtDesk\r\n",
        ",Ann,,,cash,0.00,0.00\r\n",
        ",Ben,,,card,27.50,27.50\r\n",
        ",Cy,,,invoice,11.50,11.50\r\n"
    ]);
}
