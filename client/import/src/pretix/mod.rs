//! Parses pretix's seating-plan JSON.
//!
//! Both generations of the format are accepted: positions may be whole or fractional, and keys that either generation
//! omits are optional. A seat's section is its zone's name, or else the zone's id. Its row is the `row_number` and its
//! label is the `seat_number`, unless `row_label` and `seat_label` give more descriptive names. A seat's position is
//! relative to its row, and a row's position is relative to its zone.
//!
//! The parser also checks what the format's schema can't: that GUIDs and labels are unique, that categories exist, and
//! that the plan is not empty. Zones that share a name become one section, if their labels don't collide. Areas without
//! a capacity are only drawings, and are dropped with a note. An area labelled as a stage, court or screen sets the
//! focus; otherwise `seats_focus` infers the focus. Anything else that the format can't express comes from a
//! [`Companion`].

mod areas;
pub(super) mod colour;
mod counts;
mod describe;
mod export;
mod file;
mod focus;

pub use export::{Export, export};

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::seat_map::{
    Area, CATEGORIES_MAX, Category, Row, Seat, SeatMap, Section, Shape, flag,
};
use serde_ignored::Path;

use super::companion::Companion;
use super::units::{UNIT_MM, UNIT_WHOLE_MM};
use super::{
    Plan, PlanErrors, StatedSize, aisles, check_length, fit_map_to_contents, focus as seats_focus,
    geometry, labels, to_mm,
};
use describe::Described;
use focus::Sight;

/// Maximum size of a plan, in bytes.
pub const JSON_BYTES_MAX: usize = 32 << 20;

/// The name of each standing area is compared with all others.
const STANDING_AREAS_MAX: usize = 10_000;

/// Space around the seats of a plan that states no size.
const MARGIN_MM: i32 = 250;

/// Parses a plan and returns its seat map.
pub fn parse(json: &str) -> Result<SeatMap, PlanErrors> {
    parse_plan(json).map(|plan| plan.map)
}

/// Parses a plan and returns its seat map, its name, and notes on what was ignored.
pub fn parse_plan(json: &str) -> Result<Plan, PlanErrors> {
    parse_with(json, None)
}

/// Like [`parse_plan`], but also applies the plan's companion file, if there is one.
pub fn parse_with(json: &str, companion: Option<&Companion>) -> Result<Plan, PlanErrors> {
    check_length(json, JSON_BYTES_MAX, "plan")?;
    let json = json.trim_start_matches('\u{feff}');
    counts::check(json)?;

    let mut input = serde_json::Deserializer::from_str(json);
    let mut unread = BTreeSet::new();
    let mut see = |path: Path<'_>| {
        unread.extend(describe_ignored_key(&path));
        if unread.len() > KEYS_SHOWN_MAX {
            unread.pop_last();
        }
    };
    let file: file::PretixPlan =
        serde::Deserialize::deserialize(serde_ignored::Deserializer::new(&mut input, &mut see))
            .map_err(not_a_plan)?;
    input.end().map_err(not_a_plan)?;

    let mut reading = Reading::default();
    if !unread.is_empty() {
        let keys: Vec<_> = unread.into_iter().collect();
        reading.notes.push(format!("keys without a meaning were left out: {}", keys.join(", ")));
    }
    reading.convert_plan(file, companion)
}

/// `serde_json` limits the nesting depth itself, and its errors include the line and column.
fn not_a_plan(error: serde_json::Error) -> PlanErrors {
    PlanErrors::one("", format!("not a seating plan: {error}"))
}

/// Keys that matter only to drawings and editors. They are ignored without a note.
const UNREAD: &[&str] = &[
    "uuid",
    "radius",
    "start_direction",
    "row_number_position",
    "displayed",
    "number_of_seats",
    "seats_spacing",
    "color",
    "border_color",
    "rotation",
    "shape",
];
/// Maximum number of ignored keys that a note lists.
const KEYS_SHOWN_MAX: usize = 10;

/// Describes an ignored key for a note, such as `'price' of seats`. Returns `None` if the key is not worth reporting.
fn describe_ignored_key(path: &Path<'_>) -> Option<String> {
    let Path::Map { parent, key } = path else { return None };
    if UNREAD.contains(&key.as_str()) {
        return None;
    }
    match parent {
        Path::Root => Some(format!("'{key}'")),
        Path::Seq { parent: Path::Map { key: list, .. }, .. } => Some(format!("'{key}' of {list}")),
        _ => None,
    }
}

