//! A Stripe double for tests and fault runs: an HTTP server with Stripe's API, a ledger, and injectable faults.
//!
//! It honours idempotency keys, declines, asks for 3-D Secure, authorises money, charges without answering, and reports
//! everything by signed events, which the test delivers when it chooses. Must not: be used in production.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use api_base::secret::Secret;
use api_payments::stripe::wire::BOOKING;
use api_payments::stripe::{CALL_TIME_MAX, Config, Stripe};
use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use hmac::{Hmac, KeyInit, Mac};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use sha2::Sha256;

/// Secret that the double's webhooks are signed with.
pub const WEBHOOK_SECRET: &str = "whsec_of_the_fake";
pub const OLD_WEBHOOK_SECRET: &str = "whsec_of_yesterday";
pub const PUBLISHABLE_KEY: &str = "pk_test_of_the_fake";
pub const API_KEY: &str = "sk_test_of_the_fake";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Status {
    RequiresPaymentMethod,
    RequiresConfirmation,
    RequiresAction,
    RequiresCapture,
    Succeeded,
    Canceled,
}

#[derive(Clone, Debug)]
pub struct PspIntent {
    pub id: String,
    pub status: Status,
    pub amount: u64,
    currency: String,
    method: String,
    manual: bool,
    pub description: String,
    pub metadata: BTreeMap<String, String>,
    return_url: Option<String>,
    error: Option<&'static str>,
}

#[derive(Clone, Debug)]
struct PspRefund {
    id: String,
    intent: String,
    amount: u64,
    status: &'static str,
    failure_reason: Option<&'static str>,
    metadata: BTreeMap<String, String>,
}

impl PspRefund {
    fn to_json(&self) -> Value {
        json!({"id": self.id, "object": "refund", "amount": self.amount, "currency": "usd", "status": self.status,
            "failure_reason": self.failure_reason, "payment_intent": self.intent, "metadata": self.metadata})
    }
}

/// Fault of one call.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// The call is not carried out, and the connection breaks.
    Lost,
    /// The call is carried out, and the connection breaks.
    DoneUnanswered,
    /// The call is carried out, and never answered.
    DoneHung,
    /// The answer is a server error.
    Broken,
    /// The answer is that there are too many calls.
    TooMany,
    /// The call is carried out at once, and answered after this delay.
    Slow(Duration),
    /// The connection breaks, and the call is carried out after this delay, so newer calls overtake it.
    Late(Duration),
}

/// Random faults, drawn for each call.
#[derive(Debug)]
struct RandomFaults {
    random: StdRng,
    /// Number of calls in a thousand that have each fault.
    faults: Vec<(u32, Fault)>,
}

impl RandomFaults {
    fn draw(&mut self) -> Option<Fault> {
        let mut drawn = self.random.random_range(0..1_000_u32);
        for &(share, fault) in &self.faults {
            match drawn.checked_sub(share) {
                Some(rest) => drawn = rest,
                None => return Some(fault),
            }
        }
        None
    }
}

#[derive(Debug, Default)]
struct Ledger {
    intents: Vec<PspIntent>,
    refunds: Vec<PspRefund>,
    disputes: BTreeMap<String, Value>,
    /// Answers by idempotency key, each with its request.
    keys: BTreeMap<String, (String, u16, Value)>,
    /// True if the current response replays an earlier one with the same idempotency key.
    replayed: bool,
    /// Number of refunds to refuse.
    refuse_refunds: u32,
    /// Number of refunds that end in a server error.
    break_refunds: u32,
    /// True if the account has no money, so that new refunds stay pending.
    lacks_funds: bool,
    faults: VecDeque<(&'static str, Fault)>,
    random_faults: Option<RandomFaults>,
    down: bool,
    calls: u32,
    events: Vec<Value>,
    forbids_events: bool,
}

/// Totals of a booking in the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Account {
    pub charges: u32,
    pub charged: u64,
    pub refunded: u64,
    /// Authorised, and neither captured nor released.
    pub authorised: u64,
}

