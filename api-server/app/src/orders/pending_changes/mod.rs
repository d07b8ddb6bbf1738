//! Changes of a purchase's buyer or codes, and the readings that must not see one half done.
//!
//! Each change is an operation whose subject is the purchase's root (`goal`). The code handles these failures:
//! - A request meets an open operation of its purchase: it finishes that first, or waits for it.
//! - A server of release 0.3.0 has left a change on the root: an operation finishes it, also before the upgrade is finalised.
//! - A restore has kept a change on only some bookings: an operation lets the others follow.

mod goal;
mod notices;
mod stored;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::purchase::{Decision, Plan, Purchase, has_links, part_key};
use rowlock_client::types::{EventId, RequestKey, ShardId};
use rowlock_client::{Answered, Error};
use rowlock_proto::ErrorCode;

pub(crate) use self::goal::ChangePurchase;
pub(super) use self::goal::{Outcome, Source};
use crate::access::purchases;
use crate::app::{App, Call};
use crate::auth::orders;
use crate::money::payment::unfinished::settled_purchase;
use crate::operations::{self, Origin};
use crate::request::Request;

/// Limit of the readings of a purchase that others keep changing.
const READINGS_MAX: usize = 8;

/// Returns the purchase of an order that was just read, as it is between two changes. Rights must be checked again on this
/// reading. An order without links costs no query.
pub(crate) async fn current_purchase(
    app: &App,
    mut named: StoredOrder,
) -> Result<Purchase, Problem> {
    let id = named.id;
    let mut missed_before = None;

    for _ in 0..READINGS_MAX {
        let purchase = Box::pin(settled_purchase(app, named)).await?;
        if !Box::pin(settle(app, purchase.named(), purchase.root())).await? {
            let missed = purchase.missed_epoch();
            // A booking that is behind in two readings, without an operation between them, was left so by a restore.
            let is_divided = missed.is_some() && missed == missed_before;
            if missed.is_none() || (is_divided && !Box::pin(repair(app, &purchase)).await?) {
                return Ok(purchase);
            }
            missed_before = missed;
        }

        named = app.inventory.order(id).await?.value;
    }
    Err(busy())
}

/// Like [`current_purchase`], for a request that concerns one booking. Its email would otherwise go to an address that is
/// being corrected, and a link that is being ended could still give tickets away. An order without links costs no query.
pub(crate) async fn current_order(
    Call { app, caller, .. }: &Call,
    found: Answered<StoredOrder>,
) -> Result<Answered<StoredOrder>, Problem> {
    if !found.value.state.was_sold() {
        return Ok(found);
    }
    let root = purchases::root_of(app, &found.value).await?;
    if !Box::pin(settle(app, &found.value, root.as_deref().unwrap_or(&found.value))).await? {
        return Ok(found);
    }

    let now = app.inventory.order(found.value.id).await?;
    let has_other_link = now.value.access.link_version != caller.link_version
        || buyer_email(&now.value) != buyer_email(&found.value);
    if caller.order.is_some() && has_other_link {
        return Err(orders::link_replaced());
    }
    Ok(now)
}

/// Like [`current_purchase`], for a request that plans a change. It also waits for the change of an order without links,
/// which would overtake its plan.
pub(super) async fn purchase_to_change(app: &App, named: StoredOrder) -> Result<Purchase, Problem> {
    let is_single_sale = named.state.was_sold() && !has_links(&named, &named.ledger);
    if is_single_sale && operations::settle(&app.for_attempt(None), named.id.into()).await? {
        let now = app.inventory.order(named.id).await?.value;
        return Box::pin(current_purchase(app, now)).await;
    }
    Box::pin(current_purchase(app, named)).await
}

/// Finishes what is under way in an order's purchase. Returns true if there was anything, so that the order is stale.
async fn settle(app: &App, order: &StoredOrder, root: &StoredOrder) -> Result<bool, Problem> {
    // The change may be that of another request, so its commands don't count as steps of the caller's.
    let app = &app.for_attempt(None);
    if root.pending_change.is_some() {
        Box::pin(finish_left_change(app, root)).await?;
        return Ok(true);
    }
    Ok(has_links(order, &order.ledger) && operations::settle(app, root.id.into()).await?)
}

