//! Gives background work its turn at the payment provider, at the rate that `app::payment_quota` computes.

use std::sync::Arc;

use api_payments::traffic::{Turn, Work};
use tokio::time::Instant;

use crate::app::App;
pub use crate::app::payment_quota::PER_SECOND_DEFAULT;
use crate::app::payment_quota::{Lane, Situation};

/// Waits until `work` may call the provider. Read the data that it acts on afterwards, since the wait can be long.
pub(super) async fn await_turn(app: &App, work: Work) -> Turn {
    let Some(lane) = lane_of(app, work) else { return Turn::unpaced(work) };

    let bucket = app.payment_quota.bucket(lane);
    bucket.take(|| rate(app, lane)).await;

    // The sandbox makes no HTTP calls. Its turns keep their tokens, so that a rehearsal has the pace of real refunds.
    if app.provider.traffic().is_empty() {
        return Turn::unpaced(work);
    }
    Turn::prepaid(work, Arc::clone(bucket))
}

/// Returns a turn at once, for work that is not expected to call the provider.
pub(super) fn turn_on_credit(app: &App, work: Work) -> Turn {
    let Some(lane) = lane_of(app, work) else { return Turn::unpaced(work) };

    let bucket = app.payment_quota.bucket(lane);
    bucket.set_rate(rate(app, lane));
    Turn::on_credit(work, Arc::clone(bucket))
}

fn lane_of(app: &App, work: Work) -> Option<Lane> {
    match work {
        Work::Request => None,
        // The sandbox has no rate limit, so nothing needs to delay the end of a restore.
        Work::Restore | Work::LostSale if app.provider.traffic().is_empty() => None,
        Work::Restore => Some(Lane::Restore),
        Work::Webhook | Work::Comparison => Some(Lane::Webhooks),
        Work::PaymentCheck | Work::Refund | Work::LostSale => Some(Lane::Reconciler),
    }
}

fn rate(app: &App, lane: Lane) -> f64 {
    let situation = Situation {
        servers: app.fleet.size(),
        shards: app.inventory.shard_count(),
        reconciled_shards: &app.reconciled_shards,
        is_restore_pending: app.pending_restore.since_ms().is_some(),
        is_rate_limited: app.provider.traffic().iter().any(|traffic| traffic.is_rate_limited()),
    };
    app.payment_quota.rate(lane, &situation, Instant::now())
}
