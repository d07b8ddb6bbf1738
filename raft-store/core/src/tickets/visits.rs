//! Visits: admissions that ended without being undone, and the counts of those who came and who are inside.
//!
//! Leaving is not undoing. The code handles these failures:
//! - A visitor leaves and asks for the money back, for another seat, or gives the ticket away: the visit is on record,
//!   so the ticket stays used. Only a pass with another day to come can still be transferred.
//! - A second admission is undone as a mistake: the visit before it stays.
//! - A check-out arrives twice, perhaps after the visitor has come back: its key identifies the retry (P4).
//! - Friday's offline check-out of a pass arrives after Saturday's admission: it is refused, and the visitor stays
//!   inside.
//! - An offline check-out arrives after the visitor has come back on the same day: from cluster version 4, it is refused
//!   too. Otherwise a copy of the ticket would admit a second person.
//! - The door's clock is wrong: the time of leaving is kept between the admission and the replicated clock.
//! - Nobody checks visitors out at the end of a festival's day: they count as inside only until that day is over.
//! - A ticket is refunded while its visitor is inside: it can't be checked out any more, so it counts as having left.
//!
//! Visits are recorded from cluster version 2 on. Before that, the end of an admission leaves no trace.

use std::collections::BTreeMap;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_proto::ids::{BookingId, RequestKey};
use rowlock_types::doors::{Attendance, Visit};
use rowlock_types::{Answer, Redeemed};

use crate::events::context::Context;
use crate::events::event::Event;
use crate::request::refuse;
use crate::seats::booking::Booking;

fn admission(booking: &Booking, place: u32) -> Option<&Redeemed> {
    booking.extras.as_ref()?.tickets.get(&place)?.redeemed.as_ref()
}

impl Context<'_> {
    pub(crate) fn check_out(
        &mut self,
        key: RequestKey,
        id: BookingId,
        place: u32,
        seen_ms: u64,
    ) -> Answer {
        let undone = self.event.doors.undone(id.locator().seq(), place);
        if undone.iter().any(|undone| undone.by == key) {
            return self.booking_answer(id);
        }
        let now_ms = self.outbox.clock.now_ms;
        let at_ms = if seen_ms == 0 { now_ms } else { seen_ms.min(now_ms) };
        let entry = self.current_admission(id, place)?;
        let day = self.day_of_ticket(id, place, at_ms).ok().flatten();
        let Some(entry) = entry.filter(|entry| !entry.is_after(day)) else {
            return refuse(ErrorCode::TicketNotRedeemed);
        };

        // P7. Whole seconds are compared, since a door may send its times without fractions.
        if self.outbox.rules().refuses_stale_check_out() && entry.at_ms / 1_000 > at_ms / 1_000 {
            return refuse(ErrorCode::TicketNotRedeemed);
        }

        self.end_visit((id, place), &entry, at_ms.max(entry.at_ms), key);
        self.booking_answer(id)
    }

    /// Ends an admission that was no mistake. `left_ms` is 0 unless the visitor was checked out.
    pub(crate) fn end_visit(
        &mut self,
        (id, place): (BookingId, u32),
        entry: &Redeemed,
        left_ms: u64,
        by: RequestKey,
    ) {
        self.end_admission((id, place), entry, by);
        let visit = Visit { door: entry.door.clone(), entered_ms: entry.at_ms, left_ms };
        self.note_visit(id.locator().seq(), place, visit);
    }

    /// Records a visit, unless a later one is known.
    pub(super) fn note_visit(&mut self, seq: u32, place: u32, visit: Visit) {
        let known = self.event.doors.visit(seq, place);
        if self.outbox.rules().records_visits()
            && known.is_none_or(|known| known.entered_ms <= visit.entered_ms)
        {
            self.change_door_note(seq, place, |note| note.visit = Some(visit));
        }
    }
}

impl Event {
    /// Returns true if somebody came in with the ticket, even if they have left since.
    pub(crate) fn is_used(&self, booking: &Booking, place: u32) -> bool {
        admission(booking, place).is_some() || self.doors.visit(booking.seq(), place).is_some()
    }

    /// Counts the tickets that came, and those that are inside at `now_ms`.
    pub(crate) fn attendance(&self, now_ms: u64) -> Attendance {
        let counts = self.doors.counts().map(|(door, count)| (door, (count, count)));
        let mut doors: BTreeMap<&str, (u32, u32)> = counts.collect();
        for (&(seq, place), note) in self.doors.notes() {
            if let Some(visit) = &note.visit
                && self.booking(seq).and_then(|booking| admission(booking, place)).is_none()
            {
                doors.entry(&visit.door).or_default().0 += 1;
            }
        }
        for door in self.lapsed_admissions(now_ms) {
            let (_, inside) = doors.entry(door).or_default();
            *inside = inside.saturating_sub(1);
        }
        Attendance::of_doors(&doors)
    }

    /// Returns the door of each admission whose day is over, or whose place was refunded.
    fn lapsed_admissions(&self, now_ms: u64) -> Vec<&str> {
        let has_days = self.terms.iter().flat_map(|it| &it.capacities).any(|it| it.day.is_some());
        let mut doors = Vec::new();
        for booking in self.bookings().iter() {
            let Some(extras) = &booking.extras else { continue };
            let is_sold = booking.state() == BookingState::Confirmed;
            if is_sold && extras.gone.is_empty() && !has_days {
                continue;
            }
            for (&place, ticket) in &extras.tickets {
                let Some(entry) = &ticket.redeemed else { continue };
                let today = self.valid_day(booking.type_of(place), now_ms);
                let is_over = today.ok().is_none_or(|today| entry.is_before(today));
                if is_over || !is_sold || booking.is_gone(place) {
                    doors.push(entry.door.as_str());
                }
            }
        }
        doors
    }
}
