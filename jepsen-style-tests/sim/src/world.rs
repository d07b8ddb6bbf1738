//! The simulated machines, and the node on each.
//!
//! Invariants:
//! - A machine whose power is cut runs nothing more and writes nothing more; what a later start finds
//!   is what its disk kept.
//! - Each start of a node gets a machine of its own, so nothing of an earlier start can wake up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::{Violation, user_cache};
use rowlock_node::config::{ClusterId, Config, Peers};
use rowlock_node::host::{Limits, LogLength};
use rowlock_node::simulated::{Node, ReplicaStatus, RequiredVersion, World as Given};
use rowlock_proto::v1::{ClusterNode, ClusterRecord, Placement};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId, placement};
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::runtime::Machine;
use rowlock_raft_store::store;
use sha2::{Digest as _, Sha256};
use tokio::time::Instant;

use super::coverage::Meter;
use super::lasting::Lasting;
use super::network::{NetworkFaults, NodeNet};
use super::plan::{Plan, Sabotage, Versions};
use super::time::SkewedTime;
use super::upgrade::PREVIOUS_PROGRAM;

/// Longest time for a node to open.
const OPEN_MAX: Duration = Duration::from_secs(20);
/// Greatest error of a clock that is right, in microseconds: well within the bound.
const CLOCK_ERROR_US: i64 = 100_000;
const CLOCK_BOUND: Duration = Duration::from_millis(250);
/// On a healthy disk, a sync takes between a quarter of this and all of it.
pub const SYNC_US_MAX: u64 = 2_000;
/// Intervals at which the state is written to disk.
const FLUSH_MS: std::ops::Range<u64> = 20..400;
/// Intervals at which a tiny user cache is evicted between two flushes.
const EVICT_MS: std::ops::Range<u64> = 10..200;

/// Time until a node has seen its connection to a killed one end, and the next one refused.
const NOTICE_MS: std::ops::Range<u64> = 20..60;

/// Configuration of a simulated cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Shape {
    pub nodes: u64,
    /// Of each shard.
    pub replicas: u32,
    pub shards: u32,
    pub log_length: LogLength,
    /// Bytes of each shard's user cache. `None`: it has room for all users.
    pub tiny_user_cache: Option<u64>,
    /// Bytes of each shard's event cache. `None`: it has room for all events.
    pub event_cache_bytes: Option<u64>,
    /// Changes that each shard's feed keeps. `None`: it has room for all.
    pub feed_changes: Option<u64>,
    pub limits: Limits,
    /// The zones of the nodes, from node 1 on. The spare has none.
    pub zones: Option<[char; 5]>,
}

impl Shape {
    fn zones(self) -> impl Iterator<Item = (NodeId, char)> {
        (1..=self.nodes).map(NodeId).zip(self.zones.into_iter().flatten())
    }

    /// Returns a node and the others in its zone.
    pub fn zone_with(self, id: NodeId) -> Vec<NodeId> {
        let Some((_, zone)) = self.zones().find(|&(node, _)| node == id) else { return vec![id] };
        self.zones().filter(|&(_, other)| other == zone).map(|(node, _)| node).collect()
    }

    /// Returns the placements that the product's planner gives a new cluster, if it has zones.
    fn placements(self) -> Option<Vec<Placement>> {
        self.zones?;
        let node = |(id, zone): (NodeId, char)| ClusterNode {
            node: id.0,
            zone: zone.into(),
            ..ClusterNode::default()
        };
        let in_turn = |shard: u32| Placement {
            nodes: (0..self.replicas)
                .map(|place| 1 + u64::from(shard + place) % self.nodes)
                .collect(),
        };
        let (nodes, placements) =
            (self.zones().map(node).collect(), (0..self.shards).map(in_turn).collect());
        let record = ClusterRecord { nodes, placements, ..ClusterRecord::default() };
        Some(placement::plan(&record, &BTreeSet::new()))
    }
}

#[derive(Debug)]
struct Running {
    machine: Machine,
    node: Arc<Node>,
}

