//! Identity of a data directory.
//!
//! The first start writes the node's identity and the cluster's initial layout; any later start with other settings is
//! refused. A replica under a wrong id, or over another's data, would vote with a log that is not its own and could
//! split its group.
//!
//! The file's `format` is the cluster version that the node requires (`version.rs`). Every release reads it before it
//! opens the store, and refuses a number that it does not support.
//!
//! The file is rarely written, so a clean-up by age could take it from all nodes. A running node writes it again.

use std::fs::{self, File};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_proto::NodeId;
use rowlock_proto::version::{ClusterVersion, TooNew};
use serde::{Deserialize, Serialize};
use tokio_util::sync::CancellationToken;

use super::map::Layout;
use crate::base::config::Config;
use crate::base::version::VersionStore;

pub const FILE: &str = "node.json";
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Settings that may never change for a data directory. Addresses may: nodes move.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Identity {
    pub format: u32,
    pub cluster: String,
    pub node: u64,
    nodes: Vec<u64>,
    pub shards: u32,
    replicas: u32,
    /// Commands depend on this, so it must be the same on all replicas, and must never change.
    clock_bound_ms: u64,
}

impl Identity {
    fn of(config: &Config) -> Self {
        Self {
            format: ClusterVersion::MINIMUM.number(),
            cluster: config.cluster.to_string(),
            node: config.node.0,
            nodes: config.peers.0.keys().map(|node| node.0).collect(),
            shards: config.shards,
            replicas: config.replicas,
            clock_bound_ms: config.clock_bound_ms(),
        }
    }
}

#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// The identity file of a data directory that was claimed.
#[derive(Debug)]
pub struct IdentityFile(pub PathBuf);

impl IdentityFile {
    fn read(&self) -> std::io::Result<Identity> {
        let bytes = fs::read(self.0.join(FILE))?;
        Ok(serde_json::from_slice(&bytes)?)
    }
}

impl VersionStore for IdentityFile {
    fn load(&self) -> std::io::Result<ClusterVersion> {
        Ok(ClusterVersion::of(self.read()?.format))
    }

    fn save(&self, version: ClusterVersion) -> std::io::Result<()> {
        let identity = Identity { format: version.number(), ..self.read()? };
        let bytes = serde_json::to_vec_pretty(&identity)?;
        write_synced(&self.0, &self.0.join(FILE), &bytes)
    }
}

/// The identity file of a running node, which remembers its content. Clones share that.
#[derive(Clone, Debug)]
pub struct RememberedIdentity {
    data: PathBuf,
    /// Locked while the file is written, so that a lower version can't replace a higher one.
    identity: Arc<Mutex<Identity>>,
}

impl RememberedIdentity {
    pub fn read(data: &Path) -> std::io::Result<Self> {
        let identity = IdentityFile(data.to_owned()).read()?;
        Ok(Self { data: data.to_owned(), identity: Arc::new(Mutex::new(identity)) })
    }

    fn write(&self, identity: &Identity) -> std::io::Result<()> {
        write_synced(&self.data, &self.data.join(FILE), &serde_json::to_vec_pretty(identity)?)
    }

    /// Writes the file again if it was deleted or emptied.
    pub fn restore(&self) -> std::io::Result<()> {
        let is_lost = match fs::metadata(self.data.join(FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => true,
            found => found?.len() == 0,
        };
        // A directory without data needs no identity, and may be the mount point of a volume that is gone.
        if !is_lost || !has_data(&self.data)? {
            return Ok(());
        }

        self.write(&self.identity.lock().unwrap_or_else(PoisonError::into_inner))?;
        tracing::warn!(
            file = FILE,
            "the identity file was deleted or emptied, and is written anew"
        );
        Ok(())
    }

    pub(crate) async fn restore_periodically(self, shutdown: CancellationToken) {
        let mut has_warned = false;
        loop {
            // The last check follows the order to stop, since the next start needs the file.
            let pause = tokio::time::sleep(CHECK_INTERVAL);
            let is_last = shutdown.run_until_cancelled(pause).await.is_none();

            // Not on the thread that serves requests: the disk may hang.
            let remembered = self.clone();
            if let Ok(Err(error)) = tokio::task::spawn_blocking(move || remembered.restore()).await
                && !std::mem::replace(&mut has_warned, true)
            {
                tracing::error!(%error, file = FILE, "can't restore the identity file, without which this node does not start");
            }
            if is_last {
                return;
            }
        }
    }
}

impl VersionStore for RememberedIdentity {
    fn load(&self) -> std::io::Result<ClusterVersion> {
        let identity = self.identity.lock().unwrap_or_else(PoisonError::into_inner);
        Ok(ClusterVersion::of(identity.format))
    }

