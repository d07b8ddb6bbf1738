//! A node without sockets, threads or clocks of its own, for simulations.
//!
//! It runs the production code for groups, proposers, reads, the sweeper, clock checks, wire codecs and storage. The
//! simulation provides the engine, the time and the network, and decides when a sync completes and when state is
//! flushed.
//!
//! Owns: the assembly of such a node. Must not: inject faults.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ReplicaId, ShardId, v1};
use rowlock_raft_store::engine::Engine;
use rowlock_raft_store::fault::Fault;
use rowlock_raft_store::log_writer::Rounds;
use rowlock_raft_store::reserve::{Level, Usage};
use rowlock_raft_store::runtime::on_this_machine;
use rowlock_raft_store::snapshot::Restore;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::{Incarnation, StoredMembership};
use rowlock_types::{Answer, CommandKind};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::base::clock::{Checker, Clock, OffsetEstimate, PeerTime, Time, TimeSource};
use crate::base::config::Config;
use crate::base::meta::Map;
use crate::base::metrics::Metrics;
use crate::base::version::{VersionStore, Versions};
use crate::group::{Body, Collector, Groups, Sweeper};
use crate::grpc;
use crate::grpc::raft::simulated::serve_simulated;
use crate::health::{Handover, Health};
use crate::membership::host::{self, Limits, LogLength, Opener};
use crate::membership::moves::{self, ReplicaHosts, advance};
use crate::membership::upgrade;
pub use crate::net::simulated::{Reply, Request, SimulatedNetwork};
use crate::net::{LocalNode, Simulated, Transports};

/// Longer than a real node's, since each pulse costs a simulation time.
const PULSE_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug)]
struct SimulatedPeer {
    network: Arc<dyn SimulatedNetwork>,
    node: NodeId,
    health: Arc<Health>,
}

impl TimeSource for SimulatedPeer {
    fn node(&self) -> NodeId {
        self.node
    }

    async fn read_time(self) -> Option<PeerTime> {
        match self.network.ask(self.node, Request::WallTime).await? {
            Reply::WallTime(wall_us, report) => {
                self.health.hear(Instant::now(), self.node, report);
                Some(PeerTime { wall_us, known_us: None })
            }
            _ => None,
        }
    }
}

/// Parts of a node that a simulation provides.
#[derive(Debug)]
pub struct World {
    pub engine: Arc<dyn Engine>,
    pub time: Arc<dyn Time>,
    pub network: Arc<dyn SimulatedNetwork>,
    pub log_length: LogLength,
    pub limits: Limits,
    /// Size of each shard's event cache. `None`: the configuration decides, in whole MiB.
    pub event_cache_bytes: Option<u64>,
    /// The founding nodes of each shard. `None`: those of a new cluster without zones.
    pub placements: Option<Vec<v1::Placement>>,
    /// Number of nodes, the last ones, that have no vote at first: see [`Node::change_members`].
    pub spares: usize,
    /// The newest cluster version that the node supports. With a lower one, it halts as an earlier program would.
    pub version_max: ClusterVersion,
    pub required: RequiredVersion,
}

/// The cluster version that a node requires. Clones share it, so it outlives the node as its data directory would.
#[derive(Clone, Debug, Default)]
pub struct RequiredVersion(Arc<AtomicU32>);

impl RequiredVersion {
    pub fn get(&self) -> ClusterVersion {
        ClusterVersion::of(self.0.load(Ordering::Relaxed))
    }
}

impl VersionStore for RequiredVersion {
    fn load(&self) -> std::io::Result<ClusterVersion> {
        Ok(self.get())
    }

    fn save(&self, version: ClusterVersion) -> std::io::Result<()> {
        self.0.store(version.number(), Ordering::Relaxed);
        Ok(())
    }
}

