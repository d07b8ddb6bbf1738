//! HTTP calls of shoppers, to any of several API servers.
//!
//! Owns: addresses, tokens, and the meaning of an answer's status. Must not: know what is asked; `words` does.

pub mod buyer;
pub mod mail_server;
pub(crate) mod organiser;
pub mod words;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};

use api_app::tokens::{Role, Tokens};
use api_base::outbound::{Error, Outbound};
use api_base::position::position;
use bytes::Bytes;
use http_body_util::Full;
use hyper::{Method, Request, Response, StatusCode};
use rowlock_jepsen_base::history::Position;
use rowlock_jepsen_checker::deadline::ANSWER_MAX;
use rowlock_jepsen_checker::record::End;
use rowlock_proto::{ErrorCode, EventId};
use serde_json::{Value, json};

const BASE: &str = "/api/v1";
/// A card that the provider accepts.
pub(super) const CARD: &str = "pm_card_visa";

/// See the module.
#[derive(Debug)]
pub struct Web {
    http: Outbound,
    tokens: Tokens,
    servers: Vec<SocketAddr>,
    /// Number of the server that gets the next request.
    turn: AtomicUsize,
}

/// One request.
#[derive(Clone, Debug)]
pub struct Ask<'a> {
    pub method: Method,
    /// Path below the base path of the API.
    pub path: String,
    /// The user that asks.
    pub subject: &'a str,
    pub role: Role,
    /// Idempotency key: the same key and body are the same request.
    pub key: String,
    pub body: Option<Value>,
}

impl<'a> Ask<'a> {
    /// Returns a customer's request that changes nothing.
    pub(super) fn get(path: String, subject: &'a str, key: String) -> Self {
        Self { method: Method::GET, path, subject, role: Role::Customer, key, body: None }
    }

    pub(super) fn post(path: &str, subject: &'a str, key: String, body: Value) -> Self {
        Self { method: Method::POST, body: Some(body), ..Self::get(path.to_owned(), subject, key) }
    }

    pub(super) fn hold(subject: &'a str, key: String, order: Value) -> Self {
        Self::post("/bookings", subject, key, order)
    }
}

/// A caller's hold, as it was told, and its owner's requests about it.
pub(super) struct Held {
    pub event: EventId,
    pub subject: String,
    pub booking: String,
    total: Value,
}

impl Held {
    pub(super) fn of(event: EventId, subject: String, response: &Value) -> Option<Self> {
        let booking = response["bookingId"].as_str()?.to_owned();
        Some(Self { event, subject, booking, total: response["totalAmount"].clone() })
    }

    pub(super) fn read(&self, key: String) -> Ask<'_> {
        Ask::get(format!("/bookings/{}", self.booking), &self.subject, key)
    }

    pub(super) fn release(&self, key: String) -> Ask<'_> {
        Ask { method: Method::DELETE, ..self.read(key) }
    }

    pub(super) fn pay(&self, card: &str, key: String) -> Ask<'_> {
        let body = json!({"paymentMethodId": card, "amount": self.total});
        Ask::post(&format!("/bookings/{}/payment", self.booking), &self.subject, key, body)
    }
}

/// Outcome of a request.
#[derive(Clone, PartialEq, Debug)]
pub struct Answer {
    pub end: End<Value>,
    /// The whole problem document, if there was one.
    pub problem: Value,
    /// Its position in its shard's history.
    pub at: Option<Position>,
}

impl Answer {
    const fn without_words(end: End<Value>) -> Self {
        Self { end, problem: Value::Null, at: None }
    }

    pub fn of(status: StatusCode, response: Value, at: Option<Position>) -> Self {
        if status.is_success() {
            return Self { end: End::Done(response), problem: Value::Null, at };
        }
        let code = response["code"].as_str().unwrap_or("no code");
        // These codes say that nothing was done. If a server says so falsely, the checkers find it.
        let nothing = [
            ErrorCode::Unavailable,
            ErrorCode::Overloaded,
            ErrorCode::RateLimited,
            ErrorCode::DiskLow,
        ];
        let end = if nothing.iter().any(|said| said.as_str() == code) {
            End::Undecided
        } else if status.is_client_error() {
            End::Refused(code.to_owned())
        } else {
            End::Unknown
        };
        Self { end, problem: response, at }
    }
}

impl Web {
    pub fn new(tokens: Tokens, servers: Vec<SocketAddr>) -> std::io::Result<Self> {
        Ok(Self { http: Outbound::new(false)?, tokens, servers, turn: AtomicUsize::new(0) })
    }

    /// Returns the number of servers.
    pub fn servers(&self) -> usize {
        self.servers.len()
    }

    pub fn server(&self, number: usize) -> SocketAddr {
        self.servers[number % self.servers.len()]
    }

    /// Sends a request to the next server in turn. All callers share the turn, so each meets any server.
    pub async fn ask(&self, ask: &Ask<'_>) -> Answer {
        self.ask_at(self.turn.fetch_add(1, Ordering::Relaxed), ask).await
    }

    /// Sends a request to the server with this number.
    pub async fn ask_at(&self, server: usize, ask: &Ask<'_>) -> Answer {
        let token = self.token(ask.subject, ask.role);
        let body = ask.body.as_ref().map(Value::to_string).unwrap_or_default();
        let request = Request::builder()
            .method(ask.method.clone())
            .uri(format!("{BASE}{}", ask.path))
            .header("authorization", format!("Bearer {token}"))
            .header("idempotency-key", &ask.key)
            .header("content-type", "application/json")
            .body(Bytes::from(body));
        let Ok(request) = request else { return Answer::without_words(End::Undecided) };
        self.exchange(server, request).await.0
    }

    /// Sends any request whose URI is a path. Also returns the response as it came.
    pub async fn exchange(
        &self,
        server: usize,
        mut request: Request<Bytes>,
    ) -> (Answer, Option<Response<Bytes>>) {
        let url = format!("http://{}{}", self.server(server), request.uri());
        *request.uri_mut() = url.parse().expect("an address and a path make a URL");
        match self.http.exchange(request.map(Full::new), ANSWER_MAX).await {
            Ok(answer) => {
                let at = position(answer.headers()).map(Position::from);
                let response = serde_json::from_slice(answer.body()).unwrap_or_default();
                (Answer::of(answer.status(), response, at), Some(answer))
            }
            // No server was reached, so nothing was done.
            Err(Error::Unreachable(_)) => (Answer::without_words(End::Undecided), None),
            Err(Error::Timeout(_) | Error::Broken(_)) => {
                (Answer::without_words(End::Unknown), None)
            }
        }
    }

    pub fn token(&self, subject: &str, role: Role) -> String {
        self.tokens.access_token(subject, role)
    }

    /// Returns the text of a server's metrics, unless it does not answer.
    pub async fn metrics(&self, server: usize) -> Option<String> {
        let request = Request::builder().uri("/metrics").body(Bytes::new()).ok()?;
        let response = self.exchange(server, request).await.1?;
        String::from_utf8(response.into_body().to_vec()).ok()
    }

    /// Delivers a webhook of the payment provider. Returns true if the server accepted it.
    pub async fn notify(&self, server: usize, signature: &str, body: &str) -> bool {
        let server = self.server(server);
        let request = Request::builder()
            .method(Method::POST)
            .uri(format!("http://{server}{BASE}/webhooks/stripe"))
            .header("stripe-signature", signature)
            .body(Full::new(Bytes::from(body.to_owned())));
        let Ok(request) = request else { return false };
        self.http.send(request, ANSWER_MAX).await.is_ok_and(|(status, _)| status.is_success())
    }
}
