//! Liveness soon after the last fault: each shard takes a hold, has one leader whom all its replicas follow, and no
//! replica is behind what any had applied when the faults ended.
//!
//! Owns: an event in each shard that nobody else changes, and the waiting. Must not: repair anything.
//!
//! Invariant: the time counts from the end of the faults, whatever has to be started or replaced after it. Only the
//! agreement of replicas is not checked while the spare machine takes a place: that has a time limit of its own, and
//! shards serve meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join, join_all};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::{Client, Error};
use rowlock_jepsen_workload::retry::insist;
use rowlock_jepsen_workload::stage;
use rowlock_node::simulated::ReplicaStatus;
use rowlock_proto::{EventId, NodeId, RequestKey, ShardId, UserId};
use tokio::time::Instant;

use super::world::World;

/// Longest time from the end of all faults until each shard has one leader and serves.
pub const SETTLE_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(50);

/// An event in each shard, each with one seat.
#[derive(Debug)]
pub struct Probe(pub(super) Vec<(ShardId, EventId)>);

impl Probe {
    /// Opens the events, before anything is broken.
    pub async fn open(client: &Client, seed: u64) -> Result<Self, Error> {
        let mut random = StdRng::seed_from_u64(seed ^ 0x6c69_7665_0000);
        let mut events = Vec::new();
        for shard in (0..client.shard_count()).map(ShardId) {
            let event = stage::id_in(client, shard, || random.random());
            events.push((shard, stage::publish(client, &stage::plain_map(1), event.0).await?));
        }
        Ok(Self(events))
    }

    /// Waits until the cluster has recovered, and reports what did not recover in time. Faults ended at `calm`;
    /// `replacing` ends once no machine has to be replaced any more, and returns true if any had to be.
    pub async fn settle(
        &self,
        world: &World,
        client: &Client,
        calm: Instant,
        replacing: impl Future<Output = bool>,
    ) {
        let deadline = calm + SETTLE_MAX;
        let known = applied(world);
        let replaced = async { replacing.await.then(Instant::now) };
        let (served, replaced) = join(self.served(client, deadline), replaced).await;
        let deadline = replaced.map_or(deadline, |replaced| replaced + SETTLE_MAX);
        let led = led(world, &known, deadline).await;
        for what in served.err().into_iter().chain(led.err()) {
            world.find(format!("not recovered {SETTLE_MAX:?} after the last fault: {what}"));
        }
    }

    /// Places a hold in each shard, and reads there.
    async fn served(&self, client: &Client, deadline: Instant) -> Result<(), String> {
        let shards = self.0.iter().map(|&(shard, event)| async move {
            // Must differ from the keys that made the event, which follow its id.
            let (user, key) = (UserId(!event.0), RequestKey(!event.0));
            let asked = async {
                insist(deadline, || client.hold(event, &[0], user, key)).await?;
                insist(deadline, || client.seats(event)).await
            };
            match tokio::time::timeout_at(deadline, asked).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(error)) => Err(format!("shard {shard} does not serve: {error}")),
                Err(_) => Err(format!("shard {shard} does not serve")),
            }
        });
        join_all(shards).await.into_iter().collect()
    }
}

/// Highest index that any replica of each shard has applied.
type Known = BTreeMap<ShardId, Option<u64>>;

fn applied(world: &World) -> Known {
    let running = world.nodes().into_iter().filter_map(|id| world.running(id));
    let mut known = Known::new();
    for standing in running.flat_map(|(_, node)| node.replica_statuses()) {
        let most = known.entry(standing.shard).or_default();
        *most = standing.applied.max(*most);
    }
    known
}

/// Waits until each shard has one leader that all its replicas follow, and all have applied what is in `known`.
async fn led(world: &World, known: &Known, deadline: Instant) -> Result<(), String> {
    loop {
        match one_leader_each(world).or_else(|| behind(world, known)) {
            None => return Ok(()),
            Some(what) if Instant::now() >= deadline => return Err(what),
            Some(_) => tokio::time::sleep(PAUSE).await,
        }
    }
}

fn behind(world: &World, known: &Known) -> Option<String> {
    known.iter().find_map(|(&shard, known)| {
        let members = world.healthy_members(shard);
        let (id, late) = members.iter().find(|(_, standing)| standing.applied < *known)?;
        let applied = late.applied;
        Some(format!("node {id} lags in shard {shard}: applied {applied:?}, expected {known:?}"))
    })
}

fn one_leader_each(world: &World) -> Option<String> {
    let victims = world.lasting().victims.clone();
    let is_missing = |id: &_| world.running(*id).is_none() && !victims.contains(id);
    if let Some(id) = world.nodes().into_iter().find(is_missing) {
        return Some(format!("node {id} does not run"));
    }
    for shard in (0..world.shape().shards).map(ShardId) {
        let ((mut leaders, all), members) = (world.members(shard), world.healthy_members(shard));
        let term = members.first().map(|(_, standing)| standing.term);
        leaders.retain(|&id| !victims.contains(&id) || is_current_leader(id, term, &all));

        let mut terms: Vec<u64> = members.iter().map(|(_, standing)| standing.term).collect();
        terms.dedup();
        if leaders.len() != 1 || terms.len() != 1 {
            return Some(format!(
                "shard {shard} has no agreed leader: {leaders:?} in terms {terms:?}"
            ));
        }
    }
    None
}

/// Returns true if node `id` leads in this term, and none of `voters` has deposed it.
///
/// A victim of a lasting fault may never hear that it was deposed. That can happen within its own term, since a term's
/// leader gives way to one with a higher id.
pub fn is_current_leader(
    id: NodeId,
    term: Option<u64>,
    voters: &[(NodeId, ReplicaStatus)],
) -> bool {
    let leaders = voters.iter().filter(|(_, it)| it.leads && Some(it.term) == term);
    leaders.max_by_key(|(_, it)| it.replica).is_some_and(|(newest, _)| *newest == id)
}
