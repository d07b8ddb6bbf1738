//! Garbage collection: drops old refusals and bookings that ended unpaid, and finally archives whole events.
//!
//! ```text
//! refusals            ten minutes old --> forgotten
//! requests            a day old --> forgotten (`requests.rs`)
//! Expired, Released   a day after their time, if no payment was ever begun --> collected
//! allocated places    the channel closes --> free to all: `sales/terms/closing.rs`
//! over (30 days)      nothing held, nothing owed --> archived: read by id, and in no list any more
//! ```
//!
//! The `Collect` command does this for one event at a time; leaders propose it. Owns the event's [`Retention`] record.
//! Invariants:
//! - A booking that may still be paid is never collected: if a payment was begun, the booking stays, since a late
//!   success must find it (P6). Bookings that a waitlist entry names stay too.
//! - From version 4 on, the lead of a renewal stays until its event is over.
//! - Only the number of a collected booking remains, and is never reused. The booking reads as if it had never
//!   existed, and a repeat of its request is checked as new (P4 lasts a day).
//! - `Indexes::collecting` lists every event with something to collect, and when.
//!
//! The code handles these failures:
//! - The command comes twice, or late: it does what is due by the replicated clock, and no more.
//! - An event has a million bookings: each command scans a few thousand, and stores its progress.
//! - The event is cold: the command names the event, so it is read back first.
//! - A refund is still owed when the event is due for archiving: it is checked again a day later.
//! - A refund is decided after archiving: the event leaves the archive until it is paid (`update_revenue`), since
//!   nobody scans the archive for refunds.

use std::ops::Range;

use rowlock_proto::BookingState;
use rowlock_types::{Answer, COLLECT_MAX, EventState, Reply};

use super::context::Context;
use super::event::{Event, REFUSALS_PER_BLOCK};
use super::keys::KeyOwner;
use super::risk;
use crate::dirty::Blocks;
use crate::record_key::RecordKey;
use crate::seats::booking::Booking;

/// Retention time of a booking that ended unpaid, from the end of its hold. Also the interval between two collections
/// of an event.
pub const KEPT_MS: u64 = 24 * 60 * 60 * 1_000;
/// Time from an event's date to its archiving.
pub const ARCHIVE_AFTER_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

/// Progress of collecting an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub struct Retention {
    /// Number of bookings that the current garbage collection has scanned; 0 if none is running.
    pub swept: u32,
    /// Start of the last collection; 0 if there was none.
    pub swept_ms: u64,
    /// Time of archiving; 0 if not archived.
    pub archived_ms: u64,
    /// Derived: number of bookings to be collected later.
    pub lapsed: u32,
    /// Derived: number of remembered refusals.
    pub refused: u32,
    /// Derived: earliest closing time of the channels that have allocated places.
    pub closes_ms: Option<u64>,
    /// Derived: time under which the event is listed in `Indexes::collecting`.
    pub due_ms: Option<u64>,
}

impl Retention {
    pub const fn is_archived(&self) -> bool {
        self.archived_ms != 0
    }
}

impl Booking {
    /// Returns true if the booking ended unpaid, and no payment was ever started for it.
    fn is_collectable(&self) -> bool {
        let over = match self.state() {
            BookingState::Released | BookingState::Expired => true,
            BookingState::Held
            | BookingState::Paying
            | BookingState::Confirmed
            | BookingState::RefundDue
            | BookingState::Refunded
            | BookingState::Capturing => false,
        };
        // An unpaid date of a season ticket has nothing else in its money record.
        over && self.payment.is_none()
            && (self.money.is_none() || self.season().is_some())
            && !self.is_collected()
    }
}

impl Event {
    /// Returns true if booking `seq` will eventually be collected.
    fn is_collectable(&self, seq: u32) -> bool {
        let offered = self.waitlist.as_ref().is_some_and(|list| list.offered_entry(seq).is_some());
        !offered && self.seats().booking_or_collected(seq).is_some_and(Booking::is_collectable)
    }

    /// Counts the bookings and the refusals to be collected later.
    pub(crate) fn count_collectable(&self) -> (u32, u32) {
        let numbers = (0..self.booking_count()).map(|index| self.numbering().seq_at(index));
        let lapsed = numbers.filter(|&seq| self.is_collectable(seq)).count();
        let refused = self.refusals.len();
        (u32::try_from(lapsed).unwrap_or(u32::MAX), u32::try_from(refused).unwrap_or(u32::MAX))
    }

