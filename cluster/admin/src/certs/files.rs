//! Writing and reading PEM files.

use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::KeyPair;
use rowlock_tls::Certificate;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer};
use x509_cert::crl::CertificateList;
use x509_cert::der::Decode as _;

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

/// Returns the public half of the key in a file. `None` if the file is missing, or has another kind of key than ours.
pub(super) fn public_half(key: &Path) -> Option<Vec<u8>> {
    let key = PrivateKeyDer::from_pem_file(key).ok()?;
    Some(KeyPair::try_from(&key).ok()?.public_key_raw().to_vec())
}

/// Returns true if the first certificate of a file is for this public key.
pub(super) fn certifies(cert: &Path, public_key: &[u8]) -> bool {
    let Ok(der) = CertificateDer::from_pem_file(cert) else { return false };
    let Ok(certificate) = x509_cert::Certificate::from_der(&der) else { return false };
    certificate.tbs_certificate.subject_public_key_info.subject_public_key.raw_bytes() == public_key
}

/// Returns the serial numbers in the revocation lists of a CA's file. A damaged list has none.
pub fn revoked_serials(ca_text: &str) -> Vec<Vec<u8>> {
    let sections = CertificateRevocationListDer::pem_slice_iter(ca_text.as_bytes()).flatten();
    let lists = sections.filter_map(|der| CertificateList::from_der(&der).ok());
    let revoked =
        lists.flat_map(|list| list.tbs_cert_list.revoked_certificates.unwrap_or_default());
    revoked.map(|it| it.serial_number.as_bytes().to_vec()).collect()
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
