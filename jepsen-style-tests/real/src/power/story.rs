//! Entries that the replicas of a power test write, and the state that they lead to: a function of shard and index.
//!
//! Must not: read anything of a store. The state at an index is computed from the entries alone.

use rowlock_core::{Config, State};
use rowlock_jepsen_workload::stage;
use rowlock_proto::shard::{ShardId, mix64};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{EventId, ReplicaId, RequestKey, SeatMapHash, UserId};
use rowlock_raft_store::manual_driver;
use rowlock_raft_store::types::{Entry, LeaderId, LogId};
use rowlock_types::{Batch, Command, CommandKind, SYSTEM};
use sha2::{Digest as _, Sha256};

/// Groups that share the store, its log writer and its write-ahead log.
pub(super) const SHARDS: u32 = 3;
/// Number of holds in one entry.
const HOLDS: u64 = 3;
/// Log time from one entry to the next: a hold lasts ten of them.
const STEP_MS: u64 = 100;
const HOLD_TTL_MS: u64 = 1_000;
/// Longer than one block of a write-ahead log, so that there are records in several parts.
const LARGE_BYTES: u64 = 96 << 10;

pub(super) const fn replica(shard: ShardId) -> ReplicaId {
    ReplicaId(shard.0 as u64 + 1)
}

fn event(shard: ShardId) -> EventId {
    EventId(u128::from(shard.0) + 1)
}

fn system(kind: CommandKind) -> Command {
    Command { principal: SYSTEM, by: None, key: RequestKey(0), kind }
}

/// Returns the commands that put an event on sale, under the rules of a new cluster.
fn opening(shard: ShardId) -> Vec<Command> {
    let data = stage::plain_map(stage::SEATS).encode().expect("the suite's own map is sound");
    let map = SeatMapHash(Sha256::digest(&data).into());
    let event = event(shard);
    let spec = stage::core_spec(map, HOLD_TTL_MS);
    vec![
        system(CommandKind::RaiseVersion { version: ClusterVersion::NEWEST.number() }),
        system(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data }),
        system(CommandKind::CreateEvent { event, spec: Box::new(spec) }),
        system(CommandKind::PublishEvent { event }),
    ]
}

/// Returns a hold that depends on its number alone. Some of these holds want taken seats and are refused.
fn hold(shard: ShardId, number: u64) -> Command {
    let seats = u64::from(stage::SEATS);
    let seat = u32::try_from(mix64(number) % (seats - 1)).unwrap_or(0);
    Command {
        principal: UserId(1 + u128::from(number)),
        by: None,
        key: RequestKey(1 + u128::from(number)),
        kind: CommandKind::HoldSeats { event: event(shard), seats: vec![seat, seat + 1] },
    }
}

/// Returns the first of two parts of a map. The second one never comes.
fn large(index: u64) -> Command {
    let data = (0..LARGE_BYTES / 8).flat_map(|word| mix64((index << 20) | word).to_le_bytes());
    let map = SeatMapHash([u8::try_from(index % 4).unwrap_or(0); 32]);
    system(CommandKind::PutSeatMapPart { map, part: 0, parts: 2, data: data.collect() })
}

pub fn batch(shard: ShardId, index: u64) -> Batch {
    let commands = match index {
        0 => opening(shard),
        _ if index.is_multiple_of(9) => vec![system(CommandKind::ExpireDue { max: 100 })],
        _ if index % 23 == 7 => vec![large(index)],
        _ => (0..HOLDS).map(|place| hold(shard, index * HOLDS + place)).collect(),
    };
    Batch { stamp_ms: (index + 1) * STEP_MS, commands }
}

/// The entry at `index`, as the leader of `term` wrote it.
pub(super) fn entry(shard: ShardId, index: u64, term: u64) -> Entry {
    let leader_id = LeaderId { term, node_id: replica(shard).0 };
    manual_driver::entry(LogId { leader_id, index }, &batch(shard, index))
}

/// Expected state of a replica.
#[derive(Clone, Debug)]
pub struct Model {
    shard: ShardId,
    state: State,
    next: u64,
}

impl Model {
    pub(super) fn new(shard: ShardId) -> Self {
        Self { shard, state: State::new(Config::default()), next: 0 }
    }

    /// Returns the digest after the entries before `next`, which must not be lower than in an earlier call.
    pub(super) fn digest(&mut self, next: u64) -> String {
        while self.next < next {
            let batch = batch(self.shard, self.next);
            for command in &batch.commands {
                self.state.apply(batch.stamp_ms, self.next, command);
            }
            self.state.take_changes();
            self.state.take_dirty();
            self.next += 1;
        }
        hex::encode(self.state.events_digest())
    }
}
