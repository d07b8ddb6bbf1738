//! The errors of a refused plan. They are collected and reported together, so that all can be fixed at once.

use std::fmt;

/// Maximum number of problems that are stored. Further problems are only counted.
pub(super) const PROBLEMS_MAX: usize = 100;
/// Maximum number of problems that [`PlanErrors`] displays.
pub(super) const PROBLEMS_SHOWN_MAX: usize = 8;
/// A problem may quote a text of any length.
const PROBLEM_BYTES_MAX: usize = 8 << 10;

/// One error in a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Location of the problem, such as `zones[2].rows[0].seats[14]` or `line 17`. Empty if it concerns the whole plan.
    pub place: String,
    pub what: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.place.is_empty() {
            f.write_str(&self.what)
        } else {
            write!(f, "{}: {}", self.place, self.what)
        }
    }
}

/// All errors found in a plan. A returned value always has at least one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PlanErrors {
    problems: Vec<Problem>,
    total: usize,
}

impl PlanErrors {
    /// Creates a list with a single problem.
    pub fn one(place: impl Into<String>, what: impl Into<String>) -> Self {
        let mut errors = Self::default();
        errors.push(place, what);
        errors
    }
    pub(super) fn push(&mut self, place: impl Into<String>, what: impl Into<String>) {
        self.total += 1;
        if self.problems.len() < PROBLEMS_MAX {
            let mut what: String = what.into();
            if what.len() > PROBLEM_BYTES_MAX {
                what = format!("{}…", &what[..what.floor_char_boundary(PROBLEM_BYTES_MAX)]);
            }
            self.problems.push(Problem { place: place.into(), what });
        }
    }
    /// Appends the problems of `other`.
    pub(super) fn add(&mut self, other: Self) {
        self.total += other.total;
        self.problems.extend(other.problems);
        self.problems.truncate(PROBLEMS_MAX);
    }
    /// Returns `value` if nothing is wrong, and the problems otherwise.
    pub(super) fn or<T>(self, value: T) -> Result<T, Self> {
        if self.total == 0 { Ok(value) } else { Err(self) }
    }
    pub(super) fn is_empty(&self) -> bool {
        self.total == 0
    }
    /// Returns the first problems, at most a hundred.
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }
    /// Returns the total number of problems, including those beyond the hundred that are stored.
    pub fn total(&self) -> usize {
        self.total
    }
}

impl fmt::Display for PlanErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, problem) in self.problems.iter().take(PROBLEMS_SHOWN_MAX).enumerate() {
            if index > 0 {
                f.write_str("; ")?;
            }
            write!(f, "{problem}")?;
        }
        match self.total.saturating_sub(PROBLEMS_SHOWN_MAX) {
            0 => Ok(()),
            more => write!(f, "; and {more} more"),
        }
    }
}

impl std::error::Error for PlanErrors {}
