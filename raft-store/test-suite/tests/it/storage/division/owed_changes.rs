//! Backups and restores carry the changes that named consumers have yet to acknowledge.
//!
//! | step | what can go wrong |
//! |---|---|
//! | save | the previous release can't read the backup; a long backlog is read at once; finished changes are saved |
//! | restore | changes get other revisions; a reader is not told of the gap; a restart or a further replica loses them; a retry in another shard is lost |
//! | divide | positions name changes of another shard; a round repeats, lacks or keeps changes |
//! | afterwards | the first flush deletes them, or none does; the next backup lacks the old or the new ones |

use std::sync::Arc;

use openraft::storage::RaftStateMachine as _;
use openraft::{EntryPayload, RaftSnapshotBuilder as _};
use rowlock_core::State;
use rowlock_proto::backup::REVISIONS_SKIPPED;
use rowlock_proto::ids::EventId;
use rowlock_proto::shard::Slot;
use rowlock_raft_store::engine::memory::MemEngine;
use rowlock_raft_store::feed::{self, READ_CHANGES_MAX};
use rowlock_raft_store::manual_driver;
use rowlock_raft_store::snapshot::{CHUNK_BYTES_MAX, Divider, Restore};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_raft_store::types::Entry;
use rowlock_types::{Batch, Change, CommandKind, ConsumerCommand};

use super::{Cluster, LOSSLESS, LOSSY, events, round, stage};
use crate::fixture;
use crate::storage::replica::{log_id, payload, run, system};

const NAME: &str = "letters";
/// A restore to a moment after all acknowledgements.
const LATE: Restore = Restore { moment_ms: u64::MAX, ..LOSSY };
/// Offset of a chunk's kind, and the kind that has feed rows.
const KIND: usize = 5;
const FEED: u8 = 3;

fn first_slot() -> Slot {
    Slot::new(0).unwrap()
}

fn empty(shards: u32) -> Cluster {
    Cluster::open(Arc::new(MemEngine::new()), shards)
}

fn position(state: &StateHandle) -> u64 {
    let consumers = state.read(State::consumers).unwrap();
    consumers.iter().find(|it| it.name == NAME).unwrap().position
}

/// Returns the changes that the consumer has yet to get, across all restores.
fn owed(state: &StateHandle) -> Vec<Change> {
    let (mut after, mut changes) = (position(state), Vec::new());
    while after < state.progress().revision {
        match state.feed_after(after, READ_CHANGES_MAX) {
            Ok(more) => {
                after = more.last().unwrap().revision;
                changes.extend(more);
            }
            Err(feed::Error::RestoreGap { began }) => after = began,
            Err(error) => panic!("after revision {after}: {error}"),
        }
    }
    changes
}

fn backup(state: &StateHandle) -> Vec<Vec<u8>> {
    let (_, mut reader) = state.save().unwrap();
    std::iter::from_fn(|| reader.next_chunk().unwrap()).map(|chunk| chunk.to_vec()).collect()
}

fn feed_chunks(state: &StateHandle) -> Vec<Vec<u8>> {
    backup(state).into_iter().filter(|chunk| chunk[KIND] == FEED).collect()
}

impl Cluster {
    /// Returns a cluster with the consumer, which has acknowledged everything.
    async fn with_consumer(shards: u32) -> Self {
        let mut cluster = Self::selling(Arc::new(MemEngine::new()), shards).await;
        cluster.register_consumer().await;
        cluster
    }

    async fn register_consumer(&mut self) {
        for slot in self.slots() {
            let register = ConsumerCommand::Register { name: NAME.to_owned(), after: None };
            self.apply(slot, CommandKind::Consumer(register)).await;
        }
    }

    async fn acknowledge(&mut self, slot: Slot, revision: u64) {
        let (name, holder) = (NAME.to_owned(), "api".to_owned());
        let lease =
            ConsumerCommand::Lease { name: name.clone(), holder: holder.clone(), ttl_ms: 1_000 };
        self.apply(slot, CommandKind::Consumer(lease)).await;

        let consumers = self.at(slot).read(State::consumers).unwrap();
        let lease = consumers.into_iter().find(|it| it.name == NAME).unwrap().lease.unwrap().number;
        let acknowledge = ConsumerCommand::Acknowledge { name, holder, lease, revision };
        self.apply(slot, CommandKind::Consumer(acknowledge)).await;
        assert_eq!(position(self.at(slot)), revision);
    }

    /// Lets so much time pass in the first shard that no change is recent any more.
    async fn wait(&mut self) {
        let (name, holder) = (NAME.to_owned(), "nobody".to_owned());
        let idle = CommandKind::Consumer(ConsumerCommand::Yield { name, holder, lease: 1 });
        let group = &mut self.groups[0];
        let stamp_ms = group.state.progress().clock_ms + 301_000;
        let batch = payload(&Batch { stamp_ms, commands: vec![system(idle)] });

        let log_id = log_id(2, group.state.applied_index().unwrap() + 1);
        let entry = Entry { log_id, payload: EntryPayload::Normal(batch) };
        manual_driver::apply(&mut group.machine, vec![entry]).await.unwrap();
    }

