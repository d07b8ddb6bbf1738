//! Reads CSV text as a table: a header line, followed by lines of cells.
//!
//! Real files may start with a title or an empty line, use commas, semicolons or tabs as delimiters, and end with lines
//! of bare commas. The header line is therefore the first line that the caller's parser accepts as one.
//!
//! Lines are read one at a time, and their length is limited, so memory does not depend on the table's shape.

use std::borrow::Cow;
use std::io::{self, Cursor, Read, Seek, SeekFrom};

#[doc(no_inline)]
pub use csv::StringRecord;
use csv::{Reader, ReaderBuilder};

use super::PlanErrors;
pub use super::cell::{MERGED, corruption_reason, shown};
use super::cell::{clean, cut};
pub use super::mapping::Mapping;
pub use super::names::{is_among, plain};
pub(crate) use super::names::{list, list_headers};
use super::text::check_intact;

/// Maximum number of lines that are searched for the header line.
const HEADERS_WITHIN: usize = 30;
/// Maximum number of columns that have a header.
const COLUMNS_MAX: usize = 512;
/// Longer headers are cut. The limit leaves room for `price` and the longest name of a category.
const HEADER_BYTES_MAX: usize = 300;
/// Approximate maximum of a line's bytes. The reader needs eight bytes more for each cell.
const LINE_BYTES_MAX: u64 = 1 << 20;
/// Blank lines of more bytes than this are skipped without the reader, which is many times slower.
const BLANK_BYTES_MAX: usize = 64;
/// The delimiters to try. If several fit equally well, the first one wins.
const DELIMITERS: [u8; 4] = [b',', b';', b'\t', b'|'];

/// CSV text whose delimiter and header line have been found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table<'a> {
    text: &'a str,
    delimiter: u8,
    headers: StringRecord,
    headers_line: u64,
}

/// A line below the headers that is not blank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The line number, counted from 1.
    pub number: u64,
    cells: StringRecord,
}

impl Line {
    /// Returns the normalised text of a cell, or an empty string if the line has too few cells.
    pub fn cell(&self, column: usize) -> Cow<'_, str> {
        clean(self.cells.get(column).unwrap_or_default())
    }

    /// Like [`Self::cell`], but only removes the white space at both ends.
    pub(crate) fn verbatim_cell(&self, column: usize) -> &str {
        self.cells.get(column).unwrap_or_default().trim()
    }
}

impl<'a> Table<'a> {
    /// Finds the header line in `text` by calling `understand` on each candidate, and returns the table with that
    /// call's result. If no line is accepted, returns the error for the first line that has the most non-empty cells.
    pub fn find<T>(
        text: &'a str,
        understand: impl Fn(&StringRecord) -> Result<T, PlanErrors>,
    ) -> Result<(Self, T), PlanErrors> {
        check_intact(text)?;

        let mut found: Option<(Self, T)> = None;
        let understand = |headers: &StringRecord| {
            if headers.len() > COLUMNS_MAX {
                let what = format!("the table has more than {COLUMNS_MAX} columns; remove some");
                return Err(PlanErrors::one("", what));
            }
            understand(headers)
        };
        for delimiter in DELIMITERS {
            let first = header_candidates(text, delimiter)
                .find_map(|(number, headers)| Some((understand(&headers).ok()?, number, headers)));
            if let Some((meaning, headers_line, headers)) = first
                && found.as_ref().is_none_or(|(table, _)| {
                    (headers_line, table.headers.len()) < (table.headers_line, headers.len())
                })
            {
                found = Some((Self { text, delimiter, headers, headers_line }, meaning));
            }
        }
        match found {
            Some(found) => Ok(found),
            None => understand(&likely_headers(text))
                .and_then(|_| Err(PlanErrors::one("", "the table has no header line"))),
        }
    }

    pub fn headers(&self) -> &StringRecord {
        &self.headers
    }

    /// Returns the lines below the header line. A line with more non-empty cells than there are headers yields an
    /// error, and so does one that is too long or lacks a closing quote.
    pub fn lines(&self) -> impl Iterator<Item = Result<Line, PlanErrors>> {
        let error = |(number, what): Unreadable| PlanErrors::one(format!("line {number}"), what);
        self.checked_lines().map(move |line| line.map_err(error))
    }

