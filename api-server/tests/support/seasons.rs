//! A season of weekly dates, the first of which is in thirty days.

use api_base::time;
use serde_json::{Value, json};

use crate::harness::{Reply, Server, visa};

pub(crate) const DAY_MS: u64 = 86_400_000;

pub(crate) fn in_days(server: &Server, days: u64) -> String {
    time::rfc3339(server.cluster.clock_ms() / 60_000 * 60_000 + days * DAY_MS)
}

pub(crate) async fn dates(server: &Server, venue: &str, count: u64) -> Vec<String> {
    let mut events = Vec::new();
    for week in 0..count {
        events
            .push(server.event_with(venue, json!({"date": in_days(server, 30 + 7 * week)})).await);
    }
    events
}

/// A balcony seat costs 100.00 for all dates.
pub(crate) fn body(events: &[String]) -> Value {
    json!({"name": "Sundays", "eventIds": events, "prices": {"Balcony": 100, "Floor": 300}})
}

pub(crate) fn subscriber(name: &str, seats: &[u32]) -> Value {
    let places = seats
        .iter()
        .map(|it| json!({"section": "BALCONY", "row": "A", "seatNumber": it.to_string()}));
    json!({"name": name, "email": format!("{name}@example.org"), "places": Vec::from_iter(places)})
}

/// Returns the tokens in the renewal emails to somebody.
pub(crate) async fn renewal_tokens(server: &Server, name: &str) -> Vec<String> {
    server.send_emails().await;
    let all = server.emails().into_iter().map(|it| api_testing::mime::Part::parse(&it));
    let own = all.filter(|it| {
        it.header("Subject").starts_with("Renew") && it.header("To").contains(&format!("{name}@"))
    });
    own.map(|it| {
        it.text("text/plain")
            .split_once("/orders/")
            .unwrap()
            .1
            .split_whitespace()
            .next()
            .unwrap()
            .to_owned()
    })
    .collect()
}

pub(crate) struct Season<'a> {
    pub(crate) server: &'a Server,
    pub(crate) id: String,
    pub(crate) events: Vec<String>,
}

impl<'a> Season<'a> {
    pub(crate) async fn of(server: &'a Server, events: Vec<String>, more: Value) -> Self {
        let body = api_testing::bodies::changed(body(&events), &more);
        let id = http!(server, "organiser" POST "/seasons" with body => 201).id();
        Self { server, id, events }
    }

    /// Three dates, whose seats are also sold singly.
    pub(crate) async fn open(server: &'a Server) -> Self {
        Self::of(server, dates(server, &server.venue().await, 3).await, json!({})).await
    }

    /// Three dates, whose balcony is kept for twenty days.
    pub(crate) async fn kept(server: &'a Server) -> Self {
        let kept = json!({"keepUntil": in_days(server, 20), "keepSections": ["BALCONY"]});
        Self::of(server, dates(server, &server.venue().await, 3).await, kept).await
    }

    pub(crate) async fn free(&self) -> Reply {
        http!(self.server, anyone GET ("/seasons/{}/seats", self.id) => 200)
    }

    pub(crate) async fn hold(&self, who: &str, seats: &[usize]) -> Reply {
        let all = self.server.seats(self.free().await.text_at("/eventId")).await;
        http!(self.server, who POST ("/seasons/{}/bookings", self.id) {"seatIds": Vec::from_iter(seats.iter().map(|&it| &all[it]))})
    }

    /// Returns the season ticket.
    pub(crate) async fn buy(&self, who: &str, seats: &[usize]) -> Reply {
        let held = check!(self.hold(who, seats).await => 201);
        http!(self.server, who POST "/bookings/{held}/payment" with visa(held.at("/totalAmount")) => 200);
        http!(self.server, who GET "/bookings/{held}/season" => 200)
    }

    /// Offers renewals for ten days.
    pub(crate) async fn offer(&self, subscribers: &Value) -> Reply {
        http!(self.server, "organiser" POST ("/seasons/{}/renewals", self.id) {"renewUntil": in_days(self.server, 10), "subscribers": subscribers})
    }

    pub(crate) async fn cancel(&self, date: usize) {
        http!(self.server, "organiser" POST ("/events/{}/cancel", self.events[date]) => success);
    }

    /// Returns the first letter of each seat's status, for each date.
    pub(crate) async fn states(&self) -> Vec<String> {
        let mut dates = Vec::new();
        for event in &self.events {
            let all = http!(self.server, "organiser" GET "/events/{event}/seats")
                .texts("/seats/*/status");
            dates.push(all.iter().map(|it| &it[..1]).collect());
        }
        dates
    }
}
