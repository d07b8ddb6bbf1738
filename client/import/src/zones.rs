//! Finds the time zone that a header such as `Start (ET)` names.
//!
//! Times are always read by the venue's clock. Abbreviations are ambiguous, so they only decide about a warning.

use jiff::tz::TimeZone;

use crate::names::is_among;

/// Names of zones in capitals. Those of winter and summer time mean the same, because people use them all year.
const NAMES: [(&str, &str); 10] = [
    ("UTC|GMT|ZULU", "UTC"),
    ("ET|EST|EDT|EASTERN", "America/New_York"),
    ("CT|CST|CDT|CENTRAL", "America/Chicago"),
    ("MT|MST|MDT|MOUNTAIN", "America/Denver"),
    ("PT|PST|PDT|PACIFIC", "America/Los_Angeles"),
    ("BST|UK|WET|WEST", "Europe/London"),
    ("CET|CEST|MEZ|MESZ", "Europe/Berlin"),
    ("EET|EEST", "Europe/Athens"),
    ("AET|AEST|AEDT", "Australia/Sydney"),
    ("JST|KST", "Asia/Tokyo"),
];
/// Names whose offset is not known here.
const OTHER_NAMES: &str = "IST|AST|ADT|AKST|AKDT|HST|MSK|SGT|HKT|NZST|NZDT|ACST|AWST|SAST|BRT";

/// A zone as a header writes it.
#[derive(Debug)]
pub(crate) struct NamedZone {
    pub(crate) name: String,
    /// `None` if the name does not tell the offset for certain.
    pub(crate) zone: Option<TimeZone>,
}

pub(crate) fn named_in(header: &str) -> Option<NamedZone> {
    for word in header.split([' ', '(', ')', '[', ']', ',']) {
        let capitals = word.to_uppercase();
        let has_offset = ["UTC+", "UTC-", "GMT+", "GMT-"].iter().any(|it| capitals.contains(it));
        let zone = if word.contains('/') { rowlock_zones::find(word).ok() } else { None };
        if has_offset || zone.is_some() {
            return Some(NamedZone { name: word.to_owned(), zone });
        }
    }

    header.split(|it: char| !it.is_alphabetic()).find_map(|word| {
        // The French `Date et heure` names no zone.
        if word == "et" && header.contains(" et ") {
            return None;
        }
        let capitals = word.to_uppercase();
        let known = NAMES.iter().find(|(names, _)| is_among(names, &capitals));
        let zone = known.and_then(|(_, name)| rowlock_zones::find(name).ok());
        (known.is_some() || is_among(OTHER_NAMES, &capitals))
            .then(|| NamedZone { name: word.to_owned(), zone })
    })
}
