//! Checks that the decisions of a shard lie on the disks of a majority of its voters.
//!
//! The disks are read, not their nodes asked, and an entry that a power cut would take from a disk does not count
//! there. A disk that is gone for good may have had everything.
//!
//! While members change, a majority of either the old or the new voters is enough. Raft counts by the new voters as
//! soon as the change is in the log, even for earlier entries. When one of four voters leaves, two of the other three
//! therefore decide. That is safe, because every majority of the four includes one of those two. A follower can apply
//! such an entry before the change has reached it, so the voters of longer logs count too.

use std::collections::BTreeMap;

use rowlock_node::simulated::ReplicaStatus;
use rowlock_proto::{NodeId, ReplicaId, ShardId};
use rowlock_raft_store::engine::Engine as _;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::keys::{self, Meta, Space};
use rowlock_raft_store::{checksum, raft_bytes};

use super::world::World;

/// Format version of an entry, and of the other values that a log keeps.
pub(super) const VERSION: u8 = 1;

/// See the module.
#[derive(Debug, Default)]
pub(super) struct Quorums {
    /// The machine of each replica that was ever seen.
    homes: BTreeMap<ReplicaId, NodeId>,
    /// Start number of the process that led a shard, by term and replica: a term can have several leaders, and each
    /// has to be elected.
    leaders: BTreeMap<(ShardId, u64, ReplicaId), u64>,
}

impl Quorums {
    /// Checks that a leader was elected by a majority since its node started. The node was started `start` times.
    pub(super) fn check_election(
        &mut self,
        world: &World,
        id: NodeId,
        start: u64,
        now: &ReplicaStatus,
    ) {
        self.homes.insert(now.replica, id);
        if !now.leads {
            return;
        }
        let (shard, term) = (now.shard, now.term);
        match self.leaders.insert((shard, term, now.replica), start) {
            Some(before) if before == start => {}
            Some(_) => world.find(format!(
                "node {id} still leads shard {shard} in term {term} after a restart"
            )),
            None if is_majority(now, |it| self.counts(world, it, |disk| has_voted(disk, now))) => {}
            None => world.find(format!(
                "node {id} leads shard {shard} in term {term} without the votes of a majority"
            )),
        }
    }

    /// Checks an entry, `row` on disk, that was just seen applied for the first time.
    pub(super) fn check_commit(
        &self,
        world: &World,
        id: NodeId,
        now: &ReplicaStatus,
        (index, row): (u64, &[u8]),
    ) {
        let holds = |it| self.counts(world, it, |disk| has_entry(disk, now.shard, index, row));
        if !is_majority(now, holds) && !is_majority_of_longer_log(now, &running(world), holds) {
            let shard = now.shard;
            let holders: Vec<NodeId> = world
                .nodes()
                .into_iter()
                .filter(|&node| has_entry(&world.engine(node), shard, index, row))
                .collect();
            world.find(format!(
                "node {id}: entry {index} of shard {shard} is applied, and not on the disks of a majority: \
                 nodes {holders:?} have it, and the replica reports {now:?}"
            ));
        }
    }

    /// Returns true if the replica's disk `has` something, or may have had it.
    fn counts(&self, world: &World, replica: ReplicaId, has: impl Fn(&MemEngine) -> bool) -> bool {
        self.homes
            .get(&replica)
            .is_none_or(|&id| world.lost() == Some(id) || has(&world.engine(id)))
    }
}

fn running(world: &World) -> Vec<ReplicaStatus> {
    let nodes = world.nodes().into_iter().filter_map(|id| world.running(id));
    nodes.flat_map(|(_, node)| node.replica_statuses()).collect()
}

/// Returns true if the replicas that count are a majority of the committed voters, or of the newest ones in the log.
pub fn is_majority(now: &ReplicaStatus, counts: impl Fn(ReplicaId) -> bool) -> bool {
    let decides = |voters: &Vec<ReplicaId>| {
        voters.iter().filter(|&&voter| counts(voter)).count() * 2 > voters.len()
    };
    now.quorums.is_empty() || now.quorums.iter().any(decides) || decides(&now.voters)
}

/// Returns true if the replicas that count are a majority by a log of `others` that goes further than that of `now`.
pub fn is_majority_of_longer_log(
    now: &ReplicaStatus,
    others: &[ReplicaStatus],
    counts: impl Fn(ReplicaId) -> bool,
) -> bool {
    // A replica that knows no committed voters yet would take any number for a majority.
    let mut ahead = others.iter().filter(|other| {
        other.shard == now.shard
            && other.term >= now.term
            && other.last > now.last
            && !other.quorums.is_empty()
    });
    ahead.any(|other| is_majority(other, &counts))
}

/// Returns true if the disk has a vote for this leader, or for a later one. It may be written anew just now, so its
/// sync is not checked: a vote that gets lost shows when its replica comes back.
fn has_voted(disk: &MemEngine, leader: &ReplicaStatus) -> bool {
    let key = keys::meta(leader.shard, Meta::Vote);
    let Ok(Some(sealed)) = disk.get(Space::Meta, &key) else { return false };
    let vote =
        checksum::verify(VERSION, &sealed).ok().and_then(|vote| raft_bytes::decode_vote(vote).ok());
    let wanted = (leader.term, leader.replica.0);
    vote.is_some_and(|vote| (vote.leader_id.term, vote.leader_id.node_id) >= wanted)
}

/// Returns true if the disk has this very entry, or a state that stands for it.
fn has_entry(disk: &MemEngine, shard: ShardId, index: u64, row: &[u8]) -> bool {
    disk.has_durably(&keys::log(shard, index), row) || {
        let purged = disk.get(Space::Meta, &keys::meta(shard, Meta::Purged)).ok().flatten();
        let upto = purged.as_deref().and_then(|sealed| checksum::verify(VERSION, sealed).ok());
        let upto = upto.and_then(|upto| raft_bytes::decode_log_id(upto).ok());
        upto.is_some_and(|upto| upto.index >= index)
    }
}
