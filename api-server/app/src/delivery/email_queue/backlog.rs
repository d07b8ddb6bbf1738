//! Tells organisers that their emails wait for the budget, or were dropped.
//!
//! The queue is encrypted and lies in all shards, so the times are kept apart, in the attributes of a name. Each is
//! written at most once a day.

use std::time::Duration;

use api_base::time;
use futures_util::future::join_all;
use rowlock_client::attributes::{AttributePatch, Holder};
use rowlock_client::budgets::DAY_MS;
use rowlock_client::types::{Event, UserId};
use rowlock_client::{Client, Error, key};

use super::job::Content;
use crate::delivery::email_budget::seller_of;

pub(super) const DELAYED: &str = "delayed";
pub(super) const DROPPED: &str = "dropped";
const DROP_SHOWN_MS: u64 = 30 * DAY_MS;
/// The feeds of other shards must go on while the holder's is down.
const RECORD_TIME_MAX: Duration = Duration::from_secs(2);

/// The state of an event's emails, and of its organisation's emails that name no event.
#[derive(Clone, Copy, Debug, Default)]
pub struct Backlog {
    pub delayed_until_ms: Option<u64>,
    pub dropped_ms: Option<u64>,
}

fn holder(event_or_seller: u128) -> Holder {
    Holder::name("email-backlog", &format!("{event_or_seller:x}"))
}

const fn next_midnight(ms: u64) -> u64 {
    (ms / DAY_MS + 1) * DAY_MS
}

impl Backlog {
    /// A shard that is down counts as having no backlog.
    pub(crate) async fn read(inventory: &Client, event: &Event) -> Self {
        let found =
            join_all([event.id.0, seller_of(event).0].map(|id| inventory.attributes(holder(id))))
                .await;
        let last_ms = |fact| found.iter().flatten().filter_map(|it| it.parse::<u64>(fact)).max();
        let now_ms = time::now_ms();
        Self {
            delayed_until_ms: last_ms(DELAYED).map(next_midnight).filter(|&ms| ms > now_ms),
            dropped_ms: last_ms(DROPPED).filter(|ms| ms + DROP_SHOWN_MS > now_ms),
        }
    }
}

/// Returns the holder of an email's backlog; `None` if the email concerns no organiser.
pub(super) fn holder_of(content: &Content) -> Option<Holder> {
    match *content {
        Content::Email { seller, .. } => seller.map(holder),
        Content::Notice { event, .. } => Some(holder(event)),
    }
}

/// Records [`DELAYED`] or [`DROPPED`]. After a failure, the next such email tries again.
pub(super) async fn record(inventory: &Client, holder: Option<Holder>, fact: &str) {
    let Some(holder) = holder else { return };
    let now_ms = time::now_ms();
    let write = async {
        if inventory
            .attributes(holder)
            .await?
            .parse(fact)
            .is_none_or(|ms| next_midnight(ms) <= now_ms)
        {
            let patch = AttributePatch::default().set(fact, now_ms);
            inventory.set_attributes(holder, patch, UserId(0), key::request_key()).await?;
        }
        Ok::<_, Error>(())
    };
    if !matches!(tokio::time::timeout(RECORD_TIME_MAX, Box::pin(write)).await, Ok(Ok(()))) {
        tracing::debug!(fact, "recording an organiser's email backlog failed");
    }
}