/// A handle to the Stripe double. Clones are cheap, and share its ledger.
#[derive(Clone, Debug)]
pub struct Psp {
    ledger: Arc<Mutex<Ledger>>,
    pub url: String,
}

impl Psp {
    /// Serves on a free port until the runtime ends.
    pub async fn start() -> std::io::Result<Self> {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let psp = Self { ledger: Arc::default(), url };
        let router = router(psp.clone());
        drop(tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                tracing::error!(%error, "the provider's double ended");
            }
        }));
        Ok(psp)
    }

    /// Returns the API server's Stripe client, configured to call this double.
    pub fn client(&self, manual_capture: bool) -> Stripe {
        stripe_at(&self.url, manual_capture)
    }

    fn with_ledger<T>(&self, access: impl FnOnce(&mut Ledger) -> T) -> T {
        access(&mut self.ledger.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Injects `fault` into the next call of `operation`.
    pub fn fail_next(&self, operation: &'static str, fault: Fault) {
        self.with_ledger(|ledger| ledger.faults.push_back((operation, fault)));
    }

    /// Refuses the next `refunds` refunds. A retry with the same idempotency key gets the refusal again.
    pub fn refuse_refunds(&self, refunds: u32) {
        self.with_ledger(|ledger| ledger.refuse_refunds = refunds);
    }

    /// Ends the next `refunds` refunds with a server error, which a retry with the same idempotency key gets again.
    pub fn break_refunds(&self, refunds: u32) {
        self.with_ledger(|ledger| ledger.break_refunds = refunds);
    }

    /// Makes refunds wait for money in the account from now on.
    pub fn set_insufficient_funds(&self) {
        self.with_ledger(|ledger| ledger.lacks_funds = true);
    }

    /// Ends the pending refunds with this status.
    pub fn end_refunds(&self, status: &'static str) {
        self.with_ledger(|ledger| {
            ledger.lacks_funds = false;
            ledger.end_refunds(status);
        });
    }

    /// Makes the buyer's bank return the refund with this id. Returns the event that reports it.
    pub fn fail_refund(&self, id: &str) -> Value {
        self.with_ledger(|ledger| {
            let refund = ledger.refunds.iter_mut().find(|refund| refund.id == id);
            let refund = refund.expect("the test names a refund that was made");
            refund.status = "failed";
            refund.failure_reason = Some("expired_or_canceled_card");

            let shown = refund.to_json();
            ledger.record_event("refund.failed", shown);
            ledger.events.last().cloned().unwrap_or_default()
        })
    }

    /// Returns the number of refunds that were made, including those that have failed.
    pub fn refund_count(&self) -> usize {
        self.with_ledger(|ledger| ledger.refunds.len())
    }

    /// Injects random faults from now on, each with its rate per thousand calls. Empty: none.
    pub fn fail_randomly(&self, seed: u64, faults: &[(u32, Fault)]) {
        let random_faults =
            RandomFaults { random: StdRng::seed_from_u64(seed), faults: faults.to_vec() };
        self.with_ledger(|ledger| ledger.random_faults = Some(random_faults));
    }

    pub fn fails_randomly(&self) -> bool {
        self.with_ledger(|ledger| {
            ledger.random_faults.as_ref().is_some_and(|it| !it.faults.is_empty())
        })
    }

    /// Answers all calls with a server error while `down` is set.
    pub fn set_down(&self, down: bool) {
        self.with_ledger(|ledger| ledger.down = down);
    }

    pub fn calls(&self) -> u32 {
        self.with_ledger(|ledger| ledger.calls)
    }

    pub fn intents(&self) -> Vec<PspIntent> {
        self.with_ledger(|ledger| ledger.intents.clone())
    }

    pub fn account(&self, booking: &str) -> Account {
        self.accounts().remove(booking).unwrap_or_default()
    }

    /// Returns the totals of every booking, by booking id.
    pub fn accounts(&self) -> BTreeMap<String, Account> {
        self.with_ledger(|ledger| {
            let mut accounts: BTreeMap<String, Account> = BTreeMap::new();
            for intent in &ledger.intents {
                let booking = intent.metadata.get(BOOKING).cloned().unwrap_or_default();
                let account = accounts.entry(booking).or_default();
                match intent.status {
                    Status::Succeeded => {
                        account.charges += 1;
                        account.charged += intent.amount;
                    }
                    Status::RequiresCapture => account.authorised += intent.amount,
                    Status::RequiresPaymentMethod
                    | Status::RequiresConfirmation
                    | Status::RequiresAction
                    | Status::Canceled => {}
                }
                account.refunded += ledger.refunded(&intent.id);
            }
            accounts
        })
    }

    /// Ends 3-D Secure for all intents that wait for it: successfully if `done` is set, otherwise as failed.
    pub fn authenticate_all(&self, done: bool) {
        self.with_ledger(|ledger| {
            for number in 0..ledger.intents.len() {
                if ledger.intents[number].status == Status::RequiresAction {
                    ledger.finish_authentication(number, done);
                }
            }
        });
    }

    /// Makes a charge for `booking` that no server asked for. Returns its id.
    pub fn charge_manually(&self, booking: &str, amount: u64) -> String {
        self.with_ledger(|ledger| ledger.charge_manually(booking, amount))
    }

    /// Marks an intent as charged, even though the server has abandoned it.
    pub fn charge_abandoned(&self, intent: &str) {
        self.with_ledger(|ledger| ledger.charge_abandoned(intent));
    }

    /// Makes a refund as if by hand in Stripe's dashboard.
    pub fn refund_manually(&self, intent: &str, amount: u64) {
        self.with_ledger(|ledger| {
            let metadata = BTreeMap::new();
            ledger.record_refund(intent, amount, metadata);
        });
    }

    /// Opens or closes a dispute with the given status and the money that usually moves with it.
    pub fn dispute(&self, id: &str, intent: &str, amount: u64, status: &str) {
        let whole = i64::try_from(amount).expect("the amount of a test is small");
        let moved = match status {
            "needs_response" | "under_review" | "lost" => vec![-whole],
            "won" => vec![-whole, whole],
            _ => Vec::new(),
        };
        self.dispute_moving(id, intent, amount, status, &moved);
    }

    /// Sets a dispute with the amounts of its balance transactions, and records its webhook event.
    pub fn dispute_moving(&self, id: &str, intent: &str, amount: u64, status: &str, moved: &[i64]) {
        let transactions: Vec<Value> =
            moved.iter().map(|amount| json!({"amount": amount, "currency": "usd"})).collect();
        let dispute = json!({"id": id, "object": "dispute", "payment_intent": intent,
            "amount": amount, "currency": "usd", "reason": "fraudulent", "status": status,
            "charge": "ch_1", "balance_transactions": transactions});
        self.with_ledger(|ledger| {
            let kind = match ledger.disputes.contains_key(id) {
                false => "charge.dispute.created",
                true => "charge.dispute.closed",
            };
            ledger.disputes.insert(id.to_owned(), dispute.clone());
            ledger.record_event(kind, dispute);
        });
    }

    /// Answers as if the key lacked the permission to read events.
    pub fn forbid_events(&self, is_forbidden: bool) {
        self.with_ledger(|ledger| ledger.forbids_events = is_forbidden);
    }

    /// Moves the events so far into the past.
    pub fn age_events(&self, by: Duration) {
        self.with_ledger(|ledger| {
            for event in &mut ledger.events {
                let created_s = event["created"].as_u64().unwrap_or_default();
                event["created"] = json!(created_s.saturating_sub(by.as_secs()));
            }
        });
    }

    /// Returns the events so far, oldest first.
    pub fn events(&self) -> Vec<Value> {
        self.events_after(0)
    }

    /// Returns the events after the first `seen`.
    pub fn events_after(&self, seen: usize) -> Vec<Value> {
        self.with_ledger(|ledger| ledger.events.iter().skip(seen).cloned().collect())
    }
}

/// Returns a client whose clock stands in the middle of an hour, so that a refused refund has exactly one further key.
pub fn stripe_at(url: &str, manual_capture: bool) -> Stripe {
    Stripe::new(Config {
        url: url.to_owned(),
        key: Secret::new(API_KEY),
        publishable_key: PUBLISHABLE_KEY.to_owned(),
        manual_capture,
        return_url: String::new(),
        call_time_max: CALL_TIME_MAX,
        webhook_secrets: vec![Secret::new(WEBHOOK_SECRET), Secret::new(OLD_WEBHOOK_SECRET)],
    })
    .expect("a client that needs no roots")
    .with_clock(|| 30 * 60 * 1_000)
}

/// Returns the header that signs `body` at the time `at_s`.
pub fn signature(secret: &str, at_s: u64, body: &str) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("any length is a key");
    mac.update(format!("{at_s}.{body}").as_bytes());
    format!("t={at_s},v1={}", hex::encode(mac.finalize().into_bytes()))
}

