//! A disk loses synced writes, at the one moment at which that can sell a seat twice.
//!
//! ```text
//! laggards   killed ...................... started ---------------------------
//! victim     ------ a seat is sold, killed, started without that sale
//! witnesses  ------ a seat is sold, killed ........................ started --
//!                                           the seat is asked for again
//! ```
//!
//! The laggards and the victim are a majority in which nobody has the sale. So the victim must refuse to start, and the
//! shard must wait for a witness.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rowlock_client::Client;
use rowlock_jepsen_workload::stage;
use rowlock_proto::{EventId, NodeId, ShardId};
use rowlock_raft_store::engine::Engine as _;
use rowlock_raft_store::engine::memory::Surviving;
use tokio::time::{sleep, timeout};

use super::lasting::sell;
use super::world::World;

/// Longest time for each sale, an election included.
pub(super) const SALE_MAX: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(100);
const HOLD_TTL_MS: u64 = 60_000;
const SEAT: u32 = 0;

/// Plays the schedule on one shard. Returns false if nothing was lost, since the shard made no first sale in time.
pub(super) async fn play(world: &Arc<World>, random: &mut StdRng) -> bool {
    let shard = ShardId(random.random_range(0..world.shape().shards));
    let Ok(mut voters) = timeout(SALE_MAX, all_voters(world, shard)).await else { return false };
    voters.shuffle(random);
    let (laggards, majority) = voters.split_at(voters.len() / 2);
    let victim = majority[0];

    let Ok(client) = super::client(world, world.spare(), random.random()).await else {
        return false;
    };
    let event = stage::id_in(&client, shard, || random.random());

    laggards.iter().for_each(|&id| world.kill(id));
    let first_sale = timeout(SALE_MAX, Box::pin(open_and_sell(world, &client, event, victim)));
    let Ok(Some(sequence_before_sale)) = first_sale.await else {
        start(world, laggards).await;
        return false;
    };

    majority.iter().for_each(|&id| world.kill(id));
    world.lose_writes_after(victim, sequence_before_sale);
    start(world, laggards).await;
    start(world, &[victim]).await;

    let second_sale = timeout(SALE_MAX, Box::pin(sell(&client, event, SEAT))).await;
    if matches!(second_sale, Ok(Ok(()))) {
        world.find(format!(
            "seat {SEAT} of event {event} was sold twice after node {victim} lost synced writes"
        ));
    } else if world.lost() != Some(victim) {
        world.find(format!("node {victim} did not notice that it lost synced writes"));
    }

    start(world, majority).await;
    true
}

/// Waits until the shard has a leader and all its voters run, and returns them.
async fn all_voters(world: &World, shard: ShardId) -> Vec<NodeId> {
    loop {
        let (_, members) = world.members(shard);
        if members.len() == world.shape().replicas as usize {
            return members.into_iter().map(|(id, _)| id).collect();
        }
        sleep(POLL).await;
    }
}

/// Returns the sequence number that the victim's disk had between the event's creation and the sale.
async fn open_and_sell(
    world: &World,
    client: &Client,
    event: EventId,
    victim: NodeId,
) -> Option<u64> {
    stage::publish_with_ttl(client, &stage::plain_map(1), HOLD_TTL_MS, event.0).await.ok()?;
    let sequence = world.engine(victim).sequence();
    sell(client, event, SEAT).await.ok()?;
    Some(sequence)
}

async fn start(world: &Arc<World>, nodes: &[NodeId]) {
    for &id in nodes {
        world.start(id, Surviving::Everything).await;
    }
}
