//! A snapshot's arrival, cut at every step: the old state or the new one, never a mix.

use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use openraft::storage::{RaftLogReader, RaftLogStorage, RaftStateMachine};
use openraft::{EntryPayload, RaftSnapshotBuilder};
use rowlock_core::State;
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_raft_store::engine::Engine;
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::engine::rocks::RocksEngine;
use rowlock_raft_store::failpoint::{self, Point};
use rowlock_raft_store::feed;
use rowlock_raft_store::keys::{KeyRange, Space};
use rowlock_raft_store::snapshot::Restore;
use rowlock_raft_store::types::{Entry, ReplicaLocation, SnapshotMeta};
use rowlock_types::{Batch, CommandKind};
use tempfile::TempDir;

use super::replica::{Replica, SHARD, STORY, digests, entry, log_id, payload, run, system, term};

/// Entries that the receiving replica has.
pub(super) const OLD: u64 = 12;

/// The state after the whole story, as chunks.
pub(super) async fn chunks() -> (SnapshotMeta, Vec<Bytes>) {
    let mut leader = Replica::open(Arc::new(MemEngine::new())).unwrap();
    for index in 0..STORY {
        leader.append(vec![entry(index)]).await.unwrap();
        leader.apply(vec![entry(index)]).await.unwrap();
    }
    let built = leader.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    let mut reader = built.snapshot.into_reader().unwrap();
    assert_eq!(reader.meta(), built.meta);
    let mut chunks = Vec::new();
    while let Some(chunk) = reader.next_chunk().unwrap() {
        chunks.push(chunk);
    }
    (built.meta, chunks)
}

pub(super) type Failed = Box<dyn std::error::Error + Send + Sync>;

pub(super) async fn live_to(replica: &mut Replica, to: u64) -> Result<(), Failed> {
    for index in 0..to {
        replica.append(vec![entry(index)]).await?;
        replica.apply(vec![entry(index)]).await?;
    }
    Ok(replica.state.flush()?)
}

pub(super) async fn install(replica: &mut Replica, chunks: &[Bytes]) -> Result<(), Failed> {
    let mut receiver = replica.state.receive_snapshot();
    for chunk in chunks {
        receiver.push(chunk)?;
    }
    let (meta, data) = receiver.finish()?;
    replica.machine.install_snapshot(&meta, data).await?;
    Ok(())
}

#[test]
fn replica_that_is_short_of_memory_never_holds_two_states() {
    run(async {
        let (_, chunks) = chunks().await;
        for (spare_bytes, keeps_old_state) in [(1 << 30, true), (0, false)] {
            let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
            live_to(&mut replica, OLD).await.unwrap();
            replica.store.pressure().set_spare_bytes(spare_bytes);

            let (state, version) = (replica.state.clone(), replica.state.version());
            let (seen, has_seen) = std::sync::mpsc::channel();
            failpoint::arm(Point::SnapshotLoaded, move || {
                assert_eq!((state.halted(), state.version()), (None, version));
                state.flush().unwrap();
                seen.send((state.residency().bytes > 0, state.read(|_| ()).is_ok())).unwrap();
            });
            install(&mut replica, &chunks).await.unwrap();
            failpoint::disarm();
            assert_eq!(has_seen.try_recv(), Ok((keeps_old_state, keeps_old_state)));

            let mut leader = Replica::open(Arc::new(MemEngine::new())).unwrap();
            live_to(&mut leader, STORY).await.unwrap();
            assert_eq!(replica.digest(), leader.digest());
            assert_eq!(replica.state.audit().unwrap(), Vec::<String>::new());
        }
    });
}

/// Generations that have rows.
pub(super) fn generations(engine: &dyn Engine, space: Space) -> Vec<u32> {
    let mut found = Vec::new();
    let range = KeyRange::prefix(&SHARD.0.to_be_bytes());
    engine
        .scan(space, &range, &mut |key, _| {
            let generation = u32::from_be_bytes(key[4..8].try_into().unwrap());
            if found.last() != Some(&generation) {
                found.push(generation);
            }
            ControlFlow::Continue(())
        })
        .unwrap();
    found
}

