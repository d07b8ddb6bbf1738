//! Paces refunds in the background, so that sales keep their share of the payment provider's quota.
//!
//! The change feed shows the payments of all servers. Refunds get what those of the last second have left, and at least
//! a fifth. Each running server takes an equal part: the feed does not show refunds that the provider refuses or puts off.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// Stripe allows 100 requests a second by default, and a payment or refund takes up to four.
pub const PER_SECOND_DEFAULT: u16 = 25;
const SECOND: Duration = Duration::from_secs(1);
/// Refunds get at least the quota divided by this.
const FLOOR_DIVISOR: u32 = 5;

/// Times of what has happened within the last second.
#[derive(Debug, Default)]
struct Recent(VecDeque<Instant>);

impl Recent {
    fn count(&mut self, now: Instant) -> u32 {
        while self.0.pop_front_if(|at| now.saturating_duration_since(*at) >= SECOND).is_some() {}
        u32::try_from(self.0.len()).unwrap_or(u32::MAX)
    }

    fn add(&mut self, now: Instant) {
        self.count(now);
        self.0.push_back(now);
    }
}

#[derive(Debug)]
pub struct Quota {
    per_second: u32,
    payments: Recent,
    /// The time up to which the quota is spent.
    spent_until: Option<Instant>,
}

impl Default for Quota {
    fn default() -> Self {
        Self::new(PER_SECOND_DEFAULT)
    }
}

impl Quota {
    pub fn new(per_second: u16) -> Self {
        let per_second = per_second.max(1).into();
        Self { per_second, payments: Recent::default(), spent_until: None }
    }

    pub fn note_payment(&mut self, now: Instant) {
        self.payments.add(now);
    }

    /// Takes a turn for one refund, or returns the time to wait before asking again. Unused quota is kept for a second.
    pub fn take(&mut self, now: Instant, servers: u32) -> Result<(), Duration> {
        let floor = self.per_second.div_ceil(FLOOR_DIVISOR);
        let left = self.per_second.saturating_sub(self.payments.count(now)).max(floor);
        let interval = SECOND * servers.max(1) / left;
        let spent_until = self.spent_until.map_or(now, |until| until.max(now)) + interval;
        let wait = spent_until.saturating_duration_since(now + SECOND.max(interval));
        if !wait.is_zero() {
            // Open payments wait for the end of the caller's round.
            return Err(wait.min(SECOND));
        }
        self.spent_until = Some(spent_until);
        Ok(())
    }
}