    fn save(&self, version: ClusterVersion) -> std::io::Result<()> {
        let mut identity = self.identity.lock().unwrap_or_else(PoisonError::into_inner);
        let raised = Identity { format: version.number(), ..identity.clone() };

        self.write(&raised)?;
        *identity = raised;
        Ok(())
    }
}

/// Reason why a node may not use a data directory.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(
        "{path} belongs to another node or layout: {what} was {was} and is {is} now. Start the node with its \
         earlier flags; only if its cluster has no data yet, empty the data directories of all nodes instead"
    )]
    Differs { path: PathBuf, what: &'static str, was: String, is: String },
    #[error("{path} can't be used")]
    TooNew { path: PathBuf, source: TooNew },
    #[error("{path} is not a valid node identity file")]
    Unreadable { path: PathBuf, source: serde_json::Error },
    #[error(
        "{path} has data but no identity file: restore its node.json, or use an empty directory. To write the file \
         again, see \"A lost identity file\" in docs/operate/disasters.md"
    )]
    Orphaned { path: PathBuf },
    #[error("can't access {path}")]
    Io { path: PathBuf, source: std::io::Error },
}

/// Returns the stored identity, or `None` if the file is missing or unreadable. [`claim`] reports an unreadable file.
pub fn read(data: &Path) -> Option<Identity> {
    let bytes = fs::read(data.join(FILE)).ok()?;
    serde_json::from_slice(&bytes).ok()
}

/// Returns the number of shards of the cluster that `data` belongs to.
pub(crate) fn stored_shards(data: &Path) -> Option<u32> {
    Some(read(data)?.shards)
}

/// Returns the node that the data belongs to, and the settings its cluster was started with.
pub(crate) fn stored_layout(data: &Path) -> Option<(NodeId, Layout)> {
    let Identity { cluster, node, shards, replicas, clock_bound_ms, .. } = read(data)?;
    let cluster = cluster.parse().ok()?;
    Some((NodeId(node), Layout { cluster, shards, replicas, clock_bound_ms }))
}

/// Claims the data directory for this node, and creates it on the first start. With `changed`, the cluster was
/// reconfigured, so the list of nodes is not compared.
pub fn claim(config: &Config, changed: bool) -> Result<(), Error> {
    let dir = &config.data;
    let path = dir.join(FILE);
    let io_error = |source| Error::Io { path: path.clone(), source };
    fs::create_dir_all(dir).map_err(io_error)?;

    let configured = Identity::of(config);
    match fs::read(&path) {
        Ok(bytes) => {
            let unreadable = |source| Error::Unreadable { path: path.clone(), source };

            // The format is read alone first, since a later one may have other fields.
            let Format { format } = serde_json::from_slice(&bytes).map_err(unreadable)?;
            ClusterVersion::of(format)
                .check(ClusterVersion::NEWEST)
                .map_err(|source| Error::TooNew { path: dir.clone(), source })?;

            let mut stored: Identity = serde_json::from_slice(&bytes).map_err(unreadable)?;
            if changed {
                stored.nodes.clone_from(&configured.nodes);
            }
            compare(path, &stored, &configured)
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {
            // Data without an identity file could belong to any node.
            if has_data(dir).map_err(io_error)? {
                return Err(Error::Orphaned { path: dir.clone() });
            }

            let bytes =
                serde_json::to_vec_pretty(&configured).map_err(|error| io_error(error.into()))?;
            write_synced(dir, &path, &bytes).map_err(io_error)
        }
        Err(error) => Err(io_error(error)),
    }
}

fn has_data(dir: &Path) -> std::io::Result<bool> {
    Ok(fs::read_dir(dir)?.any(|entry| entry.is_ok_and(is_data)))
}

/// Returns true for any folder, except those of a new ext4 disk and those that the install script has moved aside.
fn is_data(entry: fs::DirEntry) -> bool {
    let name = entry.file_name();
    let is_expected = name == "lost+found" || name.to_string_lossy().starts_with("replaced-");
    !is_expected && entry.path().is_dir()
}

/// Fails on the first setting that differs. The format is not compared, since it rises with the cluster version.
fn compare(path: PathBuf, stored: &Identity, configured: &Identity) -> Result<(), Error> {
    let differs = |what, was: &dyn std::fmt::Debug, is: &dyn std::fmt::Debug| {
        Err(Error::Differs {
            path: path.clone(),
            what,
            was: format!("{was:?}"),
            is: format!("{is:?}"),
        })
    };

    if stored.cluster != configured.cluster {
        differs("cluster", &stored.cluster, &configured.cluster)
    } else if stored.node != configured.node {
        differs("node", &stored.node, &configured.node)
    } else if stored.nodes != configured.nodes {
        differs("nodes", &stored.nodes, &configured.nodes)
    } else if stored.shards != configured.shards {
        differs("shards", &stored.shards, &configured.shards)
    } else if stored.replicas != configured.replicas {
        differs("replicas", &stored.replicas, &configured.replicas)
    } else if stored.clock_bound_ms != configured.clock_bound_ms {
        differs("clock bound", &stored.clock_bound_ms, &configured.clock_bound_ms)
    } else {
        Ok(())
    }
}

/// Writes a file atomically, and syncs it, so that it survives a power cut.
pub(crate) fn write_synced(dir: &Path, path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = File::create(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;

    // The rename changes the directory, so it is durable only once the directory is synced too.
    fs::rename(&temporary, path)?;
    File::open(dir)?.sync_all()
}
