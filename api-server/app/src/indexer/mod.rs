//! The loops that keep the search index in step with the shards: `feed` follows each shard, and `committer` commits in
//! batches. The feed also hands each change to the server's caches and broadcasters, and to its payment quota.
//!
//! Invariant: the feed position stored on disk never passes a change that the stored documents lack (`pending`).

mod committer;
mod feed;
pub mod pending;

use futures_util::FutureExt as _;
use rowlock_client::types::ShardId;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::app::App;
use crate::app::supervisor::supervise;

/// Starts the tasks that follow every shard until `stop`. The returned handle completes after the last commit.
pub fn start(app: &App, stop: &CancellationToken) -> JoinHandle<()> {
    start_feeds(app, stop);
    start_commits(app, stop)
}

/// Starts only the feeds. Their changes wait in the index's queue, where no search finds them.
pub fn start_feeds(app: &App, stop: &CancellationToken) {
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let (of, stop) = (app.clone(), stop.clone());
        tokio::spawn(supervise(app.clone(), "search", move |again| {
            feed::follow(of.clone(), shard, stop.clone(), again).boxed()
        }));
    }
}

/// Starts only the commits. The returned handle completes after the last one.
pub fn start_commits(app: &App, stop: &CancellationToken) -> JoinHandle<()> {
    let (of, stop) = (app.clone(), stop.clone());
    tokio::spawn(supervise(app.clone(), "search-commits", move |_| {
        committer::run(of.clone(), stop.clone()).boxed()
    }))
}