    pub(crate) fn checked_lines(&self) -> impl Iterator<Item = Result<Line, Unreadable>> {
        // Paginated exports repeat the header line on every page.
        let is_header = |line: &Line| {
            let cells = line.cells.iter().map(clean_header).take(self.headers.len());
            cells.eq(self.headers.iter().map(Cow::Borrowed))
        };
        let below = Lines::of(self.text, self.delimiter)
            .skip_while(|line| {
                line.as_ref().map_or_else(|it| it.0, |it| it.number) <= self.headers_line
            })
            .filter(move |line| !line.as_ref().is_ok_and(is_header));
        below.map(|line| {
            let (line, count) = (line?, self.headers.len());
            let Some(at) = line.cells.iter().skip(count).position(|it| !it.trim().is_empty())
            else {
                return Ok(line);
            };
            let what = format!(
                "'{}' is to the right of the last of {count} headers, in column {}: a cell with a comma \
                 in it needs quotes",
                shown(&line.cell(count + at)),
                column_letters(count + at)
            );
            Err((line.number, what))
        })
    }

    /// Returns the place of a cell for a message, such as `line 3, column D (Price)`.
    pub fn place(&self, line: &Line, column: usize) -> String {
        format!("line {}, {}", line.number, self.column_name(column))
    }

    pub(crate) fn column_name(&self, column: usize) -> String {
        let header = shown(self.headers.get(column).unwrap_or_default());
        format!("column {} ({header})", column_letters(column))
    }
}

/// The number of a line that can't be split into the table's cells, and the reason.
type Unreadable = (u64, String);

/// Returns a column's name in spreadsheets: A to Z, then AA.
pub(crate) fn column_letters(column: usize) -> String {
    let last = ('A'..='Z').nth(column % 26).unwrap_or('A');
    let before = (column / 26).checked_sub(1).map(column_letters).unwrap_or_default();
    format!("{before}{last}")
}

/// Returns the first lines of `text` as headers, each with its number.
fn header_candidates(text: &str, delimiter: u8) -> impl Iterator<Item = (u64, StringRecord)> {
    Lines::of(text, delimiter).take(HEADERS_WITHIN).flatten().map(|line| {
        // Spreadsheets may export thousands of empty columns. One beyond the limit is kept if they are not empty.
        let is_wide = line.cells.iter().skip(COLUMNS_MAX).any(|cell| !cell.is_empty());
        let cells = line.cells.iter().take(COLUMNS_MAX + usize::from(is_wide));
        (line.number, cells.map(clean_header).collect())
    })
}

/// Returns the line that most likely has the headers, if none is understood: the first with the most non-empty cells.
pub fn likely_headers(text: &str) -> StringRecord {
    let filled = |cells: &StringRecord| cells.iter().filter(|it| !it.is_empty()).count();
    let lines = DELIMITERS.into_iter().flat_map(|delimiter| header_candidates(text, delimiter));
    let fuller = |best: StringRecord, (_, line): (u64, StringRecord)| {
        if filled(&line) > filled(&best) { line } else { best }
    };
    lines.fold(StringRecord::new(), fuller)
}

/// Normalises a header's text, and joins its lines into one.
fn clean_header(text: &str) -> Cow<'_, str> {
    match clean(text) {
        // A header that spans several columns names only the first.
        text if text == MERGED => Cow::Borrowed(""),
        text if text.len() > HEADER_BYTES_MAX => cut(&text, HEADER_BYTES_MAX).into_owned().into(),
        text if text.contains(['\n', '\r']) => {
            Cow::Owned(text.split_whitespace().collect::<Vec<_>>().join(" "))
        }
        text => text,
    }
}

/// Text that ends early, after `limit` more bytes. Unlike `io::Take`, it seeks within the whole text.
struct Limited<'a> {
    bytes: Cursor<&'a [u8]>,
    limit: u64,
    /// The byte that ends a line. The reader gets a line feed in its place, since it counts no other.
    line_end: u8,
}

impl Read for Limited<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.bytes.by_ref().take(self.limit).read(buffer)?;
        self.limit -= count as u64;
        if self.line_end == b'\r' {
            buffer[..count].iter_mut().filter(|it| **it == b'\r').for_each(|it| *it = b'\n');
        }
        Ok(count)
    }
}