#[derive(Debug)]
struct Site {
    time: Arc<SkewedTime>,
    engine: MemEngine,
    /// The newest cluster version that the installed program supports.
    program: ClusterVersion,
    required: RequiredVersion,
    running: Option<Running>,
    /// Longest duration of a sync.
    sync_us_max: u64,
    /// True if its disk was told to fail, so that a fault is no finding.
    trouble: bool,
    /// True if its disk has no room, also for a node that is started on it.
    full: bool,
    /// True if its disk lost synced writes. No other disk may ever be in doubt.
    has_lost_writes: bool,
    starts: u64,
    /// Of the processes that have ended.
    user_cache: user_cache::Counts,
    /// Gone for good.
    lost: bool,
}

/// See the module.
#[derive(Debug)]
pub struct World {
    shape: Shape,
    pub sabotage: Option<Sabotage>,
    /// See [`Plan::needs_distinct_visitors`].
    pub has_distinct_visitors: bool,
    /// Only an ageing cluster has sessions to collect.
    runs_collectors: bool,
    lasting: Mutex<Lasting>,
    /// The cluster version at which the shards begin.
    initial_version: ClusterVersion,
    sites: Mutex<BTreeMap<NodeId, Site>>,
    network_faults: Mutex<NetworkFaults>,
    /// Shards of which a replica moves to the spare machine, with the machine that it leaves.
    moves: Mutex<BTreeMap<ShardId, NodeId>>,
    /// Numbers of the feeds that are open.
    turns: Mutex<BTreeSet<u64>>,
    random: Mutex<StdRng>,
    trace: Mutex<Sha256>,
    findings: Mutex<Vec<(Violation, Instant)>>,
    meter: Mutex<Meter>,
    start: Instant,
}

/// Returns a violation that the simulation or its callers saw themselves, without a checker of histories.
pub fn finding(what: String) -> Violation {
    Violation::new("cluster", what)
}

impl World {
    pub fn new(plan: &Plan, seed: u64, network_faults: NetworkFaults) -> Arc<Self> {
        let (shape, sabotage) = (plan.shape, plan.sabotage);
        let mut random = StdRng::seed_from_u64(seed ^ 0x776f_726c_6400);
        let start = Instant::now();
        let (program, initial_version) = match plan.versions {
            Versions::Newest => (ClusterVersion::NEWEST, ClusterVersion::NEWEST),
            Versions::Upgraded { from, .. } => (PREVIOUS_PROGRAM, from),
        };
        let mut site = || Site {
            time: Arc::new(SkewedTime::new(start, off_us(&mut random))),
            engine: fresh_disk(sabotage),
            program,
            required: RequiredVersion::default(),
            running: None,
            sync_us_max: SYNC_US_MAX,
            trouble: false,
            full: false,
            has_lost_writes: false,
            starts: 0,
            user_cache: user_cache::Counts::default(),
            lost: false,
        };
        // The last is the spare one.
        let sites = (1..=shape.nodes + 1).map(|id| (NodeId(id), site())).collect();
        Arc::new(Self {
            shape,
            sabotage,
            has_distinct_visitors: plan.needs_distinct_visitors(),
            runs_collectors: plan.ages(),
            lasting: Mutex::default(),
            initial_version,
            sites: Mutex::new(sites),
            network_faults: Mutex::new(network_faults),
            moves: Mutex::default(),
            turns: Mutex::default(),
            random: Mutex::new(random),
            trace: Mutex::new(Sha256::new()),
            findings: Mutex::default(),
            meter: Mutex::default(),
            start,
        })
    }

    pub fn shape(&self) -> Shape {
        self.shape
    }

    /// Returns all machines that are not lost.
    pub fn nodes(&self) -> Vec<NodeId> {
        let sites = lock(&self.sites);
        sites.iter().filter(|(_, site)| !site.lost).map(|(&id, _)| id).collect()
    }

    /// The machine whose node has no vote at first.
    pub fn spare(&self) -> NodeId {
        NodeId(self.shape.nodes + 1)
    }

