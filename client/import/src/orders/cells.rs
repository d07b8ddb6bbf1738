//! Checks the cells of an order list that hold order numbers, barcodes and buyers. Each error is a whole
//! clause, with a way out.

use crate::cell::{corruption_reason, is_digits, is_formula_error, strip_zero_fraction};
use crate::table::shown;

pub(super) const NUMBER_BYTES_MAX: usize = 100;
/// Longest barcode. Doors send no longer codes.
pub(super) const BARCODE_BYTES_MAX: usize = 512;
/// Digits that a spreadsheet keeps of a number. It replaces the others by zeros.
pub(super) const SPREADSHEET_DIGITS: usize = 15;
const NAME_CHARS_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 254;
const PHONE_BYTES_MAX: usize = 20;
const ADDRESS_CHARS_MAX: usize = 500;
const ADDRESS_LINES_MAX: usize = 8;

/// Returns true for `4.00638E12`, `12345.0` and `4,006,381,333,931`.
fn is_formatted_number(text: &str) -> bool {
    let parts: Vec<&str> = text.split(['.', ',']).collect();
    let is_exponent = |fraction: &str| {
        fraction
            .split_once(['e', 'E'])
            .is_some_and(|(a, b)| is_digits(a) && b.len() <= 2 && is_digits(b))
    };
    match parts.as_slice() {
        [whole, fraction] => {
            strip_zero_fraction(text).is_some()
                || (whole.len() == 1 && is_digits(whole) && is_exponent(fraction))
        }
        [first, groups @ ..] => {
            let is_group = |group: &&str| group.len() == 3 && is_digits(group);
            first.len() <= 3
                && is_digits(first)
                && !groups.is_empty()
                && groups.iter().all(is_group)
        }
        [] => false,
    }
}

/// Checks an order number or a barcode, which must be exactly as the other system wrote it.
pub(super) fn identifier(text: &str, bytes_max: usize) -> Result<(), String> {
    let reason = if text.len() > bytes_max {
        return Err(format!("'{}' is longer than {bytes_max} bytes", shown(text)));
    } else if text.contains(char::is_control) {
        "has a line break or a control character; look for a missing quote"
    } else if text.starts_with('\'') {
        "begins with the apostrophe that marks text in a spreadsheet; remove it"
    } else if corruption_reason(text).is_some() || is_formatted_number(text) {
        "was changed by a spreadsheet or an export; export the file again, and keep this column as text"
    } else {
        return Ok(());
    };
    Err(format!("'{}' {reason}", shown(text)))
}

/// Returns the digits of a long numeric barcode that a spreadsheet would have replaced by zeros.
pub(super) fn digits_at_risk(barcode: &str) -> &str {
    barcode.get(SPREADSHEET_DIGITS..).filter(|_| is_digits(barcode)).unwrap_or_default()
}

pub(super) fn quantity(text: &str) -> Option<usize> {
    // `1.000` may be a thousand.
    strip_zero_fraction(text).filter(|_| !text.ends_with("000")).unwrap_or(text).parse().ok()
}

fn is_email(text: &str) -> bool {
    let Some((user, domain)) = text.split_once('@') else { return false };
    let is_made_of = |part: &str, signs: &str| {
        !part.is_empty() && part.chars().all(|it| it.is_alphanumeric() || signs.contains(it))
    };
    let is_label = |label: &str| is_made_of(label, "-") && label.trim_matches('-') == label;
    user.len() <= 64
        && user.split('.').all(|atom| is_made_of(atom, "!#$%&'*+-/=?^_`{|}~"))
        && domain.split('.').all(is_label)
        && domain.rsplit_once('.').is_some_and(|(_, last)| !is_digits(last))
}

/// Checks a buyer's `name`, `email`, `phone` or `address` against the limits that hold for every buyer.
pub(super) fn buyer(field: &str, text: &str) -> Result<(), String> {
    let (is_good, wanted) = match field {
        "name" => (
            text.chars().count() <= NAME_CHARS_MAX
                && text.len() <= TEXT_BYTES_MAX
                && !text.contains(char::is_control),
            "a name of one line and at most 100 characters",
        ),
        "email" => (
            text.len() <= TEXT_BYTES_MAX && is_email(text),
            "an email address such as anna@example.org",
        ),
        "phone" => (
            text.len() <= PHONE_BYTES_MAX
                && text.chars().all(|it| it.is_ascii_digit() || " +-()./".contains(it)),
            "a phone number of at most 20 characters",
        ),
        _ => (
            text.chars().count() <= ADDRESS_CHARS_MAX
                && text.len() <= 2 * ADDRESS_CHARS_MAX
                && text.lines().count() <= ADDRESS_LINES_MAX
                && !text.contains(|it: char| it.is_control() && it != '\n'),
            "an address of at most 8 lines and 500 characters",
        ),
    };
    if is_good && !is_formula_error(text) {
        return Ok(());
    }
    Err(format!(
        "'{}' is not {wanted}; correct or clear the cell, or map {field}=- to skip the column",
        shown(text)
    ))
}
