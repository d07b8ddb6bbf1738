//! Following a shard's feed under a name, so that of many processes one works at a time and another
//! takes over where it stopped.
//!
//! ```text
//!   register --> lease --> read after the position --> handle --> acknowledge
//!                  ^  (renewed while there is work)                   |
//!                  '---- another had it, or it ended ---- more <------'
//! ```
//!
//! Owns: the loop. `turn` and `waiting` decide what comes next, and `holder` makes the calls. With a [`Preference`],
//! processes share out the leases of many shards. Invariants:
//! - A change is handled at least once: after a failure, a restart or a take-over those that were not
//!   acknowledged come again. Handling must be safe to repeat.
//! - While this process handles changes it holds the lease, by a clock that runs ahead of the cluster's.
//! - After a restore, a handler first gets the changes that were unacknowledged in the backup, with their old revisions.
//! - A handover to the preferred process repeats no change.

mod holder;
mod job;
mod preference;
mod turn;
mod waiting;

use std::fmt::Display;
use std::future::Future;
use std::time::Duration;

use futures_util::FutureExt as _;
use rowlock_proto::backup::restores;
use rowlock_proto::{ErrorCode, ShardId};
use rowlock_types::consumers::ConsumerCommand;
use tokio::time::Instant;

use self::holder::LeaseHolder;
pub use self::job::Job;
pub use self::preference::{LeaseStatus, Preference};
use self::turn::Step;
use crate::fault_log::Fault;
use crate::feed::watch::{Watch, WatchError, skipped_before};
use crate::model::error::Error;
use crate::model::types::Change;
use crate::transport::client::Client;

const FOLLOWING: Fault = Fault::warning("following a feed failed", "following a feed works again");
const HANDLING: Fault = Fault::warning("handling changes failed", "handling changes works again");

/// Name and holder under which a feed is followed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Consumer {
    /// 1 to 64 of a-z, 0-9, '-', '.' and '_'.
    pub name: String,
    /// Unique to this run of this process.
    pub holder: String,
    /// Lease timeout: the cluster waits so long for a silent holder. 1 s to 10 min.
    pub lease: Duration,
}

/// Handler of changes.
pub trait Handle: Send {
    /// Ends in logs.
    type Error: Display + Send;

    /// True if changes come with their bytes.
    const ENCODED: bool = false;

    /// Revision after which a consumer begins that is not registered, or no longer is; `None`: with the next change.
    const BEGIN: Option<u64> = Some(0);

    /// Largest number of changes handled together. If that fails, all of them may come again, to this holder or the
    /// next; earlier ones only if they were not acknowledged.
    const STEP_MAX: usize = usize::MAX;

    /// True if changes that are waiting are handled together, up to [`Self::STEP_MAX`]. Otherwise they come as the node
    /// sent them, often one by one, however far the handler is behind.
    const MERGES_BACKLOG: bool = false;

    /// True if the changes that a restore has kept are handled, and [`Self::restored`] follows them. If the restore added
    /// shards, they may be about events that are in another shard now. False if [`Self::read_anew`] is called instead.
    const CROSSES_RESTORES: bool = true;

    /// True if no shard goes beyond a restore until the consumer has handled the earlier changes of all shards. Otherwise
    /// an event's old changes could follow its new ones.
    const KEEPS_ORDER: bool = true;

    /// Handles consecutive changes. If that fails they come again, and changes that were handled may come again too.
    fn changes(
        &mut self,
        shard: ShardId,
        changes: &[Change],
    ) -> impl Future<Output = Result<(), Self::Error>> + Send;

    /// Called if the next changes are deleted. Reads the state itself, as of a revision that is not before `oldest`,
    /// and returns that revision: the feed goes on from there.
    fn read_anew(
        &mut self,
        shard: ShardId,
        oldest: Option<u64>,
    ) -> impl Future<Output = Result<u64, Self::Error>> + Send;

    /// Called between the last change from before a restore and the first one after the revision `began`. The restore
    /// may have lost changes that were handled.
    fn restored(
        &mut self,
        _shard: ShardId,
        _began: u64,
    ) -> impl Future<Output = Result<(), Self::Error>> + Send {
        async { Ok(()) }
    }

    /// Returns the last revision that the handler has worked on, if it reads beyond the changes that it is given. The
    /// lease is handed over to a [preferred](Preference) process only once that revision is acknowledged.
    fn furthest_revision(&self, _shard: ShardId) -> Option<u64> {
        None
    }

    /// Called when this process gets the lease, before the first change under it. Other processes may have handled
    /// changes since its last lease.
    fn lease_began(&mut self, _shard: ShardId) {}

