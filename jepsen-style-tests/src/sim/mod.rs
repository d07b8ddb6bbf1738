//! Whole clusters in one thread under virtual time, with faults by a plan that a seed decides.
//!
//! The simulation runs the code that serves customers: the client with its routing and retries, the nodes with their
//! proposers, reads, sweepers and clock checks, Raft, and the storage down to the engine's interface. Simulated are
//! the disk (`raft_store::engine::memory`: it loses what was not synced, and tears the last write), the network, the
//! clocks, and the power of each machine.
//!
//! ```text
//! plan (of a seed) --> nemesis --> world: machines, disks, clocks, network
//!                                    |  nodes  <--network--> clients <-- workers --> history
//!                                    '--observer: logs and states of all replicas      |
//!                                                              checkers <--------------'
//! ```
//!
//! A run has two phases. *Safety*: faults happen as planned, and no promise may be broken. *Liveness*: there are no
//! faults; within [`liveness::SETTLE_MAX`] each shard has one leader and takes holds, and at the end all replicas of a
//! shard have the same state.
//!
//! Invariant: a seed always gives the same run, since nothing here depends on a clock, a thread or a random number of
//! the real machine. The hash of the run's trace shows it.

pub mod ledger;
pub mod liveness;
pub mod money;
pub mod nemesis;
pub mod network;
pub mod observer;
pub mod parts;
pub mod plan;
pub mod provider;
mod quorum;
pub mod sweep;
pub mod time;
mod upgrade;
pub mod world;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rowlock_client::{Client, Config, key};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::engine::memory::Surviving;
use rowlock_raft_store::runtime;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::checker::coverage::Counts;
use crate::checker::deadline::{self, CALL_TIMEOUT, Way};
use crate::checker::feed::Evidence;
use crate::checker::{self, Violation, feed};
use crate::faults::FaultLog;
use crate::history::{self, Entry, Outcome as Ended};
use crate::recorder::{Clock, Recorder};
use crate::user_cache;
use crate::workload::stage::{Bounds, HOLDS_END, SEATS, Stages, make};
use crate::workload::{CallerProfile, Shared, Worker, final_read};
use liveness::Probe;
use money::Desk;
use network::{ClientNet, NetworkFaults};
use observer::Observer;
use parts::Parts;
pub use plan::{Clocks, Kind, Plan, Sabotage, Versions};
pub use sweep::{Sweep, Swept, sweep};
use upgrade::Upgrade;
use world::World;

/// Faults leave more outcomes unknown here than elsewhere.
const BOUNDS: Bounds = Bounds { operations: 300, unknowns: 8, open: 6, seats: SEATS };
const SHOP_EVENTS: usize = 2;
const FINAL_READS_MAX: Duration = Duration::from_secs(60);
/// Longest time for a healed cluster to catch up after the last command.
const CATCH_UP_MAX: Duration = Duration::from_secs(10);

/// Result of a simulation.
#[derive(Clone, Debug, Default)]
pub struct Outcome {
    pub operations: usize,
    pub done: usize,
    pub unknown: usize,
    /// Events for which the blind search reached its limit before it had a verdict, and shards whose feed was gone
    /// before it was followed.
    pub undecided: usize,
    /// Number of charges by the payment provider, over all shoppers.
    pub charges: u32,
    pub user_cache: user_cache::Counts,
    /// True if an upgrade was finalised in all shards.
    pub is_finalized: bool,
    pub faults: BTreeMap<Kind, u64>,
    pub violations: Vec<Violation>,
    /// Hash of everything that was sent, answered, broken and recorded.
    pub trace: String,
    pub virtual_time: Duration,
    pub entries: Vec<Entry>,
    pub log: FaultLog,
    /// The change feeds, as replicas have them.
    pub shown: Vec<feed::Line>,
}

thread_local! {
    static SIMULATING: Cell<bool> = const { Cell::new(false) };
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Makes a panic in any task of a simulation a finding, even if nobody waits for the task.
fn note_panics() {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            if SIMULATING.get() {
                PANICS.with_borrow_mut(|panics| panics.push(info.to_string()));
            } else {
                before(info);
            }
        }));
    });
}

