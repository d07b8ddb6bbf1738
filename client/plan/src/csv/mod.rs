//! Seat lists as CSV: a line a seat, or a line a run of seats.
//!
//! A [`ColumnMapping`] gives the meaning of each column; what it leaves open is guessed from headers that are known,
//! and never guessed between two. Seats come with coordinates, with places in a grid of their zone, or with neither:
//! then they stand in the order of the file, and [`layout`](super::layout) makes the positions.
//!
//! A cell that may mean two things, or that a spreadsheet has spoiled, is refused with its line: nobody compares a hall
//! of ten thousand seats with its list.

mod line;
mod mapping;
mod seats;
mod standing;

use std::io::Read;

use rowlock_proto::seat_map::SeatMap;

use super::table::Table;
use super::{Plan, PlanErrors, focus, text};
use line::Reading;
use mapping::Columns;
pub use mapping::{CategoryRule, ColumnMapping};

/// Bytes of one list.
pub const CSV_BYTES_MAX: u64 = 64 << 20;
/// Seats that one line may stand for.
pub const RUN_SEATS_MAX: u64 = 1_000;

/// The seat map of a list.
pub fn parse(reader: impl Read, mapping: &ColumnMapping) -> Result<SeatMap, PlanErrors> {
    parse_plan(reader, mapping).map(|plan| plan.map)
}

/// The map, and what was left out.
pub fn parse_plan(reader: impl Read, mapping: &ColumnMapping) -> Result<Plan, PlanErrors> {
    let text = read(reader)?;
    let (table, columns) = Table::find(&text, |headers| Columns::choose(headers, mapping))?;
    let mut reading = Reading::new(&table, &columns, mapping);
    let mut list = seats::SeatList::default();
    let mut errors = PlanErrors::default();
    for line in table.lines() {
        match line {
            Ok(line) => {
                if let Some(entry) = reading.entry(&line, &mut errors) {
                    list.take(entry, line.number, &mut errors);
                }
            }
            Err(problem) => errors.add(problem),
        }
        if list.is_full() {
            errors.push("", "the list has more seats than one map may have");
            break;
        }
    }
    errors.or(())?;
    let mut map = list.into_map(mapping.arrangement)?;
    let mut notes = columns.notes(table.headers());
    notes.extend(reading.note());
    if !map.areas.is_empty() {
        notes.push(format!(
            "{} standing area(s) have no outline in a list: they are drawn behind the seats",
            map.areas.len()
        ));
    }
    notes.extend(focus::set(&mut map));
    Ok(Plan { name: String::new(), map, notes })
}

/// A column that is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownColumn {
    /// As in a [`ColumnMapping`]: `section`, `last-seat`.
    pub meaning: &'static str,
    pub header: String,
}

/// The columns of a list that have a meaning.
pub fn known_columns(
    reader: impl Read,
    mapping: &ColumnMapping,
) -> Result<Vec<KnownColumn>, PlanErrors> {
    let text = read(reader)?;
    let (table, columns) = Table::find(&text, |headers| Columns::choose(headers, mapping))?;
    let header = |column: usize| table.headers().get(column).unwrap_or_default().to_owned();
    let known = columns.meanings().into_iter();
    Ok(known.map(|(meaning, column)| KnownColumn { meaning, header: header(column) }).collect())
}

fn read(reader: impl Read) -> Result<String, PlanErrors> {
    let mut bytes = Vec::new();
    reader
        .take(CSV_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| PlanErrors::one("", format!("can't read the list: {error}")))?;
    if bytes.len() as u64 > CSV_BYTES_MAX {
        let what = format!("the list is longer than {} MiB", CSV_BYTES_MAX >> 20);
        return Err(PlanErrors::one("", what));
    }
    text::decode(&bytes, None)
}

#[cfg(test)]
mod tests;
