//! Validation of fields that many requests share: strings, names, lists and timestamps.

use std::collections::BTreeSet;

use api_base::problem::Problem;
use api_base::time;

/// Maximum bytes of a name.
pub const NAME_BYTES_MAX: usize = 255;
/// Maximum bytes of a reason; the core has the same limit.
pub const REASON_BYTES_MAX: usize = 255;
/// Maximum bytes of a promotion or access code; the core has the same limit.
pub const CODE_BYTES_MAX: usize = 64;

/// Refuses a string that is blank or longer than `max` bytes.
pub fn check_text(field: &str, value: &str, max: usize) -> Result<(), Problem> {
    if value.trim().is_empty() {
        return Err(Problem::field(field, "must not be empty"));
    }
    check_length(field, value, max)
}

pub fn check_length(field: &str, value: &str, max: usize) -> Result<(), Problem> {
    if value.len() > max {
        return Err(Problem::field(field, format!("must be at most {max} bytes long")));
    }
    Ok(())
}

/// Checks an id from another system. Ids are compared exactly, and a query would lose outer spaces.
pub fn check_id(field: &str, value: &str, max: usize) -> Result<(), Problem> {
    check_text(field, value, max)?;
    if value.trim() != value || value.contains(char::is_control) {
        return Err(Problem::field(
            field,
            "must not have control characters, or spaces at its ends",
        ));
    }
    Ok(())
}

/// Checks the name of an event, venue or organisation. Names appear in emails and SMS, where a line
/// break could inject text that seems to come from the shop.
pub fn check_name(field: &str, value: &str) -> Result<(), Problem> {
    check_text(field, value, NAME_BYTES_MAX)?;
    if value.chars().any(char::is_control) {
        return Err(Problem::field(field, "must be one line, without control characters"));
    }
    Ok(())
}

/// Parses the name of a fee, tax or capacity. Line breaks become spaces.
pub fn parse_label(field: &str, value: &str) -> Result<String, Problem> {
    let label = without_controls(value);
    check_text(field, &label, NAME_BYTES_MAX)?;
    Ok(label)
}

/// Replaces each line break or other control character with a space.
pub fn without_controls(text: &str) -> String {
    text.replace("\r\n", " ").replace(char::is_control, " ")
}

/// Parses a list of at most `max` items. `read` gets each item with its field name, such as
/// `fees[2]`.
pub fn parse_list<T, U>(
    field: &str,
    given: &[T],
    max: usize,
    read: impl Fn(&str, &T) -> Result<U, Problem>,
) -> Result<Vec<U>, Problem> {
    if given.len() > max {
        return Err(Problem::field(field, format!("must have at most {max} items")));
    }
    given.iter().enumerate().map(|(index, new)| read(&format!("{field}[{index}]"), new)).collect()
}

/// Refuses a repeated name. `field` returns the field that has the name at an index.
pub fn check_unique<'a>(
    mut names: impl Iterator<Item = &'a String>,
    field: impl Fn(usize) -> String,
) -> Result<(), Problem> {
    let mut seen = BTreeSet::new();
    let duplicate = names.position(|name| !seen.insert(name));
    duplicate.map_or(Ok(()), |index| Err(Problem::field(&field(index), "must be unique")))
}

/// Parses an optional timestamp. The cluster stores a time that is not set as 0.
pub fn parse_time_or_zero(field: &str, text: Option<&str>) -> Result<u64, Problem> {
    text.map_or(Ok(0), |text| parse_time(field, text))
}

/// Parses a timestamp into Unix milliseconds.
pub fn parse_time(field: &str, text: &str) -> Result<u64, Problem> {
    time::parse(text)
        .ok_or_else(|| Problem::field(field, "must be a time such as 2026-12-31T19:30:00Z"))
}