    /// Returns the nodes that believe that they lead `shard`, and the standings of all its voters that run.
    pub fn members(&self, shard: ShardId) -> (Vec<NodeId>, Vec<(NodeId, ReplicaStatus)>) {
        let running = self.nodes().into_iter().filter_map(|id| Some((id, self.running(id)?.1)));
        let all: Vec<(NodeId, ReplicaStatus)> = running
            .flat_map(|(id, node)| node.replica_statuses().into_iter().map(move |it| (id, it)))
            .filter(|(_, standing)| standing.shard == shard)
            .collect();
        let leaders: Vec<NodeId> =
            all.iter().filter(|(_, it)| it.leads).map(|&(id, _)| id).collect();
        // The replica removed last may not know it: the newest leader's word counts.
        let newest =
            all.iter().filter(|(_, it)| it.leads).max_by_key(|(_, it)| (it.term, it.replica));
        let voters = newest.map(|(_, it)| it.voters.clone()).unwrap_or_default();
        let members = all.into_iter().filter(|(_, it)| voters.contains(&it.replica)).collect();
        (leaders, members)
    }

    /// Returns the voters that run and must catch up: all but the victims of a lasting fault.
    pub fn healthy_members(&self, shard: ShardId) -> Vec<(NodeId, ReplicaStatus)> {
        let mut members = self.members(shard).1;
        members.retain(|(id, _)| !self.lasting().victims.contains(id));
        members
    }

