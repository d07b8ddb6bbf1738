//! Tests of `src/choice.rs`.

use std::time::Duration;

use rowlock_jepsen_sim::choice::{Choice, Load};
use rowlock_jepsen_sim::parts::Part;
use rowlock_jepsen_sim::plan::{Kind, Plan};
use rowlock_jepsen_sim::variant::Variant;

#[test]
fn empty_choice_keeps_every_plan_without_a_variant() {
    for seed in 0..200_u64 {
        // Every 21st seed begins at the first cluster version.
        let plain = Plan::of(seed);
        let plain = if seed.is_multiple_of(21) { plain.with_first_version() } else { plain };
        let is_kept = Choice::default().plan(seed, false) == plain;
        assert_eq!(is_kept, Variant::of(seed).is_empty());
        assert_eq!(Choice::default().plan(seed, true), Plan::of(seed).with_tiny_user_cache(seed));
    }
}

#[test]
fn choice_holds_for_every_seed_and_fault() {
    let kinds = Kind::ALL.iter().filter(|kind| Variant::needed_by(**kind).is_none());
    for (seed, &kind) in (0..200).zip(kinds.cycle()) {
        let length = Duration::from_secs(5 + seed);
        let workloads = [Load::Part(Part::Accounts)].into();
        let choice =
            Choice { workloads, only: [kind].into(), length: Some(length), ..Choice::default() };
        let plan = choice.plan(seed, seed % 3 == 1);
        assert_eq!((plan.length, plan.parts), (length, vec![Part::Accounts]));
        assert_eq!(plan.shoppers > 0, kind.breaks_payments());
        assert!(plan.steps.iter().all(|step| step.kind == kind && step.at < length));
        assert!(plan.steps.last().unwrap().at + Duration::from_secs(10) >= length / 2);
    }
}

#[test]
fn every_workload_has_a_name_of_its_own() {
    for load in Load::all() {
        assert_eq!(load.as_str().parse(), Ok(load));
    }
}
