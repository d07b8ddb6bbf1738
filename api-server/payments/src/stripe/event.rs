//! Webhooks of Stripe: each names the object to fetch. Pure.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::units;
use super::wire::{BOOKING, REFUND};
use crate::provider::{ProviderWebhook, RefundReport};

/// Events of an intent that has no money. Stripe sends another event if it is authorised or charged later.
const UNCHARGED: [&str; 4] = [
    "payment_intent.created",
    "payment_intent.requires_action",
    "payment_intent.payment_failed",
    "payment_intent.canceled",
];

#[derive(Deserialize)]
struct Event {
    #[serde(rename = "type")]
    kind: String,
    data: Data,
}

#[derive(Deserialize)]
struct Data {
    object: Object,
    /// The fields that an update has changed, with their old values.
    #[serde(default)]
    previous_attributes: Value,
}

/// The object of any event. Fields whose type may differ between objects are read as any JSON.
#[derive(Deserialize)]
struct Object {
    #[serde(default)]
    id: Option<String>,
    #[serde(default)]
    payment_intent: Option<String>,
    #[serde(default)]
    metadata: BTreeMap<String, String>,
    #[serde(default)]
    status: Value,
    #[serde(default)]
    amount_refunded: Value,
    #[serde(default)]
    currency: Value,
}

/// Parses a webhook's body; `None` if it is not a Stripe event.
pub(super) fn parse(body: &[u8]) -> Option<ProviderWebhook> {
    let Event { kind, data } = serde_json::from_slice(body).ok()?;

    let webhook = if kind.starts_with("payment_intent.") {
        let booking = data.object.metadata.get(BOOKING).cloned().unwrap_or_default();
        let may_be_charged = !UNCHARGED.contains(&kind.as_str());
        data.object.id.map(|id| ProviderWebhook::Intent { id, booking, may_be_charged })
    } else if kind.starts_with("charge.dispute.") {
        data.object.id.map(ProviderWebhook::Dispute)
    } else if kind == "charge.refunded" {
        let report = refunded_total(&data.object);
        data.object.payment_intent.map(|intent| ProviderWebhook::Refunds { intent, report })
    } else if kind.contains("refund.") {
        let report = failed_refund(&data.object).or_else(|| effective_refund(&kind, &data));
        data.object.payment_intent.map(|intent| ProviderWebhook::Refunds { intent, report })
    } else {
        None
    };
    Some(webhook.unwrap_or(ProviderWebhook::Other))
}

fn refunded_total(charge: &Object) -> Option<RefundReport> {
    // Stripe copies an intent's metadata to its charge.
    let booking = charge.metadata.get(BOOKING)?.clone();
    let currency = charge.currency.as_str()?.to_ascii_uppercase();
    let amount = units::from_stripe(charge.amount_refunded.as_u64()?, &currency);
    Some(RefundReport::Total { booking, amount })
}

fn failed_refund(refund: &Object) -> Option<RefundReport> {
    let has_failed = matches!(refund.status.as_str()?, "failed" | "canceled");
    refund.id.clone().filter(|_| has_failed).map(|id| RefundReport::Failed { id })
}

fn effective_refund(kind: &str, data: &Data) -> Option<RefundReport> {
    let refund = &data.object;
    if !matches!(refund.status.as_str()?, "succeeded" | "pending") {
        return None;
    }

    let changed_fields = data.previous_attributes.as_object();
    let has_new_status = kind != "refund.created"
        && changed_fields.is_none_or(|fields| fields.contains_key("status"));
    let (id, name) = (refund.id.clone()?, refund.metadata.get(REFUND)?.clone());
    Some(RefundReport::Refund { id, name, has_new_status })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn refunds(report: Option<RefundReport>) -> ProviderWebhook {
        ProviderWebhook::Refunds { intent: "pi_1".to_owned(), report }
    }

    #[test]
    fn event_is_parsed_into_the_object_to_fetch() {
        let intent = json!({"id": "pi_1", "metadata": {"rowlock_booking": "bkg-1"}});
        let of_intent = |may_be_charged| ProviderWebhook::Intent {
            id: "pi_1".to_owned(),
            booking: "bkg-1".to_owned(),
            may_be_charged,
        };
        for (kind, object, expected) in [
            ("payment_intent.succeeded", intent.clone(), of_intent(true)),
            ("payment_intent.canceled", intent, of_intent(false)),
            (
                "charge.dispute.created",
                json!({"id": "dp_1"}),
                ProviderWebhook::Dispute("dp_1".to_owned()),
            ),
            ("charge.refunded", json!({"id": "ch_1", "payment_intent": "pi_1"}), refunds(None)),
            (
                "charge.refunded",
                json!({"id": "ch_1", "payment_intent": "pi_1", "amount_refunded": 500, "currency": "eur",
                    "metadata": {"rowlock_booking": "bkg-1"}}),
                refunds(Some(RefundReport::Total { booking: "bkg-1".to_owned(), amount: 500 })),
            ),
            ("refund.failed", json!({"id": "re_1", "payment_intent": "pi_1"}), refunds(None)),
            (
                "refund.updated",
                json!({"id": "re_1", "payment_intent": "pi_1", "status": "failed"}),
                refunds(Some(RefundReport::Failed { id: "re_1".to_owned() })),
            ),
            ("charge.refunded", json!({"id": "ch_1"}), ProviderWebhook::Other),
            ("customer.created", json!({"id": "cus_1", "status": {}}), ProviderWebhook::Other),
        ] {
            let body = json!({"id": "evt_1", "type": kind, "data": {"object": object}});
            assert_eq!(parse(body.to_string().as_bytes()), Some(expected), "{kind}");
        }
        for body in ["", "[]", "{}", r#"{"type":"x"}"#] {
            assert_eq!(parse(body.as_bytes()), None, "{body}");
        }
    }

    #[test]
    fn refund_event_says_whether_the_status_is_new_if_it_is_paid_or_pending() {
        for (kind, status, previous, has_new_status) in [
            ("refund.created", "pending", Value::Null, Some(false)),
            ("refund.updated", "succeeded", json!({"metadata": {}}), Some(false)),
            ("refund.updated", "succeeded", json!({"status": "pending"}), Some(true)),
            ("refund.updated", "succeeded", Value::Null, Some(true)),
            ("refund.updated", "requires_action", json!({"metadata": {}}), None),
        ] {
            let refund = json!({"id": "re_1", "payment_intent": "pi_1", "status": status,
                "metadata": {"rowlock_refund": "key"}});
            let body =
                json!({"type": kind, "data": {"object": refund, "previous_attributes": previous}});

            let report = has_new_status.map(|has_new_status| RefundReport::Refund {
                id: "re_1".to_owned(),
                name: "key".to_owned(),
                has_new_status,
            });
            assert_eq!(parse(body.to_string().as_bytes()), Some(refunds(report)), "{body}");
        }
    }
}
