//! Groups the parsed lines of a list by section and row, and then computes the seats' positions.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::seat_map::{
    CATEGORIES_MAX, Category, Row, SEATS_MAX, Seat, SeatMap, Section, Shape,
};

use super::line::{Entry, LabelMode, Place, Spellings};
use super::mapping::Columns;
use super::order;
use super::standing::Standing;
use crate::aisles::{self, TELLING_SEATS_MIN};
use crate::pretix::colour;
use crate::table::Table;
use crate::{PlanErrors, fit_map_to_contents, labels, layout};

/// Space around the outermost seats.
const MARGIN_MM: i32 = 2_000;
/// Gaps are kept until their rows are in order, so their number needs a limit too.
const GAPS_MAX: usize = 2 * SEATS_MAX;

#[derive(Debug, Default)]
pub(super) struct SeatList {
    sections: Vec<ListSection>,
    /// Index of each section by name.
    by_name: BTreeMap<String, usize>,
    categories: Vec<String>,
    category_by_name: BTreeMap<String, u8>,
    /// `None` in a verbatim list, where similar names are different ones.
    section_spellings: Option<Spellings>,
    category_spellings: Option<Spellings>,
    standing: Standing,
    seats: usize,
    /// True if the list has no positions and no grid columns, which would leave the gaps by themselves.
    needs_gaps: bool,
    has_positions: bool,
    /// The gaps by section and row. A gap may be listed before its row's first seat.
    gaps: BTreeMap<(String, String), Vec<Gap>>,
    gap_count: usize,
}

#[derive(Debug, Default)]
pub(super) struct ListSection {
    pub(super) name: String,
    pub(super) rows: Vec<ListRow>,
    by_label: BTreeMap<String, usize>,
    /// Index of the row of the section's latest line.
    latest_row: usize,
}

#[derive(Debug, Default)]
pub(super) struct ListRow {
    pub(super) label: String,
    /// The row's first line.
    pub(super) line: u64,
    pub(super) seats: Vec<ListSeat>,
    pub(super) gaps: Vec<Gap>,
    /// True if lines of other rows stand between its own.
    pub(super) is_scattered: bool,
}

#[derive(Debug)]
pub(super) struct ListSeat {
    pub(super) label: String,
    category: u8,
    flags: u8,
    pub(super) place: Place,
}

/// A line for an aisle, a pillar or an empty place.
#[derive(Debug)]
pub(super) struct Gap {
    pub(super) line: u64,
    /// Number of its row's seats in earlier lines.
    pub(super) seats_before: usize,
    pub(super) number: Option<u64>,
    pub(super) is_aisle: bool,
}

impl SeatList {
    pub(super) fn new(table: &Table<'_>, columns: &Columns, mode: LabelMode) -> Self {
        let spellings = |column| {
            (mode == LabelMode::Cleaned).then(|| Spellings::new(table.column_name(column)))
        };
        Self {
            section_spellings: spellings(columns.section),
            category_spellings: spellings(columns.category.unwrap_or(columns.section)),
            needs_gaps: columns.position.is_none() && columns.grid_column.is_none(),
            has_positions: columns.position.is_some(),
            ..Self::default()
        }
    }

