//! An event whose times tests change.

use api_app::notify::{Notifier, Transport};
use api_base::time;
use axum::http::Method;
use rowlock_client::consume::Handle as _;
use rowlock_client::types::ShardId;
use serde_json::{Value, json};

use crate::harness::{Reply, Server, venue_with_floor};

pub(crate) struct Show {
    pub(crate) server: Server,
    pub(crate) event: String,
    pub(crate) pit: String,
}

impl Show {
    /// An event in Stockholm on Friday, 2 January 2099 at 18:00.
    pub(crate) async fn on(server: Server) -> Self {
        let mut venue = venue_with_floor();
        venue["timeZone"] = json!("Europe/Stockholm");
        let venue = server.post("/venues", "organiser", venue).await;
        let date = json!({"date": "2099-01-02T18:00:00+01:00"});
        let event = server.event_with(venue.text_at("/id"), date).await;
        let areas = server.get(&format!("/events/{event}/seats"), "").await;
        Self { pit: areas.text_at("/areas/0/id").to_owned(), server, event }
    }

    pub(crate) async fn new() -> Self {
        Self::on(Server::new()).await
    }

    /// The same event as a festival that lasts until Saturday night.
    pub(crate) async fn festival() -> Self {
        let show = Self::new().await;
        let types = ["Day 1", "Day 2", "Pass"].map(|name| json!({"name": name}));
        show.put("ticket-types", json!({"ticketTypes": types})).await;
        let day = |name: &str, date: &str| json!({"name": name, "places": 9, "ticketTypes": [name, "Pass"], "date": date});
        let days = [day("Day 1", "2099-01-02"), day("Day 2", "2099-01-03")];
        show.put("capacities", json!({"capacities": days})).await;
        show.put("times", json!({"endDate": "2099-01-03T23:00:00+01:00"})).await;
        show.put("sale-end", json!({"saleEndDate": "2099-01-03T20:00:00+01:00"})).await;
        show
    }

    pub(crate) fn path(&self, rest: &str) -> String {
        format!("/events/{}{rest}", self.event)
    }

    pub(crate) async fn try_put(&self, name: &str, body: Value) -> Reply {
        let path = self.path(&format!("/{name}"));
        self.server.call(Method::PUT, &path, "organiser", "", Some(body)).await
    }

    pub(crate) async fn put(&self, name: &str, body: Value) -> Reply {
        expect(200, self.try_put(name, body).await)
    }

    pub(crate) async fn move_to(&self, date: &str) -> Reply {
        let body = Some(json!({"date": date}));
        expect(200, self.server.call(Method::PATCH, &self.path(""), "organiser", "", body).await)
    }

    pub(crate) fn advance_to(&self, at: &str) {
        self.server.cluster.advance(time::parse(at).unwrap() - self.server.cluster.clock_ms());
    }

    pub(crate) fn in_ms(&self, ms: u64) -> String {
        time::rfc3339(self.server.cluster.clock_ms() + ms)
    }

    pub(crate) fn cart(&self, types: &[&str]) -> Value {
        let mut area = json!({"areaId": self.pit, "quantity": types.len().max(1)});
        if !types.is_empty() {
            area["ticketTypes"] = json!(types);
        }
        json!({"areas": [area]})
    }

    pub(crate) async fn online(&self, types: &[&str]) -> Reply {
        let mut cart = self.cart(types);
        cart["eventId"] = json!(self.event);
        self.server.post("/bookings", "anna", cart).await
    }

    pub(crate) async fn buy(&self, types: &[&str]) -> Reply {
        self.server.pay(&expect(201, self.online(types).await), "anna").await
    }

    pub(crate) async fn at_desk(&self, types: &[&str]) -> Reply {
        self.server.post(&self.path("/bookings"), "organiser", self.cart(types)).await
    }

    pub(crate) async fn confirm(&self, held: &Reply, sale: Value) -> Reply {
        let path = format!("/bookings/{}/confirm-direct", held.text_at("/bookingId"));
        self.server.post(&path, "organiser", sale).await
    }

    pub(crate) async fn download(&self, paid: &Reply, format: &str) -> String {
        let ticket = paid.text_at("/tickets/0/ticketId");
        let path = format!("/tickets/{ticket}/download?format={format}");
        expect(200, self.server.get(&path, "anna").await).text
    }

    /// Sends the `count` emails for the whole feed, and returns the one with this subject.
    pub(crate) async fn email(&self, count: usize, subject: &str) -> String {
        let changes = self.server.cluster.changes(0).await;
        let mut notifier = Notifier::new(self.server.app.clone(), Transport::Email);
        notifier.changes(ShardId(0), &changes).await.unwrap();
        self.server
            .until_emails(count)
            .await
            .into_iter()
            .find(|it| it.contains(subject))
            .expect(subject)
    }
}

#[track_caller]
pub(crate) fn expect(status: u16, reply: Reply) -> Reply {
    assert_eq!(reply.status, status, "{}", reply.text);
    reply
}
