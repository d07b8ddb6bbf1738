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
    EVENT, Replica, STORY, entry, identity, log_id, manual_flush, payload, run, system,
};

/// Computes the head of the story's only event from its changes.
fn recomputed(changes: &[Change]) -> ([u8; 32], u64) {
    changes.iter().filter(|change| change.kind.about() != About::Nothing).fold(
        ([0; 32], 0),
        |(head, count), change| {
            let digest: [u8; 32] = Sha256::digest((ChangeBytes::default().0)(change)).into();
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
fn a_change_is_encoded_once_for_all_who_follow() {
    static ENCODED: AtomicU64 = AtomicU64::new(0);
    let encode = |change: &Change| {
        ENCODED.fetch_add(1, Ordering::Relaxed);
        change.revision.to_string().into_bytes()
    };
    run(async {
        let tuning = Tuning { change_bytes: ChangeBytes(encode), ..manual_flush() };
        let store = Store::open_on(Arc::new(MemEngine::new()), identity(1), tuning).unwrap();
        let mut replica = Replica::of(store, 1).unwrap();
        let mut places = [0; 10];
        for index in 0..STORY {
            live(&mut replica, index).await;
            // Each watcher reads at its own pace.
            for (watcher, place) in places.iter_mut().enumerate() {
                if index % (watcher as u64 + 1) != 0 && index + 1 < STORY {
                    continue;
                }
                for change in replica.state.encoded_feed_after(*place, 4_096).unwrap() {
                    *place += 1;
                    assert_eq!(change, place.to_string());
                }
            }
        }
        let revision = replica.state.progress().revision;
        assert_eq!((places, ENCODED.load(Ordering::Relaxed)), ([revision; 10], revision));
    });
}

/// Of the encoded changes, 8,192 are kept. Here a watcher asks for those that its own call pushes out.
#[test]
fn a_watcher_that_is_far_behind_gets_the_oldest_changes() {
    /// An entry that makes `count` changes: one with each command.
    fn changing(index: u64, count: usize) -> Entry {
        let name = || "archive".to_owned();
        let commands = [
            ConsumerCommand::Register { name: name(), after: None },
            ConsumerCommand::Unregister { name: name() },
        ]
        .map(|command| system(CommandKind::Consumer(command)));
        let commands = commands.iter().cycle().take(count).cloned().collect();
        let payload = Payload::Normal(payload(&Batch { stamp_ms: 0, commands }));
        Entry { log_id: log_id(1, index), payload }
    }
    run(async {
        let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
        let state = replica.state.clone();
        let after = |revision| state.encoded_feed_after(revision, 4_096).unwrap();
        replica.apply(vec![changing(0, 8_192)]).await.unwrap();
        let oldest = after(0);
        assert_eq!((oldest.len(), after(4_096).len()), (4_096, 4_096));
        replica.apply(vec![changing(1, 1)]).await.unwrap();
        assert!(after(0) == oldest);
        assert_eq!(after(8_192).len(), 1);
    });
}
