//! Looks at all replicas from outside, and reports broken invariants.
//!
//! - *Log matching, leader completeness, committed for good*: an entry that any replica has applied is
//!   the same, byte by byte, on every replica that has applied it, and at every later time. Entries
//!   are read from the disks, not asked of the nodes.
//! - *Election safety, committed on a quorum*: every leader was elected, once, by a majority, and an entry that is
//!   applied is on the disks of a majority of voters (quorum.rs).
//! - *Order*: for each replica, purged ≤ snapshot ≤ applied ≤ committed ≤ last. Its term, applied, snapshot and purged
//!   never fall while its process lives, and its term does not fall at a restart either.
//! - *State machine safety*: replicas that have applied the same entry have the same digest, and the same
//!   change feed, as far as each has it.
//! - No replica halts, and the memory of each is consistent. In the end all replicas of a shard have the same state
//!   and the same audit chains.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rowlock_core::State;
use rowlock_jepsen_base::sync::lock;
use rowlock_jepsen_checker::analysis::Analysis;
use rowlock_jepsen_checker::feed::Line;
use rowlock_node::simulated::{Node, ReplicaStatus};
use rowlock_proto::{EventId, NodeId, ShardId};
use rowlock_raft_store::engine::Engine as _;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::keys::{self, Space};
use rowlock_raft_store::residency::StateDigest;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::LogId;
use rowlock_raft_store::{checksum, raft_bytes};
use sha2::{Digest as _, Sha256};

use super::ledger::{self, ReplicaFeeds, Rules};
use super::quorum::{Quorums, VERSION};
use super::world::World;

const INTERVAL: Duration = Duration::from_millis(250);
/// Intervals from one check to the next, while little happens.
const SPARSE_TURNS: u64 = 20;
/// Number of checks from one comparison of digests to the next.
const DIGEST_TURNS: u64 = 4;
const DISK_DIGEST_TURNS: u64 = 2 * DIGEST_TURNS;
/// Far more events than a simulation makes.
const EVENTS_MAX: usize = 1_000;

#[derive(Debug, Default)]
struct Replica {
    /// Start number of the process that `status` is from.
    start: u64,
    status: Option<ReplicaStatus>,
    /// Entries below this index were compared since that start.
    compared: u64,
}

/// Observations so far.
#[derive(Debug, Default)]
pub struct Observer {
    replicas: BTreeMap<(ShardId, NodeId), Replica>,
    /// Checksums of applied entries, by shard and index.
    committed: BTreeMap<(ShardId, u64), [u8; 32]>,
    /// Checksums of entries that were not applied yet when they were seen, by shard and id.
    written: BTreeMap<(ShardId, LogId), [u8; 32]>,
    /// Digests of the events in memory, and of all rows on disk, by shard and applied index.
    digests: BTreeMap<(ShardId, u64), [u8; 32]>,
    disk_digests: BTreeMap<(ShardId, u64), [u8; 32]>,
    turns: u64,
    quorums: Quorums,
    feeds: ReplicaFeeds,
}

/// Checks all replicas at regular intervals. If the load `is_sparse`, it checks less often between faults.
pub async fn run(observer: Arc<Mutex<Observer>>, world: Arc<World>, is_sparse: bool) {
    for turn in 0_u64.. {
        tokio::time::sleep(INTERVAL).await;
        if !is_sparse || world.meter().is_fault_active || turn.is_multiple_of(SPARSE_TURNS) {
            lock(&observer).check_replicas(&world);
        }
    }
}

impl Observer {
    /// Checks every running replica once.
    pub fn check_replicas(&mut self, world: &World) {
        self.turns += 1;
        for id in world.nodes() {
            let Some((machine, node)) = world.running(id) else { continue };
            if !machine.is_on() {
                continue;
            }

            let engine = world.engine(id);
            let start = world.starts(id);
            for status in node.replica_statuses() {
                self.check_progress(world, id, start, &status);
                self.check_applied_entries(world, id, &engine, &status);
                self.check_unapplied_entries(world, id, &engine, &status);
                self.check_state_machine(world, id, &node, status.shard);
            }
        }
    }

