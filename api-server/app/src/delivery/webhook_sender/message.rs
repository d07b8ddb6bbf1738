//! The webhook messages that are sent to endpoints. Messages for shops are defined here, and the others in
//! `rowlock_client::messages`.

use api_base::time;
use rowlock_client::types::BookingId;
use serde::Serialize;
use serde_json::{Value, json};
use utoipa::ToSchema;

/// Types of messages that an endpoint can get.
pub const KINDS: [&str; 15] = [
    "booking.confirmed",
    "booking.exchanged",
    "booking.refunded",
    "ticket.transferred",
    "ticket.redeemed",
    "ticket.unredeemed",
    "ticket.voided",
    "event.published",
    "event.paused",
    "event.resumed",
    "event.cancelled",
    "event.moved",
    HOLD_EXPIRED,
    PAYMENT_UNRESOLVED,
    REFUND_OWED,
];
pub(crate) const HOLD_EXPIRED: &str = "hold.expired";
pub(crate) const PAYMENT_UNRESOLVED: &str = "payment.unresolved";
pub(crate) const REFUND_OWED: &str = "refund.owed";
/// Types that an endpoint gets only if it names them. An on-sale would flood receivers that don't expect them.
pub const OPT_IN_KINDS: [&str; 3] = [HOLD_EXPIRED, PAYMENT_UNRESOLVED, REFUND_OWED];
pub const TEST: &str = "webhook.test";

/// A message for endpoints. The same change always gives the same message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// Revision of the change in its shard's feed.
    pub revision: u64,
    /// Number among the messages of its change, from 0.
    pub nth: usize,
    /// The booking that it is about, or whose ticket it is about.
    pub booking: Option<BookingId>,
    pub kind: &'static str,
    pub id: String,
    pub body: String,
}

pub(crate) fn body(kind: &str, at_ms: u64, data: &Value) -> String {
    json!({"type": kind, "timestamp": time::rfc3339(at_ms), "data": data}).to_string()
}

impl Message {
    /// Returns a test message without data.
    pub fn test(now_ms: u64) -> Self {
        let id = format!("msg_test_{:016x}", rand::random::<u64>());
        Self {
            revision: 0,
            nth: 0,
            booking: None,
            kind: TEST,
            id,
            body: body(TEST, now_ms, &json!({})),
        }
    }
}

/// A hold has run out of time, and its places are free.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct HoldExpired {
    pub booking_id: String,
    pub event_id: String,
    /// The shop's id of its customer, if a shop made the hold over HTTP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The shop's own reference of the order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
}

/// A payment at the shop's own provider has been open for 30 seconds. It keeps its places until the shop ends it.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct PaymentUnresolved {
    pub booking_id: String,
    pub event_id: String,
    /// The shop's id of its customer, if a shop made the hold over HTTP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The shop's own reference of the order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    pub attempt: u32,
    /// The name of the shop's provider, if the shop gave one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// The provider's id of the payment.
    pub intent: String,
}

/// The shop has to pay a refund at its own provider, and then settle it.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct RefundOwed {
    pub booking_id: String,
    pub event_id: String,
    /// The shop's id of its customer, if a shop made the hold over HTTP.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The shop's own reference of the order.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reference: Option<String>,
    /// The refund's number in its booking.
    pub number: u32,
    /// The idempotency key for the provider. Pay only under it, since the refund may have been paid already. It changes
    /// when an attempt has failed.
    pub key: String,
    /// The name of the shop's provider, if the shop gave one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// The provider's id of the payment.
    pub intent: String,
    /// In minor units of the currency.
    pub amount_minor: u64,
    pub currency: String,
}
