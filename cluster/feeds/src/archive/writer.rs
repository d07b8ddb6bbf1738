//! Writes the changes of one shard.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use rowlock_client::types::Change;
use sha2::{Digest as _, Sha256};

use super::segment::{Segment, name, segments};

/// Size above which a file is full.
const FULL_BYTES: usize = 32 << 20;
const SUMS: &str = "SHA256SUMS";

/// Writes the changes of a shard. After an error it must be reopened: a part of a change may be in the file.
#[derive(Debug)]
pub struct Writer {
    dir: PathBuf,
    /// The file that is written to: its first revision, and its length.
    file: Option<(u64, File, usize)>,
    last: u64,
    full: usize,
}

impl Writer {
    /// Continues after the last complete change.
    pub fn open(dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        let mut writer = Self { dir: dir.to_owned(), file: None, last: 0, full: FULL_BYTES };
        let checksum_path = checksum_path(dir)?;
        let mut files = segments(dir)?;
        while let Some((first, path)) = files.pop() {
            let mut segment = Segment::open(first, &path)?;
            while let Ok(Some(_)) = segment.advance() {}
            let (len, next) = segment.position();
            if next == first {
                // The file has no complete change.
                fs::remove_file(&path)?;
                continue;
            }
            writer.last = next - 1;
            if !checksum_path.contains(&name(first)) {
                let file = OpenOptions::new().append(true).open(&path)?;
                file.set_len(len as u64)?;
                file.sync_all()?;
                writer.file = Some((first, file, len));
            }
            break;
        }
        Ok(writer)
    }

    /// Sets the size at which a file is full, so that tests get several files from a few changes.
    pub fn with_full(self, full: usize) -> Self {
        Self { full, ..self }
    }

    /// The newest change that is on disk; 0: none is.
    pub const fn last(&self) -> u64 {
        self.last
    }

    /// Writes the changes that are not on disk yet, and syncs them. Returns their number.
    pub fn append(&mut self, changes: &[Change]) -> io::Result<u64> {
        let (mut bytes, mut last, mut count) = (Vec::new(), self.last, 0);
        let before = self.last;
        for change in changes.iter().filter(|change| change.revision > before) {
            let Some(encoded) = &change.encoded else {
                return Err(io::Error::other("the feed sent a change without its encoded form"));
            };
            let has_room =
                self.file.as_ref().is_some_and(|(.., len)| len + bytes.len() < self.full);
            if !has_room || change.revision != last + 1 {
                self.write(&mut bytes)?;
                self.begin(change.revision)?;
            }
            prost::encode_length_delimiter(encoded.len(), &mut bytes).map_err(io::Error::other)?;
            bytes.extend_from_slice(encoded);
            last = change.revision;
            count += 1;
        }
        self.write(&mut bytes)?;
        self.last = last;
        Ok(count)
    }

    fn write(&mut self, bytes: &mut Vec<u8>) -> io::Result<()> {
        if let Some((_, file, len)) = &mut self.file
            && !bytes.is_empty()
        {
            file.write_all(bytes)?;
            file.sync_data()?;
            *len += bytes.len();
            bytes.clear();
        }
        Ok(())
    }

    /// Closes the current file and begins another.
    fn begin(&mut self, first: u64) -> io::Result<()> {
        if let Some((full, ..)) = self.file.take() {
            self.finish_segment(full)?;
        }
        let path = self.dir.join(name(first));
        let file = OpenOptions::new().append(true).create_new(true).open(path)?;
        // Syncs the directory: the file's name must survive a power cut, as its content does.
        File::open(&self.dir)?.sync_all()?;
        self.file = Some((first, file, 0));
        Ok(())
    }

    /// Notes the hash of a file that is full, as `sha256sum` does.
    fn finish_segment(&self, first: u64) -> io::Result<()> {
        let name = name(first);
        let hash = Sha256::digest(fs::read(self.dir.join(&name))?);
        let mut sums = OpenOptions::new().append(true).create(true).open(self.dir.join(SUMS))?;
        writeln!(sums, "{}  {name}", hex::encode(hash))?;
        sums.sync_all()
    }
}

/// Files that are full, by name.
fn checksum_path(dir: &Path) -> io::Result<BTreeSet<String>> {
    Ok(sums(dir)?.into_iter().map(|(name, _)| name).collect())
}

/// The hashes of the files that are full, by name.
pub(super) fn sums(dir: &Path) -> io::Result<Vec<(String, String)>> {
    let text = match fs::read_to_string(dir.join(SUMS)) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let pairs = text.lines().filter_map(|line| line.split_once("  "));
    Ok(pairs.map(|(hash, name)| (name.to_owned(), hash.to_owned())).collect())
}
