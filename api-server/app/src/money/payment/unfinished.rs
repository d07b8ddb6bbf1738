//! Finishes the payments and moves of a purchase that another request has begun, so that a change sees all of it.

use api_domain::movements;
use api_domain::owner::StoredOrder;
use api_domain::purchase::Purchase;
use rowlock_client::{Error, Refusal};

use super::refunds;
use crate::access::{find, purchases};
use crate::app::App;

/// Returns the purchase of an order that was just read, once its parts are sold and its decided moves have arrived.
pub(crate) async fn settled_purchase(app: &App, order: StoredOrder) -> Result<Purchase, Error> {
    if !order.state.was_sold() && order.as_open_part().is_none() {
        return purchases::of(app, order).await;
    }
    let purchase = Box::pin(purchases::sold(app, order)).await?;

    let holds: Vec<_> =
        purchase.bookings().filter(|order| order.pending_move().is_some()).collect();
    if holds.is_empty() {
        return Ok(purchase);
    }
    for hold in holds {
        Box::pin(finish_move(app, hold)).await?;
    }
    purchases::read(app, purchase.named().id).await
}

/// Finishes the pending move onto `hold`, and pays what it refunds. Returns the reason if it had to be abandoned.
pub(crate) async fn finish_move(app: &App, hold: &StoredOrder) -> Result<Option<Refusal>, Error> {
    let Some(plan) = hold.pending_move() else { return Ok(None) };
    let before = find::optional(app.inventory.booking(plan.old).await)?;
    let refusal = Box::pin(app.inventory.finish_move(hold)).await?;
    // The move stands whatever happens here, and the reconciler pays a refund that stays owed.
    if let Some(before) = before.map(|it| it.value)
        && let Ok(after) = app.inventory.order(plan.old).await
    {
        let next = movements::refunds(&after.value).nth(before.extras.refunds.len());
        if next.is_some_and(|it| it.counterpart(&after.value.ledger) == Some(hold.id.reference())) {
            Box::pin(refunds::pay_out(app, &before, after.map(|it| it.booking))).await;
        }
    }
    Ok(refusal)
}
