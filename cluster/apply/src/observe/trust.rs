//! Compares the CAs and certificates of a machine with those of the folder.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rowlock_cluster_admin::certs::revoked_serials;
use rowlock_tls::Certificate;

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
pub(super) const END: &str = "-----END CERTIFICATE-----";

/// Returns the certificates of a PEM file, each with its bytes. Leaves out damaged ones.
fn certificates(pem: &str) -> Vec<(Vec<u8>, Certificate)> {
    let read = |section: &str| {
        let digits: String = section.split_once(END)?.0.split_whitespace().collect();
        let bytes = STANDARD.decode(digits).ok()?;
        let certificate = Certificate::read(&bytes.as_slice().into()).ok()?;
        Some((bytes, certificate))
    };
    pem.split(BEGIN).skip(1).filter_map(read).collect()
}

/// Returns true if a machine's `ca.crt` has a CA that the folder's lacks.
pub(super) fn has_unknown_ca(theirs: &str, ours: &str) -> bool {
    let known = certificates(ours);
    certificates(theirs).iter().any(|(bytes, _)| known.iter().all(|(own, _)| own != bytes))
}

/// Returns true if `ca` revokes a certificate in a machine's folder on this computer.
pub(super) fn is_revoked(machine_folder: &Path, ca: &str) -> bool {
    let revoked = revoked_serials(ca);
    ["node", "api", "operator"].iter().any(|name| {
        let path = machine_folder.join(format!("config/tls/{name}.crt"));
        let pem = fs::read_to_string(path).unwrap_or_default();
        certificates(&pem).iter().any(|(_, it)| revoked.contains(&it.serial))
    })
}
