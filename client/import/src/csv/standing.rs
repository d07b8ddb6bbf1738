//! Standing areas in a CSV list. The list gives only their capacities, so their positions are computed here.

use std::collections::BTreeMap;

use rowlock_proto::seat_map::{Area, SeatMap};

use crate::PlanErrors;
use crate::companion::{AREAS_MAX, CAPACITY_MAX};
use crate::layout::{self, AISLE_MM, Arrangement, ROW_PITCH_MM, SEAT_PITCH_MM, Zone};

/// Minimum side length of an area, in grid cells, so that its name fits inside.
const SIDE_MIN: u32 = 4;

/// The areas in the order of the list.
#[derive(Debug, Default)]
pub(super) struct Standing {
    areas: Vec<StandingArea>,
    by_name: BTreeMap<String, usize>,
}

#[derive(Debug)]
struct StandingArea {
    name: String,
    category: u8,
    capacity: u32,
}

impl Standing {
    pub(super) fn is_empty(&self) -> bool {
        self.areas.is_empty()
    }

    /// Adds `capacity` places to the area called `name`, and creates the area if it is new.
    pub(super) fn add_places(
        &mut self,
        name: String,
        category: u8,
        capacity: u32,
        line: u64,
        errors: &mut PlanErrors,
    ) {
        let index = *self.by_name.entry(name.clone()).or_insert_with(|| {
            self.areas.push(StandingArea { name, category, capacity: 0 });
            self.areas.len() - 1
        });
        let area = &mut self.areas[index];
        area.capacity = area.capacity.saturating_add(capacity);
        let what = if area.category != category {
            format!("the standing area '{}' has two categories", area.name)
        } else if area.capacity > CAPACITY_MAX {
            format!("the standing area '{}' has more than {CAPACITY_MAX} places", area.name)
        } else if index >= AREAS_MAX {
            format!("'{}' exceeds the limit of {AREAS_MAX} standing areas", area.name)
        } else {
            return;
        };
        errors.push(format!("line {line}"), what);
    }

    /// Draws the areas side by side behind the seats.
    pub(super) fn add_to_map(self, map: &mut SeatMap) -> Result<(), PlanErrors> {
        let zone = |area: &StandingArea| {
            let columns = area.capacity.isqrt().max(SIDE_MIN);
            Zone { columns, rows: area.capacity.div_ceil(columns).max(SIDE_MIN) }
        };
        let zones: Vec<_> = self.areas.iter().map(zone).collect();
        let placements = layout::place(&zones, Arrangement::Grid).ok_or_else(|| {
            PlanErrors::one("", "the standing areas don't fit on a map ten kilometres wide")
        })?;
        let left = map.seats().map(|(.., seat)| seat.x_mm).min().unwrap_or(0);
        let behind = map.seats().map(|(.., seat)| seat.y_mm + AISLE_MM).max().unwrap_or(0);
        for ((area, zone), placement) in self.areas.into_iter().zip(zones).zip(placements) {
            let (x_mm, y_mm) = placement.seat(0, 0);
            map.areas.push(Area {
                name: area.name,
                category: area.category,
                capacity: area.capacity,
                x_mm: left + x_mm,
                y_mm: behind + y_mm,
                width_mm: zone.columns * SEAT_PITCH_MM.unsigned_abs(),
                height_mm: zone.rows * ROW_PITCH_MM.unsigned_abs(),
            });
        }
        Ok(())
    }
}
