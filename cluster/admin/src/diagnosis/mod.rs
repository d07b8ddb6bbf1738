//! Diagnosis of a cluster: `rowctl doctor`, `top` and `debug bundle`.
//!
//! Owns: reading what this computer knows of the cluster ([`target`]), asking all nodes within a deadline ([`facts`]),
//! reading their metrics ([`metrics`]), and what is made of the answers: the list of [`api_servers`], [`findings`] with
//! their `commands`, the rule of [`succession`], rates ([`load`]) and the [`bundle`]. Must not: change the cluster, or
//! need a majority.
//!
//! Invariants:
//! - Findings and rates are pure functions of the facts.
//! - A node that is down, frozen or old delays the result by seconds at most, and is named in it.
//! - Text from a node reaches a terminal only through [`printable`].

pub mod api_servers;
pub mod archive_reports;
pub mod bundle;
mod chart;
mod commands;
pub mod facts;
pub mod findings;
pub mod load;
pub mod metrics;
pub mod monitor;
pub mod reach;
pub mod stalled_archives;
pub mod starting;
pub mod succession;
pub mod target;

pub(crate) use rowlock_cluster_base::units::span;

/// Replaces characters that would control a terminal, break a line or reorder it.
pub fn printable(text: &str) -> String {
    let is_layout = |it| matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.replace(|it: char| it.is_control() || is_layout(it), "\u{fffd}")
}
