//! Points in time to restore. The log counts in milliseconds.

use std::str::FromStr;

use jiff::fmt::temporal::DateTimeParser;
use jiff::tz::Disambiguation;
use jiff::{Timestamp, civil};
use rowlock_client::zones;

/// The value of `--at`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum At {
    /// The end of the archive.
    Latest,
    Time(Timestamp),
}

impl FromStr for At {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "latest" {
            return Ok(Self::Latest);
        }
        let parser = DateTimeParser::new().disambiguation(Disambiguation::Reject);
        let zoned = parser.parse_zoned_datetime_with(&zones::database(), text).ok();
        let zoned = zoned.filter(|it| !it.time_zone().is_unknown());
        match zoned.map_or_else(|| text.parse(), |it| Ok(it.timestamp())) {
            Ok(time) => Ok(Self::Time(from_ms(to_ms(time)))),
            Err(_) if text.ends_with(']') => Err(
                "the time zone is unknown, or daylight saving time makes this time ambiguous or invalid: give \
                 the offset from UTC instead",
            ),
            Err(_) if text.parse::<civil::DateTime>().is_ok() => Err(
                "the time zone is missing: write 2026-12-21T14:02:00Z for UTC, 2026-12-21T14:02:00+01:00 or \
                 2026-12-21T14:02:00[Europe/Berlin]",
            ),
            Err(_) => Err("expected a time such as 2026-12-21T14:02:00Z, or `latest`"),
        }
    }
}

pub fn to_ms(time: Timestamp) -> u64 {
    u64::try_from(time.as_millisecond()).unwrap_or(0)
}

pub fn from_ms(ms: u64) -> Timestamp {
    let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.unwrap_or(Timestamp::MAX)
}

/// Formats a time so that `--at` takes it.
pub fn shown(time: Timestamp) -> String {
    format!("{time:.3}")
}
