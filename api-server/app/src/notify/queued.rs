//! Writes the emails of the notices that wait in the queue, and runs the queue's retries.

use std::time::Duration;

use futures_util::FutureExt as _;
use rowlock_client::types::ShardId;
use tokio_util::sync::CancellationToken;

use super::notice::{Queued, Written};
use super::{Notifier, Transport, lookups, renewals};
use crate::app::App;
use crate::delivery::email_queue::{Outcome, Prepared, Priority, Role};

/// Bookings of a rescheduled event that one attempt notifies. Other entries of the queue wait meanwhile.
const PAGE_BOOKINGS: u32 = 32;

/// Works on a notice from the queue. Returns its new JSON too, if that has changed.
pub(super) async fn prepare(app: App, json: String) -> (Prepared, Option<String>) {
    match serde_json::from_str(&json) {
        Ok(Queued::Order(mut notice)) => {
            let before = (notice.is_admitted, notice.other_notices.len());
            let prepared = match notice.write_if_due(&app).await {
                Ok(Written::Email(email)) => Prepared::Email(email, notice.recheck(&app)),
                Ok(Written::Nothing) => Prepared::Ended(Outcome::Done),
                Ok(Written::OverBudget) => Prepared::Ended(Outcome::OverBudget),
                Err(_) => Prepared::Ended(Outcome::Outage),
            };
            let has_changed = (notice.is_admitted, notice.other_notices.len()) != before;
            (prepared, has_changed.then(|| Queued::Order(notice).json()))
        }
        Ok(Queued::NewDate { event, reschedule, after }) => {
            let mut notifier = Notifier::without_feed(&app);
            notifier.priority = Priority::Bulk;

            let page = notifier.notify_page((event, reschedule), after, PAGE_BOOKINGS).await;
            let Ok((next, Ok(outcome))) = page else {
                return (Prepared::Ended(Outcome::Outage), None);
            };
            let rest = next.map(|after| Queued::NewDate { event, reschedule, after }.json());
            (Prepared::Ended(outcome), rest)
        }
        Ok(Queued::Renewal { booking, news, mut is_admitted }) => {
            let was_admitted = is_admitted;
            let written = Box::pin(renewals::write(&app, (booking, news), &mut is_admitted)).await;
            let prepared = match written {
                Ok(Written::Email(email)) => Prepared::Email(email, None),
                Ok(Written::Nothing) => Prepared::Ended(Outcome::Done),
                Ok(Written::OverBudget) => Prepared::Ended(Outcome::OverBudget),
                Err(_) => Prepared::Ended(Outcome::Outage),
            };
            let entry = Queued::Renewal { booking, news, is_admitted };
            (prepared, (is_admitted != was_admitted).then(|| entry.json()))
        }
        Ok(Queued::Renewals { event, season, news, after }) => {
            let page = Box::pin(renewals::queue_page(&app, (event, &season), news, after)).await;
            match page {
                Ok(Some(after)) => {
                    let rest = Queued::Renewals { event, season, news, after };
                    (Prepared::Ended(Outcome::Continued), Some(rest.json()))
                }
                Ok(None) => (Prepared::Ended(Outcome::Done), None),
                Err(_) => (Prepared::Ended(Outcome::Outage), None),
            }
        }
        Ok(Queued::Lookup(lookup)) => (Box::pin(lookups::prepare(&app, lookup)).await, None),
        Err(_) => (Prepared::Ended(Outcome::Unreadable), None),
    }
}

/// Runs one round of the queue's retries, with its clock `ahead`.
#[doc(hidden)]
pub async fn send_queued(app: &App, ahead: Duration) {
    app.email_queue.import_folder(&app.inventory).await;

    let ahead_ms = ahead.as_secs() * 1_000;
    let write = |json| prepare(app.clone(), json).boxed();
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        app.email_queue
            .retry_due(&app.inventory, shard, ahead_ms, &write, &CancellationToken::new())
            .await;
    }
}

pub(super) async fn run_queue(app: App, shard: ShardId, stop: CancellationToken) {
    let role = || role_in(&app, shard);
    let write = |json| prepare(app.clone(), json).boxed();
    app.email_queue.run(&app.inventory, shard, &role, &write, &stop).await;
}

/// The server that sends the emails of a shard's feed also retries those in its queue.
fn role_in(app: &App, shard: ShardId) -> Role {
    if app.fleet.holds(Transport::Email.consumer(), shard) {
        Role::Main
    } else {
        Role::Standby { servers: app.fleet.size() }
    }
}
