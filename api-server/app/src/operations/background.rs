//! Finishes the operations that nobody runs. The server that reconciles a shard's payments does so for that shard.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api_base::problem::Problem;
use api_base::time;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, join, join_all};
use rowlock_client::operations::{OperationFilter, OperationId};
use rowlock_client::types::ShardId;
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::drive::resume;
use super::shard_has_operations;
use crate::app::App;
use crate::app::supervisor::supervise;

const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// Limit of the operations of one shard that this loop runs at once.
const RUNNING_MAX: usize = 16;
/// Until the upgrade is finalised, servers of the previous release can leave further changes unfinished.
const ADOPTION_INTERVAL: Duration = Duration::from_secs(30);

/// Finishes one sort of change that an earlier release has left unfinished in a shard. It must be safe to repeat.
pub(crate) type Adopt = fn(App, ShardId) -> BoxFuture<'static, Result<(), Problem>>;

/// Returns the loop that finishes abandoned operations.
pub fn run(app: &App, stop: &CancellationToken) -> BoxFuture<'static, ()> {
    let (own, stop) = (app.clone(), stop.clone());
    supervise(app.clone(), "operations", move |_| {
        let (app, stop) = (own.clone(), stop.clone());
        let work = async move {
            let both = |shard| join(tend(&app, shard), keep_adopting(&app, shard));
            join_all(shards(&app).map(both)).await;
        };
        stop.run_until_cancelled_owned(work).map(drop).boxed()
    })
}

/// Does the loop's work once, and waits for it. Tests pass the time that they want to skip.
pub async fn round(app: &App, ahead: Duration) {
    let ahead_ms = ahead.as_secs() * 1_000;
    let mut due = Vec::new();
    for shard in shards(app).filter(|shard| app.reconciled_shards.contains(*shard)) {
        adopt(app, shard).await;
        due.extend(due_operations(app, shard, ahead_ms).await);
    }

    // They run at once, as in the loop, because one may wait for another.
    join_all(due.into_iter().map(|id| resume_if_due(app, id, ahead_ms))).await;
}

/// Waits until no task of this server runs an operation.
pub async fn until_idle(app: &App) {
    app.operation_runner.until_idle().await;
}

fn shards(app: &App) -> impl Iterator<Item = ShardId> + use<> {
    (0..app.inventory.shard_count()).map(ShardId)
}

async fn tend(app: &App, shard: ShardId) {
    let permits = Arc::new(Semaphore::new(RUNNING_MAX));
    loop {
        if !app.reconciled_shards.contains(shard) {
            app.metrics.set_operations(shard, &[], time::now_ms());
            app.reconciled_shards.until_on_duty(shard).await;
        }

        // Each operation has a task of its own, so that a long one, or a panic, holds up no other.
        for id in due_operations(app, shard, 0).await {
            let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { return };
            app.spawn(move |app| async move {
                resume_if_due(&app, id, 0).await;
                drop(permit);
            });
        }
        sleep(ROUND_INTERVAL).await;
    }
}

/// Returns the operations that are due, those that have waited longest first, and updates the metrics.
async fn due_operations(app: &App, shard: ShardId, ahead_ms: u64) -> Vec<OperationId> {
    // A shard that is down is reported elsewhere.
    if !matches!(shard_has_operations(app, shard).await, Ok(true)) {
        return Vec::new();
    }
    let Ok(open) = app.inventory.operations(shard, &OperationFilter::default()).await else {
        return Vec::new();
    };

    let now_ms = time::now_ms();
    app.metrics.set_operations(shard, &open, now_ms);

    let by_time: BTreeSet<_> =
        open.iter().map(|operation| (operation.standing.due_ms, operation.id)).collect();
    let due = by_time.into_iter().take_while(|(due_ms, _)| *due_ms <= now_ms + ahead_ms);
    due.map(|(_, id)| id).collect()
}

async fn resume_if_due(app: &App, id: OperationId, ahead_ms: u64) {
    let Some(_claim) = app.operation_runner.claim(id) else { return };
    let Ok(found) = app.inventory.operation(id).await else { return };

    // A request may have taken the operation since it was listed.
    let now_ms = time::now_ms() + ahead_ms;
    if let Some(open) = found.value.filter(|it| it.is_open() && it.standing.due_ms <= now_ms) {
        resume(app, open).await;
    }
}

/// Adopts a shard's unfinished changes until that has once succeeded after the upgrade was finalised.
async fn keep_adopting(app: &App, shard: ShardId) {
    loop {
        app.reconciled_shards.until_on_duty(shard).await;

        let is_finalised = matches!(shard_has_operations(app, shard).await, Ok(true));
        if adopt(app, shard).await && is_finalised {
            return;
        }
        sleep(ADOPTION_INTERVAL).await;
    }
}

/// Returns true if all adoptions have succeeded.
async fn adopt(app: &App, shard: ShardId) -> bool {
    let mut has_succeeded = true;
    for adoption in App::adoptions() {
        if let Err(problem) = adoption(app.for_attempt(None), shard).await {
            let code = problem.code().as_str();
            tracing::info!(shard = shard.0, code, "looking for unfinished changes failed");
            has_succeeded = false;
        }
    }
    has_succeeded
}
