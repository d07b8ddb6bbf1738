//! P6 with real processes and a third-party payment provider: an API server is killed in the middle of payments, and
//! another one goes on. In the end the provider's ledger and the cluster's must agree.

use std::fs::File;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use reqwest::{Client, Method, StatusCode};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, ChildStdin, Command};
use tokio::task::JoinSet;

use crate::shop::{text, token};
use crate::support::playground::{Running, free_ports, json as rowctl_json};
use crate::{beside, require_servers};

const API_KEY: &str = "sk_test_of_a_playground";
const START_TIME_MAX: Duration = Duration::from_secs(600);
/// Abandoned payments are checked after half a minute.
const PATIENCE: Duration = Duration::from_secs(300);
const PAUSE: Duration = Duration::from_millis(100);
/// Customers who pay at the same time, and numbers of payments that the provider has received when their server is
/// killed.
const AT_ONCE: usize = 8;
const KILLED_AT: [usize; 3] = [1, 4, 7];

/// localstripe, until it is dropped.
struct Bank {
    url: String,
    http: Client,
    _process: Child,
    _input: ChildStdin,
}

impl Bank {
    async fn start() -> Self {
        let mut process = Command::new("../.ci/localstripe")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .expect("start .ci/localstripe");
        let input = process.stdin.take().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let port = tokio::time::timeout(START_TIME_MAX, lines.next_line()).await;
        let port = port
            .expect("localstripe in time")
            .unwrap()
            .expect("localstripe did not start; if it is missing, run make tools");
        let url = format!("http://127.0.0.1:{port}");
        Self { url, http: crate::http_client(), _process: process, _input: input }
    }

    async fn list(&self, path: &str) -> Vec<Value> {
        let url = format!("{}/v1/{path}", self.url);
        let reply = self.http.get(url).bearer_auth(API_KEY).send().await.unwrap();
        let list: Value = reply.json().await.unwrap();
        assert_eq!(list["has_more"], false, "more than a page of {path}");
        list["data"].as_array().unwrap().clone()
    }

    async fn intents(&self) -> Vec<Value> {
        self.list("payment_intents?limit=100").await
    }

    /// Returns the number of a booking's charges, their sum, and the sums refunded and only authorised.
    async fn account(&self, booking: &str) -> [u64; 4] {
        let [mut charges, mut charged, mut refunded, mut authorised] = [0; 4];
        for intent in self.intents().await {
            if intent["metadata"]["rowlock_booking"] != booking {
                continue;
            }
            let amount = intent["amount"].as_u64().unwrap();
            match text(&intent, "/status") {
                "succeeded" => {
                    charges += 1;
                    charged += amount;
                    let of = format!("refunds?payment_intent={}", text(&intent, "/id"));
                    let refunds = self.list(&of).await;
                    refunded +=
                        refunds.iter().map(|it| it["amount"].as_u64().unwrap()).sum::<u64>();
                }
                "requires_capture" => authorised += amount,
                _ => {}
            }
        }
        [charges, charged, refunded, authorised]
    }
}

/// An API server of the playground's cluster that pays at the bank.
async fn api(data: &Path, http: u16, grpc: u16, bank: &Bank) -> Child {
    let key = data.join("stripe.key");
    std::fs::write(&key, API_KEY).unwrap();
    let log = File::options().create(true).append(true).open(data.join(format!("{http}.log")));
    let log = log.unwrap();
    let certs = data.join("certs");
    let mut child = Command::new(beside("rowlock-api"))
        .arg(format!("--tls-ca={}", certs.join("ca.crt").display()))
        .arg(format!("--tls-cert={}", certs.join("api-playground.crt").display()))
        .arg(format!("--tls-key={}", certs.join("api-playground.key").display()))
        .arg(format!("--listen=127.0.0.1:{http}"))
        .arg(format!("--cluster-endpoints=127.0.0.1:{grpc}"))
        .arg(format!("--token-key={}", data.join("secrets/token.key").display()))
        .arg(format!("--ticket-key={}", data.join("secrets/ticket.key").display()))
        .arg("--payment=stripe")
        .arg(format!("--stripe-key-file={}", key.display()))
        .arg(format!("--stripe-url={}", bank.url))
        .stdout(log.try_clone().unwrap())
        .stderr(log)
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let began = Instant::now();
    let ready = format!("http://127.0.0.1:{http}/readyz");
    while !crate::http_client().get(&ready).send().await.is_ok_and(|reply| reply.status() == 200) {
        assert!(child.try_wait().unwrap().is_none(), "the API server ended at once");
        assert!(began.elapsed() < PATIENCE, "the API server is not ready");
        tokio::time::sleep(PAUSE).await;
    }
    child
}

