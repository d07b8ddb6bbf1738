//! Parsing and formatting of times: Unix milliseconds internally, RFC 3339 in UTC in the API, and for people the
//! venue's local time in their language.
//!
//! The cluster stores any name as a time zone, so one may be unknown to this release. No other zone stands in for it:
//! texts name the fault, and calculations return `None`.

use std::fmt::Write as _;
use std::time::{SystemTime, UNIX_EPOCH};

use api_domain::now::Now;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ZonedDateTime};
use rowlock_client::Position;
use rowlock_client::zones::{self, UnknownZone};

use crate::i18n::Language;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Local hour at which a day ticket starts and stops being valid.
const ADMISSION_HOUR: i8 = 6;

/// German weekdays from Monday on, and months with their abbreviations.
const GERMAN_DAYS: [&str; 7] =
    ["Montag", "Dienstag", "Mittwoch", "Donnerstag", "Freitag", "Samstag", "Sonntag"];
const GERMAN_MONTHS: [(&str, &str); 12] = [
    ("Januar", "Jan."),
    ("Februar", "Feb."),
    ("März", "März"),
    ("April", "Apr."),
    ("Mai", "Mai"),
    ("Juni", "Juni"),
    ("Juli", "Juli"),
    ("August", "Aug."),
    ("September", "Sept."),
    ("Oktober", "Okt."),
    ("November", "Nov."),
    ("Dezember", "Dez."),
];

/// Reads this machine's clock. Good for display only, never for decisions.
pub fn now_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Returns the time by which to judge an answer of the cluster.
pub fn now(at: Position) -> Now {
    Now::new(now_ms(), at.log_time_ms)
}

pub fn rfc3339(ms: u64) -> String {
    let mut text = String::with_capacity("2026-11-24T18:30:00.123Z".len());
    write!(text, "{}", timestamp(ms)).expect("writing to a string can't fail");
    text
}

/// Returns the IANA spelling of a time zone's name; `None` if there is no such zone.
pub fn canonical_zone(name: &str) -> Option<String> {
    zones::find(name).ok()?.iana_name().map(str::to_owned)
}

/// Converts `ms` to the time zone of a venue, whose name is empty for UTC.
fn to_zoned_time(ms: u64, zone: &str) -> Result<ZonedDateTime, UnknownZone> {
    Ok(timestamp(ms).to_zoned_datetime(zones::of_venue(zone)?))
}

/// Formats a time by the clocks of `zone`. If that is unknown, the text has the instant and says so.
fn format_local(ms: u64, zone: &str, format: impl FnOnce(&ZonedDateTime) -> String) -> String {
    match to_zoned_time(ms, zone) {
        Ok(local) => format(&local),
        Err(_) => format!("{} (unknown time zone {zone})", timestamp(ms)),
    }
}

/// Returns the name of a time zone as clients see it.
pub fn zone_name(zone: &str) -> String {
    if zone.is_empty() { "UTC".to_owned() } else { zone.to_owned() }
}

/// Formats a time in the current language.
fn format_localised(ms: u64, zone: &str, english: &str, german: &str) -> String {
    format_local(ms, zone, |local| localise(local, english, german))
}

fn localise(local: &ZonedDateTime, english: &str, german: &str) -> String {
    if Language::current() == Language::English {
        return local.strftime(english).to_string();
    }
    let at = |place: i8| usize::try_from(place).unwrap_or(0);
    let day = GERMAN_DAYS[at(local.weekday().to_monday_zero_offset())];
    let (month, short) = GERMAN_MONTHS[at(local.month() - 1)];
    let named = german.replace("%A", day).replace("%a", &day[..2]);
    let named = named.replace("%B", month).replace("%b", short);
    // German readers assume Central European Time, so its abbreviation is left out.
    let is_usual = ["CET", "CEST"].contains(&local.strftime("%Z").to_string().as_str());
    let named = if is_usual { named.replace(" %Z", "") } else { named };
    local.strftime(&named).to_string()
}

/// Formats a date and time for people: `Tue 24 Nov 2026, 19:30 CET`.
pub fn display(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%a %-d %b %Y, %H:%M %Z", "%a, %-d. %b %Y, %H:%M Uhr %Z")
}

