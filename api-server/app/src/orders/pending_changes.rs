//! Carries out the changes that a purchase's root decides: those of the buyer and the codes.
//!
//! The request that begins a change also finishes it. The code handles these failures:
//! - The server dies, or a shard does not answer: the server that reconciles the root's shard learns of the change from the
//!   feed or by a scan, and finishes it. So does the next request that changes this purchase, or one of its dates.
//! - Another change ends the caller's link while the bookings are read: the reading is repeated, or the root refuses.
//! - Places are moved meanwhile: the purchase is read again until no booking is left behind.
//! - All bookings have followed, but the emails can't be queued: the request succeeds, and the change stays pending until
//!   they are. They are given up only if the next change needs the root.
//! - Two servers finish at once: each booking follows once, but an email may be sent twice.

use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use api_domain::owner::{StoredOrder, buyer_email};
use api_domain::purchase::{Decision, Purchase, PurchaseChange};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Answered;
use rowlock_client::purchases::PendingChange;
use rowlock_client::types::{Booking, BookingId, RequestKey, ShardId};
use rowlock_proto::ErrorCode;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::buyer_notices::Changed;
use crate::access::purchases;
use crate::app::supervisor::supervise;
use crate::app::{App, Call};
use crate::auth::orders;
use crate::money::payment::unfinished::settled_purchase;
use crate::{card_codes, purchase};

const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// Limit of the readings of a purchase that others keep changing.
const READINGS_MAX: usize = 8;
/// The number of roots at which a shard's answer may be incomplete.
const SCAN_PAGE: usize = 1_000;

/// Decides whether a change stays pending if its emails can't be queued.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unsent {
    StaysPending,
    IsFinished,
}

/// Returns the purchase of an order that was just read, as it is between two changes. Rights must be checked again on this
/// reading.
pub(super) async fn current_purchase(
    app: &App,
    mut named: StoredOrder,
) -> Result<Purchase, Problem> {
    let id = named.id;
    let mut earlier_epoch = None;

    for _ in 0..READINGS_MAX {
        let purchase = Box::pin(settled_purchase(app, named)).await?;
        let root = purchase.root();
        if purchase.pending_change().is_some() {
            finish(app, root.id, Unsent::IsFinished).await?;
        } else if !purchase.has_booking_behind_root() || earlier_epoch == Some(root.purchase.epoch)
        {
            // A booking that is behind in two readings was left so by a restore.
            return Ok(purchase);
        } else {
            earlier_epoch = Some(root.purchase.epoch);
        }

        named = app.inventory.order(id).await?.value;
    }
    Err(busy())
}

/// Like [`current_purchase`], for a request that concerns one booking. Its email would otherwise go to an address that is
/// being corrected, and a link that is being ended could still give tickets away. An order without links costs no query.
pub(super) async fn current_order(
    Call { app, caller, .. }: &Call,
    found: Answered<StoredOrder>,
) -> Result<Answered<StoredOrder>, Problem> {
    if !found.value.state.was_sold() {
        return Ok(found);
    }
    let Some(root) = purchases::root_ahead_of(app, &found.value).await? else { return Ok(found) };

    finish(app, root, Unsent::IsFinished).await?;
    let now = app.inventory.order(found.value.id).await?;

    let has_other_link = now.value.access.link_version != caller.link_version
        || buyer_email(&now.value) != buyer_email(&found.value);
    if caller.order.is_some() && has_other_link {
        return Err(orders::link_replaced());
    }
    Ok(now)
}

pub(super) fn decision(key: RequestKey) -> Decision {
    Decision { key, now_ms: time::now_ms() }
}

/// Sends the command that `begins` a change, and returns once all bookings have followed it.
pub(super) async fn carry_out(
    app: &App,
    root: BookingId,
    begins: PurchaseChange,
    key: RequestKey,
) -> Result<(), Problem> {
    let applied = purchase::apply(app, begins, key).await;
    if let Some((_, error)) = &applied.failure
        && error.code() == Some(ErrorCode::PaymentFenced)
    {
        return Err(busy());
    }
    applied.check()?;

    finish(app, root, Unsent::StaysPending).await.map(drop).map_err(Problem::after_side_effect)
}

fn busy() -> Problem {
    Problem::new(ErrorCode::Unavailable, "another change to this order is in progress; try again")
}

