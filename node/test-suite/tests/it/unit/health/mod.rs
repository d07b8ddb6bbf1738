//! Tests of `src/health/mod.rs`.

mod compaction;
mod integrity;
mod leader_rebalance;

use std::sync::Arc;
use std::time::Duration;

use rowlock_node::base::metrics::Metrics;
use rowlock_node::group::{Admission, Retry};
use rowlock_node::health::{HUNG, Health, PULSE_INTERVAL};
use rowlock_proto::{BookingId, EventId, NodeId, v1};
use rowlock_raft_store::log_writer::Totals;
use rowlock_raft_store::reserve::{Level, Usage};
use rowlock_types::CommandKind;
use tokio::time::Instant;

use super::base::memory::meter;

const MS: Duration = Duration::from_millis(1);
const PEER: NodeId = NodeId(2);

/// A node whose time, syncs and disk the test sets.
struct Scene {
    health: Health,
    now: Instant,
    syncs: Totals,
    usage: Usage,
    /// Reports of nodes 2, 3 and so on. `None`: the node does not answer.
    peers: Vec<Option<v1::NodeHealth>>,
}

fn peer(sync_ms: u64, stalled_percent: u32) -> v1::NodeHealth {
    v1::NodeHealth { sync_us: Some(sync_ms * 1_000), stalled_percent, ..Default::default() }
}

fn peer_at(level: Level) -> v1::NodeHealth {
    let (disk_low, disk_exhausted) = (level >= Level::Low, level == Level::Exhausted);
    v1::NodeHealth { disk_low, disk_exhausted, ..peer(1, 0) }
}

impl Scene {
    fn new(peers: &[Option<v1::NodeHealth>]) -> Self {
        let health = Health::new(25 * MS, Arc::new(Metrics::new()));
        let (syncs, usage, peers) = (Totals::default(), Usage::default(), peers.to_vec());
        let mut scene = Self { health, now: Instant::now(), syncs, usage, peers };
        scene.run(5_000, 1);
        scene
    }

    /// Lets time pass until the next pulse.
    fn pulse(&mut self, after: Duration) {
        self.now += after;
        for (node, report) in (2..).zip(&self.peers) {
            report.inspect(|&report| self.health.hear(self.now, NodeId(node), report));
        }
        self.health.pulse(self.now, PULSE_INTERVAL, self.syncs, self.usage);
    }

    /// Runs punctually, with syncs of the given duration.
    fn run(&mut self, ms: u32, sync_ms: u32) {
        for _ in 0..ms / 20 {
            self.syncs.syncs += 1;
            self.syncs.synced += sync_ms * MS;
            self.pulse(PULSE_INTERVAL);
        }
    }

    /// Runs a quarter of each period. Syncs seem as long as the stalls.
    fn starve(&mut self, period_ms: u32, periods: u32) {
        for _ in 0..periods {
            self.run(period_ms / 4, period_ms);
            self.pulse(period_ms * 3 / 4 * MS);
        }
    }

    fn alarms(&self) -> Vec<String> {
        self.health.alarms().into_iter().map(|alarm| alarm.kind).collect()
    }
}

#[test]
fn process_that_runs_a_quarter_of_the_time_is_starved_whatever_the_period() {
    for (period_ms, periods) in [(80, 55), (400, 12), (2_000, 4), (8_000, 3)] {
        let mut scene = Scene::new(&[Some(peer(1, 5))]);
        scene.starve(period_ms, periods);
        assert_eq!(scene.alarms().last().unwrap(), "starved", "{period_ms} ms");
        assert!(scene.health.is_better(PEER));
    }
}

#[test]
fn starved_alarm_outlasts_its_cause_and_does_not_blame_the_disk() {
    let mut scene = Scene::new(&[Some(peer(1, 0))]);
    scene.starve(80, 100);
    scene.run(14_000, 1);
    assert_eq!(scene.alarms(), ["starved"]);
    scene.run(6_000, 1);
    assert!(!scene.health.has_alarm() && !scene.health.is_better(PEER));
}

#[test]
fn single_freeze_during_a_sync_raises_no_alarm() {
    let mut scene = Scene::new(&[Some(peer(1, 0))]);
    scene.syncs.syncing = 60_000 * MS;
    scene.pulse(60_000 * MS);
    scene.syncs.synced += std::mem::take(&mut scene.syncs.syncing);
    scene.run(5_000, 1);
    assert!(!scene.health.has_alarm());
}

