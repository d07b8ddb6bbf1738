//! Decides when the next backup is due. The only state is the location's own list of backups.

use std::time::Duration;

use jiff::civil::Time;
use jiff::{Span, SpanRelativeTo, Timestamp};

use crate::backup::time::{from_ms, to_ms};

const DAY: Duration = Duration::from_hours(24);
/// A backup from further in the future was made by a wrong clock, and must not postpone the next.
const CLOCK_ERROR_MAX: Duration = Duration::from_mins(5);
/// Longest wait for a backup that another service has begun. It may have broken off.
const OTHER_WAIT_MAX: Duration = Duration::from_mins(30);

#[derive(Clone, Copy, Debug, clap::Args)]
pub(super) struct Schedule {
    /// Time between backups, such as 90m, 6h or 2d.
    #[arg(long, env = "ROWLOCK_BACKUP_EVERY", value_name = "DURATION", default_value = "24h", value_parser = interval)]
    pub(super) backup_every: Duration,
    /// Count the intervals from this time of day in UTC, such as 03:00 [default: from the newest backup].
    #[arg(long, env = "ROWLOCK_BACKUP_AT", value_name = "HH:MM", value_parser = time_of_day)]
    backup_at: Option<Duration>,
}

pub(super) fn interval(text: &str) -> Result<Duration, &'static str> {
    let signed =
        text.parse::<Span>().and_then(|it| it.to_duration(SpanRelativeTo::days_are_24_hours()));
    let duration = signed.and_then(Duration::try_from).ok();
    duration
        .filter(|it| (Duration::from_secs(1)..=365 * DAY).contains(it) && !text.contains(':'))
        .ok_or("expected a duration from 1s to 365d, such as 90m, 6h or 2d")
}

fn time_of_day(text: &str) -> Result<Duration, &'static str> {
    let time = Time::strptime("%H:%M", text)
        .map_err(|_| "expected a time of day in UTC, such as 03:00")?;
    Ok(time.duration_since(Time::midnight()).unsigned_abs())
}

impl Schedule {
    /// Returns false if the backups would drift away from `--backup-at`.
    pub(super) fn fits_days(self) -> bool {
        let (every, day) = (self.backup_every.as_millis(), DAY.as_millis());
        self.backup_at.is_none() || day.is_multiple_of(every) || every.is_multiple_of(day)
    }

    /// Returns when the next backup is due, from the starts of the earlier ones and of an unfinished one.
    pub(super) fn next(
        self,
        began: impl Iterator<Item = Timestamp>,
        unfinished: Option<Timestamp>,
        now: Timestamp,
    ) -> Timestamp {
        let ms = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let is_past = |time: &u64| *time <= to_ms(now) + ms(CLOCK_ERROR_MAX);
        let Some(last) = began.map(to_ms).filter(is_past).max() else {
            return Timestamp::UNIX_EPOCH;
        };
        let every = ms(self.backup_every);
        let late = self.backup_at.map_or(0, |at| last.saturating_sub(ms(at)) % every);
        let (due, wait) = (last - late + every, ms(OTHER_WAIT_MAX).min(every / 2));
        let is_under_way = unfinished.map(to_ms).filter(is_past).is_some_and(|it| it >= due);
        from_ms(if is_under_way { due + wait } else { due })
    }
}

/// Returns the pause after `failures` attempts in a row.
pub(super) fn backoff(failures: u32, max: Duration) -> Duration {
    Duration::from_secs(3_u64.saturating_pow(failures.saturating_sub(1))).min(max)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(time: &str) -> Timestamp {
        format!("2027-01-{time}:00Z").parse().unwrap()
    }

    fn schedule(every: &str, from: &str) -> Schedule {
        Schedule { backup_every: interval(every).unwrap(), backup_at: time_of_day(from).ok() }
    }

    #[test]
    fn next_backup_follows_from_the_location_alone() {
        for (every, from, began, unfinished, due) in [
            ("24h", "", &["09T11:00", "10T11:00"][..], None, "11T11:00"),
            ("1d", "03:00", &["10T11:00"], None, "11T03:00"),
            ("1d", "03:00", &["10T03:00"], None, "11T03:00"),
            ("6h", "03:00", &["10T11:00"], None, "10T15:00"),
            // Missed while the service was down.
            ("1d", "03:00", &["02T03:00"], None, "03T03:00"),
            // A wrong clock.
            ("1d", "", &["09T11:00", "29T11:00"], Some("29T12:00"), "10T11:00"),
            // Another service is at work, or attempts keep breaking off.
            ("1d", "", &["09T11:00"], Some("10T11:59"), "10T11:30"),
            ("1d", "", &["09T11:00"], Some("09T12:00"), "10T11:00"),
        ] {
            let began = began.iter().map(|it| at(it));
            assert_eq!(
                schedule(every, from).next(began, unfinished.map(at), at("10T12:00")),
                at(due)
            );
        }
    }

    #[test]
    fn unclear_times_are_refused() {
        for text in ["", "24", "0s", "-1h", "10ms", "1mo", "366d", "03:00:00"] {
            assert!(interval(text).is_err(), "{text}");
        }
        for text in ["3", "24:00", "03:00+01:00"] {
            assert!(time_of_day(text).is_err(), "{text}");
        }
        assert!(!schedule("7h", "03:00").fits_days() && schedule("7d", "03:00").fits_days());
    }

    #[test]
    fn pauses_grow_to_their_limit() {
        assert_eq!([1, 2, 3, u32::MAX].map(|it| backoff(it, DAY).as_secs()), [1, 3, 9, 86_400]);
    }
}
