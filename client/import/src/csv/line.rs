//! Parses one line of a CSV seat list into seats, a gap or standing places.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use rowlock_proto::seat_map::{SEATS_MAX, TEXT_MAX, flag};

use super::RUN_SEATS_MAX;
use super::mapping::{CategoryRule, ColumnMapping, Columns, SeatCells};
use crate::companion::CAPACITY_MAX;
use crate::numbering::Key;
use crate::table::{Line, Table, is_among, plain, shown};
use crate::values::Values;
use crate::{PlanErrors, cell, dates, labels, to_mm, words};

/// Largest row or column number in a zone's grid.
const GRID_MAX: u32 = 10_000;
/// Name of the default category, for a list that specifies no categories.
const ONLY_CATEGORY: &str = "Standard";

#[derive(Debug)]
pub(super) enum Entry {
    Seats {
        section: String,
        row: String,
        labels: Vec<String>,
        category: String,
        flags: u8,
        place: Place,
    },
    /// An aisle or a pillar, as wide as a seat.
    Gap {
        section: String,
        row: String,
        /// The number in its seat cell.
        number: Option<u64>,
        is_aisle: bool,
    },
    Standing {
        section: String,
        category: String,
        capacity: u32,
    },
}

/// A seat's position as the list gives it. All seats of a list give it in the same way.
#[derive(Clone, Copy, Debug)]
pub(super) enum Place {
    Mm { x: i32, y: i32 },
    Grid { column: Option<u32>, row: Option<u32> },
}

/// The way to read names and labels.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LabelMode {
    /// They are normalised, and refused if they look like a typo or a spreadsheet's conversion.
    Cleaned,
    Verbatim,
}

/// Parses the lines of a list according to the meaning of each column.
#[derive(Debug)]
pub(super) struct Reading<'a> {
    table: &'a Table<'a>,
    columns: &'a Columns,
    mapping: &'a ColumnMapping,
    mode: LabelMode,
    /// Columns that contain fractional numbers. In these columns `2.0` is a label like `2.1`, and is not shortened to
    /// `2`.
    fractions: BTreeSet<usize>,
    /// True if a cell such as `1-12` is one seat's label (row 1, seat 12) and not a range. This is inferred if several
    /// cells of one row start with the same number.
    runs_are_labels: bool,
    /// The decimal separators that appear unambiguously in coordinates. If the point is among them, `1.234` is read as
    /// a decimal number too.
    decimal_signs: BTreeSet<char>,
    /// Unrecognised values of the kind column. Their places were treated as ordinary seats.
    unknown_kinds: Values,
    /// Capacities on the lines of seats, where they mean nothing.
    seat_capacities: Values,
}

impl<'a> Reading<'a> {
    /// Scans all lines first, to infer conventions of the list that a single line doesn't reveal.
    pub(super) fn new(
        table: &'a Table<'a>,
        columns: &'a Columns,
        mapping: &'a ColumnMapping,
        mode: LabelMode,
    ) -> Self {
        let mut fractions = BTreeSet::new();
        let mut firsts = BTreeSet::new();
        let mut decimal_signs = BTreeSet::new();
        let mut runs_are_labels =
            columns.seat_cells == SeatCells::Labels || mode == LabelMode::Verbatim;
        for line in table.lines().flatten() {
            for column in
                [Some(columns.section), Some(columns.row), Some(columns.seat), columns.category]
            {
                if let Some(column) =
                    column.filter(|&column| cell::has_fraction(&line.cell(column)))
                {
                    fractions.insert(column);
                }
            }
            if let Some((x, y)) = columns.position {
                let signs =
                    [x, y].into_iter().filter_map(|it| cell::decimal_separator(&line.cell(it)));
                decimal_signs.extend(signs);
            }
            if firsts.len() < SEATS_MAX
                && let Some((first, _)) = cell::parse_range(&line.cell(columns.seat))
            {
                let row =
                    (line.cell(columns.section).into_owned(), line.cell(columns.row).into_owned());
                runs_are_labels |= !firsts.insert((row, first));
            }
        }
        Self {
            table,
            columns,
            mapping,
            mode,
            fractions,
            runs_are_labels,
            decimal_signs,
            unknown_kinds: Values::default(),
            seat_capacities: Values::default(),
        }
    }

