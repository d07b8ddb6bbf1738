//! A sold-out event.

use serde_json::json;

use crate::harness::Server;

/// An event without a free seat: carol has them all.
pub(crate) async fn sold_out(server: &Server) -> (String, String) {
    let event = server.event().await;
    let seats = server.seats(&event).await;
    let booked =
        server.post("/bookings", "carol", json!({"eventId": event, "seatIds": seats})).await;
    assert_eq!(booked.status, 201, "{}", booked.text);
    (event, booked.text_at("/bookingId").to_owned())
}
