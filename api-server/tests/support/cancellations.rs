//! An event with sales, ready to be cancelled.

use axum::http::Method;
use rowlock_client::organisations::MemberRole;
use serde_json::{Value, json};

use crate::harness::{Reply, Server, venue_body};

/// An event with one paid booking.
pub(crate) struct Sale {
    pub(crate) server: Server,
    pub(crate) event: String,
    pub(crate) booking: String,
}

impl Sale {
    pub(crate) async fn on(server: Server) -> Self {
        let event = server.event().await;
        server.add_user("alice").await;
        let booked = server.book(&event, "alice").await;
        server.pay(&booked, "alice").await;
        Self { booking: booked.id(), server, event }
    }

    /// Sends the organiser's `action`. An empty key or body is left out.
    pub(crate) async fn send(&self, action: &str, key: &str, body: &str) -> Reply {
        let (path, token) = (format!("/events/{}/{action}", self.event), self.token());
        let body = (!body.is_empty()).then(|| body.to_owned());
        self.server.call_with_text(Method::POST, &path, &token, key, body).await
    }

    pub(crate) fn token(&self) -> String {
        self.server.token_of("organiser")
    }

    pub(crate) async fn seen_by(&self, who: &str) -> Value {
        http!(self.server, who GET ("/events/{}", self.event)).json
    }

    pub(crate) async fn booking_status(&self) -> Value {
        let booking = http!(self.server, "alice" GET ("/bookings/{}", self.booking));
        booking.at("/status").clone()
    }

    /// Sends the emails for the whole feed, and counts those about a cancellation.
    pub(crate) async fn cancellation_emails(&self) -> usize {
        self.server.send_emails().await;
        self.server.emails().iter().filter(|email| email.contains("Subject: Cancelled")).count()
    }

    pub(crate) async fn until_index_shows(&self, status: &str) {
        let shows = |found: &Reply| found.text.contains(&format!(r#""status":"{status}""#));
        self.server.until_as("/events", "organiser", shows).await;
    }
}

/// An event of an organisation, whose owner is Olga and whose manager is Max.
pub(crate) struct Theatre {
    pub(crate) server: Server,
    /// The organisation's path.
    pub(crate) organisation: String,
    pub(crate) event: String,
}

impl Theatre {
    pub(crate) async fn with_minimum(seconds: u64) -> Self {
        let server = Server::new();
        let owner = (server.add_user("olga").await, MemberRole::Owner);
        let manager = (server.add_user("max").await, MemberRole::Manager);
        let id = server.cluster.add_organisation(7, &[owner, manager]).await.to_string();

        let venue = http!(server, "olga" POST "/venues" {..venue_body(), "organisationId": id});
        let changes = json!({"organisationId": id});
        let event = server.event_by("olga", venue.text_at("/id"), changes).await;

        let theatre = Self { server, organisation: format!("/organisations/{id}"), event };
        theatre.set_minimum(seconds).await;
        theatre
    }

    pub(crate) async fn set_minimum(&self, seconds: u64) -> Reply {
        http!(self.server, "olga" PATCH (self.organisation) {"minGraceSeconds": seconds} => 200)
    }
}
