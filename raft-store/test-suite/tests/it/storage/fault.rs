//! Faults that a node can't survive, and those that only one group can't.

use std::sync::Arc;

use openraft::EntryPayload as Payload;
use openraft::storage::{RaftLogStorage, RaftStateMachine};
use rowlock_proto::ids::ReplicaId;
use rowlock_raft_store::checksum;
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::engine::{Batch, Engine as _};
use rowlock_raft_store::keys::{self, Meta, Space};
use rowlock_raft_store::repair;
use rowlock_raft_store::store::{self, Store};
use rowlock_raft_store::types::{EntryPayload, Incarnation, Vote};

use super::replica::{Replica, SHARD, entry, identity, manual_flush, replica_id, run};

async fn lived(engine: &MemEngine, to: u64) -> Replica {
    let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
    for index in 0..to {
        replica.append(vec![entry(index)]).await.unwrap();
        replica.apply(vec![entry(index)]).await.unwrap();
    }
    replica
}

#[test]
fn the_first_fault_is_final() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = lived(&engine, 5).await;
        let faults = replica.store.faults();
        assert!(faults.borrow().is_none());
        // The next write succeeds, but its sync fails.
        engine.inject(engine.step() + 2, StepFault::Failure);
        replica.append(vec![entry(5)]).await.unwrap_err();
        let fault = faults.borrow().clone().unwrap();
        assert_eq!(fault.what, "sync the write-ahead log");
        // The disk works again, but all later writes must fail.
        replica.append(vec![entry(6)]).await.unwrap_err();
        replica.log.save_vote(&Vote::new(9, 1)).await.unwrap_err();
        replica.apply(vec![entry(5)]).await.unwrap();
        replica.state.flush().unwrap_err();
        replica.store.close().unwrap_err();
        assert_eq!(faults.borrow().clone().unwrap().what, fault.what);
        let left = Replica::open(Arc::new(engine.after_power_cut(Surviving::Nothing))).unwrap();
        assert_eq!(left.log.last().unwrap().index, 4);
    });
}

#[test]
fn a_damaged_row_of_the_log_or_the_state_does_not_open() {
    run(async {
        let damaged = |space, key: Vec<u8>| async move {
            let engine = MemEngine::new();
            let replica = lived(&engine, 9).await;
            replica.store.close().unwrap();
            drop(replica);
            engine.corrupt(space, &key, |value| value[6] ^= 0x10);
            Replica::open(Arc::new(engine)).unwrap_err()
        };
        for key in [
            (Space::Log, keys::log(SHARD, 4).to_vec()),
            (Space::Meta, keys::meta(SHARD, Meta::Applied).to_vec()),
            (Space::Meta, keys::identity().to_vec()),
        ] {
            let error = damaged(key.0, key.1.clone()).await;
            let known = matches!(error, store::Error::Fault(_) | store::Error::Checksum(_));
            assert!(known, "{key:?}: {error:?}");
        }
    });
}

#[test]
fn a_log_with_a_hole_does_not_open_and_none_can_be_made() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = lived(&engine, 5).await;
        replica.append(vec![entry(7)]).await.unwrap_err();
        drop(replica);

        let engine = MemEngine::new();
        drop(lived(&engine, 5).await);
        let mut batch = Batch::default();
        batch.delete(Space::Log, &keys::log(SHARD, 2));
        engine.write(&batch).unwrap();
        let error = Replica::open(Arc::new(engine)).unwrap_err();
        assert!(matches!(error, store::Error::Fault(_)), "{error:?}");
    });
}

