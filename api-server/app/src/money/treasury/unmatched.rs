//! The money of a report's events that no booking takes. It is in none of the tables, which add up the bookings.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::Error;
use rowlock_client::restores::{LostSale, LostSaleState, MoneyKind};
use rowlock_client::types::EventId;

use super::Period;
use super::events::EventSummary;
use crate::access::find;
use crate::app::App;

#[derive(Debug)]
pub struct UnmatchedMoney {
    pub event: EventId,
    pub entry: LostSale,
}

impl UnmatchedMoney {
    /// Returns the amount that the provider's account has more than the tables show. It is negative if that has less.
    pub fn difference(&self) -> i128 {
        let has_left = matches!(self.entry.kind, MoneyKind::Refund | MoneyKind::Dispute);
        let amount = i128::from(self.entry.amount);
        if has_left { -amount } else { amount }
    }
}

/// Returns the entries of `events` that are open, and those that a person has resolved in the period.
pub async fn read(
    app: &App,
    events: &[EventSummary],
    period: &Period,
) -> Result<Vec<UnmatchedMoney>, Error> {
    let mut entries = app.inventory.lost_sales(0).await?;
    entries.retain(|entry| is_reported(entry, period));

    // An entry's booking may be lost, but its id has the slot and the number of its event.
    let slots = BTreeSet::from_iter(entries.iter().map(|entry| entry.booking.slot().number()));
    let mut by_number = BTreeMap::new();
    for event in events {
        let slot = event.id.slot().number();
        if slots.contains(&slot)
            && let Some(found) = find::optional(app.inventory.event(event.id).await)?
        {
            by_number.insert((slot, found.value.event_no), event);
        }
    }

    let with_event = |entry: LostSale| {
        let number = (entry.booking.slot().number(), entry.booking.locator().event_no());
        let event = by_number.get(&number)?;
        let is_own = event.currency.eq_ignore_ascii_case(&entry.currency);
        is_own.then_some(UnmatchedMoney { event: event.id, entry })
    };
    Ok(entries.into_iter().filter_map(with_event).collect())
}

/// Money that was refunded, or that a booking has taken, leaves no difference.
fn is_reported(entry: &LostSale, period: &Period) -> bool {
    !entry.state.is_settled()
        || (entry.state == LostSaleState::Resolved && period.day_of(entry.changed_ms).is_some())
}
