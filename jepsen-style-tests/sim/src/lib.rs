//! Deterministic simulation: runs whole clusters on one thread under virtual time, with faults that a seed decides.
//!
//! Many bugs of a replicated system need a rare order of events, such as a power cut between a write and its sync
//! during an election. Real processes seldom meet that order, and can't repeat it. Here one number decides every delay
//! and fault, so many orders can be tried, and a failing one can be replayed.
//!
//! # Real and simulated parts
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
//! RocksDB, gRPC, HTTP and threads are absent. The tests with real processes, in `real/`, cover them.
//!
//! # Virtual time
//!
//! All tasks run on one tokio runtime whose clock is paused. Whenever no task can run, time jumps to the next timer, so
//! waiting for an election or an expiry costs no real time. The product is written on tokio, and therefore needs no
//! second implementation for this (decision 0012).
//!
//! Each task of a node belongs to a simulated *machine*. A machine that loses its power runs and writes nothing more,
//! and the node's next start finds only what the disk kept.
//!
//! # The phases of a run
//!
//! The seed yields a `Plan`: the shape of the cluster, its callers, and a list of timed faults. A plan has only a few
//! kinds of fault, so that they often coincide. The *nemesis* carries out the faults while *workers* call the cluster.
//! The *history* records each call with its outcome: done, refused or unknown.
//!
//! A run has two phases. *Safety*: faults happen as planned, and no promise may be broken. *Liveness*: there are no
//! faults; within [`liveness::SETTLE_MAX`] each shard has one leader and takes holds, and at the end all replicas of a
//! shard have the same state. A [`variant`] may leave a minority broken, or skip days before the end.
//!
//! # The checks
//!
//! A run is judged from several sides, since each can miss what another sees:
//!
//! - The *checkers* read the history. Some order of the calls must explain every answer that a caller got.
//! - The *observer* compares the disks and states of all replicas during the run. It finds a replica that diverges even
//!   if no caller ever reads from it.
//! - The *ledger* adds up the change feed, and shares no code with the rules that made the changes.
//! - `money` compares the bookings with the charges at the simulated payment provider.
//!
//! A panic in any task is a violation too. The bugs in [`injected`] show that these checks can fail.
//!
//! # An example
//!
//! Suppose that a bug let followers acknowledge an entry before they had synced it. A seed could find it like this:
//!
//! ```text
//!   2.000 s   Ann asks for seat A1; node 1 leads, and syncs the entry
//!   2.002 s   node 2 acknowledges it without a sync; Ann is told that she holds A1
//!   2.003 s   all machines lose their power; only the disk of node 1 keeps the entry
//!   4.000 s   the nodes have restarted; nodes 2 and 3 elect a leader without the entry
//!   4.500 s   Bob asks for A1, and gets it
//! ```
//!
//! No order of the calls gives A1 to both while Ann's hold lasts, so the checkers reject the history. The observer may
//! notice the bug even without the power cut, if it sees an applied entry that no majority has synced.
//!
//! The sweep then *shrinks* the failure: it runs the seed again with fewer faults, and prints a command with those that
//! are needed. For seed 7 and two of its faults:
//!
//! ```text
//! rowlock-jepsen sim --seed 7 --plan                   # lists the faults
//! rowlock-jepsen sim --seed 7 --seeds 1 --steps 2,5    # replays only these two
//! ```
//!
//! # Reading order
//!
//! 1. `plan.rs`: the kinds of fault, and the plan of a seed.
//! 2. `play` and `run` in this file: one run, and the checks of its history.
//! 3. `world.rs`, `network.rs` and `time.rs`: the simulated machines; `nemesis.rs` breaks them.
//! 4. `observer.rs`, `quorum.rs`, `liveness.rs` and `ledger/`: the checks.
//! 5. `money.rs` and `parts/`: payments and further workloads.
//! 6. `sweep.rs`: many seeds, and shrinking.
//!
//! # Determinism
//!
//! Simulated code must draw from seeded generators, iterate only over ordered maps, and use `biased` in `select!`. A
//! change to the code can change the order of events, so a seed repeats only on the same commit.
//!
//! Invariant: a seed always gives the same run, since nothing here depends on a clock, a thread or a random number of
//! the real machine. The hash of the run's trace shows it.

