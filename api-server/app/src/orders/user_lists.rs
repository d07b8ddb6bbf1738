//! Keeps each user's list of bookings up to date. Each shard has one consumer, which runs on one API server at a time.

use std::time::Duration;

use futures_util::FutureExt as _;
use rowlock_client::consume::Consumer;
use rowlock_client::types::ShardId;
use rowlock_client::user_lists::{CONSUMER, UserLists};
use rowlock_proto::version::ClusterVersion;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::app::supervisor::supervise;
use crate::app::{App, fleet};

/// Duration of a lease: other servers take over from a dead process after this time.
const LEASE: Duration = Duration::from_secs(20);

/// Starts one consumer loop per shard. Each loop releases its lease when `stop` is cancelled.
pub fn start(app: &App, stop: &CancellationToken) -> JoinSet<()> {
    // The name is unique to this run of this process. It ends with the newest version that this server supports, because
    // nodes report a holder without one as an outdated API server.
    let version = ClusterVersion::NEWEST.number();
    let holder = format!("api-{}-{:016x}-v{version}", std::process::id(), rand::random::<u64>());
    let consumer = Consumer { name: CONSUMER.to_owned(), holder, lease: LEASE };

    let mut loops = JoinSet::new();
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let (task_app, consumer, stop) = (app.clone(), consumer.clone(), stop.clone());
        loops.spawn(supervise(app.clone(), CONSUMER, move |_| {
            keep_lists_of_shard(task_app.clone(), shard, consumer.clone(), stop.clone()).boxed()
        }));
    }
    loops
}

async fn keep_lists_of_shard(
    app: App,
    shard: ShardId,
    consumer: Consumer,
    stop: CancellationToken,
) {
    let mut lists = UserLists::new(app.inventory.clone());
    fleet::consume(&app, shard, &consumer, &mut lists, &stop).await;
}
