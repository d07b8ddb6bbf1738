//! Puts the seats and rows of a list into the hall's order, whatever the order of its lines.
//!
//! The best evidence decides: positions, then the grid, then labels. The order of the lines counts last, and only while
//! nothing in the list shows that it was sorted by something else. Without evidence, the list is refused.

use std::collections::BTreeSet;

use super::line::{LabelMode, Place};
use super::mapping::Columns;
use super::seats::{Gap, ListRow, ListSection};
use crate::PlanErrors;
use crate::aisles::TELLING_SEATS_MIN;
use crate::geometry::{self, Point, rearrange};
use crate::numbering::{self, Key, Verdict};
use crate::table::list;

/// Fewer seats than this may look like two sides by chance, as 3, 1, 2 does.
const CONVINCING_SEATS_MIN: usize = 6;
/// A leap of this many usual steps leaves out two seats or more. A single missing number is often just unlucky.
const LEAP_STEPS_MIN: u64 = 3;
const SEATS_WAY_OUT: &str = "list the seats and aisles of every row as they stand in the hall, or number their places in a \
    column grid-column";

/// Things of one kind that a note counts, with the first as its example.
#[derive(Default)]
struct Cases {
    count: usize,
    first: String,
}

impl Cases {
    fn add(&mut self, describe: impl FnOnce() -> String) {
        if self.count == 0 {
            self.first = describe();
        }
        self.count += 1;
    }

    fn note(&self, what: &str) -> Option<String> {
        (self.count > 0).then(|| format!("{} {what}; the first is {}", self.count, self.first))
    }
}

#[derive(Default)]
struct Ordering {
    /// A program lists seats on purpose, so its order stands wherever the labels tell no better one.
    is_verbatim: bool,
    /// True once some seats or rows are seen to be out of order. The order of the others then proves nothing.
    is_shuffled: bool,
    errors: PlanErrors,
    seats_by_position: Cases,
    seats_by_label: Cases,
    seats_as_listed: Cases,
    rows: Cases,
    leaps: Cases,
    idle_gaps: Cases,
}

/// Sorts `sections`, and gives a grid column to each seat that has no position. Returns notes on what it assumed.
pub(super) fn arrange(
    sections: &mut Vec<ListSection>,
    stray_gaps: &[Gap],
    columns: &Columns,
    mode: LabelMode,
) -> Result<Vec<String>, PlanErrors> {
    let mut ordering = Ordering { is_verbatim: mode == LabelMode::Verbatim, ..Ordering::default() };
    for gap in stray_gaps {
        ordering.idle_gaps.add(|| format!("line {}", gap.line));
    }

    let mut sections_note = None;
    if columns.position.is_some() {
        sections.iter_mut().for_each(|section| ordering.follow_positions(section));
    } else {
        if columns.grid_column.is_none() {
            ordering.follow_seat_labels(sections);
        }
        if columns.grid_row.is_none() {
            ordering.follow_row_labels(sections);
        }
        sections_note = sort_sections(sections);
    }

    let notes = [
        ordering.seats_by_position.note("row(s) were put into the order of their seats' positions"),
        ordering.seats_by_label.note(
            "row(s) were sorted by their seats' labels; if odd and even numbers lie on different sides, list the seats as \
             they stand",
        ),
        ordering.seats_as_listed.note("row(s) keep the order of their lines, which their labels don't confirm"),
        ordering.rows.note("section(s) had their rows sorted; a column grid-row can give another order"),
        ordering.leaps.note("leap(s) in the seats' numbers were taken for gaps; a column grid-column can say otherwise"),
        ordering.idle_gaps.note("gap(s) lie between no two seats of a row, and were left out"),
        sections_note,
    ];
    ordering.errors.or(notes.into_iter().flatten().collect())
}

/// Sorts sections such as 1, 10, 2, which would otherwise be drawn beside each other.
fn sort_sections(sections: &mut Vec<ListSection>) -> Option<String> {
    let keys = Vec::from_iter(sections.iter().map(|it| Key::of(&it.name)));
    let order = numbering::are_numbers_sorted_as_text(&keys).then(|| numbering::sorted(&keys))?;
    rearrange(sections, &order);
    Some("the sections were sorted by their numbers".to_owned())
}

fn seat_labels(row: &ListRow) -> impl Iterator<Item = &str> {
    row.seats.iter().map(|seat| seat.label.as_str())
}