    /// Checks that a replica's term and log indexes never fall, and that the indexes are in order.
    fn check_progress(&mut self, world: &World, id: NodeId, start: u64, now: &ReplicaStatus) {
        if now.term == 0 && now.last.is_none() {
            // A process that was just started has not reported anything yet.
            return;
        }

        let replica = self.replicas.entry((now.shard, id)).or_default();
        let same_process = replica.start == start;
        if let Some(before) = &replica.status {
            let falls = before.term > now.term
                || same_process
                    && (before.applied > now.applied
                        || before.snapshot > now.snapshot
                        || before.purged > now.purged);
            if falls {
                world.find(format!("node {id}: a replica regressed from {before:?} to {now:?}"));
            }
        }

        // A leader's snapshot replaces the log before it is installed, which takes a slow disk some time.
        let is_installing = now.snapshot > now.applied && now.purged == now.snapshot;
        let applied = if is_installing { now.snapshot } else { now.applied };
        let order = [now.purged, now.snapshot, applied, now.committed, now.last];
        if !order.is_sorted() {
            world.find(format!("node {id}: a replica's log indexes are out of order: {now:?}"));
        }

        // A restart may have changed the log on disk, so its entries are compared again.
        if !same_process {
            replica.compared = 0;
        }
        replica.start = start;
        replica.status = Some(now.clone());
        self.quorums.check_election(world, id, start, now);
    }

    /// Checks that each applied entry is the same on every replica, and is on the disks of a majority.
    fn check_applied_entries(
        &mut self,
        world: &World,
        id: NodeId,
        engine: &MemEngine,
        now: &ReplicaStatus,
    ) {
        let Some(replica) = self.replicas.get_mut(&(now.shard, id)) else { return };
        let Some(applied) = now.applied else { return };

        let first = now.purged.map_or(0, |purged| purged + 1);
        for index in replica.compared.max(first)..=applied {
            // A missing row is still queued behind a slow sync, or was purged after the replica had reported its
            // progress. The next report tells which.
            let Ok(Some(row)) = engine.get(Space::Log, &keys::log(now.shard, index)) else {
                replica.compared = index;
                return;
            };

            let sum: [u8; 32] = Sha256::digest(&row).into();
            let first_seen = self.committed.get(&(now.shard, index)).copied();
            if first_seen.is_none() {
                self.committed.insert((now.shard, index), sum);
                self.quorums.check_commit(world, id, now, (index, &row));
                world.meter().applied(&row);
            }
            if first_seen.is_some_and(|first_seen| first_seen != sum) {
                let shard = now.shard;
                world.find(format!("node {id}: replicas differ in entry {index} of shard {shard}"));
            }
        }

        replica.compared = applied + 1;
    }

    /// Checks that entries with the same id are the same everywhere, even those that will never be committed.
    fn check_unapplied_entries(
        &mut self,
        world: &World,
        id: NodeId,
        engine: &MemEngine,
        now: &ReplicaStatus,
    ) {
        let shard = now.shard;
        let first_unapplied = now.applied.map_or(0, |applied| applied + 1);

        for index in first_unapplied..=now.last.unwrap_or(0) {
            let Ok(Some(row)) = engine.get(Space::Log, &keys::log(shard, index)) else { continue };
            let entry = checksum::verify(VERSION, &row).ok();
            let Some(log_id) = entry.and_then(|entry| raft_bytes::entry_log_id(entry).ok()) else {
                continue;
            };

            let sum: [u8; 32] = Sha256::digest(&row).into();
            if *self.written.entry((shard, log_id)).or_insert(sum) != sum {
                world
                    .find(format!("node {id}: replicas differ in entry {log_id} of shard {shard}"));
            }
        }
    }