pub(super) fn decision(key: RequestKey) -> Decision {
    Decision { key, now_ms: time::now_ms() }
}

/// Carries out a plan as the operation of the request with `key`. `event` is that of any booking of the purchase.
pub(super) async fn carry_out(
    app: &App,
    (plan, source): (Plan, Source),
    event: EventId,
    key: RequestKey,
) -> Result<Outcome, Problem> {
    let origin = Origin { key, by: plan.change.by };
    let organisation = app.cached_event(event).await?.spec.organisation.map(|id| id.0);
    operations::perform(app, origin, ChangePurchase { plan, source, organisation }).await
}

/// Returns the outcome of the change that an earlier attempt of the request has begun, and finishes it if need be.
pub(super) async fn earlier(
    Call { app, request, .. }: &Call,
    purchase: &Purchase,
) -> Result<Option<Outcome>, Problem> {
    if !request.repeatable {
        return Ok(None);
    }
    let key = request.key();

    // Until the upgrade is finalised, only the journal of requests knows an earlier attempt.
    let was_applied = app.was_applied(part_key(key, purchase.named().id));
    if was_applied || purchase.has_begun(key) {
        return Ok(Some(Outcome::default()));
    }

    let found =
        operations::earlier::<ChangePurchase>(app, purchase.root().id.into(), key, 0).await?;
    Ok(found.or_else(|| app.is_replay().then(Outcome::default)))
}

fn busy() -> Problem {
    Problem::new(ErrorCode::Unavailable, "another change to this order is in progress; try again")
}

/// Finishes the changes that servers of release 0.3.0 have left on the roots of a shard.
pub(crate) async fn adopt(app: App, shard: ShardId) -> Result<(), Problem> {
    // An answer has only a page of the roots.
    for _ in 0..READINGS_MAX {
        let roots = app.inventory.pending_changes(shard).await?.value;
        if roots.is_empty() {
            return Ok(());
        }

        // One purchase may have a date whose shard is down, which must not hold up the others.
        let mut all_finished = Ok(());
        for root in roots {
            let finish = async {
                let root = app.inventory.order(root).await?.value;
                finish_left_change(&app, &root).await
            };
            all_finished = all_finished.and(Box::pin(finish).await);
        }
        all_finished?;
    }
    Err(busy())
}

async fn finish_left_change(app: &App, root: &StoredOrder) -> Result<(), Problem> {
    let Some(change) = root.pending_change.as_deref() else { return Ok(()) };

    // All servers derive the same key, so they share one operation.
    let key = part_key(change.key, root.id);
    let plan = (Plan::of(change.clone()), Source::EarlierRelease);
    carry_out(app, plan, root.event, key).await.map(drop)
}

/// Repairs a purchase that was just read, if a restore has divided it.
pub(crate) async fn repair_if_divided(app: &App, purchase: &Purchase) -> Result<(), Error> {
    if purchase.missed_epoch().is_none() {
        return Ok(());
    }

    let current = Box::pin(current_purchase(app, purchase.named().clone())).await;
    current
        .map(drop)
        .map_err(|problem| Error::Unavailable { reason: problem.code().as_str().to_owned() })
}

/// Returns false if the purchase stays divided.
async fn repair(app: &App, purchase: &Purchase) -> Result<bool, Problem> {
    let (root, key) = (purchase.root().id, Request::of_repair().key());
    let Some(plan) = purchase.plan_repair(key) else { return Ok(false) };
    if !operations::is_available(app, root.slot()).await? {
        return Ok(false);
    }

    tracing::info!(booking = %root, "repairing a purchase that a restore has divided");
    carry_out(&app.for_attempt(None), (plan, Source::Restore), purchase.root().event, key).await?;
    Ok(true)
}
