//! Assigns each lease to a preferred server, by rendezvous hashing with bounded loads. No I/O.
//!
//! Each pair of a lease and a server has a hash as its score. Pairs are matched from the highest score down, as long as
//! the server has room. Plain rendezvous hashing would often give one of four servers two of three shards.
//!
//! Invariants:
//! - The result depends only on the roster and the number of shards, so servers with the same roster agree. Servers of
//!   different releases must agree too: changing a score would stop handovers between them.
//! - A lease goes only to a server that runs its consumer, and has not withdrawn from it.
//! - The servers' shares of one consumer differ by at most one lease. If all run the same consumers, so do their totals.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rowlock_client::types::ShardId;
use rowlock_proto::shard::{hash64, mix64};
use rowlock_proto::v1;

use super::standing::is_withdrawn;

/// The running servers by name, each with the consumers that it runs.
pub type Roster = BTreeMap<String, Vec<v1::ApiServerConsumer>>;

/// One server's view of one lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assignment {
    /// Name of the preferred server.
    pub preferred: String,
    /// Position of this server in the order of take-over; 0 if it is the preferred one.
    pub rank: u32,
    /// True if another server is preferred, and has announced that it waits for the lease.
    pub is_awaited: bool,
}

/// Assignments by consumer and shard.
pub type Assignments = BTreeMap<String, BTreeMap<ShardId, Assignment>>;

/// A server that runs a consumer.
struct Candidate<'a> {
    name: &'a str,
    consumer: &'a v1::ApiServerConsumer,
}

/// A shard, and a candidate by its index.
struct Pair {
    shard: ShardId,
    candidate: usize,
}

/// Assigns the leases of all consumers in `roster`, as the server `own_name` sees them.
pub fn assign(roster: &Roster, own_name: &str, shard_count: u32) -> Assignments {
    let mut by_consumer: BTreeMap<&str, Vec<Candidate<'_>>> = BTreeMap::new();
    for (name, consumers) in roster {
        for consumer in consumers.iter().filter(|consumer| !is_withdrawn(consumer)) {
            by_consumer.entry(&consumer.name).or_default().push(Candidate { name, consumer });
        }
    }

    let mut totals = BTreeMap::new();
    let mut assignments = Assignments::new();
    for (consumer, candidates) in by_consumer {
        let announced = candidates.iter().map(|it| it.consumer.shards).max().unwrap_or(0);
        let pairs = pairs_by_score(consumer, &candidates, announced.min(shard_count));
        let preferred = share_out(&pairs, &candidates, &totals);

        for &index in preferred.values() {
            *totals.entry(candidates[index].name).or_default() += 1;
        }
        let of_consumer = view_of(own_name, &pairs, &candidates, &preferred);
        assignments.insert(consumer.to_owned(), of_consumer);
    }
    assignments
}

/// Returns all pairs, the highest score first.
fn pairs_by_score(consumer: &str, candidates: &[Candidate<'_>], shards: u32) -> Vec<Pair> {
    let consumer_hash = hash64(consumer.as_bytes());

    let mut scored = Vec::new();
    for (candidate, Candidate { name, .. }) in candidates.iter().enumerate() {
        let server_hash = hash64(name.as_bytes());
        for shard in 0..shards {
            let lease_hash = mix64(consumer_hash.wrapping_add(shard.into()));
            let score = mix64(lease_hash ^ server_hash);
            scored.push((score, Pair { shard: ShardId(shard), candidate }));
        }
    }

    scored.sort_by_key(|(score, _)| Reverse(*score));
    scored.into_iter().map(|(_, pair)| pair).collect()
}

/// Returns the preferred candidate of each shard. `totals` counts each server's leases of the earlier consumers.
fn share_out(
    pairs: &[Pair],
    candidates: &[Candidate<'_>],
    totals: &BTreeMap<&str, usize>,
) -> BTreeMap<ShardId, usize> {
    let mut preferred = BTreeMap::new();
    let shards = pairs.len() / candidates.len();
    fill(&mut preferred, pairs, vec![shards / candidates.len(); candidates.len()]);

    // The remainder goes to the servers with the fewest leases, one to each.
    let total_of = |candidate: &Candidate<'_>| totals.get(candidate.name).copied().unwrap_or(0);
    let levels: BTreeSet<usize> = candidates.iter().map(total_of).collect();
    for level in levels {
        let room = candidates.iter().map(|it| usize::from(total_of(it) == level)).collect();
        fill(&mut preferred, pairs, room);
    }
    preferred
}

/// Gives shards that have no candidate yet to those that have `room`.
fn fill(preferred: &mut BTreeMap<ShardId, usize>, pairs: &[Pair], mut room: Vec<usize>) {
    for &Pair { shard, candidate } in pairs {
        if room[candidate] > 0 && !preferred.contains_key(&shard) {
            preferred.insert(shard, candidate);
            room[candidate] -= 1;
        }
    }
}

fn view_of(
    own_name: &str,
    pairs: &[Pair],
    candidates: &[Candidate<'_>],
    preferred: &BTreeMap<ShardId, usize>,
) -> BTreeMap<ShardId, Assignment> {
    let view_of_shard = |(&shard, &index): (&ShardId, &usize)| {
        let Candidate { name, consumer } = candidates[index];
        let is_own = name == own_name;

        // The others follow by their scores. A server that is not in the roster yet comes last.
        let others = pairs.iter().filter(|pair| pair.shard == shard && pair.candidate != index);
        let ahead = others.take_while(|pair| candidates[pair.candidate].name != own_name).count();
        let rank = if is_own { 0 } else { u32::try_from(ahead + 1).unwrap_or(u32::MAX) };

        let is_awaited = !is_own && consumer.awaited_shards.contains(&shard.0);
        (shard, Assignment { preferred: name.to_owned(), rank, is_awaited })
    };
    preferred.iter().map(view_of_shard).collect()
}
