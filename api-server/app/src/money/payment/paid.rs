//! Tells whether a booking is in a payment, or has recorded one.

use api_base::problem::Problem;
use rowlock_client::Error as ClusterError;
use rowlock_client::types::{Booking, BookingId, BookingState};

use crate::app::App;

/// Returns true if the booking was paid with this intent: then there is nothing to do.
pub(super) async fn is_already_paid(
    app: &App,
    intent: &str,
    booking: &str,
) -> Result<bool, Problem> {
    let Ok(booking) = booking.parse::<BookingId>() else { return Ok(false) };
    match app.inventory.booking(booking).await {
        Ok(found) => Ok(found.value.intent == intent && is_paid(&found.value)),
        Err(ClusterError::Refused(_)) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

pub(super) const fn is_in_payment(booking: &Booking) -> bool {
    matches!(booking.state, BookingState::Paying | BookingState::Capturing)
}

pub(super) fn is_paid(booking: &Booking) -> bool {
    match booking.state {
        BookingState::Confirmed | BookingState::Refunded | BookingState::RefundDue => true,
        BookingState::Held
        | BookingState::Paying
        | BookingState::Capturing
        | BookingState::Released
        | BookingState::Expired => false,
    }
}
