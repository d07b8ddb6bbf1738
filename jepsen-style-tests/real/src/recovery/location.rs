//! The directory with a run's backups and log archive, read by the documented names of its files.

use std::path::{Path, PathBuf};
use std::{fs, io};

use rowlock_cluster_backup::lineage::Identity;
use rowlock_cluster_backup::{MANIFEST, Manifest, SUMS};

const ARCHIVE: &str = "log-archive";
const LINEAGE: &str = ".lineage";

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

/// Takes the nodes' addresses out of a copy of a location or a backup. The cluster goes on with the run, and a restore
/// would refuse if it could reach it.
pub(super) fn remove_addresses(copy: &Path) -> anyhow::Result<()> {
    let folders = backups(copy).into_iter().map(|name| copy.join(name)).chain([copy.to_owned()]);
    for folder in folders.filter(|folder| folder.join(MANIFEST).exists()) {
        let mut manifest = Manifest::read(&folder)?;
        if let Some(identity) = &mut manifest.lineage {
            identity.nodes.clear();
        }

        let (text, sums) = manifest.texts()?;
        replace(&folder.join(MANIFEST), &text)?;
        replace(&folder.join(SUMS), sums.as_bytes())?;
    }

    // A killed writer leaves files whose names have a `#`.
    let records = copy.join(LINEAGE);
    for name in names(&records).iter().filter(|it| it.starts_with("history-") && !it.contains('#'))
    {
        let file = records.join(name);
        let mut identity: Identity = serde_json::from_slice(&fs::read(&file)?)?;
        identity.nodes.clear();
        replace(&file, &serde_json::to_vec(&identity)?)?;
    }
    Ok(())
}

/// The file is a hard link, so writing to it would change the original too.
fn replace(file: &Path, contents: &[u8]) -> io::Result<()> {
    match fs::remove_file(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => fs::write(file, contents),
    }
}
