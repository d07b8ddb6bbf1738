//! The cluster's map as this client knows it: slots to shards, shards to replicas, nodes to
//! connections, and a guess at each shard's leader.
//!
//! The map is a cache, and only a hint whom to ask: nodes correct it.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rowlock_proto::shard::SLOTS;
use rowlock_proto::{NodeId, Slot, v1};
use tokio::time::Instant;

use crate::transport::connection::Health;
use crate::transport::link::Link;
use crate::transport::wire::Unreadable;

/// Time for which a follower that could not answer is not asked again.
const REST: Duration = Duration::from_secs(5);

/// A node, and the stream to it.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) addr: String,
    pub(crate) connection: Arc<Link>,
    /// Time before which the node is not asked as a follower.
    rests_until: Mutex<Option<Instant>>,
}

impl Node {
    /// Stops asking this node as a follower for a while, because it could not answer.
    pub(crate) fn rest(&self) {
        let until = Some(Instant::now() + REST);
        *self.rests_until.lock().unwrap_or_else(PoisonError::into_inner) = until;
    }

    fn rests(&self) -> bool {
        let until = *self.rests_until.lock().unwrap_or_else(PoisonError::into_inner);
        until.is_some_and(|until| Instant::now() < until)
    }
}

/// The search for the successor of a leader that is slow to answer. All calls that wait for that leader share it.
#[derive(Debug, Default)]
pub(crate) struct SuccessorLookup {
    pub(crate) asked_at: Option<Instant>,
    /// The follower that was asked last, as an index among the other replicas.
    pub(crate) turn: usize,
    /// The last successor that was found, and a time before its lead was confirmed.
    pub(crate) found: Option<(Instant, NodeId)>,
}

#[derive(Debug)]
struct Shard {
    /// Indexes into `ShardMap::nodes`; never empty.
    replicas: Vec<usize>,
    /// Index into `replicas` of the presumed leader.
    guess: AtomicUsize,
    /// One for each replica.
    lookups: Vec<tokio::sync::Mutex<SuccessorLookup>>,
}

#[derive(Debug)]
pub(crate) struct ShardMap {
    pub(crate) wire: v1::ClusterMap,
    pub(crate) nodes: Vec<Node>,
    shards: Vec<Shard>,
    /// Index into `shards`, by slot.
    slots: Vec<u16>,
}

impl ShardMap {
    /// Builds the map; `connections` are those to its nodes, in their order.
    pub(crate) fn new(
        wire: v1::ClusterMap,
        connections: Vec<Arc<Link>>,
    ) -> Result<Self, Unreadable> {
        let nodes: Vec<Node> = wire
            .nodes
            .iter()
            .zip(connections)
            .map(|(node, connection)| Node {
                id: NodeId(node.node),
                addr: node.addr.clone(),
                connection,
                rests_until: Mutex::new(None),
            })
            .collect();

        let index = |id: u64| nodes.iter().position(|node| node.id.0 == id);
        let mut shards = Vec::with_capacity(wire.shards.len());
        for (number, shard) in wire.shards.iter().enumerate() {
            if usize::try_from(shard.shard) != Ok(number) {
                return Err(Unreadable::new("the cluster map lacks a shard"));
            }

            let replicas: Vec<usize> =
                shard.replicas.iter().filter_map(|replica| index(replica.node)).collect();
            if replicas.is_empty() {
                return Err(Unreadable::new("the cluster map has a shard without replicas"));
            }

            let leader = index(shard.leader_node);
            let guess = replicas.iter().position(|&node| Some(node) == leader).unwrap_or(0);
            let lookups = replicas.iter().map(|_| tokio::sync::Mutex::default()).collect();
            shards.push(Shard { replicas, guess: AtomicUsize::new(guess), lookups });
        }

        let slots: Vec<u16> =
            wire.slots.chunks_exact(2).map(|pair| u16::from_le_bytes([pair[0], pair[1]])).collect();
        if slots.len() != usize::from(SLOTS)
            || slots.iter().any(|&shard| usize::from(shard) >= shards.len())
        {
            return Err(Unreadable::new("the cluster map has an invalid slot table"));
        }

        Ok(Self { wire, nodes, shards, slots })
    }

    pub(crate) fn shard_count(&self) -> u32 {
        u32::try_from(self.shards.len()).unwrap_or(u32::MAX)
    }

    pub(crate) fn shard_of(&self, slot: Slot) -> usize {
        usize::from(self.slots[usize::from(slot.number())])
    }

    /// Returns any slot of the shard, to address queries about the whole shard.
    pub(crate) fn slot_of(&self, shard: u32) -> Option<Slot> {
        let slot = self.slots.iter().position(|&owner| u32::from(owner) == shard)?;
        Slot::new(u16::try_from(slot).ok()?)
    }

