//! Handshake between nodes, and how a wiped node is recognised.
//!
//! A node is identified by its id and by the incarnation of its store. The operator chooses the id. The incarnation is
//! a random number generated when the disk is empty, and is part of the membership of every group that has a replica
//! there.
//!
//! Invariant: a vote, or the acknowledgement of an entry, is counted only if it comes from the disk that the replica
//! became a member with. Each request names that disk, as the sender's own log has it, and a node ignores requests for
//! any other disk (`LocalNode::has_incarnation`). So the invariant holds across restarts, and however outdated a node's
//! knowledge is:
//!
//! - *first start*: nothing is counted before the first entry, which names the disks of all founders (host.rs);
//! - *restart, snapshot*: the disk keeps its incarnation, and a snapshot has the members;
//! - *an empty disk under an old id*: no member whose vote counts sends requests to it, and since it learns of no
//!   members, it sends none itself;
//! - *a replacement* is named by the entry that makes it a member;
//! - *stored data from before incarnations*: such stores and members have [`Incarnation::LEGACY`]. Their frames and
//!   handshakes carry that value, and no new store gets it.
//!
//! The handshake (`check_incarnation`) enforces the same rule earlier, and reports a violation to the operator. Only
//! the handshake keeps a wiped node from bootstrapping a group again.
//!
//! An old copy of a disk has the right incarnation. So the handshake also carries [`Evidence`] of how much each store
//! has synced and committed, and both nodes check theirs before the first frame.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::types::Incarnation;

use crate::base::meta::Layout;
use crate::base::version::Versions;

/// Identity of this node.
#[derive(Clone, Debug)]
pub(crate) struct LocalNode {
    pub(crate) layout: Layout,
    pub(crate) node: NodeId,
    pub(crate) incarnation: Incarnation,
    pub(crate) versions: Arc<Versions>,
    /// `None` in a simulation, which has no connections.
    pub(crate) evidence: Option<Arc<dyn Evidence>>,
}

/// Supplies and checks the marks and histories in a handshake.
pub trait Evidence: std::fmt::Debug + Send + Sync {
    /// Returns true if this node takes no part, and so connects to no other.
    fn is_suspended(&self) -> bool;
    fn add_to_handshake(&self, hello: &mut v1::Hello);
    /// Compares this node's store with a peer's handshake. After an error, no frame may pass.
    fn check_handshake(&self, hello: &v1::Hello) -> Result<(), String>;
    /// Stops the store if the mark that the peer remembers shows it to be an old copy. Trusts nothing else of the peer.
    fn check_own_mark(&self, hello: &v1::Hello) -> Result<(), String>;
    fn remembered(&self, peer: NodeId) -> Option<v1::StoreMark>;
    /// Records a peer's mark. The peer must have checked the remembered one first, since this replaces it.
    fn remember(&self, peer: NodeId, mark: v1::StoreMark);
    /// Puts a peer's store in doubt, because it has lost entries that it acknowledged when its mark was `then`.
    fn report_lost_entries(&self, peer: NodeId, then: v1::StoreMark);
}

/// Another node, as its handshake describes it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RemoteNode {
    pub(crate) incarnation: Incarnation,
    pub(crate) version_max: ClusterVersion,
    pub(crate) version_initial: ClusterVersion,
}

impl LocalNode {
    pub(crate) fn hello(&self, there: NodeId) -> v1::Hello {
        v1::Hello {
            cluster: Bytes::copy_from_slice(&self.layout.cluster.0),
            from_node: self.node.0,
            to_node: there.0,
            protocol: self.versions.required().number(),
            shards: self.layout.shards,
            replicas: self.layout.replicas,
            clock_bound_ms: self.layout.clock_bound_ms,
            incarnation: self.incarnation.0,
            cluster_version_max: self.versions.supported.number(),
            cluster_version_initial: self.versions.initial.number(),
            ..v1::Hello::default()
        }
    }

