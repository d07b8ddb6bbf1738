//! Checking a backup without a cluster: its files, then the state in them.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::process::Stdio;

use anyhow::Context as _;
use indicatif::ProgressBar;
use rowlock_cluster_base::process;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::{MANIFEST, Manifest, SUMS, noted_hash};

const READ_BYTES: usize = 1 << 20;

/// Contents of a backup according to its files, and their faults.
#[derive(Debug)]
pub struct Files {
    pub manifest: Manifest,
    /// By file.
    pub problems: Vec<(String, String)>,
}

/// Compares every file with its size and hash.
pub fn files(dir: &Path, progress: &ProgressBar) -> anyhow::Result<Files> {
    let text = Manifest::text(dir)?;
    let sums = fs::read_to_string(dir.join(SUMS)).with_context(|| format!("read {SUMS}"))?;
    let (manifest, mut problems) = (Manifest::checked(&text, &sums)?, Vec::new());
    progress.set_length(manifest.bytes());
    for shard in &manifest.shards {
        if let Some(reason) = wrong(dir, shard, progress) {
            problems.push((shard.file.clone(), reason));
        } else if noted_hash(&sums, &shard.file) != Some(&shard.sha256) {
            let reason =
                format!("its SHA-256 for {} does not match the one in {MANIFEST}", shard.file);
            problems.push((SUMS.to_owned(), reason));
        }
    }
    Ok(Files { manifest, problems })
}

fn wrong(dir: &Path, shard: &super::Shard, progress: &ProgressBar) -> Option<String> {
    match hash(&dir.join(&shard.file), progress) {
        Err(error) => Some(format!("it can't be read: {error}")),
        Ok((bytes, found)) => difference(shard, bytes, &found),
    }
}

/// Says how a file with this size and hash differs from the manifest.
pub(super) fn difference(shard: &super::Shard, bytes: u64, sha256: &str) -> Option<String> {
    if bytes != shard.bytes {
        return Some(format!("it has {bytes} bytes; {MANIFEST} says {}", shard.bytes));
    }
    (sha256 != shard.sha256)
        .then(|| format!("its SHA-256 is {sha256}; {MANIFEST} says {}", shard.sha256))
}

pub(super) fn hash(path: &Path, progress: &ProgressBar) -> std::io::Result<(u64, String)> {
    let (mut file, mut buffer) = (File::open(path)?, vec![0; READ_BYTES]);
    let (mut bytes, mut hash) = (0, Sha256::new());
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            return Ok((bytes, hex::encode(hash.finalize())));
        }
        hash.update(&buffer[..read]);
        bytes += read as u64;
        progress.inc(read as u64);
    }
}

/// Report of `rowlock-node audit-backup` on one file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct FileReport {
    pub error: Option<String>,
    pub violations: Vec<String>,
    pub events: u64,
    pub bookings: u64,
    pub seats_held: u64,
    pub seats_sold: u64,
}

#[derive(Deserialize)]
struct CrossShardReport {
    missing: Vec<String>,
}

/// Loads the states of `files` one after another and checks every invariant. Returns the reports in the same order,
/// and what events refer to but no shard has. `rowlock-node`, next to this program, does the work.
pub async fn audit(
    dir: &Path,
    files: &[&str],
    scratch: &Path,
    progress: &ProgressBar,
) -> anyhow::Result<(Vec<FileReport>, Vec<String>)> {
    progress.set_length(files.len() as u64);
    let mut child = Command::new(process::beside("rowlock-node")?)
        .args(["audit-backup", "--scratch"])
        .arg(scratch)
        .args(files.iter().map(|file| dir.join(file)))
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .context("start rowlock-node")?;
    let said = child.stdout.take().context("read the output of rowlock-node")?;
    let (mut audited, mut missing) = (Vec::new(), None);
    let mut lines = BufReader::new(said).lines();
    while let Some(line) = lines.next_line().await.context("read the output of rowlock-node")? {
        if audited.len() < files.len() {
            audited.push(serde_json::from_str(&line).context("read the output of rowlock-node")?);
            progress.inc(1);
        } else {
            missing = Some(serde_json::from_str::<CrossShardReport>(&line)?.missing);
        }
    }
    let ended = child.wait().await.context("wait for rowlock-node")?;
    let missing = missing.with_context(|| format!("rowlock-node audit-backup failed: {ended}"))?;
    Ok((audited, missing))
}
