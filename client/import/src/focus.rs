//! Infers the focus of a plan that names no stage, court or screen. The best seats are those nearest to the focus,
//! which the diagram marks with ×.
//!
//! ```text
//!  seats around an empty middle      rows that face one way          rows before a screen
//!        [ row 2 ]                     [ row 1 ]                       ── screen ──
//!        [ row 1 ]                     [ row 2 ]  ×                    [ row 1 ]
//!            ×                         [ row 3 ]                       [ row 2 ]
//!        [ row 1 ]                     [ balcony ]                     [ row 3 ]  ×
//!        [ row 2 ]                                                     [ row 4 ]
//! ```

use rowlock_proto::seat_map::{Row, Seat, SeatMap, Section};

/// The hall's centre counts as empty if the nearest seat is farther from it than the hall's shorter side divided by
/// this number.
const EMPTY_PART: i64 = 8;

/// The bounding box of some seats.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    left: i32,
    right: i32,
    top: i32,
    bottom: i32,
}

impl Bounds {
    /// Returns the bounding box of `seats`, or `None` if there are none.
    fn of<'a>(mut seats: impl Iterator<Item = &'a Seat>) -> Option<Self> {
        let Seat { x_mm: x, y_mm: y, .. } = *seats.next()?;
        let first = Self { left: x, right: x, top: y, bottom: y };
        Some(seats.fold(first, |all, seat| Self {
            left: all.left.min(seat.x_mm),
            right: all.right.max(seat.x_mm),
            top: all.top.min(seat.y_mm),
            bottom: all.bottom.max(seat.y_mm),
        }))
    }

    fn middle(self) -> (i32, i32) {
        (self.left.midpoint(self.right), self.top.midpoint(self.bottom))
    }

    fn shorter_side(self) -> i64 {
        i64::from(self.right.abs_diff(self.left).min(self.bottom.abs_diff(self.top)))
    }
}

/// Sets the map's focus as inferred from the seat positions, and returns a note that explains the choice. Returns
/// `None` if the map has no seats.
pub(super) fn set(map: &mut SeatMap) -> Option<String> {
    let (focus, best) = infer_from_seats(map)?;
    map.focus_mm = Some(focus);
    Some(format!(
        "the plan names no stage, court or screen, or several: the best seats are those nearest to {best}; the focus of a companion \
         can say otherwise"
    ))
}

/// Infers the focus from the seat positions, and returns it with a description for the note.
fn infer_from_seats(map: &SeatMap) -> Option<((i32, i32), String)> {
    let hall = Bounds::of(map.seats().map(|(_, _, _, seat)| seat))?;
    let middle = hall.middle();
    let nearest = map.seats().map(|(_, _, _, seat)| squared_distance(seat, middle)).min()?;
    let is_empty = nearest * EMPTY_PART.pow(2) > hall.shorter_side().pow(2);
    if is_empty && do_sections_surround(&map.sections, middle) {
        return Some((middle, "the middle, which the seats surround".to_owned()));
    }
    // Use the middle of the largest section. In a theatre with balconies, the middle of all seats would be the last row
    // of the stalls.
    let seats = |section: &Section| section.rows.iter().map(|row| row.seats.len()).sum::<usize>();
    let largest = map.sections.iter().rev().max_by_key(|section| seats(section))?;
    let level = Bounds::of(largest.rows.iter().flat_map(|row| &row.seats))?.middle();
    let focus = if has_vertical_rows(largest) { (level.0, middle.1) } else { (middle.0, level.1) };
    Some((focus, format!("the middle row of '{}'", largest.name)))
}

/// Returns the squared distance from a seat to a point.
fn squared_distance(seat: &Seat, (x, y): (i32, i32)) -> i64 {
    let square = |a: i32, b: i32| (i64::from(a) - i64::from(b)).pow(2);
    square(seat.x_mm, x) + square(seat.y_mm, y)
}

/// Returns true if the sections surround `middle`, that is, if each has its first row nearer to `middle` than its last
/// row. An empty centre is not enough: the gap between stalls and balcony is empty too, but the stalls' first row is at
/// the far end from it.
fn do_sections_surround(sections: &[Section], middle: (i32, i32)) -> bool {
    let mut gaps = sections.iter().filter_map(|section| {
        let rows = || section.rows.iter().filter(|row| !row.seats.is_empty());
        // Order the rows by label, because a drawing may list the last row first.
        let rank = |row: &&Row| row_sort_key(&row.label);
        let nearest = |row: &Row| row.seats.iter().map(|seat| squared_distance(seat, middle)).min();
        let first = nearest(rows().min_by_key(rank)?)?;
        let last = nearest(rows().max_by_key(rank)?)?;
        (rows().count() > 1).then_some((first, last))
    });
    let mut any = false;
    gaps.all(|(first, last)| {
        any = true;
        first < last
    }) && any
}

/// Returns a sort key for a row label. Numbers, in the digits of several scripts, sort by value. Other labels sort by
/// length and then alphabetically, so that AA comes after Z.
fn row_sort_key(label: &str) -> (usize, usize, String) {
    const ZEROS: [char; 7] = ['0', '٠', '۰', '०', '০', '๐', '０'];
    let digit = |letter: char| {
        let above = |zero: char| usize::try_from(u32::from(letter).checked_sub(zero.into())?).ok();
        ZEROS.into_iter().filter_map(above).find(|digit| *digit < 10)
    };
    let number = label
        .chars()
        .try_fold(0_usize, |number, letter| number.checked_mul(10)?.checked_add(digit(letter)?));
    match number.filter(|_| !label.is_empty()) {
        Some(number) => (number, 0, String::new()),
        None => (usize::MAX, label.chars().count(), label.to_owned()),
    }
}

/// Returns true if the section's longest row runs vertically, as in a hall drawn with its stage on the left or right.
fn has_vertical_rows(section: &Section) -> bool {
    let longest = section.rows.iter().max_by_key(|row| row.seats.len());
    let bounds = longest.and_then(|row| Bounds::of(row.seats.iter()));
    bounds.is_some_and(|it| it.bottom.abs_diff(it.top) > it.right.abs_diff(it.left))
}

/// Returns the focus for a cinema with its screen at (`x`, `y`). The focus is two thirds of the way back, because the
/// front rows are too close to see the whole screen.
pub(super) fn before_screen(map: &SeatMap, (x, y): (i32, i32)) -> Option<(i32, i32)> {
    let hall = Bounds::of(map.seats().map(|(_, _, _, seat)| seat))?;
    let middle = hall.middle();
    let back = |screen: i32, least: i32, most: i32| {
        let third = (most - least) / 3;
        if screen < least.midpoint(most) { most - third } else { least + third }
    };
    // Find the wall that the screen is on, by how far its label lies outside the seats on each axis. The label may
    // start at a corner of the hall, and the first row may curve around it.
    let beyond = |screen: i32, least: i32, most: i32| (least - screen).max(screen - most);
    let is_beside = beyond(x, hall.left, hall.right) > beyond(y, hall.top, hall.bottom);
    Some(if is_beside {
        (back(x, hall.left, hall.right), middle.1)
    } else {
        (middle.0, back(y, hall.top, hall.bottom))
    })
}

#[cfg(test)]
mod tests;
