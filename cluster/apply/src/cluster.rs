//! The cluster as its nodes describe it, and the rule for when one of them may stop. Does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_cluster_admin::diagnosis::printable;
use rowlock_cluster_admin::majority::{has_begun, leader_rank, named};
use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;

use crate::package::Release;

/// The nodes have the same limit for a replica that may lead or vote.
const MISSING_ENTRIES_MAX: u64 = 100;
/// A follower postpones applying, so only a much larger backlog shows that it is still replaying its log.
const UNAPPLIED_ENTRIES_MAX: u64 = 5_000;

#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The members in its record.
    pub nodes: BTreeMap<u64, Node>,
    /// The greatest id that a node ever had.
    pub last_node: u64,
    /// The first shard also stores the cluster's record.
    pub shards: Vec<Shard>,
    /// False if no node that answers has any data.
    pub has_begun: bool,
    /// True if a shard is known to be below the minimum cluster version.
    pub is_below_minimum: bool,
    /// True if a shard is known to be below the newest cluster version.
    pub is_unfinalized: bool,
    /// True if a node has the alarm `sealed`.
    pub is_sealed: bool,
    /// The history that a node's alarm `superseded` is about.
    pub successor: Option<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Node {
    pub address: String,
    pub state: NodeState,
    /// True if another node has just heard from it.
    pub is_reached: bool,
    /// True until a new node has reported its zone, and got its share.
    pub is_awaited: bool,
    pub is_draining: bool,
    pub has_drained_leaders: bool,
    /// True if an operator has ever ordered its repair.
    pub was_repaired: bool,
    pub release: Option<Release>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NodeState {
    Up,
    #[default]
    Silent,
    /// The node answers, but its peers refuse it, because it has lost its data.
    Wiped,
    /// The node answers, but takes no part, because its store is in doubt.
    Suspended,
}

#[derive(Clone, Debug, Default)]
pub struct Shard {
    /// `None` during an election, and in a joint configuration. No replica counts as caught up then.
    pub leader: Option<u64>,
    /// Without a leader, these are the replicas of the map.
    pub voters: BTreeSet<u64>,
    pub learners: BTreeSet<u64>,
    /// The nodes that should have its replicas.
    pub wanted: BTreeSet<u64>,
    /// The voters that answer, hear from the leader, and lack almost nothing.
    pub caught_up: BTreeSet<u64>,
    /// The entries that each member has yet to receive or to apply.
    pub lag: BTreeMap<u64, u64>,
}

/// The two answers of one node.
pub type Answer = (v1::StatusReply, v1::LookReply);

impl Cluster {
    /// Returns `None` if no answer has a record.
    pub fn of(map: &v1::ClusterMap, answers: Vec<Answer>) -> Option<Self> {
        let own = answers.into_iter().filter(|(status, _)| status.cluster == map.cluster);
        let mut answers: BTreeMap<u64, Answer> = own.map(|it| (it.0.node, it)).collect();

        let records = answers.values().filter_map(|(_, look)| look.record.as_ref());
        let record = records.max_by_key(|it| it.epoch)?.clone();
        // A node that was removed may still answer.
        answers.retain(|id, _| record.nodes.iter().any(|it| it.node == *id));

        let placements = (0..).zip(&record.placements);
        let shards: Vec<Shard> =
            placements.map(|(id, it)| Shard::of(id, &it.nodes, map, &answers)).collect();
        let nodes: BTreeMap<u64, Node> =
            record.nodes.iter().map(|it| (it.node, Node::of(it, &shards, &answers))).collect();

        let with_alarm = |kind: &str| {
            let mut statuses = answers.values().map(|(status, _)| status);
            statuses.find(|status| status.alarms.iter().any(|it| it.kind == kind))
        };
        let successor = with_alarm("superseded").map(|status| printable(&status.successor));

        Some(Self {
            // A node that has only taken on its peer's seal calls it `sealed`, whatever its cause.
            is_sealed: with_alarm("sealed").is_some() && successor.is_none(),
            successor,
            last_node: nodes.keys().copied().fold(record.last_node, u64::max),
            has_begun: answers.values().flat_map(|(status, _)| &status.replicas).any(has_begun),
            is_below_minimum: has_shard_below(ClusterVersion::MINIMUM, &answers),
            is_unfinalized: has_shard_below(ClusterVersion::NEWEST, &answers),
            nodes,
            shards,
        })
    }

    pub fn state_of(&self, node: u64) -> NodeState {
        self.nodes.get(&node).map_or(NodeState::Silent, |it| it.state)
    }

    pub fn node_at(&self, address: &str) -> Option<u64> {
        self.nodes.iter().find(|(_, it)| it.address == address).map(|(id, _)| *id)
    }

    /// Returns true if a node works. It may also be cut off only from this computer.
    pub fn is_working(&self, node: u64) -> bool {
        self.nodes.get(&node).is_some_and(|it| match it.state {
            NodeState::Up => true,
            NodeState::Silent => it.is_reached,
            NodeState::Wiped | NodeState::Suspended => false,
        })
    }

    pub fn has_working_majority(&self) -> bool {
        self.is_majority(&self.nodes.keys().copied().filter(|id| self.is_working(*id)).collect())
    }

    pub fn has_replicas(&self, node: u64) -> bool {
        self.shards.iter().any(|it| it.voters.contains(&node) || it.learners.contains(&node))
    }

    /// Returns true if a node has yet to get a replica that it should have.
    pub fn is_unfilled(&self, node: u64) -> bool {
        self.nodes.get(&node).is_some_and(|it| it.is_awaited)
            || self.shards.iter().any(|it| it.wanted.contains(&node) && !it.voters.contains(&node))
    }

    /// Returns true if these nodes are a majority of the places of every shard.
    pub fn is_majority(&self, nodes: &BTreeSet<u64>) -> bool {
        self.shards.iter().all(|it| it.wanted.intersection(nodes).count() * 2 > it.wanted.len())
    }

    /// Returns the reason why a shard lacks a majority that has caught up, not counting the node `without`.
    pub fn lack_of_majority(&self, without: Option<u64>) -> Option<String> {
        let lack = |(id, shard): (usize, &Shard)| {
            if shard.leader.is_none() {
                return Some(format!("shard {id} has no leader, or is changing its members"));
            }

            let others = shard.caught_up.iter().filter(|it| Some(**it) != without);
            if others.count() * 2 > shard.voters.len() {
                return None;
            }

            let behind: Vec<_> = shard.voters.difference(&shard.caught_up).collect();
            Some(match behind.is_empty() {
                true => format!("shard {id} has too few replicas"),
                false => format!("shard {id} needs {} to catch up", named("node", behind)),
            })
        };
        self.shards.iter().enumerate().find_map(lack)
    }
}

/// A replica that lags may not have applied a raise yet, so the highest version of each shard counts.
fn has_shard_below(limit: ClusterVersion, answers: &BTreeMap<u64, Answer>) -> bool {
    let mut versions = BTreeMap::new();
    let replicas = answers.values().flat_map(|(status, _)| &status.replicas);
    for replica in replicas.filter(|it| has_begun(it)) {
        let highest = versions.entry(replica.shard).or_insert(0);
        *highest = replica.cluster_version.max(*highest);
    }
    versions.into_values().any(|version| version < limit.number())
}

impl Node {
    fn of(known: &v1::ClusterNode, shards: &[Shard], answers: &BTreeMap<u64, Answer>) -> Self {
        let id = known.node;
        let answer = answers.get(&id);

        let mut refusals = answers.values().flat_map(|(status, _)| &status.refused_nodes);
        let is_wiped = refusals.any(|it| it.wiped_node == Some(id))
            && !shards.iter().any(|it| it.caught_up.contains(&id));
        let state = match answer {
            None => NodeState::Silent,
            Some((status, _)) if status.suspension.is_some() => NodeState::Suspended,
            Some(_) if is_wiped => NodeState::Wiped,
            Some(_) => NodeState::Up,
        };

        let mut others = answers.iter().filter(|(other, _)| **other != id);
        Self {
            address: known.addr.clone(),
            state,
            is_reached: others.any(|(_, (_, look))| look.reached.contains(&id)),
            is_awaited: known.awaited,
            is_draining: known.draining,
            has_drained_leaders: answer.is_some_and(|(_, look)| look.leaders_drained),
            was_repaired: !known.discarded_stores.is_empty(),
            release: answer.and_then(|(status, _)| Release::parse(&status.version)),
        }
    }
}

/// A shard's leader, with the members that it has committed.
struct Leadership<'a> {
    look: &'a v1::LookReply,
    replica: &'a v1::ReplicaStatus,
    members: &'a v1::ShardMembers,
}

