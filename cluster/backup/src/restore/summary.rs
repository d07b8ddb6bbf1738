//! The text that ends a restore. It leaves out whatever went as usual; the JSON result has everything.

use std::collections::BTreeSet;

use jiff::SignedDuration;

use super::{Restored, reconcile};
use crate::source::{ShardEnd, Source};
use crate::time::shown;

/// The shards of an archive that ran to the end are at most a few intervals apart.
const USUAL_SPREAD_MAX: SignedDuration = SignedDuration::from_secs(10);
const MANUAL: &str = "docs/operate/backups.md#after-a-restore";
const REHEARSAL_MANUAL: &str = "docs/operate/backups.md#rehearsing-a-restore";

impl Restored {
    /// Says what was restored, and what was unusual about it.
    pub fn effects(&self) -> String {
        let nodes: BTreeSet<_> = self.shards.iter().flat_map(|shard| &shard.nodes).collect();
        let mut parts = vec![format!(
            "Restored {} on {}, as of {}. Later changes are lost.",
            counted(self.shards.len(), "shard"),
            counted(nodes.len(), "node"),
            shown(self.moment)
        )];

        let is_unusual = |end: &ShardEnd| {
            end.source == Source::Survivor
                || end.until.duration_since(self.moment) > USUAL_SPREAD_MAX
        };
        if self.ends.iter().any(is_unusual) {
            parts.push(ShardEnd::table(&self.ends));
        }
        if !self.reconciled.is_empty() {
            parts.push(reconcile::text(&self.reconciled));
        }
        parts.join("\n\n")
    }

    /// Lists the operator's next steps. `flags` name the cluster, each after a space.
    pub fn next_steps(&self, flags: &str) -> String {
        let command = |action: &str, words: &str| format!("{action}:\n     rowctl {words}{flags}");
        let mut steps = vec![command("Check the data", "verify")];
        steps.push(command(
            "Once an API server runs, settle the charges that have no booking",
            "lost-sale list",
        ));
        steps.push(format!("Repeat what staff did after that time, as {MANUAL} lists it."));

        numbered(steps)
    }

    /// Like [`Self::next_steps`], for a rehearsal.
    pub fn rehearsal_steps(flags: &str) -> String {
        numbered(vec![
            format!("Check the data:\n     rowctl verify{flags}"),
            format!("Check the services:\n     rowctl doctor{flags}"),
            format!(
                "Look at a poster, scan a sold ticket and buy one, as {REHEARSAL_MANUAL} describes it."
            ),
        ])
    }
}

fn numbered(steps: Vec<String>) -> String {
    let lines: Vec<_> =
        (1..).zip(steps).map(|(number, step)| format!("{number}. {step}")).collect();
    format!("Next:\n{}", lines.join("\n"))
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}
