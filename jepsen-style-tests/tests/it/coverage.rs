//! Every command has a workload and a rule in the naive model, or a reason why it has none.

use std::collections::BTreeSet;

use rowlock_jepsen_sim::choice::Choice;
use rowlock_jepsen_sim::coverage::{Coverage, DONE, NOT_COVERED, listed};
use rowlock_jepsen_sim::parts::Part;
use rowlock_jepsen_sim::{Kind, Plan, simulate};
use rowlock_jepsen_workload::standalone;
use rowlock_types::CommandCode;

/// Seeds after which a command counts as never done. The first two usually do them all.
const SEEDS_MAX: u64 = 12;

/// Returns a small cluster with mild faults. It runs all workloads, or else an upgrade and skipped days.
fn plan(seed: u64) -> Plan {
    let mut plan = Plan::about(seed, &[Kind::Snapshot, Kind::LeaderTransfer]);
    (plan.shape.nodes, plan.shape.replicas, plan.shape.shards, plan.rate) = (3, 3, 1, 10);
    if seed.is_multiple_of(2) {
        let only = [Kind::Snapshot, Kind::SkipDays].into();
        let Plan { later_steps, variants, .. } =
            Choice { only, ..Choice::default() }.plan(seed, false);
        return Plan { parts: Vec::new(), later_steps, variants, ..plan }.with_upgrade(seed);
    }
    // Followers of the feed send no commands.
    let parts = Part::ALL.iter().copied().filter(|part| *part != Part::Feed);
    let parts = parts.chain(standalone::ALL.iter().map(|it| Part::Standalone(it.name))).collect();
    Plan { parts, shoppers: 4, ..plan }
}

#[test]
fn every_command_is_done_during_a_fault_or_listed_with_a_reason() {
    let (mut sum, mut missing) = (Coverage::default(), Vec::new());
    for seed in 1..=SEEDS_MAX {
        let outcome = simulate(seed, &plan(seed));
        assert_eq!(outcome.violations, [], "seed {seed}");
        sum.add(&outcome.coverage);
        for (name, _, times) in sum.counts() {
            let is_listed = listed(NOT_COVERED).any(|(_, entry)| entry == name);
            assert!(times == 0 || !is_listed, "{name} is covered: remove it from not_covered.txt");
        }
        missing = sum.missing();
        missing.retain(|&(_, outcome)| outcome == DONE);
        if missing.is_empty() {
            return;
        }
    }
    panic!("add these to a workload, or to sim/src/not_covered.txt: {missing:?}");
}

#[test]
fn every_excused_zero_exists_and_has_a_reason() {
    let all = Coverage::default();
    let mut known: BTreeSet<String> = all
        .counts()
        .flat_map(|(name, outcome, _)| [name.to_owned(), format!("{name}:{outcome}")])
        .collect();
    for (reason, entry) in listed(NOT_COVERED) {
        assert!(known.remove(entry), "{entry} is not counted, or is listed twice");
        assert!(reason.ends_with(':'), "{entry} has no reason above it");
    }
}

/// The model's own tests check that the list is true, but only `make test-system` builds them.
#[test]
fn every_command_is_in_the_naive_model_or_listed_with_a_reason() {
    let mut unlisted: BTreeSet<&str> = CommandCode::ALL.iter().map(|code| code.name()).collect();
    for (reason, name) in listed(include_str!("../../../raft-store/model/commands.txt")) {
        assert!(unlisted.remove(name), "{name} is not a command, or is listed twice");
        assert!(reason.ends_with(':'), "{name} has no reason above it");
    }
    assert!(
        unlisted.is_empty(),
        "add these to raft-store/model and its commands.txt: {unlisted:?}"
    );
}
