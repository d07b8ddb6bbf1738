//! The lifecycle of a published event: pausing, resuming, ending, and the refunds after a cancellation.
//!
//! ```text
//! Draft --publish--> Published <--pause, resume--> Paused
//!                        '--------end, or its time--------'--> Ended --a later end, if the clock ended it--> as before
//! any of them --cancel, at once or after a grace period (`grace_period.rs`)--> Cancelled
//! ```
//!
//! Owns the event's `Lifecycle` record. Invariants:
//! - Once its end of sale has passed, an event counts as ended for every reader and command, even before `Tend` has
//!   processed it. Under cluster version 1 the end can't be moved after that.
//! - From version 2 on, the clock ends only the online sale (`desk_sale.rs`), and a later end reopens it. An end by hand
//!   is final.
//! - From version 5 on, neither the sale's end nor the start is brought before the deadline of an open renewal, which
//!   could not be paid then. Every date of a renewal has a hold, so each date decides this alone.
//! - In a cancelled event, every confirmed booking is either ahead of the refund scan or in the list of late sales, so
//!   each gets its refund. Its tickets are void from the cancellation on.
//! - `Indexes::lifecycle_due` lists every event that has scheduled work, with the time at which that work is due.
//!
//! The code handles these failures:
//! - The request to publish is repeated after a pause: it succeeds, and does not resume the sale.
//! - Fifty thousand bookings must be refunded or released: each `Tend` processes a few and stores its progress, so that
//!   a new leader continues from there.
//! - A payment succeeds after the refund scan has passed its booking: the booking is added to the list of late sales.

use std::collections::BTreeSet;

use rowlock_proto::BookingState;
use rowlock_proto::error_code::ErrorCode;
use rowlock_types::{Answer, EventState, Refusal, Reply};

use super::context::Context;
use super::event::Event;
use crate::record_key::RecordKey;
use crate::replay::Rules;
use crate::request::{refuse, reject};
use crate::seats::booking::Booking;

/// The cause of the stored state `Ended`.
// The order of the variants and of their fields is the stored format.
#[derive(Clone, Debug, PartialEq, Eq, Default, bincode::Encode, bincode::Decode)]
pub enum Ending {
    /// The sale has not ended, or it ended under cluster version 1, which stored no cause.
    #[default]
    Unrecorded,
    ByHand,
    /// The end of sale passed, or the event was archived. A paused sale is paused again when it reopens.
    ByClock {
        pause_reason: Option<String>,
    },
}

/// Lifecycle data of an event besides its state.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Lifecycle {
    /// Reason of the pause, while the event is paused.
    pub pause_reason: String,
    /// Time at which the sale ends; 0 if none is set.
    pub sale_ends_ms: u64,
    /// Time at which the desk stops selling; 0 if that is when the event is over.
    pub desk_ends_ms: u64,
    pub ending: Ending,
    /// Time from the opening of the doors to the start, and duration of the event. Each is 0 if it is not set.
    pub doors_before_ms: u64,
    pub lasts_ms: u64,
    /// Number of bookings of the cancelled event that were checked for refunds.
    pub refunds_seen: u32,
    /// Derived: bookings that were confirmed only after the refund scan had passed them.
    pub late: BTreeSet<u32>,
    /// Derived: the time under which the event is listed in `Indexes::lifecycle_due`.
    pub due_ms: Option<u64>,
}

impl Event {
    /// The state as every reader sees it at `clock_ms`.
    pub fn state_at(&self, clock_ms: u64) -> EventState {
        let ends_ms = self.lifecycle.sale_ends_ms;
        match self.state {
            EventState::Published | EventState::Paused if ends_ms != 0 && ends_ms <= clock_ms => {
                EventState::Ended
            }
            EventState::Draft
            | EventState::Published
            | EventState::Cancelled
            | EventState::Paused
            | EventState::Ended => self.announced_state(),
        }
    }

    /// The state that the feed reports: the stored one, except that a pending cancellation pauses the sale.
    pub(crate) fn announced_state(&self) -> EventState {
        let is_stopped = self.state == EventState::Published && self.grace_period.is_some();
        if is_stopped { EventState::Paused } else { self.state }
    }

