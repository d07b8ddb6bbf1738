//! Finds out what a location would restore now, from its manifests and listings. It reads no data, and needs no key.
//!
//! The code handles these failures:
//! - A person or a lifecycle rule deletes a backup, or one of its files: an earlier backup counts, if there is one.
//! - Segments are deleted, even the last ones with `covered`: the archiver knows how far it has written.
//! - A segment is cut short: the archiver knows the size that it wrote or listed. Anybody recognises an empty one.
//! - A file has its size but other bytes: only a verification sees that, and passes the name in.
//! - Another process prunes or merges meanwhile: a fault counts only if a second look finds one too.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use jiff::Timestamp;
use rowlock_cluster_admin::diagnosis::facts::Restorable;
use rowlock_location::{Location, Retry};
use rowlock_proto::v1;

use super::recipients::ArchiveRecipients;
use super::{Archive, IDLE_INTERVAL_MS, MAGIC, Segment};
use crate::catalog::{self, Catalog};
use crate::lineage::{Purpose, member};
use crate::time;

const DOCTOR_WAIT_MAX: Duration = Duration::from_secs(60);

/// Names of backups, and of segments as [`name_of`] gives them.
pub type Names = BTreeSet<String>;

pub fn name_of(archive: &Archive, segment: &Segment) -> String {
    format!("{}/{}", archive.files, segment.path())
}

/// Facts about an archive that its listing does not show. Only its archiver has any.
#[derive(Debug, Default)]
pub struct Known {
    /// The last index of each shard that was archived before the inspection.
    pub stored: Vec<u64>,
    /// The files that a verification found damaged.
    pub damaged: Names,
    /// The largest size that each segment has had, by its hash. Inspections keep only those that they list.
    pub sizes: BTreeMap<[u8; 16], u64>,
}

impl Known {
    fn note_sizes(&mut self, archive: &Archive) {
        let largest = |it: &Segment| it.bytes.max(self.sizes.get(&it.hash).copied().unwrap_or(0));
        self.sizes = archive.all().map(|segment| (segment.hash, largest(segment))).collect();
    }

    fn is_damaged(&self, archive: &Archive, segment: &Segment) -> bool {
        let has_no_entry = segment.bytes <= MAGIC.len() as u64;
        let has_shrunk = self.sizes.get(&segment.hash).is_some_and(|&bytes| segment.bytes < bytes);
        has_no_entry || has_shrunk || self.damaged.contains(&name_of(archive, segment))
    }
}

/// Reason why a restore would not reach the present. A new backup mends each.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("there is no backup of this cluster to replay the log on")]
    NoBackup,
    #[error("a file of the newest backup, {0}, is missing or damaged")]
    Damaged(String),
    #[error("the log archive of shard {0} has a gap after the newest backup")]
    Gap(u32),
}

#[derive(Clone, Debug, Default)]
pub struct Inspection {
    pub fault: Option<Fault>,
    /// Name and start of the history's backups, oldest first.
    pub backups: Vec<(String, Timestamp)>,
    /// Start of the newest backup that is being written, or broke off.
    pub unfinished: Option<Timestamp>,
    /// Indexes of the newest intact backup, by shard.
    pub indexes: Vec<u64>,
    /// The files restore every shard up to this time; 0 if they restore nothing.
    pub until_ms: u64,
    /// True if entries that are archived from now on can be restored too.
    pub is_continuous: bool,
    pub has_archive: bool,
    /// True if segments follow the newest intact backup.
    pub replays_log: bool,
    /// True if the archiver's keys differ from those of that backup, or of the segments since.
    pub has_new_recipients: bool,
    /// True if one of the archiver's keys does not restore the latest state by itself. A new backup mends it.
    pub needs_earlier_key: bool,
    /// See [`Catalog::is_contested`].
    pub is_contested: bool,
}

impl Inspection {
    pub async fn of(location: &Location, history: &str, known: &mut Known) -> anyhow::Result<Self> {
        let first = Box::pin(Self::look(location, history, known)).await?;
        if first.fault.is_none() {
            return Ok(first);
        }
        Box::pin(Self::look(location, history, known)).await
    }

    async fn look(location: &Location, history: &str, known: &mut Known) -> anyhow::Result<Self> {
        let catalog = Catalog::of_backups(location).await?;
        let mut found = Self {
            backups: catalog
                .bases(history)
                .map(|it| (it.name.clone(), it.manifest.began))
                .collect(),
            unfinished: catalog.unfinished.iter().filter_map(|it| catalog::time_of(it)).max(),
            is_contested: catalog.lineage.get(history).is_some_and(|it| catalog.is_contested(it)),
            ..Self::default()
        };
        for backup in catalog.bases(history).rev() {
            if !known.damaged.contains(&backup.name) && backup.lacking_file().await?.is_none() {
                found.indexes = backup.manifest.shards.iter().map(|it| it.index).collect();
                let archive = Archive::read_from(location, history, &found.indexes).await?;
                found.follow(&archive, time::to_ms(backup.manifest.began), known);

                let recipients = ArchiveRecipients::read(&archive.files).await?;
                found.has_new_recipients = recipients.have_changed_since(&backup.manifest);
                found.needs_earlier_key = recipients.need_earlier_key(&backup.manifest);
                return Ok(found);
            }
            found.fault.get_or_insert_with(|| Fault::Damaged(backup.name.clone()));
        }

        known.sizes.clear();
        found.fault.get_or_insert(Fault::NoBackup);
        Ok(found)
    }

    /// Follows each shard's log from the backup on.
    pub fn follow(&mut self, archive: &Archive, began_ms: u64, known: &mut Known) {
        known.note_sizes(archive);

        (self.until_ms, self.is_continuous) = (u64::MAX, true);
        self.has_archive = !archive.covered.is_empty();
        for (shard, &index) in (0..).zip(&self.indexes) {
            let chain = archive.chain(shard, index);
            self.replays_log |= !chain.segments.is_empty();
            let damage = chain.segments.iter().position(|it| known.is_damaged(archive, it));
            let before = |at: usize| chain.segments[..at].last().map_or(0, |it| it.until_ms);
            self.until_ms = self.until_ms.min(damage.map_or(chain.until_ms, before).max(began_ms));
            let is_short =
                known.stored.get(shard as usize).is_some_and(|&stored| chain.last < stored);
            if damage.is_some() || chain.gap.is_some() || is_short {
                self.is_continuous = false;
                self.fault.get_or_insert(Fault::Gap(shard));
            }
        }
    }
}

/// Inspects a location without an archiver, for `rowctl doctor`.
pub async fn restorable(place: &Path, map: &v1::ClusterMap) -> anyhow::Result<Restorable> {
    let location = Location::open_with(place, Retry::BRIEF)?;
    let look = Box::pin(async {
        let (catalog, history) = member::identify(&location, map, Purpose::Archive).await?;
        let found = Inspection::of(&location, &history.name, &mut Known::default()).await?;
        // The location need not know this history yet.
        anyhow::Ok(Inspection { is_contested: catalog.is_contested(&history), ..found })
    });
    let found =
        tokio::time::timeout(DOCTOR_WAIT_MAX, look).await.context("no answer came in time")??;
    let may_be_idle = found.is_continuous && found.has_archive && location.dir().is_none();
    Ok(Restorable {
        location: location.to_string(),
        until_ms: found.until_ms,
        idle_ms_max: if may_be_idle { IDLE_INTERVAL_MS } else { 0 },
        is_broken: found.fault.is_some(),
        is_contested: found.is_contested,
        needs_earlier_key: found.needs_earlier_key && found.replays_log,
    })
}