/// Carries out a plan on this thread. All random numbers come from `seed`.
pub fn simulate(seed: u64, plan: &Plan) -> Outcome {
    // A panic in a flush poisons a replica's locks, so that the run itself panics when it looks at that replica.
    let (outcome, panics) = in_virtual_time(seed, AssertUnwindSafe(run(seed, plan)).catch_unwind());
    let mut outcome = outcome.unwrap_or_default();
    let panics = panics.into_iter();
    outcome.violations.extend(panics.map(|what| Violation::new("panic", what)));
    outcome
}

/// Runs a simulated world on this thread. Returns its result, and every panic in it.
pub fn in_virtual_time<T>(seed: u64, world: impl Future<Output = T>) -> (T, Vec<String>) {
    note_panics();
    SIMULATING.set(true);
    PANICS.take();
    runtime::seed(Some(seed));
    // Must differ from the first worker's numbers: a key names one request.
    key::seed(Some(seed ^ 0x6b65_7973_0000));
    let built =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let runtime = built.expect("a runtime without I/O needs nothing of the machine");
    let result = runtime.block_on(world);
    drop(runtime);
    runtime::seed(None);
    key::seed(None);
    SIMULATING.set(false);
    (result, PANICS.take())
}

/// A cluster of one shard without faults, and a client beside it: for tests that cause faults of their own.
pub async fn calm(seed: u64) -> Result<(Arc<World>, Client), rowlock_client::Error> {
    let mut plan = Plan::of(seed);
    (plan.shape.nodes, plan.shape.replicas, plan.shape.shards) = (3, 3, 1);
    plan.versions = Versions::Fixed(ClusterVersion::NEWEST);
    let world =
        World::new(&plan, seed, NetworkFaults { delay_us_max: 1_000, ..NetworkFaults::default() });
    for id in world.nodes() {
        world.start(id, Surviving::Everything).await;
    }
    let client = client(&world, NodeId(1), seed).await?;
    Ok((world, client))
}

async fn run(seed: u64, plan: &Plan) -> Outcome {
    let start = Instant::now();
    let clear = NetworkFaults { delay_us_max: 1_000, ..NetworkFaults::default() };
    let world = World::new(plan, seed, clear);
    for id in world.nodes() {
        world.start(id, Surviving::Everything).await;
    }
    let ran = match prepare(seed, plan, &world).await {
        Ok(ready) => play(seed, plan, &world, ready).await,
        Err(what) => {
            world.find(format!("no start: {what}"));
            Ran::default()
        }
    };
    let mut violations: Vec<Violation> =
        world.findings().into_iter().map(|what| Violation::new("cluster", what)).collect();
    let (gave_up, part_violations): (Vec<_>, Vec<_>) =
        ran.part_violations.into_iter().partition(|what| what.undecided);
    violations.extend(part_violations);
    violations.extend(deadline::check(&ran.entries, Way::Cluster));
    let (mut counts, mut undecided) = ((0, 0, 0), gave_up.len());
    match history::operations(&ran.entries) {
        Ok(mut operations) => {
            checker::forget_times(&mut operations, &ran.log);
            let evidence = Evidence::of(&ran.shown);
            violations.extend(checker::check_without_search(&operations, &ran.log, &evidence));
            // The observer compares how far replicas are in the end, and feeds with holes.
            let found = feed::check(&ran.shown, &operations, &BTreeMap::new()).into_iter();
            violations.extend(found.filter(|what| !what.undecided));
            // A seed that fails already is run again many times: it needs no long search.
            if violations.is_empty() {
                // If the blind search gives up, the witness has decided all the same.
                let found = checker::blind::check(&operations).into_iter();
                let (gave_up, found): (Vec<_>, Vec<_>) = found.partition(|what| what.undecided);
                undecided += gave_up.len();
                violations.extend(found);
            }
            let of = |end| operations.iter().filter(|operation| operation.outcome == end).count();
            counts = (operations.len(), of(Ended::Done), of(Ended::Unknown));
        }
        Err(error) => violations.push(Violation::new("history", error.to_string())),
    }
    for entry in &ran.entries {
        world.trace_text(&serde_json::to_string(entry).unwrap_or_default());
    }
    let mut faults = BTreeMap::new();
    for done in ran.faults.iter().filter(|done| done.happened) {
        *faults.entry(done.kind).or_insert(0) += 1;
    }
    Outcome {
        operations: counts.0 + ran.calls.total,
        done: counts.1 + ran.calls.done,
        unknown: counts.2 + ran.calls.unknown,
        undecided,
        charges: ran.charges,
        user_cache: world.user_cache(),
        is_finalized: ran.is_finalized,
        faults,
        violations,
        trace: world.trace_hash(),
        virtual_time: start.elapsed(),
        entries: ran.entries,
        log: ran.log,
        shown: ran.shown,
    }
}

