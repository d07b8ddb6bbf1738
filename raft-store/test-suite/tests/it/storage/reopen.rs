//! Killed while a snapshot arrives, and killed again while it starts: a replica has either the whole old state or the
//! whole new one, and keeps it.

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;

use bytes::Bytes;
use rowlock_proto::{ReplicaId, ShardId};
use rowlock_raft_store::checksum;
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::failpoint::{self, Point};
use rowlock_raft_store::keys::Space;
use rowlock_raft_store::store::{Error, Identity, Store};
use tempfile::TempDir;

use super::install::{OLD, check_some_state, chunks, generations, install, live_to};
use super::replica::{Replica, STORY, digests, entry, identity, manual_flush, run};
use super::rocks::copy;

/// Size of the head of a part: checksum, version, kind.
const HEAD_BYTES: usize = 6;

/// Splits the snapshot into parts of one row each, so that a replica can be killed between them.
fn in_small_parts(chunks: &[Bytes]) -> Vec<Bytes> {
    let mut parts = vec![chunks[0].clone()];
    for chunk in &chunks[1..chunks.len() - 1] {
        let mut rest = &chunk[HEAD_BYTES..];
        while !rest.is_empty() {
            let length = |at: usize| {
                let length = rest[at..at + 4].try_into().unwrap();
                usize::try_from(u32::from_be_bytes(length)).unwrap()
            };
            let (row, after) = rest.split_at(8 + length(0) + length(4));
            let mut part = Vec::new();
            checksum::wrap(1, &mut part, |out| {
                out.push(1);
                out.extend_from_slice(row);
            });
            parts.push(part.into());
            rest = after;
        }
    }
    parts.push(chunks[chunks.len() - 1].clone());
    parts
}

/// Opens the remaining data twice, and lets the replica go on. Returns true if it has the new state.
async fn opens_twice(dir: &Path, old: u64, digests: &[[u8; 32]], context: &str) -> bool {
    let mut is_new = Vec::new();
    for _ in 0..2 {
        let replica = Replica::open_dir(dir).unwrap_or_else(|error| panic!("{context}: {error:?}"));
        let last = replica.log.last().map(|last| last.index);
        match replica.state.persisted_index() {
            // State that was flushed and not synced is in the log alone.
            None => assert_eq!(last, old.checked_sub(1), "{context}"),
            Some(persisted) => {
                assert_eq!(last, Some(persisted), "{context}");
                assert!(persisted == STORY - 1 || persisted + 1 == old, "{context}: {persisted}");
                let digest = digests[usize::try_from(persisted).unwrap()];
                assert_eq!(replica.digest(), digest, "{context}: state at {persisted}");
            }
        }
        assert!(generations(replica.store.engine(), Space::State).len() <= 1, "{context}");
        is_new.push(last == Some(STORY - 1));
    }
    assert_eq!(is_new[0], is_new[1], "{context}: the second opening shows another replica");
    if !is_new[0] {
        let mut replica = Replica::open_dir(dir).unwrap();
        replica.append(vec![entry(old)]).await.unwrap();
    }
    is_new[0]
}

#[test]
fn a_replica_killed_anywhere_in_an_install_opens_twice_as_the_old_one_or_the_new() {
    run(async {
        let digests = digests(Arc::new(MemEngine::new())).await;
        let parts = in_small_parts(&chunks().await.1);
        assert!(parts.len() > 5, "{} parts", parts.len());
        let points = [
            Point::SnapshotPart,
            Point::SnapshotReceived,
            Point::SnapshotLoaded,
            Point::SnapshotFlipped,
            Point::SnapshotSynced,
        ];
        // A replica that is behind, and one whose disk is fresh.
        for old in [OLD, 0] {
            let dir = TempDir::new().unwrap();
            let mut replica = Replica::open_dir(dir.path()).unwrap();
            live_to(&mut replica, old).await.unwrap();
            let killed = Rc::new(RefCell::new(Vec::new()));
            for point in points {
                let (killed, dir) = (Rc::clone(&killed), dir.path().to_owned());
                failpoint::arm(point, move || killed.borrow_mut().push((point, copy(&dir))));
            }
            install(&mut replica, &parts).await.unwrap();
            failpoint::disarm();
            let killed = killed.take();
            assert_eq!(killed.len(), parts.len() - 2 + points.len() - 1);
            for (nth, (point, left)) in killed.iter().enumerate() {
                let context = format!("{old} entries, killed at {point:?}, the {nth}th");
                let is_new = opens_twice(left.path(), old, &digests, &context).await;
                // Before the switch to the new state nothing of it counts, after its sync all of it does.
                match point {
                    Point::SnapshotSynced => assert!(is_new, "{context}"),
                    Point::SnapshotFlipped => {}
                    _ => assert!(!is_new, "{context}"),
                }
            }
        }
    });
}

/// The opening deletes the remains of an install, and power may fail again meanwhile.
#[test]
fn an_opening_cut_at_every_step_after_an_install_was_cut_opens_at_last() {
    run(async {
        let digests = digests(Arc::new(MemEngine::new())).await;
        let parts = in_small_parts(&chunks().await.1);
        let mut cut = 0;
        for point in [Point::SnapshotPart, Point::SnapshotLoaded, Point::SnapshotSynced] {
            let engine = MemEngine::new();
            let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
            live_to(&mut replica, OLD).await.unwrap();
            let victim = engine.clone();
            failpoint::arm(point, move || victim.kill());
            install(&mut replica, &parts).await.ok();
            failpoint::disarm();
            drop(replica);
            let left = engine.after_power_cut(Surviving::Everything);
            let whole = left.after_power_cut(Surviving::Everything);
            drop(Replica::open(Arc::new(whole.clone())).unwrap());
            for step in 1..=whole.step() {
                let again = left.after_power_cut(Surviving::Everything);
                again.inject(step, StepFault::PowerCut);
                Replica::open(Arc::new(again.clone())).unwrap_err();
                cut += 1;
                for kept in Surviving::ALL {
                    let context = format!("{point:?}, opening cut at step {step}, kept {kept:?}");
                    check_some_state(again.after_power_cut(kept), &digests, &context);
                }
            }
        }
        assert!(cut >= 2, "openings delete what an install has left: {cut} were cut");
    });
}

/// Each group reads its whole state: one after the other, they would take long on a node with many shards.
#[test]
fn a_store_opens_all_its_groups_beside_one_another() {
    let shards = (0..9).map(|shard| (ShardId(shard), ReplicaId(u64::from(shard) * 1_000 + 1)));
    let identity = Identity { replicas: shards.collect(), ..identity(1) };
    let store =
        Store::open_on(Arc::new(MemEngine::new()), identity.clone(), manual_flush()).unwrap();
    let groups = store.groups().unwrap();
    assert!(groups.keys().eq(identity.replicas.keys()));
    for (&shard, &replica) in &identity.replicas {
        assert!(matches!(store.group(shard, replica), Err(Error::AlreadyOpen(_))), "{shard}");
    }
}
