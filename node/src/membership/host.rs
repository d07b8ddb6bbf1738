//! Opens the groups of a node on a store, over any network.
//!
//! Owns: the configuration of Raft, and the parts that a group is started with. Must not: open sockets. `run/` does
//! what a process needs, and `run/simulated.rs` what a simulation needs.

use std::collections::BTreeMap;
use std::num::NonZeroU16;
use std::sync::Arc;

use anyhow::Context as _;
use openraft::SnapshotPolicy;
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::audit::ChangeBytes;
use rowlock_raft_store::runtime::on_this_machine;
use rowlock_raft_store::store::{self, Store};
use rowlock_raft_store::types::{Incarnation, ReplicaLocation};
use rowlock_raft_store::{feed, snapshot};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::base::change_bytes::change_bytes;
use crate::base::clock::Clock;
use crate::base::config::{Config, TestLimits};
use crate::base::memory::Budget;
use crate::base::meta::{Map, Shard};
use crate::base::metrics::Metrics;
use crate::base::version::Versions;
pub use crate::group::Limits;
use crate::group::metrics::GroupMetrics;
use crate::group::{Admission, Group, Groups, Parts};
use crate::net::{Factory, Peers, Transports};

const HEARTBEAT_MS: u64 = 100;
const ELECTION_MS_MIN: u64 = 300;
const ELECTION_MS_MAX: u64 = 600;

/// Limits on the length of a group's log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogLength {
    /// Entries between two snapshots. This bounds the log that a restart replays.
    pub snapshot_entries: u64,
    /// Entries kept behind a snapshot, so that a follower that was away briefly needs no snapshot.
    pub keep_entries: u64,
    /// Entries that are purged at a time.
    pub purge_entries: u64,
}

impl Default for LogLength {
    fn default() -> Self {
        Self { snapshot_entries: 20_000, keep_entries: 10_000, purge_entries: 1_024 }
    }
}

/// Opens groups: those of a node that starts, and replicas that join later.
#[derive(Clone, Debug)]
pub struct Opener {
    pub here: NodeId,
    pub store: Arc<Store>,
    pub transports: Arc<Transports>,
    pub raft_config: Arc<openraft::Config>,
    pub limits: Limits,
    pub clock: Arc<Clock>,
    pub admission: Arc<dyn Admission>,
    pub metrics: Arc<Metrics>,
    pub groups: Arc<Groups>,
    pub shutdown: CancellationToken,
}

impl Opener {
    /// Opens every replica in the store. Later handshakes are checked against the memberships in their logs.
    pub(crate) async fn open_all(&self) -> anyhow::Result<()> {
        for (shard, stored) in self.store.groups().context("open the shards")? {
            self.group(shard, stored).await.with_context(|| format!("open shard {shard}"))?;
        }
        Ok(())
    }

    /// Creates a local replica of the shard, unless there is one.
    pub async fn join(&self, shard: ShardId) -> anyhow::Result<Arc<Group>> {
        if let Some(group) = self.groups.get(shard) {
            return Ok(group);
        }

        let replica = self.store.add_replica(shard)?;
        self.group(shard, self.store.group(shard, replica)?).await
    }

    /// Starts Raft and the group's tasks on a stored replica, and adds the group to those of this node.
    pub(super) async fn group(
        &self,
        shard: ShardId,
        stored: store::Group,
    ) -> anyhow::Result<Arc<Group>> {
        let replica = self.store.identity().replicas.get(&shard).copied();
        let replica = replica.context("a replica that is open has an id")?;

        let store::Group { log, machine, state } = stored;
        let transports = Arc::clone(&self.transports);
        let factory = Box::new(Factory { transports, shard, replica });
        let config = Arc::clone(&self.raft_config);
        let raft = rowlock_consensus::start(replica.0, config, factory, log, machine).await?;

        let parts = Parts {
            shard,
            here: self.here,
            replica,
            raft,
            others: Arc::clone(&self.transports),
            state,
            clock: Arc::clone(&self.clock),
            admission: Arc::clone(&self.admission),
            metrics: GroupMetrics::new(&self.metrics, shard.0),
            limits: self.limits,
            proposals: Arc::clone(&self.groups.proposals),
        };
        let group = Group::start(parts, self.shutdown.child_token());
        self.groups.insert(Arc::clone(&group));
        Ok(group)
    }

