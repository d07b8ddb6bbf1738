//! Counts the values of a column, so that a warning can show all of them and not just the first.

use std::collections::BTreeMap;

use crate::cell::shown;
use crate::status::has_exception;

/// Distinct values that are counted. A column with more has names or numbers, not states.
const VALUES_MAX: usize = 100;
/// Values that a warning quotes, and lines that it names for each.
const QUOTED_MAX: usize = 8;
const LINES_MAX: usize = 5;

/// The lines that have one value.
#[derive(Debug, Default)]
struct Lines {
    count: usize,
    first: Vec<u64>,
}

#[derive(Debug, Default)]
pub(crate) struct Values {
    lines: BTreeMap<String, Lines>,
    /// Number of lines whose values found no room.
    others: usize,
}

impl Values {
    pub(crate) fn add(&mut self, cell: &str, line: u64) {
        let value = shown(cell);
        if !self.lines.contains_key(&*value) {
            // One "refunded" among a thousand remarks must not be missed.
            let has_room = self.lines.len() < VALUES_MAX
                || value.is_empty()
                || (self.lines.len() < 2 * VALUES_MAX && has_exception(&value));
            if !has_room {
                self.others += 1;
                return;
            }
            self.lines.insert(value.to_string(), Lines::default());
        }

        if let Some(lines) = self.lines.get_mut(&*value) {
            lines.count += 1;
            if lines.first.len() < LINES_MAX {
                lines.first.push(line);
            }
        }
    }

    pub(crate) fn distinct(&self) -> impl Iterator<Item = &str> {
        self.lines.keys().map(String::as_str)
    }

    /// True if at least half of all lines have such a value.
    pub(crate) fn are_mostly(&self, fits: impl Fn(&str) -> bool) -> bool {
        let counts = || self.lines.iter().map(|(value, lines)| (value, lines.count));
        let fitting: usize = counts().filter(|(value, _)| fits(value)).map(|it| it.1).sum();
        fitting * 2 >= counts().map(|it| it.1).sum::<usize>() + self.others
    }

    /// Lists the values with their lines: first those that `matter`, and among them the rarest.
    pub(crate) fn describe(&self, matters: impl Fn(&str) -> bool) -> String {
        let mut all = Vec::from_iter(&self.lines);
        all.sort_by_cached_key(|(value, lines)| {
            (!matters(value), !has_exception(value), lines.count, lines.first.first().copied())
        });

        let quoted = all.iter().take(QUOTED_MAX).map(|(value, lines)| lines.describe(value));
        let mut parts = Vec::from_iter(quoted);
        let rest = self.others + all.iter().skip(QUOTED_MAX).map(|it| it.1.count).sum::<usize>();
        if rest > 0 {
            parts.push(format!("other values in {rest} more"));
        }
        parts.join(", ")
    }
}

impl Lines {
    fn describe(&self, value: &str) -> String {
        let value = if value.is_empty() { "nothing".to_owned() } else { format!("'{value}'") };
        let numbers = Vec::from_iter(self.first.iter().map(u64::to_string)).join(", ");
        match self.count {
            1 => format!("{value} in line {numbers}"),
            count if count <= LINES_MAX => format!("{value} in {count} lines ({numbers})"),
            count => format!("{value} in {count} lines ({numbers}, …)"),
        }
    }
}
