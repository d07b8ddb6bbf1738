//! The one email of an order for several dates. The sale of its lead causes it, and those of its parts cause none.
//!
//! Dates that are cancelled or wait for a review are left out, and have their own emails.

use api_domain::owner::{Owner, StoredOrder};
use rowlock_client::Error;
use rowlock_client::types::{Event, UserId};

use super::Notifier;
use super::trigger::Trigger;
use crate::access::{find, linked, sold_by};
use crate::app::App;
use crate::money::risk_checks;

/// Returns the bookings of the order that have tickets to send, the earliest date first.
pub(super) async fn dates_with_tickets(
    app: &App,
    order: StoredOrder,
) -> Result<Vec<(StoredOrder, Event)>, Error> {
    let mut dates = Vec::new();
    for order in Box::pin(linked::sold_together(app, order)).await? {
        let event = find::event_with(app, &order).await?;
        if !Trigger::Sold.recipients(&order, &event).is_empty()
            && !Box::pin(risk_checks::withhold_if_risky(app, &order)).await?
            && sold_by::notifies(app, &order).await?
        {
            dates.push((order, event));
        }
    }
    dates.sort_by_key(|(_, event)| event.spec.date_ms);
    Ok(dates)
}

/// False if staff have corrected the address of only one of them.
pub(super) fn have_one_buyer(one: &StoredOrder, other: &StoredOrder) -> bool {
    Owner::of(one).contact(one, one.user) == Owner::of(other).contact(other, other.user)
}

impl Notifier {
    pub(super) fn has_one_email(&self, order: &StoredOrder, trigger: Trigger) -> bool {
        self.follows_feed && trigger == Trigger::Sold && order.ledger.combined.is_some()
    }

    pub(super) async fn notify_combined(
        &self,
        order: StoredOrder,
        by: UserId,
    ) -> Result<(), Error> {
        if order.as_lead().is_none() {
            return Ok(());
        }
        let dates = dates_with_tickets(&self.app, order).await?;
        for (at, (order, event)) in dates.iter().enumerate() {
            if dates[..at].iter().all(|(earlier, _)| !have_one_buyer(earlier, order)) {
                self.notify_recipients(order, event, Trigger::Sold, by).await?;
            }
        }
        Ok(())
    }
}
