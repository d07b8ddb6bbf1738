//! Matches the provider's refunds with those that a booking has recorded.

use api_domain::stored_texts::RefundCause;
use rowlock_client::Error;
use rowlock_client::types::Booking;

use super::shares::provider_refunds;
use crate::app::App;

/// Returns the ids of the provider's refunds that the booking has recorded, each with its number in the booking.
pub(super) async fn read(app: &App, booking: &Booking) -> Result<Vec<(String, u32)>, Error> {
    // The reason of a restored refund lists such ids. Only the ledger tells whether a person has typed it.
    let needs_ledger = provider_refunds(booking)
        .any(|refund| matches!(refund.cause(), RefundCause::Restored { .. }));
    let ledger = match needs_ledger {
        true => app.inventory.order(booking.id).await?.value.ledger,
        false => Box::default(),
    };

    let mut recorded = Vec::new();
    for refund in provider_refunds(booking) {
        recorded.extend(refund.provider_ids(&ledger).map(|id| (id.to_owned(), refund.number)));
    }
    Ok(recorded)
}
