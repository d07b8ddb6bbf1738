//! Users on disk: the races that `row_cache.rs` lists, and the cases of `index.rs`.

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

use openraft::storage::RaftStateMachine as _;
use openraft::{EntryPayload as Payload, RaftSnapshotBuilder as _};
use rowlock_core::rows::{Row, Wanted};
use rowlock_core::{RecordKey, State};
use rowlock_proto::ids::UserId;
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::engine::rocks::RocksEngine;
use rowlock_raft_store::engine::{Batch as Writes, Engine};
use rowlock_raft_store::failpoint::{self, Point};
use rowlock_raft_store::keys::{self, Generation, KeyRange, Meta, Space};
use rowlock_raft_store::residency::Error;
use rowlock_raft_store::snapshot::SnapshotReceiver;
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::{AccountCommand, Batch, CommandKind, User, UserPatch};

use super::replica::{
    Replica, SHARD, entry, identity, log_id, manual_flush, newest_version, payload, run, system,
};

const ANNA: u128 = 1;
const BEN: u128 = 2;

/// A replica that tests also drive from within a fail point.
#[derive(Clone)]
struct Shard {
    replica: Arc<Mutex<Replica>>,
    state: StateHandle,
}

impl Shard {
    fn open(engine: Arc<dyn Engine>, user_cache_bytes: u64) -> Self {
        let tuning = Tuning { user_cache_bytes, ..manual_flush() };
        let replica = Replica::of(Store::open_on(engine, identity(1), tuning).unwrap(), 1).unwrap();
        let shard = Self { state: replica.state.clone(), replica: Arc::new(Mutex::new(replica)) };
        if shard.state.applied_index().is_none() {
            shard.commit(entry(0));
            shard.apply([newest_version()]);
        }
        shard
    }

    /// Opens a replica that evicts all users at each flush.
    fn cacheless(engine: &MemEngine) -> Self {
        Self::open(Arc::new(engine.clone()), 0)
    }

    /// Returns a cacheless replica that has Anna and Ben on disk.
    fn with_users(engine: &MemEngine) -> Self {
        let shard = Self::cacheless(engine);
        shard.apply([register(ANNA, ANNA), register(BEN, BEN)]);
        shard.state.flush().unwrap();
        assert_eq!(shard.state.user_cache().entries, 0);
        shard
    }

    fn commit(&self, entry: Entry) {
        let mut replica = self.replica.lock().unwrap();
        run(replica.append(vec![entry.clone()])).unwrap();
        run(replica.apply(vec![entry])).unwrap();
    }

    fn apply(&self, kinds: impl IntoIterator<Item = CommandKind>) {
        let index = self.state.applied_index().unwrap() + 1;
        let batch = Batch { stamp_ms: index, commands: kinds.into_iter().map(system).collect() };
        self.commit(Entry { log_id: log_id(1, index), payload: Payload::Normal(payload(&batch)) });
    }

    /// Returns the owner of an address, and their first name.
    fn find(&self, address: u128) -> Result<Option<(u128, String)>, Error> {
        let email = email(address);
        let missing = |state: &State| Vec::from_iter(state.missing(Wanted::email(&email)));
        self.state.read_with(None, missing, |state| {
            state.user_by_email(&email).map(|(id, user)| (id.0, user.first_name.clone()))
        })
    }

    fn name(&self, address: u128) -> String {
        self.find(address).unwrap().unwrap().1
    }

    fn owner(&self, address: u128) -> Option<u128> {
        self.find(address).unwrap().map(|(owner, _)| owner)
    }

    fn receive_from(&self, leader: &Self) -> SnapshotReceiver {
        let mut leader = leader.replica.lock().unwrap();
        let built = run(run(leader.machine.get_snapshot_builder()).build_snapshot()).unwrap();
        let mut reader = built.snapshot.into_reader().unwrap();
        let mut receiver = self.state.receive_snapshot();
        while let Some(chunk) = reader.next_chunk().unwrap() {
            receiver.push(&chunk).unwrap();
        }
        receiver
    }

    fn install_from(&self, leader: &Self) {
        let (meta, data) = self.receive_from(leader).finish().unwrap();
        run(self.replica.lock().unwrap().machine.install_snapshot(&meta, data)).unwrap();
    }

    /// Checks the invariants, which include that the index matches the users.
    fn assert_sound(&self, users: u64) {
        assert_eq!(self.state.audit().unwrap(), Vec::<String>::new());
        assert_eq!(self.state.user_cache().users, users);
    }
}

