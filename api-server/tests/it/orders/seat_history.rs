//! The bookings that have or had a seat.

use rowlock_client::key::request_key;
use rowlock_client::types::UserId;

use crate::harness::Server;
use crate::support::ticket_emails::{ANN, Theatre};

#[tokio::test]
async fn history_lists_each_booking_of_a_seat_with_its_outcome_holder_and_scans() {
    let it = Theatre::new("Hamlet").await;
    let (server, event, seat) = (&it.server, &it.event, &it.seats[0]);
    let released = it.hold(&[0]).await;
    http!(server, "ann" DELETE "/bookings/{released}" => success);
    let refunded = it.buy(&[0, 1]).await;
    http!(server, "organiser" POST "/bookings/{refunded}/refund" {"places": [0], "reason": "ill"} => 200);
    let exchanged = it.buy(&[0]).await;
    http!(server, "organiser" POST "/bookings/{exchanged}/exchange" {"seatIds": [it.seats[2]]} => 200);
    let sold = it.buy(&[0]).await;
    let ticket = sold.text_at("/tickets/0/ticketId");
    http!(server, "ann" POST "/tickets/{ticket}/transfer" {"userId": "bob"} => 200);
    let sent = http!(server, "bob" GET "/tickets/{ticket}" => 200);
    http!(server, "organiser" POST "/tickets/redeem" {"code": sent.at("/code"), "door": "North"} => 200);

    let history = http!(server, "organiser" GET "/events/{event}/seats/{seat}/history"
        => 200, .seat.seatNumber == "1", .entries[3].bookingId == sold.id(), .entries[3].buyer.email == ANN,
           .entries[3].holder.email == "bob@example.com", .entries[3].scans[0].door == "North", .entries[2].scans == []);
    assert_eq!(history.texts("/entries/*/outcome"), ["RELEASED", "REFUNDED", "GIVEN_UP", "SOLD"]);
    http!(server, "organiser" GET ("/events/{event}/seats/{}/history", it.seats[2])
        => .entries len 1, .entries[0].bookingId == exchanged.id(), .entries[0].outcome == "SOLD");
    http!(server, "organiser" GET "/events/{event}/seats/seat-0/history" => 404 "not-found");
}

#[tokio::test]
async fn history_of_a_contested_seat_is_paged_without_a_gap() {
    let (server, event, seats) = Server::with_seats().await;
    let mut made = Vec::new();
    for user in (1..=130).map(UserId) {
        let id = server
            .cluster
            .hold(event.parse().unwrap(), &[0], user, request_key())
            .await
            .unwrap()
            .value
            .id;
        server.cluster.release(id, user, request_key()).await.unwrap();
        made.push(id.to_string());
    }
    let path = format!("/events/{event}/seats/{}/history", seats[0]);
    let first = http!(server, "organiser" GET path => .entries len 100);
    let second =
        http!(server, "organiser" GET ("{path}?cursor={}", first.text_at("/nextCursor")) => 200);
    assert_eq!([first, second].map(|it| it.texts("/entries/*/bookingId")).concat(), made);
}

#[tokio::test]
async fn history_after_the_highest_cursor_is_empty() {
    let (server, event, seats) = Server::with_seats().await;
    http!(server, "organiser" GET ("/events/{event}/seats/{}/history?cursor={}", seats[0], u32::MAX)
        => 200, .entries len 0);
}
