//! Decides when the next backup is due. The only state is the location's own list of backups.

use std::time::Duration;

use jiff::civil::Time;
use jiff::{Span, SpanRelativeTo, Timestamp};

use crate::time::{from_ms, to_ms};

pub const DAY: Duration = Duration::from_hours(24);
/// A backup from further in the future was made by a wrong clock, and must not postpone the next.
const CLOCK_ERROR_MAX: Duration = Duration::from_mins(5);
/// Longest wait for a backup that another service has begun. It may have broken off.
const OTHER_WAIT_MAX: Duration = Duration::from_mins(30);

#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Schedule {
    /// Time between backups, such as 90m, 6h or 2d.
    #[arg(long, env = "ROWLOCK_BACKUP_EVERY", value_name = "DURATION", default_value = "24h", value_parser = interval)]
    pub backup_every: Duration,
    /// Count the intervals from this time of day in UTC, such as 03:00 [default: from the newest backup].
    #[arg(long, env = "ROWLOCK_BACKUP_AT", value_name = "HH:MM", value_parser = time_of_day)]
    pub backup_at: Option<Duration>,
}

pub fn interval(text: &str) -> Result<Duration, &'static str> {
    let signed =
        text.parse::<Span>().and_then(|it| it.to_duration(SpanRelativeTo::days_are_24_hours()));
    let duration = signed.and_then(Duration::try_from).ok();
    duration
        .filter(|it| (Duration::from_secs(1)..=365 * DAY).contains(it) && !text.contains(':'))
        .ok_or("expected a duration from 1s to 365d, such as 90m, 6h or 2d")
}

pub fn time_of_day(text: &str) -> Result<Duration, &'static str> {
    let time = Time::strptime("%H:%M", text)
        .map_err(|_| "expected a time of day in UTC, such as 03:00")?;
    Ok(time.duration_since(Time::midnight()).unsigned_abs())
}

impl Schedule {
    /// Returns false if the backups would drift away from `--backup-at`.
    pub fn fits_days(self) -> bool {
        let (every, day) = (self.backup_every.as_millis(), DAY.as_millis());
        self.backup_at.is_none() || day.is_multiple_of(every) || every.is_multiple_of(day)
    }

    /// Returns when the next backup is due, from the starts of the earlier ones and of an unfinished one.
    pub fn next(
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
pub fn backoff(failures: u32, max: Duration) -> Duration {
    Duration::from_secs(3_u64.saturating_pow(failures.saturating_sub(1))).min(max)
}
