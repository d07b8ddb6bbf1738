//! A shop over HTTP: two API servers that are called in turn, and events to sell.

use std::cell::Cell;

use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};

use crate::support::http_client;
use crate::support::playground::Playground;

/// A shop with two servers, which are called in turn.
pub(crate) struct Shop {
    http: Client,
    servers: [String; 2],
    asked: Cell<usize>,
}

impl Shop {
    /// Starts two servers in front of three nodes. All end when the first returned value is dropped.
    pub(crate) fn open() -> (Playground, Self) {
        let cluster = Playground::start("--apis 2 --shards 2");
        let shop = Self::at([cluster.http, cluster.http + 1]);
        (cluster, shop)
    }

    /// Two servers that run already, by their ports on this machine.
    pub(crate) fn at(ports: [u16; 2]) -> Self {
        Self::at_urls(ports.map(|port| format!("http://127.0.0.1:{port}")))
    }

    pub(crate) fn at_urls(servers: [String; 2]) -> Self {
        Self { http: http_client(), servers, asked: Cell::new(0) }
    }

    pub(crate) async fn call(
        &self,
        method: Method,
        path: &str,
        token: &str,
        body: Value,
    ) -> (StatusCode, Value) {
        self.asked.set(self.asked.get() + 1);
        let server = &self.servers[self.asked.get() % 2];
        let mut request = self.http.request(method, format!("{server}/api/v1{path}"));
        if !token.is_empty() {
            request = request.bearer_auth(token);
        }
        if !body.is_null() {
            request = request.json(&body);
        }
        let reply = request.send().await.unwrap();
        let (status, text) = (reply.status(), reply.text().await.unwrap());
        (status, serde_json::from_str(&text).unwrap_or(json!(text)))
    }

    pub(crate) async fn get(&self, path: &str, token: &str) -> Value {
        let (status, value) = self.call(Method::GET, path, token, Value::Null).await;
        assert_eq!(status, 200, "{path}: {value}");
        value
    }

    pub(crate) async fn post(&self, path: &str, token: &str, body: Value, status: u16) -> Value {
        let (got, value) = self.call(Method::POST, path, token, body).await;
        assert_eq!(got, status, "{path}: {value}");
        value
    }

    pub(crate) async fn put(&self, path: &str, token: &str, body: Value) {
        let (status, value) = self.call(Method::PUT, path, token, body).await;
        assert!(status.is_success(), "{path}: {value}");
    }

    /// The ids of an event's seats, in the order of the map.
    pub(crate) async fn seats(&self, event: &str) -> Vec<String> {
        let plan = self.get(&format!("/events/{event}/seats"), "").await;
        let seats = plan["seats"].as_array().unwrap().iter();
        seats.map(|seat| text(seat, "/id").to_owned()).collect()
    }
}

pub(crate) fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_else(|| panic!("{pointer} of {value}"))
}

/// One row of seats.
fn hall(seats: usize) -> Value {
    let seat = |number: usize| {
        json!({"seat_number": number.to_string(), "seat_guid": format!("s{number}"),
            "position": {"x": number * 40, "y": 0}, "category": "Stalls"})
    };
    json!({
        "name": "Small hall", "categories": [{"name": "Stalls", "color": "#2196F3"}],
        "zones": [{"name": "STALLS", "position": {"x": 0, "y": 0}, "rows": [{
            "position": {"x": 0, "y": 0}, "row_number": "A", "row_number_position": "start",
            "seats": (1..=seats).map(seat).collect::<Vec<_>>()}]}],
        "size": {"width": 40 * seats + 40, "height": 100},
    })
}

pub(crate) async fn venue(shop: &Shop, organiser: &str, seats: usize) -> Value {
    let venue =
        json!({"name": "Town Hall", "city": "New York", "country": "US", "seatMap": hall(seats)});
    shop.post("/venues", organiser, venue, 201).await
}

/// Publishes an event of four seats, and returns its id.
pub(crate) async fn event(shop: &Shop, organiser: &str) -> String {
    event_with(shop, organiser, 4).await
}

pub(crate) async fn event_with(shop: &Shop, organiser: &str, seats: usize) -> String {
    event_at(shop, organiser, &venue(shop, organiser, seats).await).await
}

pub(crate) async fn event_at(shop: &Shop, organiser: &str, venue: &Value) -> String {
    let event = json!({
        "name": "Ariadne auf Naxos", "description": "An opera", "category": "opera",
        "venueId": text(venue, "/id"), "date": "2099-12-15T19:00:00Z",
        "saleStartDate": "2020-01-01T00:00:00Z", "currency": "USD", "prices": {"Stalls": 80},
    });
    let event = shop.post("/events", organiser, event, 201).await;
    let id = text(&event, "/id").to_owned();
    shop.post(&format!("/events/{id}/publish"), organiser, Value::Null, 200).await;
    id
}

/// Buys two seats of a new event, and reads the second ticket.
pub(crate) async fn buy_two(shop: &Shop, organiser: &str) {
    let event = event(shop, organiser).await;
    let seats = shop.seats(&event).await;
    let anna = signed_in(shop, "anna@example.org").await;
    let wanted = json!({"eventId": event, "seatIds": &seats[..2]});
    let booked = shop.post("/bookings", &anna, wanted, 201).await;
    let pay = format!("/bookings/{}/payment", text(&booked, "/bookingId"));
    let card = json!({"paymentMethodId": "pm_card_visa", "amount": 160});
    let paid = shop.post(&pay, &anna, card, 200).await;
    assert_eq!(text(&paid, "/status"), "CONFIRMED");
    let ticket = format!("/tickets/{}", text(&paid, "/tickets/1/ticketId"));
    assert!(!text(&shop.get(&ticket, &anna).await, "/code").is_empty());
}

pub(crate) async fn signed_in(shop: &Shop, email: &str) -> String {
    let account = json!({"email": email, "password": "correct horse battery", "firstName": "A",
        "lastName": "B"});
    shop.post("/auth/register", "", account.clone(), 201).await;
    let session = shop.post("/auth/login", "", account, 200).await;
    text(&session, "/accessToken").to_owned()
}
