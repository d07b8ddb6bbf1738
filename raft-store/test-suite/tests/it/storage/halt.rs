//! An entry that halts only some replicas: the cases of `snapshot/rebuild.rs` and `state/unapplied.rs`.

use std::sync::Arc;

use openraft::EntryPayload as Payload;
use openraft::storage::{RaftLogReader as _, RaftLogStorage as _};
use rowlock_core::fault_injection::{Bug, inject};
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::engine::{Batch as Writes, Engine as _};
use rowlock_raft_store::keys::{self, Meta, Space};
use rowlock_raft_store::snapshot::{Error, Snapshot};
use rowlock_raft_store::types::{Entry, Vote};
use rowlock_raft_store::{checksum, store};
use rowlock_types::Batch;

use super::replica::{Replica, SHARD, entry, log_id, newest_version, payload, run, system};
use super::users::{register, rename};

/// Index of the entry that uses a row which it does not declare.
const FAULTY: u64 = 2;

/// Returns a log up to the faulty entry, and then one entry for each of `terms`.
fn log(terms: &[u64]) -> Vec<Entry> {
    let entries = (1..).zip([1, 1].iter().chain(terms)).map(|(index, &term)| {
        let kind =
            if index == FAULTY { rename(1, "Anna") } else { register(index.into(), index.into()) };
        let raise = (index == 1).then(newest_version);
        let commands = raise.into_iter().chain([kind]).map(system).collect();
        let batch = Batch { stamp_ms: index, commands };
        Entry { log_id: log_id(term, index), payload: Payload::Normal(payload(&batch)) }
    });
    [entry(0)].into_iter().chain(entries).collect()
}

fn open(engine: &MemEngine) -> Replica {
    Replica::open(Arc::new(engine.clone())).unwrap()
}

/// Applies the rest of the log. Returns false if the replica halts.
async fn replay(replica: &mut Replica) -> bool {
    let from = replica.state.applied_index().map_or(0, |applied| applied + 1);
    let rest = replica.state.log_entries(from, u64::MAX).unwrap();
    replica.apply(rest).await.is_ok()
}

/// Returns a replica with a flushed user, which has yet to apply the faulty entry.
async fn replica(engine: &MemEngine, terms: &[u64], is_cached: bool) -> Replica {
    inject(Some(Bug::RowUndeclaredUnchecked));
    let (mut replica, mut entries) = (open(engine), log(terms));
    let rest = entries.split_off(2);
    replica.append(entries).await.unwrap();
    assert!(replay(&mut replica).await);
    replica.state.flush().unwrap();
    if !is_cached {
        drop(replica);
        replica = open(engine);
    }
    replica.append(rest).await.unwrap();
    replica
}

async fn applied(terms: &[u64]) -> Replica {
    let mut replica = replica(&MemEngine::new(), terms, true).await;
    assert!(replay(&mut replica).await);
    replica
}

async fn halted(engine: &MemEngine, terms: &[u64]) -> Replica {
    let mut replica = replica(engine, terms, false).await;
    replica.log.save_vote(&vote(terms)).await.unwrap();
    assert!(!replay(&mut replica).await);
    assert_eq!(replica.state.halted().unwrap().index, FAULTY);
    replica
}

fn vote(terms: &[u64]) -> Vote {
    let leader = log_id(terms.last().copied().unwrap_or(1), 0).leader_id;
    Vote::new(leader.term, leader.node_id)
}

async fn rebuild(replica: &Replica, source: &Replica) -> Result<(), Error> {
    let (mut reader, mut receiver) = (source.state.save()?.1, replica.state.receive_snapshot());
    while let Some(chunk) = reader.next_chunk()? {
        receiver.push(&chunk)?;
    }
    let (meta, snapshot) = receiver.finish()?;
    store::Group::rebuild(&replica.state, Snapshot { meta, snapshot }).await.map(drop)
}

#[test]
fn undeclared_row_halts_a_checked_replica_whether_cached_or_not() {
    for is_cached in [true, false] {
        run(async {
            let mut replica = replica(&MemEngine::new(), &[], is_cached).await;
            inject(Some(Bug::RowUndeclared));
            assert!(!replay(&mut replica).await);
            assert!(replica.state.halted().unwrap().text.contains("did not declare"));
        });
    }
}

