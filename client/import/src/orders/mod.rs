//! Reads the orders that another system has sold for one event: a table with a line for each ticket.
//!
//! Owns: the meaning of the columns, and every check that needs only the file and the seat map. Must not: know which
//! seats are free or what was imported before. The client adds those problems to the same [`OrderList`].
//!
//! The reader handles these failures, and goes on after each, so that one run finds them all:
//! - A spreadsheet has turned a barcode or an order number into `4.00638E+12`, `12345.0` or `4,006,381,333,931`, or
//!   has replaced the digits after the 15th by zeros: the cell is refused, or its visitor would be turned away.
//! - Two lines have the same seat or the same barcode: the later one is refused.
//! - The export includes tickets that are cancelled, unpaid or for other dates: they are left out and counted.
//! - No line has the event's date, or the file names several events: those lines are refused.
//! - An amount is for several tickets: it is divided among them.
//! - A column that is not read may say any of these things: it gets a warning of its own.
//! - The lines of an order name different people: the first is the buyer. Different buyers are refused.

mod amounts;
mod basis;
mod buyers;
mod cells;
mod columns;
pub mod guests;
mod places;
pub mod subscribers;
mod target;
mod validity;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use csv::StringRecord;
use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::SeatMap;

use self::amounts::Amounts;
use self::basis::Basis;
pub use self::columns::{Column, FIELDS};
use self::places::Places;
use self::target::Starts;
pub use self::target::Target;
use self::validity::{Form, obeys_mapping};
use crate::cell::cut;
use crate::mapping::IGNORE;
use crate::table::{Line, Mapping, Table, is_among, plain, shown};
use crate::unread::{Unread, mentions};
use crate::{PlanErrors, money, zones};

/// Largest file.
pub const BYTES_MAX: usize = 32 << 20;
/// Most tickets in a file, cancelled ones included.
pub const TICKETS_MAX: usize = 100_000;
/// Most tickets in an order, as in any booking.
pub const ORDER_TICKETS_MAX: usize = 100;
/// Most problems that are listed. Further ones are only counted.
pub const PROBLEMS_MAX: usize = 10_000;
/// The fields of [`Order::buyer`].
pub const BUYER_FIELDS: [&str; 4] = ["name", "email", "phone", "address"];
/// Longer names of ticket types are cut. No event has such a type.
const TYPE_BYTES_MAX: usize = 255;
/// Zeros at the ends of all long barcodes that are taken for a spreadsheet's work. Chance gives them once in 1,000.
const SUSPICIOUS_ZEROS: usize = 3;
/// Headers of columns that add nothing to a total, or to a date.
const PARTS_OF_TOTAL: &str = "fee|fees|gebühr|tax|discount|rabatt";
const PARTS_OF_DATE: &str = "date|termin|enddate|endtime|eventenddate|eventendtime|ende";
/// Words in place of an order number on a report's line of sums.
const SUMS: &str = "total|totals|grandtotal|sum|summe|summen|gesamt|gesamtsumme|insgesamt";
/// Fields whose cells are taken whatever they say.
const TEXT_FIELDS: [&str; 8] =
    ["order", "reference", "barcode", "type", "name", "firstname", "lastname", "attendee"];
/// Distinct values that a warning quotes.
const QUOTED_MAX: usize = 5;

