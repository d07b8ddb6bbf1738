//! Cleans and parses the text of a CSV cell, and detects values that a spreadsheet has corrupted.

use std::borrow::Cow;
use std::collections::BTreeSet;

use icu_normalizer::ComposingNormalizerBorrowed;

/// Maximum number of bytes of a cell that a message quotes.
const SHOWN_BYTES_MAX: usize = 60;
/// Placeholders that programs write for a missing value.
const NOTHING: &str = "n/a|nan|null|none|undefined|inf|infinity|-inf";

/// Stands for a workbook's cell that is covered by a merged one. It has the form of a formula's error, so it is refused
/// wherever the cell is used.
pub const MERGED: &str = "#MERGED!";
pub(super) const MERGED_REASON: &str =
    "is part of a merged cell; unmerge it, and write the value into each cell";

/// Normalises a cell's text to NFC, collapses whitespace and removes invisible characters. Line breaks are preserved,
/// because a line break in a label reveals a missing quote.
pub(super) fn clean(text: &str) -> Cow<'_, str> {
    let text = text.trim();
    // Unwrap `="007"`, a notation that stops spreadsheets from converting text to a number.
    let text = text.strip_prefix("=\"").and_then(|it| it.strip_suffix('"')).unwrap_or(text);
    let is_plain = text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic());
    if is_plain && !text.contains("  ") {
        return Cow::Borrowed(text);
    }
    let mut clean = String::with_capacity(text.len());
    for letter in ComposingNormalizerBorrowed::new_nfc().normalize(text).chars() {
        match letter {
            '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | '\u{feff}' => {}
            '\n' | '\r' => clean.push(letter),
            // Convert full-width characters, which Japanese keyboards produce, to ASCII.
            '！'..='～' => clean.extend(char::from_u32(u32::from(letter) - 0xfee0)),
            letter if letter.is_whitespace() => {
                if !clean.is_empty() && !clean.ends_with(' ') {
                    clean.push(' ');
                }
            }
            letter => clean.push(letter),
        }
    }
    clean.truncate(clean.trim_end().len());
    Cow::Owned(clean)
}

/// Shortens a text for a message, so that messages stay small whatever the file contains.
pub fn shown(text: &str) -> Cow<'_, str> {
    cut(text, SHOWN_BYTES_MAX)
}

pub(super) fn cut(text: &str, bytes_max: usize) -> Cow<'_, str> {
    if text.len() <= bytes_max {
        return Cow::Borrowed(text);
    }
    Cow::Owned(format!("{}…", &text[..text.floor_char_boundary(bytes_max)]))
}

/// Returns true for the text that spreadsheets show for a formula that failed, such as `#DIV/0!` or `Err:502`.
pub(super) fn is_formula_error(text: &str) -> bool {
    let Some(name) = text.strip_prefix('#') else {
        return text.strip_prefix("Err:").is_some_and(is_digits);
    };
    let is_code =
        name.ends_with(['!', '?']) && !name.contains(|it: char| it.is_lowercase() || it == ' ');
    let is_too_wide = !name.is_empty() && name.bytes().all(|byte| byte == b'#');
    is_code || is_too_wide || matches!(name, "N/A" | "N/D" | "NV" | "N/V")
}

/// Returns the reason if a label looks corrupted by a spreadsheet or an export, and `None` if it looks intact.
pub fn corruption_reason(text: &str) -> Option<&'static str> {
    if text == MERGED {
        return Some(MERGED_REASON);
    }
    let small = text.to_lowercase();
    if is_formula_error(&text.to_uppercase())
        || is_formula_error(text)
        || NOTHING.split('|').any(|nothing| nothing == small)
    {
        return Some("is an error value from a formula or an export; replace it with the label");
    }
    if is_scientific(&small) {
        return Some("is a number that a spreadsheet has shortened: format the column as text");
    }
    None
}

/// Returns true for a number in scientific notation, such as `1e+05` or `1,2e+05`.
pub(super) fn is_scientific(small: &str) -> bool {
    let Some((number, power)) = small.split_once("e+").or_else(|| small.split_once("e-")) else {
        return false;
    };
    is_number(number) && is_digits(power)
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn is_number(text: &str) -> bool {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, "0"));
    is_digits(whole) && is_digits(fraction)
}

