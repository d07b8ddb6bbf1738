//! Currencies for which PayPal accepts no decimals, though prices and refunds have them.

use std::sync::Arc;

use api_payments::provider::Provider;
use api_payments::routed::Routed;
use rowlock_client::types::{BookingId, BookingState};
use serde_json::{Value, json};

use crate::harness::{Reply, Server};
use crate::payments::paypal::Fake;
use crate::psp::{Account, Psp};
use crate::shop::pages::{Browser, held};
use crate::support::saga::Bank;

/// An event in forints whose seats cost this much.
async fn event(server: &Server, price: f64) -> String {
    let venue = server.venue().await;
    let prices = json!({"Balcony": price, "Floor": 25_000});
    server.event_with(&venue, json!({"currency": "HUF", "prices": prices})).await
}

async fn pay(server: &Server, booked: &Reply, method: &str) -> Reply {
    let path = format!("/bookings/{booked}/payment");
    http!(server, "alice" POST path {"paymentMethodId": method, "amount": booked.at("/totalAmount")})
}

/// Two seats of alice, paid by PayPal.
async fn paid(fake: &Fake, server: &Server, event: &str) -> String {
    let booked = server.book(event, "alice").await;
    check!(pay(server, &booked, "paypal").await => 202);
    fake.approve_all();
    check!(pay(server, &booked, "paypal").await => 200);
    booked.id()
}

/// Gives one place back, and returns its refund.
async fn back(server: &Server, who: &str, booking: &str, place: usize) -> Value {
    let reply = http!(server, who POST "/bookings/{booking}/refund" {"places": [place], "reason": "ill"} => 200);
    check!(reply.json["refunds"][place].clone() => .status == "PAID")
}

#[tokio::test]
async fn p6_seat_by_seat_refunds_total_the_charge() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let booking = paid(&fake, &server, &event(&server, 40.5).await).await;
    check!(back(&server, "organiser", &booking, 0).await => .amount == 40.5, .refundId == "R0");
    assert_eq!(fake.account(&booking).await.refunded, 4_000);
    check!(back(&server, "organiser", &booking, 1).await => .amount == 40.5, .refundId == "R1");
    let wanted = Account { charges: 1, charged: 8_100, refunded: 8_100, authorised: 0 };
    assert_eq!(fake.account(&booking).await, wanted);
}

#[tokio::test]
async fn fractional_policy_refunds_are_settled_and_never_paid_twice() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let event = event(&server, 40.5).await;
    http!(server, "organiser" PUT "/events/{event}/refund-policy" {"hoursBefore": 48, "perPlace": 5.06} => 200);
    let booking = paid(&fake, &server, &event).await;
    check!(back(&server, "alice", &booking, 0).await => .amount == 35.44, .refundId == "R0");
    check!(back(&server, "alice", &booking, 1).await => .amount == 35.44, .refundId == "R1");
    // Of 70.88.
    assert_eq!(fake.account(&booking).await.refunded, 7_000);
}

#[tokio::test]
async fn a_total_with_a_fraction_is_refused_before_the_hold_is_touched() {
    let (fake, psp) = (Fake::start().await, Psp::start().await.unwrap());
    let cards: Arc<dyn Provider> = Arc::new(psp.client(true));
    let both = vec![cards, fake.client(true).await];
    let server = Server::with_provider(Arc::new(Routed::new(both, Vec::new())));
    let booked = server.book(&event(&server, 140.25).await, "alice").await;
    check!(pay(&server, &booked, "paypal").await
        => 422 "invalid", .field == "paymentMethodId", .detail has "HUF\u{a0}280.50");
    let id: BookingId = booked.id().parse().unwrap();
    let booking = server.cluster.booking_now(id).await;
    assert_eq!((booking.state, booking.attempt), (BookingState::Held, 0));
    check!(pay(&server, &booked, "pm_card_visa").await => 200);
    // A paid booking stays paid, whatever method is asked for.
    check!(pay(&server, &booked, "paypal").await => 200);
}

#[tokio::test]
async fn shop_names_provider_that_cannot_charge_fractional_total() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let mut browser = Browser::new(&server);
    let shown = held(&mut browser, &event(&server, 40.25).await).await;
    http!(browser, GET shown => has "take exactly HUF\u{a0}80.50", lacks "with PayPal");
}

#[tokio::test]
async fn p6_refunds_of_shares_with_fractions_total_the_charge() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let old = paid(&fake, &server, &event(&server, 40.5).await).await;
    let date = event(&server, 40.5).await;
    let seats = server.seats(&date).await;
    let new =
        http!(server, "organiser" POST "/events/{date}/bookings" {"seatIds": [seats[0]]}).id();
    http!(server, "organiser" POST "/bookings/{old}/move" {"toBookingId": new, "places": [0], "carryPayment": true} => 200);
    check!(back(&server, "organiser", &new, 0).await => .refundId == "R0");
    check!(back(&server, "organiser", &old, 1).await => .refundId == "R1");
    assert_eq!(fake.account(&old).await.refunded, 8_100);
}
