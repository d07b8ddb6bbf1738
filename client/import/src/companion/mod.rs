//! The companion file of a pretix plan. It adds what the pretix format can't express: standing areas with a capacity,
//! wheelchair and companion seats, restricted views, tables, and the focus point that the audience faces.
//!
//! A companion identifies seats by section, row and number, and gives positions in the units of its plan. Parsing is
//! strict, because a misspelt key could otherwise put a wheelchair place on general sale. Unknown keys are refused, and
//! so are references to anything that is not in the plan. `docs/sell/halls.md` describes the format.
//!
//! Invariant: parsing a map's exported plan together with the output of `of_map` gives the same map.

mod file;

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::seat_map::{Area, Seat, SeatMap, Shape, flag};

pub(super) use file::Units;
use file::{File, RowName, SeatNames, Spot};

use super::units::{UNIT_MM, UNIT_WHOLE_MM};
use super::{PlanErrors, check_length, labels, to_mm};

/// Version of the companion format that this crate reads and writes.
pub const VERSION: u64 = 1;
/// Maximum size of a companion file, in bytes.
pub const JSON_BYTES_MAX: usize = 16 << 20;
/// Maximum number of standing areas in a companion.
pub const AREAS_MAX: usize = 1_000;
/// Maximum capacity of a standing area.
pub const CAPACITY_MAX: u32 = 1_000_000;

/// A parsed companion file that has not yet been checked against its plan.
#[derive(Clone, Debug, PartialEq)]
pub struct Companion(File);

impl Companion {
    /// Parses a companion. The names in it are checked later, together with the plan.
    pub fn parse(json: &str) -> Result<Self, PlanErrors> {
        check_length(json, JSON_BYTES_MAX, "companion")?;
        let json = json.trim_start_matches('\u{feff}');
        let wrong = |error: serde_json::Error| PlanErrors::one("companion", error.to_string());
        // The version is checked first: another version may have keys that are unknown here.
        let head: file::Head = serde_json::from_str(json).map_err(wrong)?;
        match head.version {
            Some(VERSION) => Ok(Self(serde_json::from_str(json).map_err(wrong)?)),
            Some(other) => {
                let what = format!("version {other} is not supported: expected {VERSION}");
                Err(PlanErrors::one("companion", what))
            }
            None => Err(PlanErrors::one("companion", "version is missing")),
        }
    }

    /// Returns true if the companion defines standing areas. The plan may then have no seats.
    pub(super) fn has_areas(&self) -> bool {
        !self.0.areas.is_empty()
    }

    /// Returns true if the companion sets the focus, or states that there is none.
    pub(super) fn specifies_focus(&self) -> bool {
        self.0.focus.is_some()
    }

    /// Returns the map's exact size, if the companion has one. It is needed because a plan can state its size only in
    /// whole units.
    pub(super) fn size(&self) -> Option<(f64, f64)> {
        self.0.size.map(|it| (it.width, it.height))
    }

    /// Applies the companion to the plan's map. Call this before the map is shifted to fit its bounds.
    pub(super) fn apply(
        &self,
        map: &mut SeatMap,
        categories: &BTreeMap<String, u8>,
        errors: &mut PlanErrors,
    ) {
        let Self(file) = self;
        if let Some(focus) = file.focus {
            map.focus_mm = focus.and_then(|spot| {
                let at = position_mm(spot);
                if at.is_none() {
                    errors.push("companion.focus", "the position is out of range");
                }
                at
            });
        }
        self.add_areas(map, categories, errors);
        let found = Finder::of(map);
        for (list, names, bit) in [
            ("wheelchair", &file.wheelchair, flag::WHEELCHAIR),
            ("companions", &file.companions, flag::COMPANION),
            ("restrictedView", &file.restricted_view, flag::RESTRICTED_VIEW),
        ] {
            for at in found.find_seats(list, names, errors) {
                if let Some(seat) = at.seat(map) {
                    seat.flags |= bit;
                }
            }
        }
        for (section, row) in found.find_tables(&file.tables, errors) {
            if let Some(row) = map.sections.get_mut(section).and_then(|s| s.rows.get_mut(row)) {
                row.shape = Shape::Table;
            }
        }
    }

