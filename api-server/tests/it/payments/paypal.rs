//! Paying over PayPal's Orders API, against a PayPal of our own, and P6 over all points at which a
//! server can die.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use api_base::secret::Secret;
use api_payments::paypal::{CALL_TIME_MAX, Config, PayPal};
use api_payments::provider::Provider;
use axum::extract::{Path, RawQuery, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use rowlock_client::types::{BookingId, BookingState};
use serde_json::{Value, json};

use crate::harness::{Reply, Server, listen};
use crate::orders::moves;
use crate::psp::Account;
use crate::shop::pages::{Browser, held};
use crate::support::saga::{Bank, FaultCount, Scenario, over_all};

#[derive(Debug, Default)]
struct Books {
    orders: Vec<Order>,
    /// Answers by request id.
    keys: BTreeMap<String, (u16, Value)>,
    declines: bool,
    tokens: u32,
    /// The next read is refused as if its token had expired.
    token_ended: bool,
    /// The next refund fails.
    refund_fails: bool,
    /// Limit of the refunds of one capture.
    refunds_max: Option<usize>,
    disputes: BTreeMap<String, Value>,
    forbids_disputes: bool,
    /// Number of reads of forgotten orders.
    asked_in_vain: u32,
}

#[derive(Debug, Default)]
struct Order {
    body: Value,
    approved: bool,
    authorization: Option<&'static str>,
    captured: bool,
    refunds: Vec<Value>,
    /// PayPal does not know the order any more.
    forgotten: bool,
}

/// A cheap handle.
#[derive(Clone, Debug)]
pub(crate) struct Fake {
    books: Arc<Mutex<Books>>,
    url: String,
}

fn minor(amount: &Value) -> u64 {
    let text = amount["value"].as_str().unwrap();
    let (whole, cents) = text.split_once('.').unwrap_or((text, "0"));
    whole.parse::<u64>().unwrap() * 100 + cents.parse::<u64>().unwrap()
}

/// Amounts in forints must have no decimals.
fn is_written_well(amount: &Value) -> bool {
    amount["currency_code"] != "HUF" || !amount["value"].as_str().unwrap().contains('.')
}

impl Order {
    /// Returns the amount that can still be refunded.
    fn left(&self) -> u64 {
        let stand = self.refunds.iter().filter(|refund| refund["status"] != "FAILED");
        let gone: u64 = stand.map(|refund| minor(&refund["amount"])).sum();
        minor(&self.body["purchase_units"][0]["amount"]) - gone
    }

    fn pay_back(&mut self, name: &Value, amount: Option<&Value>) -> Value {
        let (unit, left) = (&self.body["purchase_units"][0]["amount"], self.left());
        let left = json!({"currency_code": unit["currency_code"],
            "value": format!("{}.{:02}", left / 100, left % 100)});
        let made = json!({"id": format!("R{}", self.refunds.len()), "status": "COMPLETED",
            "custom_id": name, "amount": amount.unwrap_or(&left)});
        self.refunds.push(made.clone());
        made
    }

    fn show(&self, number: usize) -> Value {
        let unit = &self.body["purchase_units"][0];
        let mut payments = json!({});
        if let Some(status) = self.authorization {
            payments["authorizations"] = json!([{"id": format!("A{number}"), "status": status}]);
        }
        if self.captured {
            payments["captures"] = json!([{"id": format!("C{number}"), "status": "COMPLETED"}]);
            payments["refunds"] = json!(self.refunds);
        }
        let status = match (self.authorization, self.approved) {
            (Some(_), _) => "COMPLETED",
            (None, true) => "APPROVED",
            (None, false) => "PAYER_ACTION_REQUIRED",
        };
        json!({
            "id": format!("O{number}"), "status": status,
            "purchase_units": [{
                "reference_id": unit["reference_id"], "custom_id": unit["custom_id"],
                "amount": unit["amount"], "payments": payments,
            }],
            "links": [{"rel": "payer-action", "href": format!("https://paypal.example/O{number}")}],
        })
    }
}

fn told((status, body): (u16, Value)) -> Response {
    (StatusCode::from_u16(status).unwrap(), Json(body)).into_response()
}

fn issue(issue: &str) -> (u16, Value) {
    (422, json!({"name": "UNPROCESSABLE_ENTITY", "details": [{"issue": issue}]}))
}

fn number(id: &str) -> usize {
    id[1..].parse().unwrap_or(usize::MAX)
}

impl Fake {
    pub(crate) async fn start() -> Self {
        let (listener, url) = listen().await;
        let fake = Self { books: Arc::default(), url };
        let router = Router::new()
            .route("/v1/oauth2/token", post(token))
            .route("/v2/checkout/orders", post(create))
            .route("/v2/checkout/orders/{id}", get(read))
            .route("/v2/checkout/orders/{id}/authorize", post(authorize))
            .route("/v2/payments/authorizations/{id}/{deed}", post(end))
            .route("/v2/payments/captures/{id}", get(capture))
            .route("/v2/payments/captures/{id}/refund", post(refund))
            .route("/v1/reporting/transactions", get(search))
            .route("/v1/customer/disputes", get(list_disputes))
            .route("/v1/customer/disputes/{id}", get(dispute))
            .with_state(fake.clone());
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        fake
    }

    /// Repeating a request id gives the same answer.
    fn keyed(&self, headers: &HeaderMap, act: impl FnOnce(&mut Books) -> (u16, Value)) -> Response {
        assert_eq!(headers["authorization"], "Bearer token");
        let key = headers["paypal-request-id"].to_str().unwrap().to_owned();
        let mut books = self.books.lock().unwrap();
        if let Some(known) = books.keys.get(&key) {
            return told(known.clone());
        }
        let answer = act(&mut books);
        books.keys.insert(key, answer.clone());
        told(answer)
    }

    /// Returns the address to which PayPal sends the customer of the last order back.
    fn return_url(&self) -> String {
        let books = self.books.lock().unwrap();
        let context = &books.orders.last().unwrap().body["payment_source"]["paypal"];
        context["experience_context"]["return_url"].as_str().unwrap().to_owned()
    }

    fn dispute(&self, status: &str, stage: &str, outcome: &str) {
        let state = json!({"status": status, "dispute_life_cycle_stage": stage,
            "dispute_outcome": {"outcome_code": outcome}});
        self.set_dispute("160.00", state);
    }

    /// Sets the dispute `PP-D-1` about `value` of the first capture. `dispute` has its other fields.
    pub(crate) fn set_dispute(&self, value: &str, mut dispute: Value) {
        dispute["dispute_id"] = json!("PP-D-1");
        dispute["reason"] = json!("UNAUTHORISED");
        dispute["disputed_transactions"] = json!([{"seller_transaction_id": "C0"}]);
        dispute["dispute_amount"] = json!({"currency_code": "USD", "value": value});
        self.books.lock().unwrap().disputes.insert("PP-D-1".to_owned(), dispute);
    }

    /// Answers as if the app lacked the permission to read disputes.
    pub(crate) fn forbid_disputes(&self, is_forbidden: bool) {
        self.books.lock().unwrap().forbids_disputes = is_forbidden;
    }

    /// Refunds a part of the last order's charge, as PayPal's own pages do: the refund names the order by its
    /// `custom_id`.
    pub(crate) fn refund_by_hand(&self, value: &str) {
        let mut books = self.books.lock().unwrap();
        let order = books.orders.last_mut().unwrap();
        let unit = order.body["purchase_units"][0].clone();
        let part = json!({"currency_code": unit["amount"]["currency_code"], "value": value});
        order.pay_back(&unit["custom_id"], Some(&part));
    }

    pub(crate) fn limit_refunds(&self, count: usize) {
        self.books.lock().unwrap().refunds_max = Some(count);
    }

    /// Makes the last refund of the last order fail.
    pub(crate) fn fail_last_refund(&self) {
        let mut books = self.books.lock().unwrap();
        books.orders.last_mut().unwrap().refunds.last_mut().unwrap()["status"] = json!("FAILED");
    }

    /// Returns the description of the last order.
    pub(crate) fn description(&self) -> Value {
        let books = self.books.lock().unwrap();
        books.orders.last().unwrap().body["purchase_units"][0]["description"].clone()
    }

    /// Makes PayPal forget all orders that it has now, or know them again.
    pub(crate) fn forget(&self, forgotten: bool) {
        self.books.lock().unwrap().orders.iter_mut().for_each(|it| it.forgotten = forgotten);
    }

    /// Adds an approved order of another program, which uses the booking's id as its reference too.
    pub(crate) fn add_foreign_order(&self, booking: BookingId) -> String {
        let unit = json!({"reference_id": booking.to_string(), "custom_id": "cart-7",
            "amount": {"currency_code": "USD", "value": "160.00"}});
        let orders = &mut self.books.lock().unwrap().orders;
        orders.push(Order {
            body: json!({"purchase_units": [unit]}),
            approved: true,
            ..Order::default()
        });
        format!("O{}", orders.len() - 1)
    }

    pub(crate) fn asked_in_vain(&self) -> u32 {
        self.books.lock().unwrap().asked_in_vain
    }

    pub(crate) fn decline_all(&self) {
        self.books.lock().unwrap().declines = true;
    }

    pub(crate) fn approve_all(&self) {
        let mut books = self.books.lock().unwrap();
        books.orders.iter_mut().for_each(|order| order.approved = true);
    }
}

/// Lists the captures and then their refunds, one on each page.
async fn search(State(fake): State<Fake>, RawQuery(query): RawQuery) -> Response {
    let query = query.unwrap();
    let query: BTreeMap<_, _> = query.split('&').filter_map(|it| it.split_once('=')).collect();
    assert!(
        query["start_date"] <= query["end_date"] && !query["start_date"].contains('.'),
        "{query:?}"
    );
    let books = fake.books.lock().unwrap();
    let captured = books.orders.iter().enumerate().filter(|(_, order)| order.captured);
    let info = |(number, _)| json!({"transaction_id": format!("C{number}"), "transaction_event_code": "T0006"});
    let refunds = books.orders.iter().enumerate().flat_map(|(number, order)| {
        order.refunds.iter().map(move |refund| {
            let status = if refund["status"] == "FAILED" { "D" } else { "S" };
            json!({"transaction_id": refund["id"], "transaction_event_code": "T1107",
                "transaction_status": status, "paypal_reference_id": format!("C{number}")})
        })
    });
    let all = captured.map(info).chain(refunds);
    let all: Vec<Value> = all.map(|info| json!({"transaction_info": info})).collect();
    let page: Vec<_> =
        all.iter().skip(query["page"].parse::<usize>().unwrap() - 1).take(1).collect();
    told((200, json!({"transaction_details": page, "total_pages": all.len()})))
}

async fn token(State(fake): State<Fake>, headers: HeaderMap) -> Response {
    // client:secret
    assert_eq!(headers["authorization"], "Basic Y2xpZW50OnNlY3JldA==");
    fake.books.lock().unwrap().tokens += 1;
    told((200, json!({"access_token": "token", "token_type": "Bearer", "expires_in": 32_400})))
}

async fn create(State(fake): State<Fake>, headers: HeaderMap, body: Json<Value>) -> Response {
    fake.keyed(&headers, |books| {
        let order = Order { body: body.0, ..Order::default() };
        assert_eq!(order.body["intent"], "AUTHORIZE");
        // A bank transfer would keep the seats for days.
        let context = &order.body["payment_source"]["paypal"]["experience_context"];
        assert_eq!(context["payment_method_preference"], "IMMEDIATE_PAYMENT_REQUIRED");
        if !is_written_well(&order.body["purchase_units"][0]["amount"]) {
            return issue("DECIMALS_NOT_SUPPORTED");
        }
        books.orders.push(order);
        let number = books.orders.len() - 1;
        (200, books.orders[number].show(number))
    })
}

async fn read(State(fake): State<Fake>, Path(id): Path<String>) -> Response {
    let mut books = fake.books.lock().unwrap();
    if std::mem::take(&mut books.token_ended) {
        return told((401, json!({"error": "invalid_token"})));
    }
    let number = number(&id);
    let known = books.orders.get(number).filter(|_| id.starts_with('O'));
    if known.is_some_and(|order| order.forgotten) {
        books.asked_in_vain += 1;
        return told(nothing());
    }
    told(match known {
        Some(order) => (200, order.show(number)),
        None => nothing(),
    })
}

fn nothing() -> (u16, Value) {
    (404, json!({"name": "RESOURCE_NOT_FOUND"}))
}

async fn capture(State(fake): State<Fake>, Path(id): Path<String>) -> Response {
    let books = fake.books.lock().unwrap();
    let number = number(&id);
    let known = books.orders.get(number).filter(|order| order.captured && id.starts_with('C'));
    let ids = json!({"related_ids": {"order_id": format!("O{number}")}});
    told(known.map_or_else(nothing, |_| (200, json!({"id": id, "supplementary_data": ids}))))
}

/// Lists the disputes on a second page, behind one that PayPal does not know.
async fn list_disputes(State(fake): State<Fake>, RawQuery(query): RawQuery) -> Response {
    let books = fake.books.lock().unwrap();
    if books.forbids_disputes {
        return told((403, json!({"name": "NOT_AUTHORIZED"})));
    }
    if query.unwrap().starts_with("update_time_after=") {
        let href = format!("{}/v1/customer/disputes?next_page_token=2", fake.url);
        let links = json!([{"rel": "next", "href": href}]);
        return told((200, json!({"items": [{"dispute_id": "PP-D-404"}], "links": links})));
    }
    let items = Vec::from_iter(books.disputes.keys().map(|id| json!({"dispute_id": id})));
    told((200, json!({"items": items})))
}

async fn dispute(State(fake): State<Fake>, Path(id): Path<String>) -> Response {
    let books = fake.books.lock().unwrap();
    if books.forbids_disputes {
        return told((403, json!({"name": "NOT_AUTHORIZED"})));
    }
    told(books.disputes.get(&id).map_or_else(nothing, |dispute| (200, dispute.clone())))
}

async fn authorize(
    State(fake): State<Fake>,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> Response {
    fake.keyed(&headers, |books| {
        let (number, declines) = (number(&id), books.declines);
        let order = &mut books.orders[number];
        match (order.approved, order.authorization, declines) {
            (false, _, _) => issue("ORDER_NOT_APPROVED"),
            (true, Some(_), _) => issue("ORDER_ALREADY_AUTHORIZED"),
            (true, None, true) => issue("INSTRUMENT_DECLINED"),
            (true, None, false) => {
                order.authorization = Some("CREATED");
                (201, order.show(number))
            }
        }
    })
}

async fn end(
    State(fake): State<Fake>,
    headers: HeaderMap,
    Path((id, deed)): Path<(String, String)>,
) -> Response {
    fake.keyed(&headers, |books| {
        let order = &mut books.orders[number(&id)];
        match (order.authorization, deed.as_str()) {
            (Some("CREATED"), "capture") => {
                (order.authorization, order.captured) = (Some("CAPTURED"), true);
                (201, json!({"id": id.replace('A', "C"), "status": "COMPLETED"}))
            }
            (Some("CREATED"), "void") => {
                order.authorization = Some("VOIDED");
                (204, Value::Null)
            }
            _ => issue("AUTHORIZATION_ALREADY_ENDED"),
        }
    })
}

async fn refund(
    State(fake): State<Fake>,
    headers: HeaderMap,
    Path(id): Path<String>,
    body: Json<Value>,
) -> Response {
    fake.keyed(&headers, |books| {
        let fails = std::mem::take(&mut books.refund_fails);
        let order = &mut books.orders[number(&id)];
        if books.refunds_max == Some(order.refunds.len()) {
            return issue("MAX_NUMBER_OF_REFUNDS_EXCEEDED");
        }
        let amount = body.0.get("amount");
        if !amount.is_none_or(is_written_well) {
            return issue("DECIMALS_NOT_SUPPORTED");
        }
        if amount.is_some_and(|amount| minor(amount) > order.left()) {
            return issue("REFUND_AMOUNT_EXCEEDED");
        }
        let mut made = order.pay_back(&body.0["custom_id"], amount);
        order.refunds.last_mut().unwrap()["invoice_id"] = body.0["invoice_id"].clone();
        if fails {
            made["status"] = json!("FAILED");
            order.refunds.last_mut().unwrap().clone_from(&made);
        }
        (201, made)
    })
}

/// A client of the PayPal at `url`.
pub(crate) fn client_at(url: &str, webhook_id: &str) -> Arc<dyn Provider> {
    let config = Config {
        url: url.to_owned(),
        client_id: "client".to_owned(),
        secret: Secret::new("secret"),
        return_url: "https://shop.example/paid".to_owned(),
        call_time_max: CALL_TIME_MAX,
        webhook_id: webhook_id.to_owned(),
    };
    Arc::new(PayPal::new(config).unwrap())
}

impl Bank for Fake {
    async fn fresh(&self) {}

    async fn client(&self, _apart: bool) -> Arc<dyn Provider> {
        client_at(&self.url, "")
    }

    async fn method(&self, _story: Scenario) -> String {
        "paypal".to_owned()
    }

    async fn account(&self, booking: &str) -> Account {
        let books = self.books.lock().unwrap();
        let mut account = Account::default();
        for order in &books.orders {
            let unit = &order.body["purchase_units"][0];
            if unit["reference_id"] != booking {
                continue;
            }
            let amount = minor(&unit["amount"]);
            if order.captured {
                account.charges += 1;
                account.charged += amount;
            } else if order.authorization == Some("CREATED") {
                account.authorised += amount;
            }
            account.refunded +=
                order.refunds.iter().map(|refund| minor(&refund["amount"])).sum::<u64>();
        }
        account
    }

    async fn answer(&self, done: bool) {
        // A customer who does not agree says nothing.
        if done {
            self.approve_all();
        }
    }
}

pub(crate) async fn pay(server: &Server, booking: &str, key: &str) -> Reply {
    http!(server, "alice" POST "/bookings/{booking}/payment" key key {"paymentMethodId": "paypal", "amount": 160.0})
}

/// A booking that Alice has begun to pay.
pub(crate) async fn asked() -> (Fake, Server, String) {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let booking = server.booking().await;
    check!(pay(&server, &booking, "k").await => 202);
    (fake, server, booking)
}

pub(crate) async fn paid() -> (Fake, Server, String) {
    let (fake, server, booking) = asked().await;
    fake.approve_all();
    check!(pay(&server, &booking, "k").await => 200);
    (fake, server, booking)
}

/// Sends PayPal's webhook about the first refund of the first capture.
pub(crate) async fn report_refund(server: &Server, kind: &str) {
    let up = json!({"rel": "up", "href": "https://api.paypal.com/v2/payments/captures/C0"});
    http!(server, anyone POST "/webhooks/paypal" {"event_type": kind, "resource": {"id": "R0", "links": [up]}} => 200);
}

#[tokio::test]
async fn customer_approves_at_paypal_and_returns_to_tickets() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let booking = server.booking().await;
    let asked = check!(pay(&server, &booking, "k").await => 202, .action.redirectUrl == "https://paypal.example/O0");
    assert_eq!(fake.return_url(), format!("https://shop.example/paid?booking={booking}"));
    check!(pay(&server, &booking, "k").await => json == asked.json);
    fake.approve_all();
    check!(pay(&server, &booking, "k").await => 200, .status == "CONFIRMED");
    http!(server, "organiser" POST "/bookings/{booking}/refund" key "r" {"places": [0], "reason": "ill"}
        => .refunds[0].refundId == "R0");
    let wanted = Account { charges: 1, charged: 16_000, refunded: 8_000, authorised: 0 };
    assert_eq!(fake.account(&booking).await, wanted);
    assert_eq!(fake.books.lock().unwrap().tokens, 1);
}

#[tokio::test]
async fn approved_order_is_captured_if_customer_never_returns() {
    let (fake, server, booking) = asked().await;
    fake.approve_all();
    let id: BookingId = booking.parse().unwrap();
    server.reconcile_to(id, BookingState::Confirmed, Duration::from_secs(60)).await;
    assert_eq!(fake.account(&booking).await.charged, 16_000);
}

#[tokio::test]
async fn p6_paypal_webhook_triggers_lookup_and_its_body_is_not_trusted() {
    let (fake, server, booking) = asked().await;
    let tell = async |order: &str| {
        let event = json!({"event_type": "CHECKOUT.ORDER.APPROVED", "resource": {"id": order}});
        http!(server, anyone POST "/webhooks/paypal" with event)
    };
    let id: BookingId = booking.parse().unwrap();
    // Webhooks of an approval that did not happen, or of an unknown order.
    for order in ["O0", "O99", "../../v1/oauth2/token"] {
        check!(tell(order).await => 200);
    }
    assert_eq!(server.state(id).await, BookingState::Paying);
    fake.approve_all();
    check!(tell("O0").await => 200);
    assert_eq!(server.state(id).await, BookingState::Confirmed);
    assert_eq!(fake.account(&booking).await.charged, 16_000);
    check!(tell("O0").await => 200);
    assert_eq!(fake.account(&booking).await.charges, 1);
    http!(server, anyone POST "/webhooks/paypal" {"type": "x"} => 400 "malformed");
    http!(server, anyone POST "/webhooks/stripe" {} => 400 "malformed");
}

#[tokio::test]
async fn webhooks_of_a_paypal_sale_leave_the_quota_to_disputes() {
    let (fake, server, booking) = asked().await;
    fake.approve_all();
    let order = fake.books.lock().unwrap().orders[0].show(0);
    let part = json!({"custom_id": order["purchase_units"][0]["custom_id"],
        "supplementary_data": {"related_ids": {"order_id": "O0"}}});

    for (kind, resource) in [
        ("CHECKOUT.ORDER.APPROVED", &order),
        ("PAYMENT.AUTHORIZATION.CREATED", &part),
        ("PAYMENT.CAPTURE.COMPLETED", &part),
    ] {
        let event = json!({"event_type": kind, "resource": resource});
        http!(server, anyone POST "/webhooks/paypal" with event => 200);
    }

    assert_eq!(server.state(booking.parse().unwrap()).await, BookingState::Confirmed);
    let metrics = server.metrics().await;
    assert!(!metrics.contains(r#"work="webhook""#), "{metrics}");
}

#[tokio::test]
async fn return_page_leads_to_tickets() {
    let fake = Fake::start().await;
    let server = Server::with_provider(fake.client(true).await);
    let mut browser = Browser::new(&server);
    let booking = held(&mut browser, &server.event().await).await;
    let checkout = http!(browser, GET booking => has "Pay $160.00 with PayPal");
    http!(browser, POST "{booking}/pay" from checkout with "method=paypal" => has "href=\"https://paypal.example/O0\"");
    let back = fake.return_url();
    let back = back.strip_prefix("https://shop.example").unwrap();
    // The customer has not approved: nothing has happened, and they can try again.
    http!(browser, GET back => redirects booking);
    http!(browser, GET booking => 200, has ["charged only once", "with PayPal"]);
    fake.approve_all();
    http!(Browser::new(&server), GET back => 303, header["location"] starts "/sign-in?next=%2Fpaid");
    http!(browser, GET "{back}&token=O0&PayerID=P" => redirects booking);
    http!(browser, GET booking => has "is confirmed");
    http!(browser, GET back => redirects booking);
    http!(browser, GET "/paid?booking=bkg-nonsense" => 404);
    http!(browser, GET "/paid" => 404);
}

#[tokio::test]
async fn return_page_shows_decline() {
    let fake = Fake::start().await;
    fake.books.lock().unwrap().declines = true;
    let server = Server::with_provider(fake.client(true).await);
    let mut browser = Browser::new(&server);
    let booking = held(&mut browser, &server.event().await).await;
    let checkout = http!(browser, GET booking);
    http!(browser, POST "{booking}/pay" from checkout with "method=paypal");
    fake.approve_all();
    let back = fake.return_url();
    http!(browser, GET (back.strip_prefix("https://shop.example").unwrap()) => redirects booking);
    http!(browser, GET booking => 402, has "Try another way to pay");
}

#[tokio::test]
async fn paypal_disputes_are_recorded_and_reversed_when_won() {
    let (fake, server, booking) = paid().await;
    let tell = async |kind: &str| {
        let resource = json!({"dispute_id": "PP-D-1"});
        let event = json!({"event_type": format!("CUSTOMER.DISPUTE.{kind}"), "resource": resource});
        http!(server, anyone POST "/webhooks/paypal" with event => 200);
        server.cluster.booking_now(booking.parse().unwrap()).await.extras.money
    };
    // A webhook of a dispute that does not exist.
    assert!(tell("CREATED").await.is_none());
    fake.dispute("OPEN", "INQUIRY", "");
    assert!(tell("CREATED").await.is_none());
    fake.dispute("WAITING_FOR_SELLER_RESPONSE", "CHARGEBACK", "");
    for _ in 0..2 {
        let money = tell("UPDATED").await.unwrap();
        let [chargeback] = &money.chargebacks[..] else { panic!("{money:?}") };
        let order = &chargeback.order;
        assert_eq!((order.reference.as_str(), order.amount), ("PP-D-1", 16_000));
        assert_eq!((order.reason.as_str(), chargeback.reversed_ms), ("unauthorised", None));
    }
    // PayPal lists a chargeback among the refunds. That is no refund that somebody made elsewhere.
    fake.refund_by_hand("160.00");
    report_refund(&server, "PAYMENT.CAPTURE.REVERSED").await;
    assert!(server.metrics().await.contains("{outcome=\"refunded_elsewhere\"} 0"));
    fake.dispute("RESOLVED", "CHARGEBACK", "RESOLVED_SELLER_FAVOUR");
    assert!(tell("RESOLVED").await.unwrap().chargebacks[0].reversed_ms.is_some());
}

/// Returns an order of 160.00, and the one that half of it was moved to.
async fn paid_and_moved() -> (Fake, Server, [Reply; 2]) {
    let (fake, server, booking) = paid().await;
    let old = http!(server, "alice" GET "/bookings/{booking}");
    let new = moves::carry(&server, &old, &[0], json!({"places": [1]})).await;
    (fake, server, [old, new])
}

#[tokio::test]
async fn p6_carried_payment_is_refunded_once_from_the_first_capture() {
    for manual in [None, Some("30.00")] {
        let (fake, server, [old, new]) = paid_and_moved().await;
        if let Some(amount) = manual {
            fake.refund_by_hand(amount);
        }
        for (order, refunded) in [(&new, 8_000), (&old, 16_000)] {
            check!(moves::refund(&server, order).await => lacks "OWED");
            assert_eq!(fake.account(&old.id()).await.refunded, refunded);
        }
        report_refund(&server, "PAYMENT.CAPTURE.REFUNDED").await;
        assert!(server.metrics().await.contains("{outcome=\"refunded_elsewhere\"} 0"));
    }
}

#[tokio::test]
async fn dispute_of_a_carried_payment_reaches_both_orders() {
    let (fake, server, orders) = paid_and_moved().await;
    fake.dispute("WAITING_FOR_SELLER_RESPONSE", "CHARGEBACK", "");
    http!(server, anyone POST "/webhooks/paypal"
        {"event_type": "CUSTOMER.DISPUTE.CREATED", "resource": {"dispute_id": "PP-D-1"}} => 200);
    for order in orders {
        http!(server, "organiser" GET "/bookings/{order}" => .chargebacks[*].amount == [80.0]);
    }
}

#[tokio::test]
async fn p6_listed_chargeback_of_a_carried_payment_is_not_deducted_as_a_refund() {
    let (fake, server, [old, new]) = paid_and_moved().await;
    fake.refund_by_hand("40.00");
    http!(server, "organiser" POST "/bookings/{old}/chargebacks" {"reference": "c", "amount": 40, "reason": "r"} => 200);

    // Each seat cost 80.00. The bank's 40.00 count towards the first refund, and only once.
    for (order, returned) in [(&new, 8_000), (&old, 16_000)] {
        check!(moves::refund(&server, order).await => lacks ["OWED", "elsewhere"]);
        assert_eq!(fake.account(&old.id()).await.refunded, returned);
    }
}

#[tokio::test]
async fn failed_refund_is_requested_again() {
    let (fake, server, booking) = paid().await;
    fake.books.lock().unwrap().refund_fails = true;
    for (status, refund) in [("OWED", None), ("PAID", Some("R1"))] {
        http!(server, "organiser" POST "/bookings/{booking}/refund" key "r" {"places": [0], "reason": "ill"}
            => .refunds[0].status == status, .refunds[0].refundId == refund);
    }
}

#[tokio::test]
async fn access_token_that_expires_early_is_renewed() {
    let (fake, server, booking) = asked().await;
    fake.books.lock().unwrap().token_ended = true;
    assert!(server.provider().retrieve("O0").await.is_err());
    assert_eq!(server.provider().retrieve("O0").await.unwrap().booking, booking);
    assert_eq!(fake.books.lock().unwrap().tokens, 2);
}

#[tokio::test]
async fn an_instrument_that_is_declined_stays_declined() {
    let (fake, server, booking) = asked().await;
    fake.decline_all();
    fake.approve_all();
    for _ in 0..2 {
        check!(pay(&server, &booking, "k").await => 402 "card-declined", .declineCode == "instrument_declined");
    }
    assert_eq!(fake.books.lock().unwrap().orders.len(), 1);
}

#[tokio::test]
async fn p6_paypal_ledger_is_correct_after_crash_at_any_point() {
    for declines in [false, true] {
        let fake = Fake::start().await;
        fake.books.lock().unwrap().declines = declines;
        let stories = [Scenario::Challenged(true), Scenario::IgnoresChallenge];
        let combinations = over_all(&fake, &stories, FaultCount::OneCrash).await;
        assert!(combinations > 60, "only {combinations} combinations");
    }
}

#[test]
fn every_live_address_of_paypal_takes_real_money() {
    for (url, is_test) in [
        ("https://api-m.paypal.com", false),
        ("https://api-m.paypal.com/", false),
        ("https://api.paypal.com", false),
        ("https://API-M.PayPal.com:443", false),
        ("https://api-m.sandbox.paypal.com/", true),
        ("https://api.sandbox.paypal.com", true),
        ("http://127.0.0.1:23000", true),
    ] {
        assert_eq!(client_at(url, "").is_test(), is_test, "{url}");
    }
}
