//! Schedule of the faults: decided by the seed alone.

use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::history::faults::Kind;

/// Shortest time from one fault to the next.
const PERIOD: Duration = Duration::from_millis(4_500);
/// Duration of a fault.
const LASTS_MS: std::ops::Range<u64> = 1_200..3_500;
/// Pause after every kind has come once, so that the promises about a healthy cluster are tested, too.
const CALM: Duration = Duration::from_secs(14);
/// The first faults wait until clients are at work.
const LEAD: Duration = Duration::from_secs(2);

/// Faults that come last, once, and as far as the run is long enough. The nodes that they bring lack the proxies, disks
/// or clocks that other faults need. A take-over is the first, so that the rest hits its new cluster.
const LAST: [Kind; 7] = [
    Kind::TakeOver,
    Kind::Repair,
    Kind::LostZone,
    Kind::AddNode,
    Kind::ShardMove,
    Kind::RemoveNode,
    Kind::LostDisk,
];
/// Share of a run that these faults may take.
const LAST_PERCENT_MAX: u32 = 60;

/// One fault to come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Step {
    pub kind: Kind,
    /// Since the beginning of the run.
    pub at: Duration,
    pub lasts: Duration,
    /// Picks the target among the nodes that exist then.
    pub pick: u64,
}

impl Step {
    /// Returns true if it is one of the faults that end a run.
    pub fn is_last(&self) -> bool {
        LAST.contains(&self.kind)
    }
}

/// Time that a kind takes beyond [`PERIOD`].
const fn beyond(kind: Kind) -> Duration {
    crate::real::tools::needs(kind).extra_time
}

/// The faults of a run of `length`, and the kinds that it has no time for. Every kind comes once
/// before any comes twice.
pub fn schedule(seed: u64, length: Duration, kinds: &[Kind]) -> (Vec<Step>, Vec<Kind>) {
    let mut random = StdRng::seed_from_u64(seed ^ 0x6e65_6d65_7369_7300);
    let mut steps = Vec::new();
    let others = Vec::from_iter(kinds.iter().copied().filter(|kind| !LAST.contains(kind)));
    let mut last = Vec::from_iter(LAST.into_iter().filter(|kind| kinds.contains(kind)));
    let takes = |kinds: &[Kind]| kinds.iter().map(|&kind| PERIOD + beyond(kind)).sum::<Duration>();
    let is_mixed = !others.is_empty();
    let (mut round, end) = if is_mixed {
        while takes(&last) * 100 > length * LAST_PERCENT_MAX {
            last.pop();
        }
        (others, length - takes(&last))
    } else {
        // Without other kinds, these are repeated in this order: nodes have to join before others can go.
        (std::mem::take(&mut last), length)
    };
    let mut at = LEAD;
    'rounds: while !round.is_empty() {
        if is_mixed {
            round.shuffle(&mut random);
        }
        for &kind in &round {
            let lasts = Duration::from_millis(random.random_range(LASTS_MS));
            if at + lasts + beyond(kind) + LEAD > end {
                break 'rounds;
            }
            steps.push(Step { kind, at, lasts, pick: random.random() });
            at += PERIOD + beyond(kind);
        }
        at += CALM;
    }
    at = end;
    for kind in last {
        let lasts = Duration::from_millis(random.random_range(LASTS_MS));
        steps.push(Step { kind, at, lasts, pick: random.random() });
        at += PERIOD + beyond(kind);
    }
    let left = kinds.iter().copied().filter(|kind| steps.iter().all(|step| step.kind != *kind));
    let left = left.collect();
    (steps, left)
}

/// Returns the faults for a further run, of the `overdue` ones. Those that end a run get their own, where they begin at
/// once.
pub fn make_up(overdue: Vec<Kind>) -> Vec<Kind> {
    let (last, others): (Vec<_>, Vec<_>) = overdue.into_iter().partition(|it| LAST.contains(it));
    if last.is_empty() { others } else { last }
}

#[cfg(test)]
mod tests {
    use super::*;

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
}
