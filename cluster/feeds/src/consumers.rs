//! The named consumers, for which shards keep their feeds.

use rowlock_client::types::ShardId;
use rowlock_cluster_base::context::Context;
use rowlock_proto::backup::changes_between;
use serde::Serialize;

#[derive(Debug, Serialize)]
pub struct Consumer {
    pub shard: u32,
    pub name: String,
    pub position: u64,
    /// Changes that it has not acknowledged.
    pub lag: u64,
    /// Time since its position last moved.
    pub still_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holder: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease_left_ms: Option<u64>,
}

#[derive(Debug, Serialize)]
pub struct Unregistered {
    pub name: String,
    pub shards: u32,
}

pub async fn list(context: &Context) -> anyhow::Result<Vec<Consumer>> {
    let client = context.connect().await?;
    let mut all = Vec::new();
    for shard in (0..client.shard_count()).map(ShardId) {
        let found = client.consumers(shard).await?;
        let (revision, now_ms) = (found.at.revision, found.at.log_time_ms);
        all.extend(found.value.into_iter().map(|consumer| {
            let live = consumer.lease.filter(|lease| lease.until_ms > now_ms);
            Consumer {
                shard: shard.0,
                name: consumer.name,
                position: consumer.position,
                lag: changes_between(consumer.position, revision),
                still_ms: now_ms.saturating_sub(consumer.moved_ms),
                lease_left_ms: live.as_ref().map(|lease| lease.until_ms - now_ms),
                holder: live.map(|lease| lease.holder),
            }
        }));
    }
    Ok(all)
}

pub async fn unregister(context: &Context, name: String) -> anyhow::Result<Unregistered> {
    let client = context.connect().await?;
    let shards = client.shard_count();
    for shard in (0..shards).map(ShardId) {
        client.unregister_consumer(shard, &name).await?;
    }
    Ok(Unregistered { name, shards })
}
