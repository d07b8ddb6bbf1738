//! Decides what the labels of seats and rows say about their order in the hall.
//!
//! A list may have been sorted by anything, so its own order counts only if it is a known way to number seats or rows.
//! Labels alone decide only if nothing suggests that odd and even numbers lie on different sides.

use std::collections::{BTreeMap, BTreeSet};

/// Endings of labels that were put in between, as `12a` follows `12`.
const INSERTED: [&str; 6] = ["a", "b", "c", "d", "bis", "ter"];
/// Many halls skip this number.
const UNLUCKY: u64 = 13;
/// Rows may skip a letter, such as I or O.
const ROW_STEP_MAX: u64 = 2;

/// Labels that can be compared with each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Series<'a> {
    /// Numbers with the same text around them, such as `Box 1` and `Box 2`.
    Numbers { before: &'a str, after: &'a str },
    /// `A` to `Z`, or `AA` to `ZZ`, by the number of letters.
    Letters(usize),
    /// A name is a series of its own.
    Name(&'a str),
}

/// A label in a form that sorts as people count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key<'a> {
    series: Series<'a>,
    number: u64,
    label: &'a str,
}

impl<'a> Key<'a> {
    pub(crate) fn of(label: &'a str) -> Self {
        let found = as_number(label).or_else(|| as_letters(label));
        let (series, number) = found.unwrap_or((Series::Name(label), 0));
        Self { series, number, label }
    }

    /// Returns the label's last number, if it has one.
    pub(crate) fn number(self) -> Option<u64> {
        matches!(self.series, Series::Numbers { .. }).then_some(self.number)
    }

    /// Returns the difference between the numbers of two labels of one series.
    pub(crate) fn distance(self, other: Self) -> Option<u64> {
        self.number().filter(|_| self.series == other.series).map(|it| it.abs_diff(other.number))
    }
}

fn as_number(label: &str) -> Option<(Series<'_>, u64)> {
    let head = label.trim_end_matches(|it: char| !it.is_ascii_digit());
    let before = head.trim_end_matches(|it: char| it.is_ascii_digit());
    let number = head[before.len()..].parse().ok()?;

    let after = &label[head.len()..];
    let is_inserted = INSERTED.iter().any(|it| it.eq_ignore_ascii_case(after.trim()));
    Some((Series::Numbers { before, after: if is_inserted { "" } else { after } }, number))
}

fn as_letters(label: &str) -> Option<(Series<'_>, u64)> {
    if label.len() > 3 || !label.bytes().all(|it| it.is_ascii_alphabetic()) {
        return None;
    }

    // Rows behind Z are AA, BB, CC or AA, AB, AC. Other short words, such as WC, are names.
    let letters = Vec::from_iter(label.bytes().map(|it| it.to_ascii_uppercase() - b'A'));
    let first = *letters.first()?;
    let is_counted = letters.iter().all(|&it| it == first) || (letters.len() == 2 && first < 2);
    let number = letters.iter().fold(0, |number, &it| number * 26 + u64::from(it));
    is_counted.then_some((Series::Letters(letters.len()), number))
}

/// Returns the value of a Roman numeral below 40.
fn as_roman(label: &str) -> Option<u64> {
    const UNITS: [&str; 10] = ["", "I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX"];
    let units = label.trim_start_matches('X');
    let tens = label.len() - units.len();
    let value = tens * 10 + UNITS.iter().position(|it| *it == units)?;
    (1..40).contains(&value).then_some(value as u64)
}

/// Returns the keys of a section's rows. `I`, `V` and `X` are numerals only if all labels are.
pub(crate) fn row_keys<'a>(labels: impl Iterator<Item = &'a str> + Clone) -> Vec<Key<'a>> {
    let series = Series::Numbers { before: "", after: "" };
    let roman = labels.clone().map(|label| Some(Key { series, number: as_roman(label)?, label }));
    roman.collect::<Option<_>>().unwrap_or_else(|| labels.map(Key::of).collect())
}

/// Says whether the labels of a list confirm its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// They count up or down, so the order is right whatever happened to the list.
    Counted,
    /// Halls have such orders, but only the list vouches for this one.
    AsListed,
    /// No hall has this order, and the labels tell the right one: see [`sorted`].
    Unsorted,
    /// No hall has this order, and the labels allow several.
    Unclear,
}

impl Verdict {
    pub(crate) fn is_disorder(self) -> bool {
        matches!(self, Self::Unsorted | Self::Unclear)
    }
}

