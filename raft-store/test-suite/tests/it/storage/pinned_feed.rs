//! A snapshot carries the changes that named consumers have yet to acknowledge.
//!
//! These can go wrong: the changes are missing, at once or after a restart; a replica that got them can't pass them on;
//! a crash leaves the new state without them; an aborted transfer leaves rows behind. `division/owed_changes.rs`
//! has the tests of backups.

use std::sync::Arc;

use bytes::Bytes;
use openraft::storage::RaftStateMachine as _;
use openraft::{EntryPayload, RaftSnapshotBuilder as _};
use rowlock_raft_store::engine::memory::{MemEngine, StepFault, Surviving};
use rowlock_raft_store::feed::{self, READ_CHANGES_MAX};
use rowlock_raft_store::keys::Space;
use rowlock_raft_store::snapshot::SnapshotReader;
use rowlock_raft_store::types::Entry;
use rowlock_types::consumers::ConsumerCommand;
use rowlock_types::{Batch, Change, CommandKind};

use super::install::{generations, install};
use super::replica::{Replica, STORY, entry, payload, sale, system};
use crate::fixture::NEWEST;

/// Position of the slowest consumer. It lies within a row of the feed.
const POSITION: u64 = 20;
/// The story's opening, which sets the cluster version.
const OPENED_AT: u64 = 1;
const REGISTERED_AT: u64 = 30;
/// Offset of a chunk's kind, behind its checksum and version.
const KIND: usize = 5;

fn open(engine: &MemEngine) -> Replica {
    Replica::open(Arc::new(engine.clone())).unwrap()
}

/// Returns a replica that has lived through the story, with a consumer at each position.
async fn leader(positions: &[u64]) -> Replica {
    let mut leader = open(&MemEngine::new());
    let register = |&position: &u64| {
        let name = format!("at-{position}");
        CommandKind::Consumer(ConsumerCommand::Register { name, after: Some(position) })
    };
    for index in 0..STORY {
        let instead: Vec<CommandKind> = match index {
            OPENED_AT => {
                let sale = sale().into_iter().map(|command| command.kind);
                [CommandKind::RaiseVersion { version: NEWEST }].into_iter().chain(sale).collect()
            }
            REGISTERED_AT => positions.iter().map(register).collect(),
            _ => Vec::new(),
        };
        let mut entry: Entry = entry(index);
        if !instead.is_empty() {
            let commands = instead.into_iter().map(system).collect();
            entry.payload =
                EntryPayload::Normal(payload(&Batch { stamp_ms: index * 100, commands }));
        }
        leader.append(vec![entry.clone()]).await.unwrap();
        leader.apply(vec![entry]).await.unwrap();
        leader.state.flush().unwrap();
    }
    leader
}

fn read_all(mut reader: SnapshotReader) -> Vec<Bytes> {
    std::iter::from_fn(|| reader.next_chunk().unwrap()).collect()
}

async fn snapshot(replica: &mut Replica) -> Vec<Bytes> {
    let built = replica.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
    read_all(built.snapshot.into_reader().unwrap())
}

fn kinds(chunks: &[Bytes]) -> Vec<u8> {
    chunks.iter().map(|chunk| chunk[KIND]).collect()
}

fn unread(replica: &Replica) -> Vec<Change> {
    replica.state.feed_after(POSITION, READ_CHANGES_MAX).unwrap()
}

#[tokio::test]
async fn unacknowledged_changes_outlive_replacing_every_replica_and_restarts() {
    let mut replica = leader(&[POSITION + 9, POSITION]).await;
    let expected = unread(&replica);
    assert_eq!(expected.last().unwrap().revision, replica.state.progress().revision);
    for _ in 0..3 {
        let engine = MemEngine::new();
        let mut next = open(&engine);
        install(&mut next, &snapshot(&mut replica).await).await.unwrap();
        assert_eq!(unread(&next), expected);
        replica = open(&engine.after_power_cut(Surviving::Nothing));
        assert_eq!(unread(&replica), expected);
        assert_eq!(replica.state.feed_usage(), next.state.feed_usage());
    }
    let earlier = replica.state.feed_after(POSITION - 1, 1).unwrap_err();
    assert!(matches!(earlier, feed::Error::Compacted(it) if it.oldest == POSITION), "{earlier}");
}

#[tokio::test]
async fn install_cut_at_any_step_never_leaves_the_state_without_its_changes() {
    let mut leader = leader(&[POSITION]).await;
    let chunks = snapshot(&mut leader).await;
    for steps in 1.. {
        let engine = MemEngine::new();
        let mut replica = open(&engine);
        engine.inject(engine.step() + steps, StepFault::PowerCut);
        if install(&mut replica, &chunks).await.is_ok() {
            return assert!(steps > 3, "state, feed, flip and sync are steps");
        }
        drop(replica);
        for kept in Surviving::ALL {
            let engine = engine.after_power_cut(kept);
            let replica = open(&engine);
            if replica.state.persisted_index().is_some() {
                assert_eq!(unread(&replica), unread(&leader), "step {steps}, {kept:?}");
            } else {
                assert_eq!(generations(&engine, Space::Feed), [0; 0], "step {steps}, {kept:?}");
            }
        }
    }
}

#[tokio::test]
async fn snapshot_that_is_aborted_or_lacks_its_feed_chunk_leaves_no_feed_rows() {
    let chunks = snapshot(&mut leader(&[POSITION]).await).await;
    assert_eq!(kinds(&chunks), [0, 1, 3, 2]);
    for places in [&[0, 1, 2][..], &[0, 1, 3], &[0, 1, 2, 2, 3]] {
        let engine = MemEngine::new();
        let sent: Vec<Bytes> = places.iter().map(|&place| chunks[place].clone()).collect();
        install(&mut open(&engine), &sent).await.unwrap_err();
        assert_eq!(generations(&engine, Space::Feed), [0; 0], "{places:?}");
    }
}

#[tokio::test]
async fn feed_is_not_sent_without_a_consumer() {
    assert_eq!(kinds(&snapshot(&mut leader(&[]).await).await), [0, 1, 2]);
}
