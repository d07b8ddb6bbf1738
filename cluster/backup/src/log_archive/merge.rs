//! Merges old segments into one for each hour: reads them, writes their replacement, reads that back, and deletes them.
//!
//! A segment is deleted only if its very bytes were just read from another file of the archive. The code handles these
//! failures:
//! - This process dies before the write: nothing has changed. After it: segments overlap, as they may, and the next run
//!   reads the replacement and deletes what is in it.
//! - A segment is damaged: it is reported, and its group stays as it is.
//! - The replacement arrives damaged: the originals stay, a restore takes those, and the next run writes it again.
//! - The location refuses to delete, as under a retention lock: the shard's run ends, so that copies do not pile up.
//! - Another process merges too: it writes the same file, or a segment is gone and its group is skipped.
//! - `prune` runs meanwhile: the group is skipped, or the next `prune` deletes the replacement. None reaches from
//!   before a backup to after it, so old entries expire as early as they would have.
//! - A restore has listed a segment that is then deleted: it finds it in the replacement (`contents.rs`).
//! - A listing misses both the originals and the replacement: a shard's last segment is never merged, so that shows as a
//!   gap, and the listing is repeated.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use jiff::Timestamp;
use rowlock_location::Location;
use serde::Serialize;

use super::merged::{self, File};
use super::{Archive, Segment};
use crate::catalog::Catalog;
use crate::time;

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// Limit of the members of one segment. A restore has many segments in memory.
const MERGED_BYTES_MAX: u64 = 8 << 20;
const READS_IN_FLIGHT: usize = 16;

#[derive(Debug, Default, Serialize)]
pub struct Merged {
    pub segments_written: usize,
    pub segments_deleted: usize,
    pub problems: BTreeSet<String>,
}

/// Merges the segments of all archives in a location that are older than `age_ms`.
pub async fn merge(place: &Path, age_ms: u64, progress: &ProgressBar) -> anyhow::Result<Merged> {
    let catalog = Catalog::read(&Location::open(place)?).await?;
    let before_ms = time::to_ms(Timestamp::now()).saturating_sub(age_ms);
    let mut merged = Merged::default();
    for archive in catalog.archives.values() {
        merged.archive(&catalog, archive, before_ms, progress).await;
    }
    Ok(merged)
}

/// Merges one archive now and every hour.
pub(super) async fn keep_merging(location: &Location, history: &str, has_failed: impl Fn(bool)) {
    loop {
        let merged = merge_past_hours(location, history, time::to_ms(Timestamp::now())).await;
        let problems = merged.map_or_else(|error| [format!("{error:#}")].into(), |it| it.problems);
        has_failed(!problems.is_empty());
        for problem in problems {
            tracing::warn!(problem, "could not merge old log segments; retrying in an hour");
        }
        tokio::time::sleep(Duration::from_millis(HOUR_MS)).await;
    }
}

/// Merges whole hours only, so that no entry is copied twice.
pub async fn merge_past_hours(
    location: &Location,
    history: &str,
    now_ms: u64,
) -> anyhow::Result<Merged> {
    let (catalog, mut merged) = (Catalog::of_backups(location).await?, Merged::default());
    let archive = Archive::read(location, history).await?;
    let before_ms = (now_ms - now_ms % HOUR_MS).saturating_sub(HOUR_MS);
    merged.archive(&catalog, &archive, before_ms, &ProgressBar::hidden()).await;
    Ok(merged)
}

impl Merged {
    pub async fn archive(
        &mut self,
        catalog: &Catalog,
        archive: &Archive,
        before_ms: u64,
        progress: &ProgressBar,
    ) {
        // Histories that a release wrote into one folder are told apart by the times in the names of their segments.
        let is_shared = |name: &str| !catalog.sharing(name).is_empty();
        let folder = archive.files.to_string();
        if folder.rsplit('/').next().is_some_and(is_shared) {
            return;
        }
        for (&shard, segments) in &archive.segments {
            let end = segments.iter().map(|it| it.last).max().unwrap_or(0);
            let old = segments.iter().filter(|it| it.until_ms < before_ms && it.last < end);
            let backups: Vec<_> =
                catalog.bases(&archive.cluster).filter_map(|it| it.index_of(shard)).collect();
            progress.set_message(format!("shard {shard}"));
            if let Err(error) =
                self.shard(archive, old.copied().collect(), &backups, progress).await
            {
                self.problems.insert(format!("{error:#}"));
            }
        }
    }

