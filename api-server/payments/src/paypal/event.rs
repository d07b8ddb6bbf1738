//! Webhooks of PayPal: each names the order or dispute to fetch.

use serde::Deserialize;

use super::custom_id;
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
    #[serde(default)]
    purchase_units: Vec<Unit>,
}

#[derive(Deserialize)]
struct Unit {
    reference_id: Option<String>,
    custom_id: Option<String>,
}

impl Unit {
    /// Returns `None` for another program's order.
    fn booking(&self) -> Option<&str> {
        let is_own = self.custom_id.as_deref().is_some_and(custom_id::is_own);
        self.reference_id.as_deref().filter(|_| is_own)
    }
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

fn intent_webhook(order: Option<String>, booking: Option<&str>) -> ProviderWebhook {
    let Some(id) = order else { return ProviderWebhook::Other };
    let booking = booking.unwrap_or_default().to_owned();
    ProviderWebhook::Intent { id, booking, may_be_charged: true }
}

/// Parses a webhook's body; `None` if it is not a PayPal event.
pub(super) fn parse(body: &[u8]) -> Option<ProviderWebhook> {
    let Event { event_type, resource } = serde_json::from_slice(body).ok()?;
    let related = resource.supplementary_data.and_then(|data| data.related_ids);
    let order = related.and_then(|ids| ids.order_id);

    let has_prefix =
        |prefixes: &[&str]| prefixes.iter().any(|prefix| event_type.starts_with(prefix));

    // Refunds are matched before captures, since some of their types begin with `PAYMENT.CAPTURE.` too.
    Some(if has_prefix(&["CHECKOUT.ORDER."]) {
        intent_webhook(resource.id, resource.purchase_units.first().and_then(Unit::booking))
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
        intent_webhook(order, resource.custom_id.as_deref().and_then(custom_id::booking))
    } else if has_prefix(&["CUSTOMER.DISPUTE."]) {
        resource.dispute_id.map_or(ProviderWebhook::Other, ProviderWebhook::Dispute)
    } else {
        ProviderWebhook::Other
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn of_order(booking: &str) -> ProviderWebhook {
        let (id, booking) = ("5O1".to_owned(), booking.to_owned());
        ProviderWebhook::Intent { id, booking, may_be_charged: true }
    }

    #[test]
    fn event_names_the_booking_only_of_an_order_that_a_server_has_made() {
        for (custom_id, in_order, in_capture) in
            [("r:f::bkg-1", "bkg-1", "bkg-1"), ("r:f:4N0", "bkg-1", ""), ("cart-7", "", "")]
        {
            let approved = json!({"event_type": "CHECKOUT.ORDER.APPROVED", "resource": {"id": "5O1",
                "purchase_units": [{"reference_id": "bkg-1", "custom_id": custom_id}]}});
            assert_eq!(parse(approved.to_string().as_bytes()), Some(of_order(in_order)));

            let captured = json!({"event_type": "PAYMENT.CAPTURE.COMPLETED", "resource": {"id": "2GG",
                "custom_id": custom_id, "supplementary_data": {"related_ids": {"order_id": "5O1"}}}});
            assert_eq!(parse(captured.to_string().as_bytes()), Some(of_order(in_capture)));
        }
    }

    #[test]
    fn event_is_parsed_into_the_object_to_fetch() {
        let read = |value: serde_json::Value| parse(value.to_string().as_bytes());
        let approved = json!({"event_type": "CHECKOUT.ORDER.APPROVED", "resource": {"id": "5O1"}});
        assert_eq!(read(approved), Some(of_order("")));
        let captured = json!({"event_type": "PAYMENT.CAPTURE.COMPLETED", "resource": {"id": "2GG",
            "supplementary_data": {"related_ids": {"order_id": "5O1"}}}});
        assert_eq!(read(captured), Some(of_order("")));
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