    /// Parses a line. If it is invalid, adds its problems to `errors` and returns `None`.
    pub(super) fn parse_entry(&mut self, line: &Line, errors: &mut PlanErrors) -> Option<Entry> {
        let before = errors.total();
        let kind = self.parse_kind(line);
        if kind == Kind::NoPlace {
            let (section, row) = (self.columns.section, self.columns.row);
            return Some(Entry::Gap {
                section: self.cell_text(line, section),
                row: self.cell_text(line, row),
                number: Key::of(&self.cell_text(line, self.columns.seat)).number(),
                is_aisle: self
                    .columns
                    .kind
                    .is_some_and(|it| is_among(words::KINDS_AISLE, &plain(&line.cell(it)))),
            });
        }
        let section = self.parse_label(line, self.columns.section, "section", errors);
        let category = match (&self.mapping.categories, self.columns.category) {
            (_, Some(column)) => self.parse_label(line, column, "category", errors),
            (CategoryRule::Section, None) => section.clone(),
            (CategoryRule::SectionPrefix(length), None) => section.chars().take(*length).collect(),
            (CategoryRule::Guess | CategoryRule::Column(_) | CategoryRule::Single, None) => {
                ONLY_CATEGORY.to_owned()
            }
        };
        if kind == Kind::Standing || self.is_area(line) {
            let capacity = self.parse_capacity(line, errors);
            return (errors.total() == before).then_some(Entry::Standing {
                section,
                category,
                capacity,
            });
        }
        let row = self.parse_label(line, self.columns.row, "row", errors);
        let labels = self.parse_seat_labels(line, errors);
        let capacity = self.columns.capacity.map(|it| line.cell(it)).unwrap_or_default();
        if !capacity.is_empty() && capacity != labels.len().to_string() {
            self.seat_capacities.add(&capacity, line.number);
        }
        let flags = kind.flags() | self.parse_flags(line, errors);
        let place = self.parse_position(line, errors);
        (errors.total() == before).then_some(Entry::Seats {
            section,
            row,
            labels,
            category,
            flags,
            place,
        })
    }

