//! Ticket returns: the booking's refund policy, and the return form.

use api_app::layout::Layout;
use api_base::i18n::{decimal, t};
use api_base::places::places;
use api_base::{money, time};
use maud::{Markup, html};
use rowlock_client::returns::RefundPolicy;
use rowlock_client::terms::Sum;
use rowlock_client::types::{Booking, Event};

use crate::order_summary::place_label;
use crate::template;
use crate::visitor::Visitor;

fn return_deadline_ms(policy: &RefundPolicy, event: &Event) -> u64 {
    event.spec.date_ms.saturating_sub(policy.notice_ms)
}

/// Describes the refund policy to the buyer.
pub(crate) fn policy_text(booking: &Booking, event: &Event) -> String {
    let Some(policy) = &booking.extras.refund_policy else {
        return t!("These tickets can't be refunded.").to_owned();
    };
    let minor = |fee: u64| money::display(fee, &booking.currency);
    let until = time::display(return_deadline_ms(policy, event), &event.spec.time_zone);
    match policy.fee {
        Sum::PerPlace(0) | Sum::PerBooking(0) | Sum::Share(0) | Sum::RoundedShare(0) => {
            t!("Refunds until {0}, with all of your money back.", until)
        }
        Sum::PerPlace(fee) => t!("Refunds until {0}, minus {1} per ticket.", until, minor(fee)),
        Sum::PerBooking(fee) => t!("Refunds until {0}, minus {1} each time.", until, minor(fee)),
        Sum::Share(part) | Sum::RoundedShare(part) => {
            let part = decimal(&money::percentage(part));
            t!("Refunds until {0}, minus {1} % of their price.", until, part)
        }
    }
}

/// Returns a line for each refund of the booking.
pub(crate) fn refund_lines(booking: &Booking) -> Markup {
    html! {
        @for refund in booking.extras.refunds.iter().filter(|refund| refund.amount != 0) {
            @let amount = money::display(refund.amount, &booking.currency);
            p {
                @if refund.reference.is_empty() {
                    (t!("{0} will be refunded to you.", amount))
                } @else {
                    (t!("{0} was refunded to you.", amount))
                }
            }
        }
    }
}

/// Renders the policy, and the return form until the deadline.
pub(crate) fn return_form(
    visitor: &Visitor,
    booking: &Booking,
    event: &Event,
    layout: &Layout,
) -> Markup {
    let policy = booking.extras.refund_policy.as_ref();
    let open = policy.is_some_and(|policy| time::now_ms() < return_deadline_ms(policy, event));
    html! {
        section.card.narrow.stack {
            h2 { @if open { (t!("Can't come?")) } @else { (t!("Refunds")) } }
            p { (policy_text(booking, event)) }
            @if open {
                form.stack method="post" action={ "/bookings/" (booking.id) "/return" } {
                    (template::form_token_field(visitor))
                    (template::nonce_field())
                    fieldset {
                        legend { (t!("Tickets to give back")) }
                        div.stack.tight {
                            @for place in places(booking) {
                                label.choice {
                                    input type="checkbox" name="place" value=(place.number);
                                    (place_label(layout, place.kind))
                                }
                            }
                        }
                    }
                    div { button type="submit" { (t!("Give them back")) } }
                }
            }
        }
    }
}
