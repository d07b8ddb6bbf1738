//! Refuses a line that contradicts its import, such as a price in another currency or a cancelled game.

use jiff::tz::TimeZone;

use super::columns::Name;
use super::events::Event;
use super::lines::{Reading, Refusal};
use crate::cell::shown;
use crate::status::is_no_event;
use crate::table::{Line, is_among, plain};
use crate::{dates, money};

#[derive(Clone, Copy, Debug)]
enum Topic {
    Currency,
    HalfOfDay,
    Zone,
    Side,
}

const HEADERS: [(&str, Topic); 4] = [
    ("currency|währung|waehrung|devise|moneda|valuta", Topic::Currency),
    ("ampm", Topic::HalfOfDay),
    ("timezone|tz|zeitzone", Topic::Zone),
    ("ha|homeaway|homeoraway|heimauswärts", Topic::Side),
];
const AWAY: &str = "a|away|auswärts";

/// The columns without a meaning that can contradict their line.
#[derive(Debug)]
pub(super) struct Unused(Vec<(usize, Topic)>);

impl Unused {
    pub(super) fn find(reading: &Reading<'_>) -> Self {
        let topic = |&column: &usize| {
            let header = plain(reading.header(column));
            HEADERS.iter().find(|(words, _)| is_among(words, &header)).map(|it| (column, it.1))
        };
        Self(reading.columns.unknown.iter().filter_map(topic).collect())
    }

    pub(super) fn check(
        &self,
        reading: &Reading<'_>,
        line: &Line,
        event: &Event,
        currency: &str,
    ) -> Result<(), Refusal> {
        for &(column, topic) in &self.0 {
            let cell = line.cell(column);
            let word = plain(&cell);
            let fault = match topic {
                Topic::Currency if !cell.is_empty() && !money::is_sign_of(&cell, currency) => {
                    format!("is not the import's currency, {currency}; correct one of them")
                }
                Topic::HalfOfDay if word == if event.time.hour() < 12 { "pm" } else { "am" } => {
                    "is not read in a column of its own; write it behind the time".to_owned()
                }
                Topic::Zone if is_another_clock(&cell, event) => {
                    "is not the venue's time zone; write the local time".to_owned()
                }
                Topic::Side if is_among(AWAY, &word) => {
                    "marks an away game; remove the line".to_owned()
                }
                _ => continue,
            };
            let header = shown(reading.header(column));
            let reason = format!("'{}' {fault}, or use the columns ignore={header}", shown(&cell));
            return Err(reading.refuse(line, column, reason));
        }
        Ok(())
    }
}

/// Refuses a line that is called off or a bye. Any cell may say so: a result, a remark, a team or a part of the name.
pub(super) fn check_takes_place(reading: &Reading<'_>, line: &Line) -> Result<(), Refusal> {
    let fault = "says that the event does not take place then; remove the line";
    let columns = &reading.columns;
    if let Some(&column) = columns.unknown.iter().find(|&&it| is_no_event(&line.cell(it))) {
        let (cell, header) = (line.cell(column), shown(reading.header(column)));
        let reason = format!("'{}' {fault}, or use the columns ignore={header}", shown(&cell));
        return Err(reading.refuse(line, column, reason));
    }

    for column in text_columns(reading) {
        let cell = line.cell(column);
        if parts(&cell).any(is_no_event) {
            let reason = format!("'{}' {fault}. If it does, change the cell", shown(&cell));
            return Err(reading.refuse(line, column, reason));
        }
    }
    Ok(())
}

/// Returns the columns of the name, the teams and the hall.
pub(super) fn text_columns(reading: &Reading<'_>) -> impl Iterator<Item = usize> {
    let columns = &reading.columns;
    let name = match columns.name {
        Name::One(column) => Some(column),
        Name::Teams { .. } => None,
    };
    let (home, away) = columns.teams.unzip();
    [name, home, away, columns.hall].into_iter().flatten()
}

/// Splits a name such as `Hamlet (cancelled)` or `Owls vs Bye`. A title such as `Bye-Bye, Love` stays whole.
fn parts(name: &str) -> impl Iterator<Item = &str> {
    let mut parts = Vec::from_iter(name.split(['(', ')', '[', ']', ':', '*', '/', '|', '–', '—']));
    for separator in [" - ", " vs ", " vs. ", " v "] {
        parts = parts.into_iter().flat_map(|part| part.split(separator)).collect();
    }
    parts.into_iter()
}

/// Abbreviations such as `EST` are not compared, because people use them in summer too.
fn is_another_clock(name: &str, event: &Event) -> bool {
    let zone = match name {
        "UTC" | "GMT" | "Z" => Some(TimeZone::UTC),
        name if name.contains('/') => rowlock_zones::find(name).ok(),
        _ => None,
    };
    zone.is_some_and(|zone| dates::to_instant(event.day, event.time, &zone) != Ok(event.begins))
}
