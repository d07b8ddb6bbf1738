//! The one email of a move to another date. The move ends with the sale of the new order, so that change causes it, and
//! the return of the old tickets causes none.
//!
//! The code handles these failures:
//! - The move stops between its two orders: the email waits until the move is finished.
//! - The desk has named another buyer: the old one gets the notice of the move, and the new one the tickets.
//! - The new tickets have ended before the email leaves, or their event sends no emails: the notice goes alone.
//! - The feed has a move that was stored under cluster version 1 or 2, as a sale and a return: each has its own email.

use api_domain::movements::refunds;
use api_domain::moves::{RefundKind, moved_from};
use api_domain::owner::StoredOrder;
use rowlock_client::Error;
use rowlock_client::moves::MoveState;
use rowlock_client::types::{Event, UserId};

use super::Notifier;
use super::notice::{Notice, address_of, read_order};
use super::trigger::Trigger;
use crate::access::sold_by;
use crate::app::App;

/// The order that tickets were moved from.
pub(super) struct OldOrder {
    pub(super) order: StoredOrder,
    pub(super) event: Event,
    /// The return of its tickets.
    pub(super) trigger: Trigger,
}

impl OldOrder {
    /// Returns `None` unless a recorded move has sold `new`, or if the old order's buyer gets no emails.
    pub(super) async fn read(app: &App, new: &StoredOrder) -> Result<Option<Self>, Error> {
        let old = moved_from(new, &new.ledger).and_then(|link| link.id);
        let (Some(old), Some(moved)) = (old, new.incoming_move()) else { return Ok(None) };
        let Some((order, event)) = read_order(app, old).await? else { return Ok(None) };
        if !sold_by::notifies(app, &order).await? {
            return Ok(None);
        }

        let (ledger, reference) = (&order.ledger, new.id.reference());
        let returned = refunds(&order).find(|refund| {
            refund.kind(ledger) == RefundKind::Move && refund.counterpart(ledger) == Some(reference)
        });
        let trigger = returned
            .map(|first| Trigger::Refunded { refund: first.number, amount: moved.plan.value });
        Ok(trigger.map(|trigger| Self { order, event, trigger }))
    }
}

/// True for the return of moved tickets, if the sale of the new order follows it.
pub(super) fn is_announced_with_new_tickets(old: &StoredOrder, trigger: Trigger) -> bool {
    let ledger = &old.ledger;
    let returned = trigger.refund(old).filter(|refund| {
        matches!(trigger, Trigger::Refunded { .. }) && refund.kind(ledger) == RefundKind::Move
    });
    let Some(new) = returned.and_then(|refund| refund.counterpart(ledger)) else { return false };

    // Without an attempt, the new order was sold first.
    ledger.moves.iter().any(|moved| {
        moved.state == MoveState::Done
            && moved.plan.new.reference() == new
            && moved.plan.attempt > 0
    })
}

impl Notifier {
    /// Notifies of the sale of an order, and of the move that caused it.
    pub(super) async fn notify_move(
        &self,
        new: &StoredOrder,
        event: &Event,
        by: UserId,
    ) -> Result<(), Error> {
        let app = &self.app;
        let Some(old) = OldOrder::read(app, new).await? else {
            return self.notify_recipients(new, event, Trigger::Sold, by).await;
        };

        let sends_tickets =
            !Trigger::Sold.recipients(new, event).is_empty() && sold_by::notifies(app, new).await?;
        let (old_address, _) = address_of(app, &old.order, old.order.user).await?;
        let (new_address, _) = address_of(app, new, new.user).await?;
        if sends_tickets && old_address == new_address {
            return self.email_person(new, event, Notice::of_move(new, by)).await;
        }

        self.notify_recipients(&old.order, &old.event, old.trigger, by).await?;
        self.notify_recipients(new, event, Trigger::Sold, by).await
    }
}
