//! Sends messages to one endpoint, in order, and records the outcomes.

use std::sync::Arc;

use api_base::time;
use rowlock_client::organisations::OrganisationOrder;
use rowlock_client::types::ShardId;
use rowlock_client::webhooks::{DELIVERIES_MAX, Delivery, Endpoint, Progress, Report};
use rowlock_client::{CLUSTER, Error, key};
use tokio::time::Instant;

use crate::app::App;
use crate::auth::emails;
use crate::delivery::webhook_sender::Target;
use crate::delivery::webhook_sender::message::{Message, OPT_IN_KINDS};

/// `410 Gone`: in Standard Webhooks, the answer of an endpoint that wants no more messages.
const GONE: u32 = 410;

/// Returns true if an endpoint that asked for `kinds` gets messages of this `kind`.
pub(super) fn is_subscribed(kinds: &[String], kind: &str) -> bool {
    (kinds.is_empty() && !OPT_IN_KINDS.contains(&kind)) || kinds.iter().any(|it| it == kind)
}

/// Results of messages that were sent one after another.
#[derive(Debug, Default)]
pub(super) struct Sent {
    pub(super) deliveries: Vec<Delivery>,
    /// Revision of the first message that was not accepted.
    pub(super) first_failed: Option<u64>,
    /// Revision and number of the last message that was accepted.
    pub(super) last_accepted: Option<(u64, usize)>,
    /// The endpoint wants no more messages.
    pub(super) is_gone: bool,
}

/// Sends messages in order. Returns false as soon as a message is not accepted or `until` has passed. With `may_fail`,
/// a single failed message is skipped if the endpoint accepts the following one, even if that one is sent by a later
/// call.
pub(super) async fn send_all(
    app: &App,
    (target, shard): (&Target, ShardId),
    messages: &[Arc<Message>],
    (until, may_fail): (Instant, bool),
    sent: &mut Sent,
) -> bool {
    let Some(sender) = &app.webhooks else { return false };
    for message in messages {
        if Instant::now() >= until {
            sent.first_failed = sent.first_failed.or(Some(message.revision));
            return false;
        }
        let status = sender.send(target, message).await;
        let (revision, kind) = (message.revision, message.kind.to_owned());
        let delivery = Delivery { shard: shard.0, revision, kind, at_ms: time::now_ms(), status };
        let was_accepted = delivery.was_taken();
        app.metrics.count_webhook(match status {
            _ if was_accepted => "taken",
            0 => "unanswered",
            _ => "refused",
        });
        sent.deliveries.push(delivery);
        if was_accepted {
            (sent.first_failed, sent.last_accepted) = (None, Some((revision, message.nth)));
            continue;
        }
        let is_second = sent.first_failed.is_some();
        sent.first_failed = sent.first_failed.or(Some(revision));
        sent.is_gone = status == GONE;
        if is_second || !may_fail || sent.is_gone {
            return false;
        }
    }
    true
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
    let edition = target.endpoint.edition.saturating_add(1);
    let endpoint = Endpoint { enabled: false, edition, ..target.endpoint.clone() };
    let order = OrganisationOrder::SetWebhook(target.webhook, Some(endpoint));
    let (id, key) = (target.organisation, key::request_key());
    match app.inventory.change_organisation(id, order, CLUSTER, key).await {
        Ok(_) => {
            app.members.invalidate(id);
            notify_if_disabled(app, target).await?;
            Ok(true)
        }
        Err(Error::Refused(_)) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Sends an email to the owners if an endpoint that was enabled is now disabled.
async fn notify_if_disabled(app: &App, target: &Target) -> Result<(), Error> {
    let Some(organisation) = app.members.get(&app.inventory, target.organisation).await? else {
        return Ok(());
    };
    let known = organisation.webhooks.iter().find(|(webhook, _)| *webhook == target.webhook);
    if target.endpoint.enabled && known.is_some_and(|(_, it)| !it.endpoint.enabled) {
        emails::send_webhook_disabled(app, &organisation, &target.endpoint.url);
    }
    Ok(())
}

/// Records the outcomes of messages.
pub(super) async fn report_deliveries(
    app: &App,
    target: &Target,
    shard: ShardId,
    progress: Progress,
    mut deliveries: Vec<Delivery>,
) -> Result<(), Error> {
    let old = deliveries.len().saturating_sub(DELIVERIES_MAX);
    deliveries.drain(..old);
    let report = Report { shard: shard.0, progress, deliveries };
    let order = OrganisationOrder::ReportWebhook(target.webhook, report);
    let (id, key) = (target.organisation, key::request_key());
    let reported = app.inventory.change_organisation(id, order, CLUSTER, key).await;
    let is_up_to_date = progress == Progress::Taken;
    if !is_up_to_date {
        // The cached organisation is invalidated, because the dispatcher reads from it which endpoints are lagging.
        app.members.invalidate(id);
        notify_if_disabled(app, target).await?;
    }
    match reported {
        Ok(_) | Err(Error::Refused(_)) => Ok(()),
        // The failure is harmless: only the history of accepted messages is incomplete.
        Err(_) if is_up_to_date => Ok(()),
        Err(error) => Err(error),
    }
}
