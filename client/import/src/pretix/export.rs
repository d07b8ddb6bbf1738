//! Exports a seat map as a pretix plan that parses back to the same map.
//!
//! A companion file carries whatever the pretix format can't express. The export is parsed again and compared with the
//! original before it is returned. A map that doesn't survive this round trip, such as one with an empty row, is
//! refused.

use rowlock_proto::seat_map::{SeatMap, Shape, flag};
use serde::Serialize;
use sha2::{Digest, Sha256};

use super::super::companion::{Companion, Units, has_fractional_size, of_map};
use super::super::{PlanErrors, aisles, to_mm};
use super::{UNIT_WHOLE_MM, focus, parse_with};

/// Number of bytes of a seat's hash that form its GUID.
const GUID_BYTES: usize = 12;

/// An exported seat map: a plan file and a companion file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Export {
    /// The plan in pretix's format.
    pub plan: String,
    /// The companion file, with everything that the plan can't express.
    pub companion: String,
    /// Parts of the map that are only in the companion, one phrase each.
    pub dropped: Vec<String>,
}

#[derive(Serialize)]
struct PlanOut<'a> {
    name: &'a str,
    size: Size,
    categories: Vec<CategoryOut<'a>>,
    zones: Vec<ZoneOut<'a>>,
}

/// A size in whole plan units, as the format requires. The companion stores the exact size.
#[derive(Serialize)]
struct Size {
    width: u32,
    height: u32,
}

impl Size {
    const fn around(width_mm: u32, height_mm: u32) -> Self {
        Self { width: width_mm.div_ceil(UNIT_WHOLE_MM), height: height_mm.div_ceil(UNIT_WHOLE_MM) }
    }
}

#[derive(Serialize)]
struct CategoryOut<'a> {
    name: &'a str,
    color: String,
}

#[derive(Serialize)]
struct ZoneOut<'a> {
    name: &'a str,
    zone_id: String,
    position: Position,
    rows: Vec<RowOut<'a>>,
    areas: Vec<AreaOut<'a>>,
}

#[derive(Serialize)]
struct RowOut<'a> {
    row_number: &'a str,
    row_number_position: &'static str,
    position: Position,
    seats: Vec<SeatOut<'a>>,
}

#[derive(Serialize)]
struct SeatOut<'a> {
    seat_guid: String,
    seat_number: &'a str,
    position: Position,
    category: &'a str,
}

/// The drawing of an area. The area's capacity and category are in the companion.
#[derive(Serialize)]
struct AreaOut<'a> {
    shape: &'static str,
    position: Position,
    rotation: u8,
    color: String,
    border_color: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    rectangle: Option<Size>,
    text: TextOut<'a>,
}

#[derive(Serialize)]
struct TextOut<'a> {
    position: Position,
    color: &'static str,
    text: &'a str,
}

#[derive(Clone, Copy, Serialize)]
struct Position {
    x: Units,
    y: Units,
}

impl Position {
    const ZERO: Self = Self { x: Units(0), y: Units(0) };

    const fn at(x_mm: i32, y_mm: i32) -> Self {
        Self { x: Units(x_mm), y: Units(y_mm) }
    }
}

/// Exports a seat map as a pretix plan and its companion file.
pub fn export(name: &str, map: &SeatMap) -> Result<Export, PlanErrors> {
    let wrong = |error: serde_json::Error| PlanErrors::one("", error.to_string());
    let plan = serde_json::to_string(&plan_of(name, map)?).map_err(wrong)?;
    let companion = of_map(map).map_err(wrong)?;
    let again = parse_with(&plan, Some(&Companion::parse(&companion)?))?.map;

    // A stored map may have seats out of order or aisles that the inventory misses, which reading puts right.
    let mut expected = map.clone();
    super::sort_seats(&mut expected);
    aisles::split_by_positions(&mut expected);
    if again != expected {
        return Err(PlanErrors::one("", round_trip_error(&expected, &again)));
    }
    Ok(Export { plan, companion, dropped: companion_only_parts(map) })
}

fn plan_of<'a>(name: &'a str, map: &'a SeatMap) -> Result<PlanOut<'a>, PlanErrors> {
    let category = |index: u8| {
        map.categories.get(usize::from(index)).map_or("", |category| category.name.as_str())
    };
    if [map.width_mm, map.height_mm].into_iter().any(|side| to_mm(f64::from(side)).is_none()) {
        return Err(PlanErrors::one("size", "the map is too large for a plan"));
    }
    let zones = (1..).zip(&map.sections).map(|(number, section): (u32, _)| ZoneOut {
        name: &section.name,
        zone_id: format!("zone-{number}"),
        position: Position::ZERO,
        rows: section
            .rows
            .iter()
            .map(|row| {
                let first = row.seats.first().map_or((0, 0), |seat| (seat.x_mm, seat.y_mm));
                let seats = row.seats.iter().map(|seat| SeatOut {
                    seat_guid: seat_guid(&section.name, &row.label, &seat.label),
                    seat_number: &seat.label,
                    position: Position::at(
                        seat.x_mm.saturating_sub(first.0),
                        seat.y_mm.saturating_sub(first.1),
                    ),
                    category: category(seat.category),
                });
                RowOut {
                    row_number: &row.label,
                    row_number_position: "both",
                    position: Position::at(first.0, first.1),
                    seats: seats.collect(),
                }
            })
            .collect(),
        areas: Vec::new(),
    });
    let mut zones: Vec<_> = zones.collect();
    let areas = area_drawings(map)?;
    if !areas.is_empty() {
        let zone_id = "drawings".to_owned();
        let name = "Drawings";
        zones.push(ZoneOut { name, zone_id, position: Position::ZERO, rows: Vec::new(), areas });
    }
    Ok(PlanOut {
        name,
        size: Size::around(map.width_mm, map.height_mm),
        categories: map
            .categories
            .iter()
            .map(|category| CategoryOut {
                name: &category.name,
                color: hex_colour(category.colour),
            })
            .collect(),
        zones,
    })
}

