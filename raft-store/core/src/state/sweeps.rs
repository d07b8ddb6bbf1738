//! Work that is due by the clock, in any event of the shard. Each step looks its event up once.

use std::collections::BTreeSet;

use rowlock_proto::ids::EventId;
use rowlock_types::waitlist::OFFERS_MAX;
use rowlock_types::{EXPIRE_MAX, EventState, Reply, TEND_MAX};

use super::State;
use super::events::Handle;
use crate::events::context::Context;
use crate::events::deadlines::Deadline;
use crate::events::event::Event;

impl State {
    /// Looks up an event that an index of timed work names.
    pub(super) fn scheduled(&mut self, id: EventId) -> Option<Context<'_>> {
        self.context_at(self.events.find_scheduled(id))
    }

    /// Returns the holds that are due at `now_ms`, oldest deadline first.
    pub(super) fn due_holds(&self, now_ms: u64) -> impl Iterator<Item = Deadline> {
        let event = move |id| self.events.at(self.events.find_scheduled(id)?);
        let deadlines_of = move |id: EventId| event(id).into_iter().flat_map(Event::held_deadlines);
        self.indexes
            .deadlines
            .merged(deadlines_of)
            .take_while(move |deadline| deadline.at_ms <= now_ms)
    }

    /// Retires the oldest holds that are due at `now_ms`, at most `max`.
    pub(super) fn expire_due(&mut self, now_ms: u64, max: u32) -> Reply {
        let max = max.min(EXPIRE_MAX).min(self.outbox.retire_budget());
        let due: Vec<Deadline> = self.due_holds(now_ms).take(max as usize).collect();

        let mut holds = Vec::new();
        // The feed must list the holds in deadline order, so they can't be grouped by event. Only consecutive holds of
        // one event share a lookup.
        for run in due.chunk_by(|one, next| one.event == next.event) {
            if let Some(mut context) = run.first().and_then(|first| self.scheduled(first.event)) {
                holds.extend(context.expire(run));
            }
        }

        let retired = self.outbox.note_expired(holds);
        Reply::Expired { retired, more: self.due_holds(now_ms).next().is_some() }
    }

    /// Ends events whose time has come, and refunds bookings of cancelled ones, in at most `max` steps.
    pub(super) fn process_lifecycle(&mut self, max: u32) -> Reply {
        let max = max.min(TEND_MAX);
        let now_ms = self.outbox.clock.now_ms;
        let mut left = max;
        while left > 0
            && let Some(id) = first_due(&self.indexes.lifecycle_due, now_ms)
            && let Some(mut context) = self.scheduled(id)
        {
            if context.event.state == EventState::Cancelled {
                left -= context.refund_next_bookings(left);
            } else {
                context.end_by_clock();
                left -= 1;
            }
        }

        Reply::Tended {
            steps: max - left,
            more: first_due(&self.indexes.lifecycle_due, now_ms).is_some(),
        }
    }

    /// Cancels the events whose grace period has ended. It has no limit, since no command may find one overdue. Each
    /// costs as much as one `CancelEvent`, and was scheduled by a command of its own.
    pub(super) fn cancel_due_events(&mut self) {
        while let Some(id) = first_due(&self.indexes.cancellations, self.outbox.clock.now_ms)
            && let Some(mut context) = self.scheduled(id)
        {
            context.cancel_at_deadline();
        }
    }

    /// Serves the waitlists of all events in which places were freed, up to a limited number of offers. If there is
    /// nothing to do, this costs only a look at the first element of two ordered sets.
    pub(super) fn serve_waitlists(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        let mut retire_budget = EXPIRE_MAX.min(self.outbox.retire_budget());
        while retire_budget > 0
            && let Some(id) = self.indexes.deadlines.first_watched(now_ms)
        {
            let retired = self
                .scheduled(id)
                .map_or(0, |mut context| context.retire_due_within_budget(retire_budget));
            // Without progress this would loop for ever. Panic instead: a halted group is noticed, a spinning one is
            // not.
            assert!(retired > 0, "a hold with a deadline can be ended");
            retire_budget -= retired;
        }

        let mut offers = OFFERS_MAX;
        // A waiting user may have a due hold that is not retired yet. It would count against their limits and cost them
        // their turn, so no offer is made until later commands have retired all due holds.
        while offers > 0
            && let Some(id) = first_due(&self.indexes.offers_due, now_ms)
            && let Some(mut context) = self.scheduled(id)
            && context.due_holds().next().is_none()
        {
            context.serve_waitlist(&mut offers);
        }
    }

    /// Before a command: frees the places allocated to those channels of its event that have closed by now.
    pub(super) fn close_channels_for(&mut self, found: Option<Handle>) {
        // Usually nothing is due in any event.
        if first_due(&self.indexes.collecting, self.outbox.clock.now_ms).is_none() {
            return;
        }

        if let Some(mut context) = self.context_at(found) {
            context.close_channels();
        }
    }
}

/// Returns the earliest event in a time-ordered index, if it is due.
fn first_due(index: &BTreeSet<(u64, EventId)>, now_ms: u64) -> Option<EventId> {
    index.first().filter(|&&(at_ms, _)| at_ms <= now_ms).map(|&(_, id)| id)
}