/// Finishes the pending change of a root, if it has one. Returns false if all bookings have followed it, but it stays pending.
///
/// Its commands don't count as steps of the caller's request, since the change may be that of another one.
async fn finish(app: &App, root: BookingId, unsent: Unsent) -> Result<bool, Problem> {
    follow_and_finish(&app.for_attempt(None), root, unsent).boxed().await
}

async fn follow_and_finish(app: &App, root: BookingId, unsent: Unsent) -> Result<bool, Problem> {
    let mut order = app.inventory.order(root).await?.value;
    let Some(change) = order.pending_change.clone() else { return Ok(true) };

    for _ in 0..READINGS_MAX {
        let purchase = Box::pin(settled_purchase(app, order)).await?;
        let card_for = |date: &Booking, number| {
            card_codes::card_for(app, &purchase, date.event, (number, change.epoch))
        };
        let Some(steps) = purchase.follow(&change, card_for) else {
            return match Box::pin(announce_and_finish(app, &purchase, &change, unsent)).await {
                // The change has reached every booking. A guest whose link it has ended could not repeat the request.
                Err(problem) if unsent == Unsent::StaysPending => {
                    let code = problem.code().as_str();
                    tracing::info!(booking = %root, code, "a change to a purchase is applied, and stays pending");
                    Ok(false)
                }
                finished => finished.map(|()| true),
            };
        };
        purchase::apply(app, steps, change.key).await.check()?;

        order = app.inventory.order(root).await?.value;
        if order.pending_change.as_ref().is_none_or(|pending| pending.epoch != change.epoch) {
            // Another server has finished it.
            return Ok(true);
        }
    }
    Err(busy())
}

async fn announce_and_finish(
    app: &App,
    purchase: &Purchase,
    change: &PendingChange,
    unsent: Unsent,
) -> Result<(), Problem> {
    let changed = Changed::by(purchase, change);
    Box::pin(changed.update_lists(app)).await?;

    if let Err(problem) = Box::pin(changed.send_emails(app)).await {
        if problem.code().http_status() >= 500 && unsent == Unsent::StaysPending {
            return Err(problem);
        }
        // Only the code is logged, since the detail may name the recipient.
        app.email_queue.give_up(problem.code().as_str());
    }
    Box::pin(changed.forget_addresses(app)).await?;

    purchase::apply(app, PurchaseChange::finish(change), change.key).await.check()
}

/// Returns the loop that finishes abandoned changes.
pub fn run(app: &App, stop: &CancellationToken) -> BoxFuture<'static, ()> {
    let (own, stop) = (app.clone(), stop.clone());
    supervise(app.clone(), "purchases", move |again| {
        let (app, stop) = (own.clone(), stop.clone());
        let work = async move {
            if again {
                // The round that panicked has lost the roots that it had taken.
                let shards = (0..app.inventory.shard_count()).map(ShardId);
                shards.for_each(|shard| app.change_backlog.schedule_scan(shard));
            }
            loop {
                tokio::time::sleep(ROUND_INTERVAL).await;
                round(&app, Duration::ZERO).await;
            }
        };
        stop.run_until_cancelled_owned(work).map(drop).boxed()
    })
}

/// Scans the shards that need it, and finishes the changes that are due. Tests pass the time that they want to skip.
pub async fn round(app: &App, ahead: Duration) {
    let backlog = &app.change_backlog;
    // The work of other shards is dropped. A shard is scanned whenever this server gets its lease.
    let is_own = |shard: ShardId| app.reconciled_shards.contains(shard);

    for shard in backlog.take_shards().into_iter().filter(|shard| is_own(*shard)) {
        match app.inventory.pending_changes(shard).await {
            Ok(roots) => {
                if roots.value.len() >= SCAN_PAGE {
                    backlog.schedule_scan(shard);
                }
                backlog.schedule_found(app, shard, roots.value).await;
            }
            Err(error) => {
                tracing::debug!(shard = shard.0, %error, "scanning a shard for changes failed");
                backlog.schedule_scan(shard);
            }
        }
    }

    for root in backlog.take_due(Instant::now() + ahead) {
        if !is_own(app.inventory.shard_of(root.slot())) {
            continue;
        }

        match finish(app, root, Unsent::StaysPending).await {
            Ok(true) => {}
            Ok(false) => backlog.schedule_check(root),
            Err(problem) => {
                let code = problem.code().as_str();
                tracing::warn!(booking = %root, code, "finishing a change to a purchase failed");
                if problem.code() != ErrorCode::BookingNotFound {
                    backlog.schedule_check(root);
                }
            }
        }
    }
}
