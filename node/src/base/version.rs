//! The cluster versions that this node supports and requires.
//!
//! A node *requires* a version from the moment that data of that version may reach its disk. It records the version in
//! its data directory first, so an earlier program no longer starts there. It also names the version in each handshake:
//! a node that does not support it is refused, and any other begins to require it too before it accepts a frame. So
//! data of a version travels only between nodes that require it.
//!
//! A node requires [`ClusterVersion::MINIMUM`] from its start, whatever the versions of its shards. So every peer that
//! passes the handshake supports that version, and no other code has to ask.

use std::collections::BTreeSet;
use std::{fmt, io};

use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, v1};
use tokio::sync::watch;

/// Durable storage of the version that a node requires.
pub trait VersionStore: fmt::Debug + Send + Sync {
    fn load(&self) -> io::Result<ClusterVersion>;
    /// Returns once the version is durable.
    fn save(&self, version: ClusterVersion) -> io::Result<()>;
}

/// The cluster versions of this node.
#[derive(Debug)]
pub(crate) struct Versions {
    /// The newest version that this program supports.
    pub(crate) supported: ClusterVersion,
    /// The highest version at which this node agrees that a shard begins.
    pub(crate) initial: ClusterVersion,
    required: watch::Sender<ClusterVersion>,
    store: Box<dyn VersionStore>,
}

impl Versions {
    /// Requires the minimum version, and those `in_force` in the replicas that the node has at its start.
    pub(crate) fn open(
        supported: ClusterVersion,
        initial: ClusterVersion,
        store: Box<dyn VersionStore>,
        in_force: &BTreeSet<ClusterVersion>,
    ) -> anyhow::Result<Self> {
        let required = watch::Sender::new(store.load()?.check(supported)?);
        // A shard that begins late must not raise a cluster whose other shards have data.
        let initial = in_force.iter().copied().fold(initial.min(supported), Ord::min);

        let versions = Self { supported, initial, required, store };
        versions.require(in_force.iter().copied().fold(ClusterVersion::MINIMUM, Ord::max))?;
        Ok(versions)
    }

    pub(crate) fn required(&self) -> ClusterVersion {
        *self.required.borrow()
    }

    pub(crate) fn watch_required(&self) -> watch::Receiver<ClusterVersion> {
        self.required.subscribe()
    }

    /// Requires `version` from now on, for good. It blocks for one fsync, once in each version's life.
    pub(crate) fn require(&self, version: ClusterVersion) -> io::Result<()> {
        if version > self.required() {
            self.store.save(version)?;
            self.required.send_replace(version);
            tracing::info!(%version, "this node now requires programs that support the cluster version");
        }
        Ok(())
    }

    /// Refuses the sender of `hello` if one of the two nodes does not support the version that the other requires.
    pub(crate) fn check(&self, here: NodeId, hello: &v1::Hello) -> Result<(), String> {
        let supported = ClusterVersion::of(hello.cluster_version_max);
        let required = ClusterVersion::of(hello.protocol);
        if supported < self.required() {
            Err(too_old(NodeId(hello.from_node), supported, self.required()))
        } else if self.supported < required {
            Err(too_old(here, self.supported, required))
        } else {
            Ok(())
        }
    }

    /// Requires the version that the sender of an accepted `hello` requires.
    pub(crate) fn adopt(&self, hello: &v1::Hello) -> Result<(), String> {
        let version = ClusterVersion::of(hello.protocol);
        self.require(version).map_err(|error| {
            format!("node {} can't record cluster version {version}: {error}", hello.to_node)
        })
    }
}

/// Returns the reason why a node's program is refused.
pub(crate) fn too_old(node: NodeId, supported: ClusterVersion, needed: ClusterVersion) -> String {
    format!(
        "node {node} runs a program that supports cluster version {supported}, and version {needed} is needed: \
         install a later release there, and restart it"
    )
}
