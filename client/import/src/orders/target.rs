//! Decides which lines of an order list are for the event into which it is imported.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use rowlock_zones::UnknownZone;

use super::{OrderList, Reader, Ticket};
use crate::dates::{self, Habits, Order};
use crate::table::{Line, plain, shown};

/// Another system may have the time at which doors open. Two performances are further apart.
const DOORS_MAX: SignedDuration = SignedDuration::from_hours(2);
/// Largest difference between UTC and the clock of a venue whose time zone is not known.
const OFFSET_MAX: SignedDuration = SignedDuration::from_hours(14);
/// An end up to this long after midnight belongs to the evening before. The next day may have its own performance.
const NIGHT: SignedDuration = SignedDuration::from_hours(8);

/// The event into which orders are imported.
#[derive(Clone, Debug)]
pub struct Target {
    name: String,
    /// The start by the venue's clock, which is UTC if it has no zone.
    start: DateTime,
    start_utc: DateTime,
    zone: Option<TimeZone>,
    /// Set if the venue names a zone that can't be resolved. No file is read for such an event.
    pub(super) zone_error: Option<UnknownZone>,
    /// The price of each category.
    prices: Vec<u64>,
    /// The times in which the event takes place, by the venue's clock.
    periods: Vec<Range<DateTime>>,
}

fn minute_at(ms: u64) -> Timestamp {
    let second = i64::try_from(ms / 60_000 * 60).unwrap_or_default();
    Timestamp::from_second(second).unwrap_or_default()
}

fn last_day_of(period: &Range<DateTime>) -> Date {
    let last_evening = period.end.saturating_sub(NIGHT + SignedDuration::from_mins(1));
    last_evening.max(period.start).date()
}

impl Target {
    /// `time_zone` is an IANA name, or empty. `prices` has one for each category of the seat map.
    pub fn new(name: &str, date_ms: u64, time_zone: &str, prices: &[u64]) -> Self {
        let start = minute_at(date_ms);
        let found = (!time_zone.is_empty()).then(|| rowlock_zones::find(time_zone)).transpose();
        let (zone, zone_error) = match found {
            Ok(zone) => (zone, None),
            Err(error) => (None, Some(error)),
        };

        Self {
            name: name.to_owned(),
            start: zone.as_ref().unwrap_or(&TimeZone::UTC).to_datetime(start),
            start_utc: TimeZone::UTC.to_datetime(start),
            zone,
            zone_error,
            prices: prices.to_vec(),
            periods: Vec::new(),
        }
    }

    /// Adds a time in which the event takes place. If it has several days, the lines for each of them are imported.
    #[must_use]
    pub fn with_period(mut self, from_ms: u64, until_ms: u64) -> Self {
        let local = |ms| self.zone.as_ref().unwrap_or(&TimeZone::UTC).to_datetime(minute_at(ms));
        let period = local(from_ms)..local(until_ms);
        self.periods.push(period);
        self
    }

    /// Returns the event's own price for a ticket's place.
    pub(super) fn list_price(&self, ticket: &Ticket) -> Option<u64> {
        self.prices.get(usize::from(ticket.place.category)).copied()
    }

    fn last_day(&self) -> Date {
        self.periods.iter().map(last_day_of).fold(self.start.date(), Date::max)
    }

    /// True if the event has several days, and takes place then. Within a single day, another time is another show.
    fn is_during(&self, day: Date, time: Option<Time>) -> bool {
        let includes = |period: &Range<DateTime>| match time {
            Some(time) => (period.start.saturating_sub(DOORS_MAX)..period.end)
                .contains(&day.to_datetime(time)),
            None => (period.start.date()..=last_day_of(period)).contains(&day),
        };
        self.last_day() > self.start.date() && self.periods.iter().any(includes)
    }

    /// Returns true if a cell has a day after the event's last, and so is not the date of a purchase.
    pub(super) fn is_before(&self, cell: &str) -> bool {
        dates::parse_date(dates::split_time(cell).0, Order::Unknown)
            .is_ok_and(|day| day > self.last_day())
    }

    fn compare(&self, (date, time): &Start, habits: &Habits) -> Fit {
        if let Ok(instant) = date.parse::<Timestamp>()
            && time.is_empty()
        {
            let local = self.zone.as_ref().unwrap_or(&TimeZone::UTC).to_datetime(instant);
            return self.compare_local(local.date(), Some(local.time()));
        }
        let (day, own_time) = dates::split_time(date);
        let written = if time.is_empty() { own_time } else { time };
        // A zone or an end may follow, as in `7:30 PM GMT` and `19:30 - 22:00`.
        let ends = written.rmatch_indices([' ', '-', '–']).map(|(at, _)| &written[..at]);
        let time = [written].into_iter().chain(ends).find_map(|it| dates::parse_time(it).ok());
        let best = if time.is_none() && !written.is_empty() { Fit::Near } else { Fit::Exact };
        // Programs append midnight to a date that has no time.
        let time = time.filter(|it| *it != Time::midnight());
        if let Ok(day) = habits.parse_date(day) {
            return self.compare_local(day, time).max(best);
        }
        let days = [Order::DayFirst, Order::MonthFirst].map(|order| dates::parse_date(day, order));
        let fits =
            days.into_iter().flatten().map(|day| self.compare_local(day, time).max(Fit::Near));
        fits.min().unwrap_or(Fit::Unreadable)
    }