    fn add_areas(
        &self,
        map: &mut SeatMap,
        categories: &BTreeMap<String, u8>,
        errors: &mut PlanErrors,
    ) {
        let areas = &self.0.areas;
        if areas.len() > AREAS_MAX {
            let what =
                format!("there are {} areas, but at most {AREAS_MAX} are allowed", areas.len());
            errors.push("companion.areas", what);
            return;
        }
        let mut names = BTreeSet::new();
        for (index, area) in areas.iter().enumerate() {
            let place = format!("companion.areas[{index}]");
            if area.name.trim().is_empty() {
                errors.push(place.as_str(), "the area has no name");
            }
            labels::check_text(&area.name, "the area's name", &place, errors);
            if !names.insert(area.name.as_str()) {
                errors.push(place.as_str(), format!("the area '{}' appears twice", area.name));
            }
            if area.capacity == 0 || area.capacity > CAPACITY_MAX {
                let what =
                    format!("the capacity is {}; 1 to {CAPACITY_MAX} are allowed", area.capacity);
                errors.push(place.as_str(), what);
            }
            let category = categories.get(&area.category).copied();
            if category.is_none() {
                let what =
                    format!("the category '{}' is not among the plan's categories", area.category);
                errors.push(place.as_str(), what);
            }
            let at = position_mm(Spot { x: area.x, y: area.y });
            let side = |units: f64| to_mm(units * UNIT_MM).and_then(|mm| u32::try_from(mm).ok());
            let size = side(area.width).zip(side(area.height));
            if at.is_none() || size.is_none() {
                errors.push(
                    place.as_str(),
                    "the area's position is out of range, or its size is negative",
                );
            }
            if let (Some(category), Some((x_mm, y_mm)), Some((width_mm, height_mm))) =
                (category, at, size)
            {
                let (name, capacity) = (area.name.clone(), area.capacity);
                map.areas.push(Area { name, category, capacity, x_mm, y_mm, width_mm, height_mm });
            }
        }
    }
}

fn position_mm(spot: Spot) -> Option<(i32, i32)> {
    to_mm(spot.x * UNIT_MM).zip(to_mm(spot.y * UNIT_MM))
}

/// Indexes of a seat in its map.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct At {
    section: usize,
    row: usize,
    seat: usize,
}

impl At {
    fn seat(self, map: &mut SeatMap) -> Option<&mut Seat> {
        let section = map.sections.get_mut(self.section)?;
        section.rows.get_mut(self.row)?.seats.get_mut(self.seat)
    }
}

/// The rows of a section that share one label, and their seats by seat number.
#[derive(Default)]
struct RowFound {
    rows: Vec<usize>,
    seats: BTreeMap<String, At>,
}

/// An index of a plan's seats by section name, row label and seat number.
struct Finder(BTreeMap<String, (usize, BTreeMap<String, RowFound>)>);

impl Finder {
    fn of(map: &SeatMap) -> Self {
        let mut sections = BTreeMap::new();
        for (s, section) in map.sections.iter().enumerate() {
            let mut rows = BTreeMap::<String, RowFound>::new();
            for (r, row) in section.rows.iter().enumerate() {
                let found = rows.entry(row.label.clone()).or_default();
                found.rows.push(r);
                for (seat, it) in row.seats.iter().enumerate() {
                    found.seats.insert(it.label.clone(), At { section: s, row: r, seat });
                }
            }
            sections.insert(section.name.clone(), (s, rows));
        }
        Self(sections)
    }

    fn find_row(
        &self,
        name: &RowName,
        place: &str,
        errors: &mut PlanErrors,
    ) -> Option<(usize, &RowFound)> {
        let Some((section, rows)) = self.0.get(&name.section) else {
            errors.push(place, format!("the plan has no section '{}'", name.section));
            return None;
        };
        let row = rows.get(&name.row);
        if row.is_none() {
            let what = format!("the plan has no row '{}' in '{}'", name.row, name.section);
            errors.push(place, what);
        }
        Some((*section, row?))
    }

