//! Writes the cluster record: for operators' changes, and for those that the cluster makes by itself.
//!
//! The leader of the record's shard records the zones that nodes report, gives new and returning nodes their share
//! (`record::observe`), and rebuilds the replicas of dead ones (`rebuild.rs`). Each write names the epoch that it
//! is based on, so one of an outdated leader, or one that races with an operator, has no effect.
//!
//! Invariants:
//! - A cluster without zones and without a dead node never gets a record by itself.
//! - Nothing is written before all shards have begun: a record ends bootstrap and restore.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::metrics::counter::Counter;
use prost::Message as _;
use rowlock_proto::v1::ClusterRecord;
use rowlock_types::CommandKind;
use tokio::time::Instant;
use tonic::Status;

use crate::base::meta::{CurrentMap, Map};
use crate::group::{Answer, Body, Group, Groups};
use crate::membership::map_sync::RECORD_SHARD;
use crate::membership::rebuild::{Obstacle, Silences, rebuild};
use crate::membership::record;

const INTERVAL: Duration = Duration::from_millis(250);
/// Pause before a rebuild that met an obstacle is planned again.
const OBSTACLE_PAUSE: Duration = Duration::from_secs(5);
/// Timeout of a change of the record.
pub(crate) const CHANGE_WAIT_MAX: Duration = Duration::from_secs(5);

/// The loop that changes the record without an operator.
#[derive(Clone)]
pub(crate) struct RecordKeeper {
    pub(crate) groups: Arc<Groups>,
    pub(crate) map: CurrentMap,
    pub(crate) rebuild_after: Option<Duration>,
    pub(crate) rebuilds: Counter,
}

impl RecordKeeper {
    /// Runs until it is dropped.
    pub(crate) async fn run(self) {
        let mut silences = Silences::default();
        let mut obstacles = BTreeMap::<u64, (Obstacle, Instant)>::new();
        let mut written_epoch = 0;

        loop {
            tokio::time::sleep(INTERVAL).await;
            let Some(group) = self.groups.get(RECORD_SHARD).filter(|group| group.is_leader())
            else {
                continue;
            };

            let map = Arc::clone(&self.map.borrow());
            let epoch = map.record.epoch;

            let look = (group.term(), Instant::now());
            let overdue = self.rebuild_after.map(|after| silences.overdue(&map, look, after));
            let overdue = overdue.unwrap_or_default();

            // A node whose rebuild met an obstacle is skipped for a while, so that other dead nodes get their turn.
            obstacles.retain(|node, _| overdue.contains(node));
            let is_due = |node: &u64| {
                obstacles.get(node).is_none_or(|(_, at)| at.elapsed() >= OBSTACLE_PAUSE)
            };
            let dead = overdue.iter().copied().find(is_due);

            // The map shows a write only after its next poll. A change based on the older epoch would be refused.
            if epoch < written_epoch {
                continue;
            }

            if has_news(&map) {
                let mut next = map.record.clone();
                let zones = map.zones.clone();
                let observed =
                    off_thread(&mut next, move |next| record::observe(next, &zones)).await;

                if observed.is_ok() && matches!(propose(&group, epoch, &next).await, Ok(true)) {
                    written_epoch = epoch + 1;
                    tracing::info!(
                        epoch = written_epoch,
                        "recorded the nodes that answer, and their zones"
                    );
                }
            } else if let Some(node) = dead {
                match tokio::task::spawn_blocking(move || rebuild(&map, node)).await {
                    Ok(Ok(next)) => {
                        if matches!(propose(&group, epoch, &next).await, Ok(true)) {
                            written_epoch = epoch + 1;
                            self.rebuilds.inc();
                            tracing::warn!(
                                node,
                                "a node is still unreachable: rebuilding its replicas on other nodes"
                            );
                        }
                    }
                    Ok(Err(obstacle)) => {
                        let before = obstacles.insert(node, (obstacle, Instant::now()));
                        if before.is_none_or(|(before, _)| before != obstacle) {
                            tracing::warn!(node, %obstacle, "the replicas of a dead node can't be rebuilt");
                        }
                    }
                    Err(error) => tracing::error!(%error, "failed to plan a rebuild"),
                }
            }
        }
    }
}

/// Returns true if the nodes' reports call for a new record. The first record waits for all nodes, since it
/// places the replicas of a new cluster.
fn has_news(map: &Map) -> bool {
    let has_begun = map.shards.iter().all(|shard| shard.index.is_some());
    let may_write = map.record.epoch > 0 || (has_begun && map.down().is_empty());
    may_write && record::is_outdated(&map.record, &map.zones)
}

/// Changes a record on a blocking thread, since planning thousands of shards takes seconds.
pub(crate) async fn off_thread<T: Send + 'static>(
    record: &mut ClusterRecord,
    change: impl FnOnce(&mut ClusterRecord) -> T + Send + 'static,
) -> Result<T, Status> {
    let mut next = record.clone();
    let changed = tokio::task::spawn_blocking(move || (change(&mut next), next)).await;
    let (outcome, next) = changed.map_err(|error| Status::internal(error.to_string()))?;

    *record = next;
    Ok(outcome)
}

/// Replaces the record of this epoch. Returns false if another change came first.
pub(crate) async fn propose(
    group: &Group,
    epoch: u64,
    next: &ClusterRecord,
) -> Result<bool, Status> {
    let record = next.encode_to_vec();
    let bytes = record.len();
    let kind = CommandKind::SetClusterRecord { epoch, record };

    match group.propose_own(kind, bytes, CHANGE_WAIT_MAX).await {
        Ok(Answer { body: Body::Reply(_), .. }) => Ok(true),
        Ok(Answer { body: Body::Refusal(_), .. }) => Ok(false),
        Ok(Answer { body: Body::Retry(_) | Body::Found(_), .. }) | Err(_) => {
            Err(Status::unavailable("the outcome of the change is unknown: run the command again"))
        }
    }
}
