//! Remembers the marks of other nodes, and checks this node's store against what they remember and have committed.
//!
//! ```text
//!   handshake        marks, starts, histories, seal      before any vote or entry passes between two nodes
//!   once a second    marks, seal
//! ```
//!
//! Each node stops only itself. It asks the peers that are there, since waiting for all would keep two of three nodes
//! from starting.
//!
//! Of the two sides of a fork, an old copy stops, whatever its terms are. If neither side is known to be one, the side
//! that Raft would overwrite stops.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use prost::Message as _;
use rowlock_proto::{NodeId, ShardId, v1};
use rowlock_raft_store::engine::doubt::Doubt;
use rowlock_raft_store::keys::NodeRow;
use rowlock_raft_store::log::history::{Committed, fork_index};
use rowlock_raft_store::reserve::Level;
use rowlock_raft_store::store::Store;

use super::Integrity;
use super::starts::Starts;
use super::suspension::Suspension;
use crate::group::seal::Seal;
use crate::net::handshake::Evidence;
use crate::net::wire;

const INTERVAL: Duration = Duration::from_secs(1);
/// Starts in a handshake. A peer that has missed more of them decides a fork by the terms.
const SENT_STARTS_MAX: usize = 64;

/// See the module.
#[derive(Debug)]
pub struct Witness {
    pub store: Arc<Store>,
    starts: Starts,
    seal: Arc<Seal>,
    /// The reason, if this node is suspended.
    suspended: Option<String>,
    /// A cache of the store's rows.
    peers: Mutex<BTreeMap<NodeId, Option<v1::StoreMark>>>,
    /// The peers whose cached mark is newer than their row, because the disk was full.
    unsaved: Mutex<BTreeSet<NodeId>>,
    /// Holds the committed log entries that each peer sent in its last successful handshake.
    peer_histories: Mutex<BTreeMap<NodeId, Vec<v1::ShardHistory>>>,
}

/// A shard of which a peer has another history.
struct Fork {
    shard: ShardId,
    index: u64,
    /// Raft would replace this node's entries with the peer's.
    is_overwritten: bool,
}

fn refusal(here: u64, reason: &dyn std::fmt::Display) -> String {
    format!("node {here} takes no part, because {reason}. Run `rowctl doctor`")
}

impl Witness {
    pub fn new(
        store: Arc<Store>,
        starts: Starts,
        seal: Arc<Seal>,
        suspension: Option<&Suspension>,
    ) -> Self {
        let suspended = suspension.map(|suspension| suspension.reason.clone());
        Self {
            store,
            starts,
            seal,
            suspended,
            peers: Mutex::default(),
            unsaved: Mutex::default(),
            peer_histories: Mutex::default(),
        }
    }

    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Option<v1::StoreMark>>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn own_mark(&self) -> v1::StoreMark {
        self.starts.mark_at(self.store.synced_sequence())
    }

    pub fn add_marks(&self, hello: &mut v1::Hello) {
        hello.mark = Some(self.own_mark());
        hello.remembered = self.remembered(NodeId(hello.to_node));
        hello.sealed = self.seal.is_announced();
    }

    /// Stops the store if a peer's message shows that it is incomplete, or that its history was overwritten.
    pub fn check(&self, hello: &v1::Hello) -> Result<(), String> {
        if let Some(reason) = &self.suspended {
            return Err(refusal(hello.to_node, reason));
        }

        let other = NodeId(hello.from_node);
        let forks = self.find_forks(hello);
        let doubt = match (forks.first(), self.is_old_copy(hello)) {
            (None, false) => None,
            (None, true) => Some(Doubt::OldCopy { witness: other }),
            // The copy may have made sales of its own, so it must not be repaired automatically.
            (Some(&Fork { shard, index, .. }), true) => {
                Some(Doubt::ForkedOldCopy { shard, index, other })
            }
            // The peer stops when it gets this node's handshake. A suspended node would send none.
            (Some(Fork { shard, .. }), false) if self.is_peer_old_copy(hello) => {
                return Err(format!(
                    "node {other} is an old copy, and has another history of shard {shard} than node {}. Run `rowctl doctor`",
                    hello.to_node
                ));
            }
            (Some(_), false) => {
                let overwritten = forks.iter().find(|fork| fork.is_overwritten);
                overwritten.map(|&Fork { shard, index, .. }| Doubt::Forked { shard, index, other })
            }
        };

        if let Some(doubt) = doubt {
            let refusal = refusal(hello.to_node, &doubt);
            self.store.put_in_doubt(doubt);
            return Err(refusal);
        }

        if !hello.sealed {
            self.seal.forget_peer(other);
        }
        Ok(())
    }

    /// Returns the entries that the cluster is known to have committed in each shard. The peers' histories count too,
    /// since a replica that began with a stored snapshot without a history knows nothing of the leaders before it.
    pub(super) fn cluster_histories(&self) -> BTreeMap<ShardId, Vec<Committed>> {
        let mut histories = self.store.histories();
        let of_peers = self.peer_histories.lock().unwrap_or_else(PoisonError::into_inner);
        for history in of_peers.values().flatten() {
            let entries = wire::decode_history(history);
            histories.entry(ShardId(history.shard)).or_default().extend(entries);
        }
        histories
    }

    fn is_old_copy(&self, hello: &v1::Hello) -> bool {
        hello
            .remembered
            .is_some_and(|mark| !self.starts.include(&mark, self.store.synced_sequence()))
    }

