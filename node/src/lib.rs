//! One server process of a Rowlock cluster.
//!
//! Owns: the hosting of many Raft groups over shared connections, one log writer and one store;
//! the services that clients, other nodes and administrators call; this node's clock. Must not:
//! decide what a command does (that is the state machine's), or keep anything durable of its own
//! beside the identity of its data directory.
//!
//! ```text
//!  clients ══ Inventory ══> grpc/ ──> group/ ──> Raft ──> raft-store (log, state machine)
//!  nodes   ══ Raft ═══════> grpc/raft/ ───────────^ │
//!  nodes   <═ Raft ════════ net/ <──────────────────'
//!  rowctl  ══ Cluster ════> grpc/        Prometheus ══ monitoring/
//! ```
//!
//! The layers, from the bottom up: `base`, `net`, `group`, `membership`, `health`, `backup`, `monitoring`, `grpc`,
//! `run`. Each imports only from those below it.
//!
//! # Shards, groups and replicas
//!
//! Events are divided among *shards*. Each shard is one Raft *group*: a log of commands, and the state that results
//! from applying them in order. A group has *replicas* on several nodes, usually three, and one of them leads. A node
//! hosts replicas of many groups, and may lead some while it follows others. Raft itself is the `openraft` crate; the
//! log and the state machine are in `raft-store`.
//!
//! Applying a command is deterministic, so replicas with the same log have the same seats, bookings and answers. A
//! leader knows nothing about a hold that a follower can't derive from the log.
//!
//! # The path of a hold
//!
//! Ann asks for seat A1. Her client gives the request an idempotency key, and sends it to the shard's leader.
//!
//! 1. `grpc/` decodes the command, and refuses it if it can never be valid. It does not check whether the seat is free:
//!    only the order of the log can decide between two buyers.
//! 2. The command waits in the group's queue, which is bounded and shared fairly between events.
//! 3. The proposer takes the queued commands, stamps them with the time, and hands them to Raft as one entry. The next
//!    batch forms meanwhile. Messages and syncs are paid per entry, so a hold gets cheaper as the load rises.
//! 4. `net/` sends the entry to the followers. Each replica syncs it to disk before it acknowledges it. The leader
//!    *commits* the entry once a majority has done so.
//! 5. The leader applies the entry: A1 goes to a new booking, which remembers Ann's key. Only now is she answered.
//!
//! # Why a hold survives its leader's death
//!
//! Suppose that node 1 leads, and dies just after it has committed Ann's hold as entry 42:
//!
//! ```text
//!            log on disk     next
//!   node 1   .. 41  42       dies
//!   node 2   .. 41  42       is elected, with its own vote and that of node 3
//!   node 3   .. 41           can't be elected: node 2 refuses a candidate whose log is behind its own
//! ```
//!
//! A commit needs a majority, and so does an election. Any two majorities share a replica, and that replica votes only
//! for a log that is at least as up to date as its own. So every later leader has entry 42 (promise P3). Node 2 copies
//! it to node 3, and applies it before any new command. If Bob asks for A1 now, he is refused.
//!
//! The hold keeps its deadline too. Expiry reads the *replicated clock*, which is the greatest stamp of any applied
//! entry, so no timer dies with node 1. A leader stamps entries only if its clock was recently checked against those of
//! the other nodes (P5).
//!
//! If node 1 died before it answered, Ann's client can't know the outcome. It sends the same request with the same key
//! to the new leader, which is safe in every case (P4):
//!
//! ```text
//!   entry 42 was         the new leader     the retry
//!   never written        lacks it           is a first attempt
//!   on a minority        may have it        is a first attempt, or finds the key
//!   on a majority        has it             finds the key, and gets the same booking
//! ```
//!
//! For this reason a node never reports a command as not done once its entry may be in the log. It answers
//! `UnknownOutcome`, since a later leader can still commit the entry. The steps of a payment are commands too, and
//! survive in the same way.
//!
//! Followers normally notice a dead leader by its missing heartbeats. If its port is closed, they elect at once. This
//! shortens the outage, but changes no rule of voting. A leader that is only cut off does no harm either: without a
//! majority it can neither commit an entry nor serve a linearizable read (P9).
//!
//! # Restarts
//!
//! State changes in memory, and is flushed at intervals together with its applied index. When node 1 starts again, it
//! loads that state and replays its log from there. It returns as a follower, and gets the entries that it missed, or a
//! snapshot if the leader has purged them.
//!
//! The argument above assumes that a replica keeps what it has acknowledged. If node 1 came back with an empty disk
//! while node 3 still lacked entry 42, the two could elect a leader without Ann's hold. Two checks guard against this:
//!
//! - Each store draws a random *incarnation* when it is created, and the group's membership records it. The other nodes
//!   refuse the handshake of a member that returns with a different one.
//! - A mark beside the store says how much it has synced. A store with less is *in doubt*: its node is suspended, and
//!   takes no part in Raft.
//!
//! # Moving a replica
//!
//! The cluster record says which nodes should host each shard, and each leader moves its own group towards that. A new
//! replica joins as a learner, catches up, and only then replaces an old voter. The old one is deleted after its
//! removal is committed. Each step is derived from the record and the group's membership, so a new leader continues a
//! move where the last one stopped (P10).
//!
//! # Reading order
//!
//! 1. `grpc/exchange.rs`, `grpc/inventory.rs` and `grpc/command.rs`: a call arrives.
//! 2. `group/mod.rs`, `group/queue.rs` and `group/proposer.rs`: it becomes part of an entry, and is answered.
//! 3. `net/mod.rs`, `net/peer.rs` and `grpc/raft/mod.rs`: the entry reaches a follower.
//! 4. `group/leadership.rs` and `group/failover.rs`: the leader changes.
//! 5. `run/mod.rs`, `run/store.rs` and `membership/host.rs`: a node starts and stops.
//! 6. `membership/moves/step.rs`, then `membership/moves/mod.rs`: a replica moves.
//!
//! The numbered promises are in `docs/concepts/guarantees.md`.
//!
//! # Invariants
//!
//! - Raft, the proposers, queries and the connections to other nodes run on one thread. Client threads, if there are any,
//!   only decode calls, encode answers, and serve feeds and presence (`run/port.rs`).
//! - Every queue has a bound; a call that does not fit is answered at once with a retry.
//! - A node that can't trust its disk stops; it never answers.

pub mod backup;
pub mod base;
pub mod group;
pub mod grpc;
pub mod health;
pub mod membership;
pub mod monitoring;
pub mod net;
pub mod run;

pub use self::base::{args, clock, config, log};
pub use self::membership::{host, join};
pub use self::run::{fuzz, simulated};
