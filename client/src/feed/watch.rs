//! The change feed of one shard, across losses of nodes and changes of leader. `transport/feed_balance.rs` chooses the
//! replica.
//!
//! After a restore, a feed may still have changes of the old cluster, for consumers that owe messages about them. Other
//! watchers never get those: their events may be in other shards now, and the old cluster's later changes are missing.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;
use rowlock_proto::backup::{REVISIONS_SKIPPED, restores};
use rowlock_proto::failure::{
    FailureCode, NEWEST_REVISION_KEY, OLDEST_REVISION_KEY, RESTORE_GAP_KEY,
};
use rowlock_proto::{NodeId, v1};
use tokio::time::Instant;
use tonic::{Code, Status};

use crate::model::types::{Change, ShardId, WatchBatch};
use crate::transport::client::Client;
use crate::transport::feed_message::{FeedMessage, SharedBatch, read};
use crate::transport::shared_feed::{End, FeedKey, Follower, Next};
use crate::transport::wire::Unreadable;

/// Silence after which a feed is opened at another node. Nodes send a heartbeat every 2 s.
const SILENCE_MAX: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);
/// Time after which silent replicas are no longer waited for.
const ABSENCE_MAX: Duration = Duration::from_secs(20);

/// Returns a revision that every shard has skipped in the last restore before `revision`.
pub(super) const fn skipped_before(revision: u64) -> u64 {
    restores(revision) * REVISIONS_SKIPPED - 1
}

/// Why a feed ended for good.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WatchError {
    /// The changes after the revision are no longer kept: read the state, then go on from there.
    #[error("the feed is compacted{}", oldest.map(|it| format!("; it begins at revision {it}")).unwrap_or_default())]
    Compacted { oldest: Option<u64> },
    #[error("there is no shard {0}")]
    NoShard(u32),
    /// A change can't be decoded, or the nodes refuse this client's certificate.
    #[error("{0}")]
    Unreadable(String),
}

/// A feed that goes on until it is dropped. Each change is seen once, in order.
#[derive(Debug)]
pub struct Watch {
    client: Client,
    shard: ShardId,
    after: u64,
    /// The node at which the last feed failed, until another is open.
    failed: Option<NodeId>,
    /// Nodes that no longer have the next change, and the revision from which one of them has the feed.
    compacted: BTreeSet<NodeId>,
    oldest: Option<u64>,
    /// Time since which some node says that the next change is gone.
    compacted_since: Option<Instant>,
    /// True if changes keep their encoded bytes.
    encoded: bool,
    /// See [`Self::across_restores`].
    crosses_restores: bool,
    /// A revision that the last restore has skipped, once the next change is known to be from before it.
    skipped: Option<u64>,
    feed: Option<Follower>,
    /// Time until which this replica may be silent. It is kept between calls, for callers with short timeouts.
    silent_until: Option<Instant>,
}

impl Client {
    /// Changes of `shard` with a greater revision than `after`.
    pub fn watch(&self, shard: ShardId, after: u64) -> Watch {
        let client = self.clone();
        Watch {
            client,
            shard,
            after,
            failed: None,
            compacted: BTreeSet::new(),
            oldest: None,
            compacted_since: None,
            encoded: false,
            crosses_restores: false,
            skipped: None,
            feed: None,
            silent_until: None,
        }
    }
}

impl Watch {
    /// Keeps the encoded bytes of each change, as archives and audit chains need them.
    #[must_use]
    pub fn with_encoded(mut self) -> Self {
        if !self.encoded {
            // A feed that is open already has no bytes.
            (self.encoded, self.feed) = (true, None);
        }
        self
    }

    /// Also gives out the changes that restores have kept for named consumers, and goes on after the revisions that each
    /// restore has skipped. The changes of one batch are still consecutive.
    #[doc(hidden)]
    #[must_use]
    pub fn across_restores(mut self) -> Self {
        self.crosses_restores = true;
        self
    }

    /// The revision after which the feed goes on: that of the last change that was given out.
    pub fn after(&self) -> u64 {
        self.after
    }

