//! The last reports of archivers and backup services, which the nodes keep and show as metrics.

use std::collections::BTreeMap;

use super::facts::Round;

/// Names of the tasks in a report. Nodes accept any word in lower case, and show it as a label.
pub mod task {
    pub const START: &str = "start";
    /// Only the backup service has this task.
    pub const BACKUP: &str = "backup";
    pub const VERIFY: &str = "verify";
    pub const PRUNE: &str = "prune";
    pub const MERGE: &str = "merge";
    /// Saving the API servers' keys and pictures between backups.
    pub const FILES: &str = "files";
    /// Fails if the last attempt to save the API servers' present keys has left some out.
    pub const KEYS: &str = "keys";
    /// Never fails, and is in a report only until the location has the API servers' present keys.
    pub const NEW_KEYS: &str = "newkeys";
    /// Fails until each of the archiver's recipients can restore the latest state.
    pub const RECIPIENTS: &str = "recipients";
    /// Fails if the location has an unrelated history with data, or the cluster's own is abandoned.
    pub const HISTORY: &str = "history";
    /// Fails if the cluster lacks entries that the location has archived.
    pub const CONTINUITY: &str = "continuity";
}

/// The known state of a location. Times are seconds since 1970, and 0 for none.
#[derive(Clone, Debug, Default)]
pub struct ArchiveReport<'a> {
    /// `None` without an archiver.
    pub covered: Option<f64>,
    pub restorable: Option<f64>,
    pub is_broken: bool,
    /// True for the backup service, and false for a mere archiver.
    pub makes_backups: bool,
    /// True until the location has the API servers' present keys.
    pub is_saving_keys: bool,
    pub failing: Vec<&'a str>,
}

impl ArchiveReport<'_> {
    pub fn fails(&self, task: &str) -> bool {
        self.failing.contains(&task)
    }
}

/// Returns the newest report about each location, since a node that was down has an old one.
pub fn newest(round: &Round) -> BTreeMap<&str, ArchiveReport<'_>> {
    let mut all = BTreeMap::<_, ArchiveReport<'_>>::new();
    for (_, reading) in round.readings() {
        let metrics = &reading.metrics;
        for covered in metrics.series("rowlock_log_archive_covered_timestamp_seconds") {
            let location = covered.label("location");
            let own = |name: &'static str| {
                metrics.series(name).iter().filter(move |it| it.label("location") == location)
            };
            let tasks = || own("rowlock_backup_task_failing");

            let restorable =
                own("rowlock_backup_restorable_timestamp_seconds").next().map(|it| it.value);
            let known = all.entry(location).or_default();
            if (known.covered, known.restorable) < (Some(covered.value), restorable) {
                *known = ArchiveReport {
                    covered: Some(covered.value),
                    restorable,
                    is_broken: own("rowlock_log_archive_broken").any(|it| it.value > 0.0),
                    makes_backups: tasks().any(|it| it.label("task") == task::BACKUP),
                    is_saving_keys: tasks().any(|it| it.label("task") == task::NEW_KEYS),
                    failing: tasks()
                        .filter(|it| it.value > 0.0)
                        .map(|it| it.label("task"))
                        .collect(),
                };
            }
        }
    }
    all
}
