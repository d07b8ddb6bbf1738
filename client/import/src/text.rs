//! Decodes the files of all imports.
//!
//! Never guesses an encoding: the same bytes are valid text in several of them, and wrong names would be printed on
//! tickets.

use std::str::FromStr;

use encoding_rs::{ISO_2022_JP, MACINTOSH, UTF_8, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};

use super::PlanErrors;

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

/// Decodes `bytes`. A byte order mark takes precedence over `encoding`; without either, the text is UTF-8.
pub fn decode(bytes: &[u8], encoding: Option<Encoding>) -> Result<String, PlanErrors> {
    if WORKBOOK_MARKS.iter().any(|mark| bytes.starts_with(mark)) {
        let what = "this is a workbook or an archive, not text; save the sheet as CSV in UTF-8";
        return Err(PlanErrors::one("", what));
    }

    let named = encoding.map_or(UTF_8, |Encoding(named)| named);
    let (text, used, has_errors) = named.decode(bytes);

    // This comes first, because UTF-16 without a byte order mark may be invalid UTF-8 too, and the encodings that the
    // next error suggests would not help.
    if let Some(at) = text.find('\0') {
        let what = "the text has a zero byte, so it is damaged, or UTF-16 without a byte order mark: name that with \
                    --encoding utf-16le (over HTTP: encoding=utf-16le), or save the file as UTF-8";
        return Err(PlanErrors::one(line_after(&text.as_bytes()[..at]), what));
    }

    // Almost any bytes are valid in an encoding such as windows-1252, so a wrong name would damage the letters silently.
    // A file that really has such an encoding is practically never valid UTF-8 too, except in the 7-bit ISO-2022-JP.
    if ![UTF_8, ISO_2022_JP].contains(&used)
        && str::from_utf8(bytes).is_ok_and(|as_utf8| as_utf8 != text && !as_utf8.contains('\0'))
    {
        let what = format!(
            "the text is UTF-8, and not {} as --encoding (over HTTP: encoding or charset) says; name utf-8 instead",
            used.name()
        );
        return Err(PlanErrors::one("", what));
    }

    if has_errors && used == UTF_8 {
        return Err(invalid_utf8_error(bytes));
    }
    if has_errors {
        let what = format!("the text is not {}, or it is cut off", used.name());
        return Err(PlanErrors::one("", what));
    }
    Ok(text.into_owned())
}

/// Refuses text that another program has decoded in the wrong encoding. A table inside JSON is decoded by its sender,
/// and tools such as `jq` silently replace the letters that they can't read.
pub(crate) fn check_intact(text: &str) -> Result<(), PlanErrors> {
    let find = |character: char, sign: &'static str| text.find(character).map(|at| (at, sign));
    let found = find('\0', "a zero byte")
        .or_else(|| find(char::REPLACEMENT_CHARACTER, "\u{fffd} in place of a letter"));
    let Some((at, sign)) = found else { return Ok(()) };

    let what = format!(
        "the text has {sign}, so a program has read it in the wrong encoding; save the original as CSV in UTF-8, or \
         correct each such cell"
    );
    Err(PlanErrors::one(line_after(&text.as_bytes()[..at]), what))
}

/// Names the line in which `before` ends. Lines may end in a line feed, a carriage return or both.
fn line_after(before: &[u8]) -> String {
    let count = |end: u8| before.iter().filter(|&&byte| byte == end).count();
    format!("line {}", count(b'\n').max(count(b'\r')) + 1)
}

/// Returns the error for invalid UTF-8. It names the line, and shows how the cell reads in each encoding that
/// spreadsheets commonly use.
fn invalid_utf8_error(bytes: &[u8]) -> PlanErrors {
    let wrong = std::str::from_utf8(bytes).map_or_else(|error| error.valid_up_to(), str::len);
    let (before, after) = bytes.split_at(wrong);
    let is_end = |byte: &u8| matches!(byte, b',' | b';' | b'\t' | b'"' | b'\n' | b'\r');
    let from = before.iter().rev().take(SHOWN_BYTES).take_while(|byte| !is_end(byte)).count();
    let to = after.iter().take(SHOWN_BYTES).take_while(|byte| !is_end(byte)).count();
    let cell = &bytes[wrong - from..wrong + to];
    let readings = [WINDOWS_1252, WINDOWS_1250, WINDOWS_1251, MACINTOSH].map(|encoding| {
        let (text, _) = encoding.decode_without_bom_handling(cell);
        format!("{:?} in {}", text.trim(), encoding.name())
    });
    let what = format!(
        "the text is not UTF-8. It says {}: name one with --encoding NAME (over HTTP: encoding=NAME), or save the file as UTF-8",
        readings.join(", ")
    );
    PlanErrors::one(line_after(before), what)
}

#[cfg(test)]
mod tests;
