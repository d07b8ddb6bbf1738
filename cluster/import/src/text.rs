//! The text of a file, in whatever encoding it was saved.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};
use rowlock_client::plan::csv::CSV_BYTES_MAX;
use rowlock_client::plan::text::{Encoding, decode};

use super::spreadsheet;

/// The text of a table, which may also be a sheet of a workbook.
pub fn read_table(
    file: &Path,
    bytes_max: u64,
    encoding: Option<Encoding>,
    sheet: Option<&str>,
) -> anyhow::Result<String> {
    if spreadsheet::is_workbook(file) {
        return spreadsheet::read(file, sheet, bytes_max.min(CSV_BYTES_MAX));
    }
    if sheet.is_some() {
        bail!("--sheet requires a workbook, but {} has no workbook extension", file.display());
    }
    read(file, bytes_max, encoding)
}

/// Returns the file's text. If it is longer than `bytes_max`, one byte more is read, so that the parser refuses it.
pub fn read(file: &Path, bytes_max: u64, encoding: Option<Encoding>) -> anyhow::Result<String> {
    let mut bytes = Vec::new();
    File::open(file)
        .with_context(|| format!("open {}", file.display()))?
        .take(bytes_max + 1)
        .read_to_end(&mut bytes)
        .with_context(|| format!("read {}", file.display()))?;
    if bytes.len() as u64 > bytes_max {
        return Ok(String::from_utf8_lossy(&bytes).into_owned());
    }
    decode(&bytes, encoding)
        .map_err(|errors| anyhow!("{errors}").context(format!("read {}", file.display())))
}
