//! Faults that never end, and the sales that the majority must still make.
//!
//! Invariants:
//! - Every shard keeps a majority of replicas that reach one another, if its placement respects the zones.
//! - Only paths between nodes are cut. Clients still reach a node that is cut off, and must find the majority.
//! - The rest of the run, with its final reads, happens under the fault.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::{CLUSTER, Client, Error, key};
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_checker::Violation;
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_workload::stage::{self, PRICE};
use rowlock_proto::{EventId, NodeId, ShardId, UserId};

use super::parts::script::{ask, cash};
use super::plan::Kind;
use super::world::{Shape, World};

const CHECK: &str = "majority";
/// Seats that each shard must sell. Every client gets a turn.
const SALES: u32 = 12;
const PAUSE: Duration = Duration::from_millis(500);
/// Longest time for all of them. Each client may first wait in vain for a node that is gone.
const SALES_MAX: Duration = Duration::from_secs(30);
const HOLD_TTL_MS: u64 = 60_000;

/// The damage that is never repaired.
#[derive(Clone, Debug, Default)]
pub(super) struct Lasting {
    /// Nodes that need not catch up.
    pub victims: BTreeSet<NodeId>,
    are_down: bool,
    /// Longest duration of a victim's sync, or 0 if its disk is healthy.
    sync_us_max: u64,
    /// Directions, from one node to another, in which no connection can be opened. Answers still travel that way: real
    /// nodes close a connection whose pings get no answer, so losing those for good would cut both directions.
    pub cut: BTreeSet<(NodeId, NodeId)>,
}

impl Lasting {
    /// Plans a fault of `first`, and of its zone or the largest minority.
    pub(super) fn new(kind: Kind, shape: Shape, first: NodeId, random: &mut StdRng) -> Self {
        let others: Vec<NodeId> = (1..=shape.nodes).map(NodeId).filter(|&id| id != first).collect();
        let second = *others.choose(random).expect("a cluster has several nodes");
        if kind == Kind::LastingBridge {
            let cut = [(first, second), (second, first)].into();
            return Self { victims: [first, second].into(), cut, ..Self::default() };
        }
        let mut victims = BTreeSet::from_iter(shape.zone_with(first));
        victims.extend((shape.zones.is_none() && shape.replicas == 5).then_some(second));
        let (mut cut, is_outbound) = (BTreeSet::new(), random.random());
        for other in (1..=shape.nodes + 1).map(NodeId).filter(|id| !victims.contains(id)) {
            for &victim in &victims {
                if kind == Kind::LastingPartition {
                    cut.extend([(victim, other), (other, victim)]);
                } else if kind == Kind::LastingOneWay {
                    cut.insert(if is_outbound { (victim, other) } else { (other, victim) });
                }
            }
        }
        let is_slow = kind == Kind::LastingSlowDisk;
        let sync_us_max = if is_slow { random.random_range(200_000..3_000_000) } else { 0 };
        Self { victims, are_down: kind == Kind::LastingKill, sync_us_max, cut }
    }

    pub(super) fn has_begun(&self) -> bool {
        !self.victims.is_empty()
    }

    pub(super) fn keeps_down(&self, id: NodeId) -> bool {
        self.are_down && self.victims.contains(&id)
    }

    pub(super) fn sync_us_max(&self, id: NodeId) -> u64 {
        if self.victims.contains(&id) { self.sync_us_max } else { 0 }
    }
}

/// Cuts a node off from the others for good. Clients still reach it.
pub fn isolate(world: &World, id: NodeId) {
    let lasting = Lasting::new(Kind::LastingPartition, world.shape(), id, &mut world.random());
    *world.lasting() = lasting;
}

/// Opens an event in each shard, and sells its seats one by one.
pub async fn check_sales(world: &World, clients: &[Client], seed: u64, clock: Clock) -> Analysis {
    let mut random = StdRng::seed_from_u64(seed ^ 0x6c61_7374_696e);
    let shards = (0..clients[0].shard_count()).map(ShardId).map(|shard| {
        let event = stage::id_in(&clients[0], shard, || random.random());
        async move {
            let why = match tokio::time::timeout(SALES_MAX, sell_out(clients, event)).await {
                Ok(Ok(SALES)) => return None,
                Ok(Ok(sold)) => format!("{sold} are shown as sold"),
                Ok(Err(error)) => error.to_string(),
                Err(_) => format!("it took longer than {SALES_MAX:?}"),
            };
            let what =
                format!("shard {shard} did not sell {SALES} seats under a lasting fault: {why}");
            let replicas = world.nodes().into_iter().filter_map(|id| {
                let mut statuses = world.running(id)?.1.replica_statuses().into_iter();
                let status = statuses.find(|it| it.shard == shard)?;
                Some((format!("node {id}"), format!("{status:?}")))
            });
            Some(Violation::new(CHECK, what).at(clock.now_ns()).with_state(replicas))
        }
    });
    let results = join_all(shards).await;
    let mut found = Analysis::default();
    found.cases.count(CHECK, "shards", results.len());
    found.violations.extend(results.into_iter().flatten());
    found
}

/// Returns the number of seats that are sold in the end.
async fn sell_out(clients: &[Client], event: EventId) -> Result<u32, Error> {
    stage::publish_with_ttl(&clients[0], &stage::plain_map(SALES), HOLD_TTL_MS, event.0).await?;
    for (seat, client) in (0..SALES).zip(clients.iter().cycle()) {
        sell(client, event, seat).await?;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(ask(|| clients[0].event(event)).await?.value.counts.sold)
}

/// Holds a seat for a new user, and sells it for cash.
pub(super) async fn sell(client: &Client, event: EventId, seat: u32) -> Result<(), Error> {
    let (hold, confirm, seats) = (key::request_key(), key::request_key(), [seat]);
    let id = ask(|| client.hold(event, &seats, UserId(hold.0), hold)).await?.value.id;
    ask(|| client.confirm_direct(id, cash(PRICE), CLUSTER, confirm)).await.map(drop)
}
