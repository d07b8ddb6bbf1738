//! Reads a table of guests: a name, and perhaps an email address and a number of tickets. It has the headers, statuses
//! and warnings of an order list.

use csv::StringRecord;

use super::buyers::full_name;
use super::validity::Form;
use super::{Column, ORDER_TICKETS_MAX, cells, columns};
use crate::PlanErrors;
use crate::cell::is_digits;
use crate::mapping::{IGNORE, missing};
use crate::status::Status;
use crate::table::{Line, Mapping, Table, shown};
use crate::unread::Unread;

/// The names under which columns are mapped by hand.
pub const FIELDS: &[&str] = &["name", "firstname", "lastname", "email", "quantity", "status"];
const LINES_MAX: usize = 5_000;
const GUEST: &str = "guest|guestname|gast|gastname";

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Guest {
    /// The name or the email address may be empty, but not both.
    pub name: String,
    pub email: String,
    pub quantity: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct GuestList {
    /// All headers, also those of unused columns.
    pub headers: Vec<String>,
    pub columns: Vec<Column>,
    pub guests: Vec<Guest>,
    /// Lines that are left out, and unread columns that may matter.
    pub warnings: Vec<String>,
}

fn find(headers: &StringRecord, mapping: &Mapping) -> Result<Vec<Column>, PlanErrors> {
    let mut columns = columns::find(FIELDS, headers, mapping, "")?;
    if columns.iter().all(|it| !matches!(it.field, "name" | "lastname"))
        && let Some(index) = mapping.column(headers, "name", &[GUEST])?
    {
        columns.push(Column::new("name", headers, index, true));
    }

    // A line such as `Guest, 2` names a guest.
    let is_data = headers.iter().any(|it| is_digits(it) || it.contains('@'));
    if is_data || columns.iter().all(|it| !matches!(it.field, "name" | "lastname" | "email")) {
        return Err(missing(headers, "name"));
    }
    Ok(columns)
}

fn read_guest(line: &Line, columns: &[Column], mapping: &Mapping) -> Result<Guest, String> {
    let cell = |field: &str| {
        let column = columns.iter().find(|it| it.field == field);
        column.map(|it| line.cell(it.index).into_owned()).unwrap_or_default()
    };
    let stated = cell("quantity");
    let quantity = if stated.is_empty() { Some(1) } else { cells::quantity(&stated) };
    let Some(quantity @ 1..=ORDER_TICKETS_MAX) = quantity else {
        let stated = shown(&stated);
        return Err(format!("'{stated}' is not a number of tickets from 1 to {ORDER_TICKETS_MAX}"));
    };

    for column in columns.iter().filter(|it| it.field == "status") {
        let word = line.cell(column.index);
        let status = mapping.status(&word).or_else(|| Form::of(column).parse(&word, quantity == 1));
        if matches!(status, Some(Status::Cancelled | Status::Unpaid)) {
            return Err(format!("'{}' is '{}'", shown(&column.header), shown(&word)));
        }
    }

    let name = full_name(&cell("name"), &cell("firstname"), &cell("lastname"));
    let email = cell("email").to_lowercase();
    if name.is_empty() && email.is_empty() {
        return Err("it has neither a name nor an email address".to_owned());
    }
    cells::buyer("name", &name)?;
    if !email.is_empty() {
        cells::buyer("email", &email)?;
    }
    Ok(Guest { name, email, quantity })
}

/// Returns a guest for each line. Fails if no line has headers that are understood.
pub fn read(text: &str, mapping: &Mapping) -> Result<GuestList, PlanErrors> {
    let (table, mut columns) = Table::find(text, |headers| find(headers, mapping))?;
    let headers = table.headers();
    columns::confirm(
        &mut columns,
        headers,
        || table.checked_lines().take(LINES_MAX).flatten(),
        None,
    );

    // Status columns are observed too, so that an unknown status gets a warning.
    let named = mapping.columns(headers)?;
    let is_unread = |&index: &usize| {
        !named.contains(&(IGNORE, index))
            && columns.iter().all(|it| it.index != index || it.field == "status")
    };
    let mut unread = Unread::new((0..headers.len()).filter(is_unread));

    let (mut guests, mut warnings) = (Vec::new(), Vec::new());
    if table.checked_lines().nth(LINES_MAX).is_some() {
        warnings.push(format!(
            "Only the first {LINES_MAX} guests are read. Add the others separately."
        ));
    }
    for line in table.checked_lines().take(LINES_MAX) {
        let guest = line.and_then(|line| {
            let guest = read_guest(&line, &columns, mapping).map_err(|why| (line.number, why))?;
            unread.observe(&line);
            Ok(guest)
        });
        match guest {
            Ok(guest) => guests.push(guest),
            Err((line, reason)) => warnings.push(format!("Line {line} is left out: {reason}.")),
        }
    }
    warnings.extend(unread.warnings(headers).map(|clause| format!("Column {clause}.")));

    let headers = headers.iter().map(str::to_owned).collect();
    Ok(GuestList { headers, columns, guests, warnings })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statuses_and_quantities_are_obeyed_and_other_columns_warned_of() {
        let text = "Guest;Tickets;Status;Night\rInes;2;confirmed;Friday\rOle;1;declined;Friday\r\
                    Uma;lots;confirmed;Sunday\r";
        let list = read(text, &Mapping::default()).unwrap();
        let guests = Vec::from_iter(list.guests.iter().map(|it| (it.name.as_str(), it.quantity)));
        assert_eq!(guests, [("Ines", 2)]);

        let causes = ["Line 3 is left out", "'lots' is not a number", "D (Night) is not read"];
        assert_eq!(list.warnings.len(), causes.len(), "{:?}", list.warnings);
        for (warning, cause) in list.warnings.iter().zip(causes) {
            assert!(warning.contains(cause), "{warning}");
        }
    }

    #[test]
    fn line_of_a_guest_is_not_taken_for_headers() {
        assert!(read("Guest, 2\nInes, 1\n", &Mapping::default()).is_err());
    }
}
