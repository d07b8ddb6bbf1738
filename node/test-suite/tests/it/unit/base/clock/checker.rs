//! Tests of `src/base/clock/checker.rs`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rowlock_node::base::clock::checker::{Checker, PeerTime, TimeSource};
use rowlock_node::base::clock::{CHECK_AGE_MAX, Clock, Replicas, Time};
use rowlock_proto::NodeId;

const START_US: u64 = 1_700_000_000_000_000;
const MONTHS: Duration = Duration::from_secs(60 * 24 * 60 * 60);

/// A machine whose clocks are set by the test.
#[derive(Debug)]
struct Machine {
    base: Instant,
    passed_us: AtomicU64,
    slept_us: AtomicU64,
    ahead_us: AtomicU64,
}

impl Time for Machine {
    fn now(&self) -> Instant {
        self.base + Duration::from_micros(self.passed_us.load(Ordering::Relaxed))
    }
    fn wall_us(&self) -> u64 {
        let passed = [&self.passed_us, &self.slept_us, &self.ahead_us];
        START_US + passed.iter().map(|it| it.load(Ordering::Relaxed)).sum::<u64>()
    }
    fn slept(&self) -> Duration {
        Duration::from_micros(self.slept_us.load(Ordering::Relaxed))
    }
}

/// A node, and its clock if it is up.
#[derive(Clone)]
struct Other(NodeId, Option<Arc<Clock>>);

impl TimeSource for Other {
    fn node(&self) -> NodeId {
        self.0
    }
    async fn read_time(self) -> Option<PeerTime> {
        let clock = self.1?;
        Some(PeerTime { wall_us: clock.wall_us(), known_us: clock.known_us(clock.now()) })
    }
}

struct Cluster {
    machines: [Arc<Machine>; 3],
    clocks: [Arc<Clock>; 3],
}

impl Cluster {
    fn new() -> Self {
        let machines = [(); 3].map(|()| {
            let [passed_us, slept_us, ahead_us] = [(); 3].map(|()| AtomicU64::new(0));
            Arc::new(Machine { base: Instant::now(), passed_us, slept_us, ahead_us })
        });
        let clocks = machines.each_ref().map(clock_of);
        Self { machines, clocks }
    }

    fn restart(&mut self, node: usize) {
        self.clocks[node] = clock_of(&self.machines[node]);
    }

    fn pass(&self, time: Duration) {
        for machine in &self.machines {
            machine.passed_us.fetch_add(micros(time), Ordering::Relaxed);
        }
    }

    fn set_ahead(&self, by: Duration) {
        for machine in &self.machines {
            machine.ahead_us.store(micros(by), Ordering::Relaxed);
        }
    }

    /// Runs one check on every node. Returns each node's stamp, as time since the start.
    async fn stamps(&self) -> [Option<Duration>; 3] {
        for node in 0..3 {
            let others = (0..3).filter(|&other| other != node);
            let others = others
                .map(|other| Other(NodeId(other as u64), Some(Arc::clone(&self.clocks[other]))));
            let (clock, others) = (Arc::clone(&self.clocks[node]), others.collect());
            assert!(checker(clock, others, BTreeSet::new()).round().await);
        }
        self.clocks.each_ref().map(|clock| {
            let ms = clock.stamp_ms(clock.now(), &BTreeSet::new())?;
            Some(Duration::from_millis(ms - START_US / 1000))
        })
    }
}

fn clock_of(machine: &Arc<Machine>) -> Arc<Clock> {
    Arc::new(Clock::new(Arc::clone(machine) as Arc<dyn Time>))
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap()
}

fn checker(clock: Arc<Clock>, others: Vec<Other>, shards: BTreeSet<Replicas>) -> Checker<Other> {
    let (others, shards) = (move || others.clone(), move || shards.clone());
    Checker { clock, others: Arc::new(others), shards: Arc::new(shards), bound: BOUND }
}

const SECOND: Duration = Duration::from_secs(1);
const BOUND: Duration = Duration::from_millis(250);

#[tokio::test]
async fn shard_gets_stamps_while_a_majority_of_its_replicas_is_up() {
    let cluster = Cluster::new();
    let [here, there, _] = &cluster.clocks;
    let others = (2..=5).map(|id| Other(NodeId(id), (id == 2).then(|| Arc::clone(there))));
    let shards = [[1, 2, 3], [5, 1, 2], [4, 5, 1]].map(|ids| ids.map(NodeId).into());
    let (clock, others) = (Arc::clone(here), others.collect());
    assert!(checker(clock, others, shards.clone().into()).round().await);
    let can_sell = shards.map(|nodes| here.stamp_ms(here.now(), &nodes).is_some());
    assert_eq!(can_sell, [true, true, false]);
}

#[tokio::test]
async fn brief_jump_of_all_clocks_does_not_affect_stamps() {
    let cluster = Cluster::new();
    assert_eq!(cluster.stamps().await, [Some(Duration::ZERO); 3]);
    cluster.set_ahead(MONTHS);
    cluster.pass(SECOND);
    assert_eq!(cluster.stamps().await, [Some(SECOND); 3]);
    cluster.pass(CHECK_AGE_MAX);
    assert_eq!(cluster.stamps().await, [None; 3]);
    let clock = &cluster.clocks[0];
    assert_eq!(clock.reading(clock.now()).jump_us, micros(MONTHS));
    cluster.set_ahead(Duration::ZERO);
    assert_eq!(cluster.stamps().await, [Some(SECOND + CHECK_AGE_MAX); 3]);
    assert_eq!(clock.reading(clock.now()).jump_us, 0);
}

