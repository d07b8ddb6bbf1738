//! The order for several dates that a booking belongs to.

use rowlock_client::combined::CombinedOrder;
use serde::Serialize;
use utoipa::ToSchema;

/// Bookings that one payment is for.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = CombinedOrder)]
pub(crate) struct CombinedView {
    /// The booking that the payment was made for. Its reference is the number of the whole order.
    lead_booking_id: String,
    lead_booking_reference: String,
    /// The lead lists all bookings, and each other only itself.
    shares: Vec<ShareView>,
}

#[derive(Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
#[schema(as = OrderShare)]
struct ShareView {
    booking_id: String,
    booking_reference: String,
    /// The booking's total when the payment began, in minor units.
    amount_minor: u64,
}

impl CombinedView {
    pub(super) fn of(order: &CombinedOrder) -> Self {
        let shares = order.shares.iter().map(|it| ShareView {
            booking_id: it.booking.to_string(),
            booking_reference: it.booking.reference().to_string(),
            amount_minor: it.amount,
        });
        Self {
            lead_booking_id: order.lead.to_string(),
            lead_booking_reference: order.lead.reference().to_string(),
            shares: shares.collect(),
        }
    }
}
