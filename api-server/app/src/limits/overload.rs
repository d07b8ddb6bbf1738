//! Load shedding: refuses new requests while this server has more work than its processors get done.
//!
//! Without it, requests queue until their callers have given up, and the server works for nothing. The number of
//! requests does not show an overload: a thousand that wait for a payment provider are no load, a hundred that compute
//! may be too many. So a timer measures how late it runs, which is how long every other task waits for a processor. A
//! burst makes it late once; if it is late for a whole window, there is a standing queue.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::telemetry::metrics::Metrics;

const TICK: Duration = Duration::from_millis(10);
/// Greatest lateness of the timer that is not counted as load. A request is polled several times before it is answered,
/// and waits about this long each time at most.
const DELAY_MAX: Duration = Duration::from_millis(30);
const WINDOW: Duration = Duration::from_millis(200);

/// The overload flag. While it is set, new requests are refused.
#[derive(Debug, Default)]
pub struct Overload(pub AtomicBool);

impl Overload {
    pub fn should_shed(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Measures the load until `stopping` is cancelled.
    pub(crate) async fn watch(&self, metrics: &Metrics, stopping: &CancellationToken) {
        let mut queue = Queue::default();
        while !stopping.is_cancelled() {
            let due = Instant::now() + TICK;
            tokio::time::sleep_until(due).await;
            let now = Instant::now();
            let delay = now - due;
            let is_standing = queue.is_standing(now, delay);
            if self.0.swap(is_standing, Ordering::Relaxed) != is_standing {
                metrics.set_overloaded(is_standing);
            }
        }
    }
}

/// Detects a standing queue of tasks, by tracking since when the timer has been continuously late.
#[derive(Debug, Default)]
pub struct Queue {
    late_since: Option<Instant>,
}

impl Queue {
    pub fn is_standing(&mut self, now: Instant, delay: Duration) -> bool {
        if delay <= DELAY_MAX {
            self.late_since = None;
            return false;
        }
        now - *self.late_since.get_or_insert(now) >= WINDOW
    }
}
