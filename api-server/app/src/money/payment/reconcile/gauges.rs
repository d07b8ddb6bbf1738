//! Lets every server report the owed refunds and unresolved payments of the whole cluster, although it reconciles only some
//! shards. It counts those itself, and stores their figures in an attribute when they have changed. It reads the others from
//! there, by polling, since the feed does not show the attributes of a name.
//!
//! The code handles these cases:
//! - A holder dies, or its shard is down: its last figures stand.
//! - A new holder has not found everything yet: the figures don't fall until it has, so that no alert starts again. The
//!   oldest payment keeps its age.
//! - A former holder writes late, or a restore brings old figures back: the holder reads them too, and corrects them.
//! - Servers with other providers count other payments as unresolved: each consumer has its own attributes.
//! - All servers reconcile a shard without a lease: each has its own count, and none stores it.
//! - The attributes' shard is down: only the server's own shards are up to date.

use std::collections::BTreeMap;
use std::time::Duration;

use rowlock_client::key::request_key;
use rowlock_client::types::ShardId;
use rowlock_client::{CLUSTER, Error};
use rowlock_facts::attributes::keys::reconciler_backlog::SHARDS;
use rowlock_facts::attributes::names::ReconcilerBacklog;
use rowlock_facts::attributes::values::{ShardBacklog, UnresolvedPayment};
use rowlock_facts::attributes::{self, Patch};
use tokio::time::Instant;

use super::Reconciler;
use crate::app::App;
use crate::app::duties::Duty;

/// Interval of a holder's reads and writes. In a large fleet, the other servers read less often.
const INTERVAL: Duration = Duration::from_secs(5);

/// The backlog of one of this server's shards, at the end of a round.
#[derive(Debug, Default)]
pub(super) struct Count {
    pub(super) refunds_owed: usize,
    pub(super) unresolved: Vec<UnresolvedPayment>,
    pub(super) is_scanned: bool,
    /// True if the scan has found attempts that may turn out to be foreign.
    pub(super) has_unchecked_attempts: bool,
}

impl Count {
    /// Returns the shard's figures. The `stored` ones stand in for what this server has not found yet.
    fn completed_by(&self, stored: ShardBacklog) -> ShardBacklog {
        let knows_attempts = self.is_scanned && !self.has_unchecked_attempts;
        let refunds_min = if self.is_scanned { 0 } else { stored.refunds_owed };
        let unresolved_min = if knows_attempts { 0 } else { stored.payments_unresolved };

        let is_open = |old: &UnresolvedPayment| {
            self.unresolved
                .iter()
                .any(|own| own.booking == old.booking && own.attempt == old.attempt)
        };
        let inherited = stored.oldest_unresolved.filter(|old| !knows_attempts || is_open(old));
        let candidates = inherited.into_iter().chain(self.unresolved.iter().copied());

        ShardBacklog {
            refunds_owed: self.refunds_owed.max(refunds_min),
            payments_unresolved: self.unresolved.len().max(unresolved_min),
            oldest_unresolved: candidates.min_by_key(|payment| payment.noticed_ms),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Gauges {
    counted: BTreeMap<ShardId, Count>,
    /// The figures in the cluster, as this server last read or wrote them.
    stored: BTreeMap<ShardId, ShardBacklog>,
}

impl Gauges {
    fn stored_of(&self, shard: ShardId) -> ShardBacklog {
        self.stored.get(&shard).copied().unwrap_or_default()
    }

    fn of(&self, app: &App, shard: ShardId) -> ShardBacklog {
        let stored = self.stored_of(shard);
        let own = self.counted.get(&shard).filter(|_| app.reconciled_shards.contains(shard));
        own.map_or(stored, |count| count.completed_by(stored))
    }

    /// Returns the figures that this server has to store.
    fn changed(&self, app: &App) -> Vec<(ShardId, ShardBacklog)> {
        let own = all_shards(app).filter(|&shard| is_holder(app, shard));
        let figures = own.map(|shard| (shard, self.of(app, shard)));
        figures.filter(|&(shard, backlog)| backlog != self.stored_of(shard)).collect()
    }

    fn set_metrics(&self, app: &App) {
        let shards = Vec::from_iter(all_shards(app).map(|shard| self.of(app, shard)));
        app.metrics.set_refunds_owed(shards.iter().map(|shard| shard.refunds_owed).sum());

        let now_ms = app.index.now().ms();
        let oldest = shards.iter().filter_map(|shard| shard.oldest_unresolved);
        let age_ms = oldest.map(|payment| now_ms.saturating_sub(payment.noticed_ms)).max();
        let attempts = shards.iter().map(|shard| shard.payments_unresolved).sum();
        app.metrics.set_payments_unresolved(attempts, Duration::from_millis(age_ms.unwrap_or(0)));
    }
}

fn all_shards(app: &App) -> impl Iterator<Item = ShardId> + use<> {
    (0..app.inventory.shard_count()).map(ShardId)
}

fn is_holder(app: &App, shard: ShardId) -> bool {
    app.reconciled_shards.of(shard) == Duty::Alone
}

impl Reconciler {
    /// Counts this server's shards. Call it only between rounds, since a round takes items out of the backlog.
    pub(super) fn update_gauges(&self, app: &App) {
        let mut open = self.lock_backlog();
        open.gauges.counted = open.count_by_shard(app);
        open.gauges.set_metrics(app);
    }

    /// Exchanges figures with the other servers that run `consumer`, and never returns.
    pub(super) async fn share_gauges(&self, app: &App, consumer: &str) {
        let mut last_read: Option<Instant> = None;
        loop {
            let is_due = all_shards(app).any(|shard| is_holder(app, shard))
                || last_read.is_none_or(|at| at.elapsed() >= app.fleet.poll_interval(INTERVAL));
            if is_due {
                last_read = Some(Instant::now());
                for holder in ReconcilerBacklog::all(consumer, app.inventory.shard_count()) {
                    if let Err(error) = Box::pin(self.exchange(app, consumer, holder)).await {
                        tracing::debug!(%error, "sharing the counts of refunds and payments failed");
                    }
                }
                self.lock_backlog().gauges.set_metrics(app);
            }
            tokio::time::sleep(INTERVAL).await;
        }
    }

    /// Reads the figures that `holder` has, and stores those of this server's shards that differ.
    async fn exchange(
        &self,
        app: &App,
        consumer: &str,
        holder: ReconcilerBacklog,
    ) -> Result<(), Error> {
        let is_in_holder = |shard: ShardId| ReconcilerBacklog::of(consumer, shard) == holder;
        let read = app.fresh_attributes(holder).await?;

        let mut changed = {
            let mut open = self.lock_backlog();
            for shard in all_shards(app).filter(|&shard| is_in_holder(shard)) {
                let stored = read.get_or_log(SHARDS.of(&shard.0)).unwrap_or_default();
                open.gauges.stored.insert(shard, stored);
            }
            open.gauges.changed(app)
        };
        changed.retain(|&(shard, _)| is_in_holder(shard));
        if changed.is_empty() {
            return Ok(());
        }

        let mut patch = Patch::default();
        for &(shard, backlog) in &changed {
            let value = (backlog != ShardBacklog::default()).then_some(backlog);
            patch = patch.set_or_remove(SHARDS.of(&shard.0), value);
        }
        attributes::write(&app.inventory, holder, patch, CLUSTER, request_key()).await?;
        self.lock_backlog().gauges.stored.extend(changed);
        Ok(())
    }
}
