//! Turns the lines of a season into events of their halls.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::tz::TimeZone;
use rowlock_proto::ids::{EventId, OrganisationId, VenueId};
use sha2::{Digest as _, Sha256};

use super::Options;
use super::hall::{Hall, Pricing, columns_with_amounts};
use super::lines::{Reading, Refusal};
use super::unused::{Unused, check_takes_place, text_columns};
use crate::cell::{is_formula_error, shown};
use crate::mapping::missing;
use crate::table::{Line, list, plain};
use crate::unread::{SERIES, Unread, mentions};
use crate::{PlanErrors, dates, zones};

/// Maximum number of halls in one table.
const HALLS_MAX: usize = 1_000;
/// Maximum of lines times categories. One cell can price all categories, so the table's size does not limit this.
const PRICES_MAX: usize = 2_000_000;
/// Headers of columns that don't change whether or when an event takes place.
const HARMLESS: &str =
    "day|weekday|spieltag|doors|einlass|endtime|timezone|duration|dauer|eventid|production|venue";

/// A table as it was understood.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Import {
    /// The outcome of each line that was not left out, in the table's order.
    pub events: Vec<Result<Event, Refusal>>,
    /// Number of lines that name another hall than [`Options::hall`].
    pub left_out: usize,
    /// All headers, also those of unused columns.
    pub headers: Vec<String>,
    /// Meaning of each column that is used, as `date=Datum`.
    pub columns: Vec<String>,
    /// Notes on parts of the table that were not used, one sentence each.
    pub notes: Vec<String>,
}

/// An event that is ready to be created.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Event {
    pub line: u64,
    pub name: String,
    /// The hall as the table names it. Empty if it names none.
    pub hall: String,
    /// The day and time of the start, by the hall's clock.
    pub day: Date,
    pub time: Time,
    pub zone: TimeZone,
    pub begins: Timestamp,
    /// A price for each category of the hall's seat map, in minor units.
    pub prices: Vec<u64>,
}

impl Event {
    /// Returns an id that depends only on the name, the start, the venue and the owner, so that no repeated import
    /// creates the event twice. Stored events have these ids, so the hashed parts must never change.
    pub fn id(&self, venue: VenueId, organisation: Option<OrganisationId>) -> EventId {
        let source = format!("season {} {} {}", self.day, self.time, self.name);
        let (venue, organisation) = (venue.to_bytes(), organisation.map(|id| id.to_bytes()));
        let parts: [&[u8]; 5] = [b"rowlock event", b"nyphil", source.as_bytes(), &[0; 8], &venue];
        let mut hash = Sha256::new();
        for part in parts.into_iter().chain(organisation.as_ref().map(|id| id.as_slice())) {
            hash.update((part.len() as u64).to_le_bytes());
            hash.update(part);
        }
        let mut id = [0; 16];
        id.copy_from_slice(&hash.finalize()[..16]);
        EventId::from_bytes(id)
    }
}

