//! Logs, state and snapshots, on engines that lose power.
//!
//! - `suite`: openraft's own tests of storage, on both engines
//! - `crash`: a replica's life, cut at every step
//! - `install`: a snapshot's arrival, cut at every step
//! - `pinned_feed`: the changes that a snapshot carries for named consumers
//! - `reopen`: the same under RocksDB, and an opening that is cut too
//! - `fault`: failed writes and syncs, damaged rows, a halted group, the directory of another node
//! - `halt`: an entry that halts only some replicas, and their rebuild, cut at every step
//! - `rocks`: what RocksDB leaves after a power cut
//! - `damage`: files that are damaged while RocksDB runs; digests at a cut
//! - `mark`: files that are lost, cut short or put back, in a closed store and under a running one
//! - `fork`: what a replica remembers of its commits and of truncated entries
//! - `write_behind`: when the state is written
//! - `pins`: entries that are kept for an archive or for a snapshot's receiver, and a long log
//! - `cold`: events that are left on disk, beside a replica that keeps all in memory
//! - `history`: memory and start-up do not grow with receipts, shifts, transfers, names and sessions
//! - `users`: users that are left on disk, reads that race with everything else, and the index
//! - `audit`: chains of changes, compared and computed again
//! - `division`: rows that are divided among more shards, in rounds
//! - `cluster`: three replicas under openraft, losing power in turn and all at once

mod audit;
mod cluster;
mod cold;
mod crash;
mod damage;
mod division;
mod fault;
mod fork;
mod halt;
mod history;
mod install;
mod mark;
mod net;
mod pinned_feed;
mod pins;
mod reopen;
mod replica;
mod rocks;
mod suite;
mod users;
mod versions;
mod write_behind;
