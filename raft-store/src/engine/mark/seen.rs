//! Recognises a log or a manifest, which only grow, and notices if it was replaced or cut short.

use std::fs::File;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use super::inspect::{lost, unreadable};
use crate::engine::Error;
use crate::engine::checksum::crc32;
use crate::engine::wal::tail::Tail;

/// Bytes at the end of a file by which it is recognised.
const SAMPLE_BYTES: u64 = 1 << 10;
/// No record begins with this many zeros.
const HEAD_BYTES: u64 = 7;

/// A file that only grows, as it was last seen.
#[derive(Clone, Copy, Debug)]
pub(super) struct Seen {
    pub(super) inode: u64,
    pub(super) bytes: u64,
    /// Checksum of the last bytes. RocksDB writes on at its old offset, so a file that was cut short soon has its
    /// length again, with zeros in the place of what is lost.
    end: u32,
    /// If the cut was in bytes that were not seen yet, only their records show those zeros.
    pub(super) tail: Tail,
}

/// Returns the bytes before the offset `end`.
fn sample(file: &File, end: u64) -> std::io::Result<Vec<u8>> {
    let from = end.saturating_sub(SAMPLE_BYTES);
    let mut bytes = vec![0; usize::try_from(end - from).expect("a sample is small")];
    file.read_exact_at(&mut bytes, from)?;
    Ok(bytes)
}

impl Seen {
    /// Looks at a file, and fails unless it continues what was seen `before`.
    pub(super) fn look(dir: &Path, name: &str, before: Option<Self>) -> Result<Self, Error> {
        let continued = File::open(dir.join(name)).and_then(|file| Self::continuing(&file, before));
        continued.map_err(|error| unreadable(dir, name, error))?.ok_or_else(|| lost(name))
    }

    /// Returns `None` unless the open file continues what was seen `before`.
    pub(super) fn continuing(file: &File, before: Option<Self>) -> std::io::Result<Option<Self>> {
        let found = file.metadata()?;
        let (inode, bytes) = (found.ino(), found.len());

        let was_emptied =
            bytes >= HEAD_BYTES && sample(file, HEAD_BYTES)?.iter().all(|&byte| byte == 0);
        let continues = match before {
            Some(before) if before.inode != inode || before.bytes > bytes => false,
            Some(before) => crc32(&sample(file, before.bytes)?) == before.end,
            None => true,
        };
        if was_emptied || !continues {
            return Ok(None);
        }

        let end = crc32(&sample(file, bytes)?);
        let tail = before.map(|before| before.tail).unwrap_or_default().follow(file, bytes)?;
        Ok(tail.map(|tail| Self { inode, bytes, end, tail }))
    }
}
