//! The variants of simulated seeds reach what they are for, and their checkers reject wrong answers.

use std::collections::BTreeSet;
use std::time::Duration;

use rowlock_core::fault_injection::{self, Bug, RuleBug};
use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_checker::record::{Call, End};
use rowlock_jepsen_sim::age::check::{Lifetime, Line, Sight, check};
use rowlock_jepsen_sim::choice::{Choice, Load};
use rowlock_jepsen_sim::coverage::FULL_SWEEP_SEEDS;
use rowlock_jepsen_sim::parts::upkeep;
use rowlock_jepsen_sim::variant::Variant;
use rowlock_jepsen_sim::{Kind, Outcome, calm, in_virtual_time, lasting, simulate};
use rowlock_proto::NodeId;

/// Simulates one shard for a few seconds.
fn short(only: &[Kind], variants: &[Variant], rate: u32) -> Outcome {
    let choice = Choice {
        workloads: [Load::Cart].into(),
        only: only.iter().copied().collect(),
        length: Some(Duration::from_secs(5)),
        variants: variants.iter().copied().collect(),
        injected: None,
    };
    let mut plan = choice.plan(1, false);
    (plan.shape.shards, plan.rate, plan.workers) = (1, rate, plan.workers.max(rate / 6));
    simulate(1, &plan)
}

#[test]
fn full_sweep_has_every_variant_and_fault() {
    for first in [1, 987_654_321] {
        let seeds = first..first + FULL_SWEEP_SEEDS;
        let plans: Vec<_> = seeds.map(|seed| Choice::default().plan(seed, false)).collect();
        let variants: BTreeSet<_> = plans.iter().flat_map(|it| it.variants.clone()).collect();
        assert_eq!(Vec::from_iter(variants), Variant::ALL);
        let kinds: BTreeSet<_> =
            plans.iter().flat_map(|it| it.all_steps().map(|it| it.kind)).collect();
        assert_eq!(Vec::from_iter(kinds), Kind::ALL);
        assert_eq!(plans.iter().filter(|it| it.length.as_secs() == 3_600).count(), 1);
        for plan in plans {
            let numbers: BTreeSet<_> = plan.all_steps().map(|step| step.number).collect();
            assert_eq!(numbers.len(), plan.all_steps().count(), "--steps names each by its number");
        }
    }
}

#[test]
fn p1_disk_that_loses_a_synced_sale_sells_no_seat_twice() {
    let outcome = short(&[Kind::LostWrites], &[], 10);

    assert_eq!(outcome.violations, []);
    assert_eq!(outcome.faults[&Kind::LostWrites], 1);
}

#[test]
fn lost_writes_without_the_check_of_the_mark_are_reported_as_a_double_sale() {
    fault_injection::inject(Some(Bug::MarkIgnored));
    let found = short(&[Kind::LostWrites], &[], 10).violations;
    fault_injection::inject(None);

    assert!(found.iter().any(|finding| finding.what.contains("was sold twice")), "{found:?}");
}

#[test]
fn skipped_days_end_keys_sessions_and_events_during_a_fault_repeatably() {
    let run = || short(&[Kind::LastingKill, Kind::SkipDays], &[], 10);
    let outcome = run();
    assert_eq!(outcome.violations, []);
    for (probe, least) in [("key-lapsed", 3), ("session-collected", 1), ("event-archived", 7)] {
        assert!(outcome.coverage.0[probe]["reached"] >= least, "{probe}");
    }
    assert_eq!(outcome.trace, run().trace);
}

#[test]
fn skipped_days_reveal_injected_bugs_of_retention() {
    for (bug, expected) in [
        (RuleBug::OrganiserRequestRepeated, "an organiser's key ended early"),
        (RuleBug::EndedSessionRestarted, "session"),
    ] {
        fault_injection::inject(Some(Bug::Rule(bug)));
        let found = short(&[Kind::SkipDays], &[], 10).violations;
        fault_injection::inject(None);
        assert!(
            found.iter().any(|it| it.check == "age" && it.what.contains(expected)),
            "{bug:?}: {found:?}"
        );
    }
}

#[test]
fn age_checker_rejects_doctored_looks() {
    let lifetime = Lifetime { kept_until_ms: 100, ended_by_ms: 200 };
    let seen = |ms, has_ended| End::Done(Sight { has_ended, asked_ms: ms, answered_ms: ms });
    let found = |ends: Vec<End<Sight>>| {
        let line = |end| Line::Call(Call::new("key", lifetime, end));
        check(&ends.into_iter().map(line).collect::<Vec<_>>())
    };
    assert_eq!(found(vec![seen(99, false), End::Unknown, seen(201, false), seen(202, true)]), []);
    for (ends, expected) in [
        (vec![seen(99, true)], "early"),
        (vec![seen(100, true), End::Unknown, seen(101, false)], "came back"),
        (vec![seen(201, false)], "outlived"),
        (vec![seen(100, true), End::Unknown], "can't be read"),
        (vec![End::Refused("not-found".to_owned()), seen(100, true)], "can't be read"),
        (vec![], "nothing"),
    ] {
        assert!(found(ends)[0].what.contains(expected), "{expected}");
    }
}

#[test]
fn majority_sells_under_each_lasting_fault_of_a_zone() {
    for &kind in Kind::LASTING {
        let outcome = short(&[kind], &[Variant::Zones], 10);
        assert_eq!(outcome.violations, [], "{kind}");
        assert_eq!((outcome.faults[&kind], outcome.cases.counts()["majority"].checked), (1, 1));
    }
}

#[test]
fn shard_without_a_majority_fails_the_check_of_sales() {
    let (found, _) = in_virtual_time(1, async {
        let (world, client) = calm(1).await.unwrap();
        world.cut_power(NodeId(2));
        world.cut_power(NodeId(3));
        lasting::check_sales(&world, &[client], 1, Clock::start()).await
    });
    assert!(found.violations[0].what.contains("did not sell"));
    assert!(found.violations[0].at_ns.is_some());
    assert_eq!(found.violations[0].state[0].0, "node 1");
}

#[test]
fn small_limits_are_reached_by_the_carts() {
    let outcome = short(&[Kind::SlowDisk], &[Variant::SmallLimits], 300);
    assert_eq!(outcome.violations, []);
    for probe in ["apply-deferred", "queue-full"] {
        assert!(outcome.coverage.0[probe]["reached"] > 0, "{probe}");
    }
}

#[test]
fn record_checker_rejects_lost_doubled_and_refused_changes() {
    let (done, refused) = (|| End::Done(()), || End::Refused("invalid".to_owned()));
    for (epoch, listed, ends, is_right) in [
        (1, &[7][..], [done(), refused()], true),
        (1, &[7], [End::Unknown, refused()], true),
        (0, &[], [done(), refused()], false),
        (1, &[7], [done(), done()], false),
        (1, &[7], [refused(), End::Undecided], false),
        (2, &[7], [End::Unknown, done()], false),
    ] {
        assert_eq!(upkeep::check(epoch, listed, &[(7, ends)]).is_ok(), is_right);
    }
}
