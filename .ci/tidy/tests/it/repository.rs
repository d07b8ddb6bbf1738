//! Reads the manifests and sources that the rules are about.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use cargo_metadata::{Metadata, MetadataCommand};

pub(crate) fn root() -> PathBuf {
    // The folder where tests run, not where they were built: clones share their build folder.
    fs::canonicalize("../..").expect("the workspace above this crate")
}

pub(crate) fn metadata() -> &'static Metadata {
    static METADATA: LazyLock<Metadata> = LazyLock::new(read_metadata);
    &METADATA
}

fn read_metadata() -> Metadata {
    let manifest = root().join("Cargo.toml");
    // Crates of other platforms are in the lock file, but need not be downloaded.
    let options = ["--locked", "--filter-platform", &host()].map(str::to_owned);
    MetadataCommand::new().manifest_path(manifest).other_options(options).exec().unwrap()
}

/// Returns the compiler's name for the host platform.
fn host() -> String {
    let told = Command::new("rustc").arg("-vV").output().unwrap();
    let told = String::from_utf8(told.stdout).unwrap();
    let host = told.lines().find_map(|line| line.strip_prefix("host: "));
    host.expect("rustc names its host").to_owned()
}

/// Every source file of ours, relative to the root.
pub(crate) fn sources() -> Vec<(String, String)> {
    fn walk(dir: &Path, root: &Path, found: &mut Vec<(String, String)>) {
        let mut entries: Vec<_> =
            fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
        entries.sort();
        for path in entries {
            if path.is_dir() {
                walk(&path, root, found);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(root).unwrap().to_string_lossy().into_owned();
                found.push((name, fs::read_to_string(&path).unwrap()));
            }
        }
    }
    let root = root();
    let mut found = Vec::new();
    for member in metadata().workspace_packages() {
        let dir = member.manifest_path.parent().unwrap();
        for part in ["src", "tests", "examples", "benches"] {
            let dir = dir.join(part).into_std_path_buf();
            if dir.is_dir() {
                walk(&dir, &root, &mut found);
            }
        }
    }
    assert!(found.len() > 50, "only {} sources were found", found.len());
    found
}

/// Returns a source file without its comments and unit tests, or `None` if the whole file is for tests.
pub(crate) fn product_code(name: &str, text: &str) -> Option<String> {
    if name.split(['/', '.']).any(|part| part == "tests" || part == "testing") {
        return None;
    }
    let lines = text.lines().take_while(|line| !line.ends_with("mod tests {"));
    Some(lines.filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n"))
}