/// A file of orders as far as it was understood, and what is wrong with it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct OrderList {
    /// The columns that were read.
    pub columns: Vec<Column>,
    /// Headers of the other columns.
    pub unused: Vec<String>,
    /// In the order of their first lines.
    pub orders: Vec<Order>,
    /// Number of lines that were left out as cancelled.
    pub cancelled: usize,
    /// Number of other lines that were left out: unpaid, for another date, or no tickets. Warnings name them.
    pub left_out: usize,
    /// The first [`PROBLEMS_MAX`] problems that were found, and the number of all.
    pub problems: Vec<Problem>,
    pub problem_count: usize,
    /// Things to look at that don't prevent an import.
    pub notes: Vec<String>,
    /// The notes that may mean wrong tickets or money. Each is about one column.
    pub warnings: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Order {
    pub number: String,
    /// The customer number of a subscriber. Empty for an order, and if the table has none.
    pub reference: String,
    /// The order's first line.
    pub line: u64,
    /// The values of [`BUYER_FIELDS`]; each may be empty.
    pub buyer: [String; 4],
    /// The tickets that are sold and whose place is known.
    pub tickets: Vec<Ticket>,
    /// True if a line of the order has a problem, so that the other fields may be incomplete.
    pub has_problem: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Ticket {
    pub line: u64,
    pub place: Place,
    pub price: u64,
    /// Empty if the ticket has none.
    pub barcode: String,
    /// As it is in the file; may be empty.
    pub ticket_type: String,
}

/// A seat or a standing area.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Place {
    pub standing: bool,
    /// Index of the seat or the area in the map.
    pub index: u32,
    pub category: u8,
}

/// A reason why a line can't be imported.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    pub line: u64,
    /// `None` if the problem is not in one cell, or the file lacks the column.
    pub column: Option<Column>,
    pub code: ErrorCode,
    pub reason: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}", self.line)?;
        if let Some(Column { letter, header, .. }) = &self.column {
            write!(f, ", column {letter} ({})", shown(header))?;
        }
        write!(f, ": {}", self.reason)
    }
}

impl OrderList {
    pub fn column(&self, field: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.field == field)
    }

    /// Returns the field that names a place on a line.
    pub fn field_of(&self, place: Place) -> &'static str {
        match place.standing {
            false => "seat",
            true if self.column("area").is_some() => "area",
            true => "section",
        }
    }

    /// Adds a note that is also a warning.
    pub fn warn(&mut self, text: String) {
        self.notes.push(text.clone());
        self.warnings.push(text);
    }

    fn warn_of_zones(&mut self) {
        for field in ["date", "time"] {
            if let Some(column) = self.column(field)
                && let Some(named) = zones::named_in(&column.header)
            {
                let text = format!(
                    "{column} names the time zone {}, but is read by the venue's clock. Check that the right lines are imported.",
                    shown(&named.name)
                );
                self.warn(text);
            }
        }
    }

    /// Adds a problem with the cell of `field` on a line. A line of several tickets gets each problem once.
    pub fn refuse(&mut self, line: u64, field: &str, code: ErrorCode, reason: String) {
        if self.problems.last().is_some_and(|last| last.line == line && last.reason == reason) {
            return;
        }
        self.problem_count += 1;
        if self.problems.len() < PROBLEMS_MAX {
            let column = self.parts_of(field).next().cloned();
            self.problems.push(Problem { line, column, code, reason });
        }
    }
}

/// A problem with one cell of the current line.
struct Fault {
    field: &'static str,
    code: ErrorCode,
    reason: String,
}

/// Reads the orders in `text`, whose prices are in `currency`. Fails if the headers are not understood or a limit is
/// exceeded. All other problems are in the list.
pub fn read(
    text: &str,
    mapping: &Mapping,
    map: &SeatMap,
    currency: &str,
) -> Result<OrderList, PlanErrors> {
    read_for(text, mapping, map, currency, None)
}

/// Like [`read`], and compares the file's dates and event names with `target`.
pub fn read_for(
    text: &str,
    mapping: &Mapping,
    map: &SeatMap,
    currency: &str,
    target: Option<&Target>,
) -> Result<OrderList, PlanErrors> {
    if let Some(error) = target.and_then(|it| it.zone_error.as_ref()) {
        return Err(PlanErrors::one("the event", error.to_string()));
    }

    let found = Table::find(text, |headers| columns::find(FIELDS, headers, mapping, currency))?;
    read_table(found, mapping, map, Kind::Orders { currency, target })
}

#[derive(Clone, Copy)]
enum Kind<'a> {
    Orders {
        currency: &'a str,
        target: Option<&'a Target>,
    },
    /// These lines have neither prices nor order numbers.
    Subscribers,
}

