//! Compares headers and other names with known words, and lists names in messages.

use csv::StringRecord;

use crate::cell::shown;

/// Maximum number of names that a message lists.
const LISTED_MAX: usize = 20;

/// Lists names in quotes for a message. Long lists and long names are cut.
pub(crate) fn list<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    let first = names.by_ref().take(LISTED_MAX).map(|name| format!("'{}'", shown(name)));
    let first = first.collect::<Vec<_>>().join(", ");
    match names.count() {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

pub(crate) fn list_headers(headers: &StringRecord) -> String {
    if headers.is_empty() {
        return "the list is empty".to_owned();
    }
    format!("the columns are {}", list(headers.iter()))
}

/// Returns the form in which headers are compared: lower case, without spaces or punctuation. `Seat-No.` becomes
/// `seatno`.
pub fn plain(text: &str) -> String {
    let kept =
        |letter: &char| letter.is_alphanumeric() || matches!(letter, '✓' | '✔' | '☑' | '✗' | '☐');
    text.chars().filter(kept).flat_map(char::to_lowercase).collect()
}

/// Returns true if `word` is in `words`, which is a list separated by `|`.
pub fn is_among(words: &str, word: &str) -> bool {
    words.split('|').any(|known| known == word)
}
