//! Stripe over its HTTP API: PaymentIntents are created unconfirmed, confirmed by this server, and by default captured
//! in a separate step.
//!
//! Owns: the calls, the meaning of their answers (`wire`), and the webhooks ([`signature`], `event`). Must not:
//! decide which call follows which (the saga does), or log a key or a body.
//!
//! Differences from what [`Provider`] asks, and what is done about them:
//! - A declined intent goes back to `requires_payment_method`, and a late call could confirm it again. It therefore
//!   reads as `Refused`, and the saga cancels it. After that it is `Declined`.
//! - Stripe keeps idempotency keys for only about a day, and some test doubles not at all. So before a refund is
//!   requested, it is searched for by the key in its metadata.
//! - Under the same key Stripe repeats an error for a day, without trying again: a refund that was refused is
//!   requested once an hour under a new key, the same on all servers (`hourly_keys`).
//! - Stripe refuses a key with other parameters. An intent that Stripe has stored without a description is therefore
//!   asked for without one.
//! - Stripe allows some 25 calls a second to each endpoint. Background work is paced to stay below that (`traffic`), and
//!   calls that get 429 are retried with backoff.
//! - Searching is eventually consistent: each intent names the one before it, and `find_intents` goes back from the
//!   last one in the log.
//! - Some currencies are counted in another unit (`units`).
//! - Stripe returns an error when an intent that has ended is cancelled or confirmed. The intent is then read instead.

mod changes;
mod dispute;
mod event;
mod hourly_keys;
pub mod signature;
mod units;
pub mod wire;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use api_base::outbound::Outbound;
use api_base::secret::Secret;
use api_base::time;
use axum::http::{Request, StatusCode, header};
use bytes::Bytes;
use form_urlencoded::Serializer;
use http_body_util::Full;
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::time::Instant;

use self::dispute::WireDispute;
use self::wire::{List, Paid, PaymentIntent, Refund};
use crate::provider::{
    ActivePayment, Activity, Answer, CardForm, Changes, Charge, Dispute, Error, FraudSignals,
    Intent, IntentChain, IntentState, NewIntent, NewRefund, Provider, ProviderWebhook,
    RefundSummary, WebhookError,
};
use crate::refund_plan::Next;
use crate::sandbox;
use crate::traffic::{Limits, Operation, Traffic};

/// Address of Stripe's API.
pub const STRIPE_URL: &str = "https://api.stripe.com";
/// Stripe's script for pages, of the same release as [`VERSION`]. Stripe allows no copies elsewhere.
const SCRIPT_URL: &str = "https://js.stripe.com/basil/stripe.js";
/// Content security policy for that script: its sources, its frames, and the addresses that it calls.
const SCRIPT_POLICY: &str = "script-src 'self' https://js.stripe.com https://*.js.stripe.com; \
     frame-src https://js.stripe.com https://*.js.stripe.com https://hooks.stripe.com \
     https://link.com https://*.link.com; \
     connect-src 'self' https://api.stripe.com https://link.com https://*.link.com";
/// Timeout of a call. It is shorter than the saga's timeout for a provider, which is shorter than a route's.
pub const CALL_TIME_MAX: Duration = Duration::from_secs(7);
/// The first pause after Stripe has refused a call with 429. Each further pause is twice as long.
const BACKOFF_MIN: Duration = Duration::from_millis(200);
/// The version of the API whose fields `wire` reads.
const VERSION: &str = "2025-03-31.basil";
/// Limit of attempts of one booking that `find_intents` reads.
const ATTEMPTS_MAX: usize = 10;
/// Limit of pages of refunds that are read for one intent, and Stripe's largest page size.
const PAGES_MAX: usize = 100;
const PAGE: u32 = 100;
const METHOD_CHARS_MAX: usize = 255;
/// Longest value that Stripe accepts in metadata.
const METADATA_CHARS_MAX: usize = 500;
/// The reason that staff see for a refund whose requests keep ending in a server error.
const SERVER_ERROR: &str = "server_error";