    /// Called once after each [`Self::lease_began`]: when the lease is lost or has run out, before it is given back, or
    /// when the future that follows the feed ends or is dropped.
    fn lease_ended(&mut self, _shard: ShardId) {}
}

#[doc(hidden)]
impl Client {
    /// Follows the feed of `shard` as a named consumer until `stop`, whenever no other process does. A consumer that
    /// is not registered is registered first, and starts at [`Handle::BEGIN`].
    ///
    /// Every failure is logged and retried, even an invalid name. [`Self::try_consume`] returns those that won't pass.
    pub async fn consume<H: Handle>(
        &self,
        shard: ShardId,
        consumer: &Consumer,
        handler: &mut H,
        stop: impl Future<Output = ()> + Send,
    ) {
        let holder = LeaseHolder::new(self, shard, consumer, H::BEGIN, None);
        run_until(holder, handler, stop).await;
    }

    /// Like [`Self::consume`], but leaves the lease to the process that `preference` ranks first, as long as that one
    /// takes it.
    pub async fn consume_with_preference<H: Handle>(
        &self,
        shard: ShardId,
        consumer: &Consumer,
        preference: &dyn Preference,
        handler: &mut H,
        stop: impl Future<Output = ()> + Send,
    ) {
        let holder = LeaseHolder::new(self, shard, consumer, H::BEGIN, Some(preference));
        run_until(holder, handler, stop).await;
    }

    /// Like [`Self::consume`], but ends at a failure that won't pass. Outages and the handler's errors are retried.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`] for an invalid name, holder, lease or shard, or if the shard takes no more consumers. A
    /// [permanent](Error::is_permanent) error if the nodes refuse this client's certificate.
    pub async fn try_consume<H: Handle>(
        &self,
        shard: ShardId,
        consumer: &Consumer,
        handler: &mut H,
        stop: impl Future<Output = ()> + Send,
    ) -> Result<(), Error> {
        if shard.0 >= self.shard_count() {
            return Err(Error::refused(
                ErrorCode::Invalid,
                format!("there is no shard {}", shard.0),
            ));
        }
        // Checked here, because a lease that is too short leaves no time to ask a node.
        let Consumer { name, holder, lease } = consumer.clone();
        let ttl_ms = u64::try_from(lease.as_millis()).unwrap_or(u64::MAX);
        let checked = ConsumerCommand::Lease { name, holder, ttl_ms }.check();
        checked.map_err(|it| Error::refused(it.code, it.detail))?;
        let mut holder = LeaseHolder::new(self, shard, consumer, H::BEGIN, None);
        tokio::select! {
            biased;
            error = Box::pin(run(&mut holder, handler)) => return Err(error),
            () = stop => {}
        }
        holder.leave().await;
        Ok(())
    }
}

/// Works until `stop`, and retries every failure.
async fn run_until<H: Handle>(
    mut holder: LeaseHolder<'_>,
    handler: &mut H,
    stop: impl Future<Output = ()> + Send,
) {
    let endless = async {
        loop {
            Box::pin(run(&mut holder, handler)).await;
        }
    };
    tokio::select! {
        biased;
        () = endless => {}
        () = stop => {}
    }
    holder.leave().await;
}

/// Tells a handler when its leases begin and end. Dropping the guard ends the lease for the handler.
struct LeaseGuard<'a, H: Handle> {
    handler: &'a mut H,
    shard: ShardId,
    lease: Option<u64>,
}

impl<H: Handle> LeaseGuard<'_, H> {
    /// Sets the number of the lease. Returns true if it has changed.
    fn set(&mut self, lease: Option<u64>) -> bool {
        if self.lease == lease {
            return false;
        }

        if self.lease.take().is_some() {
            self.handler.lease_ended(self.shard);
        }
        self.lease = lease;
        if lease.is_some() {
            self.handler.lease_began(self.shard);
        }
        true
    }
}

impl<H: Handle> Drop for LeaseGuard<'_, H> {
    fn drop(&mut self) {
        self.set(None);
    }
}

/// Works until a failure that won't pass.
async fn run<H: Handle>(holder: &mut LeaseHolder<'_>, handler: &mut H) -> Error {
    let mut guard = LeaseGuard { handler, shard: holder.shard, lease: None };
    let mut watch = None;
    loop {
        if let Some(error) = holder.permanent.take() {
            return error;
        }
        let step = holder.next_step();

        // The handler's lease ends before it is given back, so that two handlers never work at once.
        let lease = holder.turn.lease().filter(|_| step != Step::Yield);
        if guard.set(lease) {
            // A watch is only good for one lease. The next one starts from what is done by then.
            watch = None;
        }

        match step {
            Step::Work(until) => work(holder, &mut *guard.handler, &mut watch, until).await,
            Step::Wait(_) | Step::Lease | Step::ReadLease | Step::Acknowledge(_) | Step::Yield => {
                holder.step(step).await;
            }
        }
    }
}