impl Seek for Limited<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.bytes.seek(to)
    }
}

/// An iterator over the lines of CSV text that are not blank.
struct Lines<'a> {
    text: &'a str,
    delimiter: u8,
    /// The limit is set anew for each line. Once a line reaches it, the reader has seen its end.
    reader: Reader<Limited<'a>>,
    /// Number of the line that was returned last.
    last_number: u64,
    /// Lone carriage returns in a text with line feeds. The reader ends a line there, but does not count it.
    uncounted_ends: u64,
}

impl<'a> Lines<'a> {
    fn of(text: &'a str, delimiter: u8) -> Self {
        // Excel's Macintosh format ends lines in a carriage return alone.
        let first_end = text.bytes().find(|byte| matches!(byte, b'\r' | b'\n'));
        let line_end =
            first_end.filter(|&it| it == b'\r' && !text.contains("\r\n")).unwrap_or(b'\n');

        let reader = ReaderBuilder::new()
            .delimiter(delimiter)
            .has_headers(false)
            .flexible(true)
            .from_reader(Limited { bytes: Cursor::new(text.as_bytes()), limit: 0, line_end });
        Self { text, delimiter, reader, last_number: 0, uncounted_ends: 0 }
    }

    /// Skips a long run of lines that have only spaces and delimiters. Spreadsheets export up to a million of them.
    fn skip_blank_lines(&mut self) -> csv::Result<()> {
        let mut position = self.reader.position().clone();
        let from = usize::try_from(position.byte()).unwrap_or(usize::MAX);
        let rest = self.text.as_bytes().get(from..).unwrap_or_default();
        let line_end = self.reader.get_ref().line_end;
        let (mut at, mut bytes, mut lines) = (0, 0, 0);
        while at < rest.len() {
            match rest[at] {
                byte if byte == b'\n' || byte == line_end => (bytes, lines) = (at + 1, lines + 1),
                b' ' | b'\t' | b'\r' => {}
                byte if byte == self.delimiter => {}
                _ => break,
            }
            at += 1;
        }
        if bytes <= BLANK_BYTES_MAX {
            return Ok(());
        }
        let (byte, line) = (position.byte() + bytes as u64, position.line() + lines);
        position.set_byte(byte).set_line(line);
        self.reader.seek_raw(SeekFrom::Start(byte), position)
    }
}

