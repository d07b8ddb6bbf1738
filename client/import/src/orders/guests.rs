//! Reads a table of guests: a name, and perhaps an email address and a number of tickets. It has the headers, statuses
//! and warnings of an order list.

use csv::StringRecord;

use super::buyers::full_name;
use super::validity::Form;
use super::{Column, ORDER_TICKETS_MAX, SUMS, TEXT_FIELDS, cells, columns};
use crate::PlanErrors;
use crate::cell::{corruption_reason, is_digits, is_scientific};
use crate::mapping::{IGNORE, missing};
use crate::status::{Status, is_no, is_yes};
use crate::table::{Line, Mapping, Table, is_among, plain, shown};
use crate::unread::Unread;
use crate::values::Values;

/// The names under which columns are mapped by hand.
pub const FIELDS: &[&str] =
    &["name", "firstname", "lastname", "email", "quantity", "plusones", "status"];
const LINES_MAX: usize = 5_000;
const GUEST: &str = "guest|guestname|gast|gastname";
/// Headers of the number of people whom a guest brings along.
const PLUS_ONES: &str = "plusone|plusones|plus1|plus1s|plus|companion|companions|additionalguests|extraguests|\
    begleitung|begleitungen|begleitperson|begleitpersonen";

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
    /// Lines that are left out, unknown statuses, and unread columns that may matter.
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

fn is_plus_ones_header(header: &str) -> bool {
    matches!(header, "+1" | "+1s") || is_among(PLUS_ONES, &plain(header))
}

/// Parses a number of plus-ones. `yes` is one, and `no` or an empty cell is none.
fn plus_ones(cell: &str) -> Option<usize> {
    if cell.contains(char::is_numeric) {
        cells::quantity(cell)
    } else if is_yes(cell) {
        Some(1)
    } else {
        is_no(cell).then_some(0)
    }
}

/// Drops an inferred quantity unless its cells are numbers, and adds a column of plus-ones if its meaning is clear.
fn choose_counts(
    columns: &mut Vec<Column>,
    headers: &StringRecord,
    lines: &[Line],
    mapping: &Mapping,
) -> Result<(), PlanErrors> {
    // Numbers such as `2E+00` are still counts. Without their column, every guest would get one ticket.
    let is_shortened = columns.iter().filter(|it| it.field == "quantity").any(|column| {
        let values = || lines.iter().map(|line| line.cell(column.index));
        values().any(|it| is_scientific(&it.to_lowercase()))
            && values().all(|it| cells::quantity(&it).is_none())
    });
    if !is_shortened {
        columns::confirm(columns, headers, || lines.iter().cloned(), None);
    }

    // A quantity may or may not include the plus-ones, so only the mapping can add them to it.
    if mapping.has("plusones") || columns.iter().any(|it| it.field == "quantity") {
        return Ok(());
    }
    let named = mapping.columns(headers)?;
    let found = headers.iter().enumerate().find(|&(index, header)| {
        is_plus_ones_header(header)
            && named.iter().all(|it| it.1 != index)
            && lines.iter().all(|line| plus_ones(&line.cell(index)).is_some())
    });
    columns.extend(found.map(|(index, _)| Column::new("plusones", headers, index, true)));
    Ok(())
}

fn read_quantity(stated: &str, stated_plus_ones: &str) -> Result<usize, String> {
    if is_scientific(&stated.to_lowercase())
        && let Some(reason) = corruption_reason(stated)
    {
        return Err(format!("the quantity '{}' {reason}", shown(stated)));
    }
    let quantity = if stated.is_empty() { Some(1) } else { cells::quantity(stated) };
    let Some(quantity @ 1..=ORDER_TICKETS_MAX) = quantity else {
        let stated = shown(stated);
        return Err(format!("'{stated}' is not a number of tickets from 1 to {ORDER_TICKETS_MAX}"));
    };

    let room = ORDER_TICKETS_MAX - quantity;
    let Some(more) = plus_ones(stated_plus_ones).filter(|&more| more <= room) else {
        let stated = shown(stated_plus_ones);
        return Err(format!("'{stated}' is not a number of plus-ones from 0 to {room}"));
    };
    Ok(quantity + more)
}

fn status(word: &str, column: &Column, quantity: usize, mapping: &Mapping) -> Option<Status> {
    mapping.status(word).or_else(|| Form::of(column).parse(word, quantity == 1))
}

