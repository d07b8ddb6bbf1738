//! Checks that the cluster answers, for readiness probes: feeds keep working without a quorum, but sales don't.
//!
//! Every server is probed every few seconds, and one shard's answer makes it ready. So in a large fleet, each check asks
//! only some shards, in turn. It also asks those that failed last time, and all others if no answer comes soon.

use std::time::Duration;

use futures_util::future::join_all;
use rowlock_client::Client;
use rowlock_client::types::ShardId;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::fleet;

/// Time for which the result is cached: the readiness probe is public, and not rate-limited.
const CACHE_TTL: Duration = Duration::from_secs(1);
/// Timeout for one shard: an election takes about a second.
const CHECK_TIME_MAX: Duration = Duration::from_secs(2);
/// Time without any answer after which all shards are asked. The whole check must fit a probe's timeout of three seconds.
const SAMPLE_WAIT_MAX: Duration = Duration::from_millis(500);

#[derive(Debug, Default)]
pub struct QuorumCheck(Mutex<Checks>);

#[derive(Debug, Default)]
struct Checks {
    count: u32,
    /// Time and result of the last check.
    ended: Option<Instant>,
    unavailable: Vec<ShardId>,
}

impl QuorumCheck {
    /// Returns the shards that are known not to serve current data: no majority of their replicas is up, or this server
    /// can't reach a majority. `servers` is the size of the fleet.
    pub async fn unavailable_shards(&self, inventory: &Client, servers: u32) -> Vec<ShardId> {
        let mut checks = self.0.lock().await;
        if checks.ended.is_some_and(|ended| ended.elapsed() < CACHE_TTL) {
            return checks.unavailable.clone();
        }

        let client = inventory.with_call_timeout(CHECK_TIME_MAX);
        let turns = fleet::slowdown(servers).min(client.shard_count()).max(1);
        let has_answer = CancellationToken::new();

        let mut asked = Vec::new();
        for shard in (0..client.shard_count()).map(ShardId) {
            let is_sampled =
                shard.0 % turns == checks.count % turns || checks.unavailable.contains(&shard);
            asked.push(check_shard(&client, shard, is_sampled, &has_answer));
        }
        let unavailable: Vec<_> = join_all(asked).await.into_iter().flatten().collect();

        checks.count = checks.count.wrapping_add(1);
        checks.ended = Some(Instant::now());
        checks.unavailable.clone_from(&unavailable);
        unavailable
    }
}

/// Returns the shard if it was asked, and did not answer.
async fn check_shard(
    client: &Client,
    shard: ShardId,
    is_sampled: bool,
    has_answer: &CancellationToken,
) -> Option<ShardId> {
    if !is_sampled && tokio::time::timeout(SAMPLE_WAIT_MAX, has_answer.cancelled()).await.is_ok() {
        return None;
    }
    if client.event_ids_of(shard, None, 1).await.is_err() {
        return Some(shard);
    }

    has_answer.cancel();
    None
}