impl Iterator for Lines<'_> {
    type Item = Result<Line, Unreadable>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut cells = StringRecord::new();
        loop {
            // Seeking in memory can't fail.
            self.skip_blank_lines().ok()?;
            let start = self.reader.position().clone();
            self.reader.get_mut().limit = LINE_BYTES_MAX;
            // The text is valid UTF-8 in memory, so reading only fails if the limit cuts a character in two.
            let has_line = self.reader.read_record(&mut cells).unwrap_or(false);
            let is_cut = self.reader.get_ref().limit == 0;
            if !has_line && !is_cut {
                return None;
            }
            if !is_cut && cells.iter().all(|cell| clean(cell).is_empty()) {
                continue;
            }
            let offset = |at: u64| usize::try_from(at).unwrap_or(usize::MAX);
            let bytes = offset(start.byte())..offset(self.reader.position().byte());
            let bytes = self.text.as_bytes().get(bytes).unwrap_or_default();
            // The reader's position is before any empty lines that it skipped, so add those to get the line number.
            let empty = bytes.iter().take_while(|byte| matches!(byte, b'\r' | b'\n'));
            let line_ends = [b'\n', self.reader.get_ref().line_end];
            let counted =
                start.line() + empty.filter(|&byte| line_ends.contains(byte)).count() as u64;

            // Callers tell lines apart by their numbers, so no two may have the same.
            let number = (counted + self.uncounted_ends).max(self.last_number + 1);
            self.uncounted_ends = number - counted;
            self.last_number = number;

            if is_cut {
                self.reader.get_mut().bytes = Cursor::new(&[]);
                let what = "the line is longer than 1 MiB, and nothing below it was read; shorten it, or close its quote";
                return Some(Err((number, what.to_owned())));
            }
            let quotes = || bytes.iter().filter(|&&byte| byte == b'"').count();
            if cells.as_slice().trim_end().contains('\n') && quotes() % 2 == 1 {
                let what =
                    "a quote is not closed, so the lines below were read as one cell; close it";
                return Some(Err((number, what.to_owned())));
            }
            return Some(Ok(Line { number, cells }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_name(headers: &StringRecord) -> Result<usize, PlanErrors> {
        headers
            .iter()
            .position(|it| it == "name")
            .ok_or_else(|| PlanErrors::one("", format!("{headers:?}")))
    }

    #[test]
    fn headers_are_found_below_a_title_and_lines_are_counted_as_in_an_editor() {
        let text =
            "sep=;\r\nHall, 2027;;\r\n\r\n;\"name\";size\r\n;A;1\r\n \r\n;;\r\n\r\n;B;2,5;;\r\n";
        let (table, name) = Table::find(text, with_name).expect("a table");
        let lines: Vec<_> = table.lines().map(|line| line.expect("a good line")).collect();
        let cells: Vec<_> = lines.iter().map(|it| (it.number, it.cell(name), it.cell(2))).collect();
        let expected = [(5, "A", "1"), (9, "B", "2,5")].map(|(n, a, b)| (n, a.into(), b.into()));
        assert_eq!(cells, expected);
    }

    #[test]
    fn lines_with_mixed_ends_are_all_read_and_have_their_own_numbers() {
        for text in ["name\nA\rB\nC\n", "name\rA\r\nB\r\nC\r\n", "name\r\nA\rB\rC"] {
            let (table, name) = Table::find(text, with_name).expect("a table");
            let lines = table.lines().map(|line| line.expect("a good line"));
            let lines: Vec<_> =
                lines.map(|it| format!("{} {}", it.number, it.cell(name))).collect();
            assert_eq!(lines, ["2 A", "3 B", "4 C"], "{text:?}");
        }
    }

    #[test]
    fn lists_without_headers_and_lines_with_too_many_cells_are_refused() {
        let error = Table::find("Title\na,b\nc,d\n", with_name).expect_err("no headers");
        assert_eq!(error.to_string(), r#"StringRecord(["a", "b"])"#);
        let (table, _) = Table::find("name,x\nA,1,5\n", with_name).expect("a table");
        let error = table.lines().next().expect("a line").expect_err("too long").to_string();
        assert!(
            error.starts_with("line 2: '5' is to the right of the last of 2 headers"),
            "{error}"
        );
    }

    #[test]
    fn overlong_line_ends_the_reading_at_its_limit() {
        for filler in [",", "é"] {
            let text = format!("name\nA\nB{}\nC\n", filler.repeat(1_100_000));
            let table = Table {
                text: &text,
                delimiter: b',',
                headers: StringRecord::from(vec!["name"]),
                headers_line: 1,
            };
            let lines: Vec<_> = table.checked_lines().map(|it| it.map(|it| it.number)).collect();
            let [Ok(2), Err((3, what))] = lines.as_slice() else { panic!("{lines:?}") };
            assert!(what.starts_with("the line is longer than 1 MiB"), "{what}");
        }
    }

    #[test]
    fn long_runs_of_blank_lines_are_skipped_and_counted() {
        for (blank, count) in [("\n", 1_100_000), (" ,,\r\n", 1_000), ("\r\n", 32), ("\r\n", 33)] {
            let run = blank.repeat(count);
            let text = format!("{run}x,name\r\n{run},A\r\n,B\n{run}");
            let (table, name) = Table::find(&text, with_name).expect("a table");
            let lines = table.lines().map(|line| line.expect("a good line"));
            let lines: Vec<_> = lines.map(|it| (it.number, it.cell(name).into_owned())).collect();
            let first = 2 * count as u64 + 2;
            assert_eq!(lines, [(first, "A".to_owned()), (first + 1, "B".to_owned())], "{blank:?}");
        }
    }

    #[test]
    fn columns_are_named_as_in_spreadsheets() {
        assert_eq!([0, 25, 26, 701, 702].map(column_letters), ["A", "Z", "AA", "ZZ", "AAA"]);
    }
}
