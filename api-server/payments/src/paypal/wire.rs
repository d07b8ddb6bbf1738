//! PayPal's JSON types, and their conversion to ours. Pure.

use std::time::Duration;

use api_base::secret::Secret;
use api_base::{money, time};
use serde::Deserialize;
use serde_json::{Value, json};

use super::custom_id;
use crate::provider::{
    Action, Charge, Entry, Error, Intent, IntentState, NewIntent, ProviderWebhook, RefundReport,
    RefundSummary,
};
use crate::saga::NOT_CHARGEABLE;

/// Currencies that have hundredths, but that PayPal accepts only in whole units.
const WHOLE_ONLY: &[&str] = &["HUF", "TWD"];
/// Currencies that PayPal accepts. Some are available only to accounts in the currency's own country.
const SUPPORTED: &[&str] = &[
    "AUD", "BRL", "CAD", "CHF", "CNY", "CZK", "DKK", "EUR", "GBP", "HKD", "HUF", "ILS", "INR",
    "JPY", "MXN", "MYR", "NOK", "NZD", "PHP", "PLN", "SEK", "SGD", "THB", "TWD", "USD",
];
const INVOICE_ID_CHARS_MAX: usize = 127;
/// PayPal's only payment method.
pub const METHOD: &str = "paypal";
/// Refusals of a refund whose cause can't pass. Any other may, such as a dispute or a lack of funds.
const FINAL_REFUSALS: [&str; 5] = [
    "max_number_of_refunds_exceeded",
    "refund_failed_by_payment_source",
    "refund_not_supported_for_payment_source",
    "refund_time_exceeded_for_payment_source",
    "refund_time_limit_exceeded",
];

#[derive(Debug, Deserialize)]
pub(super) struct Token {
    pub(super) access_token: Secret,
    pub(super) expires_in: u64,
}

/// An order of PayPal's API, which is one payment attempt.
#[derive(Debug, Deserialize)]
pub(super) struct WireOrder {
    pub(super) id: String,
    status: String,
    #[serde(default)]
    purchase_units: Vec<Unit>,
    #[serde(default)]
    links: Vec<Link>,
}

#[derive(Debug, Default, Deserialize)]
struct Unit {
    #[serde(default)]
    reference_id: String,
    #[serde(default)]
    custom_id: String,
    #[serde(default)]
    amount: Amount,
    #[serde(default)]
    payments: Payments,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Amount {
    pub(super) currency_code: String,
    value: String,
}

impl Amount {
    pub(super) fn minor(&self) -> u64 {
        money::Decimal::from_text(&self.value).minor(&self.currency_code).unwrap_or_default()
    }
}

#[derive(Debug, Default, Deserialize)]
struct Payments {
    #[serde(default)]
    authorizations: Vec<Part>,
    #[serde(default)]
    captures: Vec<Part>,
    #[serde(default)]
    refunds: Vec<Part>,
}

/// An authorisation, a capture or a refund.
#[derive(Debug, Deserialize)]
pub(super) struct Part {
    pub(super) id: String,
    #[serde(default)]
    pub(super) status: String,
    #[serde(default)]
    status_details: Value,
    #[serde(default)]
    custom_id: String,
    #[serde(default)]
    invoice_id: Option<String>,
    #[serde(default)]
    create_time: String,
    #[serde(default)]
    amount: Amount,
}

/// A page of the transaction search.
#[derive(Debug, Deserialize)]
pub(super) struct Report {
    #[serde(default)]
    transaction_details: Vec<Reported>,
    #[serde(default)]
    pub(super) total_pages: u32,
}

#[derive(Debug, Deserialize)]
struct Reported {
    transaction_info: Transaction,
}

#[derive(Debug, Deserialize)]
struct Transaction {
    #[serde(default)]
    transaction_id: String,
    #[serde(default)]
    transaction_event_code: String,
    #[serde(default)]
    transaction_status: String,
    /// For a refund or a reversal, the id of its capture.
    #[serde(default)]
    paypal_reference_id: String,
}

impl Transaction {
    /// The event codes of payments begin with `T00`, and those of refunds and reversals with `T11`.
    fn into_webhook(self) -> Option<ProviderWebhook> {
        let id = self.transaction_id;
        if self.transaction_event_code.starts_with("T00") {
            return Some(ProviderWebhook::Intent {
                id,
                booking: String::new(),
                may_be_charged: true,
            });
        }
        if !self.transaction_event_code.starts_with("T11") || self.paypal_reference_id.is_empty() {
            return None;
        }

        let is_denied_or_reversed = ["D", "V"].contains(&self.transaction_status.as_str());
        let report = is_denied_or_reversed.then_some(RefundReport::Failed { id });
        Some(ProviderWebhook::Refunds { intent: self.paypal_reference_id, report })
    }
}

impl Report {
    pub(super) fn into_webhooks(self) -> impl Iterator<Item = ProviderWebhook> {
        self.transaction_details.into_iter().filter_map(|it| it.transaction_info.into_webhook())
    }

