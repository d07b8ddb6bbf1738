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
pub(super) struct Folder {
    path: PathBuf,
    /// The site as last read, with its files' fingerprints. It avoids hashing and compressing the
    /// files for each request.
    cached: Mutex<Option<(Vec<Fingerprint>, Arc<Site>)>>,
}

impl Folder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, cached: Mutex::default() }
    }

    /// Returns the files as they are now.
    pub(super) fn site(&self) -> Result<Arc<Site>, Error> {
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

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use tempfile::TempDir;

    use super::*;

    /// Returns a folder with one page and its script, inside a temporary directory.
    fn folder() -> (TempDir, Folder) {
        let outside = TempDir::new().unwrap();
        let web = outside.path().join("web");
        fs::create_dir_all(web.join("door")).unwrap();
        fs::write(web.join("door/index.html"), r#"<script src="/web/door/door.js">"#).unwrap();
        fs::write(web.join("door/door.js"), "old").unwrap();
        (outside, Folder::new(web))
    }

    #[test]
    fn unchanged_folder_is_not_read_again() {
        let (_outside, folder) = folder();
        assert!(Arc::ptr_eq(&folder.site().unwrap(), &folder.site().unwrap()));
    }

    #[test]
    fn edited_script_gets_new_tag_and_its_page_new_version() {
        let (_outside, folder) = folder();
        let before = folder.site().unwrap();
        let gzipped_before = before.files["door/door.js"].gzipped();
        fs::write(folder.path.join("door/door.js"), "edited").unwrap();
        let after = folder.site().unwrap();
        assert_eq!(after.files["door/door.js"].bytes, "edited");
        assert_ne!(after.files["door/door.js"].gzipped(), gzipped_before);
        assert_ne!(after.version, before.version);
        for name in ["door/door.js", "door/index.html"] {
            assert_ne!(after.files[name].tag, before.files[name].tag, "{name}");
        }
        // The door's service worker takes the version of its cache from the page.
        let page = format!(r#"<script src="/web/{}/door/door.js">"#, after.version);
        assert_eq!(after.files["door/index.html"].bytes, page);
    }

    #[test]
    fn added_file_appears_and_removed_file_disappears() {
        let (_outside, folder) = folder();
        folder.site().unwrap();
        fs::create_dir(folder.path.join("shop")).unwrap();
        fs::rename(folder.path.join("door/door.js"), folder.path.join("shop/new.js")).unwrap();
        let site = folder.site().unwrap();
        assert_eq!(site.files.keys().collect::<Vec<_>>(), ["door/index.html", "shop/new.js"]);
    }

    #[test]
    fn symbolic_links_and_hidden_files_are_left_out() {
        let (outside, folder) = folder();
        fs::write(outside.path().join("private.txt"), "private").unwrap();
        symlink(outside.path().join("private.txt"), folder.path.join("file.txt")).unwrap();
        symlink(outside.path(), folder.path.join("parent")).unwrap();
        fs::write(folder.path.join("door/.door.js.swp"), "draft").unwrap();
        let site = folder.site().unwrap();
        assert_eq!(site.files.keys().collect::<Vec<_>>(), ["door/door.js", "door/index.html"]);
    }

    #[test]
    fn missing_folder_is_named_in_the_error() {
        let (_outside, folder) = folder();
        folder.site().unwrap();
        fs::remove_dir_all(&folder.path).unwrap();
        let error = folder.site().unwrap_err().to_string();
        assert!(error.contains(folder.path.to_str().unwrap()), "{error}");
    }
}
