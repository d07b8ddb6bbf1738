//! Stripe's JSON types, and their conversion to ours. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use api_base::secret::Secret;
use serde::Deserialize;
use serde_json::Value;

use super::units;
use crate::provider::{Action, Entry, Error, FraudSignals, Intent, IntentState};
use crate::saga::METHOD_UNKNOWN;

/// Time that callers are told to wait when Stripe still limits our rate after all retries.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(5);

/// Keys of an intent's metadata.
pub const BOOKING: &str = "rowlock_booking";
pub(super) const REFERENCE: &str = "rowlock_reference";
pub(super) const EVENT: &str = "rowlock_event";
pub(super) const USER: &str = "rowlock_user";
pub(super) const METHOD: &str = "rowlock_method";
pub(super) const REQUEST: &str = "rowlock_request";
pub(super) const FINGERPRINT: &str = "rowlock_fingerprint";
pub(super) const PREVIOUS: &str = "rowlock_previous";
pub(super) const DECLINE: &str = "rowlock_decline";
/// Keys of a refund's metadata.
pub(super) const NOTE: &str = "rowlock_places";
pub(super) const REFUND: &str = "rowlock_refund";

#[derive(Debug, Deserialize)]
pub(super) struct PaymentIntent {
    pub(super) id: String,
    status: String,
    amount: u64,
    currency: String,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
    #[serde(default)]
    client_secret: Option<Secret>,
    #[serde(default)]
    next_action: Option<NextAction>,
    #[serde(default)]
    last_payment_error: Option<Failure>,
}

#[derive(Debug, Deserialize)]
struct NextAction {
    #[serde(default)]
    redirect_to_url: Option<Redirect>,
}

#[derive(Debug, Deserialize)]
struct Redirect {
    url: String,
}

/// Stripe's error object, of a failed request or a failed payment.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Failure {
    #[serde(default)]
    code: Option<String>,
    #[serde(default)]
    decline_code: Option<String>,
    #[serde(default)]
    message: Option<String>,
    #[serde(default)]
    param: Option<String>,
    #[serde(default, rename = "type")]
    kind: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Problem {
    error: Failure,
}

#[derive(Debug, Deserialize)]
pub(super) struct Refund {
    pub(super) id: String,
    amount: u64,
    #[serde(default)]
    currency: String,
    #[serde(default)]
    status: Option<String>,
    #[serde(default)]
    failure_reason: Option<String>,
    #[serde(default)]
    pub(super) payment_intent: Option<String>,
    /// Seconds since 1970.
    #[serde(default)]
    created: Option<u64>,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct List<T> {
    pub(super) data: Vec<T>,
    #[serde(default)]
    pub(super) has_more: bool,
}

impl Failure {
    /// Returns the reason as a machine-readable code, never as Stripe's message text.
    fn reason(&self) -> String {
        let code = self.decline_code.as_ref().or(self.code.as_ref());
        match code.map(String::as_str) {
            Some("card_declined") | None => "generic_decline".to_owned(),
            Some("payment_intent_authentication_failure") => "authentication_failed".to_owned(),
            Some(code) => code.chars().take(64).collect(),
        }
    }
}

impl PaymentIntent {
    pub(super) fn meta(&self, name: &str) -> &str {
        self.metadata.get(name).map_or("", String::as_str)
    }

