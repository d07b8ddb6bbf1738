//! Times at which the requests of an open loop are due.
//!
//! In a closed loop, a client sends its next request after an answer, so a slow cluster gets fewer requests. An open
//! loop sends requests at a fixed rate, like a crowd of independent people, and counts latency from the moment when a
//! request was due, which includes the wait for a free client.
//!
//! Invariant: each request is given to one client or counted as not sent. None is stored meanwhile.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Time after which a request that found no free client is not sent any more.
const OVERDUE_MAX: Duration = Duration::from_secs(1);

/// The requests of one run, due at regular intervals.
#[derive(Debug)]
pub struct Schedule {
    began: Instant,
    per_s: u64,
    /// Requests of the whole run.
    count: u64,
    given: Mutex<Given>,
}

#[derive(Debug, Default)]
struct Given {
    /// Number of the request that is given next.
    next: u64,
    not_sent: u64,
}

impl Schedule {
    pub fn new(began: Instant, per_s: u64, seconds: u64) -> Self {
        Self { began, per_s, count: per_s.saturating_mul(seconds), given: Mutex::default() }
    }

    /// Gives a free client its next request: the moment that it is due, which may have passed. `None` at the end.
    pub fn next(&self, now: Instant) -> Option<Instant> {
        let mut given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        let overdue = now.saturating_duration_since(self.began).saturating_sub(OVERDUE_MAX);
        let oldest = self.due_before(overdue).max(given.next);
        given.not_sent += oldest - given.next;
        given.next = oldest;
        if oldest == self.count {
            return None;
        }
        given.next += 1;
        let nanos = u128::from(oldest) * 1_000_000_000 / u128::from(self.per_s);
        Some(self.began + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)))
    }

    /// Ends the run. Returns how many requests were due by now and never sent.
    pub fn end(&self, now: Instant) -> u64 {
        let mut given = self.given.lock().unwrap_or_else(PoisonError::into_inner);
        let due = self.due_before(now.saturating_duration_since(self.began));
        given.not_sent += due.saturating_sub(given.next);
        given.next = self.count;
        given.not_sent
    }

    /// Requests that are due before this time of the run.
    fn due_before(&self, time: Duration) -> u64 {
        let due = (time.as_nanos() * u128::from(self.per_s)).div_ceil(1_000_000_000);
        u64::try_from(due).unwrap_or(u64::MAX).min(self.count)
    }
}