    /// Returns the ids of the captures. The event codes of payments begin with `T00`.
    pub(super) fn into_captures(self) -> impl Iterator<Item = String> {
        self.transaction_details
            .into_iter()
            .map(|detail| detail.transaction_info)
            .filter(|transaction| transaction.transaction_event_code.starts_with("T00"))
            .map(|transaction| transaction.transaction_id)
    }
}

/// Returns the `invoice_id` that stores a refund's note; `None` if there is no note, or it does not fit. PayPal may
/// refuse an id that it has seen, so it begins with the request's key.
pub(super) fn invoice_id(key: &str, note: &str) -> Option<String> {
    Some(format!("{key}#{note}")).filter(|id| !note.is_empty() && id.len() <= INVOICE_ID_CHARS_MAX)
}

/// A capture that was fetched by its own id, to find its order.
#[derive(Debug, Deserialize)]
pub(super) struct Capture {
    #[serde(default)]
    supplementary_data: Supplement,
}

#[derive(Debug, Default, Deserialize)]
struct Supplement {
    #[serde(default)]
    related_ids: Related,
}

#[derive(Debug, Default, Deserialize)]
struct Related {
    #[serde(default)]
    order_id: String,
}

impl Capture {
    pub(super) fn order(&self) -> &str {
        &self.supplementary_data.related_ids.order_id
    }
}

#[derive(Debug, Deserialize)]
struct Link {
    href: String,
    rel: String,
}

#[derive(Debug, Default, Deserialize)]
struct Problem {
    #[serde(default)]
    name: String,
    #[serde(default)]
    details: Vec<Detail>,
}

#[derive(Debug, Deserialize)]
struct Detail {
    #[serde(default)]
    issue: String,
}

/// Returns the body of a request that creates an order. The booking's id is added to `return_url`.
pub(super) fn order_request_body(new: &NewIntent, return_url: &str) -> Result<Value, Error> {
    let separator = if return_url.contains('?') { '&' } else { '?' };
    let return_url = format!("{return_url}{separator}booking={}", new.booking);

    let mut unit = json!({
        "reference_id": new.booking,
        "custom_id": custom_id::of(new),
        "amount": amount_json(new.amount, &new.currency)?,
    });
    // The description begins with the booking's reference. That can't be the `invoice_id`, which PayPal takes only once.
    if !new.description.is_empty() {
        unit["description"] = json!(new.description);
    }

    Ok(json!({
        "intent": "AUTHORIZE",
        "purchase_units": [unit],
        "payment_source": {"paypal": {"experience_context": {
            "return_url": return_url, "cancel_url": return_url,
            "user_action": "PAY_NOW", "shipping_preference": "NO_SHIPPING",
            // Otherwise buyers may pay by bank transfer, which keeps the seats for days.
            "payment_method_preference": "IMMEDIATE_PAYMENT_REQUIRED",
        }}},
    }))
}

/// Returns the smallest unit that PayPal accepts, in minor units. Every amount must be a multiple of it.
pub(super) fn amount_step(currency: &str) -> u64 {
    if WHOLE_ONLY.contains(&currency) { 100 } else { 1 }
}

pub(super) fn can_charge(minor: u64, currency: &str) -> bool {
    SUPPORTED.contains(&currency) && minor.is_multiple_of(amount_step(currency))
}

/// Returns an amount in PayPal's JSON format. Fails with `Refused` if PayPal can't charge exactly that amount.
pub(super) fn amount_json(minor: u64, currency: &str) -> Result<Value, Error> {
    if !can_charge(minor, currency) {
        return Err(Error::Refused(NOT_CHARGEABLE.to_owned()));
    }

    let step = amount_step(currency);
    let value =
        if step == 1 { money::decimal(minor, currency) } else { (minor / step).to_string() };
    Ok(json!({"currency_code": currency, "value": value}))
}

impl WireOrder {
    fn purchase_unit(&self) -> Option<&Unit> {
        self.purchase_units.first()
    }

