//! Counts the parts of a plan before they are parsed. An empty part takes three bytes of JSON, and hundreds of memory.

use rowlock_proto::seat_map::SEATS_MAX;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::PlanErrors;

/// Most categories, zones, rows and areas together.
const PARTS_MAX: usize = 250_000;

/// A list whose items take no memory.
type Counted = Vec<IgnoredAny>;

#[derive(Default, Deserialize)]
#[serde(default, expecting = "struct Plan")]
struct PlanCounts {
    categories: Counted,
    zones: Vec<ZoneCounts>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Zone {
    rows: Vec<Row>,
    areas: Counted,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Row {
    seats: Counted,
}

#[derive(Deserialize)]
#[serde(from = "Zone")]
struct ZoneCounts {
    parts: usize,
    seats: usize,
}

impl From<Zone> for ZoneCounts {
    fn from(Zone { rows, areas }: Zone) -> Self {
        let seats = rows.iter().map(|row| row.seats.len()).sum();
        Self { parts: 1 + rows.len() + areas.len(), seats }
    }
}

pub(super) fn check(json: &str) -> Result<(), PlanErrors> {
    let plan: PlanCounts = serde_json::from_str(json).map_err(super::not_a_plan)?;

    let seats: usize = plan.zones.iter().map(|zone| zone.seats).sum();
    check_count(seats, SEATS_MAX, "seats")?;

    let in_zones: usize = plan.zones.iter().map(|zone| zone.parts).sum();
    check_count(plan.categories.len() + in_zones, PARTS_MAX, "categories, zones, rows and areas")
}

pub(super) fn check_count(count: usize, max: usize, of_what: &str) -> Result<(), PlanErrors> {
    if count > max {
        let what = format!("the plan has {count} {of_what}, but at most {max} are allowed");
        return Err(PlanErrors::one("", what));
    }
    Ok(())
}