    fn find_seats(&self, list: &str, names: &[SeatNames], errors: &mut PlanErrors) -> BTreeSet<At> {
        let mut all = BTreeSet::new();
        for (index, names) in names.iter().enumerate() {
            let place = format!("companion.{list}[{index}]");
            let name = RowName { section: names.section.clone(), row: names.row.clone() };
            let Some((_, row)) = self.find_row(&name, &place, errors) else { continue };
            if names.seats.is_empty() {
                errors.push(place.as_str(), "the field 'seats' must list at least one seat");
            }
            for seat in &names.seats {
                match row.seats.get(seat) {
                    None => errors.push(
                        place.as_str(),
                        format!(
                            "the plan has no seat '{seat}' in row '{}' of '{}'",
                            name.row, name.section
                        ),
                    ),
                    Some(&at) if !all.insert(at) => errors.push(
                        place.as_str(),
                        format!(
                            "seat '{seat}' in row '{}' of '{}' appears twice",
                            name.row, name.section
                        ),
                    ),
                    Some(_) => {}
                }
            }
        }
        all
    }

    /// Returns the section index and row index of each row that `names` declares to be a table.
    fn find_tables(&self, names: &[RowName], errors: &mut PlanErrors) -> BTreeSet<(usize, usize)> {
        let mut all = BTreeSet::new();
        for (index, name) in names.iter().enumerate() {
            let place = format!("companion.tables[{index}]");
            let Some((section, found)) = self.find_row(name, &place, errors) else { continue };
            for &row in &found.rows {
                if !all.insert((section, row)) {
                    let what = format!("row '{}' of '{}' appears twice", name.row, name.section);
                    errors.push(place.as_str(), what);
                    break;
                }
            }
        }
        all
    }
}

/// Returns the companion JSON for a map. It has everything that the map's pretix plan can't express.
pub(super) fn of_map(map: &SeatMap) -> Result<String, serde_json::Error> {
    let category = |index: u8| {
        map.categories.get(usize::from(index)).map(|it| it.name.clone()).unwrap_or_default()
    };
    let flagged = |bit: u8| {
        let mut names: Vec<SeatNames> = Vec::new();
        for (section, row) in rows_with_section(map) {
            let seats = row.seats.iter().filter(|seat| seat.flags & bit != 0);
            let seats: Vec<_> = seats.map(|seat| seat.label.clone()).collect();
            if !seats.is_empty() {
                let (section, row) = (section.to_owned(), row.label.clone());
                names.push(SeatNames { section, row, seats });
            }
        }
        names
    };
    // Several rows may share a label. List each label once, because it then applies to all of those rows.
    let mut named = BTreeSet::new();
    let tables = rows_with_section(map).filter(|(_, row)| row.shape == Shape::Table);
    let tables = tables.filter(|(section, row)| named.insert((*section, row.label.as_str())));
    let tables = tables.map(|(section, row)| {
        let (section, row) = (section.to_owned(), row.label.clone());
        RowName { section, row }
    });
    let file = File {
        version: VERSION,
        focus: Some(map.focus_mm.map(|(x, y)| Spot { x: Units(x).number(), y: Units(y).number() })),
        areas: map
            .areas
            .iter()
            .map(|area| file::Area {
                name: area.name.clone(),
                category: category(area.category),
                capacity: area.capacity,
                x: Units(area.x_mm).number(),
                y: Units(area.y_mm).number(),
                width: f64::from(area.width_mm) / UNIT_MM,
                height: f64::from(area.height_mm) / UNIT_MM,
            })
            .collect(),
        wheelchair: flagged(flag::WHEELCHAIR),
        companions: flagged(flag::COMPANION),
        restricted_view: flagged(flag::RESTRICTED_VIEW),
        tables: tables.collect(),
        size: has_fractional_size(map).then(|| file::Size {
            width: f64::from(map.width_mm) / UNIT_MM,
            height: f64::from(map.height_mm) / UNIT_MM,
        }),
    };
    serde_json::to_string_pretty(&file)
}

/// Returns true if the map's size is not a whole number of plan units, so that the pretix format can't express it.
pub(super) fn has_fractional_size(map: &SeatMap) -> bool {
    [map.width_mm, map.height_mm].iter().any(|mm| mm % UNIT_WHOLE_MM != 0)
}

/// Returns every row with its section's name.
fn rows_with_section(map: &SeatMap) -> impl Iterator<Item = (&str, &rowlock_proto::seat_map::Row)> {
    map.sections.iter().flat_map(|it| it.rows.iter().map(|row| (it.name.as_str(), row)))
}

#[cfg(test)]
mod tests;
