//! Seeds in which the cluster was right, and the simulation reported a fault. Each has only the steps that it needs.

use rowlock_jepsen_sim::choice::Choice;
use rowlock_jepsen_sim::simulate;

fn assert_clean(seed: u64, steps: &[usize]) {
    let mut plan = Choice::default().plan(seed, false);
    plan.steps.retain(|step| steps.contains(&step.number));

    let outcome = simulate(seed, &plan);
    assert!(outcome.done > 0);
    assert_eq!(outcome.violations, Vec::new());
}

#[test]
fn follower_applies_an_entry_before_it_knows_the_voters_who_committed_it() {
    assert_clean(572_305_516_772, &[0, 1, 2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn leader_that_is_cut_off_shares_its_term_with_its_successor() {
    assert_clean(927_012_140_725, &[0, 1, 2, 3, 5, 9]);
}
