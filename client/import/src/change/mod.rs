//! Matches an edited plan with the map of an event, by label, so that every seat keeps its index.
//!
//! Invariants of the resulting map:
//! - Seats, areas and categories keep their indexes. New seats and areas follow the others, so the name of a section or
//!   a row may occur twice.
//! - A removed seat is still in it, and a removed area has a capacity of 0.
//! - Seats on sale follow each other in a row only if they do so in the edited plan.

mod dates;
mod renames;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rowlock_proto::seat_map::{Area, Row, Seat, SeatMap, Section, Shape};

pub use self::dates::DateComparison;
pub use self::renames::Renames;
use self::renames::{Label, Match};
use crate::{PlanErrors, aisles};

/// Editors and file formats round positions by less.
const MOVED_MM_MIN: u32 = 100;

/// The map that an event gets for an edited plan, and the indexes of the seats that differ.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PlanChange {
    pub map: SeatMap,
    pub added: Range<u32>,
    /// Seats that the edited plan lacks, including those that an earlier change removed.
    pub removed: Vec<u32>,
    pub renamed: Vec<u32>,
    /// Seats that have moved by 10 cm or more, compared with most others.
    pub moved: Vec<u32>,
    /// Seats that have another price category.
    pub recategorised: Vec<u32>,
    /// Seats that gain or lose a mark: wheelchair space, companion seat or restricted view.
    pub remarked: Vec<u32>,
}

/// A seat with its labels, and its position in its row.
#[derive(Clone, Copy)]
struct Listed<'a> {
    label: Label<'a>,
    shape: Shape,
    seat: &'a Seat,
    row_number: usize,
    follows_aisle: bool,
}