type Reply = (u16, Value);
type Fields = BTreeMap<String, String>;

fn router(psp: Psp) -> Router {
    Router::new()
        .route("/v1/payment_intents", post(create_intent).get(list_intents))
        .route("/v1/payment_intents/{id}", get(get_intent).post(annotate_intent))
        .route("/v1/payment_intents/{id}/{operation}", post(update_intent))
        .route("/v1/refunds", post(create_refund).get(list_refunds))
        .route("/v1/refunds/{id}", post(update_refund))
        .route("/v1/events", get(list_events))
        .route("/v1/disputes/{id}", get(get_dispute))
        .with_state(psp)
}

fn parse_form(text: &str) -> Fields {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

fn metadata_fields(fields: &Fields) -> Fields {
    let inner = |name: &str| Some(name.strip_prefix("metadata[")?.strip_suffix(']')?.to_owned());
    fields.iter().filter_map(|(name, value)| Some((inner(name)?, value.clone()))).collect()
}

impl Psp {
    /// Answers a call by running `act` on the ledger, after checking the API key and applying any injected fault.
    async fn answer(
        &self,
        operation: &str,
        headers: &HeaderMap,
        act: impl FnOnce(&mut Ledger) -> Reply + Send + 'static,
    ) -> Response {
        if headers.get("authorization").and_then(|value| value.to_str().ok())
            != Some(format!("Bearer {API_KEY}").as_str())
        {
            return respond(error_reply(401, "invalid_request_error", "api_key", None));
        }
        let fault = self.with_ledger(|ledger| {
            ledger.calls += 1;
            if ledger.down {
                return Some(Fault::Broken);
            }
            match ledger.faults.iter().position(|(of, _)| *of == operation) {
                Some(at) => ledger.faults.remove(at).map(|(_, fault)| fault),
                None => ledger.random_faults.as_mut().and_then(RandomFaults::draw),
            }
        });
        match fault {
            None => {
                let (answer, replayed) = self.with_ledger(|ledger| {
                    ledger.replayed = false;
                    (act(ledger), ledger.replayed)
                });
                let mut answer = respond(answer);
                if replayed {
                    let yes = HeaderValue::from_static("true");
                    answer.headers_mut().insert("idempotent-replayed", yes);
                }
                answer
            }
            Some(Fault::TooMany) => {
                respond(error_reply(429, "rate_limit_error", "rate_limit", None))
            }
            Some(Fault::Lost) => truncated_response(),
            Some(Fault::Broken) => respond(error_reply(500, "api_error", "broken", None)),
            Some(Fault::DoneUnanswered) => {
                drop(self.with_ledger(act));
                truncated_response()
            }
            Some(Fault::DoneHung) => {
                drop(self.with_ledger(act));
                std::future::pending().await
            }
            Some(Fault::Slow(by)) => {
                let answer = self.with_ledger(act);
                tokio::time::sleep(by).await;
                respond(answer)
            }
            Some(Fault::Late(by)) => {
                let psp = self.clone();
                drop(tokio::spawn(async move {
                    tokio::time::sleep(by).await;
                    drop(psp.with_ledger(act));
                }));
                truncated_response()
            }
        }
    }
}

fn respond((status, body): Reply) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    (status, body.to_string()).into_response()
}

