//! `pending.json` in the cluster's folder: unfinished work that neither the machines nor the cluster would show.
//!
//! Invariants:
//! - An entry is on disk before the action that it belongs to, and stays until nothing of it is left to do.
//! - The file exists only while it has an entry.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::{fmt, fs};

use anyhow::Context as _;
use rowlock_cluster_admin::certs::write_secret;
use rowlock_cluster_init::Service;
use rowlock_registry::Kind;
use serde::{Deserialize, Serialize};

const FILE: &str = "pending.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pending {
    /// Machines that succeed one of their own name.
    pub replacements: BTreeMap<String, Replacement>,
    /// Nodes whose leaders were drained for a restart. An operator's own drain is never in here.
    pub drained: BTreeSet<u64>,
    /// Services that were started, and have not been seen working since.
    pub starting: BTreeSet<(String, Service)>,
    /// True until the backups are complete in their new place, or for their new key.
    pub awaits_backup: bool,
    /// Archives that the nodes still keep their logs for.
    pub old_locations: BTreeSet<String>,
    pub rotation: Option<Rotation>,
    /// Machines whose backup service has failed to start. The next run does its other work first.
    pub failed_backups: BTreeSet<String>,
    /// The API servers that the proxy knows, if the file has others. This and the next two fields end when the operator
    /// has been told.
    pub proxied_urls: Option<Vec<String>>,
    pub has_new_monitoring: bool,
    /// Machines whose host had the only copy of the pictures, and has lost its installation.
    pub lost_pictures: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// The node of the predecessor.
    pub node: Option<u64>,
    pub has_new_keys: bool,
}

/// The new keys of `rowctl keys rotate`. They are here before they are anywhere else, so a repetition makes no others.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rotation {
    pub api_keys: BTreeMap<Kind, String>,
    /// The texts of the secret file and of the public one.
    pub backup_key: Option<(String, String)>,
}

/// Leaves out the secrets.
impl fmt::Debug for Rotation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Rotation").finish_non_exhaustive()
    }
}

impl Pending {
    pub(crate) fn read(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join(FILE);
        match fs::read_to_string(&path) {
            // The parser's error could quote a secret.
            Ok(text) => serde_json::from_str(&text)
                .ok()
                .with_context(|| format!("{} is damaged", path.display())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
        }
    }

    pub(crate) fn save(&self, dir: &Path) -> anyhow::Result<()> {
        if *self == Self::read(dir)? {
            return Ok(());
        }

        let path = dir.join(FILE);
        if *self == Self::default() {
            return fs::remove_file(&path).with_context(|| format!("delete {}", path.display()));
        }
        write_durably(&path, &serde_json::to_string_pretty(self)?)
    }
}

/// Writes a private file, so that it also survives a power cut of this computer.
pub(crate) fn write_durably(path: &Path, text: &str) -> anyhow::Result<()> {
    write_secret(path, text)?;

    let dir = path.parent().context("the file has no folder")?;
    File::open(dir).and_then(|it| it.sync_all()).with_context(|| format!("sync {}", dir.display()))
}
