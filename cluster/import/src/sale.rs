//! When a sale starts, by rule.

use std::str::FromStr;

use jiff::Timestamp;
use jiff::civil::DateTime;
use rowlock_client::zones;

pub const HOUR_MS: u64 = 3_600_000;
/// Longest time before an event that a rule may name: ten years.
const BEFORE_HOURS_MAX: u64 = 10 * 366 * 24;

/// When tickets go on sale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaleRule {
    /// This long before the event begins: `90d-before`, `6w-before`, `12h-before`.
    Before { hours: u64 },
    /// At one instant for all: `2027-01-15T10:00:00Z`.
    At { ms: u64 },
    /// By the clock of each event's venue: `2027-01-15T10:00`, or `2027-01-15` for midnight.
    Local(DateTime),
    /// As soon as the import runs: `now`.
    Now,
}

impl FromStr for SaleRule {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let wrong =
            || format!("'{text}' is not a rule such as 90d-before, 12h-before, 2027-01-15 or now");
        if text == "now" {
            return Ok(Self::Now);
        }
        if let Some(length) = text.strip_suffix("-before") {
            let unit = length.chars().last().ok_or_else(wrong)?;
            let hours = match unit {
                'h' => 1,
                'd' => 24,
                'w' => 7 * 24,
                _ => return Err(wrong()),
            };
            let count: u64 = length.trim_end_matches(unit).parse().map_err(|_| wrong())?;
            let hours = count.checked_mul(hours).filter(|&hours| hours <= BEFORE_HOURS_MAX);
            return Ok(Self::Before { hours: hours.ok_or_else(wrong)? });
        }
        if let Ok(at) = text.parse::<Timestamp>() {
            return Ok(Self::At { ms: u64::try_from(at.as_millisecond()).map_err(|_| wrong())? });
        }

        // The parser would drop a zone in brackets without a word.
        let local = text.parse::<DateTime>().ok().filter(|_| !text.contains('['));
        local.filter(|time| time.year() >= 1970).map(Self::Local).ok_or_else(wrong)
    }
}

impl SaleRule {
    /// The start of the sale of an event that begins at `date_ms`, at a venue in `time_zone`.
    pub fn start_ms(self, date_ms: u64, time_zone: &str, now_ms: u64) -> Result<u64, String> {
        let start_ms = match self {
            Self::Before { hours } => date_ms.saturating_sub(hours * HOUR_MS),
            Self::At { ms } => ms,
            Self::Local(time) => {
                let zone = zones::of_venue(time_zone).map_err(|error| error.to_string())?;
                let start = zone.to_timestamp(time).map_err(|error| error.to_string())?;
                u64::try_from(start.as_millisecond()).unwrap_or(0)
            }
            // The sale of a past event can't start after its date.
            Self::Now => now_ms.min(date_ms),
        };
        if start_ms > date_ms {
            return Err("the sale would start after the event".to_owned());
        }
        Ok(start_ms)
    }
}