    /// Bootstraps each new group whose first member is this node, once all its founding members are connected.
    pub(crate) async fn bootstrap(
        &self,
        map: &Map,
        versions: &Arc<Versions>,
        peers: Option<&Arc<Peers>>,
        tasks: &mut JoinSet<()>,
    ) -> anyhow::Result<()> {
        if map.record.epoch > 0 {
            // A cluster can only be reconfigured after all its groups were bootstrapped.
            return Ok(());
        }

        for shard in &map.shards {
            let Some(group) = self.groups.get(shard.id) else { continue };
            let is_founder =
                shard.replica_on(self.here).is_some_and(|replica| replica.id == group.replica());
            let is_first = map.preferred_leader(shard.id) == Some(self.here);
            if is_founder && is_first && needs_bootstrap(&group).await? {
                let bootstrap = Bootstrap {
                    group,
                    here: self.here,
                    incarnation: self.store.incarnation(),
                    transports: Arc::clone(&self.transports),
                    members: founders(shard, map),
                    versions: Arc::clone(versions),
                    peers: peers.cloned(),
                    others: map.others(self.here).map(|(node, _)| node).collect(),
                };
                let shutdown = self.shutdown.clone();
                tasks.spawn(on_this_machine(async move {
                    shutdown.run_until_cancelled(bootstrap.run()).await;
                }));
            }
        }

        Ok(())
    }
}

/// Returns true if the group was never initialised here, or a crash interrupted its initialisation.
async fn needs_bootstrap(group: &Group) -> anyhow::Result<bool> {
    // The metrics are current only after Raft has answered once.
    if !group.raft().is_initialized().await? {
        return Ok(true);
    }

    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    Ok(snapshot::is_uninitialized(&metrics.vote, metrics.last_log_index))
}

/// Returns the identity of the store. Its replicas are used only when the store is created.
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
    let event_cache_kib =
        config.test_limits.test_event_cache_kib.map_or(config.event_cache_mib << 10, u64::from);

    store::Tuning {
        feed,
        reserve: Some(config.disk.reserve()),
        change_bytes: ChangeBytes(change_bytes),
        event_cache_bytes: (event_cache_kib << 10) / groups,
        user_cache_bytes: config.user_cache_bytes / groups,
        cache_floors: config.memory.map(|budget| budget.floors(groups)).unwrap_or_default(),
        engine_memory: config.memory.map(Budget::engine).unwrap_or_default(),
        inventory: rowlock_core::Config { clock_bound_ms },
        ..store::Tuning::default()
    }
}

/// Returns the limits of a node's groups. A test can lower them, but not raise them.
pub(crate) fn limits(test: TestLimits) -> (LogLength, Limits) {
    fn lower<T: Ord + Copy + From<u16>>(limit: &mut T, to: Option<NonZeroU16>) {
        *limit = to.map_or(*limit, |to| T::from(to.get()).min(*limit));
    }
    let mut log = LogLength::default();
    let mut limits = Limits::default();

    lower(&mut log.snapshot_entries, test.test_snapshot_entries);
    log.keep_entries = log.keep_entries.min(log.snapshot_entries.div_ceil(2));
    log.purge_entries = log.purge_entries.min(log.keep_entries);

    lower(&mut limits.batch_commands, test.test_batch_commands);
    lower(&mut limits.append_entries, test.test_append_entries);
    lower(&mut limits.queued_calls, test.test_queued_calls);

    if test != TestLimits::default() {
        tracing::warn!(?test, "internal limits are lowered for a test");
    }
    (log, limits)
}

pub fn raft_config(log_length: LogLength, limits: Limits) -> anyhow::Result<Arc<openraft::Config>> {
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
        max_payload_entries: limits.append_entries,
        ..openraft::Config::default()
    };
    Ok(Arc::new(config.validate().context("configure raft")?))
}

/// Returns the founding members of the shard.
pub(crate) fn founders(shard: &Shard, map: &Map) -> BTreeMap<u64, ReplicaLocation> {
    let location = |node: NodeId| ReplicaLocation {
        node: node.0,
        incarnation: Incarnation::LEGACY,
        addr: map.addr(node).unwrap_or_default().to_owned(),
    };
    let replicas = shard.replicas.iter().take(map.wanted(shard.id).len());
    replicas.map(|replica| (replica.id.0, location(replica.node))).collect()
}

