//! Decides when a process without the lease asks for it. Pure: times and outcomes in, one call out.
//!
//! The preferred process asks often, so that it gets the lease soon after a holder has given it back. The others must
//! not take it in that gap, so they only read it, and ask once it has stayed unchanged for too long. They compare no
//! clocks: the replicated clock of an idle shard stands still.

use std::time::Duration;

use tokio::time::Instant;

use crate::feed::consumers::Lease;

/// The preferred process asks this many times in the duration of a lease.
pub(super) const POLLS_PER_LEASE: u32 = 20;
/// The pause between two reads grows with the rank up to this one, so that every process takes over in bounded time.
const RANK_MAX: u32 = 60;

/// A call to the shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Call {
    Request,
    Read,
}

/// A lease as it was read, and the time at which it was first read in this state.
#[derive(Clone, Copy, Debug)]
struct Sighting {
    /// Number and end of the lease, which each renewal moves; `None` if the lease is free.
    state: Option<(u64, u64)>,
    since: Instant,
}

/// State of a process without the lease.
#[derive(Clone, Copy, Debug)]
pub(super) struct Waiting {
    lease: Duration,
    /// No call before this time.
    retry_at: Instant,
    /// Time of the last refusal or read.
    called: Option<Instant>,
    is_refused: bool,
    sighting: Option<Sighting>,
    /// True if a read has shown that no other process works under the lease.
    is_abandoned: bool,
}

impl Waiting {
    pub(super) const fn new(lease: Duration, now: Instant) -> Self {
        Self {
            lease,
            retry_at: now,
            called: None,
            is_refused: false,
            sighting: None,
            is_abandoned: false,
        }
    }

    /// Returns the next call, and the time from which it is due.
    pub(super) fn next(&self, rank: Option<u32>) -> (Call, Instant) {
        let (call, pause) = match rank {
            None => (Call::Request, self.usual_pause()),
            Some(0) => (Call::Request, self.lease / POLLS_PER_LEASE),
            Some(_) if self.is_abandoned => (Call::Request, Duration::ZERO),
            Some(rank) => (Call::Read, self.usual_pause() * rank.min(RANK_MAX)),
        };

        let due = self.called.map_or(self.retry_at, |called| self.retry_at.max(called + pause));
        (call, due)
    }

    fn usual_pause(&self) -> Duration {
        self.lease / 4
    }

    /// Returns true if the last call was a request that the shard refused.
    pub(super) const fn is_refused(&self) -> bool {
        self.is_refused
    }

    /// Another process has the lease.
    pub(super) fn refused(&mut self, now: Instant) {
        *self = Self { called: Some(now), is_refused: true, ..Self::new(self.lease, now) };
    }

    /// A request got no answer.
    pub(super) fn unanswered(&mut self, retry_at: Instant) {
        self.retry_at = retry_at;
        self.is_refused = false;
    }

    /// The lease was read by the process named `reader`.
    pub(super) fn read(&mut self, lease: Option<&Lease>, reader: &str, now: Instant) {
        let state = lease.map(|lease| (lease.number, lease.until_ms));
        let unchanged = self.sighting.filter(|sighting| sighting.state == state);
        let since = unchanged.map_or(now, |sighting| sighting.since);

        // The preferred process has one usual pause to take a lease that is free or has expired.
        let patience = match lease {
            Some(lease) if lease.holder == reader => Duration::ZERO,
            Some(_) => self.lease + self.usual_pause(),
            None => self.usual_pause(),
        };

        self.called = Some(now);
        self.is_refused = false;
        self.sighting = Some(Sighting { state, since });
        self.is_abandoned = now >= since + patience;
    }

    /// A read failed. The holder may be unable to renew for the same reason, so the lease is watched anew.
    pub(super) fn unread(&mut self, now: Instant) {
        *self = Self { called: Some(now), ..Self::new(self.lease, now) };
    }
}

#[cfg(test)]
mod tests;
