//! An organisation with a hall and a shop of its own, and requests that are repeated until they are answered.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_app::tokens::Role;
use api_testing::bodies::{changed, event_body, venue_body};
use bytes::Bytes;
use rowlock_jepsen_checker::record::End;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{BASE, Web};

/// Seats of the hall, numbered from 1 in one row.
pub(crate) const SEATS: u32 = 16;
pub(crate) const SECTION: &str = "BALCONY";
pub(crate) const ROW: &str = "A";
/// Longer than any outage of a run.
pub(crate) const REPEAT_MAX: Duration = Duration::from_secs(240);
pub(crate) const REPEAT_PAUSE: Duration = Duration::from_millis(200);

/// A request with its idempotency key, so a clone is a repeat.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// Empty for a guest.
    pub token: String,
    /// Method and path, such as `GET /events`.
    pub line: String,
    pub key: String,
    pub body: Value,
}

impl Request {
    pub(crate) fn new(token: &str, line: impl Into<String>, body: Value) -> Self {
        let key = format!("{:032x}", rand::random::<u128>());
        Self { token: token.to_owned(), line: line.into(), key, body }
    }

    /// Sends copies to the servers in turn until one has a definite answer. Also returns their number.
    pub(crate) async fn send(&self, web: &Web) -> (End<Value>, usize) {
        let (method, path) = self.line.split_once(' ').expect("a method and a path");
        let body = if self.body.is_null() { Bytes::new() } else { self.body.to_string().into() };
        let mut request = hyper::Request::builder()
            .method(method)
            .uri(format!("{BASE}{path}"))
            .header("authorization", format!("Bearer {}", self.token))
            .header("idempotency-key", &self.key)
            .header("content-type", "application/json")
            .body(body)
            .expect("paths and tokens are ASCII");
        if self.token.is_empty() {
            request.headers_mut().remove("authorization");
        }
        let (deadline, first) =
            (Instant::now() + REPEAT_MAX, web.turn.fetch_add(1, Ordering::Relaxed));
        let mut copies = 0;
        while Instant::now() < deadline {
            copies += 1;
            match web.exchange(first + copies, request.clone()).await.0.end {
                // An earlier copy is still paying.
                End::Refused(code)
                    if code == "payment-in-progress" && path.ends_with("/payment") => {}
                End::Undecided | End::Unknown => {}
                end => return (end, copies),
            }
            tokio::time::sleep(REPEAT_PAUSE).await;
        }
        (End::Unknown, copies)
    }

    /// Like [`Self::send`], for a request that must succeed.
    pub(crate) async fn done(self, web: &Web) -> Result<Value, String> {
        match self.send(web).await.0 {
            End::Done(body) => Ok(body),
            end => Err(format!("{} ended as {end:?}", self.line)),
        }
    }
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Organiser {
    pub web: Arc<Web>,
    pub id: String,
    /// The owner's token.
    pub staff: String,
    /// The shop's API key.
    pub shop: String,
    venue: Value,
}

impl Organiser {
    pub(crate) async fn create(web: &Arc<Web>, owner: &str) -> Result<Self, String> {
        let staff = web.token(owner, Role::Organiser);
        let made = Request::new(&staff, "POST /organisations", json!({"name": "Opera"}));
        let id = text(&made.done(web).await?["id"]);
        let scopes = ["customers:act", "payments:write", "refunds:write"];
        let key = json!({"name": "Shop", "role": "manager", "scopes": scopes});
        let key = Request::new(
            &web.token("admin", Role::Admin),
            format!("POST /organisations/{id}/api-keys"),
            key,
        );
        let shop = text(&key.done(web).await?["key"]);
        let seat = |number: u32| {
            let (name, position) = (number.to_string(), json!({"x": number * 50, "y": 0}));
            json!({"seat_number": name, "seat_guid": name, "position": position, "category": "Balcony"})
        };
        let mut venue = changed(venue_body(), &json!({"organisationId": id}));
        venue["seatMap"]["zones"][0]["rows"][0]["seats"] = (1..=SEATS).map(seat).collect();
        venue["seatMap"]["size"]["width"] = json!((SEATS + 1) * 50);
        let venue = Request::new(&staff, "POST /venues", venue).done(web).await?["id"].take();
        Ok(Self { web: Arc::clone(web), id, staff, shop, venue })
    }

    /// Creates an event that is not yet published, and returns its id.
    pub(crate) async fn draft(&self, name: &str, hold_seconds: u64) -> Result<String, String> {
        let own = json!({"name": name, "organisationId": self.id, "holdSeconds": hold_seconds});
        let body = changed(event_body(&text(&self.venue)), &own);
        Ok(text(&Request::new(&self.staff, "POST /events", body).done(&self.web).await?["id"]))
    }
}

/// A missing field becomes an empty text, which the next request or a checker rejects.
pub(crate) fn text(field: &Value) -> String {
    field.as_str().unwrap_or_default().to_owned()
}

pub(crate) fn list(field: &Value) -> impl Iterator<Item = &Value> {
    field.as_array().into_iter().flatten()
}
