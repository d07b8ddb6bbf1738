//! Checks of backups, and how much a restore would lose now.
//!
//! Archivers inspect their locations, and the nodes keep their last reports. `doctor` can also read a location itself.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;

use super::{Checks, Finding, Severity, span};
use crate::diagnosis::archive_reports::{self, ArchiveReport, task};
use crate::diagnosis::commands::Service;
use crate::diagnosis::facts::quoted;
use crate::diagnosis::printable;

// These are the thresholds of the alerts on the same subjects.
const BACKUP_AGE_S_MAX: f64 = 2.0 * 86_400.0;
const ARCHIVE_LAG_S_MAX: f64 = 300.0;
const MANUAL: &str = "operate/backups.md#what-a-restore-would-lose";
/// A failure of these loses no booking, and a store may forbid deleting on purpose.
const MINOR_TASKS: [&str; 4] = [task::FILES, task::KEYS, task::MERGE, task::PRUNE];

/// The result of a restore from one location now.
#[derive(Debug, Serialize)]
pub(super) struct Loss {
    location: String,
    /// `None` if nothing can be restored, or if a broken location was not inspected.
    restorable_until: Option<Timestamp>,
    loss_seconds: Option<u64>,
    /// False if only the archive's end is known, and nothing has looked at the location.
    inspected: bool,
    /// True if the newest key does not restore that state by itself.
    needs_earlier_key: bool,
    /// True if a restore would not take this cluster's backups without `--from-cluster`.
    needs_choice: bool,
}

impl Loss {
    fn amount(&self) -> String {
        let time = self.loss_seconds.map(|it| span(Duration::from_secs(it).as_secs_f64()));
        match (time, self.inspected) {
            (Some(time), true) => format!("at most the last {time}"),
            (Some(time), false) => format!("the last {time}, if its files are still there"),
            (None, true) => "everything".to_owned(),
            (None, false) => "an unknown amount".to_owned(),
        }
    }

    pub(super) fn line(&self) -> String {
        let mut line = format!("A restore from {} would lose {}.", self.location, self.amount());
        if self.needs_earlier_key {
            line += " It needs the earlier secret key too.";
        }
        if self.needs_choice {
            line += " It needs --from-cluster.";
        }
        line + "\n"
    }
}

impl<'a> Checks<'a> {
    fn locations(&self) -> BTreeMap<&'a str, ArchiveReport<'a>> {
        let mut all = archive_reports::newest(&self.facts.later);
        if let Some(Ok(seen)) = &self.facts.restorable {
            let seconds = |ms| Duration::from_millis(ms).as_secs_f64();
            let state = all.entry(&seen.location).or_default();
            let (least, most) = (seconds(seen.until_ms), seconds(seen.until_ms + seen.idle_ms_max));
            // A verification finds damage that no listing shows.
            if seen.is_broken || !state.fails(task::VERIFY) {
                state.restorable = Some(state.covered.unwrap_or(0.0).clamp(least, most));
                state.is_broken = seen.is_broken;
            }

            state.failing.retain(|it| ![task::HISTORY, task::RECIPIENTS].contains(it));
            state.failing.extend(seen.is_contested.then_some(task::HISTORY));
            state.failing.extend(seen.needs_earlier_key.then_some(task::RECIPIENTS));
        }
        all
    }

    /// Returns the command that saves a cluster without a majority. A log archive may have more than any survivor.
    pub(super) fn save_what_is_left(&self) -> String {
        let restorable = self.locations().into_iter().filter_map(|(location, state)| {
            Some((location, state.restorable.filter(|&until| until > 0.0)?))
        });
        let latest = restorable.max_by(|(_, one), (_, other)| one.total_cmp(other));

        let own = self.installed_location().filter(|location| !location.is_empty());
        let is_in_reach =
            |location: &str| location.contains("://") || self.facts.target.folder.has_backup_dir;
        let archive =
            latest.map(|(location, _)| match own == Some(location) && !is_in_reach(location) {
                true => {
                    format!(" --lost-shards-from COPY-OF-BACKUPS{}", self.commands.identity_flag())
                }
                false => format!(" --lost-shards-from {}", quoted(location)),
            });

        // The cluster's own location has the API servers' keys and the pictures too.
        let dir = if own.is_some_and(is_in_reach) { "" } else { " rescue" };
        self.rowctl(&format!("backup create --from-survivor{dir}{}", archive.unwrap_or_default()))
    }

