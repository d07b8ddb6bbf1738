//! Reads a table of subscribers, with a line for each seat. It is an order list without numbers, prices and barcodes.

use csv::StringRecord;
use rowlock_proto::seat_map::SeatMap;

use super::{OrderList, Reader, columns, read_lines};
use crate::PlanErrors;
use crate::mapping::missing;
use crate::table::{Line, Mapping, Table};
use crate::unread::Unread;

/// The names under which columns are mapped by hand.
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
];

/// Returns an order for each email address, or for each name and postal address without one.
pub fn read(text: &str, mapping: &Mapping, map: &SeatMap) -> Result<OrderList, PlanErrors> {
    let find = |headers: &StringRecord| {
        let columns = columns::find(FIELDS, headers, mapping, "")?;
        let place: &[&str] =
            if map.areas.is_empty() { &["seat"] } else { &["seat", "area", "section"] };
        for any_of in [&["email", "name", "lastname"], place] {
            if columns.iter().all(|it| !any_of.contains(&it.field)) {
                return Err(missing(headers, any_of[0]));
            }
        }
        Ok(columns)
    };
    let (table, columns) = Table::find(text, find)?;
    let is_unused = |&(at, header): &(usize, &str)| {
        !header.is_empty() && columns.iter().all(|it| it.index != at)
    };
    let unused =
        table.headers().iter().enumerate().filter(is_unused).map(|it| it.1.to_owned()).collect();
    read_lines(
        &table,
        OrderList { columns, unused, ..OrderList::default() },
        map,
        Unread::new(0..0),
        None,
    )
}

impl Reader<'_> {
    /// Returns the text that the lines of one subscriber share.
    pub(super) fn subscriber(&self, line: &Line) -> String {
        let [name, email, _, address] = self.person(line);
        if email.is_empty() { name + &address } else { email }
    }
}
