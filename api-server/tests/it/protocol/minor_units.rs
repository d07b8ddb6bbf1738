//! Amounts as whole numbers of the currency's minor unit, beside the decimal ones.

use serde_json::json;

use crate::harness::{Server, event_body};
use crate::schemas::checked;

#[tokio::test]
async fn prices_in_minor_units_reach_seats_bookings_and_problems() {
    let (server, venue) = Server::with_venue().await;
    for (currency, decimal) in [("USD", json!(80.5)), ("JPY", json!(8050)), ("KWD", json!(8.05))] {
        let prices = json!({"currency": currency, "prices": null, "pricesMinor": {"Balcony": 8050, "Floor": 8050}});
        let event = server.event_with(&venue, prices).await;
        http!(server, anyone GET "/events/{event}/seats" => .seats[0].price == decimal, .seats[0].priceMinor == 8050);
        let held = server.book(&event, "alice").await;
        check!(held => .seats[0].priceMinor == 8050, json omits "paidMinor");
        let total = held.json["totalMinor"].clone();
        let wrong = http!(server, "alice" POST "/bookings/{held}/payment" {"paymentMethodId": "pm_card_visa", "amount": 1}
            => 422 "amount-mismatch", .totalMinor == total);
        checked("ProblemDocument", wrong.json.clone());
        server.pay(&held, "alice").await;
        http!(server, "alice" GET "/bookings/{held}" => .paidMinor == total);
    }
}

#[tokio::test]
async fn wrong_prices_in_minor_units_are_refused_by_name() {
    let (server, venue) = Server::with_venue().await;
    let before = server.cluster.sizes().await;
    http!(server, "organiser" POST "/events" {..event_body(&venue), "prices": null} => 400 "malformed");
    http!(server, "organiser" POST "/events" {..event_body(&venue), "pricesMinor": {"Balcony": 1, "Floor": 1}}
        => 422 "invalid", .field == "pricesMinor");
    for prices in [
        json!({"Balcony": 1}),
        json!({"Balcony": 1, "Floor": 1, "Roof": 1}),
        json!({"Balcony": 1, "Floor": 1.5}),
        json!({"Balcony": 1, "Floor": -1}),
        json!({"Balcony": 1, "Floor": u64::MAX}),
    ] {
        http!(server, "organiser" POST "/events" {..event_body(&venue), "prices": {}, "pricesMinor": prices}
            => .detail has "pricesMinor");
    }
    assert_eq!(server.cluster.sizes().await, before);
}