    /// Returns what the list has too many of.
    pub(super) fn excess(&self) -> Option<&'static str> {
        let seats = (self.seats > SEATS_MAX).then_some("seats");
        seats.or((self.gap_count > GAPS_MAX).then_some("gaps"))
    }

    /// Adds an entry to the list. `line` is its line number, for error messages.
    pub(super) fn add_entry(&mut self, entry: Entry, line: u64, errors: &mut PlanErrors) {
        match entry {
            Entry::Gap { .. } if !self.needs_gaps => {}
            Entry::Gap { section, row, number, is_aisle } => {
                let seats_before = self.existing_row(&section, &row).map_or(0, |it| it.seats.len());
                let gap = Gap { line, seats_before, number, is_aisle };
                self.gaps.entry((section, row)).or_default().push(gap);
                self.gap_count += 1;
            }
            Entry::Standing { section, category, capacity } => {
                let category = self.category_index(&category, line, errors);
                self.standing.add_places(section, category, capacity, line, errors);
            }
            Entry::Seats { section, row, labels, category, flags, place } => {
                let category = self.category_index(&category, line, errors);
                self.seats += labels.len();
                let row = self.get_or_insert_row(&section, &row, line, errors);
                for (offset, label) in (0_u32..).zip(labels) {
                    // The seats of a range get consecutive grid columns.
                    let place = match place {
                        Place::Grid { column, row: grid_row } => Place::Grid {
                            column: column.map(|column| column + offset),
                            row: grid_row,
                        },
                        place => place,
                    };
                    row.seats.push(ListSeat { label, category, flags, place });
                }
            }
        }
    }

    fn existing_row(&mut self, section: &str, label: &str) -> Option<&mut ListRow> {
        let section = self.sections.get_mut(*self.by_name.get(section)?)?;
        section.rows.get_mut(*section.by_label.get(label)?)
    }

    fn category_index(&mut self, name: &str, line: u64, errors: &mut PlanErrors) -> u8 {
        if let Some(&category) = self.category_by_name.get(name) {
            return category;
        }
        if let Some(spellings) = &mut self.category_spellings {
            spellings.check("category", name, line, errors);
        }
        match u8::try_from(self.categories.len()) {
            Ok(category) if self.categories.len() < CATEGORIES_MAX => {
                self.categories.push(name.to_owned());
                self.category_by_name.insert(name.to_owned(), category);
                category
            }
            _ => {
                let what = format!("'{name}' exceeds the limit of {CATEGORIES_MAX} categories");
                errors.push(format!("line {line}"), what);
                0
            }
        }
    }

    fn get_or_insert_row(
        &mut self,
        section: &str,
        label: &str,
        line: u64,
        errors: &mut PlanErrors,
    ) -> &mut ListRow {
        if !self.by_name.contains_key(section)
            && let Some(spellings) = &mut self.section_spellings
        {
            spellings.check("section", section, line, errors);
        }
        let index = *self.by_name.entry(section.to_owned()).or_insert_with(|| {
            let name = section.to_owned();
            self.sections.push(ListSection { name, ..ListSection::default() });
            self.sections.len() - 1
        });
        let section = &mut self.sections[index];
        let index = *section.by_label.entry(label.to_owned()).or_insert_with(|| {
            section.rows.push(ListRow { label: label.to_owned(), line, ..ListRow::default() });
            section.rows.len() - 1
        });

        let row = &mut section.rows[index];
        row.is_scattered |= !row.seats.is_empty() && section.latest_row != index;
        section.latest_row = index;
        row
    }

    /// Puts the seats and rows into the hall's order, and returns notes on it. No entry may be added afterwards.
    pub(super) fn arrange(
        &mut self,
        columns: &Columns,
        mode: LabelMode,
    ) -> Result<Vec<String>, PlanErrors> {
        let mut stray_gaps = Vec::new();
        for ((section, label), gaps) in std::mem::take(&mut self.gaps) {
            match self.existing_row(&section, &label) {
                Some(row) => row.gaps = gaps,
                None => stray_gaps.extend(gaps),
            }
        }
        order::arrange(&mut self.sections, &stray_gaps, columns, mode)
    }

    pub(super) fn into_map(self, arrangement: layout::Arrangement) -> Result<SeatMap, PlanErrors> {
        let mut errors = PlanErrors::default();
        if self.seats == 0 && self.standing.is_empty() {
            return Err(PlanErrors::one("", "the list has no seats"));
        }
        let grids: Vec<_> = self.sections.iter().map(|s| Grid::of(s, &mut errors)).collect();
        errors.or(())?;
        let zones: Vec<_> = grids.iter().map(|grid| grid.extent).collect();
        let placements = layout::place(&zones, arrangement).ok_or_else(|| {
            let what = "the sections don't fit on a map ten kilometres wide; give each seat's position in columns x and y, in millimetres";
            PlanErrors::one("", what)
        })?;
        let mut map = SeatMap {
            categories: (0_u8..)
                .zip(self.categories)
                .map(|(index, name)| Category { name, colour: colour::default(index) })
                .collect(),
            ..SeatMap::default()
        };
        let list_step = grids.iter().filter_map(Grid::column_step).min().unwrap_or(1);
        for ((section, grid), placement) in self.sections.into_iter().zip(grids).zip(placements) {
            let step = if self.needs_gaps { 1 } else { grid.column_step().unwrap_or(list_step) };
            let rows = grid.position_rows(section.rows, &placement, step);
            map.sections.push(Section { name: section.name, rows });
        }
        if self.has_positions {
            aisles::split_by_positions(&mut map);
        }
        self.standing.add_to_map(&mut map)?;
        let mut errors = PlanErrors::default();
        labels::check_seat_labels(&map, &mut errors);
        if errors.is_empty() {
            fit_map_to_contents(&mut map, None, MARGIN_MM);
            if let Err(error) = map.encode() {
                errors.push("", error.to_string());
            }
        }
        errors.or(map)
    }
}