/// State of the conversion of a plan to a map.
#[derive(Default)]
struct Reading {
    errors: PlanErrors,
    notes: Vec<String>,
    map: SeatMap,
    /// Index of each category by name.
    categories: BTreeMap<String, u8>,
    /// Index of each section by name.
    sections: BTreeMap<String, usize>,
    guids: Vec<String>,
    areas: usize,
    area_texts: Vec<String>,
    /// The plan's standing areas. `None` if the companion defines the areas instead.
    standing: Option<Vec<Area>>,
    described: Vec<Described>,
    unclear_marks: usize,
    /// Areas labelled as a stage, court or screen, with their labels and their positions in plan units.
    focuses: Vec<(Sight, String, (f64, f64))>,
    empty_rows: usize,
}

impl Reading {
    fn convert_plan(
        mut self,
        file: file::PretixPlan,
        companion: Option<&Companion>,
    ) -> Result<Plan, PlanErrors> {
        let seats: usize =
            file.zones.iter().flat_map(|zone| &zone.rows).map(|r| r.seats.len()).sum();
        let names_areas = companion.is_some_and(Companion::has_areas);
        let all_areas = file.zones.iter().flat_map(|zone| &zone.areas);
        let standing = all_areas.filter_map(areas::capacity).count();
        counts::check_count(standing, STANDING_AREAS_MAX, "standing areas")?;

        self.standing = (!names_areas).then(Vec::new);
        self.add_categories(file.categories);
        for (index, zone) in file.zones.into_iter().enumerate() {
            self.add_zone(index, zone);
        }
        self.map.areas = self.standing.take().unwrap_or_default();
        if seats == 0 && self.map.areas.is_empty() && !names_areas {
            return Err(PlanErrors::one("", "the plan has no seats"));
        }
        let guids = std::mem::take(&mut self.guids);
        labels::check_distinct(
            guids.iter().map(|g| format!("'{g}'")),
            "seat_guid",
            &mut self.errors,
        );
        labels::check_seat_labels(&self.map, &mut self.errors);
        if self.areas > 0 {
            self.note_ignored_areas();
        }
        if !companion.is_some_and(Companion::specifies_focus) {
            self.set_focus();
        }
        if let Some(companion) = companion {
            companion.apply(&mut self.map, &self.categories, &mut self.errors);
        }
        // Apply the descriptive labels only after the companion, because it refers to rows and seats by their numbers.
        if self.errors.is_empty()
            && !self.described.is_empty()
            && !describe::apply_labels(&mut self.map, &self.described)
        {
            let what = "row_label and seat_label would give several seats one name; their numbers were taken";
            self.notes.push(what.to_owned());
        }
        let sorted = sort_seats(&mut self.map);
        aisles::split_by_positions(&mut self.map);
        if sorted > 0 {
            self.notes
                .push(format!("{sorted} row(s) were put into the order of their seats' positions"));
        }
        if self.unclear_marks > 0 {
            self.notes.push(format!(
                "{} mark(s) of seats are neither true nor false, and were left out",
                self.unclear_marks
            ));
        }
        if self.empty_rows > 0 {
            self.notes.push(format!("{} row(s) without seats were left out", self.empty_rows));
        }
        let size = companion.and_then(Companion::size);
        let size =
            size.map(|(width, height)| file::Size { width: Some(width), height: Some(height) });
        let size = size.or(file.size).unwrap_or_default();
        let stated = |units: Option<f64>| {
            units.and_then(|units| to_mm(units * UNIT_MM)).and_then(|mm| u32::try_from(mm).ok())
        };
        let stated = stated(size.width)
            .zip(stated(size.height))
            .map(|(width_mm, height_mm)| StatedSize { width_mm, height_mm });
        if self.errors.is_empty() {
            fit_map_to_contents(&mut self.map, stated, MARGIN_MM);
            // Encoding can fail only if the map exceeds the encoding's limits, which the checks above should have ruled
            // out.
            if let Err(error) = self.map.encode() {
                self.errors.push("", error.to_string());
            }
        }
        let plan = Plan { name: file.name.unwrap_or_default(), map: self.map, notes: self.notes };
        self.errors.or(plan)
    }

    fn add_categories(&mut self, categories: Vec<file::Category>) {
        if categories.is_empty() || categories.len() > CATEGORIES_MAX {
            let what = format!(
                "the plan has {} categories; 1 to {CATEGORIES_MAX} are allowed",
                categories.len()
            );
            self.errors.push("categories", what);
            return;
        }
        for (index, category) in (0_u8..).zip(categories) {
            let place = format!("categories[{index}]");
            let Some(name) = category.name.filter(|name| !name.trim().is_empty()) else {
                self.errors.push(place, "the category has no name");
                continue;
            };
            labels::check_text(&name, "the category's name", &place, &mut self.errors);
            let colour = match category.color.as_deref() {
                None | Some("") => colour::default(index),
                Some(text) => colour::parse(text).unwrap_or_else(|| {
                    self.notes.push(format!(
                        "the colour {text:?} of category '{name}' is not of the form #RRGGBB; \
                         another was taken"
                    ));
                    colour::default(index)
                }),
            };
            if self.categories.insert(name.clone(), index).is_some() {
                self.errors.push(place, format!("the category '{name}' appears twice"));
            }
            self.map.categories.push(Category { name, colour });
        }
    }