fn read_guest(line: &Line, columns: &[Column], mapping: &Mapping) -> Result<Guest, String> {
    let cell = |field: &str| {
        let column = columns.iter().find(|it| it.field == field);
        column.map(|it| line.cell(it.index).into_owned()).unwrap_or_default()
    };
    let name = full_name(&cell("name"), &cell("firstname"), &cell("lastname"));
    let email = cell("email").to_lowercase();
    if email.is_empty() {
        if name.is_empty() {
            return Err("it has neither a name nor an email address".to_owned());
        }
        if is_among(SUMS, &plain(&name)) {
            return Err(format!("'{}' marks a line of sums", shown(&name)));
        }
        // Text that is copied from a chat may have Markdown's fences and rules.
        if name.starts_with("```") || plain(&name).is_empty() {
            return Err(format!("'{}' is not a name", shown(&name)));
        }
    }

    let quantity = read_quantity(&cell("quantity"), &cell("plusones"))?;
    for column in columns.iter().filter(|it| it.field == "status") {
        let word = line.cell(column.index);
        if matches!(
            status(&word, column, quantity, mapping),
            Some(Status::Cancelled | Status::Unpaid)
        ) {
            return Err(format!("'{}' is '{}'", shown(&column.header), shown(&word)));
        }
    }

    cells::buyer("name", &name)?;
    if !email.is_empty() {
        cells::buyer("email", &email)?;
    }
    Ok(Guest { name, email, quantity })
}

/// Warns of the guests whose status is unknown, unless the column is empty for all guests.
fn status_warning(column: &Column, listed: &[(Line, Guest)], mapping: &Mapping) -> Option<String> {
    if listed.iter().all(|(line, _)| line.cell(column.index).is_empty()) {
        return None;
    }
    let unknown = describe_cells(column, listed, |word, guest| {
        let agrees = Form::of(column) == Form::Worded && is_yes(word);
        !agrees && status(word, column, guest.quantity, mapping).is_none()
    })?;
    Some(format!(
        "{column} has no known status, but {unknown}. Such guests are listed; remove those who get no tickets."
    ))
}

/// Warns of the guests who have an entry in an unread column of plus-ones.
fn plus_ones_warning(column: &Column, listed: &[(Line, Guest)]) -> Option<String> {
    let entries = describe_cells(column, listed, |cell, _| !is_no(cell))?;
    Some(format!(
        "{column} is not read, but may say that a guest brings others: it has {entries}. Check the numbers of tickets."
    ))
}

/// Lists the values of the cells that `fit`, if there are any.
fn describe_cells(
    column: &Column,
    listed: &[(Line, Guest)],
    fits: impl Fn(&str, &Guest) -> bool,
) -> Option<String> {
    let mut values = Values::default();
    for (line, guest) in listed {
        let cell = line.cell(column.index);
        if fits(&cell, guest) {
            values.add(&cell, line.number);
        }
    }
    Some(values.describe(|_| true)).filter(|text| !text.is_empty())
}

