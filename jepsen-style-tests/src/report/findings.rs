//! The HTML report of a command that records no history: `power`, `fuzz`, `model` and `availability`.

use std::path::Path;

use super::{folder, page};
use crate::checker::Violation;

/// Writes `report.html` into the command's folder if there are findings, and logs its path.
pub(crate) fn write(command: &str, data: Option<&Path>, options: &str, violations: &[Violation]) {
    if violations.is_empty() {
        return;
    }
    let about = page::About {
        text: format!("Findings of rowlock-jepsen {command}."),
        replay: &format!("rowlock-jepsen {command} {options}"),
        violations,
        ..page::About::default()
    };
    let path = folder(data, command).join("report.html");
    match page::write(&path, &[], &about) {
        Ok(()) => tracing::info!(page = %path.display(), "wrote the HTML report"),
        Err(error) => tracing::error!(%error, "failed to write the HTML report"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn report_is_written_only_with_findings_and_names_the_replay() {
        let dir = tempfile::tempdir().unwrap();
        let page = dir.path().join("report.html");
        write("power", Some(dir.path()), "--seed 7", &[]);
        assert!(!page.exists());
        let lost = Violation::new("power", "cut 3 lost an entry".to_owned());
        write("power", Some(dir.path()), "--seed 7", &[lost]);
        let text = std::fs::read_to_string(page).unwrap();
        assert!(text.contains("cut 3 lost an entry") && text.contains("power --seed 7"));
    }
}
