//! A rolling upgrade: the operator who finalises it, and callers who want its features too early.
//!
//! The plan's steps restart the nodes with other programs. A node with the previous program halts at any command or
//! record of the newest version, and the observer reports every halt.
//!
//! Invariants:
//! - No command of a later version than the shard's enters its log.
//! - Once a shard has taken such a command, it never answers `upgrade-not-finalized` again.
//! - When the faults are over, every shard can be raised: to the minimum if a machine was lost, or else to the newest
//!   version.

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

/// The version of the oldest stored data. An upgrade from it crosses the rules of all versions.
pub(super) const FIRST_VERSION: ClusterVersion = ClusterVersion::V1;
/// The newest version that the previous release's program supports.
pub(super) const PREVIOUS_PROGRAM: ClusterVersion = ClusterVersion::MINIMUM;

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
            for version in [ClusterVersion::MINIMUM, ClusterVersion::NEWEST] {
                while !raise_all(&world, version).await {
                    tokio::time::sleep(FINALIZE_PAUSE).await;
                }
            }
        });
        Ok(Self(tasks))
    }

    /// Waits until every shard is raised as far as it can be, and ends the tasks. Returns true if the upgrade is final.
    pub(super) async fn finish(mut self, world: &World, client: &Client) -> bool {
        // A lost machine stays in the simulated map, and only the minimum is reached while a node is down.
        let is_whole = world.lost().is_none();
        let goal = if is_whole { ClusterVersion::NEWEST } else { ClusterVersion::MINIMUM };
        let deadline = Instant::now() + SETTLE_MAX + RAISE_WAIT_MAX;

        let mut is_finalized = true;
        for shard in shards(world) {
            let version = await_version(client, shard, goal, deadline).await;
            if version.is_none() {
                world.find(format!("shard {shard} is below version {goal} after the last fault"));
            }
            is_finalized &= version == Some(ClusterVersion::NEWEST);
        }

        self.0.shutdown().await;
        is_finalized
    }
}

/// Returns the shard's version once it is at least `goal`, or `None` at the deadline.
async fn await_version(
    client: &Client,
    shard: ShardId,
    goal: ClusterVersion,
    deadline: Instant,
) -> Option<ClusterVersion> {
    loop {
        let reached = client.cluster_version(shard).await.ok().filter(|&version| version >= goal);
        if reached.is_some() || Instant::now() >= deadline {
            return reached;
        }
        tokio::time::sleep(FINALIZE_PAUSE).await;
    }
}

fn shards(world: &World) -> impl Iterator<Item = ShardId> + use<> {
    (0..world.shape().shards).map(ShardId)
}

/// Asks every node to raise every shard, without the checks of rowctl. Returns true if all shards are raised.
async fn raise_all(world: &World, version: ClusterVersion) -> bool {
    let mut all = true;
    for shard in shards(world) {
        let mut is_raised = false;
        for id in world.nodes() {
            let Some((machine, node)) = world.running(id) else { continue };
            let raise = machine.run(node.raise_version(shard, version));
            is_raised |= matches!(tokio::time::timeout(RAISE_WAIT_MAX, raise).await, Ok(Ok(())));
        }
        all &= is_raised;
    }
    all
}

/// Schedules and revokes the cancellation of `event`, which the first version refuses, again and again.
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
            Ok(()) => was_taken = true,
            Err(Error::Refused(it)) if it.code == ErrorCode::UpgradeNotFinalized => {
                // Only a refusal that was decided in the log has a position.
                if it.at.is_some() {
                    world
                        .find(format!("shard {shard} logged a command of a later cluster version"));
                }
                if was_taken {
                    world.find(format!("shard {shard} went back to an earlier cluster version"));
                }
            }
            Err(_) => {}
        }
        tokio::time::sleep(COMMAND_PAUSE).await;
    }
}
