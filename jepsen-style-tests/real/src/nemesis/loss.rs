//! Ways in which a stopped node's folder loses synced data without getting one wrong byte.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use rowlock_jepsen_base::history::faults::Kind;

const STORE: &str = "store";
/// Up to a gigabyte without content, which a node makes anew.
const BALLAST: &str = "store.reserve";
/// Leaves the header of a record and a part of its body, as a torn write does.
const TORN_BYTES: u64 = 20;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Loss {
    LogCut,
    LogDeleted,
    LogZeroed,
    ManifestCut,
    CurrentDeleted,
    OldStore,
    /// The copy brings its own mark, so only peers can tell.
    OldFolder,
}

impl Loss {
    /// Picks one of the losses that a kind of fault stands for.
    pub(super) fn of(kind: Kind, pick: u64) -> Self {
        let losses: &[Self] = match kind {
            Kind::LostWal => &[Self::LogCut, Self::LogDeleted, Self::LogZeroed],
            Kind::LostManifest => &[Self::ManifestCut, Self::CurrentDeleted],
            _ => &[Self::OldStore, Self::OldFolder],
        };
        losses[usize::try_from(pick % losses.len() as u64).unwrap_or(0)]
    }
}

/// A node's data folder, and the loss that it will suffer.
#[derive(Debug)]
pub(super) struct Folder {
    pub(super) loss: Loss,
    pub(super) data: PathBuf,
    /// Place for an old copy, outside the node's disk.
    pub(super) copy: PathBuf,
}

/// The newest write-ahead log and manifest at one moment, with their lengths.
#[derive(Debug)]
pub(super) struct Ends {
    log: (PathBuf, u64),
    manifest: (PathBuf, u64),
}

impl Folder {
    fn store(&self) -> PathBuf {
        self.data.join(STORE)
    }

    /// Makes the old copy, if the loss needs one. The node must be stopped.
    pub(super) fn save(&self) -> io::Result<()> {
        if self.copy.exists() {
            fs::remove_dir_all(&self.copy)?;
        }

        if matches!(self.loss, Loss::OldStore | Loss::OldFolder) {
            copy_folder(&self.data, &self.copy)?;
        }
        Ok(())
    }

    pub(super) fn ends(&self) -> io::Result<Ends> {
        Ok(Ends {
            log: newest(&self.store(), |name| name.ends_with(".log"))?,
            manifest: newest(&self.store(), |name| name.starts_with("MANIFEST-"))?,
        })
    }

    /// Loses data that was synced since `earlier`, or the files that lead to it. The node must be stopped.
    pub(super) fn lose(&self, earlier: &Ends) -> io::Result<()> {
        let (log, log_bytes) = self.ends()?.log;
        // A flush may have begun another log meanwhile.
        let kept_bytes = if log == earlier.log.0 { earlier.log.1 } else { 0 };

        match self.loss {
            Loss::LogCut => set_length(&log, log_bytes.min(kept_bytes + TORN_BYTES)),
            Loss::LogDeleted => fs::remove_file(log),
            Loss::LogZeroed => {
                set_length(&log, kept_bytes)?;
                set_length(&log, log_bytes)
            }
            Loss::ManifestCut => set_length(&earlier.manifest.0, earlier.manifest.1 / 2),
            Loss::CurrentDeleted => fs::remove_file(self.store().join("CURRENT")),
            Loss::OldStore => put_back(&self.copy.join(STORE), &self.store()),
            Loss::OldFolder => put_back(&self.copy, &self.data),
        }
    }
}

/// Returns the file of a kind that has the highest number, and its length.
fn newest(dir: &Path, is_of_kind: fn(&str) -> bool) -> io::Result<(PathBuf, u64)> {
    let mut newest = None;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if is_of_kind(&entry.file_name().to_string_lossy()) {
            newest = newest.max(Some(entry.path()));
        }
    }

    let path = newest.ok_or(io::ErrorKind::NotFound)?;
    let bytes = fs::metadata(&path)?.len();
    Ok((path, bytes))
}

fn set_length(path: &Path, bytes: u64) -> io::Result<()> {
    File::options().write(true).open(path)?.set_len(bytes)
}

fn put_back(copy: &Path, original: &Path) -> io::Result<()> {
    fs::remove_dir_all(original)?;
    copy_folder(copy, original)
}

/// The copy is synced, or a later power cut would empty its files.
fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;

    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_folder(&entry.path(), &target)?;
        } else if entry.file_name() != BALLAST {
            fs::copy(entry.path(), &target)?;
            File::open(&target)?.sync_all()?;
        }
    }

    File::open(to)?.sync_all()
}
