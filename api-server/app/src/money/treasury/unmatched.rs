//! The money of a report's events that no booking takes. It is in none of the tables, which add up the bookings.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::Error;
use rowlock_client::restores::{LostSale, LostSaleState, MoneyKind};
use rowlock_client::types::{Event, EventId};

use super::Period;
use super::events::EventSummary;
use crate::access::find;
use crate::app::App;
use crate::app::attributes::OPTIONAL_TIME_MAX;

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
///
/// Returns `None` if the list can't be read in time. Its shard may be down while those of the events are not.
pub async fn read(
    app: &App,
    events: &[EventSummary],
    period: &Period,
) -> Result<Option<Vec<UnmatchedMoney>>, Error> {
    let listed = tokio::time::timeout(OPTIONAL_TIME_MAX, app.inventory.lost_sales(0)).await;
    let Ok(Ok(mut entries)) = listed else { return Ok(None) };
    entries.retain(|entry| is_reported(entry, period));

    // An entry's booking may be lost, but its id has the slot and the number of its event.
    let slots = BTreeSet::from_iter(entries.iter().map(|entry| entry.booking.slot().number()));
    let mut by_number = BTreeMap::new();
    for event in events {
        let slot = event.id.slot().number();
        if slots.contains(&slot)
            && let Some(found) = find::optional(app.inventory.event(event.id).await)?
        {
            by_number.insert((slot, found.value.event_no), found.value);
        }
    }

    let mut own = Vec::new();
    for entry in entries {
        let number = (entry.booking.slot().number(), entry.booking.locator().event_no());
        if let Some(event) = by_number.get(&number)
            && Box::pin(belongs_to(app, &entry, event)).await?
        {
            own.push(UnmatchedMoney { event: event.id, entry });
        }
    }
    Ok(Some(own))
}

/// True if the entry is about `event`, and not about a lost event whose number it has taken, such as another organiser's.
async fn belongs_to(app: &App, entry: &LostSale, event: &Event) -> Result<bool, Error> {
    if find::optional(app.inventory.booking(entry.booking).await)?.is_some() {
        return Ok(true);
    }

    // Only the last restore records its events. The times exclude an event that has taken the number after an earlier one.
    let at_restore = app.inventory.restores(event.id).await?.value.head;
    Ok(at_restore.is_some_and(|head| head.changes > 0)
        && event.created_ms <= entry.changed_ms
        && event.spec.currency.eq_ignore_ascii_case(&entry.currency))
}

/// Money that was refunded, or that a booking has taken, leaves no difference.
fn is_reported(entry: &LostSale, period: &Period) -> bool {
    !entry.state.is_settled()
        || (entry.state == LostSaleState::Resolved && period.day_of(entry.changed_ms).is_some())
}
