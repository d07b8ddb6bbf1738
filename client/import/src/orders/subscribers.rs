//! Reads a table of subscribers, with a line for each seat or block of seats. It is an order list without numbers, prices and barcodes.

use std::collections::BTreeMap;

use csv::StringRecord;
use rowlock_proto::seat_map::SeatMap;

use super::{
    Column, Fault, Kind, ORDER_TICKETS_MAX, OrderList, Place, Reader, TYPE_BYTES_MAX, Ticket,
    cells, columns, read_table,
};
use crate::PlanErrors;
use crate::cell::{corruption_reason, cut};
use crate::mapping::missing;
use crate::table::{Line, Mapping, Table, shown};

/// The names under which columns are mapped by hand. The last three take a value instead of a header.
pub const FIELDS: &[&str] = &[
    "section",
    "row",
    "seat",
    "area",
    "quantity",
    "status",
    "name",
    "firstname",
    "lastname",
    "email",
    "phone",
    "address",
    "postcode",
    "city",
    "country",
    "reference",
    "lastseat",
    "type",
    "paidstatus",
    "unpaidstatus",
    "cancelledstatus",
];
/// Headers of a column that has section, row and seat in one cell.
const WHOLE_SEAT: &str = "seatid|seatcode|platzid|platzcode";
const TICKET_TYPE: &str = "tickettype|concession|ticketart|ermäßigung";
/// Shared email addresses that get a warning of their own.
const SHARED_EMAILS_MAX: usize = 20;

/// Returns an order for each customer number. Lines without one are grouped by email address, or else by name and
/// postal address.
pub fn read(text: &str, mapping: &Mapping, map: &SeatMap) -> Result<OrderList, PlanErrors> {
    let find = |headers: &StringRecord| -> Result<Vec<Column>, PlanErrors> {
        // An order list has more headers for the type, and refuses a file that has two of them.
        let fields = Vec::from_iter(FIELDS.iter().copied().filter(|&field| field != "type"));
        let mut columns = columns::find(&fields, headers, mapping, "")?;
        if let Ok(Some(index)) = mapping.column(headers, "type", &[TICKET_TYPE]) {
            columns.push(Column::new("type", headers, index, false));
        }
        if columns.iter().all(|it| !matches!(it.field, "seat" | "row"))
            && let Ok(Some(index)) = mapping.column(headers, "seat", &[WHOLE_SEAT])
        {
            columns.push(Column::new("seat", headers, index, true));
        }

        let place: &[&str] =
            if map.areas.is_empty() { &["seat"] } else { &["seat", "area", "section"] };
        for any_of in [&["email", "name", "lastname"], place] {
            if columns.iter().all(|it| !any_of.contains(&it.field)) {
                return Err(missing(headers, any_of[0]));
            }
        }
        Ok(columns)
    };
    read_table(Table::find(text, find)?, mapping, map, Kind::Subscribers)
}

impl Reader<'_> {
    /// Returns the text that the lines of one subscriber share. It is empty if the line names nobody.
    pub(super) fn subscriber(&self, line: &Line) -> String {
        let [name, email, _, address] = self.person(line);
        let reference = self.cell(line, "reference");
        if !reference.is_empty() {
            reference.into_owned()
        } else if cells::buyer("email", &email).is_ok() {
            // Other text in this column, such as `none`, would unite strangers.
            email
        } else if name.is_empty() {
            name
        } else {
            name + &address
        }
    }

    /// Returns the seats of a line that names several: by a last seat, as `5-6`, or as `5, 7`.
    fn seat_block(&self, line: &Line) -> Option<Result<Vec<Place>, Fault>> {
        let [section, row, seat, last] =
            ["section", "row", "seat", "lastseat"].map(|it| self.cell(line, it));
        if !last.is_empty() {
            return Some(self.places.block(&section, &row, &seat, &last));
        }

        // Without a row, the signs may separate the parts of one seat's name.
        let is_several = !row.is_empty() && seat.contains(['-', '–', ',', ';', '+', '&']);
        // The sign in `1E+00` belongs to a spreadsheet's number.
        let is_corrupted = corruption_reason(&seat).is_some();
        if !is_several || is_corrupted || self.places.seat(&section, &row, &seat).is_ok() {
            return None;
        }
        let blocks = seat.split([',', ';', '+', '&']).take(ORDER_TICKETS_MAX + 1).map(|part| {
            let (first, last) = part.split_once(['-', '–']).unwrap_or((part, part));
            self.places.block(&section, &row, first.trim(), last.trim())
        });
        Some(blocks.collect::<Result<Vec<_>, _>>().map(|blocks| blocks.concat()))
    }

    /// Reads a subscriber's line with several seats. Returns false for any other line.
    pub(super) fn read_seat_block(&mut self, line: &Line, at: usize) -> bool {
        let found = if self.has_subscribers { self.seat_block(line) } else { None };
        let mut places = match found {
            None => return false,
            Some(Ok(places)) => places,
            Some(Err(Fault { field, code, reason })) => {
                self.list.refuse(line.number, field, code, reason);
                return true;
            }
        };
        places.sort_unstable_by_key(|it| it.index);
        places.dedup();
        self.count += places.len().saturating_sub(1);

        let stated = self.cell(line, "quantity");
        if !stated.is_empty() && cells::quantity(&stated) != Some(places.len()) {
            let reason = format!(
                "the quantity is '{}', but the line's seats count {}; correct one of them",
                shown(&stated),
                places.len()
            );
            self.refuse(line, "quantity", reason);
        }

        places.retain(|&place| self.claim(line, Ok(place)).is_some());
        let ticket_type = cut(&self.cell(line, "type"), TYPE_BYTES_MAX).into_owned();
        let ticket = |place| Ticket {
            line: line.number,
            place,
            price: 0,
            barcode: String::new(),
            ticket_type: ticket_type.clone(),
        };
        self.add_tickets(line, at, places.into_iter().map(ticket));
        true
    }

    /// Warns of an email address that several subscribers have, such as a box office's stand-in.
    pub(super) fn check_shared_emails(&mut self) {
        if !self.has_subscribers {
            return;
        }
        let mut lines: BTreeMap<String, Vec<u64>> = BTreeMap::new();
        for order in &self.list.orders {
            let [_, email, ..] = &order.buyer;
            if !email.is_empty() {
                lines.entry(email.clone()).or_default().push(order.line);
            }
        }

        let shared = lines.iter().filter(|(_, lines)| lines.len() > 1);
        for (email, lines) in shared.take(SHARED_EMAILS_MAX) {
            self.list.warn(format!(
                "{} subscribers have the email address '{}', first in lines {} and {}. It gets all their links. \
                 Clear those cells if it is a stand-in.",
                lines.len(),
                shown(email),
                lines[0],
                lines[1]
            ));
        }
    }
}

#[cfg(test)]
mod tests;
