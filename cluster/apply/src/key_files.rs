//! The API servers' keys in the cluster's folder. Each file has one on each line, and the first signs.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use ed25519_dalek::SigningKey;
use rowlock_registry::{Kind, PublicKey};
use sha2::{Digest as _, Sha256};

use crate::pending::write_durably;

/// In a machine's folder: the hashes of the keys that `install` may take away.
pub(crate) const RETIRED_HASHES: &str = "retired-keys";

fn path(dir: &Path, kind: Kind) -> PathBuf {
    dir.join(format!("keys/{kind}.key"))
}

pub(crate) fn parse(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_ascii_lowercase).collect()
}

pub(crate) fn read(dir: &Path, kind: Kind) -> anyhow::Result<Vec<String>> {
    let path = path(dir, kind);
    let text = fs::read_to_string(&path).with_context(|| format!("read {}", path.display()))?;
    Ok(parse(&text))
}

pub(crate) fn write(dir: &Path, kind: Kind, keys: &[String]) -> anyhow::Result<()> {
    write_durably(&path(dir, kind), &(keys.join("\n") + "\n"))
}

pub(crate) fn generate() -> String {
    hex::encode(rand::random::<[u8; 32]>())
}

/// Returns the id that `rowctl keys list` shows. `None` if the text is not a key.
pub(crate) fn id(key: &str) -> Option<String> {
    let seed: [u8; 32] = hex::decode(key).ok()?.try_into().ok()?;
    Some(PublicKey::of(&SigningKey::from_bytes(&seed)).id())
}

pub(crate) fn sha256(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

pub(crate) fn retired_hashes(machine_folder: &Path) -> String {
    fs::read_to_string(machine_folder.join(RETIRED_HASHES)).unwrap_or_default()
}