/// An answer that breaks off in the middle.
fn truncated_response() -> Response {
    let torn = futures_util::stream::iter([
        Ok(Bytes::from_static(b"{\"id\": \"pi_")),
        Err(std::io::Error::other("the connection breaks")),
    ]);
    Body::from_stream(torn).into_response()
}

fn error_reply(status: u16, kind: &str, code: &str, param: Option<&str>) -> Reply {
    (status, json!({"error": {"type": kind, "code": code, "param": param, "message": "no"}}))
}

impl PspIntent {
    fn to_json(&self) -> Value {
        let status = match self.status {
            Status::RequiresPaymentMethod => "requires_payment_method",
            Status::RequiresConfirmation => "requires_confirmation",
            Status::RequiresAction => "requires_action",
            Status::RequiresCapture => "requires_capture",
            Status::Succeeded => "succeeded",
            Status::Canceled => "canceled",
        };
        let redirect = self.return_url.as_ref().map(|back| {
            json!({"type": "redirect_to_url", "redirect_to_url":
                {"url": format!("https://bank.example/{}", self.id), "return_url": back}})
        });
        let sdk = json!({"type": "use_stripe_sdk", "use_stripe_sdk": {}});
        let action = (self.status == Status::RequiresAction).then(|| redirect.unwrap_or(sdk));
        // Stripe clears the error at any later update, a cancellation included.
        let failure = self.error.filter(|_| self.status != Status::Canceled).map(
            |code| json!({"type": "card_error", "code": "card_declined", "decline_code": code}),
        );
        json!({
            "id": self.id, "object": "payment_intent", "status": status, "amount": self.amount,
            "currency": self.currency, "metadata": self.metadata, "payment_method": "pm_1",
            "client_secret": format!("{}_secret", self.id), "next_action": action,
            "last_payment_error": failure, "latest_charge": "ch_1",
        })
    }
}

