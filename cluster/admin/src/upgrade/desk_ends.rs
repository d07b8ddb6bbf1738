//! Keeps the effect of stored ends of sale when a cluster leaves version 1.
//!
//! Under version 1 an event's end of sale also stops the desk. Later versions give the desk its own end, so the raise
//! copies the one to the other. The steps, and the failures that they handle:
//!
//! 1. [`begin`] records that the copy is due, before any shard is raised. Otherwise, a run that is interrupted after
//!    the last shard would leave a cluster that looks as if it never had version 1. The record is a consumer, because
//!    version 1 stores no attributes.
//! 2. The shards are raised. An end that passes before its copy stops the desk late, but is still copied.
//! 3. [`complete`] copies each end, including those of drafts and evicted events:
//!    - The desk has an end already, from an organiser or an interrupted run: it stays.
//!    - The event is cancelled, or has ended for good: it refuses the copy, and its desk is closed anyway.
//!    - The online end changes during the copy: the event is read again, and the copy corrected.
//! 4. It deletes the record. Later runs change nothing, so a desk end that was removed stays removed.
//!
//! The command has no condition, so a desk end that is set between one event's read and its write is overwritten.

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use rowlock_client::types::{ErrorCode, Event, EventId, ShardId};
use rowlock_client::{CLUSTER, Client, key};

/// Name and shard of the consumer that exists while the copy is due.
pub const DUE: &str = "upgrade.desk-ends";
const DUE_SHARD: ShardId = ShardId(0);
const PAGE_EVENTS: u32 = 1_000;
/// Each copy may load an evicted event from disk.
const CONCURRENT_COPIES_MAX: usize = 16;
const ATTEMPTS_MAX: usize = 8;

/// Records that the ends have to be copied.
pub async fn begin(client: &Client) -> anyhow::Result<()> {
    let registered = client.register_consumer(DUE_SHARD, DUE, None).await;
    registered.map(drop).context("record the start of the upgrade")
}

/// Returns true from [`begin`] until the end of [`complete`].
pub async fn is_due(client: &Client) -> anyhow::Result<bool> {
    let consumers = client.consumers(DUE_SHARD).await.context("read the stage of the upgrade")?;
    Ok(consumers.value.iter().any(|consumer| consumer.name == DUE))
}

/// Copies the ends, if that is due. No shard may be at version 1.
pub async fn complete(client: &Client) -> anyhow::Result<()> {
    if !is_due(client).await? {
        return Ok(());
    }

    let copy_of = |id: EventId| async move { copy(client, client.event(id).await?.value).await };
    for shard in (0..client.shard_count()).map(ShardId) {
        let mut after = None;
        loop {
            let page = client.events_of(shard, after, PAGE_EVENTS).await?.value;
            after = page.items.last().map(|event| event.id);
            let with_end = page.items.iter().filter(|event| event.life.sale_ends_ms != 0);
            let ids: Vec<EventId> = with_end.map(|event| event.id).collect();
            stream::iter(ids)
                .map(Ok)
                .try_for_each_concurrent(CONCURRENT_COPIES_MAX, copy_of)
                .await?;
            if !page.more || after.is_none() {
                break;
            }
        }
    }
    client.unregister_consumer(DUE_SHARD, DUE).await?;
    Ok(())
}

/// Copies the end of one event, which may have changed since it was `seen`.
pub async fn copy(client: &Client, mut seen: Event) -> anyhow::Result<()> {
    let (event, mut copied_ms) = (seen.id, 0);
    for _ in 0..ATTEMPTS_MAX {
        let ends_ms = seen.life.sale_ends_ms;
        if seen.desk_ends_ms != copied_ms || ends_ms == copied_ms {
            return Ok(());
        }
        match client.set_desk_sale_end(event, ends_ms, CLUSTER, key::request_key()).await {
            Err(error) if error.code() == Some(ErrorCode::EventStateConflict) => return Ok(()),
            set => set.with_context(|| format!("can't set the end of desk sales for {event}"))?,
        };
        (seen, copied_ms) = (client.event(event).await?.value, ends_ms);
    }
    anyhow::bail!(
        "the end of sale of {event} keeps changing: set the end of its desk sales manually"
    )
}
