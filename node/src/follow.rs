//! Keeps this node's cluster map up to date.
//!
//! The cluster's own record lives in the first shard. Nodes with a replica of that shard read it there. All nodes ask
//! one another every half second for a newer one, so that it reaches every node without a coordinator. The answers
//! also name the members of each shard, as its leader knows them.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use prost::Message as _;
use rowlock_core::State;
use rowlock_proto::v1::ClusterRecord;
use rowlock_proto::{NodeId, ShardId, v1};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::group::Groups;
use crate::meta::{self, Map};
use crate::moves::led;
use crate::net::Peers;

const INTERVAL: Duration = Duration::from_millis(500);
const ANSWER_MAX: Duration = Duration::from_secs(1);
/// The shard that keeps the cluster's own record.
pub(crate) const KEEPER: ShardId = ShardId(0);

/// Returns the record in a state. `None`: the cluster was never changed.
pub(crate) fn record_of(state: &State) -> Option<ClusterRecord> {
    let kept = state.cluster_record();
    let record = ClusterRecord::decode(&kept.bytes[..]).ok().filter(|_| kept.epoch > 0)?;
    Some(ClusterRecord { epoch: kept.epoch, ..record })
}

/// Returns the record in this node's replica of the first shard.
pub(crate) fn own_record(groups: &Groups) -> Option<ClusterRecord> {
    groups.get(KEEPER)?.state().read(record_of).ok()?
}

/// Asks all other nodes, and returns the map with everything new in their answers.
pub(crate) async fn hear(before: &Map, groups: &Groups, peers: &Peers) -> Map {
    let mut now = before.clone();
    let epoch = Some(now.record.epoch);
    let cluster = &before.layout.cluster.0[..];
    let asked = peers.all_members().into_iter().map(|(id, mut node)| async move {
        let asked = node.look(v1::LookRequest { epoch });
        let said = tokio::time::timeout(ANSWER_MAX, asked).await.ok()?.ok()?.into_inner();
        // An address may belong to another cluster by now, whose record would ruin this map.
        (said.cluster == cluster && said.node == id.0).then_some(said)
    });
    for said in join_all(asked).await.into_iter().flatten() {
        now.learn(said.record, &said.led);
    }
    let led: Vec<v1::ShardMembers> = groups.iter().filter_map(|group| led(&group)).collect();
    now.learn(own_record(groups), &led);
    now
}

/// See the module.
pub(crate) struct Follower {
    pub(crate) here: NodeId,
    pub(crate) map: watch::Sender<Arc<Map>>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) peers: Arc<Peers>,
    /// The data directory.
    pub(crate) data: PathBuf,
}

impl Follower {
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
        let now = hear(&before, &self.groups, &self.peers).await;
        if now == *before {
            return;
        }
        if now.record.epoch > epoch {
            tracing::info!(epoch = now.record.epoch, "the cluster's record has changed");
            // Saved first: after a restart, the node must not know fewer nodes than it has spoken to.
            if let Err(error) = meta::keep(&self.data, &now.record) {
                tracing::error!(%error, "the cluster's record can't be kept");
                return;
            }
            self.peers.follow(&now);
            if now.addr(self.here).is_none() {
                tracing::warn!(
                    "this node is not part of the cluster any more: stop it, and delete its data"
                );
            }
        }
        self.map.send_replace(Arc::new(now));
    }
}
