//! Following a shard's feed under a name, so that of many processes one works at a time and another
//! takes over where it stopped.
//!
//! ```text
//!   register --> lease --> read after the position --> handle --> acknowledge
//!                  ^  (renewed while there is work)                   |
//!                  '---- another had it, or it ended ---- more <------'
//! ```
//!
//! Owns: the loop. What comes next is decided in `turn` alone. Invariants:
//! - A change is handled at least once: after a failure, a restart or a take-over those that were not
//!   acknowledged come again. Handling must be safe to repeat.
//! - While this process handles changes it holds the lease, by a clock that runs ahead of the cluster's.

mod turn;

use std::fmt::Display;
use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use futures_util::FutureExt as _;
use rowlock_proto::{ErrorCode, ShardId};
use rowlock_types::consumers::ConsumerCommand;
use tokio::time::Instant;

use self::turn::{Pace, Step, Turn};
use crate::feed::watch::{Watch, WatchError};
use crate::model::error::Error;
use crate::model::types::Change;
use crate::transport::client::Client;

const ACKNOWLEDGE_EVERY: Duration = Duration::from_millis(500);
const PAUSE_MIN: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(10);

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
}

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
        let mut holder = self.lease_holder::<H>(shard, consumer);
        let endless = async {
            loop {
                run(&mut holder, handler).await;
            }
        };
        tokio::select! {
            biased;
            () = endless => {}
            () = stop => {}
        }
        holder.leave().await;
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
        let mut holder = self.lease_holder::<H>(shard, consumer);
        tokio::select! {
            biased;
            error = run(&mut holder, handler) => return Err(error),
            () = stop => {}
        }
        holder.leave().await;
        Ok(())
    }

    fn lease_holder<'a, H: Handle>(
        &self,
        shard: ShardId,
        consumer: &'a Consumer,
    ) -> LeaseHolder<'a> {
        let pace = Pace {
            lease: consumer.lease,
            acknowledge_every: ACKNOWLEDGE_EVERY,
            pause_min: PAUSE_MIN,
            pause_max: PAUSE_MAX,
        };
        // A call that takes longer than this could cost the lease that it should renew.
        let client = self.with_call_timeout(consumer.lease / 4);
        let turn = Turn::new(pace, Instant::now());
        LeaseHolder { client, shard, consumer, begin: H::BEGIN, turn, permanent: None }
    }
}

/// Works until a failure that won't pass.
async fn run<H: Handle>(holder: &mut LeaseHolder<'_>, handler: &mut H) -> Error {
    let mut watch = None;
    loop {
        if let Some(error) = holder.permanent.take() {
            return error;
        }
        match holder.turn.next(Instant::now()) {
            Step::Work(until) => work(holder, handler, &mut watch, until).await,
            step @ (Step::Wait(_) | Step::Lease | Step::Acknowledge(_)) => holder.step(step).await,
        }
        // A watch is only good for one lease. The next one starts from what is done by then.
        watch = watch.filter(|(lease, _)| holder.turn.lease() == Some(*lease));
    }
}

/// Reads some changes and handles them, if any come before `until`.
async fn work<H: Handle>(
    holder: &mut LeaseHolder<'_>,
    handler: &mut H,
    watch: &mut Option<(u64, Watch)>,
    until: Instant,
) {
    let (Some(lease), Some(after)) = (holder.turn.lease(), holder.turn.done()) else { return };
    let shard = holder.shard;
    let (_, feed) = watch.get_or_insert_with(|| {
        let feed = holder.client.watch(shard, after);
        (lease, if H::ENCODED { feed.with_encoded() } else { feed })
    });
    let outcome = match tokio::time::timeout_at(until, feed.next_shared()).await {
        // Nothing came, which is no failure.
        Err(_) => return,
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
            read.map(|read| read.map(|revision| holder.turn.handled(revision)))
        }
        Ok(Err(error)) => {
            holder.say("failed to follow a feed", &error);
            *watch = None;
            return holder.turn.failed(Instant::now());
        }
    };
    match outcome {
        // The lease is lost, and the next holder repeats the changes that were begun.
        None => *watch = None,
        Some(Ok(())) => {}
        Some(Err(error)) => {
            holder.say("failed to handle changes", &error);
            *watch = None;
            holder.turn.failed(Instant::now());
        }
    }
}

