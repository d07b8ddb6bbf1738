//! Formats rows as a plain text table.

use comfy_table::Table;
use comfy_table::presets;

/// A plain table under `head`.
pub fn table(head: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(head.iter().copied());
    table.add_rows(rows);
    table.to_string()
}

/// Formats the fields that have a value, one on each line.
pub fn fields<'a>(fields: impl IntoIterator<Item = (&'a str, Option<String>)>) -> String {
    let line = |(name, value): (&str, Option<String>)| Some(format!(" {name:<10} {}", value?));
    fields.into_iter().filter_map(line).collect::<Vec<_>>().join("\n")
}

/// Makes a row of a table from values of different types.
#[macro_export]
macro_rules! row {
    ($($cell:expr),+ $(,)?) => {
        vec![$(format!("{}", $cell)),+]
    };
}

pub use row;

/// Formats a fact that is true or false.
pub const fn yes_or_no(value: bool) -> &'static str {
    if value { "yes" } else { "no" }
}

/// Formats a value that may be unknown.
pub fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |it| it.to_string())
}
