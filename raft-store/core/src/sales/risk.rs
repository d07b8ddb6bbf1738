//! Orders that may be fraud: the reasons, and the results of reviews.
//!
//! API servers know where an order comes from, and compute its risk points by their rules. This module keeps the
//! result beside the booking, with no address and no card: the names of rules and their points. The code handles these
//! failures:
//! - Tickets of an order that has to be looked at are used before anybody has: doors refuse them here, whatever code is
//!   shown.
//! - Money is taken, and there are no seats (P6): the booking is paid for like any other, and keeps its seats. If it
//!   was fraud, its places are refunded like any others.
//! - The server dies after it has noted the order, and before it is paid: the note says nothing of a hold, and the next
//!   attempt to pay replaces it.
//! - Two people judge at once: the last word stands, and can be taken back.
//!
//! Invariant: every note belongs to a booking that is not collected.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, EventId, UserId};
use rowlock_types::risk::{Reason, RiskCommand, RiskLimits, RiskNote, RiskView};
use rowlock_types::{Answer, Reply};

use super::hold::event_no;
use crate::events::event::Event;
use crate::record_key::RecordKey;
use crate::seats::bookings::BOOKINGS_PER_BLOCK;
use crate::{State, refuse};

/// Notes of one page.
pub const PAGE_MAX: usize = 1_000;
/// Record with the limits of an event. The records after it have notes.
pub const LIMITS_BLOCK: u32 = 0;

/// Risk assessment of an event's orders.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Risk {
    pub limits: RiskLimits,
    /// By the number of their booking.
    pub notes: BTreeMap<u32, RiskNote>,
}

/// The record that has the note on a booking.
pub(crate) const fn block(seq: u32) -> u32 {
    seq.saturating_sub(1) / BOOKINGS_PER_BLOCK + 1
}

impl Risk {
    /// Notes of one record.
    pub(crate) fn of_block(&self, block: u32) -> impl Iterator<Item = (u32, &RiskNote)> {
        let first = block.saturating_sub(1).saturating_mul(BOOKINGS_PER_BLOCK).saturating_add(1);
        let its = self.notes.range(first..first.saturating_add(BOOKINGS_PER_BLOCK));
        its.map(|(&seq, note)| (seq, note))
    }
}

impl State {
    pub(crate) fn risk_command(&mut self, principal: UserId, command: &RiskCommand) -> Answer {
        // Users can't judge their own orders.
        Self::judge_seller(principal)?;
        match command {
            RiskCommand::SetLimits { event, limits } => self.set_risk_limits(*event, *limits),
            RiskCommand::Note { booking, reasons, look } => {
                self.note_risk(*booking, reasons, *look)
            }
            RiskCommand::Judge { booking, fine } => self.judge_order(*booking, *fine),
        }
    }

    fn set_risk_limits(&mut self, id: EventId, limits: RiskLimits) -> Answer {
        let Some(event) = self.events.get_mut(&id) else {
            return refuse(ErrorCode::EventNotFound);
        };
        event.risk.limits = limits;
        self.log.touch(RecordKey::Risk(event_no(event), LIMITS_BLOCK));
        Ok(Reply::Done)
    }

    fn note_risk(&mut self, id: BookingId, reasons: &[Reason], look: bool) -> Answer {
        let Some((event, booking)) = self.find_booking(id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let known = event.risk.notes.get(&id.locator().seq());
        let is_open = matches!(booking.state, BookingState::Held | BookingState::Confirmed);
        // A new note can't replace a verdict.
        if !is_open || self.is_due(booking) || known.is_some_and(|known| known.judged.is_some()) {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let note = RiskNote { reasons: reasons.to_vec(), look, judged: None };
        if reasons.is_empty() && !look && known.is_none() {
            return self.booking_answer(id);
        }
        self.change_note(event.id, id, |known| *known = note);
        self.booking_answer(id)
    }

    fn judge_order(&mut self, id: BookingId, fine: bool) -> Answer {
        let Some((event, booking)) = self.find_booking(id) else {
            return refuse(ErrorCode::BookingNotFound);
        };
        let known = event.risk.notes.get(&id.locator().seq());
        if known.is_none() || !booking.state.was_sold() {
            return refuse(ErrorCode::BookingStateConflict);
        }
        let at_ms = self.log.clock_ms;
        self.change_note(event.id, id, |known| {
            if known.judged.is_none_or(|(said, _)| said != fine) {
                known.judged = Some((fine, at_ms));
            }
        });
        self.booking_answer(id)
    }

    fn change_note(&mut self, event: EventId, id: BookingId, change: impl FnOnce(&mut RiskNote)) {
        let Some(event) = self.events.get_mut(&event) else { return };
        let seq = id.locator().seq();
        change(event.risk.notes.entry(seq).or_default());
        self.log.touch(RecordKey::Risk(event_no(event), block(seq)));
    }

    /// Notes on the bookings of an event after `after_seq`.
    pub fn risk_of(&self, id: EventId, after_seq: u32, limit: usize) -> Option<RiskView> {
        let event = self.events.get(&id)?;
        let mut rest = event.risk.notes.range(after_seq.saturating_add(1)..);
        let mut view = RiskView { limits: event.risk.limits, ..RiskView::default() };
        let mut last = 0;
        for (&seq, note) in rest.by_ref().take(limit.clamp(1, PAGE_MAX)) {
            last = seq;
            view.notes.extend(event.booking(seq).map(|booking| (booking.id, note.clone())));
        }
        view.next_seq = if rest.next().is_some() { last } else { 0 };
        Some(view)
    }
}

pub(crate) fn audit(event: &Event, found: &mut Vec<String>) {
    let odd = event.risk.notes.keys().find(|seq| event.booking(**seq).is_none());
    if let Some(seq) = odd {
        found.push(format!("{}: booking {seq} has a note on its risk, and is not there", event.id));
    }
}
