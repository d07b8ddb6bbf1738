//! One pass over a JSON text before it is parsed: how deep it nests, how many values it has, and whether a string or
//! number in it is a card number. It never stores or reports a value.

use crate::cards;
use crate::rules::{Cards, ValueLimit};

/// Greatest depth to which a body may nest.
pub(super) const DEPTH_MAX: usize = 32;
/// Longest string, except for tables and for values of plain ASCII, such as a picture that an editor has embedded in a
/// plan. The parser's errors quote a string in full, and escape other characters to six times their size.
pub(super) const STRING_BYTES_MAX: usize = 1 << 20;
/// The members of a body that have a whole CSV file.
const TABLES: [&str; 3] = ["seatList", "orderList", "table"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Found {
    TooDeep,
    TooManyValues,
    TooManyItems,
    StringTooLong,
    /// The path to the value, such as `["seats", "[0]", "row"]`.
    CardNumber(Vec<String>),
}

/// A list or object that the scan has entered.
#[derive(Clone, Copy, Default)]
struct Level<'a> {
    is_object: bool,
    /// Number of items so far, with the current one.
    items: usize,
    /// The name of an object's current member, once it was read.
    name: Option<&'a str>,
}

/// Returns the path to the current value. It ends before a name that is not safe to show.
fn path_of(levels: &[Level<'_>]) -> Vec<String> {
    let step = |level: &Level<'_>| match level.name {
        Some(name) => cards::is_safe_to_show(name).then(|| name.to_owned()),
        None if level.is_object => None,
        None => Some(format!("[{}]", level.items - 1)),
    };
    // The first level stands for the text around the body's value.
    levels.iter().skip(1).map_while(step).collect()
}

pub(super) fn scan(text: &str, cards: Cards, limit: ValueLimit) -> Result<(), Found> {
    let bytes = text.as_bytes();
    let (mut depth, mut at) = (0_usize, 0);
    // The previous string, and where it ended.
    let (mut previous, mut previous_end) = ("", 0);
    // A value follows each opening bracket and each comma, so an empty list or object counts as having one.
    let mut values = 0;
    let mut levels = [Level::default(); DEPTH_MAX + 1];

    while at < bytes.len() {
        match bytes[at] {
            b'{' | b'[' => {
                depth += 1;
                if depth > DEPTH_MAX {
                    return Err(Found::TooDeep);
                }
                levels[depth] = Level { is_object: bytes[at] == b'{', items: 1, name: None };
                values += 1;
                at += 1;
            }
            b',' => {
                levels[depth].items += 1;
                levels[depth].name = None;
                if levels[depth].items > limit.items {
                    return Err(Found::TooManyItems);
                }
                values += 1;
                at += 1;
            }
            b'}' | b']' => {
                depth = depth.saturating_sub(1);
                at += 1;
            }
            b'"' => {
                let start = at + 1;
                at = end_of_string(bytes, start);
                let raw = text.get(start..at.min(text.len())).unwrap_or("");
                let is_value =
                    || text.get(previous_end..start - 1).is_some_and(|gap| gap.trim() == ":");
                if raw.len() > STRING_BYTES_MAX {
                    let is_table = depth == 1 && TABLES.contains(&previous);
                    if !(is_value() && (is_table || is_plain(raw))) {
                        return Err(Found::StringTooLong);
                    }
                }

                // Some countries' tax numbers always pass Luhn's check.
                let is_tax_id = depth == 1 && previous == "taxId";
                let is_exempt_id = matches!(
                    (cards, previous),
                    (Cards::OutsideCodes, "code")
                        | (Cards::OutsideIds, "customer" | "reference" | "intent")
                        | (
                            Cards::OutsideResults,
                            "id" | "intent" | "key" | "reason" | "state" | "url"
                        )
                );
                let is_exempt = (is_tax_id || is_exempt_id) && is_value();
                if !is_exempt && matches_card_number(raw, cards) {
                    return Err(Found::CardNumber(path_of(&levels[..=depth])));
                }

                let level = &mut levels[depth];
                if level.is_object && level.name.is_none() {
                    level.name = Some(raw);
                }
                at += 1;
                (previous, previous_end) = (raw, at);
            }
            digit if digit.is_ascii_digit() => {
                let start = at;
                while bytes.get(at).is_some_and(|byte| byte.is_ascii_digit() || *byte == b'.') {
                    at += 1;
                }
                let number = text.get(start..at).unwrap_or("");
                let checks_numbers = cards != Cards::Whole;
                if checks_numbers && cards::is_card_number(number) {
                    return Err(Found::CardNumber(path_of(&levels[..=depth])));
                }
            }
            _ => at += 1,
        }
    }

    if values > limit.total { Err(Found::TooManyValues) } else { Ok(()) }
}