/// A group that is not bootstrapped yet.
struct Bootstrap {
    group: Arc<Group>,
    here: NodeId,
    incarnation: Incarnation,
    transports: Arc<Transports>,
    members: BTreeMap<u64, ReplicaLocation>,
    versions: Arc<Versions>,
    /// `None` in a simulation, which has no cluster record.
    peers: Option<Arc<Peers>>,
    /// All other nodes of the cluster.
    others: Vec<NodeId>,
}

impl Bootstrap {
    /// Bootstraps the group, but gives up when it shuts down. On an emptied disk the wait for the founders may never
    /// end, and a repair can't delete a replica that is still in use.
    async fn run(self) {
        let stopped = self.group.shutdown().clone();
        stopped.run_until_cancelled(self.bootstrap()).await;
    }

    /// Bootstraps the group once all founding members are connected. The first entry records the incarnation of each
    /// one's store, so a node that returns with a wiped disk never has its vote counted. Nor can such a node bootstrap
    /// the group again, since the others refuse its handshake.
    async fn bootstrap(self) {
        let shard = self.group.shard();
        tracing::info!(%shard, nodes = ?self.others, "waiting for these nodes before initialising the shard");

        // `None`: the cluster was reconfigured meanwhile, so the group exists already.
        let Some(version) = self.await_version().await else { return };
        let members = self.members.clone();
        let connected =
            await_founders(&self.transports, self.here, self.incarnation, members).await;
        let Some(members) = connected else { return };

        // Nobody refuses an empty node whose replicas have moved away, and two such would be a majority of founders.
        if self.was_reconfigured().await {
            tracing::info!(%shard, "skipping bootstrap: the cluster was reconfigured, so the shard already exists");
            return;
        }

        match self.begin(version, members).await {
            Ok(()) => tracing::info!(%shard, %version, "shard initialised"),
            Err(error) => {
                tracing::error!(%shard, error = format!("{error:#}"), "failed to initialise a shard")
            }
        }
    }

    /// Returns true if another node has a cluster record. Waits while a node is silent, since that one may have it.
    async fn was_reconfigured(&self) -> bool {
        const RETRY_PAUSE: std::time::Duration = std::time::Duration::from_millis(200);
        let Some(peers) = &self.peers else { return false };
        loop {
            match peers.know_a_record().await {
                Some(is_known) => return is_known,
                None => tokio::time::sleep(RETRY_PAUSE).await,
            }
        }
    }

    /// Returns the cluster version at which the shard begins. All nodes must agree to one above the minimum. Those without
    /// a replica of this shard count too, since all others would refuse them if they did not support it.
    async fn await_version(&self) -> Option<ClusterVersion> {
        let mut version = self.versions.initial;
        for &node in &self.others {
            if version > ClusterVersion::MINIMUM {
                let remote = self.transports.get(node)?.await_handshake().await;
                version = version.min(remote.version_initial);
            }
        }
        Some(version)
    }

    /// Begins the group from a snapshot that has its version. An entry after the first would not do: after a crash
    /// between the two, another leader could not tell a new shard from one with stored data of an old version.
    async fn begin(
        &self,
        version: ClusterVersion,
        members: BTreeMap<u64, ReplicaLocation>,
    ) -> anyhow::Result<()> {
        self.versions.require(version).context("record the cluster version")?;

        let raft = self.group.raft();
        let receiver = self.group.state().receive_snapshot();
        let (vote, snapshot) = receiver.empty_as_bootstrap(version, members)?;
        raft.install_full_snapshot(vote, snapshot).await?;
        Ok(raft.trigger().elect(false).await?)
    }
}

/// Waits for a handshake with every founding member, and returns the members with their incarnations. Returns `None` if
/// one of them was removed from the cluster.
pub(crate) async fn await_founders(
    transports: &Transports,
    here: NodeId,
    incarnation: Incarnation,
    mut members: BTreeMap<u64, ReplicaLocation>,
) -> Option<BTreeMap<u64, ReplicaLocation>> {
    loop {
        let before = members.clone();
        for location in members.values_mut() {
            let node = NodeId(location.node);
            location.incarnation = if node == here {
                incarnation
            } else {
                transports.get(node)?.await_handshake().await.incarnation
            };
        }

        // Repeat until nothing changes: a member may have returned with another disk while we waited for the others.
        if members == before {
            return Some(members);
        }
    }
}