pub mod age;
pub mod choice;
pub mod coverage;
pub mod injected;
pub mod lasting;
pub mod ledger;
pub mod liveness;
mod lost_writes;
pub mod money;
pub mod nemesis;
pub mod network;
pub mod observer;
pub mod parts;
pub mod plan;
pub mod provider;
pub mod quorum;
mod report;
pub mod staleness;
pub mod sweep;
pub mod time;
mod upgrade;
pub mod variant;
pub mod world;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt as _;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::{Client, Config, Error, key};
use rowlock_jepsen_base::history::faults::FaultLog;
use rowlock_jepsen_base::history::recorder::{Clock, Recorder};
use rowlock_jepsen_base::history::{self, Entry, Outcome as Ended};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::cases::Cases;
use rowlock_jepsen_checker::deadline::{self, CALL_TIMEOUT, Way};
use rowlock_jepsen_checker::feed::{self, Evidence};
use rowlock_jepsen_checker::{self as checker, Violation, user_cache};
use rowlock_jepsen_workload::cart::{CallerProfile, Carts, Worker};
use rowlock_jepsen_workload::driver::WorkloadEnv;
use rowlock_jepsen_workload::stage::{Bounds, HOLDS_END, SEATS, Stages, make};
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::engine::memory::Surviving;
use rowlock_raft_store::runtime;
use tokio::task::JoinSet;
use tokio::time::Instant;

use liveness::Probe;
use money::Desk;
use network::{ClientNet, NetworkFaults};
use observer::Observer;
use parts::Parts;
pub use plan::{Clocks, Kind, Plan, Sabotage, Versions};
pub use sweep::{Sweep, Swept, sweep};
use upgrade::Upgrade;
use variant::Variant;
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
    pub cases: Cases,
    /// Number of charges by the payment provider, over all shoppers.
    pub charges: u32,
    pub coverage: coverage::Coverage,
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
    /// The faults that were carried out.
    pub played: Vec<nemesis::Done>,
    pub records: parts::Records,
    /// The clock of the history, if the cluster started.
    pub clock: Option<Clock>,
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
    let (outcome, panics) = injected::with_bug_of(plan, || {
        in_virtual_time(seed, AssertUnwindSafe(run(seed, plan)).catch_unwind())
    });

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
    // Request keys need a seed of their own: with the first worker's, two requests could get the same key.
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
pub async fn calm(seed: u64) -> Result<(Arc<World>, Client), Error> {
    let mut plan = Plan::of(seed);
    plan.shape.nodes = 3;
    plan.shape.replicas = 3;
    plan.shape.shards = 1;
    plan.versions = Versions::Newest;

    let world = boot(&plan, seed).await;
    let client = client(&world, NodeId(1), seed).await?;
    Ok((world, client))
}

/// Starts all nodes, on a network without faults.
async fn boot(plan: &Plan, seed: u64) -> Arc<World> {
    let clear = NetworkFaults { delay_us_max: 1_000, ..NetworkFaults::default() };
    let world = World::new(plan, seed, clear);
    for id in world.nodes() {
        world.start(id, Surviving::Everything).await;
    }
    world
}

