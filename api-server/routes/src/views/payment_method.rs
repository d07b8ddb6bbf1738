//! The ways in which a booking was paid, for lists of bookings.

use api_domain::movements::{self, Payment};
use rowlock_client::types::{Booking, BookingState, Tender};
use serde::Serialize;
use utoipa::ToSchema;

/// `online` is a payment provider, and `imported` another system. The others are tenders of the desk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = BookingPaymentMethod)]
pub(crate) enum PaymentMethod {
    Online,
    Imported,
    Cash,
    Card,
    Invoice,
    Complimentary,
    Free,
}

impl PaymentMethod {
    /// Returns each method once, that of the sale first.
    pub(crate) fn list_of_booking(booking: &Booking) -> Vec<Self> {
        // A payment that came too late has sold nothing, but it goes back the way that it came.
        if booking.state == BookingState::RefundDue {
            return vec![Self::Online];
        }

        let mut methods = Vec::new();
        for method in movements::payments(booking).map(Self::of) {
            if !methods.contains(&method) {
                methods.push(method);
            }
        }
        methods
    }

    fn of(payment: Payment<'_>) -> Self {
        match payment.receipt.map(|receipt| receipt.tender) {
            _ if payment.is_imported => Self::Imported,
            None => Self::Online,
            Some(Tender::Cash) => Self::Cash,
            Some(Tender::Card) => Self::Card,
            Some(Tender::Invoice) => Self::Invoice,
            Some(Tender::Complimentary) => Self::Complimentary,
            Some(Tender::Free) => Self::Free,
        }
    }

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Online => "online",
            Self::Imported => "imported",
            Self::Cash => "cash",
            Self::Card => "card",
            Self::Invoice => "invoice",
            Self::Complimentary => "complimentary",
            Self::Free => "free",
        }
    }
}
