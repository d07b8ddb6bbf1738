//! The days of day tickets and passes: how tickets show them, when they are over, and how they move with their event.

use api_domain::places::{BookedPlace, places};
use api_domain::ticket::Ticket;
use jiff::SignedDuration;
use rowlock_client::life::DayMove;
use rowlock_client::terms::{Day, EventTerms};
use rowlock_client::types::{Booking, Event};
use rowlock_client::{Client, Error};

use crate::time;

/// True if any place of the booking has a ticket type.
pub fn has_ticket_types(booking: &Booking) -> bool {
    places(booking).any(|place| !place.ticket_type.is_empty())
}

/// The days of each ticket type of a booking.
#[derive(Clone, Debug, Default)]
pub struct DaysByType(Vec<(String, Vec<Day>)>);

impl DaysByType {
    /// Reads the days from the event's terms. A booking without ticket types needs no read.
    pub async fn read(inventory: &Client, booking: &Booking) -> Result<Self, Error> {
        if !has_ticket_types(booking) {
            return Ok(Self::default());
        }
        Ok(Self::from_terms(&inventory.terms_summary(booking.event).await?.value, booking))
    }

    /// Like [`Self::read`], for terms that were read already.
    pub fn from_terms(terms: &EventTerms, booking: &Booking) -> Self {
        let mut names: Vec<&str> = places(booking).map(|place| place.ticket_type).collect();
        names.retain(|name| !name.is_empty());
        names.sort_unstable();
        names.dedup();
        Self(names.into_iter().map(|name| (name.to_owned(), terms.days_of(name))).collect())
    }

    /// Returns the days on which any of these places is valid.
    pub fn of<'a>(
        &self,
        places: impl IntoIterator<Item = impl Into<BookedPlace<'a>>>,
    ) -> TicketDays {
        TicketDays::union(places.into_iter().map(Into::into).map(|place| {
            let known = self.0.iter().find(|(name, _)| name == place.ticket_type);
            known.map_or(&[][..], |(_, days)| days)
        }))
    }
}

/// The days on which tickets are valid, in order. Without any, they are valid for the whole event.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TicketDays(Vec<Day>);

/// A period in which the holder of a ticket attends an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attendance {
    pub starts_ms: u64,
    /// 0 if the end is unknown.
    pub duration_ms: u64,
}

/// Formats a time in a time zone.
type Format = fn(u64, &str) -> String;

impl TicketDays {
    /// Returns the days on which any of these tickets of a loaded order is valid.
    pub fn of<'a>(tickets: impl IntoIterator<Item = Ticket<'a>>) -> Self {
        Self::union(tickets.into_iter().map(|ticket| ticket.days()))
    }

    fn union<'a>(each: impl Iterator<Item = &'a [Day]>) -> Self {
        let each: Vec<_> = each.collect();
        if each.iter().any(|days| days.is_empty()) {
            Self::default()
        } else {
            Self::new(each.concat())
        }
    }

    fn new(mut days: Vec<Day>) -> Self {
        days.sort_unstable_by_key(|day| (day.from_ms, day.until_ms));
        days.dedup();
        Self(days)
    }

    pub const fn is_whole_event(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the first and last day of each run of consecutive days.
    fn runs(&self) -> impl Iterator<Item = (Day, Day)> {
        let runs = self.0.chunk_by(|day, next| next.from_ms <= day.until_ms);
        runs.filter_map(|run| run.first().copied().zip(run.last().copied()))
    }

    /// Formats the days like [`time::display`].
    pub fn display(&self, event: &Event) -> String {
        self.format(start_of(event), time::display, time::display_day)
    }

    /// Formats the days like [`time::display_at_venue`].
    pub fn display_at_venue(&self, event: &Event) -> String {
        self.format(start_of(event), time::display_at_venue, time::display_day)
    }

    /// Formats the days like [`time::display_long`].
    pub fn display_long(&self, event: &Event) -> String {
        self.format(start_of(event), time::display_long, time::display_day_long)
    }

    /// Only the day on which the event starts gets a time, since the times of other days are unknown.
    fn format(&self, (starts_ms, zone): (u64, &str), with_time: Format, as_day: Format) -> String {
        if self.is_whole_event() {
            return with_time(starts_ms, zone);
        }
        let run = |(first, last): (Day, Day)| {
            let from = if contains(first, starts_ms) {
                with_time(starts_ms, zone)
            } else {
                as_day(first.from_ms, zone)
            };
            if first == last { from } else { format!("{from} – {}", as_day(last.from_ms, zone)) }
        };
        self.runs().map(run).collect::<Vec<_>>().join("; ")
    }

    /// Returns a period for each run of days, cut to the event's start and end. There is at least one.
    pub fn attendances(&self, event: &Event) -> Vec<Attendance> {
        let (begins_ms, lasts_ms) = (event.spec.date_ms, event.life.lasts_ms);
        if self.is_whole_event() {
            return vec![Attendance { starts_ms: begins_ms, duration_ms: lasts_ms }];
        }
        let attendance = |(first, last): (Day, Day)| {
            let starts_ms = if contains(first, begins_ms) { begins_ms } else { first.from_ms };
            let over_ms = Some(begins_ms.saturating_add(lasts_ms));
            let over_ms = over_ms.filter(|&ms| lasts_ms != 0 && ms > starts_ms.max(last.from_ms));
            let ends_ms = over_ms.map_or(last.until_ms, |ms| ms.min(last.until_ms));
            Attendance { starts_ms, duration_ms: ends_ms.saturating_sub(starts_ms) }
        };
        self.runs().map(attendance).collect()
    }
}