fn is_plain(raw: &str) -> bool {
    raw.is_ascii() && !raw.contains('\\') && !raw.contains('\x7f')
}

/// Returns the index of the quote that ends the string, or of the text's end.
fn end_of_string(bytes: &[u8], mut at: usize) -> usize {
    while at < bytes.len() {
        match bytes[at] {
            b'\\' => at += 2,
            b'"' => return at,
            _ => at += 1,
        }
    }
    bytes.len()
}

fn matches_card_number(raw: &str, cards: Cards) -> bool {
    // Unescaping a table would take three copies of it.
    if cards == Cards::Whole && raw.len() > STRING_BYTES_MAX {
        return false;
    }

    let is_match = |text: &str| match cards {
        Cards::Within | Cards::OutsideCodes | Cards::OutsideIds | Cards::OutsideResults => {
            cards::contains_card_number(text)
        }
        Cards::Whole => cards::is_card_number(text),
    };
    if !raw.contains('\\') {
        return raw.len() >= 13 && is_match(raw);
    }
    // Escapes may hide digits.
    serde_json::from_str::<String>(&format!("\"{raw}\"")).is_ok_and(|text| is_match(&text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scan_finds_deep_nesting_and_card_numbers() {
        let scan = |text: &str, cards| scan(text, cards, ValueLimit::USUAL);
        let card_at = |path: &str| {
            Err::<(), _>(Found::CardNumber(path.split(' ').map(str::to_owned).collect()))
        };
        let deep = format!("{}{}", "[".repeat(33), "]".repeat(33));
        assert_eq!(scan(&deep, Cards::Within), Err(Found::TooDeep));
        let nested = r#"{"a":{"b":["x","4242 4242 4242 4242"]}}"#;
        assert_eq!(scan(nested, Cards::Within), card_at("a b [1]"));
        let result = r#"{"url":"/?4242424242424242","goal":"4242424242424242"}"#;
        assert_eq!(scan(result, Cards::OutsideResults), card_at("goal"));
        let escaped = "{\"a\":\"\\u0034242424242424242\"}";
        assert_eq!(scan(escaped, Cards::Within), card_at("a"));
        let number = r#"{"card":4242424242424242}"#;
        assert_eq!(scan(number, Cards::Within), card_at("card"));
        let plain = r#"{"a":"say \"hi\"","n":500.00,"b":[1,2,{"c":null}]}"#;
        assert_eq!(scan(plain, Cards::Within), Ok(()));
        let barcode = r#"{"scans":[{"code" : "4242424242424242"}]}"#;
        assert_eq!(scan(barcode, Cards::OutsideCodes), Ok(()));
        let door = r#"{"code":"1","door":"4242424242424242"}"#;
        assert_eq!(scan(door, Cards::OutsideCodes), card_at("door"));
        let list = r#"["code","4242424242424242"]"#;
        assert_eq!(scan(list, Cards::OutsideCodes), card_at("[1]"));
        assert_eq!(scan(r#"{"a":"broken"#, Cards::Within), Ok(()));
    }
}
