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
        Self::of_dates(server, 3).await
    }

    pub(crate) async fn of_dates(server: &'a Server, count: u64) -> Self {
        Self::of(server, dates(server, &server.venue().await, count).await, json!({})).await
    }

    /// Three dates, whose balcony is kept for twenty days.
    pub(crate) async fn kept(server: &'a Server) -> Self {
        let kept = json!({"keepUntil": in_days(server, 20), "keepSections": ["BALCONY"]});
        Self::of(server, dates(server, &server.venue().await, 3).await, kept).await
    }

    /// Returns the same season at another server, or in a copy of its cluster.
    pub(crate) fn on<'b>(&self, server: &'b Server) -> Season<'b> {
        Season { server, id: self.id.clone(), events: self.events.clone() }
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

/// Alice, who has bought a season ticket with her account. Dates are given by their position in the season.
pub(crate) struct Subscriber<'a> {
    season: &'a Season<'a>,
    pub(crate) ticket: Reply,
}

impl<'a> Subscriber<'a> {
    pub(crate) async fn new(season: &'a Season<'a>, seats: &[usize]) -> Self {
        season.server.add_user("alice").await;
        Self { season, ticket: season.buy("alice", seats).await }
    }

    pub(crate) fn booking(&self, date: usize) -> &str {
        self.ticket.text_at(&format!("/dates/{date}/bookingId"))
    }

    /// Returns the season ticket as she sees it now.
    pub(crate) async fn view(&self) -> Reply {
        http!(self.season.server, "alice" GET ("/bookings/{}/season", self.booking(0)) => 200)
    }

    pub(crate) async fn card(&self) -> String {
        self.view().await.text_at("/cards/0/code").to_owned()
    }

    /// Asks for new codes, and returns her cards.
    pub(crate) async fn report_loss(&self, date: usize) -> Vec<String> {
        http!(self.season.server, "alice" POST ("/bookings/{}/new-codes", self.booking(date)) => 200);
        let view = self.view().await;
        view.list("/cards").iter().map(|card| card["code"].as_str().unwrap().to_owned()).collect()
    }

    pub(crate) async fn exchange(&self, date: usize, seat: usize) {
        let server = self.season.server;
        let seats = server.seats(&self.season.events[date]).await;
        http!(server, "organiser" POST ("/bookings/{}/exchange", self.booking(date)) {"seatIds": [seats[seat]]} => 200);
    }

    /// Sends her first ticket to a friend, and returns its id.
    pub(crate) async fn send(&self, date: usize) -> String {
        let server = self.season.server;
        let order = http!(server, "alice" GET ("/bookings/{}", self.booking(date)));
        let ticket = order.text_at("/tickets/0/ticketId");
        http!(server, "alice" POST "/tickets/{ticket}/send" {"email": "bo@example.org"} => success);
        ticket.to_owned()
    }

    pub(crate) async fn refund(&self, date: usize) {
        http!(self.season.server, "organiser" POST ("/bookings/{}/refund", self.booking(date)) {"reason": "ill"} => 200);
    }

    /// Returns the id of the new booking.
    pub(crate) async fn move_to(&self, date: usize, event: &str, seat: usize) -> String {
        let (server, booking) = (self.season.server, self.booking(date));
        let seats = server.seats(event).await;
        let new = http!(server, "organiser" POST "/events/{event}/bookings" {"seatIds": [seats[seat]]} => 201);
        http!(server, "organiser" POST "/bookings/{booking}/move"
            {"toBookingId": new.id(), "carryPayment": true, "tender": "cash", "reference": "till"} => 200);
        new.id()
    }

    pub(crate) async fn scan(&self, card: &str, date: usize) -> Reply {
        self.scan_at(card, &self.season.events[date]).await
    }

    /// Undoes an admission again.
    pub(crate) async fn scan_at(&self, card: &str, event: &str) -> Reply {
        let server = self.season.server;
        let answer = http!(server, "organiser" POST "/tickets/redeem" {"code": card, "eventId": event, "door": "North"});
        if answer.status.is_success() {
            http!(server, "organiser" POST ("/tickets/{}/unredeem", answer.text_at("/ticketId")) => 200);
        }
        answer
    }
}
