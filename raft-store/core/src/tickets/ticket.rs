//! Tickets. A booking has one ticket for each of its places, from the moment that it is confirmed.
//!
//! A ticket is stored only once something has happened to it. The code handles these failures:
//! - A code is shown twice at two doors: the second scan finds the first (P7).
//! - A multi-day pass is scanned on the next day: the admission of the day before is ended first.
//! - Such a pass is transferred between its days: the admission stays on record until the next scan. Otherwise its
//!   buyer could transfer it away and back, and return a used pass.
//! - The same scan arrives twice: its idempotency key identifies the retry, even if the scan was undone since (P4).
//! - A code was copied before the ticket was transferred: its version is refused.
//! - The place was refunded, its ticket voided, or the event cancelled: there is no ticket any more.
//! - The payment is not captured yet, or was charged back: the ticket is refused until that changes.
//! - The order awaits a fraud review (`risk.rs`): the ticket is refused until then.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::access::ReplacementCause;
use rowlock_types::risk::RiskNote;
use rowlock_types::terms::Day;
use rowlock_types::{Answer, ChangeKind, EventState, Redeemed, Refusal, SYSTEM, Ticket};

use crate::events::context::Context;
use crate::events::door_log::Undone;
use crate::request::{refuse, reject, require};
use crate::seats::booking::Booking;

/// A valid ticket, as it is now.
struct Valid {
    seq: u32,
    buyer: UserId,
    ticket: Ticket,
}

