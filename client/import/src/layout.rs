//! Computes seat positions for plans that give none, by converting each zone's grid positions to millimetres.
//!
//! All arithmetic is in integers, so that a plan gives the same map, and the same hash, on every machine. No two seats
//! are closer than [`SEAT_PITCH_MM`], and zones are at least [`AISLE_MM`] apart.
//!
//! ```text
//!  Field: a ring around a playing field          Grid: shelves in front of a stage
//!
//!            [ 4 ] [ 5 ]                             [ 0 ] [  1  ] [ 2 ]
//!       [ 3 ]           [ 6 ]                        [   3   ] [ 4 ]
//!       [ 2 ]           [ 7 ]                        [ 5 ] [ 6 ]
//!            [ 1 ] [ 0 ]
//! ```

use super::COORDINATE_MM_MAX;

/// Distance between two adjacent seats of a row.
pub const SEAT_PITCH_MM: i32 = 500;
/// Distance between two adjacent rows.
pub const ROW_PITCH_MM: i32 = 850;
/// Minimum distance between two zones.
pub const AISLE_MM: i32 = 1_200;
/// Maximum width and depth of a layout. It is below the coordinate limit, to leave room for the margin.
const REACH_MM_MAX: i64 = COORDINATE_MM_MAX as i64 - 100_000;
/// Minimum radius of the field inside a ring of zones.
const FIELD_RADIUS_MM_MIN: i64 = 15_000;
/// Minimum number of zones for which [`Arrangement::Auto`] chooses a ring.
const RING_ZONES_MIN: usize = 12;

/// Arrangement of zones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Arrangement {
    /// A ring for twelve zones or more, else a grid.
    #[default]
    Auto,
    /// A ring around a field, in the order given, clockwise from the bottom.
    Field,
    /// Rows of zones in front of a stage at the top.
    Grid,
}

impl std::str::FromStr for Arrangement {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(Self::Auto),
            "field" => Ok(Self::Field),
            "grid" => Ok(Self::Grid),
            _ => Err(format!("'{text}' is not auto, field or grid")),
        }
    }
}

/// The size of a zone's seat grid, in columns and rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Zone {
    pub columns: u32,
    pub rows: u32,
}

/// Position of a zone in the layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placement {
    /// Position of the seat in column 0 of row 0.
    origin: Vector,
    /// Offset from a seat to the next one in its row, in units of 2^-20 mm.
    column_step: Vector,
    /// Offset from a row to the row behind it, in units of 2^-20 mm.
    row_step: Vector,
}

/// Number of fractional bits in the fixed-point steps of a [`Placement`]. With this many, the rounding error over ten
/// kilometres of seats stays far below a millimetre.
const STEP_BITS: u32 = 20;
/// Number of fractional bits in a fixed-point unit vector.
const UNIT_BITS: u32 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Vector {
    x: i64,
    y: i64,
}

impl Placement {
    /// Returns a seat's position in millimetres. It may be negative, because the map is shifted into its bounds later.
    pub fn seat(&self, column: u32, row: u32) -> (i32, i32) {
        let (x, y) = self.position(column, row);
        let mm = |mm| i32::try_from(mm).expect("a placement is inside the bound of coordinates");
        (mm(x), mm(y))
    }

    /// Like [`Self::seat`], but returns `i64`, so it is safe to call before the zones are known to fit on a map.
    fn position(&self, column: u32, row: u32) -> (i64, i64) {
        let (column, row) = (i64::from(column), i64::from(row));
        let place = |origin: i64, column_step: i64, row_step: i64| {
            let offset = column * column_step + row * row_step;
            origin + ((offset + (1 << (STEP_BITS - 1))) >> STEP_BITS)
        };
        (
            place(self.origin.x, self.column_step.x, self.row_step.x),
            place(self.origin.y, self.column_step.y, self.row_step.y),
        )
    }
}

/// Returns a placement for each zone, in order, or `None` if the zones don't fit within the coordinate limit.
pub fn place(zones: &[Zone], arrangement: Arrangement) -> Option<Vec<Placement>> {
    // First refuse zones that are too large for any arrangement, so that the arithmetic below can't overflow.
    let area = zones.iter().map(|&zone| width_mm(zone).saturating_mul(depth_mm(zone)));
    let longest = zones.iter().map(|&zone| width_mm(zone).max(depth_mm(zone))).max();
    if longest > Some(REACH_MM_MAX)
        || area.fold(0, i64::saturating_add) > REACH_MM_MAX * REACH_MM_MAX
    {
        return None;
    }
    let ring = || place_in_ring(zones).filter(|placements| is_within_map_limits(zones, placements));
    let grid = || Some(place_in_grid(zones)).filter(|it| is_within_map_limits(zones, it));
    match arrangement {
        Arrangement::Auto if zones.len() >= RING_ZONES_MIN => ring().or_else(grid),
        Arrangement::Auto | Arrangement::Grid => grid(),
        Arrangement::Field => ring(),
    }
}

/// Returns true if all seats fit on one map.
fn is_within_map_limits(zones: &[Zone], placements: &[Placement]) -> bool {
    let corners = zones.iter().zip(placements).flat_map(|(zone, placement)| {
        let (right, back) = (zone.columns.saturating_sub(1), zone.rows.saturating_sub(1));
        let corners = [(0, 0), (right, 0), (0, back), (right, back)];
        corners.map(|(column, row)| placement.position(column, row))
    });
    let (across, down): (Vec<_>, Vec<_>) = corners.unzip();
    [across, down].iter().all(|line| {
        let ends = line.iter().min().zip(line.iter().max());
        ends.is_none_or(|(from, to)| to - from <= REACH_MM_MAX)
    })
}

