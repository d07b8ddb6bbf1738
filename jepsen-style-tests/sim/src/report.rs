//! The HTML report of one seed.

use std::path::Path;

use rowlock_jepsen_base::history;
use rowlock_jepsen_report::calls::Call;
use rowlock_jepsen_report::page::{self, About, Period};

use super::{Outcome, Plan};

pub(super) fn write(
    path: &Path,
    seed: u64,
    plan: &Plan,
    outcome: &Outcome,
    replay: &str,
) -> std::io::Result<()> {
    let mut calls: Vec<Call> =
        outcome.records.values().flatten().filter_map(Call::of_line).collect();
    let mut asked = history::asked(&outcome.entries);
    asked.extend(calls.iter().filter_map(Call::asked));
    calls.extend(
        history::operations(&outcome.entries).unwrap_or_default().iter().map(Call::of_operation),
    );
    let faults = if outcome.clock.is_some() {
        let played = outcome.played.iter();
        played
            .map(|it| Period::new(it.kind.as_str(), format!("step {}", it.number), it.from, it.to))
            .collect()
    } else {
        // A run that panicked has left no record.
        let planned = plan.steps.iter();
        planned
            .map(|it| Period::new(it.kind.as_str(), "planned".to_owned(), it.at, it.at + it.lasts))
            .collect()
    };
    let (nodes, shards, replicas) = (plan.shape.nodes, plan.shape.shards, plan.shape.replicas);
    let text =
        format!("Simulated seed {seed}: {nodes} nodes, {shards} shard(s) of {replicas} replicas.");
    let about = About {
        text,
        replay,
        length: outcome.played.iter().map(|it| it.to).fold(plan.length, Ord::max),
        faults,
        violations: &outcome.violations,
        cases: outcome.cases.clone(),
        calls,
        ..About::default()
    };
    page::write(path, &asked, &about)
}