    pub(super) fn lasting(&self) -> MutexGuard<'_, Lasting> {
        lock(&self.lasting)
    }

    /// Suspends all machines for this long. Nodes would refuse a mere jump of their wall clocks.
    pub fn skip(&self, time: Duration) {
        lock(&self.sites).values().for_each(|site| site.time.suspend(time));
    }

    /// Returns the true time, skips included, in milliseconds since 1970.
    pub fn true_ms(&self) -> u64 {
        self.time(self.spare()).true_ms()
    }

    /// The greatest revision of each shard that any of its voters has applied.
    pub fn revisions(&self) -> Vec<(u32, u64)> {
        let of = |shard: u32| {
            let members = self.members(ShardId(shard)).1.into_iter();
            let states = members.filter_map(|(id, _)| self.running(id)?.1.state(ShardId(shard)));
            (shard, states.map(|state| state.progress().revision).max().unwrap_or(0))
        };
        (0..self.shape.shards).map(of).collect()
    }

    /// The machine that is gone for good, if one is.
    pub fn lost(&self) -> Option<NodeId> {
        lock(&self.sites).iter().find(|(_, site)| site.lost).map(|(&id, _)| id)
    }

    /// Takes a machine away for good, with its disk.
    pub fn lose(&self, id: NodeId) {
        self.cut_power(id);
        self.site(id, |site| site.lost = true);
    }

    /// Every shard of which a replica moves, or has moved, with the machine that it leaves.
    pub fn moves(&self) -> MutexGuard<'_, BTreeMap<ShardId, NodeId>> {
        lock(&self.moves)
    }

    /// The numbers of all feeds that clients follow.
    pub fn turns(&self) -> MutexGuard<'_, BTreeSet<u64>> {
        lock(&self.turns)
    }

    pub fn network_faults(&self) -> MutexGuard<'_, NetworkFaults> {
        lock(&self.network_faults)
    }

    pub fn random(&self) -> MutexGuard<'_, StdRng> {
        lock(&self.random)
    }

    pub(super) fn meter(&self) -> MutexGuard<'_, Meter> {
        lock(&self.meter)
    }

    fn site<T>(&self, id: NodeId, look: impl FnOnce(&mut Site) -> T) -> T {
        look(lock(&self.sites).get_mut(&id).expect("a node of this cluster"))
    }

    /// Adds to the trace, which must be the same in two runs of a seed.
    pub fn trace(&self, what: &[u64]) {
        let now = u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX);
        let mut trace = lock(&self.trace);
        trace.update(now.to_le_bytes());
        what.iter().for_each(|part| trace.update(part.to_le_bytes()));
    }

    pub fn trace_text(&self, text: &str) {
        lock(&self.trace).update(text.as_bytes());
    }

    pub fn trace_hash(&self) -> String {
        hex::encode(lock(&self.trace).clone().finalize())
    }

    /// Reports something that must not happen.
    pub fn find(&self, what: String) {
        self.report(finding(what));
    }

    /// Like [`Self::find`], for a [`finding`] with a state.
    pub fn report(&self, violation: Violation) {
        let mut findings = lock(&self.findings);
        if findings.iter().all(|(known, _)| known.what != violation.what) {
            findings.push((violation, Instant::now()));
        }
    }

    pub fn findings(&self) -> Vec<String> {
        self.timed_findings().into_iter().map(|(found, _)| found.what).collect()
    }

    /// Returns each finding with the time at which it was first made.
    pub fn timed_findings(&self) -> Vec<(Violation, Instant)> {
        lock(&self.findings).clone()
    }

    /// The node that runs there and is not paused, with its machine.
    pub fn running(&self, id: NodeId) -> Option<(Machine, Arc<Node>)> {
        self.site(id, |site| {
            let running = site.running.as_ref()?;
            Some((running.machine.clone(), Arc::clone(&running.node)))
        })
    }

    pub fn engine(&self, id: NodeId) -> MemEngine {
        self.site(id, |site| site.engine.clone())
    }

    /// Returns the number of times that the node was started so far.
    pub fn starts(&self, id: NodeId) -> u64 {
        self.site(id, |site| site.starts)
    }

    pub fn time(&self, id: NodeId) -> Arc<SkewedTime> {
        self.site(id, |site| Arc::clone(&site.time))
    }

    pub fn repair_clock(&self, id: NodeId) {
        let off = off_us(&mut self.random());
        self.time(id).repair(off);
    }

    pub fn set_sync_us_max(&self, id: NodeId, us: u64) {
        self.site(id, |site| site.sync_us_max = us);
    }

    /// Installs the program that the node runs from its next start on. Returns the one before.
    pub fn install(&self, id: NodeId, program: ClusterVersion) -> ClusterVersion {
        self.site(id, |site| std::mem::replace(&mut site.program, program))
    }

    /// Returns the loads and evictions of all processes so far.
    pub fn user_cache(&self) -> user_cache::Counts {
        let mut sum = user_cache::Counts::default();
        for site in lock(&self.sites).values() {
            sum += site.user_cache;
            sum += site.running.as_ref().map(|it| self.user_cache_of(&it.node)).unwrap_or_default();
        }
        sum
    }

    fn user_cache_of(&self, node: &Node) -> user_cache::Counts {
        let mut sum = user_cache::Counts::default();
        for state in (0..self.shape.shards).filter_map(|shard| node.state(ShardId(shard))) {
            let usage = state.user_cache();
            sum += user_cache::Counts { loads: usage.loads, evictions: usage.evictions };
        }
        sum
    }

    /// Cuts the power of the machine: nothing runs, nothing is written.
    pub fn cut_power(&self, id: NodeId) {
        self.site(id, |site| {
            if let Some(running) = site.running.take() {
                running.machine.cut_power();
                site.user_cache += self.user_cache_of(&running.node);
            }
            site.engine.kill();
        });
    }

    /// Kills the node's process. Its machine stays on, so nodes that can reach it soon find its port closed.
    pub fn kill(self: &Arc<Self>, id: NodeId) {
        self.cut_power(id);
        for other in self.nodes() {
            let after = Duration::from_millis(self.random().random_range(NOTICE_MS));
            let world = Arc::clone(self);
            drop(tokio::spawn(async move {
                tokio::time::sleep(after).await;
                let is_cut = world.network_faults().cut.contains(&(other, id));
                if !is_cut && world.running(id).is_none() {
                    world.set_port_closed(other, id, true);
                }
            }));
        }
    }

    /// Sets whether connections from one node to another are refused, by a machine without its process or a firewall.
    pub fn set_port_closed(&self, from: NodeId, to: NodeId, is_closed: bool) {
        if let Some((_, node)) = self.running(from) {
            node.set_port_closed(to, is_closed);
        }
    }

    /// Makes the disk fail, or cuts the power, at one of the next writes or syncs.
    pub fn order(&self, id: NodeId, steps: u64, trouble: StepFault) {
        self.site(id, |site| {
            site.trouble = true;
            site.engine.inject(site.engine.step() + steps, trouble);
        });
    }

    /// Leaves the disk room for this many more bytes. `None`: no limit.
    pub fn set_free_bytes(&self, id: NodeId, bytes: Option<usize>) {
        self.site(id, |site| {
            site.full = bytes.is_some();
            site.trouble |= site.full;
            site.engine.set_free_bytes(bytes);
        });
    }

    /// Takes all writes after `sequence` from the disk of a stopped node, although they were synced.
    pub(super) fn lose_writes_after(&self, id: NodeId, sequence: u64) {
        self.site(id, |site| {
            site.engine = site.engine.without_writes_after(sequence);
            site.has_lost_writes = true;
        });
    }

    /// Starts the machine again under its old ids, with an empty disk, although it counts as lost.
    pub async fn wipe(self: &Arc<Self>, id: NodeId) {
        self.lose(id);
        self.site(id, |site| {
            (site.engine, site.required) = (MemEngine::new(), RequiredVersion::default())
        });
        self.boot(id).await;
    }

    /// Starts the node on what a power cut left of its disk, unless it runs.
    pub async fn start(self: &Arc<Self>, id: NodeId, surviving: Surviving) {
        if self.running(id).is_some()
            || self.site(id, |site| site.lost)
            || self.lasting().keeps_down(id)
        {
            return;
        }
        self.site(id, |site| site.engine = site.engine.after_power_cut(surviving));
        self.boot(id).await;
    }

    /// Starts the node on its disk as it is.
    async fn boot(self: &Arc<Self>, id: NodeId) {
        let (engine, time, full) = self.site(id, |site| {
            site.trouble = site.full;
            site.starts += 1;
            (site.engine.clone(), Arc::clone(&site.time), site.full)
        });
        let (version_max, required) = self.site(id, |site| {
            // The previous program refuses a directory that requires a later version. Its operator installs the later one.
            site.program = site.program.max(site.required.get());
            (site.program, site.required.clone())
        });
        let machine = Machine::default();
        let network = Arc::new(NodeNet { world: Arc::downgrade(self), here: id });
        let log_length = self.shape.log_length;
        let given = Given {
            engine: Arc::new(engine),
            time,
            network,
            log_length,
            limits: self.shape.limits,
            event_cache_bytes: self.shape.event_cache_bytes,
            placements: self.shape.placements(),
            spares: 1,
            version_max,
            required,
        };
        let config = self.config(id);
        let opening = machine.clone().run(Box::pin(Node::open(&config, given)));
        let node = match tokio::time::timeout(OPEN_MAX, opening).await {
            Ok(Ok(node)) => Arc::new(node),
            Ok(Err(error)) if is_in_doubt(&error) => {
                machine.cut_power();
                if self.site(id, |site| site.has_lost_writes) {
                    return self.lose(id);
                }
                return self.find(format!("node {id} doubts a store that lost nothing: {error:#}"));
            }
            // The node can't write what it needs, and says so. Everything that it began ends with its process.
            Ok(Err(_)) | Err(_) if full => {
                machine.cut_power();
                return self.cut_power(id);
            }
            Ok(Err(error)) => return self.find(format!("node {id} failed to start: {error:#}")),
            Err(_) => return self.find(format!("node {id} did not start in {OPEN_MAX:?}")),
        };
        self.drive(&machine, &node);
        let watched = Arc::clone(self);
        drop(tokio::spawn(watch_faults(watched, machine.clone(), Arc::clone(&node))));
        self.site(id, |site| site.running = Some(Running { machine, node }));
        self.nodes().into_iter().for_each(|other| self.set_port_closed(other, id, false));
    }

    /// Does the work of a process's threads: syncs, each taking its time, and write-behind.
    fn drive(self: &Arc<Self>, machine: &Machine, node: &Arc<Node>) {
        let (world, rounds, id) = (Arc::downgrade(self), node.rounds(), node.id());
        drop(tokio::spawn(machine.clone().run(async move {
            loop {
                let round = rounds.next().await;
                let Some(world) = world.upgrade() else { return };
                let max =
                    world.site(id, |site| site.sync_us_max).max(world.lasting().sync_us_max(id));
                let takes = Duration::from_micros(world.random().random_range(max / 4..=max));
                tokio::time::sleep(takes).await;
                round.sync();
            }
        })));
        if self.runs_collectors {
            let node = Arc::clone(node);
            drop(tokio::spawn(machine.clone().run(async move { node.run_collector().await })));
        }
        if self.shape.tiny_user_cache.is_some() {
            drop(tokio::spawn(machine.clone().run(evict(Arc::downgrade(self), Arc::clone(node)))));
        }
        let (world, node) = (Arc::downgrade(self), Arc::clone(node));
        drop(tokio::spawn(machine.clone().run(async move {
            loop {
                let Some(world) = world.upgrade() else { return };
                let pause = Duration::from_millis(world.random().random_range(FLUSH_MS));
                drop(world);
                tokio::time::sleep(pause).await;
                if node.flush().is_err() {
                    return;
                }
            }
        })));
    }

    fn config(&self, id: NodeId) -> Config {
        let nodes = (1..=self.shape.nodes + 1).map(NodeId);
        let nodes = nodes.map(|node| (node, format!("node-{node}:1")));
        Config {
            data: "simulated".into(),
            node: id,
            cluster: ClusterId([7; 16]),
            listen: ([127, 0, 0, 1], 1).into(),
            metrics_listen: ([127, 0, 0, 1], 2).into(),
            peers: Peers(nodes.collect()),
            shards: self.shape.shards,
            replicas: self.shape.replicas,
            bootstrap: true,
            initial_version: self.initial_version,
            clock_bound: CLOCK_BOUND,
            disk: rowlock_node::config::DiskLimits::default(),
            memory: None,
            event_cache_mib: 64,
            user_cache_bytes: self
                .shape
                .tiny_user_cache
                .map_or(64 << 20, |bytes| bytes * u64::from(self.shape.shards)),
            archive_pinned_mib: 64,
            client_threads: 0,
            feed_pinned_mib: 64,
            feed_changes: self.shape.feed_changes.unwrap_or(500_000),
            check: rowlock_node::config::CheckPace::default(),
            test_limits: rowlock_node::config::TestLimits::default(),
            placement: rowlock_node::config::Placement::default(),
            tls: None,
        }
    }
}

