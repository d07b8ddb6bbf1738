//! Parses the cells of a season's lines, without knowing the hall.

use std::borrow::Cow;
use std::fmt;

use jiff::civil::{Date, Time};
use rowlock_proto::seat_map::TEXT_MAX;

use super::Options;
use super::columns::{Columns, Name, PriceColumn};
use crate::PlanErrors;
use crate::cell::{MERGED, MERGED_REASON, is_digits, is_formula_error, shown};
use crate::dates::{self, Habits};
use crate::mapping::missing;
use crate::table::{Line, Table, plain};

/// A line that can't become an event.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refusal {
    pub line: u64,
    /// Header of the column at fault, if there is one.
    pub column: Option<String>,
    /// The line and column for people, such as `line 3, column D (Price)`.
    pub place: String,
    /// The fault, and a way out.
    pub reason: String,
}

impl Refusal {
    pub(super) fn of_line(line: u64, reason: String) -> Self {
        Self { line, column: None, place: format!("line {line}"), reason }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.reason)
    }
}

/// A table whose columns and habits are known.
#[derive(Debug)]
pub(super) struct Reading<'a> {
    pub(super) table: Table<'a>,
    pub(super) columns: Columns,
    /// Number of lines below the headers.
    pub(super) count: usize,
    /// True if the time at which doors open is taken for the start.
    pub(super) starts_at_doors: bool,
    habits: Habits,
}

