//! Parses CSV seat lists, in which each line describes one seat or a range of seats.
//!
//! A [`ColumnMapping`] gives the meaning of each column. Columns that it omits are guessed from well-known headers, and
//! an ambiguous guess is an error. Seats can have coordinates, positions in their zone's grid, or neither. In the last
//! case their labels give their order, and [`layout`](super::layout) computes their positions.
//!
//! A cell that is ambiguous, or that a spreadsheet has corrupted, is refused with its line and column. A wrong guess would
//! go unnoticed, because nobody compares ten thousand seats with their list. [`parse_verbatim`] is for lists that a
//! program has written, whose labels need no such suspicion.

mod line;
mod mapping;
mod order;
mod seats;
mod standing;

use std::io::Read;

use rowlock_proto::seat_map::SeatMap;

use super::layout::Arrangement;
use super::table::Table;
use super::unread::Unread;
use super::{Plan, PlanErrors, focus, text};
use line::{LabelMode, Reading};
use mapping::Columns;
pub use mapping::{CategoryRule, ColumnMapping, ColumnRules};

/// Maximum size of a seat list, in bytes.
pub const CSV_BYTES_MAX: u64 = 64 << 20;
/// Maximum number of seats in one range.
pub const RUN_SEATS_MAX: u64 = 1_000;
/// Reading stops after this many problems, because the names in refused lines take memory too.
const PROBLEMS_COUNTED_MAX: usize = 10_000;

/// Parses a seat list and returns its seat map.
pub fn parse(reader: impl Read, mapping: &ColumnMapping) -> Result<SeatMap, PlanErrors> {
    parse_plan(reader, mapping).map(|plan| plan.map)
}

/// Parses a seat list and returns its seat map, with notes on what was ignored.
pub fn parse_plan(reader: impl Read, mapping: &ColumnMapping) -> Result<Plan, PlanErrors> {
    parse_text(&read_text(reader)?, mapping).map(|(plan, _)| plan)
}

/// Like [`parse_plan`] and [`known_columns`] together, for a list that is already decoded. It does not copy the text.
pub fn parse_text(
    text: &str,
    mapping: &ColumnMapping,
) -> Result<(Plan, Vec<KnownColumn>), PlanErrors> {
    parse_list(text, mapping, &[], LabelMode::Cleaned)
}

/// Like [`parse_text`], but takes names and labels as they are written, such as `1-2`, `1.0` or `None`. Only white space
/// at their ends is removed.
pub fn parse_verbatim(
    text: &str,
    mapping: &ColumnMapping,
) -> Result<(Plan, Vec<KnownColumn>), PlanErrors> {
    parse_list(text, mapping, &[], LabelMode::Verbatim)
}

impl ColumnRules {
    /// Sets the source of the categories. Fails if the mapping names a column for them, which would be lost.
    pub fn set_category_rule(&mut self, rule: CategoryRule) -> Result<(), String> {
        if self.mapping.categories != CategoryRule::Guess && self.mapping.categories != rule {
            return Err(
                "can't be combined with the column mapping category=HEADER; use one of them"
                    .to_owned(),
            );
        }
        self.mapping.categories = rule;
        Ok(())
    }

    /// Like the function [`parse_text`], without the ignored columns.
    pub fn parse_text(&self, text: &str) -> Result<(Plan, Vec<KnownColumn>), PlanErrors> {
        parse_list(text, &self.mapping, &self.ignored, LabelMode::Cleaned)
    }

    /// Like the function [`parse_verbatim`], without the ignored columns.
    pub fn parse_verbatim(&self, text: &str) -> Result<(Plan, Vec<KnownColumn>), PlanErrors> {
        parse_list(text, &self.mapping, &self.ignored, LabelMode::Verbatim)
    }
}

fn parse_list(
    text: &str,
    mapping: &ColumnMapping,
    ignored: &[String],
    mode: LabelMode,
) -> Result<(Plan, Vec<KnownColumn>), PlanErrors> {
    check_length(text.len())?;
    let (table, columns) =
        Table::find(text, |headers| Columns::from_headers(headers, mapping, ignored))?;
    let mut reading = Reading::new(&table, &columns, mapping, mode);
    let mut list = seats::SeatList::new(&table, &columns, mode);
    let mut errors = PlanErrors::default();
    let used = columns.meanings();
    let is_unread = |at: &usize| used.iter().all(|it| it.1 != *at) && !columns.ignored.contains(at);
    let mut unread = Unread::new((0..table.headers().len()).filter(is_unread)).with_texts(
        [columns.section, columns.row, columns.seat].into_iter().chain(columns.category),
    );
    for line in table.lines() {
        match line {
            Ok(line) => {
                if let Some(entry) = reading.parse_entry(&line, &mut errors) {
                    unread.observe(&line);
                    list.add_entry(entry, line.number, &mut errors);
                }
            }
            Err(problem) => errors.add(problem),
        }
        if let Some(what) = list.excess() {
            errors.push("", format!("the list has more {what} than one map may have"));
            break;
        }
        if errors.total() >= PROBLEMS_COUNTED_MAX {
            break;
        }
    }
    errors.or(())?;
    let order_notes = list.arrange(&columns, mode)?;
    let mut map = list.into_map(mapping.arrangement)?;
    let mut notes = columns.unused_column_notes(table.headers());
    let warnings = unread.warnings(table.headers());
    notes.extend(warnings.map(|it| {
        format!(
            "column {it}; if it matters, map the column, remove those lines or block their seats"
        )
    }));
    notes.extend(reading.notes());
    if !map.areas.is_empty() {
        notes.push(format!(
            "{} standing area(s) have no outline in a list: they are drawn behind the seats",
            map.areas.len()
        ));
    }
    if columns.position.is_some() && mapping.arrangement != Arrangement::Auto {
        notes.push("the list gives positions, so its sections were not arranged".to_owned());
    }
    notes.extend(order_notes);
    notes.extend(focus::set(&mut map));
    Ok((Plan { name: String::new(), map, notes }, name_columns(&table, &columns)))
}

/// A column that the parser uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownColumn {
    /// The column's meaning, as named in a [`ColumnMapping`], such as `section` or `last-seat`.
    pub meaning: &'static str,
    pub header: String,
}

/// Returns the columns of a list that the parser uses, each with its meaning.
pub fn known_columns(
    reader: impl Read,
    mapping: &ColumnMapping,
) -> Result<Vec<KnownColumn>, PlanErrors> {
    let text = read_text(reader)?;
    let (table, columns) =
        Table::find(&text, |headers| Columns::from_headers(headers, mapping, &[]))?;
    Ok(name_columns(&table, &columns))
}

fn name_columns(table: &Table<'_>, columns: &Columns) -> Vec<KnownColumn> {
    let header = |column: usize| table.headers().get(column).unwrap_or_default().to_owned();
    let known = columns.meanings().into_iter();
    known.map(|(meaning, column)| KnownColumn { meaning, header: header(column) }).collect()
}

fn read_text(reader: impl Read) -> Result<String, PlanErrors> {
    let mut bytes = Vec::new();
    reader
        .take(CSV_BYTES_MAX + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| PlanErrors::one("", format!("can't read the list: {error}")))?;
    check_length(bytes.len())?;
    text::decode(&bytes, None)
}

fn check_length(bytes: usize) -> Result<(), PlanErrors> {
    if bytes as u64 > CSV_BYTES_MAX {
        let what = format!("the list is longer than {} MiB", CSV_BYTES_MAX >> 20);
        return Err(PlanErrors::one("", what));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