#[tokio::test]
async fn node_restarted_during_a_jump_detects_it_from_its_peers() {
    let mut cluster = Cluster::new();
    cluster.stamps().await;
    cluster.set_ahead(MONTHS);
    for node in 0..3 {
        cluster.restart(node);
        assert_eq!(cluster.stamps().await[node], None);
        let known_us = cluster.clocks[(node + 1) % 3].known_us(Instant::now()).unwrap();
        // A real process would read this time from its data directory.
        cluster.clocks[node].restore(known_us);
    }
    cluster.set_ahead(Duration::ZERO);
    assert_eq!(cluster.stamps().await, [Some(Duration::ZERO); 3]);
}

#[tokio::test]
async fn time_is_accepted_after_months_of_downtime_or_suspend() {
    let mut cluster = Cluster::new();
    cluster.stamps().await;
    for machine in &cluster.machines {
        machine.slept_us.store(micros(MONTHS), Ordering::Relaxed);
    }
    assert_eq!(cluster.stamps().await, [Some(MONTHS); 3]);
    cluster.set_ahead(MONTHS);
    (0..3).for_each(|node| cluster.restart(node));
    assert_eq!(cluster.stamps().await, [Some(2 * MONTHS); 3]);
}

/// Otherwise holds made just after the wake-up would get a stamp from before the sleep, and expire at once.
#[tokio::test]
async fn p5_resumed_machine_gives_no_stamp_before_a_clock_check() {
    let cluster = Cluster::new();
    cluster.stamps().await;
    for machine in &cluster.machines {
        machine.slept_us.store(micros(MONTHS), Ordering::Relaxed);
    }
    let [here, there, _] = &cluster.clocks;
    assert_eq!(here.stamp_ms(here.now(), &BTreeSet::new()), None);
    assert!(!here.reading(here.now()).checked);
    // Only one of the four other nodes answers. That is a majority for one shard, but not for the cluster.
    let others = (2..=5).map(|id| Other(NodeId(id), (id == 2).then(|| Arc::clone(there))));
    let nodes = Replicas::from([1, 2, 3].map(NodeId));
    let (clock, others) = (Arc::clone(here), others.collect());
    assert!(checker(clock, others, BTreeSet::from([nodes.clone()])).round().await);
    assert_eq!(here.stamp_ms(here.now(), &BTreeSet::new()), None);
    let now_ms = (START_US + micros(MONTHS)) / 1000;
    assert_eq!(here.stamp_ms(here.now(), &nodes), Some(now_ms));
}

#[tokio::test]
async fn check_interrupted_by_suspend_is_discarded() {
    let Cluster { machines, clocks: [here, there, _] } = Cluster::new();
    let other = Other(NodeId(2), Some(there));
    let others = move || {
        for machine in &machines {
            machine.slept_us.store(micros(MONTHS), Ordering::Relaxed);
        }
        vec![other.clone()]
    };
    let awake = checker(Arc::clone(&here), Vec::new(), BTreeSet::new());
    let sleeping = Checker { others: Arc::new(others), ..awake };
    assert!(!sleeping.round().await);
    assert_eq!(here.stamp_ms(here.now(), &BTreeSet::new()), None);
    assert!(sleeping.round().await);
    assert!(here.stamp_ms(here.now(), &BTreeSet::new()).is_some());
}

#[tokio::test]
async fn correcting_a_backward_jump_is_not_a_forward_jump() {
    let cluster = Cluster::new();
    cluster.set_ahead(MONTHS);
    cluster.stamps().await;
    cluster.set_ahead(Duration::ZERO);
    cluster.stamps().await;
    cluster.pass(SECOND);
    cluster.set_ahead(MONTHS);
    assert_eq!(cluster.stamps().await, [Some(MONTHS + SECOND); 3]);
}

#[tokio::test]
async fn jump_is_accepted_once_an_operator_confirms_the_time() {
    let cluster = Cluster::new();
    cluster.stamps().await;
    let now_us = START_US + micros(MONTHS);
    assert_eq!(cluster.clocks[0].accept(now_us), Ok(false));
    cluster.set_ahead(MONTHS);
    cluster.pass(2 * CHECK_AGE_MAX);
    assert_eq!(cluster.stamps().await, [None; 3]);
    let clocks_us = now_us + micros(2 * CHECK_AGE_MAX);
    let wrong = cluster.clocks[0].accept(START_US).unwrap_err();
    assert_eq!(wrong.clocks_us, clocks_us);
    assert_eq!(cluster.stamps().await, [None; 3]);
    // The third node was down, and learns the time from the others.
    for clock in &cluster.clocks[..2] {
        assert_eq!(clock.accept(now_us), Ok(true));
    }
    assert_eq!(cluster.stamps().await, [Some(MONTHS + 2 * CHECK_AGE_MAX); 3]);
}
