//! Checks texts and times that many requests have, and the length of texts.

use api_base::problem::Problem;
use api_base::time;

/// Bytes of a name.
pub(crate) const NAME_BYTES_MAX: usize = 255;
/// Bytes of a reason; the core has the same bound.
pub(crate) const REASON_BYTES_MAX: usize = 255;
/// Bytes of a promotion's or an access code; the core has the same bound.
pub(crate) const CODE_BYTES_MAX: usize = 64;

/// Refuses a text that is empty, or longer than `max` bytes.
pub(crate) fn text(field: &str, value: &str, max: usize) -> Result<(), Problem> {
    if value.trim().is_empty() {
        return Err(Problem::field(field, "must not be empty"));
    }
    if value.len() > max {
        return Err(Problem::field(field, format!("may have {max} bytes")));
    }
    Ok(())
}

/// Checks the name of an event, a place or an organisation. Names are in emails and text messages: with line breaks, a
/// name could add text that seems to come from the shop.
pub(crate) fn name(field: &str, value: &str) -> Result<(), Problem> {
    text(field, value, NAME_BYTES_MAX)?;
    if value.chars().any(char::is_control) {
        return Err(Problem::field(field, "must be one line, without control characters"));
    }
    Ok(())
}

/// Reads a list of at most `most` things. `read` gets the name of each in the request, such as `fees[2]`.
pub(crate) fn each<T, U>(
    field: &str,
    given: &[T],
    most: usize,
    read: impl Fn(&str, &T) -> Result<U, Problem>,
) -> Result<Vec<U>, Problem> {
    if given.len() > most {
        return Err(Problem::field(field, format!("may have {most}")));
    }
    given.iter().enumerate().map(|(index, new)| read(&format!("{field}[{index}]"), new)).collect()
}

/// Reads a required time.
pub(crate) fn moment(field: &str, text: &str) -> Result<u64, Problem> {
    time::parse(text)
        .ok_or_else(|| Problem::field(field, "must be a time such as 2026-12-31T19:30:00Z"))
}
