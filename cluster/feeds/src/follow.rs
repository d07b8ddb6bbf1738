//! Follows the feeds of all shards as a named consumer, until it is stopped or all changes from before the start are
//! done.

use std::fmt::Display;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use rowlock_client::Client;
use rowlock_client::consume::{Consumer, Handle};
use rowlock_client::types::{Change, ShardId};
use rowlock_proto::backup::changes_between;
use tokio::sync::{Notify, watch};

/// Time until others take over from a process that is gone.
const LEASE: Duration = Duration::from_secs(15);

/// Work on the changes of one shard.
pub trait Work: Send {
    /// True if it gets the changes that a restore has kept, some of which it may have got from the old cluster.
    const CROSSES_RESTORES: bool = true;

    /// Deals with changes that follow one another. After a failure, or a restart, the last ones may come again.
    fn changes(
        &mut self,
        shard: ShardId,
        changes: &[Change],
    ) -> impl Future<Output = anyhow::Result<()>> + Send;

    /// The changes between these revisions are gone from the feed.
    fn missed(&mut self, shard: ShardId, after: u64, until: u64);
}

/// Name of the consumer, and the changes that it follows.
#[derive(Clone, Copy, Debug)]
pub struct Subscription<'a> {
    /// Name of the consumer for which shards keep their feeds.
    pub name: &'a str,
    /// A new consumer begins after this revision; `None`: with the next change.
    pub begin: Option<u64>,
    /// Ends once all changes from before the start are done.
    pub once: bool,
}

/// Work that was done for one shard, and the newest change that was dealt with.
#[derive(Debug)]
pub struct Followed<W> {
    pub shard: ShardId,
    pub revision: u64,
    pub work: W,
}

/// Works for all shards at once. `begin` makes a worker for each.
pub async fn follow<W: Work>(
    client: &Client,
    subscription: Subscription<'_>,
    stop: &watch::Sender<bool>,
    mut begin: impl FnMut(ShardId) -> anyhow::Result<W>,
) -> anyhow::Result<Vec<Followed<W>>> {
    let holder = format!("rowctl-{}-{:016x}", std::process::id(), rand::random::<u64>());
    let consumer = Consumer { name: subscription.name.to_owned(), holder, lease: LEASE };
    let mut followers = Vec::new();
    for shard in (0..client.shard_count()).map(ShardId) {
        let work = begin(shard)?;
        let registered =
            client.register_consumer(shard, subscription.name, subscription.begin).await;
        let registered = registered.context("register the feed consumer")?;
        followers.push(Follower {
            followed: Followed { shard, revision: registered.value.position, work },
            until: subscription.once.then_some(registered.at.revision),
            done: Arc::new(Notify::new()),
        });
    }
    let all = followers.iter_mut().map(|follower| run(client, follower, &consumer, stop));
    futures_util::future::join_all(all).await;
    Ok(followers.into_iter().map(|follower| follower.followed).collect())
}

async fn run<W: Work>(
    client: &Client,
    follower: &mut Follower<W>,
    consumer: &Consumer,
    stop: &watch::Sender<bool>,
) {
    if follower.is_done() {
        return;
    }
    let (done, mut stopped) = (Arc::clone(&follower.done), stop.subscribe());
    let end = async move {
        tokio::select! {
            () = done.notified() => {}
            _ = stopped.wait_for(|&stop| stop) => {}
        }
    };
    // Boxed, since there is one for each shard.
    Box::pin(client.consume(follower.followed.shard, consumer, follower, end)).await;
}

struct Follower<W> {
    followed: Followed<W>,
    /// Last revision that is wanted; `None`: new changes are wanted, too.
    until: Option<u64>,
    /// Notified once nothing more is wanted.
    done: Arc<Notify>,
}

impl<W> Follower<W> {
    fn is_done(&self) -> bool {
        self.until.is_some_and(|until| self.followed.revision >= until)
    }

    fn reached(&mut self, revision: u64) {
        self.followed.revision = revision;
        if self.is_done() {
            self.done.notify_one();
        }
    }
}

/// Error of a step, shown with all its causes, because it ends up in a log.
struct Failure(anyhow::Error);

impl Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:#}", self.0)
    }
}

impl<W: Work> Handle for Follower<W> {
    type Error = Failure;

    const BEGIN: Option<u64> = None;
    const CROSSES_RESTORES: bool = W::CROSSES_RESTORES;
    /// Largest step. Small, since a step may come again after a failure.
    const STEP_MAX: usize = 512;

    async fn changes(&mut self, shard: ShardId, changes: &[Change]) -> Result<(), Failure> {
        self.followed.work.changes(shard, changes).await.map_err(Failure)?;
        if let Some(last) = changes.last() {
            self.reached(last.revision);
        }
        Ok(())
    }

    async fn restored(&mut self, _: ShardId, began: u64) -> Result<(), Failure> {
        self.reached(began);
        Ok(())
    }

    /// The cluster can't give back changes that are gone; an archive of the feed may have them.
    async fn read_anew(&mut self, shard: ShardId, oldest: Option<u64>) -> Result<u64, Failure> {
        let oldest =
            oldest.context("no node reported the oldest revision of the feed").map_err(Failure)?;
        let after = self.followed.revision;
        if oldest > after {
            if changes_between(after, oldest) > 0 {
                self.followed.work.missed(shard, after, oldest);
            }
            self.reached(oldest);
        }
        Ok(self.followed.revision)
    }
}
