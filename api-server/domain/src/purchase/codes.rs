//! Decides whose codes and secret links are replaced, and who hears of it.
//!
//! New codes for the buyer end every code and link of their purchase, whatever has become of the tickets. Anybody else
//! transfers their tickets to themselves, which changes only those codes.

use rowlock_client::types::{Booking, BookingId, UserId};
use serde::{Deserialize, Serialize};

use super::{Actor, Command, DateCommand, Purchase, PurchaseChange, Step};
use crate::movements::is_voided_by_chargeback;
use crate::owner::{Owner, StoredOrder};
use crate::ticket::{Action, Ticket, are_tickets_withheld};

/// The present code of a ticket. Operations store its names.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct Code {
    pub place: u32,
    version: u32,
}

impl Code {
    /// Returns `None` unless the ticket's code admits, or may do so again: after a check-out, on a later day, or when a
    /// chargeback or a review ends.
    pub fn of(ticket: &Ticket<'_>) -> Option<Self> {
        let (booking, place) = (ticket.booking, ticket.place.number);
        let is_barred = are_tickets_withheld(booking) || is_voided_by_chargeback(booking);
        let is_voided = booking.extras.voids.iter().any(|void| void.place == place);

        let may_admit =
            ticket.allows(Action::Show) || (is_barred && ticket.is_issued() && !is_voided);
        may_admit.then(|| Self { place, version: ticket.place.version() })
    }
}

impl PurchaseChange {
    /// Replaces the codes of somebody who was sent tickets of a booking. Each step is optional, because its ticket may be
    /// taken back before it arrives.
    pub fn new_codes_of_holder(booking: BookingId, holder: UserId, codes: &[Code]) -> Self {
        let renewal = |&Code { place, version }: &Code| {
            let transfer = DateCommand::Transfer { place, version, to: holder };
            Step::new(booking, holder.into(), Command::Date(transfer)).optional()
        };
        Self::in_parts(codes.iter().map(renewal).collect())
    }
}

impl Purchase {
    /// Returns the bookings that new codes for the buyer reach, the named one last.
    ///
    /// Even a link that should have ended reaches them all. It gains nothing, since the new links then go out only by email.
    pub fn reached_by_new_codes(&self, actor: &Actor) -> Vec<&StoredOrder> {
        let named = self.named();
        let is_buyer = actor.by_link || Owner::of(named).customer() == Some(actor.user);

        let others = self
            .buyers_bookings()
            .filter(|order| order.id != named.id && order.state.was_sold())
            .filter(|order| is_buyer || actor.is_staff_of(order));
        others.chain([named]).collect()
    }

    /// Returns the booking for which the buyer's email about new codes is written; `None` if they hold no ticket. `tickets`
    /// are those of all bookings that were reached, the named one last, each with its context. The email brings the other
    /// dates too.
    pub fn date_announcing_new_codes<'a>(
        tickets: impl Iterator<Item = Ticket<'a>>,
    ) -> Option<&'a Booking> {
        let own = tickets.filter(|ticket| ticket.is_with_buyer() && Code::of(ticket).is_some());

        // An unused ticket is preferred. Of several that are equal, the last is chosen.
        own.max_by_key(|ticket| ticket.allows(Action::Send)).map(|ticket| ticket.booking)
    }
}