    /// Returns true only if the peer, given this node's handshake, finds itself to be an old copy too.
    fn is_peer_old_copy(&self, hello: &v1::Hello) -> bool {
        let Some(remembered) = self.remembered(NodeId(hello.from_node)) else { return false };
        let starts = Starts { marks: hello.starts.clone() };

        // The peer has written more since it sent the handshake, so the end of its current start is unknown.
        !starts.marks.is_empty() && !starts.include(&remembered, u64::MAX)
    }

    fn find_forks(&self, hello: &v1::Hello) -> Vec<Fork> {
        if hello.histories.is_empty() {
            return Vec::new();
        }

        let own = self.store.histories();
        let fork_of = |history: &v1::ShardHistory| {
            let shard = ShardId(history.shard);
            let ours = own.get(&shard)?;
            let theirs = wire::decode_history(history);

            let index = fork_index(ours, &theirs)?;
            Some(Fork { shard, index, is_overwritten: ours.last()?.id <= theirs.last()?.id })
        };
        hello.histories.iter().filter_map(fork_of).collect()
    }
}

impl Evidence for Witness {
    fn is_suspended(&self) -> bool {
        self.suspended.is_some()
    }

    fn add_to_handshake(&self, hello: &mut v1::Hello) {
        self.add_marks(hello);

        let starts = &self.starts.marks;
        hello.starts = starts[starts.len().saturating_sub(SENT_STARTS_MAX)..].to_vec();

        for (shard, entries) in self.store.histories() {
            hello
                .histories
                .push(v1::ShardHistory { shard: shard.0, entries: wire::encode_history(&entries) });
        }
    }

    fn check_handshake(&self, hello: &v1::Hello) -> Result<(), String> {
        self.check(hello)?;

        let peer = NodeId(hello.from_node);
        let mut histories = self.peer_histories.lock().unwrap_or_else(PoisonError::into_inner);
        histories.insert(peer, hello.histories.clone());
        drop(histories);

        if hello.sealed {
            self.seal.follow_peer(peer);
        }
        Ok(())
    }

    fn check_own_mark(&self, hello: &v1::Hello) -> Result<(), String> {
        if self.is_old_copy(hello) { self.check(hello) } else { Ok(()) }
    }

    fn remembered(&self, peer: NodeId) -> Option<v1::StoreMark> {
        *self.peers().entry(peer).or_insert_with(|| {
            // A failed read stops the node by itself, and so does a failed write below.
            let stored = self.store.read_row(NodeRow::PeerMark(peer)).ok()??;
            v1::StoreMark::decode(&stored[..]).ok()
        })
    }

    fn remember(&self, peer: NodeId, mark: v1::StoreMark) {
        let known = self.remembered(peer).filter(|known| known.incarnation == mark.incarnation);
        let age = |mark: v1::StoreMark| (mark.accepted_loss_ms, mark.start, mark.sequence);
        let mut unsaved = self.unsaved.lock().unwrap_or_else(PoisonError::into_inner);
        let mark = match known.filter(|&known| age(known) >= age(mark)) {
            Some(known) if unsaved.contains(&peer) => known,
            Some(_) => return,
            None => mark,
        };
        self.peers().insert(peer, Some(mark));

        // The last of a full disk is kept for votes.
        let is_new_start = known.is_none_or(|known| known.start_id != mark.start_id);
        if is_new_start || self.store.disk_usage().level < Level::Exhausted {
            unsaved.remove(&peer);
            self.store.write_row(NodeRow::PeerMark(peer), &mark.encode_to_vec()).ok();
        } else {
            unsaved.insert(peer);
        }
    }

    fn report_lost_entries(&self, peer: NodeId, then: v1::StoreMark) {
        let Some(now) = self.remembered(peer) else { return };
        if (now.incarnation, now.accepted_loss_ms) == (then.incarnation, then.accepted_loss_ms) {
            // No store reaches this sequence, so the peer fails its next check.
            self.remember(peer, v1::StoreMark { sequence: u64::MAX, ..now });
        }
    }
}

impl Integrity {
    pub(super) async fn exchange_marks_periodically(&self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            let map = Arc::clone(&self.parts.map.borrow());
            let exchanges: Vec<_> = map
                .others(self.parts.here)
                .map(|(peer, _)| peer)
                .filter(|&peer| self.parts.peers.is_up(peer))
                .map(|peer| self.exchange_marks(peer))
                .collect();
            join_all(exchanges).await;
        }
    }

    /// Does nothing if the peer does not answer, or refuses.
    async fn exchange_marks(&self, peer: NodeId) {
        let witness = &self.parts.witness;
        let mut hello = self.parts.peers.hello(peer);
        witness.add_marks(&mut hello);
        let Some(known) = hello.remembered else { return };

        let Some(mut there) = self.parts.peers.repair(peer) else { return };
        let exchange = tokio::time::timeout(INTERVAL, there.exchange_marks(hello));
        let Ok(Ok(reply)) = exchange.await else { return };
        let reply = reply.into_inner();
        if witness.check(&reply).is_err() {
            return;
        }

        // Only a handshake can tell a repaired store from a wiped one.
        if let Some(mark) = reply.mark.filter(|mark| mark.incarnation == known.incarnation) {
            witness.remember(peer, mark);
        }
    }
}