    /// Returns notes on the cells that had no effect.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let all = [
            ("places of kinds that are not known were taken as seats", &self.unknown_kinds),
            ("capacities of lines with a row and a seat were left out", &self.seat_capacities),
        ];
        let found = all.into_iter().filter(|(_, values)| values.distinct().next().is_some());
        found.map(|(what, values)| format!("{what}: {}", values.describe(|_| true)))
    }

    fn parse_kind(&mut self, line: &Line) -> Kind {
        let Some(column) = self.columns.kind else { return Kind::Seat };
        let text = line.cell(column);
        let word = plain(&text);
        let known = [
            (words::KINDS_SEAT, Kind::Seat),
            (words::KINDS_WHEELCHAIR, Kind::Wheelchair),
            (words::KINDS_COMPANION, Kind::Companion),
            (words::KINDS_RESTRICTED_VIEW, Kind::RestrictedView),
            (words::KINDS_STANDING, Kind::Standing),
            (words::KINDS_NO_PLACE, Kind::NoPlace),
        ];
        known.into_iter().find(|(words, _)| is_among(words, &word)).map_or_else(
            || {
                self.unknown_kinds.add(&text, line.number);
                Kind::Seat
            },
            |(_, kind)| kind,
        )
    }

    /// Returns true if the line describes a standing area: it has a capacity, but no row or seat.
    fn is_area(&self, line: &Line) -> bool {
        let is_empty = |column: usize| line.cell(column).is_empty();
        self.columns.capacity.is_some_and(|column| !is_empty(column))
            && is_empty(self.columns.row)
            && is_empty(self.columns.seat)
    }

    /// Returns the line's number of standing places, which defaults to 1.
    fn parse_capacity(&self, line: &Line, errors: &mut PlanErrors) -> u32 {
        let Some(column) = self.columns.capacity.filter(|&it| !line.cell(it).is_empty()) else {
            return 1;
        };
        let text = line.cell(column);
        let number = cell::strip_zero_fraction(&text).unwrap_or(&text).parse().ok();
        number.filter(|capacity| (1..=CAPACITY_MAX).contains(capacity)).unwrap_or_else(|| {
            let text = shown(&text);
            let what =
                format!("the capacity '{text}' is not a whole number from 1 to {CAPACITY_MAX}");
            errors.push(self.table.place(line, column), what);
            0
        })
    }

    fn parse_label(
        &self,
        line: &Line,
        column: usize,
        what: &str,
        errors: &mut PlanErrors,
    ) -> String {
        let text = match self.mode {
            LabelMode::Cleaned => line.cell(column),
            LabelMode::Verbatim => Cow::Borrowed(line.verbatim_cell(column)),
        };
        let place = || self.table.place(line, column);
        if text.is_empty() {
            errors.push(place(), format!("the {what} is empty; write it in every line"));
        }
        if self.mode == LabelMode::Cleaned
            && let Some(reason) = cell::corruption_reason(&text)
        {
            errors.push(place(), format!("the {what} '{}' {reason}", shown(&text)));
        }
        if text.len() > TEXT_MAX || text.contains(char::is_control) {
            labels::check_text(&text, &format!("the {what}"), &place(), errors);
            return shown(&text).into_owned();
        }
        self.cell_text(line, column)
    }

    fn cell_text(&self, line: &Line, column: usize) -> String {
        if self.mode == LabelMode::Verbatim {
            return line.verbatim_cell(column).to_owned();
        }

        let text = line.cell(column);
        match cell::strip_zero_fraction(&text).filter(|_| !self.fractions.contains(&column)) {
            Some(whole) => whole.to_owned(),
            None => text.into_owned(),
        }
    }

    /// Returns the labels of the line's seats.
    fn parse_seat_labels(&self, line: &Line, errors: &mut PlanErrors) -> Vec<String> {
        let first = self.parse_label(line, self.columns.seat, "seat", errors);
        let place = || self.table.place(line, self.columns.seat);
        if self.mode == LabelMode::Cleaned && dates::is_converted_range(&first) {
            let what = "is a date; a spreadsheet probably converted a range such as '1-12': format the column as text";
            errors.push(place(), format!("the seat '{first}' {what}"));
        }
        let last = match self.columns.last_seat {
            Some(column) if !line.cell(column).is_empty() => {
                self.parse_label(line, column, "last seat", errors)
            }
            _ => String::new(),
        };
        if last.is_empty() || last == first {
            return self.expand_seat_cell(line, first, errors);
        }
        let run = first.parse().ok().zip(last.parse().ok());
        run.and_then(expand_range).unwrap_or_else(|| {
            let what = format!(
                "'{first}' to '{last}' is not an ascending range of at most {RUN_SEATS_MAX} whole numbers"
            );
            errors.push(place(), what);
            Vec::new()
        })
    }

    /// Returns the seat labels in a cell, and expands ranges such as `1-12` if the column may have them.
    fn expand_seat_cell(&self, line: &Line, text: String, errors: &mut PlanErrors) -> Vec<String> {
        let place = || self.table.place(line, self.columns.seat);
        match (self.columns.seat_cells, cell::parse_range(&text)) {
            (SeatCells::Unknown, Some((first, last))) if !self.runs_are_labels => {
                let seats = (last - first).saturating_add(1);
                let what = format!(
                    "'{text}' may be {seats} seats or one seat's label; map the column as seats=HEADER for ranges, \
                     or seat=HEADER for labels"
                );
                errors.push(place(), what);
                Vec::new()
            }
            (SeatCells::Unknown | SeatCells::Labels, _) => vec![text],
            (SeatCells::Runs, _) => {
                let mut seats = Vec::new();
                for part in
                    text.split([',', ';', '+', '&']).map(str::trim).filter(|it| !it.is_empty())
                {
                    match cell::parse_range(part) {
                        None => seats.push(part.to_owned()),
                        Some(run) => match expand_range(run) {
                            Some(run) => seats.extend(run),
                            None => errors.push(
                                place(),
                                format!("'{part}' has more than {RUN_SEATS_MAX} seats"),
                            ),
                        },
                    }
                }
                seats
            }
        }
    }

    fn parse_flags(&self, line: &Line, errors: &mut PlanErrors) -> u8 {
        let mut flags = 0;
        for &(column, flag) in &self.columns.marks {
            let text = line.cell(column);
            let word = plain(&text);
            if is_among(words::YES, cell::strip_zero_fraction(&text).unwrap_or(&word)) {
                flags |= flag;
            } else if !is_among(words::NO, cell::strip_zero_fraction(&text).unwrap_or(&word)) {
                let what = format!("'{}' is neither yes nor no; write one of them", shown(&text));
                errors.push(self.table.place(line, column), what);
            }
        }
        flags
    }

    fn parse_position(&self, line: &Line, errors: &mut PlanErrors) -> Place {
        if let Some((x, y)) = self.columns.position {
            let mut mm = |column| self.parse_mm(line, column, errors);
            return Place::Mm { x: mm(x), y: mm(y) };
        }
        let mut grid = |column: Option<usize>| {
            column.map(|column| self.parse_grid_index(line, column, errors))
        };
        Place::Grid { column: grid(self.columns.grid_column), row: grid(self.columns.grid_row) }
    }

    fn parse_mm(&self, line: &Line, column: usize, errors: &mut PlanErrors) -> i32 {
        let text = line.cell(column);
        let wrong = "is not a position in millimetres";
        let mm =
            cell::parse_decimal(&text, &self.decimal_signs).and_then(|mm| to_mm(mm).ok_or(wrong));
        mm.unwrap_or_else(|reason| {
            errors.push(self.table.place(line, column), format!("'{}' {reason}", shown(&text)));
            0
        })
    }

    fn parse_grid_index(&self, line: &Line, column: usize, errors: &mut PlanErrors) -> u32 {
        let text = line.cell(column);
        let number = cell::strip_zero_fraction(&text).unwrap_or(&text).parse().ok();
        number.filter(|&place| place <= GRID_MAX).unwrap_or_else(|| {
            let text = shown(&text);
            let what = format!(
                "'{text}' is not a grid position: expected a whole number up to {GRID_MAX}"
            );
            errors.push(self.table.place(line, column), what);
            0
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Seat,
    Wheelchair,
    Companion,
    RestrictedView,
    Standing,
    NoPlace,
}

impl Kind {
    fn flags(self) -> u8 {
        match self {
            Self::Wheelchair => flag::WHEELCHAIR,
            Self::Companion => flag::COMPANION,
            Self::RestrictedView => flag::RESTRICTED_VIEW,
            Self::Seat | Self::Standing | Self::NoPlace => 0,
        }
    }
}

/// Expands an ascending range into seat labels. Returns `None` if the range is descending or too long.
fn expand_range((first, last): (u64, u64)) -> Option<Vec<String>> {
    let fits = first < last && last - first < RUN_SEATS_MAX;
    fits.then(|| (first..=last).map(|number| number.to_string()).collect())
}

/// The names seen so far, keyed by their normalised form, each with the line on which it first appeared.
#[derive(Debug, Default)]
pub(super) struct Spellings {
    seen: BTreeMap<String, (String, u64)>,
    /// The column that the names come from, for messages.
    column: String,
}

impl Spellings {
    pub(super) fn new(column: String) -> Self {
        Self { seen: BTreeMap::new(), column }
    }

    /// Reports an error if `name` differs from an earlier name only in case or trailing punctuation. It would otherwise
    /// create a second section or category that looks the same.
    pub(super) fn check(&mut self, what: &str, name: &str, line: u64, errors: &mut PlanErrors) {
        let key = name.trim_end_matches(['.', ':', ',']).trim_end().to_lowercase();
        let (earlier, at) = self.seen.entry(key).or_insert_with(|| (name.to_owned(), line));
        if earlier != name {
            let what = format!(
                "the {what} '{name}' is written '{earlier}' in line {at}: use the same spelling"
            );
            errors.push(format!("line {line}, {}", self.column), what);
        }
    }
}
