//! Meaning of each column of a seat list.

use std::str::FromStr;

use rowlock_proto::seat_map::{TEXT_MAX, flag};

use crate::PlanErrors;
use crate::layout::Arrangement;
use crate::mapping::IGNORE;
use crate::table::{is_among, list_headers, plain};
use crate::words::{self, Headers};

/// Maps each meaning to the header of its column. For a field that is `None`, the column is guessed from the headers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ColumnMapping {
    pub section: Option<String>,
    pub row: Option<String>,
    pub seat: Option<String>,
    /// Column with the last seat of a range. Its line covers all seats from `seat` to this one, and both must be
    /// integers.
    pub last_seat: Option<String>,
    /// Column with seat ranges such as `1-12, 14`. It is an alternative to `seat`.
    pub seats: Option<String>,
    /// Column with the seat's row in the zone's grid, counted from front to back.
    pub grid_row: Option<String>,
    /// Column with the seat's position along its row in the zone's grid.
    pub grid_column: Option<String>,
    pub x_mm: Option<String>,
    pub y_mm: Option<String>,
    /// Column with the kind of place, such as a seat, a wheelchair place, a pillar or a standing area.
    pub kind: Option<String>,
    /// Column with the capacity of a standing area.
    pub capacity: Option<String>,
    pub wheelchair: Option<String>,
    pub companion: Option<String>,
    pub restricted_view: Option<String>,
    pub categories: CategoryRule,
    /// Arrangement of zones without coordinates.
    pub arrangement: Arrangement,
}

/// Source of a seat's price category.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CategoryRule {
    /// Uses the column with a recognised category header. If there is none, all seats get one category.
    #[default]
    Guess,
    Column(String),
    /// Each section has its own category.
    Section,
    /// The category is the first N characters of the section's name.
    SectionPrefix(usize),
    /// All seats have the same category.
    Single,
}

impl FromStr for CategoryRule {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once(':') {
            None if text == "section" => Ok(Self::Section),
            None if text == "single" => Ok(Self::Single),
            Some(("column", column)) if !column.is_empty() => Ok(Self::Column(column.to_owned())),
            Some(("prefix", length)) => match length.parse() {
                Ok(length @ 1..=255) => Ok(Self::SectionPrefix(length)),
                _ => Err(format!("'{length}' is not a number of characters from 1 to 255")),
            },
            _ => Err(format!("'{text}' is not section, single, prefix:N or column:HEADER")),
        }
    }
}

/// A [`ColumnMapping`] with the columns that are left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ColumnRules {
    pub mapping: ColumnMapping,
    /// No meaning is guessed for these columns. They are read only if `mapping` names them.
    pub ignored: Vec<String>,
}

impl FromStr for ColumnMapping {
    type Err = String;
    /// Parses a mapping such as `section=zone,row=rowNumber,seat=colNumber`.
    fn from_str(text: &str) -> Result<Self, String> {
        let mut mapping = Self::default();
        for (meaning, header) in split_rules(text)? {
            mapping.set(&meaning, header)?;
        }
        Ok(mapping)
    }
}

impl FromStr for ColumnRules {
    type Err = String;
    /// Parses a mapping that may also have any number of rules `ignore=HEADER`.
    fn from_str(text: &str) -> Result<Self, String> {
        let mut rules = Self::default();
        for (meaning, header) in split_rules(text)? {
            if meaning == IGNORE {
                rules.ignored.push(header);
            } else {
                rules.mapping.set(&meaning, header)?;
            }
        }
        Ok(rules)
    }
}