/// A replica's own view of its progress.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplicaStatus {
    pub shard: ShardId,
    pub replica: ReplicaId,
    pub term: u64,
    /// True if the replica believes that it leads.
    pub leads: bool,
    /// Replicas with a vote, as far as it knows.
    pub voters: Vec<ReplicaId>,
    /// Voters by the last committed change of members: a majority of each set decides.
    pub quorums: Vec<Vec<ReplicaId>>,
    pub last: Option<u64>,
    pub committed: Option<u64>,
    pub applied: Option<u64>,
    pub snapshot: Option<u64>,
    pub purged: Option<u64>,
}

fn quorums(members: &StoredMembership) -> Vec<Vec<ReplicaId>> {
    let sets = members.membership().get_joint_config().iter();
    sets.map(|set| set.iter().copied().map(ReplicaId).collect()).collect()
}

fn replica_on(map: &Map, shard: ShardId, node: NodeId) -> Option<ReplicaId> {
    let shard = map.shards.iter().find(|known| known.id == shard)?;
    shard.replica_on(node).map(|replica| replica.id)
}

/// A machine whose replicas are open already.
struct Spare<'a> {
    map: &'a Map,
    joins: Option<(NodeId, Incarnation)>,
}

impl ReplicaHosts for Spare<'_> {
    async fn open(
        &self,
        node: NodeId,
        shard: ShardId,
        _members: Vec<u64>,
        _index: u64,
    ) -> Option<(ReplicaId, Incarnation)> {
        let (_, incarnation) = self.joins.filter(|(joins, _)| *joins == node)?;
        Some((replica_on(self.map, shard, node)?, incarnation))
    }

    fn addr(&self, _node: NodeId) -> String {
        String::new()
    }
}

/// Does the work of a real node's pulse thread.
#[derive(Clone, Debug)]
struct Pulse {
    health: Arc<Health>,
    store: Arc<Store>,
    disk: Arc<Mutex<Usage>>,
}

impl Pulse {
    fn beat(&self) {
        let disk = *self.disk.lock().unwrap_or_else(PoisonError::into_inner);
        self.health.pulse(Instant::now(), PULSE_INTERVAL, self.store.sync_totals(), disk);
    }

    async fn run(self) {
        loop {
            self.beat();
            tokio::time::sleep(PULSE_INTERVAL).await;
        }
    }
}

/// A simulated node.
#[derive(Debug)]
pub struct Node {
    here: NodeId,
    /// Nodes that may have replicas of each shard. They never change.
    map: Arc<Map>,
    groups: Arc<Groups>,
    clock: Arc<Clock>,
    pulse: Pulse,
    inventory: grpc::Inventory,
    raft: grpc::Raft,
    transports: Arc<Transports>,
    store: Arc<Store>,
    rounds: Rounds,
    // The node's tasks end when it is dropped.
    _tasks: JoinSet<()>,
}