/// A signed-in user who calls API servers.
#[derive(Clone)]
pub(crate) struct Caller {
    http: Client,
    token: String,
}

impl Caller {
    pub(crate) fn new(data: &Path, role: &str, subject: &str) -> Self {
        Self::with_token(token(data, role, subject))
    }

    pub(crate) fn with_token(token: String) -> Self {
        Self { http: crate::http_client(), token }
    }

    /// Returns `None` if there was no answer.
    async fn call(
        &self,
        method: Method,
        server: u16,
        path: &str,
        body: Value,
    ) -> Option<(StatusCode, Value)> {
        let url = format!("http://127.0.0.1:{server}/api/v1{path}");
        let mut request = self.http.request(method, url).bearer_auth(&self.token);
        if path.ends_with("/payment") {
            request = request.header("idempotency-key", "the-only-one");
        }
        if !body.is_null() {
            request = request.json(&body);
        }
        let reply = request.send().await.ok()?;
        let (status, text) = (reply.status(), reply.text().await.ok()?);
        Some((status, serde_json::from_str(&text).unwrap_or(json!(text))))
    }

    pub(crate) async fn done(&self, method: Method, server: u16, path: &str, body: Value) -> Value {
        let (status, value) = self.call(method, server, path, body).await.expect("an answer");
        assert!(status.is_success(), "{path}: {status} {value}");
        value
    }

    pub(crate) async fn pay(&self, server: u16, booking: &str) -> Option<StatusCode> {
        let body = json!({"paymentMethodId": "pm_card_visa", "amount": 160});
        let path = format!("/bookings/{booking}/payment");
        self.call(Method::POST, server, &path, body).await.map(|(status, _)| status)
    }
}

/// Publishes an event with two seats for each customer of a round. Returns its id and its seats.
pub(crate) async fn event(organiser: &Caller, server: u16) -> (String, Vec<String>) {
    let seat = |number: usize| {
        json!({"seat_number": number.to_string(), "seat_guid": format!("s{number}"),
            "position": {"x": number * 40, "y": 0}, "category": "Stalls"})
    };
    let seats: Vec<Value> = (1..=2 * AT_ONCE).map(seat).collect();
    let plan = json!({
        "name": "Small hall", "categories": [{"name": "Stalls", "color": "#2196F3"}],
        "zones": [{"name": "STALLS", "position": {"x": 0, "y": 0}, "rows": [{
            "position": {"x": 0, "y": 0}, "row_number": "A", "row_number_position": "start",
            "seats": seats}]}],
        "size": {"width": 800, "height": 100},
    });
    let post = async |path: &str, body: Value| {
        let (status, value) = organiser.call(Method::POST, server, path, body).await.unwrap();
        assert!(status.is_success(), "{path}: {status} {value}");
        value
    };
    let venue = json!({"name": "Town Hall", "city": "New York", "country": "US", "seatMap": plan});
    let venue = post("/venues", venue).await;
    let event = json!({
        "name": "Ariadne auf Naxos", "description": "An opera", "category": "opera",
        "venueId": text(&venue, "/id"), "date": "2099-12-15T19:00:00Z",
        "saleStartDate": "2020-01-01T00:00:00Z", "currency": "USD", "prices": {"Stalls": 80},
    });
    let id = text(&post("/events", event).await, "/id").to_owned();
    post(&format!("/events/{id}/publish"), Value::Null).await;
    let path = format!("/events/{id}/seats");
    let plan = organiser.done(Method::GET, server, &path, Value::Null).await;
    let seats = plan["seats"].as_array().unwrap().clone();
    (id, seats.iter().map(|seat| text(seat, "/id").to_owned()).collect())
}

/// Repeats the payment until it is acknowledged.
async fn paid(customer: &Caller, server: u16, booking: &str) {
    let began = Instant::now();
    while customer.pay(server, booking).await != Some(StatusCode::OK) {
        assert!(began.elapsed() < PATIENCE, "{booking} can't be paid");
        tokio::time::sleep(PAUSE).await;
    }
}

