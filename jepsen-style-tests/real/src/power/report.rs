//! Results of cuts and flips, by mode and outcome.

use std::collections::BTreeMap;
use std::path::PathBuf;

use rowlock_jepsen_checker::Violation;
use serde::Serialize;

use super::Mode;
use super::durability::DurabilityChecker;
use super::run::Outcome;

/// Most findings of one mode that are reported.
const REPORTED_MAX: usize = 5;

/// Count of each outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Counts {
    /// All that was acknowledged was there.
    pub whole: u64,
    /// The store did not open: it was damaged, or in doubt.
    pub refused: u64,
    /// The store opened without something that was acknowledged, or with data that was never written.
    pub lost: u64,
    /// The store neither opened nor refused to: the opening never ended.
    pub hung: u64,
}

impl Counts {
    fn add(&mut self, outcome: &Outcome, count: u64) {
        *match outcome {
            Outcome::Whole => &mut self.whole,
            Outcome::Refused(_) => &mut self.refused,
            Outcome::Lost(_) => &mut self.lost,
            Outcome::Hung => &mut self.hung,
        } += count;
    }
}

/// One mode.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Row {
    pub cuts: Counts,
    pub flips: Counts,
    /// The first findings, one sentence each.
    pub findings: Vec<String>,
}

/// Result of the command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Report {
    /// True if the mode that nodes use has lost nothing, opened after every cut, and never hung.
    pub ok: bool,
    pub seed: u64,
    /// Entries and votes that were acknowledged under the cuts.
    pub acknowledged: u64,
    pub modes: BTreeMap<&'static str, Row>,
    pub not_run: Vec<String>,
    pub data: PathBuf,
    /// The findings that decide the verdict.
    #[serde(skip)]
    pub violations: Vec<Violation>,
}

impl Report {
    pub fn new(seed: u64, data: PathBuf) -> Self {
        let (modes, not_run, violations) = Default::default();
        Self { ok: true, seed, acknowledged: 0, modes, not_run, data, violations }
    }

    fn add(&mut self, mode: Mode, outcome: &Outcome, label: &str, is_fine: bool) -> &mut Row {
        self.ok &= is_fine || mode != Mode::Shipped;
        let row = self.modes.entry(mode.as_str()).or_default();
        if let Some(what) =
            outcome.finding().filter(|_| !is_fine && row.findings.len() < REPORTED_MAX)
        {
            let what = format!("{label}: {what}");
            if mode == Mode::Shipped {
                self.violations.push(Violation::new("power", what.clone()));
            }
            row.findings.push(what);
        }
        row
    }

    /// Adds the cuts whose outcome one opening has shown. After a mere crash, the store must open.
    pub fn cut(&mut self, mode: Mode, outcome: &Outcome, count: u64, label: &str) {
        let is_fine = matches!(outcome, Outcome::Whole);
        self.add(mode, outcome, label, is_fine).cuts.add(outcome, count);
    }

    /// Adds a flipped bit. The store may refuse such damage.
    pub fn flip(&mut self, mode: Mode, outcome: &Outcome, label: &str) {
        let is_fine = matches!(outcome, Outcome::Whole | Outcome::Refused(_));
        self.add(mode, outcome, label, is_fine).flips.add(outcome, 1);
    }

    /// Gives the finding of the last cut or flip, if it had one, its time and the checker's state.
    pub fn explain(&mut self, at_ns: u64, checker: &DurabilityChecker) {
        if let Some(last) = self.violations.last_mut().filter(|it| it.at_ns.is_none()) {
            (last.at_ns, last.state) = (Some(at_ns), checker.state());
        }
    }

    /// For people.
    pub fn table(&self) -> String {
        let verdict = if self.ok { "ok" } else { "FAILED" };
        let mut text = format!(
            "{verdict}: {} entries and votes acknowledged, seed {}\n{:<14} {:<6} {:>7} {:>7} {:>7} {:>7}\n",
            self.acknowledged, self.seed, "mode", "", "whole", "refused", "lost", "hung"
        );
        for (mode, row) in &self.modes {
            for (what, counts) in [("cuts", row.cuts), ("flips", row.flips)] {
                let Counts { whole, refused, lost, hung } = counts;
                text.push_str(&format!(
                    "{mode:<14} {what:<6} {whole:>7} {refused:>7} {lost:>7} {hung:>7}\n"
                ));
            }
        }
        for (mode, row) in &self.modes {
            for finding in &row.findings {
                text.push_str(&format!("{mode}: {finding}\n"));
            }
        }
        for what in &self.not_run {
            text.push_str(&format!("not run: {what}\n"));
        }
        if !self.ok {
            text.push_str(&format!("data: {}\n", self.data.display()));
        }
        text
    }
}