fn seat_keys(row: &ListRow) -> Vec<Key<'_>> {
    seat_labels(row).map(Key::of).collect()
}

fn row_keys(section: &ListSection) -> Vec<Key<'_>> {
    numbering::row_keys(section.rows.iter().map(|row| row.label.as_str()))
}

fn describe_row(section: &str, row: &ListRow) -> String {
    format!("row {} of '{section}', with the seats {}", row.label, list(seat_labels(row)))
}

fn describe_section(section: &ListSection) -> String {
    let labels = list(section.rows.iter().map(|row| row.label.as_str()));
    format!("'{}', with the rows {labels}", section.name)
}

fn points(row: &ListRow) -> Vec<Point> {
    let point = |place| match place {
        Place::Mm { x, y } => (x, y),
        Place::Grid { .. } => (0, 0),
    };
    row.seats.iter().map(|seat| point(seat.place)).collect()
}

/// Returns the numbers of the gaps that stand in for seats, such as a pillar 3 between the seats 2 and 4.
fn numbered_gaps(row: &ListRow) -> BTreeSet<u64> {
    let seats = BTreeSet::from_iter(seat_labels(row).filter_map(|it| Key::of(it).number()));
    let is_between = |number: &u64| {
        !seats.contains(number) && seats.first() < Some(number) && Some(number) < seats.last()
    };
    row.gaps.iter().filter_map(|gap| gap.number).filter(is_between).collect()
}

