//! Retries the webhook messages that endpoints did not accept. Each endpoint gets its messages in feed order, with its
//! own exponential backoff.
//!
//! All state is in the organisations' records and in the feeds. One server at a time runs the retries, and another
//! takes over where it stopped. In each shard, the consumer `CONSUMER` retains the feed for lagging endpoints, for
//! up to five days. Its position never passes the dispatcher's, because a message that the dispatcher has not sent yet
//! may still need a retry.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use api_base::fault_log::Fault;
use api_base::time;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::consume::{self, Job};
use rowlock_client::consumers::Consumer;
use rowlock_client::types::ShardId;
use rowlock_client::webhooks::{Late, Progress};
use rowlock_client::{Client, Error, WatchError};
use rowlock_proto::ErrorCode;
use tokio::time::Instant;

use super::delivery::{
    Deadline, Sent, disable_endpoint, is_subscribed, report_deliveries, send_all,
};
use super::reader::Reader;
use super::stop::Stop;
use super::{dispatcher, pauses};
use crate::app::{App, fleet};
use crate::delivery::webhook_sender::Target;
use crate::delivery::webhook_sender::message::Message;

const RETRYING: Fault =
    Fault::warning("retrying a webhook failed", "retrying a webhook works again");
const ROUND: Fault =
    Fault::warning("a round of webhook retries failed", "the rounds of webhook retries work again");

/// Name of the consumer, in every shard.
pub(super) const CONSUMER: &str = "webhook-retries";
/// The process with the lease of `CONSUMER` in this shard sends the retries.
const LEASE_SHARD: ShardId = ShardId(0);
/// Bounds of the pause between two rounds. Within them, the next round starts when an endpoint is due. The lower bound
/// limits the load, since each round reads all organisations.
pub const ROUND_PAUSE_MIN: Duration = Duration::from_secs(5);
pub const ROUND_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Time after which a round calls no further endpoint.
const ROUND_TIME_MAX: Duration = Duration::from_secs(20);
/// Largest number of endpoints that are called concurrently.
const CONCURRENCY_MAX: usize = 64;
/// Page size for reading organisations.
const PAGE_ORGANISATIONS: u32 = 200;

/// The first pause; each further one is four times as long. Standard Webhooks recommends retrying for several days.
const PAUSE_MS_MIN: u64 = 5_000;
pub const PAUSE_MS_MAX: u64 = 60 * 60 * 1_000;
/// After this many failed tries, over some hours, one message is skipped if the endpoint accepts the next.
const TRIES_MAX: u32 = 8;
/// Time for which the feed is retained for an endpoint that accepts nothing.
pub const RETENTION_MS_MAX: u64 = 5 * 24 * 60 * 60 * 1_000;

/// Returns the backoff after `tries` failures.
pub fn backoff_ms(tries: u32) -> u64 {
    PAUSE_MS_MIN.saturating_mul(4_u64.saturating_pow(tries)).min(PAUSE_MS_MAX)
}

/// Adds up to 25 % of jitter to a pause, so that endpoints that failed together are not retried together.
pub fn add_jitter(pause_ms: u64, seed: u64) -> u64 {
    let random = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    pause_ms + random % (pause_ms / 4 + 1)
}

/// An endpoint that has yet to accept some messages from a shard's feed. `Late` is the client crate's type for its
/// lag.
#[derive(Clone, Debug)]
pub struct Lagging {
    pub target: Target,
    pub shard: ShardId,
    pub lag: Late,
    /// The endpoint has asked not to be called before this time.
    pub paused_until_ms: u64,
}

impl Lagging {
    /// Returns the time at which the endpoint's next retry is due.
    fn due_ms(&self) -> u64 {
        let Late { tried_ms, tries, .. } = self.lag;
        let seed = u64::try_from(self.target.webhook >> 64).unwrap_or(0);
        let pause_ms = add_jitter(backoff_ms(tries), seed ^ tried_ms);
        tried_ms.saturating_add(pause_ms).max(self.paused_until_ms)
    }
}

