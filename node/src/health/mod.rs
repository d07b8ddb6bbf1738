//! Health of this node and of its peers: disk space, memory, the speed of syncs, and time in which the process did not run.
//!
//! Owns: the alarms `disk-low`, `memory-low`, `disk-slow` and `starved`, and the decisions that follow from them: which
//! commands a shard takes, and which peer should lead instead; and the checks of stored data (`audit.rs`, `integrity/`).
//! Must not: change what a command does, or make a call wait for the disk.
//!
//! ```text
//!  pulse (a thread) ──> pace.rs ──> alarms ──> Status, metrics, log
//!  the store's reserve, memory ──────^  ├────> Group::propose: by Growth
//!  peers' reports, with each clock check└────> handover.rs, leader_rebalance.rs
//!  an operator, or a backup location ──> group/seal.rs ──> the alarms `sealed` and `superseded`, and the proposers
//! ```
//!
//! Invariants:
//! - Slowness is relative to the best peer: nodes that are equally slow raise no alarm, and keep their shards.
//! - Leadership moves only to a node that is better in one way and worse in none, so it never moves in a circle.
//! - A drain of leaders decides only between nodes that are equally healthy, so it never stops sales.
//! - A follower that is low on memory still takes every entry: only further entries can end its holds.
//! - Time is an argument, so that simulations stay deterministic.

pub(crate) mod audit;
pub mod compaction;
mod handover;
pub mod integrity;
pub mod leader_rebalance;
mod pace;
pub(crate) mod remote;
mod shortage;

use crate::base::memory::meter::{Meter, Reading, Sample};
use crate::base::memory::{Budget, kernel};
use crate::base::meta::Marker;
use crate::base::metrics::KindLabel;
use crate::base::metrics::Metrics;
use crate::base::metrics::WhatLabel;
use crate::base::metrics::gauge_value;
use crate::group::Admission;
use crate::group::Retry;
use crate::group::seal;
use crate::group::seal::Seal;
use rowlock_proto::NodeId;
use rowlock_proto::v1;
use rowlock_raft_store::log_writer::Totals;
use rowlock_raft_store::reserve::Level;
use rowlock_raft_store::reserve::Usage;
use rowlock_raft_store::store::Store;
use rowlock_types::CommandKind;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::MutexGuard;
use std::sync::PoisonError;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

pub(crate) use handover::Handover;
use pace::Pace;
use shortage::Shortage;

pub const PULSE_INTERVAL: Duration = Duration::from_millis(20);
/// Memory is measured at every fifth pulse, since that reads a file.
const PULSES_PER_MEMORY_SAMPLE: u32 = 5;
/// Peers report once a second. An older report says nothing.
const REPORT_AGE_MAX: Duration = Duration::from_secs(3);
/// Peers may run out of space at the same moment. A report tells only if it arrived this long after our own shortage.
const REPORT_DELAY: Duration = Duration::from_millis(200);
/// An alarm of slowness stays this long after its condition, so that an operator sees it, and it does not flap.
const ALARM_HOLD: Duration = Duration::from_secs(15);
/// An alarm is logged again at this interval: the log may be on the disk that is full.
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);
/// Callers wait this long for a leader without space to hand over, before they are refused.
const HANDOVER_WAIT_MAX: Duration = Duration::from_secs(3);
const HANDOVER_RETRY_MS: u32 = 100;
/// An entry is written again as state, and other shards write at the same time.
const ENTRY_SPACE_FACTOR: u64 = 8;
const STARVED_PERCENT: u32 = 40;
/// A node is starved, or its disk slow, only if it is this many times as bad as the best peer.
const STARVED_FACTOR: u32 = 2;
const SLOW_FACTOR: u32 = 4;
pub const HUNG: Duration = Duration::from_secs(2);
/// Without a peer to compare with, the limits are higher.
const STARVED_ALONE_PERCENT: u32 = 60;
const SLOW_ALONE_FACTOR: u32 = 10;
const LOG_LOST: &str = "a write-ahead log was deleted or cut short, so the node takes no writes. Keep it running, \
    since it may have the only copy of that log";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Kind {
    DiskLow,
    MemoryLow,
    DiskSlow,
    Starved,
}