    /// Returns the time from which the event may be archived.
    pub(super) fn archivable_at(&self) -> u64 {
        self.spec.date_ms.max(self.created_ms).saturating_add(ARCHIVE_AFTER_MS)
    }

    /// Returns the time at which the event is next due for garbage collection.
    pub(crate) fn next_collection_ms(&self) -> Option<u64> {
        let of = &self.retention;
        if of.is_archived() {
            return None;
        }
        if of.swept != 0 {
            return Some(0);
        }
        let next_ms = of.swept_ms.max(self.created_ms).saturating_add(KEPT_MS);
        let cleanup = (of.lapsed > 0 || of.refused > 0).then_some(next_ms);
        let over_ms = self.archivable_at();
        let archive = match self.state {
            EventState::Draft => None,
            EventState::Published
            | EventState::Paused
            | EventState::Ended
            | EventState::Cancelled => Some(if of.swept_ms >= over_ms { next_ms } else { over_ms }),
        };
        cleanup.into_iter().chain(archive).chain(of.closes_ms).min()
    }

    /// Returns true if the event has no holds, nothing left to collect, no pending cancellation or change, and no unpaid
    /// refunds.
    fn is_settled(&self) -> bool {
        let held = self.counts().held > 0 || self.areas().iter().any(|area| area.held > 0);
        let is_cancelling = self.grace_period.is_some() || self.has_pending_refund_scan();
        if held || is_cancelling || self.retention.lapsed > 0 || !self.pending_changes.is_empty() {
            return false;
        }
        // This check comes last, since it scans every booking. Most events reach it only once.
        self.revenue.owed == 0 && !self.bookings().iter().any(Booking::owes_late_refund)
    }
}