/// All lagging endpoints, and the time at which they were read.
#[derive(Debug, Default)]
pub struct Backlog {
    pub endpoints: Vec<Lagging>,
    pub now_ms: u64,
}

impl Backlog {
    /// Returns the revision up to which a shard's feed may be deleted: the lowest position of a lagging endpoint
    /// within the retention time, and at most the dispatcher's position `dispatched`.
    pub fn releasable_revision(&self, shard: ShardId, dispatched: u64) -> u64 {
        let is_retained = |it: &&Lagging| {
            it.shard == shard && self.now_ms.saturating_sub(it.lag.since_ms) < RETENTION_MS_MAX
        };
        self.endpoints.iter().filter(is_retained).map(|it| it.lag.after).fold(dispatched, u64::min)
    }

    /// Returns the time until the next check.
    pub fn next_pause(&self) -> Duration {
        let waits = self.endpoints.iter().map(|it| it.due_ms().saturating_sub(self.now_ms));
        waits
            .min()
            .map_or(ROUND_PAUSE_MAX, Duration::from_millis)
            .clamp(ROUND_PAUSE_MIN, ROUND_PAUSE_MAX)
    }

    /// Returns the endpoints whose pause is over, the one that has waited longest first.
    fn into_due_endpoints(self) -> Vec<Lagging> {
        let now_ms = self.now_ms;
        let mut due: Vec<_> =
            self.endpoints.into_iter().filter(|it| it.due_ms() <= now_ms).collect();
        due.sort_by_key(|it| it.lag.tried_ms);
        due
    }
}

/// Retries deliveries to lagging endpoints.
#[derive(Clone, Debug)]
pub struct Retries {
    app: App,
    /// The cluster records progress by change, but one change can expire more holds than an endpoint accepts in a
    /// round. So this process remembers the last accepted message; its successor repeats that one change.
    accepted: Arc<Mutex<LastAccepted>>,
    stop: Stop,
}

/// Revision and number of a message, by webhook and shard.
type LastAccepted = BTreeMap<(u128, ShardId), (u64, usize)>;

impl Retries {
    pub fn new(app: App) -> Self {
        Self { app, accepted: Arc::default(), stop: Stop::default() }
    }

    fn lock_accepted(&self) -> MutexGuard<'_, LastAccepted> {
        self.accepted.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Finds the lagging endpoints of all organisations.
    pub async fn backlog(&self) -> Result<Backlog, Error> {
        let mut backlog = Backlog { endpoints: Vec::new(), now_ms: time::now_ms() };
        for shard in (0..self.app.inventory.shard_count()).map(ShardId) {
            let mut after = None;
            loop {
                let page = self.app.inventory.organisations_of(shard, after, PAGE_ORGANISATIONS);
                let page = page.await?;
                backlog.now_ms = backlog.now_ms.max(page.at.log_time_ms);
                after = page.value.items.last().map(|last| last.id);
                for organisation in page.value.items {
                    if organisation.webhooks.iter().all(|(_, known)| known.late.is_empty()) {
                        continue;
                    }

                    let attributes = self.app.fresh_attributes(organisation.id).await?;
                    for (webhook, known) in organisation.webhooks {
                        let (organisation, endpoint) = (organisation.id, known.endpoint);
                        let target = Target { organisation, webhook, endpoint };
                        let paused_until_ms = pauses::until_ms(&self.app, &target, &attributes);
                        let lagging = known.late.into_iter().map(|(shard, lag)| Lagging {
                            target: target.clone(),
                            shard: ShardId(shard),
                            lag,
                            paused_until_ms,
                        });
                        backlog.endpoints.extend(lagging);
                    }
                }
                if !page.value.more || after.is_none() {
                    break;
                }
            }
        }
        Ok(backlog)
    }

