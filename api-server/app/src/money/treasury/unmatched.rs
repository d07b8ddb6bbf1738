//! The money of a report's events that no booking takes. It is in none of the tables, which add up the bookings.

use std::collections::BTreeSet;

use rowlock_client::Error;
use rowlock_client::restores::{LostSale, LostSaleState, MoneyKind};
use rowlock_client::types::EventId;
use rowlock_facts::attributes::keys::lost_charge::PAID_EVENT;
use rowlock_facts::attributes::names::LostCharge;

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
    /// Returns the kind that reports show. For an organisation, it makes no difference which shop has taken a charge.
    pub fn kind(&self) -> MoneyKind {
        if self.entry.kind == MoneyKind::LateCharge { MoneyKind::Charge } else { self.entry.kind }
    }

    /// Returns the provider's id of the payment, refund or dispute.
    pub fn provider_id(&self) -> &str {
        let entry = &self.entry;
        match entry.kind {
            MoneyKind::Charge => &entry.payment,
            // An own shop's payment is stored as `ext:PROVIDER:ID`.
            MoneyKind::LateCharge => entry.payment.splitn(3, ':').nth(2).unwrap_or_default(),
            _ => &entry.reference,
        }
    }

    /// Returns the amount that the provider's account has more than the tables show. It is negative if that has less.
    pub fn difference(&self) -> i128 {
        let has_left = matches!(self.entry.kind, MoneyKind::Refund | MoneyKind::Dispute);
        let amount = i128::from(self.entry.amount);
        if has_left { -amount } else { amount }
    }
}

/// Returns the entries of `events` that are open, and those that a person has resolved in the period.
///
/// Returns `None` if the list can't be read in time. Its shards may be down while those of the events are not.
pub async fn read(
    app: &App,
    events: &[EventSummary],
    period: &Period,
) -> Option<Vec<UnmatchedMoney>> {
    let listed = tokio::time::timeout(OPTIONAL_TIME_MAX, app.inventory.lost_sales(0)).await;
    let Ok(Ok(mut entries)) = listed else { return None };
    entries.retain(|entry| is_reported(entry, period));

    // A booking is in the slot of its event, so most entries of other events need no query.
    let ids = BTreeSet::from_iter(events.iter().map(|event| event.id));
    let slots = BTreeSet::from_iter(ids.iter().map(|id| id.slot().number()));
    entries.retain(|entry| slots.contains(&entry.booking.slot().number()));

    let mut own = Vec::new();
    for entry in entries {
        let proof = tokio::time::timeout(OPTIONAL_TIME_MAX, Box::pin(event_of(app, &entry))).await;
        let Ok(Ok(event)) = proof else { return None };

        if let Some(event) = event.filter(|event| ids.contains(event)) {
            own.push(UnmatchedMoney { event, entry });
        }
    }
    Some(own)
}

/// Returns the event of an entry, if its booking or its provider names one.
///
/// The event's number in the booking's id proves nothing: after any loss of data, or in another cluster with the same
/// provider account, another organisation's event can have that number. The whole id does, because it has a random tag.
async fn event_of(app: &App, entry: &LostSale) -> Result<Option<EventId>, Error> {
    match find::optional(app.inventory.booking(entry.booking).await)? {
        Some(booking) => Ok(Some(booking.value.event)),
        None => app.fresh_attributes(LostCharge::of(&entry.payment)).await?.get(PAID_EVENT),
    }
}

/// Money that was refunded, or that a booking has taken, leaves no difference.
fn is_reported(entry: &LostSale, period: &Period) -> bool {
    !entry.state.is_settled()
        || (entry.state == LostSaleState::Resolved && period.day_of(entry.changed_ms).is_some())
}
