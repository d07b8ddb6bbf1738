//! Decides what a holder of a named consumer does next. Pure: times and outcomes in, one step out.
//!
//! ```text
//!   waiting --leased--> working --the lease is lost, over or handed over--> waiting
//! ```
//!
//! Invariants:
//! - A holder counts its lease from before it asked for it, so it stops before the cluster gives the
//!   lease to another.
//! - What was not handled is never acknowledged.
//! - A lease is handed over only when all changes that were begun are handled and acknowledged.

use std::time::Duration;

use tokio::time::Instant;

use super::preference::LeaseStatus;
use super::waiting::{Call, Waiting};

/// Timing of the work for a consumer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Pace {
    pub(super) lease: Duration,
    /// Acknowledgements are log entries: many changes share one.
    pub(super) acknowledge_every: Duration,
    /// The first pause after a failure; each further one is twice as long.
    pub(super) pause_min: Duration,
    pub(super) pause_max: Duration,
}

impl Pace {
    /// Returns the longest time between two renewals.
    fn renewal_interval(self) -> Duration {
        self.lease / 3
    }
}

/// The next step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Nothing, until then.
    Wait(Instant),
    /// Request the lease, or renew it.
    Lease,
    /// Read the lease, to see whether it is abandoned.
    ReadLease,
    /// Acknowledge everything up to this revision.
    Acknowledge(u64),
    /// Read and handle changes, until then at most.
    Work(Instant),
    /// Give the lease back.
    Yield,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Work {
    lease: u64,
    until: Instant,
    renew_at: Instant,
    /// The last revision that the handler was given, or has read by itself.
    begun: u64,
    done: u64,
    acknowledged: u64,
    acknowledge_at: Instant,
    /// No handover before this time, since a call got no answer.
    hand_over_at: Instant,
    /// No work before this time, since handling failed.
    rest_until: Instant,
    failures: u32,
}

/// State of one holder.
#[derive(Clone, Copy, Debug)]
pub(super) struct Turn {
    pace: Pace,
    /// See [`super::Preference::rank`].
    rank: Option<u32>,
    waiting: Waiting,
    work: Option<Work>,
}

impl Turn {
    pub(super) const fn new(pace: Pace, now: Instant) -> Self {
        Self { pace, rank: None, waiting: Waiting::new(pace.lease, now), work: None }
    }

    pub(super) const fn set_rank(&mut self, rank: Option<u32>) {
        self.rank = rank;
    }

    pub(super) const fn waiting(&mut self) -> &mut Waiting {
        &mut self.waiting
    }

    pub(super) fn status(&self) -> LeaseStatus {
        match self.work {
            Some(_) => LeaseStatus::Holding,
            None if self.rank == Some(0) && self.waiting.is_refused() => LeaseStatus::Waiting,
            None => LeaseStatus::Idle,
        }
    }

    /// The end of the lease, while there is one.
    pub(super) fn ends(&self) -> Option<Instant> {
        self.work.map(|work| work.until)
    }

    /// Everything up to this revision was handled, by this holder or another.
    pub(super) fn done(&self) -> Option<u64> {
        self.work.map(|work| work.done)
    }

    /// The number of the lease, while there is one.
    pub(super) fn lease(&self) -> Option<u64> {
        self.work.map(|work| work.lease)
    }

    pub(super) fn next(&mut self, now: Instant) -> Step {
        let Some(work) = self.work.filter(|work| now < work.until) else {
            if self.work.take().is_some() {
                self.waiting = Waiting::new(self.pace.lease, now);
            }
            return match self.waiting.next(self.rank) {
                (_, due) if now < due => Step::Wait(due),
                (Call::Request, _) => Step::Lease,
                (Call::Read, _) => Step::ReadLease,
            };
        };
        if now >= work.renew_at {
            return Step::Lease;
        }
        let mut until = work.renew_at.min(work.until);
        if work.done > work.acknowledged {
            if now >= work.acknowledge_at {
                return Step::Acknowledge(work.done);
            }
            until = until.min(work.acknowledge_at);
        }
        if now < work.rest_until {
            return Step::Wait(until.min(work.rest_until));
        }
        Step::Work(until)
    }

