//! A log that is kept for an archive or for the receiver of a snapshot, and the opening of a long one.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::EntryPayload as Payload;
use openraft::storage::RaftStateMachine as _;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::keys::{self, Space};
use rowlock_raft_store::log::Needed;
use rowlock_raft_store::manual_driver::compact;
use rowlock_raft_store::types::Entry;
use rowlock_types::Batch;

use super::replica::{Replica, SHARD, entry, hold, log_id, payload};

/// Returns the first entry that is left after Raft purges all of the log.
async fn purge(replica: &mut Replica, archived: u64, bytes_max: u64) -> u64 {
    replica.store.pins().set(Needed { archived: BTreeMap::from([(SHARD, archived)]), bytes_max });
    compact(&mut replica.log, &mut replica.machine, 0).await.unwrap();
    replica.state.log_indexes().start
}

#[tokio::test]
async fn unarchived_entries_outlive_purges_and_restarts_up_to_the_limit() {
    let engine = Arc::new(MemEngine::new());
    let mut replica = Replica::open(engine.clone()).unwrap();
    let batch =
        payload(&Batch { stamp_ms: 200, commands: (0..2_000).map(|it| hold(it % 9)).collect() });
    let entry_bytes = batch.bytes().len() as u64;
    assert!(entry_bytes > 64 << 10, "each entry is a run of its own");
    let large = |index| Entry { log_id: log_id(1, index), payload: Payload::Normal(batch.clone()) };
    let entries: Vec<_> = [entry(0), entry(1)].into_iter().chain((2..10).map(large)).collect();
    replica.append(entries.clone()).await.unwrap();
    replica.apply(entries).await.unwrap();

    assert_eq!(purge(&mut replica, 3, u64::MAX).await, 4);
    replica.store.close().unwrap();
    drop(replica);
    let mut replica = Replica::open(engine).unwrap();
    assert_eq!(replica.state.log_entries(4, 10).unwrap().len(), 6);
    assert_eq!(purge(&mut replica, 3, u64::MAX).await, 4);
    assert_eq!(purge(&mut replica, 3, entry_bytes * 7 / 2).await, 7, "three entries fit");
    assert_eq!(purge(&mut replica, 9, u64::MAX).await, 10);
}

#[tokio::test]
async fn log_is_not_compacted_while_a_snapshot_travels() {
    let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
    replica.append(vec![entry(0)]).await.unwrap();
    replica.apply(vec![entry(0)]).await.unwrap();
    let (_, reader) = replica.state.save().unwrap();
    let machine = &mut replica.machine;
    assert!(machine.try_create_snapshot_builder(false).await.is_some(), "a backup needs no log");
    let transfer = reader.begin_transfer();
    drop(reader);
    assert!(machine.try_create_snapshot_builder(false).await.is_none());
    assert!(machine.try_create_snapshot_builder(true).await.is_some());
    drop(transfer);
    assert!(machine.try_create_snapshot_builder(false).await.is_some());
}

#[tokio::test]
async fn opening_checks_the_end_of_a_long_log_and_reads_check_the_rest() {
    let engine = MemEngine::new();
    let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
    let blank = |index| Entry { log_id: log_id(1, index), payload: Payload::Blank };
    replica.append((0..3_000).map(blank).collect()).await.unwrap();
    replica.apply((0..1_500).map(blank).collect()).await.unwrap();
    replica.store.close().unwrap();
    let open_damaged = |index| {
        let copy = engine.copy();
        copy.corrupt(Space::Log, &keys::log(SHARD, index), |bytes| bytes[0] ^= 1);
        Replica::open(Arc::new(copy))
    };
    for index in [1_499, 1_500, 2_999] {
        assert!(open_damaged(index).unwrap_err().is_damage(), "entry {index}");
    }
    let state = open_damaged(100).unwrap().state;
    assert_eq!(state.log_indexes(), 0..3_000);
    assert!(state.log_entries(0, 200).unwrap_err().is_damage());
}
