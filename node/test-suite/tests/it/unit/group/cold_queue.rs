//! Tests of `src/group/cold_queue.rs`.

use std::collections::BTreeMap;
use std::sync::{Arc, Barrier};
use std::time::Duration;

use rowlock_core::rows::Wanted;
use rowlock_node::base::metrics::Metrics;
use rowlock_node::group::cold_queue::cold_queue;
use rowlock_node::group::{Call, Query};
use rowlock_proto::{NodeId, ReplicaId, ShardId, UserId};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::store::{Identity, Store, Tuning};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

fn call(id: u64) -> Call<Query> {
    let (since, body) = (Instant::now(), Query::User(UserId(id.into())));
    let (deadline, answer_to) = (since + Duration::from_secs(600), super::nobody());
    Call { id, bytes: 0, body, since, deadline, is_loaded: false, answer_to, trace: None }
}

#[tokio::test]
async fn user_is_loaded_while_a_slow_call_and_another_user_hang() {
    let (shard, replica) = (ShardId(0), ReplicaId(1));
    let replicas = BTreeMap::from([(shard, replica)]);
    let identity = Identity { cluster: [1; 16], node: NodeId(1), replicas };
    let store = Store::open_on(Arc::new(MemEngine::new()), identity, Tuning::default()).unwrap();
    let state = store.group(shard, replica).unwrap().state;
    let (queue, loader) = cold_queue(
        &state,
        8,
        &rowlock_node::group::metrics::GroupMetrics::new(&Metrics::new(), 0).retries,
    );
    let (resumed, mut is_resumed) = tokio::sync::mpsc::unbounded_channel();
    // No call's thread is free before all three calls have been loaded.
    let all = Arc::new(Barrier::new(3));
    let shutdown = CancellationToken::new();
    let loading = tokio::spawn(loader.run(shutdown.clone(), move |call: Call<Query>| {
        resumed.send(call.id).unwrap();
        all.wait();
    }));
    queue.put(call(1));
    assert_eq!(is_resumed.recv().await, Some(1));
    for id in [2, 3] {
        let mut calls = vec![call(id)];
        queue.divert(&mut calls);
        assert_eq!((calls.len(), is_resumed.recv().await), (0, Some(id)));
        let missing = state.read(|state| state.missing(Wanted::User(UserId(id.into()))));
        assert_eq!(missing.unwrap(), None);
    }
    let mut calls = vec![call(3)];
    queue.divert(&mut calls);
    assert_eq!(calls.len(), 1, "a user in memory needs no queue");
    shutdown.cancel();
    loading.await.unwrap();
}
