//! Temporary directories for decrypted data, which include buyers' names and addresses.
//!
//! Each is locked while its process lives. The code handles these failures:
//! - The process is killed, or the machine stops: the next run finds the directory unlocked, and deletes it.
//! - A child outlives it, and still writes to the directory: the child has inherited the lock, so a later run deletes it.
//! - It is killed before it marks the directory: that stays, but is empty.
//! - It is killed while it deletes a directory: the mark goes last, so the next run finishes the work.
//! - A sweep meets a directory that is not locked yet, or lies on a file system without locks: only a
//!   marked directory is deleted. Others are named in a warning, unless they are empty.
//! - Two processes want to delete a directory: the one with the lock does, and the other says nothing.
//! - Other users share the place: only real directories of this user are deleted.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use rowlock_cluster_base::reporter::Reporter;
use tempfile::TempDir;

pub const PREFIX: &str = "rowlock-restore-";
const SWEPT_PREFIXES: [&str; 3] = [PREFIX, "rowlock-survivor-", "rowlock-audit-"];
/// Marks a directory whose process has locked it.
pub const MARK: &str = ".locked";
pub const UNMARKED_AGE_MIN: Duration = Duration::from_secs(60);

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

impl Drop for PrivateDir {
    fn drop(&mut self) {
        // `TempDir` then deletes the rest, or tries again.
        drop(delete_all_but_mark(self.path()));
    }
}

pub fn private_dir(scratch: &Path) -> anyhow::Result<PrivateDir> {
    rowlock_location::make_private(scratch)?;
    let make = || {
        let mut builder = tempfile::Builder::new();
        builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700));
        let dir = builder.tempdir_in(scratch)?;

        // Without close-on-exec, child processes share the lock.
        let lock = File::open(dir.path())?;
        fcntl(&lock, FcntlArg::F_SETFD(FdFlag::empty()))?;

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
        if let Some(note) = is_named.then(|| sweep_directory(&path)).flatten() {
            reporter.note(&note);
        }
    }
}

/// Deletes a directory if a killed run has left it. Returns what the user should know.
pub fn sweep_directory(path: &Path) -> Option<String> {
    let (found, shown) = (own_directory(path)?, path.display());
    if !path.join(MARK).exists() {
        let is_old = found.modified().ok()?.elapsed().ok()? > UNMARKED_AGE_MIN;
        let is_empty = fs::read_dir(path).ok()?.next().is_none();
        return (is_old && !is_empty).then(|| {
            format!("warning: {shown} may hold decrypted data of an interrupted run: delete it unless it is in use")
        });
    }
    let lock = File::open(path).ok()?;
    lock.try_lock().ok()?;
    match delete_all_but_mark(path).and_then(|()| fs::remove_dir_all(path)) {
        Ok(()) => Some(format!("deleted {shown}, the decrypted data of an interrupted run")),
        // Whoever had the lock before has just deleted it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        Err(error) => Some(format!("warning: can't delete the decrypted data in {shown}: {error}")),
    }
}

pub fn delete_all_but_mark(dir: &Path) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else if entry.file_name() != MARK {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

fn own_directory(path: &Path) -> Option<fs::Metadata> {
    let user = fs::metadata("/proc/self").ok()?.uid();
    fs::symlink_metadata(path).ok().filter(|it| it.is_dir() && it.uid() == user)
}