    /// Returns the order's last authorisation, which is the one that counts.
    pub(super) fn authorization(&self) -> Option<&Part> {
        self.purchase_unit()?.payments.authorizations.last()
    }

    pub(super) fn capture(&self) -> Option<&Part> {
        self.purchase_unit()?.payments.captures.last()
    }

    /// Returns the charge, with all its refunds.
    pub(super) fn charge(&self) -> Charge {
        let unit = self.purchase_unit();
        let refunds = unit.map_or(&[][..], |unit| &unit.payments.refunds);
        let currency = unit.map_or("", |unit| unit.amount.currency_code.as_str());

        Charge {
            amount: unit.map_or(0, |unit| unit.amount.minor()),
            currency: currency.to_owned(),
            amount_step: amount_step(currency),
            refunds: refunds.iter().map(Part::entry).collect(),
            lists_chargebacks: true,
        }
    }

    /// Returns the refunded amount, and the refunds that failed.
    pub(super) fn refund_summary(&self) -> RefundSummary {
        let refunds = self.purchase_unit().map_or(&[][..], |unit| &unit.payments.refunds);
        let effective = refunds.iter().filter(|refund| refund.is_effective());
        let failed = refunds.iter().filter(|refund| !refund.is_effective());

        RefundSummary {
            amount: effective.map(|refund| refund.amount.minor()).sum(),
            lists_chargebacks: true,
            failed: failed.map(|refund| refund.id.clone()).collect(),
        }
    }

    /// Returns a part of the `custom_id`, which begins with `request:fingerprint:previous`.
    fn custom_id_part(&self, index: usize) -> &str {
        let custom_id = self.purchase_unit().map_or("", |unit| unit.custom_id.as_str());
        custom_id.split(':').nth(index).unwrap_or("")
    }

    /// Returns `None` for another program's order. Its reference may be a booking too, but its `custom_id` differs.
    pub(super) fn booking(&self) -> Option<&str> {
        let unit = self.purchase_unit().filter(|unit| custom_id::is_own(&unit.custom_id))?;
        Some(&unit.reference_id)
    }

    pub(super) fn previous_intent_id(&self) -> &str {
        self.custom_id_part(2)
    }

    fn state(&self) -> Option<IntentState> {
        // The order's own status is `COMPLETED` from the authorisation on, so the latest step of the payment decides.
        if let Some(capture) = self.capture() {
            return Some(match capture.status.as_str() {
                "COMPLETED" | "PARTIALLY_REFUNDED" | "REFUNDED" => IntentState::Succeeded,
                "DECLINED" | "FAILED" => IntentState::Refused("capture_declined".to_owned()),
                _ => IntentState::Processing,
            });
        }

        if let Some(authorization) = self.authorization() {
            return Some(match authorization.status.as_str() {
                "CREATED" => IntentState::Authorized,
                "DENIED" => IntentState::Declined("authorization_denied".to_owned()),
                "VOIDED" | "EXPIRED" => IntentState::Canceled,
                _ => IntentState::Processing,
            });
        }

        match self.status.as_str() {
            "CREATED" | "SAVED" | "PAYER_ACTION_REQUIRED" => {
                let rels = ["payer-action", "approve"];
                let link = self.links.iter().find(|link| rels.contains(&link.rel.as_str()));
                let redirect_url = link.map(|link| link.href.clone()).unwrap_or_default();
                let client_secret = Secret::default();
                Some(IntentState::RequiresAction(Action { redirect_url, client_secret }))
            }
            "APPROVED" => Some(IntentState::Approved),
            "VOIDED" => Some(IntentState::Canceled),
            "COMPLETED" => Some(IntentState::Processing),
            _ => None,
        }
    }