/// Returns the meaning and the header of each rule. A rule with a comma is put in double quotes.
fn split_rules(text: &str) -> Result<Vec<(String, String)>, String> {
    let mut rules: csv::StringRecord = text.split(',').collect();
    if rules.iter().any(|rule| rule.starts_with('"')) {
        let mut reader = csv::ReaderBuilder::new().has_headers(false).from_reader(text.as_bytes());
        let mut lines = reader.records();
        let (Some(Ok(line)), None) = (lines.next(), lines.next()) else {
            return Err(
                "the column mapping must be one line of the form MEANING=HEADER,…".to_owned()
            );
        };
        rules = line;
    }

    let split = |rule: &str| {
        rule.split_once('=')
            .map(|(meaning, header)| (meaning.trim().to_owned(), header.trim().to_owned()))
            .filter(|(_, header)| !header.is_empty())
            .ok_or_else(|| format!("'{rule}' is not of the form MEANING=HEADER"))
    };
    rules.iter().map(split).collect()
}

impl ColumnMapping {
    fn set(&mut self, meaning: &str, header: String) -> Result<(), String> {
        if meaning == "category" {
            if self.categories != CategoryRule::Guess {
                return Err("'category' is given twice".to_owned());
            }
            self.categories = CategoryRule::Column(header);
            return Ok(());
        }

        let known = self.header_fields();
        let meanings: Vec<_> = known.iter().map(|slot| slot.0).collect();
        let slot = known.into_iter().find(|slot| slot.0 == meaning).map(|slot| slot.1);
        let slot = slot.ok_or_else(|| {
            format!("'{meaning}' is not one of {}, category", meanings.join(", "))
        })?;
        if slot.replace(header).is_some() {
            return Err(format!("'{meaning}' is given twice"));
        }
        Ok(())
    }

    fn header_fields(&mut self) -> [(&'static str, &mut Option<String>); 14] {
        [
            ("section", &mut self.section),
            ("row", &mut self.row),
            ("seat", &mut self.seat),
            ("last-seat", &mut self.last_seat),
            ("seats", &mut self.seats),
            ("grid-row", &mut self.grid_row),
            ("grid-column", &mut self.grid_column),
            ("x", &mut self.x_mm),
            ("y", &mut self.y_mm),
            ("kind", &mut self.kind),
            ("capacity", &mut self.capacity),
            ("wheelchair", &mut self.wheelchair),
            ("companion", &mut self.companion),
            ("restricted-view", &mut self.restricted_view),
        ]
    }
}

/// The index of the column for each meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Columns {
    pub(super) section: usize,
    pub(super) row: usize,
    pub(super) seat: usize,
    /// The way to read the cells of `seat`.
    pub(super) seat_cells: SeatCells,
    pub(super) last_seat: Option<usize>,
    pub(super) grid_row: Option<usize>,
    pub(super) grid_column: Option<usize>,
    pub(super) position: Option<(usize, usize)>,
    pub(super) category: Option<usize>,
    pub(super) kind: Option<usize>,
    pub(super) capacity: Option<usize>,
    /// The yes/no columns, each with the seat flag that it sets.
    pub(super) marks: Vec<(usize, u8)>,
    /// The columns that the user has left out.
    pub(super) ignored: Vec<usize>,
}

/// The meaning of a cell such as `1-12`, which may be one seat's label or a run of seats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SeatCells {
    /// The column was guessed, so such a cell is ambiguous and is refused.
    Unknown,
    Labels,
    Runs,
}

