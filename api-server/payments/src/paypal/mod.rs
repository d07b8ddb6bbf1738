//! PayPal over its Orders API (v2): the customer agrees at PayPal, then the money is authorised, and captured once the
//! seats are committed.
//!
//! Owns: the calls, the meaning of their answers (`wire`), and the check that a webhook is PayPal's (`signature`). Must
//! not: decide which call follows which (the saga does), or log a secret or a body.
//!
//! Differences from what [`Provider`] asks, and what is done about them:
//! - An order that is not authorised can't be cancelled. It need not be: an authorisation takes no money, and money is
//!   only captured after the log has committed the seats. If a late server authorises an attempt that was given up, it
//!   finds the attempt fenced, and voids the authorisation; if it dies right there, the authorisation lapses by
//!   itself.
//! - PayPal forgets an order after some hours if no customer agreed to it. Once the customer's time is over, such an
//!   order counts as never authorised, if an API server made it, unless the log says that it was.
//! - A refund is searched for by its own name before it is requested, since PayPal forgets request ids.
//! - PayPal limits the number and the time of a capture's refunds, so it is not offered for every order
//!   ([`OrderLimits`]).
//! - Refunds and disputes name their capture, so their order is looked up by the capture's id.
//! - Only the transaction search lists payments. It needs a permission and lags by up to three hours, so after a
//!   restore it is used to find charges, and refunds are read from each order.

mod changes;
mod custom_id;
mod dispute;
mod event;
mod order_limits;
mod signature;
mod wire;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use api_base::outbound::Outbound;
use api_base::secret::Secret;
use api_base::time;
use axum::http::{Method, Request, StatusCode, Uri, header};
use base64::Engine;
use bytes::Bytes;
use http_body_util::Full;
use rsa::PublicKey;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use self::dispute::WireDispute;
pub use self::order_limits::{ExceededLimit, OrderLimits};
use self::signature::SignatureHeaders;
pub use self::wire::METHOD;
use self::wire::{Capture, Part, Report, Token, WireOrder};
use crate::provider::{
    ActivePayment, Activity, Answer, Changes, Charge, Dispute, Error, Intent, IntentChain,
    IntentState, NewIntent, NewRefund, Provider, ProviderWebhook, RefundSummary, WebhookError,
};
use crate::refund_plan::Next;
use crate::traffic::{Limits, Operation, Traffic};

/// Address of PayPal's API.
pub const PAYPAL_URL: &str = "https://api-m.paypal.com";
/// The hosts of PayPal's API that move real money.
const LIVE_HOSTS: [&str; 2] = ["api-m.paypal.com", "api.paypal.com"];
/// Timeout of a call. It is shorter than the time that the saga gives a provider.
pub const CALL_TIME_MAX: Duration = Duration::from_secs(7);
/// Tokens are renewed this long before they expire.
const TOKEN_SPARE: Duration = Duration::from_secs(60);
/// Limit of attempts of one booking that `find_intents` reads.
const ATTEMPTS_MAX: usize = 10;
/// Period of one transaction search. PayPal allows 31 days.
const SEARCH_PERIOD_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
const ORDER_ID_CHARS: usize = 17;
const ID_CHARS_MAX: usize = 64;
/// Limit of certificate keys that are cached. PayPal changes its certificate about once a year.
const KEYS_MAX: usize = 8;

const CREATE_ORDER: Operation = Operation::post("create_order");
const GET_ORDER: Operation = Operation::get("get_order");
const AUTHORIZE: Operation = Operation::post("authorize");
const GET_CAPTURE: Operation = Operation::get("get_capture");
const CREATE_REFUND: Operation = Operation::post("create_refund");
const GET_DISPUTE: Operation = Operation::get("get_dispute");
const SEARCH_TRANSACTIONS: Operation = Operation::get("search_transactions");

#[derive(Clone, Debug)]
pub struct Config {
    pub url: String,
    pub client_id: String,
    pub secret: Secret,
    /// Address that PayPal sends the customer back to; the booking is added to it.
    pub return_url: String,
    pub call_time_max: Duration,
    /// PayPal's id of our webhook subscription. If it is empty, signatures can't be checked, and each webhook is only a
    /// hint to fetch the order.
    pub webhook_id: String,
}