    fn add_zone(&mut self, index: usize, zone: file::Zone) {
        let place = format!("zones[{index}]");
        let at = zone.position.unwrap_or_default().or_zero();
        let zone_name = zone.name.clone().unwrap_or_default();
        for area in &zone.areas {
            match areas::to_standing_area((zone_name.trim(), at), area, &self.categories) {
                Some(Ok(mut area)) if self.standing.is_some() => {
                    let others = self.standing.get_or_insert_default();
                    // Area names must be unique, so a repeated name gets a suffix such as ` (2)`.
                    let alike = |other: &&Area| {
                        let (name, rest) =
                            other.name.split_at_checked(area.name.len()).unwrap_or_default();
                        name == area.name && (rest.is_empty() || rest.starts_with(" ("))
                    };
                    if let more @ 1.. = others.iter().filter(alike).count() {
                        area.name = format!("{} ({})", area.name, more + 1);
                    }
                    others.push(area);
                    continue;
                }
                Some(Err(why)) if self.standing.is_some() => self.notes.push(why),
                Some(_) | None => {}
            }
            self.areas += 1;
            self.area_texts.extend(area.text.as_ref().and_then(|text| text.text.clone()));
            let text = area.text.as_ref().and_then(|text| text.text.as_deref());
            if let Some((text, sight)) =
                text.and_then(|text| Some((text, focus::sight_of_label(text)?)))
            {
                self.focuses.push((sight, text.trim().to_owned(), focus::text_position(at, area)));
            }
        }
        if zone.rows.iter().all(|row| row.seats.is_empty()) {
            self.empty_rows += zone.rows.len();
            return;
        }
        let named = [zone.name, zone.zone_id.map(|label| label.0)];
        let Some(name) = named.into_iter().flatten().find(|name| !name.trim().is_empty()) else {
            self.errors.push(place, "the zone has neither a name nor a zone_id");
            return;
        };
        labels::check_text(&name, "the zone's name", &place, &mut self.errors);
        let section = match self.sections.get(&name) {
            Some(&section) => {
                self.notes.push(format!("several zones are named '{name}'; they are one section"));
                section
            }
            None => {
                let section = self.map.sections.len();
                self.sections.insert(name.clone(), section);
                self.map.sections.push(Section { name, rows: Vec::new() });
                section
            }
        };
        for (row_index, row) in zone.rows.into_iter().enumerate() {
            if row.seats.is_empty() {
                self.empty_rows += 1;
                continue;
            }
            let words = descriptive_labels(&row);
            let row = self.convert_row(&format!("{place}.rows[{row_index}]"), at, row);
            let rows = &mut self.map.sections[section].rows;
            if let Some((label, seats)) = words {
                self.described.push(Described { section, row: rows.len(), label, seats });
            }
            rows.push(row);
        }
    }

    fn convert_row(&mut self, place: &str, zone_at: (f64, f64), row: file::Row) -> Row {
        let label = match row.row_number {
            Some(label) => label.0,
            None => {
                self.errors.push(place, "row_number is missing");
                String::new()
            }
        };
        labels::check_text(&label, "row_number", place, &mut self.errors);
        let at = row.position.unwrap_or_default().or_zero();
        let origin = (zone_at.0 + at.0, zone_at.1 + at.1);
        let mut seats = Vec::with_capacity(row.seats.len());
        for (index, seat) in row.seats.into_iter().enumerate() {
            let place = || format!("{place}.seats[{index}]");
            seats.extend(self.convert_seat(&place, origin, seat));
        }
        Row { label, shape: Shape::Line, seats }
    }

