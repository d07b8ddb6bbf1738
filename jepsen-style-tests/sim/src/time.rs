//! The clocks of a simulated machine: as wrong as a fault makes them.

use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use rowlock_jepsen_base::sync::lock;
use rowlock_node::clock::Time;

/// True time at the beginning of every simulation: the first second of 2030.
pub const EPOCH_US: u64 = 1_893_456_000_000_000;
const RIGHT_PPM: u64 = 1_000_000;

#[derive(Debug)]
struct State {
    /// The virtual time up to which `passed` counts.
    at: tokio::time::Instant,
    /// Time that this machine's clock had counted at `at`.
    passed_us: u64,
    /// Clock rate, in millionths of true time.
    rate_ppm: u64,
    /// Offset by which the wall clock was set wrong, or right again.
    set_us: i64,
    /// Time in suspend, which only the wall clock counts.
    slept: Duration,
}

/// One oscillator that drives two clocks: a monotonic one, and one that can be set.
#[derive(Debug)]
pub struct SkewedTime {
    base: Instant,
    start: tokio::time::Instant,
    state: Mutex<State>,
}

impl SkewedTime {
    /// `off_us`: error of the wall clock at the start.
    pub fn new(start: tokio::time::Instant, off_us: i64) -> Self {
        let state = State {
            at: start,
            passed_us: 0,
            rate_ppm: RIGHT_PPM,
            set_us: off_us,
            slept: Duration::ZERO,
        };
        Self { base: start.into_std(), start, state: Mutex::new(state) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    fn passed_us(state: &State) -> u64 {
        let since = micros(tokio::time::Instant::now().saturating_duration_since(state.at));
        state.passed_us + since * state.rate_ppm / RIGHT_PPM
    }

    /// Makes the wall clock jump.
    pub fn jump(&self, by_us: i64) {
        self.state().set_us += by_us;
    }

    /// Suspends the machine for this long, in no virtual time.
    pub fn suspend(&self, time: Duration) {
        self.state().slept += time;
    }

    /// Returns the time that a perfect clock would show, in milliseconds since 1970.
    pub fn true_ms(&self) -> u64 {
        (EPOCH_US + micros(self.start.elapsed() + self.slept())) / 1_000
    }

    /// Makes the oscillator run at `ppm` millionths of its speed from now on.
    pub fn run_at(&self, ppm: u64) {
        let mut state = self.state();
        state.passed_us = Self::passed_us(&state);
        state.at = tokio::time::Instant::now();
        state.rate_ppm = ppm;
    }

    /// Corrects the oscillator's speed, and leaves the wall clock wrong by `off_us`.
    pub fn repair(&self, off_us: i64) {
        self.run_at(RIGHT_PPM);
        let mut state = self.state();
        let truth = i64::try_from(micros(self.start.elapsed())).unwrap_or(i64::MAX);
        state.set_us = truth - i64::try_from(state.passed_us).unwrap_or(i64::MAX) + off_us;
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

impl Time for SkewedTime {
    fn now(&self) -> Instant {
        self.base + Duration::from_micros(Self::passed_us(&self.state()))
    }

    fn wall_us(&self) -> u64 {
        let state = self.state();
        (EPOCH_US + Self::passed_us(&state) + micros(state.slept))
            .saturating_add_signed(state.set_us)
    }

    fn slept(&self) -> Duration {
        self.state().slept
    }
}
