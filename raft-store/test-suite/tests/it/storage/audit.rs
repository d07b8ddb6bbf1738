//! Audit chains: the same on every replica, over restarts and snapshots, and computable from the feed.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use openraft::EntryPayload as Payload;
use openraft::storage::{RaftSnapshotBuilder as _, RaftStateMachine as _};
use rowlock_raft_store::audit::{ChangeBytes, fold};
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::store::{Store, Tuning};
use rowlock_raft_store::types::Entry;
use rowlock_types::About;
use rowlock_types::{Batch, Change, CommandKind, ConsumerCommand};
use sha2::{Digest as _, Sha256};

use super::replica::{
    EVENT, Replica, STORY, entry, identity, log_id, manual_flush, newest_version, payload, run,
    system,
};

/// Computes the head of the story's only event from its changes.
fn recomputed(changes: &[Change]) -> ([u8; 32], u64) {
    changes.iter().filter(|change| change.kind.about() != About::Nothing).fold(
        ([0; 32], 0),
        |(head, count), change| {
            let digest: [u8; 32] = Sha256::digest(ChangeBytes::default().of(change)).into();
            (fold(&head, &digest), count + 1)
        },
    )
}

async fn live(replica: &mut Replica, index: u64) {
    replica.append(vec![entry(index)]).await.unwrap();
    replica.apply(vec![entry(index)]).await.unwrap();
}

#[test]
fn the_chain_of_an_event_is_the_same_everywhere_and_follows_from_the_feed() {
    run(async {
        let engine = MemEngine::new();
        let mut steady = Replica::open(Arc::new(MemEngine::new())).unwrap();
        let mut restless = Replica::open(Arc::new(engine.clone())).unwrap();
        for index in 0..STORY {
            live(&mut steady, index).await;
            live(&mut restless, index).await;
            if index % 3 == 0 {
                restless.state.flush().unwrap();
            }
            if index % 11 == 10 {
                drop(restless);
                restless = Replica::open(Arc::new(engine.clone())).unwrap();
                let from = restless.state.applied_index().map_or(0, |index| index + 1);
                for again in from..=index {
                    restless.apply(vec![entry(again)]).await.unwrap();
                }
            }
        }
        let head = steady.state.audit_head(EVENT).unwrap().unwrap();
        assert_eq!(restless.state.audit_head(EVENT).unwrap().unwrap(), head);
        assert_eq!(steady.state.digest().unwrap(), restless.state.digest().unwrap());
        let changes = steady.state.feed_after(0, 4_096).unwrap();
        assert_eq!(recomputed(&changes), (head.head, head.changes));
        assert_eq!(head.revision, changes.last().unwrap().revision);
        assert!(head.changes > 20);

        // A replica that takes a snapshot has no feed, and continues from the head.
        let mut builder = steady.machine.get_snapshot_builder().await;
        let built = builder.build_snapshot().await.unwrap();
        let mut taker = Replica::open(Arc::new(MemEngine::new())).unwrap();
        let mut receiver = taker.state.receive_snapshot();
        let mut reader = built.snapshot.into_reader().unwrap();
        while let Some(chunk) = reader.next_chunk().unwrap() {
            receiver.push(&chunk).unwrap();
        }
        let (meta, data) = receiver.finish().unwrap();
        taker.machine.install_snapshot(&meta, data).await.unwrap();
        assert_eq!(taker.state.audit_head(EVENT).unwrap().unwrap(), head);
        assert_eq!(taker.state.digest().unwrap(), steady.state.digest().unwrap());
    });
}

#[test]
fn change_is_encoded_once_for_all_watchers_and_the_audit_chain() {
    static ENCODED: AtomicU64 = AtomicU64::new(0);
    let encode = |change: &Change, out: &mut Vec<u8>| {
        ENCODED.fetch_add(1, Ordering::Relaxed);
        out.extend_from_slice(&change.revision.to_be_bytes());
        4
    };
    run(async {
        let tuning = Tuning { change_bytes: ChangeBytes(encode), ..manual_flush() };
        let store = Store::open_on(Arc::new(MemEngine::new()), identity(1), tuning).unwrap();
        let mut replica = Replica::of(store, 1).unwrap();
        let mut places = [0; 10];
        for index in 0..STORY {
            live(&mut replica, index).await;
            // The flush comes before the watchers for some entries, and after them for the others.
            if index % 3 == 1 {
                replica.state.flush().unwrap();
            }
            // Each watcher reads at its own pace.
            for (watcher, place) in places.iter_mut().enumerate() {
                if index % (watcher as u64 + 1) != 0 && index + 1 < STORY {
                    continue;
                }
                for slice in replica.state.encoded_feed_after(*place, 4_096).unwrap() {
                    let revisions = (*place + 1..).take(slice.changes);
                    assert_eq!(
                        slice.bytes,
                        revisions.flat_map(u64::to_be_bytes).collect::<Vec<_>>()
                    );
                    *place += slice.changes as u64;
                }
            }
        }
        let revision = replica.state.progress().revision;
        assert_eq!((places, ENCODED.load(Ordering::Relaxed)), ([revision; 10], revision));
    });
}

#[test]
fn large_entry_is_read_in_bounded_slices_from_any_revision() {
    /// An entry that makes `count` changes: one with each command of a consumer.
    fn changing(index: u64, count: usize) -> Entry {
        let name = || "archive".to_owned();
        let commands = [
            ConsumerCommand::Register { name: name(), after: None },
            ConsumerCommand::Unregister { name: name() },
        ]
        .map(|command| system(CommandKind::Consumer(command)));
        let changing = commands.iter().cycle().take(count).cloned();
        let commands = [system(newest_version())].into_iter().chain(changing).collect();
        let payload = Payload::Normal(payload(&Batch { stamp_ms: 0, commands }));
        Entry { log_id: log_id(1, index), payload }
    }
    run(async {
        let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
        let state = replica.state.clone();
        replica.apply(vec![changing(0, 5_000), changing(1, 2)]).await.unwrap();
        let cases: [(u64, usize, &[usize]); 4] = [
            (0, 9_999, &[1_024; 4]),
            (7, 1_030, &[1_024, 6]),
            (4_990, 11, &[10, 1]),
            (5_002, 9, &[]),
        ];
        for (revision, max, lengths) in cases {
            let slices = state.encoded_feed_after(revision, max).unwrap();
            assert_eq!(slices.iter().map(|slice| slice.changes).collect::<Vec<_>>(), lengths);
            let changes = state.feed_after(revision, max).unwrap();
            let expected = changes.iter().flat_map(|change| ChangeBytes::default().of(change));
            assert!(slices.into_iter().flat_map(|slice| slice.bytes).eq(expected), "{revision}");
        }
    });
}