fn area_drawings(map: &SeatMap) -> Result<Vec<AreaOut<'_>>, PlanErrors> {
    let mut drawn = Vec::new();
    for area in &map.areas {
        let side = |mm: u32| {
            let mm = i32::try_from(mm).ok().map(Units);
            mm.ok_or_else(|| PlanErrors::one("", format!("area '{}' is too large", area.name)))
        };
        let (width, height) = (side(area.width_mm)?, side(area.height_mm)?);
        let colour = map.categories.get(usize::from(area.category)).map_or(0, |it| it.colour);
        // Omit a name such as "Stage", because the parser would take the area for the stage.
        let text =
            if focus::sight_of_label(&area.name).is_some() { "" } else { area.name.as_str() };
        let middle = Position::at(width.0 / 2, height.0 / 2);
        drawn.push(AreaOut {
            shape: "rectangle",
            position: Position::at(area.x_mm, area.y_mm),
            rotation: 0,
            color: hex_colour(colour),
            border_color: "#333333",
            rectangle: Some(Size::around(area.width_mm, area.height_mm)),
            text: TextOut { position: middle, color: "#333333", text },
        });
    }
    if let Some((x_mm, y_mm)) = map.focus_mm {
        drawn.push(AreaOut {
            shape: "text",
            position: Position::at(x_mm, y_mm),
            rotation: 0,
            color: hex_colour(0xee_ee_ee),
            border_color: "#333333",
            rectangle: None,
            text: TextOut { position: Position::ZERO, color: "#333333", text: "Stage" },
        });
    }
    Ok(drawn)
}

fn hex_colour(colour: u32) -> String {
    format!("#{colour:06x}")
}

/// Derives a seat's GUID from its labels, so that it is the same in every export.
fn seat_guid(section: &str, row: &str, seat: &str) -> String {
    let mut digest = Sha256::new();
    for part in [section, row, seat] {
        digest.update((part.len() as u64).to_le_bytes());
        digest.update(part);
    }
    let digest: [u8; 32] = digest.finalize().into();
    digest.iter().take(GUID_BYTES).map(|byte| format!("{byte:02x}")).collect()
}

/// Returns the parts of the map that the plan alone would lose.
fn companion_only_parts(map: &SeatMap) -> Vec<String> {
    let seats = |bit: u8| map.seats().filter(|(_, _, _, seat)| seat.flags & bit != 0).count();
    let places: u64 = map.areas.iter().map(|area| u64::from(area.capacity)).sum();
    let rows = map.sections.iter().flat_map(|section| &section.rows);
    let tables = rows.filter(|row| row.shape == Shape::Table).count();
    [
        (
            map.areas.len(),
            format!("{} area(s) for {places} people (drawn, not sold)", map.areas.len()),
        ),
        count_phrase(seats(flag::WHEELCHAIR), "wheelchair place(s)"),
        count_phrase(
            seats(flag::COMPANION),
            "seat(s) for those who come along with a wheelchair user",
        ),
        count_phrase(seats(flag::RESTRICTED_VIEW), "seat(s) with a restricted view"),
        count_phrase(tables, "table(s) (written as rows)"),
        (usize::from(has_fractional_size(map)), "the last millimetres of its size".to_owned()),
        (
            usize::from(map.focus_mm.is_none() && map.seat_count() > 0),
            "that the seats at the front are the best".to_owned(),
        ),
    ]
    .into_iter()
    .filter(|(count, _)| *count > 0)
    .map(|(_, what)| what)
    .collect()
}

fn count_phrase(count: usize, what: &str) -> (usize, String) {
    (count, format!("{count} {what}"))
}

/// Returns an error message that explains why `again`, the result of the round trip, differs from `map`.
fn round_trip_error(map: &SeatMap, again: &SeatMap) -> String {
    let empty = map.sections.iter().any(|it| it.rows.is_empty())
        || map.sections.iter().flat_map(|it| &it.rows).any(|row| row.seats.is_empty());
    let what = if empty {
        "it has sections or rows without seats"
    } else if map.sections.len() != again.sections.len() {
        "several of its sections have the same name"
    } else if (map.width_mm, map.height_mm) != (again.width_mm, again.height_mm) {
        "seats or areas lie outside of it"
    } else {
        "a row and a table have the same label"
    };
    format!("the map can't be written in this format: {what}")
}
