//! Leader rebalancing: returns the leadership of each shard to its preferred leader.
//!
//! The cluster record spreads the preferred leaders over all nodes. When a node stops, others take over its shards and
//! would keep them: after a rolling restart, one node would lead everything. So a node asks the leaders of its shards
//! for a transfer, one shard at a time. It does so after its start, after a shard is assigned to it, and after it lost
//! a shard by an election or an alarm. It does not undo an operator's transfer, and does not ask while it has an alarm
//! or its leaders are drained.
//!
//! If all nodes that answer have `--leaders-together`, `placement::gather` chooses the leaders in place of the record.
//! A single node without the flag makes all nodes follow the record. Nodes that
//! briefly disagree can't pass a shard back and forth: one that has handed a shard over on request does not ask for it
//! while its own choice of leader stays the same.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use rowlock_proto::{NodeId, ShardId, placement, v1};
use rowlock_raft_store::types::LogId;
use tokio::time::Instant;

use super::Health;
use crate::base::clock::Clock;
use crate::base::meta::{CurrentMap, Map};
use crate::group::{Group, Groups};
use crate::net::Peers;

/// Pause between two shards, so that callers notice one change of leader at a time.
const PAUSE: Duration = Duration::from_millis(250);
/// Pause after a failed transfer: each attempt may briefly interrupt the shard.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// A replica that lags by at most this many entries may take over.
const MISSING_ENTRIES_MAX: u64 = 100;
/// Time that a node must be free of alarms before it asks for a shard that it has lost.
const WAIT_MIN: Duration = Duration::from_secs(3);
const WAIT_MAX: Duration = Duration::from_secs(600);
/// The wait doubles if the node loses a shard sooner than this: some nodes are overloaded only while they lead.
const STABLE: Duration = Duration::from_secs(30);
/// Time that a node waits before it gathers a shard. Meanwhile elections end, and all nodes poll one another, so that
/// a shard moves only once.
const GATHER_DELAY: Duration = Duration::from_secs(2);

/// Decides when this node may ask for a shard of which it is the preferred leader.
#[derive(Debug)]
pub struct Claim {
    led_since: Option<Instant>,
    wait: Duration,
    due: Instant,
}

impl Claim {
    pub const fn new(due: Instant) -> Self {
        Self { led_since: None, wait: Duration::ZERO, due }
    }

    /// Records the node's state, and returns true if it should ask now.
    pub fn is_due(&mut self, now: Instant, leads: bool, has_alarm: bool) -> bool {
        if leads {
            self.led_since.get_or_insert(now);
            return false;
        }
        if let Some(since) = self.led_since.take() {
            let doubled = (self.wait * 2).clamp(WAIT_MIN, WAIT_MAX);
            self.wait = if now - since < STABLE { doubled } else { WAIT_MIN };
            self.due = now + self.wait;
        }
        if has_alarm {
            self.due = now + self.wait;
        }
        !has_alarm && now >= self.due
    }
}

/// The loop that asks for the shards of which this node is the preferred leader.
#[derive(Clone)]
pub(crate) struct Rebalancer {
    pub(crate) here: NodeId,
    pub(crate) groups: Arc<Groups>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) map: CurrentMap,
    pub(crate) peers: Arc<Peers>,
    pub(crate) health: Arc<Health>,
}

