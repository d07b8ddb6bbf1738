//! Finds the second in which callers waited longest: an average hides a moment without a leader.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;

const SECOND: Duration = Duration::from_secs(1);

/// Latencies of the current second, and the worst second up to now.
#[derive(Debug)]
pub struct WorstSecond {
    /// When the current second began. `None`: no call has ended yet.
    since: Option<Instant>,
    now_us: Histogram<u64>,
    p99_us: u64,
    /// The longest call of all.
    pub max_us: u64,
}

impl WorstSecond {
    pub fn new(latency_us: Histogram<u64>) -> Self {
        Self { since: None, now_us: latency_us, p99_us: 0, max_us: 0 }
    }

    /// Counts a call that ended at `at`.
    pub fn record(&mut self, at: Instant, took_us: u64) {
        if at.saturating_duration_since(*self.since.get_or_insert(at)) >= SECOND {
            self.p99_us = self.p99_us();
            self.now_us.reset();
            self.since = Some(at);
        }
        self.now_us.saturating_record(took_us);
        self.max_us = self.max_us.max(took_us);
    }

    /// The 99th percentile of the worst second up to now.
    pub fn p99_us(&self) -> u64 {
        self.p99_us.max(self.now_us.value_at_quantile(0.99))
    }
}
