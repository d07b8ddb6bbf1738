//! Removes the consumers of jobs that no server does any more, since they would pin the feed and raise alerts.
//!
//! They are left when servers are killed or a backup is restored, and the next servers have other settings. Removing one by
//! mistake only costs a scan: its servers register it again. Servers remove such consumers only through [`unregister`].

use std::time::Duration;

use rowlock_client::Error;
use rowlock_client::consumers::Consumer;
use rowlock_client::types::ShardId;
use rowlock_facts::job_consumers::{RECONCILER, is_job_consumer};
use rowlock_proto::backup::RESTORE_CONSUMER;

use crate::app::App;

const INTERVAL: Duration = Duration::from_secs(60);
/// Together with the interval, this is shorter than the five minutes after which a lag is reported.
const UNUSED_MS_MIN: u64 = 2 * 60 * 1_000;

/// Checks the shards that this server reconciles, and never returns. Every server runs a reconciler, so no shard is left out.
pub(crate) async fn remove_regularly(app: &App) {
    loop {
        tokio::time::sleep(INTERVAL).await;

        let shards = (0..app.inventory.shard_count()).map(ShardId);
        for shard in shards {
            if app.reconciled_shards.contains(shard)
                && let Err(error) = remove(app, shard).await
            {
                tracing::debug!(shard = shard.0, %error, "removing unused consumers failed");
            }
        }
    }
}

async fn remove(app: &App, shard: ShardId) -> Result<(), Error> {
    let found = app.inventory.consumers(shard).await?;
    let now_ms = found.at.log_time_ms;

    for consumer in &found.value {
        let name = consumer.name.as_str();
        let used_ms = consumer.lease.as_ref().map_or(consumer.moved_ms, |lease| lease.until_ms);
        let is_unused = now_ms.saturating_sub(used_ms) >= UNUSED_MS_MIN
            && app.fleet.assignment(name, shard).is_none();

        if is_job_consumer(name) && is_unused && unregister(app, shard, name, &found.value).await? {
            tracing::info!(shard = shard.0, consumer = name, "removed an unused consumer");
        }
    }
    Ok(())
}

/// Removes a job's consumer, which is one of the shard's `consumers`. Returns false if it has to stay.
///
/// P6: the reconcilers' consumers in the first shard stay until payments are compared after a restore or in a search. They
/// keep a server that lacks one of their providers from ending that comparison.
pub(super) async fn unregister(
    app: &App,
    shard: ShardId,
    name: &str,
    consumers: &[Consumer],
) -> Result<bool, Error> {
    let is_comparison_due = shard == ShardId(0)
        && consumers.iter().any(|consumer| consumer.name.starts_with(RESTORE_CONSUMER));
    if is_comparison_due && name.starts_with(RECONCILER) {
        return Ok(false);
    }

    app.inventory.unregister_consumer(shard, name).await?;
    Ok(true)
}
