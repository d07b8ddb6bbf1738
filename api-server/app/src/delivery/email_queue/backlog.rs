//! Tells organisers that their emails wait for the budget, or were dropped.
//!
//! The queue is encrypted and lies in all shards, so the times are kept apart, in the attributes of a name. Each is
//! written at most once a day.

use std::time::Duration;

use api_base::time;
use futures_util::future::join_all;
use rowlock_client::budgets::DAY_MS;
use rowlock_client::types::{Event, UserId};
use rowlock_client::{Client, Error, key};
use rowlock_facts::attributes::keys::email_backlog::{DELAYED, DROPPED};
use rowlock_facts::attributes::names::EmailBacklog;
use rowlock_facts::attributes::{self, Key, Patch};

use super::job::Content;
use crate::delivery::email_budget::seller_of;

const DROP_SHOWN_MS: u64 = 30 * DAY_MS;
/// The feeds of other shards must go on while the holder's is down.
const RECORD_TIME_MAX: Duration = Duration::from_secs(2);

/// The state of an event's emails, and of its organisation's emails that name no event.
#[derive(Clone, Copy, Debug, Default)]
pub struct Backlog {
    pub delayed_until_ms: Option<u64>,
    pub dropped_ms: Option<u64>,
}

const fn next_midnight(ms: u64) -> u64 {
    (ms / DAY_MS + 1) * DAY_MS
}

impl Backlog {
    /// A shard that is down counts as having no backlog.
    pub(crate) async fn read(inventory: &Client, event: &Event) -> Self {
        let holders = [event.id.0, seller_of(event).0].map(EmailBacklog::of);
        let found = join_all(holders.map(|holder| attributes::read(inventory, holder))).await;
        let last_ms = |fact: Key<EmailBacklog, u64>| {
            found.iter().flatten().filter_map(|backlog| backlog.get_or_log(fact.clone())).max()
        };
        let now_ms = time::now_ms();
        Self {
            delayed_until_ms: last_ms(DELAYED).map(next_midnight).filter(|&ms| ms > now_ms),
            dropped_ms: last_ms(DROPPED).filter(|ms| ms + DROP_SHOWN_MS > now_ms),
        }
    }
}

/// Returns the holder of an email's backlog; `None` if the email concerns no organiser.
pub(super) fn holder_of(content: &Content) -> Option<EmailBacklog> {
    match *content {
        Content::Email { seller, .. } => seller.map(EmailBacklog::of),
        Content::Notice { event, .. } => (event != 0).then(|| EmailBacklog::of(event)),
    }
}

/// Records [`DELAYED`] or [`DROPPED`]. After a failure, the next such email tries again.
pub(super) async fn record(
    inventory: &Client,
    holder: Option<EmailBacklog>,
    fact: Key<EmailBacklog, u64>,
) {
    let Some(holder) = holder else { return };
    let now_ms = time::now_ms();
    let write = async {
        let last_ms = attributes::read(inventory, holder).await?.get_or_log(fact.clone());
        if last_ms.is_none_or(|ms| next_midnight(ms) <= now_ms) {
            let patch = Patch::default().set(fact.clone(), now_ms);
            attributes::write(inventory, holder, patch, UserId(0), key::request_key()).await?;
        }
        Ok::<_, Error>(())
    };
    if !matches!(tokio::time::timeout(RECORD_TIME_MAX, Box::pin(write)).await, Ok(Ok(()))) {
        tracing::debug!(fact = fact.name(), "recording an organiser's email backlog failed");
    }
}