const CREATE_INTENT: Operation = Operation::post("create_intent");
const GET_INTENT: Operation = Operation::get("get_intent");
const LIST_INTENTS: Operation = Operation::get("list_intents");
const UPDATE_INTENT: Operation = Operation::post("update_intent");
const CREATE_REFUND: Operation = Operation::post("create_refund");
const LIST_REFUNDS: Operation = Operation::get("list_refunds");
const UPDATE_REFUND: Operation = Operation::post("update_refund");
const GET_DISPUTE: Operation = Operation::get("get_dispute");

#[derive(Clone, Debug)]
pub struct Config {
    /// Base URL of Stripe's API, without a path.
    pub url: String,
    pub key: Secret,
    /// Stripe's publishable key. If it is empty, the shop's page shows no card form.
    pub publishable_key: String,
    /// If true, the money is authorised first and captured after the seats are committed. If false, it is charged at
    /// once.
    pub manual_capture: bool,
    /// URL to which the bank redirects the customer after 3-D Secure. If it is empty, Stripe's scripts handle the
    /// challenge in the page.
    pub return_url: String,
    pub call_time_max: Duration,
    /// Secrets that Stripe's webhooks are signed with. During a rotation, both the new and the old one are listed.
    pub webhook_secrets: Vec<Secret>,
}

#[derive(Clone, Debug)]
pub struct Stripe {
    http: Outbound,
    config: Config,
    traffic: Arc<Traffic>,
    /// Returns the milliseconds since 1970.
    clock: fn() -> u64,
}

/// Reason why a call failed.
#[derive(Debug)]
struct Failed {
    error: Error,
    /// True if Stripe replayed its stored response for this idempotency key, without executing the request again.
    is_replay: bool,
    /// True if a finished request with other parameters has used this idempotency key.
    is_key_reused: bool,
}

/// Fields of a form, in order.
#[derive(Clone, Debug, Default)]
struct Form(Vec<(String, String)>);

impl Form {
    fn with(mut self, name: &str, value: &str) -> Self {
        self.0.push((name.to_owned(), value.to_owned()));
        self
    }

    fn encoded(&self) -> String {
        Serializer::new(String::new()).extend_pairs(&self.0).finish()
    }
}

impl Stripe {
    pub fn new(config: Config) -> std::io::Result<Self> {
        let http = Outbound::new(config.url.starts_with("https:"))?;
        let traffic = Arc::new(Traffic::new("stripe", Limits::TotalAndEndpoints));
        Ok(Self { http, config, traffic, clock: time::now_ms })
    }

    /// Replaces the clock that chooses the hourly keys of refunds, so that tests don't depend on the time of day.
    #[doc(hidden)]
    #[must_use]
    pub fn with_clock(self, clock: fn() -> u64) -> Self {
        Self { clock, ..self }
    }

    /// Makes one call. `what` is the object that the call is about, or empty.
    async fn call<T: DeserializeOwned>(
        &self,
        operation: Operation,
        path: &str,
        form: Option<Form>,
        key: Option<&str>,
        what: &str,
    ) -> Result<T, Error> {
        let result = self.call_with_backoff(operation, path, form, key, what).await;
        result.map_err(|failed| failed.error)
    }

    /// Makes one call, and retries it while Stripe limits the rate.
    async fn call_with_backoff<T: DeserializeOwned>(
        &self,
        operation: Operation,
        path: &str,
        form: Option<Form>,
        key: Option<&str>,
        what: &str,
    ) -> Result<T, Failed> {
        let deadline = Instant::now() + self.config.call_time_max;
        let mut pause = BACKOFF_MIN;

        loop {
            let attempt = self.call_once(operation, path, form.as_ref(), key, what, deadline);
            match attempt.await {
                // The pause has jitter, so that calls that were refused together are not retried together.
                Err(Failed { error: Error::Down(_), .. })
                    if Instant::now() + 2 * pause < deadline =>
                {
                    tokio::time::sleep(pause.mul_f64(rand::random_range(0.5..1.5))).await;
                    pause *= 2;
                }
                result => return result,
            }
        }
    }