    fn loss(&self, location: &str, state: &ArchiveReport<'_>) -> Loss {
        let until = state.restorable.or(state.covered.filter(|_| !state.is_broken));
        let until =
            until.filter(|&it| it > 0.0).and_then(|it| Duration::try_from_secs_f64(it).ok());
        let until = until.and_then(|it| Timestamp::UNIX_EPOCH.checked_add(it).ok());
        // Rounded up, since reports count whole seconds and clocks differ.
        let seconds = |it: Timestamp| (self.facts.now.as_second() - it.as_second()).max(1) + 1;
        Loss {
            location: printable(location),
            restorable_until: until,
            loss_seconds: until.map(|it| seconds(it).unsigned_abs()),
            inspected: state.restorable.is_some(),
            needs_earlier_key: state.fails(task::RECIPIENTS),
            needs_choice: state.fails(task::HISTORY),
        }
    }

    pub(super) fn losses(&self) -> Vec<Loss> {
        self.locations().iter().map(|(location, state)| self.loss(location, state)).collect()
    }

    /// Returns the location that the cluster file names.
    fn installed_location(&self) -> Option<&'a str> {
        Some(self.facts.target.inventory.as_ref()?.backup.location.trim_end_matches('/'))
    }

    /// Returns true if the cluster file has ever named `location`. Any other archive was set up by hand, and its end is
    /// a failure.
    fn was_installed(&self, location: &str) -> bool {
        let inventory = self.facts.target.inventory.as_ref();
        inventory.is_some_and(|it| it.backup_locations.contains(location))
    }

    /// Returns the service that the cluster file has for `location`.
    fn installed_backup_service(&self, location: &str) -> Option<Service<'a>> {
        let first = self.commands.backup_services().into_iter().next();
        first.filter(|_| self.installed_location() == Some(location))
    }

    /// Returns the command that shows the end of the log of the service for `location`.
    fn backup_log(&self, location: &str) -> String {
        match self.installed_backup_service(location) {
            Some(service) => service.log(),
            None => self.commands.unlisted_backup_log(),
        }
    }

    fn wait_for_backups(&self, location: &str) -> String {
        self.rowctl(&format!("backup wait {}", quoted(location)))
    }

    /// Returns true if a backup service has reported lately.
    fn is_backing_up(&self, report: &ArchiveReport<'_>) -> bool {
        report.makes_backups && report.covered.is_some_and(|it| self.since(it) <= ARCHIVE_LAG_S_MAX)
    }

    fn last_backup(&self) -> Option<f64> {
        self.series("rowlock_last_backup_timestamp_seconds")
            .map(|(_, it)| it.value)
            .reduce(f64::max)
    }

    pub(super) fn archives(&mut self) {
        if let Some(Err(why)) = &self.facts.restorable {
            let list = self.rowctl(&format!("backup list {}", self.commands.location()));
            let finding = Finding::new(
                "backup-location-unreadable",
                "operate/backups.md#locations",
                "the backup location can't be read",
                why,
            );
            self.findings.push(finding.step("Check its name and credentials", &list));
        }

        let reports = self.locations();
        let working = self.installed_location().filter(|location| {
            reports.get(location).is_some_and(|it| self.is_backing_up(it) && !it.is_broken)
        });
        for (&location, report) in &reports {
            let has_ended = report.covered.is_some_and(|it| self.since(it) > ARCHIVE_LAG_S_MAX);
            let found = match working.filter(|_| has_ended && self.was_installed(location)) {
                Some(successor) => vec![Some(self.unused_archive(location, successor))],
                None if report.fails(task::CONTINUITY) => vec![Some(self.lost_writes(location))],
                None if report.fails(task::START) => vec![Some(self.failed_start(location))],
                None => vec![
                    self.contested_history(location, report),
                    self.archive_fault(location, report),
                    self.changed_recipients(location, report),
                    self.failing_tasks(location, report),
                ],
            };
            self.findings.extend(found.into_iter().flatten());
        }
    }

    fn forget_archive(&self, location: &str) -> String {
        self.rowctl(&format!("backup archive {} --forget", quoted(location)))
    }

    /// Adds the step that ends an archive, unless the cluster file asks for that one.
    fn or_forget(&self, finding: Finding, location: &str) -> Finding {
        match self.installed_backup_service(location) {
            Some(_) => finding,
            None => {
                finding.step("If the archive is no longer wanted", &self.forget_archive(location))
            }
        }
    }

    /// Adds the steps that get a stopped service going.
    fn restart_backups(&self, finding: Finding, location: &str) -> Finding {
        let log = self.backup_log(location);
        match self.installed_backup_service(location) {
            Some(service) => finding
                .look("Read the service's log", &log)
                .cure("Restart it with the settings of the cluster file", &service.restart()),
            None => finding.step("Read the service's log, and start it again", &log),
        }
    }

    fn unused_archive(&self, location: &str, successor: &str) -> Finding {
        let what = format!("the nodes still keep their logs for the archive in {location}");
        let why = format!("Nothing writes to it, and the backups go to {successor}.");
        Finding::new("archive-unused", "operate/backups.md#moving-the-backups", &what, &why)
            .step(
                "If it is not to be resumed, end it. This deletes no file",
                &self.forget_archive(location),
            )
            .severity(Severity::Advice)
    }

    fn failed_start(&self, location: &str) -> Finding {
        let what = format!("the backup service for {location} can't start");
        let why = "A setting is wrong, the store is down or refuses it, or the location has an earlier cluster with this \
                   id. In that case this cluster has lost its data, which must be restored.";
        let finding = Finding::new("backup-task-failing", MANUAL, &what, why);
        self.or_forget(self.restart_backups(finding, location), location)
    }

    fn lost_writes(&self, location: &str) -> Finding {
        let what = format!("this cluster lacks writes that the log archive in {location} has");
        let why = "Its disks were reset to old copies, or it was set up again with the same id. It can sell seats \
                   that are sold already, and nothing is backed up. Stop selling, and restore the location.";

        let manual = "operate/disasters.md#a-cluster-that-is-behind-its-archive";
        let finding = Finding::new("archived-writes-lost", manual, &what, why)
            .steps("Stop the API servers", self.api_services().iter().map(Service::stop))
            .look("See what the location can restore", &self.list_backups(location))
            .step(
                "Save the sales since the loss. Then restore the location, as the manual says",
                &self.rowctl("backup create sales-since-the-loss"),
            );
        self.or_forget(finding, location)
    }

    fn list_backups(&self, location: &str) -> String {
        let named = format!("backup list {}", quoted(location));
        match self.installed_backup_service(location) {
            // Without a location, the command also takes the store's address from the cluster's folder.
            Some(_) if location.contains("://") => self.rowctl("backup list"),
            Some(service) => service.run(&[&format!("rowctl {named}")]),
            None => self.rowctl(&named),
        }
    }

    fn contested_history(&self, location: &str, report: &ArchiveReport<'_>) -> Option<Finding> {
        if !report.fails(task::HISTORY) {
            return None;
        }

        let what = format!("a restore from {location} would not take this cluster's backups");
        let why = "The location has the data of an unrelated cluster, or this one was abandoned there. If this cluster \
                   was set up in place of the real one, stop its API servers, and restore the real one. Otherwise give \
                   the other history up with `rowctl backup abandon`, or use another location.";

        // No step abandons a history, since only the operator knows which is real.
        let manual = "operate/backups.md#unrelated-histories";
        let finding = Finding::new("backup-history-contested", manual, &what, why);
        Some(finding.look("Compare the histories", &self.list_backups(location)))
    }

    fn archive_fault(&self, location: &str, report: &ArchiveReport<'_>) -> Option<Finding> {
        if report.is_broken {
            return Some(self.broken_archive(location, report));
        }

        let lag = self.since(report.covered.map(|it| report.restorable.unwrap_or(it))?);
        if lag <= ARCHIVE_LAG_S_MAX {
            return None;
        }
        let what = format!("the log archive in {location} is {} behind", span(lag));
        let why = "Its archiver has stopped or can't write, or a shard is down. Later moments can't be restored, and \
                   the nodes keep their logs for it.";
        let finding =
            self.restart_backups(Finding::new("archive-lagging", MANUAL, &what, why), location);
        if self.installed_backup_service(location).is_some() {
            return Some(finding);
        }

        let look = self.rowctl(&format!("doctor --backup-location {}", quoted(location)));
        Some(self.or_forget(finding.look("See what the location still has", &look), location))
    }

    fn broken_archive(&self, location: &str, report: &ArchiveReport<'_>) -> Finding {
        let is_under_way = self.is_backing_up(report) && !report.fails(task::BACKUP);
        if is_under_way && self.last_backup() == Some(0.0) {
            let what = format!("the first backup to {location} is under way");
            let why = "Until it is complete, nothing can be restored.";
            return Finding::new(
                "first-backup",
                "operate/backups.md#setting-up-backups",
                &what,
                why,
            )
            .cure("Wait for it", &self.wait_for_backups(location))
            .severity(Severity::Advice);
        }

        let loss = self.loss(location, report).amount();
        let what = format!("the log archive in {location} is broken: a restore would lose {loss}");
        let why = "It has a gap after the newest backup, that backup is damaged, or there is none.";
        let finding = Finding::new("archive-broken", MANUAL, &what, why);
        self.or_forget(self.get_new_backup(finding, location, report), location)
    }

    /// Adds the steps that lead to a new backup in `location`.
    fn get_new_backup(
        &self,
        finding: Finding,
        location: &str,
        report: &ArchiveReport<'_>,
    ) -> Finding {
        if self.is_backing_up(report) {
            finding.cure(
                "The service makes a new backup. Wait for it",
                &self.wait_for_backups(location),
            )
        } else if self.installed_backup_service(location).is_some() {
            self.restart_backups(finding, location)
        } else {
            let create = self.rowctl(&format!("backup create --add {}", quoted(location)));
            finding.step("Make a new backup there, with --recipient if it is encrypted", &create)
        }
    }

    fn changed_recipients(&self, location: &str, report: &ArchiveReport<'_>) -> Option<Finding> {
        if !report.fails(task::RECIPIENTS) {
            return None;
        }

        let what = format!("the new backup key alone can't restore from {location}");
        let why = "The keys have changed since the newest backup. Keep the earlier secret key: until the next backup is \
                   complete, a restore needs one file with both.";
        let finding =
            Finding::new("backup-key-changed", "operate/backups.md#changing-the-key", &what, why);
        Some(self.get_new_backup(finding, location, report))
    }

    fn failing_tasks(&self, location: &str, report: &ArchiveReport<'_>) -> Option<Finding> {
        let mut failing = report.failing.clone();
        failing.retain(|it| ![task::HISTORY, task::RECIPIENTS].contains(it));
        // Keys are saved only once there is a backup.
        failing.retain(|it| *it != task::KEYS || !report.is_broken);
        if failing.is_empty() {
            return None;
        }

        let what = format!("the backup service for {location} fails at: {}", failing.join(", "));
        let why = match report.fails(task::FILES) || report.fails(task::KEYS) {
            true => {
                "A restore may lack pictures or the API servers' keys. The service retries, and its other tasks go on."
            }
            false => "It retries, and its other tasks go on.",
        };
        let is_minor = failing.iter().all(|it| MINOR_TASKS.contains(it));
        let finding = Finding::new("backup-task-failing", MANUAL, &what, why);
        let finding = finding.look("Read its log", &self.backup_log(location));
        Some(finding.severity(if is_minor { Severity::Advice } else { Severity::Fault }))
    }

    pub(super) fn backup(&mut self) {
        // A backup can't be made while a shard is down.
        let Some(last) = self.last_backup().filter(|_| self.explained_shards.is_empty()) else {
            return;
        };
        let reports = self.locations();

        // The findings about a service's archive cover its first backup.
        let has_service = !self.commands.backup_services().is_empty()
            || reports.values().any(|it| it.makes_backups);
        let (age, run) =
            (self.since(last), self.rowctl("backup run LOCATION --recipient backup.key.pub"));
        if age > BACKUP_AGE_S_MAX && (last > 0.0 || !has_service) {
            let what = match last > 0.0 {
                true => format!("the last backup is {} old", span(age)),
                false => "the cluster has no backup".to_owned(),
            };
            let why =
                "Replicas don't protect against a wrong command, or the loss of all machines.";
            let name = self.facts.now.strftime("backup-%F");
            let mut finding = Finding::new("no-recent-backup", "operate/backups.md", &what, why)
                .step("Make one", &self.rowctl(&format!("backup create {name}")));
            if !has_service {
                finding = finding
                    .step("Or run the service, which schedules them and archives the log", &run);
            }
            self.findings.push(finding.severity(Severity::Advice));
        }

        if last > 0.0 && reports.values().all(|it| it.covered.is_none()) {
            let why = format!(
                "A restore would lose the {} since the last backup, or more if that is gone.",
                span(age)
            );
            let finding = Finding::new("no-log-archive", MANUAL, "the log is not archived", &why)
                .step("Run the backup service", &run)
                .step("See what a location has", &self.rowctl("doctor --backup-location LOCATION"));
            self.findings.push(finding.severity(Severity::Advice));
        }
    }
}