    /// Returns true if only the clock has ended the sale, and the event is not archived.
    pub(crate) fn is_ended_by_clock(&self, clock_ms: u64) -> bool {
        match self.state {
            EventState::Published | EventState::Paused => self.has_end_passed(clock_ms),
            EventState::Ended => {
                matches!(self.lifecycle.ending, Ending::ByClock { .. })
                    && !self.retention.is_archived()
            }
            EventState::Draft | EventState::Cancelled => false,
        }
    }

    const fn has_end_passed(&self, clock_ms: u64) -> bool {
        self.lifecycle.sale_ends_ms != 0 && self.lifecycle.sale_ends_ms <= clock_ms
    }

    /// Returns true if the sale has ended, and the organiser may set a later end.
    ///
    /// Version 1 did not record who ended a sale. If its end has passed, that was probably the clock, so the organiser
    /// may reopen it. It may also have been ended by hand before, so nothing else reopens it, and its desk is closed.
    pub(crate) fn can_reopen(&self, clock_ms: u64, rules: Rules) -> bool {
        let is_unrecorded = self.state == EventState::Ended
            && self.lifecycle.ending == Ending::Unrecorded
            && self.has_end_passed(clock_ms)
            && !self.retention.is_archived();
        rules.ended_sale_can_reopen() && (is_unrecorded || self.is_ended_by_clock(clock_ms))
    }

    /// Returns an ended event to its earlier state, unless its end of sale has passed. The caller has checked that it
    /// was not ended by hand, and records the change.
    pub(super) fn reopen_if_end_is_ahead(&mut self, clock_ms: u64) {
        if self.state != EventState::Ended || self.has_end_passed(clock_ms) {
            return;
        }
        (self.state, self.lifecycle.pause_reason) = match std::mem::take(&mut self.lifecycle.ending)
        {
            Ending::ByClock { pause_reason: Some(reason) } => (EventState::Paused, reason),
            Ending::ByClock { pause_reason: None } | Ending::Unrecorded | Ending::ByHand => {
                (EventState::Published, String::new())
            }
        };
    }

    /// Returns true if the event is cancelled, its sale has ended, or its date has passed.
    pub(crate) fn is_over(&self, now_ms: u64) -> bool {
        match self.state_at(now_ms) {
            EventState::Cancelled | EventState::Ended => true,
            EventState::Draft | EventState::Published | EventState::Paused => {
                self.spec.date_ms <= now_ms
            }
        }
    }

    /// Returns the holds of renewals that can still be paid, or are being paid. It reads every booking, so only rare
    /// commands may call it.
    pub(crate) fn open_renewals(&self, now_ms: u64) -> impl Iterator<Item = &Booking> {
        self.bookings().iter().filter(move |booking| {
            let is_unpaid = booking.state().owns_seats() && !booking.state().was_sold();
            let is_renewal = booking.season().is_some_and(|date| date.renewal);
            is_unpaid && is_renewal && booking.expires_ms > now_ms
        })
    }

    /// Returns the name of the season that a hold belongs to, which is also the name of its channel.
    pub(crate) fn season_name(&self, hold: &Booking) -> &str {
        let channel = self.terms.as_deref().and_then(|terms| terms.channel(hold.terms.channel));
        channel.map_or("a season", |channel| &channel.name)
    }

    /// Returns true if the event is cancelled and its refund scan is not finished.
    pub(crate) fn has_pending_refund_scan(&self) -> bool {
        self.state == EventState::Cancelled
            && (self.lifecycle.refunds_seen < self.booking_count()
                || !self.lifecycle.late.is_empty())
    }

    /// Returns the time at which `Tend` has work to do for the event.
    pub(crate) fn lifecycle_due_at(&self) -> Option<u64> {
        match self.state {
            EventState::Published | EventState::Paused => {
                Some(self.lifecycle.sale_ends_ms).filter(|&ends_ms| ends_ms != 0)
            }
            EventState::Cancelled => self.has_pending_refund_scan().then_some(0),
            EventState::Draft | EventState::Ended => None,
        }
    }

    /// Returns the bookings that were paid after the refund scan had passed them.
    pub(crate) fn late_sales(&self) -> BTreeSet<u32> {
        if self.state != EventState::Cancelled {
            return BTreeSet::new();
        }
        let seen = usize::try_from(self.lifecycle.refunds_seen).unwrap_or(usize::MAX);
        let passed = self.seats().numbered().take(seen);
        passed.filter(|(_, it)| it.state() == BookingState::Confirmed).map(|(seq, _)| seq).collect()
    }
}