    /// Calls the endpoints that are due.
    pub async fn retry_due(&self, backlog: Backlog) {
        let _calls = self.stop.begin_calls().await;

        let until = Instant::now() + ROUND_TIME_MAX;
        let trying = backlog.into_due_endpoints().into_iter().map(|entry| {
            async move {
                let sent = send_missed_messages(self, &entry, until).await;

                let Lagging { target, shard, .. } = &entry;
                let subject = format!(
                    "{:032x} of {} in shard {}",
                    target.webhook, target.organisation, shard.0
                );
                self.app.faults.record(RETRYING, subject, &sent);
            }
            .boxed()
        });
        let trying: Vec<_> = trying.collect();
        stream::iter(trying).buffer_unordered(CONCURRENCY_MAX).collect::<Vec<()>>().await;
    }
}

/// Sends an endpoint the messages that it has missed, from where it stopped.
async fn send_missed_messages(
    retries: &Retries,
    entry: &Lagging,
    until: Instant,
) -> Result<(), Error> {
    let Lagging { target, shard, lag, .. } = entry;
    let (app, key) = (&retries.app, (target.webhook, *shard));
    let last_accepted =
        retries.lock_accepted().remove(&key).filter(|(revision, _)| *revision == lag.after + 1);
    let (mut to, mut sent) = (lag.after, Sent { last_accepted, ..Sent::default() });
    let mut reader = Reader::new(app.clone());
    let mut feed = app.inventory.watch(*shard, to).across_restores();

    let stop = &retries.stop;
    let deadline = Deadline { at: until, stop: Some(stop.signal.clone()) };
    while to < lag.until {
        let next = Box::pin(tokio::time::timeout_at(until, feed.next_shared()));
        let Some(next) = stop.signal.run_until_cancelled(next).await else { break };
        let batch = match next {
            Err(_) => break,
            Ok(Ok(batch)) => batch,
            Ok(Err(WatchError::Compacted { oldest: Some(oldest) })) if oldest > to => {
                tracing::warn!(
                    organisation = %target.organisation,
                    shard = shard.0,
                    failing_since = %time::rfc3339(lag.since_ms),
                    "a webhook missed messages"
                );
                app.metrics.count_webhook("lost");
                to = oldest;
                feed = app.inventory.watch(*shard, to).across_restores();
                continue;
            }
            Ok(Err(error)) => return Err(Error::Unavailable { reason: error.to_string() }),
        };
        // Later changes are sent by the dispatcher, which follows the feed.
        let missed = batch.changes().partition_point(|change| change.revision <= lag.until);
        let changes = batch.changes().get(..missed).unwrap_or_default();
        let messages = reader.read(*shard, changes).await?.into_iter();
        let subscribed: Vec<Arc<Message>> = messages
            .filter(|(owner, it)| {
                *owner == target.organisation && is_subscribed(&target.endpoint.kinds, it.kind)
            })
            .map(|(_, message)| message)
            .filter(|it| Some((it.revision, it.nth)) > last_accepted)
            .collect();

        let how = (&deadline, lag.tries >= TRIES_MAX);
        let sending = Box::pin(send_all(app, (target, *shard), &subscribed, how, &mut sent));
        let answered = tokio::select! {
            biased;
            is_complete = sending => Some(is_complete),
            () = stop.until_answers_are_overdue() => None,
        };
        let Some(is_complete) = answered else {
            // A call was cut off, so that the server can record the earlier ones before it ends.
            let first_open = sent.first_open(&subscribed).map(|message| message.revision);
            sent.first_failed = sent.first_failed.or(first_open);
            break;
        };
        if !is_complete {
            break;
        }
        // A restore may have lost the last changes that the endpoint has missed, and then the feed skips beyond them.
        to = feed.after().min(lag.until);
    }
    if sent.is_gone {
        // If the owner edited the endpoint meanwhile, it stays enabled and lagging, and the next round tries the new
        // URL.
        return disable_endpoint(app, target, *shard, sent.deliveries).await.map(drop);
    }
    let to = sent.first_failed.map_or(to, |left| left.saturating_sub(1));
    if let Some(last) = sent.last_accepted.filter(|(revision, _)| *revision > to) {
        retries.lock_accepted().insert(key, last);
    }
    if to == lag.after && sent.deliveries.is_empty() {
        // Other endpoints used up this round. This one was not called, so it has not failed, and goes first in the next
        // round.
        return Ok(());
    }
    report_deliveries(app, target, *shard, Progress::CaughtUp { to }, sent.deliveries).await
}

