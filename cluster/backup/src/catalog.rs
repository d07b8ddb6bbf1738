//! The contents of a location: its backups, its log archives, and the times that they can restore. Nothing here needs
//! a key.
//!
//! ```text
//!   LOCATION/20261221T030000.000Z/   a backup; so is any other folder with a manifest, and LOCATION itself
//!   LOCATION/log-archive/HISTORY/    the log of one history: see `log_archive`
//!   LOCATION/.lineage/               which history follows which: see `lineage`
//! ```

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use rowlock_location::Location;
use serde::Serialize;

use super::keys::Recipients;
use super::lineage::Lineage;
use super::log_archive::{self, Archive, Chain, Gap};
use super::{MANIFEST, Manifest, SUMS, time};

/// Ending of the name of a directory while its backup is written.
pub(super) const PARTIAL: &str = ".partial";
/// Age at which an unfinished backup is taken to have broken off.
pub(super) const UNFINISHED_AGE: SignedDuration = SignedDuration::from_hours(48);
const NAME_FORMAT: &str = "%Y%m%dT%H%M%S%.3fZ";
const READS_IN_FLIGHT: usize = 16;

/// Returns the name of a backup that begins at `time`.
pub fn name_at(time: Timestamp) -> String {
    time.strftime(NAME_FORMAT).to_string()
}

/// Returns the time in the name of a backup, finished or not, if [`name_at`] made it.
pub(super) fn time_of(name: &str) -> Option<Timestamp> {
    let name = name.strip_suffix(PARTIAL).unwrap_or(name);
    let time: DateTime = name.strip_suffix('Z')?.parse().ok()?;
    TimeZone::UTC.to_timestamp(time).ok().filter(|&time| name_at(time) == name)
}

#[derive(Clone, Debug)]
pub struct Backup {
    /// The folder in the location; `.` for the location itself.
    pub name: String,
    pub files: Location,
    pub manifest: Manifest,
    /// Name of its history.
    pub history: String,
    /// The fault of its files. Reading a catalog does not look for one: see [`Catalog::check_sizes`].
    pub damage: Option<String>,
}

impl Backup {
    /// Describes the first shard's file that is missing or has the wrong size.
    pub async fn lacking_file(&self) -> anyhow::Result<Option<String>> {
        // The pictures and a log archive sort before the shards.
        let sizes: BTreeMap<_, _> = self.files.files_after("shard")?.try_collect().await?;
        let lacking = self.manifest.shards.iter().find(|it| sizes.get(&it.file) != Some(&it.bytes));
        Ok(lacking.map(|it| {
            format!(
                "{}/{} is missing or has the wrong size. Create a new backup, or move this one's folder away to \
                 restore from an earlier one",
                self.files, it.file
            )
        }))
    }

    /// Returns the earliest time that a replay of this backup can restore. Shards are saved a little after the backup
    /// began, and may contain entries from then.
    pub fn earliest(&self) -> Timestamp {
        let clocks = self.manifest.shards.iter().map(|shard| shard.clock);
        time::from_ms(time::to_ms(clocks.fold(self.manifest.began, Timestamp::max)))
    }

    /// Returns the last log index that the backup has of a shard.
    pub fn index_of(&self, shard: u32) -> Option<u64> {
        self.manifest.shards.get(shard as usize).map(|shard| shard.index)
    }
}

/// Times that can be restored, both ends included.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Window {
    pub cluster: String,
    pub history: String,
    pub from: Timestamp,
    pub until: Timestamp,
}

/// A backup with the archived entries that continue it.
#[derive(Debug)]
pub struct Reach<'a> {
    pub backup: &'a Backup,
    /// By shard.
    pub chains: Vec<Chain<'a>>,
}

impl Reach<'_> {
    /// Returns `None` unless the archive continues every shard.
    pub fn window(&self) -> Option<Window> {
        let until = time::from_ms(self.chains.iter().map(|chain| chain.until_ms).min()?);
        let (cluster, from) = (self.backup.manifest.cluster.clone(), self.backup.earliest());
        (from <= until).then_some(Window {
            cluster,
            history: self.backup.history.clone(),
            from,
            until,
        })
    }

    pub fn gaps(&self) -> impl Iterator<Item = &Gap> {
        self.chains.iter().filter_map(|chain| chain.gap.as_ref())
    }
}

