//! The context of a command: its event, and the parts of the shard that a rule may change along with it.
//!
//! `state` looks the event up once. Rules are methods of [`Context`], so they can't reach another event.
//! This file has the steps that many rules share: each changes a booking and marks its record as dirty.

use std::collections::BTreeSet;

use rowlock_proto::BookingState;
use rowlock_proto::ids::{BookingId, EventId, RequestKey, UserId};
use rowlock_types::{Answer, BookingView, ChangeKind, Reply, SeatsReturned};

use super::by_user::EventsByUser;
use super::deadlines::{Deadline, DeadlineIndex};
use super::event::Event;
use crate::directory::organisations::shifts::Tills;
use crate::dirty::Blocks;
use crate::outbox::Outbox;
use crate::record_key::{BOOKINGS_PER_BLOCK, RecordKey, SEATS_PER_BLOCK};
use crate::seats::booking::{Booking, Extras, Places, RequestFingerprint};

/// One event, together with the parts of its shard that a rule needs.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub event: &'a mut Event,
    pub outbox: &'a mut Outbox,
    pub indexes: &'a mut Indexes,
    /// The clerks' tills, to which money taken at the desk is added.
    pub tills: &'a mut Tills,
}

/// Indexes of the shard's events by user, and by the work that is due in them. All are derived from the events.
#[derive(Clone, Debug, Default)]
pub(crate) struct Indexes {
    /// Earliest deadline of each event that has a `Held` booking.
    pub deadlines: DeadlineIndex,
    /// Events in memory by the users of their bookings.
    pub by_user: EventsByUser,
    /// Events with a waiting room that is not closed.
    pub waiting_rooms: BTreeSet<EventId>,
    /// Times at which events have work for `Tend`: see `lifecycle.rs`.
    pub lifecycle_due: BTreeSet<(u64, EventId)>,
    /// Deadlines of pending cancellations: see `grace_period.rs`.
    pub cancellations: BTreeSet<(u64, EventId)>,
    /// Times at which waitlists are to be served: see `waitlist/schedule.rs`.
    pub offers_due: BTreeSet<(u64, EventId)>,
    /// Times at which events have data to collect: see `retention.rs`.
    pub collecting: BTreeSet<(u64, EventId)>,
    /// Archived events that are in memory.
    pub archived_here: BTreeSet<EventId>,
    /// Events that have a booking in payment, or owe a refund.
    pub unfinished_money: BTreeSet<EventId>,
}

impl Event {
    /// Returns true if the event has a booking in payment, or owes a refund. It may be cold.
    pub(crate) const fn has_unfinished_money(&self) -> bool {
        self.seats().open_attempts() > 0 || self.revenue.owed > 0
    }
}