/// Formats a time at the venue without its zone, since visitors go by local time: `Tue 24 Nov 2026, 19:30`.
pub fn display_at_venue(ms: u64, zone: &str) -> String {
    if zone.is_empty() {
        return display(ms, zone);
    }
    format_localised(ms, zone, "%a %-d %b %Y, %H:%M", "%a, %-d. %b %Y, %H:%M Uhr")
}

/// Formats only the time of day, for times today or tonight: `19:30 CET`.
pub fn display_time(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%H:%M %Z", "%H:%M Uhr %Z")
}

/// Formats a date and time with full names: `Tuesday, 24 November 2026, 19:30 CET`.
pub fn display_long(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%A, %-d %B %Y, %H:%M %Z", "%A, %-d. %B %Y, %H:%M Uhr %Z")
}

/// Formats a day like [`display`], without a time: `Tue 24 Nov 2026`.
pub fn display_day(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%a %-d %b %Y", "%a, %-d. %b %Y")
}

/// Formats a day like [`display_long`], without a time: `Tuesday, 24 November 2026`.
pub fn display_day_long(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%A, %-d %B %Y", "%A, %-d. %B %Y")
}

/// Formats only the date: `24 November 2026`.
pub fn display_date(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%-d %B %Y", "%-d. %B %Y")
}

/// Formats a time as RFC 3339 with the offset of `zone`: `2026-11-24T19:30:00+01:00`. For an unknown zone the offset is
/// `-00:00`, which has that meaning in RFC 3339.
pub fn local_rfc3339(ms: u64, zone: &str) -> String {
    match to_zoned_time(ms, zone) {
        Ok(local) => local.strftime("%Y-%m-%dT%H:%M:%S%:z").to_string(),
        Err(_) => timestamp(ms).strftime("%Y-%m-%dT%H:%M:%S-00:00").to_string(),
    }
}

/// Formats a time for a table that staff download. It is [`rfc3339`] with the offset of `zone`, so people read the
/// hall's time and programs get the same instant.
pub fn exported(ms: u64, zone: &str) -> String {
    if zone.is_empty() {
        return rfc3339(ms);
    }
    format_local(ms, zone, |local| {
        local.timestamp().display_with_offset(local.offset()).to_string()
    })
}

/// Formats only the day and month: `24 Nov`.
pub fn short_day(ms: u64, zone: &str) -> String {
    format_localised(ms, zone, "%-d %b", "%-d. %b")
}

/// Formats the days from one time to another: `24 Nov – 3 Dec 2026`.
pub fn display_days(first_ms: u64, last_ms: u64, zone: &str) -> String {
    let with_year = |ms| format_localised(ms, zone, "%-d %b %Y", "%-d. %b %Y");
    let [first, last] = [first_ms, last_ms].map(|ms| to_zoned_time(ms, zone).map(|it| it.date()));
    let (Ok(first), Ok(last)) = (first, last) else { return with_year(first_ms) };
    if first == last {
        return with_year(first_ms);
    }
    let from =
        if first.year() == last.year() { short_day(first_ms, zone) } else { with_year(first_ms) };
    format!("{from} – {}", with_year(last_ms))
}

/// Formats the time on the clocks of `zone`: `19:30`.
pub fn clock(ms: u64, zone: &str) -> String {
    format_local(ms, zone, |local| local.strftime("%H:%M").to_string())
}

/// Weekday, day and month, as a calendar shows them: `Tue`, `24`, `Nov`.
pub fn calendar_parts(ms: u64, zone: &str) -> [String; 3] {
    ["%a", "%-d", "%b"].map(|part| format_localised(ms, zone, part, part))
}

/// Returns the day in a time zone: `2026-11-24`.
pub fn day(ms: u64, zone: &str) -> String {
    format_local(ms, zone, |local| local.date().to_string())
}

/// Returns when a day ticket starts and stops being valid: from 06:00 on `day` to 06:00 the next morning, since events
/// run past midnight. `None` if `day` is not a date.
pub fn admission_window(day: &str, zone: &str) -> Option<(u64, u64)> {
    let day: Date = day.parse().ok().filter(|_| is_day(day))?;
    let zone = zones::of_venue(zone).ok()?;
    let opens = |day: Date| {
        let at = day.at(ADMISSION_HOUR, 0, 0, 0).to_zoned_datetime(zone.clone()).ok()?;
        u64::try_from(at.timestamp().as_millisecond()).ok()
    };
    Some((opens(day)?, opens(day.tomorrow().ok()?)?))
}