    /// Converts the order to an intent. Fails on an unknown status, since nothing may be concluded from it.
    pub(super) fn into_intent(self) -> Result<Intent, Error> {
        let unknown = || Error::no_response(format!("unknown status {:?}", self.status));
        let state = self.state().ok_or_else(unknown)?;

        let unit = self.purchase_unit();
        Ok(Intent {
            state,
            booking: self.booking().unwrap_or_default().to_owned(),
            event: String::new(),
            amount: unit.map(|unit| unit.amount.minor()).unwrap_or_default(),
            currency: unit.map(|unit| unit.amount.currency_code.clone()).unwrap_or_default(),
            method: METHOD.to_owned(),
            request: self.custom_id_part(0).to_owned(),
            fingerprint: self.custom_id_part(1).to_owned(),
            id: self.id,
        })
    }
}

impl Part {
    fn is_effective(&self) -> bool {
        !matches!(self.status.as_str(), "FAILED" | "CANCELLED")
    }

    /// Returns the refund as an entry in the provider's ledger.
    pub(super) fn entry(&self) -> Entry {
        let note = self.invoice_id.as_deref().and_then(|id| id.split_once('#'));
        let reason = self.status_details["reason"].as_str().filter(|_| !self.is_effective());
        Entry {
            id: self.id.clone(),
            name: self.custom_id.clone(),
            note: note.map_or("", |(_, note)| note).to_owned(),
            created_ms: time::parse(&self.create_time),
            amount: self.amount.minor(),
            is_effective: self.is_effective(),
            is_pending: self.status == "PENDING",
            failure_reason: reason.unwrap_or_default().to_ascii_lowercase(),
        }
    }
}

/// Time to wait after PayPal has limited our rate.
const RATE_LIMIT_PAUSE: Duration = Duration::from_secs(5);

/// Converts an unsuccessful response to an error. `what` is the id of the object that the request was about.
pub(super) fn error_from_response(status: u16, body: &[u8], what: &str) -> Error {
    let problem: Problem = serde_json::from_slice(body).unwrap_or_default();
    // Any other 404 comes from a proxy on the way, which knows nothing of orders.
    let is_missing = ["RESOURCE_NOT_FOUND", "INVALID_RESOURCE_ID"].contains(&problem.name.as_str());
    let issue = problem.details.first().map_or(problem.name, |detail| detail.issue.clone());

    match status {
        404 if is_missing => Error::NoIntent(what.to_owned()),
        400 | 422 => {
            let reason: String = issue.to_ascii_lowercase().chars().take(64).collect();
            Error::Refused(if reason.is_empty() { "generic_decline".to_owned() } else { reason })
        }
        // PayPal answers, but has done nothing. That must not open the circuit breaker, since anybody can cause too
        // many calls with unsigned webhooks.
        429 => Error::Down(RATE_LIMIT_PAUSE),
        status => Error::of_status(status, &issue),
    }
}

/// Tells the refusals of a refund that are final, or that are no refusals at all, from the others.
pub(super) fn classify_refund_error(error: Error) -> Error {
    match error {
        Error::Refused(code) if FINAL_REFUSALS.contains(&code.as_str()) => {
            Error::RefusedForGood(code)
        }
        // The other request may be paying this very refund.
        Error::Refused(code) if code == "previous_request_in_progress" => {
            Error::Down(RATE_LIMIT_PAUSE)
        }
        other => other,
    }
}

/// Returns true if a call may succeed later without an operator's help.
pub(super) fn is_transient(error: &Error) -> bool {
    match error {
        Error::NoResponse(failure) => !matches!(failure.status, Some(401 | 403 | 404)),
        Error::Down(_) | Error::Postponed(_) => true,
        Error::NoIntent(_) | Error::Refused(_) | Error::RefusedForGood(_) | Error::Pending(_) => {
            false
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(status: &str, payments: &Value) -> Result<IntentState, Error> {
        let order = json!({"id": "O1", "status": status, "purchase_units": [{
            "reference_id": "bkg", "custom_id": "r:f:p",
            "amount": {"currency_code": "USD", "value": "160.00"}, "payments": payments,
        }], "links": [{"rel": "payer-action", "href": "https://paypal.example/O1"}]});
        let order: WireOrder = serde_json::from_value(order).unwrap();
        assert_eq!(order.previous_intent_id(), "p");
        let intent = order.into_intent()?;
        assert_eq!((intent.amount, intent.currency.as_str()), (16_000, "USD"));
        assert_eq!((intent.request.as_str(), intent.fingerprint.as_str()), ("r", "f"));
        Ok(intent.state)
    }

    #[test]
    fn every_status_maps_to_an_intent_state() {
        let none = json!({});
        let part = |kind: &str, status: &str| json!({kind: [{"id": "1", "status": status}]});
        for (status, payments, expected) in [
            ("APPROVED", none.clone(), IntentState::Approved),
            ("VOIDED", none.clone(), IntentState::Canceled),
            ("COMPLETED", none.clone(), IntentState::Processing),
            ("COMPLETED", part("authorizations", "CREATED"), IntentState::Authorized),
            ("COMPLETED", part("authorizations", "PENDING"), IntentState::Processing),
            ("COMPLETED", part("authorizations", "VOIDED"), IntentState::Canceled),
            ("COMPLETED", part("captures", "COMPLETED"), IntentState::Succeeded),
            ("COMPLETED", part("captures", "REFUNDED"), IntentState::Succeeded),
            ("COMPLETED", part("captures", "PENDING"), IntentState::Processing),
        ] {
            assert_eq!(state(status, &payments).unwrap(), expected, "{status} {payments}");
        }
        let IntentState::RequiresAction(action) = state("PAYER_ACTION_REQUIRED", &none).unwrap()
        else {
            panic!("another state")
        };
        assert_eq!(action.redirect_url, "https://paypal.example/O1");
        assert!(matches!(state("MAGIC", &none), Err(Error::NoResponse(_))));
    }

    #[test]
    fn some_currencies_allow_only_whole_amounts() {
        let value = |minor, currency| amount_json(minor, currency).map(|it| it["value"].clone());
        assert_eq!(value(16_000, "EUR").unwrap(), "160.00");
        assert_eq!(value(16_000, "HUF").unwrap(), "160");
        assert_eq!(value(500, "JPY").unwrap(), "500");
        assert!(matches!(value(16_050, "HUF"), Err(Error::Refused(_))));
        assert!(matches!(value(16_000, "KWD"), Err(Error::Refused(_))));
    }

    #[test]
    fn error_responses_are_classified_as_refused_or_unanswered() {
        let body =
            json!({"name": "UNPROCESSABLE_ENTITY", "details": [{"issue": "INSTRUMENT_DECLINED"}]});
        let body = body.to_string();
        let why = error_from_response(422, body.as_bytes(), "O1");
        assert!(matches!(why, Error::Refused(why) if why == "instrument_declined"));
        let missing = br#"{"name": "RESOURCE_NOT_FOUND", "details": [{"issue": "x"}]}"#;
        assert!(matches!(error_from_response(404, missing, "O1"), Error::NoIntent(_)));
        for status in [401, 403, 404, 409, 500, 503] {
            assert!(
                matches!(error_from_response(status, b"", ""), Error::NoResponse(_)),
                "{status}"
            );
        }
        assert!(matches!(error_from_response(429, b"", ""), Error::Down(_)), "it answers");
    }

    #[test]
    fn refusal_of_a_refund_is_final_only_if_its_cause_cannot_pass() {
        let of = |code: &str| classify_refund_error(Error::Refused(code.to_owned()));
        assert!(matches!(of("refund_time_limit_exceeded"), Error::RefusedForGood(_)));
        assert!(matches!(of("previous_request_in_progress"), Error::Down(_)));
        for code in ["refund_failed_insufficient_funds", "transaction_disputed", "new_code"] {
            assert!(matches!(of(code), Error::Refused(_)), "{code}");
        }
    }

    #[test]
    fn transience_depends_on_the_status_and_not_on_the_text() {
        for (status, expected) in
            [(401, false), (403, false), (404, false), (409, true), (503, true)]
        {
            assert_eq!(is_transient(&error_from_response(status, b"", "")), expected, "{status}");
        }
        assert!(is_transient(&Error::no_response("401 bytes are missing".to_owned())));
    }
}
