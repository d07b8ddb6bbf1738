//! Keeps this node's cluster map up to date.
//!
//! The cluster record is stored in the first shard, where nodes with a replica of that shard read it. Every node also
//! polls all others every half second for a newer record, so it spreads without a coordinator. The responses also list
//! the members of each shard, as reported by its leader.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use prost::Message as _;
use rowlock_core::State;
use rowlock_proto::v1::{self, ClusterRecord};
use rowlock_proto::{NodeId, ShardId};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::base::meta::{self, Map};
use crate::group::Groups;
use crate::membership::moves::committed_members;
use crate::net::Peers;
use crate::net::access::is_removal_of;

const INTERVAL: Duration = Duration::from_millis(500);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The shard that stores the cluster record.
pub(crate) const RECORD_SHARD: ShardId = ShardId(0);

/// Returns the cluster record stored in `state`, or `None` if the cluster was never reconfigured.
pub(crate) fn record_of(state: &State) -> Option<ClusterRecord> {
    let stored = state.cluster_record();
    let record = ClusterRecord::decode(&stored.bytes[..]).ok().filter(|_| stored.epoch > 0)?;
    Some(ClusterRecord { epoch: stored.epoch, ..record })
}

/// Returns the record in this node's replica of the first shard.
pub(crate) fn own_record(groups: &Groups) -> Option<ClusterRecord> {
    groups.get(RECORD_SHARD)?.state().read(record_of).ok()?
}

/// Polls all other nodes, and returns the map updated with their responses.
pub(crate) async fn poll_peers(before: &Map, groups: &Groups, peers: &Peers) -> Map {
    // Stores, zones and reachability are collected anew, so that a silent node drops out of them.
    let mut now = before.clone();
    now.stores.clear();
    now.reached.clear();
    now.leaders.clear();
    now.leaders_together.retain(|&node| node == peers.here());
    now.zones.retain(|&node, _| node == peers.here());

    let epoch = Some(now.record.epoch);
    let cluster = &before.layout.cluster.0[..];
    let asked = peers.all_members().into_iter().map(|(id, mut node)| async move {
        let asked = node.look(v1::LookRequest { epoch });
        let answer = tokio::time::timeout(RESPONSE_TIMEOUT, asked).await.ok()?;
        Some((id, answer.map(tonic::Response::into_inner)))
    });

    for (id, answer) in join_all(asked).await.into_iter().flatten() {
        match answer {
            // The address may belong to another cluster by now, whose record must not enter this map.
            Ok(reply) if reply.cluster != cluster || reply.node != id.0 => {}
            Ok(reply) => {
                now.stores.extend(reply.store.map(|health| (id, health)));
                now.zones.insert(id, reply.zone);
                now.reached.extend(reply.reached);
                now.leaders_together.extend(reply.leaders_together.then_some(id));
                now.leaders.extend(reply.led.iter().map(|led| (ShardId(led.shard), id)));
                now.learn(reply.record, &reply.led);
            }
            Err(status) => now.is_shut_out |= is_removal_of(&status, peers.here()),
        }
    }

    // This node is not among the peers, so it adds its own record and the shards that it leads.
    let led: Vec<v1::ShardMembers> =
        groups.iter().filter_map(|group| committed_members(&group)).collect();
    now.learn(own_record(groups), &led);
    now
}

/// The loop that keeps the cluster map up to date.
pub(crate) struct MapSync {
    pub(crate) here: NodeId,
    pub(crate) map: watch::Sender<Arc<Map>>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) peers: Arc<Peers>,
    /// The data directory.
    pub(crate) data: PathBuf,
}

impl MapSync {
    pub(crate) async fn run(&self, shutdown: CancellationToken) {
        loop {
            if shutdown.run_until_cancelled(self.round()).await.is_none() {
                return;
            }

            tokio::select! {
                biased;
                () = tokio::time::sleep(INTERVAL) => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    async fn round(&self) {
        let before = Arc::clone(&self.map.borrow());
        let epoch = before.record.epoch;
        let now = poll_peers(&before, &self.groups, &self.peers).await;
        if now == *before {
            return;
        }

        if now.record.epoch > epoch {
            tracing::info!(epoch = now.record.epoch, "the cluster's record has changed");
            // Save first: after a restart the node must still know every node that it has connected to.
            if let Err(error) = meta::save_record(&self.data, &now.record) {
                tracing::error!(%error, "failed to save the cluster record");
                return;
            }
            self.peers.update(&now);
        }

        let is_removed = |map: &Map| map.is_shut_out || map.addr(self.here).is_none();
        if is_removed(&now) && (now.record.epoch > epoch || now.is_shut_out != before.is_shut_out) {
            tracing::warn!(
                "this node is not part of the cluster any more: stop it, and delete its data"
            );
        }

        self.map.send_replace(Arc::new(now));
    }
}
