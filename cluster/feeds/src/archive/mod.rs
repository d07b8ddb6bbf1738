//! Change feeds on disk, for longer than a cluster keeps them: for audits, and to look up the past state of an event.
//!
//! ```text
//!   DIR/cluster                                   the cluster's id
//!   DIR/shard-0003/00000000000000000001.changes   named by its first revision
//!   DIR/shard-0003/SHA256SUMS                     of the files that are full
//! ```
//!
//! A file holds `rowlock.v1.Change` messages, each after its length as a varint, as protobuf tools write and
//! read them. Its revisions are dense; where the feed had a gap, a new file begins.
//!
//! Owns: the files (`segment`, `writer`), and filling them (`follow`). Invariants:
//! - What was acknowledged to the cluster is on disk.
//! - One process writes at a time.

mod check;
mod follow;
pub mod segment;
pub mod writer;

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use rowlock_client::types::{Change, ShardId, Slot};

pub use self::check::{Checked, check};
pub use self::follow::{ArchiveSettings, Followed, follow, keep};
use self::segment::{Segment, segments};

/// The archive in a directory.
#[derive(Debug)]
pub struct Archive {
    root: PathBuf,
    /// Held by the process that writes.
    _lock: Option<File>,
}

impl Archive {
    /// Opens an archive for reading.
    pub fn open(root: &Path) -> anyhow::Result<Self> {
        if !root.join("cluster").is_file() {
            bail!("{} holds no archive; create one with `rowctl feed archive`", root.display());
        }
        Ok(Self { root: root.to_owned(), _lock: None })
    }

    /// Opens an archive as its only writer. An archive always belongs to the same cluster.
    pub fn open_to_write(root: &Path, cluster: [u8; 16]) -> anyhow::Result<Self> {
        Ok(Self { root: root.to_owned(), _lock: Some(own(root, cluster)?) })
    }

    pub fn shard(&self, shard: ShardId) -> PathBuf {
        self.root.join(format!("shard-{:04}", shard.0))
    }

    /// Returns the shard that `slot` had in the archived cluster, which may have had fewer shards than today's.
    /// Today it is in `shard` of `cluster`, whose own archive may lack the folders of the other shards.
    pub fn shard_of(&self, slot: Slot, cluster: [u8; 16], shard: ShardId) -> io::Result<ShardId> {
        if fs::read_to_string(self.root.join("cluster"))?.trim() == hex::encode(cluster) {
            return Ok(shard);
        }
        let mut shards = 1;
        for entry in fs::read_dir(&self.root)? {
            let name = entry?.file_name();
            let number =
                name.to_str().and_then(|it| it.strip_prefix("shard-")?.parse::<u16>().ok());
            shards = shards.max(number.map_or(0, |number| u32::from(number) + 1));
        }
        Ok(ShardId(u32::from(slot.number()) % shards))
    }

    /// The changes of a shard with a greater revision than `after`, in their order, up to the first that
    /// can't be read.
    pub fn changes(&self, shard: ShardId, after: u64) -> io::Result<Changes> {
        let mut files = segments(&self.shard(shard))?;
        // Of the files that begin at or before the next revision, only the last can contain it.
        let before = files.iter().take_while(|(first, _)| *first <= after + 1).count();
        files.drain(..before.saturating_sub(1));
        files.reverse();
        Ok(Changes { files, segment: None, after })
    }
}

/// Ties a directory to one cluster for good, and locks it for this process until the returned file is dropped.
pub(crate) fn own(root: &Path, cluster: [u8; 16]) -> anyhow::Result<File> {
    let made = || format!("create an archive in {}", root.display());
    fs::create_dir_all(root).with_context(made)?;
    let lock = File::create(root.join("lock")).with_context(made)?;
    if lock.try_lock().is_err() {
        bail!("another process is writing to {}", root.display());
    }
    let (file, ours) = (root.join("cluster"), hex::encode(cluster));
    match fs::read_to_string(&file) {
        Ok(found) if found.trim() == ours => {}
        Ok(found) => {
            bail!(
                "{} belongs to cluster {}, not to {ours}: use another directory",
                root.display(),
                found.trim()
            );
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            fs::write(&file, ours + "\n").with_context(made)?;
        }
        Err(error) => return Err(error).with_context(made),
    }
    Ok(lock)
}

/// Returns how much can be read of a file that begins with the revision `first`: the bytes of its sound changes, and
/// the revision that would follow. For fuzzing the reader.
pub fn valid_prefix(first: u64, file: Vec<u8>) -> (usize, u64) {
    let mut segment = Segment::of(first, file);
    while matches!(segment.advance(), Ok(Some(_))) {}
    segment.position()
}

/// See [`Archive::changes`].
#[derive(Debug)]
pub struct Changes {
    /// Files that are still to be read, the next one last.
    files: Vec<(u64, PathBuf)>,
    segment: Option<Segment>,
    after: u64,
}

impl Changes {
    fn step(&mut self) -> io::Result<Option<Change>> {
        loop {
            let Some(segment) = &mut self.segment else {
                let Some((first, path)) = self.files.pop() else { return Ok(None) };
                self.segment = Some(Segment::open(first, &path)?);
                continue;
            };
            match segment.advance().map(|found| found.map(Change::decode)) {
                Ok(Some(change)) => {
                    let change = change.map_err(io::Error::other)?;
                    if change.revision > self.after {
                        return Ok(Some(change));
                    }
                }
                Ok(None) => self.segment = None,
                // The file is being written, or was when the power failed.
                Err(damage) if damage.is_at_end() && self.files.is_empty() => return Ok(None),
                Err(damage) => return Err(io::Error::other(damage)),
            }
        }
    }
}

impl Iterator for Changes {
    type Item = io::Result<Change>;

    fn next(&mut self) -> Option<Self::Item> {
        let step = self.step().transpose();
        if matches!(step, Some(Err(_)) | None) {
            (self.segment, self.files) = (None, Vec::new());
        }
        step
    }
}
