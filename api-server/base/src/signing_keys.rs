//! Ed25519 signing keys: their ids, their published form, and the mode of their files.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::{SigningKey, VerifyingKey};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

/// Logs a warning if other users can read a key's file.
pub fn warn_if_exposed(path: &Path) {
    if is_readable_by_others(path) {
        let path = path.display().to_string();
        tracing::warn!(path, "other users of this machine can read a key; set its mode to 0600");
    }
}

/// Returns true if users other than the file's owner have access to it.
#[cfg(unix)]
fn is_readable_by_others(path: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt as _;
    std::fs::metadata(path).is_ok_and(|file| file.permissions().mode() & 0o077 != 0)
}

#[cfg(not(unix))]
const fn is_readable_by_others(_path: &Path) -> bool {
    false
}

/// Returns the id of a key: the first bytes of its public half's SHA-256.
pub fn id(key: &SigningKey) -> [u8; 8] {
    id_of_public(&key.verifying_key())
}

pub fn id_of_public(key: &VerifyingKey) -> [u8; 8] {
    let digest: [u8; 32] = Sha256::digest(key.as_bytes()).into();
    let [a, b, c, d, e, f, g, h, ..] = digest;
    [a, b, c, d, e, f, g, h]
}

/// Returns the id of a key in hexadecimal.
pub fn id_hex(key: &SigningKey) -> String {
    hex::encode(id(key))
}

/// Returns a public key as a JSON Web Key (RFC 7517 and RFC 8037).
pub fn jwk(name: &str, public: &[u8; 32]) -> Value {
    json!({
        "kty": "OKP", "crv": "Ed25519", "use": "sig", "alg": "EdDSA",
        "kid": name, "x": URL_SAFE_NO_PAD.encode(public),
    })
}

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn key_file_readable_by_others_is_detected() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token.key");
        std::fs::write(&path, "7".repeat(64)).unwrap();
        for (mode, open) in [(0o600, false), (0o640, true), (0o604, true), (0o400, false)] {
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
            assert_eq!(is_readable_by_others(&path), open, "{mode:o}");
        }
    }
}
