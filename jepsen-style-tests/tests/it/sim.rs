//! A few simulated clusters. The system tests sweep more seeds.

use rowlock_jepsen_base::history::Kind;
use rowlock_jepsen_sim::{Kind as Fault, Plan, simulate};

#[test]
fn a_seed_gives_the_same_run_twice() {
    let seed = 11;
    let plan = Plan::of(seed);
    let (first, second) = (simulate(seed, &plan), simulate(seed, &plan));
    assert_eq!(first.violations, []);
    assert!(first.operations > 500, "{} operations", first.operations);
    assert_eq!(first.entries, second.entries);
    assert_eq!(first.trace, second.trace);
    assert_ne!(first.trace, simulate(seed + 1, &Plan::of(seed + 1)).trace);
}

/// The general sweep has upgrades beside all other faults.
#[test]
fn p10_upgrade_is_rolled_back_and_forward_and_finalised_while_leaders_change() {
    let seed = 2;
    let plan = Plan::about(seed, &[Fault::IsolateLeader, Fault::Snapshot]).with_upgrade(seed);
    let outcome = simulate(seed, &plan);
    assert_eq!(outcome.violations, []);
    assert_eq!(outcome.faults[&Fault::RollingUpgrade], 3 * (plan.shape.nodes + 1));
    assert!(outcome.is_finalized);
}

#[test]
fn p10_shards_of_the_first_version_sell_while_they_are_raised_and_rolled_back() {
    let seed = 2;
    let plan = Plan::about(seed, &[Fault::Kill, Fault::Snapshot]);
    let outcome = simulate(seed, &plan.with_upgrade(seed).with_first_version());
    assert_eq!(outcome.violations, []);
    assert!(outcome.done > 0 && outcome.is_finalized);
}

#[test]
fn every_answer_says_where_it_was_made() {
    let outcome = simulate(12, &Plan::of(12));
    assert_eq!(outcome.violations, []);
    let entries = outcome.entries;
    let (done, refused): (Vec<_>, Vec<_>) = entries
        .iter()
        .filter(|entry| entry.kind == Kind::Ok || entry.value.refused.is_some())
        .partition(|entry| entry.kind == Kind::Ok);
    assert!(!done.is_empty() && !refused.is_empty());
    let unplaced = done.iter().chain(&refused).find(|entry| entry.at.is_none());
    assert_eq!(unplaced, None);
}

#[test]
fn p9_stale_reads_keep_their_bound_while_leaders_are_isolated() {
    let plan = Plan::about(2, &[Fault::IsolateLeader]);
    let plan = Plan { has_stale_readers: true, parts: Vec::new(), shoppers: 0, ..plan };
    let outcome = simulate(2, &plan);
    assert_eq!(outcome.violations, []);
    assert!(outcome.cases.counts()["staleness"].checked > 50);
}
