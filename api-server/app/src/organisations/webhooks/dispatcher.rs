//! The webhook dispatcher: follows the feed of a shard and calls all endpoints that are up to date, concurrently. An
//! endpoint that does not accept its messages in time is marked as lagging, and is served by `retries`.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_client::Error;
use rowlock_client::consume::Handle;
use rowlock_client::types::{Change, OrganisationId, ShardId};
use rowlock_client::webhooks::Progress;
use tokio::time::{Instant, timeout_at};

use super::delivery::{
    Deadline, Sent, disable_endpoint, is_subscribed, report_deliveries, send_all,
};
use super::reader::Reader;
use super::stop::Stop;
use crate::app::{App, feed_gaps};
use crate::delivery::webhook_sender::Target;
use crate::delivery::webhook_sender::message::Message;

/// Name of the consumer, in every shard.
pub(super) const CONSUMER: &str = "webhooks";
/// Largest number of changes that are handled together. They may be delivered again if a server dies.
const STEP_MAX: usize = 256;
/// Timeout of one batch. Endpoints that have not accepted all of its messages by then are marked as lagging.
pub const STEP_TIME_MAX: Duration = Duration::from_secs(3);
/// An endpoint that needs this long per message counts as slow. The dispatcher then treats it as lagging for
/// `SLOW_FOR`.
pub const SLOW_TIME: Duration = Duration::from_secs(1);
const SLOW_FOR: Duration = Duration::from_secs(10 * 60);
/// Largest number of endpoints that are called concurrently.
const CONCURRENCY_MAX: usize = 64;

/// Identifies an endpoint: its organisation, and its number within the organisation.
type EndpointId = (OrganisationId, u128);
type DeliveryTask = BoxFuture<'static, Result<Option<EndpointId>, Error>>;

/// Judges by the mean of the calls that were made one after another, because a backlog takes long at a fast endpoint too.
pub fn was_slow(elapsed: Duration, deliveries: usize) -> bool {
    elapsed / u32::try_from(deliveries.max(1)).unwrap_or(u32::MAX) >= SLOW_TIME
}

/// Sends new messages to one endpoint. If the endpoint is lagging, the messages are only recorded as missed. Returns
/// the endpoint's id if it was slow.
async fn deliver(
    app: App,
    (target, shard): (Target, ShardId),
    messages: Vec<Arc<Message>>,
    is_lagging: bool,
    until: Instant,
) -> Result<Option<EndpointId>, Error> {
    let (Some(first), Some(last)) = (messages.first(), messages.last()) else { return Ok(None) };
    let (began, mut sent) = (Instant::now(), Sent::default());
    if is_lagging {
        sent.first_failed = Some(first.revision);
    } else {
        // A batch is short, so a stop lets it finish. Otherwise the endpoint would have to wait for the retries.
        let deadline = Deadline { at: until, stop: None };

        // The return value is not needed, because `send_all` records the first failed message in `sent.first_failed`.
        let sending = send_all(&app, (&target, shard), &messages, (&deadline, false), &mut sent);
        if timeout_at(until, sending).await.is_err() {
            // A call was cut off. Its outcome is unknown, so that message is sent again.
            sent.first_failed = sent.first_open(&messages).map(|it| it.revision);
        }
    }
    if sent.is_gone {
        let deliveries = std::mem::take(&mut sent.deliveries);
        if disable_endpoint(&app, &target, shard, deliveries).await? {
            return Ok(None);
        }
        // The endpoint was changed meanwhile, so the messages are recorded as missed.
    }
    let is_slow = was_slow(began.elapsed(), sent.deliveries.len() / sent.calls_at_once.max(1));
    let progress = match sent.first_failed {
        Some(left) => Progress::Missed { after: left.saturating_sub(1), until: last.revision },
        None => Progress::Taken,
    };
    report_deliveries(&app, &target, shard, progress, sent.deliveries).await?;
    Ok(is_slow.then_some((target.organisation, target.webhook)))
}

/// Sends the changes of one shard's events to the endpoints of all organisations.
#[derive(Debug)]
pub struct Dispatcher {
    app: App,
    reader: Reader,
    /// Slow endpoints, and the time until which each counts as lagging.
    slow: BTreeMap<EndpointId, Instant>,
    stop: Stop,
}

impl Dispatcher {
    pub fn new(app: App) -> Self {
        Self::with_stop(app, Stop::default())
    }

    pub(super) fn with_stop(app: App, stop: Stop) -> Self {
        Self { reader: Reader::new(app.clone()), app, slow: BTreeMap::new(), stop }
    }

    /// Returns the deliveries to make to the endpoints of one organisation.
    async fn delivery_tasks(
        &self,
        id: OrganisationId,
        shard: ShardId,
        messages: &[Arc<Message>],
        until: Instant,
    ) -> Result<Vec<DeliveryTask>, Error> {
        let organisation = self.reader.organisation(id).await?;
        let mut tasks = Vec::new();
        for (webhook, known) in organisation.iter().flat_map(|it| &it.webhooks) {
            let endpoint = &known.endpoint;
            let subscribed = messages.iter().filter(|it| is_subscribed(&endpoint.kinds, it.kind));
            let subscribed: Vec<_> = subscribed.cloned().collect();
            if !endpoint.enabled || subscribed.is_empty() {
                continue;
            }
            let is_lagging = self.slow.contains_key(&(id, *webhook))
                || known.late.iter().any(|(of, _)| *of == shard.0);
            let target = Target { organisation: id, webhook: *webhook, endpoint: endpoint.clone() };
            let task = deliver(self.app.clone(), (target, shard), subscribed, is_lagging, until);
            tasks.push(task.boxed());
        }
        Ok(tasks)
    }
}

impl Handle for Dispatcher {
    type Error = Error;

    const STEP_MAX: usize = STEP_MAX;
    // Each batch reads its organisations from the cluster, which is too slow to do for every sale.
    const MERGES_BACKLOG: bool = true;
    /// Starts at the end of the feed, so that changes from before webhooks were enabled are not sent.
    const BEGIN: Option<u64> = None;

    async fn changes(&mut self, shard: ShardId, changes: &[Change]) -> Result<(), Error> {
        let mut by_owner: BTreeMap<OrganisationId, Vec<Arc<Message>>> = BTreeMap::new();
        for (owner, message) in self.reader.read(shard, changes).await? {
            by_owner.entry(owner).or_default().push(message);
        }
        let now = Instant::now();
        self.slow.retain(|_, until| *until > now);
        let until = now + STEP_TIME_MAX;
        let mut tasks = Vec::new();
        for (owner, messages) in by_owner {
            tasks.extend(self.delivery_tasks(owner, shard, &messages, until).await?);
        }

        let _calls = self.stop.begin_calls().await;
        let results: Vec<_> = stream::iter(tasks).buffer_unordered(CONCURRENCY_MAX).collect().await;
        let over = Instant::now() + SLOW_FOR;
        self.slow.extend(results.iter().flatten().flatten().map(|slow| (*slow, over)));
        results.into_iter().try_for_each(|result| result.map(drop))
    }

    /// Skips changes that the feed no longer has: they can't be sent.
    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Error> {
        feed_gaps::skip(&self.app, shard, oldest, CONSUMER, "webhook messages").await
    }
}