impl Node {
    /// Opens the node on the data in its engine. Its tasks belong to the machine that this is called on.
    pub async fn open(config: &Config, world: World) -> anyhow::Result<Self> {
        let map = Arc::new(Map::with_spares(config, world.spares, world.placements));
        let clock = Arc::new(Clock::new(world.time));
        let metrics = Arc::new(Metrics::new());
        let shutdown = CancellationToken::new();
        let mut tasks = JoinSet::new();
        let identity = host::identity(config, &map);
        let version_max = world.version_max;
        world.required.get().check(version_max)?;
        let tuning = host::tuning(config, identity.replicas.len());
        let event_cache_bytes = world.event_cache_bytes.unwrap_or(tuning.event_cache_bytes);
        let tuning = Tuning { checked: true, version_max, event_cache_bytes, ..tuning };
        let (store, rounds) = Store::open_manual(world.engine, identity, tuning)?;
        let store = Arc::new(store);
        let others: Vec<NodeId> = map.others(config.node).map(|(node, _)| node).collect();
        let (groups, transports) = (Arc::<Groups>::default(), Arc::<Transports>::default());
        let health = Arc::new(Health::new(config.disk.slow_sync(), Arc::clone(&metrics)));
        let opener = Opener {
            here: config.node,
            store: Arc::clone(&store),
            transports: Arc::clone(&transports),
            raft_config: host::raft_config(world.log_length, world.limits)?,
            limits: world.limits,
            clock: Arc::clone(&clock),
            admission: Arc::<Health>::clone(&health),
            metrics,
            groups: Arc::clone(&groups),
            shutdown: shutdown.clone(),
        };
        opener.open_all().await?;
        let stored = Box::new(world.required);
        let versions = Arc::new(Versions::open(
            version_max,
            config.initial_version,
            stored,
            &groups.versions(),
        )?);
        let here = LocalNode {
            layout: map.layout,
            node: config.node,
            incarnation: store.incarnation(),
            versions: Arc::clone(&versions),
            evidence: None,
        };
        for &there in &others {
            let (network, here) = (Arc::clone(&world.network), here.clone());
            transports.set(there, Some(Arc::new(Simulated { network, here, there })));
        }
        if config.bootstrap {
            opener.bootstrap(&map, &versions, None, &mut tasks).await?;
        }
        let pulse =
            Pulse { health: Arc::clone(&health), store: Arc::clone(&store), disk: Arc::default() };
        if !others.is_empty() {
            tasks.spawn(on_this_machine(pulse.clone().run()));
            let (health, store) = (Arc::clone(&health), Arc::clone(&store));
            let handover = Handover { health, groups: Arc::clone(&groups), store };
            tasks.spawn(on_this_machine(handover.run(shutdown.clone())));
        }
        let network = world.network;
        let others = move || -> Vec<SimulatedPeer> {
            let other = |&node: &NodeId| SimulatedPeer {
                network: Arc::clone(&network),
                node,
                health: Arc::clone(&health),
            };
            others.iter().map(other).collect()
        };
        let (own, node) = (Arc::clone(&groups), config.node);
        let checker = Checker {
            clock: Arc::clone(&clock),
            others: Arc::new(others),
            shards: Arc::new(move || own.voter_sets(node)),
            bound: config.clock_bound,
        };
        tasks.spawn(on_this_machine(checker.run(shutdown.clone())));
        let sweeper = Sweeper { groups: Arc::clone(&groups), clock: Arc::clone(&clock) };
        tasks.spawn(on_this_machine(sweeper.run(shutdown.clone())));
        let (_, current) = watch::channel(Arc::clone(&map));
        let inventory = grpc::Inventory {
            earlier_api_servers: grpc::EarlierApiServers::default(),
            map: current.clone(),
            here: config.node,
            groups: Arc::clone(&groups),
            metrics_addr: "".into(),
            stopping: Arc::new(AtomicBool::new(false)),
            shutdown: shutdown.clone(),
        };
        let raft = grpc::Raft { map: current, here, groups: Arc::clone(&groups), shutdown };
        Ok(Self {
            map,
            groups,
            clock,
            pulse,
            inventory,
            raft,
            transports,
            store,
            rounds,
            here: node,
            _tasks: tasks,
        })
    }

    pub fn id(&self) -> NodeId {
        self.here
    }

    /// Returns the incarnation of the node's store, which requests to the node as a member have to name.
    pub fn incarnation(&self) -> Incarnation {
        self.store.incarnation()
    }

    /// Answers a request from the network, by a node or a client.
    pub async fn serve(&self, request: Request) -> Option<Reply> {
        match request {
            Request::WallTime => {
                Some(Reply::WallTime(self.clock.wall_us(), self.pulse.health.report()))
            }
            Request::Call(call) => {
                let answer = Box::pin(self.inventory.execute(tonic::Request::new(*call))).await;
                Some(Reply::Answer(Box::new(answer.ok()?.into_inner())))
            }
            Request::Map => Some(Reply::Map(self.inventory.map_reply())),
            Request::Hello(_) | Request::Frame { .. } | Request::Snapshot { .. } => {
                serve_simulated(&self.raft, request).await
            }
        }
    }

