//! Reads the cells of an Excel workbook.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use anyhow::Context as _;
use calamine::{
    DataRef, ExcelDateTime, ExcelDateTimeType, Reader as _, Xlsx, XlsxError, open_workbook,
};

use super::{Merge, Sheets, number};

type Workbook = Xlsx<BufReader<File>>;

/// Stands for a formula whose result is not in the file. It has the form of an error, so it is refused wherever the
/// cell is used. An empty cell would get the default price.
const NOT_CALCULATED: &str = "#NOT-CALCULATED!";
const DAY_SECONDS: f64 = 86_400.0;

pub(super) fn read(file: &Path, sheets: &mut Sheets<'_>) -> anyhow::Result<()> {
    let mut workbook: Workbook = open_workbook(file)?;
    for name in workbook.sheet_names() {
        sheets.begin(name.clone());
        if sheets.needs_cells() {
            read_sheet(&mut workbook, &name, sheets)
                .with_context(|| format!("read sheet '{name}'"))?;
        }
    }
    Ok(())
}

fn read_sheet(workbook: &mut Workbook, name: &str, sheets: &mut Sheets<'_>) -> anyhow::Result<()> {
    let has_empty_cells = put_cells(workbook, name, &BTreeSet::new(), sheets)?;
    let is_kept = sheets.filled.first().is_some_and(|first| first == name) && sheets.needs_cells();
    if !is_kept {
        return Ok(());
    }
    let range = |first: u32, last: u32| u64::from(first)..u64::from(last) + 1;
    for area in workbook.merge_cells_by_sheet_name(name)? {
        let (rows, columns) = (range(area.start.0, area.end.0), range(area.start.1, area.end.1));
        sheets.merge(Merge { rows, columns });
    }
    if !has_empty_cells {
        return Ok(());
    }
    // The reader gives either a cell's style or its formula, so this takes another pass.
    let mut uncalculated = BTreeSet::new();
    let mut cells = workbook.worksheet_cells_reader(name)?;
    while let Some(cell) = cells.next_cell_with_formula_metadata()? {
        if cell.formula.is_some() && cell.value == DataRef::Empty {
            uncalculated.insert(cell.pos);
        }
    }
    drop(cells);
    if !uncalculated.is_empty() {
        sheets.restart();
        put_cells(workbook, name, &uncalculated, sheets)?;
    }
    Ok(())
}

/// Puts the cells of a sheet, and returns true if one of them has no value.
fn put_cells(
    workbook: &mut Workbook,
    name: &str,
    uncalculated: &BTreeSet<(u32, u32)>,
    sheets: &mut Sheets<'_>,
) -> anyhow::Result<bool> {
    let is_1904 = workbook.has_1904_epoch();
    let mut cells = match workbook.worksheet_cells_reader(name) {
        // The sheet is a chart, without cells.
        Err(XlsxError::NotAWorksheet(_)) => return Ok(false),
        cells => cells?,
    };
    let mut has_empty_cells = false;
    while sheets.needs_cells()
        && let Some((cell, style)) = cells.next_cell_with_style_id()?
    {
        let format = cells.styles().get(style).and_then(|style| style.number_format.as_ref());
        let format = format.map_or("", |format| format.format_code.as_str());
        let (row, column) = cell.get_position();
        let text: Cow<'_, str> = match cell.get_value() {
            DataRef::Empty if uncalculated.contains(&(row, column)) => NOT_CALCULATED.into(),
            DataRef::Empty => {
                has_empty_cells = true;
                continue;
            }
            DataRef::Int(number) => number.to_string().into(),
            DataRef::Float(number) => number::shown(*number, format).into(),
            DataRef::Bool(is) => is.to_string().into(),
            DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => {
                text.into()
            }
            DataRef::SharedString(text) => (*text).into(),
            DataRef::Error(error) => error.to_string().into(),
            DataRef::DateTime(at) => date_text(at, format, is_1904).into(),
        };
        sheets.put(row.into(), column.into(), &text)?;
    }
    Ok(has_empty_cells)
}

/// Formats a date, a time or both: `2027-03-27`, `19:30`.
fn date_text(at: &ExcelDateTime, format: &str, is_1904: bool) -> String {
    // A computed time may fall just short of its minute.
    let days = ((at.as_f64() * DAY_SECONDS).round() + 0.1) / DAY_SECONDS;
    if days < 0.0 || (at.is_duration() && days >= 1.0) {
        return "####".to_owned();
    }
    let rounded = ExcelDateTime::new(days, ExcelDateTimeType::DateTime, is_1904);
    let (year, month, day, hour, minute, ..) = rounded.to_ymd_hms_milli();
    let (date, time) = (format!("{year:04}-{month:02}-{day:02}"), format!("{hour:02}:{minute:02}"));
    // Text in quotes, such as "Uhr", is no part of the date.
    let codes = format.split('"').step_by(2).collect::<String>().to_lowercase();
    let shows_time = codes.contains('h');
    // The number 19.3 in a format for times shows as 07:12 on day 19, which nobody means.
    if days < 1.0 || (shows_time && !codes.contains(['y', 'd']) && year >= 1970) {
        time
    } else if (hour, minute) != (0, 0) {
        format!("{date} {time}")
    } else {
        date
    }
}