#[test]
fn a_panic_in_apply_halts_its_group_alone() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = lived(&engine, 10).await;
        replica.state.flush().unwrap();
        replica.append(vec![entry(10), entry(11)]).await.unwrap();
        replica.apply(vec![entry(10)]).await.unwrap();
        // An entry with a lower index trips an assertion in apply.
        let error = replica.apply(vec![entry(9)]).await.unwrap_err();
        assert!(error.to_string().contains("entries are applied in order"), "{error}");
        let halted = replica.state.halted().unwrap();
        assert_eq!(halted.index, 9);
        assert_eq!(replica.state.read(|_| ()).unwrap_err(), halted);
        assert!(replica.state.progress().halted);
        replica.apply(vec![entry(11)]).await.unwrap_err();
        // The group's state is not written any more, and the node has no fault.
        replica.state.flush().unwrap();
        assert_eq!(replica.state.persisted_index(), Some(9));
        assert!(replica.store.faults().borrow().is_none());
        replica.log.save_vote(&Vote::new(4, 1)).await.unwrap();
        drop(replica);
        let mut again = Replica::open(Arc::new(engine)).unwrap();
        assert_eq!(again.state.applied_index(), Some(9));
        assert_eq!(again.machine.applied_state().await.unwrap().0, Some(entry(9).log_id));
    });
}

/// All replicas fail at this entry, at every start: the repair must work for all of them.
#[test]
fn an_entry_that_nobody_can_apply_is_emptied() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = lived(&engine, 10).await;
        let mut unreadable = entry(10);
        unreadable.payload = Payload::Normal(EntryPayload::new(1, vec![0xff; 9].into()));
        replica.append(vec![unreadable.clone(), entry(11)]).await.unwrap();
        replica.apply(vec![unreadable]).await.unwrap_err();
        assert_eq!(replica.state.halted().unwrap().index, 10);
        let refused = replica.state.empty_entry(9).unwrap_err();
        assert!(matches!(refused, repair::Error::Applied(9)), "{refused}");
        replica.state.empty_entry(10).unwrap();
        replica.state.empty_entry(10).unwrap();
        // The repair is durable, and the next opening replays the rest.
        let mut again =
            Replica::open(Arc::new(engine.after_power_cut(Surviving::Nothing))).unwrap();
        let from = again.state.applied_index().map_or(0, |applied| applied + 1);
        let left = again.state.log_entries(from, 12).unwrap();
        assert!(
            left.iter().any(|it| it.log_id.index == 10 && matches!(it.payload, Payload::Blank))
        );
        again.apply(left).await.unwrap();
        assert_eq!((again.state.applied_index(), again.state.halted()), (Some(11), None));
    });
}

#[test]
fn p3_prepared_replica_halts_at_an_original_that_was_read_earlier_or_arrives_later() {
    run(async {
        for arrives_later in [false, true] {
            let mut replica = lived(&MemEngine::new(), 10).await;
            if !arrives_later {
                replica.append(vec![entry(10)]).await.unwrap();
            }
            replica.state.prepare_skip(10, false).unwrap();
            replica.state.empty_entry(10).unwrap();
            if arrives_later {
                replica.append(vec![entry(10)]).await.unwrap();
            }
            replica.apply(vec![entry(10)]).await.unwrap_err();
            assert_eq!(replica.state.halted().unwrap().index, 10);
        }
    });
}

#[test]
fn p3_prepared_skips_survive_power_cuts_and_each_halts_until_its_entry_is_emptied() {
    run(async {
        let mut engine = MemEngine::new();
        let mut replica = lived(&engine, 10).await;
        replica.append(vec![entry(10), entry(11), entry(12)]).await.unwrap();
        for index in [10, 11, 11] {
            replica.state.prepare_skip(index, false).unwrap();
        }
        for halts_at in [Some(10), Some(11), None] {
            engine = engine.after_power_cut(Surviving::Nothing);
            let mut again = Replica::open(Arc::new(engine.clone())).unwrap();
            let from = again.state.applied_index().map_or(0, |applied| applied + 1);
            let left = again.state.log_entries(from, 13).unwrap();
            assert_eq!(again.apply(left).await.is_ok(), halts_at.is_none());
            assert_eq!(again.state.halted().map(|halted| halted.index), halts_at);
            if let Some(index) = halts_at {
                again.state.empty_entry(index).unwrap();
            }
        }
    });
}

#[test]
fn p3_replica_that_applied_an_entry_refuses_to_prepare_its_skip_even_after_a_crash() {
    run(async {
        let engine = MemEngine::new();
        let replica = lived(&engine, 11).await;
        let refused = replica.state.prepare_skip(10, true).unwrap_err();
        assert!(matches!(refused, repair::Error::Applied(10)), "{refused}");
        for accept_loss in [false, true] {
            let mut again =
                Replica::open(Arc::new(engine.after_power_cut(Surviving::Nothing))).unwrap();
            assert_eq!(again.state.prepare_skip(10, accept_loss).is_ok(), accept_loss);
            // A refusal leaves no promise behind.
            let replayed = again.apply((0..=10).map(entry).collect()).await;
            assert_eq!(replayed.is_err(), accept_loss);
        }
    });
}

