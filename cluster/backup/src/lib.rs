//! Backups: the state of all shards of a cluster in a directory or a bucket, and back into a new cluster.
//!
//! ```text
//!   DIR/manifest.json          what cluster it is of, and each shard's moment, file and hash
//!   DIR/shard-0003.snapshot    the state of a shard: see `rowlock_proto::backup`; with `.age`, encrypted
//!   DIR/SHA256SUMS             of these files, for `sha256sum -c`
//!   DIR/api-files/             the API servers' keys and pictures: see `api_files`
//! ```
//!
//! Owns: the files ([`create`], [`destination`], [`keys`], [`check`]), locations with many backups ([`catalog`],
//! [`lineage`], [`prune`]), the log that continues them ([`log_archive`]), the state at a chosen time ([`source`]), the order in
//! which a new cluster gets it ([`restore`], `divide`), and the [`switch`] to a successor without a loss ([`seal`],
//! [`take_over`]). Invariants:
//! - What was acknowledged before a backup began is in it, unless its manifest says that it is from a [`survivor`].
//! - A directory with the name of a backup is a backup, complete and on disk.
//! - Nothing is overwritten: neither a backup, nor a cluster that has ever begun.

pub mod advice;
pub mod api_files;
pub mod catalog;
pub mod check;
pub mod create;
pub mod defaults;
pub mod destination;
pub mod differences;
pub mod divide;
pub mod keys;
pub mod lineage;
pub mod list;
pub mod log_archive;
mod origin;
pub mod prune;
pub mod recover;
pub mod restore;
pub mod save;
pub mod seal;
pub mod service;
pub mod source;
pub mod survivor;
pub mod switch;
pub mod take_over;
pub mod time;
pub mod verify;

use std::path::Path;

use anyhow::{Context as _, ensure};
use jiff::Timestamp;
use rowlock_proto::version::ClusterVersion;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// The oldest format of a stored manifest and of the files that it names.
const FORMAT_FIRST: u32 = 1;
/// The format of a backup of the first history with its cluster id.
const FORMAT_SECOND: u32 = 2;
/// The format of a backup of a later history with that id, on which the first history's log must not be replayed.
const FORMAT: u32 = 3;
pub const MANIFEST: &str = "manifest.json";
pub const SUMS: &str = "SHA256SUMS";

/// Contents of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub format: u32,
    /// Version of the program that wrote the backup.
    pub version: String,
    /// Commit of that program; empty if it did not know.
    #[serde(default)]
    pub commit: String,
    /// The cluster's id, in hexadecimal digits.
    pub cluster: String,
    /// Start of the backup. Everything that was acknowledged before is in it.
    pub began: Timestamp,
    /// Short forms of the public keys that the files are encrypted for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
    /// Set if the backup was made without a majority. It may then lack writes from before `began`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub survivor: Option<survivor::Report>,
    /// The history that the backup belongs to. A stored backup may lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lineage: Option<lineage::Identity>,
    /// `None` if no API server was known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub api_files: Option<api_files::Summary>,
    /// By number.
    pub shards: Vec<Shard>,
    /// Set only in the temporary backup that a restore builds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ends: Vec<source::ShardEnd>,
}

/// The state of a shard at one moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    pub shard: u32,
    pub term: u64,
    pub index: u64,
    pub revision: u64,
    /// Time by the shard's own clock, which stands still while nobody buys anything.
    pub clock: Timestamp,
    #[serde(default = "first_cluster_version")]
    pub cluster_version: u32,
    /// The file as it is stored, after any encryption.
    pub file: String,
    pub bytes: u64,
    pub sha256: String,
}

fn first_cluster_version() -> u32 {
    ClusterVersion::V1.number()
}

impl Manifest {
    pub fn new(cluster: String, began: Timestamp, shards: Vec<Shard>) -> Self {
        let (version, commit) =
            (rowlock_proto::build::VERSION.to_owned(), rowlock_proto::build::commit().to_owned());
        Self {
            format: FORMAT_SECOND,
            version,
            commit,
            cluster,
            began,
            recipients: Vec::new(),
            survivor: None,
            api_files: None,
            ends: Vec::new(),
            lineage: None,
            shards,
        }
    }

    /// Sets the recipients, and the format that the backup's history needs.
    pub fn encrypted_for(self, recipients: Vec<String>) -> Self {
        let format = if self.history() == self.cluster { FORMAT_SECOND } else { FORMAT };
        Self { format, recipients, ..self }
    }