/// Returns the local date of a time, and whether the time is in the night that day tickets count to the date before.
pub(crate) fn date_and_is_night(ms: u64, zone: &str) -> Option<(Date, bool)> {
    let local = to_zoned_time(ms, zone).ok()?;
    Some((local.date(), local.hour() < ADMISSION_HOUR))
}

/// Returns the time at which clocks in `new_zone` show what those in `zone` show at `ms`, plus `by`. `None` if that is
/// out of range.
pub(crate) fn shift_local(ms: u64, zone: &str, by: SignedDuration, new_zone: &str) -> Option<u64> {
    let shown = to_zoned_time(ms, zone).ok()?.datetime().checked_add(by).ok()?;
    let at = shown.to_zoned_datetime(zones::of_venue(new_zone).ok()?).ok()?;
    u64::try_from(at.timestamp().as_millisecond()).ok()
}

/// Moves a time as far as the clocks in `zone` show between the two times of `moved`. So "18:00 on the day before" stays
/// that across a change of daylight saving time. `None` if the result is out of range.
pub fn shift_like(ms: u64, moved: (u64, u64), zone: &str) -> Option<u64> {
    let shown = |ms| to_zoned_time(ms, zone).ok().map(|it| it.datetime());
    shift_local(ms, zone, shown(moved.1)?.duration_since(shown(moved.0)?), zone)
}

/// Parses a time without an offset, such as `2027-03-27T19:30`, by the clocks in `zone`. `None` if they skip it. Of a
/// time that they show twice, the first counts.
pub fn parse_local(text: &str, zone: &str) -> Option<u64> {
    let shown: DateTime = text.parse().ok().filter(|_| !is_day(text))?;
    let at = shown.to_zoned_datetime(zones::of_venue(zone).ok()?).ok()?;
    u64::try_from(at.timestamp().as_millisecond()).ok().filter(|_| at.datetime() == shown)
}

/// Returns the UTC offset of `zone` at the time `ms`, in minutes. It is 0 for an unknown zone, whose events searches
/// must still find, so don't use it for a time that is shown or stored.
pub fn utc_offset_min(ms: u64, zone: &str) -> i32 {
    to_zoned_time(ms, zone).map_or(0, |local| local.offset().seconds() / 60)
}

fn timestamp(ms: u64) -> Timestamp {
    let ms = i64::try_from(ms).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(ms).unwrap_or(Timestamp::MAX)
}

/// Parses an RFC 3339 time into Unix milliseconds. It must have an offset, and not be before 1970.
pub fn parse(text: &str) -> Option<u64> {
    let at: Timestamp = text.parse().ok()?;
    u64::try_from(at.as_millisecond()).ok()
}

/// Parses the date format of mail and similar protocols: `Tue, 24 Nov 2026 19:30:00 +0000`.
pub(crate) fn parse_rfc2822(text: &str) -> Option<u64> {
    let at = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text).ok()?;
    u64::try_from(at.as_millisecond()).ok()
}

/// Returns true if `text` is short enough to be a date without a time, such as `2026-11-24`.
pub const fn is_day(text: &str) -> bool {
    text.len() <= 10
}

