//! Decodes text files from any program: UTF-8, UTF-16 as spreadsheets write it, or a named encoding.
//!
//! Never guesses between single-byte encodings: the same bytes are valid text in each of them, and wrong names would
//! be printed on tickets.

use std::str::FromStr;

use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};

use super::PlanErrors;

/// Number of leading bytes that are examined to detect UTF-16.
const SAMPLE_BYTES: usize = 4_096;
/// Maximum number of bytes that an error message shows on each side of an invalid byte.
const SHOWN_BYTES: usize = 24;
/// The first bytes of zip archives, such as xlsx and ods files, and of Excel's older format.
const WORKBOOK_MARKS: [&[u8]; 2] = [b"PK\x03\x04", b"\xd0\xcf\x11\xe0\xa1\xb1"];

/// A text encoding, parsed from its WHATWG label, such as `windows-1252`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(&'static encoding_rs::Encoding);

impl FromStr for Encoding {
    type Err = String;
    fn from_str(name: &str) -> Result<Self, String> {
        encoding_rs::Encoding::for_label_no_replacement(name.as_bytes()).map(Self).ok_or_else(
            || {
                format!(
                    "'{name}' is not a known encoding; examples are windows-1252 (western Europe), \
                     windows-1250 (central Europe), windows-1251 (Cyrillic), shift_jis, gbk"
                )
            },
        )
    }
}

/// Decodes `bytes`. A byte order mark takes precedence over `encoding`; without either, the text is UTF-8 or UTF-16.
pub fn decode(bytes: &[u8], encoding: Option<Encoding>) -> Result<String, PlanErrors> {
    if WORKBOOK_MARKS.iter().any(|mark| bytes.starts_with(mark)) {
        let what = "this is a workbook or an archive, not text; save the sheet as CSV in UTF-8";
        return Err(PlanErrors::one("", what));
    }
    let marked = encoding_rs::Encoding::for_bom(bytes);
    let found = marked.map(|(found, _)| found).or_else(|| detect_utf16(bytes));
    let chosen = found.or(encoding.map(|Encoding(named)| named)).unwrap_or(UTF_8);
    let text = &bytes[marked.map_or(0, |(_, length)| length)..];
    match chosen.decode_without_bom_handling_and_without_replacement(text) {
        // Lines of old Macs end in a carriage return alone.
        Some(text) if text.contains('\r') && !text.contains('\n') => Ok(text.replace('\r', "\n")),
        Some(text) => Ok(text.into_owned()),
        None if chosen == UTF_8 => Err(invalid_utf8_error(text)),
        None => {
            let what = format!("the text is not {}, or it is cut off", chosen.name());
            Err(PlanErrors::one("", what))
        }
    }
}

/// Detects UTF-16 without a byte order mark. In UTF-16, every other byte of Latin letters and commas is zero.
fn detect_utf16(bytes: &[u8]) -> Option<&'static encoding_rs::Encoding> {
    let sample = &bytes[..bytes.len().min(SAMPLE_BYTES)];
    let zeros = |first: usize| sample.iter().skip(first).step_by(2).filter(|&&b| b == 0).count();
    // Require zeros in only a tenth of the high bytes, because names may be in Chinese. A stray zero indicates
    // corruption, not UTF-16.
    let are_many = |zeros: usize| zeros * 20 >= sample.len();
    match (zeros(0), zeros(1)) {
        (0, high) if high > 0 && are_many(high) => Some(UTF_16LE),
        (high, 0) if high > 0 && are_many(high) => Some(UTF_16BE),
        _ => None,
    }
}

/// Returns the error for invalid UTF-8. It names the line, and shows how the cell reads in each encoding that
/// spreadsheets commonly use.
fn invalid_utf8_error(bytes: &[u8]) -> PlanErrors {
    let wrong = std::str::from_utf8(bytes).map_or_else(|error| error.valid_up_to(), str::len);
    let (before, after) = bytes.split_at(wrong);
    let line = before.iter().filter(|&&byte| byte == b'\n').count() + 1;
    let is_end = |byte: &u8| matches!(byte, b',' | b';' | b'\t' | b'"' | b'\n' | b'\r');
    let from = before.iter().rev().take(SHOWN_BYTES).take_while(|byte| !is_end(byte)).count();
    let to = after.iter().take(SHOWN_BYTES).take_while(|byte| !is_end(byte)).count();
    let cell = &bytes[wrong - from..wrong + to];
    let readings = [WINDOWS_1252, WINDOWS_1250, WINDOWS_1251].map(|encoding| {
        let (text, _) = encoding.decode_without_bom_handling(cell);
        format!("{:?} in {}", text.trim(), encoding.name())
    });
    let what = format!(
        "the text is not UTF-8. It says {}: name one with --encoding NAME (over HTTP: encoding=NAME), or save the file as UTF-8",
        readings.join(", ")
    );
    PlanErrors::one(format!("line {line}"), what)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "Block;Reihe\nSüd;Größe\n";

    #[test]
    fn utf16_is_read_with_and_without_its_mark() {
        for mark in ["", "\u{feff}"] {
            let units: Vec<u16> = mark.encode_utf16().chain(TEXT.encode_utf16()).collect();
            let little: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
            let big: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
            assert_eq!(decode(&little, None).as_deref(), Ok(TEXT));
            assert_eq!(decode(&big, None).as_deref(), Ok(TEXT));
            let cut = decode(&little[..little.len() - 1], None).expect_err("half a letter");
            assert_eq!(cut.to_string(), "the text is not UTF-16LE, or it is cut off");
        }
        assert_eq!(decode(format!("\u{feff}{TEXT}").as_bytes(), None).as_deref(), Ok(TEXT));
        assert_eq!(decode(TEXT.replace('\n', "\r").as_bytes(), None).as_deref(), Ok(TEXT));
    }

    #[test]
    fn one_byte_a_letter_is_read_once_the_encoding_is_named() {
        let bytes = b"Block;Reihe\nS\xfcd;Gr\xf6\xdfe\n";
        let error = decode(bytes, None).expect_err("not UTF-8").to_string();
        assert!(
            error.starts_with("line 2: the text is not UTF-8. It says \"Süd\" in windows-1252")
        );
        assert!(error.contains("\"Sьd\" in windows-1251"), "{error}");
        let named = "windows-1252".parse().expect("an encoding");
        assert_eq!(decode(bytes, Some(named)).as_deref(), Ok(TEXT));
        assert!("klingon".parse::<Encoding>().expect_err("none").contains("windows-1252 (western"));
    }
}
