//! Diagnosis of a cluster: `rowctl doctor`, `top` and `debug bundle`.
//!
//! Owns: reading what this computer knows of the cluster ([`target`]), asking all nodes within a deadline ([`facts`]),
//! reading their metrics ([`metrics`]), and what is made of the answers: the list of [`api_servers`], [`findings`] with
//! their `commands`, rates ([`load`]) and the [`bundle`]. Must not: change the cluster, or need a majority.
//!
//! Invariants:
//! - Findings and rates are pure functions of the facts.
//! - A node that is down, frozen or old delays the result by seconds at most, and is named in it.
//! - Text from a node reaches a terminal only through [`printable`].

pub mod api_servers;
pub mod archive_reports;
pub mod bundle;
mod commands;
pub mod facts;
pub mod findings;
pub mod load;
pub mod metrics;
pub mod monitor;
pub mod reach;
pub mod stalled_archives;
pub mod target;

/// Replaces characters that would control a terminal, break a line or reorder it.
pub fn printable(text: &str) -> String {
    let is_layout = |it| matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.replace(|it: char| it.is_control() || is_layout(it), "\u{fffd}")
}

/// Formats a time in the largest unit that it has two of.
pub(crate) fn span(seconds: f64) -> String {
    let units = [(86_400.0, "days"), (3_600.0, "hours"), (60.0, "minutes")];
    let (size, unit) =
        units.into_iter().find(|it| seconds >= 2.0 * it.0).unwrap_or((1.0, "seconds"));

    let count = format!("{:.0}", seconds / size);
    if count == "1" { "1 second".to_owned() } else { format!("{count} {unit}") }
}
