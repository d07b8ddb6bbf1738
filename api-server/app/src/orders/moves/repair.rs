//! Checks all moves and orders for several dates once, and again after each restore and for each search for lost sales.
//!
//! The server that reconciles the first shard checks all shards, but every step can be repeated by any number of servers.
//! The code handles these cases:
//! - Stored data has a move without a plan, which left a customer's new order with the desk: it is given to the
//!   customer, unless the desk has sent it to another address.
//! - Such a move stopped between its sale and its return: a warning names both orders, since staff must refund one.
//! - A restore lost the old order's half of a move: it is made again, by the new order's plan.
//! - A restore lost the new order's half: the carried money is refunded.
//! - A restore divided an order for several dates: the share of a lost part is refunded. A part whose lead has lost the
//!   sale is left to an operator.
//! - A restore kept a change of the buyer or the codes on only some dates: the others follow it.
//! - A restore kept a refund or an exchange of the remaining dates on only some: the others get it too.
//! - The server dies: a shard is marked as checked only at its end.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api_domain::moves::moved_from;
use api_domain::owner::{Owner, StoredOrder, buyer_email};
use api_domain::purchase::Purchase;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::key::request_key;
use rowlock_client::moves::{Move, MoveState};
use rowlock_client::types::{BookingState, EventId, ShardId};
use rowlock_client::user_lists::listings;
use rowlock_client::{CLUSTER, Error, Principal};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::moves_checked::{RESTORES, SEARCH};
use rowlock_facts::attributes::names::MovesChecked;
use rowlock_proto::backup::restores;
use tokio_util::sync::CancellationToken;

use crate::access::booking_pages::read_orders;
use crate::access::purchases;
use crate::access::{find, moves};
use crate::app::App;
use crate::app::supervisor::supervise;
use crate::money::payment::lost_sales;

const RETRY_AFTER: Duration = Duration::from_secs(5);
const PAGE: u32 = 200;

/// Runs until all shards are checked, or until `stop`.
pub async fn run(app: App, stop: CancellationToken) {
    supervise(app.clone(), "moves", move |_| {
        let (app, stop) = (app.clone(), stop.clone());
        async move {
            Box::pin(stop.run_until_cancelled(check_until_done(&app))).await;
        }
        .boxed()
    })
    .await;
}