impl Context<'_> {
    /// Schedules garbage collection for a booking that ended unpaid.
    pub(crate) fn schedule_cleanup(&mut self, seq: u32) {
        if self.event.is_collectable(seq) {
            self.event.retention.lapsed += 1;
            if self.event.retention.lapsed == 1 {
                self.schedule_collection();
            }
        }
    }

    /// Marks records as dirty: those of the dropped refusals `gone`, and that of the newly stored refusal `kept`.
    pub(crate) fn touch_refusals(&mut self, gone: Range<u64>, kept: Option<u64>) {
        let no = self.event.no();
        if !gone.is_empty() {
            // The event's record has the number of the first remembered refusal.
            self.outbox.touch(RecordKey::Event(no));
        }
        let last = gone.end.saturating_sub(1);
        let dropped = gone.start / REFUSALS_PER_BLOCK..=last / REFUSALS_PER_BLOCK;
        let dropped = dropped.filter(|_| !gone.is_empty());
        for block in dropped.chain(kept.map(|number| number / REFUSALS_PER_BLOCK)) {
            self.touch_block(Blocks::Refusals, block);
        }
    }

    /// Updates the count of remembered refusals after it changed.
    pub(crate) fn refusals_changed(&mut self) {
        let before = self.event.retention.refused;
        self.event.retention.refused = u32::try_from(self.event.refusals.len()).unwrap_or(u32::MAX);
        if (before == 0) != (self.event.retention.refused == 0) {
            self.schedule_collection();
        }
    }

    /// Updates the time under which the event is listed in `Indexes::collecting`.
    pub(crate) fn schedule_collection(&mut self) {
        let at = self.event.next_collection_ms();
        let before = std::mem::replace(&mut self.event.retention.due_ms, at);
        if before != at {
            before.map(|before| self.indexes.collecting.remove(&(before, self.event.id)));
            self.indexes.collecting.extend(at.map(|at| (at, self.event.id)));
        }
    }

    /// Rebuilds the derived values, once the event's bookings are loaded.
    pub(crate) fn rebuild_retention(&mut self) {
        (self.event.retention.lapsed, self.event.retention.refused) =
            self.event.count_collectable();
        self.event.retention.closes_ms = self.event.channel_closes_at();
        if self.event.retention.is_archived() {
            self.indexes.archived_here.insert(self.event.id);
        }
        self.schedule_collection();
    }

    pub(crate) fn collect_garbage(&mut self, max: u32) -> Answer {
        let clock_ms = self.outbox.clock.now_ms;
        self.retire_some_due();
        if self.event.next_collection_ms().is_none_or(|at_ms| at_ms > clock_ms) {
            return Ok(Reply::Tended { steps: 0, more: false });
        }
        self.event.assert_whole();
        if self.event.retention.swept == 0 {
            self.event.retention.swept_ms = clock_ms;
            let gone = self.event.forget_refusals(clock_ms);
            self.touch_refusals(gone, None);
            self.refusals_changed();
            self.forget_requests();
        }
        let (from, end) = (self.event.retention.swept, self.event.booking_count());
        let to = from.saturating_add(max.min(COLLECT_MAX)).min(end);
        for index in from..to {
            let seq = self.event.numbering().seq_at(index);
            let is_old = self
                .event
                .seats()
                .booking_or_collected(seq)
                .is_some_and(|booking| booking.expires_ms.saturating_add(KEPT_MS) <= clock_ms);
            if is_old && self.event.is_collectable(seq) && !self.is_listed_renewal(seq) {
                self.drop_booking(seq);
            }
        }
        let more = to < end;
        self.event.retention.swept = if more { to } else { 0 };
        let over = !more
            && self.event.archivable_at() <= clock_ms
            && self.event.state != EventState::Draft;
        // An event can last for months. Like an unsettled one, it is checked again a day later.
        let after_end_ms = self.event.archivable_at().saturating_add(self.event.lifecycle.lasts_ms);
        let is_recent =
            self.outbox.rules().archiving_counts_from_event_end() && clock_ms < after_end_ms;
        if over && !is_recent && self.event.is_settled() {
            self.archive();
        }
        self.outbox.touch(RecordKey::Retention(self.event.no()));
        self.schedule_collection();
        Ok(Reply::Tended { steps: to - from, more })
    }

    /// Collects a booking, with all that its event stores beside it.
    fn drop_booking(&mut self, seq: u32) {
        let no = self.event.no();
        if self.event.booking(seq).is_some_and(|it| it.money.is_some()) {
            self.outbox.touch(RecordKey::Money(no, self.block_of_booking(seq)));
        }
        self.event.collect_booking(seq);

        self.put_buyer(seq, None);
        self.drop_booking_attributes(seq);
        self.drop_subscription(seq);
        self.put_address_note(seq, None);
        self.drop_access(seq);
        if self.event.risk.notes.remove(&seq).is_some() {
            self.outbox.touch(RecordKey::Risk(no, risk::block(seq)));
        }

        self.touch_booking(seq);
        self.touch_extras(seq);
        self.touch_terms(seq);
    }

    /// Returns true for the lead of a renewal that stays, so that staff can see who has declined or not answered.
    fn is_listed_renewal(&self, seq: u32) -> bool {
        let date = self.event.booking(seq).and_then(Booking::season);
        self.outbox.rules().keeps_lapsed_renewals()
            && self.outbox.clock.now_ms < self.event.archivable_at()
            && date.is_some_and(|date| date.renewal && date.lead.is_none())
    }

    fn archive(&mut self) {
        let clock_ms = self.outbox.clock.now_ms;
        self.event.retention.archived_ms = clock_ms;
        for seq in Vec::from_iter(self.event.buyers.noted()) {
            self.put_address_note(seq, None);
        }
        self.indexes.archived_here.insert(self.event.id);
        let before = self.outbox.revision;
        match self.event.state {
            EventState::Published | EventState::Paused => self.end_by_clock(),
            state @ (EventState::Draft | EventState::Ended | EventState::Cancelled) => {
                self.enter_state(state, |lifecycle| lifecycle.pause_reason.clear());
            }
        }
        if self.outbox.revision == before {
            self.event_changed();
        }
        if self.event.waiting_room.is_some() {
            let closed = self.close_waiting_room();
            assert_eq!(closed, Ok(Reply::Done), "its queue can be closed");
        }
    }

    /// Takes the event out of the archive, because it has new work.
    pub(crate) fn leave_archive(&mut self) {
        if self.event.retention.is_archived() {
            self.event.retention.archived_ms = 0;
            self.indexes.archived_here.remove(&self.event.id);
            self.outbox.touch(RecordKey::Retention(self.event.no()));
        }
    }
}

impl Event {
    /// Collects booking `seq`: from now on it reads as if it had never existed.
    fn collect_booking(&mut self, seq: u32) {
        let Some(booking) = self.booking(seq) else { return };
        let (user, key, terms) = (booking.user, booking.key, booking.terms);
        self.remove_key((user, key), KeyOwner::Booking(seq));
        self.update_lapsed_count(user, terms, false);
        self.retention.lapsed -= 1;
        self.seats.erase_booking(seq);
    }
}