    fn compare_local(&self, day: Date, time: Option<Time>) -> Fit {
        let written = day.to_datetime(time.unwrap_or_else(|| self.start.time()));
        let apart = written.duration_since(self.start).abs();
        let is_utc = written == self.start_utc;
        let is_near = match time {
            Some(_) => is_utc || apart <= if self.zone.is_some() { DOORS_MAX } else { OFFSET_MAX },
            None => {
                let day_at = |offset| self.start.saturating_add(offset).date();
                self.zone.is_none() && (day_at(-OFFSET_MAX)..=day_at(OFFSET_MAX)).contains(&day)
            }
        };
        match (apart.is_zero(), is_near) {
            (true, _) => Fit::Exact,
            (false, _) if self.is_during(day, time) => Fit::During,
            (false, true) => Fit::Near,
            (false, false) => Fit::Other,
        }
    }
}

/// The cells `date` and `time` of a line.
type Start = (String, String);

fn start_of(list: &OrderList, line: &Line) -> Option<Start> {
    let cell = |field| list.column(field).map(|it| shown(&line.cell(it.index)).into_owned());
    Some((cell("date").filter(|it| !it.is_empty())?, cell("time").unwrap_or_default()))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    Exact,
    /// It may be the event's start, in another zone or order of day and month, or the time of its doors.
    Near,
    /// It lies within an event of several days. Such lines are imported beside those for the start.
    During,
    Other,
    Unreadable,
}

/// The starts that a file names, each compared with the event's.
#[derive(Debug)]
pub(super) struct Starts {
    fits: BTreeMap<Start, Fit>,
    /// The fit of the lines to import; `None` if no start is clearly the event's.
    chosen: Option<Fit>,
}

impl Starts {
    pub(super) fn of(
        list: &OrderList,
        lines: impl Iterator<Item = Line>,
        target: Option<&Target>,
    ) -> Self {
        let lines = lines.take_while(|_| list.column("date").is_some());
        let all: BTreeSet<Start> = lines.filter_map(|line| start_of(list, &line)).collect();
        let mut habits = Habits::new(Order::Unknown);
        all.iter().for_each(|(date, _)| habits.observe_date(dates::split_time(date).0));
        let compare = |start: Start| {
            let fit = target.map_or(Fit::Unreadable, |it| it.compare(&start, &habits));
            (start, fit)
        };
        let fits: BTreeMap<Start, Fit> = all.into_iter().map(compare).collect();
        let is_clear = |best: &Fit| match best {
            Fit::Exact | Fit::During => true,
            Fit::Near | Fit::Unreadable => fits.values().filter(|it| *it == best).count() == 1,
            Fit::Other => false,
        };
        Self { chosen: fits.values().min().copied().filter(is_clear), fits }
    }
}

impl Reader<'_> {
    /// Returns false if the line is left out or refused for its date.
    pub(super) fn is_for_this_date(&mut self, line: &Line) -> bool {
        let Some(column) = self.list.column("date").map(|it| it.index) else { return true };
        let Some(start) = start_of(&self.list, line) else {
            self.warn(
                line,
                column,
                "Lines without a date are imported. Check that they are for this event.",
            );
            return true;
        };
        let fit = self.starts.fits.get(&start).copied().unwrap_or(Fit::Unreadable);
        if fit == Fit::Exact {
            return true;
        }
        if fit == Fit::During {
            let effect = "The event has several days, so such lines are imported. Their ticket types decide on which days they admit.";
            self.warn(line, column, effect);
            return true;
        }

        let ours = self
            .target
            .map(|it| {
                format!(
                    ", {}{}",
                    it.start.strftime("%Y-%m-%d %H:%M"),
                    if it.zone.is_some() { "" } else { " UTC" }
                )
            })
            .unwrap_or_default();
        let text = format!("{} {}", start.0, start.1);
        let (text, is_chosen) = (text.trim_end(), self.starts.chosen == Some(fit));
        let way_out = "export only this event's tickets, or map date=- if all lines are for it";
        if is_chosen {
            self.warn_of(
                line,
                column,
                text,
                &format!("Such lines are imported. Check that this is the event's start{ours}."),
            );
        } else if fit == Fit::Unreadable {
            self.refuse(line, "date", format!("the file has several dates, and '{text}' can't be compared with the event's; {way_out}"));
        } else if self.starts.chosen.is_some() {
            self.warn_of(
                line,
                column,
                text,
                &format!("Such lines are left out, because this is not the event's start{ours}."),
            );
            self.list.left_out += 1;
        } else {
            self.refuse(
                line,
                "date",
                format!("'{text}' does not match the event's start{ours}; {way_out}"),
            );
        }
        is_chosen
    }

    /// Refuses a second event's name. A single name only gets a warning, since systems spell names differently.
    pub(super) fn check_event_name(&mut self, line: &Line) {
        let name = self.cell(line, "event");
        let Some(column) =
            self.list.column("event").filter(|_| !name.is_empty()).map(|it| it.index)
        else {
            return;
        };
        let first = self.event_name.get_or_insert_with(|| name.to_string());
        if plain(first) != plain(&name) {
            let reason = format!(
                "the file names two events, '{}' and '{}'; export only this event's tickets, or map event=- if all lines are for it",
                shown(first),
                shown(&name)
            );
            self.refuse(line, "event", reason);
        } else if self.target.is_none_or(|it| plain(&it.name) != plain(&name)) {
            let ours = self.target.map(|it| format!(", '{}'", shown(&it.name))).unwrap_or_default();
            self.warn(line, column, &format!("Check that the file is for this event{ours}."));
        }
    }
}