    /// Converts Stripe's intent to ours. Fails on an unknown status, since nothing may be concluded from it.
    pub(super) fn into_intent(self) -> Result<Intent, Error> {
        let refused = self.last_payment_error.as_ref().map(Failure::reason);
        let refused = refused.or_else(|| self.metadata.get(DECLINE).cloned());
        let state = match (self.status.as_str(), refused) {
            ("requires_payment_method", Some(reason)) => IntentState::Refused(reason),
            ("requires_payment_method" | "requires_confirmation", _) => {
                IntentState::RequiresConfirmation
            }
            ("requires_action", _) => {
                let redirect = self.next_action.as_ref().and_then(|it| it.redirect_to_url.as_ref());
                IntentState::RequiresAction(Action {
                    redirect_url: redirect.map(|it| it.url.clone()).unwrap_or_default(),
                    client_secret: self.client_secret.clone().unwrap_or_default(),
                })
            }
            ("processing", _) => IntentState::Processing,
            ("requires_capture", _) => IntentState::Authorized,
            ("succeeded", _) => IntentState::Succeeded,
            ("canceled", Some(reason)) => IntentState::Declined(reason),
            ("canceled", None) => IntentState::Canceled,
            (other, _) => return Err(Error::no_response(format!("unknown status {other:?}"))),
        };
        let meta = |name| self.meta(name).to_owned();
        let currency = self.currency.to_ascii_uppercase();
        Ok(Intent {
            state,
            booking: meta(BOOKING),
            event: meta(EVENT),
            method: meta(METHOD),
            request: meta(REQUEST),
            fingerprint: meta(FINGERPRINT),
            id: self.id,
            amount: units::from_stripe(self.amount, &currency),
            currency,
        })
    }
}

impl Refund {
    /// Returns true if the refund is paid or pending.
    pub(super) fn is_effective(&self) -> bool {
        !matches!(self.status.as_deref(), Some("failed" | "canceled"))
    }

    pub(super) fn entry(&self) -> Entry {
        Entry {
            id: self.id.clone(),
            name: self.metadata.get(REFUND).cloned().unwrap_or_default(),
            note: self.metadata.get(NOTE).cloned().unwrap_or_default(),
            amount: self.minor(),
            created_ms: self.created.map(|seconds| seconds.saturating_mul(1_000)),
            is_effective: self.is_effective(),
            is_pending: matches!(self.status.as_deref(), Some("pending" | "requires_action")),
            failure_reason: self.failure_reason.clone().unwrap_or_default(),
        }
    }