/// Returns the indexes of `keys` in rising order.
pub(crate) fn sorted(keys: &[Key<'_>]) -> Vec<usize> {
    let mut order = Vec::from_iter(0..keys.len());
    order.sort_by_key(|&index| keys[index]);
    order
}

/// Judges the seats of a row. `gaps` has the numbers of the pillars and aisles among them.
pub(crate) fn judge_seats(keys: &[Key<'_>], gaps: &BTreeSet<u64>) -> Verdict {
    let all = Vec::from_iter(by_series(keys));
    let [(series, numbers)] = all.as_slice() else {
        return match all.iter().all(|(_, numbers)| is_known_numbering(numbers)) {
            _ if keys.len() <= 2 => Verdict::Counted,
            true => Verdict::AsListed,
            false => Verdict::Unclear,
        };
    };

    if is_monotonic(numbers) {
        return Verdict::Counted;
    }
    if !matches!(series, Series::Numbers { .. }) {
        return Verdict::Unsorted;
    }

    // 10, 8, 9 only seems to have two sides.
    let is_plain = is_plainly_counted(numbers, gaps);
    if has_two_sides(numbers) && !(is_plain && is_sorted_as_text(keys)) {
        return Verdict::AsListed;
    }
    if is_plain {
        return Verdict::Unsorted;
    }

    // A middle block often has its own hundreds, as in 5, 3, 1, 101, 102, 103, 2, 4, 6.
    let mut by_hundreds = BTreeMap::<u64, Vec<u64>>::new();
    for &number in numbers {
        by_hundreds.entry(number / 100).or_default().push(number);
    }
    let blocks = numbers.chunk_by(|a, b| a / 100 == b / 100).count();
    let has_blocks = blocks <= by_hundreds.len() + 1
        && !is_sorted_as_text(keys)
        && by_hundreds.values().all(|it| is_known_numbering(it));
    if has_blocks { Verdict::AsListed } else { Verdict::Unclear }
}

/// Judges the rows of a section, whose first row is the front.
pub(crate) fn judge_rows(keys: &[Key<'_>]) -> Verdict {
    let all = Vec::from_iter(by_series(keys));
    if let [(series, numbers)] = all.as_slice() {
        // In X, Y, A, B the first two may be extra rows in front.
        let has_leap = || {
            let distinct = Vec::from_iter(BTreeSet::from_iter(numbers));
            !matches!(series, Series::Letters(2..))
                && distinct.windows(2).any(|two| two[1] - two[0] > ROW_STEP_MAX)
        };
        return match keys.is_sorted() {
            true => Verdict::Counted,
            false if is_monotonic(numbers) || is_sorted_as_text(keys) => Verdict::Unsorted,
            false if has_leap() => Verdict::Unclear,
            false => Verdict::Unsorted,
        };
    }

    // A row with a name may stand anywhere, but A, AA, B, BB is the work of a sort.
    let counted = keys.iter().map(|it| it.series).filter(|it| !matches!(it, Series::Name(_)));
    let mut blocks = Vec::from_iter(counted);
    blocks.dedup();
    let is_in_blocks = BTreeSet::from_iter(&blocks).len() == blocks.len();
    if is_in_blocks && all.iter().all(|(_, numbers)| numbers.is_sorted()) {
        return Verdict::AsListed;
    }

    // AA may be in front of A or behind Z. Only the second way goes on with AB.
    let has = |label: &str| keys.iter().any(|it| it.label.eq_ignore_ascii_case(label));
    let are_letters = all.iter().all(|(series, _)| matches!(series, Series::Letters(_)));
    if are_letters && has("Z") && has("AB") { Verdict::Unsorted } else { Verdict::Unclear }
}

/// True for numbers that were sorted as text, such as 1, 10, 2.
pub(crate) fn are_numbers_sorted_as_text(keys: &[Key<'_>]) -> bool {
    by_series(keys).len() == 1 && is_sorted_as_text(keys) && !keys.is_sorted()
}

fn by_series<'a>(keys: &[Key<'a>]) -> BTreeMap<Series<'a>, Vec<u64>> {
    let mut all = BTreeMap::<_, Vec<u64>>::new();
    for key in keys {
        all.entry(key.series).or_default().push(key.number);
    }
    all
}

fn is_sorted_as_text(keys: &[Key<'_>]) -> bool {
    keys.is_sorted_by_key(|it| it.label)
}

fn is_falling(numbers: &[u64]) -> bool {
    numbers.is_sorted_by(|a, b| a >= b)
}

fn is_monotonic(numbers: &[u64]) -> bool {
    numbers.is_sorted() || is_falling(numbers)
}

fn is_known_numbering(numbers: &[u64]) -> bool {
    is_monotonic(numbers) || has_two_sides(numbers)
}

/// True for odd numbers on one side and even ones on the other, counted from the middle or from the walls.
fn has_two_sides(numbers: &[u64]) -> bool {
    let mut sides = numbers.chunk_by(|a, b| a % 2 == b % 2);
    let (Some(left), Some(right), None) = (sides.next(), sides.next(), sides.next()) else {
        return false;
    };
    (is_falling(left) && right.is_sorted()) || (left.is_sorted() && is_falling(right))
}

/// True if nothing suggests that the seats stand in another order than that of their numbers.
fn is_plainly_counted(numbers: &[u64], gaps: &BTreeSet<u64>) -> bool {
    if numbers.iter().all(|it| it % 2 == numbers[0] % 2) {
        return true;
    }

    // The two sides of a row seldom have the same length, so their numbers leave holes.
    let distinct = Vec::from_iter(BTreeSet::from_iter(numbers.iter().chain(gaps).copied()));
    let follows = |two: &[u64]| two[1] - two[0] == 1 || two == [UNLUCKY - 1, UNLUCKY + 1];
    let is_complete = distinct.windows(2).all(follows);

    // 1, 3, 5, 2, 4, 6 was sorted by side. 1A, 2A, 1B, 2B has each number twice.
    let steps_of_two = numbers.windows(2).filter(|two| two[0].abs_diff(two[1]) == 2).count();
    is_complete && steps_of_two * 2 < numbers.len() && distinct.len() * 2 > numbers.len()
}