    async fn call_once<T: DeserializeOwned>(
        &self,
        operation: Operation,
        path: &str,
        form: Option<&Form>,
        key: Option<&str>,
        what: &str,
        deadline: Instant,
    ) -> Result<T, Failed> {
        let url = format!("{}{path}", self.config.url.trim_end_matches('/'));
        let mut request = Request::builder()
            .method(operation.method())
            .uri(url)
            .header(header::AUTHORIZATION, format!("Bearer {}", self.config.key.reveal()))
            .header("stripe-version", VERSION);
        if let Some(key) = key {
            request = request.header("idempotency-key", key);
        }

        let body = match form {
            Some(form) => {
                let content_type = "application/x-www-form-urlencoded";
                request = request.header(header::CONTENT_TYPE, content_type);
                Bytes::from(form.encoded())
            }
            None => Bytes::new(),
        };

        let no_response = |error: String| Failed {
            error: Error::no_response(error),
            is_replay: false,
            is_key_reused: false,
        };
        let request =
            request.body(Full::new(body)).map_err(|error| no_response(error.to_string()))?;

        self.traffic.admit(operation).await;
        let time_left = deadline.saturating_duration_since(Instant::now());
        let response = self.http.exchange(request, time_left).await;
        let response = response.map_err(|error| no_response(error.to_string()))?;

        if response.status().is_success() {
            return serde_json::from_slice(response.body())
                .map_err(|error| no_response(error.to_string()));
        }

        if response.status() == StatusCode::TOO_MANY_REQUESTS {
            self.traffic.note_rate_limit();
        }

        let is_replay =
            response.headers().get("idempotent-replayed").is_some_and(|value| value == "true");
        let status = response.status().as_u16();
        Err(Failed {
            error: wire::error_from_response(status, response.body(), what),
            is_replay,
            is_key_reused: wire::is_key_reused(status, response.body()),
        })
    }

    async fn get_intent(&self, intent: &str) -> Result<PaymentIntent, Error> {
        let path = format!("/v1/payment_intents/{}", checked_id(intent)?);
        self.call(GET_INTENT, &path, None, None, intent).await
    }

    /// Applies `action` to an intent. Stripe refuses if the intent is in another state; the intent is then read and
    /// returned as it is.
    async fn update_intent(
        &self,
        intent: &str,
        action: &'static str,
        form: Form,
    ) -> Result<Intent, Error> {
        let path = format!("/v1/payment_intents/{}/{action}", checked_id(intent)?);
        let operation = Operation::post(action);
        let result = self.call::<PaymentIntent>(operation, &path, Some(form), None, intent).await;
        match result {
            Ok(intent) => intent.into_intent(),
            Err(Error::Refused(_)) => self.get_intent(intent).await?.into_intent(),
            Err(error) => Err(error),
        }
    }

    /// Cancels an intent. That clears `last_payment_error`, so a decline is first copied to the metadata: without it, a
    /// repeat of the declined request would look interrupted, and charge the card (P4).
    async fn cancel_intent(&self, intent: &str) -> Result<Intent, Error> {
        if let IntentState::Refused(reason) = self.get_intent(intent).await?.into_intent()?.state {
            let form = Form::default().with(&format!("metadata[{}]", wire::DECLINE), &reason);
            let path = format!("/v1/payment_intents/{intent}");
            match self.call::<PaymentIntent>(UPDATE_INTENT, &path, Some(form), None, intent).await {
                // An intent that takes no note must still be cancelled.
                Ok(_) | Err(Error::Refused(_) | Error::NoIntent(_)) => {}
                Err(error) => return Err(error),
            }
        }

        self.update_intent(intent, "cancel", Form::default()).await
    }

