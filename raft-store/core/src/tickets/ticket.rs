//! Tickets. A booking has one ticket for each of its places, from the moment that it is confirmed.
//!
//! A ticket is stored only once something has happened to it. The code handles these failures:
//! - A code is shown twice at two doors: the second scan finds the first (P7).
//! - A multi-day pass is scanned on the next day: the admission of the day before is ended first.
//! - Such a pass is transferred between its days: the admission stays on record until the next scan. Otherwise its
//!   buyer could transfer it away and back, and return a used pass.
//! - The same scan arrives twice: its idempotency key identifies the retry, even if the scan was undone since (P4).
//! - A code was copied before the ticket was transferred: its version is refused.
//! - An undo arrives after its admission has ended, and another has begun: if it names its scan, it is refused.
//! - The place was refunded, its ticket voided, or the event cancelled: there is no ticket any more.
//! - The payment is not captured yet, or was charged back: the ticket is refused until that changes.
//! - The order awaits a fraud review (`risk.rs`): the ticket is refused until then.
//! - The organiser has turned transfers off: from version 5 on, the ticket stays with its holder, or is taken back.

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey, UserId};
use rowlock_types::access::ReplacementCause;
use rowlock_types::attributes::TRANSFERS_OFF;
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

    /// True if a ticket is valid, or may become so again: when a chargeback is reversed, or a review ends.
    pub(crate) fn has_code(&self, booking: &Booking, place: u32) -> bool {
        booking.state() == BookingState::Confirmed
            && self.event.state != EventState::Cancelled
            && !booking.is_gone(place)
            && self.event.doors.void(booking.seq(), place).is_none()
    }

    /// Like [`Self::has_code`], for a ticket whose visitor is not inside.
    pub(crate) fn may_still_admit(&self, booking: &Booking, place: u32) -> bool {
        self.has_code(booking, place)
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
        // Whoever was sent a ticket can replace its code even while it is in use or barred, as its buyer can.
        let sent = self.ticket_sent_to(to, id, place);
        let is_unconditional = sent.is_some();
        let Valid { seq, buyer, ticket } = sent.map_or_else(|| self.valid_ticket(id, place), Ok)?;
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
        if is_unconditional {
            self.note_entry_code(id, place);
        } else {
            self.check_transferable(id, place, &ticket)?;
        }

        // The core does not know who sent a ticket, so the cluster's own user takes it back for them.
        let is_taken_back = principal == SYSTEM && holder != buyer;
        if to != holder && !is_taken_back {
            self.check_transfers_on()?;
        }

        let ends_links = to == holder && holder == buyer;
        if ends_links {
            self.check_whole_purchase(self.event.find_booking(id)?)?;
        }

        let cause =
            if to == holder { ReplacementCause::Renewed } else { ReplacementCause::Transferred };
        self.replace_code((id, place), version, to, cause);
        if ends_links {
            self.end_links(seq, Some(self.outbox.key));
            self.end_card_of(seq, place);
        }
        self.booking_answer(id)
    }

    fn check_transfers_on(&self) -> Result<(), Refusal> {
        if !self.event.attributes.has(TRANSFERS_OFF) || !self.outbox.rules().transfers_can_be_off()
        {
            return Ok(());
        }

        let detail = "the organiser does not allow tickets for this event to be sent to others";
        reject(Refusal { detail: detail.to_owned(), ..Refusal::of(ErrorCode::NotAllowed) })
    }

    /// Returns a ticket with a code, if `holder` has it and is not its buyer.
    fn ticket_sent_to(&self, holder: UserId, id: BookingId, place: u32) -> Option<Valid> {
        let booking = self.event.find_booking(id).ok()?;
        let ticket = ticket_of(booking, place);

        let is_sent = ticket.holder == Some(holder) && holder != booking.user;
        (self.outbox.rules().renews_every_code() && is_sent && self.has_code(booking, place))
            .then(|| Valid { seq: booking.seq(), buyer: booking.user, ticket })
    }

    fn check_transferable(
        &self,
        id: BookingId,
        place: u32,
        ticket: &Ticket,
    ) -> Result<(), Refusal> {
        self.check_unused(id, place, ticket)?;
        if let Some(visit) = self.event.doors.visit(id.locator().seq(), place) {
            // A visitor who has left can't give the rest of the day to somebody else.
            let (door, at_ms) = (visit.door.clone(), visit.entered_ms);
            let redeemed = Some(Redeemed { door, at_ms, key: RequestKey(0) });
            self.check_unused(id, place, &Ticket { redeemed, ..Ticket::default() })?;
        }
        Ok(())
    }

    /// Remembers the code with which a visitor came in, so that they can leave with it. Call it before that code is
    /// replaced.
    pub(crate) fn note_entry_code(&mut self, id: BookingId, place: u32) {
        let Ok(booking) = self.event.find_booking(id) else { return };
        let (seq, ticket) = (booking.seq(), ticket_of(booking, place));

        if ticket.redeemed.is_some() && self.outbox.rules().renews_every_code() {
            self.change_door_note(seq, place, |note| {
                note.entry_version.get_or_insert(ticket.version);
            });
        }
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

    /// Undoes the ticket's admission. With `scan`, it must be the one that this scan has made.
    pub(crate) fn unredeem_ticket(
        &mut self,
        key: RequestKey,
        id: BookingId,
        place: u32,
        scan: Option<RequestKey>,
    ) -> Answer {
        // This is a retry. Another scan may have redeemed the ticket since, and the retry must not undo that scan.
        if self.undone_redemptions(id, place).iter().any(|undone| undone.by == key) {
            return self.booking_answer(id);
        }
        let Valid { ticket, .. } = self.valid_ticket(id, place)?;
        let Some(redeemed) = &ticket.redeemed else {
            return refuse(ErrorCode::TicketNotRedeemed);
        };
        if scan.is_some_and(|scan| scan != redeemed.key) {
            check_not_redeemed(&ticket)?;
        }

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
        self.change_door_note(seq, place, |note| note.entry_version = None);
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
