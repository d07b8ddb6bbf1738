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
pub(super) struct Quota {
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
    pub(super) fn new(per_second: u16) -> Self {
        let per_second = per_second.max(1).into();
        Self { per_second, payments: Recent::default(), spent_until: None }
    }

    pub(super) fn note_payment(&mut self, now: Instant) {
        self.payments.add(now);
    }

    /// Takes a turn for one refund, or returns the time to wait before asking again. Unused quota is kept for a second.
    pub(super) fn take(&mut self, now: Instant, servers: u32) -> Result<(), Duration> {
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

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the refunds a second of servers with a backlog, beside this many payments a second.
    fn refunds_per_second(servers: u32, payments: u32) -> u32 {
        let start = Instant::now();
        let mut quotas: Vec<_> = (0..servers).map(|_| Quota::new(25)).collect();
        let mut counted = 0;
        for ms in 0..30_000_u32 {
            let now = start + Duration::from_millis(ms.into());
            if payments > 0 && ms % (1_000 / payments) == 0 {
                quotas.iter_mut().for_each(|it| it.note_payment(now));
            }
            for quota in &mut quotas {
                if quota.take(now, servers).is_ok() {
                    counted += u32::from(ms >= 10_000);
                }
            }
        }
        (counted + 10) / 20
    }

    #[test]
    fn refunds_take_what_payments_leave_and_at_least_a_fifth() {
        assert_eq!([0, 10, 100].map(|payments| refunds_per_second(1, payments)), [25, 15, 5]);
    }

    #[test]
    fn servers_share_one_quota_even_if_no_refund_succeeds() {
        assert_eq!([4, 50].map(|servers| refunds_per_second(servers, 0)), [25, 25]);
    }
}
