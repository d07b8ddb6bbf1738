//! The leader's view of the group's other replicas.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver as _;

use rowlock_proto::{NodeId, ReplicaId};

use super::Group;

/// A replica that has not answered for this long counts as missing: heartbeats are a hundred times as frequent.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// A replica that lags by at most this many entries counts as caught up.
const MISSING_ENTRIES_MAX: u64 = 100;
/// A replica that has not answered a heartbeat for longer does not count as ready.
const READY_SILENCE_MAX: Duration = Duration::from_secs(1);

/// A member of the group other than its leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Follower {
    pub(crate) node: u64,
    /// Log entries that the replica lacks.
    pub(crate) lag: u64,
    pub(crate) answers: bool,
}

impl Group {
    /// Returns all other members if this replica leads, and otherwise none.
    pub(crate) fn followers(&self) -> Vec<Follower> {
        if !self.is_leader() {
            return Vec::new();
        }
        let watch = self.raft.metrics();
        let metrics = watch.borrow_watched();
        let last = metrics.last_log_index.map_or(0, |last| last + 1);
        let matched_entries = |replica: &u64| {
            let matched = metrics.replication.as_ref().and_then(|all| all.get(replica));
            matched.and_then(Option::as_ref).map_or(0, |matched| matched.index + 1)
        };
        let answers = |replica: &u64| {
            let heard = metrics.heartbeat.as_ref().and_then(|all| all.get(replica));
            heard.and_then(Option::as_ref).is_some_and(|heard| heard.elapsed() < SILENCE_MAX)
        };
        let members = metrics.membership_config.membership().nodes();
        let others = members.filter(|(replica, _)| **replica != self.replica.0);
        others
            .map(|(replica, location)| Follower {
                node: location.node,
                lag: last.saturating_sub(matched_entries(replica)),
                answers: answers(replica),
            })
            .collect()
    }

    /// Returns the members that are ready to lead or to become voters: they respond, are caught up, and are not
    /// damaged. Empty if this replica does not lead.
    pub(crate) fn ready(&self) -> BTreeSet<ReplicaId> {
        let watch = self.raft.metrics();
        let metrics = watch.borrow_watched();
        let (Some(matched), Some(heard)) = (&metrics.replication, &metrics.heartbeat) else {
            return BTreeSet::new();
        };
        let last = metrics.last_log_index.unwrap_or(0);
        let is_caught_up = |id: &u64| {
            let matched_entries = matched
                .get(id)
                .and_then(Option::as_ref)
                .map(|matched_entries| matched_entries.index);
            matched_entries.is_some_and(|matched_entries| {
                last.saturating_sub(matched_entries) <= MISSING_ENTRIES_MAX
            })
        };
        let answers = |id: &u64| {
            let heard = heard.get(id).and_then(Option::as_ref);
            heard.is_some_and(|heard| heard.elapsed() <= READY_SILENCE_MAX)
        };
        let members = metrics.membership_config.membership().nodes();
        let ready = members.filter(|&(id, at)| {
            *id == self.replica.0
                || (is_caught_up(id) && answers(id) && !self.is_damaged_on(NodeId(at.node)))
        });
        ready.map(|(&id, _)| ReplicaId(id)).collect()
    }

    /// Returns the current Raft term. Each election begins a new one.
    pub(crate) fn term(&self) -> u64 {
        let watch = self.raft.metrics();
        watch.borrow_watched().current_term
    }
}
