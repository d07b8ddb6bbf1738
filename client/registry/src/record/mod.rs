//! The keys and picture stores of a cluster's API servers, and the rules by which they change. No I/O.
//!
//! The code handles these cases:
//! - A key is rotated: the new server has the old key too, so it fits, and its first key becomes the expected one.
//! - A server starts with other keys: it does not fit until it gets the expected key, or an operator retires that.
//! - A ticket key is dropped: it leaves the record with the last server that had it, so no restore revives it.
//! - The cluster is restored: the ticket keys that were in use count by their public halves, through further restores.
//! - A server has the secret of such a key: the key is an ordinary one again, so dropping it ends its codes.
//! - A running server is taken for stopped: it adds its setup again.
//! - An operator has removed all servers: their setups stay for backups, and the next server to run ends the removal.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;

use anyhow::{Context as _, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::keys::{KeyFiles, Kind, PublicKey, PublicKeys, Secrets};
use crate::recipients::Recipient;

/// Leaves room in the record for two setups, as during a rotation. A post-quantum recipient takes 2 KB.
const ENCRYPTED_BYTES_MAX: usize = 13_000;

/// The settings of one or more servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Setup {
    /// Hash of the next four fields.
    pub id: String,
    pub keys: PublicKeys,
    /// Absolute paths on the servers' machines.
    pub key_files: KeyFiles,
    /// The directory or URL of `--pictures`.
    pub pictures: Option<String>,
    /// Short forms of the keys in `--backup-recipient`.
    pub recipients: Vec<String>,
    /// [`Secrets::encode`], encrypted for the recipients, in Base64. Empty without any.
    pub encrypted_keys: String,
    /// Start of the first server.
    pub since_ms: u64,
    /// A file in `pictures`. It changes with each upload, and shows whether a backup has read the right place.
    pub latest_picture: Option<String>,
    /// True if the servers were those of the cluster from which this one was restored.
    pub is_inherited: bool,
}

impl Setup {
    pub fn new(
        secrets: &Secrets,
        key_files: KeyFiles,
        pictures: Option<String>,
        recipients: &[(String, Recipient)],
        since_ms: u64,
    ) -> anyhow::Result<Self> {
        let (keys, encrypted_keys) = (secrets.public(), encrypt(secrets, recipients)?);
        let recipients: Vec<String> = recipients.iter().map(|(name, _)| name.clone()).collect();
        let hash =
            Sha256::digest(serde_json::to_vec(&(&keys, &key_files, &pictures, &recipients))?);
        let id = hex::encode(&hash[..16]);
        Ok(Self {
            id,
            keys,
            key_files,
            pictures,
            recipients,
            encrypted_keys,
            since_ms,
            ..Self::default()
        })
    }

    pub fn keys_of(&self, kind: Kind) -> &[PublicKey] {
        self.keys.get(&kind).map_or(&[], Vec::as_slice)
    }
}

fn encrypt(secrets: &Secrets, recipients: &[(String, Recipient)]) -> anyhow::Result<String> {
    if recipients.is_empty() {
        return Ok(String::new());
    }
    let keys = recipients.iter().map(|(_, key)| -> &dyn age::Recipient { &**key });
    let encryptor =
        age::Encryptor::with_recipients(keys).context("encrypt for --backup-recipient")?;
    let mut writer = encryptor.wrap_output(Vec::new())?;
    writer.write_all(&secrets.encode()?)?;
    let text = STANDARD.encode(writer.finish()?);
    ensure!(
        text.len() <= ENCRYPTED_BYTES_MAX,
        "--backup-recipient has too many keys: give at most five"
    );
    Ok(text)
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    /// The cluster that wrote the record. A restored one has another id.
    cluster: String,
    /// Setups of the servers that run, or that ran last. Oldest first.
    pub setups: Vec<Setup>,
    /// The key of each kind that servers sign with, and that all therefore need.
    pub expected: BTreeMap<Kind, PublicKey>,
    /// Ticket keys that were in use before a restore, and whose secrets no server has shown since.
    pub restored: BTreeSet<PublicKey>,
    /// True if the cluster is meant to run without API servers. It has an attribute of its own, which nodes read.
    #[serde(skip)]
    pub are_servers_removed: bool,
}

impl Record {
    /// Returns the record as it counts in `cluster`.
    pub(crate) fn in_cluster(mut self, cluster: &str) -> Self {
        if self.cluster != cluster {
            cluster.clone_into(&mut self.cluster);
            for setup in self.setups.iter_mut().filter(|it| !it.is_inherited) {
                self.restored.extend(setup.keys_of(Kind::Ticket).iter().cloned());
                setup.is_inherited = true;
            }
        }
        self
    }

    /// Adds the setup of a running server. `upload` is a picture that it has not recorded yet.
    pub fn join(&mut self, own: &Setup, upload: Option<&str>) {
        self.are_servers_removed = false;
        self.setups.retain(|it| !it.is_inherited);
        match self.setups.iter_mut().find(|it| it.id == own.id) {
            Some(known) if upload.is_some() => known.latest_picture = upload.map(str::to_owned),
            Some(_) => {}
            None => self.setups.push(own.clone()),
        }
        self.restored.retain(|key| !own.keys_of(Kind::Ticket).contains(key));
        // A server that doesn't fit may have wrong files by mistake, so it decides nothing.
        if !self.missing(own).is_empty() {
            return;
        }
        for kind in Kind::ALL {
            let fitting = self.setups.iter().filter(|it| self.missing(it).is_empty());
            if let Some(key) = fitting.rev().find_map(|it| it.keys_of(kind).first()).cloned() {
                self.expected.insert(kind, key);
            }
        }
    }

    /// Returns the expected keys that a setup lacks. It needs none of a kind that it does not use, and no restored one.
    pub fn missing(&self, setup: &Setup) -> Vec<(Kind, &PublicKey)> {
        let is_missing = |(kind, key): &(Kind, &PublicKey)| {
            let is_restored = *kind == Kind::Ticket && self.restored.contains(key);
            !is_restored && setup.keys.get(kind).is_some_and(|own| !own.contains(key))
        };
        self.expected.iter().map(|(kind, key)| (*kind, key)).filter(is_missing).collect()
    }

    /// Returns the setup whose keys belong in a backup: the newest of those that have the most expected keys.
    pub fn current(&self) -> Option<&Setup> {
        self.setups.iter().max_by_key(|setup| {
            self.expected.iter().filter(|(kind, key)| setup.keys_of(**kind).contains(key)).count()
        })
    }

    /// True if a server of this cluster has the secret of the key with this id, as one of this kind.
    pub fn is_configured(&self, kind: Kind, id: &str) -> bool {
        let own = self.setups.iter().filter(|it| !it.is_inherited);
        own.flat_map(|it| it.keys_of(kind)).any(|key| key.id() == id)
    }

    /// Forgets a key that no server has. Its ticket codes end, and servers fit without it.
    pub fn retire(&mut self, id: &str) -> anyhow::Result<()> {
        let before = self.clone();
        self.restored.retain(|key| key.id() != id);
        self.expected.retain(|kind, key| key.id() != id || before.is_configured(*kind, id));
        ensure!(
            *self != before,
            match Kind::ALL.into_iter().find(|kind| self.is_configured(*kind, id)) {
                Some(kind) => format!(
                    "key {id} is in use: remove it from --{kind}-key of every API server, and restart them"
                ),
                None => format!("the cluster has no key {id:?}: `rowctl keys list` shows the ids"),
            }
        );
        Ok(())
    }
}
