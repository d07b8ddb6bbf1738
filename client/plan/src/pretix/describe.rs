//! Names of rows and seats in words, where these say more than the numbers.

use rowlock_proto::seat_map::SeatMap;

use crate::table::{is_among, plain};
use crate::words::{self, Headers};
use crate::{PlanErrors, labels};

/// A row whose words say more than its numbers.
#[derive(Debug)]
pub(super) struct Described {
    pub(super) section: usize,
    pub(super) row: usize,
    pub(super) label: String,
    pub(super) seats: Vec<String>,
}

/// `pattern` with the number in it, and without the word that every page puts before it: `Box 1`, and the `1` of
/// `Row 1`.
pub(super) fn row(pattern: Option<&str>, number: &str) -> String {
    describe(pattern, number, &words::ROW)
}

/// The same for a seat.
pub(super) fn seat(pattern: Option<&str>, number: &str) -> String {
    describe(pattern, number, &words::SEAT)
}

fn describe(pattern: Option<&str>, number: &str, known: &Headers) -> String {
    let text = pattern.unwrap_or_default().replace("%s", number);
    let is_said = |word: &&str| {
        let word = plain(word);
        !is_among(known.first, &word) && !is_among(known.others, &word)
    };
    let rest: Vec<_> = text.split_whitespace().filter(is_said).collect();
    if rest.is_empty() { number.to_owned() } else { rest.join(" ") }
}

/// Names rows and seats by their words. False if the names would no longer be unique: then they keep their numbers.
pub(super) fn rename(map: &mut SeatMap, rows: &[Described]) -> bool {
    let mut renamed = map.clone();
    let mut errors = PlanErrors::default();
    for described in rows {
        let section = renamed.sections.get_mut(described.section);
        let Some(row) = section.and_then(|it| it.rows.get_mut(described.row)) else { continue };
        labels::check_text(&described.label, "row_label", "", &mut errors);
        row.label.clone_from(&described.label);
        for (seat, label) in row.seats.iter_mut().zip(&described.seats) {
            labels::check_text(label, "seat_label", "", &mut errors);
            seat.label.clone_from(label);
        }
    }
    labels::check_seat_labels(&renamed, &mut errors);
    let is_good = errors.is_empty();
    if is_good {
        *map = renamed;
    }
    is_good
}
