//! The names and addresses of ticket holders, buyers and staff, as lists and searches show them.

use rowlock_client::Error;
use rowlock_client::types::{Booking, User, UserId};
use serde::Serialize;
use utoipa::ToSchema;

use crate::app::App;

/// A user, as others see them.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub struct PersonView {
    pub user_id: String,
    /// Missing if the user has no account here, because they use an external identity provider or deleted their
    /// account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub email: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_name: Option<String>,
    /// The full name. It is also available for buyers without an account.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phone: Option<String>,
    /// The postal address, with line breaks as on an envelope.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The buyer's id in the organisation's own shop.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The shop's number of the buyer's order.
    #[serde(skip)]
    pub order_reference: Option<String>,
    /// The phone number of the user's account. It is searched, but not shown.
    #[serde(skip)]
    pub account_phone: Option<String>,
}

impl PersonView {
    pub async fn of(app: &App, user: UserId) -> Result<Self, Error> {
        let person = Self { user_id: user.to_string(), ..Self::default() };
        Ok(match app.inventory.person(user).await {
            Ok(found) => {
                let email = found.value.address().to_owned();
                let User { first_name, last_name, phone, .. } = found.value.entry.user;
                let name = non_empty(format!("{first_name} {last_name}").trim());
                let (first_name, last_name) = (Some(first_name), Some(last_name));
                let account_phone = non_empty(&phone);
                Self { email: Some(email), first_name, last_name, name, account_phone, ..person }
            }
            Err(Error::Refused(_)) => person,
            Err(error) => return Err(error),
        })
    }

    /// Returns the buyer of a guest or desk booking.
    pub fn of_buyer(booking: &Booking) -> Option<Self> {
        let buyer = booking.extras.buyer.as_deref()?;
        Some(Self {
            user_id: booking.user.to_string(),
            email: non_empty(&buyer.email),
            name: non_empty(&buyer.name),
            phone: non_empty(&buyer.phone),
            address: non_empty(&buyer.address),
            ..Self::default()
        })
    }
}

fn non_empty(text: &str) -> Option<String> {
    Some(text.to_owned()).filter(|text| !text.is_empty())
}
