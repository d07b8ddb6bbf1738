//! Payments without a payment provider, as requests describe them.

use api_base::money::Decimal;
use api_base::problem::Problem;
use rowlock_client::types::{Booking, DirectSale, Tender};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::fields::{NAME_BYTES_MAX, check_text};

/// Payment method of a sale without a payment provider. `free` is for bookings that cost nothing, and `complimentary`
/// gives a booking away regardless of its price.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[schema(as = Tender)]
pub enum TenderKind {
    Free,
    Complimentary,
    Cash,
    Card,
    Invoice,
}

impl TenderKind {
    pub const fn of(tender: Tender) -> Self {
        match tender {
            Tender::Free => Self::Free,
            Tender::Complimentary => Self::Complimentary,
            Tender::Cash => Self::Cash,
            Tender::Card => Self::Card,
            Tender::Invoice => Self::Invoice,
        }
    }

    pub const fn tender(self) -> Tender {
        match self {
            Self::Free => Tender::Free,
            Self::Complimentary => Tender::Complimentary,
            Self::Cash => Tender::Cash,
            Self::Card => Tender::Card,
            Self::Invoice => Tender::Invoice,
        }
    }
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = DirectSale)]
pub struct NewSale {
    pub(crate) tender: TenderKind,
    /// The booking's total. Required for cash, card and invoice. Cash may be rounded to the `cashStep` of
    /// `GET /events/{eventId}/prices`, such as 35.90 for 35.88 in Swiss francs.
    #[schema(value_type = Option<f64>, minimum = 0)]
    amount: Option<Decimal>,
    /// The seller's own reference. Required for cash, card and invoice.
    reference: Option<String>,
    /// Why the tickets are given away. Required if `tender` is complimentary.
    reason: Option<String>,
    /// Only to confirm a hold: up to 31 holds for other dates, which are sold with it or not at all. `amount` is then
    /// the exact sum.
    #[serde(default, rename = "withBookingIds")]
    #[schema(max_items = 31)]
    pub(crate) others: Vec<String>,
}

impl NewSale {
    /// Validates the payment of an exchange's price difference, which can't be free or
    /// complimentary.
    pub(crate) fn validate_difference(self, booking: &Booking) -> Result<DirectSale, Problem> {
        match self.tender {
            TenderKind::Cash | TenderKind::Card | TenderKind::Invoice => self.validate(booking),
            TenderKind::Free | TenderKind::Complimentary => {
                Err(Problem::field("paid.tender", "must be cash, card or invoice"))
            }
        }
    }

    pub(crate) fn validate(self, booking: &Booking) -> Result<DirectSale, Problem> {
        if !self.others.is_empty() {
            return Err(Problem::field("paid.withBookingIds", "must be left out for a difference"));
        }
        let amount = self.amount.map(|amount| amount.minor(&booking.currency)).transpose();
        let amount = amount.map_err(|error| Problem::field("amount", error))?;
        let (reference, reason) =
            (self.reference.unwrap_or_default(), self.reason.unwrap_or_default());
        let must_be_absent = |field: &str, given: bool| match given {
            true => Err(Problem::field(field, "must be left out for this tender")),
            false => Ok(()),
        };
        let amount = match self.tender {
            TenderKind::Free | TenderKind::Complimentary => {
                must_be_absent("amount", amount.is_some_and(|amount| amount != 0))?;
                must_be_absent("reference", !reference.is_empty())?;
                0
            }
            TenderKind::Cash | TenderKind::Card | TenderKind::Invoice => {
                check_text("reference", &reference, NAME_BYTES_MAX)?;
                amount.ok_or_else(|| Problem::field("amount", "is missing"))?
            }
        };
        if self.tender == TenderKind::Complimentary {
            check_text("reason", &reason, NAME_BYTES_MAX)?;
        } else {
            must_be_absent("reason", !reason.is_empty())?;
        }
        Ok(DirectSale { tender: self.tender.tender(), amount, reference, reason })
    }
}
