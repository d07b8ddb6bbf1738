//! Checks of backups, and how much a restore would lose now.
//!
//! Archivers inspect their locations, and the nodes keep their last reports. `doctor` can also read a location itself.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde::Serialize;

use super::{Checks, Finding, Severity, span};
use crate::diagnosis::facts::quoted;
use crate::diagnosis::printable;

// These are the thresholds of the alerts on the same subjects.
const BACKUP_AGE_S_MAX: f64 = 2.0 * 86_400.0;
const ARCHIVE_LAG_S_MAX: f64 = 300.0;
const MANUAL: &str = "operate/backups.md#what-a-restore-would-lose";

/// The result of a restore from one location now.
#[derive(Debug, Serialize)]
pub(super) struct Loss {
    location: String,
    /// `None` if nothing can be restored, or if a broken location was not inspected.
    restorable_until: Option<Timestamp>,
    loss_seconds: Option<u64>,
    /// False if an earlier release reported the time, without looking at the location.
    inspected: bool,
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
        format!("A restore from {} would lose {}.\n", self.location, self.amount())
    }
}

/// The known state of a location. Times are seconds since 1970, and 0 for none.
#[derive(Default)]
struct State<'a> {
    /// `None` without an archiver.
    covered: Option<f64>,
    restorable: Option<f64>,
    is_broken: bool,
    failing: Vec<&'a str>,
}

impl<'a> Checks<'a> {
    fn locations(&self) -> BTreeMap<&'a str, State<'a>> {
        let mut all = BTreeMap::<_, State<'_>>::new();
        for (node, covered) in self.series("rowlock_log_archive_covered_timestamp_seconds") {
            let location = covered.label("location");
            let own = |name| {
                let of_node = self.series(name).filter(move |it| it.0 == node).map(|it| it.1);
                of_node.filter(move |it| it.label("location") == location)
            };
            // A node that was down has an old report, so the newest counts. One of an earlier release knows less.
            let restorable =
                own("rowlock_backup_restorable_timestamp_seconds").next().map(|it| it.value);
            let known = all.entry(location).or_default();
            if (known.covered, known.restorable) < (Some(covered.value), restorable) {
                let failing = own("rowlock_backup_task_failing").filter(|it| it.value > 0.0);
                *known = State {
                    covered: Some(covered.value),
                    restorable,
                    is_broken: own("rowlock_log_archive_broken").any(|it| it.value > 0.0),
                    failing: failing.map(|it| it.label("task")).collect(),
                };
            }
        }
        if let Some(Ok(seen)) = &self.facts.restorable {
            let seconds = |ms| Duration::from_millis(ms).as_secs_f64();
            let state = all.entry(&seen.location).or_default();
            let (least, most) = (seconds(seen.until_ms), seconds(seen.until_ms + seen.idle_ms_max));
            // A verification finds damage that no listing shows.
            if seen.is_broken || !state.failing.contains(&"verify") {
                state.restorable = Some(state.covered.unwrap_or(0.0).clamp(least, most));
                state.is_broken = seen.is_broken;
            }
        }
        all
    }

    /// Returns the command that saves a cluster without a majority. A log archive may have more than any survivor.
    pub(super) fn save_what_is_left(&self) -> String {
        let restorable = self.locations().into_iter().filter_map(|(location, state)| {
            Some((location, state.restorable.filter(|&until| until > 0.0)?))
        });
        let latest = restorable.max_by(|(_, one), (_, other)| one.total_cmp(other));

        let archive =
            latest.map(|(location, _)| format!(" --lost-shards-from {}", quoted(location)));
        self.rowctl(&format!("backup create --from-survivor rescue{}", archive.unwrap_or_default()))
    }

