//! The list of expected visitors that the door page shows.

use serde_json::json;

use crate::harness::Server;

#[tokio::test]
async fn door_page_shows_expected_visitors() {
    let (server, event) = Server::with_event().await;
    server.add_user("alice").await;
    let booked = server.book(&event, "alice").await;
    http!(server, "door" GET "/events/{event}/door-list" => .tickets == []);
    let paid = server.pay(&booked, "alice").await;
    let body = json!({"ticketId": paid.text_at("/tickets/0/ticketId"), "door": "North"});
    http!(server, "door" POST "/tickets/redeem" with body => 200);
    http!(server, "door" GET "/events/{event}/door-list"
        => .acceptsTestTickets == true, .tickets[0].name == "alice@…", .tickets[*].status == ["REDEEMED", "VALID"],
           .tickets[0].door == "North", .tickets[0].bookingReference == paid.at("/bookingReference"));
    http!(server, "alice" GET "/events/{event}/door-list" => 403 "not-allowed");
    http!(server, "door" GET "/events/{event}/door-list?cursor=x" => 422 "invalid");
}

#[tokio::test]
async fn refunded_orders_are_listed_as_ended_and_take_no_room_on_a_page() {
    let (server, event, seats) = Server::with_seats().await;
    let mut tickets = Vec::new();
    for (seat, is_refunded) in seats.iter().zip([true, false, true]) {
        let held =
            http!(server, "alice" POST "/bookings" {"eventId": event, "seatIds": [seat]} => 201);
        tickets.push(server.pay(&held, "alice").await.text_at("/tickets/0/ticketId").to_owned());
        if is_refunded {
            http!(server, "organiser" POST "/bookings/{held}/refund" {"reason": "ill"} => 200);
        }
    }

    let first = http!(server, "door" GET "/events/{event}/door-list?limit=1"
        => .tickets[*].ticketId == [tickets[1]], .ended == [{"ticketId": tickets[0], "refusal": "ticket-void"}]);
    let cursor = first.text_at("/nextCursor");
    http!(server, "door" GET "/events/{event}/door-list?limit=1&cursor={cursor}"
        => .tickets == [], .ended[*].ticketId == [tickets[2]], .nextCursor == null);
}
