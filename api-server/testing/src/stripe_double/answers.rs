//! The provider's HTTP API, and its effects on the ledger.

use std::collections::BTreeMap;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde_json::{Value, json};

use super::{API_KEY, Fault, Ledger, Psp, PspIntent, PspRefund, RandomFaults, Status};

type Reply = (u16, Value);
type Fields = BTreeMap<String, String>;

pub(super) fn router(psp: Psp) -> Router {
    Router::new()
        .route("/v1/payment_intents", post(create))
        .route("/v1/payment_intents/{id}", get(read))
        .route("/v1/payment_intents/{id}/{deed}", post(act))
        .route("/v1/refunds", post(refund).get(refunds))
        .route("/v1/disputes/{id}", get(dispute))
        .with_state(psp)
}

fn fields(text: &str) -> Fields {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

fn metadata(fields: &Fields) -> Fields {
    let inner = |name: &str| Some(name.strip_prefix("metadata[")?.strip_suffix(']')?.to_owned());
    fields.iter().filter_map(|(name, value)| Some((inner(name)?, value.clone()))).collect()
}

impl Psp {
    /// Answers a call, unless something goes wrong with it.
    async fn answer(
        &self,
        operation: &str,
        headers: &HeaderMap,
        act: impl FnOnce(&mut Ledger) -> Reply + Send + 'static,
    ) -> Response {
        if headers.get("authorization").and_then(|value| value.to_str().ok())
            != Some(format!("Bearer {API_KEY}").as_str())
        {
            return respond(error(401, "invalid_request_error", "api_key", None));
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
            Some(Fault::TooMany) => respond(error(429, "rate_limit_error", "rate_limit", None)),
            Some(Fault::Lost) => truncated_response(),
            Some(Fault::Broken) => respond(error(500, "api_error", "broken", None)),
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

fn error(status: u16, kind: &str, code: &str, param: Option<&str>) -> Reply {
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
        let failure = self.error.map(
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
    pub(super) fn event(&mut self, kind: &str, object: Value) {
        let id = format!("evt_{}", self.events.len());
        self.events
            .push(json!({"id": id, "object": "event", "type": kind, "data": {"object": object}}));
    }

    pub(super) fn refunded(&self, intent: &str) -> u64 {
        let of = self.refunds.iter().filter(|refund| refund.intent == intent);
        of.filter(|refund| refund.status == "succeeded").map(|refund| refund.amount).sum()
    }

    fn find(&self, id: &str) -> Option<usize> {
        self.intents.iter().position(|intent| intent.id == id)
    }

    /// Repeats the answer that the key has got before; refuses the key for another request.
    fn idempotent(
        &mut self,
        key: Option<&str>,
        request: &str,
        act: impl FnOnce(&mut Self) -> Reply,
    ) -> Reply {
        let Some(key) = key else { return act(self) };
        if let Some((before, status, body)) = self.keys.get(key) {
            if before != request {
                return error(400, "idempotency_error", "idempotency", None);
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
            return error(404, "invalid_request_error", "resource_missing", Some("payment_method"));
        }
        let Ok(amount) = field("amount").parse() else {
            return error(400, "invalid_request_error", "parameter_missing", Some("amount"));
        };
        let intent = PspIntent {
            id: format!("pi_{}", self.intents.len()),
            status: Status::RequiresConfirmation,
            amount,
            currency: field("currency"),
            method,
            manual: field("capture_method") == "manual",
            metadata: metadata(fields),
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
        self.event(kind, shown);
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

    pub(super) fn authenticated(&mut self, number: usize, done: bool) {
        if done {
            self.charge(number);
        } else {
            self.intents[number].error = Some("payment_intent_authentication_failure");
            self.set_status(number, Status::RequiresPaymentMethod);
        }
    }

    pub(super) fn charge_manually(&mut self, booking: &str, amount: u64) -> String {
        let id = format!("pi_{}", self.intents.len());
        self.intents.push(PspIntent {
            id: id.clone(),
            status: Status::RequiresConfirmation,
            amount,
            currency: "usd".to_owned(),
            method: "pm_card_visa".to_owned(),
            manual: false,
            metadata: [("rowlock_booking".to_owned(), booking.to_owned())].into(),
            return_url: None,
            error: None,
        });
        self.charge(self.intents.len() - 1);
        id
    }

    pub(super) fn charge_abandoned(&mut self, id: &str) {
        if let Some(number) = self.find(id) {
            self.set_status(number, Status::Succeeded);
        }
    }

    fn act(&mut self, number: usize, operation: &str, fields: &Fields) -> Reply {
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
                return error(400, "invalid_request_error", code, None);
            }
        }
        let intent = &self.intents[number];
        if intent.status == Status::RequiresPaymentMethod {
            let (_, mut body) = error(402, "card_error", "card_declined", None);
            body["error"]["decline_code"] = json!(intent.error);
            body["error"]["payment_intent"] = intent.to_json();
            return (402, body);
        }
        (200, intent.to_json())
    }

    pub(super) fn record_refund(&mut self, intent: &str, amount: u64, metadata: Fields) -> Value {
        let id = format!("re_{}", self.refunds.len());
        let status = if self.lacks_funds { "pending" } else { "succeeded" };
        let shown = json!({"id": id, "object": "refund", "amount": amount, "currency": "usd", "status": status,
            "payment_intent": intent, "metadata": metadata});
        let intent = intent.to_owned();
        self.event("charge.refunded", json!({"id": "ch_1", "payment_intent": intent}));
        self.refunds.push(PspRefund { id, intent, amount, status, metadata });
        shown
    }

    /// Reports the end as Stripe does: `refund.updated` with the new status, or `refund.failed`.
    pub(super) fn end_refunds(&mut self, status: &'static str) {
        let mut ended = Vec::new();
        for refund in self.refunds.iter_mut().filter(|refund| refund.status == "pending") {
            refund.status = status;
            ended.push(json!({"id": refund.id, "object": "refund", "amount": refund.amount,
                "payment_intent": refund.intent, "status": status}));
        }
        let kind = if status == "failed" { "refund.failed" } else { "refund.updated" };
        ended.into_iter().for_each(|refund| self.event(kind, refund));
    }

    fn refund(&mut self, fields: &Fields) -> Reply {
        let of = fields.get("payment_intent").cloned().unwrap_or_default();
        let Some(number) = self.find(&of) else {
            return error(404, "invalid_request_error", "resource_missing", None);
        };
        if self.refuse_refunds > 0 {
            self.refuse_refunds -= 1;
            return error(400, "invalid_request_error", "charge_disputed", None);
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
            return error(400, "invalid_request_error", "charge_already_refunded", None);
        }
        (200, self.record_refund(&of, amount, metadata(fields)))
    }
}

fn key_of(headers: &HeaderMap) -> Option<String> {
    headers.get("idempotency-key")?.to_str().ok().map(str::to_owned)
}

async fn create(State(psp): State<Psp>, headers: HeaderMap, body: String) -> Response {
    let key = key_of(&headers);
    psp.answer("create", &headers, move |ledger| {
        ledger.idempotent(key.as_deref(), &body, |ledger| ledger.create(&fields(&body)))
    })
    .await
}

async fn read(State(psp): State<Psp>, headers: HeaderMap, Path(id): Path<String>) -> Response {
    psp.answer("read", &headers, move |ledger| match ledger.find(&id) {
        Some(number) => (200, ledger.intents[number].to_json()),
        None => error(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}

async fn act(
    State(psp): State<Psp>,
    headers: HeaderMap,
    Path((id, operation)): Path<(String, String)>,
    body: String,
) -> Response {
    let asked = operation.clone();
    psp.answer(&asked, &headers, move |ledger| match ledger.find(&id) {
        Some(number) => ledger.act(number, &operation, &fields(&body)),
        None => error(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}

async fn refund(State(psp): State<Psp>, headers: HeaderMap, body: String) -> Response {
    let key = key_of(&headers);
    psp.answer("refund", &headers, move |ledger| {
        ledger.idempotent(key.as_deref(), &body, |ledger| ledger.refund(&fields(&body)))
    })
    .await
}

async fn refunds(State(psp): State<Psp>, headers: HeaderMap, query: RawQuery) -> Response {
    let of = fields(&query.0.unwrap_or_default()).remove("payment_intent").unwrap_or_default();
    psp.answer("refunds", &headers, move |ledger| {
        let found = ledger.refunds.iter().filter(|refund| refund.intent == of);
        let shown: Vec<_> = found
            .map(|refund| {
                json!({"id": refund.id, "amount": refund.amount, "currency": "usd", "status": refund.status,
                    "metadata": refund.metadata})
            })
            .collect();
        (200, json!({"object": "list", "data": shown, "has_more": false}))
    })
    .await
}

async fn dispute(State(psp): State<Psp>, headers: HeaderMap, Path(id): Path<String>) -> Response {
    psp.answer("dispute", &headers, move |ledger| match ledger.disputes.get(&id) {
        Some(dispute) => (200, dispute.clone()),
        None => error(404, "invalid_request_error", "resource_missing", None),
    })
    .await
}
