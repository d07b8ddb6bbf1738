//! Webhooks of Stripe: each names the object to fetch. Pure.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::wire::BOOKING;
use crate::provider::ProviderWebhook;

#[derive(Deserialize)]
struct Event {
    #[serde(rename = "type")]
    kind: String,
    data: Data,
}

#[derive(Deserialize)]
struct Data {
    object: Object,
}

#[derive(Deserialize)]
struct Object {
    #[serde(default)]
    id: Option<String>,
    #[serde(default)]
    payment_intent: Option<String>,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
}

/// Parses a webhook's body; `None` if it is not a Stripe event.
pub(super) fn parse(body: &[u8]) -> Option<ProviderWebhook> {
    let Event { kind, data: Data { mut object } } = serde_json::from_slice(body).ok()?;
    let booking = object.metadata.remove(BOOKING).unwrap_or_default();
    let of = |id: Option<String>, variant: fn(String) -> ProviderWebhook| {
        id.map_or(ProviderWebhook::Other, variant)
    };
    Some(if kind.starts_with("payment_intent.") {
        object.id.map_or(ProviderWebhook::Other, |id| ProviderWebhook::Intent { id, booking })
    } else if kind.starts_with("charge.dispute.") {
        of(object.id, ProviderWebhook::Dispute)
    } else if kind == "charge.refunded" || kind.contains("refund.") {
        of(object.payment_intent, ProviderWebhook::Refunds)
    } else {
        ProviderWebhook::Other
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn event_is_parsed_into_the_object_to_fetch() {
        for (kind, object, expected) in [
            (
                "payment_intent.succeeded",
                json!({"id": "pi_1", "metadata": {"rowlock_booking": "bkg-1"}}),
                ProviderWebhook::Intent { id: "pi_1".to_owned(), booking: "bkg-1".to_owned() },
            ),
            (
                "charge.dispute.created",
                json!({"id": "dp_1"}),
                ProviderWebhook::Dispute("dp_1".to_owned()),
            ),
            (
                "charge.refunded",
                json!({"id": "ch_1", "payment_intent": "pi_1"}),
                ProviderWebhook::Refunds("pi_1".to_owned()),
            ),
            (
                "refund.failed",
                json!({"id": "re_1", "payment_intent": "pi_1"}),
                ProviderWebhook::Refunds("pi_1".to_owned()),
            ),
            ("charge.refunded", json!({"id": "ch_1"}), ProviderWebhook::Other),
            ("customer.created", json!({"id": "cus_1"}), ProviderWebhook::Other),
        ] {
            let body = json!({"id": "evt_1", "type": kind, "data": {"object": object}});
            assert_eq!(parse(body.to_string().as_bytes()), Some(expected), "{kind}");
        }
        for body in ["", "[]", "{}", r#"{"type":"x"}"#] {
            assert_eq!(parse(body.as_bytes()), None, "{body}");
        }
    }
}
