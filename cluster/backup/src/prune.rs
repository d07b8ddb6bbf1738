//! Retention: deletes old backups, and the archived entries that only they needed.
//!
//! Invariants:
//! - The newest backup of each history stays, unless a recorded successor has replaced it or it is abandoned. So does
//!   every entry after a backup that stays.
//! - While a history's newest backup is a survivor's and stays, so does its newest ordinary one: the survivor may have
//!   been behind, and the log archive continues ordinary backups only.
//! - A damaged backup displaces nothing: the newest intact one stays too. Its hashes are checked before any backup goes.
//! - While a take-over follows an archive, the segments of the last two days stay. It may have been given up, so older
//!   ones don't.
//! - Only files that a manifest or the name of a segment describes are deleted, backups that broke off, and the
//!   archives of clusters that have ended.
//! - Backups go before their entries, so a run that is interrupted leaves no backup without its log.

use std::collections::BTreeSet;
use std::io::sink;
use std::path::Path;

use indicatif::ProgressBar;
use jiff::{SignedDuration, Timestamp};
use rowlock_location::Location;
use serde::Serialize;

use super::api_files::Pruning;
use super::catalog::{self, Backup, Catalog, UNFINISHED_AGE};
use super::lineage::{State, cluster_of};
use super::log_archive::{Archive, Segment};
use super::{MANIFEST, SUMS, source, time};

/// A backup stays if either rule keeps it.
#[derive(Clone, Copy, Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub struct Policy {
    /// Keep the backups of the last N days.
    #[arg(long, value_name = "N")]
    pub keep_days: Option<u16>,
    /// Keep the newest N backups.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_last: Option<u32>,
}

/// The files to delete.
#[derive(Debug)]
pub struct Deletions<'a> {
    catalog: &'a Catalog,
    kept: Vec<&'a Backup>,
    branches: Vec<String>,
    backups: Vec<&'a Backup>,
    unfinished: Vec<&'a String>,
    /// Each with true if nothing of the archive remains.
    segments: Vec<(&'a Archive, Vec<&'a Segment>, bool)>,
}

#[derive(Debug, Serialize)]
pub struct Summary {
    pub kept: Vec<String>,
    /// Histories whose newest backup is kept although the policy would delete it.
    pub kept_branches: Vec<String>,
    pub deleted: Vec<String>,
    pub segments_deleted: usize,
    pub bytes_deleted: u64,
}

/// Returns the backups in the order in which they expire, so that an empty or sealed cluster's crowd out no others.
fn ranked(catalog: &Catalog) -> Vec<&Backup> {
    let mut ranked = Vec::new();
    for history in &catalog.lineage.histories {
        let rank = match catalog.state(history) {
            State::Branch if history.identity.is_sealed => State::Replaced,
            state => state.min(State::Branch),
        };
        ranked.extend(catalog.backups_of(&history.name).into_iter().map(|backup| (rank, backup)));
    }
    ranked.sort_by_key(|(rank, backup)| (*rank, backup.manifest.began));
    ranked.into_iter().map(|(_, backup)| backup).collect()
}

impl<'a> Deletions<'a> {
    pub fn of(catalog: &'a Catalog, policy: Policy, now: Timestamp) -> Self {
        let age = |time| now.duration_since(time);
        let age_max = policy.keep_days.map(|days| SignedDuration::from_hours(24 * i64::from(days)));
        let is_recent = |time| age_max.is_some_and(|age_max| age(time) <= age_max);
        let ranked = ranked(catalog);
        let last = ranked.iter().rev().take(policy.keep_last.unwrap_or(1) as usize).copied();
        let young: Vec<_> =
            last.chain(catalog.backups.iter().filter(|it| is_recent(it.manifest.began))).collect();
        let (mut needed, mut branches) = (young.clone(), Vec::new());
        for history in &catalog.lineage.histories {
            let Some(newest) = catalog.newest_of(&history.name) else { continue };
            let is_young = young.iter().any(|it| it.history == history.name);
            if !is_young && catalog.may_expire(history) {
                continue;
            }
            branches.extend((!is_young).then(|| history.name.clone()));
            needed.push(newest);
            match catalog.bases(&history.name).rfind(|it| it.damage.is_none()) {
                Some(intact) => needed.push(intact),
                // The store may have failed to read them, and each may have a shard that the others lack.
                None => needed.extend(catalog.bases(&history.name)),
            }
        }
        // In a folder with several histories, a release's backups are all that tells their segments apart.
        let is_shared = |cluster: &str| {
            catalog.archives.contains_key(cluster)
                && !catalog.sharing(cluster).is_empty()
                && needed.iter().any(|it| it.manifest.cluster == cluster)
        };
        let (kept, backups): (Vec<&Backup>, Vec<&Backup>) =
            catalog.backups.iter().partition(|backup| {
                let Backup { name, manifest, .. } = backup;
                needed.iter().any(|it| it.name == *name)
                    || (manifest.lineage.is_none() && is_shared(&manifest.cluster))
            });

        // A cluster without a backup may be making its first, which then is newer than all that are kept.
        let is_over = |until_ms| {
            let until = time::from_ms(until_ms);
            let is_before_kept =
                young.iter().map(|it| it.manifest.began).min().map(|oldest| until < oldest);
            !is_recent(until) && is_before_kept.unwrap_or_else(|| age(until) > UNFINISHED_AGE)
        };
        // A backup whose manifest can't be read may need any entry.
        let archives = catalog.archives.values().filter(|_| catalog.unreadable.is_empty());
        let is_in_shared = |archive: &Archive| {
            let cluster = cluster_of(&archive.cluster);
            is_shared(cluster) && archive.files.to_string().ends_with(cluster)
        };
        let segments = archives.filter(|it| !is_in_shared(it)).map(|archive| {
            let own: Vec<_> = kept.iter().filter(|it| it.history == archive.cluster).collect();
            let is_followed =
                catalog.lineage.get(&archive.cluster).is_some_and(|it| it.is_followed);
            let is_useless = |segment: &&Segment| match own.is_empty() {
                true => is_over(segment.until_ms),
                false if is_followed && age(time::from_ms(segment.until_ms)) <= UNFINISHED_AGE => {
                    false
                }
                false => own.iter().all(|it| it.index_of(segment.shard) >= Some(segment.last)),
            };
            let is_gone = own.is_empty() && is_over(archive.end_ms());
            (archive, archive.all().filter(is_useless).collect(), is_gone)
        });
        let broke_off =
            |name: &&String| catalog::time_of(name).is_some_and(|it| age(it) > UNFINISHED_AGE);
        let unfinished = catalog.unfinished.iter().filter(broke_off).collect();
        let segments = segments.collect();
        Self { catalog, kept, branches, backups, unfinished, segments }
    }