#[derive(Default)]
struct Ran {
    entries: Vec<Entry>,
    faults: Vec<nemesis::Done>,
    log: FaultLog,
    shown: Vec<feed::Line>,
    charges: u32,
    is_finalized: bool,
    /// Impossible answers to callers.
    part_violations: Vec<Violation>,
    /// Calls of the accounts, which are not in the history.
    calls: Counts,
}

/// Setup before anything is broken.
struct Ready {
    /// One client beside every node.
    clients: Vec<Client>,
    shared: Arc<Shared>,
    probe: Probe,
}

/// Makes the clients, and the first events.
async fn prepare(seed: u64, plan: &Plan, world: &Arc<World>) -> Result<Ready, String> {
    let mut clients = Vec::new();
    for beside in world.nodes() {
        clients.push(client(world, beside, seed).await.map_err(|error| error.to_string())?);
    }
    let mut random = StdRng::seed_from_u64(seed ^ 0x7374_6167_6500);
    let stages = Stages::prepare(&clients[0], BOUNDS, &mut || random.random()).await;
    let stages = stages.map_err(|error| error.to_string())?;
    let probe = Probe::open(&clients[0], seed).await.map_err(|error| error.to_string())?;
    let shared = Shared {
        recorder: Recorder::in_memory(Clock::start()),
        stages,
        profile: CallerProfile::default(),
        processes: AtomicU64::new(0),
        pace: Duration::from_secs(1) * plan.workers / plan.rate.max(1),
        until: plan.length,
    };
    Ok(Ready { clients, shared: Arc::new(shared), probe })
}

async fn client(
    world: &Arc<World>,
    beside: NodeId,
    seed: u64,
) -> Result<Client, rowlock_client::Error> {
    let mut endpoints: Vec<String> =
        world.nodes().iter().map(|node| format!("node-{node}:1")).collect();
    endpoints.rotate_left(usize::try_from(beside.0 - 1).unwrap_or(0));
    let config = Config { endpoints, call_timeout: CALL_TIMEOUT, ..Config::default() };
    let net = Arc::new(ClientNet { world: Arc::clone(world), beside });
    let seed = u32::try_from((seed ^ beside.0) & 0xffff_ffff).unwrap_or(0);
    Client::over(net, config, seed).await
}