    const fn capture_method(&self) -> &'static str {
        if self.config.manual_capture { "manual" } else { "automatic" }
    }

    async fn create_intent(&self, new: NewIntent) -> Result<Intent, Error> {
        let mut form = Form::default()
            .with("amount", &units::to_stripe(new.amount, &new.currency)?.to_string())
            .with("currency", &new.currency.to_ascii_lowercase())
            .with("payment_method", &new.method)
            .with("payment_method_types[]", "card")
            .with("capture_method", self.capture_method());
        for (name, value) in [
            (wire::BOOKING, &new.booking),
            (wire::EVENT, &new.event),
            (wire::USER, &new.user),
            (wire::METHOD, &new.method),
            (wire::REQUEST, &new.request),
            (wire::FINGERPRINT, &new.fingerprint),
            (wire::PREVIOUS, &new.previous),
        ] {
            // Empty values are left out, because Stripe interprets them as deleting the key.
            if !value.is_empty() {
                form = form.with(&format!("metadata[{name}]"), value);
            }
        }

        let mut described = form.clone();
        let reference_field = format!("metadata[{}]", wire::REFERENCE);
        for (name, value) in
            [("description", &new.description), (reference_field.as_str(), &new.reference)]
        {
            if !value.is_empty() {
                described = described.with(name, value);
            }
        }

        let (path, key) = ("/v1/payment_intents", Some(new.key.as_str()));
        let result = self.call_with_backoff(CREATE_INTENT, path, Some(described), key, "").await;
        let created: PaymentIntent = match result {
            // After a restore, an attempt can repeat one that Stripe has stored without a description.
            Err(Failed { is_key_reused: true, .. }) => {
                self.call(CREATE_INTENT, path, Some(form), key, "").await?
            }
            result => result.map_err(|failed| failed.error)?,
        };
        created.into_intent()
    }

    /// Follows the chain of attempts back from `last`, and returns the intents of `request`, oldest first.
    async fn find_backwards_from(&self, request: &str, last: &str) -> Result<IntentChain, Error> {
        let mut found = Vec::new();
        let mut next = last.to_owned();
        for _ in 0..ATTEMPTS_MAX {
            if !self.owns(&next) {
                break;
            }

            let intent = match self.get_intent(&next).await {
                Ok(intent) => intent,
                Err(Error::NoIntent(_)) => break,
                Err(error) => return Err(error),
            };

            intent.meta(wire::PREVIOUS).clone_into(&mut next);
            let intent = intent.into_intent()?;
            if intent.request == request {
                found.push(intent);
            }
        }

        found.reverse();

        // The search continues only at another provider. If `next` is still Stripe's, its intent is missing or the
        // limit was reached, and the search ends.
        let continues_at = if self.owns(&next) { String::new() } else { next };
        Ok(IntentChain { intents: found, continues_at })
    }

    async fn fetch_refunds(&self, intent: &str) -> Result<Vec<Refund>, Error> {
        let mut refunds: Vec<Refund> = Vec::new();
        for _ in 0..PAGES_MAX {
            let mut query =
                Form::default().with("payment_intent", intent).with("limit", &PAGE.to_string());
            if let Some(last) = refunds.last() {
                query = query.with("starting_after", &last.id);
            }

            let path = format!("/v1/refunds?{}", query.encoded());
            let page: List<Refund> = self.call(LIST_REFUNDS, &path, None, None, intent).await?;
            let has_more = page.has_more && !page.data.is_empty();
            refunds.extend(page.data);
            if !has_more {
                return Ok(refunds);
            }
        }

        // With only the newest refunds, an older manual one would not be deducted.
        Err(Error::no_response(format!("{intent} has more than {} refunds", refunds.len())))
    }

    async fn fetch_charge(&self, intent: &str) -> Result<Charge, Error> {
        let Intent { amount, currency, booking, .. } =
            self.get_intent(intent).await?.into_intent()?;
        // An intent without a booking belongs to another program that uses the same account.
        if booking.is_empty() {
            return Err(Error::NoIntent(intent.to_owned()));
        }

        let refunds = self.fetch_refunds(intent).await?.iter().map(Refund::entry).collect();
        let amount_step = units::amount_step(&currency);
        Ok(Charge { amount, currency, amount_step, refunds, lists_chargebacks: false })
    }

    /// Returns a page of the objects at `path` that were created since a time, newest first, after the id `after`.
    async fn list_since<T: DeserializeOwned>(
        &self,
        operation: Operation,
        path: &str,
        since_ms: u64,
        after: &str,
    ) -> Result<List<T>, Error> {
        let since_s = (since_ms / 1_000).to_string();
        let mut query =
            Form::default().with("created[gte]", &since_s).with("limit", &PAGE.to_string());
        if !after.is_empty() {
            query = query.with("starting_after", after);
        }

        self.call(operation, &format!("{path}?{}", query.encoded()), None, None, "").await
    }

    /// Lists the refunds first, since their tickets must be voided, and then the charges. A cursor is the last id, for
    /// charges behind `c:`.
    async fn fetch_activity(&self, since_ms: u64, cursor: &str) -> Result<Activity, Error> {
        let Some(after) = cursor.strip_prefix("c:") else {
            let page: List<Refund> =
                self.list_since(LIST_REFUNDS, "/v1/refunds", since_ms, cursor).await?;
            let last = page.data.last().filter(|_| page.has_more);
            let next = Some(last.map_or_else(|| "c:".to_owned(), |last| last.id.clone()));

            let intents = page.data.into_iter().filter_map(|refund| refund.payment_intent);
            let payments = intents.map(|intent| ActivePayment { intent, charged_for: None });
            return Ok(Activity { payments: payments.collect(), next });
        };

        let page: List<PaymentIntent> =
            self.list_since(LIST_INTENTS, "/v1/payment_intents", since_ms, after).await?;
        let next = page.data.last().filter(|_| page.has_more).map(|last| format!("c:{}", last.id));

        let intents = page.data.into_iter().filter_map(|intent| intent.into_intent().ok());
        let payments = intents
            .filter(|intent| intent.state == IntentState::Succeeded && !intent.booking.is_empty())
            .map(|intent| ActivePayment { intent: intent.id, charged_for: Some(intent.booking) });
        Ok(Activity { payments: payments.collect(), next })
    }

    async fn issue_refund(&self, new: NewRefund) -> Result<String, Error> {
        // Each flag is set only once, so the loop runs at most three times.
        let mut refused = false;
        let mut replayed = false;

        loop {
            let charge = self.fetch_charge(&new.intent).await?;
            let planned = match charge.next_step(&new, refused) {
                Next::Settle(reference) => return Ok(reference),
                Next::Wait(refund) => return Err(Error::Pending(refund)),
                Next::GiveUp(reason) => return Err(Error::RefusedForGood(reason)),
                Next::Request(planned) => planned,
            };

            let mut form = Form::default()
                .with("payment_intent", &new.intent)
                .with(&format!("metadata[{}]", wire::REFUND), &new.key);
            if let Some(amount) = planned.amount {
                let amount = units::to_stripe(amount, &charge.currency)?;
                form = form.with("amount", &amount.to_string());
            }

            // Stripe would repeat its error under the planned key for a day, so the key then changes every hour.
            let now_ms = (self.clock)();
            let key = match replayed {
                true => hourly_keys::key(&planned.key, now_ms)?,
                false => planned.key,
            };

            let result = self
                .call_with_backoff(
                    CREATE_REFUND,
                    "/v1/refunds",
                    Some(form),
                    Some(&key),
                    &new.intent,
                )
                .await;
            match result {
                // The refunds are read again, since this one may have been paid after all.
                Err(Failed { is_replay: true, .. }) if !replayed => replayed = true,
                // The refusal may be the replay of an earlier request for a larger amount, so a new key is tried.
                Err(Failed { error: Error::Refused(_), .. })
                    if planned.is_remainder && !refused =>
                {
                    refused = true;
                }
                // A chargeback has changed the amount since the first request.
                Err(Failed { is_key_reused: true, .. }) if !replayed => replayed = true,
                // The request that has spent this hour's key may have paid since the refunds were read.
                Err(Failed { is_key_reused: true, .. }) => {
                    return Err(Error::Postponed(hourly_keys::time_until_next(now_ms)));
                }
                // Stripe has failed under two keys, and lists no such refund. That counts as a refusal: it is no outage, and
                // staff could otherwise never pay the refund themselves.
                Err(Failed { error: Error::NoResponse(_), is_replay: true, .. }) => {
                    return Err(Error::Refused(SERVER_ERROR.to_owned()));
                }
                Err(failed) => return Err(wire::classify_refund_error(failed.error)),
                Ok(refund) => {
                    let entry = Refund::entry(&refund);

                    // A full refund without a note stands for all tickets. One of an amount leaves them valid.
                    let is_full = charge.refunded().saturating_add(entry.amount) >= charge.amount;
                    if !(is_full && new.is_last) {
                        self.store_note(&entry.id, &new.note).await;
                    }

                    return charge.settlement_reference(&new, &entry);
                }
            }
        }
    }

    /// Adds a note to a refund. It can't be part of the request for the refund: the note may differ between tries, and
    /// Stripe refuses an idempotency key with other parameters.
    async fn store_note(&self, refund: &str, note: &str) {
        if !(1..=METADATA_CHARS_MAX).contains(&note.len()) || checked_id(refund).is_err() {
            return;
        }

        let form = Form::default().with(&format!("metadata[{}]", wire::NOTE), note);
        let path = format!("/v1/refunds/{refund}");
        let stored = self.call::<IgnoredAny>(UPDATE_REFUND, &path, Some(form), None, refund).await;
        if let Err(error) = stored {
            tracing::info!(refund, %error, "storing the tickets of a refund at Stripe failed");
        }
    }
}