fn email(address: u128) -> String {
    format!("user{address}@example.org")
}

pub(super) fn register(user: u128, address: u128) -> CommandKind {
    let doc = User {
        email: email(address),
        password_hash: "oak".to_owned(),
        first_name: "first".to_owned(),
        last_name: String::new(),
        phone: String::new(),
        created_ms: 0,
    };
    CommandKind::RegisterUser { user: UserId(user), doc: Box::new(doc) }
}

pub(super) fn rename(user: u128, name: &str) -> CommandKind {
    let patch = UserPatch { first_name: Some(name.to_owned()), ..UserPatch::default() };
    CommandKind::UpdateUser { user: UserId(user), patch: Box::new(patch) }
}

fn delete(user: u128) -> CommandKind {
    CommandKind::Account(AccountCommand::DeleteUser { user: UserId(user) })
}

fn sign_in(user: u128, session: u128) -> CommandKind {
    let (user, secret) = (UserId(user), [7; 32]);
    let start = AccountCommand::StartSession { user, session, secret, ttl_ms: 9_000, passwords: 0 };
    CommandKind::Account(start)
}

/// Runs `work` each time that this thread passes `point`, with the number of earlier passes. It runs on another thread,
/// so it would wait for ever for a lock that this one has.
fn meanwhile(point: Point, work: impl Fn(u32) + Sync + 'static) {
    let mut passes = 0;
    failpoint::arm(point, move || {
        std::thread::scope(|scope| drop(scope.spawn(|| work(passes))));
        passes += 1;
    });
}

/// Returns the index rows of all generations, and the stamp.
fn index_rows(engine: &MemEngine) -> (KeyRange, Vec<Row>) {
    let from = keys::meta(SHARD, Meta::Index).to_vec();
    let range = KeyRange { from, to: KeyRange::prefix(&keys::meta(SHARD, Meta::IndexStamp)).to };
    let mut rows = Vec::new();
    let mut keep = |key: &[u8], value: &[u8]| {
        rows.push((key.to_vec(), value.to_vec()));
        ControlFlow::Continue(())
    };
    engine.scan(Space::Meta, &range, &mut keep).unwrap();
    (range, rows)
}

/// Leaves the store as a release would that does not know the index, and found it with `rows`.
fn replace_index(engine: &MemEngine, rows: &[Row]) {
    let mut writes = Writes::default();
    writes.delete_range(Space::Meta, &index_rows(engine).0);
    rows.iter().for_each(|(key, value)| writes.put(Space::Meta, key, value));
    engine.write(&writes).unwrap();
    engine.sync().unwrap();
}

#[test]
fn replica_without_a_cache_equals_one_that_keeps_all_users() {
    let plain = Shard::open(Arc::new(MemEngine::new()), u64::MAX);
    let cold = Shard::cacheless(&MemEngine::new());
    let entries = [
        (1..=100).map(|user| register(user, user)).collect(),
        vec![register(200, ANNA), sign_in(ANNA, 1), rename(BEN, "Ben")],
        (1..=100).map(|user| sign_in(user, 2)).collect(),
        // The address passes to a user whose row sorts earlier, within one flush.
        vec![delete(100), register(0, 100)],
        vec![delete(ANNA), register(ANNA, ANNA), sign_in(ANNA, 3)],
    ];
    for kinds in entries {
        plain.apply(kinds.clone());
        cold.apply(kinds);
        assert_eq!(cold.state.digest().unwrap(), plain.state.digest().unwrap());
        assert_eq!(cold.state.user_cache().bytes, 0);
    }
    assert_eq!([ANNA, BEN, 100].map(|it| cold.owner(it)), [None, Some(BEN), Some(0)]);
    cold.assert_sound(99);
    let usage = cold.state.user_cache();
    assert!(usage.loads > 400 && usage.evictions > 400, "{usage:?}");
    assert_eq!(usage.blocking_loads, 0, "rows are read before the state is locked");
    assert_eq!(plain.state.user_cache().evictions, 0);
}

#[test]
fn cache_stays_within_its_limit_under_reads_of_unknown_addresses() {
    let shard = Shard::open(Arc::new(MemEngine::new()), 4_096);
    (0..500).for_each(|address| assert_eq!(shard.owner(address), None));
    assert!(shard.state.user_cache().bytes > 4_096);
    shard.state.flush().unwrap();
    assert!((1..=4_096).contains(&shard.state.user_cache().bytes));
}

