//! Reads CSV text as a table: a header line, followed by lines of cells.
//!
//! Real files may start with a title or an empty line, use commas, semicolons or tabs as delimiters, and end with lines
//! of bare commas. The header line is therefore the first line that the caller's parser accepts as one.

use std::borrow::Cow;

use csv::{Reader, ReaderBuilder, StringRecord};

use super::PlanErrors;
use super::cell::clean;

/// Maximum number of lines that are searched for the header line.
const HEADERS_WITHIN: usize = 30;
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
}

impl<'a> Table<'a> {
    /// Finds the header line in `text` by calling `understand` on each candidate, and returns the table with that
    /// call's result. If no line is accepted, returns the error for the first line that has the most non-empty cells.
    pub fn find<T>(
        text: &'a str,
        understand: impl Fn(&StringRecord) -> Result<T, PlanErrors>,
    ) -> Result<(Self, T), PlanErrors> {
        let mut found: Option<(Self, T)> = None;
        let mut longest = StringRecord::new();
        for delimiter in DELIMITERS {
            let lines = Lines::of(text, delimiter).take(HEADERS_WITHIN);
            for line in lines {
                let headers: StringRecord = line.cells.iter().map(clean_header).collect();
                if let Ok(meaning) = understand(&headers) {
                    let better = found.as_ref().is_none_or(|(table, _)| {
                        (line.number, table.headers.len()) < (table.headers_line, headers.len())
                    });
                    if better {
                        let headers_line = line.number;
                        found = Some((Self { text, delimiter, headers, headers_line }, meaning));
                    }
                    break;
                }
                let filled =
                    |cells: &StringRecord| cells.iter().filter(|it| !it.is_empty()).count();
                if filled(&headers) > filled(&longest) {
                    longest = headers;
                }
            }
        }
        match found {
            Some(found) => Ok(found),
            None => {
                understand(&longest).and_then(|_| Err(PlanErrors::one("", "there are no headers")))
            }
        }
    }

    pub fn headers(&self) -> &StringRecord {
        &self.headers
    }

    /// Returns the lines below the header line. A line with more non-empty cells than there are headers yields an
    /// error.
    pub fn lines(&self) -> impl Iterator<Item = Result<Line, PlanErrors>> {
        let below = Lines::of(self.text, self.delimiter)
            .skip_while(|line| line.number <= self.headers_line)
            // Skip repeated header lines, which paginated exports have on every page.
            .filter(|line| {
                !line.cells.iter().map(clean_header).eq(self.headers.iter().map(Cow::Borrowed))
            });
        below.map(|line| match line.cells.iter().skip(self.headers.len()).find(|it| !it.trim().is_empty()) {
            None => Ok(line),
            Some(cell) => Err(PlanErrors::one(
                format!("line {}", line.number),
                format!(
                    "'{}' stands behind the last of {} headers: a cell with a comma in it needs quotes",
                    cell.trim(),
                    self.headers.len()
                ),
            )),
        })
    }
}

/// Normalises a header's text, and joins its lines into one.
fn clean_header(text: &str) -> Cow<'_, str> {
    match clean(text) {
        text if text.contains(['\n', '\r']) => {
            Cow::Owned(text.split_whitespace().collect::<Vec<_>>().join(" "))
        }
        text => text,
    }
}

/// Returns the form in which headers are compared: lower case, without spaces or punctuation. `Seat-No.` becomes
/// `seatno`.
pub fn plain(text: &str) -> String {
    let kept =
        |letter: &char| letter.is_alphanumeric() || matches!(letter, '✓' | '✔' | '☑' | '✗' | '☐');
    text.chars().filter(kept).flat_map(char::to_lowercase).collect()
}

/// Returns true if `word` is in `words`, which is a list separated by `|`.
pub fn is_among(words: &str, word: &str) -> bool {
    words.split('|').any(|known| known == word)
}

/// An iterator over the lines of CSV text that are not blank.
struct Lines<'a> {
    text: &'a str,
    reader: Reader<&'a [u8]>,
}

impl<'a> Lines<'a> {
    fn of(text: &'a str, delimiter: u8) -> Self {
        let reader = ReaderBuilder::new()
            .delimiter(delimiter)
            .has_headers(false)
            .flexible(true)
            .from_reader(text.as_bytes());
        Self { text, reader }
    }
}

impl Iterator for Lines<'_> {
    type Item = Line;

    fn next(&mut self) -> Option<Line> {
        let mut cells = StringRecord::new();
        // Reading can't fail: the text is valid UTF-8 in memory, and lines may have any number of cells.
        while self.reader.read_record(&mut cells).unwrap_or(false) {
            if cells.iter().all(|cell| clean(cell).is_empty()) {
                continue;
            }
            // The reader's position is before any empty lines that it skipped, so add those to get the line number.
            let at = cells.position().map_or((0, 0), |at| (at.byte(), at.line()));
            let before =
                usize::try_from(at.0).ok().and_then(|byte| self.text.as_bytes().get(byte..));
            let empty =
                before.into_iter().flatten().take_while(|byte| matches!(byte, b'\r' | b'\n'));
            let number = at.1 + empty.filter(|&&byte| byte == b'\n').count() as u64;
            return Some(Line { number, cells });
        }
        None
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
    fn lists_without_headers_and_lines_with_too_many_cells_are_refused() {
        let error = Table::find("Title\na,b\nc,d\n", with_name).expect_err("no headers");
        assert_eq!(error.to_string(), r#"StringRecord(["a", "b"])"#);
        let (table, _) = Table::find("name,x\nA,1,5\n", with_name).expect("a table");
        let error = table.lines().next().expect("a line").expect_err("too long").to_string();
        assert!(error.starts_with("line 2: '5' stands behind the last of 2 headers"), "{error}");
    }
}
