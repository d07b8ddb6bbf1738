//! Chooses the place of the uploaded pictures.

use std::path::Path;

use anyhow::{Context as _, ensure};

use super::{ClusterPlan, is_bucket, places};
use crate::file::Service;
use crate::record::Pictures;
use crate::variables;

/// API servers store the pictures, and the backup service reads them.
const USERS: [Service; 2] = [Service::Api, Service::Backup];
const SEVERAL_HOSTS: &str = "API servers and backups run on several hosts, and need one place for pictures: set this to \
    a directory that all of them mount, or to s3://bucket/prefix";

impl ClusterPlan {
    /// Returns the file's place, or else the recorded one, or else the default.
    pub(super) fn choose_pictures(&self, recorded: Option<&str>) -> anyhow::Result<String> {
        match (self.file.api.pictures.as_deref(), recorded) {
            (Some(given), _) => {
                self.check_pictures(given)?;
                Ok(given.to_owned())
            }
            (None, Some(recorded)) => {
                let checked = self.check_kept_pictures(recorded);
                checked.with_context(|| format!("the pictures are in {recorded}"))?;
                Ok(recorded.to_owned())
            }
            (None, None) => {
                let default = self.default_pictures().context(SEVERAL_HOSTS)?;
                self.check_pictures(&default)?;
                Ok(default)
            }
        }
    }

    /// Returns the place that a new cluster would get. A directory will do only for a single host.
    pub(super) fn default_pictures(&self) -> Option<String> {
        let location = self.file.backup.location.trim_end_matches('/');
        match location.strip_prefix("s3://") {
            Some(path) if path.contains('/') => Some(format!("{location}-pictures")),
            Some(_) => Some(format!("{location}/pictures")),
            None => self.only_host().map(|_| format!("{}/pictures", self.file.install.data_dir)),
        }
    }

    /// Returns the host of all services that use the pictures, if there is only one.
    fn only_host(&self) -> Option<&str> {
        let hosts = self.hosts(&USERS);
        hosts.first().copied().filter(|_| hosts.len() == 1)
    }

    fn check_kept_pictures(&self, place: &str) -> anyhow::Result<()> {
        // Only the file can say that several hosts mount a directory.
        ensure!(is_bucket(place) || self.only_host().is_some(), SEVERAL_HOSTS);
        self.check_pictures(place)
    }

    fn check_pictures(&self, place: &str) -> anyhow::Result<()> {
        let (pictures, backups) = (Path::new(place), Path::new(&self.file.backup.location));
        let overlaps = pictures.starts_with(backups) || backups.starts_with(pictures);
        // If the location is a whole bucket, the default lies within it.
        let is_default = self.default_pictures().as_deref() == Some(place);
        ensure!(
            !overlaps || is_default,
            "{place} overlaps the backup location: choose a place beside it"
        );

        places::check(place, &self.file.backup.env, "[backup.env]")?;
        self.file.api.env.iter().try_for_each(|env| places::check(place, env, "[api.env]"))
    }

    /// Describes the pictures' place for the record.
    pub(crate) fn describe_pictures(&self) -> Option<Pictures> {
        let mut pictures = Pictures { place: self.pictures.clone()?, ..Pictures::default() };
        if is_bucket(&pictures.place) {
            pictures.store = self.api_variables().map(variables::store);
            pictures.backup_store = Some(variables::store(&self.file.backup.env));
        } else {
            pictures.host = self.only_host().map(str::to_owned);
        }
        Some(pictures)
    }
}