#[derive(Debug)]
pub struct PayPal {
    http: Outbound,
    config: Config,
    is_live: bool,
    /// The access token, and the time of its expiry.
    token: Mutex<Option<(Secret, Instant)>>,
    /// Keys that webhooks are signed with, by the addresses of their certificates.
    keys: std::sync::Mutex<BTreeMap<String, PublicKey>>,
    traffic: Traffic,
}

impl PayPal {
    pub fn new(mut config: Config) -> std::io::Result<Self> {
        // Paths are appended to this URL, so it must not end in a slash.
        config.url.truncate(config.url.trim_end_matches('/').len());
        let http = Outbound::new(config.url.starts_with("https:"))?;
        Ok(Self {
            http,
            is_live: is_live_url(&config.url),
            config,
            token: Mutex::default(),
            keys: std::sync::Mutex::default(),
            traffic: Traffic::new("paypal", Limits::Total),
        })
    }

    fn keys(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, PublicKey>> {
        self.keys.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Fetches one of PayPal's certificates and caches its key, unless it is cached. An unreadable certificate is
    /// ignored.
    async fn fetch_key(&self, url: &str) -> Result<(), Error> {
        if self.keys().contains_key(url) {
            return Ok(());
        }

        let no_response = |error: &dyn std::fmt::Display| Error::no_response(error.to_string());
        let request = Request::get(url).body(Full::new(Bytes::new()));
        let request = request.map_err(|error| no_response(&error))?;

        self.traffic.count("get_certificate");
        let response = self.http.send(request, self.config.call_time_max).await;
        let (status, pem) = response.map_err(|error| no_response(&error))?;
        if status.is_server_error() {
            return Err(no_response(&status));
        }

        if let Some(key) = signature::certificate_key(&pem, time::now_ms() / 1_000) {
            let mut keys = self.keys();
            if keys.len() >= KEYS_MAX {
                keys.clear();
            }
            keys.insert(url.to_owned(), key);
        }
        Ok(())
    }

    async fn send(&self, request: Request<Full<Bytes>>, what: &str) -> Result<Bytes, Error> {
        let response = self.http.send(request, self.config.call_time_max).await;
        let (status, body) = response.map_err(|error| Error::no_response(error.to_string()))?;

        // Tokens expire early if the secret is changed. If the lock is taken, a new token is being fetched already.
        if status == StatusCode::UNAUTHORIZED
            && let Ok(mut cached) = self.token.try_lock()
        {
            *cached = None;
        }

        if status == StatusCode::TOO_MANY_REQUESTS {
            self.traffic.note_rate_limit();
        }

        if status.is_success() {
            Ok(body)
        } else {
            Err(wire::error_from_response(status.as_u16(), &body, what))
        }
    }

    fn request_builder(&self, method: Method, path: &str) -> axum::http::request::Builder {
        let url = format!("{}{path}", self.config.url);
        Request::builder().method(method).uri(url)
    }

    async fn access_token(&self) -> Result<Secret, Error> {
        // The lock is held during the request, so that concurrent calls wait for one new token.
        let mut cached = self.token.lock().await;
        if let Some((token, expiry)) = &*cached
            && Instant::now() < *expiry
        {
            return Ok(token.clone());
        }

        let credentials = format!("{}:{}", self.config.client_id, self.config.secret.reveal());
        let credentials = base64::engine::general_purpose::STANDARD.encode(credentials);
        let request = self
            .request_builder(Method::POST, "/v1/oauth2/token")
            .header(header::AUTHORIZATION, format!("Basic {credentials}"))
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Full::new(Bytes::from_static(b"grant_type=client_credentials")));
        let request = request.map_err(|error| Error::no_response(error.to_string()))?;

        self.traffic.count("get_token");
        // A failure to get a token must not count as a refusal of the call itself.
        let body =
            self.send(request, "").await.map_err(|error| Error::no_response(error.to_string()))?;
        let token: Token =
            serde_json::from_slice(&body).map_err(|error| Error::no_response(error.to_string()))?;

        let lifetime = Duration::from_secs(token.expires_in).saturating_sub(TOKEN_SPARE);
        *cached = Some((token.access_token.clone(), Instant::now() + lifetime));
        Ok(token.access_token)
    }

    /// Makes one call. `what` is the order that the call is about, or empty.
    async fn call<T: DeserializeOwned>(
        &self,
        operation: Operation,
        path: &str,
        body: Option<Value>,
        key: Option<&str>,
        what: &str,
    ) -> Result<T, Error> {
        let token = self.access_token().await?;
        let mut request = self
            .request_builder(operation.method(), path)
            .header(header::AUTHORIZATION, format!("Bearer {}", token.reveal()))
            .header("prefer", "return=representation")
            .header(header::CONTENT_TYPE, "application/json");
        if let Some(key) = key {
            request = request.header("paypal-request-id", key);
        }

        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let request = request.body(Full::new(Bytes::from(body)));
        let request = request.map_err(|error| Error::no_response(error.to_string()))?;

        self.traffic.admit(operation).await;
        let body = self.send(request, what).await?;
        // An empty body is a valid response, and is parsed as JSON `null`.
        let body: &[u8] = if body.is_empty() { b"null" } else { &body };
        serde_json::from_slice(body).map_err(|error| Error::no_response(error.to_string()))
    }

    async fn fetch_order(&self, id: &str) -> Result<WireOrder, Error> {
        let path = format!("/v2/checkout/orders/{}", checked_id(id)?);
        self.call(GET_ORDER, &path, None, None, id).await
    }

    /// Returns an order that an API server has made.
    async fn own_order(&self, id: &str) -> Result<WireOrder, Error> {
        let order = self.fetch_order(id).await?;
        if order.booking().is_some() { Ok(order) } else { Err(Error::NoIntent(id.to_owned())) }
    }

    /// Returns an order by its own id, or by that of its capture.
    async fn order_by_any_id(&self, id: &str) -> Result<WireOrder, Error> {
        match self.fetch_order(id).await {
            Err(Error::NoIntent(_)) => {
                let path = format!("/v2/payments/captures/{}", checked_id(id)?);
                let capture: Capture = self.call(GET_CAPTURE, &path, None, None, id).await?;
                self.fetch_order(capture.order()).await
            }
            found => found,
        }
    }

    async fn authorize(&self, id: &str) -> Result<Intent, Error> {
        let before = self.fetch_order(id).await?.into_intent()?;
        if before.state != IntentState::Approved {
            return Ok(before);
        }

        let path = format!("/v2/checkout/orders/{}/authorize", checked_id(id)?);
        let key = format!("{id}:authorize");
        let result = self.call::<IgnoredAny>(AUTHORIZE, &path, None, Some(&key), id).await;
        match result {
            Ok(_) => self.fetch_order(id).await?.into_intent(),
            Err(Error::Refused(reason)) => {
                // Another server may have authorised the order meanwhile, so the refusal counts only if the order is
                // still waiting.
                let after = self.fetch_order(id).await?.into_intent()?;
                let state = match after.state {
                    IntentState::Approved | IntentState::RequiresAction(_) => {
                        IntentState::Refused(reason)
                    }
                    state => state,
                };
                Ok(Intent { state, ..after })
            }
            Err(error) => Err(error),
        }
    }

    /// Captures or voids an authorisation.
    async fn capture_or_void(&self, id: &str, action: &'static str) -> Result<Intent, Error> {
        let order = self.fetch_order(id).await?;
        let authorization = order.authorization().map(|part| part.id.clone());
        let before = order.into_intent()?;
        let authorization = match (&before.state, authorization) {
            (IntentState::Authorized, Some(authorization)) => authorization,
            _ => return Ok(before),
        };

        let path = format!("/v2/payments/authorizations/{}/{action}", checked_id(&authorization)?);
        let key = format!("{authorization}:{action}");
        let body = json!({});
        let operation = Operation::post(action);
        let result = self.call::<IgnoredAny>(operation, &path, Some(body), Some(&key), id).await;
        match result {
            // After a success or a refusal alike, the order is read again for its actual state.
            Ok(_) | Err(Error::Refused(_) | Error::NoIntent(_)) => {
                self.fetch_order(id).await?.into_intent()
            }
            Err(error) => Err(error),
        }
    }

    /// Returns a page of the transactions in a period of at most 31 days. Pages count from 1.
    async fn search_transactions(&self, period_ms: Range<u64>, page: u32) -> Result<Report, Error> {
        let date = |ms: u64| time::rfc3339(ms - ms % 1_000);
        let path = format!(
            "/v1/reporting/transactions?start_date={}&end_date={}&page_size=100&page={page}",
            date(period_ms.start),
            date(period_ms.end.min(time::now_ms())),
        );
        self.call(SEARCH_TRANSACTIONS, &path, None, None, "").await
    }

    /// Returns a page of the captures since a time. A cursor is the start of a period, a colon, and a page's number.
    async fn search_captures(&self, since_ms: u64, cursor: &str) -> Result<Activity, Error> {
        let position =
            cursor.split_once(':').and_then(|(ms, page)| ms.parse().ok().zip(page.parse().ok()));
        let (start_ms, page): (u64, u32) = position.unwrap_or((since_ms, 1));
        let period_end_ms = start_ms.saturating_add(SEARCH_PERIOD_MS);
        let now_ms = time::now_ms();

        let report = match self.search_transactions(start_ms..period_end_ms, page).await {
            Ok(report) => report,
            Err(error) if wire::is_transient(&error) => return Err(error),
            Err(error) => {
                tracing::error!(%error, "PayPal refuses the transaction search; look for lost charges in its dashboard");
                return Ok(Activity::default());
            }
        };

        let next = if page < report.total_pages {
            Some(format!("{start_ms}:{}", page + 1))
        } else {
            (period_end_ms < now_ms).then(|| format!("{period_end_ms}:1"))
        };
        let payments =
            report.into_captures().map(|intent| ActivePayment { intent, charged_for: None });
        Ok(Activity { payments: payments.collect(), next })
    }

    async fn issue_refund(&self, new: NewRefund) -> Result<String, Error> {
        let mut refused = false;
        loop {
            let order = self.own_order(&new.intent).await?;
            let capture = order.capture().map(|part| part.id.as_str());
            let capture = capture.ok_or_else(|| Error::Refused("not_captured".to_owned()))?;

            let charge = order.charge();
            let planned = match charge.next_step(&new, refused) {
                Next::Settle(reference) => return Ok(reference),
                Next::Wait(refund) => return Err(Error::Pending(refund)),
                Next::GiveUp(reason) => return Err(Error::RefusedForGood(reason)),
                Next::Request(planned) => planned,
            };

            let mut body = json!({"custom_id": new.key});
            if let Some(id) = wire::invoice_id(&planned.key, &new.note) {
                body["invoice_id"] = json!(id);
            }
            if let Some(minor) = planned.amount {
                body["amount"] = wire::amount_json(minor, &charge.currency)?;
            }

            let path = format!("/v2/payments/captures/{}/refund", checked_id(capture)?);
            let key = Some(planned.key.as_str());
            let result =
                self.call::<Part>(CREATE_REFUND, &path, Some(body), key, &new.intent).await;
            match result.map_err(wire::classify_refund_error) {
                // The refusal may be the replay of an earlier request for a larger amount, so a new key is tried.
                Err(Error::Refused(_)) if planned.is_remainder && !refused => refused = true,
                result => return charge.settlement_reference(&new, &result?.entry()),
            }
        }
    }
}

fn is_live_url(url: &str) -> bool {
    let Ok(url) = url.parse::<Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_end_matches('.');
    LIVE_HOSTS.iter().any(|live| host.eq_ignore_ascii_case(live))
}

/// Returns true if `text` looks like a PayPal id, and so is safe in a URL path.
fn is_valid_id(text: &str) -> bool {
    (1..=ID_CHARS_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
}

/// Returns true if `text` has the form that PayPal's order ids have in practice, which its API does not promise.
pub fn is_usual_order_id(text: &str) -> bool {
    text.len() == ORDER_ID_CHARS
        && text.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())
}

fn checked_id(text: &str) -> Result<&str, Error> {
    if is_valid_id(text) { Ok(text) } else { Err(Error::NoIntent(text.to_owned())) }
}

impl Provider for PayPal {
    fn name(&self) -> &'static str {
        "paypal"
    }

