//! Marks the cells that a merged cell covers, so that they are refused where they are used.
//!
//! The file has them as empty cells, which would get a default such as the price for all other categories. The value
//! is not copied into them either: a price that spans an order's tickets may be their sum.

use std::ops::Range;

use anyhow::ensure;
use rowlock_client::plan::table::MERGED;

/// Tables have no headers beyond this column.
const COLUMNS_MAX: usize = 512;

/// The area of a merged cell, counted from 0.
#[derive(Debug)]
pub(super) struct Merge {
    pub(super) rows: Range<u64>,
    pub(super) columns: Range<u64>,
}

/// Returns a sheet's text with [`MERGED`] in the covered cells. Rows with at most one value stay as they are: they
/// are titles, or the lower part of a row that is merged throughout.
pub(super) fn mark(
    text: String,
    mut merges: Vec<Merge>,
    bytes_max: usize,
) -> anyhow::Result<String> {
    if merges.is_empty() {
        return Ok(text);
    }
    merges.sort_unstable_by_key(|merge| merge.rows.start);
    let mut merges = merges.into_iter().peekable();
    let index = |column: u64| usize::try_from(column).unwrap_or(usize::MAX).min(COLUMNS_MAX);
    let has_value = |cell: &str| !cell.trim().is_empty();
    // For each column, the row below its latest merged cell.
    let mut ends: Vec<u64> = Vec::new();
    let mut marked = String::new();
    for (row, line) in (0_u64..).zip(text.split('\n')) {
        let mut cells = split(line);
        while let Some(merge) = merges.next_if(|merge| merge.rows.start <= row) {
            let (first, end) = (index(merge.columns.start), index(merge.columns.end));
            if first < end && cells.get(first).is_some_and(|cell| has_value(cell)) {
                ends.resize(end.max(ends.len()), 0);
                ends[first..end].fill(merge.rows.end);
            }
        }
        if cells.iter().filter(|cell| has_value(cell)).count() > 1 {
            for column in (0..ends.len()).filter(|&column| ends[column] > row) {
                cells.resize(cells.len().max(column + 1), "");
                if !has_value(cells[column]) {
                    cells[column] = MERGED;
                }
            }
        }
        marked.extend((row > 0).then_some('\n'));
        marked.push_str(&cells.join(","));
        ensure!(marked.len() <= bytes_max, "the sheet has too many merged cells; unmerge them");
    }
    Ok(marked)
}

/// Splits a line into its cells, which keep their quotes.
fn split(line: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let is_delimiter = move |letter: char| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    };
    line.splitn(COLUMNS_MAX + 1, is_delimiter).collect()
}
