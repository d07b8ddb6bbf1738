//! The one email of an order for several dates. The sale of its lead causes it, and those of its parts cause none.
//!
//! Dates that are cancelled or wait for a review are left out, and have their own emails.

use api_domain::owner::{Owner, StoredOrder};
use api_domain::purchase::has_links;
use rowlock_client::Error;
use rowlock_client::types::{Event, UserId};

use super::Notifier;
use super::ticket_change::TicketChange;
use super::trigger::Trigger;
use crate::access::{find, purchases, sold_by};
use crate::app::App;
use crate::money::risk_checks;

/// Returns the bookings that have tickets to send, the earliest date first. For a sale, those are the ones that were paid
/// together, and otherwise all of the order's buyer.
pub(super) async fn dates_with_tickets(
    app: &App,
    order: StoredOrder,
    trigger: Trigger,
) -> Result<Vec<(StoredOrder, Event)>, Error> {
    let purchase = Box::pin(purchases::sold(app, order)).await?;
    let is_sale = trigger == Trigger::Sold;
    let orders: Vec<_> = match is_sale {
        true => purchase.paid_together().collect(),
        false => purchase.buyers_dates().collect(),
    };

    let mut dates = Vec::new();
    for order in orders {
        let event = find::event_with(app, order).await?;
        if trigger.recipients(order, &event).is_empty() {
            continue;
        }
        let is_withheld = is_sale && Box::pin(risk_checks::withhold_if_risky(app, order)).await?;
        if !is_withheld && sold_by::notifies(app, order).await? {
            dates.push((order.clone(), event));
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

    /// True for the sale of several dates, and for tickets that a request sends for a whole purchase.
    pub(super) fn brings_other_dates(&self, order: &StoredOrder, trigger: Trigger) -> bool {
        let concerns_purchase = matches!(
            trigger,
            Trigger::Resent { .. }
                | Trigger::Changed(TicketChange::Renewed { .. } | TicketChange::Exchanged { .. })
        );
        self.has_one_email(order, trigger)
            || (!self.follows_feed && concerns_purchase && has_links(order, &order.ledger))
    }

    pub(super) async fn notify_combined(
        &self,
        order: StoredOrder,
        by: UserId,
    ) -> Result<(), Error> {
        if order.as_lead().is_none() {
            return Ok(());
        }
        let dates = dates_with_tickets(&self.app, order, Trigger::Sold).await?;
        for (at, (order, event)) in dates.iter().enumerate() {
            if dates[..at].iter().all(|(earlier, _)| !have_one_buyer(earlier, order)) {
                self.notify_recipients(order, event, Trigger::Sold, by).await?;
            }
        }
        Ok(())
    }
}