    /// Checks that a replica has not halted, and that its feed and digests match those of the others.
    fn check_state_machine(&mut self, world: &World, id: NodeId, node: &Node, shard: ShardId) {
        let Some(state) = node.state(shard) else { return };
        if let Some(halted) = state.halted() {
            world.find(format!("node {id}: shard {shard} halted: {halted}"));
            return;
        }

        let start = world.starts(id);
        world.meter().caches(id, start, shard, &state);
        self.feeds.look(world, id, shard, &state);
        if !self.turns.is_multiple_of(DIGEST_TURNS) {
            return;
        }

        // The rows on disk can only be compared after a flush, which leaves a crash less to lose. So that is done only
        // where they are what the run is about, and less often.
        if world.shape().tiny_user_cache.is_some()
            && self.turns.is_multiple_of(DISK_DIGEST_TURNS)
            && let Ok(StateDigest { applied_index: Some(index), digest, .. }) = state.digest()
            && *self.disk_digests.entry((shard, index)).or_insert(digest) != digest
        {
            world.find(format!("node {id}: the rows of shard {shard} differ after entry {index}"));
        }

        // Replicas evict different events, so only their rows on disk can be compared then.
        if state.residency().cold_events > 0 {
            return;
        }

        // Nothing is applied in between: all of this runs on one thread.
        let (Some(index), Ok(digest)) = (state.applied_index(), state.read(State::events_digest))
        else {
            return;
        };
        let first_seen = *self.digests.entry((shard, index)).or_insert(digest);
        if first_seen != digest {
            world.find(format!("node {id}: shard {shard} differs after entry {index}"));
        }
    }

    /// Returns the change feeds, as far as any replica has them, with the keys in `asked`.
    pub fn feed_lines(&self, asked: &BTreeSet<String>) -> Vec<Line> {
        self.feeds.shown(asked)
    }

    /// Checks that the memory of each replica is consistent, that all replicas of a shard are in one state, and that
    /// what happened adds up.
    pub fn check_final_state(
        &mut self,
        world: &World,
        rules: &BTreeMap<EventId, Rules>,
        found: &mut Analysis,
    ) {
        self.check_replicas(world);

        for (shard, changes, whole) in self.feeds.shards() {
            found.cases.count("ledger", "shards", 1);
            found.cases.tolerate("ledger", usize::from(!whole));
            found.violations.extend(ledger::verify(shard, changes, rules, whole));
        }

        for shard in (0..world.shape().shards).map(ShardId) {
            let mut first: Option<(NodeId, End)> = None;
            for (id, _) in world.healthy_members(shard) {
                let Some(state) = world.running(id).and_then(|(_, node)| node.state(shard)) else {
                    continue;
                };
                let audit = state
                    .audit()
                    .unwrap_or_else(|error| vec![format!("the audit failed: {error}")]);
                for what in &audit {
                    world.find(format!("node {id}: shard {shard}: {what}"));
                }
                if !audit.is_empty() {
                    // An inconsistent state can't be compared either.
                    continue;
                }

                let end = End::of(&state);
                let (other, expected) = first.get_or_insert_with(|| (id, end.clone()));
                if let Some(what) = expected.first_difference(&end) {
                    world.find(format!(
                        "shard {shard}: nodes {other} and {id} end with different {what}"
                    ));
                }
            }
        }
    }
}

/// The head of an event's audit chain, and the number of changes in it.
type Chain = ([u8; 32], u64);

/// State that all replicas of a shard must share once nothing happens any more.
#[derive(Clone)]
struct End {
    revision: u64,
    digest: Option<[u8; 32]>,
    /// The audit chains, which are kept beside the state.
    chains: Vec<(EventId, Option<Chain>)>,
}

impl End {
    fn of(state: &StateHandle) -> Self {
        let events = state.read(|state| state.events_after(None, EVENTS_MAX).0).unwrap_or_default();
        let chain = |event| {
            let head = state.audit_head(event).ok().flatten();
            (event, head.map(|head| (head.head, head.changes)))
        };
        Self {
            revision: state.progress().revision,
            digest: state.digest().ok().map(|rows| rows.digest),
            chains: events.into_iter().map(|view| chain(view.event)).collect(),
        }
    }

    fn first_difference(&self, other: &Self) -> Option<&'static str> {
        if self.revision != other.revision {
            Some("revisions")
        } else if self.digest != other.digest {
            Some("states")
        } else {
            (self.chains != other.chains).then_some("audit chains")
        }
    }
}
