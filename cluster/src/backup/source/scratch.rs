//! Temporary directories for decrypted data, which include buyers' names and addresses.
//!
//! Each is locked while its process lives. The code handles these failures:
//! - The process is killed, or the machine stops: the next run finds the directory unlocked, and deletes it.
//! - A sweep meets a directory that is not locked yet, or is of an earlier release, which takes no locks: only a
//!   marked directory is deleted. Others are named in a warning.
//! - Other users share the place: only real directories of this user are deleted.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use tempfile::TempDir;

use crate::reporter::Reporter;

const PREFIX: &str = "rowlock-restore-";
const SWEPT_PREFIXES: [&str; 3] = [PREFIX, "rowlock-survivor-", "rowlock-audit-"];
/// Marks a directory whose process has locked it.
const MARK: &str = ".locked";
const UNMARKED_AGE_MIN: Duration = Duration::from_secs(60);

/// A directory that only its user can read. It is deleted when this is dropped.
#[derive(Debug)]
pub struct PrivateDir {
    dir: TempDir,
    _lock: File,
}

impl PrivateDir {
    pub fn path(&self) -> &Path {
        self.dir.path()
    }
}

pub fn private_dir(scratch: &Path) -> anyhow::Result<PrivateDir> {
    rowlock_location::make_private(scratch)?;
    let make = || {
        let mut builder = tempfile::Builder::new();
        builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700));
        let dir = builder.tempdir_in(scratch)?;
        let lock = File::open(dir.path())?;
        // Some network file systems can't lock a directory.
        if lock.try_lock().is_ok() {
            File::create(dir.path().join(MARK))?;
        }
        io::Result::Ok(PrivateDir { dir, _lock: lock })
    };
    make().with_context(|| format!("make a directory in {}", scratch.display()))
}

/// Deletes the directories that killed runs have left in `scratch`.
pub fn sweep(scratch: &Path, reporter: Reporter) {
    for entry in fs::read_dir(scratch).into_iter().flatten().flatten() {
        let (name, path) = (entry.file_name(), entry.path());
        let is_named = SWEPT_PREFIXES.iter().any(|it| name.to_string_lossy().starts_with(it));
        let Some(found) = is_named.then(|| own_directory(&path)).flatten() else { continue };
        let shown = path.display();
        if !path.join(MARK).exists() {
            if found.modified().is_ok_and(|it| it.elapsed().is_ok_and(|age| age > UNMARKED_AGE_MIN))
            {
                reporter.note(&format!(
                    "warning: {shown} may hold decrypted data of an earlier release: delete it unless it is in use"
                ));
            }
        } else if File::open(&path).is_ok_and(|dir| dir.try_lock().is_ok()) {
            reporter.note(&match fs::remove_dir_all(&path) {
                Ok(()) => format!("deleted {shown}, the decrypted data of an interrupted run"),
                Err(error) => {
                    format!("warning: can't delete the decrypted data in {shown}: {error}")
                }
            });
        }
    }
}

fn own_directory(path: &Path) -> Option<fs::Metadata> {
    let user = fs::metadata("/proc/self").ok()?.uid();
    fs::symlink_metadata(path).ok().filter(|it| it.is_dir() && it.uid() == user)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sweep_deletes_only_marked_directories_that_no_process_uses() {
        let scratch = tempfile::tempdir().unwrap();
        let used = private_dir(scratch.path()).unwrap();
        let [killed, unmarked] = ["killed", "rehearsal"].map(|name| {
            let dir = scratch.path().join(format!("{PREFIX}{name}"));
            fs::create_dir(&dir).unwrap();
            dir
        });
        File::create(killed.join(MARK)).unwrap();
        sweep(scratch.path(), Reporter::SILENT);
        assert_eq!([used.path(), &killed, &unmarked].map(Path::exists), [true, false, true]);
    }
}
