//! Sends messages to one endpoint, in order or several bookings at once, and records the outcomes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use api_base::time;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use rowlock_client::organisations::OrganisationOrder;
use rowlock_client::types::ShardId;
use rowlock_client::webhooks::{DELIVERIES_MAX, Delivery, Progress, Report};
use rowlock_client::{CLUSTER, Error, key};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{concurrency, disabling, pauses};
use crate::app::App;
use crate::delivery::webhook_sender::message::{Message, OPT_IN_KINDS};
use crate::delivery::webhook_sender::{Sender, Target};

/// `410 Gone`: in Standard Webhooks, the answer of an endpoint that wants no more messages.
const GONE: u32 = 410;

/// Returns true if an endpoint that asked for `kinds` gets messages of this `kind`.
pub(super) fn is_subscribed(kinds: &[String], kind: &str) -> bool {
    (kinds.is_empty() && !OPT_IN_KINDS.contains(&kind)) || kinds.iter().any(|it| it == kind)
}

/// The moment from which no further call begins.
#[derive(Clone, Debug)]
pub(super) struct Deadline {
    pub(super) at: Instant,
    /// If this is cancelled, the deadline passes early.
    pub(super) stop: Option<CancellationToken>,
}

impl Deadline {
    fn has_passed(&self) -> bool {
        Instant::now() >= self.at || self.stop.as_ref().is_some_and(CancellationToken::is_cancelled)
    }
}

/// Results of the messages that were sent to an endpoint.
#[derive(Debug, Default)]
pub(super) struct Sent {
    pub(super) deliveries: Vec<Delivery>,
    /// Revision of the first message that was not accepted.
    pub(super) first_failed: Option<u64>,
    /// Revision and number of the last message up to which all are accepted or skipped.
    pub(super) last_accepted: Option<(u64, usize)>,
    /// The endpoint wants no more messages.
    pub(super) is_gone: bool,
    /// The most calls that were under way at once.
    pub(super) calls_at_once: usize,
}

impl Sent {
    /// Returns the first of `messages` that is not known to be accepted.
    pub(super) fn first_open<'a>(&self, messages: &'a [Arc<Message>]) -> Option<&'a Message> {
        messages.iter().map(Arc::as_ref).find(|it| Some((it.revision, it.nth)) > self.last_accepted)
    }

    /// Records an answer, and returns true if the message was accepted.
    fn record(&mut self, app: &App, shard: ShardId, message: &Message, status: u32) -> bool {
        let (revision, kind) = (message.revision, message.kind.to_owned());
        let delivery = Delivery { shard: shard.0, revision, kind, at_ms: time::now_ms(), status };
        let was_accepted = delivery.was_taken();
        app.metrics.count_webhook(match status {
            _ if was_accepted => "taken",
            0 => "unanswered",
            _ => "refused",
        });
        self.deliveries.push(delivery);
        self.is_gone |= status == GONE;
        was_accepted
    }
}

/// Sends messages. Returns false as soon as a message is not accepted or `until` has passed. With `may_fail`,
/// a single failed message is skipped if the endpoint accepts the following one, even if that one is sent by a later
/// call.
pub(super) async fn send_all(
    app: &App,
    (target, shard): (&Target, ShardId),
    messages: &[Arc<Message>],
    (until, may_fail): (&Deadline, bool),
    sent: &mut Sent,
) -> bool {
    let Some(sender) = &app.webhooks else { return false };
    if messages.len() > 1 && !may_fail {
        let attributes = app.attributes_or_empty(target.organisation).await;
        let window = concurrency::of(&attributes, target.webhook).into();
        if window > 1 {
            return send_at_once(app, sender, (target, shard), messages, (until, window), sent)
                .await;
        }
    }
    for message in messages {
        if until.has_passed() {
            sent.first_failed = sent.first_failed.or(Some(message.revision));
            return false;
        }
        let status = sender.send(target, message).await;
        if sent.record(app, shard, message, status) {
            (sent.first_failed, sent.last_accepted) = (None, Some((message.revision, message.nth)));
            continue;
        }
        let is_second = sent.first_failed.is_some();
        sent.first_failed = sent.first_failed.or(Some(message.revision));
        if is_second || !may_fail || sent.is_gone {
            return false;
        }
    }
    true
}

