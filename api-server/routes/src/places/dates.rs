//! The choice between one date of a purchase and all that remain.

use api_domain::purchase::Dates;
use serde::Deserialize;
use utoipa::ToSchema;

/// The dates of a purchase that a request changes. `one` is the booking in the path. `remaining` are all bookings of its
/// buyer whose events have not begun and are not cancelled.
#[derive(Clone, Copy, Debug, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum PurchaseDates {
    One,
    Remaining,
}

impl PurchaseDates {
    pub(crate) const fn resolve(choice: Option<Self>) -> Dates {
        match choice {
            None | Some(Self::One) => Dates::One,
            Some(Self::Remaining) => Dates::Remaining,
        }
    }
}
