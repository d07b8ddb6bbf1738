//! The query for events with unfinished money: an open payment attempt, or a refund that is owed.
//!
//! It reads `Indexes::unfinished_money`, so its cost does not depend on the number of other events. No event has to be
//! read from disk for it:
//! - A cold event keeps its revenue in memory, and an event with an open attempt is never cold.
//! - An event with held places or an owed refund is not archived, and a new refund takes it out of the archive.
//! - A node that starts reads every event that is not archived, and so builds the index again.

use rowlock_proto::ids::{EventId, OrganisationId};
use rowlock_types::EventView;

use crate::events::event::Event;
use crate::request::{PAGE_MAX, after};
use crate::state::State;

/// Selects events by their unfinished money.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MoneyFilter {
    /// Selects the events that have a booking in payment.
    pub open_attempts: bool,
    /// Selects the events that owe a refund.
    pub owed_refunds: bool,
    /// Leaves out the events of all other organisations.
    pub organisation: Option<OrganisationId>,
}

impl MoneyFilter {
    fn matches(self, event: &Event) -> bool {
        let has_money = (self.open_attempts && event.seats().open_attempts() > 0)
            || (self.owed_refunds && event.revenue.owed > 0);
        has_money && self.organisation.is_none_or(|id| event.spec.organisation == Some(id))
    }
}

impl State {
    /// Returns a page of the events that match `filter`, in ID order, and whether there are more.
    pub fn events_with_unfinished_money(
        &self,
        filter: MoneyFilter,
        from: Option<EventId>,
        limit: usize,
    ) -> (Vec<EventView>, bool) {
        let listed = self.indexes.unfinished_money.range(after(from));
        let mut rest =
            listed.filter_map(|id| self.events.get(id)).filter(|event| filter.matches(event));

        let page = rest.by_ref().take(limit.min(PAGE_MAX));
        let page = page.map(|event| self.event_view(event)).collect();
        (page, rest.next().is_some())
    }
}
