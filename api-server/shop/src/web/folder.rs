//! Reads the files of `web/` from disk in development builds, so that an edit takes effect without a rebuild or
//! restart.
//!
//! A request's path is only looked up in the folder's listing and is never opened, so it can't escape the folder.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use super::{Site, listing};

#[derive(Debug, thiserror::Error)]
#[error(
    "can't read {folder}, where a development build finds its scripts and styles; restore it, or build again"
)]
pub struct Error {
    folder: PathBuf,
    source: io::Error,
}

/// The metadata that shows whether a file has changed, without reading the file.
#[derive(Debug, PartialEq, Eq)]
struct Fingerprint {
    name: String,
    inode: u64,
    size_bytes: u64,
    /// The inode's change time (ctime). The modification time is not used, because tools that copy files may preserve
    /// it.
    changed_at: (i64, i64),
}

impl Fingerprint {
    fn new((name, file): (String, Metadata)) -> Self {
        let changed_at = (file.ctime(), file.ctime_nsec());
        Self { name, inode: file.ino(), size_bytes: file.len(), changed_at }
    }
}

#[derive(Debug)]
pub struct Folder {
    pub path: PathBuf,
    /// The site as last read, with its files' fingerprints. It avoids hashing and compressing the
    /// files for each request.
    cached: Mutex<Option<(Vec<Fingerprint>, Arc<Site>)>>,
}

impl Folder {
    pub fn new(path: PathBuf) -> Self {
        Self { path, cached: Mutex::default() }
    }

    /// Returns the files as they are now.
    pub fn site(&self) -> Result<Arc<Site>, Error> {
        self.read().map_err(|source| Error { folder: self.path.clone(), source })
    }

    fn read(&self) -> io::Result<Arc<Site>> {
        // Take the fingerprints before reading the contents, so that the next request notices a write between the two.
        let now: Vec<_> = listing::files(&self.path)?.into_iter().map(Fingerprint::new).collect();
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((before, site)) = &*cached
            && *before == now
        {
            return Ok(Arc::clone(site));
        }
        let mut files = Vec::new();
        for Fingerprint { name, .. } in &now {
            match fs::read(self.path.join(name)) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                bytes => files.push((name.clone(), bytes?.into())),
            }
        }
        let site = Arc::new(Site::new(files));
        *cached = Some((now, Arc::clone(&site)));
        Ok(site)
    }
}
