//! Lists the status of every issued ticket for offline doors.
//!
//! A signature stays right when its ticket ends, and a door takes a signed ticket that it does not know for a new sale.
//! So a ticket must never just vanish from the door list: it is either current, or among [`ended_places`].

use rowlock_client::types::{Booking, BookingState};

use crate::places::places;
use crate::ticket::{Refusal, Ticket};

/// Returns why doors refuse every code of a current ticket. Its day and its last use change while a door is offline, so
/// the door checks those itself.
pub fn refusal(ticket: Ticket<'_>) -> Option<Refusal> {
    ticket.can_be_scanned().err()
}

/// Returns the numbers of a sold booking's places that were refunded, exchanged or moved.
pub fn ended_places(booking: &Booking) -> impl Iterator<Item = u32> {
    // A booking that was refunded as a whole still lists its last places.
    let is_refunded = booking.state == BookingState::Refunded;
    let refunded = places(booking).filter(move |_| is_refunded).map(|place| place.number);

    booking.extras.gone.iter().copied().chain(refunded)
}
