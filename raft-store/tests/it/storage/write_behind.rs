//! When the state is written.

use std::sync::Arc;
use std::time::Duration;

use openraft::EntryPayload as Payload;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::Batch;

use super::replica::{Replica, entry, hold, identity, log_id, payload};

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