/// Like [`send_all`], with up to `window` calls at once. A message waits for the one before it about the same booking,
/// and those about events wait for each other. After a failure, it only waits for the calls that are under way.
async fn send_at_once(
    app: &App,
    sender: &Sender,
    (target, shard): (&Target, ShardId),
    messages: &[Arc<Message>],
    (until, window): (&Deadline, usize),
    sent: &mut Sent,
) -> bool {
    let (mut ready, mut follower, mut latest) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
    for (index, message) in messages.iter().enumerate() {
        match latest.insert(message.booking, index) {
            Some(before) => _ = follower.insert(before, index),
            None => _ = ready.insert(index),
        }
    }
    let call = |index: usize| async move { (index, sender.send(target, &messages[index]).await) };
    let (mut calls, mut accepted) = (FuturesUnordered::new(), BTreeSet::new());
    let (mut first_open, mut has_failed) = (0, false);
    loop {
        while !has_failed
            && calls.len() < window
            && !until.has_passed()
            && let Some(index) = ready.pop_first()
        {
            calls.push(call(index));
        }
        sent.calls_at_once = sent.calls_at_once.max(calls.len());
        let Some((index, status)) = calls.next().await else { break };
        if !sent.record(app, shard, &messages[index], status) {
            has_failed = true;
            continue;
        }
        ready.extend(follower.remove(&index));
        accepted.insert(index);
        while accepted.remove(&first_open) {
            sent.last_accepted = Some((messages[first_open].revision, messages[first_open].nth));
            first_open += 1;
        }
    }
    sent.first_failed = messages.get(first_open).map(|message| message.revision);
    sent.first_failed.is_none()
}

/// Disables an endpoint that responded with `410 Gone`, and records its deliveries. Returns false if the owner has
/// edited the endpoint meanwhile; the failed messages then go to the new URL.
pub(super) async fn disable_endpoint(
    app: &App,
    target: &Target,
    shard: ShardId,
    deliveries: Vec<Delivery>,
) -> Result<bool, Error> {
    report_deliveries(app, target, shard, Progress::Taken, deliveries).await?;
    Box::pin(disabling::disable(app, target, target.endpoint.edition)).await
}

/// Records the outcomes of messages.
pub(super) async fn report_deliveries(
    app: &App,
    target: &Target,
    shard: ShardId,
    progress: Progress,
    mut deliveries: Vec<Delivery>,
) -> Result<(), Error> {
    // The pause is stored first, so that no server sees the endpoint lagging without it.
    if progress != Progress::Taken && !deliveries.is_empty() {
        Box::pin(pauses::share(app, target, key::request_key())).await;
    }

    let old = deliveries.len().saturating_sub(DELIVERIES_MAX);
    deliveries.drain(..old);
    let mut report = Report { shard: shard.0, progress, deliveries };
    let is_up_to_date = progress == Progress::Taken;

    // A report that would disable the endpoint only records its deliveries, and an operation does the rest.
    let mut ended_edition = None;
    if !is_up_to_date {
        ended_edition = Box::pin(disabling::edition_ended_by(app, target, &report)).await?;
    }
    if ended_edition.is_some() {
        report.progress = Progress::Taken;
    }

    let order = OrganisationOrder::ReportWebhook(target.webhook, report);
    let (id, key) = (target.organisation, key::request_key());
    let reported = app.inventory.change_organisation(id, order, CLUSTER, key).await;
    if let Some(edition) = ended_edition {
        // If the owner has just edited the endpoint, the caller must report its missed messages again.
        if !Box::pin(disabling::disable(app, target, edition)).await? {
            return Err(Error::Unavailable { reason: "the webhook was edited".to_owned() });
        }
    } else if !is_up_to_date {
        // The cached organisation is invalidated, because the dispatcher reads from it which endpoints are lagging.
        app.members.invalidate(id);
        Box::pin(disabling::announce_if_disabled(app, target)).await?;
    }
    match reported {
        Ok(_) | Err(Error::Refused(_)) => Ok(()),
        // The failure is harmless: only the history of accepted messages is incomplete.
        Err(_) if is_up_to_date => Ok(()),
        Err(error) => Err(error),
    }
}
