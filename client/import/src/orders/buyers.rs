//! Finds the buyer of an order among the people whom its lines name.

use super::{BUYER_FIELDS, Column, OrderList, Reader, cells};
use crate::table::{Line, shown};
use crate::unread::mentions;

/// Eventbrite's text for a detail that an attendee has not given.
const NOT_GIVEN: &str = "info requested";
const SEVERAL_PEOPLE: &str =
    "Some orders name several people. The first is taken as the buyer, and gets all their tickets.";
const NO_STREET: &str =
    "Some lines have a postcode, city or country, but no street. Their addresses are left out.";
const SEVERAL_SUBSCRIBERS: &str = "An earlier line of the same subscriber has other details, and that person gets all the \
    seats. If these are different subscribers, give each a customer number.";

impl OrderList {
    /// Returns the columns of which a field is made: several for a name or an address.
    pub(super) fn parts_of<'a>(&'a self, field: &'a str) -> impl Iterator<Item = &'a Column> {
        let others: &[&str] = match field {
            "name" => &["lastname", "firstname", "attendee"],
            "address" => &["postcode", "city", "country"],
            _ => &[],
        };
        self.column(field).into_iter().chain(others.iter().filter_map(|it| self.column(it)))
    }

    /// Returns true if a field comes from a column that [is inferred](Column::is_inferred), wholly or in part.
    pub fn is_inferred(&self, field: &str) -> bool {
        self.parts_of(field).any(|it| it.is_inferred)
    }
}

/// Joins the cells of a name. German lists have `Vorname` and `Name`, where the second is the last name.
pub(super) fn full_name(name: &str, first: &str, last: &str) -> String {
    let has_first =
        name.strip_prefix(first).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
    let parts = if name.is_empty() {
        [first, last]
    } else if last.is_empty() && !has_first {
        [first, name]
    } else {
        [name, ""]
    };
    parts.join(" ").trim().to_owned()
}

impl Reader<'_> {
    /// Joins the cells that are not empty.
    fn joined(&self, line: &Line, fields: &[&str], separator: &str) -> String {
        let cells = fields.iter().map(|field| self.cell(line, field)).filter(|it| !it.is_empty());
        cells.collect::<Vec<_>>().join(separator)
    }

    /// Returns the values of [`BUYER_FIELDS`] on a line.
    pub(super) fn person(&self, line: &Line) -> [String; 4] {
        let [name, first, last] = ["name", "firstname", "lastname"].map(|it| self.cell(line, it));
        // Beside columns for both parts, a name is complete.
        let is_complete = !name.is_empty() && self.list.column("lastname").is_some();
        let name = if is_complete { name.into_owned() } else { full_name(&name, &first, &last) };
        let street = self.cell(line, "address").replace('\r', "");
        let rest = [
            self.joined(line, &["postcode", "city"], " "),
            self.cell(line, "country").into_owned(),
        ];
        let rest = rest.into_iter().filter(|it| !it.is_empty() && !street.is_empty());
        let address = rest.fold(street.clone(), |address, it| format!("{address}\n{it}"));
        let name = if name.is_empty() { self.cell(line, "attendee").into_owned() } else { name };
        // Exports put an apostrophe before a plus, so that spreadsheets don't take it for a formula.
        let phone = self.cell(line, "phone").trim_start_matches('\'').to_owned();
        [name, self.cell(line, "email").to_lowercase(), phone, address]
    }

    pub(super) fn read_buyer(&mut self, line: &Line, at: usize) {
        let has_town =
            ["postcode", "city", "country"].iter().any(|it| !self.cell(line, it).is_empty());
        if has_town && self.cell(line, "address").is_empty() {
            self.note_once(NO_STREET);
        }

        let mut person = self.person(line);
        let mut is_another = false;
        for (index, (field, text)) in BUYER_FIELDS.into_iter().zip(&mut person).enumerate() {
            if text.get(..NOT_GIVEN.len()).is_some_and(|it| it.eq_ignore_ascii_case(NOT_GIVEN)) {
                text.clear();
            }
            let known = &self.list.orders[at].buyer[index];
            if text.is_empty() || text == known {
                continue;
            }
            let Some(column) = self.list.parts_of(field).next() else { continue };
            let is_buyers = || {
                !column.is_inferred
                    && mentions(&column.header, "buyer|customer|purchaser|käufer|kaeufer|kunde")
            };
            match cells::buyer(field, text) {
                Ok(()) if known.is_empty() => continue,
                Ok(()) if self.has_subscribers => {
                    is_another = true;
                    self.warn_of(line, column.index, text, SEVERAL_SUBSCRIBERS);
                }
                Ok(()) if is_buyers() => {
                    let reason = format!(
                        "an earlier line of this order has another buyer, '{}'; correct the buyer or the order number",
                        shown(known)
                    );
                    self.refuse(line, field, reason);
                }
                Ok(()) => is_another = true,
                // A contact detail that can't be used must not cost a subscriber the seat.
                Err(_) if self.has_subscribers && field != "name" => {
                    let effect =
                        format!("This is no valid {field}, so the subscriber is read without it.");
                    self.warn_of(line, column.index, text, &effect);
                }
                Err(_) if self.list.is_inferred(field) => {
                    self.warn_of(
                        line,
                        column.index,
                        text,
                        &format!("This is no valid {field}, so the order is imported without it."),
                    );
                }
                Err(reason) => self.refuse(line, field, reason),
            }
            text.clear();
        }
        if !is_another {
            let buyer = self.list.orders[at].buyer.iter_mut();
            buyer.zip(person).filter(|it| !it.1.is_empty()).for_each(|(known, text)| *known = text);
        } else if !self.has_subscribers {
            self.note_once(SEVERAL_PEOPLE);
        }
    }

    fn note_once(&mut self, note: &str) {
        if !self.list.notes.iter().any(|it| it == note) {
            self.list.notes.push(note.to_owned());
        }
    }
}