#[test]
fn another_nodes_data_is_not_opened() {
    let engine = MemEngine::new();
    drop(Replica::open(Arc::new(engine.clone())).unwrap());
    let refused = |identity| {
        let engine = Arc::new(engine.clone());
        matches!(
            Store::open_on(engine, identity, manual_flush()),
            Err(store::Error::Foreign { .. })
        )
    };
    assert!(refused(identity(2)));
    let mut other = identity(1);
    other.cluster = [8; 16];
    assert!(refused(other));

    // The replicas that live here are those that the data names.
    let mut other = identity(1);
    other.replicas.insert(SHARD, ReplicaId(99));
    let store = Store::open_on(Arc::new(engine.clone()), other, manual_flush()).unwrap();
    assert_eq!(store.identity(), identity(1));
    assert!(matches!(store.group(SHARD, replica_id(2)), Err(store::Error::NoReplica(..))));
    let group = store.group(SHARD, replica_id(1)).unwrap();
    assert!(matches!(store.group(SHARD, replica_id(1)), Err(store::Error::AlreadyOpen(SHARD))));
    drop(group);
}

#[test]
fn a_replica_that_goes_leaves_nothing_and_its_id_is_never_used_again() {
    run(async {
        let engine = MemEngine::new();
        let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
        replica.append(vec![entry(1), entry(2)]).await.unwrap();
        let Replica { store, log, machine, state, .. } = replica;
        assert_eq!(store.add_replica(SHARD).unwrap(), replica_id(1), "there is one");
        assert!(matches!(store.delete_replica(SHARD), Err(store::Error::InUse(SHARD))));
        drop((log, machine, state));
        store.delete_replica(SHARD).unwrap();
        assert!(matches!(store.group(SHARD, replica_id(1)), Err(store::Error::NoReplica(..))));
        let next = store.add_replica(SHARD).unwrap();
        assert_ne!(next, replica_id(1));
        drop(store);
        let store = Store::open_on(Arc::new(engine), identity(1), manual_flush()).unwrap();
        assert_eq!(store.identity().replicas[&SHARD], next);
        let group = store.group(SHARD, next).unwrap();
        assert_eq!((group.log.last(), group.state.applied_index()), (None, None));
    });
}

#[test]
fn a_store_keeps_its_incarnation_and_another_disk_has_another() {
    let open = |engine: &MemEngine| {
        let store = Store::open_on(Arc::new(engine.clone()), identity(1), manual_flush()).unwrap();
        store.incarnation()
    };
    let engine = MemEngine::new();
    let first = open(&engine);
    // The incarnation was synced before it was returned.
    assert_eq!(open(&engine.after_power_cut(Surviving::Nothing)), first);
    assert_ne!(open(&MemEngine::new()), first);
}

#[test]
fn a_store_from_before_there_were_incarnations_opens_and_is_told_from_a_wiped_one() {
    let engine = MemEngine::new();
    let mut batch = Batch::default();
    batch.put_with(Space::Meta, &keys::identity(), |out| {
        checksum::wrap(1, out, |out| {
            out.extend_from_slice(&[9; 16]);
            out.extend_from_slice(&1_u64.to_be_bytes());
            out.extend_from_slice(&SHARD.0.to_be_bytes());
            out.extend_from_slice(&replica_id(1).0.to_be_bytes());
        });
    });
    engine.write(&batch).unwrap();
    let open = |engine: &MemEngine| {
        let store = Store::open_on(Arc::new(engine.clone()), identity(1), manual_flush()).unwrap();
        store.incarnation()
    };
    assert_eq!(open(&engine), Incarnation::LEGACY);
    assert_eq!(open(&engine), Incarnation::LEGACY);
    assert_ne!(open(&MemEngine::new()), Incarnation::LEGACY);
}
