//! Decides for each shard where a restore takes it from, and where it ends.
//!
//! Backups and the archive have committed entries. A survivor has its whole log, whose end may be uncommitted. The code
//! handles these cases:
//! - One shard has stopped while the others sold: each is replayed to its own end.
//! - A survivor was behind the archive, or the archiver behind a survivor: the longer log wins.
//! - A survivor was a deposed leader, whose longer log lacks committed entries: it loses, since it ends in an earlier
//!   term than the archive. Only a segment's contents tell that, so a listing without the key is an estimate.
//! - The archive has a gap: the shard ends there unless a survivor gets further, and the rest counts as left behind.

use anyhow::Context as _;
use jiff::Timestamp;
use prost::Message as _;
use rowlock_cluster_base::reporter::Reporter;
use rowlock_cluster_base::table::{row, table};
use rowlock_proto::v1;
use serde::{Deserialize, Serialize};

use crate::catalog::{Backup, Catalog, Reach};
use crate::keys::Identities;
use crate::log_archive::{Archive, Gap, Segment};
use crate::{Manifest, Shard, time};

/// The place of a shard's last restored entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Source {
    Backup,
    Archive,
    Survivor,
}

/// The end of a shard in a restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardEnd {
    pub shard: u32,
    pub source: Source,
    pub index: u64,
    /// Writes that were acknowledged after this time may be missing.
    pub until: Timestamp,
    /// Number of log entries from `index` to the last one that the location knows of.
    pub left_behind: u64,
    /// Segments that were not read may show that the shard ends earlier.
    pub estimated: bool,
}

impl ShardEnd {
    /// Returns the end of a shard that is restored from its file alone.
    pub fn of(manifest: &Manifest, shard: &Shard) -> Self {
        Self {
            shard: shard.shard,
            source: if manifest.is_committed() { Source::Backup } else { Source::Survivor },
            index: shard.index,
            until: manifest.moment_of(shard.shard),
            left_behind: 0,
            estimated: false,
        }
    }

    pub(crate) fn note_left_behind(ends: &[Self], reporter: Reporter) {
        let behind = ends.iter().filter(|it| it.left_behind > 0);
        let counts: Vec<_> =
            behind.map(|it| format!("{} of shard {}", it.left_behind, it.shard)).collect();
        if !counts.is_empty() {
            reporter.note(&format!("later log entries are left behind: {}", counts.join(", ")));
        }
    }

    /// Formats the ends of all shards for a terminal.
    pub fn table(ends: &[Self]) -> String {
        let rows = ends.iter().map(|it| {
            let source = match it.source {
                Source::Backup => "backup",
                Source::Archive => "archive",
                Source::Survivor => "survivor",
            };
            let index = format!("{}{}", if it.estimated { "at most " } else { "" }, it.index);
            row![it.shard, time::shown(it.until), index, source, it.left_behind]
        });
        table(&["SHARD", "ENDS AT", "INDEX", "FROM", "ENTRIES LEFT BEHIND"], rows)
    }
}

/// The last entry of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogId {
    pub term: u64,
    /// Of two leaders in one term, the greater one is the later. Only segments and survivors tell it.
    pub leader: Option<u64>,
    pub index: u64,
}

impl LogId {
    fn of(backup: &Backup, file: &Shard) -> Self {
        let leader = backup.manifest.report_of(file.shard).and_then(|it| it.leader);
        Self { term: file.term, leader, index: file.index }
    }

    /// Reads the head of an entry, as `rowlock_raft_store::raft_bytes` writes it.
    fn of_entry(entry: &[u8]) -> Option<Self> {
        let [term, leader, index] = entry.as_chunks().0.first_chunk()?.map(u64::from_be_bytes);
        Some(Self { term, leader: Some(leader), index })
    }

    /// Returns true if this log has every committed entry of the other one, by the rule of Raft's elections.
    pub fn includes(self, other: Self) -> bool {
        self.compare_leaders(other).then(self.index.cmp(&other.index)).is_ge()
    }

    /// Tells whose leader is the later one. If either is unknown, only the terms count.
    pub(crate) fn compare_leaders(self, other: Self) -> std::cmp::Ordering {
        let (own, others) = self.leader.zip(other.leader).unwrap_or_default();
        (self.term, own).cmp(&(other.term, others))
    }
}

/// The material of a restore.
#[derive(Debug)]
pub struct Choice<'a> {
    /// The backup that the log is replayed on.
    pub reach: Reach<'a>,
    /// `None`: each shard gets the most that exists.
    pub at: Option<Timestamp>,
    pub(crate) archive: Option<&'a Archive>,
    /// All backups of the same history.
    related: Vec<&'a Backup>,
}

/// The material of one shard.
#[derive(Debug)]
pub struct ShardPlan<'a> {
    pub backup: &'a Backup,
    pub file: &'a Shard,
    pub segments: &'a [&'a Segment],
    /// The gap that ends the shard early.
    pub gap: Option<&'a Gap>,
    pub end: ShardEnd,
}

impl ShardPlan<'_> {
    pub(crate) fn bytes(&self) -> u64 {
        self.file.bytes + self.segments.iter().map(|it| it.bytes).sum::<u64>()
    }

    /// Returns the bytes that a progress bar counts: for reading, decrypting and replaying.
    pub(crate) fn work_bytes(&self) -> u64 {
        2 * self.bytes() + u64::from(self.backup.manifest.is_encrypted()) * self.file.bytes
    }
}

