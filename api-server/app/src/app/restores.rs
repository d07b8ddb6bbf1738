//! The time at which API servers first saw each restore that may have lost changes. Two restores of one backup count
//! the same revisions, and only this time tells them apart.
//!
//! Invariant: it is stored before the restore's markers are removed, and before its first webhook message is made. So a
//! message keeps its id, also after a restore whose markers were removed without a stored time.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use rowlock_client::key::request_key;
use rowlock_client::types::ShardId;
use rowlock_client::{CLUSTER, Error, messages};
use rowlock_facts::attributes::Patch;
use rowlock_facts::attributes::keys::restores::FIRST_SEEN;
use rowlock_facts::attributes::names::Restores;
use rowlock_proto::ErrorCode;
use rowlock_proto::backup::{RESTORE_CONSUMER, restores};

use super::App;

const KEPT: u64 = 32;

/// Milliseconds since 1970, by the number of the restore.
#[derive(Debug, Default)]
pub struct RestoreTimes(BTreeMap<u64, u64>);

impl RestoreTimes {
    /// Returns the time of the restore that a revision follows.
    pub(crate) fn of(&self, revision: u64) -> Option<u64> {
        self.0.get(&restores(revision)).copied()
    }

    /// Returns the `webhook-id` of a change's `nth` message. Receivers drop a message whose id they know.
    pub fn message_id(&self, shard: u32, revision: u64, nth: usize) -> String {
        let mut id = messages::id(shard, revision, nth);
        if let Some(at_ms) = self.of(revision) {
            id.insert_str(messages::id(shard, revision, 0).len(), &format!("r{at_ms:x}"));
        }
        id
    }
}

impl App {
    /// Returns the times that are needed for `revision`, and for all earlier ones. A cluster without restores is not asked.
    pub async fn restore_times(&self, revision: u64) -> Result<&RestoreTimes, Error> {
        static NONE: LazyLock<RestoreTimes> = LazyLock::new(RestoreTimes::default);
        if restores(revision) == 0 {
            return Ok(&NONE);
        }
        Box::pin(self.restore_times.get_or_try_init(|| self.record_restore())).await
    }

    async fn record_restore(&self) -> Result<RestoreTimes, Error> {
        let holder = Restores::of_cluster();
        let consumers = self.inventory.consumers(ShardId(0)).await?;

        // The caller's revision may be from before the last restore, since backups keep the changes that are owed.
        let number = restores(consumers.at.revision);
        let mut moments = consumers
            .value
            .iter()
            .filter_map(|consumer| consumer.name.strip_prefix(RESTORE_CONSUMER));
        // The marker of a search has two times, and must not change the ids of messages.
        if moments.any(|moment| !moment.contains('-')) {
            let patch = Patch::default()
                .only_if(FIRST_SEEN.of(&number), None)
                .set(FIRST_SEEN.of(&number), api_base::time::now(consumers.at).ms())
                .remove(FIRST_SEEN.of(&number.saturating_sub(KEPT)));
            // All requests share this record, so it is no step of the one that happens to write it.
            let app = self.for_attempt(None);
            match app.set_attributes(holder, patch, CLUSTER, request_key()).await {
                Err(Error::Refused(it)) if it.code == ErrorCode::AlreadyExists => {}
                written => written?,
            }
        }

        let times = self.fresh_attributes(holder).await?.entries(FIRST_SEEN)?;
        Ok(RestoreTimes(BTreeMap::from_iter(times)))
    }
}
