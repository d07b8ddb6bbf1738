//! Raises the cluster version of a shard.
//!
//! A leader raises a shard's version in three steps (`raise`): it checks that all nodes are up and support the
//! version, requires it, and proposes the entry. Up to [`ClusterVersion::MINIMUM`] only the last step is left, since
//! every node requires that version from its start. The shard's majority is then enough.
//!
//! The code handles these failures:
//! - A node is down during a raise to the minimum: it gets the entry, or a snapshot with the version, when it returns.
//! - A node is rolled back to the previous release after that raise: that release supports the minimum, and starts.
//! - A node returns or joins with a program that lacks the version, even after the check: its handshake is refused, so
//!   the entry never reaches it.
//! - A connection was opened before the leader required the version: it carries no further frame (`net/peer.rs`).
//! - The leader crashes or has no majority before the entry is committed: the outcome is unknown, and the call can be
//!   repeated.
//! - The disk can't record the version: nothing is proposed, and the handshakes that name it are refused.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, ShardId};
use rowlock_types::CommandKind;

use crate::base::meta::Map;
use crate::base::version::{Versions, too_old};
use crate::group::{Answer, Body, Group};
use crate::net::Transports;

/// A node that completes no handshake within this time counts as down.
const HANDSHAKE_WAIT_MAX: Duration = Duration::from_secs(2);

const ENTRY_WAIT_MAX: Duration = Duration::from_secs(5);

/// Reason why a shard's version was not raised.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("this node does not lead shard {0}")]
    NotLeader(ShardId),
    #[error("{0}")]
    NotReady(String),
    #[error("can't record the cluster version: {0}")]
    Save(#[from] io::Error),
    #[error("the outcome of upgrading shard {0} is unknown: run the command again")]
    Unknown(ShardId),
}

/// Raises the version of a shard that this node leads. Succeeds at once if the shard has the version already.
pub(crate) async fn raise(
    versions: &Versions,
    here: NodeId,
    map: &Map,
    transports: &Transports,
    group: &Group,
    version: ClusterVersion,
) -> Result<(), Error> {
    if version <= group.state().version() {
        return Ok(());
    }
    if versions.supported < version {
        return Err(Error::NotReady(too_old(here, versions.supported, version)));
    }
    if !group.is_leader() {
        return Err(Error::NotLeader(group.shard()));
    }
    // The map may not know a learner yet, or may have dropped a node that is still a member.
    let mut others: BTreeSet<NodeId> = map.others(here).map(|(node, _)| node).collect();
    others.extend(members(group).into_iter().filter(|&node| node != here));
    require_of(versions, transports, others, version, HANDSHAKE_WAIT_MAX).await?;
    let kind = CommandKind::RaiseVersion { version: version.number() };
    let answer = group.propose_own(kind, 0, ENTRY_WAIT_MAX);
    let Ok(Answer { body: Body::Reply(_), .. }) = answer.await else {
        return Err(Error::Unknown(group.shard()));
    };
    tracing::info!(shard = %group.shard(), %version, "raised the cluster version");
    Ok(())
}

/// Requires `version` if all `others` connect within `wait_max` and support it.
pub(crate) async fn require_of(
    versions: &Versions,
    transports: &Transports,
    others: BTreeSet<NodeId>,
    version: ClusterVersion,
    wait_max: Duration,
) -> Result<(), Error> {
    // This node has required the minimum since its start, so a node that lacks it can never connect.
    if version <= ClusterVersion::MINIMUM {
        return Ok(());
    }

    let checks = others.into_iter().map(|node| check_node(transports, node, version, wait_max));
    let reasons: Vec<String> = join_all(checks).await.into_iter().filter_map(Result::err).collect();
    if !reasons.is_empty() {
        return Err(Error::NotReady(reasons.join("; ")));
    }
    Ok(versions.require(version)?)
}

/// Returns the nodes of all voters and learners.
fn members(group: &Group) -> Vec<NodeId> {
    let watch = group.raft().server_metrics();
    let metrics = watch.borrow_watched();
    metrics.membership_config.membership().nodes().map(|(_, it)| NodeId(it.node)).collect()
}

async fn check_node(
    transports: &Transports,
    node: NodeId,
    version: ClusterVersion,
    wait_max: Duration,
) -> Result<(), String> {
    let down =
        || format!("node {node} is down or refused: start it, or remove it from the cluster");
    let transport = transports.get(node).ok_or_else(down)?;
    let remote = tokio::time::timeout(wait_max, transport.await_handshake()).await;
    let supported = remote.map_err(|_| down())?.version_max;
    if supported < version { Err(too_old(node, supported, version)) } else { Ok(()) }
}
