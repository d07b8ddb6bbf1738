//! The rule for returning the tickets of an order, in the words of pages, emails and PDFs.

use api_base::i18n::{decimal, t};
use api_base::{money, time};
use api_domain::ticket::return_deadline_ms;
use rowlock_client::terms::Sum;
use rowlock_client::types::{Booking, Event};

/// Describes the order's refund policy to the buyer.
pub fn text(booking: &Booking, event: &Event) -> String {
    let Some(policy) = &booking.extras.refund_policy else {
        return t!("These tickets can't be refunded, unless their date is cancelled.").to_owned();
    };
    let minor = |fee: u64| money::display(fee, &booking.currency);
    let until =
        time::display(return_deadline_ms(policy, event.spec.date_ms), &event.spec.time_zone);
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
