//! The HTML report of a command that records no history: `power`, `fuzz`, `model` and `availability`.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rowlock_jepsen_base::history::recorder::Clock;
use rowlock_jepsen_base::history::{Asked, Outcome};
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::Violation;

use super::{folder, page};

/// The operations and faults of a command, kept in memory for its report. Clones share them.
#[derive(Clone, Debug)]
pub struct Timeline {
    clock: Clock,
    asked: Arc<Mutex<Vec<Asked>>>,
    faults: Arc<Mutex<Vec<page::Period>>>,
}

impl Default for Timeline {
    fn default() -> Self {
        Self { clock: Clock::start(), asked: Arc::default(), faults: Arc::default() }
    }
}

impl Timeline {
    pub fn now_ns(&self) -> u64 {
        self.clock.now_ns()
    }

    /// Adds an operation that ends now.
    pub fn operation(&self, start_ns: u64, outcome: Outcome) {
        let asked = Asked { start_ns, end_ns: self.now_ns(), outcome };
        lock(&self.asked).push(asked);
    }

    /// Adds a fault that ends now.
    pub fn fault(&self, kind: &'static str, target: String, start_ns: u64) {
        let (start, end) = (Duration::from_nanos(start_ns), self.clock.elapsed());
        lock(&self.faults).push(page::Period::new(kind, target, start, end));
    }

    /// Returns the finding for an error that ends the command now.
    pub fn aborted(&self, error: &anyhow::Error) -> Violation {
        Violation::aborted(error).at(self.now_ns())
    }
}

/// Writes `report.html` into the command's folder if there are findings, and logs its path.
pub fn write(
    command: &str,
    data: Option<&Path>,
    options: &str,
    violations: &[Violation],
    timeline: &Timeline,
) {
    if violations.is_empty() {
        return;
    }
    let about = page::About {
        text: format!("Findings of rowlock-jepsen {command}."),
        replay: &format!("rowlock-jepsen {command} {options}"),
        length: timeline.clock.elapsed(),
        faults: lock(&timeline.faults).clone(),
        violations,
        ..page::About::default()
    };
    let path = folder(data, command).join("report.html");
    let asked = lock(&timeline.asked);
    match page::write(&path, &asked, &about) {
        Ok(()) => tracing::info!(page = %path.display(), "wrote the HTML report"),
        Err(error) => tracing::error!(%error, "failed to write the HTML report"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn report_of_an_aborted_command_has_its_operations_and_faults() {
        let (dir, timeline) = (tempfile::tempdir().unwrap(), Timeline::default());
        tokio::time::advance(Duration::from_secs(2)).await;
        timeline.operation(0, Outcome::Unknown);
        timeline.fault("paused", "node 3".to_owned(), 1_000_000_000);
        let found = [timeline.aborted(&anyhow::anyhow!("no node is leader"))];
        write("availability", Some(dir.path()), "", &found, &timeline);
        let text = std::fs::read_to_string(dir.path().join("report.html")).unwrap();
        for part in [
            r#""operations":[[0,20000,3]]"#,
            r#"{"kind":"paused","target":"node 3","start":1.0,"end":2.0}"#,
            r#""what":"no node is leader","atNs":2000000000"#,
        ] {
            assert!(text.contains(part), "{part}");
        }
    }

    #[test]
    fn report_is_written_only_with_findings_and_names_the_replay() {
        let dir = tempfile::tempdir().unwrap();
        let page = dir.path().join("report.html");
        write("power", Some(dir.path()), "--seed 7", &[], &Timeline::default());
        assert!(!page.exists());
        let lost = Violation::new("power", "cut 3 lost an entry".to_owned());
        write("power", Some(dir.path()), "--seed 7", &[lost], &Timeline::default());
        let text = std::fs::read_to_string(page).unwrap();
        assert!(text.contains("cut 3 lost an entry") && text.contains("power --seed 7"));
    }
}
