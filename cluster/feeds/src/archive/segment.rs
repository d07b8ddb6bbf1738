//! One file of changes.

use std::path::{Path, PathBuf};
use std::{fs, io};

use prost::Message as _;
use rowlock_proto::v1;

const SUFFIX: &str = ".changes";

/// Reason why the rest of a file can't be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    #[error("the file is truncated in change {0}")]
    Torn(u64),
    #[error("the file is corrupt at change {0}")]
    Changed(u64),
}

impl Damage {
    pub(super) const fn is_at_end(self) -> bool {
        matches!(self, Self::Torn(_))
    }
}

/// The name of the file that begins with a revision.
pub fn name(first: u64) -> String {
    format!("{first:020}{SUFFIX}")
}

/// The files of a shard by their first revisions; none: nothing was ever written.
pub fn segments(dir: &Path) -> io::Result<Vec<(u64, PathBuf)>> {
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let mut found = Vec::new();
    for entry in entries {
        let path = entry?.path();
        let name = path.file_name().and_then(|name| name.to_str());
        if let Some(first) = name.and_then(|name| name.strip_suffix(SUFFIX)?.parse().ok()) {
            found.push((first, path));
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// A file that is read from its beginning.
#[derive(Debug)]
pub struct Segment {
    bytes: Vec<u8>,
    /// Offset of the next change, and the revision that it must have.
    at: usize,
    next: u64,
}

impl Segment {
    pub fn open(first: u64, path: &Path) -> io::Result<Self> {
        Ok(Self::of(first, fs::read(path)?))
    }

    pub(super) const fn of(first: u64, bytes: Vec<u8>) -> Self {
        Self { bytes, at: 0, next: first }
    }

    /// The next change as it came; `None` at the end.
    pub fn advance(&mut self) -> Result<Option<&[u8]>, Damage> {
        let mut rest = &self.bytes[self.at..];
        if rest.is_empty() {
            return Ok(None);
        }
        let torn = Damage::Torn(self.next);
        let whole = rest.len();
        // A varint that was cut off by the end of the file is shorter than any invalid one.
        let len = match prost::decode_length_delimiter(&mut rest) {
            Ok(len) => len,
            Err(_) if whole < 10 => return Err(torn),
            Err(_) => return Err(Damage::Changed(self.next)),
        };
        let encoded = rest.get(..len).ok_or(torn)?;
        match v1::Change::decode(encoded) {
            Ok(change) if change.revision == self.next => {}
            Ok(_) | Err(_) => return Err(Damage::Changed(self.next)),
        }
        self.at += whole - rest.len() + len;
        self.next += 1;
        Ok(Some(encoded))
    }

    /// Bytes of the changes that were read, and the revision that would follow.
    pub(super) const fn position(&self) -> (usize, u64) {
        (self.at, self.next)
    }
}