    async fn hold_everywhere(&mut self, seat: u32) {
        for event in events() {
            self.hold(event, seat).await;
        }
    }

    fn owed(&self) -> Vec<Vec<Change>> {
        self.states().iter().map(owed).collect()
    }

    async fn restored_as(&self, restore: Restore) -> Self {
        let mut new = empty(self.count());
        let mut receivers = new.receivers();
        for (state, receiver) in self.states().iter().zip(&mut receivers) {
            for chunk in backup(state) {
                receiver.push(&chunk).unwrap();
            }
        }
        new.begin(receivers, restore).await;
        new
    }
}

#[test]
fn owed_changes_outlive_restores_divisions_and_flushes() {
    run(async {
        let mut cluster = Cluster::with_consumer(2).await;
        for (seat, shards) in (1..).zip([None, None, Some(3), None, Some(7), Some(7)]) {
            cluster.hold_everywhere(seat).await;
            let mut expected = cluster.owed();
            assert_eq!(expected.iter().flatten().count(), events().count() * seat as usize);

            cluster = match shards {
                Some(shards) => cluster.divided(shards, LATE).await,
                None => cluster.restored_as(LATE).await,
            };
            expected.resize(cluster.groups.len(), Vec::new());
            assert_eq!(cluster.owed(), expected, "restore {seat}");
        }
    });
}

#[test]
fn consumer_that_had_finished_is_owed_the_changes_between_two_restores() {
    run(async {
        let mut once = Cluster::with_consumer(1).await.restored_as(LATE).await;
        once.hold(EventId(2), 1).await;

        let owed = once.restored_as(LATE).await.owed().concat();
        let revisions: Vec<u64> = owed.iter().map(|change| change.revision).collect();
        assert_eq!(revisions, [once.at(first_slot()).progress().revision]);
    });
}

#[test]
fn owed_changes_outlive_a_restart_and_reach_the_other_replicas() {
    run(async {
        let mut old = Cluster::with_consumer(1).await;
        old.hold_everywhere(1).await;
        let mut first = old.restored_as(LATE).await;

        let mut builder = first.groups[0].machine.get_snapshot_builder().await;
        let snapshot = builder.build_snapshot().await.unwrap();
        let mut second = empty(1);
        second.groups[0].machine.install_snapshot(&snapshot.meta, snapshot.snapshot).await.unwrap();
        assert_eq!(second.owed(), old.owed());

        let engine = Arc::clone(&first.engine);
        drop((builder, first));
        assert_eq!(Cluster::open(engine, 1).owed(), old.owed());
    });
}

#[test]
fn reader_stops_at_the_gap_and_is_told_whether_it_has_missed_anything() {
    run(async {
        let mut old = Cluster::with_consumer(1).await;
        old.wait().await;
        old.hold(EventId(2), 1).await;
        let ended = old.at(first_slot()).progress().revision;
        let mut new = old.restored_as(LATE).await;
        new.hold(EventId(2), 2).await;
        let state = new.at(first_slot());
        state.flush().unwrap();

        assert_eq!(state.feed_after(ended - 1, READ_CHANGES_MAX).unwrap().len(), 1);
        for after in [ended, ended + 5] {
            let gap = state.feed_after(after, 1).unwrap_err();
            let expected = ended + REVISIONS_SKIPPED;
            assert!(matches!(gap, feed::Error::RestoreGap { began } if began == expected), "{gap}");
        }
        let missed = state.feed_after(ended - 2, 1).unwrap_err();
        assert!(matches!(missed, feed::Error::Compacted(it) if it.oldest == ended - 1), "{missed}");
    });
}

#[test]
fn backup_has_no_feed_before_version_5_or_once_all_is_long_acknowledged() {
    run(async {
        let mut old = Cluster::selling_at(4, Arc::new(MemEngine::new()), 1).await;
        old.register_consumer().await;
        old.hold(EventId(2), 1).await;
        assert!(feed_chunks(old.at(first_slot())).is_empty());

        // The previous release must be able to take the restored stores over, too.
        for new in [old.restored_as(LATE).await, old.divided(2, LATE).await] {
            assert!(new.states().iter().all(|state| state.feed_usage().bytes == 0));
        }

        old.apply(first_slot(), CommandKind::RaiseVersion { version: fixture::NEWEST }).await;
        assert_eq!(feed_chunks(old.at(first_slot())).len(), 1);

        let newest = old.at(first_slot()).progress().revision;
        old.acknowledge(first_slot(), newest).await;
        old.wait().await;
        assert!(feed_chunks(old.at(first_slot())).is_empty());
    });
}

