//! Finds out what a location would restore now, from its manifests and listings. It reads no data, and needs no key.
//!
//! The code handles these failures:
//! - A person or a lifecycle rule deletes a backup, or one of its files: an earlier backup counts, if there is one.
//! - Segments are deleted, even the last ones with `covered`: the archiver knows how far it has written.
//! - A file has its size but other bytes: only a verification sees that, and passes the name in.
//! - Another process prunes or merges meanwhile: a fault counts only if a second look finds one too.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use jiff::Timestamp;
use rowlock_location::{Location, Retry};
use rowlock_proto::v1;

use super::{Archive, IDLE_INTERVAL_MS, Segment};
use crate::admin::diagnosis::facts::Restorable;
use crate::backup::catalog::{self, Catalog};
use crate::backup::{lineage, time};

const DOCTOR_WAIT_MAX: Duration = Duration::from_secs(60);

/// Names of backups, and of segments as [`name_of`] gives them.
pub(crate) type Names = BTreeSet<String>;

pub(crate) fn name_of(archive: &Archive, segment: &Segment) -> String {
    format!("{}/{}", archive.files, segment.path())
}

/// Reason why a restore would not reach the present. A new backup mends each.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    #[error("there is no backup of this cluster to replay the log on")]
    NoBackup,
    #[error("a file of the newest backup, {0}, is missing or damaged")]
    Damaged(String),
    #[error("the log archive of shard {0} has a gap after the newest backup")]
    Gap(u32),
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Inspection {
    pub(crate) fault: Option<Fault>,
    /// Name and start of the history's backups, oldest first.
    pub(crate) backups: Vec<(String, Timestamp)>,
    /// Start of the newest backup that is being written, or broke off.
    pub(crate) unfinished: Option<Timestamp>,
    /// Indexes of the newest intact backup, by shard.
    pub(super) indexes: Vec<u64>,
    /// The files restore every shard up to this time; 0 if they restore nothing.
    pub(crate) until_ms: u64,
    /// True if entries that are archived from now on can be restored too.
    pub(crate) is_continuous: bool,
    has_archive: bool,
}

impl Inspection {
    /// `stored` has the last index of each shard that was archived before the call, as far as the caller knows.
    pub(crate) async fn of(
        location: &Location,
        history: &str,
        stored: &[u64],
        damaged: &Names,
    ) -> anyhow::Result<Self> {
        let look = || Box::pin(Self::look(location, history, stored, damaged));
        let first = look().await?;
        if first.fault.is_none() { Ok(first) } else { look().await }
    }

    async fn look(
        location: &Location,
        history: &str,
        stored: &[u64],
        damaged: &Names,
    ) -> anyhow::Result<Self> {
        let catalog = Catalog::of_backups(location).await?;
        let mut found = Self {
            backups: catalog
                .bases(history)
                .map(|it| (it.name.clone(), it.manifest.began))
                .collect(),
            unfinished: catalog.unfinished.iter().filter_map(|it| catalog::time_of(it)).max(),
            ..Self::default()
        };
        for backup in catalog.bases(history).rev() {
            if !damaged.contains(&backup.name) && backup.lacking_file().await?.is_none() {
                found.indexes = backup.manifest.shards.iter().map(|it| it.index).collect();
                let archive = Archive::read_from(location, history, &found.indexes).await?;
                found.follow(&archive, time::to_ms(backup.manifest.began), stored, damaged);
                return Ok(found);
            }
            found.fault.get_or_insert_with(|| Fault::Damaged(backup.name.clone()));
        }
        found.fault.get_or_insert(Fault::NoBackup);
        Ok(found)
    }

    /// Follows each shard's log from the backup on.
    fn follow(&mut self, archive: &Archive, began_ms: u64, stored: &[u64], damaged: &Names) {
        (self.until_ms, self.is_continuous) = (u64::MAX, true);
        self.has_archive = !archive.covered.is_empty();
        for (shard, &index) in (0..).zip(&self.indexes) {
            let chain = archive.chain(shard, index);
            let damage =
                chain.segments.iter().position(|it| damaged.contains(&name_of(archive, it)));
            let before = |at: usize| chain.segments[..at].last().map_or(0, |it| it.until_ms);
            self.until_ms = self.until_ms.min(damage.map_or(chain.until_ms, before).max(began_ms));
            let is_short = stored.get(shard as usize).is_some_and(|&stored| chain.last < stored);
            if damage.is_some() || chain.gap.is_some() || is_short {
                self.is_continuous = false;
                self.fault.get_or_insert(Fault::Gap(shard));
            }
        }
    }
}

/// Inspects a location without an archiver, for `rowctl doctor`.
pub(crate) async fn restorable(place: &Path, map: &v1::ClusterMap) -> anyhow::Result<Restorable> {
    let location = Location::open_with(place, Retry::BRIEF)?;
    let look = Box::pin(async {
        let history = lineage::history_of(&location, map).await?;
        Inspection::of(&location, &history, &[], &Names::new()).await
    });
    let found =
        tokio::time::timeout(DOCTOR_WAIT_MAX, look).await.context("no answer came in time")??;
    let may_be_idle = found.is_continuous && found.has_archive && location.dir().is_none();
    Ok(Restorable {
        location: location.to_string(),
        until_ms: found.until_ms,
        idle_ms_max: if may_be_idle { IDLE_INTERVAL_MS } else { 0 },
        is_broken: found.fault.is_some(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the restorable time after a backup at index 10 and time 100. An entry takes 10 ms.
    async fn until(
        segments: &[(u64, u64)],
        stored: u64,
        damaged: Option<usize>,
    ) -> (u64, Option<Fault>) {
        let mut archive = Archive::covered_only(&Location::in_memory(), "a").await.unwrap();
        let segment = |&(first, last): &(u64, u64)| Segment {
            shard: 0,
            first,
            last,
            until_ms: last * 10,
            hash: [0; 16],
            is_encrypted: false,
            bytes: 1,
        };
        archive.segments.insert(0, segments.iter().map(segment).collect());
        let damaged = Names::from_iter(damaged.map(|at| name_of(&archive, &archive.of(0)[at])));
        let mut found = Inspection { indexes: vec![10], ..Inspection::default() };
        found.follow(&archive, 100, &[stored], &damaged);
        assert_eq!(found.is_continuous, found.fault.is_none());
        (found.until_ms, found.fault)
    }

    #[tokio::test]
    async fn restorable_time_ends_before_the_first_missing_or_damaged_segment() {
        let gap = |ms| (ms, Some(Fault::Gap(0)));
        let all = [(1, 8), (9, 20), (21, 30)];
        assert_eq!(until(&[], 7, None).await, (100, None));
        assert_eq!(until(&all, 30, Some(0)).await, (300, None));
        assert_eq!(until(&all, 30, Some(1)).await, gap(100));
        assert_eq!(until(&all, 30, Some(2)).await, gap(200));
        assert_eq!(until(&all[..2], 30, None).await, gap(200));
        assert_eq!(until(&all[2..], 0, None).await, gap(100));
    }
}
