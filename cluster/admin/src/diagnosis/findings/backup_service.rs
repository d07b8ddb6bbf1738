//! Checks that the backup service of the cluster file runs.

use std::path::Path;

use super::{Checks, Finding, Severity, span};
use crate::diagnosis::commands::Service;
use crate::majority::named;

/// A running service reports every five seconds.
const REPORT_AGE_S_MAX: f64 = 30.0;
/// The service of a new cluster reports within this time from the start of the last node.
const FIRST_REPORT_MS_MAX: u64 = 30_000;

impl Checks<'_> {
    /// Returns true if the cluster file has its backups in this location.
    pub(super) fn is_listed_location(&self, location: &str) -> bool {
        let listed = self.facts.target.inventory.as_ref().map(|it| it.backup.location.as_str());
        // A debug bundle leaves the location out.
        listed.is_some_and(|listed| listed.is_empty() || Path::new(listed) == Path::new(location))
    }

    /// Returns true if it has found that the service is down.
    pub(super) fn backup_service(&mut self) -> bool {
        let services = self.commands.backup_services();
        // The service waits until the shards have leaders.
        if services.is_empty() || !self.explained_shards.is_empty() {
            return false;
        }

        let last_backups = self.series("rowlock_last_backup_timestamp_seconds");
        let Some(last_backup_s) = last_backups.map(|(_, it)| it.value).reduce(f64::max) else {
            // No node has sent its metrics.
            return false;
        };

        // A node that was down has an old report, so the newest counts.
        let reports = self.series("rowlock_log_archive_report_age_seconds").map(|(_, it)| it);
        let own = reports.filter(|series| self.is_listed_location(series.label("location")));
        let report_age_s = own.map(|series| series.value).reduce(f64::min);

        let silence = match report_age_s {
            Some(age_s) if age_s <= REPORT_AGE_S_MAX => return false,
            Some(age_s) => format!("The nodes have not heard from it for {}", span(age_s)),
            None => "The nodes have never heard from it, which is normal only in its first seconds"
                .to_owned(),
        };

        let why = format!(
            "{silence}. It has stopped, hangs, reaches no node, or writes to another location than the cluster file \
             names. A restore would lose all sales since."
        );
        let manual = "operate/backups.md#what-a-restore-would-lose";
        let machines = named("machine", services.iter().filter_map(Service::machine));
        let what = format!("the backup service of {machines} is down");
        let mut finding = Finding::new("backup-service-down", manual, &what, &why);
        for service in &services {
            finding = finding
                .cure("Start it", &service.restart())
                .look("If it stops again, its log says why", &service.log());
        }

        finding.may_be_starting = last_backup_s <= 0.0 && report_age_s.is_none();

        let mut readings = self.facts.later.readings();
        let is_new = last_backup_s <= 0.0
            && readings.any(|(_, reading)| reading.status.uptime_ms < FIRST_REPORT_MS_MAX);
        self.findings.push(finding.severity(if is_new {
            Severity::Advice
        } else {
            Severity::Fault
        }));
        true
    }
}