impl<'a> Reading<'a> {
    /// Finds the columns, counts the lines, and scans them for the way in which they write dates. `check_count` can
    /// refuse the table before any cell is parsed.
    pub(super) fn new(
        text: &'a str,
        options: &Options,
        check_count: impl FnOnce(usize, &Columns) -> Result<(), PlanErrors>,
    ) -> Result<Self, PlanErrors> {
        let (table, mut columns) = Table::find(text, |it| Columns::find(it, &options.columns))?;
        let count = table.checked_lines().take(options.lines_max.saturating_add(1)).count();
        if count > options.lines_max {
            let what = format!(
                "the table has more than {} lines of events; import it in parts",
                options.lines_max
            );
            return Err(PlanErrors::one("", what));
        }
        check_count(count, &columns)?;
        let (mut habits, mut lacks_times) = (Habits::new(options.date_order), None);
        for line in table.checked_lines().flatten() {
            let cell = line.cell(columns.date);
            let (date, time) = dates::split_time(&cell);
            habits.observe_date(date);
            *lacks_times.get_or_insert(true) &= time.is_empty();
            match columns.time {
                Some(column) => habits.observe_time(&line.cell(column)),
                None => habits.observe_time(time),
            }
        }
        let starts_at_doors = columns.time.is_none() && lacks_times == Some(true);
        if starts_at_doors {
            let doors =
                doors_as_only_time(&table, &columns).filter(|_| !options.columns.has("time"));
            let doors = doors.ok_or_else(|| missing(table.headers(), "time"))?;
            table.checked_lines().flatten().for_each(|line| habits.observe_time(&line.cell(doors)));
            columns.time = Some(doors);
            columns.unknown.retain(|&column| column != doors);
        }
        Ok(Self { table, columns, count, starts_at_doors, habits })
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = Result<Line, Refusal>> {
        let lines = self.table.checked_lines();
        lines.map(|line| line.map_err(|(number, reason)| Refusal::of_line(number, reason)))
    }

    pub(super) fn header(&self, column: usize) -> &str {
        self.table.headers().get(column).unwrap_or_default()
    }

    /// Returns the meaning of each column, as `date=Datum`.
    pub(super) fn meanings(&self) -> Vec<String> {
        let meanings = self.columns.meanings().into_iter();
        meanings.map(|(meaning, column)| format!("{meaning}={}", self.header(column))).collect()
    }

    pub(super) fn refuse(&self, line: &Line, column: usize, reason: String) -> Refusal {
        let is_merged = line.cell(column) == MERGED;
        let reason = if is_merged { format!("'{MERGED}' {MERGED_REASON}") } else { reason };
        let place = self.table.place(line, column);
        Refusal { line: line.number, column: Some(self.header(column).to_owned()), place, reason }
    }

    pub(super) fn hall<'l>(&self, line: &'l Line) -> Cow<'l, str> {
        self.columns.hall.map(|hall| line.cell(hall)).unwrap_or_default()
    }

    /// Returns the cells of prices that are not empty.
    pub(super) fn price_cells<'l>(
        &self,
        line: &'l Line,
    ) -> impl Iterator<Item = (&PriceColumn, Cow<'l, str>)> {
        let cells = self.columns.prices.iter().map(|price| (price, line.cell(price.column)));
        cells.filter(|(_, cell)| !cell.is_empty())
    }

    /// Returns the event's name, day and time.
    pub(super) fn parse(&self, line: &Line) -> Result<(String, Date, Time), Refusal> {
        let (day, time) = self.parse_start(line)?;
        let (name, column) = match self.columns.name {
            Name::One(column) => (self.parse_name(line, column)?.into_owned(), column),
            Name::Teams { home, away } => {
                let teams = (self.parse_name(line, home)?, self.parse_name(line, away)?);
                (format!("{} – {}", teams.0, teams.1), home)
            }
        };
        let reason = if name.len() > TEXT_MAX {
            format!("the name is {} bytes long; shorten it to {TEXT_MAX}", name.len())
        } else if self.columns.teams.is_some() && is_digits(&name) {
            format!("'{name}' is a game's number; the columns name=- name events by their teams")
        } else {
            return Ok((name, day, time));
        };
        Err(self.refuse(line, column, reason))
    }

    fn parse_start(&self, line: &Line) -> Result<(Date, Time), Refusal> {
        let habits = &self.habits;
        let in_date = |reason| self.refuse(line, self.columns.date, reason);
        let date_cell = line.cell(self.columns.date);
        let (date, time_of_date) = dates::split_time(&date_cell);
        let day = habits.parse_date(date).map_err(in_date)?;
        let column = self.columns.time;
        let Some(column) =
            column.filter(|&it| time_of_date.is_empty() || !line.cell(it).is_empty())
        else {
            return Ok((day, habits.parse_time(time_of_date).map_err(in_date)?));
        };
        let in_time = |reason| self.refuse(line, column, reason);
        let time_cell = line.cell(column);
        let time = match dates::split_time(&time_cell) {
            (date, time) if habits.parse_date(date) == Ok(day) && !time.is_empty() => time,
            _ => &time_cell,
        };
        let time = habits.parse_time(time).map_err(in_time)?;
        // Programs append midnight to a date that has no time.
        let agrees = |other: Time| other == time || other == Time::midnight();
        if !time_of_date.is_empty() && !dates::parse_time(time_of_date).is_ok_and(agrees) {
            let (extra, time) = (shown(time_of_date), shown(&time_cell));
            return Err(in_date(format!(
                "'{extra}' follows the date, and the time is '{time}'; remove it"
            )));
        }
        Ok((day, time))
    }

    fn parse_name<'l>(&self, line: &'l Line, column: usize) -> Result<Cow<'l, str>, Refusal> {
        let name = line.cell(column);
        let reason = if name.is_empty() {
            "the name is empty; write one".to_owned()
        } else if is_formula_error(&name) {
            format!("'{}' is not a name but a formula's error; repair it", shown(&name))
        } else if name.contains(char::is_control) {
            format!("the name {:?} has a line break or control character; remove it", shown(&name))
        } else {
            return Ok(name);
        };
        Err(self.refuse(line, column, reason))
    }
}

/// Returns the column `doors`, unless another unused column has a time, which may be the start.
fn doors_as_only_time(table: &Table<'_>, columns: &Columns) -> Option<usize> {
    let unknown = || columns.unknown.iter().copied();
    let doors = unknown().find(|&column| plain(&table.headers()[column]) == "doors")?;
    let is_time = |cell: &str| {
        (!is_digits(cell) && dates::parse_time(cell).is_ok())
            || !dates::split_time(cell).1.is_empty()
    };
    let has_other = |line: Line| unknown().any(|it| it != doors && is_time(&line.cell(it)));
    (!table.checked_lines().flatten().any(has_other)).then_some(doors)
}