/// Returns a guest for each line. Fails if no line has headers that are understood.
pub fn read(text: &str, mapping: &Mapping) -> Result<GuestList, PlanErrors> {
    let (table, mut columns) = Table::find(text, |headers| find(headers, mapping))?;
    let headers = table.headers();
    let lines = Vec::from_iter(table.checked_lines().take(LINES_MAX).flatten());
    choose_counts(&mut columns, headers, &lines, mapping)?;
    columns::check_rules(&columns, headers, mapping)?;

    let named = mapping.columns(headers)?;
    let is_unread = |&index: &usize| {
        !named.contains(&(IGNORE, index)) && columns.iter().all(|it| it.index != index)
    };
    let (unread_plus_ones, others): (Vec<usize>, Vec<usize>) = (0..headers.len())
        .filter(is_unread)
        .partition(|&index| is_plus_ones_header(&headers[index]));
    let names = columns.iter().filter(|it| TEXT_FIELDS.contains(&it.field)).map(|it| it.index);
    let mut unread = Unread::new(others.into_iter()).with_texts(names);

    let (mut listed, mut warnings) = (Vec::new(), Vec::new());
    if table.checked_lines().nth(LINES_MAX).is_some() {
        warnings.push(format!(
            "Only the first {LINES_MAX} guests are read. Add the others separately."
        ));
    }
    for line in table.checked_lines().take(LINES_MAX) {
        let guest = line.and_then(|line| {
            let guest = read_guest(&line, &columns, mapping).map_err(|why| (line.number, why))?;
            unread.observe(&line);
            Ok((line, guest))
        });
        match guest {
            Ok(guest) => listed.push(guest),
            Err((line, reason)) => warnings.push(format!("Line {line} is left out: {reason}.")),
        }
    }

    let statuses = columns.iter().filter(|it| it.field == "status");
    warnings.extend(statuses.filter_map(|column| status_warning(column, &listed, mapping)));
    for index in unread_plus_ones {
        let column = Column::new("plusones", headers, index, true);
        warnings.extend(plus_ones_warning(&column, &listed));
    }
    warnings.extend(unread.warnings(headers).map(|clause| format!("Column {clause}.")));

    let guests = listed.into_iter().map(|(_, guest)| guest).collect();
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

    /// Checks the guests, written as `Ines 2`, and a part of each warning.
    fn check(text: &str, mapping: &Mapping, expected: &[&str], causes: &[&str]) {
        let list = read(text, mapping).unwrap();
        let guests = list.guests.iter().map(|it| format!("{} {}", it.name, it.quantity));
        assert_eq!(Vec::from_iter(guests), expected, "{text}");

        assert_eq!(list.warnings.len(), causes.len(), "{:?}", list.warnings);
        for (warning, cause) in list.warnings.iter().zip(causes) {
            assert!(warning.contains(cause), "{warning}");
        }
    }

    #[test]
    fn sums_and_markdown_are_no_guests() {
        for (last_line, cause) in [
            ("Total,2,", "Line 4 is left out: 'Total' marks a line of sums"),
            ("Summe:,250,", "'Summe:' marks a line of sums"),
            ("```", "'```' is not a name"),
            ("---,,", "'---' is not a name"),
        ] {
            let text = format!("```csv\nName,Tickets,Status\nInes,2,Confirmed\n{last_line}\n");
            check(&text, &Mapping::default(), &["Ines 2"], &[cause]);
        }
        check("Name,Email\nSum,sum@example.org\n", &Mapping::default(), &["Sum 1"], &[]);
    }

    #[test]
    fn unknown_status_is_named_and_its_column_counts_as_read() {
        for (word, quoted) in [("maybe", "'maybe'"), ("", "nothing")] {
            let text = format!("Name,Status\nInes,confirmed\nOle,{word}\n");
            let cause = format!("Column B (Status) has no known status, but {quoted} in line 3");
            check(&text, &Mapping::default(), &["Ines 1", "Ole 1"], &[cause.as_str()]);
        }
        check("Name,Status\nInes,\n", &Mapping::default(), &["Ines 1"], &[]);
    }

    #[test]
    fn quantity_in_exponent_form_does_not_become_one_ticket() {
        let cause = "the quantity '2E+00' is a number that a spreadsheet has shortened";
        for header in ["Tickets", "Quantity"] {
            check(&format!("Name,{header}\nInes,2E+00\n"), &Mapping::default(), &[], &[cause]);
        }
    }

    #[test]
    fn plus_ones_get_tickets() {
        for header in ["Plus ones", "+1", "Begleitung"] {
            let text = format!("Name,{header}\nInes,1\nOle,2\nUma,\nBo,yes\nIda,0\n");
            let expected = ["Ines 2", "Ole 3", "Uma 1", "Bo 2", "Ida 1"];
            check(&text, &Mapping::default(), &expected, &[]);
        }
        let by_hand = Mapping::parse("plusones=With", FIELDS).unwrap();
        let text = "Name,Tickets,With\nInes,2,1\nOle,1,100\n";
        check(text, &by_hand, &["Ines 3"], &["'100' is not a number of plus-ones"]);
    }

    #[test]
    fn unclear_plus_ones_get_a_warning() {
        let causes = ["(Plus one) is not read, but may say that a guest brings others"];
        check("Name,Tickets,Plus one\nInes,2,1\n", &Mapping::default(), &["Ines 2"], &causes);
        check("Name,Plus one\nInes,Bo Lund\n", &Mapping::default(), &["Ines 1"], &causes);
    }

    #[test]
    fn line_of_a_guest_is_not_taken_for_headers() {
        assert!(read("Guest, 2\nInes, 1\n", &Mapping::default()).is_err());
    }
}
