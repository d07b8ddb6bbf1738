//! `cluster.json`: the facts that point at stored state, and so must not be derived anew from a changed cluster file.
//!
//! Invariants:
//! - It has no secret.
//! - A field that stored records may lack has a default. `older` fills those in when the folder is loaded.

mod older;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use rowlock_cluster_base::context::inventory::Folder;
use serde::{Deserialize, Serialize};

use crate::file::{File, Port};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) name: String,
    pub(crate) cluster: String,
    pub(crate) shards: usize,
    pub(crate) replicas: usize,
    /// The nodes that the cluster began with, by id. All others join it.
    pub(crate) founders: BTreeMap<usize, Founder>,
    /// `None` if the cluster file came through a pipe.
    #[serde(default)]
    pub(crate) file: Option<FileLink>,
    /// By name. A machine stays here after it has left the file, since its services may still run.
    #[serde(default)]
    pub(crate) machines: BTreeMap<String, KnownMachine>,
    /// The user that the folder's units name.
    #[serde(default)]
    pub(crate) user: Option<String>,
    /// The pictures stay recorded while no machine runs an API server.
    #[serde(default)]
    pub(crate) pictures: Option<Pictures>,
    /// The file with the test payments.
    #[serde(default)]
    pub(crate) sandbox_ledger: Option<String>,
    /// Each location that a backup service was set up for.
    #[serde(default)]
    pub(crate) backup_locations: BTreeSet<String>,
    /// The serial numbers, in hex, of the certificates that a machine had before a successor took its name.
    #[serde(default)]
    pub(crate) predecessor_serials: BTreeSet<String>,
    /// True for an isolated copy, which is never taken for the cluster of its name.
    #[serde(default)]
    pub(crate) is_rehearsal: bool,
    /// For a rehearsal: the addresses of the real cluster, which none of its machines may have.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) original_machines: BTreeSet<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Founder {
    pub(crate) machine: String,
    pub(crate) endpoint: String,
    pub(crate) data: String,
}

/// A machine as it was last written. A record that `older` has completed tells only its node and its data directory.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct KnownMachine {
    /// The id of its last node. No two machines have the same.
    pub(crate) node: Option<usize>,
    /// The address of that node.
    pub(crate) endpoint: Option<String>,
    pub(crate) data_dir: String,
    pub(crate) address: Option<String>,
    pub(crate) ssh: Option<String>,
    /// The ports that it got by its position among the machines of its host.
    pub(crate) default_ports: BTreeMap<Port, u16>,
    /// True if its address is a name that had only IPv6 addresses when it was last resolved.
    pub(crate) is_ipv6_only: bool,
}

/// The place of the uploaded pictures, with all that decides which files this name means.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Pictures {
    pub(crate) place: String,
    /// For a bucket: the object store of the API servers.
    pub(crate) store: Option<String>,
    /// For a bucket: the object store in which the backup service looks for it.
    pub(crate) backup_store: Option<String>,
    /// For a directory that only one host uses: that host.
    pub(crate) host: Option<String>,
}

/// The path of the cluster file, as the cluster's folder records it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FileLink {
    /// Stays true if the file and the folder are moved together.
    relative: String,
    /// Stays true if only the folder is moved.
    absolute: String,
}

impl FileLink {
    /// Returns `None` for a file that can't be read again.
    pub(crate) fn new(dir: &Path, file: &Path) -> Option<Self> {
        let (dir, file) = (fs::canonicalize(dir).ok()?, full_path(file)?);

        let common = dir.components().zip(file.components()).take_while(|(a, b)| a == b).count();
        let mut relative: PathBuf = dir.components().skip(common).map(|_| "..").collect();
        relative.extend(file.components().skip(common));

        Some(Self { relative: relative.to_str()?.to_owned(), absolute: file.to_str()?.to_owned() })
    }
}

/// Returns the absolute path of a regular file. If it is a symbolic link, it stays one, because the files that a
/// cluster file names lie beside the link.
pub(crate) fn full_path(file: &Path) -> Option<PathBuf> {
    let absolute = std::path::absolute(file).ok()?;
    let path = fs::canonicalize(absolute.parent()?).ok()?.join(absolute.file_name()?);

    let is_descriptor = path.starts_with("/dev/stdin") || path.starts_with("/proc");
    (path.is_file() && !is_descriptor).then_some(path)
}

impl Record {
    pub(crate) fn exists_in(dir: &Path) -> bool {
        dir.join(Folder::RECORD).exists()
    }

    /// Reads the record as it is stored.
    pub(crate) fn read(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join(Folder::RECORD);
        let failure = || format!("read {}", path.display());

        let text = fs::read_to_string(&path).with_context(failure)?;
        serde_json::from_str(&text).with_context(failure)
    }

    /// Reads the record, and takes the facts that it lacks from the machines' folders.
    pub(crate) fn read_complete(dir: &Path, file: &File) -> anyhow::Result<Self> {
        let mut record = Self::read(dir)?;
        if record.machines.is_empty() {
            older::complete(&mut record, dir, file)?;
        }
        Ok(record)
    }

    /// Spells the location as the backup service reports it to the nodes.
    pub(crate) fn add_backup_location(&mut self, location: &str) -> anyhow::Result<()> {
        self.backup_locations.insert(rowlock_location::name_of(Path::new(location))?);
        Ok(())
    }

    /// Returns the cluster file that `dir` was last written from, if it still exists.
    pub(crate) fn cluster_file(&self, dir: &Path) -> Option<PathBuf> {
        let link = self.file.as_ref()?;
        full_path(&dir.join(&link.relative)).or_else(|| full_path(Path::new(&link.absolute)))
    }
}

/// Returns the cluster file that a folder was last written from. `None` if the file is gone, or the record names none.
pub fn cluster_file_of(dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    Ok(Record::read(dir)?.cluster_file(dir))
}
