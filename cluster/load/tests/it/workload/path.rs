//! Tests of `src/workload/path.rs`.

use rowlock_client::types::{BookingId, ErrorCode, EventId, SeatId};
use rowlock_cluster_load::workload::path::{Held, Won, read_held};
use serde_json::json;

#[test]
fn http_answers_give_the_outcome_of_a_hold() {
    let (event, booking) = (EventId(1), BookingId(2));
    let seat = SeatId::new(event, 7).to_string();
    let read =
        |status, body: serde_json::Value| read_held(event, status, body.to_string().as_bytes());
    let granted = json!({"bookingId": booking.to_string(), "totalAmount": 80.1,
            "seats": [{"id": seat, "row": "A"}]});
    let won = Won { booking, total: 8_010, seats: vec![7] };
    assert_eq!(read(201, granted), Some(Held::Yes(won)));
    assert_eq!(read(201, json!({})), None);
    assert_eq!(read(409, json!({"seatIds": [seat]})), Some(Held::No(vec![7])));
    assert_eq!(read(429, json!({"code": "rate-limited"})), Some(Held::No(Vec::new())));
    assert_eq!(read(503, json!({"code": "overloaded"})), Some(Held::Unavailable));
    assert_eq!(read(503, json!({"code": ErrorCode::UnknownOutcome.as_str()})), None);
    assert_eq!(read(500, json!({})), None);
}