/// Reads a table of events. `hall_of` is called once for each name in the hall column, or with an empty name if there is
/// only one hall; its error becomes the refusal of that hall's lines. Fails if the table as a whole, or an option,
/// can't be used.
pub fn import(
    text: &str,
    options: &Options,
    mut hall_of: impl FnMut(&str) -> Result<Hall, String>,
) -> Result<Import, PlanErrors> {
    // A table's only hall is known beforehand, so too many prices are refused before any line is parsed.
    let mut only_hall = None;
    let reading = Reading::new(text, options, |lines, columns| {
        if options.venue.is_some() || columns.hall.is_none() {
            only_hall = Some(hall_of(""));
        }
        let hall = only_hall.as_ref().and_then(|hall| hall.as_ref().ok());
        check_price_count(lines, hall.map_or(0, Hall::category_count))
    })?;
    if reading.count == 0 {
        return Err(PlanErrors::one("", "the table has no events below its headers"));
    }
    if options.hall.is_some() && reading.columns.hall.is_none() {
        return Err(missing(reading.table.headers(), "hall"));
    }
    let clubs = travelling_clubs(&reading, options);
    let unused = Unused::find(&reading);
    let with_amounts = columns_with_amounts(&reading, &options.currency);
    let venue = options.venue.as_deref().filter(|_| options.hall.is_none());
    let alias = venue.and_then(|venue| common_hall(&reading).filter(|it| names_another(it, venue)));
    let mut skipped = BTreeSet::new();
    let mut halls = BTreeMap::new();
    let categories_max = Cell::new(0);
    let mut first_lines = BTreeMap::new();
    let mut event = |line: &Line| {
        check_takes_place(&reading, line)?;
        check_at_home(&reading, line, alias.as_deref().or(venue), &clubs)?;
        let (name, day, time) = reading.parse(line)?;
        let hall = reading.hall(line).into_owned();
        let in_hall = |reason: String| match reading.columns.hall {
            Some(column) => reading.refuse(line, column, reason),
            None => Refusal::of_line(line.number, reason),
        };
        // All spellings of a single venue's name are the same hall.
        let key = if options.venue.is_some() { String::new() } else { hall.clone() };
        if halls.len() == HALLS_MAX && !halls.contains_key(&key) {
            return Err(in_hall(format!(
                "a table may name at most {HALLS_MAX} halls; import it in parts"
            )));
        }
        let pricing: &Result<Pricing, String> = halls.entry(key.clone()).or_insert_with(|| {
            let found = only_hall.take().unwrap_or_else(|| hall_of(&hall));
            found.map(|it| Pricing::new(it, &reading, &with_amounts, options))
        });
        let pricing = pricing.as_ref().map_err(|reason| in_hall(reason.clone()))?;
        categories_max.set(pricing.hall.category_count().max(categories_max.get()));
        let zone = pricing.hall.zone.clone();
        let time_column = reading.columns.time.unwrap_or(reading.columns.date);
        let begins = dates::to_instant(day, time, &zone)
            .map_err(|reason| reading.refuse(line, time_column, reason))?;
        let prices = pricing.prices(&reading, line, options, &mut skipped)?;
        let event = Event { line: line.number, name, hall, day, time, zone, begins, prices };
        unused.check(&reading, line, &event, &options.currency)?;
        let first =
            *first_lines.entry((key, begins, event.name.to_lowercase())).or_insert(line.number);
        if first != line.number {
            let reason = format!("the same event stands in an earlier line ({first}); remove one");
            return Err(Refusal::of_line(line.number, reason));
        }
        Ok(event)
    };
    let (mut events, mut left_out) = (Vec::new(), 0);
    let unknown = reading.columns.unknown.iter().copied();
    let is_harmless = |header: &str| mentions(header, HARMLESS) || mentions(header, SERIES);
    let mut unread = Unread::new(unknown.filter(|&it| !is_harmless(reading.header(it))))
        .with_texts(text_columns(&reading));
    for line in reading.lines() {
        match (&line, &options.hall) {
            (Ok(line), Some(hall)) if names_another(&reading.hall(line), hall) => left_out += 1,
            _ => events.push(line.and_then(|line| event(&line).inspect(|_| unread.observe(&line)))),
        }
        check_price_count(reading.count, categories_max.get())?;
    }
    let known: Vec<_> = halls.values().flatten().collect();
    let mut priced = options.prices.iter().flat_map(|rule| rule.names());
    if !known.is_empty()
        && let Some(name) = priced.find(|name| !known.iter().any(|hall| hall.has_category(name)))
    {
        let what = format!("no seat map has a category '{}'; correct the prices", shown(name));
        return Err(PlanErrors::one("", what));
    }
    let mut notes = notes(&reading, &unread, &skipped, alias.as_deref().zip(venue));
    notes.extend(zone_warning(&reading, &events));
    Ok(Import {
        events,
        left_out,
        headers: reading.table.headers().iter().map(str::to_owned).collect(),
        columns: reading.meanings(),
        notes,
    })
}

/// Warns if the header of the date or the time names a zone whose clocks differ from the hall's.
fn zone_warning(reading: &Reading<'_>, events: &[Result<Event, Refusal>]) -> Option<String> {
    let mut columns = reading.columns.time.into_iter().chain([reading.columns.date]);
    let (column, named) =
        columns.find_map(|it| Some((it, zones::named_in(reading.header(it))?)))?;

    let differs = |event: &&Event| {
        let offset = event.zone.to_offset(event.begins);
        named.zone.as_ref().is_none_or(|zone| zone.to_offset(event.begins) != offset)
    };
    let event = events.iter().flatten().find(differs)?;
    Some(format!(
        "{} names the time zone {}, but times are read by the hall's clock: line {} starts at {} in {}; \
         convert the times if they are not local",
        reading.table.column_name(column),
        shown(&named.name),
        event.line,
        event.time.strftime("%H:%M"),
        event.zone.iana_name().unwrap_or("the hall"),
    ))
}

