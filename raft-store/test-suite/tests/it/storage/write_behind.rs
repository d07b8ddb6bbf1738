//! When the state is written.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::EntryPayload as Payload;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::failpoint::{self, Point};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::Batch;

use super::replica::{Replica, STORY, digests, entry, hold, identity, log_id, payload, run};

const HOUR_MS: u64 = 60 * 60 * 1_000;
const PATIENCE: Duration = Duration::from_secs(60);

#[tokio::test]
async fn an_on_sale_is_written_before_its_interval_is_over() {
    let tuning = Tuning { flush_interval_ms: Some(HOUR_MS), ..Tuning::default() };
    let store = Store::open_on(Arc::new(MemEngine::new()), identity(1), tuning).unwrap();
    let mut replica = Replica::of(store, 1).unwrap();
    // Each request comes twenty times: many bytes of entries, and few records.
    let commands = (0..10_000).map(|number| hold(number % 500)).collect();
    let crowd = Payload::Normal(payload(&Batch { stamp_ms: 200, commands }));
    let entries = vec![entry(0), entry(1), Entry { log_id: log_id(1, 2), payload: crowd }];
    replica.append(entries.clone()).await.unwrap();
    replica.apply(entries).await.unwrap();
    let written = async {
        while replica.state.persisted_index() != Some(2) {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(PATIENCE, written).await.expect("an early flush");
}

/// Applies the story up to entry 4, and flushes it while another thread applies `meanwhile`.
fn flush_during(engine: &MemEngine, meanwhile: Vec<Entry>) -> StateHandle {
    let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
    run(replica.append((0..STORY).map(entry).collect())).unwrap();
    run(replica.apply((0..=4).map(entry).collect())).unwrap();
    let state = replica.state.clone();
    let replica = Arc::new(Mutex::new(replica));
    let applying = Arc::clone(&replica);
    failpoint::arm(Point::FlushCaptured, move || {
        // This thread would wait for ever if the flush held the state's lock.
        std::thread::scope(|scope| {
            scope.spawn(|| drop(run(applying.lock().unwrap().apply(meanwhile.clone()))));
        });
    });
    state.flush().unwrap();
    failpoint::disarm();
    state
}

#[test]
fn entries_applied_during_a_flush_are_left_to_the_next_flush() {
    let digests = run(digests(Arc::new(MemEngine::new())));
    let engine = MemEngine::new();
    // The rest of the story expires captured bookings, adds others to their block, and takes seats beside theirs.
    let state = flush_during(&engine, (5..STORY).map(entry).collect());
    assert_eq!((state.persisted_index(), state.applied_index()), (Some(4), Some(STORY - 1)));
    let stored = || Replica::open(Arc::new(engine.clone())).unwrap().digest();
    assert_eq!(stored(), digests[4]);
    state.flush().unwrap();
    assert_eq!(Some(&stored()), digests.last());
}

#[test]
fn group_that_halts_during_a_flush_writes_nothing() {
    // An entry with a lower index trips an assertion in apply.
    let state = flush_during(&MemEngine::new(), vec![entry(3)]);
    assert!(state.halted().is_some());
    assert_eq!(state.persisted_index(), None);
}