/// Reads some changes and handles them, if any come before `until`.
async fn work<H: Handle>(
    holder: &mut LeaseHolder<'_>,
    handler: &mut H,
    watch: &mut Option<Watch>,
    until: Instant,
) {
    let Some(after) = holder.turn.done() else { return };
    let shard = holder.shard;
    let feed = watch.get_or_insert_with(|| {
        let feed = holder.client.watch(shard, after);
        let feed = if H::CROSSES_RESTORES { feed.across_restores() } else { feed };
        if H::ENCODED { feed.with_encoded() } else { feed }
    });
    let next = tokio::time::timeout_at(until, feed.next_shared()).await;
    if matches!(next, Ok(Ok(_))) {
        holder.log_success(FOLLOWING);
    }

    let outcome = match next {
        // Nothing came, which is no failure.
        Err(_) => return,
        Ok(Ok(batch)) if restores(feed.after()) > restores(after) => {
            let began = batch.changes().first().map_or(feed.after(), |first| first.revision - 1);
            if H::KEEPS_ORDER && !Box::pin(await_other_shards(holder, began, until)).await {
                *watch = None;
                return;
            }

            match holder.alongside(handler.restored(shard, began)).await {
                Some(Ok(())) => {
                    record_handled(holder, began);
                    handle(holder, handler, batch.changes()).await
                }
                ended @ (Some(Err(_)) | None) => ended,
            }
        }
        Ok(Ok(batch)) if H::MERGES_BACKLOG => {
            let mut changes = batch.into_owned().changes;
            // An error is met again at the next turn.
            while changes.len() < H::STEP_MAX
                && let Some(Ok(more)) = feed.next().now_or_never()
            {
                changes.extend(more.changes);
            }
            handle(holder, handler, &changes).await
        }
        Ok(Ok(batch)) => handle(holder, handler, batch.changes()).await,
        Ok(Err(WatchError::Compacted { oldest })) => {
            let consumer = &holder.consumer.name;
            tracing::warn!(
                shard = shard.0,
                consumer,
                "the feed was compacted; reloading the state"
            );
            *watch = None;
            let read = holder.alongside(handler.read_anew(shard, oldest)).await;
            read.map(|read| read.map(|revision| record_handled(holder, revision)))
        }
        Ok(Err(error)) => {
            holder.log_failure(FOLLOWING, &error);
            *watch = None;
            return holder.turn.failed(Instant::now());
        }
    };
    match outcome {
        // The lease is lost, and the next holder repeats the changes that were begun.
        None => *watch = None,
        Some(Ok(())) => {}
        Some(Err(error)) => {
            holder.log_failure(HANDLING, &error);
            *watch = None;
            holder.turn.failed(Instant::now());
        }
    }
}

/// Returns true if the consumer has handled all changes of the other shards from before the restore at `began`. If not,
/// it pauses, at most `until` then.
async fn await_other_shards(holder: &mut LeaseHolder<'_>, began: u64, until: Instant) -> bool {
    const PAUSE: Duration = Duration::from_millis(200);

    // The other shards wait for this position. It is still before the restore, so a successor is told of that too.
    let finished = skipped_before(began);
    holder.turn.handled(finished);

    let (client, name, own) = (&holder.client, &holder.consumer.name, holder.shard);
    for shard in (0..client.shard_count()).map(ShardId).filter(|shard| *shard != own) {
        let found = tokio::time::timeout_at(until, client.consumers(shard)).await;
        let has_finished = matches!(found, Ok(Ok(all))
            if all.value.iter().all(|it| it.name != *name || it.position >= finished));
        if !has_finished {
            tokio::time::sleep_until(until.min(Instant::now() + PAUSE)).await;
            return false;
        }
    }
    true
}

/// Handles changes step by step; `None` once the lease is lost.
async fn handle<H: Handle>(
    holder: &mut LeaseHolder<'_>,
    handler: &mut H,
    changes: &[Change],
) -> Option<Result<(), H::Error>> {
    for step in changes.chunks(H::STEP_MAX) {
        let Some(last) = step.last() else { break };
        holder.turn.began(last.revision);
        let outcome = holder.alongside(handler.changes(holder.shard, step)).await;
        if let Some(revision) = handler.furthest_revision(holder.shard) {
            holder.turn.began(revision);
        }

        match outcome {
            Some(Ok(())) => record_handled(holder, last.revision),
            ended @ (Some(Err(_)) | None) => return ended,
        }
    }
    Some(Ok(()))
}

fn record_handled(holder: &mut LeaseHolder<'_>, revision: u64) {
    holder.log_success(HANDLING);
    holder.turn.handled(revision);
}
