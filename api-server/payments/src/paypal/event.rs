//! Webhooks of PayPal: each names the order or dispute to fetch.

use serde::Deserialize;

use crate::provider::{ProviderWebhook, RefundReport};

#[derive(Deserialize)]
struct Event {
    event_type: String,
    resource: Resource,
}

#[derive(Deserialize)]
struct Resource {
    id: Option<String>,
    dispute_id: Option<String>,
    status: Option<String>,
    custom_id: Option<String>,
    supplementary_data: Option<Supplement>,
    #[serde(default)]
    links: Vec<Link>,
}

#[derive(Deserialize)]
struct Link {
    href: String,
    rel: String,
}

#[derive(Deserialize)]
struct Supplement {
    related_ids: Option<Related>,
}

#[derive(Deserialize)]
struct Related {
    order_id: Option<String>,
}

/// Returns an intent webhook with an empty booking, since each event type names the booking in a different field.
fn intent_webhook(id: String) -> ProviderWebhook {
    ProviderWebhook::Intent { id, booking: String::new(), may_be_charged: true }
}

/// Parses a webhook's body; `None` if it is not a PayPal event.
pub(super) fn parse(body: &[u8]) -> Option<ProviderWebhook> {
    let Event { event_type, resource } = serde_json::from_slice(body).ok()?;
    let related = resource.supplementary_data.and_then(|data| data.related_ids);
    let order = related.and_then(|ids| ids.order_id);

    let webhook = |id: Option<String>, variant: fn(String) -> ProviderWebhook| {
        id.map_or(ProviderWebhook::Other, variant)
    };
    let has_prefix =
        |prefixes: &[&str]| prefixes.iter().any(|prefix| event_type.starts_with(prefix));

    // Refunds are matched before captures, since some of their types begin with `PAYMENT.CAPTURE.` too.
    Some(if has_prefix(&["CHECKOUT.ORDER."]) {
        webhook(resource.id, intent_webhook)
    } else if has_prefix(&[
        "PAYMENT.CAPTURE.REFUNDED",
        "PAYMENT.CAPTURE.REVERSED",
        "PAYMENT.REFUND.",
    ]) {
        // A refund names its capture, but not always its order.
        let up = resource.links.iter().find(|link| link.rel == "up");
        let capture = up.and_then(|link| link.href.rsplit('/').next()).map(str::to_owned);

        let report = match resource.status.as_deref() {
            Some("COMPLETED") if event_type == "PAYMENT.CAPTURE.REFUNDED" => {
                let named = resource.id.zip(resource.custom_id);
                named.map(|(id, name)| RefundReport::Refund { id, name, has_new_status: true })
            }
            Some("FAILED" | "CANCELLED") => resource.id.map(|id| RefundReport::Failed { id }),
            Some(_) | None => None,
        };
        order
            .or(capture)
            .map_or(ProviderWebhook::Other, |intent| ProviderWebhook::Refunds { intent, report })
    } else if has_prefix(&["PAYMENT.AUTHORIZATION.", "PAYMENT.CAPTURE."]) {
        webhook(order, intent_webhook)
    } else if has_prefix(&["CUSTOMER.DISPUTE."]) {
        webhook(resource.dispute_id, ProviderWebhook::Dispute)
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
        let read = |value: serde_json::Value| parse(value.to_string().as_bytes());
        let approved = json!({"event_type": "CHECKOUT.ORDER.APPROVED", "resource": {"id": "5O1"}});
        assert_eq!(read(approved), Some(intent_webhook("5O1".to_owned())));
        let captured = json!({"event_type": "PAYMENT.CAPTURE.COMPLETED", "resource": {"id": "2GG",
            "supplementary_data": {"related_ids": {"order_id": "5O1"}}}});
        assert_eq!(read(captured), Some(intent_webhook("5O1".to_owned())));
        let up = json!({"rel": "up", "href": "https://api.paypal.com/v2/payments/captures/0JF"});
        let refunded = json!({"event_type": "PAYMENT.CAPTURE.REFUNDED",
            "resource": {"id": "1Y1", "links": [{"rel": "self", "href": "https://x/1Y1"}, up]}});
        let refunds = |report| Some(ProviderWebhook::Refunds { intent: "0JF".to_owned(), report });
        assert_eq!(read(refunded.clone()), refunds(None));
        let mut failed = refunded.clone();
        failed["event_type"] = json!("PAYMENT.REFUND.FAILED");
        failed["resource"]["status"] = json!("FAILED");
        assert_eq!(read(failed), refunds(Some(RefundReport::Failed { id: "1Y1".to_owned() })));
        let mut own = refunded;
        own["resource"]["status"] = json!("COMPLETED");
        own["resource"]["custom_id"] = json!("key");
        let (id, name) = ("1Y1".to_owned(), "key".to_owned());
        assert_eq!(
            read(own),
            refunds(Some(RefundReport::Refund { id, name, has_new_status: true }))
        );
        let disputed = json!({"event_type": "CUSTOMER.DISPUTE.CREATED",
            "resource": {"dispute_id": "PP-D-1"}});
        assert_eq!(read(disputed), Some(ProviderWebhook::Dispute("PP-D-1".to_owned())));
        let other = json!({"event_type": "BILLING.PLAN.CREATED", "resource": {"id": "P-7"}});
        assert_eq!(read(other), Some(ProviderWebhook::Other));
        assert_eq!(
            read(json!({"event_type": "PAYMENT.CAPTURE.DENIED", "resource": {}})),
            Some(ProviderWebhook::Other)
        );
        assert_eq!(read(json!([])), None);
    }
}
