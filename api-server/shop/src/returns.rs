//! Ticket returns: until when they are open, and for which tickets.

use api_app::refund_rule;
use api_base::time;
use api_routes::tickets::TicketView;
use rowlock_client::types::{Booking, Event};

/// True until the deadline for returns, if the order has one.
pub(crate) fn is_open(booking: &Booking, event: &Event) -> bool {
    let policy = booking.extras.refund_policy.as_ref();
    policy.is_some_and(|policy| time::now_ms() < refund_rule::deadline_ms(policy, event))
}

/// True for a ticket that the buyer still holds, and that is neither used nor void.
pub(crate) fn is_returnable(view: &TicketView) -> bool {
    matches!(view.status, "VALID" | "UNDER_REVIEW")
}
