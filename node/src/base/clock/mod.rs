//! The time that this node stamps commands with.
//!
//! Owns: the offset estimate from clock samples ([`estimate_offset`]), and the clock that advances monotonically from
//! the last estimate ([`Clock`]). Must not: do I/O; `checker.rs` takes the samples, and `saved.rs` saves the time
//! across restarts.
//!
//! Invariants:
//! - A stamp is never below an earlier one of this process.
//! - Between checks, time advances by the monotonic clock alone: a jump of the wall clock has
//!   no effect until a majority has been asked.
//! - P5: a stamp needs a check younger than [`CHECK_AGE_MAX`], made since the machine last slept: the monotonic clock
//!   stops during sleep.
//! - If no majority of all nodes answers, a majority of a shard's replicas is enough for that shard: it is also enough
//!   to sell.
//! - A majority's time that is far ahead of the elapsed time is refused (`jump.rs`) until an operator confirms it.

pub mod checker;
mod jump;
mod offset;
pub mod saved;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use nix::time::{ClockId, clock_gettime};
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::NodeId;

pub use checker::TimeSource;
pub(crate) use checker::{Checker, PeerTime};
pub use jump::JUMP_MAX;
use jump::jump;
pub use offset::{OffsetEstimate, Sample, estimate_offset};

/// Age of the last check at which a leader stops proposing. Crystals drift by some 50 us a second, so the error that
/// builds up in this time is far below the bound.
pub const CHECK_AGE_MAX: Duration = Duration::from_secs(10);

/// Tolerance for differences between two readings of [`Time::slept`]: it subtracts two clocks that are not read at the
/// same moment.
const SLEPT_MAX: Duration = Duration::from_millis(100);

/// The clock that keeps running while the machine sleeps.
#[cfg(target_os = "linux")]
const SINCE_BOOT: ClockId = ClockId::CLOCK_BOOTTIME;
/// On other systems a node runs only in the test kit, where it need not notice sleep.
#[cfg(not(target_os = "linux"))]
const SINCE_BOOT: ClockId = ClockId::CLOCK_MONOTONIC;

/// Clocks that a node reads: a monotonic one, and the wall clock, which can be set.
pub trait Time: std::fmt::Debug + Send + Sync {
    fn now(&self) -> Instant;
    /// Microseconds since 1970 by the wall clock.
    fn wall_us(&self) -> u64;
    /// Returns how long the machine has slept since its start: [`Self::now`] stands still meanwhile.
    fn slept(&self) -> Duration {
        Duration::ZERO
    }
}

/// The clocks of this machine.
#[derive(Clone, Copy, Debug)]
pub struct MachineTime;

impl Time for MachineTime {
    fn now(&self) -> Instant {
        Instant::now()
    }
    fn wall_us(&self) -> u64 {
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
    }
    fn slept(&self) -> Duration {
        let read = |clock| clock_gettime(clock).map(Duration::from).unwrap_or_default();
        let awake = read(ClockId::CLOCK_MONOTONIC);
        read(SINCE_BOOT).saturating_sub(awake)
    }
}

/// This node's clock, corrected by a majority of the cluster's clocks.
#[derive(Debug)]
pub struct Clock {
    time: Arc<dyn Time>,
    state: Mutex<ClockState>,
    /// The greatest stamp given, in milliseconds.
    last_ms: AtomicU64,
}

/// The nodes that have the replicas of a shard.
pub type Replicas = BTreeSet<NodeId>;

#[derive(Clone, Debug, Default)]
struct ClockState {
    /// Time that a majority of all nodes agrees on.
    anchor: Option<Anchor>,
    /// Time that a majority of these replicas agrees on, if there was no majority of all nodes.
    of_shards: BTreeMap<Replicas, Anchor>,
    known: Option<KnownTime>,
    refused: Option<RefusedJump>,
}

/// The latest time that was ever accepted, and when.
#[derive(Clone, Copy, Debug)]
struct KnownTime {
    at: Instant,
    slept: Duration,
    unix_us: u64,
}

impl KnownTime {
    fn at(&self, now: Instant, slept: Duration) -> u64 {
        let elapsed = now.saturating_duration_since(self.at) + slept.saturating_sub(self.slept);
        self.unix_us.saturating_add(micros(elapsed))
    }
}

/// A majority's time that was refused as a jump.
#[derive(Clone, Copy, Debug)]
struct RefusedJump {
    at: Instant,
    unix_us: u64,
    ahead: Duration,
}

/// Error: the time that an operator confirms differs from the majority's.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the given time does not match the clocks of a majority of nodes")]
pub struct Disagreement {
    pub clocks_us: u64,
}

pub fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// A moment at which the right time was known.
#[derive(Clone, Copy, Debug)]
struct Anchor {
    at: Instant,
    slept: Duration,
    unix_us: u64,
    estimate: OffsetEstimate,
}

impl Anchor {
    fn is_fresh(&self, now: Instant, slept: Duration) -> bool {
        now.saturating_duration_since(self.at) <= CHECK_AGE_MAX
            && slept.saturating_sub(self.slept) <= SLEPT_MAX
    }
}

/// State of the clock, for status and metrics.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Reading {
    pub offset_us: i64,
    pub error_us: u64,
    pub checked: bool,
    /// Jump of a majority's clocks ahead of the time that passed; 0 if there was none.
    pub jump_us: u64,
}

