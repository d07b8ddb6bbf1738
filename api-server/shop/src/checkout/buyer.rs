//! The buyer's details at the checkout: where the tickets go, and the name and postal address for the receipt.

use api_app::app::App;
use api_app::auth::orders;
use api_app::identity::caller::Caller;
use api_app::orders::buyer_details;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_domain::owner::buyer_email;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::Answered;
use rowlock_client::types::{Booking, BookingState};

use crate::layout::feedback::{Feedback, Part};
use crate::layout::{email_field, template};
use crate::session::visitor::{SubmittedForm, Visitor};

/// Renders the fields, for the payment's form.
pub(crate) async fn fields(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    booking: &Booking,
    feedback: Feedback<'_>,
) -> Markup {
    let account = buyer_details::of_account(app, visitor.account.as_ref()).await;
    let stored = booking.extras.buyer.as_deref().unwrap_or(&account);
    let email = buyer_email(booking).unwrap_or(&account.email);
    if booking.state != BookingState::Held {
        return html! { @if !email.is_empty() { p { (t!("Your tickets go to {0}.", email)) } } };
    }
    let name = feedback.entered("name").unwrap_or(&stored.name);
    let address = feedback.entered("address").unwrap_or(&stored.address);
    let lines: Vec<&str> = name.lines().chain(address.lines()).collect();
    html! {
        h2 { (t!("Where should we send your tickets?")) }
        (feedback.render(Part::Buyer))
        (email_field::render(feedback.entered("email").unwrap_or(email), caller.order.is_some()))
        label { (t!("Name")) (template::optional_marker())
            input name="name" maxlength="100" autocomplete="name" value=(name); }
        details {
            summary {
                @if address.is_empty() {
                    (t!("Add an address for the receipt"))
                } @else {
                    (t!("On the receipt: {0}", lines.join(", ")))
                }
            }
            label { (t!("Postal address"))
                textarea name="address" maxlength="500" rows="3" autocomplete="street-address" { (address) }
            }
        }
    }
}

/// Stores the details that the form has, unless they are stored already, and returns the booking as it is then.
pub(crate) async fn save(
    app: &App,
    caller: &Caller,
    booking: &Booking,
    form_data: &SubmittedForm,
) -> Result<Option<Box<Answered<Booking>>>, Problem> {
    let [email, name, address] = ["email", "name", "address"].map(|name| form_data.find(name));
    buyer_details::set_at_checkout(app, caller, booking, email, name, address).await
}

/// Gives a guest's browser the booking's present token, which depends on the email address.
pub(crate) fn store_token(
    app: &App,
    (visitor, caller): (&Visitor, &Caller),
    booking: &Booking,
    response: &mut Response,
) {
    if let Some(email) = buyer_email(booking).filter(|_| caller.order.is_some()) {
        visitor.store_order_token(response, &orders::token_for(app, caller, booking.id, email));
    }
}