#[test]
fn p3_rebuild_cut_at_every_step_keeps_the_vote_and_every_entry_that_may_be_committed() {
    // The logs of the halted replica, of the source, and of the result.
    let cases: [[&[u64]; 3]; 5] = [
        [&[], &[], &[]],
        [&[1, 1, 4], &[1], &[1, 1, 4]],
        [&[1], &[1, 3], &[1, 3]],
        [&[1, 2, 2], &[1, 3], &[1, 3]],
        [&[5], &[3, 3], &[3, 3]],
    ];
    for [own, theirs, result] in cases {
        run(async {
            let source = applied(theirs).await;
            let expected = applied(result).await.state.digest().unwrap().of_all();
            let check = async |replica: &mut Replica| {
                let found = replica.log.read_vote().await.unwrap();
                assert_eq!(
                    found,
                    Some(vote(if own.last() > theirs.last() { own } else { theirs }))
                );
                assert_eq!(replica.log.last(), log(result).last().map(|it| it.log_id));
                assert!(replay(replica).await);
                assert_eq!(replica.state.digest().unwrap().of_all(), expected);
            };
            let engine = MemEngine::new();
            let mut replica = halted(&engine, own).await;
            let first = engine.step() + 1;
            rebuild(&replica, &source).await.unwrap();
            let last = engine.step();
            check(&mut open(&engine.after_power_cut(Surviving::Nothing))).await;
            check(&mut replica).await;
            for step in first..=last {
                let engine = MemEngine::new();
                let replica = halted(&engine, own).await;
                engine.inject(step, StepFault::PowerCut);
                rebuild(&replica, &source).await.unwrap_err();
                for kept in Surviving::ALL {
                    let mut replica = open(&engine.after_power_cut(kept));
                    let shared = own.iter().zip(result).take_while(|(a, b)| a == b).count();
                    assert!(replica.log.last().unwrap().index >= FAULTY + shared as u64);
                    if !replay(&mut replica).await {
                        rebuild(&replica, &source).await.unwrap();
                    }
                    check(&mut replica).await;
                }
            }
        });
    }
}

#[test]
fn rebuild_of_a_running_replica_or_from_an_earlier_state_is_refused() {
    run(async {
        let behind = replica(&MemEngine::new(), &[], true).await;
        assert!(matches!(rebuild(&behind, &applied(&[]).await).await, Err(Error::NotHalted)));
        let halted = halted(&MemEngine::new(), &[]).await;
        assert!(matches!(rebuild(&halted, &behind).await, Err(Error::BeforeHalt(FAULTY))));
        assert!(halted.state.halted().is_some());
    });
}

/// Cuts the power twice, and returns true if the replica, halted each time, is sure that it never applied the entry.
async fn is_sure_after_crashes(engine: &MemEngine) -> bool {
    inject(Some(Bug::RowUndeclaredUnchecked));
    let engine = engine.after_power_cut(Surviving::Nothing);
    assert!(!replay(&mut open(&engine)).await);
    let mut replica = open(&engine.after_power_cut(Surviving::Nothing));
    assert!(!replay(&mut replica).await);
    replica.state.unapplied_from() <= FAULTY
}

#[test]
fn p3_replica_that_applied_an_entry_and_halts_at_it_after_a_crash_does_not_deny_it() {
    run(async {
        let engine = MemEngine::new();
        assert!(replay(&mut replica(&engine, &[1], true).await).await);
        assert!(!is_sure_after_crashes(&engine).await);

        let engine = MemEngine::new();
        drop(halted(&engine, &[1]).await);
        assert!(is_sure_after_crashes(&engine).await, "it halted at its first attempt");
        inject(None);
        assert!(replay(&mut open(&engine)).await);
        assert!(!is_sure_after_crashes(&engine).await, "its second attempt succeeded");

        let engine = MemEngine::new();
        replica(&engine, &[1], true).await.store.close().unwrap();
        assert!(is_sure_after_crashes(&engine).await, "it was closed before the entry");
    });
}

#[test]
fn mark_that_is_damaged_or_behind_the_state_leaves_the_log_in_doubt() {
    let mut behind = Vec::new();
    checksum::wrap(1, &mut behind, |out| out.extend(1_u64.to_be_bytes()));
    for mark in [behind, vec![0; 13]] {
        let (engine, mut writes) = (MemEngine::new(), Writes::default());
        drop(run(halted(&engine, &[1])));
        writes.put(Space::Meta, &keys::meta(SHARD, Meta::Unapplied), &mark);
        engine.write(&writes).unwrap();
        assert_eq!(open(&engine).state.unapplied_from(), FAULTY + 2);
    }
}
