//! Gives a background job to one server for each shard, by the lease of a named consumer.
//!
//! The lease only saves work: a job must be safe when several servers do it at once. A new holder reads the state, so the
//! consumer's position is of no value. The code handles these cases:
//! - The holder dies: its lease runs out, and another server begins.
//! - The feed has a gap: the job begins again.
//! - The last server stops, perhaps for a rollback: it unregisters the consumer, which would otherwise pin the feed and
//!   raise alerts. If other servers run, one of them registers it again. `job_leftovers` has the one exception.
//! - The last server is killed, and the next ones have other settings: `job_leftovers` removes the consumer.
//! - The shard has no room for another consumer: every server does the job, until there is room.

use std::time::Duration;

use rowlock_client::Error;
use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{Change, ShardId};
use rowlock_proto::ErrorCode;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::app::duties::{Duties, Duty};
use crate::app::{App, fleet, job_leftovers};

/// Other servers take over from a dead one after this time.
const LEASE: Duration = Duration::from_secs(20);
/// Interval at which a server checks that the consumer exists, or can be registered. In a large fleet, only the preferred
/// server checks so often.
const ROOM_CHECK_INTERVAL: Duration = Duration::from_secs(30);
const RETRY_AFTER: Duration = Duration::from_millis(500);

pub(crate) trait Job: Sync {
    /// Begins or ends the job. Changes before a beginning may have been missed, even if the job was running.
    fn set_duty(&self, shard: ShardId, duty: Duty);

    fn observe(&self, _changes: &[Change]) {}
}

impl Job for Duties {
    fn set_duty(&self, shard: ShardId, duty: Duty) {
        self.set(shard, duty);
    }
}

/// Competes for the job of one shard until `stop`. Servers that use the same `name` take turns.
pub(crate) async fn compete(
    app: &App,
    shard: ShardId,
    name: &str,
    job: &dyn Job,
    stop: &CancellationToken,
) {
    let holder = format!("api-{}-{:016x}", std::process::id(), rand::random::<u64>());
    let consumer = Consumer { name: name.to_owned(), holder, lease: LEASE };

    loop {
        job.set_duty(shard, Duty::Off);
        Box::pin(consume_while_there_is_room(app, shard, &consumer, job, stop)).await;
        if stop.is_cancelled() {
            break;
        }

        tracing::warn!(
            shard = shard.0,
            consumer = name,
            "the shard takes no more consumers, so every API server does this job; unregister one that is unused"
        );
        tokio::select! {
            () = Box::pin(follow(app, shard, job, Duty::Shared)) => {}
            () = Box::pin(until_room_is(true, app, shard, name)) => {}
            () = stop.cancelled() => break,
        }
    }

    job.set_duty(shard, Duty::Off);
    if let Err(error) = Box::pin(unregister_if_unused(app, shard, name)).await {
        tracing::debug!(shard = shard.0, consumer = name, %error, "unregistering a consumer failed");
    }
}

async fn consume_while_there_is_room(
    app: &App,
    shard: ShardId,
    consumer: &Consumer,
    job: &dyn Job,
    stop: &CancellationToken,
) {
    let ends = stop.child_token();
    let watch_room = async {
        ends.run_until_cancelled(until_room_is(false, app, shard, &consumer.name)).await;
        ends.cancel();
    };

    let mut handler = Handler { app, job };
    tokio::join!(Box::pin(fleet::consume(app, shard, consumer, &mut handler, &ends)), watch_room);
}

/// Does the job without a lease, and never returns.
pub(crate) async fn follow(app: &App, shard: ShardId, job: &dyn Job, duty: Duty) {
    loop {
        if let Ok(revision) = newest_revision(app, shard).await {
            job.set_duty(shard, duty);
            let mut feed = app.inventory.watch(shard, revision);
            while let Ok(batch) = feed.next_shared().await {
                job.observe(batch.changes());
            }
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

async fn newest_revision(app: &App, shard: ShardId) -> Result<u64, Error> {
    Ok(app.inventory.consumers(shard).await?.at.revision)
}

async fn until_room_is(expected: bool, app: &App, shard: ShardId, name: &str) {
    let mut checked = Instant::now();
    loop {
        tokio::time::sleep(ROOM_CHECK_INTERVAL).await;

        let is_standby = app.fleet.assignment(name, shard).is_some_and(|it| it.rank > 0);
        if is_standby && checked.elapsed() < app.fleet.poll_interval(ROOM_CHECK_INTERVAL) {
            continue;
        }

        checked = Instant::now();
        if has_room(app, shard, name).await.is_ok_and(|has_room| has_room == expected) {
            return;
        }
    }
}

/// Returns true if the consumer is registered, now or earlier.
async fn has_room(app: &App, shard: ShardId, name: &str) -> Result<bool, Error> {
    let consumers = app.inventory.consumers(shard).await?.value;
    if consumers.iter().any(|consumer| consumer.name == name) {
        return Ok(true);
    }

    match app.inventory.register_consumer(shard, name, None).await {
        Ok(_) => Ok(true),
        Err(error) if error.code() == Some(ErrorCode::ConsumerLimitReached) => Ok(false),
        Err(error) => Err(error),
    }
}

/// If another server takes the lease at this moment, it loses it, and begins again.
async fn unregister_if_unused(app: &App, shard: ShardId, name: &str) -> Result<(), Error> {
    let found = app.inventory.consumers(shard).await?;
    let Some(consumer) = found.value.iter().find(|consumer| consumer.name == name) else {
        return Ok(());
    };

    if consumer.lease.as_ref().is_none_or(|lease| lease.until_ms < found.at.log_time_ms) {
        job_leftovers::unregister(app, shard, name, &found.value).await?;
    }
    Ok(())
}

struct Handler<'a> {
    app: &'a App,
    job: &'a dyn Job,
}

impl Handle for Handler<'_> {
    type Error = Error;

    const BEGIN: Option<u64> = None;
    // Jobs find their work in the state.
    const CROSSES_RESTORES: bool = false;

    async fn changes(&mut self, _: ShardId, changes: &[Change]) -> Result<(), Error> {
        self.job.observe(changes);
        Ok(())
    }

    async fn read_anew(&mut self, shard: ShardId, _: Option<u64>) -> Result<u64, Error> {
        let revision = newest_revision(self.app, shard).await?;
        self.job.set_duty(shard, Duty::Alone);
        Ok(revision)
    }

    fn lease_began(&mut self, shard: ShardId) {
        self.job.set_duty(shard, Duty::Alone);
    }

    fn lease_ended(&mut self, shard: ShardId) {
        self.job.set_duty(shard, Duty::Off);
    }
}