async fn run(seed: u64, plan: &Plan) -> Outcome {
    let start = Instant::now();
    let world = boot(plan, seed).await;
    let mut ran = play(seed, plan, &world).await.unwrap_or_else(|error| {
        world.find(format!("the cluster did not start: {error}"));
        Outcome::default()
    });

    let finding = |(violation, at): (Violation, Instant)| {
        let since = ran.clock.map(|clock| at - clock.at(Duration::ZERO));
        Violation { at_ns: since.map(nanos), ..violation }
    };
    let mut violations: Vec<Violation> = world.timed_findings().into_iter().map(finding).collect();
    violations.append(&mut ran.violations);
    violations.extend(deadline::check(&ran.entries, Way::Cluster));

    let cases = &mut ran.cases;
    cases.count("cluster", "runs", 1);
    match history::operations(&ran.entries) {
        Ok(mut operations) => {
            checker::forget_times(&mut operations, &ran.log);
            let evidence = Evidence::of(&ran.shown);
            violations.extend(checker::check_without_search(
                &operations,
                &ran.log,
                &evidence,
                cases,
            ));
            cases.count("deadline", "calls", operations.len());
            cases.count("feed", "shards", feed::shards(&ran.shown));
            // The observer compares how far replicas are in the end, and feeds with holes.
            let found = feed::check(&ran.shown, &operations, &BTreeMap::new());
            violations.extend(cases.decided("feed", found));

            // A seed that fails already is run again many times: it needs no long search.
            if violations.is_empty() {
                // If the blind search gives up, the witness has decided all the same.
                cases.count("blind", "events", checker::by_key(&operations).len());
                violations.extend(cases.decided("blind", checker::blind::check(&operations)));
            }

            let count_with =
                |end| operations.iter().filter(|operation| operation.outcome == end).count();
            ran.operations += operations.len();
            ran.done += count_with(Ended::Done);
            ran.unknown += count_with(Ended::Unknown);
        }
        Err(error) => violations.push(Violation::new("history", error.to_string())),
    }
    cases.note_failures(&violations);

    for entry in &ran.entries {
        world.trace_text(&serde_json::to_string(entry).unwrap_or_default());
    }

    let coverage = world.meter().coverage.clone();
    Outcome {
        coverage,
        user_cache: world.user_cache(),
        violations,
        trace: world.trace_hash(),
        virtual_time: start.elapsed(),
        ..ran
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

async fn client(world: &Arc<World>, beside: NodeId, seed: u64) -> Result<Client, Error> {
    let mut endpoints: Vec<String> =
        world.nodes().iter().map(|node| format!("node-{node}:1")).collect();
    endpoints.rotate_left(usize::try_from(beside.0 - 1).unwrap_or(0));
    let config = Config { endpoints, call_timeout: CALL_TIMEOUT, ..Config::default() };
    let net = Arc::new(ClientNet { world: Arc::clone(world), beside });
    let seed = u32::try_from((seed ^ beside.0) & 0xffff_ffff).unwrap_or(0);
    Client::over(net, config, seed).await
}

/// Runs the callers and the faults. The outcome counts only the calls and violations of the parts, not the history's.
async fn play(seed: u64, plan: &Plan, world: &Arc<World>) -> Result<Outcome, Error> {
    let mut clients = Vec::new();
    for beside in world.nodes() {
        clients.push(client(world, beside, seed).await?);
    }

    let mut random = StdRng::seed_from_u64(seed ^ 0x7374_6167_6500);
    let stages = Stages::prepare(&clients[0], BOUNDS, &mut random).await?;
    let probe = Probe::open(&clients[0], seed).await?;
    let clock = Clock::start();
    let carts = Carts::new(Recorder::in_memory(clock), stages);
    let env = WorkloadEnv { clients, seed, clock, until: plan.length, history: None, web: None };
    let clients = &env.clients;

    // The network becomes unreliable only now, after the first events were created.
    *world.network_faults() = plan.network_faults.clone();
    let observer = Arc::new(Mutex::new(Observer::default()));
    let is_hour_long = plan.variants.contains(&Variant::HourLong);
    let observing =
        tokio::spawn(observer::run(Arc::clone(&observer), Arc::clone(world), is_hour_long));

    let mut workers = JoinSet::new();
    let pace = Duration::from_secs(1) * plan.workers / plan.rate.max(1);
    for number in 0..plan.workers {
        let client = vec![env.client(number as usize).clone()];
        let worker = Worker::new(&carts, CallerProfile::default(), client, seed);
        workers.spawn(worker.run(pace, env.end()));
    }

    let desk = desk(seed, plan, clients).await.unwrap_or_else(|error| {
        world.find(format!("failed to create events for shoppers: {error}"));
        None
    });
    let parts = Parts::start(&plan.parts, world, &env).await;
    let mut parts = parts.unwrap_or_else(|what| {
        world.find(what);
        Parts::default()
    });
    for number in 0..plan.shoppers {
        let Some(desk) = desk.clone() else { break };
        let client = env.client(number as usize).clone();
        workers.spawn(money::shop(desk, client, number.into(), seed, env.end()));
    }

    let start = clock.at(Duration::ZERO);
    let stale_readers = (plan.has_stale_readers && !is_hour_long).then(|| {
        tokio::spawn(staleness::run(Arc::clone(world), probe.0.clone(), start, env.end()))
    });
    let upgrade = match plan.versions {
        Versions::Newest => None,
        Versions::Upgraded { finalize_from, .. } => {
            let upgrade = Upgrade::start(world, &clients[0], start + finalize_from).await;
            upgrade.map_err(|error| world.find(format!("upgrade setup failed: {error}"))).ok()
        }
    };
    let mut watchers = age::Watchers::new(&env);
    if is_hour_long {
        Box::pin(watchers.watch_minutes(world, &env)).await?;
    }

    // The safety phase ends when the nemesis returns, and the liveness phase begins.
    let (mut faults, calm) = nemesis::play(world, desk.as_deref(), plan, start).await;
    probe.settle(world, &clients[0], calm, nemesis::replace_all(world)).await;
    let settled = Instant::now();

    let is_finalized = match upgrade {
        Some(upgrade) => upgrade.finish(world, &clients[0]).await,
        None => false,
    };
    let mut sales = Analysis::default();
    if world.lasting().has_begun() {
        sales = lasting::check_sales(world, clients, seed, clock).await;
    }

    // The final reads wait until the callers have finished, and the holds that they left have expired.
    while workers.join_next().await.is_some() {}
    parts.leave().await;
    if plan.workers > 0 {
        tokio::time::sleep_until(settled + HOLDS_END).await;
    }
    let unread = carts.read_all(&clients[0], Instant::now() + FINAL_READS_MAX).await;
    unread.into_iter().for_each(|what| world.find(what));
    if let Some(desk) = &desk {
        money::verify(world, desk, &clients[0]).await;
    }

    let entries = carts.recorder.entries();
    let mut rules = parts.rules.clone();
    let operations = history::operations(&entries).unwrap_or_default();
    let (mut found, mut records) = parts.verify(world, &clients[0], &operations, plan.clocks).await;
    found.cases.count("money", "records", usize::from(desk.is_some()));
    found.cases.merge(&sales.cases);
    found.violations.extend(sales.violations);
    if let Some(readers) = stale_readers {
        // A panic is a finding of its own.
        let reads = readers.await.unwrap_or_default();
        found.cases.merge(&reads.cases);
        found.violations.extend(reads.violations);
    }

    if plan.variants.contains(&Variant::SkipDays) {
        // Waitlists are judged now, since an event that is over makes no more offers.
        caught_up(world).await;
        lock(&observer).check_final_state(world, &rules, &mut found);
        rules.values_mut().for_each(|rules| rules.seats = 0);
        match Box::pin(watchers.skip_days(world, &env, plan)).await {
            Ok(later) => faults.extend(later),
            Err(error) => world.find(format!("failed to create the items that age: {error}")),
        }
    }
    if plan.ages() {
        watchers.verify(&mut found, &mut records).await;
    }

    // Final states can be compared only at the same applied index.
    caught_up(world).await;
    for fault in faults.iter_mut().filter(|fault| Kind::LASTING.contains(&fault.kind)) {
        fault.to = start.elapsed();
    }
    observing.abort();
    let shown = {
        let mut observer = lock(&observer);
        observer.check_final_state(world, &rules, &mut found);
        observer.feed_lines(&operations.iter().filter_map(Evidence::key_of).collect())
    };

    let Analysis { violations, counts: calls, cases, .. } = found;
    let unrest = faults.iter().map(|done| (nanos(done.from), nanos(done.to))).collect();
    let unrest_kinds = faults.iter().map(|done| done.kind.as_str().to_owned()).collect();
    let clocks_wrong = plan.clocks == Clocks::Any;
    let log =
        FaultLog { recorded: true, unrest, unrest_kinds, clocks_wrong, ..FaultLog::default() };
    let charges = desk.map_or(0, |desk| desk.charges());
    let mut happened = BTreeMap::new();
    for done in faults.iter().filter(|done| done.happened) {
        *happened.entry(done.kind).or_insert(0) += 1;
    }

    Ok(Outcome {
        operations: calls.total,
        done: calls.done,
        unknown: calls.unknown,
        charges,
        is_finalized,
        faults: happened,
        played: faults,
        cases,
        records,
        clock: Some(clock),
        violations,
        entries,
        log,
        shown,
        ..Outcome::default()
    })
}

/// Starts API servers beside the clients, and makes events to shop at, if the plan has shoppers.
async fn desk(seed: u64, plan: &Plan, clients: &[Client]) -> Result<Option<Arc<Desk>>, Error> {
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
        let members = world.healthy_members(ShardId(shard));
        let mut applied: Vec<_> = members.iter().map(|(_, status)| status.applied).collect();
        applied.dedup();
        applied.len() != 1
    };
    while (0..world.shape().shards).any(apart) && Instant::now() < deadline {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