/// Returns `12` for `12.0` or `12,0`, and `None` for other text. Some programs write integers this way if their column
/// has an empty cell.
pub(super) fn strip_zero_fraction(text: &str) -> Option<&str> {
    let (whole, fraction) = text.split_once(['.', ','])?;
    let is_whole = is_digits(whole) && !fraction.is_empty() && fraction.bytes().all(|b| b == b'0');
    is_whole.then_some(whole)
}

/// Returns true for a number with a non-zero fraction, such as `1.5`.
pub(super) fn has_fraction(text: &str) -> bool {
    is_number(text) && text.contains(['.', ',']) && strip_zero_fraction(text).is_none()
}

/// Parses an ascending range such as `1-12` into its first and last number.
pub(super) fn parse_range(text: &str) -> Option<(u64, u64)> {
    let (first, last) = text.split_once(['-', '–', '—'])?;
    let (first, last) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
    (first < last).then_some((first, last))
}

/// Returns a number's separator if it can only be a decimal separator. For example, it is one in `1.5`, but may
/// separate thousands in `1.500`.
pub(super) fn decimal_separator(text: &str) -> Option<char> {
    let sign = text.chars().find(|letter| matches!(letter, '.' | ','))?;
    let (whole, fraction) = text.split_once(sign)?;
    let whole = whole.trim_start_matches('-');
    let may_be_thousands = fraction.len() == 3 && whole.len() <= 3 && whole != "0";
    (is_digits(whole) && is_digits(fraction) && !may_be_thousands).then_some(sign)
}

/// Parses a length in millimetres. `signs` are the decimal separators found in other cells of the list. They resolve
/// ambiguous numbers such as `1.500`.
pub(super) fn parse_decimal(text: &str, signs: &BTreeSet<char>) -> Result<f64, &'static str> {
    let mut found = text.chars().filter(|letter| matches!(letter, '.' | ','));
    if let Some(sign) = found.next()
        && (found.next().is_some() || (!signs.contains(&sign) && decimal_separator(text).is_none()))
    {
        return Err("has an ambiguous thousands or decimal separator: write a whole number");
    }
    text.replace(',', ".").parse().map_err(|_| "is not a position in millimetres")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dates::is_converted_range;

    #[test]
    fn text_that_looks_the_same_is_the_same() {
        for same in [" Loge Süd", "Loge\u{a0}Süd", "Loge  Su\u{308}d\u{200b}", "=\"Loge Süd\""] {
            assert_eq!(clean(same), "Loge Süd", "{same:?}");
        }
        assert_eq!(clean("two\nlines"), "two\nlines");
        assert_eq!(clean("西　Ａ１"), "西 A1");
    }

    #[test]
    fn what_spreadsheets_spoil_is_known() {
        for bad in ["#DIV/0!", "#WERT!", "#NAME?", "#N/A", "####", "NaN", "1E+01", "1,2E+05"] {
            assert!(corruption_reason(bad).is_some(), "{bad}");
        }
        for good in ["#1", "#", "1E1", "E+1", "NA", "12", "A!"] {
            assert_eq!(corruption_reason(good), None, "{good}");
        }
        for date in ["12-Jan", "Jan 12", "01. Dez", "3-Mär", "2027-01-12"] {
            assert!(is_converted_range(date), "{date}");
        }
        for label in ["12", "A-12", "Mar", "12-A", "12-Marble"] {
            assert!(!is_converted_range(label), "{label}");
        }
    }

    #[test]
    fn decimals_have_a_point_or_a_comma() {
        for (text, mm) in
            [("-1,5", -1.5), ("0,125", 0.125), ("400.25", 400.25), ("1234.567", 1234.567)]
        {
            assert_eq!(parse_decimal(text, &BTreeSet::new()), Ok(mm), "{text}");
        }
        assert_eq!(parse_decimal("1,234", &BTreeSet::from([','])), Ok(1.234));
        parse_decimal("1.234", &BTreeSet::from([','])).expect_err("a thousand");
        for wrong in ["1,234", "1.234", "1.234,5", "1,2,3", "1,", ",5", "x"] {
            parse_decimal(wrong, &BTreeSet::new()).expect_err(wrong);
        }
    }
}