/// Runs the retries until `stop`, whenever this process holds the lease.
pub(super) async fn run(app: App, consumer: consume::Consumer, stop: Stop) {
    let retries = Retries { stop: stop.clone(), ..Retries::new(app.clone()) };
    let mut worker = Worker { client: app.inventory.clone(), consumer: consumer.clone(), retries };
    fleet::run_job(&app, LEASE_SHARD, &consumer, &mut worker, &stop.leave).await;
}

/// Runs the retry rounds, and releases the parts of the feeds that are no longer needed.
struct Worker {
    client: Client,
    consumer: consume::Consumer,
    retries: Retries,
}

impl Job for Worker {
    async fn round(&mut self) -> Duration {
        let pause = Box::pin(self.run_round()).await;
        self.retries.app.faults.record(ROUND, "", &pause);
        pause.unwrap_or(ROUND_PAUSE_MIN)
    }
}

impl Worker {
    /// Runs one round, and returns the pause before the next.
    async fn run_round(&self) -> Result<Duration, Error> {
        // The consumers are read before the organisations. An endpoint that starts lagging after this read has then
        // missed only changes beyond the consumers' positions, so none of those changes is released.
        let consumers = self.consumers().await;
        let backlog = self.retries.backlog().await?;
        for (shard, consumers) in consumers {
            // A shard that can't answer now must not hold up the others.
            if let Err(error) = self.release_feed(shard, &consumers, &backlog).await {
                tracing::debug!(shard = shard.0, %error, "advancing the retry consumer failed");
            }
        }
        let rest = backlog.next_pause();
        self.retries.retry_due(backlog).await;
        Ok(rest)
    }

    /// Returns the consumers of each shard that answers.
    async fn consumers(&self) -> Vec<(ShardId, Vec<Consumer>)> {
        let mut consumers = Vec::new();
        for shard in (0..self.client.shard_count()).map(ShardId) {
            match self.client.consumers(shard).await {
                Ok(found) => consumers.push((shard, found.value)),
                Err(error) => {
                    tracing::debug!(shard = shard.0, %error, "reading a shard's consumers failed");
                }
            }
        }
        consumers
    }

    /// Takes the lease and returns its number. Returns `None` if another process holds the lease.
    async fn acquire_lease(&self, shard: ShardId) -> Result<Option<u64>, Error> {
        let consume::Consumer { holder, lease, .. } = &self.consumer;
        let ask = || self.client.lease_consumer(shard, CONSUMER, holder, *lease);
        let mut leased = ask().await;
        if leased.as_ref().is_err_and(|it| it.code() == Some(ErrorCode::ConsumerNotFound)) {
            // The consumer is registered at revision 0, which retains the whole feed until a round determines the part
            // that is needed.
            self.client.register_consumer(shard, CONSUMER, Some(0)).await?;
            leased = ask().await;
        }
        match leased {
            Ok(found) => Ok(found.value.lease.map(|lease| lease.number)),
            Err(error) if error.code() == Some(ErrorCode::ConsumerLeased) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lets the shard delete the part of its feed that is no longer needed.
    async fn release_feed(
        &self,
        shard: ShardId,
        consumers: &[Consumer],
        backlog: &Backlog,
    ) -> Result<(), Error> {
        let at = |name: &str| consumers.iter().find(|it| it.name == name).map(|it| it.position);
        let Some(dispatched) = at(dispatcher::CONSUMER) else { return Ok(()) };
        let done = backlog.releasable_revision(shard, dispatched);
        if at(CONSUMER) >= Some(done) {
            return Ok(());
        }

        let Some(lease) = self.acquire_lease(shard).await? else { return Ok(()) };
        let holder = &self.consumer.holder;
        self.client.acknowledge(shard, CONSUMER, holder, lease, done).await?;

        // The lease of any other shard was only needed to acknowledge, and would hold up this server's successor.
        if shard != LEASE_SHARD {
            self.client.yield_consumer(shard, CONSUMER, holder, lease).await?;
        }
        Ok(())
    }
}