#[test]
fn opening_reads_no_user_and_a_damaged_one_is_a_fault_when_it_is_read() {
    let engine = MemEngine::new();
    drop(Shard::with_users(&engine));
    let row = RecordKey::User(UserId(BEN)).to_bytes();
    let row = [&keys::generation(SHARD, Generation::FIRST)[..], &row].concat();
    engine.corrupt(Space::State, &row, |bytes| bytes.truncate(3));
    let shard = Shard::cacheless(&engine);
    assert_eq!((shard.state.user_cache().users, shard.owner(ANNA)), (2, Some(ANNA)));
    assert_eq!(shard.state.audit().unwrap().len(), 1);
    assert!(matches!(shard.find(BEN), Err(Error::Fault(fault)) if fault.is_damage()));
}

#[test]
fn reader_sees_a_change_that_is_applied_during_its_read_even_if_that_is_evicted_again() {
    for evicts in [false, true] {
        let shard = Shard::with_users(&MemEngine::new());
        let other = shard.clone();
        meanwhile(Point::RowsRead, move |passes| {
            // The first read is that of the address, and the second that of its owner.
            if passes == 1 {
                other.apply([rename(ANNA, "second")]);
                if evicts {
                    other.state.flush().unwrap();
                }
            }
        });
        assert_eq!(shard.name(ANNA), "second", "evicts: {evicts}");
        failpoint::disarm();
    }
}

#[test]
fn address_that_is_taken_during_a_read_does_not_stay_free_in_the_cache() {
    let shard = Shard::with_users(&MemEngine::new());
    let other = shard.clone();
    meanwhile(Point::RowsRead, move |passes| {
        if passes == 0 {
            other.apply([register(3, 3)]);
            other.state.flush().unwrap();
        }
    });
    assert_eq!(shard.owner(3), Some(3));
    failpoint::disarm();
    shard.apply([register(4, 3)]);
    shard.assert_sound(3);
}

#[test]
fn reader_finishes_although_rows_are_evicted_during_each_of_its_reads() {
    let shard = Shard::with_users(&MemEngine::new());
    let other = shard.clone();
    meanwhile(Point::RowsRead, move |passes| {
        assert!(passes < 10, "the reader starves");
        other.apply([rename(BEN, &passes.to_string())]);
        other.state.flush().unwrap();
    });
    assert_eq!(shard.name(ANNA), "first");
    failpoint::disarm();
    shard.state.flush().unwrap();
    assert_eq!(shard.state.user_cache().entries, 0, "eviction goes on afterwards");
}

#[test]
fn flush_in_progress_neither_delays_readers_nor_shows_them_old_rows() {
    let shard = Shard::with_users(&MemEngine::new());
    shard.apply([rename(ANNA, "second"), delete(BEN)]);
    for point in [Point::FlushCaptured, Point::FlushEncoded, Point::FlushWritten] {
        let other = shard.clone();
        meanwhile(point, move |_| {
            assert_eq!((other.name(ANNA), other.owner(BEN)), ("second".to_owned(), None));
            assert_eq!(other.owner(point as u128 + 10), None);
        });
    }
    shard.state.flush().unwrap();
    failpoint::disarm();
    assert_eq!((shard.name(ANNA), shard.owner(BEN)), ("second".to_owned(), None));
}

#[test]
fn rows_of_a_failed_flush_are_not_evicted() {
    let engine = MemEngine::new();
    let shard = Shard::with_users(&engine);
    shard.apply([register(3, 3)]);
    engine.inject(engine.step() + 1, StepFault::Failure);
    shard.state.flush().unwrap_err();
    shard.state.flush().unwrap_err();
    assert_eq!(shard.owner(3), Some(3));
}

#[test]
fn reader_sees_a_snapshot_that_is_installed_during_its_read() {
    let leader = Shard::with_users(&MemEngine::new());
    leader.apply([delete(ANNA), register(3, ANNA)]);
    // Before the read, the old rows are gone; after it, they are outdated.
    for point in [Point::RowsMissed, Point::RowsRead] {
        let shard = Shard::with_users(&MemEngine::new());
        let (other, leader) = (shard.clone(), leader.clone());
        meanwhile(point, move |passes| {
            if passes == 0 {
                other.install_from(&leader);
            }
        });
        assert_eq!(shard.owner(ANNA), Some(3), "{point:?}");
        failpoint::disarm();
        shard.assert_sound(2);
    }
}