    /// Returns the step that takes the place of `usual` while the preferred process waits for the lease.
    pub(super) fn hand_over(&self, usual: Step, now: Instant) -> Step {
        let (Some(work), Step::Work(_) | Step::Wait(_)) = (self.work, usual) else { return usual };

        // Only this handler knows which effects of a failed step have happened, so it has to finish that step.
        if work.done < work.begun || now < work.hand_over_at {
            return usual;
        }
        if work.done > work.acknowledged { Step::Acknowledge(work.done) } else { Step::Yield }
    }

    /// The lease was granted or renewed, after a request at `asked`.
    pub(super) fn leased(&mut self, asked: Instant, lease: u64, position: u64) {
        let (until, renew_at) = (asked + self.pace.lease, asked + self.pace.renewal_interval());
        match &mut self.work {
            Some(work) if work.lease == lease => {
                work.until = work.until.max(until);
                work.renew_at = renew_at;
            }
            Some(_) | None => {
                self.work = Some(Work {
                    lease,
                    until,
                    renew_at,
                    begun: position,
                    done: position,
                    acknowledged: position,
                    acknowledge_at: asked + self.pace.acknowledge_every,
                    hand_over_at: asked,
                    rest_until: asked,
                    failures: 0,
                });
            }
        }
    }

    /// Brings the next renewal forward to the time that `choose` returns for its usual time and interval. The last
    /// renewal was at `asked`.
    pub(super) fn advance_renewal(
        &mut self,
        asked: Instant,
        choose: impl FnOnce(Instant, Duration) -> Instant,
    ) {
        if let Some(work) = &mut self.work {
            let chosen = choose(work.renew_at, self.pace.renewal_interval());
            work.renew_at = chosen.max(asked + self.pace.pause_min).min(work.renew_at);
        }
    }

    /// Another has the lease: ask again in a while.
    pub(super) fn lost(&mut self, now: Instant) {
        self.work = None;
        self.waiting.refused(now);
    }

    /// The cluster did not answer a request for the lease or an acknowledgement. What is left of the
    /// lease is still ours.
    pub(super) fn unanswered(&mut self, now: Instant) {
        let again = now + self.pace.pause_min;
        match &mut self.work {
            Some(work) => {
                work.renew_at = work.renew_at.max(again);
                work.acknowledge_at = work.acknowledge_at.max(again);
                work.hand_over_at = again;
            }
            None => self.waiting.unanswered(again),
        }
    }

    /// The handler works on the changes up to `revision`.
    pub(super) fn began(&mut self, revision: u64) {
        if let Some(work) = &mut self.work {
            work.begun = work.begun.max(revision);
        }
    }

    /// Everything up to `revision` was handled, or was found in the state when that was read again.
    pub(super) fn handled(&mut self, revision: u64) {
        if let Some(work) = &mut self.work {
            work.done = work.done.max(revision);
            work.failures = 0;
        }
    }

    /// Handling failed: rest, then read again from what is done.
    pub(super) fn failed(&mut self, now: Instant) {
        if let Some(work) = &mut self.work {
            let doubled = self.pace.pause_min.saturating_mul(1 << work.failures.min(16));
            work.rest_until = now + doubled.min(self.pace.pause_max);
            work.failures = work.failures.saturating_add(1);
        }
    }

    pub(super) fn acknowledged(&mut self, revision: u64, now: Instant) {
        if let Some(work) = &mut self.work {
            work.acknowledged = work.acknowledged.max(revision);
            work.acknowledge_at = now + self.pace.acknowledge_every;
        }
    }
}

#[cfg(test)]
mod tests;
