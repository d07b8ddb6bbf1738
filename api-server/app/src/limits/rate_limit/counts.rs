//! One server's view of the counters that all servers share, and the rule for when a request must ask the store.
//! Callers pass the current time; this module reads no clock and does no I/O.
//!
//! A counter covers one window, which begins with its first request. A server admits a few requests of each caller on
//! credit, and reports them later. It never takes requests from the store in advance, so none are stranded.
//!
//! Invariants:
//! - With up to [`FEW_SERVERS`] servers, their credits for one caller add up to at most a tenth of the quota. So a
//!   caller gets at least the quota, and at most a tenth more.
//! - With more servers, each has a credit of at least one request, until it hears that nine tenths are used.
//! - A server refuses only if the store has said that the quota is used up.
//! - A refused caller costs each server one call in `RECHECK_MS`.

use std::collections::VecDeque;

use super::buckets::Taken;
use super::policy::Quota;
use crate::limits::generations::Generations;

/// Number of counters in one generation. Two generations are kept, which take about 15 megabytes.
pub const COUNTS_MAX: usize = 100_000;
/// Time for which a used-up quota is not checked again. Refunds and a restart of the store can free it early.
const RECHECK_MS: u64 = 1_000;
/// Least number of servers that credits are divided by, since a server hears of new ones with a delay.
const SERVERS_MIN: u32 = 3;
/// Most servers among which a tenth of the usual quota of 100 can be divided.
pub const FEW_SERVERS: u32 = 10;

/// Digest that names a counter in the store.
pub type Key = [u8; 16];

#[derive(Clone, Copy, Debug)]
pub struct Limit {
    pub quota: Quota,
    /// Every request asks the store.
    pub is_exact: bool,
}

#[derive(Debug, Default)]
struct Count {
    /// The store's count, as last heard.
    used: u32,
    /// Requests that were admitted on credit, less refunds, and that the store has not been sent.
    unreported: i32,
    /// The same for the call that is under way.
    sending: i32,
    ends_ms: u64,
    /// Time until which a used-up quota is believed.
    recheck_ms: u64,
    is_queued: bool,
}

impl Count {
    fn outstanding(&self) -> i64 {
        i64::from(self.unreported) + i64::from(self.sending)
    }

    fn taken(&self, quota: Quota, is_admitted: bool, now_ms: u64) -> Taken {
        let left = i64::from(quota.requests) - i64::from(self.used) - self.outstanding();
        let full_in_s = self.ends_ms.saturating_sub(now_ms).div_ceil(1_000).max(1);
        Taken {
            left: if is_admitted { u64::try_from(left).unwrap_or(0) } else { 0 },
            full_in_s,
            wait_s: (!is_admitted).then_some(full_in_s),
        }
    }
}

/// The part of a call to the store that is about one counter.
#[derive(Clone, Copy, Debug)]
pub struct Report {
    pub(super) key: Key,
    pub quota: Quota,
    /// Requests that were admitted already, less refunds.
    pub spent: i32,
    /// Requests that wait for the answer.
    pub wanted: u32,
    /// Length of the window, if this report begins one.
    pub life_ms: u64,
    /// The store tells all servers when the count passes a multiple of this.
    pub step: u32,
}

/// A counter as the store has it.
#[derive(Clone, Copy, Debug)]
pub struct Stored {
    pub used: u32,
    /// Time until the window ends. It is relative, so that the servers' clocks don't matter.
    pub life_ms: u64,
}

#[derive(Debug)]
pub struct Counts {
    counts: Generations<Key, Count>,
    /// Counters with unreported requests, oldest first. It holds at most [`COUNTS_MAX`].
    queue: VecDeque<(Key, Quota)>,
    pub servers: u32,
}

impl Default for Counts {
    fn default() -> Self {
        Self { counts: Generations::new(COUNTS_MAX), queue: VecDeque::new(), servers: SERVERS_MIN }
    }
}

impl Counts {
    pub fn set_servers(&mut self, servers: u32) {
        self.servers = servers.max(SERVERS_MIN);
    }

    /// Returns the counter of the current window. Unreported requests of an earlier one are dropped.
    fn current(&mut self, key: Key, quota: Quota, now_ms: u64) -> &mut Count {
        let count = self.counts.entry(key);
        if count.ends_ms <= now_ms {
            let ends_ms = now_ms + u64::from(quota.window_s) * 1_000;
            *count = Count { ends_ms, is_queued: count.is_queued, ..Count::default() };
        }
        count
    }

