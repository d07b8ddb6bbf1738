//! Waits until the backup service protects the cluster in a location, after a change of the location or of any keys.
//!
//! The wait reads only the reports at the nodes, so it also works for a directory on another machine. Start it after
//! the restarts that carry the change: reports from before its start don't count.

use std::time::Duration;

use anyhow::{bail, ensure};
use rowlock_cluster_admin::diagnosis::archive_reports::{self, ArchiveReport, task};
use rowlock_cluster_admin::diagnosis::facts::{self, Round};
use rowlock_cluster_base::context::Context;
use tokio::time::{Instant, sleep};

const POLL: Duration = Duration::from_millis(500);
/// The archive must advance this far, so that the service has looked at the API servers' keys since the wait began.
const SETTLE_SECONDS: f64 = 3.0;
/// Longest wait for anything but a backup. It exceeds the longest interval of an archiver.
const STUCK_MAX: Duration = Duration::from_secs(150);

/// The state of a location, by the reports so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Stage {
    /// No report is recent enough yet.
    Unknown,
    Contested,
    BackingUp,
    /// These tasks have to succeed first.
    Failing(Vec<String>),
    Protected,
}

/// Tells new reports from those that the nodes had already, by the time that the archive covers.
#[derive(Debug, Default)]
pub struct Watch {
    first_covered: Option<f64>,
    first_advance: Option<f64>,
}

impl Watch {
    pub fn observe(&mut self, report: &ArchiveReport<'_>) -> Stage {
        let covered = report.covered.unwrap_or(0.0);
        if covered > *self.first_covered.get_or_insert(covered) {
            self.first_advance.get_or_insert(covered);
        }
        if self.first_advance.is_none_or(|first| covered < first + SETTLE_SECONDS) {
            return Stage::Unknown;
        }

        let needs_backup = report.is_broken || report.fails(task::RECIPIENTS);
        // A store may forbid deleting on purpose.
        let failing = report.failing.iter().filter(|it| ![task::MERGE, task::PRUNE].contains(it));
        let failing: Vec<String> = failing.map(|&name| name.to_owned()).collect();

        if report.fails(task::HISTORY) {
            Stage::Contested
        } else if needs_backup && report.makes_backups && !report.fails(task::BACKUP) {
            Stage::BackingUp
        } else if needs_backup {
            Stage::Failing(vec![task::BACKUP.to_owned()])
        } else if !failing.is_empty() {
            Stage::Failing(failing)
        } else if report.is_saving_keys {
            Stage::BackingUp
        } else {
            Stage::Protected
        }
    }
}

/// Returns once `location` has a complete backup with the log after it and the API servers' keys and pictures, and each
/// of the service's recipients can restore all that. `location` is spelled as [`rowlock_location::name_of`] gives it.
///
/// A backup may take any time. The wait fails if the service is silent or keeps failing.
pub async fn until_protected(context: &Context, location: &str) -> anyhow::Result<()> {
    let endpoints = context.endpoints()?;
    let spinner = context.reporter.spinner("waiting for the backup service");
    let mut watch = Watch::default();
    let (mut newest_covered, mut advanced, mut last_backing_up) =
        (None, Instant::now(), Instant::now());

    loop {
        let round = match facts::map(&endpoints).await {
            Ok(map) => Box::pin(Round::ask(&map)).await,
            Err(_) => Round::default(),
        };
        let report = archive_reports::newest(&round).remove(location).unwrap_or_default();
        if report.covered > newest_covered {
            (newest_covered, advanced) = (report.covered, Instant::now());
        }

        match watch.observe(&report) {
            Stage::Protected => return Ok(()),
            Stage::Contested => bail!(
                "a restore from {location} would not take this cluster's backups: `rowctl backup list` shows why"
            ),
            Stage::BackingUp => {
                spinner.set_message("waiting for the backup");
                last_backing_up = Instant::now();
            }
            Stage::Failing(tasks) => ensure!(
                last_backing_up.elapsed() < STUCK_MAX,
                "the backup service for {location} fails at: {}. Run `rowctl doctor`",
                tasks.join(", ")
            ),
            Stage::Unknown => {}
        }
        ensure!(
            advanced.elapsed() < STUCK_MAX,
            "the log archive in {location} does not advance: its service is stopped, or a shard is down. Run `rowctl \
             doctor`"
        );
        sleep(POLL).await;
    }
}