impl<'a> Leadership<'a> {
    fn of(shard: u32, answer: &'a Answer) -> Option<Self> {
        let (status, look) = answer;
        let replica = status.replicas.iter().find(|it| it.shard == shard && it.role == "leader")?;
        let members = look.led.iter().find(|it| it.shard == shard)?;
        Some(Self { look, replica, members })
    }
}

impl Shard {
    fn of(id: u32, wanted: &[u64], map: &v1::ClusterMap, answers: &BTreeMap<u64, Answer>) -> Self {
        let mut shard = Self { wanted: wanted.iter().copied().collect(), ..Self::default() };

        let leaders = answers.values().filter_map(|answer| Leadership::of(id, answer));
        let Some(leader) = leaders.max_by_key(|it| leader_rank(it.replica)) else {
            let replicas =
                map.shards.iter().filter(|it| it.shard == id).flat_map(|it| &it.replicas);
            shard.voters = replicas.map(|it| it.node).collect();
            return shard;
        };

        shard.leader = Some(leader.look.node);
        for member in &leader.members.members {
            shard.add(member, &leader, answers.get(&member.node).map(|(status, _)| status));
        }
        shard
    }

    fn add(
        &mut self,
        member: &v1::ShardMember,
        leader: &Leadership<'_>,
        status: Option<&v1::StatusReply>,
    ) {
        let node = member.node;
        let mut replicas = status.into_iter().flat_map(|it| &it.replicas);
        let own =
            replicas.find(|it| it.shard == leader.replica.shard && it.replica == member.replica);

        let applied = own.map_or(0, |it| it.applied_index);
        let unapplied = leader.replica.applied_index.saturating_sub(applied);
        self.lag.insert(node, member.missing.max(unapplied));

        if !member.votes {
            self.learners.insert(node);
            return;
        }
        self.voters.insert(node);

        // In a quiet shard, even a node that is gone lacks no entry.
        let takes_part = status.is_some_and(|it| it.suspension.is_none() && it.clock_checked)
            && own.is_some_and(|it| matches!(it.role.as_str(), "leader" | "follower"))
            && (node == leader.look.node || leader.look.reached.contains(&node));
        if takes_part && member.missing <= MISSING_ENTRIES_MAX && unapplied <= UNAPPLIED_ENTRIES_MAX
        {
            self.caught_up.insert(node);
        }
    }
}
