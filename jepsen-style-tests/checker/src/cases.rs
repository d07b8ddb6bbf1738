//! Counts of the cases that each checker decided or gave up on, and the limits on giving up.
//!
//! Invariant: a checker that had cases and decided none is always over its limit.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::Violation;

/// Searches in log order that include refusals. If one gives up, `witness` still decides on all other answers.
pub const WITNESS_REFUSALS: &str = "witness-refusals";
/// Share of searches that may reach their budget.
const SEARCH_PERCENT_MAX: usize = 1;
/// Share of other cases that may be undecided. Simulated logs are so short that snapshots can remove a part of the feed
/// from every replica.
const FEED_PERCENT_MAX: usize = 5;
/// Undecided cases that are allowed beyond the share, so that a small sweep does not fail by chance.
const ALLOWANCE: usize = 2;

/// The cases of one checker, as a verdict shows them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
pub struct Count {
    /// The kind of case, such as `events`.
    pub unit: &'static str,
    /// Cases that were found right or wrong.
    pub checked: usize,
    pub undecided: usize,
    pub undecided_max: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Tally {
    unit: &'static str,
    total: usize,
    undecided: usize,
    /// False if each undecided case is reported as a violation.
    may_give_up: bool,
}

/// Cases by the name of their checker.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cases(BTreeMap<&'static str, Tally>);

impl Cases {
    /// Counts cases that were given to a checker, whether it decided them or not.
    pub fn count(&mut self, check: &'static str, unit: &'static str, total: usize) {
        let tally = self.0.entry(check).or_default();
        tally.unit = unit;
        tally.total += total;
    }

    /// Marks counted cases as undecided. They are no failure while they stay within the checker's limit.
    pub fn tolerate(&mut self, check: &'static str, undecided: usize) {
        let tally = self.0.entry(check).or_default();
        tally.may_give_up = true;
        tally.undecided += undecided;
    }

    /// Tolerates the undecided results of a checker, and returns the others.
    pub fn decided(&mut self, check: &'static str, mut found: Vec<Violation>) -> Vec<Violation> {
        self.tolerate(check, found.extract_if(.., |it| it.undecided).count());
        found
    }

    /// Counts the undecided results among violations that fail a run anyway.
    pub fn note_failures(&mut self, violations: &[Violation]) {
        for violation in violations.iter().filter(|it| it.undecided) {
            self.0.entry(violation.check).or_default().undecided += 1;
        }
    }

    pub fn merge(&mut self, other: &Self) {
        for (check, more) in &other.0 {
            let tally = self.0.entry(check).or_default();
            tally.unit = more.unit;
            tally.total += more.total;
            tally.undecided += more.undecided;
            tally.may_give_up |= more.may_give_up;
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn counts(&self) -> BTreeMap<&'static str, Count> {
        let count = |check, Tally { unit, total, undecided, may_give_up }| {
            let is_search = matches!(check, "blind" | WITNESS_REFUSALS);
            let percent = if is_search { SEARCH_PERCENT_MAX } else { FEED_PERCENT_MAX };
            let limit = (ALLOWANCE + total * percent / 100).min(total.saturating_sub(1));
            let undecided_max = if may_give_up { limit } else { 0 };
            Count { unit, checked: total.saturating_sub(undecided), undecided, undecided_max }
        };
        self.0.iter().map(|(&check, &tally)| (check, count(check, tally))).collect()
    }

    /// Returns a violation for each checker that decided no case, and for each of `expected` that is not even counted.
    pub fn idle(&self, expected: &[&'static str]) -> Vec<Violation> {
        let counts = self.counts();
        let checks: BTreeSet<&str> = counts.keys().chain(expected).copied().collect();
        checks
            .into_iter()
            .filter(|check| counts.get(check).is_none_or(|it| it.checked == 0))
            .map(|check| Violation::new("coverage", format!("{check} decided no case")))
            .collect()
    }

    /// Returns a violation for each checker with more tolerated cases than its limit.
    pub fn over_limit(&self) -> Vec<Violation> {
        let mut found = Vec::new();
        for (check, Count { unit, undecided, undecided_max, .. }) in self.counts() {
            let Tally { total, may_give_up, .. } = self.0[check];
            if may_give_up && undecided > undecided_max {
                let what = format!(
                    "{check} left {undecided} of {total} {unit} undecided, and its limit is {undecided_max}: \
                     run more seeds, or fewer faults"
                );
                found.push(Violation::new("coverage", what));
            }
        }
        found
    }
}

impl Serialize for Cases {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        self.counts().serialize(to)
    }
}