impl Kind {
    const ALL: [Self; 4] = [Self::DiskLow, Self::MemoryLow, Self::DiskSlow, Self::Starved];

    const fn as_str(self) -> &'static str {
        match self {
            Self::DiskLow => "disk-low",
            Self::MemoryLow => "memory-low",
            Self::DiskSlow => "disk-slow",
            Self::Starved => "starved",
        }
    }

    const fn is_shortage(self) -> bool {
        match self {
            Self::DiskLow | Self::MemoryLow => true,
            Self::DiskSlow | Self::Starved => false,
        }
    }

    const fn hold(self) -> Duration {
        if self.is_shortage() { Duration::ZERO } else { ALARM_HOLD }
    }
}

#[derive(Debug)]
struct Alarm {
    detail: String,
    raised: Instant,
    /// Last time at which its condition held.
    confirmed: Instant,
    logged: Instant,
}

#[derive(Debug, Default)]
struct State {
    pace: Pace,
    usage: Usage,
    /// `None` if the node has no budget.
    memory: Option<Reading>,
    alarms: BTreeMap<Kind, Alarm>,
    /// Time of a sync on the best peer. Idle peers report none, so the last one is kept while the disk counts as slow.
    best_sync: Option<Duration>,
    /// The last report of each peer, and when it arrived.
    peers: BTreeMap<NodeId, (v1::NodeHealth, Instant)>,
}

fn mib(bytes: u64) -> String {
    let tenths = bytes.saturating_mul(10) >> 20;
    format!("{}.{} MiB", tenths / 10, tenths % 10)
}

impl State {
    fn is_slow(&self) -> bool {
        self.alarms.keys().any(|kind| !kind.is_shortage())
    }

    fn low_since(&self) -> Option<Instant> {
        let shortages = self.alarms.iter().filter(|(kind, _)| kind.is_shortage());
        shortages.map(|(_, alarm)| alarm.raised).max()
    }

    fn shortage(&self) -> Shortage {
        let is_memory_low = self.alarms.contains_key(&Kind::MemoryLow);
        Shortage { disk: self.usage.level, is_memory_low }
    }

    fn reports(&self) -> impl Iterator<Item = &v1::NodeHealth> {
        self.peers.values().map(|(report, _)| report)
    }

    fn disk_low(&self) -> Option<String> {
        let Usage { level, free_bytes, total_bytes, reserve_bytes, missing_bytes, .. } = self.usage;
        let reserve = match level {
            Level::Normal => return None,
            Level::Low => format!("{} of the reserve are left", mib(reserve_bytes)),
            Level::Exhausted if self.usage.is_log_lost => LOG_LOST.to_owned(),
            Level::Exhausted => "the reserve is used up, so the node takes no writes".to_owned(),
        };
        let (free, total, missing) =
            (mib(free_bytes), mib(total_bytes), missing_bytes.div_ceil(1 << 20));
        Some(format!("{free} of {total} are free and {reserve}; free at least {missing} MiB more"))
    }

    fn disk_slow(&mut self, slow_sync: Duration) -> Option<String> {
        let best = self.reports().filter_map(|it| it.sync_us).min().map(Duration::from_micros);
        let best = best.or(self.best_sync.filter(|_| self.alarms.contains_key(&Kind::DiskSlow)));
        self.best_sync = best;
        let limit = best.map_or(slow_sync * SLOW_ALONE_FACTOR, |best| {
            slow_sync.max(best.saturating_mul(SLOW_FACTOR))
        });
        let running = self.pace.running_sync();
        let own = if running >= limit.max(HUNG) {
            format!("a sync of the log has not finished after {} ms", running.as_millis())
        } else {
            let sustained = self.pace.sustained_sync().filter(|&own| own >= limit)?;
            format!("syncs of the log take {} ms", sustained.as_millis())
        };
        let peer = best.map(|best| format!("; on the best peer they take {} ms", best.as_millis()));
        Some(own + &peer.unwrap_or_default())
    }

