//! Decides how the codes and secret links of a purchase are replaced.
//!
//! A transfer of a ticket to its own holder changes its code. If that is the buyer, it also ends the booking's link.

use std::collections::BTreeSet;

use rowlock_client::Principal;
use rowlock_client::buyers::Correction;
use rowlock_client::types::{Booking, BookingId, TicketId, UserId};

use super::{Actor, Command, DateCommand, Purchase, PurchaseChange, Step};
use crate::movements::{chargebacks, voids_tickets};
use crate::order::Order;
use crate::owner::{Owner, StoredOrder};
use crate::ticket::{Action, Ticket, are_tickets_withheld};

/// The present code of a ticket.
#[derive(Clone, Copy, Debug)]
pub struct Code {
    place: u32,
    version: u32,
}

impl Code {
    pub fn of(ticket: &Ticket<'_>) -> Self {
        Self { place: ticket.place.number, version: ticket.place.version() }
    }

    /// The step is optional, because the ticket may be used or sent away before it arrives.
    fn renewal(self, booking: BookingId, holder: UserId) -> Step {
        let Self { place, version } = self;
        let transfer = DateCommand::Transfer { place, version, to: holder };
        Step::new(booking, holder.into(), Command::Date(transfer)).optional()
    }
}

impl PurchaseChange {
    /// Replaces codes of one booking: those of a friend, or of a buyer who has no other booking in the purchase.
    pub fn new_codes_of_holder(booking: &Booking, holder: UserId, codes: &[Code]) -> Self {
        Self::under_one_key(codes.iter().map(|code| code.renewal(booking.id, holder)).collect())
    }
}

impl Purchase {
    /// Returns the bookings that new codes for the buyer reach. The named one is last, so that its link can repeat an
    /// interrupted request.
    ///
    /// Even a link that should have ended reaches them all. It gains nothing, since their new links go out only by email.
    pub fn reached_by_new_codes(&self, actor: &Actor) -> Vec<&StoredOrder> {
        let named = self.named();
        let is_buyer = actor.by_link || Owner::of(named).customer() == Some(actor.user);

        let others = self
            .buyers_bookings()
            .filter(|order| order.id != named.id && order.state.was_sold())
            .filter(|order| is_buyer || actor.is_staff_of(order));
        others.chain([named]).collect()
    }

    /// True if new codes have something to replace, or an earlier attempt has replaced it. `orders` are those of
    /// [`Self::reached_by_new_codes`], and `renewed` has the tickets that such an attempt has changed.
    pub fn has_codes_to_replace(orders: &[Order], renewed: &BTreeSet<TicketId>) -> bool {
        !renewed.is_empty()
            || orders.iter().flat_map(Order::tickets).any(|ticket| gets_new_code(&ticket))
    }

    /// Returns the booking for which the email about new codes is written. `tickets` are those of all bookings that were
    /// reached, the named one last, each with its context. The email brings the other dates too.
    pub fn date_announcing_new_codes<'a>(
        tickets: impl Iterator<Item = Ticket<'a>>,
    ) -> Option<&'a Booking> {
        tickets.filter(gets_new_code).last().map(|ticket| ticket.booking)
    }

    /// Ends the buyer's unused codes and their links booking by booking, where the root does not decide that. The arguments
    /// are as for [`Self::has_codes_to_replace`].
    pub fn new_codes(
        actor: &Actor,
        orders: &[Order],
        renewed: &BTreeSet<TicketId>,
    ) -> PurchaseChange {
        let mut steps = Vec::new();
        for order in orders {
            let is_renewed = |ticket: &Ticket<'_>| renewed.contains(&ticket.id());
            let due = order.tickets().filter(|ticket| gets_new_code(ticket) && !is_renewed(ticket));
            steps.extend(due.map(|ticket| Code::of(&ticket).renewal(order.id, order.user)));

            if !order.tickets().any(|ticket| ticket.allows(Action::Send) || is_renewed(&ticket)) {
                steps.extend(end_link(order, actor));
            }
        }
        PurchaseChange::in_parts(steps)
    }
}

/// True if the buyer holds the ticket, and can still use it.
fn gets_new_code(ticket: &Ticket<'_>) -> bool {
    ticket.is_with_buyer() && ticket.allows(Action::Send)
}

/// Ends the link of a booking that has no unused ticket. A recall with the same buyer does just that.
fn end_link(order: &Order, actor: &Actor) -> Option<Step> {
    let buyer = order.extras.buyer.as_deref().filter(|buyer| !buyer.email.is_empty())?;

    // It would also take the ticket of a friend who has stepped outside, or one that is barred for the moment.
    let is_barred = are_tickets_withheld(order) || chargebacks(order).any(voids_tickets);
    let may_come =
        |ticket: &Ticket<'_>| ticket.allows(Action::Admit) || (is_barred && ticket.is_issued());
    if order.tickets().any(|ticket| !ticket.is_with_buyer() && may_come(&ticket)) {
        return None;
    }

    // Before cluster version 3, links have no versions, and the command is refused.
    let recall = Command::CorrectBuyer(buyer.clone(), Correction::RecallTickets);
    Some(Step::new(order.id, Principal::seller(actor.user), recall).optional())
}
