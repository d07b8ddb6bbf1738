//! Parses a season's schedule from a CSV table, with one event per line: its date, its time, its name or teams, and its
//! prices.
//!
//! [`import`] turns a table into events of a hall, for `rowctl` and the HTTP API alike. [`read`] stops earlier, at local
//! times and the text of prices.
//!
//! Invariants:
//! - A cell that is used is understood completely, or its line is refused with the cell's place and a way out.
//! - Lines are counted before any is kept, so a table that is too long costs no more memory than its text.

mod columns;
mod events;
mod hall;
mod lines;
mod unused;

use jiff::civil::{Date, Time};

use crate::PlanErrors;
use crate::dates::Order;
use crate::prices::PriceRule;
use crate::table::Mapping;
pub use columns::parse_columns;
pub use events::{Event, Import, import};
pub use hall::Hall;
use lines::Reading;
pub use lines::Refusal;

/// Default for the most lines that a table may have.
const LINES_MAX: usize = 100_000;

/// Settings of an [`import`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Options {
    /// ISO 4217 code of the prices' currency.
    pub currency: String,
    /// Columns that are named by hand: see [`parse_columns`].
    pub columns: Mapping,
    pub date_order: Order,
    /// Prices for the categories to which a line gives none.
    pub prices: Option<PriceRule>,
    /// Name of the venue, if all events are for the same one. Lines that name another hall are refused, unless
    /// all lines name the same.
    pub venue: Option<String>,
    /// The table's name for the hall to import. Lines that name another are left out, and `venue` is not compared.
    pub hall: Option<String>,
    /// A table with more lines below its headers is refused.
    pub lines_max: usize,
}

impl Options {
    pub fn new(currency: &str) -> Self {
        Self {
            currency: currency.to_owned(),
            columns: Mapping::default(),
            date_order: Order::Unknown,
            prices: None,
            venue: None,
            hall: None,
            lines_max: LINES_MAX,
        }
    }
}

/// The events of a season, with local dates and times that have no time zone yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Season {
    pub events: Vec<Result<Listed, BadLine>>,
    /// Meaning of each column, as `date=Datum`.
    pub columns: Vec<String>,
}

/// An event as parsed from one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    pub line: u64,
    pub name: String,
    /// Name of the venue. Empty if the table has no venue column.
    pub hall: String,
    pub day: Date,
    pub time: Time,
    /// The prices, as pairs of category name and cell text. An empty category name marks the default price.
    pub prices: Vec<(String, String)>,
}

/// A line that could not be parsed as an event, and the reason. `line` is 0 if the line number is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BadLine {
    pub line: u64,
    pub reason: String,
}

/// Reads the table. Errors of single lines are in [`Season::events`].
pub fn read(text: &str) -> Result<Season, PlanErrors> {
    let options = Options::new("");
    let reading = Reading::new(text, &options, |_, _| Ok(()))?;
    let events = reading.lines().map(|line| -> Result<Listed, Refusal> {
        let line = line?;
        let (name, day, time) = reading.parse(&line)?;
        let prices = reading.price_cells(&line).map(|(it, cell)| (it.name.clone(), cell.into()));
        let hall = reading.hall(&line).into_owned();
        Ok(Listed { line: line.number, name, hall, day, time, prices: prices.collect() })
    });
    let bad = |Refusal { line, reason, .. }| BadLine { line, reason };
    let events = events.map(|event| event.map_err(bad)).collect();
    Ok(Season { events, columns: reading.meanings() })
}

#[cfg(test)]
mod tests;