/// Returns a zone's width, including one aisle.
fn width_mm(zone: Zone) -> i64 {
    i64::from(zone.columns) * i64::from(SEAT_PITCH_MM) + i64::from(AISLE_MM)
}

fn depth_mm(zone: Zone) -> i64 {
    i64::from(zone.rows) * i64::from(ROW_PITCH_MM) + i64::from(AISLE_MM)
}

fn place_in_grid(zones: &[Zone]) -> Vec<Placement> {
    let area: i64 = zones.iter().map(|&zone| width_mm(zone) * depth_mm(zone)).sum();
    let widest = zones.iter().map(|&zone| width_mm(zone)).max().unwrap_or(0);
    // Make the layout 1.5 times as wide as it is deep, like a typical hall in front of a stage.
    let shelf_mm = (area * 3 / 2).isqrt().max(widest);
    let (mut x, mut y, mut deepest) = (0, 0, 0);
    let mut placements = Vec::with_capacity(zones.len());
    for &zone in zones {
        if x > 0 && x + width_mm(zone) > shelf_mm {
            (x, y, deepest) = (0, y + deepest, 0);
        }
        placements.push(Placement {
            origin: Vector { x, y },
            column_step: Vector { x: i64::from(SEAT_PITCH_MM) << STEP_BITS, y: 0 },
            row_step: Vector { x: 0, y: i64::from(ROW_PITCH_MM) << STEP_BITS },
        });
        x += width_mm(zone);
        deepest = deepest.max(depth_mm(zone));
    }
    placements
}

/// Places the zones around a circle, or returns `None` if the circle would be too large.
///
/// Each zone is a rectangle whose front edge touches the circle at the edge's midpoint. Seen from the centre, a zone
/// covers only the angle of its front edge, so zones can't overlap unless those angles do.
fn place_in_ring(zones: &[Zone]) -> Option<Vec<Placement>> {
    let radius = ring_radius(zones)?;
    // The first zone is centred directly below the centre of the field.
    let mut direction = Vector { x: 0, y: 1 << UNIT_BITS };
    let mut placements = Vec::with_capacity(zones.len());
    for (index, &zone) in zones.iter().enumerate() {
        let half = width_mm(zone) / 2;
        if index > 0 {
            direction = rotate_clockwise(direction, half, radius);
        }
        // `along` is the direction of the zone's rows: left to right for a spectator who faces the field.
        let along = Vector { x: direction.y, y: -direction.x };
        let step = |unit: i64, mm: i32| (unit * i64::from(mm)) >> (UNIT_BITS - STEP_BITS);
        let first = (i64::from(zone.columns) - 1) * i64::from(SEAT_PITCH_MM) / 2;
        let origin = |direction: i64, along: i64| (direction * radius - along * first) >> UNIT_BITS;
        placements.push(Placement {
            origin: Vector { x: origin(direction.x, along.x), y: origin(direction.y, along.y) },
            column_step: Vector {
                x: step(along.x, SEAT_PITCH_MM),
                y: step(along.y, SEAT_PITCH_MM),
            },
            row_step: Vector {
                x: step(direction.x, ROW_PITCH_MM),
                y: step(direction.y, ROW_PITCH_MM),
            },
        });
        direction = rotate_clockwise(direction, half, radius);
    }
    Some(placements)
}

/// Returns the smallest radius at which all zones fit around the circle, or `None` if no allowed radius is large
/// enough.
fn ring_radius(zones: &[Zone]) -> Option<i64> {
    // Upper bound for the binary search. If the radius is the sum of the widths, the zones cover less than two radians,
    // because an angle is smaller than its tangent.
    let widths: i64 = zones.iter().map(|&zone| width_mm(zone)).sum();
    let mut enough = widths.clamp(FIELD_RADIUS_MM_MIN, REACH_MM_MAX);
    if !do_zones_fit_in_ring(zones, enough) {
        return None;
    }
    let mut floor = FIELD_RADIUS_MM_MIN;
    while floor < enough {
        let middle = floor.midpoint(enough);
        if do_zones_fit_in_ring(zones, middle) { enough = middle } else { floor = middle + 1 }
    }
    Some(enough)
}

fn do_zones_fit_in_ring(zones: &[Zone], radius: i64) -> bool {
    let mut direction = Vector { x: 0, y: 1 << UNIT_BITS };
    let mut quarters = 0;
    for &zone in zones {
        for _ in 0..2 {
            let next = rotate_clockwise(direction, width_mm(zone) / 2, radius);
            // Each rotation is less than 90 degrees, so it crosses at most one quadrant boundary.
            quarters += i32::from(quadrant(next) != quadrant(direction));
            direction = next;
        }
        if quarters > 3 {
            return false;
        }
    }
    true
}

/// Returns the quadrant of a direction, counted clockwise from straight down. Each quadrant includes its starting
/// boundary and excludes its ending one.
fn quadrant(direction: Vector) -> u8 {
    match (direction.x.signum(), direction.y.signum()) {
        (0 | -1, 1) => 0,
        (-1, 0 | -1) => 1,
        (0 | 1, -1) => 2,
        _ => 3,
    }
}

/// Returns `direction` rotated clockwise on the page by the angle whose tangent is `along / radius`.
fn rotate_clockwise(direction: Vector, along: i64, radius: i64) -> Vector {
    let (x, y) = (i128::from(direction.x), i128::from(direction.y));
    let (along, radius) = (i128::from(along), i128::from(radius));
    let turned = (x * radius - y * along, x * along + y * radius);
    let length = (turned.0 * turned.0 + turned.1 * turned.1).isqrt();
    let unit = |part: i128| {
        i64::try_from((part << UNIT_BITS) / length).expect("a part is at most the whole")
    };
    Vector { x: unit(turned.0), y: unit(turned.1) }
}

#[cfg(test)]
mod tests;