    pub(super) fn minor(&self) -> u64 {
        units::from_stripe(self.amount, &self.currency.to_ascii_uppercase())
    }
}

/// Converts an unsuccessful response to an error. `what` is the id of the object that the request was about.
pub(super) fn error_from_response(status: u16, body: &[u8], what: &str) -> Error {
    let failure = serde_json::from_slice::<Problem>(body).map(|it| it.error).unwrap_or_default();
    match status {
        // A 404 means `NoIntent` only if the request was about an intent.
        404 if what.starts_with("pi_") => Error::NoIntent(what.to_owned()),
        400 | 402 | 404
            if failure.param.as_deref() == Some("payment_method")
                || (status == 404 && what.is_empty()) =>
        {
            Error::Refused(METHOD_UNKNOWN.to_owned())
        }
        400 | 402 | 404 | 405 | 410 | 413 | 422 => Error::Refused(failure.reason()),
        // Stripe is reachable and only limits our rate, so this error must not open the circuit breaker.
        429 => Error::Down(RATE_LIMIT_PAUSE),
        // Another call under the same key is running, the API key is wrong, or Stripe is broken.
        status => {
            let kind = failure.kind.or(failure.code).unwrap_or_default();
            // The messages of 401 and 403 are dropped, since they may quote the API key and would be logged.
            let message = failure.message.filter(|_| ![401, 403].contains(&status));
            let message: String = message.unwrap_or_default().chars().take(200).collect();
            Error::of_status(status, &format!("{kind} {message}"))
        }
    }
}

/// True if an unsuccessful response says that its idempotency key was used for a request with other parameters.
pub(super) fn is_key_reused(status: u16, body: &[u8]) -> bool {
    let kind = serde_json::from_slice::<Problem>(body).ok().and_then(|problem| problem.error.kind);
    status == 400 && kind.as_deref() == Some("idempotency_error")
}

/// Marks the refusal of a refund as final if its cause can't pass. A dispute or a lack of funds can.
pub(super) fn classify_refund_error(error: Error) -> Error {
    match error {
        Error::Refused(code) if code == "charge_not_refundable" => Error::RefusedForGood(code),
        other => other,
    }
}

/// A payment with its charge, for the signs of fraud in it. Only accounts with Radar for Fraud Teams get a score;
/// others get a level.
#[derive(Debug, Deserialize)]
pub(super) struct Paid {
    #[serde(default)]
    latest_charge: Value,
}

impl Paid {
    pub(super) fn fraud_signals(&self) -> FraudSignals {
        let charge = &self.latest_charge;
        // The scores at which Radar's levels begin by default.
        let of_level = match charge["outcome"]["risk_level"].as_str() {
            Some("elevated") => Some(65),
            Some("highest") => Some(75),
            _ => None,
        };
        let risk = charge["outcome"]["risk_score"].as_u64().or(of_level);
        let card = charge["payment_method_details"]["card"]["fingerprint"].as_str();
        FraudSignals {
            risk: risk.and_then(|risk| u32::try_from(risk).ok()),
            card: card.map(str::to_owned),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn state(status: &str, more: Value) -> Result<IntentState, Error> {
        let mut body = json!({"id": "pi_1", "status": status, "amount": 500, "currency": "usd"});
        body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let read: PaymentIntent = serde_json::from_value(body).unwrap();
        read.into_intent().map(|intent| intent.state)
    }

    #[test]
    fn charge_without_a_risk_score_is_scored_by_its_risk_level() {
        for (outcome, risk) in [
            (json!({"risk_level": "elevated"}), Some(65)),
            (json!({"risk_level": "highest"}), Some(75)),
            (json!({"risk_level": "highest", "risk_score": 91}), Some(91)),
            (json!({"risk_level": "normal"}), None),
            (json!({"risk_level": "not_assessed"}), None),
        ] {
            let paid = Paid { latest_charge: json!({"outcome": outcome}) };
            assert_eq!(paid.fraud_signals().risk, risk, "{outcome}");
        }
    }

    #[test]
    fn every_status_maps_to_an_intent_state() {
        let funds = json!({"last_payment_error":
            {"code": "card_declined", "decline_code": "insufficient_funds", "message": "no"}});
        for (status, more, expected) in [
            ("requires_confirmation", json!({}), IntentState::RequiresConfirmation),
            ("requires_payment_method", json!({}), IntentState::RequiresConfirmation),
            (
                "requires_payment_method",
                funds.clone(),
                IntentState::Refused("insufficient_funds".to_owned()),
            ),
            ("processing", json!({}), IntentState::Processing),
            ("requires_capture", json!({"last_payment_error": null}), IntentState::Authorized),
            ("succeeded", json!({}), IntentState::Succeeded),
            ("canceled", json!({}), IntentState::Canceled),
            ("canceled", funds, IntentState::Declined("insufficient_funds".to_owned())),
        ] {
            assert_eq!(state(status, more).unwrap(), expected, "{status}");
        }
        assert!(matches!(state("requires_magic", json!({})), Err(Error::NoResponse(_))));
        let action = json!({"client_secret": "s", "next_action":
            {"type": "redirect_to_url", "redirect_to_url": {"url": "https://bank.example/1"}}});
        let IntentState::RequiresAction(action) = state("requires_action", action).unwrap() else {
            panic!("another state")
        };
        assert_eq!(action.redirect_url, "https://bank.example/1");
        assert_eq!(action.client_secret.reveal(), "s");
    }

    #[test]
    fn error_responses_are_classified_as_refused_or_unanswered() {
        let body = |error: Value| json!({ "error": error }).to_string().into_bytes();
        let declined = body(json!({"type": "card_error", "code": "expired_card"}));
        assert!(
            matches!(error_from_response(402, &declined, "pi_1"), Error::Refused(why) if why == "expired_card")
        );
        assert!(matches!(error_from_response(404, &declined, "pi_1"), Error::NoIntent(_)));
        let method = body(json!({"code": "resource_missing", "param": "payment_method"}));
        assert!(
            matches!(error_from_response(400, &method, ""), Error::Refused(why) if why == METHOD_UNKNOWN)
        );
        for status in [401, 403, 409, 500, 502, 503, 529] {
            assert!(
                matches!(error_from_response(status, b"", ""), Error::NoResponse(_)),
                "{status}"
            );
        }
        assert!(matches!(error_from_response(429, b"", ""), Error::Down(_)));
    }
}
