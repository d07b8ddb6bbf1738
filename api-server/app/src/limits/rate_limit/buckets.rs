//! Token buckets by key, in bounded memory. A bucket is one number: the time at which it will be full again. Callers
//! pass the current time; this module reads no clock.

use std::hash::Hash;

use super::policy::Quota;
use crate::limits::generations::Generations;

fn window_us(quota: Quota) -> u64 {
    u64::from(quota.window_s) * 1_000_000
}

/// Returns the cost of one request: the time in microseconds in which the bucket regains one token.
fn cost_us(quota: Quota) -> u64 {
    (window_us(quota) / u64::from(quota.requests)).max(1)
}

/// State of a bucket after one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Taken {
    /// Requests that are left now.
    pub left: u64,
    /// Seconds until the bucket is full again.
    pub full_in_s: u64,
    /// Seconds to wait, if the bucket was empty and the request is refused.
    pub wait_s: Option<u64>,
}

/// A bucket that is evicted is full again.
#[derive(Debug)]
pub struct Buckets<K>(pub Generations<K, u64>);

impl<K: Eq + Hash> Buckets<K> {
    pub fn new(generation_max: usize) -> Self {
        Self(Generations::new(generation_max))
    }

    pub fn take(&mut self, key: K, quota: Quota, now_us: u64) -> Taken {
        let known = self.0.entry(key);
        let full_us = (*known).max(now_us);
        let (window_us, cost_us) = (window_us(quota), cost_us(quota));
        let then_us = full_us.saturating_add(cost_us);
        let short_us = then_us.saturating_sub(now_us).saturating_sub(window_us);
        let (new_full_us, wait_s) = match short_us {
            0 => (then_us, None),
            short_us => (full_us, Some(seconds_rounded_up(short_us).max(1))),
        };
        *known = new_full_us;
        let used_us = new_full_us - now_us;
        Taken {
            left: window_us.saturating_sub(used_us) / cost_us,
            full_in_s: seconds_rounded_up(used_us),
            wait_s,
        }
    }

    /// Puts back the token that `take` used for a request.
    pub fn refund(&mut self, key: K, quota: Quota) {
        let full_us = self.0.entry(key);
        *full_us = full_us.saturating_sub(cost_us(quota));
    }
}

const fn seconds_rounded_up(us: u64) -> u64 {
    us.div_ceil(1_000_000)
}
