//! Prints the times of an event and its bookings as the clocks of its venue show them.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rowlock_client::types::EventSpec;
use rowlock_client::zones::{self, UnknownZone};

#[derive(Clone, Debug)]
pub struct HallClock(Result<TimeZone, UnknownZone>);

impl HallClock {
    pub fn of(event: &EventSpec) -> Self {
        Self(zones::of_venue(&event.time_zone))
    }

    /// Formats Unix milliseconds by a pattern of `strftime`. If the zone is unknown, the text says so.
    pub fn format(&self, ms: u64, pattern: &str) -> String {
        let time = Timestamp::from_millisecond(ms.cast_signed()).unwrap_or(Timestamp::MAX);
        match &self.0 {
            Ok(zone) => time.to_zoned_datetime(zone.clone()).strftime(pattern).to_string(),
            Err(error) => format!("{time} ({error})"),
        }
    }

    /// Formats a time with its offset and milliseconds, so that `backup restore --at` takes it.
    pub fn exact(&self, time: Timestamp) -> String {
        self.format(time.as_millisecond().cast_unsigned(), "%Y-%m-%dT%H:%M:%S%.3f%:z")
    }
}
