//! A token bucket whose rate can change, and which can be overdrawn. A token pays for one [turn](crate::traffic::Turn).

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::Instant;

/// Limits of one wait for a token. The rate may have risen by the end of it.
const WAIT_MIN: Duration = Duration::from_millis(1);
const WAIT_MAX: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub struct TokenBucket {
    level: Mutex<Level>,
    /// Tokio's mutex is fair, so callers get their tokens in the order in which they asked.
    queue: tokio::sync::Mutex<()>,
    /// Wakes the first caller in the queue. Otherwise a returned token could overflow the bucket while that one sleeps.
    returned: Notify,
}

#[derive(Debug)]
struct Level {
    /// Negative while the bucket is overdrawn.
    tokens: f64,
    per_second: f64,
    burst: Duration,
    /// `None` until the first use, at which the bucket is full.
    refilled: Option<Instant>,
}

impl Level {
    fn refill(&mut self, now: Instant) {
        let capacity = (self.per_second * self.burst.as_secs_f64()).max(1.0);
        self.tokens = self.refilled.map_or(capacity, |then| {
            let elapsed = now.saturating_duration_since(then);
            (self.tokens + elapsed.as_secs_f64() * self.per_second).min(capacity)
        });
        self.refilled = self.refilled.max(Some(now));
    }

    fn time_until(&self, tokens: f64) -> Duration {
        if self.tokens >= tokens {
            return Duration::ZERO;
        }
        let seconds = (tokens - self.tokens) / self.per_second;
        Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)
    }
}

impl TokenBucket {
    /// Returns a bucket that keeps the unused tokens of `burst`, and at least one.
    pub fn new(burst: Duration) -> Self {
        let level = Level { tokens: 0.0, per_second: 0.0, burst, refilled: None };
        Self {
            level: Mutex::new(level),
            queue: tokio::sync::Mutex::default(),
            returned: Notify::new(),
        }
    }

    fn level(&self) -> MutexGuard<'_, Level> {
        self.level.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_rate(&self, per_second: f64) {
        self.level().per_second = per_second;
    }

    /// Takes a token, or returns the time to wait before asking again.
    pub fn try_take(&self, now: Instant) -> Result<(), Duration> {
        let mut level = self.level();
        level.refill(now);
        if level.tokens < 1.0 {
            return Err(level.time_until(1.0).clamp(WAIT_MIN, WAIT_MAX));
        }
        level.tokens -= 1.0;
        Ok(())
    }

    /// Waits for a token, and keeps the rate up to date meanwhile. Safe to cancel.
    pub async fn take(&self, per_second: impl Fn() -> f64 + Send) {
        let _first_in_line = self.queue.lock().await;
        loop {
            self.set_rate(per_second());
            let Err(wait) = self.try_take(Instant::now()) else { return };
            tokio::time::timeout(wait, self.returned.notified()).await.ok();
        }
    }

    /// Takes tokens even if there are none. Returns the time until the debt is paid.
    pub(crate) fn overdraw(&self, tokens: f64, now: Instant) -> Duration {
        let mut level = self.level();
        level.refill(now);
        level.tokens -= tokens;
        level.time_until(0.0)
    }

    pub(crate) fn give_back(&self, tokens: f64) {
        self.level().tokens += tokens;
        self.returned.notify_one();
    }
}
