//! Parses seating plans from text into a validated [`SeatMap`].
//!
//! Owns the formats ([`pretix`] JSON with its [`companion`], [`csv`] seat lists) and the [`layout`] of zones that have
//! no coordinates. It also reads a [`season`]'s events from a [`table`], and has the one parser for [`money`] and for
//! [`dates`] that all imports use. It does no I/O beyond the reader it is given, and holds no state.
//!
//! Invariants:
//! - A plan is either accepted or refused as a whole. A refusal lists every problem ([`PlanErrors`]). Anything that is
//!   ignored in an accepted plan is reported in [`Plan::notes`].
//! - Seats follow each other in a row as they do in the hall, whatever their order in the text. A row comes in
//!   several pieces with one label if the inventory would otherwise miss its aisles.
//! - The same text gives the same map on every machine: positions become integer millimetres once,
//!   in `to_mm`, and all geometry after that is in integers.

pub mod change;
pub mod companion;
pub mod csv;
pub mod dates;
pub mod layout;
pub mod money;
pub mod orders;
pub mod pretix;
pub mod prices;
pub mod season;
pub mod table;
pub mod text;

mod aisles;
mod best;
mod cell;
mod errors;
mod focus;
mod geometry;
mod labels;
mod mapping;
mod names;
mod numbering;
mod status;
mod units;
mod unread;
mod values;
mod words;
mod zones;

pub use best::{BestRow, best_rows, longest_row};
pub use errors::{PlanErrors, Problem};

use rowlock_proto::seat_map::SeatMap;

/// A successfully parsed plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Plan {
    /// The plan's own name; empty if it has none.
    pub name: String,
    pub map: SeatMap,
    /// Notes on parts of the plan that the map can't represent, one sentence each.
    pub notes: Vec<String>,
}

/// Returns an error if `json` is longer than `bytes_max`. The message omits the actual length, because the caller may
/// have stopped reading at the limit.
fn check_length(json: &str, bytes_max: usize, what: &str) -> Result<(), PlanErrors> {
    if json.len() <= bytes_max {
        return Ok(());
    }
    let mib = bytes_max >> 20;
    Err(PlanErrors::one(
        "",
        format!("the {what} is longer than {mib} MiB; without indentation (`jq -c`) it may fit"),
    ))
}

/// Maximum distance of a seat from the plan's origin along each axis: ten kilometres.
pub const COORDINATE_MM_MAX: i32 = 10_000_000;

/// Rounds to whole millimetres, with halves away from zero. Returns `None` for NaN, or beyond the coordinate limit.
///
/// This is the only place where a plan's positions are rounded. Relative positions are summed before rounding.
fn to_mm(mm: f64) -> Option<i32> {
    let rounded = mm.round();
    #[expect(clippy::cast_possible_truncation, reason = "the bound is checked beside it")]
    (rounded.abs() <= f64::from(COORDINATE_MM_MAX)).then_some(rounded as i32)
}

/// The size that a plan states, in millimetres.
#[derive(Clone, Copy, Debug)]
struct StatedSize {
    width_mm: u32,
    height_mm: u32,
}

/// Sets the map's size, and shifts its contents to lie inside. A `stated` size is used, and is enlarged if seats or
/// areas would lie outside it. Without one, the contents get a margin of `margin_mm` on all sides.
fn fit_map_to_contents(map: &mut SeatMap, stated: Option<StatedSize>, margin_mm: i32) {
    // The horizontal and vertical extent of all seats and standing areas.
    let mut across = Extent::default();
    let mut down = Extent::default();
    for (_, _, _, seat) in map.seats() {
        across.include(seat.x_mm, 0);
        down.include(seat.y_mm, 0);
    }
    for area in &map.areas {
        across.include(area.x_mm, area.width_mm);
        down.include(area.y_mm, area.height_mm);
    }
    let (right, width_mm) = across.shift_and_length(stated.map(|size| size.width_mm), margin_mm);
    let (lower, height_mm) = down.shift_and_length(stated.map(|size| size.height_mm), margin_mm);
    (map.width_mm, map.height_mm) = (width_mm, height_mm);
    for seat in map.sections.iter_mut().flat_map(|s| &mut s.rows).flat_map(|row| &mut row.seats) {
        seat.x_mm += right;
        seat.y_mm += lower;
    }
    for area in &mut map.areas {
        area.x_mm += right;
        area.y_mm += lower;
    }
    map.focus_mm = map.focus_mm.map(|(x, y)| (x + right, y + lower));
}

/// The smallest and largest coordinate seen so far along one axis.
#[derive(Clone, Copy, Debug, Default)]
struct Extent(Option<(i32, i32)>);

impl Extent {
    fn include(&mut self, from: i32, length: u32) {
        let to = from.saturating_add_unsigned(length);
        let (least, most) = self.0.unwrap_or((from, to));
        self.0 = Some((least.min(from), most.max(to)));
    }

    /// Returns the offset to add to all coordinates on this axis, and the map's length along the axis after that shift.
    fn shift_and_length(self, stated: Option<u32>, margin_mm: i32) -> (i32, u32) {
        let (least, most) = self.0.unwrap_or_default();
        let (shift, margin) = match stated {
            None => (margin_mm - least, margin_mm),
            Some(_) => ((-least).max(0), 0),
        };
        let edge = u32::try_from(most + shift + margin).unwrap_or(0);
        (shift, edge.max(stated.unwrap_or(0)))
    }
}

#[cfg(test)]
mod tests;
