//! Circuit breaker for a payment provider. Pure: time is an argument.
//!
//! ```text
//! Closed --n unanswered calls in a row--> Open --its time is over--> one probe --answer--> Closed
//!                                         ^---no answer: twice as long---'
//! ```

use std::time::Duration;

/// Number of consecutive unanswered calls that opens the breaker.
pub(super) const FAILURES_MAX: u32 = 5;
pub(super) const OPEN_TIME_MIN: Duration = Duration::from_secs(5);
pub(super) const OPEN_TIME_MAX: Duration = Duration::from_secs(60);
/// Time after which a probe without an answer has failed.
pub(super) const PROBE_TIME_MAX: Duration = Duration::from_secs(15);

/// State of the breaker. All times are measured from one arbitrary starting point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Closed {
        failures: u32,
    },
    Open {
        until: Duration,
        /// Duration of the open state.
        time: Duration,
    },
    /// One call, the probe, is let through; all others are refused until its outcome is known.
    Probing {
        since: Duration,
        time: Duration,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Breaker(State);

impl Default for Breaker {
    fn default() -> Self {
        Self(State::Closed { failures: 0 })
    }
}

impl Breaker {
    /// Returns how much longer calls are refused, or `None` if they are allowed.
    pub(super) fn retry_after(&self, now: Duration) -> Option<Duration> {
        match self.0 {
            State::Closed { .. } => None,
            State::Open { until, .. } => time_until(until, now),
            State::Probing { since, .. } => time_until(since + PROBE_TIME_MAX, now),
        }
    }

    /// Admits a call, or returns how long to wait. Unless the breaker is closed, an admitted call becomes the probe.
    pub(super) fn admit(&mut self, now: Duration) -> Result<(), Duration> {
        if let Some(wait) = self.retry_after(now) {
            return Err(wait);
        }
        match self.0 {
            State::Closed { .. } => {}
            State::Open { time, .. } | State::Probing { time, .. } => {
                self.0 = State::Probing { since: now, time };
            }
        }
        Ok(())
    }

    /// Records that a call was answered, whatever the answer was.
    pub(super) fn record_success(&mut self) {
        self.0 = State::Closed { failures: 0 };
    }

    /// Records that a call was not answered. Returns true if that opens the breaker.
    pub(super) fn record_failure(&mut self, now: Duration) -> bool {
        match self.0 {
            State::Closed { failures } if failures + 1 < FAILURES_MAX => {
                self.0 = State::Closed { failures: failures + 1 };
                false
            }
            State::Closed { .. } => {
                self.0 = State::Open { until: now + OPEN_TIME_MIN, time: OPEN_TIME_MIN };
                true
            }
            State::Probing { time, .. } => {
                let time = (time * 2).min(OPEN_TIME_MAX);
                self.0 = State::Open { until: now + time, time };
                true
            }
            // The failed call began before the breaker opened, so it changes nothing.
            State::Open { .. } => false,
        }
    }

    #[cfg(test)]
    fn is_closed(&self) -> bool {
        matches!(self.0, State::Closed { .. })
    }
}

fn time_until(until: Duration, now: Duration) -> Option<Duration> {
    until.checked_sub(now).filter(|left| !left.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn opened() -> Breaker {
        let mut breaker = Breaker::default();
        for number in 1..=FAILURES_MAX {
            assert_eq!(breaker.admit(at(100)), Ok(()));
            assert_eq!(breaker.record_failure(at(100)), number == FAILURES_MAX);
        }
        breaker
    }

    #[test]
    fn only_consecutive_failures_open_the_breaker() {
        let mut breaker = Breaker::default();
        for _ in 0..3 {
            for _ in 1..FAILURES_MAX {
                assert!(!breaker.record_failure(at(1)));
            }
            breaker.record_success();
        }
        assert_eq!(breaker.admit(at(1)), Ok(()));
        assert_eq!(opened().retry_after(at(101)), Some(at(4)));
        assert_eq!(opened().admit(at(104)), Err(at(1)));
    }

    #[test]
    fn single_probe_closes_or_reopens_the_breaker() {
        let mut breaker = opened();
        assert_eq!(breaker.admit(at(105)), Ok(()));
        assert!(breaker.admit(at(105)).is_err(), "a second probe");
        assert!(breaker.record_failure(at(107)));
        // After a failed probe, the breaker stays open twice as long as before.
        assert_eq!(breaker.retry_after(at(107)), Some(at(10)));
        assert_eq!(breaker.admit(at(117)), Ok(()));
        breaker.record_success();
        assert!(breaker.is_closed());
        assert_eq!(breaker.admit(at(117)), Ok(()));
        assert_eq!(breaker.admit(at(117)), Ok(()));
    }

    #[test]
    fn lost_probe_times_out_and_admits_another() {
        let mut breaker = opened();
        assert_eq!(breaker.admit(at(105)), Ok(()));
        assert_eq!(breaker.admit(at(120)), Ok(()));
    }

    #[test]
    fn open_time_never_exceeds_the_limit() {
        let mut breaker = opened();
        let mut now = at(105);
        for _ in 0..10 {
            assert_eq!(breaker.admit(now), Ok(()));
            breaker.record_failure(now);
            let wait = breaker.retry_after(now).unwrap();
            assert!(wait <= OPEN_TIME_MAX);
            now += wait;
        }
    }
}