#[test]
fn equally_slow_nodes_raise_no_alarm() {
    let mut scene = Scene::new(&[Some(peer(100, 45)), Some(peer(300, 60))]);
    scene.run(10_000, 300);
    scene.starve(400, 20);
    assert!(!scene.health.has_alarm() && !scene.health.is_better(PEER));
}

#[test]
fn disk_is_slow_after_three_slow_seconds() {
    for (peers, sync_ms, is_slow) in [
        (Some(peer(1, 0)), 24, false),
        (Some(peer(1, 0)), 30, true),
        (Some(peer(10, 0)), 30, false),
        (None, 200, false),
        (None, 300, true),
    ] {
        let mut scene = Scene::new(&[peers]);
        scene.run(2_000, sync_ms);
        assert!(!scene.health.has_alarm());
        scene.run(2_000, sync_ms);
        assert_eq!(scene.alarms() == ["disk-slow"], is_slow, "{peers:?} {sync_ms}");
        assert_eq!(scene.health.is_better(PEER), is_slow && peers.is_some());
    }
}

#[test]
fn slow_disk_keeps_its_alarm_when_the_peers_become_idle() {
    let mut scene = Scene::new(&[Some(peer(1, 0))]);
    scene.run(4_000, 100);
    scene.peers = vec![Some(v1::NodeHealth::default())];
    scene.run(60_000, 100);
    assert_eq!(scene.alarms(), ["disk-slow"]);
    scene.run(17_000, 1);
    assert!(!scene.health.has_alarm());
}

#[test]
fn hung_sync_raises_the_alarm_before_it_ends() {
    let mut scene = Scene::new(&[Some(peer(1, 0))]);
    while !scene.health.has_alarm() {
        assert!(scene.syncs.syncing < HUNG);
        scene.syncs.syncing += PULSE_INTERVAL;
        scene.pulse(PULSE_INTERVAL);
    }
    assert_eq!((scene.syncs.syncing, scene.alarms()), (HUNG, vec!["disk-slow".to_owned()]));
    assert!(scene.health.report().slow);
}

#[test]
fn slow_leader_stays_if_its_peers_are_slow_or_short_of_space() {
    let slow = v1::NodeHealth { slow: true, ..peer(1, 0) };
    let mut scene = Scene::new(&[Some(slow), Some(peer_at(Level::Low)), None]);
    assert!(scene.health.is_worse(NodeId(2)) && scene.health.is_worse(NodeId(3)));
    scene.run(4_000, 100);
    assert_eq!(scene.alarms(), ["disk-slow"]);
    assert!((2..=4).all(|node| !scene.health.is_better(NodeId(node))));
}

#[test]
fn low_leader_waits_for_a_newer_report_before_it_hands_over() {
    let mut scene = Scene::new(&[Some(peer(1, 0))]);
    scene.usage.level = Level::Low;
    scene.run(20, 1);
    assert!(!scene.health.is_better(PEER), "the peer's disk may have filled too");
    scene.run(200, 1);
    assert!(scene.health.is_better(PEER));
}

#[test]
fn follower_on_its_reserve_takes_only_small_entries() {
    let mut scene = Scene::new(&[]);
    scene.usage.writable_bytes = 2 << 20;
    for (level, expected) in
        [(Level::Normal, [true, true]), (Level::Low, [true, false]), (Level::Exhausted, [false; 2])]
    {
        scene.usage.level = level;
        scene.run(20, 1);
        assert_eq!([200 << 10, 1 << 20].map(|bytes| scene.health.has_room_for(bytes)), expected);
    }
}