    /// Returns the change feed that a client asks for.
    pub async fn watch(
        &self,
        request: v1::WatchRequest,
    ) -> Result<BoxStream<'static, Result<v1::WatchBatch, tonic::Status>>, tonic::Status> {
        self.inventory.watch(&request)
    }

    /// Returns the rounds of the log writer, which the simulation runs.
    pub fn rounds(&self) -> Rounds {
        self.rounds.clone()
    }

    /// Returns a receiver that holds a fault once this node must stop.
    pub fn faults(&self) -> watch::Receiver<Option<Fault>> {
        self.store.faults()
    }

    /// Sets the shortage of disk space that the node sees.
    pub fn set_disk_level(&self, level: Level) {
        // Until the reserve is used up, it has room for any entry.
        let writable_bytes = if level == Level::Exhausted { 0 } else { u64::MAX };
        let usage = Usage { level, writable_bytes, ..Usage::default() };
        *self.pulse.disk.lock().unwrap_or_else(PoisonError::into_inner) = usage;
        self.pulse.beat();
    }

    /// Tells the node whether the machine of `other` refuses its connections.
    pub fn set_port_closed(&self, other: NodeId, is_closed: bool) {
        self.transports.set_port_closed(other, is_closed);
    }

    pub fn alarms(&self) -> Vec<v1::Alarm> {
        self.pulse.health.alarms()
    }

    /// Flushes the state of all groups.
    pub fn flush(&self) -> Result<(), Fault> {
        self.groups.iter().try_for_each(|group| group.state().flush())
    }

    /// Returns the progress of its replicas.
    pub fn replica_statuses(&self) -> Vec<ReplicaStatus> {
        let status = |group: Arc<crate::group::Group>| {
            let watch = group.raft().metrics();
            let metrics = watch.borrow_watched();
            ReplicaStatus {
                shard: group.shard(),
                replica: group.replica(),
                term: metrics.current_term,
                leads: metrics.state == openraft::ServerState::Leader,
                voters: metrics.membership_config.voter_ids().map(ReplicaId).collect(),
                quorums: quorums(&metrics.committed_membership_config),
                last: metrics.last_log_index,
                committed: metrics.local_committed.as_ref().map(|id| id.index),
                applied: metrics.last_applied.as_ref().map(|id| id.index),
                snapshot: metrics.snapshot.as_ref().map(|id| id.index),
                purged: metrics.purged.as_ref().map(|id| id.index),
            }
        };
        self.groups.iter().map(status).collect()
    }

    /// Returns the state of the node's replica of `shard`.
    pub fn state(&self, shard: ShardId) -> Option<StateHandle> {
        Some(self.groups.get(shard)?.state().clone())
    }

    /// Starts a leadership transfer to `to`. Returns false if this node does not lead the shard, or the transfer can't
    /// start.
    pub async fn transfer_leadership(&self, shard: ShardId, to: NodeId) -> bool {
        let Some(group) = self.groups.get(shard) else { return false };
        let Some(replica) = replica_on(&self.map, shard, to) else { return false };
        group.is_leader() && group.raft().trigger().transfer_leader(replica.0).await.is_ok()
    }

    /// If this node leads the shard, adds a voter on `join` and removes the one on `leave`, by the same steps as a real
    /// cluster. Returns true once both are done. It is safe to repeat.
    pub async fn change_members(
        &self,
        shard: ShardId,
        join: Option<(NodeId, Incarnation)>,
        leave: Option<NodeId>,
    ) -> bool {
        let Some(group) = self.groups.get(shard) else { return false };
        let mut wanted = group.nodes();
        wanted.extend(join.map(|(node, _)| node));
        wanted.retain(|&node| Some(node) != leave);
        let wanted: Vec<NodeId> = wanted.into_iter().collect();
        let spare = Spare { map: &self.map, joins: join };
        while group.is_leader() {
            if advance(&group, &wanted, &spare).await == Some(moves::Step::Done) {
                return true;
            }
            tokio::time::sleep(moves::INTERVAL).await;
        }
        false
    }

    /// Raises the cluster version of a shard that this node leads, by the same steps as a real node.
    pub async fn raise_version(&self, shard: ShardId, to: ClusterVersion) -> anyhow::Result<()> {
        let Some(group) = self.groups.get(shard) else { anyhow::bail!("no replica is here") };
        let versions = &self.raft.here.versions;
        Ok(upgrade::raise(versions, self.here, &self.map, &self.transports, &group, to).await?)
    }

    /// Begins a shard that only this node has with the chunks of a backup, which was made at `moment_ms`.
    pub async fn restore(
        &self,
        shard: ShardId,
        chunks: &[Bytes],
        moment_ms: u64,
    ) -> anyhow::Result<()> {
        let known = self.map.shards.iter().find(|known| known.id == shard);
        let Some((known, group)) = known.zip(self.groups.get(shard)) else {
            anyhow::bail!("no replica is here")
        };
        let mut members = host::founders(known, &self.map);
        members.values_mut().for_each(|member| member.incarnation = self.incarnation());
        let mut receiver = group.state().receive_snapshot();
        for chunk in chunks {
            receiver.push(chunk)?;
        }
        let now_ms = self.clock.wall_us() / 1_000;
        let restore = Restore { moment_ms, now_ms, is_lossless: false, old_cluster: None };
        let (vote, snapshot) = receiver.finish_as_bootstrap(members, restore)?;
        group.raft().install_full_snapshot(vote, snapshot).await?;
        Ok(())
    }

    /// Elects this node in all its groups at once, and returns when it leads them. For a cluster of one, which
    /// need not wait for an election timeout.
    pub async fn lead(&self) -> anyhow::Result<()> {
        for group in self.groups.iter() {
            while !group.raft().is_initialized().await? || group.nodes().is_empty() {
                tokio::task::yield_now().await;
            }
            group.raft().trigger().elect(false).await?;
            while !group.is_leader() {
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    /// Reads the clock and proposes everything that is due, as the clock checker and the sweeper do periodically. For a
    /// single-node cluster whose clock the test sets.
    pub async fn catch_up(&self) {
        let alone = OffsetEstimate { offset_us: 0, error_us: 0 };
        // Another thread may move the clock between the two readings, which would count that time twice.
        let (at, wall_us) = loop {
            let (at, wall_us) = (self.clock.now(), self.clock.wall_us());
            if self.clock.now() == at {
                break (at, wall_us);
            }
        };
        self.clock.adopt(at, wall_us, alone);
        let sweeper = Sweeper { groups: Arc::clone(&self.groups), clock: Arc::clone(&self.clock) };
        for group in self.groups.iter() {
            let mut applied = group.state().watch();
            while sweeper.sweep(&group) && applied.changed().await.is_ok() {}
        }
    }

    /// Collects the expired sessions and links that are on disk, as a real node does in the background.
    pub async fn collect_accounts(&self) {
        Collector { groups: Arc::clone(&self.groups), clock: Arc::clone(&self.clock) }.pass().await;
    }

    /// Runs a real node's collector of sessions and links, until it is dropped.
    pub async fn run_collector(&self) {
        let collector =
            Collector { groups: Arc::clone(&self.groups), clock: Arc::clone(&self.clock) };
        collector.run(CancellationToken::new()).await;
    }

    /// Proposes a command that only a leader may propose. `None`: its outcome is unknown, or it was not proposed.
    pub async fn propose(
        &self,
        shard: ShardId,
        kind: CommandKind,
        timeout: Duration,
    ) -> Option<Answer> {
        let answer = self.groups.get(shard)?.propose_own(kind, 0, timeout);
        match answer.await.ok()?.body {
            Body::Reply(reply) => Some(Ok(reply)),
            Body::Refusal(refusal) => Some(Err(refusal)),
            Body::Retry(_) | Body::Found(_) => None,
        }
    }

    /// Triggers a snapshot of `shard` and the purge of its log. Returns true if it was triggered.
    pub async fn compact(&self, shard: ShardId) -> bool {
        let Some(group) = self.groups.get(shard) else { return false };
        group.raft().trigger().snapshot().await.is_ok()
    }
}