impl Default for Clock {
    fn default() -> Self {
        Self::new(Arc::new(MachineTime))
    }
}

impl Clock {
    pub fn new(time: Arc<dyn Time>) -> Self {
        Self { time, state: Mutex::default(), last_ms: AtomicU64::new(0) }
    }

    /// Returns the monotonic time.
    pub fn now(&self) -> Instant {
        self.time.now()
    }

    /// Returns true if the machine has slept since [`Time::slept`] was `before`.
    fn has_slept(&self, before: Duration) -> bool {
        self.time.slept().saturating_sub(before) > SLEPT_MAX
    }

    /// Returns the time of the wall clock, checked or not.
    pub fn wall_us(&self) -> u64 {
        self.time.wall_us()
    }

    /// Applies an estimate from samples taken around `at`, when the wall clock showed `wall_us`. Does not check for
    /// jumps.
    pub fn adopt(&self, at: Instant, wall_us: u64, estimate: OffsetEstimate) {
        self.set_anchor(at, wall_us, estimate, None);
    }

    fn set_anchor(
        &self,
        at: Instant,
        wall_us: u64,
        estimate: OffsetEstimate,
        of_shards: Option<&Replicas>,
    ) {
        let unix_us = wall_us.saturating_add_signed(estimate.offset_us);
        let slept = self.time.slept();
        let mut state = self.lock();
        let known_us = state.known.map_or(unix_us, |known| known.at(at, slept).max(unix_us));
        let anchor = Anchor { at, slept, unix_us, estimate };
        match of_shards {
            None => state.anchor = Some(anchor),
            Some(replicas) => {
                state.of_shards.insert(replicas.clone(), anchor);
            }
        }
        state.known = Some(KnownTime { at, slept, unix_us: known_us });
        state.refused = None;
    }

    /// Applies an estimate, unless its time is far ahead of what this node and the others expect. It is valid for all
    /// shards, or only for those on the nodes `of_shards`.
    pub(crate) fn adopt_unless_jump(
        &self,
        at: Instant,
        wall_us: u64,
        estimate: OffsetEstimate,
        peer_times_us: &[u64],
        of_shards: Option<&Replicas>,
    ) {
        let unix_us = wall_us.saturating_add_signed(estimate.offset_us);
        let known: Vec<u64> = self.known_us(at).into_iter().chain(peer_times_us.to_vec()).collect();
        match jump(unix_us, &known) {
            Some(ahead) => self.lock().refused = Some(RefusedJump { at, unix_us, ahead }),
            None => self.set_anchor(at, wall_us, estimate, of_shards),
        }
    }

    /// Restores the known time that an earlier process saved.
    pub fn restore(&self, unix_us: u64) {
        self.lock().known = Some(KnownTime { at: self.now(), slept: self.time.slept(), unix_us });
    }

    /// Returns the time that was last accepted, plus the time elapsed since.
    pub fn known_us(&self, now: Instant) -> Option<u64> {
        let slept = self.time.slept();
        self.lock().known.map(|known| known.at(now, slept))
    }

    /// Accepts the time that was refused, if an operator's `unix_us` confirms it. Returns false if none was refused.
    pub fn accept(&self, unix_us: u64) -> Result<bool, Disagreement> {
        let (now, slept) = (self.now(), self.time.slept());
        let mut state = self.lock();
        let Some(refused) = state.refused else { return Ok(false) };
        let elapsed = now.saturating_duration_since(refused.at);
        let clocks_us = refused.unix_us.saturating_add(micros(elapsed));
        if clocks_us.abs_diff(unix_us) > micros(JUMP_MAX) {
            return Err(Disagreement { clocks_us });
        }
        state.known = Some(KnownTime { at: now, slept, unix_us: clocks_us });
        state.refused = None;
        Ok(true)
    }

    /// Returns the stamp for a batch proposed at `now`, in milliseconds since 1970, or `None` if the clock has not been
    /// checked recently.
    pub fn stamp_ms(&self, now: Instant, replicas: &BTreeSet<NodeId>) -> Option<u64> {
        if is_injected(Bug::ClockUnchecked) {
            return Some(self.time.wall_us() / 1000);
        }
        let slept = self.time.slept();
        let anchor = {
            let state = self.lock();
            let of_all = state.anchor.filter(|anchor| anchor.is_fresh(now, slept));
            let of_shard = || state.of_shards.get(replicas).copied();
            of_all.or_else(|| of_shard().filter(|anchor| anchor.is_fresh(now, slept)))?
        };
        let elapsed = now.saturating_duration_since(anchor.at);
        let ms = anchor.unix_us.saturating_add(micros(elapsed)) / 1000;
        Some(self.last_ms.fetch_max(ms, Ordering::Relaxed).max(ms))
    }

    pub fn reading(&self, now: Instant) -> Reading {
        let slept = self.time.slept();
        let state = self.lock();
        let all = state.anchor.iter().chain(state.of_shards.values());
        let anchor = all.max_by_key(|anchor| anchor.at);
        let checked = anchor.is_some_and(|anchor| anchor.is_fresh(now, slept));
        let jump_us = state.refused.map_or(0, |refused| micros(refused.ahead));
        let (offset_us, error_us) = anchor
            .map_or((0, 0), |Anchor { estimate, .. }| (estimate.offset_us, estimate.error_us));
        Reading { offset_us, error_us, checked, jump_us }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, ClockState> {
        // A panic leaves nothing half done: each field is valid by itself.
        self.state.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}