    /// Returns the next changes. Waits for them, also through outages of the cluster. A batch without changes is a
    /// heartbeat. Safe to cancel.
    pub async fn next(&mut self) -> Result<WatchBatch, WatchError> {
        self.next_shared().await.map(SharedBatch::into_owned)
    }

    /// Does the same as [`Self::next`], without copying the changes if the client has several watchers of the shard.
    pub async fn next_shared(&mut self) -> Result<SharedBatch, WatchError> {
        loop {
            self.join();
            if self.feed.is_none() {
                self.open().await?;
            }
            let until = self.patience();
            let Some(feed) = &mut self.feed else { continue };
            match tokio::time::timeout_at(until, feed.next()).await {
                Ok(Next::Message(message)) => {
                    self.silent_until = None;
                    if let Some(batch) = self.take(message)? {
                        self.review_if_caught_up(batch.revision());
                        return Ok(batch);
                    }
                    self.elsewhere().await;
                }
                // The next feed begins with the missed message.
                Ok(Next::Missed | Next::Ended(End::Moved)) => {
                    (self.feed, self.failed) = (None, None);
                }
                Ok(Next::Ended(End::Closed)) | Err(_) => self.elsewhere().await,
                Ok(Next::Ended(End::Failed(status))) => {
                    let node = feed.node();
                    self.check_compacted(&status, node)?;
                    self.elsewhere().await;
                }
            }
        }
    }

    /// Skips changes that were seen before. Returns `None` if the feed has a gap here and has to be reopened.
    fn take(&mut self, message: Arc<FeedMessage>) -> Result<Option<SharedBatch>, WatchError> {
        if self.skip_old_cluster(self.after, message.revision) {
            self.feed = None;
            return Ok(None);
        }

        let start = message.changes.iter().take_while(|it| it.revision <= self.after).count();
        let mut range = start..start;
        for change in &message.changes[start..] {
            if change.revision != self.after + 1 {
                break;
            }
            self.after = change.revision;
            range.end += 1;
        }
        if !range.is_empty() {
            self.has_more();
        }
        if range.end == message.changes.len() && message.last.is_none_or(|it| it <= self.after) {
            return Ok(Some(SharedBatch { revision: message.revision, message, range }));
        }
        self.leave();
        if !range.is_empty() {
            // Not the sender's revision: the changes after the gap have not been seen.
            return Ok(Some(SharedBatch { revision: self.after, message, range }));
        }
        match message.unreadable.iter().find(|(revision, _)| *revision == self.after + 1) {
            Some((_, error)) => Err(error.clone().into()),
            None => Ok(None),
        }
    }

    /// Checks in the background that the feed comes from the preferred replica, if that is due. `newest` is the
    /// revision of the feed's node.
    fn review_if_caught_up(&self, newest: u64) {
        let feed = self.feed.as_ref().filter(|_| self.after >= newest);
        if let Some(review) = feed.and_then(Follower::take_review) {
            tokio::spawn(self.client.clone().review_feed(review));
        }
    }

    const fn key(&self) -> FeedKey {
        FeedKey { shard: self.shard.0, keeps_encoded: self.encoded }
    }

    /// Returns true if the changes after `revision` are from before the last restore of a shard at `newest`, and not
    /// wanted. The next request is then for a skipped revision, which nodes answer with the new cluster's first one.
    fn skip_old_cluster(&mut self, revision: u64, newest: u64) -> bool {
        let is_skipped = !self.crosses_restores && restores(revision) < restores(newest);
        if is_skipped {
            self.skipped = Some(skipped_before(newest));
        }
        is_skipped
    }

    /// Returns the revision after which the feed is requested.
    fn start(&self) -> u64 {
        self.skipped.unwrap_or(self.after)
    }

    fn patience(&mut self) -> Instant {
        *self.silent_until.get_or_insert_with(|| Instant::now() + SILENCE_MAX)
    }

    /// Joins the feed that other watchers of this client share, if it has the next change.
    fn join(&mut self) {
        let feeds = self.client.shared_feeds();
        let other = feeds.join(self.key(), self.start(), self.feed.as_ref());
        self.feed = other.or_else(|| self.feed.take());
    }

