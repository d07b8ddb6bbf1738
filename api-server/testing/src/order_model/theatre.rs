//! The servers under test, and the users, venues and shop that histories need.

use std::time::Duration;

use api_app::tokens::Role;
use api_base::email::Email;
use axum::body::{Bytes, to_bytes};
use axum::http::{Request, Response};
use futures_util::future::LocalBoxFuture;
use rowlock_client::subject;
use rowlock_client::types::{BookingId, UserId};
use serde_json::{Value, json};

use super::wait::Wait;
use super::{Stop, catch};
use crate::bodies::venue_with_floor;
use crate::transcript::{Call, Reply};

/// API servers with their cluster, payment provider and mail server.
pub trait Servers {
    fn token(&self, subject: &str, role: Role) -> String;

    fn register(&self, user: UserId, email: String) -> LocalBoxFuture<'_, ()>;

    /// Returns the definite answer to a request.
    fn exchange(&self, request: Request<Bytes>) -> LocalBoxFuture<'_, Response<Bytes>>;

    /// Pays the refunds that these orders are owed, unless the servers do that by themselves.
    fn reconcile<'a>(&'a self, orders: &'a [BookingId]) -> LocalBoxFuture<'a, ()>;

    /// Returns the emails to the theatre's domain since the last call.
    fn take_emails(&self) -> LocalBoxFuture<'_, Vec<Email>>;

    /// Returns the provider's charges less its refunds, in cents. It may include the orders of earlier histories.
    fn card_balance(&self, orders: &[BookingId]) -> i64;

    fn now_ms(&self) -> u64;

    /// Lets time pass between two steps, if the clock is the test's.
    fn advance(&self, ms: u64);

    /// Returns the time within which refunds and emails must follow a step. Zero means that there are no faults, and
    /// that the calls above complete them.
    fn lag_max(&self) -> Duration;

    /// Returns true if no further step should begin.
    fn is_over(&self) -> bool;
}

/// An organiser and two customers. They have one history at a time.
#[expect(missing_debug_implementations, reason = "it has tokens")]
pub struct Theatre<'a> {
    pub(super) servers: &'a dyn Servers,
    domain: String,
    pub(super) venue: String,
    /// An organisation with a shop of its own.
    pub(super) shop: Shop,
    /// Access tokens.
    pub(super) staff: String,
    pub(super) ann: String,
    pub(super) bob: String,
}

#[derive(Default)]
pub(super) struct Shop {
    pub(super) organisation: String,
    pub(super) venue: String,
    pub(super) key: String,
}

impl<'a> Theatre<'a> {
    /// All its email addresses are at `domain`, which no other theatre on these servers may have.
    pub async fn open(servers: &'a dyn Servers, domain: &str) -> Result<Self, Stop> {
        let token = |who: &str, role| servers.token(&format!("{who}.{domain}"), role);
        let mut theatre = Self {
            servers,
            domain: domain.to_owned(),
            venue: String::new(),
            shop: Shop::default(),
            staff: token("organiser", Role::Organiser),
            ann: token("ann", Role::Customer),
            bob: token("bob", Role::Customer),
        };
        catch(Box::pin(theatre.create())).await?;
        Ok(theatre)
    }

    async fn create(&mut self) {
        for who in ["organiser", "ann", "bob"] {
            self.servers.register(subject::user_id(&self.subject(who)), self.address(who)).await;
        }
        let hall = hall(10);
        self.venue = http!(self, bearer(self.staff) POST "/venues" with hall => 201).id();
        let organisation =
            http!(self, bearer(self.staff) POST "/organisations" {"name": "Acme"} => 201).id();
        http!(self, bearer(self.staff) PATCH "/organisations/{organisation}" {"legalName": "Apex Ltd", "address": "1 Road"} => 200);
        let key = http!(self, bearer(self.servers.token("admin", Role::Admin)) POST "/organisations/{organisation}/api-keys"
            {"name": "Shop", "role": "seller", "scopes": ["customers:act", "payments:write"]} => 201);
        let own = http!(self, bearer(self.staff) POST "/venues" {..hall, "organisationId": organisation} => 201);
        self.shop = Shop { organisation, venue: own.id(), key: key.token().to_owned() };
    }

    pub(super) fn subject(&self, who: &str) -> String {
        format!("{who}.{}", self.domain)
    }

    pub(super) fn address(&self, who: &str) -> String {
        format!("{who}@{}", self.domain)
    }

    pub(super) fn has_faults(&self) -> bool {
        !self.servers.lag_max().is_zero()
    }

    pub(super) fn begin_wait(&self) -> Wait {
        Wait::begin(self.servers.lag_max())
    }

    pub(super) async fn send_call(&self, call: Call) -> Reply {
        let (request, line) = call.into_request();
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, to_bytes(body, usize::MAX).await.unwrap());
        let (head, body) = self.servers.exchange(request).await.into_parts();
        Reply::new(line, head, &body)
    }
}

/// Returns the venue, with this distance between the seats of its balcony.
pub(super) fn hall(spacing: u32) -> Value {
    let mut hall = venue_with_floor();
    let seat = |it: u32| {
        json!({"seat_number": it.to_string(), "seat_guid": format!("b{it}"),
                "position": {"x": it * spacing, "y": 0}, "category": "Balcony"})
    };
    hall["seatMap"]["zones"][0]["rows"][0]["seats"] = (1..=30).map(seat).collect();
    hall["seatMapCompanion"]["areas"][0]["capacity"] = json!(40);
    hall["seatMapCompanion"]["wheelchair"] = json!([]);
    hall
}