async fn check_until_done(app: &App) {
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        loop {
            app.reconciled_shards.until_on_duty(ShardId(0)).await;
            match Box::pin(check_shard(app, shard, None)).await {
                Ok(()) => break,
                Err(error) => {
                    tracing::debug!(shard = shard.0, %error, "checking moves failed; retrying")
                }
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }
    app.pending_restore.are_moves_checked.store(true, Ordering::Release);
}

/// Checks each shard once for the named search. A shard that lost writes divides orders as a restore does.
pub fn check_for_search<'a>(app: &'a App, search: &'a str) -> BoxFuture<'a, Result<(), Error>> {
    Box::pin(async move {
        for shard in (0..app.inventory.shard_count()).map(ShardId) {
            Box::pin(check_shard(app, shard, Some(search))).await?;
        }
        Ok(())
    })
}

async fn check_shard(app: &App, shard: ShardId, search: Option<&str>) -> Result<(), Error> {
    let inventory = &app.inventory;
    let mut page = inventory.events_of(shard, None, PAGE).await?;
    if page.value.items.is_empty() {
        return Ok(());
    }

    let mark = MovesChecked::of(shard);
    let before = app.fresh_attributes(mark).await?;
    let after = match search {
        Some(name) => before.with(SEARCH, name.to_owned()),
        None => before.with(RESTORES, restores(page.at.revision)),
    };
    let mark_as_checked = Patch::between(&before, &after);
    if mark_as_checked.is_empty() {
        return Ok(());
    }

    loop {
        for event in &page.value.items {
            // Reading the bookings loads an event from disk.
            if event.life.archived_ms == 0 && inventory.event_money(event.id).await?.value.sold > 0
            {
                Box::pin(check_event(app, event.id)).await?;
            }
        }
        let Some(last) = page.value.items.last().filter(|_| page.value.more) else { break };
        page = inventory.events_of(shard, Some(last.id), PAGE).await?;
    }
    app.set_attributes(mark, mark_as_checked, CLUSTER, request_key()).await?;
    Ok(())
}

async fn check_event(app: &App, event: EventId) -> Result<(), Error> {
    let mut after = Some(0);
    while let Some(seq) = after {
        let orders;
        (orders, after) = read_orders(app, event, seq, PAGE).await?;
        for order in orders {
            for done in &order.ledger.moves {
                // In stored data, attempt 0 has finished a move without a plan, which the new order does not record.
                if done.state == MoveState::Done && done.plan.attempt > 0 {
                    Box::pin(check_other_half(app, &order, done)).await?;
                }
            }
            Box::pin(check_combined(app, &order)).await?;

            // The customer's own order may be of an event that is archived.
            let purchase = purchases::of(app, order).await?;
            warn_of_missing_return(&purchase);
            Box::pin(correct_owners(app, &purchase)).await?;
            Box::pin(crate::orders::pending_changes::repair_if_divided(app, &purchase)).await?;
            Box::pin(crate::orders::remaining_dates::finish_divided(app, &purchase)).await?;
        }
    }
    Ok(())
}

async fn check_combined(app: &App, order: &StoredOrder) -> Result<(), Error> {
    let Some(combined) = order.ledger.combined.as_deref().filter(|it| it.payment.is_some()) else {
        return Ok(());
    };
    if combined.lead == order.id {
        return app.inventory.settle_parts(combined).await.map(drop);
    }
    let lead = find::optional(app.inventory.order(combined.lead).await)?.map(|it| it.value);
    // A lead that has the intent will be confirmed by the reconciler.
    let agrees = |lead: StoredOrder| {
        lead.as_lead().is_some_and(|it| {
            it.payment == combined.payment
                || (!order.intent.is_empty() && lead.intent == order.intent)
        })
    };
    if !lead.is_some_and(agrees) {
        tracing::error!(lead = %combined.lead, part = %order.id, "can't repair an order that the restore divided");
        lost_sales::note_move(app, order).await?;
    }
    Ok(())
}

async fn check_other_half(
    app: &App,
    order: &StoredOrder,
    Move { plan, .. }: &Move,
) -> Result<(), Error> {
    let is_old = order.id == plan.old;
    let other =
        find::optional(app.inventory.order(if is_old { plan.new } else { plan.old }).await)?;
    if other.is_some_and(|it| it.value.ledger.moves.iter().any(|it| it.plan == *plan)) {
        return Ok(());
    }
    let (old, new, clerk) = (plan.old, plan.new, Principal::seller(plan.clerk));
    let repaired = if is_old {
        app.inventory.refund_move(old, plan.clone(), clerk, request_key()).await
    } else {
        app.inventory.move_out(old, plan.clone(), clerk, request_key()).await
    };
    match find::optional(repaired)? {
        Some(_) => {
            tracing::warn!(%old, %new, is_refunded = is_old, "repaired a move that the restore divided")
        }
        None => {
            tracing::error!(%old, %new, "can't repair a move that the restore divided");
            lost_sales::note_move(app, order).await?;
        }
    }
    Ok(())
}

/// Reports a sale whose text names a move that the old order does not confirm. People write such texts too, so nothing
/// is refunded automatically.
fn warn_of_missing_return(purchase: &Purchase) {
    let new = purchase.named();
    let is_unconfirmed = new.state == BookingState::Confirmed && purchase.original().id == new.id;
    let origin = moved_from(new, &new.ledger).filter(|link| is_unconfirmed && link.id.is_none());

    if let Some(origin) = origin {
        tracing::warn!(
            old = %origin.order,
            new = %new.id.reference(),
            "a move has sold the new order without a return; if the visitor has both orders, refund one"
        );
    }
}

/// Gives a customer the orders that theirs was moved to. The purchase may be named by any of these orders.
async fn correct_owners(app: &App, purchase: &Purchase) -> Result<(), Error> {
    let first = purchase.original();
    let (inventory, owner) = (&app.inventory, Owner::of(first));
    let Some(customer) = owner.customer() else { return Ok(()) };
    for (later, link) in purchase.moves_of_original().collect::<Vec<_>>() {
        let (id, address) = (later.id, moves::address_of(app, owner, first).await?);
        let is_theirs = buyer_email(later).is_none_or(|it| Some(it) == address.as_deref());
        let is_desk_sale = matches!(Owner::of(later), Owner::Desk { .. }) && later.state.was_sold();
        // An earlier run may have stopped before the list.
        let is_given = link.id.is_none() && later.user == customer;
        if !is_theirs || !(is_desk_sale || is_given) {
            continue;
        }
        let given = inventory.set_owner(id, customer, CLUSTER, request_key()).await?;
        if address.is_none() {
            // The customer has deleted their data, which did not reach this order.
            inventory.forget_buyer(id, customer).await?;
        }
        let mut rows = listings(&given.value, given.at.revision, &BTreeSet::new());
        rows.retain(|row| row.user == customer);
        inventory
            .apply_listings(
                inventory.shard_of(customer.slot()),
                inventory.shard_of(id.slot()),
                &rows,
            )
            .await?;
    }
    Ok(())
}
