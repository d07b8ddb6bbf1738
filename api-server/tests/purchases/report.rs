//! The result of a cell, and how failures are printed.

use std::collections::BTreeSet;

use api_oracle::Violation;

use crate::cell::Cell;
use crate::offline_door::DoorCase;

/// Further failures are printed without their requests.
const LOGS_MAX: usize = 10;

pub(crate) struct Report {
    pub(crate) cell: Cell,
    /// The steps' requests, emails and violations, in their order.
    pub(crate) log: Vec<String>,
    /// The routes that have accepted a request.
    pub(crate) routes: BTreeSet<&'static str>,
    pub(crate) door_cases: Vec<DoorCase>,
    pub(crate) was_interrupted: bool,
    violations: Vec<Violation>,
}

impl Report {
    pub(crate) fn new(cell: Cell) -> Self {
        Self {
            cell,
            log: Vec::new(),
            routes: BTreeSet::new(),
            door_cases: Vec::new(),
            was_interrupted: false,
            violations: Vec::new(),
        }
    }

    pub(crate) fn add(&mut self, violations: impl IntoIterator<Item = Violation>) {
        for violation in violations {
            let line = format!("  breaks {:?}", violation.rule);
            if self.log.last() != Some(&line) {
                self.log.push(line);
            }
            self.violations.push(violation);
        }
    }

    /// Returns the first violation of each rule.
    fn failures(&self) -> Vec<&Violation> {
        let mut failures = Vec::from_iter(&self.violations);
        failures.sort_by_key(|violation| violation.rule);
        failures.dedup_by_key(|violation| violation.rule);
        failures
    }
}

/// Prints all failing cells, and panics if there are any.
pub(crate) fn require_clean(reports: &[Report]) {
    let failed: Vec<&Report> =
        reports.iter().filter(|report| !report.violations.is_empty()).collect();
    for (index, report) in failed.iter().enumerate() {
        for Violation { rule, detail } in report.failures() {
            eprintln!("{} breaks {rule:?}: {detail}", report.cell);
        }
        if index < LOGS_MAX {
            eprintln!("    {}", report.log.join("\n    "));
        }
    }
    assert!(
        failed.is_empty(),
        "{} of {} runs failed; repeat one with CELLS=<name>",
        failed.len(),
        reports.len()
    );
}