async fn check(engine: MemEngine, digests: &[[u8; 32]], installed: bool, context: &str) {
    let mut replica = Replica::open(Arc::new(engine.clone()))
        .unwrap_or_else(|error| panic!("{context}: does not open: {error:?}"));
    let persisted = replica.state.persisted_index().unwrap();
    let at = usize::try_from(persisted).unwrap();
    assert_eq!(replica.digest(), digests[at], "{context}: state at {persisted}");
    let log = replica.log.get_log_state().await.unwrap();
    if persisted == STORY - 1 {
        let last = Some(log_id(term(STORY - 1), STORY - 1));
        assert_eq!(log.last_purged_log_id, last, "{context}: the log begins after the snapshot");
        assert_eq!(log.last_log_id, last, "{context}");
        assert!(replica.log.try_get_log_entries(..).await.unwrap().is_empty(), "{context}");
    } else {
        assert!(!installed, "{context}: an installed snapshot is gone");
        assert_eq!(persisted, OLD - 1, "{context}");
        assert_eq!(log.last_purged_log_id, None, "{context}");
        assert_eq!(log.last_log_id, Some(log_id(term(OLD - 1), OLD - 1)), "{context}");
    }
    // The opening deleted orphaned rows.
    assert_eq!(generations(&engine, Space::State).len(), 1, "{context}");
    assert!(generations(&engine, Space::Feed).len() <= 1, "{context}");
    // The replica continues from there: whether it was wiped or not, a second restart finds the same.
    let next = persisted + 1;
    if next < STORY {
        replica.append(vec![entry(next)]).await.unwrap();
        replica.apply(vec![entry(next)]).await.unwrap();
        replica.store.close().unwrap();
        drop(replica);
        let again = Replica::open(Arc::new(engine)).unwrap();
        assert_eq!(again.state.persisted_index(), Some(next), "{context}");
        assert_eq!(again.digest(), digests[at + 1], "{context}: second restart");
    }
}

#[test]
fn an_install_cut_at_every_step_leaves_the_old_state_or_the_new() {
    run(async {
        let digests = digests(Arc::new(MemEngine::new())).await;
        let (_, chunks) = chunks().await;
        let (first, last) = {
            let engine = MemEngine::new();
            let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
            live_to(&mut replica, OLD).await.unwrap();
            let first = engine.step() + 1;
            install(&mut replica, &chunks).await.unwrap();
            (first, engine.step())
        };
        assert!(last - first >= 2, "rows, flip, sync: {first} to {last}");
        for step in first..=last {
            for trouble in [StepFault::PowerCut, StepFault::Failure] {
                let engine = MemEngine::new();
                let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
                live_to(&mut replica, OLD).await.unwrap();
                engine.inject(step, trouble);
                install(&mut replica, &chunks).await.unwrap_err();
                drop(replica);
                for kept in Surviving::ALL {
                    let context = format!("{trouble:?} at step {step}, kept {kept:?}");
                    check_some_state(engine.after_power_cut(kept), &digests, &context);
                }
            }
        }
    });
}

/// Checks that the state on disk is one that the replica had.
pub(super) fn check_some_state(engine: MemEngine, digests: &[[u8; 32]], context: &str) {
    let replica = Replica::open(Arc::new(engine.clone()))
        .unwrap_or_else(|error| panic!("{context}: does not open: {error:?}"));
    match replica.state.persisted_index() {
        None => assert_eq!(replica.log.last().map(|last| last.index), Some(OLD - 1), "{context}"),
        Some(persisted) => {
            assert!(persisted == OLD - 1 || persisted == STORY - 1, "{context}: {persisted}");
            let at = usize::try_from(persisted).unwrap();
            assert_eq!(replica.digest(), digests[at], "{context}: state at {persisted}");
            assert_eq!(replica.log.last(), Some(log_id(term(persisted), persisted)), "{context}");
        }
    }
    assert!(generations(&engine, Space::State).len() <= 1, "{context}");
}

