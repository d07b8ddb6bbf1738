//! The focus of a plan that doesn't name what people look at: the best seats are those nearest to it.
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

/// The middle is empty if no seat is nearer to it than this part of the hall's shorter side.
const EMPTY_PART: i64 = 8;

/// A box around seats.
#[derive(Clone, Copy, Debug)]
struct Bounds {
    left: i32,
    right: i32,
    top: i32,
    bottom: i32,
}

impl Bounds {
    /// `None` if there are no seats.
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

/// Sets the focus that the seats' positions suggest, and says so in a note. Without seats there is none.
pub(super) fn set(map: &mut SeatMap) -> Option<String> {
    let (focus, best) = of_seats(map)?;
    map.focus_mm = Some(focus);
    Some(format!(
        "the plan names no stage, court or screen, or several: the best seats are those nearest to {best}; the focus of a companion \
         can say otherwise"
    ))
}

/// The focus, and its name for people.
fn of_seats(map: &SeatMap) -> Option<((i32, i32), String)> {
    let hall = Bounds::of(map.seats().map(|(_, _, _, seat)| seat))?;
    let middle = hall.middle();
    let nearest = map.seats().map(|(_, _, _, seat)| gap(seat, middle)).min()?;
    let is_empty = nearest * EMPTY_PART.pow(2) > hall.shorter_side().pow(2);
    if is_empty && are_around(&map.sections, middle) {
        return Some((middle, "the middle, which the seats surround".to_owned()));
    }
    // The middle of all levels of a theatre would be the last row of its stalls.
    let seats = |section: &Section| section.rows.iter().map(|row| row.seats.len()).sum::<usize>();
    let largest = map.sections.iter().rev().max_by_key(|section| seats(section))?;
    let level = Bounds::of(largest.rows.iter().flat_map(|row| &row.seats))?.middle();
    let focus = if has_upright_rows(largest) { (level.0, middle.1) } else { (middle.0, level.1) };
    Some((focus, format!("the middle row of '{}'", largest.name)))
}

/// The square of a seat's distance.
fn gap(seat: &Seat, (x, y): (i32, i32)) -> i64 {
    let square = |a: i32, b: i32| (i64::from(a) - i64::from(b)).pow(2);
    square(seat.x_mm, x) + square(seat.y_mm, y)
}

/// True if rows rise away from the middle on all sides. The gap between the stalls and the balcony is empty too, but
/// the stalls have their first row at the far end.
fn are_around(sections: &[Section], middle: (i32, i32)) -> bool {
    let mut gaps = sections.iter().filter_map(|section| {
        let rows = || section.rows.iter().filter(|row| !row.seats.is_empty());
        // Drawings may have the last row first; its label tells.
        let rank = |row: &&Row| rank(&row.label);
        let nearest = |row: &Row| row.seats.iter().map(|seat| gap(seat, middle)).min();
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

/// Orders rows as people count them: by number, in the digits of any script, else by letter, with AA after Z.
fn rank(label: &str) -> (usize, usize, String) {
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

/// True for a hall that is drawn with its stage on the left or right.
fn has_upright_rows(section: &Section) -> bool {
    let longest = section.rows.iter().max_by_key(|row| row.seats.len());
    let bounds = longest.and_then(|row| Bounds::of(row.seats.iter()));
    bounds.is_some_and(|it| it.bottom.abs_diff(it.top) > it.right.abs_diff(it.left))
}

/// The focus of seats before a screen: two thirds of the way back. The first row is too near to see all of it.
pub(super) fn before_screen(map: &SeatMap, (x, y): (i32, i32)) -> Option<(i32, i32)> {
    let hall = Bounds::of(map.seats().map(|(_, _, _, seat)| seat))?;
    let middle = hall.middle();
    let back = |screen: i32, least: i32, most: i32| {
        let third = (most - least) / 3;
        if screen < least.midpoint(most) { most - third } else { least + third }
    };
    // Finds the wall that the screen hangs on. The screen's text may begin at a corner of the hall, and the first row
    // may curve around it.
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