impl<'a> Choice<'a> {
    /// Chooses a backup without any log.
    pub const fn only(backup: &'a Backup) -> Self {
        Self {
            reach: Reach { backup, chains: Vec::new() },
            at: None,
            archive: None,
            related: Vec::new(),
        }
    }

    pub(super) fn new(catalog: &'a Catalog, reach: Reach<'a>, at: Option<Timestamp>) -> Self {
        let history = &reach.backup.history;
        Self {
            archive: catalog.archives.get(history),
            related: catalog.backups_of(history),
            reach,
            at,
        }
    }

    /// Chooses the most that exists of a backup's history.
    pub(crate) fn most(catalog: &'a Catalog, backup: &'a Backup) -> Self {
        let entries = |it: &&Backup| {
            it.manifest.shards.iter().map(|shard| u128::from(shard.index)).sum::<u128>()
        };
        let base = catalog.bases(&backup.history).max_by_key(entries).unwrap_or(backup);
        Self::new(catalog, catalog.reach(base), None)
    }

    /// Returns the ends as far as manifests and file names tell them.
    pub fn ends(&self) -> Vec<ShardEnd> {
        self.estimates().map(|plan| plan.end).collect()
    }

    pub fn estimates(&self) -> impl Iterator<Item = ShardPlan<'_>> {
        self.reach.backup.manifest.shards.iter().map(|file| self.plan(file, None))
    }

    /// Reads the last segment of each shard for which a survivor competes with the archive.
    pub async fn plans(&self, keys: &Identities) -> anyhow::Result<Vec<ShardPlan<'_>>> {
        let mut plans = Vec::new();
        for file in &self.reach.backup.manifest.shards {
            let mut plan = self.plan(file, None);
            if plan.end.source == Source::Survivor && plan.end.estimated {
                plan = self.plan(file, Some(self.last_entry(&self.replayed(file), keys).await?));
            }
            plans.push(plan);
        }
        Ok(plans)
    }

    pub(crate) async fn last_entry(
        &self,
        plan: &ShardPlan<'_>,
        keys: &Identities,
    ) -> anyhow::Result<LogId> {
        let Some((archive, segment)) = self.archive.zip(plan.segments.last()) else {
            return Ok(LogId::of(plan.backup, plan.file));
        };
        let part =
            v1::LogPart::decode(&*archive.parts(segment, keys).await?.pop().unwrap_or_default())?;
        let last = part.entries.last().and_then(|entry| LogId::of_entry(entry));
        last.with_context(|| {
            format!("{} has an unknown format: use a newer rowctl", segment.path())
        })
    }

    /// Returns the plan without survivors.
    fn replayed(&self, file: &'a Shard) -> ShardPlan<'_> {
        let backup = self.reach.backup;
        let end = ShardEnd::of(&backup.manifest, file);
        let mut plan = ShardPlan { backup, file, segments: &[], gap: None, end };
        if let Some(chain) = self.reach.chains.get(file.shard as usize) {
            let until = time::from_ms(chain.until_ms).max(plan.end.until);
            plan.end.until = self.at.map_or(until, |at| at.min(until));
            plan.segments = chain.needed_for(self.at.map_or(u64::MAX, time::to_ms));
            plan.gap = chain.gap.as_ref().filter(|_| self.at != Some(plan.end.until));
        }
        if let Some(last) = plan.segments.last() {
            (plan.end.source, plan.end.index) = (Source::Archive, last.last);
            plan.end.estimated = self.at.is_some();
        }
        plan
    }

    /// `archived` is the last entry of the replay, if its segment was read.
    fn plan(&self, file: &'a Shard, archived: Option<LogId>) -> ShardPlan<'_> {
        let (mut plan, number) = (self.replayed(file), file.shard as usize);
        let last = archived.unwrap_or_else(|| LogId::of(plan.backup, file));
        let others =
            self.related.iter().filter_map(|&it| Some((it, it.manifest.shards.get(number)?)));
        // A survivor's log may end in entries that were never committed, so its length alone says nothing.
        let index_min = if plan.end.source == Source::Survivor { 0 } else { plan.end.index };
        let ahead = others
            .filter(|(backup, it)| it.index >= index_min && LogId::of(backup, it).includes(last));
        let is_in_time =
            |it: &Shard| self.at.is_none_or(|at| plan.end.until < at && it.clock <= at);
        let survivors =
            ahead.clone().filter(|(backup, it)| !backup.manifest.is_committed() && is_in_time(it));
        let best = survivors.max_by_key(|(backup, it)| LogId::of(backup, it));
        let archive_end = self.archive.map_or(0, |archive| {
            let stored = archive.segments.get(&file.shard).into_iter().flatten().map(|it| it.last);
            stored.chain(archive.covered.get(number).map(|it| it.index)).max().unwrap_or(0)
        });
        if let Some((backup, file)) = best {
            let mut end = ShardEnd::of(&backup.manifest, file);
            end.until = end.until.max(plan.end.until).min(self.at.unwrap_or(Timestamp::MAX));
            end.estimated = archived.is_none() && !plan.segments.is_empty();
            let gap = plan.gap.filter(|_| file.index < archive_end);
            plan = ShardPlan { backup, file, segments: &[], gap, end };
        }
        let furthest = ahead.map(|(_, it)| (it.term, it.index)).max().map_or(0, |(_, index)| index);
        plan.end.left_behind = archive_end.max(furthest).saturating_sub(plan.end.index);
        plan
    }
}
