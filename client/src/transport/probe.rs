//! Asks single replicas about their role, outside the retry loop of calls.
//!
//! A leader that has lost power closes no connection, so its calls would wait for their whole timeout, although the
//! followers elect a successor in half that time. [`successor`] lets those calls find it. A probe is an ordinary query
//! whose result is ignored, so nodes need no support for it.

use std::time::Duration;

use rowlock_proto::v1::answer::Body;
use rowlock_proto::{NodeId, Slot, v1};
use tokio::time::Instant;

use crate::transport::connection::EncodedCall;
use crate::transport::shard_map::{Node, ShardMap};

const TIMEOUT_MS: u32 = 500;
/// Shortest time between two lookups of a leader's successor, however many calls wait for it.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(200);

/// Sends the cheapest query there is. Returns `None` if no answer comes in time.
async fn ask(node: &Node, slot: Slot, stale: bool) -> Option<Body> {
    let body = {
        let kind = Some(v1::query::Kind::GetClusterVersion(v1::GetClusterVersion {}));
        let query = v1::Query { stale, age_max_ms: stale.then_some(0), kind };
        let mut encoded = Vec::new();
        v1::call::Body::Query(query).encode(&mut encoded);
        encoded.into()
    };

    let slot = u32::from(slot.number());
    let attempt = EncodedCall { slot, timeout_ms: TIMEOUT_MS, trace: None, body };
    let deadline = Instant::now() + Duration::from_millis(TIMEOUT_MS.into());
    let answer = node.connection.call(attempt, deadline).await.ok()?;
    answer.body
}

/// Returns true if the node's replica shows in time that it has applied everything that is committed.
pub(crate) async fn is_current(node: &Node, slot: Slot) -> bool {
    matches!(ask(node, slot, true).await, Some(Body::Result(_)))
}

/// Waits until a node other than `slow` is proven to have led the shard after `since`. Never returns while `slow`
/// leads, so a leader that is only busy gets no call twice.
pub(crate) async fn successor(map: &ShardMap, slot: Slot, slow: NodeId, since: Instant) -> NodeId {
    let shard = map.shard_of(slot);
    let others = map.replicas_except(shard, slow);
    let Some(lookup) = map.successor_lookup(shard, slow).filter(|_| !others.is_empty()) else {
        return std::future::pending().await;
    };

    // One of the waiting calls asks for all. If it ends, the next one continues.
    let mut lookup = lookup.lock().await;
    loop {
        if let Some((asked_at, leader)) = lookup.found
            && asked_at >= since
        {
            return leader;
        }
        if let Some(asked_at) = lookup.asked_at {
            tokio::time::sleep_until(asked_at + LOOKUP_INTERVAL).await;
        }

        let asked_at = Instant::now();
        lookup.asked_at = Some(asked_at);
        lookup.turn = (lookup.turn + 1) % others.len();
        let follower = others[lookup.turn];
        if let Some(leader) = leader_among(&others, follower, slot).await {
            lookup.found = Some((asked_at, leader));
        }
    }
}

/// Asks `follower` for the leader, and returns it if it is one of `nodes`.
///
/// A follower that is cut off may name a former leader. So only the answer to a linearizable query counts, which a
/// node gives once a majority has confirmed that it leads.
async fn leader_among(nodes: &[&Node], follower: &Node, slot: Slot) -> Option<NodeId> {
    let named = match ask(follower, slot, false).await? {
        Body::Result(_) => return Some(follower.id),
        Body::Retry(retry) => NodeId(retry.leader_node),
        Body::Reply(_) | Body::Refusal(_) => return None,
    };

    let named = *nodes.iter().find(|node| node.id == named)?;
    let is_leader = matches!(ask(named, slot, false).await, Some(Body::Result(_)));
    is_leader.then_some(named.id)
}