/// Returns the time from which no season ticket can include a date: its start, or an earlier end of its sale.
fn season_sale_end_ms(date_ms: u64, sale_ends_ms: u64) -> u64 {
    if sale_ends_ms == 0 { date_ms } else { sale_ends_ms.min(date_ms) }
}

impl Context<'_> {
    /// Refuses a new start and end of sale that would shorten the time in which an open renewal can be paid.
    pub(super) fn check_new_times(&self, date_ms: u64, sale_ends_ms: u64) -> Result<(), Refusal> {
        let event = &*self.event;
        let old_end_ms = season_sale_end_ms(event.spec.date_ms, event.lifecycle.sale_ends_ms);
        let new_end_ms = season_sale_end_ms(date_ms, sale_ends_ms);

        // Older data can have a sale that ends too early already. A change that does not make it worse is allowed.
        if new_end_ms >= old_end_ms || old_end_ms <= self.outbox.clock.now_ms {
            return Ok(());
        }
        self.check_no_renewal_after(new_end_ms)
    }

    /// Refuses if a renewal of a coming date can be paid after `ends_ms`. `limit` is the latest deadline.
    fn check_no_renewal_after(&self, ends_ms: u64) -> Result<(), Refusal> {
        let now_ms = self.outbox.clock.now_ms;
        let is_over = self.event.spec.date_ms <= now_ms || self.is_closed_for_good();
        if is_over || !self.outbox.rules().sale_outlasts_renewals() {
            return Ok(());
        }

        let latest = self.event.open_renewals(now_ms).max_by_key(|hold| hold.expires_ms);
        let Some(hold) = latest.filter(|hold| hold.expires_ms > ends_ms) else { return Ok(()) };
        let detail = format!(
            "{} has open renewals; this date can't take place or end its sale before their deadline",
            self.event.season_name(hold)
        );
        let limit = hold.expires_ms;
        reject(Refusal { limit, detail, ..Refusal::of(ErrorCode::EventStateConflict) })
    }

    pub(crate) fn pause(&mut self, reason: &str) -> Answer {
        match self.event.state_at(self.outbox.clock.now_ms) {
            EventState::Draft | EventState::Cancelled | EventState::Ended => {
                refuse(ErrorCode::EventStateConflict)
            }
            EventState::Published | EventState::Paused => {
                let reason = reason.to_owned();
                self.enter_state(EventState::Paused, |lifecycle| lifecycle.pause_reason = reason);
                Ok(Reply::Done)
            }
        }
    }

    pub(crate) fn resume(&mut self) -> Answer {
        match self.event.state_at(self.outbox.clock.now_ms) {
            EventState::Draft | EventState::Cancelled | EventState::Ended => {
                refuse(ErrorCode::EventStateConflict)
            }
            EventState::Published | EventState::Paused => {
                self.event.check_sale_may_start()?;
                self.enter_state(EventState::Published, |lifecycle| lifecycle.pause_reason.clear());
                Ok(Reply::Done)
            }
        }
    }

    pub(crate) fn end(&mut self) -> Answer {
        match self.event.state_at(self.outbox.clock.now_ms) {
            EventState::Draft | EventState::Cancelled => refuse(ErrorCode::EventStateConflict),
            EventState::Published | EventState::Paused | EventState::Ended => {
                self.check_no_renewal_after(self.outbox.clock.now_ms)?;
                self.enter_ended(Ending::ByHand);
                Ok(Reply::Done)
            }
        }
    }

    /// Ends a published or paused sale because its time has come.
    pub(crate) fn end_by_clock(&mut self) {
        let is_paused = self.event.state == EventState::Paused;
        let pause_reason = is_paused.then(|| self.event.lifecycle.pause_reason.clone());
        self.enter_ended(Ending::ByClock { pause_reason });
    }

    fn enter_ended(&mut self, ending: Ending) {
        let is_recorded = self.outbox.rules().records_how_sale_ended();
        self.enter_state(EventState::Ended, |lifecycle| {
            lifecycle.pause_reason.clear();
            if is_recorded {
                lifecycle.ending = ending;
            }
        });
    }

    /// Returns true if the event is cancelled, or its sale has ended in a way that also closes the desk.
    pub(crate) fn is_closed_for_good(&self) -> bool {
        let clock_ms = self.outbox.clock.now_ms;
        match self.event.state_at(clock_ms) {
            EventState::Draft | EventState::Published | EventState::Paused => false,
            EventState::Ended => {
                !self.outbox.rules().terms_outlast_online_sale()
                    || !self.event.is_ended_by_clock(clock_ms)
            }
            EventState::Cancelled => true,
        }
    }

    pub(crate) fn set_end(&mut self, ends_ms: u64) -> Answer {
        let same = self.event.lifecycle.sale_ends_ms == ends_ms;
        let clock_ms = self.outbox.clock.now_ms;
        match self.event.state_at(clock_ms) {
            // A retry succeeds, even if it arrives after the end time that the original request set.
            _ if same => Ok(Reply::Done),
            EventState::Ended if self.event.can_reopen(clock_ms, self.outbox.rules()) => {
                self.event.lifecycle.sale_ends_ms = ends_ms;
                self.event.reopen_if_end_is_ahead(clock_ms);
                self.outbox.touch(RecordKey::Lifecycle(self.event.no()));
                self.event_changed();
                self.schedule_lifecycle();
                Ok(Reply::Done)
            }
            EventState::Cancelled | EventState::Ended => refuse(ErrorCode::EventStateConflict),
            EventState::Draft | EventState::Published | EventState::Paused => {
                self.check_new_times(self.event.spec.date_ms, ends_ms)?;
                self.enter_state(self.event.state, |lifecycle| lifecycle.sale_ends_ms = ends_ms);
                Ok(Reply::Done)
            }
        }
    }

    pub(crate) fn set_times(&mut self, doors_before_ms: u64, lasts_ms: u64) -> Answer {
        match self.event.state {
            EventState::Cancelled => refuse(ErrorCode::EventStateConflict),
            state @ (EventState::Draft
            | EventState::Published
            | EventState::Paused
            | EventState::Ended) => {
                self.enter_state(state, |lifecycle| {
                    (lifecycle.doors_before_ms, lifecycle.lasts_ms) = (doors_before_ms, lasts_ms);
                });
                Ok(Reply::Done)
            }
        }
    }

    /// Sets the state and lifecycle of an event, and records a change if they differ from before.
    pub(crate) fn enter_state(&mut self, state: EventState, change: impl FnOnce(&mut Lifecycle)) {
        let before = (self.event.state, self.event.lifecycle.clone());
        self.event.state = state;
        change(&mut self.event.lifecycle);
        if (self.event.state, &self.event.lifecycle) != (before.0, &before.1) {
            self.outbox.touch(RecordKey::Lifecycle(self.event.no()));
            self.event_changed();
            self.schedule_lifecycle();
        }
    }

    /// Updates the event's entry in `lifecycle_due`.
    pub(crate) fn schedule_lifecycle(&mut self) {
        let at = self.event.lifecycle_due_at();
        let before = std::mem::replace(&mut self.event.lifecycle.due_ms, at);
        if before != at {
            before.map(|before| self.indexes.lifecycle_due.remove(&(before, self.event.id)));
            self.indexes.lifecycle_due.extend(at.map(|at| (at, self.event.id)));
        }
    }

    /// Rebuilds the derived lifecycle data, once the event's bookings are loaded.
    pub(crate) fn rebuild_lifecycle(&mut self) {
        self.event.lifecycle.late = self.event.late_sales();
        self.event.lifecycle.due_ms = self.event.lifecycle_due_at();
        self.indexes
            .lifecycle_due
            .extend(self.event.lifecycle.due_ms.map(|at| (at, self.event.id)));
    }

    /// Schedules the refund of a booking that was just sold, if the event is cancelled and the refund scan has passed
    /// it.
    pub(crate) fn record_late_sale(&mut self, seq: u32) {
        let passed = self.event.state == EventState::Cancelled
            && self.event.numbering().index_after(seq) <= self.event.lifecycle.refunds_seen;
        if passed {
            self.event.lifecycle.late.insert(seq);
            self.schedule_lifecycle();
        }
    }

    /// Removes a late sale from the list, after it was refunded in full.
    pub(crate) fn remove_late_sale(&mut self, seq: u32) {
        if self.event.lifecycle.late.remove(&seq) {
            self.schedule_lifecycle();
        }
    }
}