impl Context<'_> {
    /// Updates the event's entry in `Indexes::unfinished_money`.
    pub(crate) fn index_unfinished_money(&mut self) {
        if self.event.has_unfinished_money() {
            self.indexes.unfinished_money.insert(self.event.id);
        } else {
            self.indexes.unfinished_money.remove(&self.event.id);
        }
    }

    /// Adds a new hold with its deadline, and returns its places. The caller has checked that they are free.
    pub(crate) fn add_hold(&mut self, booking: Booking) -> Places {
        let deadline = self.deadline_of(&booking);
        self.indexes.by_user.add_user(self.event, booking.user);

        let places = self.event.add_hold(booking);
        self.add_deadline(deadline);
        places
    }

    /// Makes a customer the user of a desk booking.
    pub(crate) fn assign_booking(&mut self, seq: u32, owner: UserId) {
        if self.event.booking(seq).is_some() {
            self.indexes.by_user.add_user(self.event, owner);
            self.event.give_to_customer(seq, owner);
        }
    }

    /// Changes the state of a booking, and updates its deadline. Returns the places that moved, and whether the change
    /// unblocked the booking's user on the waitlist.
    pub(crate) fn transition(&mut self, seq: u32, to: BookingState) -> (Places, bool) {
        let booking = self.event.booking(seq).expect("the caller has found the booking");
        let from = booking.state();
        let deadline = self.deadline_of(booking);

        // P6: only a `Held` booking has a deadline, so one in payment keeps its seats.
        if from == BookingState::Held {
            self.remove_deadline(deadline);
        } else if to == BookingState::Held {
            self.add_deadline(deadline);
        }

        let had_open_attempts = self.event.seats().open_attempts() > 0;
        let (places, unblocked) = self.event.transition(seq, from, to);
        if had_open_attempts != (self.event.seats().open_attempts() > 0) {
            self.index_unfinished_money();
        }

        self.touch_seats(&places.seats);
        self.touch_booking(seq);
        (places, unblocked)
    }

    /// Frees some places of a booking, which keeps the others.
    pub(crate) fn free_places(&mut self, seq: u32, numbers: &[u32]) -> Places {
        let places = self.event.give_up(seq, numbers);
        self.touch_seats(&places.seats);
        self.touch_extras(seq);
        self.mark_waitlist_dirty();
        places
    }

    /// Adds the changes that report a booking's freed places.
    pub(crate) fn note_returned(
        &mut self,
        booking: BookingId,
        Places { seats, areas, .. }: Places,
        state: BookingState,
    ) {
        if !areas.is_empty() {
            self.outbox.note(ChangeKind::PlacesChanged {
                event: self.event.id,
                booking,
                areas,
                state,
            });
        }
        if !seats.is_empty() {
            let returned = SeatsReturned { event: self.event.id, booking, seats, state };
            self.outbox.note(ChangeKind::SeatsReturned(returned));
        }
    }

    pub(crate) fn change_booking(&mut self, seq: u32, change: impl FnOnce(&mut Booking)) {
        if let Some(booking) = self.event.booking_mut(seq) {
            change(booking);
            self.touch_booking(seq);
        }
    }

    pub(crate) fn change_extras(&mut self, seq: u32, change: impl FnOnce(&mut Extras)) {
        if let Some(booking) = self.event.booking_mut(seq) {
            change(booking.extras_mut());
            self.touch_extras(seq);
        }
    }

    /// Stores the fingerprint of a request, to recognise its retries. Key 0 marks an internal command, which is not
    /// stored.
    pub(crate) fn remember_fingerprint(&mut self, seq: u32, request: RequestFingerprint) {
        if request.key != RequestKey(0) {
            self.change_extras(seq, |extras| extras.prints.push(request));
        }
    }

    /// Returns the deadline that a booking has while it is `Held`.
    pub(crate) fn deadline_of(&self, booking: &Booking) -> Deadline {
        let at_ms = self.outbox.clock.due_at(booking.expires_ms);
        Deadline { at_ms, event: self.event.id, seq: booking.seq() }
    }

    pub(crate) fn add_deadline(&mut self, deadline: Deadline) {
        self.indexes.deadlines.insert(&mut self.event.deadlines, deadline);
    }

    pub(crate) fn remove_deadline(&mut self, deadline: Deadline) {
        self.indexes.deadlines.remove(&mut self.event.deadlines, deadline);
    }

    /// Adds the deadlines of the event's holds, once its bookings are loaded.
    pub(crate) fn rebuild_deadlines(&mut self) {
        let held =
            self.event.bookings().iter().filter(|booking| booking.state() == BookingState::Held);
        for deadline in held.map(|booking| self.deadline_of(booking)).collect::<Vec<_>>() {
            self.add_deadline(deadline);
        }
    }

    /// Marks one of the event's blocks as dirty.
    pub(crate) fn touch_block(&mut self, kind: Blocks, block: u64) {
        self.outbox.touch_block(self.event.no(), &mut self.event.marks, kind, block);
    }

    pub(crate) fn touch_seats(&mut self, seats: &[u32]) {
        let mut previous_block = None;
        for block in seats.iter().map(|seat| seat / SEATS_PER_BLOCK) {
            if previous_block.replace(block) != Some(block) {
                self.touch_block(Blocks::Seats, block.into());
            }
        }
    }

    /// Returns the number for a booking that is about to be made.
    pub(crate) fn next_seq(&mut self) -> u32 {
        // A restore may have lost bookings. Numbers are skipped after it, so that theirs are not issued again.
        let restore = self.outbox.lossless.last_lossy(self.outbox.revision);
        if self.outbox.rules().restore_skips_booking_numbers()
            && self.event.seats.skip_numbers(restore, self.outbox.clock.now_ms)
        {
            self.outbox.touch(RecordKey::Numbering(self.event.no()));
        }

        self.event.seats.next_seq()
    }

    /// Returns the version that follows `old` for a ticket of the booking `seq`.
    pub(super) fn next_ticket_version(&mut self, seq: u32, old: u32) -> u32 {
        let next = old.saturating_add(1);

        // A restore may have lost later codes of a booking that is older than it.
        let restore = self.outbox.lossless.last_lossy(self.outbox.revision);
        let is_older = self.event.numbering().restore_before(seq) < restore;
        if !self.outbox.rules().restore_skips_ticket_versions() || !is_older {
            return next;
        }

        if self.event.version_floor.raise(restore, self.outbox.clock.now_ms) {
            self.outbox.touch(RecordKey::VersionFloor(self.event.no()));
        }
        next.max(self.event.version_floor.version)
    }

    /// Returns the block that stores a booking, its terms, extras and money. Blocks follow the booking's index, not its
    /// number, so skipped numbers leave no gaps in them.
    pub(crate) fn block_of_booking(&self, seq: u32) -> u32 {
        (self.event.numbering().index_after(seq) - 1) / BOOKINGS_PER_BLOCK
    }

    pub(crate) fn touch_booking(&mut self, seq: u32) {
        self.touch_block(Blocks::Bookings, self.block_of_booking(seq).into());
    }

    pub(crate) fn touch_terms(&mut self, seq: u32) {
        self.touch_block(Blocks::BookingTerms, self.block_of_booking(seq).into());
    }

    pub(crate) fn touch_extras(&mut self, seq: u32) {
        self.touch_block(Blocks::Extras, self.block_of_booking(seq).into());
    }

    /// Runs `work` as the system. The changes that it makes carry no user or request key, since they don't concern the
    /// user whose command triggered them.
    pub(crate) fn as_system<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let request = self.outbox.act_as_system();
        let result = work(self);
        self.outbox.restore_request(request);
        result
    }

    /// Answers with a booking as it is now.
    pub(crate) fn booking_answer(&self, id: BookingId) -> Answer {
        self.answer_with(id, Reply::Booking)
    }

    /// Answers with a reply that contains a booking as it is now.
    pub(crate) fn answer_with(
        &self,
        id: BookingId,
        reply: impl FnOnce(Box<BookingView>) -> Reply,
    ) -> Answer {
        let booking = self.event.find_booking(id)?;
        self.outbox.answer(|| Ok(reply(Box::new(self.event.view(self.outbox.clock, booking)))))
    }
}
