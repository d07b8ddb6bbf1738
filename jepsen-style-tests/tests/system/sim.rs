//! Simulated clusters keep their promises over many seeds.

use rowlock_jepsen_sim::parts::Part;
use rowlock_jepsen_sim::sweep::{Swept, sweep_listed};
use rowlock_jepsen_sim::{Plan, Sweep, simulate, sweep};
use rowlock_testing::slices;

use crate::machine;

/// Enough seeds for every kind of fault. `make jepsen` sweeps more.
const SEEDS: u64 = 30;
/// These have every kind of fault, and every variant of the others. To choose again, read the plans with
/// `rowlock-jepsen sim --seed N --plan`.
const USUAL_SEEDS: [u64; 11] = [1, 3, 10, 13, 14, 15, 17, 19, 22, 23, 29];
const OFFICE_SEEDS: u64 = 12;
const SHOP_SEEDS: u64 = 6;
const TINY_CACHE_SEEDS: u64 = 6;

/// Returns the `SLICE` of these seeds, or else their first third.
fn selected(all: impl IntoIterator<Item = u64>) -> Vec<u64> {
    let all = Vec::from_iter(all);
    let usual = all[..all.len().div_ceil(3)].to_vec();
    slices::or_usual(all, usual)
}

/// The general sweep runs each part in some seeds only.
#[test]
fn what_staff_and_customers_of_a_box_office_change_stays_so() {
    for seed in selected(1..=OFFICE_SEEDS) {
        let plan = Plan { parts: vec![Part::Office], ..Plan::of(seed) };
        assert_eq!(simulate(seed, &plan).violations, [], "seed {seed}");
    }
}

#[test]
fn p3_rows_of_users_survive_faults_while_they_are_evicted_all_the_time() {
    let _machine = machine::beside_others();
    let folder = tempfile::tempdir().unwrap();
    let seeds = TINY_CACHE_SEEDS;
    let tiny = Sweep { tiny_user_cache: true, ..Sweep::new(1, seeds, folder.path().to_owned()) };
    let verdict = sweep(&tiny).unwrap().verdict;
    assert_eq!(verdict.failures, []);
    let counts = verdict.user_cache.unwrap();
    assert!(counts.loads.min(counts.evictions) > 100 * seeds, "{counts:?}");
}

/// Simulates the seeds, and requires that they keep all promises. Returns what happened in them.
fn sweep_cleanly(seeds: &[u64]) -> Swept {
    let _machine = machine::beside_others();
    let folder = tempfile::tempdir().unwrap();
    let options = Sweep { jobs: 2, ..Sweep::new(1, SEEDS, folder.path().to_owned()) };

    let swept = sweep_listed(&options, seeds).unwrap();
    assert_eq!(swept.verdict.failures, []);
    assert_eq!(swept.traces.len(), seeds.len());
    swept
}

#[test]
fn p1_p2_p3_p4_p5_p6_hold_over_simulated_faults() {
    let others: Vec<u64> = (1..=SEEDS).filter(|seed| !USUAL_SEEDS.contains(seed)).collect();
    let seeds = slices::or_usual(others.iter().copied(), [others[0]]);

    let operations = sweep_cleanly(&seeds).verdict.operations;
    assert!(operations > 100 * seeds.len(), "{operations} operations");
}

#[test]
fn p1_p2_p3_p4_p5_p6_hold_under_every_kind_of_fault() {
    let swept = sweep_cleanly(&USUAL_SEEDS);

    assert_eq!(swept.verdict.not_run, Vec::<String>::new(), "every kind of fault happened");
    assert!(swept.verdict.faults.contains_key("rolling-upgrade"));
    let variants: Vec<&str> = swept.verdict.variants.keys().copied().collect();
    assert_eq!(variants, ["lasting-fault", "lost-writes", "skip-days", "small-limits", "zones"]);

    let count = USUAL_SEEDS.len();
    let operations = swept.verdict.operations;
    assert!(operations > 500 * count, "{operations} operations");
    assert!(swept.charges > 5 * count as u64 / 2, "{} charges", swept.charges);
    let undecided: usize = swept.verdict.checkers.counts().values().map(|it| it.undecided).sum();
    assert!(undecided < count / 10, "{:?}", swept.verdict.checkers);
}

#[test]
fn p6_date_changes_under_faults_keep_owners_and_shares() {
    let _machine = machine::beside_others();
    for seed in selected([1, 2, 3, 4, 5, 7]) {
        let plan = Plan { parts: vec![Part::Dates], workers: 0, shoppers: 0, ..Plan::of(seed) };
        let outcome = simulate(seed, &plan);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:#?}", outcome.violations);
    }
}

#[test]
fn changes_of_purchases_under_faults_reach_all_dates() {
    let _machine = machine::beside_others();
    for seed in selected([1, 2, 3, 4]) {
        let plan = Plan { parts: vec![Part::Purchases], workers: 0, shoppers: 0, ..Plan::of(seed) };
        let outcome = simulate(seed, &plan);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:#?}", outcome.violations);
    }
}

#[test]
fn operations_under_faults_end_whole() {
    let _machine = machine::beside_others();
    for seed in [1, 3] {
        let plan =
            Plan { parts: vec![Part::Operations], workers: 0, shoppers: 0, ..Plan::of(seed) };
        let outcome = simulate(seed, &plan);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:#?}", outcome.violations);
    }
}

#[test]
fn renewals_under_faults_stay_payable() {
    let _machine = machine::beside_others();
    for seed in [1, 3] {
        let plan = Plan { parts: vec![Part::Renewals], workers: 0, shoppers: 0, ..Plan::of(seed) };
        let outcome = simulate(seed, &plan);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:#?}", outcome.violations);
    }
}

#[test]
fn p6_shops_on_the_engine_under_faults_keep_charges_and_seats_together() {
    let _machine = machine::beside_others();
    for seed in selected(1..=SHOP_SEEDS) {
        let plan = Plan { parts: vec![Part::Shops], workers: 0, shoppers: 0, ..Plan::of(seed) };
        let outcome = simulate(seed, &plan);
        assert!(outcome.violations.is_empty(), "seed {seed}: {:#?}", outcome.violations);
    }
}
