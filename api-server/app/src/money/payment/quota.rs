//! Paces refunds in the background, so that sales keep their share of the payment provider's quota.
//!
//! The change feed shows the payments and refunds of all servers. Refunds get what the payments of the last second have
//! left, and at least a fifth. Each server takes the part of that which it had of the last refunds, so that their
//! rates add up to it without a shared counter.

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
    all_refunds: Recent,
    own_refunds: Recent,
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
        let [payments, all_refunds, own_refunds] = [(); 3].map(|()| Recent::default());
        let per_second = per_second.max(1).into();
        Self { per_second, payments, all_refunds, own_refunds, spent_until: None }
    }

    pub(super) fn note_payment(&mut self, now: Instant) {
        self.payments.add(now);
    }

    /// Notes a refund that any server has paid, this one too.
    pub(super) fn note_refund(&mut self, now: Instant) {
        self.all_refunds.add(now);
    }

    pub(super) fn note_own_refund(&mut self, now: Instant) {
        self.own_refunds.add(now);
    }

    /// Takes a turn for one refund, or returns the time to wait before asking again. Unused quota is kept for a second.
    pub(super) fn take(&mut self, now: Instant) -> Result<(), Duration> {
        let floor = self.per_second.div_ceil(FLOOR_DIVISOR);
        let left = self.per_second.saturating_sub(self.payments.count(now)).max(floor);
        let own = self.own_refunds.count(now).max(1);
        let all = self.all_refunds.count(now).max(own);
        let interval = (SECOND * all / own / left).min(SECOND);
        let spent_until = self.spent_until.map_or(now, |until| until.max(now)) + interval;
        let wait = spent_until.saturating_duration_since(now + SECOND);
        if !wait.is_zero() {
            return Err(wait);
        }
        self.spent_until = Some(spent_until);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the refunds a second of servers with a backlog, beside this many payments a second.
    fn refunds_per_second(servers: usize, payments: u32) -> u32 {
        let start = Instant::now();
        let mut quotas: Vec<_> = (0..servers).map(|_| Quota::new(25)).collect();
        let mut counted = 0;
        for ms in 0..30_000_u32 {
            let now = start + Duration::from_millis(ms.into());
            if payments > 0 && ms % (1_000 / payments) == 0 {
                quotas.iter_mut().for_each(|it| it.note_payment(now));
            }
            for server in 0..servers {
                if quotas[server].take(now).is_ok() {
                    quotas[server].note_own_refund(now);
                    quotas.iter_mut().for_each(|it| it.note_refund(now));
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
    fn several_servers_share_one_quota() {
        let together = refunds_per_second(4, 0);
        assert!((20..=30).contains(&together), "{together}");
    }
}