/// Handles changes step by step; `None` once the lease is lost.
async fn handle<H: Handle>(
    holder: &mut LeaseHolder<'_>,
    handler: &mut H,
    changes: &[Change],
) -> Option<Result<(), H::Error>> {
    for step in changes.chunks(H::STEP_MAX) {
        let Some(last) = step.last() else { break };
        match holder.alongside(handler.changes(holder.shard, step)).await {
            Some(Ok(())) => holder.turn.handled(last.revision),
            ended @ (Some(Err(_)) | None) => return ended,
        }
    }
    Some(Ok(()))
}

/// Renews the lease and acknowledges changes.
struct LeaseHolder<'a> {
    client: Client,
    shard: ShardId,
    consumer: &'a Consumer,
    begin: Option<u64>,
    turn: Turn,
    /// The last failure, if it won't pass.
    permanent: Option<Error>,
}

impl LeaseHolder<'_> {
    /// Carries out any step but the work itself.
    async fn step(&mut self, step: Step) {
        match step {
            Step::Wait(until) | Step::Work(until) => tokio::time::sleep_until(until).await,
            Step::Lease => self.lease().await,
            Step::Acknowledge(revision) => self.acknowledge(revision).await,
        }
    }

    /// Runs `work` and keeps the lease alive meanwhile; `None` once the lease is lost.
    async fn alongside<T>(&mut self, work: impl Future<Output = T> + Send) -> Option<T> {
        let lease = self.turn.lease();
        let mut work = pin!(work);
        loop {
            let step = self.turn.next(Instant::now());
            if self.turn.lease() != lease {
                return None;
            }
            // Both at once: a cluster that is slow to answer must not stop the work.
            tokio::select! {
                biased;
                done = &mut work => return Some(done),
                () = self.step(step) => {}
            }
        }
    }

    async fn lease(&mut self) {
        let (asked, before) = (Instant::now(), self.turn.lease());
        let Consumer { name, holder, lease } = self.consumer;
        match self.client.lease_consumer(self.shard, name, holder, *lease).await {
            Ok(granted) => {
                let number = granted.value.lease.map_or(0, |lease| lease.number);
                let after = granted.value.position;
                self.turn.leased(asked, number, after);
                if before != Some(number) {
                    tracing::info!(
                        shard = self.shard.0,
                        consumer = name,
                        after,
                        "started following a feed"
                    );
                }
            }
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::ConsumerNotFound => {
                // If changes are gone by then, the state is read anew.
                let registered = self.client.register_consumer(self.shard, name, self.begin).await;
                if let Err(error) = registered {
                    self.call_failed("failed to register a consumer", error);
                }
            }
            Err(Error::Refused(refusal)) if refusal.code == ErrorCode::ConsumerLeased => {
                self.turn.lost(Instant::now());
            }
            Err(error) => {
                self.call_failed("failed to acquire a consumer's lease", error);
            }
        }
    }

    async fn acknowledge(&mut self, revision: u64) {
        let Some(lease) = self.turn.lease() else { return };
        let Consumer { name, holder, .. } = self.consumer;
        match self.client.acknowledge(self.shard, name, holder, lease, revision).await {
            Ok(_) => self.turn.acknowledged(revision, Instant::now()),
            Err(Error::Refused(refusal)) => {
                let (shard, code) = (self.shard.0, refusal.code.as_str());
                tracing::info!(shard, consumer = name, code, "stopped following a feed");
                self.turn.lost(Instant::now());
            }
            Err(error) => {
                self.call_failed("failed to acknowledge changes", error);
            }
        }
    }

    /// Acknowledges what was handled and gives the lease back, so that another process need not wait.
    async fn leave(&mut self) {
        if let Some(done) = self.turn.done() {
            self.acknowledge(done).await;
        }
        let Some(lease) = self.turn.lease() else { return };
        let Consumer { name, holder, .. } = self.consumer;
        let back = self.client.yield_consumer(self.shard, name, holder, lease).await;
        if let Err(error) = back {
            self.say("failed to release a consumer's lease", &error);
        }
    }

    fn call_failed(&mut self, what: &str, error: Error) {
        self.say(what, &error);
        self.turn.unanswered(Instant::now());
        let is_refused = error.code().is_some_and(|code| code != ErrorCode::Overloaded);
        self.permanent = (is_refused || error.is_permanent()).then_some(error);
    }

    fn say(&self, what: &str, error: &dyn Display) {
        tracing::warn!(shard = self.shard.0, consumer = self.consumer.name, %error, "{what}");
    }
}