#[test]
fn commands_are_refused_if_the_leader_or_the_majority_lacks_space() {
    use Level::{Exhausted, Low, Normal};
    let hold = CommandKind::HoldSeats { event: EventId(1), seats: vec![1] };
    let release = CommandKind::ReleaseHold { booking: BookingId(1) };
    let check = |own, peers: [Option<Level>; 2], after_ms, expected: [Option<Retry>; 2]| {
        let mut scene = Scene::new(&peers.map(|level| level.map(peer_at)));
        scene.usage.level = own;
        scene.run(after_ms, 1);
        let voters = || (1..=3).map(NodeId).collect();
        let found = [&hold, &release].map(|it| scene.health.refusal(scene.now, it, &voters));
        assert_eq!(found, expected, "{own:?} {peers:?}");
    };
    let (refused, wait) = (Some(Retry::DiskLow), Some(Retry::Unavailable { after_ms: 100 }));
    check(Normal, [Some(Normal), Some(Exhausted)], 20, [None, None]);
    check(Normal, [None, None], 20, [None, None]);
    check(Normal, [Some(Low), Some(Low)], 20, [refused, None]);
    check(Normal, [None, Some(Low)], 20, [refused, None]);
    check(Normal, [Some(Exhausted), Some(Exhausted)], 20, [refused, refused]);
    check(Low, [Some(Normal), Some(Normal)], 20, [wait, None]);
    check(Low, [Some(Normal), Some(Normal)], 4_000, [refused, None]);
    check(Low, [Some(Low), Some(Exhausted)], 20, [refused, None]);
    check(Exhausted, [Some(Low), Some(Low)], 4_000, [refused, refused]);
}

#[test]
fn low_memory_refuses_holds_as_a_full_disk_does_but_takes_payments() {
    let hold = CommandKind::HoldSeats { event: EventId(1), seats: vec![1] };
    let pay = CommandKind::BeginPayment { booking: BookingId(1), amount: 80 };
    let release = CommandKind::ReleaseHold { booking: BookingId(1) };
    let check = |own_percent, peers: [v1::NodeHealth; 2], after_ms, expected: Option<Retry>| {
        let mut scene = Scene::new(&peers.map(Some));
        scene.health.record_memory(meter()(own_percent, 0));
        scene.run(after_ms, 1);

        let voters = || (1..=3).map(NodeId).collect();
        let found = [&hold, &pay, &release].map(|it| scene.health.refusal(scene.now, it, &voters));
        assert_eq!(found, [expected, None, None], "{own_percent} {peers:?}");
    };
    let (fine, low) = (peer(1, 0), v1::NodeHealth { memory_low: true, ..peer(1, 0) });

    check(50, [fine, low], 20, None);
    check(50, [low, low], 20, Some(Retry::MemoryLow));
    check(90, [fine, fine], 20, Some(Retry::Unavailable { after_ms: 100 }));
    check(90, [fine, fine], 4_000, Some(Retry::MemoryLow));
    check(90, [fine, peer_at(Level::Low)], 20, Some(Retry::MemoryLow));
}

#[test]
fn node_that_is_low_on_memory_hands_over_and_still_follows() {
    let low = v1::NodeHealth { memory_low: true, ..peer(1, 0) };
    let mut scene = Scene::new(&[peer(1, 0), low, peer_at(Level::Low)].map(Some));
    assert!(scene.health.is_worse(NodeId(3)));

    scene.health.record_memory(meter()(90, 0));
    scene.run(1_000, 1);
    assert_eq!(scene.alarms(), ["memory-low"]);
    assert!(scene.health.report().memory_low && !scene.health.report().slow);
    assert_eq!([2, 3, 4].map(|node| scene.health.is_better(NodeId(node))), [true, false, false]);
    assert!(scene.health.has_room_for(4 << 20) && scene.health.level() == Level::Normal);

    scene.health.record_memory(meter()(50, 0));
    scene.run(20, 1);
    assert!(!scene.health.has_alarm());
}

#[test]
fn drained_node_hands_over_only_to_a_healthy_peer_that_is_not_drained() {
    let drained = v1::NodeHealth { leaders_drained: true, ..peer(1, 0) };
    let slow = v1::NodeHealth { slow: true, ..peer(1, 0) };
    let scene = Scene::new(&[peer(1, 0), drained, slow, peer_at(Level::Low)].map(Some));
    let better = || [2, 3, 4, 5].map(|node| scene.health.is_better(NodeId(node)));
    let dir = tempfile::tempdir().unwrap();
    scene.health.leader_drain.set(dir.path(), Some(())).unwrap();
    assert_eq!(better(), [true, false, false, false]);
    assert!(scene.health.report().leaders_drained && scene.health.alarms().is_empty());
    scene.health.leader_drain.set(dir.path(), None).unwrap();
    assert_eq!(better(), [false; 4]);
}