    /// Decides about a request, or returns `None` if the store must.
    pub fn take(&mut self, key: Key, limit: Limit, now_ms: u64) -> Option<Taken> {
        let (servers, quota) = (self.servers, limit.quota);
        let count = self.current(key, quota, now_ms);
        let left = quota.requests.saturating_sub(count.used);
        if left == 0 {
            let is_believed = now_ms < count.recheck_ms && count.outstanding() >= 0;
            return is_believed.then(|| count.taken(quota, false, now_ms));
        }
        if limit.is_exact || count.outstanding() >= i64::from(credit(quota, left, servers)) {
            return None;
        }
        count.unreported += 1;
        let taken = count.taken(quota, true, now_ms);
        self.enqueue(key, quota);
        Some(taken)
    }

    /// Gives back a request that was admitted.
    pub(super) fn refund(&mut self, key: Key, quota: Quota, now_ms: u64) {
        let count = self.current(key, quota, now_ms);
        if i64::from(count.used) + count.outstanding() > 0 {
            count.unreported -= 1;
            self.enqueue(key, quota);
        }
    }

    /// If the queue is full, the requests are reported once the credit is used up.
    fn enqueue(&mut self, key: Key, quota: Quota) {
        let count = self.counts.entry(key);
        if !count.is_queued && self.queue.len() < COUNTS_MAX {
            count.is_queued = true;
            self.queue.push_back((key, quota));
        }
    }

    pub fn queued(&self) -> usize {
        self.queue.len()
    }

    /// Takes up to `count` counters from the queue, and begins the reports of those that have something to say.
    pub fn queued_reports(&mut self, count: usize, now_ms: u64) -> Vec<Report> {
        let mut reports = Vec::new();
        for _ in 0..count {
            let Some((key, quota)) = self.queue.pop_front() else { break };
            let count = self.current(key, quota, now_ms);
            count.is_queued = false;
            if count.unreported != 0 {
                reports.push(self.report(key, quota, 0, now_ms));
            }
        }
        reports
    }

    /// Begins a report that also asks for `wanted` requests. If the call fails, its requests are not reported again:
    /// the store may have counted them.
    pub fn report(&mut self, key: Key, quota: Quota, wanted: u32, now_ms: u64) -> Report {
        let tenth = quota.requests / 10;
        // Every server reads every announcement, so a large fleet can afford only the one that it needs.
        let step = if self.servers <= FEW_SERVERS { tenth } else { quota.requests - tenth };
        let count = self.current(key, quota, now_ms);
        count.sending = std::mem::take(&mut count.unreported);
        Report { key, quota, spent: count.sending, wanted, life_ms: count.ends_ms - now_ms, step }
    }

    /// Ends a report, and returns the decisions about its waiting requests, in their order.
    pub fn confirm(
        &mut self,
        report: &Report,
        granted: u32,
        stored: Stored,
        now_ms: u64,
    ) -> Vec<Taken> {
        let count = self.counts.entry(report.key);
        count.sending = 0;
        count.used = stored.used;
        count.ends_ms = now_ms + stored.life_ms;
        count.recheck_ms = now_ms + RECHECK_MS;
        let decide = |at: u32| {
            let taken = count.taken(report.quota, at < granted, now_ms);
            Taken { left: taken.left + u64::from(granted.saturating_sub(at + 1)), ..taken }
        };
        (0..report.wanted).map(decide).collect()
    }

    /// Takes note of a count that another server's report has reached.
    pub fn learn(&mut self, key: Key, stored: Stored, now_ms: u64) {
        let count = self.counts.entry(key);
        if count.ends_ms <= now_ms {
            *count = Count { is_queued: count.is_queued, ..Count::default() };
        }
        if stored.used > count.used {
            count.used = stored.used;
            count.ends_ms = now_ms + stored.life_ms;
        }
    }
}

/// Returns the number of requests that a server may admit before the store has counted them.
fn credit(quota: Quota, left: u32, servers: u32) -> u32 {
    let tenth = quota.requests / 10;
    if servers <= FEW_SERVERS {
        // The credit shrinks towards the end, so that a caller who uses all servers in turn gets no extra requests.
        tenth.min(left) / servers
    } else if left > tenth && tenth >= FEW_SERVERS {
        (tenth / servers).max(1)
    } else {
        0
    }
}
