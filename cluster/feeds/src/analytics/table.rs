//! Rows as a Parquet file.

use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use parquet::basic::Compression;
use parquet::column::writer::ColumnWriter;
use parquet::data_type::ByteArray;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::SerializedFileWriter;
use parquet::schema::parser::parse_message_type;

use super::Row;

/// Rows that are in memory at once.
const GROUP_ROWS: usize = 100_000;

/// Type of a column, and the function that reads it from a row.
enum Column {
    /// Empty: null.
    Text(fn(&Row) -> &str),
    Number(fn(&Row) -> i64),
    /// Milliseconds since 1970.
    Time(fn(&Row) -> u64),
}

const COLUMNS: &[(&str, Column)] = &[
    ("time", Column::Time(|row| row.time_ms)),
    ("step", Column::Text(|row| &row.step)),
    ("event_id", Column::Text(|row| &row.event_id)),
    ("event_name", Column::Text(|row| &row.event_name)),
    ("event_category", Column::Text(|row| &row.event_category)),
    ("booking_id", Column::Text(|row| &row.booking_id)),
    ("price_category", Column::Text(|row| &row.price_category)),
    ("channel", Column::Text(|row| &row.channel)),
    ("campaign", Column::Text(|row| &row.campaign)),
    ("count", Column::Number(|row| row.count)),
    ("places", Column::Number(|row| row.places)),
    ("received", Column::Number(|row| row.received)),
    ("returned", Column::Number(|row| row.returned)),
    ("currency", Column::Text(|row| &row.currency)),
];

fn schema() -> String {
    let column = |(name, column): &(&str, Column)| match column {
        Column::Text(_) => format!("OPTIONAL BYTE_ARRAY {name} (STRING);"),
        Column::Number(_) => format!("REQUIRED INT64 {name};"),
        Column::Time(_) => format!("REQUIRED INT64 {name} (TIMESTAMP(MILLIS,true));"),
    };
    format!("message steps {{ {} }}", COLUMNS.iter().map(column).collect::<Vec<_>>().join(" "))
}

/// Writes a file whole, or leaves the old one.
pub fn write(path: &Path, rows: impl Iterator<Item = anyhow::Result<Row>>) -> anyhow::Result<()> {
    // Spark and Arrow read every file of the directory, unless its name begins with a dot.
    let name = path.file_name().context("the export path has no file name")?;
    let next = path.with_file_name(format!(".{}.next", name.display()));
    let made = || format!("write {}", path.display());
    let dir = path.parent().context("the export path has no parent directory")?;
    fs::create_dir_all(dir).with_context(made)?;
    let file = File::create(&next).with_context(made)?;
    let properties = WriterProperties::builder()
        .set_compression(Compression::SNAPPY)
        .set_created_by("rowlock".to_owned())
        .build();
    let schema = Arc::new(parse_message_type(&schema())?);
    let mut writer = SerializedFileWriter::new(file, schema, Arc::new(properties))?;
    let mut rows = rows.peekable();
    while rows.peek().is_some() {
        let group: Vec<Row> = rows.by_ref().take(GROUP_ROWS).collect::<Result<_, _>>()?;
        write_group(&mut writer, &group)?;
    }
    let file = writer.into_inner().with_context(made)?;
    file.sync_all().with_context(made)?;
    fs::rename(&next, path).with_context(made)?;
    // Syncs the directory: the name must survive a power cut, as the content does.
    File::open(dir)?.sync_all().with_context(made)
}

fn write_group(writer: &mut SerializedFileWriter<File>, rows: &[Row]) -> anyhow::Result<()> {
    let mut group = writer.next_row_group()?;
    for (_, column) in COLUMNS {
        let mut to = group.next_column()?.context("a column is missing")?;
        match (to.untyped(), column) {
            (ColumnWriter::ByteArrayColumnWriter(to), Column::Text(of)) => {
                let there: Vec<i16> =
                    rows.iter().map(|row| i16::from(!of(row).is_empty())).collect();
                let texts = rows.iter().map(of).filter(|text| !text.is_empty());
                let texts: Vec<ByteArray> = texts.map(ByteArray::from).collect();
                to.write_batch(&texts, Some(&there), None)?;
            }
            (ColumnWriter::Int64ColumnWriter(to), Column::Number(of)) => {
                to.write_batch(&rows.iter().map(of).collect::<Vec<_>>(), None, None)?;
            }
            (ColumnWriter::Int64ColumnWriter(to), Column::Time(of)) => {
                let times = rows.iter().map(|row| i64::try_from(of(row)).unwrap_or(i64::MAX));
                to.write_batch(&times.collect::<Vec<_>>(), None, None)?;
            }
            _ => anyhow::bail!("a column's type does not match the Parquet schema"),
        }
        to.close()?;
    }
    group.close()?;
    Ok(())
}
