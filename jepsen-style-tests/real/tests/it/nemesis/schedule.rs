//! Tests of `src/nemesis/schedule.rs`.

use std::time::Duration;

use rowlock_jepsen_base::history::faults::Kind;
use rowlock_jepsen_real::nemesis::schedule::{
    CALM, LAST, LEAD, PERIOD, beyond, has_renewal, make_up, schedule,
};

/// The later kinds have no schedule.
const KINDS: &[Kind] = Kind::ALL.split_at(Kind::LostMajority as usize).0;
const LONG: Duration = Duration::from_secs(360);

#[test]
fn a_seed_gives_one_schedule() {
    let first = schedule(7, LONG, KINDS);
    assert_eq!(first, schedule(7, LONG, KINDS));
    assert_ne!(first.0, schedule(8, LONG, KINDS).0);
}

#[test]
fn faults_never_overlap_and_end_within_the_run() {
    for seed in 0..50 {
        let (steps, left) = schedule(seed, LONG, KINDS);
        assert_eq!(left, []);
        for pair in steps.windows(2) {
            assert!(pair[0].at + pair[0].lasts < pair[1].at);
        }
        let last = steps.last().unwrap();
        assert!(last.at + last.lasts < LONG);
    }
}

#[test]
fn each_kind_comes_once_before_any_comes_twice_and_then_there_is_calm() {
    let (steps, _) = schedule(3, 2 * LONG, KINDS);
    let (rounds, end) = steps.split_at(steps.len() - LAST.len());
    assert!(end.iter().map(|step| step.kind).eq(LAST));
    let kinds = KINDS.len() - LAST.len();
    let mut first: Vec<Kind> = rounds[..kinds].iter().map(|step| step.kind).collect();
    first.sort_unstable();
    assert!(KINDS.iter().filter(|kind| !LAST.contains(*kind)).eq(&first));
    let last = &rounds[kinds - 1];
    let gap = rounds[kinds].at - last.at;
    assert_eq!(gap, PERIOD + beyond(last.kind) + CALM);
}

#[test]
fn faults_that_do_not_fit_are_named() {
    let (steps, left) = schedule(1, Duration::from_secs(12), KINDS);
    assert!(!steps.is_empty());
    assert_eq!(steps.len() + left.len(), KINDS.len());
}

#[test]
fn nodes_come_and_go_as_often_as_there_is_time_if_nothing_else_is_to_happen() {
    let (steps, left) = schedule(1, Duration::from_secs(270), &LAST);
    assert_eq!(left, []);
    assert!(steps.iter().map(|step| step.kind).eq(LAST.into_iter().chain(LAST)));
}

#[test]
fn overdue_last_fault_begins_its_further_run() {
    let (steps, _) = schedule(1, LONG, &make_up(vec![Kind::Pause, Kind::LostDisk]));
    assert_eq!((steps[0].kind, steps[0].at), (Kind::LostDisk, LEAD));
    assert_eq!(make_up(vec![Kind::Pause]), [Kind::Pause]);
}

#[test]
fn two_minutes_have_room_for_the_runbooks() {
    let (steps, _) = schedule(1, Duration::from_secs(120), KINDS);
    let last = steps.iter().filter(|step| step.is_last()).map(|step| step.kind);
    assert!(last.eq([Kind::TakeOver, Kind::Repair, Kind::LostZone]));
}

#[test]
fn overdue_second_fault_is_made_up_with_the_last_faults() {
    let overdue = vec![Kind::Pause, Kind::LostDisk, Kind::KillInRepair];
    assert_eq!(make_up(overdue), [Kind::LostDisk, Kind::KillInRepair]);
}

#[test]
fn renewals_begin_with_the_first_fault_and_spare_the_last_ones() {
    for seed in 0..50 {
        let (steps, _) = schedule(seed, LONG, KINDS);
        let with_renewal = steps.iter().enumerate().filter(|&(number, it)| has_renewal(number, it));
        let with_renewal = Vec::from_iter(with_renewal.map(|(_, step)| *step));

        assert_eq!(with_renewal[0], steps[0]);
        assert!(with_renewal.len() >= 4 && with_renewal.iter().all(|step| !step.is_last()));
    }
}