/// Waits until the booking is sold or could be given back: after that, nobody works on its payment any more. Returns
/// true if it is sold.
async fn settled(customer: &Caller, server: u16, booking: &str) -> bool {
    let (began, path) = (Instant::now(), format!("/bookings/{booking}"));
    while began.elapsed() < PATIENCE {
        // A server that is busy may say that it can't tell.
        let now = customer.call(Method::GET, server, &path, Value::Null).await;
        if now.is_some_and(|(_, booking)| booking["status"] == "CONFIRMED") {
            return true;
        }
        let back = customer.call(Method::DELETE, server, &path, Value::Null).await;
        if back.is_some_and(|(status, _)| status == 204) {
            return false;
        }
        tokio::time::sleep(PAUSE).await;
    }
    panic!("{booking} stays in payment")
}

#[tokio::test]
async fn p6_ledgers_match_after_a_server_is_killed_during_payments() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let _running = Running(data);
    let (grpc, http) = (free_ports(), free_ports());
    let (port, other) = (grpc.to_string(), http + 1);
    let start = ["playground", "--nodes", "3", "--apis", "0", "--shards", "2"];
    rowctl_json(&[&start[..], &["--grpc-port", &port, "--detach"]].concat(), data);
    let bank = Bank::start().await;
    let _goes_on = api(data, other, grpc, &bank).await;
    let organiser = Caller::new(data, "organiser", "organiser");

    let mut bookings: Vec<(Caller, String, String)> = Vec::new();
    let mut unheard = 0;
    for (round, killed_at) in KILLED_AT.into_iter().enumerate() {
        let mut victim = api(data, http, grpc, &bank).await;
        let (event, seats) = event(&organiser, http).await;
        let before = bank.intents().await.len();
        let mut paying = JoinSet::new();
        for (number, pair) in seats.chunks(2).enumerate() {
            let customer = Caller::new(data, "customer", &format!("customer-{round}-{number}"));
            let wanted = json!({"eventId": event, "seatIds": pair});
            let booked = customer.done(Method::POST, http, "/bookings", wanted).await;
            let booking = text(&booked, "/bookingId").to_owned();
            bookings.push((customer, event.clone(), booking));
        }
        for (customer, _, booking) in bookings.iter().skip(round * AT_ONCE) {
            let (customer, booking) = (customer.clone(), booking.clone());
            paying.spawn(async move { customer.pay(http, &booking).await });
        }
        let heard = async { while bank.intents().await.len() < before + killed_at {} };
        tokio::time::timeout(PATIENCE, heard).await.expect("payments at the provider");
        victim.kill().await.unwrap();
        unheard += paying.join_all().await.iter().filter(|answer| answer.is_none()).count();
    }
    assert!(unheard > 0, "all payments were answered before their servers died");

    // Every other customer retries at the surviving server; the rest never come back.
    let again = bookings.iter().step_by(2);
    join_all(again.map(|(customer, _, booking)| paid(customer, other, booking))).await;
    let ends = bookings.iter().map(|(customer, _, booking)| settled(customer, other, booking));
    let sold = join_all(ends).await;

    for ((_, _, booking), is_sold) in bookings.iter().zip(&sold) {
        let wanted = if *is_sold { [1, 16_000, 0, 0] } else { [0; 4] };
        assert_eq!(bank.account(booking).await, wanted, "{booking}: sold: {is_sold}");
    }
    for (round, sold) in sold.chunks(AT_ONCE).enumerate() {
        let event = &bookings[round * AT_ONCE].1;
        let count = sold.iter().filter(|is_sold| **is_sold).count();
        let path = format!("/events/{event}");
        let money = organiser.done(Method::GET, other, &format!("{path}/money"), Value::Null).await;
        assert_eq!(
            money["provider"].as_f64(),
            Some(160.0 * f64::from(u32::try_from(count).unwrap()))
        );
        let seats = organiser.done(Method::GET, other, &format!("{path}/seats"), Value::Null).await;
        let taken = seats["seats"].as_array().unwrap().iter();
        assert_eq!(taken.filter(|seat| seat["status"] == "SOLD").count(), 2 * count);
    }
    assert_eq!(rowctl_json(&["verify"], data)["ok"], true);
}
