//! The directory with a run's backups and log archive, read by the documented names of its files.

use std::path::{Path, PathBuf};
use std::{fs, io};

const ARCHIVE: &str = "log-archive";

/// Returns the sorted names in a directory, which need not exist.
fn names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries.filter_map(|it| it.file_name().into_string().ok()).collect();
    names.sort();
    names
}

/// Returns the names of the finished backups, oldest first.
pub(super) fn backups(location: &Path) -> Vec<String> {
    names(location).into_iter().filter(|name| name.ends_with('Z')).collect()
}

/// Returns the folder with a shard's segments.
pub(super) fn segments(location: &Path, shard: u32) -> PathBuf {
    let archives = location.join(ARCHIVE);
    archives.join(names(&archives).pop().unwrap_or_default()).join(format!("{shard:04}"))
}

/// Returns the index of a shard's last archived entry.
pub(super) fn archived_index(location: &Path, shard: u32) -> u64 {
    let names = names(&segments(location, shard));
    let finished = names.iter().filter(|name| name.trim_end_matches(".age").ends_with(".log"));
    finished.filter_map(|name| name.split('-').nth(1)?.parse().ok()).max().unwrap_or(0)
}

/// Adds the files of one directory to another, also those that a killed writer left. Nobody may write meanwhile.
pub(super) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for name in names(from) {
        let (from, to) = (from.join(&name), to.join(name));
        if from.is_dir() {
            copy(&from, &to)?;
        } else if !to.exists() {
            // No file of a location is changed in place.
            fs::hard_link(from, to)?;
        }
    }
    Ok(())
}