#[test]
fn long_backlog_is_saved_and_divided_in_chunks_of_bounded_size() {
    run(async {
        let mut old = Cluster::with_consumer(1).await;
        let other = "x".repeat(64);
        while old.at(first_slot()).feed_usage().bytes < 2 * CHUNK_BYTES_MAX as u64 {
            for _ in 0..500 {
                let register = ConsumerCommand::Register { name: other.clone(), after: None };
                for command in [register, ConsumerCommand::Unregister { name: other.clone() }] {
                    old.apply(first_slot(), CommandKind::Consumer(command)).await;
                }
            }
            old.at(first_slot()).flush().unwrap();
        }

        let mut divider = Divider::new(Arc::clone(&old.engine), 1, 2).unwrap();
        let divided = round(&mut divider, &old.states()).unwrap().1.into_values().flatten();
        for chunk in divided.chain(backup(old.at(first_slot()))) {
            assert!(chunk.len() < CHUNK_BYTES_MAX * 5 / 4, "{}", chunk.len());
        }
        assert!(old.restored_as(LATE).await.owed() == old.owed());
        assert!(old.divided(2, LATE).await.owed()[0] == old.owed()[0]);
    });
}

#[test]
fn rounds_add_new_changes_and_drop_acknowledged_ones_even_if_they_are_sent_twice() {
    run(async {
        let mut divider = Divider::new(Arc::new(MemEngine::new()), 1, 2).unwrap();
        let mut old = Cluster::selling(divider.engine(), 1).await;
        old.register_consumer().await;
        let mut new = empty(2);
        let mut receivers = new.receivers();
        let mut next_round = |old: &Cluster| {
            let chunks = round(&mut divider, &old.states()).unwrap().1;
            let broken = chunks.iter().map(|(&to, all)| (to, all[..all.len() - 1].to_vec()));
            stage(&mut receivers, &broken.collect());
            stage(&mut receivers, &chunks);
            chunks.values().flatten().filter(|it| it[KIND] == FEED).map(Vec::len).sum::<usize>()
        };

        old.hold_everywhere(1).await;
        let (first_bytes, idle_bytes) = (next_round(&old), next_round(&old));
        assert!(idle_bytes < 20 && first_bytes > 500, "{first_bytes}, then {idle_bytes}");

        // The consumer finishes, and then another begins with the oldest change, and is removed again.
        old.acknowledge(first_slot(), old.at(first_slot()).progress().revision).await;
        old.wait().await;
        old.hold_everywhere(2).await;
        next_round(&old);
        let register = ConsumerCommand::Register { name: "new".to_owned(), after: Some(0) };
        for command in [register, ConsumerCommand::Unregister { name: "new".to_owned() }] {
            old.apply(first_slot(), CommandKind::Consumer(command)).await;
            next_round(&old);
        }

        new.begin(receivers, LATE).await;
        assert_eq!(new.owed(), [old.owed().concat(), Vec::new()]);
        let at_once = old.divided(2, LATE).await;
        assert_eq!(new.at(first_slot()).feed_usage(), at_once.at(first_slot()).feed_usage());
    });
}

#[test]
fn consumer_that_is_behind_in_one_shard_is_told_of_a_lossless_division_wherever_its_events_go() {
    run(async {
        let mut old = Cluster::with_consumer(2).await;
        let furthest = old.greatest(|it| it.progress().revision);
        let is_in_other_shard = |it: &EventId| old.at(it.slot()).progress().revision < furthest;
        let event = events().find(is_in_other_shard).unwrap();
        old.hold(event, 1).await;

        let new = old.divided(3, LOSSLESS).await;
        assert_eq!(new.owed().concat(), old.owed().concat());
        assert!(new.states().iter().all(|state| position(state) < state.progress().revision));
    });
}

#[test]
fn acknowledgement_after_the_restored_moment_is_taken_back() {
    run(async {
        let mut old = Cluster::with_consumer(1).await;
        old.hold(EventId(2), 1).await;

        // Each entry takes a tenth of a second, so the first hold is long before the moment.
        let before = old.at(first_slot()).progress().revision;
        for _ in 0..100 {
            old.acknowledge(first_slot(), before).await;
        }
        old.hold(EventId(2), 2).await;
        let (last, moment_ms) = (old.owed(), old.at(first_slot()).progress().clock_ms);
        old.acknowledge(first_slot(), before + 1).await;

        let restore = Restore { moment_ms, ..LOSSY };
        assert_eq!(old.restored_as(restore).await.owed(), last);
        assert_eq!(old.divided(2, restore).await.owed()[0], last[0]);
        assert_eq!(old.restored_as(LATE).await.owed().concat(), []);
    });
}

#[test]
fn every_shard_knows_the_clusters_of_all_earlier_backups() {
    run(async {
        let of = |id| Restore { old_cluster: Some([id; 16]), ..LATE };
        let once = Cluster::with_consumer(2).await.restored_as(of(1)).await;
        let last = once.restored_as(LATE).await.divided(3, of(3)).await;

        for (slot, state) in (0..).zip(last.states()) {
            let clusters = state.restores((slot, 1)).unwrap().backup_clusters;
            assert_eq!(clusters, [Some([1; 16]), None, Some([3; 16])]);
        }
    });
}
