//! Opens the groups of a node on a store, over any network.
//!
//! Owns: the configuration of Raft, and the parts that a group is started with. Must not: open sockets. `run.rs` does
//! what a process needs, and `simulated.rs` what a simulation needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context as _;
use openraft::SnapshotPolicy;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::audit::ChangeBytes;
use rowlock_raft_store::feed;
use rowlock_raft_store::runtime::on_this_machine;
use rowlock_raft_store::store::{self, Store};
use rowlock_raft_store::types::{Incarnation, Place, Raft};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::clock::Clock;
use crate::config::Config;
use crate::group::{Group, Groups, Parts};
use crate::grpc;
use crate::meta::{Map, Shard};
use crate::metrics::Metrics;
use crate::net::{Factory, Transports};

const HEARTBEAT_MS: u64 = 100;
const ELECTION_MS_MIN: u64 = 300;
const ELECTION_MS_MAX: u64 = 600;
/// Entries of one message to a follower.
const APPEND_ENTRIES_MAX: u64 = 64;

/// Limits on the length of a group's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogLength {
    /// Entries between snapshots of a group: the log that a restart replays and a follower may lack.
    pub snapshot_entries: u64,
    /// Entries kept behind a snapshot, so that a follower that was away briefly needs no snapshot.
    pub keep_entries: u64,
    /// Entries that are dropped together.
    pub purge_entries: u64,
}

impl Default for LogLength {
    fn default() -> Self {
        Self { snapshot_entries: 20_000, keep_entries: 10_000, purge_entries: 1_024 }
    }
}

/// Opens groups: those of a node that starts, and replicas that join later.
#[derive(Clone, Debug)]
pub(crate) struct Opener {
    pub(crate) here: NodeId,
    pub(crate) store: Arc<Store>,
    pub(crate) transports: Arc<Transports>,
    pub(crate) raft_config: Arc<openraft::Config>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) shutdown: CancellationToken,
}

impl Opener {
    /// Opens every replica in the store. From then on, nodes that greet this one are checked against everything that
    /// its logs know.
    pub(crate) async fn all(&self) -> anyhow::Result<()> {
        for (shard, stored) in self.store.groups().context("open the shards")? {
            self.group(shard, stored).await.with_context(|| format!("open shard {shard}"))?;
        }
        Ok(())
    }

    /// Makes a replica of the shard here, unless there is one.
    pub(crate) async fn join(&self, shard: ShardId) -> anyhow::Result<Arc<Group>> {
        if let Some(group) = self.groups.get(shard) {
            return Ok(group);
        }
        let replica = self.store.add_replica(shard)?;
        self.group(shard, self.store.group(shard, replica)?).await
    }

    async fn group(&self, shard: ShardId, stored: store::Group) -> anyhow::Result<Arc<Group>> {
        let replica = self.store.identity().replicas.get(&shard).copied();
        let replica = replica.context("a replica that is open has an id")?;
        let store::Group { log, machine, state } = stored;
        let transports = Arc::clone(&self.transports);
        let factory = Factory { transports, shard, replica };
        let config = Arc::clone(&self.raft_config);
        // Raft spawns its tasks on this runtime, since it is made here.
        let raft = Raft::new(replica.0, config, factory, log, machine).await?;
        let parts = Parts {
            shard,
            here: self.here,
            replica,
            raft,
            others: Arc::clone(&self.transports),
            state,
            clock: Arc::clone(&self.clock),
            metrics: self.metrics.for_group(shard.0),
        };
        let group = Group::start(parts, self.shutdown.child_token());
        self.groups.insert(Arc::clone(&group));
        Ok(group)
    }

    /// Bootstraps the new groups that this node is the first member of, as soon as all their founders have met.
    pub(crate) async fn begin(&self, map: &Map, tasks: &mut JoinSet<()>) -> anyhow::Result<()> {
        if map.record.epoch > 0 {
            // All groups have begun already: otherwise the cluster could not have been changed.
            return Ok(());
        }
        for shard in &map.shards {
            let Some(group) = self.groups.get(shard.id) else { continue };
            let founds = shard.replica_on(self.here).is_some_and(|it| it.id == group.replica());
            let is_first = map.first_node(shard.id) == Some(self.here);
            if founds && is_first && !group.raft().is_initialized().await? {
                let founding = Founding {
                    group,
                    here: self.here,
                    incarnation: self.store.incarnation(),
                    transports: Arc::clone(&self.transports),
                    members: founders(shard, map),
                };
                let shutdown = self.shutdown.clone();
                tasks.spawn(on_this_machine(async move {
                    shutdown.run_until_cancelled(founding.begin()).await;
                }));
            }
        }
        Ok(())
    }
}