    /// Returns the first message of a stream of frames, or of a snapshot.
    pub(crate) fn handshake(&self, there: NodeId) -> v1::Hello {
        let mut hello = self.hello(there);
        if let Some(evidence) = &self.evidence {
            evidence.add_to_handshake(&mut hello);
        }
        hello
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.evidence.as_ref().is_some_and(|evidence| evidence.is_suspended())
    }

    /// See [`Evidence::check_handshake`].
    pub(crate) fn check_store(&self, hello: &v1::Hello) -> Result<(), String> {
        self.evidence.as_ref().map_or(Ok(()), |evidence| evidence.check_handshake(hello))
    }

    /// See [`Evidence::remember`].
    pub(crate) fn remember(&self, peer: NodeId, mark: Option<v1::StoreMark>) {
        if let Some((evidence, mark)) = self.evidence.as_ref().zip(mark) {
            evidence.remember(peer, mark);
        }
    }

    /// Checks that `hello` comes from `there`, is meant for this node, and does not show its store to be an old copy.
    pub(crate) fn check_hello(
        &self,
        there: NodeId,
        hello: &v1::Hello,
    ) -> Result<RemoteNode, String> {
        if hello.cluster[..] != self.layout.cluster.0 {
            return Err("another cluster".to_owned());
        }
        if hello.to_node != self.node.0 {
            return Err(format!("meant for node {}, this is {}", hello.to_node, self.node));
        }
        if hello.from_node != there.0 {
            return Err(format!("from node {}, not {there}", hello.from_node));
        }

        self.versions.check(self.node, hello)?;

        let Layout { cluster: _, shards, replicas, clock_bound_ms } = self.layout;
        let differs = |what: &str, theirs: u64, here: u64| {
            Err(format!("node {there} was started with {what} {theirs}, this one with {here}"))
        };
        if hello.shards != shards {
            return differs("--shards", hello.shards.into(), shards.into());
        }
        if hello.replicas != replicas {
            return differs("--replicas", hello.replicas.into(), replicas.into());
        }
        if hello.clock_bound_ms != clock_bound_ms {
            return differs("--clock-bound-ms", hello.clock_bound_ms, clock_bound_ms);
        }

        // This comes before the callers look the peer up. An old copy knows no node or store that joined after it was
        // made, and would refuse the very peer that can reveal it.
        if let Some(evidence) = &self.evidence {
            evidence.check_own_mark(hello)?;
        }

        Ok(RemoteNode {
            incarnation: Incarnation(hello.incarnation),
            version_max: ClusterVersion::of(hello.cluster_version_max),
            version_initial: ClusterVersion::of(hello.cluster_version_initial),
        })
    }

    /// Returns true if `incarnation`, the addressee of a frame, is that of this node's store.
    pub(crate) fn has_incarnation(&self, incarnation: u64) -> bool {
        incarnation == self.incarnation.0 || is_injected(Bug::StrangerTrusted)
    }
}

/// The members of this node's groups, against which handshakes are checked.
pub trait Memberships: std::fmt::Debug + Send + Sync {
    /// Returns the store incarnation that each group records for `node`.
    fn incarnations_of(&self, node: NodeId) -> Vec<Incarnation>;

    /// Lets this node's leaders resend entries that `node` has already acknowledged.
    fn let_catch_up(&self, node: NodeId) -> BoxFuture<'_, ()>;
}

/// Refuses a node that comes back under an old id without the data that it had acknowledged: it would vote with an
/// empty log, and a leader without committed entries could win. Members in `discarded` stores don't count: the node
/// was repaired, and a replica that lags would otherwise refuse the leader that could tell it so.
pub(crate) fn check_incarnation(
    groups: &dyn Memberships,
    node: NodeId,
    incarnation: Incarnation,
    discarded: &[u64],
) -> Result<(), String> {
    let mut known = groups.incarnations_of(node).into_iter();
    if known.all(|known| known == incarnation || discarded.contains(&known.0))
        || is_injected(Bug::StrangerTrusted)
    {
        return Ok(());
    }
    Err(format!(
        "node {node} came back without the data that it joined with, and takes no part: put \
         its data directory back, rebuild it (rowctl node repair {node}), or put a new node in its place \
         (rowctl node replace {node})"
    ))
}
