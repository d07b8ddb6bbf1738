//! An event with sales, ready to be cancelled.

use axum::http::Method;
use serde_json::Value;

use crate::harness::{Reply, Server};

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
