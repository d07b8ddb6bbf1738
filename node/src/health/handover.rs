//! Hands the shards of a node over to its peers, if it has an alarm or its leaders are drained, and syncs those that
//! have no leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rowlock_proto::ShardId;
use rowlock_raft_store::store::Store;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{Health, Kind};
use crate::group::Groups;
use crate::group::leader_transfer::{leaderships, transfer};

const INTERVAL: Duration = Duration::from_millis(200);
/// Pause before the next transfer of the same shard: each attempt briefly interrupts it.
const RETRY_PAUSE: Duration = Duration::from_secs(3);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// The loop that reacts to this node's alarms.
#[derive(Clone, Debug)]
pub(crate) struct Handover {
    pub(crate) health: Arc<Health>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) store: Arc<Store>,
}

impl Handover {
    pub(crate) async fn run(self, shutdown: CancellationToken) {
        tokio::select! {
            biased;
            () = shutdown.cancelled() => {}
            () = self.hand_over() => {}
            () = self.probe() => {}
        }
    }

    async fn hand_over(&self) {
        let mut tried: BTreeMap<ShardId, Instant> = BTreeMap::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let alarm = self.health.alarms().pop();
            if alarm.is_none() && !self.health.is_drained() {
                continue;
            }
            tried.retain(|_, at| at.elapsed() < RETRY_PAUSE);
            let mut leads = leaderships(&self.groups);
            for group in self.groups.iter().filter(|group| group.is_leader()) {
                let shard = group.shard();
                if tried.contains_key(&shard) {
                    continue;
                }
                let ready = group.ready();
                let is_fit =
                    |node, replica| ready.contains(&replica) && self.health.is_better(node);
                let Some(to) = transfer(&group, &mut leads, is_fit).await else { continue };
                tried.insert(shard, Instant::now());
                let Some(alarm) = &alarm else {
                    tracing::info!(%shard, %to, "handing over leadership: this node's leaders are drained");
                    continue;
                };
                self.health.metrics.handovers.inc();
                tracing::warn!(%shard, %to, alarm = alarm.kind, detail = alarm.detail, "handing over leadership");
            }
        }
    }

    /// A flush becomes durable with the log's next sync, and a shard without a leader has none. If the other replicas
    /// have halted, this state is the only one that they can be rebuilt from.
    pub(crate) async fn sync_leaderless(self) {
        let mut synced = BTreeMap::new();
        loop {
            tokio::time::sleep(PROBE_INTERVAL).await;
            for group in self.groups.iter().filter(|group| group.leader().is_none()) {
                let shard = group.shard();
                if let Some(index) = group.state().persisted_index()
                    && synced.insert(shard, index) != Some(index)
                    && self.store.probe_sync().await.is_ok()
                {
                    tracing::info!(%shard, index, "synced the state of a shard without a leader");
                }
            }
        }
    }

    /// Keeps measuring a slow disk. Without writes, its alarm would end although nothing has changed.
    async fn probe(&self) {
        loop {
            tokio::time::sleep(PROBE_INTERVAL).await;
            let is_slow = self.health.state().alarms.contains_key(&Kind::DiskSlow);
            if is_slow {
                // The store records a fault, and the node stops.
                self.store.probe_sync().await.ok();
            }
        }
    }
}
