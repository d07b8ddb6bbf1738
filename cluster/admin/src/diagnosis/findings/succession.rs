//! Keeps the findings from advising the start of a cluster that is sealed, replaced or abandoned.

use super::{Checks, Finding, Step, StepKind, printable};
use crate::diagnosis::commands::Service;
use crate::diagnosis::facts::quoted;
use crate::diagnosis::succession::Succession;

const MANUAL: &str = "operate/backups.md#going-back";

impl Checks<'_> {
    /// Runs after all other checks, since it changes their findings.
    pub(super) fn succession(&mut self) {
        let recorded = self.facts.succession.clone();
        let succession =
            recorded.with_alarms(self.has_finding("sealed"), self.reported_successor());

        if succession.successor.is_none() {
            self.explain_outdated_alarm();
        }
        if let Some(finding) = self.unreported(&succession) {
            self.findings.insert(0, finding);
        }
        self.withhold_cures(&succession);
        self.withhold_undo(&succession);
    }

    /// Replaces the advice to undo a seal if `rowctl backup seal --undo` would refuse that.
    fn withhold_undo(&mut self, succession: &Succession) {
        let action = match (&succession.successor, &succession.abandoned_as) {
            (Some(successor), _) => {
                format!(
                    "Keep the seal, since cluster {successor} has taken this one's place. See the histories"
                )
            }
            (None, Some(_)) => {
                "Keep the seal, since this cluster is abandoned. See the histories".to_owned()
            }
            (None, None) => return,
        };
        let list = printable(&self.rowctl(&format!("backup list {}", self.commands.location())));

        for finding in self.findings.iter_mut().filter(|it| it.kind == "sealed") {
            finding.steps.retain(|it| it.run != list && !it.run.contains("backup seal --undo"));
            let look = Step { action: action.clone(), run: list.clone(), kind: StepKind::Look };
            finding.steps.insert(0, look);
        }
    }

    fn has_finding(&self, kind: &str) -> bool {
        self.findings.iter().any(|it| it.kind == kind)
    }

    /// Returns the successor in the nodes' alarm.
    fn reported_successor(&self) -> Option<String> {
        let finding = self.findings.iter().find(|it| it.kind == "superseded")?;
        let node = *finding.nodes.first()?;
        let reading = self.facts.later.get(node).or(self.facts.earlier.get(node))?;
        Some(printable(&reading.status.successor))
    }

    fn explain_outdated_alarm(&mut self) {
        let what = "the nodes are still sealed for a successor that was abandoned";
        let why = "They sell nothing until the backup service has read that in the location.";
        let action = "Get the backup service running. If this cluster has none, lift the seal";
        let archive = self.rowctl("backup archive --once");

        for finding in self.findings.iter_mut().filter(|it| it.kind == "superseded") {
            let outdated = Finding::new("superseded", MANUAL, what, why).step(action, &archive);
            *finding = outdated.nodes(std::mem::take(&mut finding.nodes));
        }
    }

    /// Returns a finding for what only the backup location knows.
    fn unreported(&self, succession: &Succession) -> Option<Finding> {
        let has_alarm = self.has_finding("sealed")
            || (succession.successor.is_some() && self.has_finding("superseded"));

        if has_alarm {
            None
        } else if succession.is_sealed {
            Some(self.sealed("this cluster", "The backup location records the seal."))
        } else if let Some(successor) = &succession.successor {
            let details = format!("The backup location records the restore of {successor}.");
            Some(self.superseded(0, &details))
        } else {
            succession.abandoned_as.as_deref().map(|history| self.abandoned(history))
        }
    }

    fn abandoned(&self, history: &str) -> Finding {
        let what = "this cluster is abandoned in its backup location";
        let why = "Another cluster may have taken its place, and both would sell the same seats.";
        let undo =
            format!("backup abandon --undo {} {}", self.commands.location(), quoted(history));
        let mut services = self.api_services();
        services.extend(self.commands.nodes());

        Finding::new("abandoned", MANUAL, what, why)
            .steps(
                "If another cluster sells in its place, use that one's context, and keep these services stopped",
                services.iter().map(Service::disable),
            )
            .step("To use this cluster again, stop the other for good, and run", &self.rowctl(&undo))
    }

    /// A sealed cluster sells nothing, so its findings keep their cures, except for those that `apply` would refuse.
    fn withhold_cures(&mut self, succession: &Succession) {
        let is_replaced = succession.successor.is_some() || succession.abandoned_as.is_some();
        if !is_replaced && !succession.is_sealed {
            return;
        }

        let is_withheld = |step: &Step| {
            step.run.starts_with("rowctl cluster apply")
                || (is_replaced && step.kind == StepKind::Cure)
        };
        let action = "Start nothing while this cluster is sealed, replaced or abandoned. See which cluster is the current one";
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