    pub fn summary(&self) -> Summary {
        let segments = || self.segments.iter().flat_map(|(_, segments, _)| segments);
        let deleted = self.backups.iter().map(|it| &it.name).chain(self.unfinished.iter().copied());
        let sizes = self.backups.iter().map(|backup| backup.manifest.bytes());
        Summary {
            kept: self.kept.iter().map(|it| it.name.clone()).collect(),
            kept_branches: self.branches.clone(),
            deleted: deleted.cloned().collect(),
            segments_deleted: segments().count(),
            bytes_deleted: sizes.chain(segments().map(|segment| segment.bytes)).sum(),
        }
    }

    pub async fn carry_out(&self) -> anyhow::Result<()> {
        for Backup { files, manifest, .. } in &self.backups {
            // The manifest goes late: it tells the next run which files are left.
            files.delete(manifest.shards.iter().map(|shard| shard.file.clone())).await?;
            files.delete([MANIFEST.to_owned()]).await?;
            files.delete([SUMS.to_owned()]).await?;
        }
        for name in &self.unfinished {
            self.catalog.location.folder(name)?.delete_all().await?;
        }
        for (archive, segments, is_gone) in &self.segments {
            archive.files.delete(segments.iter().map(|segment| segment.path())).await?;
            if *is_gone {
                archive.files.delete_all().await?;
            }
        }
        Ok(())
    }
}

#[derive(Debug, Serialize)]
pub struct Pruned {
    pub dry_run: bool,
    #[serde(flatten)]
    pub summary: Summary,
    pub problems: Vec<String>,
}

/// Deletes what `policy` does not keep. A dry run only lists it.
pub async fn prune(location: &Path, policy: Policy, dry_run: bool) -> anyhow::Result<Pruned> {
    let (mut catalog, now) = (Catalog::read(&Location::open(location)?).await?, Timestamp::now());
    catalog.check_sizes().await?;
    if !Deletions::of(&catalog, policy, now).backups.is_empty() {
        Box::pin(check_newest(&mut catalog)).await;
    }
    let deletions = Deletions::of(&catalog, policy, now);
    let mut summary = deletions.summary();
    let api_files = Pruning::of(&catalog, &summary.deleted, now).await?;
    summary.bytes_deleted += api_files.bytes;
    if !dry_run {
        api_files.carry_out().await?;
        deletions.carry_out().await?;
    }
    let problems = catalog.unreadable.iter().cloned().chain(catalog.damage()).collect();
    Ok(Pruned { dry_run, summary, problems })
}

/// Compares each history's backups with their hashes, from the newest to the first intact ordinary one.
async fn check_newest(catalog: &mut Catalog) {
    let (mut safe, progress) = (BTreeSet::new(), ProgressBar::hidden());
    for backup in catalog.backups.iter_mut().rev().filter(|it| it.damage.is_none()) {
        if safe.contains(&backup.history) {
            continue;
        }
        for shard in &backup.manifest.shards {
            if let Err(error) = source::download(backup, shard, &mut sink(), &progress).await {
                backup.damage = Some(format!("{error:#}"));
                break;
            }
        }
        if backup.damage.is_none() && backup.manifest.is_committed() {
            safe.insert(backup.history.clone());
        }
    }
}