fn start_of(event: &Event) -> (u64, &str) {
    (event.spec.date_ms, &event.spec.time_zone)
}

fn contains(day: Day, at_ms: u64) -> bool {
    (day.from_ms..day.until_ms).contains(&at_ms)
}

/// Removes the ticket types whose last day is over, which the cluster no longer sells.
pub fn remove_expired_types(terms: &mut EventTerms, now_ms: u64) {
    let mut types = std::mem::take(&mut terms.ticket_types);
    types.retain(|(it, _)| {
        let last_ms = terms.days_of(&it.name).iter().map(|day| day.until_ms).max();
        last_ms.is_none_or(|until_ms| now_ms < until_ms)
    });
    terms.ticket_types = types;
}

/// Returns the new periods of an event's days if its start moves from `from` to `to`, each a time and the venue's time
/// zone. They move by as many calendar days as the event, and keep their local hours. `None` if one would be out of
/// range.
pub fn move_days(days: Vec<Day>, from: (u64, &str), to: (u64, &str)) -> Option<Vec<DayMove>> {
    // Such an event needs no clock, so it can also leave a zone that is unknown.
    if days.is_empty() {
        return Some(Vec::new());
    }

    let (old_date, was_night) = time::date_and_is_night(from.0, from.1)?;
    let (new_date, is_night) = time::date_and_is_night(to.0, to.1)?;
    // A start in the night belongs to the day before, so that a party that is put off past midnight keeps its day. The
    // exception is an organiser who has dated the days by the calendar, for example with a start at midnight.
    let is_by_calendar = was_night && !days.iter().any(|&day| contains(day, from.0));
    let nights = if is_by_calendar { 0 } else { i64::from(was_night) - i64::from(is_night) };
    let by = new_date.duration_since(old_date) + SignedDuration::from_hours(24 * nights);
    let shift = |ms| time::shift_local(ms, from.1, by, to.1);
    let moved = |before: Day| {
        let after = Day { from_ms: shift(before.from_ms)?, until_ms: shift(before.until_ms)? };
        Some(DayMove { before, after })
    };
    TicketDays::new(days).0.into_iter().map(moved).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ZONE: &str = "Europe/Berlin";

    fn days(dates: &[&str]) -> Vec<Day> {
        let day = |date: &&str| {
            let (from_ms, until_ms) = time::admission_window(date, ZONE).unwrap();
            Day { from_ms, until_ms }
        };
        dates.iter().map(day).collect()
    }

    #[test]
    fn days_move_by_calendar_days_at_the_venue() {
        for (from, to, expected) in [
            // The clocks change in the night after the first day.
            ("2027-01-01T18:00+01:00", "2027-03-27T18:00+01:00", ["2027-03-27", "2027-03-28"]),
            ("2027-01-01T18:00+01:00", "2026-07-03T09:00+02:00", ["2026-07-03", "2026-07-04"]),
            ("2027-01-01T07:00+01:00", "2027-01-01T23:00+01:00", ["2027-01-01", "2027-01-02"]),
            ("2027-01-01T23:00+01:00", "2027-01-02T07:00+01:00", ["2027-01-02", "2027-01-03"]),
            ("2027-01-01T23:00+01:00", "2027-01-02T00:30+01:00", ["2027-01-01", "2027-01-02"]),
            ("2027-01-02T00:30+01:00", "2027-01-08T22:00+01:00", ["2027-01-08", "2027-01-09"]),
            ("2027-01-01T00:00+01:00", "2027-01-15T00:00+01:00", ["2027-01-15", "2027-01-16"]),
            ("2027-01-01T00:00+01:00", "2027-01-15T10:00+01:00", ["2027-01-15", "2027-01-16"]),
        ] {
            let at = |text| (time::parse(text).unwrap(), ZONE);
            let before = days(&["2027-01-02", "2027-01-01", "2027-01-02"]);
            let moves = move_days(before, at(from), at(to)).unwrap();
            let after: Vec<Day> = moves.iter().map(|it| it.after).collect();
            assert_eq!(after, days(&expected), "{from} to {to}");
        }
    }

    #[test]
    fn consecutive_days_are_shown_as_a_range() {
        let start = (time::parse("2027-01-01T18:00:00+01:00").unwrap(), ZONE);
        let shown = |dates: &[&str]| {
            TicketDays::new(days(dates)).format(start, time::display_at_venue, time::display_day)
        };
        assert_eq!(shown(&[]), "Fri 1 Jan 2027, 18:00");
        assert_eq!(shown(&["2027-01-01"]), "Fri 1 Jan 2027, 18:00");
        assert_eq!(shown(&["2027-01-02"]), "Sat 2 Jan 2027");
        assert_eq!(
            shown(&["2027-01-01", "2027-01-02", "2027-01-03", "2027-01-09"]),
            "Fri 1 Jan 2027, 18:00 – Sun 3 Jan 2027; Sat 9 Jan 2027"
        );
    }
}
