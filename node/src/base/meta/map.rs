//! The cluster map: slots to shards, shards to replicas, nodes to addresses.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use rowlock_proto::placement::zone_of;
use rowlock_proto::v1::{
    ClusterNode, ClusterRecord, Placement, ShardMember, ShardMembers, StoreHealth,
};
use rowlock_proto::{NodeId, ReplicaId, ShardId, Slot};

use super::record_file::load_record;
use crate::base::config::{ClusterId, Config};

/// One placement of a shard's group on a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Replica {
    pub id: ReplicaId,
    pub node: NodeId,
}

/// A shard and its replicas, as far as they are known here.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Shard {
    pub id: ShardId,
    /// Index of the log entry that lists the replicas. `None` for the founding members.
    pub index: Option<u64>,
    pub replicas: Vec<Replica>,
}

impl Shard {
    pub(crate) fn replica_on(&self, node: NodeId) -> Option<Replica> {
        self.replicas.iter().copied().find(|replica| replica.node == node)
    }
}

/// Settings that must be equal on all nodes of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Layout {
    pub cluster: ClusterId,
    pub shards: u32,
    pub replicas: u32,
    pub clock_bound_ms: u64,
}

impl Layout {
    pub(crate) fn of(config: &Config) -> Self {
        Self {
            cluster: config.cluster,
            shards: config.shards,
            replicas: config.replicas,
            clock_bound_ms: config.clock_bound_ms(),
        }
    }
}

/// Nodes, shards and placements.
#[derive(Clone, PartialEq, Debug)]
pub struct Map {
    pub layout: Layout,
    /// Nodes of the cluster, and where replicas should be.
    pub record: ClusterRecord,
    /// Actual replicas, indexed by shard number.
    pub shards: Vec<Shard>,
    /// True if the others refuse this node because it was removed. The map is then outdated.
    pub is_shut_out: bool,
    /// Health of the stores of the other nodes that answered the last poll.
    pub stores: BTreeMap<NodeId, StoreHealth>,
    /// Zones of this node and of those that answered the last poll. Empty: the node has none.
    pub zones: BTreeMap<NodeId, String>,
    /// Nodes that those nodes reach in turn.
    pub reached: BTreeSet<u64>,
    /// Nodes that run with `--leaders-together`, of those in `zones`.
    pub leaders_together: BTreeSet<NodeId>,
    /// Leaders of the shards that other nodes led at the last poll.
    pub leaders: BTreeMap<ShardId, NodeId>,
}

impl Map {
    /// Returns the initial map, which every node computes from the same settings. Replica `i` of shard `s` is on the
    /// node at position `(s + i) mod N`, which spreads leaders and load. Zones are not known yet: the first record
    /// corrects the placement for them.
    pub fn at_bootstrap(config: &Config) -> Self {
        Self::with_spares(config, 0, None)
    }

    /// Returns the map at a start: that of the saved cluster record, or else the initial one.
    pub(crate) fn load(config: &Config) -> anyhow::Result<Self> {
        Ok(match load_record(&config.data).context("read the cluster's record")? {
            Some(record) => Self::of_record(Layout::of(config), record),
            None => Self::at_bootstrap(config),
        })
    }

    /// Like [`Self::at_bootstrap`], but the last `spares` nodes have a replica of every shard that may join it later.
    /// The shards begin on `placements`, if those are given.
    pub(crate) fn with_spares(
        config: &Config,
        spares: usize,
        placements: Option<Vec<Placement>>,
    ) -> Self {
        let all: Vec<NodeId> = config.peers.0.keys().copied().collect();
        let (nodes, spares) = all.split_at(all.len().saturating_sub(spares));
        let on = |shard: u32, node: NodeId| Replica {
            id: ReplicaId(u64::from(shard) * 1000 + node.0),
            node,
        };
        let node_at = |shard: u32, i: u32| nodes[(shard as usize + i as usize) % nodes.len()];
        let placement = |shard| Placement {
            nodes: (0..config.replicas).map(|i| node_at(shard, i).0).collect(),
        };
        let placements = placements.unwrap_or_else(|| (0..config.shards).map(placement).collect());
        let shards = (0..).zip(&placements).map(|(shard, placement)| {
            let founders = placement.nodes.iter().copied().map(NodeId);
            let replicas = founders.chain(spares.iter().copied()).map(|node| on(shard, node));
            Shard { id: ShardId(shard), index: None, replicas: replicas.collect() }
        });
        let shards = shards.collect();
        let node = |(node, addr): (&NodeId, &String)| ClusterNode {
            node: node.0,
            addr: addr.clone(),
            ..ClusterNode::default()
        };
        let record = ClusterRecord {
            epoch: 0,
            nodes: config.peers.0.iter().map(node).collect(),
            last_node: all.last().map_or(0, |node| node.0),
            placements,
        };
        Self { shards, ..Self::of_record(Layout::of(config), record) }
    }

