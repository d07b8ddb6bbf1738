//! Tracks a group's leader in an atomic, so that the hot path can read it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::types::{Raft, TypeConfig};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{NO_LEADER_RETRY_MS, Retry};
use crate::net::Transports;

/// Node ids start at 1.
pub const UNKNOWN: u64 = 0;
/// The last leader has lost its majority, or is gone, and there is no other.
pub const DOWN: u64 = u64::MAX;
/// A leader that is silent for this long counts as down. Heartbeats are twenty times as frequent, and followers with a
/// majority elect a new leader sooner.
pub const SILENCE_MAX: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The node that leads a group, as far as this replica knows.
#[derive(Debug)]
pub(super) struct Leadership {
    here: NodeId,
    leader: AtomicU64,
}

impl Leadership {
    pub(super) fn new(here: NodeId) -> Self {
        Self { here, leader: AtomicU64::new(UNKNOWN) }
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        match self.leader.load(Ordering::Relaxed) {
            UNKNOWN | DOWN => None,
            node => Some(NodeId(node)),
        }
    }

    pub(super) fn is_here(&self) -> bool {
        self.leader() == Some(self.here)
    }

    /// Returns the retry to answer with, unless this node leads.
    pub(super) fn retry_unless_leader(&self) -> Option<Retry> {
        match self.leader.load(Ordering::Relaxed) {
            UNKNOWN => Some(Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS }),
            DOWN => Some(Retry::Down),
            leader if leader == self.here.0 => None,
            leader => Some(Retry::NotLeader { leader: NodeId(leader) }),
        }
    }
}

type Metrics = openraft::alias::WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>;

/// Keeps `leadership` up to date with Raft, until `shutdown` or the end of Raft. Raft names the last leader until
/// there is another, even if it has lost its majority or is gone.
pub(super) async fn follow(
    leadership: &Leadership,
    raft: &Raft,
    shard: ShardId,
    others: &Transports,
    shutdown: &CancellationToken,
) {
    let mut metrics: Metrics = raft.server_metrics();
    let mut leader = None;
    let mut last_contact = Instant::now();

    loop {
        let reported = {
            let server = metrics.borrow_watched();
            let location = server
                .current_leader
                .and_then(|replica| server.membership_config.get_node(&replica));
            location.map(|location| NodeId(location.node))
        };

        // A new leader does not inherit the silence of the last one.
        let now = Instant::now();
        if std::mem::replace(&mut leader, reported) != leader {
            last_contact = now;
        }
        let contact = leader.and_then(|leader| time_since_contact(raft, others, leader));
        last_contact = contact
            .and_then(|ago| now.checked_sub(ago))
            .map_or(last_contact, |contact| last_contact.max(contact));

        let leader_state = leader_state(leader, now - last_contact);
        if leader_state != leadership.leader.swap(leader_state, Ordering::Relaxed) {
            if leader_state == DOWN {
                tracing::warn!(%shard, "the shard has no leader with a majority: nothing can be sold");
            } else {
                tracing::info!(%shard, leader = leader_state, "leader changed");
            }
        }

        // Raft reports no change when a leader falls silent, so a known leader is polled too.
        tokio::select! {
            biased;
            changed = metrics.changed() => if changed.is_err() { break },
            () = shutdown.cancelled() => break,
            () = tokio::time::sleep(POLL_INTERVAL), if leader.is_some() => {}
        }
    }

    leadership.leader.store(UNKNOWN, Ordering::Relaxed);
}

/// Returns the value for `Leadership`, given how long the leader has been silent.
pub fn leader_state(leader: Option<NodeId>, silent: Duration) -> u64 {
    match leader {
        None => UNKNOWN,
        Some(_) if silent > SILENCE_MAX => DOWN,
        Some(leader) => leader.0,
    }
}

/// Returns the time since the leader last proved alive: by a majority's acknowledgement if it is this node, otherwise
/// by an open connection. `None` if there is no proof.
fn time_since_contact(raft: &Raft, others: &Transports, leader: NodeId) -> Option<Duration> {
    if let Some(other) = others.get(leader) {
        return other.is_up().then_some(Duration::ZERO);
    }

    let watch = raft.metrics();
    let metrics = watch.borrow_watched();
    if metrics.membership_config.voter_ids().count() == 1 {
        return Some(Duration::ZERO);
    }
    metrics.last_quorum_acked.as_ref().map(|acked| acked.elapsed())
}
