//! The button for more time at the checkout: a hold can start its time again, once.

use maud::{Markup, html};
use rowlock_client::types::{Booking, BookingState};

use super::frame;
use super::visitor::Visitor;
use crate::texts::t;

/// Returns the button. The script shows and announces it when little time is left.
pub(super) fn form(visitor: &Visitor, booking: &Booking) -> Markup {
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