impl Columns {
    pub(super) fn from_headers(
        headers: &csv::StringRecord,
        mapping: &ColumnMapping,
        ignored: &[String],
    ) -> Result<Self, PlanErrors> {
        let mut search = Search { headers, ignored: Vec::new(), errors: PlanErrors::default() };
        for header in ignored {
            let column = search.find_by_header(IGNORE, header);
            search.ignored.extend(column);
        }

        let section = search.find_required("section", mapping.section.as_deref(), &words::SECTION);
        let row = search.find_required("row", mapping.row.as_deref(), &words::ROW);
        let (seat, seat_cells) = match (&mapping.seat, &mapping.seats) {
            (Some(_), Some(_)) => {
                search.errors.push("", "map either seat or seats, not both");
                (None, SeatCells::Unknown)
            }
            (None, Some(header)) => (search.find_by_header("seats", header), SeatCells::Runs),
            (Some(header), None) => (search.find_by_header("seat", header), SeatCells::Labels),
            (None, None) => (search.find_required("seat", None, &words::SEAT), SeatCells::Unknown),
        };
        let last_seat = search.find("last-seat", mapping.last_seat.as_deref(), &words::LAST_SEAT);
        let grid_row = search.find("grid-row", mapping.grid_row.as_deref(), &words::GRID_ROW);
        let grid_column =
            search.find("grid-column", mapping.grid_column.as_deref(), &words::GRID_COLUMN);
        let x = search.find("x", mapping.x_mm.as_deref(), &words::X);
        let y = search.find("y", mapping.y_mm.as_deref(), &words::Y);
        let category = match &mapping.categories {
            CategoryRule::Guess => search.find("category", None, &words::CATEGORY),
            CategoryRule::Column(header) => search.find_by_header("category", header),
            CategoryRule::Section | CategoryRule::SectionPrefix(_) | CategoryRule::Single => None,
        };
        let kind = search.find("kind", mapping.kind.as_deref(), &words::KIND);
        let capacity = search.find("capacity", mapping.capacity.as_deref(), &words::CAPACITY);
        let marks = [
            ("wheelchair", &mapping.wheelchair, &words::WHEELCHAIR, flag::WHEELCHAIR),
            ("companion", &mapping.companion, &words::COMPANION, flag::COMPANION),
            (
                "restricted-view",
                &mapping.restricted_view,
                &words::RESTRICTED_VIEW,
                flag::RESTRICTED_VIEW,
            ),
        ];
        let marks = marks.into_iter().filter_map(|(meaning, header, known, flag)| {
            Some((search.find(meaning, header.as_deref(), known)?, flag))
        });
        let marks = marks.collect();
        if x.is_some() != y.is_some() {
            let what = "the columns x and y must be given together";
            search.errors.push("", search.message_with_headers(what));
        }
        let position = x.zip(y);
        if position.is_some() && (mapping.grid_row.is_some() || mapping.grid_column.is_some()) {
            let what = "grid-row and grid-column have no effect beside the positions x and y; remove their rules, or \
                        ignore the columns x and y";
            search.errors.push("", what);
        }
        if section.or(row).or(seat).is_none() {
            let what = "the list has no header line; add one that names the columns, such as section,row,seat";
            search.errors.push("", what);
        }
        let chosen = section.zip(row).zip(seat);
        search.errors.or(())?;
        let ((section, row), seat) =
            chosen.ok_or_else(|| PlanErrors::one("", "a required column is missing"))?;
        Ok(Self {
            section,
            row,
            seat,
            seat_cells,
            last_seat,
            grid_row: grid_row.filter(|_| position.is_none()),
            grid_column: grid_column.filter(|_| position.is_none()),
            position,
            category,
            kind,
            capacity,
            marks,
            ignored: search.ignored,
        })
    }

    /// Returns the meaning and index of every column that is used.
    pub(super) fn meanings(&self) -> Vec<(&'static str, usize)> {
        let (x, y) = self.position.unzip();
        let seat = if self.seat_cells == SeatCells::Runs { "seats" } else { "seat" };
        let mark = |flag: u8| self.marks.iter().find(|mark| mark.1 == flag).map(|mark| mark.0);
        let all = [
            ("section", Some(self.section)),
            ("row", Some(self.row)),
            (seat, Some(self.seat)),
            ("last-seat", self.last_seat),
            ("grid-row", self.grid_row),
            ("grid-column", self.grid_column),
            ("x", x),
            ("y", y),
            ("category", self.category),
            ("kind", self.kind),
            ("capacity", self.capacity),
            ("wheelchair", mark(flag::WHEELCHAIR)),
            ("companion", mark(flag::COMPANION)),
            ("restricted-view", mark(flag::RESTRICTED_VIEW)),
        ];
        all.into_iter().filter_map(|(meaning, column)| Some((meaning, column?))).collect()
    }

