//! The buyer's name and postal address for the receipt, which guests and account holders can give at checkout.

use api_app::app::App;
use api_base::i18n::t;
use api_base::problem::Problem;
use api_routes::buyers;
use axum::extract::State;
use axum::response::Response;
use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingState};

use crate::extractors::BookingForm;
use crate::template;
use crate::visitor::Visitor;

pub(crate) fn form(visitor: &Visitor, booking: &Booking) -> Markup {
    let buyer = booking.extras.buyer.as_deref().cloned().unwrap_or_default();
    let lines: Vec<&str> = std::iter::once(&*buyer.name).chain(buyer.address.lines()).collect();
    html! {
        form method="post" action={ "/bookings/" (booking.id) "/address" } {
            (template::form_token_field(visitor))
            details {
                summary {
                    @if buyer.address.is_empty() {
                        (t!("Do you need an address on the receipt?"))
                    } @else {
                        (t!("On the receipt: {0}", lines.join(", ")))
                    }
                }
                div.stack {
                    label { (t!("Name or company"))
                        input name="name" maxlength="100" required autocomplete="name" value=(buyer.name); }
                    label { (t!("Postal address"))
                        textarea name="address" maxlength="500" rows="3" autocomplete="street-address" {
                            (buyer.address)
                        }
                    }
                    button type="submit" { (t!("Save")) }
                }
            }
        }
    }
}

pub(crate) async fn set(State(app): State<App>, order: BookingForm) -> Result<Response, Problem> {
    let BookingForm { booking, form_data, .. } = &order;
    let updated = async {
        if booking.state != BookingState::Held {
            return Err(Problem::invalid("the address can only be changed before the payment"));
        }
        let buyer = buyers::with_address(booking, form_data.get("name"), form_data.get("address"))?;
        Ok(app.inventory.set_buyer(booking.id, Some(buyer), booking.user).await?)
    };
    order.respond(&app, updated.await).await
}