/// Returns the columns that are neither read nor ignored on purpose, and add something to those that are read.
fn unread_columns(
    headers: &StringRecord,
    list: &OrderList,
    mapping: &Mapping,
    map: &SeatMap,
    has_totals: bool,
) -> Result<Unread, PlanErrors> {
    let named = mapping.columns(headers)?;
    let is_unread = |&index: &usize| {
        let is_implied = (has_totals && mentions(&headers[index], PARTS_OF_TOTAL))
            || (list.column("date").is_some() && is_among(PARTS_OF_DATE, &plain(&headers[index])));
        !is_implied
            && !named.contains(&(IGNORE, index))
            && list.columns.iter().all(|it| it.index != index)
    };
    let texts = list.columns.iter().filter(|it| TEXT_FIELDS.contains(&it.field));
    let unread =
        Unread::new((0..headers.len()).filter(is_unread)).with_texts(texts.map(|it| it.index));

    // Without sections, a seat is found by its row and number, also if the line means another part of the hall.
    let lacks_sections = list.column("seat").is_some() && list.column("section").is_none();
    Ok(if lacks_sections { unread.with_sections(map) } else { unread })
}

/// Reads orders and subscribers alike, so that both get every check and warning.
fn read_table<'a>(
    (table, mut columns): (Table<'_>, Vec<Column>),
    mapping: &'a Mapping,
    map: &'a SeatMap,
    kind: Kind<'a>,
) -> Result<OrderList, PlanErrors> {
    let (currency, target) = match kind {
        Kind::Orders { currency, target } => (currency, target),
        Kind::Subscribers => ("", None),
    };
    let (headers, lines) = (table.headers(), || table.checked_lines().take(TICKETS_MAX).flatten());
    columns::confirm(&mut columns, headers, lines, target);
    columns::check_rules(&columns, headers, mapping)?;

    let is_unused = |&(index, header): &(usize, &str)| {
        !header.is_empty() && columns.iter().all(|column| column.index != index)
    };
    let unused = headers.iter().enumerate().filter(is_unused);
    let unused = unused.map(|(_, header)| header.to_owned()).collect();
    let mut list = OrderList { columns, unused, ..OrderList::default() };
    list.warn_of_zones();

    let fixed_price = mapping.fixed_price().map(|text| money::parse(text, currency)).transpose();
    let fixed_price = fixed_price.map_err(|reason| PlanErrors::one("fixedprice", reason))?;
    let amounts = list.column("price").map(|column| Amounts {
        basis: Basis::of(&column.header, mapping, headers),
        column: column.clone(),
        is_mapped: mapping.has("price"),
        has_blanks: false,
        currency,
        target,
        partial: BTreeSet::new(),
    });
    let has_totals = amounts.as_ref().is_some_and(|it| it.basis.is_total());
    let unread = unread_columns(headers, &list, mapping, map, has_totals)?;

    let statuses = list.columns.iter().filter(|it| it.field == "status");
    let mut reader = Reader {
        statuses: statuses.map(|it| (it.index, Form::of(it), obeys_mapping(it, mapping))).collect(),
        starts: Starts::of(&list, table.checked_lines().take(TICKETS_MAX).flatten(), target),
        unread,
        amounts,
        fixed_price,
        has_subscribers: matches!(kind, Kind::Subscribers),
        mapping,
        list,
        target,
        places: Places::of(map),
        currency,
        count: 0,
        by_number: BTreeMap::new(),
        seats: BTreeMap::new(),
        barcodes: BTreeMap::new(),
        event_name: None,
        warnings: BTreeMap::new(),
    };
    for line in table.checked_lines() {
        reader.count += 1;
        match line {
            Ok(line) => reader.read_line(&line),
            Err((line, reason)) => reader.list.refuse(line, "", ErrorCode::Invalid, reason),
        }
        if reader.count > TICKETS_MAX {
            let what = format!(
                "the file has more than {TICKETS_MAX} tickets; split it, and keep each order in one file"
            );
            return Err(PlanErrors::one("", what));
        }
    }
    if reader.count == 0 {
        return Err(PlanErrors::one("", "the file has no line below its headers"));
    }
    Ok(reader.finish(table.headers()))
}

