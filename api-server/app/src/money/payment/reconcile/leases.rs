//! Starts the reconciler, and gives it the shards whose leases this server holds.
//!
//! The consumer's name lists the server's providers and their mode. A server thus never keeps a shard from one whose payments
//! are foreign to it, as while a provider is being added to a fleet, or a shop goes live.

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_client::Error;
use rowlock_client::types::{Change, ShardId};
use rowlock_facts::job_consumers::{RECONCILER, TEST_MODE};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::{Reconciler, withdrawal};
use crate::app::duties::Duty;
use crate::app::job_leases::{self, Job};
use crate::app::supervisor::supervise;
use crate::app::{App, job_leftovers};

const TASK: &str = "payments";

fn provider_names(app: &App) -> Vec<&'static str> {
    app.provider.health().into_iter().map(|(name, _)| name).collect()
}

/// Returns a name such as `api-reconciler.paypal.stripe`.
fn consumer_name(app: &App) -> String {
    let mut parts = provider_names(app);
    parts.sort_unstable();
    parts.insert(0, RECONCILER);
    if app.provider.is_test() {
        parts.push(TEST_MODE);
    }
    parts.join(".")
}

/// Returns the consumer of servers that have a provider which this one lacks. A backup contains the consumers, so after a
/// restore they are known before those servers have started.
pub(in crate::money::payment) async fn consumer_with_more_providers(
    app: &App,
) -> Result<Option<String>, Error> {
    let consumers = app.inventory.consumers(ShardId(0)).await?.value;

    let own = provider_names(app);
    let has_more = |name: &String| {
        let mut parts = Vec::from_iter(name.split('.'));
        let is_test = parts.pop_if(|last| *last == TEST_MODE).is_some();
        let [RECONCILER, providers @ ..] = parts.as_slice() else { return false };

        // A provider in test mode knows no real payments. Test payments must not delay the search for real ones.
        if !own.is_empty() && !providers.is_empty() && is_test != app.provider.is_test() {
            return !is_test;
        }
        providers.iter().any(|provider| !own.contains(provider))
    };
    Ok(consumers.into_iter().map(|consumer| consumer.name).find(has_more))
}

async fn maintain(reconciler: Reconciler, app: App, stop: CancellationToken) {
    let name = consumer_name(&app);
    tokio::select! {
        () = withdrawal::watch_providers(&app, &name) => {}
        () = Box::pin(job_leftovers::remove_regularly(&app)) => {}
        () = Box::pin(reconciler.share_gauges(&app, &name)) => {}
        () = stop.cancelled() => {}
    }
}

impl Reconciler {
    /// Starts the rounds, and the loops that compete for each shard's lease. The future completes after `stop`, once the
    /// leases are given back. Dropping it aborts all loops.
    ///
    /// Call this before starting the other loops that follow [`reconciled_shards`](crate::app::Parts::reconciled_shards).
    pub fn start(self, app: &App, stop: &CancellationToken) -> BoxFuture<'static, ()> {
        let mut loops = JoinSet::new();
        for shard in (0..app.inventory.shard_count()).map(ShardId) {
            app.reconciled_shards.set(shard, Duty::Off);

            let job = Leased(Follower { app: app.clone(), reconciler: self.clone() });
            let stop = stop.clone();
            let compete = move |_| job.clone().compete(shard, stop.clone()).boxed();
            loops.spawn(supervise(app.clone(), TASK, compete));
        }

        let (reconciler, own, own_stop) = (self.clone(), app.clone(), stop.clone());
        let upkeep = move |_| maintain(reconciler.clone(), own.clone(), own_stop.clone()).boxed();
        loops.spawn(supervise(app.clone(), TASK, upkeep));

        let (own, stop) = (app.clone(), stop.clone());
        let run = move |again| self.clone().run_rounds(own.clone(), stop.clone(), again).boxed();
        loops.spawn(supervise(app.clone(), TASK, run));

        async move { while loops.join_next().await.is_some() {} }.boxed()
    }

    /// Fills the backlog from all shards without a lease, for tests that run the rounds themselves.
    #[doc(hidden)]
    pub fn follow_all_shards(&self, app: &App, stop: &CancellationToken) {
        for shard in (0..app.inventory.shard_count()).map(ShardId) {
            let job = Follower { app: app.clone(), reconciler: self.clone() };
            let follow =
                async move { job_leases::follow(&job.app, shard, &job, Duty::Alone).await };
            tokio::spawn(stop.clone().run_until_cancelled_owned(follow.boxed()));
        }
    }
}

/// Fills the backlog from the feed, and by a scan at each beginning.
#[derive(Clone)]
struct Follower {
    app: App,
    reconciler: Reconciler,
}

impl Job for Follower {
    fn set_duty(&self, shard: ShardId, duty: Duty) {
        if duty != Duty::Off {
            self.reconciler.schedule_shard_scan(shard);
        }
    }

    fn observe(&self, changes: &[Change]) {
        changes.iter().for_each(|change| self.reconciler.observe(change));
    }
}

/// Also tells the server's other loops which shards it reconciles.
#[derive(Clone)]
struct Leased(Follower);

impl Leased {
    async fn compete(self, shard: ShardId, stop: CancellationToken) {
        let app = &self.0.app;
        job_leases::compete(app, shard, &consumer_name(app), &self, &stop).await;
    }
}

impl Job for Leased {
    fn set_duty(&self, shard: ShardId, duty: Duty) {
        // The duty comes first, because a round drops the scans of shards that this server does not have.
        self.0.app.reconciled_shards.set(shard, duty);
        self.0.set_duty(shard, duty);
    }

    fn observe(&self, changes: &[Change]) {
        self.0.observe(changes);
    }
}