    /// Converts a seat and records its problems in `errors`. Returns `None` if it has no valid position or category.
    fn convert_seat(
        &mut self,
        place: &dyn Fn() -> String,
        origin: (f64, f64),
        seat: file::Seat,
    ) -> Option<Seat> {
        let label = seat.seat_number.map(|label| label.0).unwrap_or_default();
        if label.is_empty() {
            self.errors.push(place(), "seat_number is missing");
        } else if label.len() > 8 {
            // Check only unusually long labels, to avoid formatting the error location for every seat.
            labels::check_text(&label, "seat_number", &place(), &mut self.errors);
        }
        match seat.seat_guid.map(|guid| guid.0).filter(|guid| !guid.is_empty()) {
            Some(guid) => self.guids.push(guid),
            None => self.errors.push(place(), "seat_guid is missing"),
        }
        let category = match seat.category {
            None => {
                self.errors.push(place(), "category is missing");
                None
            }
            Some(name) => {
                let found = self.categories.get(&name).copied();
                if found.is_none() {
                    let what = format!("the category '{name}' is not among the plan's categories");
                    self.errors.push(place(), what);
                }
                found
            }
        };
        let at = match seat.position {
            Some(file::Position { x: Some(x), y: Some(y) }) => {
                let found = to_mm((origin.0 + x) * UNIT_MM).zip(to_mm((origin.1 + y) * UNIT_MM));
                if found.is_none() {
                    self.errors.push(place(), "the position is out of range");
                }
                found
            }
            _ => {
                self.errors.push(place(), "position with x and y is missing");
                None
            }
        };
        let marks = [
            (seat.wheelchair, flag::WHEELCHAIR),
            (seat.companion, flag::COMPANION),
            (seat.restricted_view, flag::RESTRICTED_VIEW),
        ];
        let mut flags = 0;
        for (mark, flag) in marks {
            match mark {
                Some(file::Mark::Yes) => flags |= flag,
                Some(file::Mark::Unclear) => self.unclear_marks += 1,
                Some(file::Mark::No) | None => {}
            }
        }
        let (x_mm, y_mm) = at?;
        Some(Seat { label, x_mm, y_mm, category: category?, flags })
    }

    /// Sets the map's focus. If exactly one area is labelled as the highest-ranking [`Sight`] in the plan, that area
    /// determines the focus. Otherwise the focus is inferred from the seat positions.
    fn set_focus(&mut self) {
        let first = self.focuses.iter().map(|(sight, ..)| *sight).min();
        let named = std::mem::take(&mut self.focuses);
        let named: Vec<_> = named.into_iter().filter(|(sight, ..)| Some(*sight) == first).collect();
        if let [(sight, text, (x, y))] = named.as_slice() {
            if let Some(at) = to_mm(x * UNIT_MM).zip(to_mm(y * UNIT_MM)) {
                let (at, what) = match sight {
                    Sight::Stage | Sight::Court => (Some(at), "nearest to"),
                    Sight::Screen => (
                        seats_focus::before_screen(&self.map, at),
                        "two thirds of the way back from",
                    ),
                };
                self.map.focus_mm = at;
                self.notes.push(format!("the best seats are those {what} '{text}'"));
                return;
            }
            self.notes.push(format!("'{text}' is too far out to look at"));
        } else if !named.is_empty() {
            let texts: Vec<_> =
                named.iter().take(5).map(|(_, text, _)| format!("'{text}'")).collect();
            self.notes.push(format!(
                "{} could each be what everybody looks at; none was taken, and a companion's focus can say",
                texts.join(", ")
            ));
        }
        self.notes.extend(seats_focus::set(&mut self.map));
    }

    fn note_ignored_areas(&mut self) {
        let texts = match self.area_texts.as_slice() {
            [] => String::new(),
            texts => {
                let shown: Vec<_> = texts.iter().take(5).map(|text| format!("'{text}'")).collect();
                format!(" (among them {})", shown.join(", "))
            }
        };
        self.notes.push(format!(
            "{} area(s){texts} were left out: an area of this format is a drawing without a capacity",
            self.areas
        ));
    }
}

/// Puts the seats of each row into the order in which they stand, and returns how many rows that changed. An editor
/// appends a new seat to its row, wherever it is drawn.
fn sort_seats(map: &mut SeatMap) -> usize {
    let rows = map.sections.iter_mut().flat_map(|section| &mut section.rows);
    let mut changed = 0;
    for row in rows.filter(|row| row.shape == Shape::Line) {
        let points = Vec::from_iter(row.seats.iter().map(|seat| (seat.x_mm, seat.y_mm)));
        let labels = row.seats.iter().map(|seat| seat.label.as_str());
        if let Some(order) = geometry::seat_order(&points, labels) {
            geometry::rearrange(&mut row.seats, &order);
            changed += 1;
        }
    }
    changed
}

/// Returns the descriptive labels of a row and its seats, or `None` if all are equal to the numbers.
fn descriptive_labels(row: &file::Row) -> Option<(Option<String>, Vec<Option<String>>)> {
    let text = |label: &file::Loose<file::Label>| label.0.as_ref().map(|label| label.0.clone());
    let number = row.row_number.as_ref().map_or("", |label| label.0.as_str());
    let (of_row, of_seats) = (text(&row.row_label), text(&row.seat_label));
    let label = describe::row_label(of_row.as_deref(), number);
    let mut differs = label.as_deref() != Some(number);
    let seats = row.seats.iter().map(|seat| {
        let number = seat.seat_number.as_ref().map_or("", |label| label.0.as_str());
        let own = text(&seat.seat_label);
        let label = describe::seat_label(own.as_deref().or(of_seats.as_deref()), number);
        differs |= label.as_deref() != Some(number);
        label
    });
    let seats = seats.collect();
    differs.then_some((label, seats))
}

#[cfg(test)]
mod tests;
