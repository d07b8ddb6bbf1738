//! Gives a restored copy keys of its own, so that nothing that it signs is valid in the cluster that it copies.
//!
//! | key | the copy signs with | it accepts the original's by |
//! |---|---|---|
//! | token | its own | the original secret: guests' links, season cards and queued emails have no public key |
//! | ticket | its own | the public half in the cluster's record, or the secret if that is at hand |
//! | webhook | its own | nothing, since only receivers verify webhooks |
//!
//! Secrets that the copy does not need stay in the backup. If the copy is to replace the original after all, [`release`]
//! fetches them. The code handles these failures:
//! - A change between the two states is interrupted: the folder of original keys appears and goes by one rename, and
//!   each start derives the keys in use from it again.
//! - The backup is out of reach at the release: nothing changes, so no webhook goes out with a wrong signature.
//! - The copy has sold tickets before its release: its own keys stay, behind the original ones.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use jiff::Timestamp;
use rowlock_client::Client;
use rowlock_cluster_admin::certs::write_secret;
use rowlock_cluster_admin::diagnosis::facts::quoted;
use rowlock_location::make_private;
use rowlock_proto::version::ClusterVersion;
use rowlock_registry::{KeyFiles, Kind, Secrets, Stored};
use serde::{Deserialize, Serialize};

use super::Saved;
use crate::time::At;
use crate::{Manifest, source};

/// Name of the file beside the original keys that says which backup has the remaining ones.
const WITHHELD: &str = "withheld.json";
/// Each API server that starts meanwhile changes the record of keys.
const RECORD_ATTEMPTS_MAX: usize = 20;

/// The two folders of a copy's keys. Each has up to one file for each kind, such as `token.key`.
#[derive(Clone, Debug)]
pub struct KeyDirs {
    /// The keys that its API servers use.
    pub used: PathBuf,
    /// The keys of the cluster that it copies. This folder exists only while the copy is isolated.
    pub original: PathBuf,
}

impl KeyDirs {
    /// Returns the key folders that `rowctl cluster init` writes for a rehearsal.
    pub fn in_folder(dir: &Path) -> Self {
        Self { used: dir.join("keys"), original: dir.join("original-keys") }
    }
}

/// The secrets that were left in a backup, and the way to them.
#[derive(Serialize, Deserialize)]
struct Withheld {
    kinds: Vec<Kind>,
    location: String,
    identity: Option<PathBuf>,
    at: Option<Timestamp>,
    manifest: Manifest,
}

fn file_of(dir: &Path, kind: Kind) -> PathBuf {
    dir.join(format!("{kind}.key"))
}

/// Writes the secrets of a backup that a copy needs into `dir`, and overwrites none. [`isolate`] must follow.
pub async fn unpack_needed(
    place: &Path,
    chosen: &Manifest,
    args: &source::Args,
    dir: &Path,
) -> anyhow::Result<()> {
    let saved = Box::pin(Saved::of_restore(place, chosen, args)).await?;
    write_needed(&saved, place, chosen, args, dir).await.map(drop)
}

/// Like [`unpack_needed`], for a caller that has read the location. Returns false if the backup has no keys.
pub async fn write_needed(
    saved: &Saved,
    place: &Path,
    chosen: &Manifest,
    args: &source::Args,
    dir: &Path,
) -> anyhow::Result<bool> {
    let Some(secrets) = saved.keys().await? else { return Ok(false) };

    // A stored backup of cluster version 1 has no record with the public half of the ticket key.
    let is_needed = |kind: &Kind| match kind {
        Kind::Token => true,
        Kind::Ticket => chosen.cluster_version() < ClusterVersion::V2,
        Kind::Webhook => false,
    };
    let present = Kind::ALL.into_iter().filter(|kind| !secrets.of(*kind).is_empty());
    let (needed, kinds): (Vec<_>, Vec<_>) = present.partition(is_needed);

    let withheld = Withheld {
        kinds,
        location: rowlock_location::name_of(place)?,
        identity: args.identity.as_ref().map(std::path::absolute).transpose()?,
        at: if let Some(At::Time(at)) = args.at { Some(at) } else { None },
        manifest: chosen.clone(),
    };
    make_private(dir)?;
    write_secret(&dir.join(WITHHELD), &serde_json::to_string(&withheld)?)?;
    write_missing(dir, &secrets, &needed)?;
    Ok(true)
}

/// Sets the original keys aside, and makes the copy sign with new ones. A repetition changes nothing.
pub fn isolate(dirs: &KeyDirs) -> anyhow::Result<()> {
    if !dirs.original.exists() {
        make_private(&dirs.used)?;
        rename(&dirs.used, &dirs.original)?;
    }
    make_private(&dirs.used)?;

    for kind in Kind::ALL {
        let (original, mut keys) = original_and_own(dirs, kind)?;
        if keys.is_empty() {
            keys.push(hex::encode(rand::random::<[u8; 32]>()));
        }

        // A server signs each webhook with all its keys.
        if kind != Kind::Webhook {
            keys.extend(original);
        }
        write_keys(&file_of(&dirs.used, kind), &keys)?;
    }
    Ok(())
}