impl Context<'_> {
    fn valid_ticket(&self, id: BookingId, place: u32) -> Result<Valid, Refusal> {
        let booking = self.event.find_booking(id)?;
        if place >= booking.place_count() {
            return Err(Refusal::of(ErrorCode::TicketNotFound));
        }
        let is_sold = matches!(booking.state(), BookingState::Capturing | BookingState::Confirmed);
        if !is_sold || booking.is_gone(place) || self.event.state == EventState::Cancelled {
            return Err(Refusal::of(ErrorCode::TicketVoid));
        }
        require(booking.state() != BookingState::Capturing, ErrorCode::PaymentNotCaptured)?;
        if booking.is_voided_by_chargeback() {
            return Err(Refusal::of(ErrorCode::TicketVoid));
        }
        let seq = booking.seq();
        require(self.event.doors.void(seq, place).is_none(), ErrorCode::TicketVoid)?;
        if self.event.risk.notes.get(&seq).is_some_and(RiskNote::bars_tickets) {
            return Err(Refusal::of(ErrorCode::OrderUnderReview));
        }
        let ticket = ticket_of(booking, place);
        Ok(Valid { seq, buyer: booking.user, ticket })
    }

    /// Returns the ticket's redemptions that were undone.
    fn undone_redemptions(&self, id: BookingId, place: u32) -> &[Undone] {
        self.event.doors.undone(id.locator().seq(), place)
    }

    /// Refuses a ticket that is not valid, or is in use. Returns its admission from an earlier day, if any.
    pub(crate) fn check_ticket_unused(
        &self,
        id: BookingId,
        place: u32,
    ) -> Result<Option<Redeemed>, Refusal> {
        let Valid { ticket, .. } = self.valid_ticket(id, place)?;
        self.check_unused(id, place, &ticket)
    }

    /// True if an unused ticket is valid, or may become so again: when a chargeback is reversed, or a review ends.
    pub(crate) fn may_still_admit(&self, booking: &Booking, place: u32) -> bool {
        booking.state() == BookingState::Confirmed
            && self.event.state != EventState::Cancelled
            && !booking.is_gone(place)
            && self.event.doors.void(booking.seq(), place).is_none()
            && self.check_unused(booking.id, place, &ticket_of(booking, place)).is_ok()
    }

    /// Refuses a ticket that is not valid. Returns its admission, unless that has ended.
    pub(super) fn current_admission(
        &self,
        id: BookingId,
        place: u32,
    ) -> Result<Option<Redeemed>, Refusal> {
        Ok(self.valid_ticket(id, place)?.ticket.redeemed)
    }

    /// Refuses a redeemed ticket, unless it was redeemed on an earlier day and has another valid day. In that case,
    /// returns the earlier admission.
    fn check_unused(
        &self,
        id: BookingId,
        place: u32,
        ticket: &Ticket,
    ) -> Result<Option<Redeemed>, Refusal> {
        let day = self.day_of_ticket(id, place, self.outbox.clock.now_ms);
        let over = ticket.redeemed.clone().filter(|entry| match &day {
            Ok(today) => entry.is_before(*today),
            // The ticket is not valid now. `limit` is the time at which it is valid next, or 0 for never.
            Err(refusal) => refusal.limit > 0,
        });
        if over.is_none() {
            check_not_redeemed(ticket)?;
        }
        Ok(over)
    }

    fn last_replaced_version(&self, seq: u32, place: u32) -> Option<u32> {
        let replacements = &self.event.access.get(&seq)?.replacements;
        replacements.iter().rfind(|replaced| replaced.place == place).map(|last| last.version)
    }

    pub(crate) fn transfer_ticket(
        &mut self,
        principal: UserId,
        id: BookingId,
        place: u32,
        version: u32,
        to: UserId,
    ) -> Answer {
        let Valid { seq, buyer, ticket } = self.valid_ticket(id, place)?;
        let holder = ticket.holder.unwrap_or(buyer);

        // Versions skip ahead after a restore, so the one before the present is not always lower by one.
        let is_previous = ticket.version == version.saturating_add(1)
            || self.last_replaced_version(seq, place) == Some(version);
        if holder == to && is_previous {
            // This is a retry: the transfer already happened.
            return self.booking_answer(id);
        }
        if principal != holder && principal != SYSTEM {
            return refuse(ErrorCode::TicketNotFound);
        }
        if ticket.version != version {
            return refuse(ErrorCode::TicketReplaced);
        }
        self.check_unused(id, place, &ticket)?;
        if let Some(visit) = self.event.doors.visit(seq, place) {
            // A visitor who has left can't give the rest of the day to somebody else.
            let (door, at_ms) = (visit.door.clone(), visit.entered_ms);
            let redeemed = Some(Redeemed { door, at_ms, key: RequestKey(0) });
            self.check_unused(id, place, &Ticket { redeemed, ..Ticket::default() })?;
        }
        let cause =
            if to == holder { ReplacementCause::Renewed } else { ReplacementCause::Transferred };
        self.replace_code((id, place), version, to, cause);
        if to == holder && holder == buyer {
            self.end_links(seq, Some(self.outbox.key));
            self.end_card_of(seq, place);
        }
        self.booking_answer(id)
    }

    pub(crate) fn redeem_ticket(
        &mut self,
        key: RequestKey,
        id: BookingId,
        place: u32,
        version: u32,
        door: &str,
    ) -> Answer {
        let Valid { seq, ticket, .. } = self.valid_ticket(id, place)?;
        if ticket.redeemed.as_ref().is_some_and(|redeemed| redeemed.key == key)
            || self.undone_redemptions(id, place).iter().any(|undone| undone.scan == key)
        {
            return self.booking_answer(id);
        }
        require(!self.is_wholly_charged_back(self.event.find_booking(id)?), ErrorCode::TicketVoid)?;

        let at_ms = self.outbox.clock.now_ms;
        let today = self.day_of_ticket(id, place, at_ms)?;
        let over = ticket.redeemed.clone().filter(|entry| entry.is_before(today));
        if over.is_none() {
            check_not_redeemed(&ticket)?;
        }
        require(ticket.version == version, ErrorCode::TicketReplaced)?;
        if let Some(entry) = over {
            self.end_visit((id, place), &entry, 0, key);
        }
        let redeemed = Redeemed { door: door.to_owned(), at_ms, key };
        self.change_extras(seq, |extras| {
            extras.tickets.entry(place).or_default().redeemed = Some(redeemed);
        });
        self.count_admission(door);
        self.outbox.note(ChangeKind::TicketRedeemed { booking: id, place, door: door.to_owned() });
        self.booking_answer(id)
    }

    pub(crate) fn unredeem_ticket(&mut self, key: RequestKey, id: BookingId, place: u32) -> Answer {
        // This is a retry. Another scan may have redeemed the ticket since, and the retry must not undo that scan.
        if self.undone_redemptions(id, place).iter().any(|undone| undone.by == key) {
            return self.booking_answer(id);
        }
        let Valid { ticket, .. } = self.valid_ticket(id, place)?;
        let Some(redeemed) = &ticket.redeemed else {
            return refuse(ErrorCode::TicketNotRedeemed);
        };
        self.end_admission((id, place), redeemed, key);
        self.booking_answer(id)
    }

    /// Returns the ticket's valid day that contains `at_ms`, or `None` if its type is not limited to particular days.
    pub(super) fn day_of_ticket(
        &self,
        id: BookingId,
        place: u32,
        at_ms: u64,
    ) -> Result<Option<Day>, Refusal> {
        self.event.valid_day(self.event.find_booking(id)?.type_of(place), at_ms)
    }

    /// Ends an admission without a trace, as for a mistake; `end_visit` keeps one. `by` is the key of the request that
    /// ends it.
    pub(crate) fn end_admission(
        &mut self,
        (id, place): (BookingId, u32),
        entry: &Redeemed,
        by: RequestKey,
    ) {
        let seq = id.locator().seq();
        self.uncount_admission(&entry.door);
        self.change_extras(seq, |extras| {
            extras.tickets.entry(place).or_default().redeemed = None;
        });
        self.note_undone(seq, place, Undone { scan: entry.key, by });
        self.outbox.note(ChangeKind::TicketUnredeemed { booking: id, place });
    }
}

fn ticket_of(booking: &Booking, place: u32) -> Ticket {
    let tickets = booking.extras.as_ref().map(|extras| &extras.tickets);
    tickets.and_then(|tickets| tickets.get(&place)).cloned().unwrap_or_default()
}

/// Refuses a ticket that was already used.
fn check_not_redeemed(ticket: &Ticket) -> Result<(), Refusal> {
    match &ticket.redeemed {
        None => Ok(()),
        Some(Redeemed { door, at_ms, .. }) => reject(Refusal {
            limit: *at_ms,
            detail: door.clone(),
            ..Refusal::of(ErrorCode::TicketRedeemed)
        }),
    }
}