#[derive(Debug)]
pub struct Catalog {
    pub location: Location,
    /// Oldest first.
    pub backups: Vec<Backup>,
    /// Errors of backups whose manifest can't be read.
    pub unreadable: Vec<String>,
    /// Folders of backups that are being written, or broke off.
    pub unfinished: Vec<String>,
    pub lineage: Lineage,
    /// By history.
    pub archives: BTreeMap<String, Archive>,
}

impl Catalog {
    /// Reads the manifests, and lists the archives.
    pub async fn read(location: &Location) -> anyhow::Result<Self> {
        let mut catalog = Self::of_backups(location).await?;
        for cluster in location.folder(log_archive::FOLDER)?.folders().await? {
            let archive = Archive::read(location, &cluster).await?;
            catalog.add_archive(archive);
        }
        Ok(catalog)
    }

    /// Like [`Self::read`], but lists each archive only from the backup that a restore of `at`, or of the latest state,
    /// begins with. Earlier backups then seem to be followed by a gap.
    pub async fn read_from(location: &Location, at: Option<Timestamp>) -> anyhow::Result<Self> {
        let mut catalog = Self::of_backups(location).await?;
        for history in location.folder(log_archive::FOLDER)?.folders().await? {
            catalog.list_from_backup(&history, at).await?;
        }
        Ok(catalog)
    }

    /// Adds one archive as [`Self::read_from`] does.
    pub async fn list_from_backup(
        &mut self,
        history: &str,
        at: Option<Timestamp>,
    ) -> anyhow::Result<()> {
        let base = self.base_at(history, at).or_else(|| self.base_at(history, None));
        let archive = match base.filter(|_| self.sharing(history).is_empty()) {
            Some(base) => {
                let passed: Vec<_> = base.manifest.shards.iter().map(|it| it.index).collect();
                Archive::read_from(&self.location, history, &passed).await?
            }
            None => Archive::read(&self.location, history).await?,
        };
        self.add_archive(archive);
        Ok(())
    }

    /// Reads the manifests, and how far each archive is.
    pub async fn without_segments(location: &Location) -> anyhow::Result<Self> {
        let mut catalog = Self::of_backups(location).await?;
        for name in location.folder(log_archive::FOLDER)?.folders().await? {
            let archive = match catalog.sharing(&name).is_empty() {
                true => Archive::covered_only(location, &name).await?,
                false => Archive::read(location, &name).await?,
            };
            catalog.add_archive(archive);
        }
        Ok(catalog)
    }

    /// Reads the manifests and the lineage only.
    pub async fn of_backups(location: &Location) -> anyhow::Result<Self> {
        let (mut backups, mut unreadable, mut unfinished) = (Vec::new(), Vec::new(), Vec::new());
        let mut folders = vec![(".".to_owned(), location.clone())];
        for name in location.folders().await? {
            if name.ends_with(PARTIAL) {
                unfinished.extend(time_of(&name).map(|_| name));
            } else if name != log_archive::FOLDER && name != "lost+found" {
                let folder = location.folder(&name)?;
                folders.push((name, folder));
            }
        }
        let reads = folders.into_iter().map(|(name, files)| async move {
            let manifest = manifest_in(&files).await;
            (name, files, manifest)
        });
        let mut reads = stream::iter(reads).buffered(READS_IN_FLIGHT);
        while let Some((name, files, manifest)) = reads.next().await {
            match manifest {
                Ok(Some(manifest)) => backups.push(Backup {
                    name,
                    files,
                    manifest,
                    history: String::new(),
                    damage: None,
                }),
                Ok(None) => unfinished.extend(time_of(&name).map(|_| name)),
                Err(error) => unreadable.push(format!("{files}: {error:#}")),
            }
        }
        backups.sort_by_key(|backup| backup.manifest.began);
        let lineage = Box::pin(Lineage::read(location, &mut backups)).await?;
        let (location, archives) = (location.clone(), BTreeMap::new());
        Ok(Self { location, backups, unreadable, unfinished, lineage, archives })
    }

