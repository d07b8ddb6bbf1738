//! The two ways to ask for seats: the client crate, and HTTP.

use std::sync::Arc;

use anyhow::Context as _;
use rowlock_client::types::{
    Best, Booking, BookingId, Cart, Confirmed, ErrorCode, EventId, SeatId, UserId,
};
use rowlock_client::{Client, Error, key, subject};
use rowlock_cluster_admin::token::{Role, TokenKey};
use serde::Deserialize;
use serde_json::json;

use super::connections::{self, Answer, Connections};

/// The sandbox's test card that always works.
const PAYMENT_METHOD: &str = "pm_card_visa";

/// Outcome of asking for seats.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Held {
    Yes(Won),
    /// Seats that are known to be taken; empty if refused for something else.
    No(Vec<u32>),
    Unknown,
    /// Nothing was decided.
    Unavailable,
}

/// A booking that was granted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Won {
    pub booking: BookingId,
    /// In minor units.
    pub total: u64,
    pub seats: Vec<u32>,
}

/// One caller: a user, and the path of its requests.
#[derive(Clone, Debug)]
pub enum Caller {
    Client { client: Client, user: UserId },
    Http(HttpUser),
}

/// A user of an API server.
#[derive(Clone, Debug)]
pub struct HttpUser {
    server: Arc<Connections>,
    /// The header lines that all requests of this user have.
    headers: String,
}

impl Caller {
    pub fn client(client: Client, number: usize) -> Self {
        Self::Client { client, user: subject::user_id(&format!("workload-{number}")) }
    }

    pub fn http(server: Arc<Connections>, key: &TokenKey, number: usize) -> anyhow::Result<Self> {
        let token = key.sign(Role::Customer, &format!("workload-{number}"))?;
        let headers = format!("host: {}\r\nauthorization: Bearer {token}\r\n", server.address);
        Ok(Self::Http(HttpUser { server, headers }))
    }

