//! A customer who buys one seat, and repeats each request until it is answered.

use api_app::tokens::Role;
use rowlock_jepsen_checker::record::End;
use rowlock_proto::EventId;
use serde_json::json;

use super::organiser::{Request, text};
use super::{CARD, Web, words};

/// Holds a seat, and pays for it. Returns the booking, or the end of the request that failed.
pub async fn buy(web: &Web, subject: &str, event: EventId, seat: u32) -> End<String> {
    let token = web.token(subject, Role::Customer);
    let hold = Request::new(&token, "POST /bookings", words::order_of_seats(event, &[seat]));
    let held = match hold.send(web).await.0 {
        End::Done(held) => held,
        failed => return failed.and_then(|_| None),
    };

    let booking = text(&held["bookingId"]);
    let payment = json!({"paymentMethodId": CARD, "amount": held["totalAmount"]});
    let pay = Request::new(&token, format!("POST /bookings/{booking}/payment"), payment);
    let (paid, _) = pay.send(web).await;
    paid.and_then(|answer| (answer["status"] == "CONFIRMED").then_some(booking))
}
