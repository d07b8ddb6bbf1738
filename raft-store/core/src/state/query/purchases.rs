//! Queries of pending changes and of season cards.

use std::collections::BTreeSet;

use rowlock_proto::ids::{BookingId, EventId};
use rowlock_types::BookingView;
use rowlock_types::imports::BarcodeHash;

use crate::request::PAGE_MAX;
use crate::state::State;

impl State {
    /// Returns the roots that have a pending change, in no particular order. There may be more than a page.
    pub fn pending_changes(&self) -> Vec<BookingId> {
        let changes = self.events.values().flat_map(|event| event.pending_changes.values());
        changes.map(|pending| pending.root).take(PAGE_MAX).collect()
    }

    /// Returns the bookings that have or had any of these season cards, the oldest first.
    pub fn bookings_with_cards(
        &self,
        id: EventId,
        cards: &[BarcodeHash],
    ) -> Option<Vec<BookingView>> {
        let event = self.whole_event(id)?;
        let sold = cards.iter().filter_map(|card| event.imports.booking_with(card));
        let sold =
            sold.filter(|&seq| event.booking(seq).is_some_and(|date| date.season().is_some()));
        let recorded = cards.iter().flat_map(|&card| event.purchases.with_card(card));

        let numbers: BTreeSet<u32> = sold.chain(recorded).collect();
        let bookings = numbers.into_iter().filter_map(|seq| event.booking(seq));
        Some(bookings.map(|booking| event.view(self.outbox.clock, booking)).collect())
    }
}