    fn loss(&self, location: &str, state: &State<'_>) -> Loss {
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
        }
    }

    pub(super) fn losses(&self) -> Vec<Loss> {
        self.locations().iter().map(|(location, state)| self.loss(location, state)).collect()
    }

    pub(super) fn archives(&mut self) {
        if let Some(Err(why)) = &self.facts.restorable {
            let finding = Finding::new(
                "backup-location-unreadable",
                "operate/backups.md#locations",
                "the backup location can't be read",
                why,
            );
            self.findings.push(
                finding.step("Check its name and credentials", "rowctl backup list LOCATION"),
            );
        }
        for (location, state) in self.locations() {
            let (loss, place) = (self.loss(location, &state).amount(), quoted(location));
            let log = "journalctl -u rowlock-backup-run -u rowlock-archive -n 30";
            let forget = self.rowctl(&format!("backup archive {place} --forget"));
            let lag = state.covered.map_or(0.0, |it| self.since(state.restorable.unwrap_or(it)));
            let has_started = !state.failing.contains(&"start");
            let finding = if !has_started {
                let what = format!("the backup service for {location} can't start");
                let why = "A setting is wrong, the store is down or refuses it, or the location has an earlier cluster with this \
                           id. In that case this cluster has lost its data, which must be restored.";
                Some(
                    Finding::new("backup-task-failing", MANUAL, &what, why)
                        .step("Read its log", log),
                )
            } else if state.is_broken {
                let what =
                    format!("the log archive in {location} is broken: a restore would lose {loss}");
                let why = "It has a gap after the newest backup, that backup is damaged, or there is none.";
                Some(Finding::new("archive-broken", MANUAL, &what, why).step(
                    "Make a new backup there, unless `rowctl backup run` is making one",
                    &self.rowctl(&format!("backup create --add {place}")),
                ))
            } else if lag > ARCHIVE_LAG_S_MAX {
                let what = format!("the log archive in {location} is {} behind", span(lag));
                let why = "Its archiver has stopped or can't write, or a shard is down. Later moments can't be restored, \
                           and the nodes keep their logs for it.";
                let finding = Finding::new("archive-lagging", MANUAL, &what, why);
                Some(finding.step("Read the service's log, and start it again", log).step(
                    "See what the location still has",
                    &self.rowctl(&format!("doctor --backup-location {place}")),
                ))
            } else {
                None
            };
            self.findings
                .extend(finding.map(|it| it.step("If the archive is no longer wanted", &forget)));
            if has_started && !state.failing.is_empty() {
                let what = format!(
                    "the backup service for {location} fails at: {}",
                    state.failing.join(", ")
                );
                let why = match state.failing.contains(&"files") {
                    true => {
                        "A restore may lack pictures or the API servers' keys. The service retries, and its other tasks go on."
                    }
                    false => "It retries, and its other tasks go on.",
                };
                // These lose no booking, and a store may forbid deleting on purpose.
                let is_minor =
                    state.failing.iter().all(|it| ["files", "merge", "prune"].contains(it));
                let finding = Finding::new("backup-task-failing", MANUAL, &what, why)
                    .step("Read its log", log);
                self.findings.push(finding.severity(if is_minor {
                    Severity::Advice
                } else {
                    Severity::Fault
                }));
            }
        }
    }

    pub(super) fn backup(&mut self) {
        let last = self.series("rowlock_last_backup_timestamp_seconds").map(|(_, it)| it.value);
        // A backup can't be made while a shard is down.
        let Some(last) = last.reduce(f64::max).filter(|_| self.explained_shards.is_empty()) else {
            return;
        };
        let (age, run) =
            (self.since(last), self.rowctl("backup run LOCATION --recipient backup.key.pub"));
        if age > BACKUP_AGE_S_MAX {
            let what = match last > 0.0 {
                true => format!("the last backup is {} old", span(age)),
                false => "the cluster has no backup".to_owned(),
            };
            let why =
                "Replicas don't protect against a wrong command, or the loss of all machines.";
            let name = self.facts.now.strftime("backup-%F");
            let finding = Finding::new("no-recent-backup", "operate/backups.md", &what, why)
                .step("Make one", &self.rowctl(&format!("backup create {name}")))
                .step("Or run the service, which schedules them and archives the log", &run);
            self.findings.push(finding.severity(Severity::Advice));
        }
        if last > 0.0 && self.locations().values().all(|it| it.covered.is_none()) {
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
