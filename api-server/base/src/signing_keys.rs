//! Signing keys from files: an Ed25519 seed, 32 bytes as hex.

use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::SigningKey;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("read key file {path}")]
    Read { path: String, source: std::io::Error },
    #[error("{path} is not an Ed25519 seed of 64 hexadecimal digits")]
    Format { path: String },
}

pub fn load(path: &Path) -> Result<SigningKey, Error> {
    let shown = || path.display().to_string();
    let text =
        std::fs::read_to_string(path).map_err(|source| Error::Read { path: shown(), source })?;
    let mut seed = [0; 32];
    if is_readable_by_others(path) {
        let path = shown();
        tracing::warn!(path, "other users of this machine can read a key; set its mode to 0600");
    }
    hex::decode_to_slice(text.trim(), &mut seed).map_err(|_| Error::Format { path: shown() })?;
    Ok(SigningKey::from_bytes(&seed))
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
    let digest: [u8; 32] = Sha256::digest(key.verifying_key().as_bytes()).into();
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
        assert!(load(&path).is_ok());
    }
}