/// Returns `text` if it is an id that is safe in a URL path; otherwise fails with `NoIntent`.
fn checked_id(text: &str) -> Result<&str, Error> {
    let is_safe = !text.is_empty()
        && text.len() <= METHOD_CHARS_MAX
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_safe { Ok(text) } else { Err(Error::NoIntent(text.to_owned())) }
}

impl Provider for Stripe {
    fn name(&self) -> &'static str {
        "stripe"
    }

    fn is_test(&self) -> bool {
        let key = self.config.key.reveal();
        key.starts_with("sk_test_") || key.starts_with("rk_test_")
    }

    fn supports_method(&self, method: &str) -> bool {
        method.starts_with("pm_") && checked_id(method).is_ok()
    }

    fn owns(&self, id: &str) -> bool {
        let has_stripe_prefix = ["pi_", "dp_", "du_"].iter().any(|prefix| id.starts_with(prefix));
        // The sandbox's ids begin with `pi_` too.
        has_stripe_prefix && !id.starts_with(sandbox::INTENT)
    }

    fn offered_methods(&self) -> &[(&'static str, &'static str)] {
        if self.is_test() && self.config.publishable_key.is_empty() {
            &[
                ("pm_card_visa", "Test Visa card: succeeds"),
                ("pm_card_visa_chargeDeclined", "Test card: declined"),
                ("pm_card_threeDSecure2Required", "Test card: needs 3-D Secure"),
            ]
        } else {
            &[]
        }
    }

    fn card_form(&self, amount: u64, currency: &str) -> Option<CardForm> {
        if self.config.publishable_key.is_empty() || !self.can_charge("", amount, currency) {
            return None;
        }

        Some(CardForm {
            script_url: SCRIPT_URL,
            key: self.config.publishable_key.clone(),
            amount: units::to_stripe(amount, currency).ok()?,
            capture: self.capture_method(),
            policy: SCRIPT_POLICY,
        })
    }

    fn can_charge(&self, _method: &str, amount: u64, currency: &str) -> bool {
        units::to_stripe(amount, currency).is_ok() && amount >= units::minimum(currency)
    }

    fn minimum_charge(&self, _method: &str, currency: &str) -> u64 {
        units::minimum(currency)
    }

    fn create(&self, new: NewIntent) -> Answer<'_, Intent> {
        Box::pin(self.create_intent(new))
    }

    fn confirm<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        let mut form = Form::default();
        if !self.config.return_url.is_empty() {
            form = form.with("return_url", &self.config.return_url);
        }
        Box::pin(self.update_intent(intent, "confirm", form))
    }

    fn capture<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(self.update_intent(intent, "capture", Form::default()))
    }

    fn cancel<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(self.cancel_intent(intent))
    }

    fn retrieve<'a>(&'a self, intent: &'a str) -> Answer<'a, Intent> {
        Box::pin(async move { self.get_intent(intent).await?.into_intent() })
    }

    fn find_intents<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, Vec<Intent>> {
        Box::pin(async move { Ok(self.find_backwards_from(request, last).await?.intents) })
    }

    fn find_intent_chain<'a>(&'a self, request: &'a str, last: &'a str) -> Answer<'a, IntentChain> {
        Box::pin(self.find_backwards_from(request, last))
    }

    fn refund(&self, new: NewRefund) -> Answer<'_, String> {
        Box::pin(self.issue_refund(new))
    }

    fn traffic(&self) -> Vec<&Traffic> {
        vec![&*self.traffic]
    }

    fn parse_webhook(
        &self,
        of: &str,
        signature: &str,
        body: &[u8],
        now_s: u64,
    ) -> Result<ProviderWebhook, WebhookError> {
        if of != self.name() || self.config.webhook_secrets.is_empty() {
            return Err(WebhookError::Unsupported);
        }

        let secrets = &self.config.webhook_secrets;
        signature::check(secrets, signature, body, now_s).map_err(|refused| match refused {
            signature::Refused::Unreadable => {
                WebhookError::Unreadable("Stripe-Signature can't be read")
            }
            signature::Refused::Wrong => {
                WebhookError::NotSigned("the webhook is not signed by Stripe")
            }
            signature::Refused::OutsideTolerance => {
                WebhookError::NotSigned("the signature's timestamp is too old or in the future")
            }
        })?;

        event::parse(body).ok_or(WebhookError::Unreadable("the body is not a valid webhook event"))
    }

    fn dispute<'a>(&'a self, dispute: &'a str) -> Answer<'a, Dispute> {
        Box::pin(async move {
            let path = format!("/v1/disputes/{}", checked_id(dispute)?);
            let found = self.call::<WireDispute>(GET_DISPUTE, &path, None, None, dispute).await;
            let found = found.map_err(|error| error.naming_permission("Disputes: read"))?;
            Ok(found.into_dispute())
        })
    }

    fn fraud_signals<'a>(&'a self, intent: &'a str) -> Answer<'a, FraudSignals> {
        Box::pin(async move {
            let path =
                format!("/v1/payment_intents/{}?expand[]=latest_charge", checked_id(intent)?);
            let paid: Paid = self.call(GET_INTENT, &path, None, None, intent).await?;
            Ok(paid.fraud_signals())
        })
    }

    fn charge_of<'a>(&'a self, intent: &'a str) -> Answer<'a, Charge> {
        Box::pin(self.fetch_charge(intent))
    }

    fn activity<'a>(&'a self, since_ms: u64, cursor: &'a str) -> Answer<'a, Activity> {
        Box::pin(self.fetch_activity(since_ms, cursor))
    }

    fn changes<'a>(&'a self, period_ms: Range<u64>, cursor: &'a str) -> Answer<'a, Changes> {
        Box::pin(self.fetch_changes(period_ms, cursor))
    }

    fn refund_summary<'a>(&'a self, intent: &'a str) -> Answer<'a, RefundSummary> {
        Box::pin(async move {
            let refunds = self.fetch_refunds(checked_id(intent)?).await?;
            let (effective, failed): (Vec<_>, Vec<_>) =
                refunds.into_iter().partition(Refund::is_effective);

            Ok(RefundSummary {
                amount: effective.iter().map(Refund::minor).sum(),
                lists_chargebacks: false,
                failed: failed.into_iter().map(|refund| refund.id).collect(),
            })
        })
    }
}
