//! The list of files in `web/`. `build.rs` uses it too, so that all builds serve the same files.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::Path;

/// Returns the files below `root`, sorted by their relative paths. Leaves out hidden files, such as those of editors,
/// and symbolic links, which could lead out of `root`.
pub(crate) fn files(root: &Path) -> io::Result<Vec<(String, Metadata)>> {
    let mut files = Vec::new();
    collect_files(root, "", &mut files)?;
    files.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(files)
}

fn collect_files(
    folder: &Path,
    prefix: &str,
    files: &mut Vec<(String, Metadata)>,
) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(name) = name.to_str().filter(|name| !name.starts_with('.')) else { continue };
        let metadata = match entry.metadata() {
            // The file may have been deleted since the listing, because editors save through temporary files.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            metadata => metadata?,
        };
        if metadata.is_dir() {
            collect_files(&entry.path(), &format!("{prefix}{name}/"), files)?;
        } else if metadata.is_file() {
            files.push((format!("{prefix}{name}"), metadata));
        }
    }
    Ok(())
}
