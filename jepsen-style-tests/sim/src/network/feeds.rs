//! Transport of a change feed from a simulated node to a client: late, in order, and silent for as long as it is cut,
//! like a TCP connection.
//!
//! Invariant: tokio wakes the tasks that wait for changes of one replica in a random order. So each open feed
//! continues in a millisecond of its own, before anything that it does can be seen.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use rowlock_client::transport::{Feed, Status};
use rowlock_proto::{NodeId, ShardId, v1};
use tokio::sync::mpsc;

use crate::world::World;

/// Pause before a lost message is sent again.
const AGAIN: Duration = Duration::from_millis(200);
/// Messages that a node sends ahead of the reader.
const AHEAD_MAX: usize = 16;
/// Tag of feeds in the trace.
const TAG: u64 = 104;

/// A number that no other open feed has.
struct Turn {
    world: Arc<World>,
    number: u64,
}

impl Turn {
    fn take(world: &Arc<World>) -> Self {
        let mut taken = world.turns();
        let number = (1..).find(|number| !taken.contains(number)).unwrap_or(0);
        taken.insert(number);
        drop(taken);
        Self { world: Arc::clone(world), number }
    }

    /// Waits for this feed's own millisecond, in which no other feed continues.
    async fn wait(&self) {
        tokio::time::sleep(Duration::from_millis(self.number)).await;
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.world.turns().remove(&self.number);
    }
}

/// Opens a feed of `to` for a client beside `beside`.
pub(super) async fn open(
    world: Arc<World>,
    beside: NodeId,
    to: NodeId,
    request: v1::WatchRequest,
) -> Result<Feed, Status> {
    let way = world.delivery(beside, to, true);
    tokio::time::sleep(way.delay).await;
    if !way.arrives {
        // The caller has a timeout of its own.
        return std::future::pending().await;
    }
    let shard = ShardId(request.shard);
    let running = world.running(to).filter(|_| has(&world, to, shard));
    let (machine, node) = running.ok_or_else(|| Status::unavailable("no replica on this node"))?;
    let (sender, batches) = mpsc::channel(AHEAD_MAX);
    drop(tokio::spawn(machine.run(async move {
        let mut feed = match node.watch(request).await {
            Ok(feed) => feed,
            // The caller may have gone away, here and below.
            Err(status) => return drop(sender.send(Err(status)).await),
        };
        while let Some(batch) = feed.next().await {
            if sender.send(batch).await.is_err() {
                return;
            }
        }
    })));
    let turn = Turn::take(&world);
    Ok(Feed::new(stream::unfold((turn, batches), move |(turn, mut batches)| async move {
        let batch: Result<v1::WatchBatch, Status> = batches.recv().await?;
        if batch.as_ref().is_ok_and(|batch| batch.changes.is_empty())
            && !has(&turn.world, to, shard)
        {
            return None;
        }
        turn.wait().await;
        carry(&turn.world, to, beside).await;
        let revision = batch.as_ref().map_or(0, |batch| batch.revision);
        turn.world.trace(&[to.0, beside.0, TAG, revision]);
        Some((batch, (turn, batches)))
    })))
}

/// Returns true if the node is a member of the shard, or if nobody leads the shard. The spare machine has a replica
/// from the beginning, and a removed one stays where it was: a real node would answer for neither.
fn has(world: &World, id: NodeId, shard: ShardId) -> bool {
    let (leaders, members) = world.members(shard);
    leaders.is_empty() || members.iter().any(|(member, _)| *member == id)
}

/// Returns once a message has arrived, however many attempts that takes.
async fn carry(world: &World, from: NodeId, to: NodeId) {
    loop {
        let way = world.delivery(from, to, true);
        tokio::time::sleep(way.delay).await;
        if way.arrives {
            return;
        }
        tokio::time::sleep(AGAIN).await;
    }
}