    /// Returns the map of a reconfigured cluster. The actual replicas are unknown until their leaders report them.
    pub fn of_record(layout: Layout, record: ClusterRecord) -> Self {
        let shard = |shard| Shard { id: ShardId(shard), index: None, replicas: Vec::new() };
        Self {
            layout,
            record,
            shards: (0..layout.shards).map(shard).collect(),
            is_shut_out: false,
            stores: BTreeMap::new(),
            zones: BTreeMap::new(),
            reached: BTreeSet::new(),
            leaders_together: BTreeSet::new(),
            leaders: BTreeMap::new(),
        }
    }

    /// Updates the map with a newer record, and with newer members of shards, as their leaders see them.
    pub fn learn(&mut self, record: Option<ClusterRecord>, led: &[ShardMembers]) {
        if let Some(record) = record.filter(|record| record.epoch > self.record.epoch) {
            self.record = record;
        }
        for reported in led {
            let known = usize::try_from(reported.shard).ok().and_then(|it| self.shards.get_mut(it));
            if let Some(shard) = known.filter(|shard| shard.index < Some(reported.index)) {
                let voters = reported.members.iter().filter(|member| member.votes);
                let replica = |member: &ShardMember| Replica {
                    id: ReplicaId(member.replica),
                    node: NodeId(member.node),
                };
                shard.index = Some(reported.index);
                shard.replicas = voters.map(replica).collect();
            }
        }
    }

    pub fn shard_of(&self, slot: Slot) -> ShardId {
        // At most 4096 shards: the remainder fits.
        ShardId(u32::from(slot.number()) % self.layout.shards)
    }

    pub(crate) fn addr(&self, node: NodeId) -> Option<&str> {
        let known = self.record.nodes.iter().find(|known| known.node == node.0);
        known.map(|known| known.addr.as_str())
    }

    /// Returns the zone that a node reports, or else the recorded one.
    pub(crate) fn zone(&self, node: NodeId) -> Option<&str> {
        let reported = self.zones.get(&node).map(String::as_str);
        reported.or_else(|| zone_of(&self.record, node.0)).filter(|zone| !zone.is_empty())
    }

    /// Returns the nodes that did not answer the last poll.
    pub(crate) fn down(&self) -> BTreeSet<u64> {
        let nodes = self.record.nodes.iter().map(|node| node.node);
        nodes.filter(|&node| !self.zones.contains_key(&NodeId(node))).collect()
    }

    /// Returns the incarnations of a node's stores that an operator had repaired.
    pub(crate) fn discarded_stores(&self, node: NodeId) -> &[u64] {
        let known = self.record.nodes.iter().find(|known| known.node == node.0);
        known.map_or(&[], |known| &known.discarded_stores)
    }

    /// Returns the other nodes that report their replica of the shard as damaged.
    pub(crate) fn damaged_nodes(&self, shard: ShardId) -> BTreeSet<NodeId> {
        let stores = self.stores.iter().filter(|(_, it)| it.damaged_shards.contains(&shard.0));
        stores.map(|(&node, _)| node).collect()
    }

    /// The other nodes of the cluster, and their addresses.
    pub(crate) fn others(&self, here: NodeId) -> impl Iterator<Item = (NodeId, &str)> {
        let nodes = self.record.nodes.iter().map(|node| (NodeId(node.node), node.addr.as_str()));
        nodes.filter(move |&(node, _)| node != here)
    }

    pub(crate) fn node_of(&self, shard: ShardId, replica: ReplicaId) -> Option<NodeId> {
        let shard = usize::try_from(shard.0).ok().and_then(|it| self.shards.get(it))?;
        shard.replicas.iter().find(|known| known.id == replica).map(|known| known.node)
    }

    /// Returns the nodes that should have a replica of the shard.
    pub(crate) fn wanted(&self, shard: ShardId) -> &[u64] {
        let placement = usize::try_from(shard.0).ok().and_then(|it| self.record.placements.get(it));
        placement.map_or(&[], |placement| &placement.nodes)
    }

    /// Returns the number of replicas that a node should budget memory for: its own, or the average if that is more.
    pub(crate) fn expected_replicas(&self, node: NodeId) -> usize {
        let placements = &self.record.placements;
        let own = placements.iter().filter(|placement| placement.nodes.contains(&node.0)).count();
        let all: usize = placements.iter().map(|placement| placement.nodes.len()).sum();
        own.max(all.div_ceil(self.record.nodes.len().max(1)))
    }

    /// Returns the node that should lead the shard, and bootstraps its group.
    pub fn preferred_leader(&self, shard: ShardId) -> Option<NodeId> {
        self.wanted(shard).first().copied().map(NodeId)
    }

    /// Returns the shard's known replicas or, if none are known, its desired placement.
    pub fn known_replicas(&self, shard: &Shard) -> Vec<Replica> {
        if !shard.replicas.is_empty() {
            return shard.replicas.clone();
        }
        let wanted = self.wanted(shard.id).iter();
        wanted.map(|&node| Replica { id: ReplicaId(0), node: NodeId(node) }).collect()
    }
}
