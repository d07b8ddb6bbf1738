//! The risks of a plan that is valid.

use std::collections::BTreeSet;
use std::path::Path;

use super::{ClusterPlan, is_bucket};
use crate::file::{File, Service};

impl ClusterPlan {
    pub(crate) fn warnings(&self) -> Vec<String> {
        let mut warnings = self.general_warnings();
        warnings.extend(self.picture_warnings());

        let hidden =
            self.machines.iter().filter(|it| it.listen_ip().is_loopback() && !it.is_local());
        warnings.extend(hidden.map(|machine| {
            format!(
                "machine {} listens on {}, so a Prometheus on another host can't read its metrics",
                machine.name,
                machine.listen_ip()
            )
        }));
        warnings
    }

    fn general_warnings(&self) -> Vec<String> {
        let File { api, backup, install, .. } = &self.file;
        let sends_mail = ["smtp-url", "mail-dir"].iter().any(|it| api.settings.contains_key(*it));
        let zones: BTreeSet<_> = self.running(Service::Node).flat_map(|it| &it.zone).collect();

        let dirs = [&install.config_dir, &install.data_dir, &backup.location];
        let is_hidden = |dir: &String| {
            ["/home", "/root", "/tmp", "/var/tmp"].iter().any(|it| Path::new(dir).starts_with(it))
        };

        let risks = [
            (
                self.pictures.is_some() && !sends_mail,
                "no emails are sent, not even tickets: set api.smtp-url",
            ),
            (self.replicas < 3, "with fewer than three replicas, losing one node stops sales"),
            (
                self.hosts(&[Service::Node]).len() < self.running(Service::Node).count(),
                "nodes share a host, and will fail together",
            ),
            (
                (1..3).contains(&zones.len()),
                "with fewer than three zones, losing one can stop sales",
            ),
            (
                !is_bucket(&backup.location) && !self.is_rehearsal(),
                "the backup location is a directory: mount another machine's disk there",
            ),
            (
                dirs.into_iter().chain(&self.pictures).any(is_hidden),
                "the units hide home and temporary directories: under systemd, use others",
            ),
            (
                self.uses_sandbox()
                    && self.hosts(&[Service::Api]).len() > 1
                    && !api.settings.contains_key("sandbox-ledger"),
                "each host knows only its own test payments: set api.sandbox-ledger to a shared file",
            ),
        ];
        risks.into_iter().filter(|(applies, _)| *applies).map(|(_, it)| it.to_owned()).collect()
    }

    fn picture_warnings(&self) -> Vec<String> {
        let api = &self.file.api;
        let Some(pictures) = self.describe_pictures() else { return Vec::new() };
        let place = &pictures.place;
        let mut warnings = Vec::new();

        if api.pictures.is_none() && self.default_pictures().as_ref() != Some(place) {
            warnings.push(format!(
                "the pictures stay in {place}: keep it, and let API servers and backups reach it. Name it in \
                 api.pictures to end this warning"
            ));
        }

        if pictures.store != pictures.backup_store {
            warnings.push(format!(
                "[api.env] and [backup.env] have different endpoints or regions: backups lack the pictures unless both \
                 reach the same {place}"
            ));
        }
        warnings
    }
}
