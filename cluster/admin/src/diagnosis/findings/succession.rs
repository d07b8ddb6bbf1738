//! Keeps the findings from advising the start of a cluster that is sealed, or that another one has replaced.

use super::{Checks, Step, StepKind, printable};

impl Checks<'_> {
    fn has_finding(&self, kind: &str) -> bool {
        self.findings.iter().any(|it| it.kind == kind)
    }

    /// Reports a seal or a successor that only the backup location knows.
    pub(super) fn recorded_succession(&mut self) {
        if self.has_finding("sealed") || self.has_finding("superseded") {
            return;
        }

        let finding = match &self.facts.recorded_successor {
            _ if self.facts.has_recorded_seal => {
                self.sealed("this cluster", "The backup location records the seal.")
            }
            Some(successor) => self
                .superseded(0, &format!("The backup location records the restore of {successor}.")),
            None => return,
        };
        self.findings.insert(0, finding);
    }

    /// Runs after all other checks. Sealed nodes sell nothing, so they only lose the steps that `apply` would refuse.
    pub(super) fn withhold_cures(&mut self) {
        let is_replaced = self.has_finding("superseded");
        if !is_replaced && !self.has_finding("sealed") {
            return;
        }

        let is_withheld = |step: &Step| {
            step.run.starts_with("rowctl cluster apply")
                || (is_replaced && step.kind == StepKind::Cure)
        };
        let action = "Start nothing while this cluster is sealed or replaced. See which cluster is the current one";
        let list = printable(&self.rowctl(&format!("backup list {}", self.commands.location())));

        for finding in &mut self.findings {
            if finding.steps.iter().any(is_withheld) {
                finding.steps.retain(|step| !is_withheld(step));
                let look =
                    Step { action: action.to_owned(), run: list.clone(), kind: StepKind::Look };
                finding.steps.insert(0, look);
            }
        }
    }
}
