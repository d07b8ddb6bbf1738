//! Tells a broken promise from a run that proved too little.

use rowlock_jepsen_checker::{Violation, coverage, setup};
use serde::Serialize;

/// Classifies a finding or a verdict. A verdict takes the most severe conclusion of its findings.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Conclusion {
    Passed,
    /// Nothing wrong was seen, but too little happened, a checker gave up, or the run was aborted.
    Inconclusive,
    /// Rowlock did something that it must not do.
    Violated,
}

impl Conclusion {
    /// The findings of a new checker count as violations unless it says otherwise.
    pub fn of(finding: &Violation) -> Self {
        let is_about_the_run = matches!(finding.check, coverage::CHECK | setup::CHECK);
        if finding.undecided || is_about_the_run { Self::Inconclusive } else { Self::Violated }
    }

    pub fn of_all(findings: &[Violation]) -> Self {
        findings.iter().map(Self::of).max().unwrap_or(Self::Passed)
    }

    /// Returns the first word of a verdict for people.
    pub(super) const fn headline(self) -> &'static str {
        match self {
            Self::Passed => "ok",
            Self::Inconclusive => "INCONCLUSIVE",
            Self::Violated => "FAILED",
        }
    }
}
