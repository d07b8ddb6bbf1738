//! A rolling upgrade: the operator who finalises it, and callers who want its features too early.
//!
//! The plan's steps restart the nodes with other programs. A node with the earlier program halts at any command or
//! record of the newest version, and the observer reports every halt.
//!
//! Invariants:
//! - A shard takes no command of a later version before a node requires that version.
//! - Once a shard has taken such a command, it never answers `upgrade-not-finalized` again.
//! - When the faults are over, every shard can be raised, unless a machine was lost.

use std::sync::Arc;
use std::time::Duration;

use rowlock_client::{CLUSTER, Client, Error};
use rowlock_jepsen_workload::stage;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{ErrorCode, EventId, RequestKey, ShardId};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::liveness::SETTLE_MAX;
use super::world::World;

const COMMAND_PAUSE: Duration = Duration::from_millis(150);
const FINALIZE_PAUSE: Duration = Duration::from_millis(100);
/// Timeout of a call to a node, which may be paused or lose its power meanwhile.
const RAISE_WAIT_MAX: Duration = Duration::from_secs(8);
/// No cancellation becomes due within a run, even if clocks jump.
const GRACE_MS: u64 = 3_600_000;

/// The tasks of an upgrade. They end when this is dropped.
#[derive(Debug)]
pub(super) struct Upgrade(JoinSet<()>);

impl Upgrade {
    /// Starts a caller in each shard, and an operator who tries to finalise from `finalize_from` on.
    pub(super) async fn start(
        world: &Arc<World>,
        client: &Client,
        finalize_from: Instant,
    ) -> Result<Self, Error> {
        let mut tasks = JoinSet::new();
        for shard in shards(world) {
            let event = stage::id_in(client, shard, || rand::RngExt::random(&mut *world.random()));
            let event = stage::publish(client, &stage::plain_map(1), event.0).await?;
            tasks.spawn(use_new_commands(Arc::clone(world), client.clone(), shard, event));
        }
        let world = Arc::clone(world);
        tasks.spawn(async move {
            tokio::time::sleep_until(finalize_from).await;
            while !finalize(&world).await {
                tokio::time::sleep(FINALIZE_PAUSE).await;
            }
        });
        Ok(Self(tasks))
    }

    /// Waits until every shard is raised, and ends the tasks. Returns true if it was.
    pub(super) async fn finish(mut self, world: &World, client: &Client) -> bool {
        // A lost machine stays in the simulated map, and no version is raised while a node is down.
        let is_possible = world.lost().is_none();
        let deadline = Instant::now() + SETTLE_MAX + RAISE_WAIT_MAX;
        let mut is_raised = true;
        for shard in shards(world) {
            while client.cluster_version(shard).await != Ok(ClusterVersion::NEWEST) {
                if !is_possible || Instant::now() >= deadline {
                    is_raised = false;
                    break;
                }
                tokio::time::sleep(FINALIZE_PAUSE).await;
            }
        }
        if is_possible && !is_raised {
            world.find("the upgrade can't be finalised after the last fault".to_owned());
        }
        self.0.shutdown().await;
        is_raised
    }
}

fn shards(world: &World) -> impl Iterator<Item = ShardId> + use<> {
    (0..world.shape().shards).map(ShardId)
}

/// Asks every node to raise every shard, without the checks of rowctl. Returns true if all shards are raised.
async fn finalize(world: &World) -> bool {
    let mut all = true;
    for shard in shards(world) {
        let mut is_raised = false;
        for id in world.nodes() {
            let Some((machine, node)) = world.running(id) else { continue };
            let raise = machine.run(node.raise_version(shard, ClusterVersion::NEWEST));
            is_raised |= matches!(tokio::time::timeout(RAISE_WAIT_MAX, raise).await, Ok(Ok(())));
        }
        all &= is_raised;
    }
    all
}

/// Schedules and revokes the cancellation of `event`, which needs version 2, again and again.
async fn use_new_commands(world: Arc<World>, client: Client, shard: ShardId, event: EventId) {
    let mut was_taken = false;
    for number in 0_u128.. {
        // Must differ from the keys that made the event, which follow its id.
        let key = RequestKey((!event.0).wrapping_add(number));
        let answer = if number.is_multiple_of(2) {
            client.schedule_cancellation(event, GRACE_MS, CLUSTER, key).await.map(drop)
        } else {
            client.revoke_cancellation(event, CLUSTER, key).await.map(drop)
        };
        match answer {
            Ok(()) if !world.is_version_required(ClusterVersion::V2) => {
                world.find(format!("shard {shard} accepted a command of a later cluster version"));
            }
            Ok(()) => was_taken = true,
            Err(Error::Refused(it)) if was_taken && it.code == ErrorCode::UpgradeNotFinalized => {
                world.find(format!("shard {shard} went back to an earlier cluster version"));
            }
            Err(_) => {}
        }
        tokio::time::sleep(COMMAND_PAUSE).await;
    }
}
