//! Measures how much of the time the process runs, and how long syncs take, from a pulse at fixed intervals.

use std::collections::VecDeque;
use std::time::Duration;

use rowlock_raft_store::log_writer::Totals;
use tokio::time::Instant;

/// A pulse that is less late than this counts as punctual: on a busy machine every thread waits for a few milliseconds.
const STALL_MIN: Duration = Duration::from_millis(15);
/// A sync that was running during a longer stall is timed from its end.
const LONG_STALL: Duration = Duration::from_millis(500);
const SAMPLE_LENGTH: Duration = Duration::from_secs(1);
const SAMPLES_MAX: usize = 10;
/// Samples over which the stalled share is computed.
const STALL_SAMPLES: usize = 4;
/// Samples with syncs that must all be slow.
const SYNC_SAMPLES: usize = 3;

/// About a second; longer if it ends in a stall.
#[derive(Clone, Copy, Debug, Default)]
struct Sample {
    length: Duration,
    stalled: Duration,
    longest_stall: Duration,
    /// `None`: there were no syncs, or the process stalled so much that their times say nothing about the disk.
    mean_sync: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct Pace {
    last_pulse: Option<Instant>,
    since_long_stall: Duration,
    running_sync: Duration,
    current: Sample,
    /// Totals at the beginning of the current sample.
    syncs_before: Totals,
    /// Newest first.
    samples: VecDeque<Sample>,
}

impl Pace {
    /// Records a pulse that was due `interval` after the last one. Returns how long the process has stalled.
    pub(super) fn pulse(&mut self, now: Instant, interval: Duration, syncs: Totals) -> Duration {
        let Some(last) = self.last_pulse.replace(now) else {
            self.syncs_before = syncs;
            return Duration::ZERO;
        };
        let late = (now - last).saturating_sub(interval);
        let stall = if late >= STALL_MIN { late } else { Duration::ZERO };
        self.since_long_stall =
            if stall >= LONG_STALL { Duration::ZERO } else { self.since_long_stall + (now - last) };
        self.running_sync = syncs.syncing.min(self.since_long_stall);
        self.current.length += now - last;
        self.current.stalled += stall;
        self.current.longest_stall = self.current.longest_stall.max(stall);
        if self.current.length >= SAMPLE_LENGTH {
            let mut sample = std::mem::take(&mut self.current);
            let before = std::mem::replace(&mut self.syncs_before, syncs);
            let count = u32::try_from(syncs.syncs - before.syncs).unwrap_or(u32::MAX);
            let mean = syncs.synced.saturating_sub(before.synced).checked_div(count);
            sample.mean_sync = mean.filter(|_| sample.stalled < sample.length / 4);
            self.samples.truncate(SAMPLES_MAX - 1);
            self.samples.push_front(sample);
        }
        stall
    }

    /// Returns the share of the last seconds in which the process did not run. The longest stall is left out: a
    /// process that was frozen once is well again.
    pub(super) fn stalled_percent(&self) -> u32 {
        if self.samples.len() < STALL_SAMPLES {
            return 0;
        }
        let samples = || self.samples.iter().take(STALL_SAMPLES);
        let longest = samples().map(|sample| sample.longest_stall).max().unwrap_or_default();
        let length = samples().map(|sample| sample.length).sum::<Duration>() - longest;
        let stalled = samples().map(|sample| sample.stalled).sum::<Duration>() - longest;
        u32::try_from(stalled.as_millis() * 100 / length.as_millis().max(1)).unwrap_or(100)
    }

    /// Returns the duration so far of the sync that is under way.
    pub(super) fn running_sync(&self) -> Duration {
        self.running_sync
    }

    fn mean_syncs(&self) -> impl Iterator<Item = Duration> {
        self.samples.iter().filter_map(|sample| sample.mean_sync).take(SYNC_SAMPLES)
    }

    /// Returns the time that syncs took at least, in each of the last seconds that had any.
    pub(super) fn sustained_sync(&self) -> Option<Duration> {
        self.mean_syncs().min().filter(|_| self.mean_syncs().count() == SYNC_SAMPLES)
    }

    /// Returns the time that syncs took at most in those seconds, or that of the running one. Peers compare their best
    /// with this, so that a disturbance that all have met raises no alarm.
    pub(super) fn worst_sync(&self) -> Option<Duration> {
        self.mean_syncs().max().max(Some(self.running_sync).filter(|running| !running.is_zero()))
    }
}
