//! Writing and reading PEM files.

use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_tls::Certificate;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

const PEM_LINE: usize = 64;

pub(super) fn pem(label: &str, der: &[u8]) -> String {
    let text = STANDARD.encode(der);
    let mut pem = format!("-----BEGIN {label}-----\n");
    for line in text.as_bytes().chunks(PEM_LINE) {
        pem.extend(line.iter().copied().map(char::from));
        pem.push('\n');
    }
    pem + &format!("-----END {label}-----\n")
}

pub(super) fn make_dir(dir: &Path) -> anyhow::Result<()> {
    let mut builder = std::fs::DirBuilder::new();
    let made = builder.recursive(true).mode(0o700).create(dir);
    made.with_context(|| format!("make {}", dir.display()))
}

pub(super) fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    replace(path, text, 0o644)
}

pub(super) fn write_key(path: &Path, der: &[u8]) -> anyhow::Result<()> {
    write_secret(path, &pem("PRIVATE KEY", der))
}

/// Writes a file that only this user can read.
pub fn write_secret(path: &Path, text: &str) -> anyhow::Result<()> {
    replace(path, text, 0o600)
}

fn replace(path: &Path, text: &str, mode: u32) -> anyhow::Result<()> {
    let beside = path.with_extension("new");
    let written = || {
        // A file that was left by a crash may have another mode.
        if beside.exists() {
            std::fs::remove_file(&beside)?;
        }
        let mut file =
            std::fs::OpenOptions::new().write(true).create_new(true).mode(mode).open(&beside)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&beside, path)
    };
    written().with_context(|| format!("write {}", path.display()))
}

/// Deletes a file, if it exists.
pub(super) fn remove(path: &Path) -> anyhow::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("delete {}", path.display())),
    }
}

/// The first certificate of a file.
pub(super) fn read(path: &Path) -> anyhow::Result<Certificate> {
    let der = CertificateDer::from_pem_file(path)
        .map_err(|error| anyhow::anyhow!("read {}: {error}", path.display()))?;
    Certificate::read(&der).with_context(|| format!("read {}", path.display()))
}

/// Returns every certificate in a folder, by name. A missing folder has none.
pub(super) fn certificates(dir: &Path) -> anyhow::Result<Vec<(PathBuf, Certificate)>> {
    let entries = match std::fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error).with_context(|| format!("read {}", dir.display())),
    };
    let mut found = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path.extension().is_some_and(|ending| ending == "crt") {
            found.push((path.clone(), read(&path)?));
        }
    }
    found.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(found)
}