impl Rebalancer {
    /// Runs until it is dropped.
    pub(crate) async fn run(self) {
        let Self { here, groups, clock, map, peers, health } = self;
        let mut claims: BTreeMap<ShardId, Claim> = BTreeMap::new();
        let mut pause = PAUSE;
        loop {
            tokio::time::sleep(pause).await;
            pause = PAUSE;

            let map = Arc::clone(&map.borrow());
            let gathered = keeps_leaders_together(&map).then(|| gathered_leaders(&map, &groups));
            health.leaders_together.store(gathered.is_some(), Ordering::Relaxed);

            let now = Instant::now();
            let first_due = if gathered.is_some() { now + GATHER_DELAY } else { now };
            let mut ready = None;
            for group in groups.iter() {
                let shard = group.shard();
                let wanted_leader = match &gathered {
                    Some(leaders) => leaders.get(&shard.0).copied().map(NodeId),
                    None => map.preferred_leader(shard),
                };
                group.set_gathers_elsewhere(gathered.is_some() && wanted_leader != Some(here));
                if wanted_leader != Some(here) || health.is_drained() {
                    claims.remove(&shard);
                    group.set_transferred_term(None);
                    continue;
                }
                let led_term = led_term(&group);
                if led_term > group.transferred_term() {
                    group.set_transferred_term(None);
                }
                let claim = claims.entry(shard).or_insert_with(|| Claim::new(first_due));
                // A node that has missed the end of its seal would stop the shard.
                let is_unfit = health.has_alarm() || health.seal.successor().is_some();
                let is_due = claim.is_due(now, led_term.is_some(), is_unfit);
                if is_due
                    && ready.is_none()
                    && group.transferred_term().is_none()
                    && is_ready(&group)
                {
                    // A leader that missed the last poll was left out of the choice, which may therefore be wrong.
                    let was_considered =
                        |leader: &NodeId| gathered.is_none() || map.zones.contains_key(leader);
                    let leader = group.leader().filter(was_considered);
                    ready = leader.and_then(|leader| Some((shard, peers.cluster(leader)?)));
                }
            }
            // Without a checked clock, this node could lead, but not sell.
            let ready = ready.filter(|_| clock.reading(clock.now()).checked);
            let Some((shard, mut leader)) = ready else { continue };
            let request = v1::TransferLeaderRequest { shard: shard.0, to_node: here.0 };
            let asked =
                tokio::time::timeout(RESPONSE_TIMEOUT, leader.transfer_leader(request)).await;
            let leads = matches!(asked, Ok(Ok(_)));
            tracing::info!(%shard, leads, "requested leadership of a shard");
            if !leads {
                pause = REFUSED_PAUSE;
            }
        }
    }
}

/// Returns true if this node and all that answered its last poll have `--leaders-together`.
fn keeps_leaders_together(map: &Map) -> bool {
    !map.zones.is_empty() && map.zones.keys().all(|node| map.leaders_together.contains(node))
}

/// Returns the node that should lead each shard, if leaders are kept together.
fn gathered_leaders(map: &Map, groups: &Groups) -> BTreeMap<u32, u64> {
    let polled = map.leaders.iter().map(|(shard, leader)| (shard.0, leader.0));
    let mut leaders: BTreeMap<u32, u64> = polled.collect();

    // The replicas here know of a new leader sooner than the poll does.
    let members = groups.iter().filter(|group| !group.has_left());
    leaders.extend(members.filter_map(|group| Some((group.shard().0, group.leader()?.0))));

    let up = map.zones.keys().map(|node| node.0).collect();
    placement::gather(&map.record.placements, &leaders, &up)
}

/// Returns the current term, if the replica here leads in it.
fn led_term(group: &Group) -> Option<u64> {
    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    (metrics.state == ServerState::Leader).then_some(metrics.current_term)
}

/// Returns true if the replica here has a vote, is not damaged, and is almost up to date.
fn is_ready(group: &Group) -> bool {
    let watch = group.raft().metrics();
    let metrics = watch.borrow_watched();
    let index = |id: &Option<LogId>| id.as_ref().map(|id| id.index);
    let (committed, applied) = (index(&metrics.cluster_committed), index(&metrics.last_applied));
    let lag = committed.zip(applied).map(|(committed, applied)| committed.saturating_sub(applied));
    let votes = metrics.membership_config.voter_ids().any(|id| id == group.replica().0);
    votes && !group.condition().is_damaged() && lag.is_some_and(|lag| lag <= MISSING_ENTRIES_MAX)
}
