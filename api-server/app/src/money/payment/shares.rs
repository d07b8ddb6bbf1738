//! Charges that several bookings share, and the end of the moves that share them.

use api_domain::movements::{self, Refund, Totals};
use api_domain::owner::StoredOrder;
use api_payments::provider::SharedCharge;
use rowlock_client::types::Booking;
use rowlock_client::{Error, Refusal};

use super::refunds::{key_prefix, provider_refunds};
use crate::access::{find, linked};
use crate::app::App;
use crate::money::refunds;

/// Returns the other bookings that have or had a share of this booking's charge.
pub(super) async fn others(app: &App, booking: &Booking) -> Result<Vec<Booking>, Error> {
    // A booking with only its own charge needs no read.
    if booking.extras.money.is_none() {
        return Ok(Vec::new());
    }
    let mut first = app.inventory.order(booking.id).await?.value;
    if let Some(id) = first.ledger.charged_for
        && let Some(found) = find::optional(app.inventory.order(id).await)?
    {
        first = found.value;
    }
    let mut all = Vec::new();
    for paid in linked::paid_together(app, first).await? {
        let later = linked::descendants(app, &paid, |link| link.carried.provider > 0).await?;
        all.extend(std::iter::once(paid).chain(later.into_iter().map(|it| it.order)));
    }
    Ok(all.into_iter().map(|it| it.booking).filter(|it| it.id != booking.id).collect())
}

/// Returns `None` if the booking has its charge to itself.
///
/// Another booking's refund precedes `paying` if it was decided earlier, or is settled: the clocks of two shards differ.
/// If two are decided and paid within that difference, both may deduct a manual refund, and so pay too little.
pub(super) async fn of(
    app: &App,
    booking: &Booking,
    paying: Option<Refund<'_>>,
) -> Result<Option<SharedCharge>, Error> {
    let others = Box::pin(others(app, booking)).await?;
    let rank = paying.map(|it| (it.decided_ms, booking.id));
    let (mut earlier_amount, mut earlier_names) = (0, Vec::new());
    for other in &others {
        for refund in provider_refunds(other)
            .filter(|it| !it.is_owed() || Some((it.decided_ms, other.id)) < rank)
        {
            earlier_amount += refund.amount;
            earlier_names.push(format!("{}{}", key_prefix(other), refund.number));
            earlier_names.extend(refund.provider_ids().map(str::to_owned));
        }
    }
    Ok((!others.is_empty()).then(|| SharedCharge {
        own: key_prefix(booking),
        others: others.iter().map(key_prefix).collect(),
        charged_back: others.iter().chain([booking]).map(|it| Totals::of(it).charged_back).sum(),
        earlier_amount,
        earlier_names,
    }))
}

/// Returns an order as it is once a pending move onto it has ended.
pub(crate) async fn after_move(app: &App, order: StoredOrder) -> Result<StoredOrder, Error> {
    if order.pending_move().is_none() {
        return Ok(order);
    }
    Box::pin(finish_move(app, &order)).await?;
    Ok(app.inventory.order(order.id).await?.value)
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