    fn is_test(&self) -> bool {
        !self.is_live
    }

    fn supports_method(&self, method: &str) -> bool {
        method == METHOD
    }

    fn owns(&self, id: &str) -> bool {
        is_valid_id(id)
    }

    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        &[(METHOD, "PayPal")]
    }

    fn can_charge(&self, _method: &str, amount: u64, currency: &str) -> bool {
        wire::can_charge(amount, currency)
    }

    fn expires_unapproved(&self, intent: &str) -> bool {
        is_valid_id(intent)
    }

    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        Box::pin(async move {
            let body = wire::order_request_body(&new, &self.config.return_url)?;
            let path = "/v2/checkout/orders";
            let order: WireOrder =
                self.call(CREATE_ORDER, path, Some(body), Some(&new.key), "").await?;
            order.into_intent()
        })
    }

    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(self.authorize(intent))
    }

    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(self.capture_or_void(intent, "capture"))
    }

    fn traffic(&self) -> Vec<&Traffic> {
        vec![&self.traffic]
    }

    fn fetch_webhook_key<'a>(&'a self, _of: &'a str, signature: &'a str) -> Answer<'a, ()> {
        Box::pin(async move {
            match SignatureHeaders::parse(signature, &self.config.url) {
                Some(headers) if !self.config.webhook_id.is_empty() => {
                    self.fetch_key(headers.certificate).await
                }
                Some(_) | None => Ok(()),
            }
        })
    }

    fn parse_webhook(
        &self,
        of: &str,
        signature: &str,
        body: &[u8],
        _: u64,
    ) -> Result<ProviderWebhook, WebhookError> {
        if of != self.name() {
            return Err(WebhookError::Unsupported);
        }

        // The signature covers the subscription's id, so it can't be checked if no id is configured. The webhook is
        // then only a hint to fetch the order.
        let webhook_id = &self.config.webhook_id;
        let is_signed = || {
            let headers = SignatureHeaders::parse(signature, &self.config.url)?;
            let key = self.keys().get(headers.certificate).cloned()?;
            Some(headers.verify(webhook_id, body, &key))
        };
        if !webhook_id.is_empty() && is_signed() != Some(true) {
            return Err(WebhookError::NotSigned("the webhook is not signed by PayPal"));
        }

        event::parse(body).ok_or(WebhookError::Unreadable("the body is not a valid webhook event"))
    }

    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(async move {
            let after = self.capture_or_void(intent, "void").await?;

            // PayPal can't cancel an order that is not authorised, so it just counts as cancelled (see the module's
            // documentation).
            let state = match after.state {
                IntentState::Approved
                | IntentState::RequiresAction(_)
                | IntentState::RequiresConfirmation
                | IntentState::Refused(_) => IntentState::Canceled,
                state @ (IntentState::Processing
                | IntentState::Authorized
                | IntentState::Succeeded
                | IntentState::Declined(_)
                | IntentState::Canceled) => state,
            };
            Ok(Intent { state, ..after })
        })
    }

    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(async move { self.order_by_any_id(intent).await?.into_intent() })
    }

    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        Box::pin(async move { Ok(self.find_intent_chain(request, last).await?.intents) })
    }

    fn find_intent_chain<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, IntentChain> {
        Box::pin(async move {
            let mut found = Vec::new();
            let mut next = last.to_owned();
            for _ in 0..ATTEMPTS_MAX {
                if !self.owns(&next) {
                    break;
                }

                let order = match self.fetch_order(&next).await {
                    Ok(order) => order,
                    Err(Error::NoIntent(_)) => break,
                    Err(error) => return Err(error),
                };

                order.previous_intent_id().clone_into(&mut next);
                let intent = order.into_intent()?;
                if intent.request == request {
                    found.push(intent);
                }
            }

            found.reverse();

            // The search continues only at another provider. If `next` is still PayPal's, its order is missing or
            // the limit was reached, and the search ends.
            let continues_at = if self.owns(&next) { String::new() } else { next };
            Ok(IntentChain { intents: found, continues_at })
        })
    }

    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        Box::pin(self.issue_refund(new))
    }

    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        Box::pin(async move {
            let path = format!("/v1/customer/disputes/{}", checked_id(dispute)?);
            let found = self.call::<WireDispute>(GET_DISPUTE, &path, None, None, dispute).await;
            let found = found.map_err(|error| error.naming_permission("Customer disputes"))?;

            let order = self.order_by_any_id(found.capture()).await?;
            Ok(found.into_dispute(order.id.clone(), &order.charge()))
        })
    }

    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        Box::pin(async move { Ok(self.own_order(intent).await?.charge()) })
    }

    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        Box::pin(self.search_captures(since_ms, cursor))
    }

    fn changes<'a>(&'a self, period_ms: Range<u64>, cursor: &'a str) -> Answer<'a, Changes> {
        Box::pin(self.fetch_changes(period_ms, cursor))
    }

    fn lists_refunds(&self, _intent: Option<&str>) -> bool {
        false
    }

    fn refund_summary<'a>(&'a self, intent: &'a str) -> Answer<'a, RefundSummary> {
        Box::pin(async move { Ok(self.order_by_any_id(intent).await?.refund_summary()) })
    }
}
