//! One feed of a shard for all watchers of a client, so that a node sends each change once to each process.
//!
//! A watcher that wants the next message reads it from the node, converts it and keeps it for the others: there is no
//! task that could lag, and a watcher that is slow holds up nobody. One that falls behind what is kept, or was further
//! ahead, follows a feed of its own, and joins the others' as soon as that has what it needs next.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use rowlock_proto::NodeId;
use tokio::time::Instant;
use tonic::Status;

use crate::transport::feed_message::FeedMessage;
use crate::transport::link::{Feed, Link};

/// Largest number of changes kept for watchers that have not read them yet. A heartbeat counts as one.
const KEPT_CHANGES_MAX: usize = 4096;
/// Time between two checks that a feed comes from the preferred replica: see `feed_balance.rs`.
const REVIEW_INTERVAL: Duration = Duration::from_secs(10);

/// Watchers with equal keys can share a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FeedKey {
    pub(crate) shard: u32,
    /// True if changes keep their encoded bytes, which costs too much to do for every watcher.
    pub(crate) keeps_encoded: bool,
}

/// The feeds that watchers share.
#[derive(Debug, Default)]
pub(crate) struct SharedFeeds(Mutex<BTreeMap<FeedKey, Weak<SharedFeed>>>);

impl SharedFeeds {
    /// Joins the shared feed, if it has or will have all changes after `after`. Returns `None` also if `current` is
    /// already on that feed.
    pub(crate) fn join(
        &self,
        key: FeedKey,
        after: u64,
        current: Option<&Follower>,
    ) -> Option<Follower> {
        let feed = lock(&self.0).get(&key)?.upgrade()?;
        if current.is_some_and(|current| Arc::ptr_eq(&current.feed, &feed)) {
            return None;
        }
        let next = lock(&feed.kept).position(after)?;
        Some(Follower { feed, next })
    }

    /// Returns the node of the shared feed, unless that has ended.
    pub(crate) fn node(&self, key: FeedKey) -> Option<NodeId> {
        let feed = lock(&self.0).get(&key)?.upgrade()?;
        let is_open = lock(&feed.kept).ended.is_none();
        is_open.then_some(feed.node)
    }

    /// Follows a feed that `node` has just begun after the revision `after`. It becomes the shared feed if it is ahead
    /// of the previous one.
    pub(crate) fn open(
        &self,
        key: FeedKey,
        after: u64,
        node: NodeId,
        link: Arc<Link>,
        feed: Feed,
    ) -> Follower {
        let kept = Mutex::new(Kept { after, newest: after, ..Kept::default() });
        let reading = tokio::sync::Mutex::new(feed);
        let review_at = Mutex::new(Instant::now() + REVIEW_INTERVAL);
        let feed = Arc::new(SharedFeed { key, node, _link: link, reading, kept, review_at });
        let mut feeds = lock(&self.0);
        let known = feeds.get(&key).and_then(Weak::upgrade);
        if known.is_none_or(|known| lock(&known.kept).is_behind(after)) {
            feeds.insert(key, Arc::downgrade(&feed));
        }
        Follower { feed, next: 0 }
    }
}

#[derive(Debug)]
struct SharedFeed {
    key: FeedKey,
    node: NodeId,
    // Keeps the connection open: the feed ends with it.
    _link: Arc<Link>,
    /// Locked by the watcher that reads the next message.
    reading: tokio::sync::Mutex<Feed>,
    kept: Mutex<Kept>,
    review_at: Mutex<Instant>,
}

/// The reason why a feed has no more messages.
#[derive(Clone, Debug)]
pub(crate) enum End {
    /// The node ended the feed without a reason, or was silent, or left a gap.
    Closed,
    Failed(Status),
    /// The feed is sound, but is to continue at the preferred replica.
    Moved,
}

/// A feed that is due for a check of its replica.
#[derive(Debug)]
pub(crate) struct Review {
    pub(crate) shard: u32,
    pub(crate) node: NodeId,
    feed: Weak<SharedFeed>,
}

impl Review {
    /// Ends the feed. A watcher that is waiting for a message still gets it, so none is delayed.
    pub(crate) fn move_feed(self) {
        if let Some(feed) = self.feed.upgrade() {
            lock(&feed.kept).ended.get_or_insert(End::Moved);
        }
    }
}

