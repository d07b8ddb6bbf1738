//! CSV files as in RFC 4180: a header line, then one line per row.

use api_base::problem::Problem;
use api_base::query::Query;

/// Characters that begin a formula in spreadsheets. The last four are the full-width forms for Chinese and Japanese.
const FORMULAS: [char; 11] =
    ['=', '+', '-', '@', '\t', '\r', '\n', '\u{ff1d}', '\u{ff0b}', '\u{ff0d}', '\u{ff20}'];

/// Separators that a request may choose.
pub const SEPARATORS: [&str; 2] = [",", ";"];

/// The dialect of a CSV file: one for programs, or one that Excel opens correctly.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Csv {
    separator: &'static str,
    is_for_excel: bool,
}

impl Csv {
    /// The dialect for programs.
    pub const PLAIN: Self = Self { separator: ",", is_for_excel: false };

    /// Returns the dialect that the query asks for; `None` means JSON.
    pub fn from_query(query: &Query) -> Result<Option<Self>, Problem> {
        let separator = query.get("separator").map(|requested| {
            let known = SEPARATORS.into_iter().find(|known| *known == requested);
            known.ok_or_else(|| Problem::field("separator", "must be , or ;"))
        });
        let separator = separator.transpose()?;
        match query.get("format") {
            None | Some("json") if separator.is_some() => {
                Err(Problem::field("separator", "requires format=csv"))
            }
            None | Some("json") => Ok(None),
            Some("csv") => Ok(Some(Self {
                separator: separator.unwrap_or(","),
                is_for_excel: separator.is_some(),
            })),
            Some(_) => Err(Problem::field("format", "must be json or csv")),
        }
    }

    /// Returns the header line. Excel recognises UTF-8 by the byte order mark before it.
    pub fn header(self, names: &[&str]) -> String {
        let mark = if self.is_for_excel { "\u{feff}" } else { "" };
        format!("{mark}{}\r\n", names.join(self.separator))
    }

    /// Joins cells into a line. Each cell must come from [`Csv::text`] or [`Csv::amount`], or be free of separators.
    pub fn line(self, cells: &[String]) -> String {
        cells.join(self.separator) + "\r\n"
    }

    /// Writes an amount: countries whose Excel separates cells by semicolons use decimal commas.
    pub fn amount(self, decimal: String) -> String {
        if self.separator == ";" { decimal.replace('.', ",") } else { decimal }
    }

    /// Escapes user-supplied text as one cell, so that no spreadsheet interprets it as a formula.
    pub fn text(self, text: &str) -> String {
        let escaped = escape_formulas(text);
        if escaped.contains(['"', '\n', '\r']) || escaped.contains(self.separator) {
            format!("\"{}\"", escaped.replace('"', "\"\""))
        } else {
            escaped
        }
    }
}

/// Prefixes formulas with an apostrophe, so that they are read as text. It does so after semicolons too, because some
/// spreadsheets start a new cell there, even inside quotes.
fn escape_formulas(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len() + 1);
    let mut begins = true;
    for character in text.chars() {
        // The second character of a CRLF line break is not escaped, so that the two stay together.
        let breaks = character.is_control() && !escaped.is_empty();
        if begins && !breaks && FORMULAS.contains(&character) {
            escaped.push('\'');
        }
        begins = matches!(character, ';' | '\t' | '\n' | '\r') || (begins && character == '"');
        escaped.push(character);
    }
    escaped
}