/// Describes what was left out or assumed. `alias` has the table's name for the venue, and the venue's own.
fn notes(
    reading: &Reading<'_>,
    unread: &Unread,
    skipped: &BTreeSet<usize>,
    alias: Option<(&str, &str)>,
) -> Vec<String> {
    let (mut notes, header) = (Vec::new(), |&column: &usize| reading.header(column));
    if !reading.columns.unknown.is_empty() {
        let headers = list(reading.columns.unknown.iter().map(header));
        notes.push(format!("columns without a meaning were left out: {headers}"));
    }
    let warnings = unread.warnings(reading.table.headers());
    notes.extend(
        warnings.map(|it| format!("column {it}; check those events before you publish them")),
    );
    if !skipped.is_empty() {
        let headers = list(skipped.iter().map(header));
        notes.push(format!("prices of categories that the hall lacks were left out: {headers}"));
    }
    if reading.starts_at_doors {
        notes.push("the table has no other time, so events start when doors open".to_owned());
    }
    if let Some((hall, venue)) = alias {
        notes.push(format!("all lines name '{}', which was taken for '{venue}'", shown(hall)));
    }
    notes
}

/// Returns the hall that every line names, if there is one.
fn common_hall(reading: &Reading<'_>) -> Option<String> {
    let mut halls = reading.lines().flatten().map(|line| reading.hall(&line).into_owned());
    let first = halls.next().filter(|hall| !hall.is_empty())?;
    let name = plain(&first);
    halls.all(|hall| plain(&hall) == name).then_some(first)
}

fn check_price_count(lines: usize, categories: usize) -> Result<(), PlanErrors> {
    if lines * categories <= PRICES_MAX {
        return Ok(());
    }
    let what = format!(
        "{lines} lines for {categories} categories exceed the limit of {PRICES_MAX} prices; import them in parts"
    );
    Err(PlanErrors::one("", what))
}

fn names_another(cell: &str, hall: &str) -> bool {
    !cell.is_empty() && !is_formula_error(cell) && plain(cell) != plain(hall)
}

/// Refuses a line whose event takes place elsewhere, such as an away game.
fn check_at_home(
    reading: &Reading<'_>,
    line: &Line,
    venue: Option<&str>,
    clubs: &BTreeSet<String>,
) -> Result<(), Refusal> {
    let hall = reading.hall(line);
    if let Some(column) = reading.columns.hall.filter(|_| is_formula_error(&hall)) {
        let reason = format!("'{}' is not a hall but a formula's error; repair it", shown(&hall));
        return Err(reading.refuse(line, column, reason));
    }
    if let (Some(column), Some(venue)) = (reading.columns.hall, venue)
        && names_another(&hall, venue)
    {
        let reason = format!(
            "it is at '{}', and the venue is '{venue}'; give the hall's name as the table writes it \
             to leave out the others, or use the columns hall=- if all are here",
            shown(&hall)
        );
        return Err(reading.refuse(line, column, reason));
    }
    if let Some((_, away)) = reading.columns.teams
        && hall.is_empty()
        && clubs.contains(&plain(&line.cell(away)))
    {
        let reason = format!(
            "this seems to be an away game of '{}'; remove it, or use the columns hall=- if all are \
             here",
            shown(&line.cell(away))
        );
        return Err(reading.refuse(line, away, reason));
    }
    Ok(())
}

/// Returns the teams whose list of fixtures this is: they play in every game, and at home in some.
fn travelling_clubs(reading: &Reading<'_>, options: &Options) -> BTreeSet<String> {
    let Some((home, away)) = reading.columns.teams.filter(|_| !options.columns.has("hall")) else {
        return BTreeSet::new();
    };
    let mut clubs: Option<BTreeMap<String, bool>> = None;
    for line in reading.lines().flatten() {
        let (home, away) = (plain(&line.cell(home)), plain(&line.cell(away)));
        if home.is_empty() || away.is_empty() {
            continue;
        }
        let clubs =
            clubs.get_or_insert_with(|| [(home.clone(), false), (away.clone(), false)].into());
        clubs.retain(|club, has_home_game| {
            *has_home_game |= *club == home;
            *club == home || *club == away
        });
    }
    let clubs = clubs.into_iter().flatten();
    clubs.filter(|(_, has_home_game)| *has_home_game).map(|(club, _)| club).collect()
}
