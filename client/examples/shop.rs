//! An API server on axum that sells the seats of a new event. It runs beside `make up`, with the certificates in
//! `ROWLOCK_TLS_CA`, `ROWLOCK_TLS_CERT` and `ROWLOCK_TLS_KEY`:
//!
//! ```sh
//! cargo run -p rowlock-client --example shop -- 127.0.0.1:7001 127.0.0.1:3000
//! curl -N localhost:3000/seats
//! curl localhost:3000/orders -H 'Customer: alice' --json '{"cart": "1", "seats": [["Stalls", "A", "12"]]}'
//! curl -X POST localhost:3000/orders/ID/pay -H 'Customer: alice'
//! ```
#![cfg_attr(not(test), expect(clippy::print_stderr, reason = "an example has no logger"))]

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use axum::extract::{FromRequestParts, Path, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response, sse};
use axum::routing::{get, post};
use axum::{Json, RequestPartsExt as _, Router};
use futures_util::StreamExt as _;
use rowlock_client::engine::*;
use rowlock_client::types::ErrorCode;
use serde_json::json;

#[derive(Clone)]
struct Shop {
    engine: Engine,
    show: Event,
    bank: Arc<Bank>,
}

#[tokio::main]
async fn main() -> Result<(), BoxError> {
    let argument = |at, default: &str| std::env::args().nth(at).unwrap_or(default.to_owned());
    let engine = Engine::builder([argument(1, "127.0.0.1:7001")]).connect().await?;
    let listener = tokio::net::TcpListener::bind(argument(2, "127.0.0.1:3000")).await?;
    eprintln!("selling at http://{}", listener.local_addr()?);
    Ok(axum::serve(listener, open(engine).await?).await?)
}

pub(crate) async fn open(engine: Engine) -> Result<Router, Error> {
    let hall = NewVenue::new("Odeon", "Europe/Paris").row("Stalls", "A", 1..=20);
    let hall = engine.create_venue(Key::of("example/odeon"), hall).await?;
    let tomorrow = SystemTime::now() + Duration::from_hours(24);
    let show = NewEvent::new("Hamlet", tomorrow, "EUR").price("Stalls", 4500);
    let show = engine.create_event(hall, Key::of(format!("{tomorrow:?}")), show).await?;
    let shop = Shop { engine, show, bank: Arc::default() };
    tokio::spawn(recover(shop.clone()));
    Ok(Router::new()
        .route("/seats", get(seats))
        .route("/orders", post(hold))
        .route("/orders/{id}", get(async |Own(order)| Json(order)).delete(release))
        .route("/orders/{id}/pay", post(pay))
        .route("/orders/{id}/refund", post(refund))
        .with_state(shop))
}

/// Finishes the payments and refunds that a crash, an outage or a closed connection has left open.
async fn recover(shop: Shop) {
    loop {
        if let Err(error) = shop.engine.recover(&*shop.bank).await {
            eprintln!("recovery failed: {error}");
        }
        tokio::time::sleep(Duration::from_secs(60)).await;
    }
}

async fn seats(State(shop): State<Shop>) -> impl IntoResponse {
    let event = |update: Result<_, _>| Ok::<_, BoxError>(sse::Event::default().json_data(update?)?);
    sse::Sse::new(shop.show.seats().map(event))
}

#[derive(serde::Deserialize)]
struct NewOrder {
    /// Chosen by the browser, which can then repeat the request safely.
    cart: String,
    seats: Vec<[String; 3]>,
}

async fn hold(State(shop): State<Shop>, headers: HeaderMap, Json(new): Json<NewOrder>) -> Reply {
    let mut hold = shop.show.hold(customer(&headers)?, Key::of(new.cart));
    for [section, row, number] in &new.seats {
        hold = hold.seat(section, row, number);
    }
    Ok((StatusCode::CREATED, Json(hold.await?)))
}

async fn pay(State(shop): State<Shop>, Own(order): Own) -> Reply {
    Ok(match order.pay(&*shop.bank).await? {
        Paid::Sold(order) => (StatusCode::OK, Json(order)),
        Paid::Declined(order) => (StatusCode::PAYMENT_REQUIRED, Json(order)),
        Paid::Refunded(order) => (StatusCode::GONE, Json(order)),
        // Undecided: the browser repeats the request.
        _ => (StatusCode::ACCEPTED, Json(order)),
    })
}

async fn release(Own(order): Own) -> Reply {
    Ok((StatusCode::OK, Json(order.release().await?)))
}

async fn refund(State(shop): State<Shop>, Own(order): Own) -> Reply {
    Ok((StatusCode::OK, Json(order.refund(&*shop.bank).await?)))
}

/// Stands for your sign-in. A real shop must not trust a header.
fn customer(headers: &HeaderMap) -> Result<Customer, Problem> {
    let name = headers.get("customer").and_then(|name| name.to_str().ok());
    let name = name.ok_or(Problem(ErrorCode::NotSignedIn, "send the header Customer".into()))?;
    Ok(Customer::new("example", name))
}

/// The order in the path, if it is the customer's own.
struct Own(Order);

impl FromRequestParts<Shop> for Own {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, shop: &Shop) -> Result<Self, Problem> {
        let id = parts.extract::<Path<String>>().await.ok().and_then(|id| id.parse().ok());
        let id = id.ok_or(Problem(ErrorCode::BookingNotFound, "not an order's id".into()))?;
        Ok(Self(shop.engine.order(customer(&parts.headers)?, id).await?))
    }
}

type Reply = Result<(StatusCode, Json<Order>), Problem>;

struct Problem(ErrorCode, String);

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        let code = match &error {
            Error::Refused(refusal) => refusal.code,
            Error::Ended(_) => ErrorCode::BookingStateConflict,
            Error::NotDone(_) => ErrorCode::Unavailable,
            _ => ErrorCode::UnknownOutcome,
        };
        Self(code, error.to_string())
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.http_status()).expect("a valid status");
        (status, Json(json!({ "code": self.0.as_str(), "detail": self.1 }))).into_response()
    }
}

/// Stands for your payment provider. It accepts every payment, and forgets them when it stops.
#[derive(Default)]
struct Bank(Mutex<HashMap<String, Status>>);

impl Bank {
    /// The first decision about a payment is final.
    fn decide(&self, id: &str, status: Status) -> Status {
        self.0.lock().expect("no panic").entry(id.to_owned()).or_insert(status).clone()
    }
}

impl Provider for Bank {
    fn name(&self) -> &str {
        "example.bank"
    }
    async fn create(&self, payment: &Payment) -> Result<String, BoxError> {
        Ok(payment.key.clone())
    }
    async fn charge(&self, id: &str) -> Result<Status, BoxError> {
        Ok(self.decide(id, Status::Charged))
    }
    async fn status(&self, id: &str) -> Result<Status, BoxError> {
        Ok(self.0.lock().expect("no panic").get(id).cloned().unwrap_or(Status::Created))
    }
    async fn cancel(&self, id: &str) -> Result<Status, BoxError> {
        Ok(self.decide(id, Status::Canceled))
    }
    async fn refund(&self, refund: &Refund) -> Result<String, BoxError> {
        Ok(refund.key.clone())
    }
}
