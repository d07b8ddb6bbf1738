//! Codes of refusals, and what they mean for a payment.

/// Refusals that an answer may carry. Events here are on sale to everybody, without limits, and requests name only
/// what was acknowledged, so no other refusal can be explained.
pub const SEAT_TAKEN: &str = "seat-taken";
pub const BOOKING_EXPIRED: &str = "booking-expired";
pub const BOOKING_STATE_CONFLICT: &str = "booking-state-conflict";
/// Refusal of a payment whose money goes back.
pub const REFUND_DUE: &str = "refund-due";
/// Refusals after which a payment can no longer succeed.
pub(super) const UNPAID: [&str; 4] =
    [BOOKING_EXPIRED, BOOKING_STATE_CONFLICT, "card-declined", REFUND_DUE];
/// Refusals of a payment because of another request to pay.
pub(super) const IN_PAYMENT: [&str; 2] = ["payment-in-progress", "payment-fenced"];