/// Evicts rows between flushes, as a process's write-behind thread does. A simulated flush takes no time, so its own
/// eviction never meets a row whose change is not written yet.
async fn evict(world: Weak<World>, node: Arc<Node>) {
    loop {
        let Some(world) = world.upgrade() else { return };
        let pause = Duration::from_millis(world.random().random_range(EVICT_MS));
        let mut states = (0..world.shape.shards).filter_map(|shard| node.state(ShardId(shard)));
        drop(world);
        tokio::time::sleep(pause).await;
        if states.any(|state| state.evict_rows().is_err()) {
            return;
        }
    }
}

/// Stops a node at once when its disk fails, as its process would.
async fn watch_faults(world: Arc<World>, machine: Machine, node: Arc<Node>) {
    let mut faults = node.faults();
    let fault = match faults.wait_for(Option::is_some).await {
        Ok(fault) => fault.clone(),
        Err(_) => return,
    };
    if !machine.is_on() {
        return;
    }
    let id = node.id();
    // A failing disk explains a stop, but never a forked history.
    let has_doubt = fault.as_ref().is_some_and(|fault| fault.doubt().is_some());
    if has_doubt || !world.site(id, |site| site.trouble) {
        let what = fault.map_or_else(String::new, |fault| format!("{fault}"));
        world.find(format!("node {id} stopped unexpectedly: {what}"));
    }
    world.cut_power(id);
}

fn is_in_doubt(error: &anyhow::Error) -> bool {
    error.downcast_ref::<store::Error>().is_some_and(|error| error.doubt().is_some())
}

fn fresh_disk(sabotage: Option<Sabotage>) -> MemEngine {
    let engine = MemEngine::new();
    if let Some(Sabotage::Disk(lie)) = sabotage {
        engine.set_silent_fault(Some(lie));
    }
    engine
}

fn off_us(random: &mut StdRng) -> i64 {
    random.random_range(-CLOCK_ERROR_US..=CLOCK_ERROR_US)
}