/// Parses a range's bound, which is a date or a time. A date means its first millisecond in UTC, or its last if `end`
/// is set.
pub fn parse_bound(text: &str, end: bool) -> Option<u64> {
    if !is_day(text) {
        return parse(text);
    }
    let day: Date = text.parse().ok()?;
    let start = day.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp().as_millisecond();
    let start = u64::try_from(start).ok()?;
    Some(if end { start + DAY_MS - 1 } else { start })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn date_bounds_cover_whole_days_and_times_require_an_offset() {
        assert_eq!(parse("1970-01-02T00:00:00Z"), Some(DAY_MS));
        assert_eq!(parse("1970-01-02T01:00:00+01:00"), Some(DAY_MS));
        assert_eq!(parse("1970-01-02T00:00:00"), None);
        assert_eq!(parse_bound("1970-01-02", false), Some(DAY_MS));
        assert_eq!(parse_bound("1970-01-02", true), Some(2 * DAY_MS - 1));
        assert_eq!(parse_bound("1970-13-02", true), None);
        assert_eq!(rfc3339(DAY_MS), "1970-01-02T00:00:00Z");
        assert_eq!(display_long(DAY_MS, ""), "Friday, 2 January 1970, 00:00 UTC");
        assert_eq!(parse_rfc2822("Fri, 02 Jan 1970 00:00:00 +0000"), Some(DAY_MS));
        assert_eq!(parse_rfc2822("yesterday"), None);
    }

    #[test]
    fn admission_window_lasts_until_six_the_next_morning() {
        let at = |text| parse(text).unwrap();
        // The clocks change that night.
        let (from_ms, until_ms) = admission_window("2027-03-27", "Europe/Vienna").unwrap();
        assert_eq!(from_ms, at("2027-03-27T06:00:00+01:00"));
        assert_eq!(until_ms, at("2027-03-28T06:00:00+02:00"));
        assert_eq!(day(from_ms, "Europe/Vienna"), "2027-03-27");
        assert_eq!(admission_window("2027-03-27T10:00:00Z", ""), None);
        assert_eq!(admission_window("2027-02-29", ""), None);
    }

    #[test]
    fn unknown_zone_is_not_taken_for_utc() {
        let zone = "Atlantis/Centre";
        for text in [display(DAY_MS, zone), clock(DAY_MS, zone), day(DAY_MS, zone)] {
            assert_eq!(text, "1970-01-02T00:00:00Z (unknown time zone Atlantis/Centre)");
        }
        assert_eq!(local_rfc3339(DAY_MS, zone), "1970-01-02T00:00:00-00:00");
        assert_eq!(admission_window("2027-03-27", zone), None);
        assert_eq!(parse_local("2027-03-27T19:30", zone), None);
        assert_eq!(shift_like(DAY_MS, (0, DAY_MS), zone), None);
    }

    #[test]
    fn times_are_displayed_in_the_venue_time_zone() {
        let summer_ms = parse("2027-06-15T17:00:00Z").unwrap();
        assert_eq!(display(summer_ms, "Europe/Stockholm"), "Tue 15 Jun 2027, 19:00 CEST");
        assert_eq!(display_at_venue(summer_ms, "Europe/Stockholm"), "Tue 15 Jun 2027, 19:00");
        assert_eq!(display_at_venue(summer_ms, ""), "Tue 15 Jun 2027, 17:00 UTC");
        assert_eq!(display_time(summer_ms, "Europe/Stockholm"), "19:00 CEST");
        assert_eq!(local_rfc3339(summer_ms, "Europe/Stockholm"), "2027-06-15T19:00:00+02:00");
        assert_eq!(local_rfc3339(summer_ms, ""), "2027-06-15T17:00:00+00:00");
        let winter_ms = parse("2027-01-08T00:30:00Z").unwrap();
        assert_eq!(day(winter_ms, "America/New_York"), "2027-01-07");
        assert_eq!(day(winter_ms, ""), "2027-01-08");
        assert_eq!(
            display_long(winter_ms, "America/New_York"),
            "Thursday, 7 January 2027, 19:30 EST"
        );
        assert_eq!(utc_offset_min(winter_ms, "America/New_York"), -5 * 60);
        assert_eq!(utc_offset_min(winter_ms, "Asia/Kathmandu"), 5 * 60 + 45);
        assert_eq!(exported(winter_ms + 5, "America/New_York"), "2027-01-07T19:30:00.005-05:00");
        assert_eq!(canonical_zone("europe/berlin").as_deref(), Some("Europe/Berlin"));
        Language::German.sync_scope(|| {
            assert_eq!(display(summer_ms, "Europe/Berlin"), "Di, 15. Juni 2027, 19:00 Uhr");
            assert_eq!(display(winter_ms, ""), "Fr, 8. Jan. 2027, 00:30 Uhr UTC");
            assert_eq!(
                display_long(summer_ms, "Europe/Vienna"),
                "Dienstag, 15. Juni 2027, 19:00 Uhr"
            );
            assert_eq!(calendar_parts(winter_ms, "Europe/Berlin"), ["Fr", "8", "Jan."]);
        });
        assert_eq!(canonical_zone("Atlantis/Centre"), None);
    }
}