impl Ledger {
    fn record_event(&mut self, kind: &str, object: Value) {
        let id = format!("evt_{}", self.events.len());
        let created_s = api_base::time::now_ms() / 1_000;
        self.events.push(json!({
            "id": id, "object": "event", "type": kind, "created": created_s, "data": {"object": object},
        }));
    }

    fn refunded(&self, intent: &str) -> u64 {
        let of = self.refunds.iter().filter(|refund| refund.intent == intent);
        of.filter(|refund| refund.status == "succeeded").map(|refund| refund.amount).sum()
    }

    fn find(&self, id: &str) -> Option<usize> {
        self.intents.iter().position(|intent| intent.id == id)
    }

    /// Runs `act` once per idempotency key, and replays its reply afterwards. Refuses a key that another request has
    /// used.
    fn idempotent(
        &mut self,
        key: Option<&str>,
        request: &str,
        act: impl FnOnce(&mut Self) -> Reply,
    ) -> Reply {
        let Some(key) = key else { return act(self) };
        if let Some((before, status, body)) = self.keys.get(key) {
            if before != request {
                return error_reply(400, "idempotency_error", "idempotency", None);
            }
            self.replayed = true;
            return (*status, body.clone());
        }
        let (status, body) = act(self);
        self.keys.insert(key.to_owned(), (request.to_owned(), status, body.clone()));
        (status, body)
    }