/// The last messages.
#[derive(Debug, Default)]
struct Kept {
    messages: VecDeque<Arc<FeedMessage>>,
    /// Number of the oldest kept message, counted from the beginning of the feed.
    first: u64,
    changes: usize,
    /// Changes up to this revision are no longer kept.
    after: u64,
    newest: u64,
    ended: Option<End>,
}

impl Kept {
    /// Number of the next message for someone who has the changes up to `after`.
    fn position(&self, after: u64) -> Option<u64> {
        if self.ended.is_some() || after < self.after || after > self.newest {
            return None;
        }
        let known = |message: &&Arc<FeedMessage>| message.last.is_none_or(|last| last <= after);
        Some(self.first + self.messages.iter().take_while(known).count() as u64)
    }

    fn is_behind(&self, after: u64) -> bool {
        self.ended.is_some() || self.newest < after
    }

    fn push(&mut self, message: FeedMessage) {
        self.newest = message.last.unwrap_or(self.newest);
        self.changes += message.changes.len().max(1);
        self.messages.push_back(Arc::new(message));
        // The newest stays, whatever its size: somebody is about to take it.
        while self.changes > KEPT_CHANGES_MAX && self.messages.len() > 1 {
            self.forget_oldest();
        }
    }

    fn forget_oldest(&mut self) {
        if let Some(oldest) = self.messages.pop_front() {
            self.first += 1;
            self.changes -= oldest.changes.len().max(1);
            self.after = oldest.last.unwrap_or(self.after);
        }
    }
}

/// One watcher's place in a feed.
#[derive(Debug)]
pub(crate) struct Follower {
    feed: Arc<SharedFeed>,
    next: u64,
}

/// The next message of a feed, or the reason why there is none.
#[derive(Debug)]
pub(crate) enum Next {
    Message(Arc<FeedMessage>),
    /// The message has come, but is no longer kept.
    Missed,
    Ended(End),
}

impl Follower {
    /// The node that the feed comes from.
    pub(crate) fn node(&self) -> NodeId {
        self.feed.node
    }

    /// Ends the feed for all its watchers, because it is silent or has a gap.
    pub(crate) fn end(self) {
        lock(&self.feed.kept).ended.get_or_insert(End::Closed);
    }

    /// Returns the feed's review if it is due. Only one of the feed's watchers gets it.
    pub(crate) fn take_review(&self) -> Option<Review> {
        let now = Instant::now();
        let mut review_at = lock(&self.feed.review_at);
        if now < *review_at {
            return None;
        }

        *review_at = now + REVIEW_INTERVAL;
        let feed = Arc::downgrade(&self.feed);
        Some(Review { shard: self.feed.key.shard, node: self.feed.node, feed })
    }

    /// Waits for the next message. Safe to cancel.
    pub(crate) async fn next(&mut self) -> Next {
        let Self { feed, next } = self;
        if let Some(kept) = take_kept(feed, next) {
            return kept;
        }
        let mut reading = feed.reading.lock().await;
        // Another watcher may have read the message while this one waited for the lock.
        if let Some(kept) = take_kept(feed, next) {
            return kept;
        }
        let convert = |wire| FeedMessage::new(wire, feed.key.keeps_encoded);
        let read = reading.next().await.and_then(|wire| wire.map(convert).transpose());
        {
            let mut kept = lock(&feed.kept);
            match read {
                Ok(Some(message)) => kept.push(message),
                Ok(None) => kept.ended = Some(End::Closed),
                Err(status) => kept.ended = Some(End::Failed(status)),
            }
        }
        // The message that was just read, or the end of the feed, is recorded now.
        take_kept(feed, next).unwrap_or(Next::Missed)
    }
}

/// Returns message number `next` if it has been read, and advances `next`.
fn take_kept(feed: &Arc<SharedFeed>, next: &mut u64) -> Option<Next> {
    let mut kept = lock(&feed.kept);
    if *next < kept.first {
        return Some(Next::Missed);
    }
    let at = usize::try_from(*next - kept.first).ok()?;
    let Some(message) = kept.messages.get(at).cloned() else {
        return kept.ended.clone().map(Next::Ended);
    };
    *next += 1;
    // No other watcher needs these messages. One that joins now waits for the lock, and sees only those that are left.
    while Arc::strong_count(feed) == 1 && kept.first < *next {
        kept.forget_oldest();
    }
    Some(Next::Message(message))
}

/// Nothing that can panic runs under these locks.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
