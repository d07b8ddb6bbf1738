//! A log that is kept for an archive.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::EntryPayload as Payload;
use rowlock_raft_store::engine::memory::MemEngine;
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
