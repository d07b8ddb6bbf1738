//! Reads the orders that another system has sold for one event: a table with a line for each ticket.
//!
//! Owns: the meaning of the columns, and every check that needs only the file and the seat map. Must not: know which
//! seats are free or what was imported before. The client adds those problems to the same [`OrderList`].
//!
//! The reader handles these failures, and goes on after each, so that one run finds them all:
//! - A spreadsheet has turned a barcode or an order number into `4.00638E+12`, `12345.0` or `4,006,381,333,931`, or
//!   has replaced the digits after the 15th by zeros: the cell is refused, or its visitor would be turned away.
//! - Two lines have the same seat or the same barcode: the later one is refused.
//! - The export includes cancelled tickets, or the tickets of several events: the first are left out, the second are
//!   refused.
//! - The lines of an order name different buyers: the later one is refused.

mod cells;
mod columns;
mod places;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt;

use rowlock_proto::ErrorCode;
use rowlock_proto::seat_map::SeatMap;

pub use self::columns::{Column, FIELDS};
use self::places::Places;
use crate::cell::cut;
use crate::table::{Line, Mapping, Table, shown};
use crate::{PlanErrors, money};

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
    /// The first [`PROBLEMS_MAX`] problems that were found, and the number of all.
    pub problems: Vec<Problem>,
    pub problem_count: usize,
    /// Things to look at that don't prevent an import, one sentence each.
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Order {
    pub number: String,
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

    /// Adds a problem with the cell of `field` on a line. A line of several tickets gets each problem once.
    pub fn refuse(&mut self, line: u64, field: &str, code: ErrorCode, reason: String) {
        if self.problems.last().is_some_and(|last| last.line == line && last.reason == reason) {
            return;
        }
        self.problem_count += 1;
        if self.problems.len() < PROBLEMS_MAX {
            let column =
                self.column(field).or_else(|| self.column("lastname").filter(|_| field == "name"));
            self.problems.push(Problem { line, column: column.cloned(), code, reason });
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
    let (table, columns) = Table::find(text, |headers| columns::find(headers, mapping, currency))?;
    let is_unused = |&(index, header): &(usize, &str)| {
        !header.is_empty() && columns.iter().all(|column| column.index != index)
    };
    let unused = table.headers().iter().enumerate().filter(is_unused);
    let unused = unused.map(|(_, header)| header.to_owned()).collect();
    let mut reader = Reader {
        list: OrderList { columns, unused, ..OrderList::default() },
        places: Places::of(map),
        currency,
        count: 0,
        by_number: BTreeMap::new(),
        seats: BTreeMap::new(),
        barcodes: BTreeMap::new(),
        events: BTreeMap::new(),
    };
    for line in table.checked_lines() {
        reader.count += 1;
        match line {
            Ok(line) => reader.read_line(&line),
            Err((line, reason)) => reader.list.refuse(line, "", ErrorCode::Invalid, reason),
        }
        if reader.count > TICKETS_MAX {
            let what = format!(
                "the file has more than {TICKETS_MAX} tickets; split it between two orders"
            );
            return Err(PlanErrors::one("", what));
        }
    }
    if reader.count == 0 {
        return Err(PlanErrors::one("", "the file has no line below its headers"));
    }
    reader.check_barcodes_together();
    Ok(reader.list)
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
    /// The first value in the columns `event` and `date`.
    events: BTreeMap<&'static str, String>,
}

impl Reader<'_> {
    fn cell<'l>(&self, line: &'l Line, field: &str) -> Cow<'l, str> {
        self.list.column(field).map(|column| line.cell(column.index)).unwrap_or_default()
    }

    /// Returns the value, or records why the cell is invalid.
    fn valid<T>(&mut self, line: &Line, field: &str, value: Result<T, String>) -> Option<T> {
        value
            .map_err(|reason| self.list.refuse(line.number, field, ErrorCode::Invalid, reason))
            .ok()
    }

    fn read_line(&mut self, line: &Line) {
        let before = self.list.problem_count;
        let number = self.cell(line, "order");
        let checked = match &*number {
            "" => Err("the order number is missing; every ticket needs one".to_owned()),
            number => cells::identifier(number, cells::NUMBER_BYTES_MAX),
        };
        // Lines without a usable number are checked like the others, each as an order of its own.
        let number = self.valid(line, "order", checked).map(|()| number.into_owned());
        let next = self.list.orders.len();
        let at =
            number.clone().map_or(next, |number| *self.by_number.entry(number).or_insert(next));
        if at == next {
            let number = number.unwrap_or_default();
            self.list.orders.push(Order { number, line: line.number, ..Order::default() });
        }
        self.check_event(line);
        let status =
            self.list.column("status").map(|column| cells::is_sold(&line.cell(column.index)));
        if self.valid(line, "status", status.unwrap_or(Ok(true))) == Some(false) {
            self.list.cancelled += 1;
        } else {
            self.read_tickets(line, at);
            self.read_buyer(line, at);
        }
        self.list.orders[at].has_problem |= self.list.problem_count > before;
    }

    /// Refuses a line that names another event or date than the first one did.
    fn check_event(&mut self, line: &Line) {
        for field in ["event", "date"] {
            let text = shown(&self.cell(line, field)).into_owned();
            let cell = self.cell(line, field);
            match self.events.entry(field) {
                _ if cell.is_empty() => {}
                Entry::Vacant(first) => {
                    first.insert(cell.into_owned());
                    self.list.notes.push(format!(
                        "The file's {field} is '{text}'. Check that this is the right event."
                    ));
                }
                Entry::Occupied(first) if *first.get() != *cell => {
                    let reason = format!(
                        "'{text}' differs from '{}' above; a file is for one event: filter it, or map {field}=-",
                        shown(first.get())
                    );
                    self.list.refuse(line.number, field, ErrorCode::Invalid, reason);
                }
                Entry::Occupied(_) => {}
            }
        }
    }

    fn read_tickets(&mut self, line: &Line, at: usize) {
        let place = self.read_place(line);
        let price = self.read_price(line);
        let barcode = self.read_barcode(line);
        let quantity = match &*self.cell(line, "quantity") {
            "" | "1" => Ok(1),
            text if place.is_some_and(|place| !place.standing) || !barcode.is_empty() => {
                Err(format!(
                    "a seat or a barcode is for one ticket, not for '{}'; give each ticket a line, or map quantity=-",
                    shown(text)
                ))
            }
            text => text
                .parse()
                .ok()
                .filter(|count| (1..=ORDER_TICKETS_MAX).contains(count))
                .ok_or_else(|| {
                    format!(
                        "'{}' is not a number of tickets from 1 to {ORDER_TICKETS_MAX}",
                        shown(text)
                    )
                }),
        };
        let quantity = self.valid(line, "quantity", quantity).unwrap_or(1);
        self.count += quantity - 1;
        let Some(place) = place else { return };
        let ticket_type = cut(&self.cell(line, "type"), TYPE_BYTES_MAX).into_owned();
        let ticket = Ticket { line: line.number, place, price, barcode, ticket_type };
        let tickets = &mut self.list.orders[at].tickets;
        let had_room = tickets.len() <= ORDER_TICKETS_MAX;
        tickets.extend(std::iter::repeat_n(ticket, quantity));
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
            (false, _) => self.places.seat(&section, &row, &seat),
            (true, false) => self.places.area("area", &area),
            (true, true) => self.places.area("section", &section),
        };
        let Fault { field, code, reason } = match found {
            Ok(place) if place.standing => return Some(place),
            Ok(place) => match *self.seats.entry(place.index).or_insert(line.number) {
                first if first == line.number => return Some(place),
                first => {
                    let reason = format!("line {first} has this seat too; a seat can be sold once");
                    Fault { field: "seat", code: ErrorCode::SeatRepeated, reason }
                }
            },
            Err(fault) => fault,
        };
        self.list.refuse(line.number, field, code, reason);
        None
    }

    fn read_price(&mut self, line: &Line) -> u64 {
        let currency = self.cell(line, "currency");
        if !currency.is_empty() && !money::is_sign_of(&currency, self.currency) {
            let reason =
                format!("'{}' is not the event's currency, {}", shown(&currency), self.currency);
            self.list.refuse(line.number, "currency", ErrorCode::Invalid, reason);
        }
        let price = match &*self.cell(line, "price") {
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
                let reason = format!(
                    "line {first} has this barcode too; each ticket needs its own, or none"
                );
                self.list.refuse(line.number, "barcode", ErrorCode::BarcodeTaken, reason);
                String::new()
            }
        }
    }

    /// Joins the cells that are not empty.
    fn joined(&self, line: &Line, fields: &[&str], separator: &str) -> String {
        let cells = fields.iter().map(|field| self.cell(line, field)).filter(|it| !it.is_empty());
        cells.collect::<Vec<_>>().join(separator)
    }

    fn read_buyer(&mut self, line: &Line, at: usize) {
        // German lists have `Vorname` and `Name`, where the second is the last name.
        let name = match (self.list.column("firstname"), self.list.column("lastname")) {
            (Some(_), None)
                if !self.cell(line, "name").starts_with(&*self.cell(line, "firstname")) =>
            {
                self.joined(line, &["firstname", "name"], " ")
            }
            _ if self.cell(line, "name").is_empty() => {
                self.joined(line, &["firstname", "lastname"], " ")
            }
            _ => self.cell(line, "name").into_owned(),
        };
        let street = self.cell(line, "address").replace('\r', "");
        let rest = [
            self.joined(line, &["postcode", "city"], " "),
            self.cell(line, "country").into_owned(),
        ];
        let rest = rest.into_iter().filter(|it| !it.is_empty() && !street.is_empty());
        let address = rest.fold(street.clone(), |address, it| format!("{address}\n{it}"));
        let (email, phone) =
            (self.cell(line, "email").to_lowercase(), self.cell(line, "phone").into_owned());
        for (index, text) in [name, email, phone, address].into_iter().enumerate() {
            let field = BUYER_FIELDS[index];
            if text.is_empty() || self.valid(line, field, cells::buyer(field, &text)).is_none() {
                continue;
            }
            let known = &mut self.list.orders[at].buyer[index];
            if known.is_empty() {
                *known = text;
            } else if *known != text {
                let reason = format!(
                    "an earlier line of this order has '{}', and an order has one buyer; make them equal, or map the \
                     buyer's own column",
                    shown(known)
                );
                self.list.refuse(line.number, field, ErrorCode::Invalid, reason);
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
                    "the digits after the {}th are zeros, as a spreadsheet leaves them; export the file again, and \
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