    fn create(&mut self, fields: &Fields) -> Reply {
        let field = |name: &str| fields.get(name).cloned().unwrap_or_default();
        let method = field("payment_method");
        if method.contains("Unknown") {
            return error_reply(
                404,
                "invalid_request_error",
                "resource_missing",
                Some("payment_method"),
            );
        }
        let Ok(amount) = field("amount").parse() else {
            return error_reply(400, "invalid_request_error", "parameter_missing", Some("amount"));
        };
        let intent = PspIntent {
            id: format!("pi_{}", self.intents.len()),
            status: Status::RequiresConfirmation,
            amount,
            currency: field("currency"),
            method,
            manual: field("capture_method") == "manual",
            description: field("description"),
            metadata: metadata_fields(fields),
            return_url: None,
            error: None,
        };
        let shown = intent.to_json();
        self.intents.push(intent);
        (200, shown)
    }

    fn set_status(&mut self, number: usize, status: Status) {
        self.intents[number].status = status;
        let shown = self.intents[number].to_json();
        let kind = match status {
            Status::RequiresPaymentMethod => "payment_intent.payment_failed",
            Status::RequiresConfirmation => "payment_intent.created",
            Status::RequiresAction => "payment_intent.requires_action",
            Status::RequiresCapture => "payment_intent.amount_capturable_updated",
            Status::Succeeded => "payment_intent.succeeded",
            Status::Canceled => "payment_intent.canceled",
        };
        self.record_event(kind, shown);
    }

    fn charge(&mut self, number: usize) {
        let intent = &mut self.intents[number];
        let error = match intent.method.as_str() {
            method if method.contains("InsufficientFunds") => Some("insufficient_funds"),
            method if method.contains("Declined") => Some("generic_decline"),
            _ => None,
        };
        intent.error = error;
        let status = match (error, intent.manual) {
            (Some(_), _) => Status::RequiresPaymentMethod,
            (None, true) => Status::RequiresCapture,
            (None, false) => Status::Succeeded,
        };
        self.set_status(number, status);
    }

    fn finish_authentication(&mut self, number: usize, done: bool) {
        if done {
            self.charge(number);
        } else {
            self.intents[number].error = Some("payment_intent_authentication_failure");
            self.set_status(number, Status::RequiresPaymentMethod);
        }
    }

    fn charge_manually(&mut self, booking: &str, amount: u64) -> String {
        let id = format!("pi_{}", self.intents.len());
        self.intents.push(PspIntent {
            id: id.clone(),
            status: Status::RequiresConfirmation,
            amount,
            currency: "usd".to_owned(),
            method: "pm_card_visa".to_owned(),
            manual: false,
            description: String::new(),
            metadata: [("rowlock_booking".to_owned(), booking.to_owned())].into(),
            return_url: None,
            error: None,
        });
        self.charge(self.intents.len() - 1);
        id
    }

    fn charge_abandoned(&mut self, id: &str) {
        if let Some(number) = self.find(id) {
            self.set_status(number, Status::Succeeded);
        }
    }

    fn apply_operation(&mut self, number: usize, operation: &str, fields: &Fields) -> Reply {
        let status = self.intents[number].status;
        match (operation, status) {
            // A declined intent can be confirmed again: a late server would charge it after all.
            ("confirm", Status::RequiresConfirmation | Status::RequiresPaymentMethod) => {
                self.intents[number].return_url = fields.get("return_url").cloned();
                if self.intents[number].method.contains("threeDSecure") {
                    self.set_status(number, Status::RequiresAction);
                } else {
                    self.charge(number);
                }
            }
            ("capture", Status::RequiresCapture) => self.set_status(number, Status::Succeeded),
            (
                "cancel",
                Status::RequiresPaymentMethod
                | Status::RequiresConfirmation
                | Status::RequiresAction
                | Status::RequiresCapture,
            ) => self.set_status(number, Status::Canceled),
            _ => {
                let code = "payment_intent_unexpected_state";
                return error_reply(400, "invalid_request_error", code, None);
            }
        }
        let intent = &self.intents[number];
        if intent.status == Status::RequiresPaymentMethod {
            let (_, mut body) = error_reply(402, "card_error", "card_declined", None);
            body["error"]["decline_code"] = json!(intent.error);
            body["error"]["payment_intent"] = intent.to_json();
            return (402, body);
        }
        (200, intent.to_json())
    }