/// Makes an isolated copy sign with the original keys. Does nothing to any other.
pub async fn release(dirs: &KeyDirs) -> anyhow::Result<()> {
    if dirs.original.exists() {
        fetch_withheld(&dirs.original).await?;

        make_private(&dirs.used)?;
        for kind in Kind::ALL {
            let (mut keys, own) = original_and_own(dirs, kind)?;
            keys.extend(own);
            if !keys.is_empty() {
                write_keys(&file_of(&dirs.used, kind), &keys)?;
            }
        }
    }

    // Half a folder would make `isolate` take original keys for the copy's own.
    let discarded = dirs.original.with_extension("old");
    remove_dir(&discarded)?;
    if dirs.original.exists() {
        rename(&dirs.original, &discarded)?;
    }
    remove_dir(&discarded)
}

/// Takes the original webhook key out of an isolated copy's record, so that its servers don't report it as missing.
pub async fn forget_webhook_key(client: &Client, dirs: &KeyDirs) -> anyhow::Result<()> {
    let files = KeyFiles::from([(Kind::Webhook, vec![file_of(&dirs.used, Kind::Webhook)])]);
    let own = Secrets::read(&files)?.public().remove(&Kind::Webhook).unwrap_or_default();

    // A key that is really lost stays on record, so that a rehearsal shows the loss.
    let withheld = read_withheld(&dirs.original)?.map(|it| it.kinds).unwrap_or_default();
    if !withheld.contains(&Kind::Webhook) && !file_of(&dirs.original, Kind::Webhook).exists() {
        return Ok(());
    }

    for _ in 0..RECORD_ATTEMPTS_MAX {
        let stored = Stored::read(client).await?;
        let mut record = stored.record.clone();
        record.expected.retain(|kind, key| *kind != Kind::Webhook || own.contains(key));
        if stored.replace(client, &record).await? {
            return Ok(());
        }
    }
    anyhow::bail!("API servers keep changing the record of keys")
}

/// Adds the secrets that were left in the backup to the original keys.
async fn fetch_withheld(dir: &Path) -> anyhow::Result<()> {
    let Some(withheld) = read_withheld(dir)? else { return Ok(()) };
    let Withheld { kinds, location, identity, at, manifest } = withheld;
    if kinds.iter().all(|kind| file_of(dir, *kind).exists()) {
        return Ok(());
    }

    let args = source::Args { identity, at: at.map(At::Time), ..source::Args::default() };
    let read = async {
        let saved = Saved::of_restore(Path::new(&location), &manifest, &args).await?;
        saved.keys().await?.context("the location no longer has them")
    };
    let secrets = Box::pin(read).await.with_context(|| {
        format!(
            "this copy needs the original keys from {location}. If the backup or its key has moved, first run `rowctl \
             backup unpack LOCATION --identity KEY --keys-to {}`",
            quoted(&dir.to_string_lossy())
        )
    })?;
    write_missing(dir, &secrets, &kinds)
}

fn read_withheld(dir: &Path) -> anyhow::Result<Option<Withheld>> {
    let path = dir.join(WITHHELD);
    let Some(text) = read_if_present(&path)? else { return Ok(None) };
    serde_json::from_str(&text).with_context(|| format!("read {}", path.display())).map(Some)
}

/// Returns the original keys of a kind, and the other keys that are in use.
fn original_and_own(dirs: &KeyDirs, kind: Kind) -> anyhow::Result<(Vec<String>, Vec<String>)> {
    let original = read_keys(&file_of(&dirs.original, kind))?;
    let mut own = read_keys(&file_of(&dirs.used, kind))?;
    own.retain(|key| !original.contains(key));
    Ok((original, own))
}

fn read_keys(path: &Path) -> anyhow::Result<Vec<String>> {
    let text = read_if_present(path)?.unwrap_or_default();
    Ok(text.split_whitespace().map(str::to_ascii_lowercase).collect())
}

fn write_keys(path: &Path, keys: &[String]) -> anyhow::Result<()> {
    if read_keys(path)? == keys {
        return Ok(());
    }
    write_secret(path, &(keys.join("\n") + "\n"))
}

fn write_missing(dir: &Path, secrets: &Secrets, kinds: &[Kind]) -> anyhow::Result<()> {
    for &kind in kinds {
        let path = file_of(dir, kind);
        if !path.exists() {
            let keys = secrets.of(kind).iter().map(|key| hex::encode(key.to_bytes()));
            write_keys(&path, &keys.collect::<Vec<_>>())?;
        }
    }
    Ok(())
}

fn read_if_present(path: &Path) -> anyhow::Result<Option<String>> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).with_context(|| format!("read {}", path.display())),
    }
}

fn rename(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::rename(from, to).with_context(|| format!("move {} to {}", from.display(), to.display()))
}

fn remove_dir(dir: &Path) -> anyhow::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.with_context(|| format!("delete {}", dir.display())),
    }
}