    /// Returns a note that lists the ignored columns, if there are any.
    pub(super) fn unused_column_notes(&self, headers: &csv::StringRecord) -> Vec<String> {
        let used: Vec<_> = self.meanings().into_iter().map(|(_, column)| column).collect();
        let unused: Vec<_> = headers
            .iter()
            .enumerate()
            .filter(|(index, header)| !used.contains(index) && !header.is_empty())
            .map(|(_, header)| format!("'{header}'"))
            .collect();
        match unused.as_slice() {
            [] => Vec::new(),
            unused => {
                vec![format!("columns without a meaning were left out: {}", unused.join(", "))]
            }
        }
    }
}

struct Search<'a> {
    headers: &'a csv::StringRecord,
    ignored: Vec<usize>,
    errors: PlanErrors,
}

impl Search<'_> {
    /// Returns the index of the column named `header`. If `header` is `None`, looks for a column with one of the
    /// `known` headers. Several matches are an error.
    fn find(&mut self, meaning: &str, header: Option<&str>, known: &Headers) -> Option<usize> {
        if let Some(header) = header {
            return self.find_by_header(meaning, header);
        }
        let is_known = |words: &str, word: &str| !word.is_empty() && is_among(words, word);
        let among = |words: &str| {
            let mut columns = self.matching_columns(|found| is_known(words, &plain(found)));
            columns.retain(|column| !self.ignored.contains(column));
            columns
        };
        let matches = match among(known.first) {
            none if none.is_empty() => among(known.others),
            first => first,
        };
        self.require_single_match(meaning, &matches)
    }

    /// Returns the index of the column named `header`, and reports an error unless there is exactly one. `#3` is the
    /// third column, unless that is a header.
    fn find_by_header(&mut self, meaning: &str, header: &str) -> Option<usize> {
        let mut matches = self.matching_columns(|found| found == header);
        if matches.is_empty() {
            let number = header.strip_prefix('#').and_then(|number| number.parse::<usize>().ok());
            let column = number.and_then(|number| number.checked_sub(1));
            let has_header =
                |&column: &usize| self.headers.get(column).is_some_and(|it| !it.is_empty());
            matches.extend(column.filter(has_header));
        }
        if matches.is_empty() {
            let what = format!("there is no column '{header}' for {meaning}");
            self.errors.push("", self.message_with_headers(&what));
        }
        self.require_single_match(meaning, &matches)
    }

    fn matching_columns(&self, is_meant: impl Fn(&str) -> bool) -> Vec<usize> {
        let headers = self.headers.iter().enumerate();
        headers
            .filter(|(_, header)| {
                !header.is_empty() && header.len() <= TEXT_MAX && is_meant(header)
            })
            .map(|it| it.0)
            .collect()
    }

    fn require_single_match(&mut self, meaning: &str, matches: &[usize]) -> Option<usize> {
        match matches {
            [] => None,
            [index] => Some(*index),
            several => {
                let names = several.iter().filter_map(|&index| self.headers.get(index));
                let names: Vec<_> = names.map(|name| format!("'{name}'")).collect();
                let what = format!(
                    "{} could each be the {meaning}; choose one with {meaning}=HEADER",
                    names.join(" and ")
                );
                self.errors.push("", what);
                None
            }
        }
    }

    fn find_required(
        &mut self,
        meaning: &str,
        header: Option<&str>,
        known: &Headers,
    ) -> Option<usize> {
        let before = self.errors.total();
        let found = self.find(meaning, header, known);
        if found.is_none() && self.errors.total() == before {
            let what =
                format!("no column was found for the {meaning}; choose one with {meaning}=HEADER");
            self.errors.push("", self.message_with_headers(&what));
        }
        found
    }

    fn message_with_headers(&self, what: &str) -> String {
        format!("{what} ({})", list_headers(self.headers))
    }
}
