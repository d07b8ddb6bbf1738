//! The machines and the backup location of a cluster that `rowctl cluster init` has set up.
//!
//! `init` and `apply` write this file into the cluster's folder. Other commands read it, so that they know which
//! servers to expect, and can print commands that work on those machines.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::{Deserialize, Serialize};

pub const FILE_NAME: &str = "inventory.json";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    pub name: String,
    pub cluster: String,
    pub machines: Vec<Machine>,
    pub backup: Backup,
    /// The place of uploaded pictures, if the cluster has one.
    pub pictures: Option<String>,
    /// True for a copy that is isolated from the cluster whose backup it restores.
    #[serde(default)]
    pub is_rehearsal: bool,
    /// Each backup location that the cluster file has named, the present one too. None ends with a slash.
    #[serde(default)]
    pub backup_locations: BTreeSet<String>,
    /// The serial numbers, in hex, of the certificates that a machine had before a successor took its name.
    #[serde(default)]
    pub predecessor_serials: BTreeSet<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    pub name: String,
    /// A host name or an IP address, without brackets.
    pub address: String,
    /// The destination for `ssh`, such as `admin@10.0.0.1`. `None` if the machine is this computer.
    pub ssh: Option<String>,
    pub config_dir: String,
    pub data_dir: String,
    pub node: Option<Node>,
    pub api: Option<ApiServer>,
    pub backup: Option<BackupService>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    pub id: u64,
    /// Host and port for gRPC.
    pub endpoint: String,
    /// Host and port for `/metrics`.
    pub metrics: String,
    pub unit: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiServer {
    /// Such as `http://10.0.0.1:8080`.
    pub url: String,
    /// Host and port for `/metrics`.
    pub metrics: String,
    pub unit: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupService {
    pub unit: String,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    pub location: String,
    /// The variables that open the location. They include secrets.
    pub env: BTreeMap<String, String>,
}

/// Leaves out the variables, so that no log or debug bundle gets their secrets.
impl std::fmt::Debug for Backup {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Backup").field("location", &self.location).finish_non_exhaustive()
    }
}

/// The folder that `rowctl cluster init` wrote.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Folder {
    pub dir: PathBuf,
    /// `None` if the stored folder lacks it. `init` and `apply` write it again, since that needs the cluster file.
    pub inventory: Option<Inventory>,
}

impl Folder {
    /// The file with the facts that can't change. Every release has written it.
    pub const RECORD: &str = "cluster.json";

    /// Returns the folder that has this certificate of a CA in its `certs`, if `init` wrote one there.
    pub fn of_ca(ca: &Path) -> anyhow::Result<Option<Self>> {
        Self::dir_of_ca(ca).map(Self::read).transpose()
    }

    pub(super) fn dir_of_ca(ca: &Path) -> Option<&Path> {
        let certs = ca.parent().filter(|dir| dir.ends_with("certs"));
        certs.and_then(Path::parent).filter(|dir| dir.join(Self::RECORD).is_file())
    }

    /// The record and the inventory both say this, so that a damaged file neither ends an isolation nor stops a
    /// command for a real cluster.
    pub(super) fn is_rehearsal(dir: &Path) -> bool {
        #[derive(Deserialize)]
        struct Mark {
            is_rehearsal: bool,
        }

        [Self::RECORD, FILE_NAME].into_iter().any(|name| {
            let text = std::fs::read_to_string(dir.join(name)).unwrap_or_default();
            serde_json::from_str::<Mark>(&text).is_ok_and(|it| it.is_rehearsal)
        })
    }

    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join(FILE_NAME);
        let failure = || format!("read {}", path.display());

        let inventory = match std::fs::read_to_string(&path) {
            Ok(text) => Some(serde_json::from_str(&text).with_context(failure)?),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(error).with_context(failure),
        };
        Ok(Self { dir: dir.to_owned(), inventory })
    }
}
