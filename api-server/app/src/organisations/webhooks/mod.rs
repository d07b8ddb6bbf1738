//! Outgoing webhooks: notify an organisation's systems of changes to its events.
//!
//! ```text
//!   change feed of a shard --> consumer `webhooks` --in order--> up-to-date endpoints
//!                                     '--Missed--> the organisation's record
//!                                                        '--> `retries` --in order--> lagging endpoints
//! ```
//!
//! Owns: the settings (`endpoints`, `concurrency`), which changes are sent (`reader`, `shop_messages`), immediate delivery (`dispatcher`), and retries
//! (`retries`, `pauses`). The messages, calls and signatures are in `webhook_sender`. Must not: affect sales.
//!
//! Invariants:
//! - A message has the same id and body however often it is sent, and whichever server sends it.
//! - An endpoint that wants several messages at once still gets those of one booking in order. After a failure it gets
//!   all again from the first that it has not accepted.
//! - Messages that an endpoint has not accepted are recorded before the consumer advances, so a server's crash loses
//!   nothing.
//! - An endpoint that is slow or unresponsive delays the other endpoints of a shard for a few seconds, and not again
//!   for a while: meanwhile it counts as lagging at once, and follows the feed at its own pace.
//! - A server that stops records its calls before it gives back a lease (`stop`). The dispatcher finishes its batch, and
//!   the retries begin no further call.

pub mod concurrency;
mod delivery;
pub(crate) mod disabling;
pub mod dispatcher;
pub mod endpoints;
mod pauses;
mod reader;
pub mod retries;
mod shop_messages;
mod stop;

use std::time::Duration;

use futures_util::FutureExt as _;
use rowlock_client::consume::Consumer;
use rowlock_client::types::ShardId;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::dispatcher::CONSUMER;
pub use self::dispatcher::Dispatcher;
pub use self::retries::{Backlog, Retries};
pub use self::stop::ANSWER_TIME_MAX;
use self::stop::Stop;
use crate::app::supervisor::supervise;
use crate::app::{App, fleet};

/// Duration of a lease: other servers take over from a dead process after this time.
const LEASE: Duration = Duration::from_secs(20);

/// The tasks that send webhooks. Dropping a set aborts its tasks.
#[derive(Debug, Default)]
pub struct Loops {
    /// These end after the stop, once the open calls are recorded.
    pub calls: JoinSet<()>,
    /// These end after `calls`, once the leases are given back.
    pub leases: JoinSet<()>,
}

/// Starts one dispatcher loop per shard, and one loop for retries. They run until `signal` is cancelled.
pub fn start(app: &App, signal: &CancellationToken) -> Loops {
    let mut loops = Loops::default();
    if app.webhooks.is_none() {
        return loops;
    }
    // Unique to this run of this process.
    let holder = format!("api-{}-{:016x}", std::process::id(), rand::random::<u64>());
    for shard in (0..app.inventory.shard_count()).map(ShardId) {
        let (name, holder) = (CONSUMER.to_owned(), holder.clone());
        let consumer = Consumer { name, holder, lease: LEASE };
        let (task_app, stop) = (app.clone(), Stop::new(signal));
        loops.calls.spawn(stop.clone().finish());
        loops.leases.spawn(supervise(app.clone(), CONSUMER, move |_| {
            consume_feed(task_app.clone(), shard, consumer.clone(), stop.clone()).boxed()
        }));
    }

    let consumer = Consumer { name: retries::CONSUMER.to_owned(), holder, lease: LEASE };
    let (task_app, stop) = (app.clone(), Stop::new(signal));
    loops.calls.spawn(stop.clone().finish());
    loops.leases.spawn(supervise(app.clone(), retries::CONSUMER, move |_| {
        retries::run(task_app.clone(), consumer.clone(), stop.clone()).boxed()
    }));
    loops
}

async fn consume_feed(app: App, shard: ShardId, consumer: Consumer, stop: Stop) {
    let mut dispatcher = Dispatcher::with_stop(app.clone(), stop.clone());
    fleet::consume(&app, shard, &consumer, &mut dispatcher, &stop.leave).await;
}