#[test]
fn reader_is_refused_while_the_rows_of_its_state_are_deleted() {
    let leader = Shard::with_users(&MemEngine::new());
    leader.apply([rename(ANNA, "second")]);
    let shard = Shard::with_users(&MemEngine::new());
    let other = shard.clone();
    meanwhile(Point::SnapshotFlipped, move |_| {
        assert!(matches!(other.find(ANNA), Err(Error::Installing)));
        assert!(matches!(other.state.account_page(UserId(ANNA), 0), Err(Error::Installing)));
    });
    shard.install_from(&leader);
    failpoint::disarm();
    assert_eq!(shard.name(ANNA), "second");
}

#[test]
fn snapshots_leave_one_index_that_is_not_built_again() {
    let (engine, leader) = (MemEngine::new(), Shard::with_users(&MemEngine::new()));
    let shard = Shard::with_users(&engine);
    let before = index_rows(&engine).1;
    let receiver = shard.receive_from(&leader);
    engine.sync().unwrap();
    let crashed = engine.after_power_cut(Surviving::Everything);
    assert!(index_rows(&crashed).1.len() > before.len());
    drop((receiver, Shard::cacheless(&crashed)));
    assert_eq!((index_rows(&engine).1, index_rows(&crashed).1), (before.clone(), before.clone()));

    leader.apply([delete(BEN), register(3, 3)]);
    shard.install_from(&leader);
    assert_eq!(index_rows(&engine).1.len(), before.len());
    drop(shard);
    failpoint::arm(Point::IndexPart, || panic!("the index is current"));
    let shard = Shard::cacheless(&engine);
    failpoint::disarm();
    assert_eq!([BEN, 3].map(|it| shard.owner(it)), [None, Some(3)]);
    shard.assert_sound(2);
}

#[test]
fn index_is_built_after_an_earlier_release_even_if_the_power_fails_meanwhile() {
    let engine = MemEngine::new();
    let shard = Shard::with_users(&engine);
    let outdated = index_rows(&engine).1;
    let large = |user| [register(user, user), rename(user, &"x".repeat(100 << 10))];
    shard.apply((3..=8).flat_map(large).chain([delete(ANNA)]));
    shard.state.flush().unwrap();
    let current = index_rows(&engine).1;
    drop(shard);
    for found in [Vec::new(), outdated] {
        replace_index(&engine, &found);
        let cuts = Arc::new(Mutex::new(Vec::new()));
        let (disk, noted) = (engine.clone(), Arc::clone(&cuts));
        failpoint::arm(Point::IndexPart, move || {
            noted.lock().unwrap().extend(Surviving::ALL.map(|it| disk.after_power_cut(it)));
        });
        drop(Shard::cacheless(&engine));
        failpoint::disarm();
        let cuts = std::mem::take(&mut *cuts.lock().unwrap());
        assert!(cuts.len() > Surviving::ALL.len(), "it is built in parts");
        for disk in cuts.iter().chain([&engine]) {
            let shard = Shard::cacheless(disk);
            assert_eq!(index_rows(disk).1, current);
            assert_eq!([ANNA, 8].map(|it| shard.owner(it)), [None, Some(8)]);
        }
    }
}

#[test]
fn audit_finds_an_index_that_lacks_an_address() {
    let engine = MemEngine::new();
    let shard = Shard::with_users(&engine);
    replace_index(&engine, &index_rows(&engine).1[1..]);
    assert_eq!(shard.state.audit().unwrap().len(), 1);
}

/// The check of the files opens the database without filters and partitions.
#[test]
fn tables_with_filters_serve_reads_and_can_be_read_with_default_options() {
    let dir = tempfile::tempdir().unwrap();
    let engine = Arc::new(RocksEngine::open(dir.path()).unwrap());
    let shard = Shard::open(engine.clone(), 0);
    shard.apply((1..=500).map(|user| register(user, user)));
    shard.state.flush().unwrap();
    for space in [Space::State, Space::Meta] {
        assert_eq!(engine.compacted_bytes(space).unwrap(), engine.space_bytes(space));
    }
    assert_eq!([1, 500, 501].map(|it| shard.owner(it)), [Some(1), Some(500), None]);
    engine.check_files(&mut |_| ControlFlow::Continue(())).unwrap();
    shard.assert_sound(500);
}
