//! A sheet of a workbook as the text of a table, so that it is read like any other. Cells are what the spreadsheet shows.
//!
//! A small workbook can stand for gigabytes, and each way has a limit in bytes:
//! - Its parts are compressed. `archive` measures them before a parser sees them.
//! - Many cells can share one string, and a cell can be repeated or far from the last. `Sheets` measures the text.

mod archive;
mod merged;
pub mod number;
mod ods;
mod xlsx;

use std::path::Path;

use anyhow::{Context as _, bail};

use self::merged::Merge;

fn has_ending(file: &Path, endings: &[&str]) -> bool {
    let ending = file.extension().and_then(|ending| ending.to_str()).unwrap_or_default();
    endings.iter().any(|known| ending.eq_ignore_ascii_case(known))
}

/// True if the file's name says that it is a workbook.
pub fn is_workbook(file: &Path) -> bool {
    has_ending(file, &["xlsx", "xlsm", "ods"])
}

/// Returns the sheet of this name, or the only one with cells, as comma-separated text of at most `bytes_max` bytes.
/// Line numbers are row numbers.
pub fn read(file: &Path, sheet: Option<&str>, bytes_max: u64) -> anyhow::Result<String> {
    let mut sheets = Sheets::new(sheet, usize::try_from(bytes_max)?);
    let read = if has_ending(file, &["ods"]) { ods::read } else { xlsx::read };
    archive::check(file)
        .and_then(|()| read(file, &mut sheets))
        .with_context(|| format!("read the workbook {}", file.display()))?;
    match (sheet, sheets.filled.as_slice()) {
        (Some(sheet), _) if !sheets.names.iter().any(|name| name == sheet) => {
            bail!("there is no sheet '{sheet}'; there are '{}'", sheets.names.join("', '"))
        }
        (None, []) => bail!("{} has no sheet with cells", file.display()),
        (None, several @ [_, _, ..]) => {
            bail!(
                "the workbook has several sheets ('{}'): choose one with --sheet",
                several.join("', '")
            )
        }
        (Some(_), _) | (None, [_]) => merged::mark(sheets.text, sheets.merges, sheets.bytes_max),
    }
}

/// Receives the cells of a workbook's sheets in order, and keeps the text of one sheet.
#[derive(Debug)]
struct Sheets<'a> {
    wanted: Option<&'a str>,
    names: Vec<String>,
    /// Names of the sheets that have cells. The text is that of the first.
    filled: Vec<String>,
    text: String,
    merges: Vec<Merge>,
    bytes_max: usize,
    /// Row and column at the end of the text.
    end: (u64, u64),
    /// The last cell that needed quotes, without and with them. A long note may be shared by every row.
    quoted: (String, String),
}

impl<'a> Sheets<'a> {
    fn new(wanted: Option<&'a str>, bytes_max: usize) -> Self {
        // Memory that is not written to costs nothing, whereas growing would copy the text.
        let text = String::with_capacity(bytes_max);
        let quoted = (String::new(), String::new());
        let (names, filled, merges) = Default::default();
        Self { wanted, names, filled, text, merges, bytes_max, end: (0, 0), quoted }
    }

    fn begin(&mut self, name: String) {
        self.names.push(name);
        if self.filled.is_empty() {
            self.merges.clear();
        }
    }

    /// Notes a merged cell of the current sheet.
    fn merge(&mut self, merge: Merge) {
        if self.filled.first().is_none_or(|first| Some(first) == self.names.last()) {
            self.merges.push(merge);
        }
    }

    /// Returns true if further cells of the current sheet can change the result.
    fn needs_cells(&self) -> bool {
        let name = self.names.last();
        let is_known_rival = self.filled.len() > 1 && self.filled.last() == name;
        self.wanted.is_none_or(|wanted| name.is_some_and(|name| name == wanted)) && !is_known_rival
    }

    /// Discards the text, so that the cells of its sheet can be put again.
    fn restart(&mut self) {
        self.text.clear();
        self.end = (0, 0);
    }

    fn put(&mut self, row: u64, column: u64, cell: &str) -> anyhow::Result<()> {
        let Some(name) = self.names.last().filter(|_| !cell.is_empty()) else { return Ok(()) };
        if self.filled.last() != Some(name) {
            self.filled.push(name.clone());
        }
        if self.filled.len() > 1 {
            return Ok(());
        }
        if (row, column) <= self.end && !self.text.is_empty() {
            bail!("the cells of sheet '{name}' are out of order; save the workbook again");
        }
        // A search for one character is many times faster than for any of several.
        let cell = if ['"', ',', '\n', '\r'].into_iter().any(|letter| cell.contains(letter)) {
            if self.quoted.0 != cell {
                let escaped = cell.replace('"', "\"\"").replace(['\r', '\n'], " ");
                self.quoted = (cell.to_owned(), format!("\"{escaped}\""));
            }
            &self.quoted.1
        } else {
            cell
        };
        // Rows without cells are lines too: messages name the row that people see. The space makes them records.
        let lines = row - self.end.0;
        let commas = if lines == 0 { column - self.end.1 } else { column };
        let bytes =
            lines.saturating_mul(2).saturating_add(commas).saturating_add(cell.len() as u64);
        if bytes.saturating_add(self.text.len() as u64) > self.bytes_max as u64 {
            bail!(
                "sheet '{name}' has more than {} MiB of text by row {}; delete the columns that are not \
                 needed, such as notes",
                self.bytes_max >> 20,
                row + 1
            );
        }
        if lines > 0 {
            self.text.push('\n');
            self.text.push_str(&" \n".repeat(usize::try_from(lines - 1)?));
        }
        self.text.push_str(&",".repeat(usize::try_from(commas)?));
        self.text.push_str(cell);
        self.end = (row, column);
        Ok(())
    }
}
