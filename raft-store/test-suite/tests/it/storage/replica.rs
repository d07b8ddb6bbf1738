//! One replica driven by a test, and a story for it to live through.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use openraft::EntryPayload as Payload;
use rowlock_core::rows::Wanted;
use rowlock_core::{RecordKey, State};
use rowlock_proto::ids::{EventId, NodeId, ReplicaId, RequestKey, UserId};
use rowlock_proto::shard::ShardId;
use rowlock_raft_store::engine::Engine;
use rowlock_raft_store::keys::{KeyRange, Space};
use rowlock_raft_store::log::GroupLog;
pub(crate) use rowlock_raft_store::manual_driver::payload;
use rowlock_raft_store::state_machine::{StateHandle, StateMachine};
use rowlock_raft_store::store::{self, Config, Identity, Store, Tuning};
use rowlock_raft_store::types::{Entry, LeaderId, LogId, Membership, ReplicaLocation};
use rowlock_types::{Batch, Command, CommandKind, SYSTEM};
use sha2::{Digest as _, Sha256};

use crate::fixture;

pub(crate) const SHARD: ShardId = ShardId(3);
pub(crate) const EVENT: EventId = EventId(77);
pub(crate) const SEATS: u32 = 512;
/// Entries of a story.
pub(crate) const STORY: u64 = 40;

pub(crate) const fn replica_id(node: u64) -> ReplicaId {
    ReplicaId(3_000 + node)
}

pub(crate) fn identity(node: u64) -> Identity {
    Identity {
        cluster: [9; 16],
        node: NodeId(node),
        replicas: BTreeMap::from([(SHARD, replica_id(node))]),
    }
}

/// Flushes happen only when a test asks for them.
pub(crate) fn manual_flush() -> Tuning {
    Tuning { flush_interval_ms: None, checked: true, ..Tuning::default() }
}

#[derive(Debug)]
pub(crate) struct Replica {
    pub(crate) log: GroupLog,
    pub(crate) machine: StateMachine,
    pub(crate) state: StateHandle,
    pub(crate) store: Store,
}

impl Replica {
    pub(crate) fn open(engine: Arc<dyn Engine>) -> Result<Self, store::Error> {
        Self::of(Store::open_on(engine, identity(1), manual_flush())?, 1)
    }

    pub(crate) fn open_dir(dir: &Path) -> Result<Self, store::Error> {
        let config = Config { dir: dir.to_owned(), identity: identity(1), tuning: manual_flush() };
        Self::of(Store::open(config)?, 1)
    }

    pub(crate) fn of(store: Store, node: u64) -> Result<Self, store::Error> {
        let store::Group { log, machine, state } = store.group(SHARD, replica_id(node))?;
        Ok(Self { log, machine, state, store })
    }

    /// Appends entries, and waits until they are durable.
    pub(crate) async fn append(&mut self, entries: Vec<Entry>) -> io::Result<()> {
        rowlock_raft_store::manual_driver::append(&mut self.log, entries).await
    }

    pub(crate) async fn apply(&mut self, entries: Vec<Entry>) -> io::Result<()> {
        rowlock_raft_store::manual_driver::apply(&mut self.machine, entries).await
    }

    /// Returns the digest of the state in memory, without a flush. The disk only tells which records there are.
    pub(crate) fn digest(&self) -> [u8; 32] {
        let mut keys = self.state.read(|state| state.clone().take_dirty()).unwrap();
        keys.insert(RecordKey::Shard);
        let all = KeyRange::prefix(&SHARD.0.to_be_bytes());
        let mut note = |row: &[u8], _: &[u8]| {
            keys.extend(RecordKey::from_bytes(&row[8..]));
            ControlFlow::Continue(())
        };
        self.store.engine().scan(Space::State, &all, &mut note).unwrap();
        let on_disk = keys.iter().filter_map(|key| match *key {
            RecordKey::MapPart(map, part) => Some(Wanted::MapPart(map, part)),
            RecordKey::RequestKey(subject) => Some(Wanted::RequestKey(subject)),
            _ => None,
        });
        let missing = |state: &State| on_disk.clone().filter_map(|it| state.missing(it)).collect();
        let digest = |state: &State| {
            let rows =
                keys.iter().filter_map(|key| Some([key.to_bytes(), state.encode_record(*key)?]));
            let mut hash = Sha256::new();
            for bytes in rows.flatten() {
                hash.update((bytes.len() as u64).to_le_bytes());
                hash.update(bytes);
            }
            hash.finalize().into()
        };
        self.state.read_with(None, missing, digest).unwrap()
    }
}