impl PlanChange {
    /// Compares `edited` with `current`. A seat with a new label counts as removed and added, unless `renames` has it,
    /// or it differs only in case.
    pub fn between(
        current: &SeatMap,
        edited: &SeatMap,
        renames: &Renames,
    ) -> Result<Self, PlanErrors> {
        let invalid =
            |error: rowlock_proto::seat_map::Error| PlanErrors::one("", error.to_string());
        edited.check().map_err(invalid)?;
        let edited = with_categories_of(current, edited)?;
        let (old, new) = (list(current), list(&edited));
        let seats = renames.match_seats(&labels(&old), &labels(&new))?;
        let areas = renames.match_areas(&area_labels(current), &area_labels(&edited))?;
        let is_shared = |matches: &[Match<'_>]| matches.iter().any(|it| it.to.is_some());
        if !is_shared(&seats) && !is_shared(&areas) {
            let what = "the plan has no seat or area of the event; is it that of another hall?";
            return Err(PlanErrors::one("", what));
        }
        let map = SeatMap {
            categories: edited.categories.clone(),
            sections: Vec::new(),
            areas: merge_areas(&current.areas, &edited.areas, &areas),
            ..edited
        };
        let mut change = Self { map, ..Self::default() };
        change.keep_seats(&old, &new, &seats);
        change.add_seats(&new, &seats);
        change.keep_aisles(&new, &seats);
        change.map.check().map_err(invalid)?;
        Ok(change)
    }

    fn keep_seats(&mut self, old: &[Listed<'_>], new: &[Listed<'_>], matches: &[Match<'_>]) {
        let mut taken: BTreeSet<Label<'_>> = new.iter().map(|it| it.label).collect();
        // A removed seat moves with the seat before it, since parsing may shift a whole plan.
        let kept = old
            .iter()
            .zip(matches)
            .filter_map(|(was, it)| Some(offset(was.seat, new[it.to?].seat)));
        let mut shift = kept.clone().next().unwrap_or_default();
        let usual = (median(kept.clone().map(|it| it.0)), median(kept.map(|it| it.1)));
        let mut previous: Option<(usize, Option<usize>)> = None;
        for (index, (was, found)) in (0..).zip(old.iter().zip(matches)) {
            let continues = previous.is_some_and(|(row_number, to)| {
                let pair = to.zip(found.to);
                if row_number == was.row_number {
                    pair.is_none_or(|(one, other)| are_neighbours(new, one, other))
                } else {
                    pair.is_some_and(|(one, other)| are_side_by_side(new, one, other))
                }
            });
            previous = Some((was.row_number, found.to));
            if let Some(now) = found.to.map(|to| &new[to]) {
                shift = offset(was.seat, now.seat);
                self.renamed.extend((now.label != was.label).then_some(index));
                let distance = shift.0.abs_diff(usual.0).max(shift.1.abs_diff(usual.1));
                self.moved.extend((distance >= MOVED_MM_MIN).then_some(index));
                self.recategorised
                    .extend((now.seat.category != was.seat.category).then_some(index));
                self.remarked.extend((now.seat.flags != was.seat.flags).then_some(index));
                self.push(now, continues);
                continue;
            }
            let number = found.label[2];
            let is_unique = taken.insert(found.label);
            let seat = Seat {
                label: if is_unique { number.to_owned() } else { format!("{number} (#{index})") },
                x_mm: was.seat.x_mm.saturating_add(shift.0),
                y_mm: was.seat.y_mm.saturating_add(shift.1),
                ..*was.seat
            };
            self.removed.push(index);
            self.push(&Listed { label: found.label, seat: &seat, ..*was }, continues);
        }
    }

    fn add_seats(&mut self, new: &[Listed<'_>], matches: &[Match<'_>]) {
        let first = u32::try_from(matches.len()).unwrap_or(u32::MAX);
        self.added = first..first;
        let mut previous = matches.last().and_then(|it| it.to);
        for at in unmatched(new.len(), matches) {
            // The inventory finds aisles by a row's usual gap, which a few added seats don't show.
            let continues = previous.is_some_and(|before| are_side_by_side(new, before, at));
            self.push(&new[at], continues);
            self.added.end += 1;
            previous = Some(at);
        }
    }

    /// Splits the rows that have too few of their seats to show the aisles of the edited plan.
    fn keep_aisles(&mut self, new: &[Listed<'_>], matches: &[Match<'_>]) {
        let follows_gap = |index: usize| {
            let to = |index: usize| matches.get(index)?.to;
            to(index - 1)
                .zip(to(index))
                .is_some_and(|(one, other)| !are_side_by_side(new, one, other))
        };
        let mut first = 0;
        for section in &mut self.map.sections {
            for row in std::mem::take(&mut section.rows) {
                let apart = Vec::from_iter((first + 1..first + row.seats.len()).map(follows_gap));
                first += row.seats.len();
                section.rows.extend(aisles::split(row, &apart));
            }
        }
    }

    /// Appends a seat, to the last row if it `continues` that.
    fn push(&mut self, listed: &Listed<'_>, continues: bool) {
        let ([name, label, _], seat) = (listed.label, listed.seat.clone());
        let row = |seat| Row { label: label.to_owned(), shape: listed.shape, seats: vec![seat] };
        let Some(section) = self.map.sections.last_mut().filter(|it| it.name == name) else {
            return self
                .map
                .sections
                .push(Section { name: name.to_owned(), rows: vec![row(seat)] });
        };
        match section.rows.last_mut().filter(|it| continues && it.label == label) {
            Some(last) => last.seats.push(seat),
            None => section.rows.push(row(seat)),
        }
    }
}

/// Returns `edited` with the categories of `current`, in their new colours.
fn with_categories_of(current: &SeatMap, edited: &SeatMap) -> Result<SeatMap, PlanErrors> {
    let mut map = SeatMap { categories: current.categories.clone(), ..edited.clone() };
    let mut indexes = BTreeMap::new();
    for (index, category) in (0..=u8::MAX).zip(&mut map.categories) {
        if let Some(at) = edited.categories.iter().position(|it| it.name == category.name) {
            category.colour = edited.categories[at].colour;
            indexes.insert(at, index);
        }
    }
    let seats = map.sections.iter_mut().flat_map(|it| &mut it.rows).flat_map(|it| &mut it.seats);
    let areas = map.areas.iter_mut().map(|it| &mut it.category);
    let mut unknown = BTreeSet::new();
    for category in seats.map(|it| &mut it.category).chain(areas) {
        let at = usize::from(*category);
        match indexes.get(&at) {
            Some(&index) => *category = index,
            None => _ = unknown.insert(&edited.categories[at].name),
        }
    }
    let mut errors = PlanErrors::default();
    for name in unknown {
        errors.push("", format!("the event has no category {name:?}, and can't get new ones"));
    }
    errors.or(map)
}

fn merge_areas(old: &[Area], new: &[Area], matches: &[Match<'_>]) -> Vec<Area> {
    let kept = old.iter().zip(matches).map(|(was, found)| match found.to {
        Some(to) => new[to].clone(),
        // Areas are found by name, so a removed one must not hide its successor.
        None if new.iter().any(|it| it.name == was.name) => {
            Area { name: String::new(), capacity: 0, ..*was }
        }
        None => Area { capacity: 0, ..was.clone() },
    });
    kept.chain(unmatched(new.len(), matches).map(|at| new[at].clone())).collect()
}

fn unmatched(count: usize, matches: &[Match<'_>]) -> impl Iterator<Item = usize> {
    let matched: BTreeSet<usize> = matches.iter().filter_map(|it| it.to).collect();
    (0..count).filter(move |at| !matched.contains(at))
}

fn list(map: &SeatMap) -> Vec<Listed<'_>> {
    let rows = map.sections.iter().flat_map(|it| it.rows.iter().map(move |row| (it, row)));
    let mut listed = Vec::new();
    for (row_number, (section, row)) in rows.enumerate() {
        let is_aisle = crate::best::aisles(row);
        listed.extend(row.seats.iter().enumerate().map(|(at, seat)| Listed {
            label: [&section.name, &row.label, &seat.label],
            shape: row.shape,
            seat,
            row_number,
            follows_aisle: at > 0 && is_aisle(&row.seats[at - 1], seat),
        }));
    }
    listed
}

fn labels<'a>(seats: &[Listed<'a>]) -> Vec<Label<'a>> {
    seats.iter().map(|it| it.label).collect()
}

fn area_labels(map: &SeatMap) -> Vec<Label<'_>> {
    map.areas.iter().map(|area| [area.name.as_str(), "", ""]).collect()
}

fn are_neighbours(seats: &[Listed<'_>], one: usize, other: usize) -> bool {
    one.abs_diff(other) == 1 && seats[one].row_number == seats[other].row_number
}

fn are_side_by_side(seats: &[Listed<'_>], one: usize, other: usize) -> bool {
    are_neighbours(seats, one, other) && !seats[one.max(other)].follows_aisle
}

fn median(values: impl Iterator<Item = i32>) -> i32 {
    let mut values = Vec::from_iter(values);
    values.sort_unstable();
    values.get(values.len() / 2).copied().unwrap_or(0)
}

const fn offset(from: &Seat, to: &Seat) -> (i32, i32) {
    (to.x_mm.saturating_sub(from.x_mm), to.y_mm.saturating_sub(from.y_mm))
}

#[cfg(test)]
mod tests;
