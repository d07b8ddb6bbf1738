//! Leader rebalancing: returns the leadership of each shard to its preferred leader.
//!
//! The cluster record spreads the preferred leaders over all nodes. When a node stops, others take over its shards and
//! would keep them: after a rolling restart, one node would lead everything. So a node asks the leaders of its shards
//! for a transfer, one shard at a time. It does so only once after its start, or after a shard is assigned to it, so an
//! operator's later transfer is not undone.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::{NodeId, ShardId, v1};
use rowlock_raft_store::types::LogId;

use crate::clock::Clock;
use crate::group::{Group, Groups};
use crate::meta::CurrentMap;
use crate::net::Peers;

/// Pause between two shards, so that callers notice one change of leader at a time.
const PAUSE: Duration = Duration::from_millis(250);
/// Pause after a failed transfer: each attempt may briefly interrupt the shard.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// A replica that lags by at most this many entries may take over.
const MISSING_ENTRIES_MAX: u64 = 100;

/// Runs until it is dropped.
pub(crate) async fn rebalance_leaders(
    here: NodeId,
    groups: Arc<Groups>,
    clock: Arc<Clock>,
    map: CurrentMap,
    peers: Arc<Peers>,
) {
    // Shards that this node has led since they were given to it.
    let mut led: BTreeSet<ShardId> = BTreeSet::new();
    let mut pause = PAUSE;
    loop {
        tokio::time::sleep(pause).await;
        pause = PAUSE;
        let is_ours = |shard| map.borrow().preferred_leader(shard) == Some(here);
        led.retain(|&shard| is_ours(shard));
        let ours = groups.iter().filter(|group| is_ours(group.shard()));
        let (leads, left): (Vec<_>, Vec<_>) = ours.partition(|group| group.is_leader());
        led.extend(leads.iter().map(|group| group.shard()));
        // Without a checked clock, this node could lead, but not sell.
        if !clock.reading(clock.now()).checked {
            continue;
        }
        let ready = left.iter().filter(|group| !led.contains(&group.shard())).find_map(|group| {
            let leader = peers.cluster(group.leader()?)?;
            is_ready(group).then_some((group.shard(), leader))
        });
        drop((leads, left));
        let Some((shard, mut leader)) = ready else { continue };
        let request = v1::TransferLeaderRequest { shard: shard.0, to_node: here.0 };
        let asked = tokio::time::timeout(RESPONSE_TIMEOUT, leader.transfer_leader(request)).await;
        let leads = matches!(asked, Ok(Ok(_)));
        tracing::info!(%shard, leads, "asked to lead a shard");
        if !leads {
            pause = REFUSED_PAUSE;
        }
    }
}

/// Returns true if the replica here has a vote and is almost up to date.
fn is_ready(group: &Group) -> bool {
    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    let index = |id: &Option<LogId>| id.as_ref().map(|id| id.index);
    let (committed, applied) = (index(&metrics.cluster_committed), index(&metrics.last_applied));
    let lag = committed.zip(applied).map(|(committed, applied)| committed.saturating_sub(applied));
    let votes = metrics.membership_config.voter_ids().any(|id| id == group.replica().0);
    votes && lag.is_some_and(|lag| lag <= MISSING_ENTRIES_MAX)
}
