//! Shifts at the desk.

use serde_json::json;

use crate::harness::{Server, cash};

/// Sells a seat at the desk, and returns the booking's path.
async fn sell(server: &Server, event: &str, seat: &str, tender: &str, amount: u32) -> String {
    let held = http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": [seat]});
    let sale = json!({"tender": tender, "amount": amount, "reference": "till-1"});
    http!(server, "organiser" POST "/bookings/{held}/confirm-direct" with sale => 200);
    format!("/bookings/{held}")
}

/// | | cash | card | invoice | back in cash | in the drawer |
/// |---|---:|---:|---:|---:|---:|
/// | at the beginning | | | | | 100 |
/// | two in the balcony | 80 | 80 | | | 180 |
/// | one on the floor | | | 250 | | 180 |
/// | the first moves to the floor | 170 | | | | 350 |
/// | and is given back | | | | 250 | 100 |
#[tokio::test]
async fn closing_shift_compares_counted_with_expected_cash() {
    let (server, event, seats) = Server::with_seats().await;
    // Sales before the first shift do not count.
    sell(&server, &event, &seats[2], "cash", 80).await;
    let begin = json!({"currency": "USD", "cashFloat": 100});
    http!(server, "alice" POST "/shifts" with begin => 403 "not-allowed");
    http!(server, "organiser" POST "/shifts" {"currency": "usd", "cashFloat": 1} => 422 "invalid");
    let count = |counted: f64| json!({"currency": "USD", "counted": counted});
    http!(server, "organiser" POST "/shifts/close" with count(1.0) => 409 "shift-not-open");
    http!(server, "organiser" POST "/shifts" key "k1" with begin => 201);
    http!(server, "organiser" POST "/shifts" key "k2" with begin => 409 "shift-open");

    let first = sell(&server, &event, &seats[0], "cash", 80).await;
    sell(&server, &event, &seats[1], "card", 80).await;
    sell(&server, &event, &seats[3], "invoice", 250).await;
    let paid = cash(170);
    http!(server, "organiser" POST "{first}/exchange" {"seatIds": [seats[4]], "paid": paid} => 200);
    http!(server, "organiser" POST "{first}/refund" {"reason": "ill"} => 200);
    let listed = http!(server, "organiser" GET "/shifts");
    check!(listed.at("/shifts/0") => .cash == 250.0, .card == 80.0, .invoice == 250.0, .cashRefunds == 0.0,
        .expected == 350.0, .counted == null, .difference == null);
    http!(server, "organiser" POST "{first}/refunds/0/settle" {"reference": "till-1"} => 200);

    let closed = http!(server, "organiser" POST "/shifts/close" key "k3" with count(95.5)
        => 200, .cash == 250.0, .card == 80.0, .invoice == 250.0, .cashRefunds == 250.0, .expected == 100.0,
           .counted == 95.5, .difference == -4.5, .sales == 4);
    // The next shift starts from zero, and repeating the request that closed the first one returns the first one
    // again.
    http!(server, "organiser" POST "/shifts" key "k4" with begin => 201);
    sell(&server, &event, &seats[0], "cash", 80).await;
    http!(server, "organiser" POST "/shifts/close" key "k3" with count(95.5) => json == closed.json);
    // The newest comes first.
    http!(server, "organiser" GET "/shifts"
        => .shifts len 2, .shifts[0].closedAt == null, .shifts[1].closedAt != null, .clerks[0].shifts == 1,
           .clerks[0].difference == -4.5);
    http!(server, "organiser" GET "/shifts?format=csv"
        => has ",USD,4,100.00,250.00,80.00,250.00,250.00,0.00,100.00,95.50,-4.50\r\n");
    http!(server, "alice" GET "/shifts" => 403 "not-allowed");
}

/// 80 by card, then 170 in cash for a dearer seat. Of the 250, the cash goes back first.
#[tokio::test]
async fn refunds_use_original_tender() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" POST "/shifts" {"currency": "USD", "cashFloat": 100} => 201);
    let booking = sell(&server, &event, &seats[0], "card", 80).await;
    let paid = cash(170);
    http!(server, "organiser" POST "{booking}/exchange" {"seatIds": [seats[4]], "paid": paid} => 200);
    http!(server, "organiser" POST "{booking}/exchange" {"seatIds": [seats[0]]} => 200);
    http!(server, "organiser" POST "{booking}/refund" {"reason": "ill"} => 200);
    http!(server, "organiser" POST "{booking}/refunds/0/settle" {"reference": "till-1"} => 200);
    http!(server, "organiser" GET "/shifts" => .shifts[0].cashRefunds == 170.0, .shifts[0].otherRefunds == 0.0);
    http!(server, "organiser" POST "{booking}/refunds/1/settle" {"reference": "till-1"} => 200);
    http!(server, "organiser" GET "/shifts" => .shifts[0].cashRefunds == 170.0, .shifts[0].otherRefunds == 80.0);
}

#[tokio::test]
async fn sellers_see_their_own_shifts_and_managers_all() {
    let world = crate::world::World::of_organisation().await;
    let server = &world.server;
    let begin = world.owned(json!({"currency": "USD", "cashFloat": 50}));
    http!(server, "sam" POST "/shifts" with begin => 201);
    http!(server, "max" POST "/shifts" with begin => 201);
    let path = format!("/shifts?organisationId={}", world.organisation);
    for (who, count) in [("sam", 1), ("max", 2)] {
        let listed = http!(server, who GET path => .shifts len count);
        assert_eq!(listed.list("/shifts").iter().filter(|shift| shift["mine"] == true).count(), 1);
    }
    // A clerk went home without closing the shift.
    let sam = http!(server, "sam" GET path).text_at("/shifts/0/clerk/userId").to_owned();
    let mut count = world.owned(json!({"currency": "USD", "counted": 50, "userId": sam}));
    http!(server, "max" POST "/shifts/close" with count => 200, .difference == 0.0);
    count["userId"] = http!(server, "max" GET path).at("/shifts/0/clerk/userId").clone();
    http!(server, "dora" POST "/shifts/close" with count => 403 "not-allowed");
}

#[tokio::test]
async fn tables_of_shifts_and_bookings_have_the_halls_time() {
    let server = Server::new();
    let venue = http!(server, "organiser" POST "/venues" {..crate::harness::venue_with_floor(), "timeZone": "Asia/Kolkata"});
    let event = server.event_with(venue.text_at("/id"), serde_json::json!({})).await;
    let seat = &server.seats(&event).await[0];
    http!(server, "anna" POST "/bookings" {"eventId": event, "seatIds": [seat]} => 201);
    http!(server, "organiser" POST "/shifts" {"currency": "USD", "cashFloat": 0} => 201);

    http!(server, "organiser" GET "/events/{event}/bookings?format=csv" => has "+05:30,");
    http!(server, "organiser" GET "/shifts?format=csv" => has "+05:30,");
    http!(server, "organiser" GET "/shifts" => .timeZone == "Asia/Kolkata");
}