/// The grid position of each seat of a section, row by row. Positions are shifted so that columns and rows start at 0.
struct Grid {
    extent: layout::Zone,
    places: Vec<Vec<(u32, u32)>>,
}

impl Grid {
    fn of(section: &ListSection, errors: &mut PlanErrors) -> Self {
        // If the list gives no grid position, use the seat's index in its row and the row's index in its section.
        let place = |row_index: u32, seat_index: u32, place: Place| match place {
            Place::Mm { .. } => (seat_index, row_index),
            Place::Grid { column, row } => (column.unwrap_or(seat_index), row.unwrap_or(row_index)),
        };
        let mut places: Vec<Vec<_>> = (0_u32..)
            .zip(&section.rows)
            .map(|(row_index, row)| {
                let seats = (0_u32..).zip(&row.seats);
                seats.map(|(index, seat)| place(row_index, index, seat.place)).collect()
            })
            .collect();
        let least = |part: fn(&(u32, u32)) -> u32| places.iter().flatten().map(part).min();
        let (left, front) = (least(|p| p.0).unwrap_or(0), least(|p| p.1).unwrap_or(0));
        let mut extent = layout::Zone { columns: 1, rows: 1 };
        let mut taken = BTreeMap::new();
        for (row, seats) in section.rows.iter().zip(&mut places) {
            for (seat, place) in row.seats.iter().zip(seats) {
                let named = *place;
                *place = (place.0 - left, place.1 - front);
                let at_mm = matches!(seat.place, Place::Mm { .. });
                if !at_mm {
                    extent.columns = extent.columns.max(place.0 + 1);
                    extent.rows = extent.rows.max(place.1 + 1);
                }
                if let (false, Some((row_before, seat_before))) =
                    (at_mm, taken.insert(*place, (&row.label, &seat.label)))
                    && (row_before, seat_before) != (&row.label, &seat.label)
                {
                    errors.push(
                        "",
                        format!(
                            "two seats of '{}' have the same position: row {row_before}, seat {seat_before} and row {}, seat {} are both at column {}, row {} of the grid",
                            section.name, row.label, seat.label, named.0, named.1
                        ),
                    );
                }
            }
        }
        Self { extent, places }
    }

    /// Returns how many columns apart neighbours are, if a row is long enough to tell. Staggered rows use every second.
    fn column_step(&self) -> Option<u32> {
        let shortest = |places: &Vec<(u32, u32)>| {
            let columns = Vec::from_iter(BTreeSet::from_iter(places.iter().map(|it| it.0)));
            columns.windows(2).map(|two| two[1] - two[0]).min()
        };
        let is_telling = self.places.iter().any(|row| row.len() >= TELLING_SEATS_MIN);
        self.places.iter().filter_map(shortest).min().filter(|_| is_telling)
    }

    /// Returns the rows sorted from front to back, with the seats of each sorted by grid column and given coordinates.
    /// Neighbours are at most `step` places apart.
    fn position_rows(
        self,
        rows: Vec<ListRow>,
        placement: &layout::Placement,
        step: u32,
    ) -> Vec<Row> {
        let mut placed: Vec<_> = rows
            .into_iter()
            .zip(self.places)
            .map(|(row, places)| {
                let mut seats: Vec<_> = places.into_iter().zip(row.seats).collect();
                // A row at the side of the hall runs down one column.
                seats.sort_by_key(|(place, _)| *place);
                let front = seats.iter().map(|((_, row), _)| *row).min();
                let apart = Vec::from_iter(seats.windows(2).map(|two| {
                    let (a, b) = (two[0].0, two[1].0);
                    a.0.abs_diff(b.0).max(a.1.abs_diff(b.1)) > step
                }));
                let seats = seats.into_iter().map(|((column, grid_row), seat)| {
                    let (x_mm, y_mm) = match seat.place {
                        Place::Mm { x, y } => (x, y),
                        Place::Grid { .. } => placement.seat(column, grid_row),
                    };
                    Seat {
                        label: seat.label,
                        x_mm,
                        y_mm,
                        category: seat.category,
                        flags: seat.flags,
                    }
                });
                let row = Row { label: row.label, shape: Shape::Line, seats: seats.collect() };
                (front, aisles::split(row, &apart))
            })
            .collect();
        placed.sort_by_key(|(front, _)| *front);
        placed.into_iter().flat_map(|(_, pieces)| pieces).collect()
    }
}
