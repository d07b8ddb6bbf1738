//! Tests of `src/health/integrity/witness.rs`.

use std::collections::BTreeMap;
use std::sync::Arc;

use openraft::raft::AppendError;
use rowlock_node::health::integrity::starts::Starts;
use rowlock_node::health::integrity::witness::Witness;
use rowlock_node::net::acknowledged::observer;
use rowlock_node::net::handshake::Evidence;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::reserve::{Level, Limits};
use rowlock_raft_store::store::{Config, Identity, Store, Tuning};
use rowlock_raft_store::types::{LeaderId, LogId};

fn witness(node: u64) -> Arc<Witness> {
    let identity = Identity { cluster: [0; 16], node: NodeId(node), replicas: BTreeMap::new() };
    let store = Store::open_on(Arc::new(MemEngine::new()), identity, Tuning::default()).unwrap();
    let starts = Starts::record(&store, None).unwrap();
    Arc::new(Witness::new(Arc::new(store), starts, Arc::default(), None))
}

#[test]
fn p3_node_that_is_short_of_space_remembers_a_peers_mark_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let start = || {
        let identity = Identity { cluster: [0; 16], node: NodeId(1), replicas: BTreeMap::new() };
        let limits = Limits { ballast_bytes: Some(4 << 20), free_bytes_min: Some(u64::MAX / 4) };
        let tuning = Tuning { reserve: Some(limits), ..Tuning::default() };
        let store =
            Store::open(Config { dir: dir.path().join("store"), identity, tuning }).unwrap();
        assert_eq!(store.disk_usage().level, Level::Low);
        Witness::new(Arc::new(store), Starts::default(), Arc::default(), None)
    };
    let first = witness(2).own_mark();
    let later = v1::StoreMark { sequence: first.sequence + 100, ..first };

    let before = start();
    before.remember(NodeId(2), first);
    before.remember(NodeId(2), later);
    before.store.close().unwrap();
    drop(before);

    assert_eq!(start().remembered(NodeId(2)), Some(later));
}

#[test]
fn p3_follower_that_rejects_an_entry_which_it_acknowledged_is_put_in_doubt() {
    let [leader, follower] = [1, 2].map(witness);
    leader.remember(NodeId(2), follower.own_mark());
    let at = |index| LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
    let conflict = |index| Err(AppendError::Conflict { log_id: at(index), hint: None });

    let mut acknowledged = None;
    for (answer, is_sound) in [(Ok(Some(at(7))), true), (conflict(8), true), (conflict(7), false)] {
        observer(&mut acknowledged, NodeId(2), Some(Arc::<Witness>::clone(&leader)))(&Ok(answer));

        let mut hello = v1::Hello { from_node: 1, to_node: 2, ..v1::Hello::default() };
        leader.add_marks(&mut hello);
        assert_eq!(follower.check(&hello).is_ok(), is_sound);
        assert_eq!(follower.store.sync().is_ok(), is_sound);
    }
}