    fn starved(&self) -> Option<String> {
        let best = self.reports().map(|report| report.stalled_percent).min();
        let limit = best.map_or(STARVED_ALONE_PERCENT, |best| {
            STARVED_PERCENT.max(best.saturating_mul(STARVED_FACTOR))
        });
        let own = Some(self.pace.stalled_percent()).filter(|&own| own >= limit)?;
        let peer = best.map(|best| format!("; for the best peer it is {best} %"));
        Some(format!("the process did not run for {own} % of the time{}", peer.unwrap_or_default()))
    }

    /// Raises, confirms or clears an alarm. Returns the line to log, if any.
    fn set(&mut self, kind: Kind, found: Option<String>, now: Instant) -> Option<LogLine> {
        match (found, self.alarms.get_mut(&kind)) {
            (Some(detail), Some(alarm)) => {
                (alarm.detail, alarm.confirmed) = (detail, now);
                (now - alarm.logged >= REMINDER_INTERVAL).then(|| {
                    alarm.logged = now;
                    LogLine::Raised(kind, alarm.detail.clone())
                })
            }
            (Some(detail), None) => {
                let line = LogLine::Raised(kind, detail.clone());
                self.alarms
                    .insert(kind, Alarm { detail, raised: now, confirmed: now, logged: now });
                Some(line)
            }
            (None, Some(alarm)) if now - alarm.confirmed >= kind.hold() => {
                self.alarms.remove(&kind);
                Some(LogLine::Cleared(kind))
            }
            (None, Some(_) | None) => None,
        }
    }
}

enum LogLine {
    Raised(Kind, String),
    Cleared(Kind),
}

/// See the module.
#[derive(Debug)]
pub struct Health {
    slow_sync: Duration,
    /// True if this node or a peer is short of space or memory. Otherwise a command need not take the lock.
    any_low: AtomicBool,
    state: Mutex<State>,
    pub(crate) seal: Arc<Seal>,
    /// Set while an operator wants this node to lead no shards.
    pub leader_drain: Marker<()>,
    /// True while the cluster keeps its leaders together. `leader_rebalance.rs` sets it.
    leaders_together: AtomicBool,
    metrics: Arc<Metrics>,
}