    async fn open(&mut self) -> Result<(), WatchError> {
        let map = self.client.shard_map();
        let node = self.client.feed_node(&map, self.key(), self.failed);
        let node = node.ok_or(WatchError::NoShard(self.shard.0))?;
        let request = v1::WatchRequest { shard: self.shard.0, after: self.start() };
        let connection = Arc::clone(&node.connection);
        let opened = tokio::time::timeout_at(self.patience(), connection.watch(request)).await;
        match opened {
            Ok(Ok(feed)) => {
                (self.silent_until, self.failed) = (None, None);
                let feeds = self.client.shared_feeds();
                self.feed = Some(feeds.open(self.key(), self.start(), node.id, connection, feed));
                return Ok(());
            }
            Ok(Err(status)) => {
                self.check_compacted(&status, node.id)?;
                if status.code() == Code::NotFound {
                    self.client.refetch(&map).await;
                }
            }
            Err(_) => {}
        }
        self.failed = Some(node.id);
        let shard = self.shard.0 as usize;
        self.client.search_if_unreachable(&map, shard);
        self.elsewhere().await;
        map.denial(shard)
            .map_or(Ok(()), |cause| Err(WatchError::Unreadable(format!("access denied: {cause}"))))
    }

    /// Notes that some replica has the next change.
    fn has_more(&mut self) {
        if self.compacted_since.take().is_some() {
            (self.compacted, self.oldest) = (BTreeSet::new(), None);
        }
    }

    /// Returns an error only if each replica says that the next change is gone, or if the others have been silent for
    /// long. A replica that got its state from a snapshot has none of the feed before it, but another may.
    fn check_compacted(&mut self, status: &Status, from: NodeId) -> Result<(), WatchError> {
        if FailureCode::of(status) != Some(FailureCode::FeedCompacted) {
            return Ok(());
        }
        let revision = |key: &str| status.metadata().get(key)?.to_str().ok()?.parse::<u64>().ok();
        let (oldest, newest) = (revision(OLDEST_REVISION_KEY), revision(NEWEST_REVISION_KEY));
        if oldest.zip(newest).is_some_and(|(oldest, newest)| self.skip_old_cluster(oldest, newest))
        {
            return Ok(());
        }

        // All replicas have the same restores, so one answer is enough.
        if self.crosses_restores
            && status.metadata().contains_key(RESTORE_GAP_KEY)
            && let Some(began) = oldest
        {
            self.after = self.after.max(began);
            self.has_more();
            return Ok(());
        }

        self.oldest = self.oldest.into_iter().chain(oldest).min();
        let since = *self.compacted_since.get_or_insert_with(Instant::now);
        let map = self.client.shard_map();
        let nodes = map.replicas(self.shard.0).unwrap_or_default();
        self.compacted.insert(from);
        let told = nodes.iter().all(|node| self.compacted.contains(&node.id));
        if !told && since.elapsed() < ABSENCE_MAX {
            return Ok(());
        }
        let oldest = self.oldest;
        self.has_more();
        Err(WatchError::Compacted { oldest })
    }

    /// Ends the feed for all watchers, since it is silent or has a gap.
    fn leave(&mut self) {
        if let Some(feed) = self.feed.take() {
            self.failed = Some(feed.node());
            feed.end();
        }
    }

    /// Leaves this replica for the next, with a pause: a node that is stopping ends every feed at
    /// once, and asking it again without rest would only keep it busy.
    async fn elsewhere(&mut self) {
        self.leave();
        self.silent_until = None;
        tokio::time::sleep(PAUSE).await;
    }
}

impl From<Unreadable> for WatchError {
    fn from(error: Unreadable) -> Self {
        Self::Unreadable(error.to_string())
    }
}

impl Change {
    /// Decodes a change that was kept as received.
    pub fn decode(encoded: &[u8]) -> Result<Self, WatchError> {
        let change = v1::Change::decode(encoded)
            .map_err(|error| WatchError::Unreadable(error.to_string()))?;
        Ok(read(change, Some(encoded.to_vec()))?)
    }
}
