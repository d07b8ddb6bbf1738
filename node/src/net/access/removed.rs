//! Shuts out the certificates of nodes that were removed or replaced, without waiting for their revocation.
//!
//! A node's certificate is named by the node's id, and ids are never used twice. So the cluster record tells which
//! names are void. The code handles these cases:
//! - The removed node has open connections: they end when the record arrives.
//! - A node that was just added calls before this one has the new record: its id is above all known ones, so it passes.
//! - The removed node still runs, and can't follow the record any more: the refusal tells it so, and it stops handing
//!   out its map.

use rowlock_proto::NodeId;
use rowlock_proto::v1::ClusterRecord;
use rowlock_tls::{Identity, Role, Tls};
use tonic::Status;

use crate::base::meta::CurrentMap;

/// Metadata of a refusal, with the id of the removed node.
const REMOVED: &str = "rowlock-removed-node";

/// Returns the removed node that a certificate belongs to, if any.
pub fn node_of(identity: &Identity, record: &ClusterRecord) -> Option<NodeId> {
    if identity.role() != Role::Node || record.epoch == 0 {
        return None;
    }
    let node = identity.name().parse().ok().filter(|node| (1..=record.last_node).contains(node))?;
    record.nodes.iter().all(|known| known.node != node).then_some(NodeId(node))
}

pub fn refusal(node: NodeId) -> Status {
    let mut status = Status::permission_denied(format!(
        "node {node} was removed from the cluster, and its certificate is not accepted any more"
    ));
    status.metadata_mut().insert(REMOVED, node.0.into());
    status
}

/// Returns true if another node refused a call because `node` was removed.
pub fn is_removal_of(status: &Status, node: NodeId) -> bool {
    let named = status.metadata().get(REMOVED).and_then(|id| id.to_str().ok()?.parse().ok());
    named == Some(node.0)
}

/// Ends the connections of removed nodes whenever the record changes. Runs until it is dropped, or the map is.
pub(crate) async fn disconnect_removed(tls: Tls, mut map: CurrentMap) {
    let mut epoch = 0;
    loop {
        let now = std::sync::Arc::clone(&map.borrow_and_update());
        if now.record.epoch > epoch {
            epoch = now.record.epoch;
            tls.disconnect(|it| node_of(it, &now.record).is_some(), "its node was removed");
        }
        if map.changed().await.is_err() {
            return;
        }
    }
}
