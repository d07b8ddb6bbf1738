//! Applies a plan's `row_label` and `seat_label` patterns, such as `Box %s`, where they add something to the plain
//! numbers.

use rowlock_proto::seat_map::{SeatMap, TEXT_MAX};

use crate::table::{is_among, plain};
use crate::words::{self, Headers};
use crate::{PlanErrors, labels};

/// The descriptive labels of a row and its seats, which are to replace their numbers. One that would be too long is `None`.
#[derive(Debug)]
pub(super) struct Described {
    pub(super) section: usize,
    pub(super) row: usize,
    pub(super) label: Option<String>,
    pub(super) seats: Vec<Option<String>>,
}

/// Returns a row's label: `pattern` with `number` substituted for `%s`. Words that mean "row" are removed, because
/// every page prints that word itself. So `Box %s` gives `Box 1`, but `Row %s` gives `1`.
pub(super) fn row_label(pattern: Option<&str>, number: &str) -> Option<String> {
    expand_pattern(pattern, number, &words::ROW)
}

/// Returns a seat's label, like [`row_label`]. Words that mean "seat" are removed.
pub(super) fn seat_label(pattern: Option<&str>, number: &str) -> Option<String> {
    expand_pattern(pattern, number, &words::SEAT)
}

fn expand_pattern(pattern: Option<&str>, number: &str, known: &Headers) -> Option<String> {
    // The length is a product, so it is checked before the label is built.
    let pattern = pattern.unwrap_or_default();
    let slots = pattern.matches("%s").count();
    if pattern.len() - slots * "%s".len() + slots * number.len() > TEXT_MAX {
        return None;
    }

    let text = pattern.replace("%s", number);
    let is_said = |word: &&str| {
        let word = plain(word);
        !is_among(known.first, &word) && !is_among(known.others, &word)
    };
    let rest: Vec<_> = text.split_whitespace().filter(is_said).collect();
    Some(if rest.is_empty() { number.to_owned() } else { rest.join(" ") })
}

/// Replaces the numbers of `rows` and their seats with the descriptive labels. Returns false and leaves the map
/// unchanged if the labels would be invalid or not unique.
pub(super) fn apply_labels(map: &mut SeatMap, rows: &[Described]) -> bool {
    let mut renamed = map.clone();
    let mut errors = PlanErrors::default();
    for described in rows {
        let section = renamed.sections.get_mut(described.section);
        let Some(row) = section.and_then(|it| it.rows.get_mut(described.row)) else { continue };
        let Some(label) = &described.label else { return false };
        labels::check_text(label, "row_label", "", &mut errors);
        row.label.clone_from(label);
        for (seat, label) in row.seats.iter_mut().zip(&described.seats) {
            let Some(label) = label else { return false };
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