    pub async fn hold(&self, event: EventId, seats: [u32; 2]) -> Held {
        match self {
            Self::Client { client, user } => {
                match client.hold(event, &seats, *user, key::request_key()).await {
                    Ok(done) => won_by(done.value),
                    Err(error) => lost(error),
                }
            }
            Self::Http(user) => {
                let [first, second] = seats.map(|seat| SeatId::new(event, seat));
                let body = format!(r#"{{"eventId":"{event}","seatIds":["{first}","{second}"]}}"#);
                http_held(event, user.post("/bookings", &body).await)
            }
        }
    }

    /// Asks for the best `quantity` seats together.
    pub async fn hold_best(&self, event: EventId, quantity: u32) -> Held {
        match self {
            Self::Client { client, user } => {
                let best = Some(Best { quantity, ..Best::default() });
                let cart = Cart { best, ..Cart::default() };
                match client.hold_cart(event, cart, *user, key::request_key()).await {
                    Ok(done) => won_by(done.value),
                    Err(error) => lost(error),
                }
            }
            Self::Http(user) => {
                let body =
                    format!(r#"{{"eventId":"{event}","bestAvailable":{{"quantity":{quantity}}}}}"#);
                http_held(event, user.post("/bookings", &body).await)
            }
        }
    }

    /// Gives the seats back.
    pub async fn release(&self, won: &Won) -> anyhow::Result<()> {
        match self {
            Self::Client { client, user } => {
                client.release(won.booking, *user, key::request_key()).await?;
            }
            Self::Http(user) => {
                require_success(&user.delete(&format!("/bookings/{}", won.booking)).await?)?;
            }
        }
        Ok(())
    }

    /// Pays for the seats.
    pub async fn confirm(&self, won: &Won) -> anyhow::Result<()> {
        match self {
            Self::Client { client, user } => {
                let begun = client
                    .begin_payment(won.booking, won.total, *user, key::request_key())
                    .await
                    .context("begin payment")?;
                let attempt = begun.value.attempt;
                let intent = format!("pi_workload_{}_{attempt}", won.booking);
                client
                    .attach_intent(won.booking, attempt, &intent, *user, key::request_key())
                    .await
                    .context("attach intent")?;
                let paid = client
                    .confirm_payment(won.booking, attempt, &intent, *user, key::request_key())
                    .await
                    .context("confirm payment")?;
                match paid.value {
                    Confirmed::Sold(_) => {}
                    Confirmed::RefundDue(_) => anyhow::bail!("a paid booking lost its seats"),
                }
            }
            Self::Http(user) => {
                let path = format!("/bookings/{}/payment", won.booking);
                #[expect(clippy::cast_precision_loss, reason = "a few hundred dollars")]
                let amount = won.total as f64 / 100.0;
                let body = json!({
                    "paymentMethodId": PAYMENT_METHOD,
                    "amount": amount,
                    "currency": "USD",
                });
                require_success(&user.post(&path, &body.to_string()).await?)?;
            }
        }
        Ok(())
    }
}

impl HttpUser {
    /// Sends JSON with a new idempotency key.
    async fn post(&self, path: &str, body: &str) -> Result<Answer, connections::Error> {
        let (key, length) = (key::request_key().to_string(), body.len().to_string());
        let request = [
            "POST /api/v1",
            path,
            " HTTP/1.1\r\n",
            &self.headers,
            "content-type: application/json\r\nidempotency-key: ",
            &key,
            "\r\ncontent-length: ",
            &length,
            "\r\n\r\n",
            body,
        ];
        self.server.send(&request.concat()).await
    }

    async fn delete(&self, path: &str) -> Result<Answer, connections::Error> {
        self.server.send(&format!("DELETE /api/v1{path} HTTP/1.1\r\n{}\r\n", self.headers)).await
    }
}

fn require_success(answer: &Answer) -> anyhow::Result<()> {
    anyhow::ensure!((200..300).contains(&answer.status), "the API answered {}", answer.status);
    Ok(())
}

fn won_by(booking: Booking) -> Held {
    Held::Yes(Won { booking: booking.id, total: booking.total, seats: booking.seats })
}

fn lost(error: Error) -> Held {
    match error {
        Error::Refused(refusal) => Held::No(refusal.seats),
        Error::Unknown => Held::Unknown,
        Error::Unavailable { .. } => Held::Unavailable,
    }
}

/// The fields that a load reads of a granted hold.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct BookingReply<'a> {
    booking_id: &'a str,
    total_amount: f64,
    #[serde(borrow)]
    seats: Vec<SeatReply<'a>>,
}

#[derive(Deserialize)]
struct SeatReply<'a> {
    id: &'a str,
}

/// The fields that a load reads of a problem document.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ProblemReply<'a> {
    code: &'a str,
    #[serde(borrow)]
    seat_ids: Vec<&'a str>,
}

fn http_held(event: EventId, answer: Result<Answer, connections::Error>) -> Held {
    match answer {
        Ok(answer) => read_held(event, answer.status, answer.body()).unwrap_or(Held::Unknown),
        Err(connections::Error::Unsent(_)) => Held::Unavailable,
        Err(connections::Error::Unanswered(_)) => Held::Unknown,
    }
}

/// Returns `None` if the answer does not tell the outcome.
pub fn read_held(event: EventId, status: u16, body: &[u8]) -> Option<Held> {
    // The text is validated once, or the parser would validate each string.
    let body = str::from_utf8(body).ok()?;
    if status == 201 {
        return won(event, &serde_json::from_str(body).ok()?).map(Held::Yes);
    }
    let ProblemReply { code, seat_ids } = serde_json::from_str(body).ok()?;
    match status {
        400..=499 => {
            Some(Held::No(seat_ids.iter().filter_map(|id| seat_index(event, id)).collect()))
        }
        503 if code != ErrorCode::UnknownOutcome.as_str() => Some(Held::Unavailable),
        _ => None,
    }
}

fn seat_index(event: EventId, id: &str) -> Option<u32> {
    id.parse::<SeatId>().ok()?.index_in(event)
}

fn won(event: EventId, reply: &BookingReply<'_>) -> Option<Won> {
    // The API shows decimals, here of a currency with two places.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "a small amount")]
    let total = (reply.total_amount * 100.0).round() as u64;
    let seats = reply.seats.iter().map(|seat| seat_index(event, seat.id)).collect::<Option<_>>()?;
    Some(Won { booking: reply.booking_id.parse().ok()?, total, seats })
}