#[test]
fn an_install_cut_at_every_fail_point_leaves_the_old_state_or_the_new() {
    run(async {
        let digests = digests(Arc::new(MemEngine::new())).await;
        let (_, chunks) = chunks().await;
        for point in [
            Point::SnapshotReceived,
            Point::SnapshotLoaded,
            Point::SnapshotFlipped,
            Point::SnapshotSynced,
        ] {
            let engine = MemEngine::new();
            let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
            live_to(&mut replica, OLD).await.unwrap();
            let mut told = false;
            let victim = engine.clone();
            failpoint::arm(point, move || victim.kill());
            let result = install(&mut replica, &chunks).await;
            failpoint::disarm();
            told |= result.is_ok();
            assert_eq!(told, point == Point::SnapshotSynced, "{point:?}");
            drop(replica);
            for kept in [Surviving::Everything, Surviving::AllButTheLastByte] {
                let context = format!("killed at {point:?}, kept {kept:?}");
                check(engine.after_power_cut(kept), &digests, told, &context).await;
            }
            check_some_state(
                engine.after_power_cut(Surviving::Nothing),
                &digests,
                &format!("{point:?}"),
            );
        }
    });
}

#[test]
fn an_installed_replica_goes_on_as_the_one_that_sent() {
    run(async {
        let digests = digests(Arc::new(MemEngine::new())).await;
        let (meta, chunks) = chunks().await;
        let dir = TempDir::new().unwrap();
        let engine = Arc::new(RocksEngine::open(dir.path()).unwrap());
        let mut replica = Replica::open(engine).unwrap();
        live_to(&mut replica, OLD).await.unwrap();
        install(&mut replica, &chunks).await.unwrap();
        assert_eq!(replica.digest(), digests[usize::try_from(STORY - 1).unwrap()]);
        assert_eq!(replica.state.applied_index(), Some(STORY - 1));
        let current = replica.machine.get_current_snapshot().await.unwrap().unwrap();
        assert_eq!(current.meta, meta);
        drop(current);
        // The feed of the skipped changes is missing, and reading it says so.
        let revision = replica.state.progress().revision;
        let gone = replica.state.feed_after(0, 9).unwrap_err();
        assert!(
            matches!(gone, feed::Error::Compacted(feed::Compacted { oldest }) if oldest == revision)
        );
        assert!(replica.state.feed_after(revision, 9).unwrap().is_empty());
        drop(replica);
        let again = Replica::open_dir(dir.path()).unwrap();
        assert_eq!(again.digest(), digests[usize::try_from(STORY - 1).unwrap()]);
        assert_eq!(again.log.last(), meta.last_log_id);
    });
}

#[test]
fn a_damaged_snapshot_is_refused_and_its_rows_go() {
    run(async {
        let (_, chunks) = chunks().await;
        let engine = MemEngine::new();
        let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
        live_to(&mut replica, OLD).await.unwrap();
        let before = replica.digest();
        for lost in 0..chunks.len() {
            let mut incomplete = chunks.clone();
            incomplete.remove(lost);
            install(&mut replica, &incomplete).await.unwrap_err();
        }
        let mut flipped = chunks[1].to_vec();
        flipped[20] ^= 1;
        let mut damaged = chunks.clone();
        damaged[1] = flipped.into();
        install(&mut replica, &damaged).await.unwrap_err();
        let mut twice = chunks.clone();
        twice.insert(1, chunks[1].clone());
        install(&mut replica, &twice).await.unwrap_err();
        assert_eq!(replica.digest(), before);
        assert_eq!(generations(&engine, Space::State), [1]);
        // The undamaged snapshot can still be installed.
        install(&mut replica, &chunks).await.unwrap();
        assert_eq!(replica.state.applied_index(), Some(STORY - 1));
        assert_eq!(generations(&engine, Space::State).len(), 1);
    });
}

