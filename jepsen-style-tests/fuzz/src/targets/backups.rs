//! The manifest of a backup, which comes from a folder or a bucket that others may be able to write to.

use std::fs;

use jiff::Timestamp;
use rowlock_cluster_backup::{MANIFEST, Manifest, Shard, stored_file_of};

use super::{Checked, must};

/// Returns the manifests of a plain and of an encrypted backup.
pub(super) fn manifests() -> Vec<Vec<u8>> {
    let text = |recipients: Vec<String>| {
        let shard = |shard| Shard {
            shard,
            term: 2,
            index: 70,
            revision: 1_000,
            clock: Timestamp::UNIX_EPOCH,
            cluster_version: 4,
            file: stored_file_of(shard, !recipients.is_empty()),
            bytes: 4_096,
            sha256: "ab".repeat(32),
        };
        let shards = (0..2).map(shard).collect();

        let manifest = Manifest::new("00ff".repeat(8), Timestamp::UNIX_EPOCH, shards);
        manifest.encrypted_for(recipients).texts().expect("a manifest can be written").0
    };
    vec![text(Vec::new()), text(vec!["age1example".to_owned()])]
}

/// Checks that an accepted manifest names no file outside its backup, and says where each shard ends.
pub(super) fn manifest(input: &[u8]) -> Checked {
    let backup = tempfile::tempdir().map_err(|error| error.to_string())?;
    fs::write(backup.path().join(MANIFEST), input).map_err(|error| error.to_string())?;
    let Ok(manifest) = Manifest::read(backup.path()) else { return Ok(false) };

    let is_inside = |shard: &Shard| shard.file.starts_with("shard-") && !shard.file.contains('/');
    must(manifest.shards.iter().all(is_inside), "a file outside the backup was accepted")?;
    must(manifest.shard_ends().len() == manifest.shards.len(), "a shard has no end")?;
    Ok(true)
}
