//! Decoders of data that comes over HTTP: request bodies, and webhooks of payment providers.

use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

use api_base::secret::Secret;
use api_payments::paypal::{self, PayPal};
use api_payments::provider::Provider;
use api_payments::stripe::Stripe;
use api_payments::stripe::signature::check;
use api_routes::{body_kinds, openapi};
use api_testing::stripe_double::{WEBHOOK_SECRET, signature, stripe_at};
use serde::de::IgnoredAny;
use serde_json::json;

use super::{Checked, must};

/// Nobody is called.
const NOWHERE: &str = "http://127.0.0.1:9";
const NOW_S: u64 = 1_700_000_000;
const SIGNED: &str = r#"{"id":"evt_1"}"#;
const PAYPAL_EVENT: &str = r#"{"event_type":"CHECKOUT.ORDER.APPROVED","resource":{"id":"5O1"}}"#;
const PAYPAL_HEADERS: &str =
    "69cd13f0|2026-11-24T19:30:00Z|AAAA|http://127.0.0.1:9/v1/notifications/certs/CERT-1";

/// The examples of the OpenAPI document.
pub(super) fn bodies() -> Vec<Vec<u8>> {
    let paths = openapi()["paths"].as_object().into_iter().flatten();
    let operations = paths.flat_map(|(_, path)| path.as_object().into_iter().flatten());
    let example = "/requestBody/content/application~1json/example";
    let examples = operations.filter_map(|(_, operation)| operation.pointer(example));
    examples.map(|example| example.to_string().into_bytes()).collect()
}

/// Checks that an accepted body is JSON, though numbers are rewritten before it is parsed.
pub(super) fn body(input: &[u8]) -> Checked {
    if body_kinds(input) == 0 {
        return Ok(false);
    }
    must(serde_json::from_slice::<IgnoredAny>(input).is_ok(), "invalid JSON was accepted")?;
    Ok(true)
}

pub(super) fn provider_webhooks() -> Vec<Vec<u8>> {
    let up = json!({"rel": "up", "href": "https://api.paypal.com/v2/payments/captures/0JF"});
    let order = json!({"related_ids": {"order_id": "5O1"}});
    let provider_webhooks = [
        json!({"type": "payment_intent.succeeded", "data": {"object": {"id": "pi_1"}}}),
        json!({"type": "charge.refunded", "data": {"object": {"payment_intent": "pi_1"}}}),
        json!({"event_type": "CHECKOUT.ORDER.APPROVED", "resource": {"id": "5O1"}}),
        json!({"event_type": "PAYMENT.CAPTURE.COMPLETED", "resource": {"supplementary_data": order}}),
        json!({"event_type": "PAYMENT.CAPTURE.REFUNDED", "resource": {"links": [up]}}),
        json!({"event_type": "CUSTOMER.DISPUTE.CREATED", "resource": {"dispute_id": "PP-D-1"}}),
    ];
    provider_webhooks.map(|notice| notice.to_string().into_bytes()).into()
}

/// PayPal's signatures are checked only if there is a `webhook_id`.
fn paypal_with(webhook_id: &str) -> PayPal {
    let config = paypal::Config {
        url: NOWHERE.to_owned(),
        client_id: String::new(),
        secret: Secret::new(""),
        return_url: String::new(),
        webhook_id: webhook_id.to_owned(),
        call_time_max: Duration::ZERO,
    };
    PayPal::new(config).expect("a client that needs no roots")
}

fn providers() -> &'static (Stripe, PayPal) {
    static PROVIDERS: OnceLock<(Stripe, PayPal)> = OnceLock::new();
    PROVIDERS.get_or_init(|| (stripe_at(NOWHERE, false), paypal_with("")))
}

/// Reads the input as a webhook of each provider; for Stripe, with a valid signature and without one.
pub(super) fn notice(input: &[u8]) -> Checked {
    let Ok(text) = std::str::from_utf8(input) else { return Ok(false) };
    let (stripe, paypal) = providers();
    let unsigned = stripe.parse_webhook(stripe.name(), "", input, NOW_S);
    must(unsigned.is_err(), "an unsigned webhook was accepted")?;
    let signature = signature(WEBHOOK_SECRET, NOW_S, text);
    let by_stripe = stripe.parse_webhook(stripe.name(), &signature, input, NOW_S);
    let by_paypal = paypal.parse_webhook(paypal.name(), "", input, NOW_S);
    Ok(by_stripe.is_ok() || by_paypal.is_ok())
}

pub(super) fn signatures() -> Vec<Vec<u8>> {
    let good = signature(WEBHOOK_SECRET, NOW_S, SIGNED);
    let other = signature("another", NOW_S, SIGNED);
    let two = other.replace("t=", "v0=00,t=") + &good.replace("t=", ",t=");
    // Invalid seeds are left out, so PayPal's headers lie in a field that Stripe's parser ignores.
    let with_paypal = format!("{good},v0={PAYPAL_HEADERS}");
    [good, two, with_paypal].map(String::into_bytes).into()
}

/// Checks that nobody can make a valid header out of others without the secret.
pub(super) fn signed(input: &[u8]) -> Checked {
    static PAYPAL: LazyLock<PayPal> = LazyLock::new(|| paypal_with("1JE"));
    let Ok(header) = std::str::from_utf8(input) else { return Ok(false) };

    let by_paypal = PAYPAL.parse_webhook(PAYPAL.name(), header, PAYPAL_EVENT.as_bytes(), NOW_S);
    must(by_paypal.is_err(), "a signature was accepted without its certificate")?;

    if check(&[Secret::new(WEBHOOK_SECRET)], header, SIGNED.as_bytes(), NOW_S).is_err() {
        return Ok(false);
    }
    let good = signature(WEBHOOK_SECRET, NOW_S, SIGNED);
    let proof = good.rsplit('=').next().unwrap_or(&good);
    must(header.to_ascii_lowercase().contains(proof), "a wrong signature was accepted")?;
    Ok(true)
}