/// A saved state is the one at its moment, and another group begins with it, with revisions and members of its own.
#[test]
fn a_saved_state_begins_another_group() {
    run(async {
        let mut old = Replica::open(Arc::new(MemEngine::new())).unwrap();
        live_to(&mut old, STORY - 2).await.unwrap();
        let record = system(CommandKind::SetClusterRecord { epoch: 0, record: vec![1] });
        let batch = Batch { stamp_ms: (STORY - 2) * 100, commands: vec![record] };
        let changed = EntryPayload::Normal(payload(&batch));
        let changed = Entry { payload: changed, ..entry(STORY - 2) };
        old.append(vec![changed.clone()]).await.unwrap();
        old.apply(vec![changed]).await.unwrap();
        assert_eq!(old.state.read(|state| state.cluster_record().epoch).unwrap(), 1);
        let (moment, mut reader) = old.state.save().unwrap();
        let expected = old.state.read(|state| (state.revision(), state.clock_ms())).unwrap();
        assert_eq!((moment.index, (moment.revision, moment.clock_ms)), (STORY - 2, expected));
        let stats = old.state.read(State::stats).unwrap();
        // Later entries are not in it, however late it is read.
        old.append(vec![entry(STORY - 1)]).await.unwrap();
        old.apply(vec![entry(STORY - 1)]).await.unwrap();
        old.state.flush().unwrap();

        let mut new = Replica::open(Arc::new(MemEngine::new())).unwrap();
        let mut receiver = new.state.receive_snapshot();
        while let Some(chunk) = reader.next_chunk().unwrap() {
            receiver.push(&chunk).unwrap();
        }
        let places = (1..=5)
            .map(|id| (id, ReplicaLocation { node: id, ..ReplicaLocation::default() }))
            .collect();
        let restore = Restore { moment_ms: 77, now_ms: 99, is_lossless: false, old_cluster: None };
        let (vote, snapshot) = receiver.finish_as_bootstrap(places, restore).unwrap();
        let last = snapshot.meta.last_log_id.unwrap();
        assert_eq!((last.index, last.leader_id), (moment.index, vote.leader_id));
        new.machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await.unwrap();
        let (_, members) = new.machine.applied_state().await.unwrap();
        assert!(members.membership().voter_ids().eq(1..=5));
        let revision = new.state.read(State::revision).unwrap();
        assert_eq!(revision, moment.revision + REVISIONS_SKIPPED);
        assert_eq!(new.state.read(State::stats).unwrap(), stats);
        let epoch = new.state.read(|state| state.cluster_record().epoch).unwrap();
        assert_eq!(epoch, 0, "it has nodes of its own");
        assert_eq!(new.state.audit().unwrap(), Vec::<String>::new());
        let consumers = new.state.read(State::consumers).unwrap();
        assert!(consumers.iter().any(|it| it.name == "restore-77" && it.position == revision));
        for no in new.state.read(State::event_numbers).unwrap() {
            let restores = new.state.restores(no).unwrap();
            assert_eq!(restores.backup_revisions, [moment.revision]);
            assert!(restores.chain.changes > 0, "the head at the restore is kept");
        }
        // Readers of the old feed are told where it goes on.
        let missed = new.state.feed_after(moment.revision, 1).unwrap_err();
        assert!(matches!(missed, feed::Error::RestoreGap { began } if began == revision));
    });
}

#[test]
fn snapshot_replaces_a_shorter_log_that_ends_in_a_later_term() {
    run(async {
        let (meta, chunks) = chunks().await;
        let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
        live_to(&mut replica, OLD).await.unwrap();

        // A leader that was elected and cut off has left an entry that was never committed.
        let lost_term = term(STORY) + 1;
        let uncommitted = Entry { log_id: log_id(lost_term, OLD), payload: EntryPayload::Blank };
        replica.append(vec![uncommitted]).await.unwrap();

        install(&mut replica, &chunks).await.unwrap();
        assert_eq!(replica.log.last(), meta.last_log_id);

        let next = Entry { log_id: log_id(lost_term + 1, STORY), payload: EntryPayload::Blank };
        replica.append(vec![next]).await.unwrap();
    });
}
