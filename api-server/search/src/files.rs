//! The files of an index on disk, which searches read from copies in memory.
//!
//! Tantivy maps its files. If a mapped file is cut short, or its disk fails, the next search ends the process with
//! SIGBUS, and its open payments with it. Reading each file once turns both into an error of a commit.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tantivy::directory::error::{DeleteError, LockError, OpenReadError, OpenWriteError};
use tantivy::directory::{
    Directory, DirectoryLock, FileHandle, Lock, MmapDirectory, OwnedBytes, WatchCallback,
    WatchHandle, WritePtr,
};

#[derive(Clone)]
pub(crate) struct Files {
    /// Writes, deletes and locks. It is never asked for a handle, which would map the file.
    disk: MmapDirectory,
    /// Each commit opens all segments again, and would otherwise read the whole index. A file never changes between
    /// its first reading and its deletion.
    copies: Arc<Mutex<HashMap<PathBuf, OwnedBytes>>>,
}

impl Files {
    pub(crate) fn open(dir: &Path) -> tantivy::Result<Self> {
        Ok(Self { disk: MmapDirectory::open(dir)?, copies: Arc::default() })
    }

    fn copies(&self) -> MutexGuard<'_, HashMap<PathBuf, OwnedBytes>> {
        self.copies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for Files {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Files").field("disk", &self.disk).finish_non_exhaustive()
    }
}

impl Directory for Files {
    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        if let Some(copy) = self.copies().get(path) {
            return Ok(Arc::new(copy.clone()));
        }

        // A merged segment is large, so commits must not wait for the lock while it is read.
        let bytes = OwnedBytes::new(self.disk.atomic_read(path)?);
        let copy = self.copies().entry(path.to_owned()).or_insert(bytes).clone();
        Ok(Arc::new(copy))
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        self.copies().remove(path);
        self.disk.delete(path)
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        self.disk.exists(path)
    }

    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        self.disk.open_write(path)
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        self.disk.atomic_read(path)
    }

    fn atomic_write(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        self.disk.atomic_write(path, data)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.disk.sync_directory()
    }

    fn acquire_lock(&self, lock: &Lock) -> Result<DirectoryLock, LockError> {
        self.disk.acquire_lock(lock)
    }

    fn watch(&self, callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        self.disk.watch(callback)
    }
}
