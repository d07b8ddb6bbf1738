//! Tests of `src/plan.rs`.

use std::collections::BTreeSet;

use rowlock_jepsen_sim::Kind;
use rowlock_jepsen_sim::choice::Choice;
use rowlock_jepsen_sim::plan::{Clocks, Plan, Versions};
use rowlock_proto::version::ClusterVersion;

#[test]
fn a_seed_decides_the_plan() {
    assert_eq!(Plan::of(7), Plan::of(7));
    assert_ne!(Plan::of(7), Plan::of(8));
}

#[test]
fn a_hundred_seeds_have_every_kind() {
    let kinds: BTreeSet<Kind> =
        (0..100).flat_map(|seed| Plan::of(seed).steps).map(|step| step.kind).collect();
    assert_eq!(kinds, Kind::DRAWN.iter().copied().chain([Kind::RollingUpgrade]).collect());
}

#[test]
fn two_hundred_seeds_have_five_replicas_and_wrong_clocks_on_most_machines() {
    let plans: Vec<Plan> = (1..=200).map(Plan::of).collect();
    let count = |is_one: fn(&&Plan) -> bool| plans.iter().filter(is_one).count();
    assert!(count(|plan| plan.shape.replicas == 5) >= 10);
    assert!(count(|plan| plan.clocks == Clocks::Any) >= 5);
}

#[test]
fn thirty_seeds_upgrade_from_the_minimum_and_from_the_first_version() {
    let from = |seed| match Choice::default().plan(seed, false).versions {
        Versions::Upgraded { from, .. } => Some(from.number()),
        Versions::Newest => None,
    };
    let versions: BTreeSet<u32> = (1..=30).filter_map(from).collect();
    assert_eq!(versions, [1, ClusterVersion::MINIMUM.number()].into());
}

#[test]
fn only_carts_call_below_the_minimum_version() {
    for seed in 1..=1_000 {
        let plan = Choice::default().plan(seed, false);
        if matches!(plan.versions, Versions::Upgraded { from, .. } if from < ClusterVersion::MINIMUM)
        {
            assert!(plan.parts.is_empty() && plan.shoppers == 0, "seed {seed}");
            assert!(plan.variants.is_empty(), "seed {seed}");
        }
    }
}

#[test]
fn faults_can_be_left_out() {
    let plan = Plan::of(4);
    let kept = plan.clone().only(&[0, 2]);
    assert_eq!(kept.steps, [plan.steps[0], plan.steps[2]]);
}
