//! Measures how long a fault keeps callers waiting: one follower that is gone, asleep or slow, and leaders that are
//! killed.
//!
//! Owns: a steady stream of holds on every shard, and its latencies. Must not: check what was
//! answered; runs do that.
//!
//! Invariants:
//! - A call's latency counts from when it was due: a call that the one before it delayed has waited too, so a stall
//!   shows in more than one call.
//! - A call without an answer counts with the time that it waited.
//! - A follower leads nothing when its fault begins, and the effects of the fault's first moments count.
//! - A machine's speed varies, so the healthy cluster is measured for a while before each fault, not once at the
//!   beginning.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rowlock_client::Client;
use rowlock_jepsen_base::history::Outcome;
use rowlock_jepsen_base::history::setup::Setup;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::deadline::CALL_TIMEOUT;
use rowlock_jepsen_checker::{Violation, setup};
use rowlock_jepsen_report::findings::{self, Timeline};
use rowlock_jepsen_workload::stage::{self, Bounds, Stage};
use rowlock_proto::{RequestKey, UserId};
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::nemesis::disks::Tampering;
use crate::proxy::{End, Gate};
use crate::supervisor::{self, Cluster, Layout};
use crate::tools::{Tool, Tools};
use crate::{admin, nemesis};

const NODES: u64 = 3;
/// Faults of the last node, as a follower.
const FAULTS: [&str; 4] = ["dead", "paused", "slow-link", "slow-disk"];
/// Before each fault, the healthy cluster is measured for a phase divided by this.
const SHARES: u32 = 4;
const SHARDS: u32 = 4;
const PROBERS_PER_SHARD: usize = 4;
/// Interval between the calls of a prober.
const PACE: Duration = Duration::from_millis(25);
const SETTLE_MAX: Duration = Duration::from_secs(30);
/// Pause between the settling of the cluster and a measurement.
const CALM: Duration = Duration::from_millis(1_500);
/// Time limit for a killed leader's shards to answer. A longer outage counts as this long.
const OUTAGE_MAX: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(20);
/// Most events to make until every shard has one.
const EVENTS_MAX: usize = 200;
const SLOW_SYNC_US: u32 = 30_000;
const SLOW_LINK: Duration = Duration::from_millis(60);
/// Limits for the measured numbers.
const RATIO_MAX: f64 = 2.0;
const NEXT_WRITE_MAX_MS: f64 = 3_000.0;

