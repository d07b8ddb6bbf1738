//! Measures for how long all calls to a provider have failed. Pure: time is an argument.

use std::time::Duration;

/// Failures are forgotten after this time without a call, since nothing else would show that their cause is gone.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(15 * 60);

/// Times of the first and the last failure since the last answer.
#[derive(Debug, Default)]
pub(super) struct Failures(Option<(Duration, Duration)>);

impl Failures {
    fn recent(&self, now: Duration) -> Option<(Duration, Duration)> {
        self.0.filter(|&(_, last)| now < last + FORGOTTEN_AFTER)
    }

    pub(super) fn record_success(&mut self) {
        self.0 = None;
    }

    pub(super) fn record_failure(&mut self, now: Duration) {
        let first = self.recent(now).map_or(now, |(first, _)| first);
        self.0 = Some((first, now));
    }

    pub(super) fn duration(&self, now: Duration) -> Duration {
        self.recent(now).map_or(Duration::ZERO, |(first, last)| last.saturating_sub(first))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn failures_count_until_an_answer_or_a_long_time_without_calls() {
        let mut failures = Failures::default();
        failures.record_failure(MINUTE);
        assert_eq!(failures.duration(5 * MINUTE), Duration::ZERO, "one failure has no duration");

        failures.record_failure(6 * MINUTE);
        assert_eq!(failures.duration(20 * MINUTE), 5 * MINUTE);
        assert_eq!(failures.duration(21 * MINUTE), Duration::ZERO);

        failures.record_failure(30 * MINUTE);
        failures.record_failure(31 * MINUTE);
        assert_eq!(failures.duration(31 * MINUTE), MINUTE);

        failures.record_success();
        assert_eq!(failures.duration(31 * MINUTE), Duration::ZERO);
    }
}