    /// Marks the backups that lack a file.
    pub async fn check_sizes(&mut self) -> anyhow::Result<()> {
        for backups in self.backups.chunks_mut(READS_IN_FLIGHT) {
            let found = try_join_all(backups.iter().map(Backup::lacking_file)).await?;
            backups.iter_mut().zip(found).for_each(|(backup, damage)| backup.damage = damage);
        }
        Ok(())
    }

    /// Returns the known damage that no later backup makes up for.
    pub fn damage(&self) -> impl Iterator<Item = String> {
        self.lineage.histories.iter().flat_map(|history| {
            self.backups_of(&history.name).into_iter().rev().map_while(|it| it.damage.clone())
        })
    }

    /// Refuses to write in plain text where the newest backup is encrypted.
    pub fn check_encryption(&self, recipients: &Recipients) -> anyhow::Result<()> {
        let is_encrypted = self.backups.last().is_some_and(|it| it.manifest.is_encrypted());
        let is_encrypted = is_encrypted || self.archives.values().any(Archive::is_encrypted);
        ensure!(
            !is_encrypted || !recipients.is_empty(),
            "{} is encrypted, and this would add unencrypted data: give --recipient, or use another location",
            self.location
        );
        Ok(())
    }

    /// Returns the backups of a history that its log continues, oldest first.
    pub fn bases<'a>(&'a self, history: &str) -> impl DoubleEndedIterator<Item = &'a Backup> {
        let is_base = move |it: &&Backup| it.history == history && it.manifest.is_committed();
        self.backups.iter().filter(is_base)
    }

    /// Returns the newest backup of a history that can be replayed to `at`, or to the end.
    pub fn base_at(&self, history: &str, at: Option<Timestamp>) -> Option<&Backup> {
        self.bases(history).rfind(|it| at.is_none_or(|at| it.earliest() <= at))
    }

    pub fn reach<'a>(&'a self, backup: &'a Backup) -> Reach<'a> {
        let archive = self.archives.get(&backup.history);
        let chains = archive.filter(|_| backup.manifest.is_committed()).map(|archive| {
            backup.manifest.shards.iter().map(|it| archive.chain(it.shard, it.index)).collect()
        });
        Reach { backup, chains: chains.unwrap_or_default() }
    }

    /// Returns the times that can be restored, with those that overlap joined.
    pub fn windows(&self) -> Vec<Window> {
        let mut joined: Vec<Window> = Vec::new();
        let intact = self.backups.iter().filter(|backup| backup.damage.is_none());
        for window in intact.filter_map(|backup| self.reach(backup).window()) {
            let before = joined.iter_mut().rfind(|it| it.history == window.history);
            match before.filter(|before| window.from <= before.until) {
                Some(before) => {
                    before.from = before.from.min(window.from);
                    before.until = before.until.max(window.until);
                }
                None => joined.push(window),
            }
        }
        joined
    }

    /// Returns the gaps that end a replay of some backup, each with true if a later backup has healed it.
    pub fn gaps(&self) -> Vec<(Gap, bool)> {
        let mut gaps = BTreeSet::new();
        for backup in &self.backups {
            let newest = self.bases(&backup.history).next_back();
            for gap in self.reach(backup).gaps() {
                let index = newest.and_then(|newest| newest.index_of(gap.shard));
                gaps.insert((gap.clone(), index.is_some_and(|index| index >= gap.last)));
            }
        }
        gaps.into_iter().collect()
    }

    /// Returns the faults that show without reading a backup's state or a segment.
    pub fn problems(&self) -> Vec<String> {
        let damaged = self.archives.values().filter_map(|archive| archive.problem.clone());
        let gaps = self.gaps().into_iter().filter(|(_, is_healed)| !is_healed);
        let gaps = gaps.map(|(gap, _)| {
            format!("{gap}. Create a new backup, so that later times can be restored")
        });
        self.unreadable
            .iter()
            .chain(&self.lineage.problems)
            .cloned()
            .chain(self.damage())
            .chain(damaged)
            .chain(gaps)
            .collect()
    }
}

async fn manifest_in(files: &Location) -> anyhow::Result<Option<Manifest>> {
    let Some(text) = files.get(MANIFEST).await? else { return Ok(None) };
    let sums = files.get(SUMS).await?.with_context(|| format!("{SUMS} is missing"))?;
    Manifest::checked(&text, &String::from_utf8_lossy(&sums)).map(Some)
}
