//! The log archive: the committed entries of a cluster's shards, which continue its backups to any later time.
//!
//! ```text
//!   log-archive/CLUSTER/0003/FIRST-LAST-UNTIL-HASH.log[.age]   a segment: consecutive entries of shard 3
//!   log-archive/CLUSTER/covered                                 how far each shard is archived, even if it is idle
//!   log-archive/CLUSTER/recipients                              the public keys of the segments: see `recipients.rs`
//!   log-archive/CLUSTER/switch/                                 the records of a seal: see `switch.rs`
//! ```
//!
//! Invariants:
//! - Every file states a fact that stays true: these are the entries at these indexes, and the log up to this index is
//!   enough for any time up to that one. So two archivers need no lock: their segments overlap, and agree.
//! - A segment is never changed. Its name has all that listing, retention and the search for gaps need, and the hash
//!   of its stored bytes. Old ones are replaced by one that contains them: see `merge.rs`.
//! - `covered` is written after the segments that it speaks of, and read before they are listed.

mod contents;
pub(super) mod continuity;
pub mod follow;
pub mod inspect;
pub mod merge;
mod merged;
pub mod pending;
pub mod recipients;
pub mod service;

use std::collections::BTreeMap;
use std::fmt;

use futures_util::TryStreamExt as _;
use futures_util::future::try_join_all;
use prost::Message as _;
use rowlock_location::Location;
use rowlock_proto::v1;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::sync::Mutex;

use super::keys::{self, Recipients};
use super::time;

pub const FOLDER: &str = "log-archive";
const COVERED: &str = "covered";
/// Names sort by their first entry, so a listing must begin before a reader's position: by each of these in turn, until
/// it has the segment that continues from there.
const LOOK_BACK_ENTRIES: [u64; 4] = [100, 5_000, 250_000, u64::MAX];
/// Interval at which `covered` is written to a bucket while the cluster is idle.
pub(crate) const IDLE_INTERVAL_MS: u64 = 30 * 60 * 1_000;
/// First bytes of a segment, with the version of its format. An encoded `LogPart` follows.
const MAGIC: &[u8] = b"rowlock-log-1\n";

/// A file of entries, as its name describes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Segment {
    pub shard: u32,
    pub first: u64,
    pub last: u64,
    pub until_ms: u64,
    /// First half of the SHA-256 of the stored bytes.
    pub hash: [u8; 16],
    pub is_encrypted: bool,
    pub bytes: u64,
}

fn hash_of(stored: &[u8]) -> [u8; 16] {
    let hash = Sha256::digest(stored);
    std::array::from_fn(|at| hash[at])
}

impl Segment {
    /// Returns the segment with the entries of `part`, and its stored bytes.
    pub fn encode(part: &v1::LogPart, recipients: &Recipients) -> anyhow::Result<(Self, Vec<u8>)> {
        let stored = recipients.encode(&[MAGIC, &part.encode_to_vec()].concat())?;
        let segment = Self {
            shard: part.shard,
            first: part.first,
            last: part.first + part.entries.len() as u64 - 1,
            until_ms: part.until_ms,
            hash: hash_of(&stored),
            is_encrypted: !recipients.is_empty(),
            bytes: stored.len() as u64,
        };
        Ok((segment, stored))
    }

    /// Returns the path within the cluster's archive.
    pub fn path(&self) -> String {
        let Self { shard, first, last, until_ms, hash, .. } = self;
        let suffix = if self.is_encrypted { keys::SUFFIX } else { "" };
        format!("{shard:04}/{first:012}-{last:012}-{until_ms}-{}.log{suffix}", hex::encode(hash))
    }

    /// Returns true if, by their names, this may be a merged segment with `other` as a member.
    fn may_contain(&self, other: &Self) -> bool {
        self.shard == other.shard
            && self.first <= other.first
            && other.last <= self.last
            && other.bytes < self.bytes
    }

    fn parse(path: &str, bytes: u64) -> Option<Self> {
        let mut fields = path.split(['/', '-', '.']);
        let segment = Self {
            shard: fields.next()?.parse().ok()?,
            first: fields.next()?.parse().ok()?,
            last: fields.next()?.parse().ok()?,
            until_ms: fields.next()?.parse().ok()?,
            hash: hex::decode(fields.next()?).ok()?.try_into().ok()?,
            is_encrypted: path.ends_with(keys::SUFFIX),
            bytes,
        };
        let is_sane = segment.first <= segment.last && segment.last < u64::MAX;
        (is_sane && segment.path() == path).then_some(segment)
    }
}

