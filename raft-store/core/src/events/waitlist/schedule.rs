//! Scheduling of the times at which waitlists are served. `sales/waitlist/serve.rs` makes the offers.

use rowlock_types::EventState;

use crate::events::context::Context;
use crate::events::event::Event;
use crate::events::terms::window::check_sale;
use crate::record_key::RecordKey;

impl Event {
    /// Returns the time from which the waitlist is to be served, which is the start of the sale; `None` if there is
    /// nothing to serve.
    fn next_serve_ms(&self, now_ms: u64) -> Option<u64> {
        let pending =
            self.waitlist.as_deref().is_some_and(|list| list.has_waiting_entries() && list.pending);
        let on_sale = self.state_at(now_ms) == EventState::Published && !self.is_over(now_ms);
        (pending && on_sale).then_some(self.spec.sale_start_ms)
    }

    /// Returns true if freed places are reserved for the waitlist.
    pub(crate) fn reserves_for_waitlist(&self, now_ms: u64) -> bool {
        let waits = self.waitlist.as_deref().is_some_and(|list| list.has_waiting_entries());
        waits && check_sale(self, now_ms, "").is_ok()
    }

    /// Returns true if the waitlist must be served before any free place may be sold.
    pub(crate) fn is_waitlist_pending(&self, now_ms: u64) -> bool {
        self.next_serve_ms(now_ms).is_some_and(|at_ms| at_ms <= now_ms)
    }
}

impl Context<'_> {
    /// Schedules the event's waitlist to be served, because places were freed or the event was changed.
    pub(crate) fn mark_waitlist_dirty(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        let (no, over) = (self.event.no(), self.event.is_over(now_ms));
        let Some(list) = self.event.waitlist.as_deref_mut() else { return };
        if list.has_waiting_entries() && !list.pending && !over {
            list.pending = true;
            self.outbox.touch(RecordKey::Waitlist(no));
        }
        self.schedule_waitlist();
    }

    /// Closes the waitlist offer of booking `seq`, if there is one, because the booking was paid or has ended.
    pub(crate) fn offer_closed(&mut self, seq: u32) {
        if let Some(list) = self.event.waitlist.as_deref_mut() {
            list.offer_closed(seq);
        }
    }

    /// Updates the time at which the event's waitlist is to be served.
    pub(crate) fn schedule_waitlist(&mut self) {
        let now_ms = self.outbox.clock.now_ms;
        let at = self.event.next_serve_ms(now_ms);
        let Some(list) = self.event.waitlist.as_deref_mut() else { return };
        self.indexes.deadlines.watch(
            self.event.id,
            &self.event.deadlines,
            list.has_waiting_entries(),
        );
        let before = std::mem::replace(&mut list.due_at, at);
        if before != at {
            before.map(|before| self.indexes.offers_due.remove(&(before, self.event.id)));
            self.indexes.offers_due.extend(at.map(|at| (at, self.event.id)));
        }
    }
}