/// Returns the identity of the store. The replicas count at its first opening alone.
pub(crate) fn identity(config: &Config, map: &Map) -> store::Identity {
    let replicas: BTreeMap<_, _> = map
        .shards
        .iter()
        .filter_map(|shard| Some((shard.id, shard.replica_on(config.node)?.id)))
        .collect();
    store::Identity { cluster: config.cluster.0, node: config.node, replicas }
}

/// Returns the options of the store: the node's limits are shared out among its groups.
pub(crate) fn tuning(config: &Config, groups: usize) -> store::Tuning {
    let clock_bound_ms = config.clock_bound_ms();
    let groups = groups.max(1) as u64;
    let feed = feed::Retention {
        changes_max: config.feed_changes,
        pinned_bytes_max: config.feed_pinned_mib << 20,
        ..feed::Retention::default()
    };
    store::Tuning {
        feed,
        change_bytes: ChangeBytes(grpc::change_bytes),
        event_cache_bytes: (config.event_cache_mib << 20) / groups,
        inventory: rowlock_core::Config { clock_bound_ms },
        ..store::Tuning::default()
    }
}

pub(crate) fn raft_config(log_length: LogLength) -> anyhow::Result<Arc<openraft::Config>> {
    let config = openraft::Config {
        heartbeat_interval: HEARTBEAT_MS,
        heartbeat_min_interval: Some(HEARTBEAT_MS * 3 / 4),
        election_timeout_min: ELECTION_MS_MIN,
        election_timeout_max: ELECTION_MS_MAX,
        enable_pre_vote: Some(true),
        // The state of a restarted leader is not synced, so it must be elected again.
        enable_leader_restore: Some(false),
        snapshot_policy: SnapshotPolicy::LogsSinceLast(log_length.snapshot_entries),
        max_in_snapshot_log_to_keep: log_length.keep_entries,
        purge_batch_size: log_length.purge_entries,
        max_payload_entries: APPEND_ENTRIES_MAX,
        ..openraft::Config::default()
    };
    Ok(Arc::new(config.validate().context("configure raft")?))
}

/// Returns the founders of the shard, as far as the map knows them.
pub(crate) fn founders(shard: &Shard, map: &Map) -> BTreeMap<u64, Place> {
    let place = |node: NodeId| Place {
        node: node.0,
        incarnation: Incarnation::UNDRAWN,
        addr: map.addr(node).unwrap_or_default().to_owned(),
    };
    let replicas = shard.replicas.iter().take(map.wanted(shard.id).len());
    replicas.map(|replica| (replica.id.0, place(replica.node))).collect()
}

/// A group that is not bootstrapped yet.
struct Founding {
    group: Arc<Group>,
    here: NodeId,
    incarnation: Incarnation,
    transports: Arc<Transports>,
    members: BTreeMap<u64, Place>,
}

impl Founding {
    /// Bootstraps the group once all its founders are there. Its first entry names the store of each, so the vote of a
    /// node that came back without its data is never counted. Such a node can't bootstrap the group again either: the
    /// others would have to accept it.
    async fn begin(self) {
        let shard = self.group.shard();
        let nodes: Vec<u64> = self.members.values().map(|place| place.node).collect();
        tracing::info!(%shard, ?nodes, "begins once all of these nodes are up");
        let met = meet(&self.transports, self.here, self.incarnation, self.members).await;
        // The cluster was changed meanwhile, so the other nodes know more than this one.
        let Some(members) = met else { return };
        match self.group.raft().initialize(members).await {
            Ok(()) => tracing::info!(%shard, "begun"),
            Err(error) => tracing::error!(%shard, %error, "a shard can't begin"),
        }
    }
}

/// Waits until all founders have accepted this node, and returns them with their stores. `None`: the cluster was
/// changed, and one of them does not belong to it any more.
pub(crate) async fn meet(
    transports: &Transports,
    here: NodeId,
    incarnation: Incarnation,
    mut members: BTreeMap<u64, Place>,
) -> Option<BTreeMap<u64, Place>> {
    loop {
        let before = members.clone();
        for place in members.values_mut() {
            let node = NodeId(place.node);
            place.incarnation =
                if node == here { incarnation } else { transports.get(node)?.met().await };
        }
        // A founder that was met early may have come back on another disk while the last was waited for.
        if members == before {
            return Some(members);
        }
    }
}