async fn play(seed: u64, plan: &Plan, world: &Arc<World>, ready: Ready) -> Ran {
    let Ready { clients, shared, probe } = ready;
    let clock = shared.recorder.clock();
    *world.network_faults() = plan.network_faults.clone();
    let observer = Arc::new(Mutex::new(Observer::default()));
    let observing = tokio::spawn(observer::run(Arc::clone(&observer), Arc::clone(world)));
    let mut workers = JoinSet::new();
    for number in 0..plan.workers {
        let client = &clients[usize::try_from(number).unwrap_or(0) % clients.len()];
        workers.spawn(Worker::new(Arc::clone(&shared), vec![client.clone()], seed).run());
    }
    let desk = match desk(seed, plan, &clients).await {
        Ok(desk) => desk,
        Err(error) => {
            world.find(format!("no event for shoppers: {error}"));
            None
        }
    };
    let length = (seed, clock, plan.length);
    let parts = Parts::start(&plan.parts, world, &clients, length).await;
    let mut parts = parts.unwrap_or_else(|what| {
        world.find(what);
        Parts::default()
    });
    for number in 0..plan.shoppers {
        let Some(desk) = desk.clone() else { break };
        let client = clients[usize::try_from(number).unwrap_or(0) % clients.len()].clone();
        let until = clock.at(plan.length);
        workers.spawn(money::shop(desk, client, number.into(), seed, until));
    }
    let start = clock.at(Duration::ZERO);
    let upgrade = match plan.versions {
        Versions::Fixed(_) => None,
        Versions::Upgraded { finalize_from, .. } => {
            let upgrade = Upgrade::start(world, &clients[0], start + finalize_from).await;
            upgrade.map_err(|error| world.find(format!("no events for the upgrade: {error}"))).ok()
        }
    };
    let (faults, calm) = nemesis::play(world, desk.as_deref(), plan, start).await;
    probe.settle(world, &clients[0], calm, nemesis::replace_all(world)).await;
    let settled = Instant::now();
    let is_finalized = match upgrade {
        Some(upgrade) => upgrade.finish(world, &clients[0]).await,
        None => false,
    };
    while workers.join_next().await.is_some() {}
    parts.leave().await;
    if plan.workers > 0 {
        tokio::time::sleep_until(settled + HOLDS_END).await;
    }
    read_all(world, &clients[0], &shared).await;
    if let Some(desk) = &desk {
        money::verify(world, desk, &clients[0]).await;
    }
    let (entries, rules) = (shared.recorder.entries(), parts.rules());
    let operations = history::operations(&entries).unwrap_or_default();
    let (part_violations, calls) = parts.verify(world, &clients[0], &operations, plan.clocks).await;
    caught_up(world).await;
    observing.abort();
    let shown = {
        let mut observer = observer.lock().unwrap_or_else(PoisonError::into_inner);
        observer.last_look(world, &rules);
        observer.shown(&operations.iter().filter_map(Evidence::key_of).collect())
    };
    let nanos = |at: Duration| u64::try_from(at.as_nanos()).unwrap_or(u64::MAX);
    let unrest = faults.iter().map(|done| (nanos(done.from), nanos(done.to))).collect();
    let clocks_wrong = plan.clocks == Clocks::Any;
    let log = FaultLog { recorded: true, unrest, clocks_wrong, ..FaultLog::default() };
    let charges = desk.map_or(0, |desk| desk.charges());
    Ran { entries, faults, log, shown, charges, is_finalized, part_violations, calls }
}

/// The last reads of every event that workers asked for.
async fn read_all(world: &World, client: &Client, shared: &Shared) {
    let deadline = Instant::now() + FINAL_READS_MAX;
    for stage in shared.stages.all() {
        let process = shared.processes.fetch_add(1, Ordering::Relaxed);
        let read = final_read::read(client, &shared.recorder, process, &stage, deadline).await;
        if let Err(error) = read {
            world.find(format!("last read of event {}: {error}", stage.key));
        }
    }
}

/// Starts API servers beside the clients, and makes events to shop at, if the plan has shoppers.
async fn desk(
    seed: u64,
    plan: &Plan,
    clients: &[Client],
) -> Result<Option<Arc<Desk>>, rowlock_client::Error> {
    if plan.shoppers == 0 {
        return Ok(None);
    }
    let mut random = StdRng::seed_from_u64(seed ^ 0x6465_736b);
    let mut events = Vec::new();
    for _ in 0..SHOP_EVENTS {
        events.push(make(&clients[0], BOUNDS, random.random()).await?.event);
    }
    Ok(Some(Desk::open(clients, events, seed)))
}

/// Waits until all replicas of each shard have applied the same entries.
async fn caught_up(world: &World) {
    let deadline = Instant::now() + CATCH_UP_MAX;
    let apart = |shard| {
        let (_, members) = world.members(ShardId(shard));
        let mut applied: Vec<_> = members.iter().map(|(_, standing)| standing.applied).collect();
        applied.dedup();
        applied.len() != 1
    };
    while (0..world.shape().shards).any(apart) && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