/// Returns the difference between the numbers of neighbours. Halls count in ones or twos, and a few in tens. Any other
/// step is a leap, however many of them a row has.
fn usual_step(keys: &[Key<'_>]) -> u64 {
    let mut steps = Vec::from_iter(keys.windows(2).filter_map(|two| two[0].distance(two[1])));
    let is_in_tens = keys.iter().all(|key| key.number().is_some_and(|it| it.is_multiple_of(10)));
    if is_in_tens && keys.len() >= TELLING_SEATS_MIN && steps.contains(&10) {
        return 10;
    }

    steps.retain(|step| (1..=2).contains(step));
    steps.sort_unstable();
    steps.get(steps.len().saturating_sub(1) / 2).copied().unwrap_or(1)
}

impl Ordering {
    fn follow_positions(&mut self, section: &mut ListSection) {
        for row in &mut section.rows {
            if let Some(order) = geometry::seat_order(&points(row), seat_labels(row)) {
                rearrange(&mut row.seats, &order);
                self.seats_by_position.add(|| describe_row(&section.name, row));
            }
        }

        let rows = Vec::from_iter(section.rows.iter().map(points));
        if let Some(order) = geometry::row_order(&rows, &row_keys(section)) {
            rearrange(&mut section.rows, &order);
            self.rows.add(|| describe_section(section));
        }
    }

    fn follow_seat_labels(&mut self, sections: &mut [ListSection]) {
        let rows = || sections.iter().flat_map(|section| &section.rows);
        let judge = |row: &ListRow| {
            // A repeated seat is refused later, with its own cause.
            if BTreeSet::from_iter(seat_labels(row)).len() < row.seats.len() {
                return Verdict::Counted;
            }
            numbering::judge_seats(&seat_keys(row), &numbered_gaps(row))
        };
        let verdicts = Vec::from_iter(rows().map(judge));
        self.is_shuffled = verdicts.iter().any(|it| it.is_disorder());

        let mut verdicts = verdicts.into_iter();
        for ListSection { name, rows, .. } in sections {
            for (row, verdict) in rows.iter_mut().zip(&mut verdicts) {
                let may_be_chance = row.is_scattered && row.seats.len() < CONVINCING_SEATS_MIN;
                let is_doubtful =
                    verdict == Verdict::AsListed && (self.is_shuffled || may_be_chance);
                let verdict = if is_doubtful { Verdict::Unclear } else { verdict };
                self.place_seats(name, row, verdict);
            }
        }
    }

    /// Gives the seats of a row their grid columns, with room for the gaps.
    fn place_seats(&mut self, section: &str, row: &mut ListRow, verdict: Verdict) {
        if verdict == Verdict::Unclear && !self.is_verbatim {
            let what = format!(
                "the lines are not in the hall's order, and the labels don't tell which seats are neighbours in {}; \
                 {SEATS_WAY_OUT}",
                describe_row(section, row)
            );
            return self.errors.push(format!("line {}", row.line), what);
        }

        let is_counted = matches!(verdict, Verdict::Counted | Verdict::Unsorted);
        let numbered = if is_counted { numbered_gaps(row) } else { BTreeSet::new() };
        let mut gaps_before = self.listed_gaps(section, row, &numbered);
        if verdict == Verdict::Unsorted {
            let order = numbering::sorted(&seat_keys(row));
            rearrange(&mut row.seats, &order);
            self.seats_by_label.add(|| describe_row(section, row));
        } else if !is_counted {
            self.seats_as_listed.add(|| describe_row(section, row));
        }

        let keys = seat_keys(row);
        let usual_step = usual_step(&keys);
        for (at, two) in (1..).zip(keys.windows(2)) {
            let Some((step, (a, b))) =
                two[0].distance(two[1]).zip(two[0].number().zip(two[1].number()))
            else {
                continue;
            };
            gaps_before[at] += numbered.range(a.min(b)..a.max(b)).count();

            // The missing seats may be listed in another section, between these two.
            if gaps_before[at] == 0 && step / usual_step >= LEAP_STEPS_MIN && !self.is_verbatim {
                gaps_before[at] = 1;
                self.leaps.add(|| format!("from {a} to {b} in row {} of '{section}'", row.label));
            }
        }

        let mut next_column = 0;
        for (seat, gaps) in row.seats.iter_mut().zip(gaps_before) {
            next_column += gaps;
            if let Place::Grid { column, .. } = &mut seat.place {
                *column = u32::try_from(next_column).ok();
            }
            next_column += 1;
        }
    }

    /// Returns for each seat how many gaps precede it, of those that only their line places.
    fn listed_gaps(
        &mut self,
        section: &str,
        row: &ListRow,
        numbered: &BTreeSet<u64>,
    ) -> Vec<usize> {
        let is_listed = |gap: &&Gap| gap.number.is_none_or(|number| !numbered.contains(&number));
        let listed = Vec::from_iter(row.gaps.iter().filter(is_listed));

        // A sort moves all aisles, which have no label, to one end of their row.
        let are_all_at = |end: usize| listed.iter().all(|gap| gap.seats_before == end);
        let is_at_one_end = are_all_at(0) || are_all_at(row.seats.len());
        let lost = listed.iter().find(|gap| self.is_shuffled || (is_at_one_end && gap.is_aisle));
        if let Some(gap) = lost {
            let cause = match self.is_shuffled {
                true => "the lines are not in the hall's order",
                false => "it is listed at the row's end, as a sort leaves it",
            };
            let what = format!(
                "the place of this gap in row {} of '{section}' is unknown, because {cause}; {SEATS_WAY_OUT}. \
                 Remove the line if it separates no seats",
                row.label
            );
            self.errors.push(format!("line {}", gap.line), what);
        }

        let mut gaps_before = vec![0; row.seats.len()];
        for gap in listed {
            match gaps_before.get_mut(gap.seats_before).filter(|_| gap.seats_before > 0) {
                Some(count) => *count += 1,
                None => self.idle_gaps.add(|| format!("line {}", gap.line)),
            }
        }
        gaps_before
    }

    fn follow_row_labels(&mut self, sections: &mut [ListSection]) {
        let verdicts =
            Vec::from_iter(sections.iter().map(|it| numbering::judge_rows(&row_keys(it))));
        self.is_shuffled |= verdicts.iter().any(|it| it.is_disorder());

        for (section, verdict) in sections.iter_mut().zip(verdicts) {
            let order = numbering::sorted(&row_keys(section));
            let counts_down = order.iter().rev().copied().eq(0..order.len());
            match verdict {
                Verdict::Counted => {}
                Verdict::AsListed if !self.is_shuffled => {}
                Verdict::AsListed | Verdict::Unclear if self.is_verbatim => {}
                Verdict::Unsorted if self.is_verbatim && counts_down => {}
                Verdict::Unsorted => {
                    rearrange(&mut section.rows, &order);
                    self.rows.add(|| describe_section(section));
                }
                Verdict::AsListed | Verdict::Unclear => {
                    let what = format!(
                        "the lines are not in the hall's order, and the labels don't tell which row is in front in {}; \
                         list all rows from front to back, or number them in a column grid-row",
                        describe_section(section)
                    );
                    self.errors.push(format!("line {}", section.rows[0].line), what);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