    fn record_refund(&mut self, intent: &str, amount: u64, metadata: Fields) -> Value {
        let id = format!("re_{}", self.refunds.len());
        let status = if self.lacks_funds { "pending" } else { "succeeded" };
        self.record_event("charge.refunded", json!({"id": "ch_1", "payment_intent": intent}));

        let intent = intent.to_owned();
        let refund = PspRefund { id, intent, amount, status, failure_reason: None, metadata };
        let shown = refund.to_json();
        self.refunds.push(refund);
        shown
    }

    /// Gives all pending refunds this status, and records `refund.updated` or `refund.failed` for each, as Stripe does.
    fn end_refunds(&mut self, status: &'static str) {
        let mut ended = Vec::new();
        for refund in self.refunds.iter_mut().filter(|refund| refund.status == "pending") {
            refund.status = status;
            ended.push(json!({"id": refund.id, "object": "refund", "amount": refund.amount,
                "payment_intent": refund.intent, "status": status}));
        }
        let kind = if status == "failed" { "refund.failed" } else { "refund.updated" };
        ended.into_iter().for_each(|refund| self.record_event(kind, refund));
    }

    fn refund(&mut self, fields: &Fields) -> Reply {
        let of = fields.get("payment_intent").cloned().unwrap_or_default();
        let Some(number) = self.find(&of) else {
            return error_reply(404, "invalid_request_error", "resource_missing", None);
        };
        if self.break_refunds > 0 {
            self.break_refunds -= 1;
            return error_reply(500, "api_error", "broken", None);
        }
        if self.refuse_refunds > 0 {
            self.refuse_refunds -= 1;
            return error_reply(400, "invalid_request_error", "charge_disputed", None);
        }
        let charged = match self.intents[number].status {
            Status::Succeeded => self.intents[number].amount,
            _ => 0,
        };
        let gone = self.refunds.iter().filter(|it| it.intent == of && it.status != "failed");
        let left = charged - gone.map(|refund| refund.amount).sum::<u64>();
        let amount = fields.get("amount").map_or(Ok(left), |amount| amount.parse());
        let amount = amount.unwrap_or(0);
        if amount > left || amount == 0 {
            return error_reply(400, "invalid_request_error", "charge_already_refunded", None);
        }
        (200, self.record_refund(&of, amount, metadata_fields(fields)))
    }
}

fn idempotency_key(headers: &HeaderMap) -> Option<String> {
    headers.get("idempotency-key")?.to_str().ok().map(str::to_owned)
}

async fn create_intent(State(psp): State<Psp>, headers: HeaderMap, body: String) -> Response {
    let key = idempotency_key(&headers);
    psp.answer("create", &headers, move |ledger| {
        ledger.idempotent(key.as_deref(), &body, |ledger| ledger.create(&parse_form(&body)))
    })
    .await
}

