//! The description that a provider gets of an order, and the orders for which PayPal is offered.

use api_payments::paypal::OrderLimits;
use api_payments::provider::NewIntent;
use serde_json::json;

use super::paypal::Fake;
use super::reconcile::card_intent;
use crate::harness::{Reply, Server, visa};
use crate::shop::pages::{Browser, held};
use crate::support::saga::Bank;
use crate::support::seasons::{Season, in_days};

async fn with_paypal(limits: OrderLimits) -> (Fake, Server) {
    let fake = Fake::start().await;
    let server =
        Server::with_options(fake.client(true).await, |options| options.paypal_limits = limits);
    (fake, server)
}

/// Returns events that are this many days away.
async fn events_in(server: &Server, days: &[u64]) -> Vec<String> {
    let (venue, mut events) = (server.venue().await, Vec::new());
    for &days in days {
        events.push(server.event_with(&venue, json!({"date": in_days(server, days)})).await);
    }
    events
}

/// Asks PayPal to take one order for dates that are this many days away.
async fn pay_for_dates(server: &Server, days: &[u64]) -> Reply {
    let mut holds = Vec::new();
    for event in events_in(server, days).await {
        holds.push(server.book(&event, "alice").await.id());
    }
    http!(server, "alice" POST ("/bookings/{}/payment", holds[0])
        {"paymentMethodId": "paypal", "amount": 160 * days.len(), "withBookingIds": holds[1..]})
}

async fn pay_for_season(server: &Server, days: &[u64]) -> Reply {
    let season = Season::of(server, events_in(server, days).await, json!({})).await;
    let hold = season.hold("alice", &[0]).await;
    http!(server, "alice" POST "/bookings/{hold}/payment" {"paymentMethodId": "paypal", "amount": 100})
}

#[tokio::test]
async fn paypal_is_refused_by_default_only_for_a_season_that_outlasts_its_refunds() {
    let (_fake, server) = with_paypal(OrderLimits::default()).await;
    check!(pay_for_season(&server, &[30, 181]).await => 422 "invalid", .field == "paymentMethodId");
    check!(pay_for_dates(&server, &[30, 300]).await => 202);
}

#[tokio::test]
async fn limits_of_paypal_apply_to_all_orders_and_to_the_checkout() {
    let (_fake, server) =
        with_paypal(OrderLimits { dates_max: Some(2), days_max: Some(180) }).await;
    check!(pay_for_dates(&server, &[30, 179]).await => 202);
    check!(pay_for_dates(&server, &[181]).await => 422 "invalid", .detail has "180 days");
    check!(pay_for_dates(&server, &[30, 31, 32]).await => 422 "invalid", .detail has "2 dates");
    check!(pay_for_season(&server, &[30, 31, 32]).await => 422 "invalid", .detail has "2 dates");

    let mut browser = Browser::new(&server);
    let booking = held(&mut browser, &events_in(&server, &[181]).await[0]).await;
    http!(browser, GET booking => 200, lacks "with PayPal");
}

#[tokio::test]
async fn stripe_gets_the_reference_and_a_description_that_names_a_season() {
    let (psp, server) = Server::with_stripe(false).await;
    let changes = json!({"name": "Tosca", "date": "2099-12-15T14:00:00Z"});
    let hold = server.book(&server.event_with(&server.venue().await, changes).await, "alice").await;
    http!(server, "alice" POST "/bookings/{hold}/payment" with visa(160) => 200);
    Season::open(&server).await.buy("alice", &[0]).await;

    let (intents, reference) = (psp.intents(), hold.text_at("/bookingReference"));
    assert_eq!(intents[0].metadata["rowlock_reference"], reference);
    assert_eq!(intents[0].description, format!("{reference}, 2099-12-15: Tosca"));
    let of_season = &intents[1].description;
    assert!(of_season.ends_with(", season ticket for 3 dates: Sundays"), "{of_season}");
}

#[tokio::test]
async fn paypal_gets_the_reference_however_long_the_name_is() {
    let (fake, server) = with_paypal(OrderLimits::default()).await;
    let event = server.event_with(&server.venue().await, json!({"name": "ü".repeat(90)})).await;
    let hold = server.book(&event, "alice").await;
    check!(server.pay_with(&hold.id(), "paypal", "k").await => 202);

    let description = fake.description();
    let description = description.as_str().unwrap();
    assert!(description.starts_with(hold.text_at("/bookingReference")), "{description}");
    assert!(description.ends_with('ü') && description.len() <= 127, "{description}");
}

#[tokio::test]
async fn p4_intent_that_was_created_without_a_description_is_found_under_its_key() {
    let (psp, server) = Server::with_stripe(false).await;
    let earlier = NewIntent { key: "bkg:1".to_owned(), ..card_intent() };
    let (reference, description) = ("BKG-1".to_owned(), "BKG-1: Tosca".to_owned());
    let repeated = NewIntent { reference, description, ..earlier.clone() };

    let created = server.provider().create(earlier).await.unwrap();
    assert_eq!(server.provider().create(repeated).await.unwrap(), created);
    assert_eq!(psp.intents().len(), 1);
}