    /// Returns the contents of the manifest's file, and of the file of hashes.
    pub fn texts(&self) -> anyhow::Result<(Vec<u8>, String)> {
        let text = serde_json::to_vec_pretty(self)?;
        let mut sums = format!("{}  {MANIFEST}\n", hex::encode(Sha256::digest(&text)));
        for shard in &self.shards {
            sums += &format!("{}  {}\n", shard.sha256, shard.file);
        }
        Ok((text, sums))
    }

    /// Reads the manifest of a backup. Does not check the other files.
    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        Self::parse(&Self::text(dir)?)
    }

    fn text(dir: &Path) -> anyhow::Result<Vec<u8>> {
        let text = std::fs::read(dir.join(MANIFEST));
        let none =
            || format!("{} holds no backup: create one with `rowctl backup create`", dir.display());
        text.with_context(none)
    }

    /// Parses a manifest that has the hash which `sums` notes.
    fn checked(text: &[u8], sums: &str) -> anyhow::Result<Self> {
        ensure!(
            noted_hash(sums, MANIFEST) == Some(&hex::encode(Sha256::digest(text))),
            "{MANIFEST} is damaged: its SHA-256 does not match {SUMS}"
        );
        Self::parse(text)
    }

    fn parse(text: &[u8]) -> anyhow::Result<Self> {
        let damaged = || format!("{MANIFEST} is damaged");
        // The format first: later ones may have other fields.
        let Format { format } = serde_json::from_slice(text).with_context(damaged)?;
        ensure!(
            (FORMAT_FIRST..=FORMAT).contains(&format),
            "{MANIFEST} has format {format}, but this rowctl supports only up to {FORMAT}: use a newer rowctl"
        );
        let manifest: Self = serde_json::from_slice(text).with_context(damaged)?;
        let in_order = (0..).zip(&manifest.shards).all(|(number, it)| it.shard == number);
        // File names become part of paths, so only our own are accepted.
        let ours = manifest
            .shards
            .iter()
            .all(|it| it.file == stored_file_of(it.shard, manifest.is_encrypted()));
        ensure!(in_order && ours && !manifest.shards.is_empty(), damaged());
        Ok(manifest)
    }

    /// Returns the highest cluster version of any shard.
    pub fn cluster_version(&self) -> ClusterVersion {
        ClusterVersion::of(self.shards.iter().map(|shard| shard.cluster_version).max().unwrap_or(0))
    }

    /// Returns the name of its history, as its writer knew it.
    pub fn history(&self) -> &str {
        self.lineage.as_ref().and_then(|it| it.name.as_ref()).unwrap_or(&self.cluster)
    }

    pub fn is_encrypted(&self) -> bool {
        !self.recipients.is_empty()
    }

    /// Returns true if the backup has committed entries only, so that the log archive continues it.
    pub fn is_committed(&self) -> bool {
        self.survivor.is_none()
    }

    /// Returns the time before which every acknowledged write to a shard is in the backup.
    pub fn moment_of(&self, shard: u32) -> Timestamp {
        let end = self.ends.get(shard as usize).map(|end| end.until);
        end.or_else(|| Some(self.report_of(shard)?.missing_after)).unwrap_or(self.began)
    }

    fn report_of(&self, shard: u32) -> Option<&survivor::ShardReport> {
        self.survivor.as_ref()?.shards.iter().find(|report| report.shard == shard)
    }

    /// Returns where each shard ends in a restore of this backup.
    pub fn shard_ends(&self) -> Vec<source::ShardEnd> {
        let end = |shard: &Shard| {
            let built = self.ends.get(shard.shard as usize).cloned();
            built.unwrap_or_else(|| source::ShardEnd::of(self, shard))
        };
        self.shards.iter().map(end).collect()
    }

    pub fn bytes(&self) -> u64 {
        self.shards.iter().map(|shard| shard.bytes).sum()
    }
}

#[derive(Deserialize)]
struct Format {
    format: u32,
}

pub fn file_of(shard: u32) -> String {
    format!("shard-{shard:04}.snapshot")
}

pub fn stored_file_of(shard: u32, is_encrypted: bool) -> String {
    file_of(shard) + if is_encrypted { keys::SUFFIX } else { "" }
}

/// Returns the hash that the text of the file of hashes has for `file`.
fn noted_hash<'a>(sums: &'a str, file: &str) -> Option<&'a str> {
    let mut pairs = sums.lines().filter_map(|line| line.split_once("  "));
    pairs.find(|(_, name)| *name == file).map(|(hash, _)| hash)
}

/// Formats a number of bytes for people.
pub fn mib(bytes: u64) -> String {
    #[expect(clippy::cast_precision_loss, reason = "shown with one decimal")]
    let mib = bytes as f64 / f64::from(1 << 20);
    format!("{mib:.1} MiB")
}