async fn get_intent(
    State(psp): State<Psp>,
    headers: HeaderMap,
    Path(id): Path<String>,
    RawQuery(query): RawQuery,
) -> Response {
    let expands = query.is_some_and(|it| it.contains("latest_charge"));
    psp.answer("read", &headers, move |ledger| match ledger.find(&id) {
        Some(number) => {
            let mut shown = ledger.intents[number].to_json();
            if expands && ledger.intents[number].method.contains("riskLevelElevated") {
                shown["latest_charge"] =
                    json!({"id": "ch_1", "outcome": {"risk_level": "elevated"}});
            }
            (200, shown)
        }
        None => error_reply(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}

async fn annotate_intent(
    State(psp): State<Psp>,
    headers: HeaderMap,
    Path(id): Path<String>,
    body: String,
) -> Response {
    psp.answer("annotate", &headers, move |ledger| match ledger.find(&id) {
        Some(number) => {
            let intent = &mut ledger.intents[number];
            intent.metadata.extend(metadata_fields(&parse_form(&body)));
            intent.error = None;
            (200, intent.to_json())
        }
        None => error_reply(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}

async fn update_intent(
    State(psp): State<Psp>,
    headers: HeaderMap,
    Path((id, operation)): Path<(String, String)>,
    body: String,
) -> Response {
    let asked = operation.clone();
    psp.answer(&asked, &headers, move |ledger| match ledger.find(&id) {
        Some(number) => ledger.apply_operation(number, &operation, &parse_form(&body)),
        None => error_reply(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}

async fn create_refund(State(psp): State<Psp>, headers: HeaderMap, body: String) -> Response {
    let key = idempotency_key(&headers);
    psp.answer("refund", &headers, move |ledger| {
        ledger.idempotent(key.as_deref(), &body, |ledger| ledger.refund(&parse_form(&body)))
    })
    .await
}

async fn update_refund(
    State(psp): State<Psp>,
    headers: HeaderMap,
    Path(id): Path<String>,
    body: String,
) -> Response {
    psp.answer("note", &headers, move |ledger| {
        match ledger.refunds.iter_mut().find(|it| it.id == id) {
            Some(refund) => {
                refund.metadata.extend(metadata_fields(&parse_form(&body)));
                (200, json!({"id": id, "object": "refund"}))
            }
            None => error_reply(404, "invalid_request_error", "resource_missing", None),
        }
    })
    .await
}

/// Returns a page of `all`, newest first. Lists by time have pages of two, so that a few objects need several.
fn list_page(mut all: Vec<Value>, query: &Fields) -> Reply {
    all.reverse();
    let after =
        query.get("starting_after").and_then(|id| all.iter().position(|it| it["id"] == *id));
    let rest = all.split_off(after.map_or(0, |at| at + 1));
    let size = if query.contains_key("created[gte]") { 2 } else { 100 };
    let page: Vec<_> = rest.iter().take(size).collect();
    (200, json!({"object": "list", "data": page, "has_more": rest.len() > size}))
}

async fn list_intents(State(psp): State<Psp>, headers: HeaderMap, query: RawQuery) -> Response {
    let query = parse_form(&query.0.unwrap_or_default());
    psp.answer("intents", &headers, move |ledger| {
        list_page(ledger.intents.iter().map(PspIntent::to_json).collect(), &query)
    })
    .await
}

async fn list_events(State(psp): State<Psp>, headers: HeaderMap, query: RawQuery) -> Response {
    let query = parse_form(&query.0.unwrap_or_default());
    psp.answer("events", &headers, move |ledger| {
        if ledger.forbids_events {
            return error_reply(403, "invalid_request_error", "more_permissions_required", None);
        }

        let bound = |name: &str| query.get(name).and_then(|it| it.parse::<u64>().ok());
        let period = bound("created[gte]").unwrap_or(0)..bound("created[lt]").unwrap_or(u64::MAX);
        let is_wanted = |event: &&Value| {
            let mut kinds = query.iter().filter(|(name, _)| name.starts_with("types["));
            kinds.any(|(_, kind)| event["type"] == *kind)
                && event["created"].as_u64().is_some_and(|created| period.contains(&created))
        };
        list_page(ledger.events.iter().filter(is_wanted).cloned().collect(), &query)
    })
    .await
}

async fn list_refunds(State(psp): State<Psp>, headers: HeaderMap, query: RawQuery) -> Response {
    let query = parse_form(&query.0.unwrap_or_default());
    psp.answer("refunds", &headers, move |ledger| {
        let of = query.get("payment_intent");
        let found = ledger.refunds.iter().filter(|refund| of.is_none_or(|of| refund.intent == *of));
        list_page(found.map(PspRefund::to_json).collect(), &query)
    })
    .await
}

async fn get_dispute(
    State(psp): State<Psp>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Response {
    psp.answer("dispute", &headers, move |ledger| match ledger.disputes.get(&id) {
        Some(dispute) => (200, dispute.clone()),
        None => error_reply(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}