/// Returns the index after sorted segments, or `None` if they have a gap from `first` on.
fn end_of(first: u64, segments: &[Segment]) -> Option<u64> {
    segments.iter().try_fold(first, |next, it| (it.first <= next).then_some(next.max(it.last + 1)))
}

/// The log of a shard up to `index` is enough to restore any time up to `until_ms`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Covered {
    pub index: u64,
    pub until_ms: u64,
    /// Identifies the entry at `index`. A stored archive may lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<u32>,
}

/// Returns the text of `covered`: a line of JSON, and a line with its SHA-256.
fn covered_text(shards: &[Covered]) -> anyhow::Result<String> {
    let json = serde_json::to_string(shards)?;
    Ok(format!("{json}\n{}\n", hex::encode(Sha256::digest(&json))))
}

fn parse_covered(text: &[u8]) -> Option<Vec<Covered>> {
    let (json, hash) = str::from_utf8(text).ok()?.trim_end().split_once('\n')?;
    (hex::encode(Sha256::digest(json)) == hash).then(|| serde_json::from_str(json).ok())?
}

/// Entries that the archive lacks, although it has later ones or had these.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Gap {
    pub cluster: String,
    pub shard: u32,
    pub first: u64,
    pub last: u64,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, shard, first, last } = self;
        write!(
            f,
            "the log archive has a gap: entries {first} to {last} of shard {shard} are missing in \
             {FOLDER}/{cluster}/{shard:04}"
        )
    }
}

/// The segments that continue a shard's log from some index, without a gap.
#[derive(Debug)]
pub struct Chain<'a> {
    pub segments: Vec<&'a Segment>,
    pub last: u64,
    pub until_ms: u64,
    /// The gap that ends the chain.
    pub gap: Option<Gap>,
}

impl<'a> Chain<'a> {
    /// Returns the segments that a restore of `at_ms` needs.
    pub fn needed_for(&self, at_ms: u64) -> &[&'a Segment] {
        let enough = self.segments.iter().position(|segment| segment.until_ms >= at_ms);
        &self.segments[..enough.map_or(self.segments.len(), |at| at + 1)]
    }
}

/// The archive of one cluster.
#[derive(Debug)]
pub struct Archive {
    /// Name of its history, which begins with the cluster id.
    pub cluster: String,
    pub files: Location,
    /// By shard, each in the order of first indexes.
    pub segments: BTreeMap<u32, Vec<Segment>>,
    /// By shard.
    pub covered: Vec<Covered>,
    /// Set if `covered` is damaged.
    pub problem: Option<String>,
    pub(super) search: Mutex<contents::Search>,
}

impl Archive {
    /// Reads `covered`, and lists no segments.
    pub async fn covered_only(location: &Location, cluster: &str) -> anyhow::Result<Self> {
        let files = location.folder(FOLDER)?.folder(cluster)?;
        let covered =
            files.get(COVERED).await?.map_or(Some(Vec::new()), |text| parse_covered(&text));
        let problem = covered.is_none().then(|| {
            format!(
                "{files}/{COVERED} is damaged, so each shard is covered only up to its last segment"
            )
        });
        let (cluster, covered) = (cluster.to_owned(), covered.unwrap_or_default());
        Ok(Self {
            cluster,
            files,
            segments: BTreeMap::new(),
            covered,
            problem,
            search: Mutex::default(),
        })
    }

    /// Lists all segments.
    pub async fn read(location: &Location, cluster: &str) -> anyhow::Result<Self> {
        let mut archive = Self::covered_only(location, cluster).await?;
        for shard in archive.files.folders().await?.iter().filter_map(|name| name.parse().ok()) {
            archive.segments.insert(shard, archive.list_shard(shard, 0).await?);
        }
        Ok(archive)
    }

