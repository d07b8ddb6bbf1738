//! Checks that a run shows anything: a run without its faults, or without answers, proves nothing.
//!
//! Separate from safety: a run that is rejected here may be right in all that it showed.

use std::collections::BTreeMap;
use std::time::Duration;

use rowlock_jepsen_base::history::faults::{Fault, FaultLog, Kind};
use rowlock_jepsen_base::history::{Asked, Outcome};

use super::Violation;

pub const CHECK: &str = "coverage";
/// A fault's effects, such as a restart or an election, outlast it. Operations within this time still meet it.
const RECOVERY_NS: u64 = 1_000_000_000;
/// Number of requests of which at least one must have been done.
const HEARD_AFTER: usize = 50;
/// Share of operations that must be answered with done, in hundredths.
pub const DONE_PERCENT_MIN: usize = 30;
/// Share of operations whose outcome may be unknown, in hundredths.
pub const UNKNOWN_PERCENT_MAX: usize = 5;

/// Outcomes of operations, over all workloads.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Counts {
    pub total: usize,
    pub done: usize,
    pub unknown: usize,
}

impl Counts {
    pub fn count(&mut self, ended: Outcome) {
        self.total += 1;
        match ended {
            Outcome::Done => self.done += 1,
            Outcome::Unknown => self.unknown += 1,
            Outcome::Refused | Outcome::Undecided => {}
        }
    }

    /// Operations a second.
    pub fn rate(&self, length: Duration) -> u64 {
        let total = u64::try_from(self.total).unwrap_or(u64::MAX);
        total.saturating_mul(1_000) / u64::try_from(length.as_millis()).unwrap_or(u64::MAX).max(1)
    }
}

/// Returns a violation for each scheduled fault that never happened, and for too few or too uncertain answers.
pub fn check(counts: Counts, faults: &FaultLog) -> Vec<Violation> {
    let mut found = Vec::new();
    for kind in faults.missing() {
        found.push(Violation::new(CHECK, format!("fault {kind} was scheduled and never happened")));
    }
    if counts.total == 0 {
        found.push(Violation::new(CHECK, "the history has no operations".to_owned()));
    }
    found.extend(of_counts(counts.total, counts.done, counts.unknown));
    found
}

/// Returns a violation for each fault that could not be caused.
pub fn missed(faults: Vec<String>) -> impl Iterator<Item = Violation> {
    faults.into_iter().map(|what| Violation::new(CHECK, what))
}

/// Counts the operations that were in flight during each kind of fault. Their outcomes don't matter: some faults
/// allow no answer.
pub fn operations_under_faults(operations: &[Asked], log: &FaultLog) -> BTreeMap<Kind, usize> {
    let count = |kind: Kind| {
        let faults: Vec<&Fault> = log.faults.iter().filter(|fault| fault.kind == kind).collect();
        let meets_any = |operation: &&Asked| faults.iter().any(|fault| meets(operation, fault));
        (kind, operations.iter().filter(meets_any).count())
    };

    // A majority is lost after the workloads have ended, and that fault fails unless its own sales succeed.
    log.counts().into_keys().filter(|&kind| kind != Kind::LostMajority).map(count).collect()
}

fn meets(operation: &Asked, fault: &Fault) -> bool {
    operation.end_ns >= fault.start_ns
        && operation.start_ns <= fault.end_ns.saturating_add(RECOVERY_NS)
}

/// Returns a violation for each kind of fault that fewer than `operations_min` operations met.
pub fn barely_tested(counts: &BTreeMap<Kind, usize>, operations_min: usize) -> Vec<Violation> {
    let violation = |(kind, count): (&Kind, &usize)| {
        let what = format!(
            "{count} operations met the fault {kind}, fewer than {operations_min}: run for longer, or with more clients"
        );
        Violation::new(CHECK, what)
    };
    counts.iter().filter(|&(_, &count)| count < operations_min).map(violation).collect()
}

/// Returns a violation for each chosen workload that did nothing.
pub fn idle<'a, W: Ord + std::fmt::Display + 'a>(
    chosen: impl IntoIterator<Item = &'a W>,
    answered: &BTreeMap<W, usize>,
) -> Vec<Violation> {
    let idle =
        chosen.into_iter().filter(|workload| answered.get(workload).is_none_or(|done| *done == 0));
    idle.map(|workload| {
        Violation::new(CHECK, format!("workload {workload} had no successful call"))
    })
    .collect()
}

/// Returns a violation if callers asked often and nothing was ever done, so that the checks of such answers showed
/// nothing.
pub fn unheard(who: &str, asked: usize, done: usize) -> Option<Violation> {
    let reported =
        || Violation::new(CHECK, format!("{who} sent {asked} requests, and none succeeded"));
    (asked >= HEARD_AFTER && done == 0).then(reported)
}

/// Returns the fault of a run of `total` operations, if it has one.
pub fn of_counts(total: usize, done: usize, unknown: usize) -> Option<Violation> {
    let what = if done * 100 < total * DONE_PERCENT_MIN {
        format!("{done} of {total} operations done, less than {DONE_PERCENT_MIN} %")
    } else if unknown * 100 > total * UNKNOWN_PERCENT_MAX {
        format!("{unknown} of {total} outcomes unknown, more than {UNKNOWN_PERCENT_MAX} %")
    } else {
        return None;
    };
    Some(Violation::new(CHECK, what))
}