pub(crate) fn log_id(term: u64, index: u64) -> LogId {
    LogId { leader_id: LeaderId { term, node_id: replica_id(1).0 }, index }
}

pub(crate) fn system(kind: CommandKind) -> Command {
    Command { principal: SYSTEM, by: None, key: RequestKey(0), kind }
}

/// The command that gives an empty state the rules of a new cluster.
pub(crate) const fn newest_version() -> CommandKind {
    CommandKind::RaiseVersion { version: fixture::NEWEST }
}

/// The first commands of a story: the newest cluster version, and an event on sale.
pub(crate) fn opening() -> Vec<Command> {
    [vec![system(newest_version())], sale()].concat()
}

/// The commands that put an event on sale.
pub(crate) fn sale() -> Vec<Command> {
    let data = fixture::map_bytes(SEATS);
    let map = fixture::map_hash(&data);
    let mut spec = fixture::spec(map);
    spec.hold_ttl_ms = 1_000;
    vec![
        system(CommandKind::PutSeatMapPart { map, part: 0, parts: 1, data }),
        system(CommandKind::CreateEvent { event: EVENT, spec: Box::new(spec) }),
        system(CommandKind::PublishEvent { event: EVENT }),
    ]
}

/// A hold that depends on its number alone. Some want seats that others have, and are refused.
pub(crate) fn hold(number: u64) -> Command {
    let seat = u32::try_from(number * 7 % u64::from(SEATS - 1)).unwrap();
    Command {
        principal: UserId(1 + u128::from(number)),
        by: None,
        key: RequestKey(1 + u128::from(number)),
        kind: CommandKind::HoldSeats { event: EVENT, seats: vec![seat, seat + 1] },
    }
}

pub(crate) fn members() -> Membership {
    let place = |node| ReplicaLocation {
        node,
        addr: format!("127.0.0.1:{node}"),
        ..ReplicaLocation::default()
    };
    let places = (1..=3).map(|node| (replica_id(node).0, place(node)));
    let voters: BTreeSet<u64> = (1..=3).map(|node| replica_id(node).0).collect();
    Membership::new(vec![voters], places.collect::<BTreeMap<_, _>>()).unwrap()
}

/// The term of the story's entry at `index`: a new leader comes where `crash` truncates.
pub(crate) const fn term(index: u64) -> u64 {
    1 + (index + 5) / 8
}

/// The story's entry at `index`: members, the opening, then holds, with an expiry now and then.
pub(crate) fn entry(index: u64) -> Entry {
    let payload = match index {
        0 => Payload::Membership(members()),
        2 => Payload::Blank,
        _ => {
            let commands = if index == 1 {
                opening()
            } else if index.is_multiple_of(9) {
                vec![system(CommandKind::ExpireDue { max: 100 })]
            } else {
                (0..3).map(|place| hold(index * 3 + place)).collect()
            };
            Payload::Normal(payload(&Batch { stamp_ms: index * 100, commands }))
        }
    };
    Entry { log_id: log_id(term(index), index), payload }
}

/// Returns the digest after each entry of the story, on a replica that never fails.
pub(crate) async fn digests(engine: Arc<dyn Engine>) -> Vec<[u8; 32]> {
    let mut replica = Replica::open(engine).unwrap();
    let mut digests = Vec::new();
    for index in 0..STORY {
        replica.append(vec![entry(index)]).await.unwrap();
        replica.apply(vec![entry(index)]).await.unwrap();
        digests.push(replica.digest());
    }
    digests
}

pub(crate) fn run<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(future)
}
