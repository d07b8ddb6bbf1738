//! Decides how the codes and secret links of a purchase are replaced.
//!
//! A transfer of a ticket to its own holder changes its code. If that is the buyer, it also ends the booking's link. The
//! cluster refuses a transfer for some tickets whose code can still admit, and [`CodeRenewal`] says which commands reach those.

use std::collections::BTreeSet;

use rowlock_client::Principal;
use rowlock_client::buyers::Correction;
use rowlock_client::types::{Booking, BookingId, Buyer, TicketId, UserId};

use super::{Actor, Command, DateCommand, Purchase, PurchaseChange, Step};
use crate::movements::is_voided_by_chargeback;
use crate::order::Order;
use crate::owner::{Owner, StoredOrder, buyer_email};
use crate::ticket::{Action, Ticket, are_tickets_withheld};

/// The commands that replace a buyer's codes where transfers are not enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CodeRenewal {
    /// A recall with the same buyer. It reaches the ticket of a visitor who has stepped out.
    Recall,
    /// A change that the root decides. It also reaches tickets that a chargeback or a review bars.
    ByRoot,
}

impl CodeRenewal {
    /// True if it replaces a code of the buyer that transfers would leave valid.
    pub fn exceeds_transfers(self, order: &Order) -> bool {
        order.tickets().any(|ticket| self.reaches(order, &ticket) && !ticket.allows(Action::Send))
    }

    fn reaches(self, order: &Order, ticket: &Ticket<'_>) -> bool {
        if !ticket.is_with_buyer() || !may_still_admit(ticket) {
            return false;
        }

        match self {
            Self::Recall => {
                ticket.allows(Action::Send)
                    || (ticket.allows(Action::Show) && buyer_for_recall(order).is_some())
            }
            Self::ByRoot => true,
        }
    }
}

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
    /// Ends the link of an open renewal, by a recall with the same buyer. Returns `None` if it has no buyer.
    pub fn new_link_of_renewal(lead: &Booking, by: UserId) -> Option<Self> {
        let buyer = lead.extras.buyer.as_deref()?.clone();
        let recall = Command::CorrectBuyer(buyer, Correction::RecallTickets);
        Some(Self::under_one_key(vec![Step::new(lead.id, Principal::seller(by), recall)]))
    }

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
    pub fn has_codes_to_replace(
        orders: &[Order],
        renewed: &BTreeSet<TicketId>,
        renewal: CodeRenewal,
    ) -> bool {
        let has_code = |order: &Order| order.tickets().any(|it| renewal.reaches(order, &it));
        !renewed.is_empty() || orders.iter().any(has_code)
    }

    /// Returns the booking for which the email about new codes is written. `tickets` are those of all bookings that were
    /// reached, the named one last, each with its context. The email brings the other dates too.
    pub fn date_announcing_new_codes<'a>(
        tickets: impl Iterator<Item = Ticket<'a>>,
    ) -> Option<&'a Booking> {
        let own = tickets.filter(|ticket| ticket.is_with_buyer() && may_still_admit(ticket));

        // An unused ticket is preferred. Of several that are equal, the last is chosen.
        own.max_by_key(|ticket| ticket.allows(Action::Send)).map(|ticket| ticket.booking)
    }

    /// Ends the buyer's unused codes and their links booking by booking, where the root does not decide that. The arguments
    /// are as for [`Self::has_codes_to_replace`].
    pub fn new_codes(
        actor: &Actor,
        orders: &[Order],
        renewed: &BTreeSet<TicketId>,
    ) -> PurchaseChange {
        let renewal = CodeRenewal::Recall;

        let mut steps = Vec::new();
        for order in orders {
            if renewal.exceeds_transfers(order) {
                steps.extend(recall(order, actor));
                continue;
            }

            let is_renewed = |ticket: &Ticket<'_>| renewed.contains(&ticket.id());
            let due = order
                .tickets()
                .filter(|ticket| renewal.reaches(order, ticket) && !is_renewed(ticket));
            steps.extend(due.map(|ticket| Code::of(&ticket).renewal(order.id, order.user)));

            if !order.tickets().any(|ticket| ticket.allows(Action::Send) || is_renewed(&ticket)) {
                steps.extend(end_link(order, actor));
            }
        }
        PurchaseChange::in_parts(steps)
    }
}

/// True if the ticket's code admits, or may do so again: on a later day, or when a chargeback or a review ends. Like the
/// cluster's rule of this name, it leaves out a ticket whose visitor is inside, because no command replaces that code.
fn may_still_admit(ticket: &Ticket<'_>) -> bool {
    let booking = ticket.booking;
    let is_barred = are_tickets_withheld(booking) || is_voided_by_chargeback(booking);
    if is_barred {
        let is_voided = booking.extras.voids.iter().any(|void| void.place == ticket.place.number);
        return ticket.is_issued() && !is_voided && !ticket.is_inside();
    }

    ticket.allows(Action::Send) || (ticket.allows(Action::Show) && ticket.admission().is_none())
}

/// Returns the buyer with whom a recall only replaces codes and links. Returns `None` if the booking names no buyer, or if
/// the recall would take a ticket from a friend.
fn buyer_for_recall(order: &Order) -> Option<&Buyer> {
    let friend_may_come =
        order.tickets().any(|ticket| !ticket.is_with_buyer() && may_still_admit(&ticket));
    order.extras.buyer.as_deref().filter(|_| !friend_may_come)
}

fn recall(order: &Order, actor: &Actor) -> Option<Step> {
    let buyer = buyer_for_recall(order)?.clone();
    let command = Command::CorrectBuyer(buyer, Correction::RecallTickets);
    Some(Step::new(order.id, Principal::seller(actor.user), command))
}

/// Ends the link of a booking that has no unused ticket. A recall with the same buyer does just that.
fn end_link(order: &Order, actor: &Actor) -> Option<Step> {
    let has_link = buyer_email(order).is_some();

    // The step is optional, so that a booking without tickets can't keep the others from getting new codes.
    recall(order, actor).filter(|_| has_link).map(Step::optional)
}
