//! Records how far notifications have got beyond the position of their consumer, for the server that takes over.
//!
//! Bookmarks are attributes of a name that lies in the feed's own shard, so they are available whenever the feed is. They
//! add no changes to it. The code handles these failures:
//! - A write fails, arrives late, or comes from a server that has lost its lease: a bookmark names only what has been
//!   sent, so an old one causes repeats, and never a gap.
//! - The cluster is restored or divided: lanes ignore their old bookmarks, and go on at the consumer's position.

use std::cmp::Ordering;
use std::time::Duration;

use rowlock_client::key::request_key;
use rowlock_client::types::ShardId;
use rowlock_client::{CLUSTER, Client, Error};
use rowlock_facts::attributes::keys::notified::{NEW_DATE_AFTER, NEW_DATE_REVISION};
use rowlock_facts::attributes::names::Notified;
use rowlock_facts::attributes::{self, AttributesOf, Patch};
use tokio::time::timeout;

/// Notifications must go on while the shard refuses writes, for example on a low disk.
const WRITE_TIME_MAX: Duration = Duration::from_secs(1);

/// The bookmarks of one consumer in one shard.
#[derive(Clone, Debug)]
pub(super) struct Bookmarks {
    inventory: Client,
    holder: Notified,
}

impl Bookmarks {
    pub(super) fn new(inventory: Client, consumer: &str, shard: ShardId) -> Self {
        let holder = Notified::of(consumer, shard, |slot| inventory.shard_of(slot));
        Self { inventory, holder }
    }

    pub(super) async fn read(&self) -> Result<AttributesOf<Notified>, Error> {
        Box::pin(attributes::read(&self.inventory, self.holder)).await
    }

    /// Returns false if the patch may not be stored.
    pub(super) async fn write(&self, patch: Patch<Notified>) -> bool {
        let write = attributes::write(&self.inventory, self.holder, patch, CLUSTER, request_key());
        let is_written = matches!(timeout(WRITE_TIME_MAX, Box::pin(write)).await, Ok(Ok(())));
        if !is_written {
            tracing::debug!("recording the progress of notifications failed");
        }
        is_written
    }

    /// Returns the booking number after which the mailing about the new date of `revision` goes on; `None` if it is done.
    pub(super) async fn next_page(&self, revision: u64) -> Result<Option<u32>, Error> {
        let stored = self.read().await?;
        let last_revision = stored.get_or_log(NEW_DATE_REVISION).unwrap_or(0);

        Ok(match last_revision.cmp(&revision) {
            Ordering::Less => Some(0),
            Ordering::Equal => stored.get(NEW_DATE_AFTER).unwrap_or(Some(0)),
            Ordering::Greater => None,
        })
    }

    /// The mailings about all earlier new dates must be done.
    pub(super) async fn set_next_page(&self, revision: u64, after: Option<u32>) {
        let patch = Patch::default().set(NEW_DATE_REVISION, revision);
        self.write(patch.set_or_remove(NEW_DATE_AFTER, after)).await;
    }
}
