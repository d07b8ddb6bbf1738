//! The loops that keep the search index in step with the shards: `feed` follows each shard, and `committer` commits in
//! batches. The feed also hands each change to the server's caches and broadcasters, and to the reconciler.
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
use crate::money::payment::reconcile::Reconciler;

/// Starts the tasks that follow every shard until `stop`. The returned handle completes after the last commit.
pub fn start(app: &App, reconciler: &Reconciler, stop: &CancellationToken) -> JoinHandle<()> {
    start_feeds(app, reconciler, stop);
    start_commits(app, stop)
}

/// Starts only the feeds. Their changes wait in the index's queue, where no search finds them.
pub fn start_feeds(app: &App, reconciler: &Reconciler, stop: &CancellationToken) {
    for event in app.index.events_with_holds() {
        reconciler.schedule_event_scan(event);
    }
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let (of, reconciler, stop) = (app.clone(), reconciler.clone(), stop.clone());
        tokio::spawn(supervise(app.clone(), "search", move |again| {
            feed::follow(of.clone(), shard, reconciler.clone(), stop.clone(), again).boxed()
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
