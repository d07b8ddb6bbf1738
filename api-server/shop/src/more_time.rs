//! The button for more time at the checkout: a hold can start its time again, once.

use api_base::i18n::t;
use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingState};

use crate::frame;
use crate::visitor::Visitor;

/// Renders the button that extends the hold. The script reveals and announces it when little time
/// is left.
pub(crate) fn extend_form(visitor: &Visitor, booking: &Booking) -> Markup {
    let can_extend = booking.state == BookingState::Held && !booking.extras.extended;
    html! {
        div #late role="status" {
            @if can_extend {
                form method="post" action={ "/bookings/" (booking.id) "/extend" } {
                    (frame::form_token(visitor))
                    button type="submit" { (t!("I need more time")) }
                }
            }
        }
    }
}