struct Reader<'a> {
    list: OrderList,
    places: Places<'a>,
    currency: &'a str,
    /// Tickets so far, counting each cancelled or unreadable line as one.
    count: usize,
    /// Index of each order in the list.
    by_number: BTreeMap<String, usize>,
    /// The first line of each seat and each barcode.
    seats: BTreeMap<u32, u64>,
    barcodes: BTreeMap<String, u64>,
    target: Option<&'a Target>,
    starts: Starts,
    /// The first value in the column `event`.
    event_name: Option<String>,
    /// The index of each status column, its form, and whether the mapping's words apply to it.
    statuses: Vec<(usize, Form, bool)>,
    /// `None` if no column has prices.
    amounts: Option<Amounts<'a>>,
    fixed_price: Option<u64>,
    has_subscribers: bool,
    mapping: &'a Mapping,
    unread: Unread,
    /// The cells of each warning, by their column and their effect.
    warnings: BTreeMap<(usize, String), Cells>,
}

/// The cells that one warning is about.
struct Cells {
    first_line: u64,
    count: usize,
    values: BTreeSet<String>,
}

impl Reader<'_> {
    fn cell<'l>(&self, line: &'l Line, field: &str) -> Cow<'l, str> {
        self.list.column(field).map(|column| line.cell(column.index)).unwrap_or_default()
    }

    /// Returns the value, or records why the cell is invalid.
    fn valid<T>(&mut self, line: &Line, field: &str, value: Result<T, String>) -> Option<T> {
        value.map_err(|reason| self.refuse(line, field, reason)).ok()
    }

    fn refuse(&mut self, line: &Line, field: &str, reason: String) {
        self.list.refuse(line.number, field, ErrorCode::Invalid, reason);
    }

    /// Warns of a cell. All cells of a column that have the same effect share one warning.
    fn warn(&mut self, line: &Line, column: usize, effect: &str) {
        self.warn_of(line, column, &line.cell(column), effect);
    }

    fn warn_of(&mut self, line: &Line, column: usize, value: &str, effect: &str) {
        let new = || Cells { first_line: line.number, count: 0, values: BTreeSet::new() };
        let cells = self.warnings.entry((column, effect.to_owned())).or_insert_with(new);
        cells.count += 1;
        if cells.values.len() <= QUOTED_MAX {
            cells.values.insert(format!("'{}'", shown(value)));
        }
    }

    fn finish(mut self, headers: &StringRecord) -> OrderList {
        self.check_barcodes_together();
        self.check_shared_emails();
        let mut list = self.list;
        if let Some(amounts) = self.amounts {
            amounts.apply(&mut list);
        }
        for ((index, effect), Cells { first_line, count, values }) in self.warnings {
            let others = if values.len() > QUOTED_MAX { " and others" } else { "" };
            let values = Vec::from_iter(values.into_iter().take(QUOTED_MAX)).join(", ");
            let more = if count > 1 { format!(" and {} more", count - 1) } else { String::new() };
            let column = Column::new("", headers, index, false);
            list.warn(format!(
                "{column} has {values}{others} in line {first_line}{more}. {effect}"
            ));
        }
        for clause in self.unread.warnings(headers) {
            list.warn(format!(
                "Column {clause}. If it matters, map the column or remove those lines."
            ));
        }
        list
    }

    fn read_line(&mut self, line: &Line) {
        let before = self.list.problem_count;
        let number: Cow<'_, str> = if self.has_subscribers {
            self.subscriber(line).into()
        } else {
            self.cell(line, "order")
        };
        let reference = self.cell(line, "reference").into_owned();
        let is_bare = || ["barcode", "seat"].iter().all(|it| self.cell(line, it).is_empty());
        if is_bare() && is_among(SUMS, &plain(&number)) {
            let column = self.list.column("order").map_or(0, |it| it.index);
            self.warn(line, column, "A line of sums is no order, and is left out.");
            self.list.left_out += 1;
            return;
        }
        let checked = match &*number {
            "" if self.has_subscribers => {
                Err("the subscriber is missing; give an email address or a name".to_owned())
            }
            _ if self.has_subscribers && reference.is_empty() => Ok(()),
            "" => Err("the order number is missing; every ticket needs one".to_owned()),
            number => cells::identifier(number, cells::NUMBER_BYTES_MAX),
        };
        // Lines without a usable number are checked like the others, each as an order of its own.
        let number = self
            .valid(line, if self.has_subscribers { "reference" } else { "order" }, checked)
            .map(|()| number.into_owned());
        let next = self.list.orders.len();
        let at =
            number.clone().map_or(next, |number| *self.by_number.entry(number).or_insert(next));
        if at == next {
            let number = number.unwrap_or_default();
            self.list.orders.push(Order {
                number,
                reference,
                line: line.number,
                ..Order::default()
            });
        }
        if self.is_for_this_date(line) && self.is_valid_ticket(line) {
            self.check_event_name(line);
            if !self.read_seat_block(line, at) {
                self.read_tickets(line, at);
            }
            self.read_buyer(line, at);
            self.unread.observe(line);
        } else if let Some(amounts) = &mut self.amounts {
            amounts.partial.insert(at);
        }
        self.list.orders[at].has_problem |= self.list.problem_count > before;
    }

    fn read_tickets(&mut self, line: &Line, at: usize) {
        let place = self.read_place(line);
        let price = self.read_price(line, self.list.orders[at].line != line.number);
        let barcode = self.read_barcode(line);
        let text = self.cell(line, "quantity");
        let quantity = match cells::quantity(if text.is_empty() { "1" } else { &text }) {
            Some(count @ 2..) if place.is_some_and(|it| !it.standing) || !barcode.is_empty() => {
                Err(format!(
                    "the line has {count} tickets, but only one seat or barcode; export a line for each ticket, or map \
                 quantity=- if each line is one ticket"
                ))
            }
            Some(count @ 1..=ORDER_TICKETS_MAX) => Ok(count),
            _ => Err(format!(
                "'{}' is not a number of tickets from 1 to {ORDER_TICKETS_MAX}",
                shown(&text)
            )),
        };
        let quantity = self.valid(line, "quantity", quantity).unwrap_or(1);
        self.count += quantity - 1;
        let Some(place) = place else { return };
        let ticket_type = cut(&self.cell(line, "type"), TYPE_BYTES_MAX).into_owned();
        let ticket = Ticket { line: line.number, place, price, barcode, ticket_type };
        self.add_tickets(line, at, std::iter::repeat_n(ticket, quantity));
    }

    fn add_tickets(&mut self, line: &Line, at: usize, new: impl Iterator<Item = Ticket>) {
        let tickets = &mut self.list.orders[at].tickets;
        let had_room = tickets.len() <= ORDER_TICKETS_MAX;
        tickets.extend(new);
        if had_room && tickets.len() > ORDER_TICKETS_MAX {
            let reason = format!(
                "the order has more than {ORDER_TICKETS_MAX} tickets; give the rest another order number"
            );
            self.list.refuse(line.number, "order", ErrorCode::TooManySeats, reason);
        }
    }

    fn read_place(&mut self, line: &Line) -> Option<Place> {
        let [section, row, seat, area] =
            ["section", "row", "seat", "area"].map(|it| self.cell(line, it));
        let found = match (seat.is_empty(), area.is_empty()) {
            (false, _) => self.places.seat(&section, &row, &seat).or_else(|fault| {
                let has_no_rows = self.list.column("row").is_none();
                self.places.seat_in_one_cell(&section, &seat).filter(|_| has_no_rows).ok_or(fault)
            }),
            // Without a seating plan, other systems name the area only in the ticket type.
            (true, true) if section.is_empty() => {
                let by_type = self.places.area("section", &self.cell(line, "type"));
                by_type.or_else(|_| self.places.area("section", ""))
            }
            (true, false) => self.places.area("area", &area),
            (true, true) => self.places.area("section", &section),
        };
        let inferred = self.list.column("section").filter(|it| it.is_inferred).map(|it| it.index);
        let found = found.or_else(|fault| match (inferred, self.places.seat("", &row, &seat)) {
            (Some(column), Ok(place)) if fault.field == "section" => {
                self.warn(
                    line,
                    column,
                    "The hall has no such section, so seats are found by row and number.",
                );
                Ok(place)
            }
            _ => Err(fault),
        });
        self.claim(line, found)
    }

    /// Returns the place, or refuses the line if the place is unknown or a seat of another line.
    fn claim(&mut self, line: &Line, found: Result<Place, Fault>) -> Option<Place> {
        let Fault { field, code, reason } = match found {
            Ok(place) if place.standing => return Some(place),
            Ok(place) => match *self.seats.entry(place.index).or_insert(line.number) {
                first if first == line.number => return Some(place),
                first => {
                    let reason =
                        format!("line {first} has the same seat; correct or remove one of them");
                    Fault { field: "seat", code: ErrorCode::SeatRepeated, reason }
                }
            },
            Err(fault) => fault,
        };
        self.list.refuse(line.number, field, code, reason);
        None
    }

    /// Returns the line's amount. `is_continued` is true if its order has an earlier line.
    fn read_price(&mut self, line: &Line, is_continued: bool) -> u64 {
        let currency = self.cell(line, "currency");
        if !currency.is_empty() && !money::is_sign_of(&currency, self.currency) {
            let reason =
                format!("'{}' is not the event's currency, {}", shown(&currency), self.currency);
            self.refuse(line, "currency", reason);
        }

        let text = self.cell(line, "price");
        let Some(amounts) = &mut self.amounts else { return self.fixed_price.unwrap_or(0) };
        let is_on_other_line = text.is_empty() && is_continued && amounts.basis == Basis::Order;
        amounts.has_blanks |= is_on_other_line;

        let price = match &*text {
            "" if is_on_other_line => Ok(0),
            "" => Err("the price is missing; write 0 for a free ticket".to_owned()),
            text => money::parse(text, self.currency),
        };
        self.valid(line, "price", price).unwrap_or(0)
    }

    /// Returns the barcode; empty if the line has none, or a refused one.
    fn read_barcode(&mut self, line: &Line) -> String {
        let barcode = self.cell(line, "barcode");
        let checked = cells::identifier(&barcode, cells::BARCODE_BYTES_MAX);
        if barcode.is_empty() || self.valid(line, "barcode", checked).is_none() {
            return String::new();
        }
        match *self.barcodes.entry(barcode.clone().into_owned()).or_insert(line.number) {
            first if first == line.number => barcode.into_owned(),
            first => {
                let reason =
                    format!("line {first} has the same barcode; give each ticket its own, or none");
                self.list.refuse(line.number, "barcode", ErrorCode::BarcodeTaken, reason);
                String::new()
            }
        }
    }

    /// Looks for a spreadsheet's changes that no single barcode shows.
    fn check_barcodes_together(&mut self) {
        let at_risk =
            self.barcodes.iter().map(|(barcode, &line)| (cells::digits_at_risk(barcode), line));
        let at_risk: Vec<(&str, u64)> = at_risk.filter(|(digits, _)| !digits.is_empty()).collect();
        let digits = || at_risk.iter().flat_map(|(digits, _)| digits.bytes());
        if digits().count() >= SUSPICIOUS_ZEROS && digits().all(|digit| digit == b'0') {
            for &(_, line) in &at_risk {
                let reason = format!(
                    "the digits after the {}th are zeros, so a spreadsheet has rounded this barcode; export the file again, and \
                     keep this column as text",
                    cells::SPREADSHEET_DIGITS
                );
                self.list.refuse(line, "barcode", ErrorCode::Invalid, reason);
            }
        }
        let is_numeric =
            |it: &String| it.bytes().all(|byte| byte.is_ascii_digit()) && !it.starts_with('0');
        let lengths = || self.barcodes.keys().map(String::len);
        if self.barcodes.keys().all(is_numeric) && lengths().min() != lengths().max() {
            let note = "The barcodes are numbers of different lengths, and none begins with 0. Compare a short one \
                        with its ticket: a spreadsheet drops leading zeros.";
            self.list.notes.push(note.to_owned());
        }
    }
}

#[cfg(test)]
mod tests;
