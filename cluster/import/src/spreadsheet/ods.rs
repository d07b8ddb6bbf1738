//! Reads the cells of an OpenDocument spreadsheet. The file has the text that each cell shows.
//!
//! The reader of `calamine` is not used: it drops that text, and expands repeated cells in memory.

use std::fs::File;
use std::io::BufReader;
use std::num::NonZeroU32;
use std::ops::Range;
use std::path::Path;

use anyhow::{Context as _, bail};
use quick_xml::escape::resolve_xml_entity;
use quick_xml::events::{BytesStart, Event};
use quick_xml::{Reader, XmlVersion};
use zip::ZipArchive;

use super::{Merge, Sheets};

/// Maximum bytes of the cells of one row, which are kept until it ends.
const ROW_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Default)]
struct Cell {
    column: u64,
    repeats: u64,
    text: String,
    /// A date in ISO notation. It replaces the text, which may leave the order of day and month open.
    date: Option<String>,
}

pub(super) fn read(file: &Path, sheets: &mut Sheets<'_>) -> anyhow::Result<()> {
    let mut archive = ZipArchive::new(BufReader::new(File::open(file)?))?;
    let content = archive.by_name("content.xml").context("find the workbook's content")?;
    let mut xml = Reader::from_reader(BufReader::new(content));
    xml.config_mut().expand_empty_elements = true;
    let (mut buffer, mut skipped) = (Vec::new(), Vec::new());
    let (mut row, mut row_repeats, mut row_bytes) = (0_u64, 1, 0);
    let (mut cells, mut cell, mut is_in_text) = (Vec::new(), Cell::default(), false);
    loop {
        buffer.clear();
        match xml.read_event_into(&mut buffer)? {
            Event::Start(tag) => match tag.local_name().as_ref() {
                "table" => {
                    sheets.begin(attribute(&tag, "table:name")?.unwrap_or_default());
                    row = 0;
                }
                "table-row" => {
                    (row_repeats, row_bytes) = (repeats(&tag, "table:number-rows-repeated")?, 0);
                    cell = Cell::default();
                }
                "table-cell" | "covered-table-cell" => {
                    cell = Cell {
                        column: cell.column.saturating_add(cell.repeats),
                        repeats: repeats(&tag, "table:number-columns-repeated")?,
                        text: String::new(),
                        // A time without a date is stored as a day of 1899.
                        date: attribute(&tag, "office:date-value")?
                            .filter(|it| !it.starts_with("1899")),
                    };
                    let height = repeats(&tag, "table:number-rows-spanned")?;
                    let width = repeats(&tag, "table:number-columns-spanned")?;
                    if height > 1 || width > 1 {
                        sheets.merge(Merge {
                            rows: row..row.saturating_add(height),
                            columns: cell.column..cell.column.saturating_add(width),
                        });
                    }
                }
                // Comments and drawings have paragraphs too.
                "annotation" | "shapes" | "frame" | "custom-shape" => {
                    xml.read_to_end_into(tag.name(), &mut skipped)?;
                }
                "p" => {
                    cell.text.extend((!cell.text.is_empty()).then_some(' '));
                    is_in_text = true;
                }
                "s" | "tab" | "line-break" if is_in_text => cell.text.push(' '),
                _ => {}
            },
            Event::Text(text) if is_in_text => cell.text.push_str(&text.xml10_content()),
            Event::GeneralRef(entity) if is_in_text => match entity.resolve_char_ref()? {
                Some(letter) => cell.text.push(letter),
                None => {
                    cell.text.push_str(resolve_xml_entity(&entity).context("read an XML entity")?)
                }
            },
            Event::End(tag) => match tag.local_name().as_ref() {
                "p" => is_in_text = false,
                "table-cell" | "covered-table-cell" => {
                    let shown = std::mem::take(&mut cell.text);
                    let text = cell.date.take().unwrap_or(shown);
                    if !text.is_empty() {
                        row_bytes += text.len();
                        cells.push((cell.column..cell.column.saturating_add(cell.repeats), text));
                    }
                }
                "table-row" => {
                    let rows = row..row.saturating_add(row_repeats);
                    row = rows.end;
                    // Empty rows at a sheet's end are repeated a million times.
                    for row in rows.take_while(|_| !cells.is_empty()) {
                        if !put_row(row, &cells, sheets)? {
                            break;
                        }
                    }
                    cells.clear();
                }
                _ => {}
            },
            Event::Eof => return Ok(()),
            _ => {}
        }
        if row_bytes + cell.text.len() > ROW_BYTES_MAX {
            bail!("row {} has more than 1 MiB of text; shorten it", row.saturating_add(1));
        }
    }
}

/// Puts the cells of a row, each with its columns. Returns false if the sheet's further cells are not needed.
fn put_row(
    row: u64,
    cells: &[(Range<u64>, String)],
    sheets: &mut Sheets<'_>,
) -> anyhow::Result<bool> {
    for (columns, text) in cells {
        for column in columns.clone() {
            if !sheets.needs_cells() {
                return Ok(false);
            }
            sheets.put(row, column, text)?;
        }
    }
    Ok(true)
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> anyhow::Result<Option<String>> {
    let Some(found) = tag.try_get_attribute(name)? else { return Ok(None) };
    Ok(Some(found.normalized_value(XmlVersion::Implicit1_0)?.into_owned()))
}

fn repeats(tag: &BytesStart<'_>, name: &str) -> anyhow::Result<u64> {
    let count = attribute(tag, name)?.map(|count| count.parse::<NonZeroU32>()).transpose();
    Ok(count.with_context(|| format!("read {name}"))?.map_or(1, |count| count.get().into()))
}