    /// The nodes that have a replica of the shard.
    pub(crate) fn replicas(&self, shard: u32) -> Option<Vec<&Node>> {
        let shard = self.shards.get(usize::try_from(shard).ok()?)?;
        Some(shard.replicas.iter().map(|&node| &self.nodes[node]).collect())
    }

    /// Returns the nodes that have a replica of the shard, without `except`.
    pub(crate) fn replicas_except(&self, shard: usize, except: NodeId) -> Vec<&Node> {
        let nodes = self.shards[shard].replicas.iter().map(|&node| &self.nodes[node]);
        nodes.filter(|node| node.id != except).collect()
    }

    /// Returns the replicas in the order in which the client at `position` tries them for a feed. Consecutive positions
    /// begin at different replicas, and so do the consecutive shards of one client.
    pub(crate) fn feed_replicas(&self, shard: u32, position: u32) -> Option<Vec<&Node>> {
        let mut nodes = self.replicas(shard)?;
        nodes.sort_by_key(|node| node.id.0);

        let (turn, count) = (position.wrapping_add(shard) as usize, nodes.len());
        nodes.rotate_left(turn % count);

        // The clients of a replica that fails are spread over all others.
        if count > 1 {
            nodes[1..].rotate_left(turn / count % (count - 1));
        }
        Some(nodes)
    }

    pub(crate) fn successor_lookup(
        &self,
        shard: usize,
        leader: NodeId,
    ) -> Option<&tokio::sync::Mutex<SuccessorLookup>> {
        let shard = &self.shards[shard];
        let index = shard.replicas.iter().position(|&node| self.nodes[node].id == leader)?;
        shard.lookups.get(index)
    }

    /// Returns the cause if most replicas of the shard refuse this client, and no other can be reached.
    pub(crate) fn denial(&self, shard: usize) -> Option<String> {
        let replicas = &self.shards.get(shard)?.replicas;
        let mut causes = Vec::new();
        for node in replicas.iter().map(|&node| &self.nodes[node]) {
            match node.connection.health() {
                Health::Up => return None,
                Health::Down => {}
                Health::Denied(cause) => causes.push(format!("{}: {cause}", node.addr)),
            }
        }

        if 2 * causes.len() > replicas.len() { causes.pop() } else { None }
    }

    /// Returns true if this client is connected to most replicas of the shard.
    pub(crate) fn reaches_majority(&self, shard: usize) -> bool {
        let replicas = &self.shards[shard].replicas;
        let up =
            replicas.iter().filter(|&&node| self.nodes[node].connection.health() == Health::Up);
        2 * up.count() > replicas.len()
    }

    /// Returns the presumed leader of the shard.
    pub(crate) fn guess(&self, shard: usize) -> &Node {
        let shard = &self.shards[shard];
        let guess = shard.guess.load(Ordering::Relaxed) % shard.replicas.len();
        &self.nodes[shard.replicas[guess]]
    }

    /// Returns the replica that answers queries about `slot` in place of the leader, which is busy with writes. Clients
    /// at consecutive positions use different followers, so that a popular event loads them all. Each keeps to one, so
    /// its answers seldom go back in time; `Freshness` catches those that do. `None`: only the leader can be asked.
    pub(crate) fn follower(&self, shard: usize, slot: Slot, position: u32) -> Option<&Node> {
        let shard = &self.shards[shard];
        // Hashed, since the slots of one shard may all be even.
        let hash = usize::from(slot.number().wrapping_mul(0x9e37) >> 8);
        let count = shard.replicas.len();
        let leader = shard.guess.load(Ordering::Relaxed) % count;

        let others = count - 1;
        let turn = hash + (position as usize).checked_rem(others)?;
        let mut followers = (0..others).map(|step| {
            let away = 1 + (turn + step) % others;
            &self.nodes[shard.replicas[(leader + away) % count]]
        });
        followers.find(|node| !node.rests())
    }

    /// Remembers `leader`; `false` if it has no replica of the shard in this map.
    pub(crate) fn learn(&self, shard: usize, leader: NodeId) -> bool {
        let shard = &self.shards[shard];
        let found = shard.replicas.iter().position(|&node| self.nodes[node].id == leader);
        if let Some(found) = found {
            shard.guess.store(found, Ordering::Relaxed);
        }
        found.is_some()
    }

    /// Takes the replica after `tried` as the likely leader, unless another call has already changed the guess.
    pub(crate) fn pass_on(&self, shard: usize, tried: NodeId) {
        let shard = &self.shards[shard];
        let guess = shard.guess.load(Ordering::Relaxed);
        if self.nodes[shard.replicas[guess % shard.replicas.len()]].id == tried {
            let next = (guess + 1) % shard.replicas.len();
            shard.guess.store(next, Ordering::Relaxed);
        }
    }
}