/// Reason why nothing could be measured.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("manage the node processes")]
    Supervisor(#[from] supervisor::Error),
    #[error("inject a fault")]
    Nemesis(#[from] nemesis::Error),
    #[error("query the nodes: {0}")]
    Admin(#[from] admin::Error),
    #[error("request to the cluster failed: {0}")]
    Client(#[from] rowlock_client::Error),
    #[error("{0}")]
    Start(String),
}

/// Settings of a measurement.
#[derive(Clone, Debug)]
pub struct Options {
    pub binary: PathBuf,
    pub dir: PathBuf,
    pub seed: u64,
    /// Time for which each state of the follower is watched.
    pub phase: Duration,
    pub kills: u32,
    pub tools: Tools,
}

/// Latencies over a period.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Latencies {
    pub holds: usize,
    /// Holds without an answer.
    pub failed: usize,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub longest_ms: f64,
}

/// Results of a measurement.
#[derive(Clone, PartialEq, Debug, Serialize)]
pub struct Report {
    pub ok: bool,
    pub healthy: Latencies,
    /// Latencies by the fault of the follower.
    pub follower: BTreeMap<&'static str, Latencies>,
    pub kills: u32,
    /// Time from the kill to the first hold that began after it and was answered, on the slowest shard of the dead
    /// leader.
    pub next_write: Latencies,
    pub calls_past_deadline: usize,
    pub not_run: Vec<&'static str>,
}

#[derive(Clone, Copy, Debug)]
pub struct Sample {
    pub shard: u32,
    pub due: Instant,
    pub start: Instant,
    pub end: Instant,
    pub ok: bool,
}

/// Calls that have ended.
#[derive(Clone, Debug, Default)]
struct Samples {
    /// Calls of the current measurement.
    taken: Arc<Mutex<Vec<Sample>>>,
    /// Number of calls, in all measurements, that outlived their deadline.
    late: Arc<AtomicUsize>,
    timeline: Timeline,
}

impl Samples {
    fn add(&self, sample: Sample) {
        if sample.end - sample.start > CALL_TIMEOUT + CALM {
            self.late.fetch_add(1, Ordering::Relaxed);
        }
        lock(&self.taken).push(sample);
    }
}

fn milliseconds(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1e5).round() / 100.0
}

pub fn latencies(mut waits: Vec<Duration>, failed: usize) -> Latencies {
    waits.sort_unstable();
    let at = |thousandths: usize| {
        let rank = (waits.len() * thousandths).div_ceil(1_000).saturating_sub(1);
        waits.get(rank).copied().map_or(0.0, milliseconds)
    };
    Latencies {
        holds: waits.len(),
        failed,
        p50_ms: at(500),
        p99_ms: at(990),
        longest_ms: at(1_000),
    }
}

/// Returns true if the shard answered. A refusal by the shard is an answer, too.
fn is_answer<T>(held: &Result<T, rowlock_client::Error>) -> bool {
    match held {
        Ok(_) => true,
        Err(rowlock_client::Error::Refused(refusal)) => refusal.at.is_some(),
        Err(_) => false,
    }
}

/// Holds one seat after the other, and releases it.
async fn probe(
    client: Client,
    stage: Arc<Stage>,
    shard: u32,
    seats: Vec<u32>,
    mut random: StdRng,
    into: Samples,
) {
    let mut due = Instant::now() + PACE.mul_f64(random.random_range(0.0..1.0));
    for &seat in seats.iter().cycle() {
        tokio::time::sleep_until(due).await;
        let (owner, key) = (UserId(random.random()), RequestKey(random.random()));
        let (start_ns, start) = (into.timeline.now_ns(), Instant::now());
        let held = client.hold(stage.event, &[seat], owner, key).await;
        let end = Instant::now();
        let sample = Sample { shard, due, start, end, ok: is_answer(&held) };
        into.add(sample);
        let outcome = match &held {
            Ok(_) => Outcome::Done,
            Err(_) if sample.ok => Outcome::Refused,
            Err(rowlock_client::Error::Unknown) => Outcome::Unknown,
            Err(_) => Outcome::Undecided,
        };
        into.timeline.operation(start_ns, outcome);
        if let Ok(held) = held {
            // A hold that is not released expires by itself.
            drop(client.release(held.value.id, owner, RequestKey(key.0 ^ 1)).await);
        }
        due += PACE;
    }
}

struct Bench {
    cluster: Cluster,
    samples: Samples,
    // Dropping it ends the probers.
    _probers: JoinSet<()>,
}

impl Bench {
    async fn start(options: &Options, timeline: &Timeline) -> Result<Self, Error> {
        let layout = Layout {
            binary: options.binary.clone(),
            data: options.dir.clone(),
            nodes: NODES,
            shards: SHARDS,
            replicas: 3,
            tools: options.tools.clone(),
            images: false,
            clocks: false,
            feed_changes: None,
            bootstrap: true,
            initial_version: None,
            // Latencies are measured with the default limits.
            setup: Setup::default(),
        };
        let cluster = Cluster::start(layout, options.seed).await?;
        admin::settled(&cluster.direct_addresses(), SHARDS, SETTLE_MAX).await?;
        let client = cluster.client(0).await?;
        let mut random = StdRng::seed_from_u64(options.seed);
        let mut stages: BTreeMap<u32, Arc<Stage>> = BTreeMap::new();
        for _ in 0..EVENTS_MAX {
            let stage = stage::make(&client, Bounds::default(), random.random()).await?;
            let seats = client.seats(stage.event).await?;
            stages.entry(seats.at.shard).or_insert(Arc::new(stage));
            if stages.len() as u64 == u64::from(SHARDS) {
                break;
            }
        }
        let samples = Samples { timeline: timeline.clone(), ..Samples::default() };
        let mut probers = JoinSet::new();
        for (&shard, stage) in &stages {
            for number in 0..PROBERS_PER_SHARD {
                let seats = (0..stage.seats).skip(number).step_by(PROBERS_PER_SHARD).collect();
                let (client, stage, into) = (client.clone(), Arc::clone(stage), samples.clone());
                let random = StdRng::seed_from_u64(random.random());
                probers.spawn(probe(client, stage, shard, seats, random, into));
            }
        }
        Ok(Self { cluster, samples, _probers: probers })
    }

    fn take(&self) -> Vec<Sample> {
        let mut taken = lock(&self.samples.taken);
        std::mem::take(&mut *taken)
    }

    async fn settle(&self) -> Result<(), Error> {
        admin::settled(&self.cluster.direct_addresses(), SHARDS, SETTLE_MAX).await?;
        tokio::time::sleep(CALM).await;
        // Callers that had to wait before are late for a while: that must not count in the next measurement.
        let deadline = Instant::now() + SETTLE_MAX;
        loop {
            self.take();
            tokio::time::sleep(CALM).await;
            let mut asked = self.take();
            asked.sort_by_key(|sample| sample.start);
            let last: BTreeMap<u32, Sample> =
                asked.into_iter().map(|sample| (sample.shard, sample)).collect();
            let in_time = |sample: &Sample| sample.start - sample.due < PACE;
            if last.len() as u64 == u64::from(SHARDS) && last.values().all(in_time) {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(Error::Start(
                    "clients can't keep up; use a less busy machine".to_owned(),
                ));
            }
        }
    }

    /// Transfers all shards that a node leads to other nodes.
    async fn relieve(&self, node: u64) -> Result<(), Error> {
        let addresses = self.cluster.direct_addresses();
        let others: Vec<u64> = addresses.keys().copied().filter(|&other| other != node).collect();
        let led = admin::leaders(&addresses).await.remove(&node).unwrap_or_default();
        for (&to, shard) in others.iter().cycle().zip(led) {
            if let Some(address) = addresses.get(&node) {
                admin::transfer(address, shard, to).await?;
            }
        }
        self.settle().await
    }

    /// Watches holds for a while.
    async fn watch(&self, phase: Duration) -> Vec<Sample> {
        tokio::time::sleep(phase).await;
        self.take()
    }

    /// Kills a leading node. Returns the time until all its shards have answered a hold.
    async fn kill(&mut self) -> Result<Duration, Error> {
        let leaders = admin::leaders(&self.cluster.direct_addresses()).await;
        let most = leaders.into_iter().max_by_key(|(_, shards)| shards.len());
        let (node, mut shards) =
            most.ok_or_else(|| Error::Start("no node is leader".to_owned()))?;
        self.take();
        let (start_ns, killed) = (self.samples.timeline.now_ns(), Instant::now());
        self.cluster.kill(node).await?;
        let mut outage = Duration::ZERO;
        while !shards.is_empty() && killed.elapsed() < OUTAGE_MAX {
            tokio::time::sleep(POLL).await;
            let mut fresh = self.take();
            fresh.retain(|sample| sample.ok && sample.start >= killed);
            fresh.sort_by_key(|sample| sample.end);
            for sample in fresh {
                if shards.remove(&sample.shard) {
                    outage = outage.max(sample.end - killed);
                }
            }
        }
        self.samples.timeline.fault("kill-leader", format!("node {node}"), start_ns);
        self.cluster.restart(node)?;
        self.settle().await?;
        Ok(if shards.is_empty() { outage } else { OUTAGE_MAX })
    }
}

pub fn of(samples: &[Sample]) -> Latencies {
    let waits = samples.iter().map(|sample| sample.end - sample.due).collect();
    latencies(waits, samples.iter().filter(|sample| !sample.ok).count())
}

/// Measures all, and writes the HTML report of a failure.
pub async fn measure(options: &Options) -> anyhow::Result<Report> {
    let timeline = Timeline::default();
    let ended = Box::pin(run(options, &timeline)).await.map_err(anyhow::Error::from);
    let found = match &ended {
        Ok((_, found)) => found.clone(),
        Err(error) => vec![timeline.aborted(error)],
    };
    let (kills, seconds) = (options.kills, options.phase.as_secs());
    let replay = format!("--seed {} --seconds {seconds} --kills {kills}", options.seed);
    findings::write("availability", Some(&options.dir), &replay, &found, &timeline);
    ended.map(|(report, _)| report)
}

async fn run(options: &Options, timeline: &Timeline) -> Result<(Report, Vec<Violation>), Error> {
    let mut bench = Bench::start(options, timeline).await?;
    let node = NODES;
    let mut not_run = Vec::new();
    let (mut healthy, mut follower) = (Vec::new(), BTreeMap::new());
    for state in FAULTS {
        bench.relieve(node).await?;
        let mut tampering = None;
        bench.take();
        healthy.extend(bench.watch(options.phase / SHARES).await);
        let start_ns = timeline.now_ns();
        match state {
            "dead" => bench.cluster.kill(node).await?,
            "paused" => bench.cluster.pause(node, true)?,
            "slow-link" => {
                let network = &bench.cluster.network;
                for peer in bench.cluster.ids().into_iter().filter(|&peer| peer != node) {
                    network.set_both(End::Node(node), End::Node(peer), Gate::Slow(SLOW_LINK));
                }
            }
            _ => {
                let Some(pid) = bench.cluster.pid(node).filter(|_| options.tools.has(Tool::Calls))
                else {
                    not_run.push(state);
                    continue;
                };
                let with = format!("delay_enter={SLOW_SYNC_US}");
                tampering = Some(Tampering::begin(pid, &with).await?);
            }
        }
        let samples = bench.watch(options.phase).await;
        follower.insert(state, of(&samples));
        timeline.fault(state, format!("node {node}"), start_ns);
        if let Some(tampering) = tampering {
            tampering.end().await?;
        }
        bench.cluster.network.heal();
        bench.cluster.pause(node, false)?;
        bench.cluster.restart(node)?;
        bench.settle().await?;
    }
    let mut outages = Vec::new();
    for number in 0..options.kills {
        let outage = bench.kill().await?;
        tracing::info!(number, ?outage, "a leader was killed");
        outages.push(outage);
    }
    let healthy = of(&healthy);
    let late = bench.samples.late.load(Ordering::Relaxed);
    let next_write = latencies(outages, 0);
    let mut found = Vec::new();
    // Calls that waited in vain would raise the healthy latencies that others are compared with.
    if healthy.failed > 0 {
        found.push(format!("a healthy cluster left {} calls unanswered", healthy.failed));
    }
    for (fault, with) in follower.iter().filter(|it| it.1.p99_ms > healthy.p99_ms * RATIO_MAX) {
        found.push(format!("{fault}: the p99 rose from {} to {} ms", healthy.p99_ms, with.p99_ms));
    }
    if next_write.p99_ms > NEXT_WRITE_MAX_MS {
        found.push(format!("the p99 of a failover is {} ms", next_write.p99_ms));
    }
    if late > 0 {
        found.push(format!("{late} calls outlived their deadline"));
    }
    let mut found: Vec<_> =
        found.into_iter().map(|it| Violation::new("availability", it)).collect();
    found.extend(setup::check(&bench.cluster.layout().setup, &bench.cluster.evidence().await));
    let (ok, kills) = (found.is_empty(), options.kills);
    let report =
        Report { ok, healthy, follower, kills, next_write, calls_past_deadline: late, not_run };
    Ok((report, found))
}