impl Health {
    pub fn new(slow_sync: Duration, metrics: Arc<Metrics>) -> Self {
        let (state, seal) = (Mutex::default(), Arc::default());
        let leader_drain = Marker::new("leaders-drained");
        Self {
            slow_sync,
            any_low: AtomicBool::new(false),
            state,
            seal,
            leader_drain,
            leaders_together: AtomicBool::new(false),
            metrics,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts the thread that calls [`Self::pulse`]. On the Raft thread, a busy node would seem starved, and a write to
    /// a hung disk would stop the alarms too.
    pub(crate) fn start_pulse(
        self: &Arc<Self>,
        store: &Arc<Store>,
        budget: Option<Budget>,
        shutdown: CancellationToken,
    ) -> std::io::Result<PulseThread> {
        let (health, store, stop) = (Arc::clone(self), Arc::clone(store), shutdown.clone());
        let mut meter = budget.map(Meter::new);
        let mut pulses = 0_u32;
        let mut pulse = move || {
            if let Some(meter) = &mut meter
                && pulses.is_multiple_of(PULSES_PER_MEMORY_SAMPLE)
            {
                health.measure_memory(meter, &store);
            }
            pulses = pulses.wrapping_add(1);

            let (syncs, usage) = (store.sync_totals(), store.disk_usage());
            health.pulse(Instant::now(), PULSE_INTERVAL, syncs, usage);
        };

        pulse();
        let thread = std::thread::Builder::new().name("pulse".to_owned()).spawn(move || {
            while !stop.is_cancelled() {
                std::thread::sleep(PULSE_INTERVAL);
                pulse();
            }
        })?;
        Ok(PulseThread { stop: shutdown, thread: Some(thread) })
    }

    /// Measures the process, and tells the store how much memory its caches may take or must give up.
    fn measure_memory(&self, meter: &mut Meter, store: &Store) {
        let Some(resident) = kernel::resident_bytes() else { return };
        let pressure = store.pressure();
        let reading = meter.read(Sample { resident, cached: pressure.cached_bytes() });

        pressure.set_spare_bytes(reading.spare_bytes);
        if reading.spare_bytes < 0 {
            kernel::stop_huge_pages();
        }
        self.record_memory(reading);
    }

    /// Records a measurement of memory, on which the next pulse acts.
    pub fn record_memory(&self, reading: Reading) {
        self.state().memory = Some(reading);

        let Reading { budget, resident_bytes, used_bytes, .. } = reading;
        for (what, bytes) in
            [("budget", budget.bytes), ("resident", resident_bytes), ("used", used_bytes)]
        {
            self.metrics.memory_bytes.get_or_create(&WhatLabel { what }).set(gauge_value(bytes));
        }
    }

    /// Takes a measurement, and updates the alarms. It was due `interval` after the last one.
    pub fn pulse(&self, now: Instant, interval: Duration, syncs: Totals, usage: Usage) {
        let mut state = self.state();
        let stalled = state.pace.pulse(now, interval, syncs);
        state.usage = usage;
        state.peers.retain(|_, (_, heard)| now - *heard <= REPORT_AGE_MAX);
        let lines = Kind::ALL.map(|kind| {
            let found = match kind {
                Kind::DiskLow => state.disk_low(),
                Kind::MemoryLow => state.memory.and_then(Reading::alarm),
                Kind::DiskSlow => state.disk_slow(self.slow_sync),
                Kind::Starved => state.starved(),
            };
            let line = state.set(kind, found, now);
            let gauge = self.metrics.alarm.get_or_create(&KindLabel { kind: kind.as_str() });
            gauge.set(i64::from(state.alarms.contains_key(&kind)));
            line
        });
        let shortages = state.reports().map(Shortage::of_peer).chain([state.shortage()]);
        let any_low = shortages.map(Shortage::level).max() > Some(Level::Normal);
        self.any_low.store(any_low, Ordering::Relaxed);
        // The log may be on the disk that hangs.
        drop(state);
        let seal_alarm = self.seal.alarm();
        for kind in seal::ALARMS {
            let is_raised = seal_alarm.as_ref().is_some_and(|alarm| alarm.kind == kind);
            self.metrics.alarm.get_or_create(&KindLabel { kind }).set(i64::from(is_raised));
        }
        self.metrics.stalled_seconds.inc_by(stalled.as_secs_f64());
        self.metrics.disk_reserve_bytes.set(gauge_value(usage.reserve_bytes));
        for line in lines.into_iter().flatten() {
            match line {
                LogLine::Raised(kind, detail) => {
                    tracing::warn!(alarm = kind.as_str(), detail, "alarm: run `rowctl doctor`");
                }
                LogLine::Cleared(kind) => tracing::info!(alarm = kind.as_str(), "alarm cleared"),
            }
        }
    }

    /// Returns this node's report to its peers.
    pub fn report(&self) -> v1::NodeHealth {
        let state = self.state();
        let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        v1::NodeHealth {
            disk_low: state.usage.level >= Level::Low,
            disk_exhausted: state.usage.level == Level::Exhausted,
            memory_low: state.shortage().is_memory_low,
            slow: state.is_slow(),
            sync_us: state.pace.worst_sync().map(micros),
            stalled_percent: state.pace.stalled_percent(),
            leaders_drained: self.is_drained(),
        }
    }

    /// Records a peer's report.
    pub fn hear(&self, now: Instant, node: NodeId, report: v1::NodeHealth) {
        self.state().peers.insert(node, (report, now));
    }

    pub fn alarms(&self) -> Vec<v1::Alarm> {
        let alarm = |(kind, alarm): (&Kind, &Alarm)| v1::Alarm {
            kind: kind.as_str().to_owned(),
            detail: alarm.detail.clone(),
            shard: None,
        };
        self.state().alarms.iter().map(alarm).chain(self.seal.alarm()).collect()
    }

    pub fn has_alarm(&self) -> bool {
        !self.state().alarms.is_empty()
    }

    pub(crate) fn is_drained(&self) -> bool {
        self.leader_drain.get().is_some()
    }

    pub(crate) fn disk_usage(&self) -> Usage {
        self.state().usage
    }

    /// Returns true if `node` should lead instead of this node.
    pub fn is_better(&self, node: NodeId) -> bool {
        let state = self.state();
        let Some((peer, heard)) = state.peers.get(&node) else { return false };
        let is_current = state.low_since().is_none_or(|since| *heard >= since + REPORT_DELAY);
        let (own, other) = (state.shortage().level(), Shortage::of_peer(peer).level());
        let yields = state.is_slow() || (self.is_drained() && !peer.leaders_drained);
        is_current && !peer.slow && (other < own || (other == own && yields))
    }

    /// Returns true if `node` would hand a shard straight back to this node.
    pub fn is_worse(&self, node: NodeId) -> bool {
        let state = self.state();
        let Some((peer, _)) = state.peers.get(&node) else { return false };
        let (own, other) = (state.shortage().level(), Shortage::of_peer(peer).level());
        !state.is_slow() && (other > own || (other == own && peer.slow))
    }
}

impl Admission for Health {
    fn seal(&self) -> &Arc<Seal> {
        &self.seal
    }

    fn keeps_leaders_together(&self) -> bool {
        self.leaders_together.load(Ordering::Relaxed)
    }

    fn is_peer_drained(&self, node: NodeId) -> bool {
        self.state().peers.get(&node).is_some_and(|(peer, _)| peer.leaders_drained)
    }

    fn level(&self) -> Level {
        if self.any_low.load(Ordering::Relaxed) { self.disk_usage().level } else { Level::Normal }
    }

    fn has_room_for(&self, bytes: usize) -> bool {
        match self.level() {
            Level::Normal => true,
            Level::Low => bytes as u64 * ENTRY_SPACE_FACTOR <= self.disk_usage().writable_bytes,
            Level::Exhausted => false,
        }
    }

    fn refusal(
        &self,
        now: Instant,
        command: &CommandKind,
        voters: &dyn Fn() -> BTreeSet<NodeId>,
    ) -> Option<Retry> {
        if !self.any_low.load(Ordering::Relaxed) {
            return None;
        }
        let voters = voters();
        let state = self.state();
        let own = state.shortage().refusal(command);

        // Nodes that don't answer are left out: the shard then depends on the others.
        let peers = voters.iter().filter_map(|node| state.peers.get(node));
        let mut verdicts: Vec<Option<Retry>> =
            peers.map(|(report, _)| Shortage::of_peer(report).refusal(command)).collect();
        verdicts.push(own);
        verdicts.sort_by_key(Option::is_some);
        let of_majority = verdicts[(voters.len() / 2).min(verdicts.len() - 1)];

        let may_hand_over = state.low_since().is_some_and(|since| now - since < HANDOVER_WAIT_MAX);
        match (of_majority, own) {
            (None, Some(_)) if may_hand_over => {
                Some(Retry::Unavailable { after_ms: HANDOVER_RETRY_MS })
            }
            _ => own.or(of_majority),
        }
    }
}

/// The pulse's thread. Dropping this ends it, so that it does not keep the store open.
#[derive(Debug)]
pub(crate) struct PulseThread {
    stop: CancellationToken,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Drop for PulseThread {
    fn drop(&mut self) {
        self.stop.cancel();
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}