    /// Lists the segments that continue each shard from its index in `passed`, and a few before them. In a bucket, the
    /// time does not depend on the length of the earlier archive.
    pub async fn read_from(
        location: &Location,
        cluster: &str,
        passed: &[u64],
    ) -> anyhow::Result<Self> {
        let mut archive = Self::covered_only(location, cluster).await?;
        let mut left: Vec<(u32, u64)> = (0..).zip(passed.iter().copied()).collect();
        for back in LOOK_BACK_ENTRIES {
            let lists = left
                .iter()
                .map(|&(shard, index)| archive.list_shard(shard, index.saturating_sub(back)));
            let lists = try_join_all(lists).await?;
            archive.segments.extend(left.iter().map(|&(shard, _)| shard).zip(lists));
            left.retain(|&(shard, index)| {
                let is_whole =
                    !archive.of(shard).is_empty() && archive.chain(shard, index).gap.is_none();
                !is_whole && index > back
            });
        }
        Ok(archive)
    }

    /// Returns the sorted segments of a shard that begin at `from` or later.
    async fn list_shard(&self, shard: u32, from: u64) -> anyhow::Result<Vec<Segment>> {
        let (folder, mut segments) = (format!("{shard:04}"), Vec::new());
        // A listing may pass the name of a merged segment before it is written, and its members after they are deleted.
        // A second one has it. In a directory, which is listed in no order, the first segments can be missed too.
        for _ in 0..2 {
            let mut listed = self.files.folder(&folder)?.files_after(&format!("{from:012}"))?;
            while let Some((name, bytes)) = listed.try_next().await? {
                segments.extend(Segment::parse(&format!("{folder}/{name}"), bytes));
            }
            segments.sort_unstable();
            segments.dedup();
            if self.files.dir().is_none()
                && segments.first().is_none_or(|it| end_of(it.first, &segments).is_some())
            {
                break;
            }
        }
        Ok(segments)
    }

    pub fn all(&self) -> impl Iterator<Item = &Segment> {
        self.segments.values().flatten()
    }

    pub fn of(&self, shard: u32) -> &[Segment] {
        self.segments.get(&shard).map_or(&[], Vec::as_slice)
    }

    /// Returns true if the last segment of some shard is encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.segments.values().filter_map(|it| it.last()).any(|segment| segment.is_encrypted)
    }

    /// Returns the latest time that the archive knows of.
    pub fn end_ms(&self) -> u64 {
        let covered = self.covered.iter().map(|it| it.until_ms);
        self.all().map(|segment| segment.until_ms).chain(covered).max().unwrap_or(0)
    }

    /// Explains why a time soon after the end of an archive in a bucket may be missing, although its archiver ran.
    pub fn idle_note(&self, at_ms: u64) -> Option<String> {
        let end_ms = self.end_ms();
        let is_soon_after = end_ms < at_ms && at_ms <= end_ms + IDLE_INTERVAL_MS;
        (is_soon_after && self.files.dir().is_none()).then(|| {
            format!(
                "nothing was archived after {}. The archiver stopped or is behind, or the cluster was idle, which \
                 is recorded every {} minutes. If it was idle, a restore without --at gives the same state. If it \
                 still runs, `rowctl backup archive --once` extends the archive to now",
                time::shown(time::from_ms(end_ms)),
                IDLE_INTERVAL_MS / 60_000
            )
        })
    }

    /// Follows the log of a shard from the entry after `index`.
    pub fn chain(&self, shard: u32, index: u64) -> Chain<'_> {
        let mut chain = Chain { segments: Vec::new(), last: index, until_ms: 0, gap: None };
        let mut missing_until = None;
        for segment in self.of(shard) {
            if segment.first > chain.last + 1 {
                missing_until = Some(segment.first - 1);
                break;
            }
            if segment.last > chain.last {
                chain.segments.push(segment);
                chain.last = segment.last;
            }
            chain.until_ms = chain.until_ms.max(segment.until_ms);
        }
        let covered = self.covered.get(shard as usize).copied().unwrap_or_default();
        if covered.index <= chain.last {
            chain.until_ms = chain.until_ms.max(covered.until_ms);
        } else {
            missing_until = missing_until.or(Some(covered.index));
        }
        let first = chain.last + 1;
        chain.gap =
            missing_until.map(|last| Gap { cluster: self.cluster.clone(), shard, first, last });
        chain
    }

    pub async fn write_covered(files: &Location, shards: &[Covered]) -> anyhow::Result<()> {
        files.put(COVERED, covered_text(shards)?.into_bytes()).await
    }
}