    async fn shard(
        &mut self,
        archive: &Archive,
        old: Vec<Segment>,
        backups: &[u64],
        progress: &ProgressBar,
    ) -> anyhow::Result<()> {
        let mut left: BTreeSet<Segment> = old.iter().copied().collect();
        for larger in old.iter().filter(|it| may_contain_any(it, &old)) {
            self.delete_members(archive, *larger, &mut left).await?;
        }
        let groups = groups(&left, backups);
        progress.reset();
        progress.set_length(groups.iter().map(|group| group.len() as u64).sum());
        for group in groups {
            if let Some(members) = self.read(archive, &group).await? {
                let (replacement, stored) = merged::pack(&members);
                archive.files.put(&replacement.path(), stored).await?;
                self.segments_written += 1;
                self.delete_members(archive, replacement, &mut left).await?;
            }
            progress.inc(group.len() as u64);
        }
        Ok(())
    }

    /// Reads and verifies a segment, and deletes those of `left` that are in it.
    async fn delete_members(
        &mut self,
        archive: &Archive,
        segment: Segment,
        left: &mut BTreeSet<Segment>,
    ) -> anyhow::Result<()> {
        let Some(file) = self.read(archive, &[segment]).await?.and_then(|mut it| it.pop()) else {
            left.remove(&segment);
            return Ok(());
        };
        let members = merged::unpack(file)?.into_iter().skip(1).map(|(member, _)| member);
        let paths: Vec<_> = members.filter(|it| left.remove(it)).map(|it| it.path()).collect();
        let count = paths.len();
        archive
            .files
            .delete(paths)
            .await
            .context("nothing is lost, but merging waits until old segments can be deleted")?;
        self.segments_deleted += count;
        Ok(())
    }

    /// Returns `None` if a segment is gone or damaged.
    async fn read(
        &mut self,
        archive: &Archive,
        segments: &[Segment],
    ) -> anyhow::Result<Option<Vec<File>>> {
        let reads = segments.iter().map(|it| async move { archive.files.get(&it.path()).await });
        let (mut reads, mut files) = (stream::iter(reads).buffered(READS_IN_FLIGHT), Vec::new());
        for segment in segments {
            let Some(stored) = reads.try_next().await?.flatten() else { return Ok(None) };
            if let Err(damage) = archive.check_hash(segment, &stored) {
                self.problems.insert(damage.to_string());
                return Ok(None);
            }
            files.push((*segment, stored.into()));
        }
        Ok(Some(files))
    }
}

fn may_contain_any(segment: &Segment, sorted: &[Segment]) -> bool {
    let later = &sorted[sorted.partition_point(|it| it.first < segment.first)..];
    later.iter().take_while(|it| it.first <= segment.last).any(|it| segment.may_contain(it))
}

/// Returns the segments to merge. `backups` has the last index of each backup.
fn groups(segments: &BTreeSet<Segment>, backups: &[u64]) -> Vec<Vec<Segment>> {
    let kind = |it: &Segment| {
        let needed_by = backups.iter().filter(|&&index| index < it.last).count();
        (it.until_ms / HOUR_MS, it.is_encrypted, needed_by)
    };
    let (mut groups, mut last, mut bytes) = (Vec::<Vec<Segment>>::new(), 0, 0);
    for segment in segments {
        let fits = segment.first <= last + 1 && bytes + segment.bytes <= MERGED_BYTES_MAX;
        match groups.last_mut().filter(|group| fits && kind(&group[0]) == kind(segment)) {
            Some(group) => {
                group.push(*segment);
                (last, bytes) = (segment.last.max(last), bytes + segment.bytes);
            }
            None => {
                groups.push(vec![*segment]);
                (last, bytes) = (segment.last, segment.bytes);
            }
        }
    }
    groups.retain(|group| group.len() > 1);
    groups
}
