//! What a replica remembers in order to tell two histories apart, and to show what a new leader has replaced.

use std::sync::Arc;

use openraft::storage::{RaftSnapshotBuilder as _, RaftStateMachine as _};
use rowlock_raft_store::engine::memory::{MemEngine, Surviving};
use rowlock_raft_store::log::history::{Committed, fork_index};
use rowlock_raft_store::manual_driver;
use rowlock_raft_store::types::Entry;

use super::replica::{Replica, SHARD, entry, log_id, run};

const DAY_MS: u64 = 24 * 3_600_000;

fn commit(replica: &mut Replica, entries: impl Iterator<Item = Entry>) {
    for entry in entries {
        run(replica.append(vec![entry.clone()])).unwrap();
        run(replica.apply(vec![entry])).unwrap();
    }
}

/// Commits entries, and returns what the replica knows of them after a power cut without a flush.
fn remembered(entries: impl Iterator<Item = Entry>) -> Vec<Committed> {
    let engine = MemEngine::new();
    let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
    commit(&mut replica, entries);

    let restarted = Replica::open(Arc::new(engine.after_power_cut(Surviving::Nothing))).unwrap();
    history_of(&restarted)
}

#[test]
fn p3_two_histories_are_told_from_two_states_of_one() {
    let ours = remembered((0..16).map(entry));
    assert_eq!(ours.last().unwrap().id, entry(14).log_id);

    for length in [2, 12, 16, 30] {
        assert_eq!(
            fork_index(&ours, &remembered((0..length).map(entry))),
            None,
            "{length} entries"
        );
    }

    let of_later_leader = |index| Entry { log_id: log_id(9, index), ..entry(index) };
    let overwritten = remembered((0..13).map(entry).chain((13..30).map(of_later_leader)));
    assert_eq!(fork_index(&ours, &overwritten), Some(13));

    // A term of the story begins at 11. Its leader is elected for it again, and writes other commands.
    let rewritten = |index| Entry { log_id: entry(index).log_id, ..entry(index + 1) };
    let led_twice = remembered((0..11).map(entry).chain((11..16).map(rewritten)));
    assert_eq!(fork_index(&ours, &led_twice), Some(11));
}

/// Returns a replica that has the state of `sender`, without having applied an entry.
fn from_snapshot(sender: &mut Replica, engine: &MemEngine) -> Replica {
    let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
    run(async {
        let built = sender.machine.get_snapshot_builder().await.build_snapshot().await.unwrap();
        replica.machine.install_snapshot(&built.meta, built.snapshot).await.unwrap();
    });
    replica
}

fn history_of(replica: &Replica) -> Vec<Committed> {
    replica.store.histories().remove(&SHARD).unwrap()
}

#[test]
fn p3_replica_from_a_snapshot_remembers_what_one_that_applied_the_log_does() {
    let mut sender = Replica::open(Arc::new(MemEngine::new())).unwrap();
    commit(&mut sender, (0..16).map(entry));
    let engine = MemEngine::new();
    let mut receiver = from_snapshot(&mut sender, &engine);

    // The sender goes on during the transfer, and the receiver gets an entry before it takes over the history.
    commit(&mut sender, (16..30).map(entry));
    commit(&mut receiver, (16..17).map(entry));
    receiver.state.inherit_history(&history_of(&sender));
    assert_eq!(history_of(&receiver).iter().map(|it| it.id.index).max(), Some(16));

    commit(&mut receiver, (17..30).map(entry));
    let restarted = Replica::open(Arc::new(engine.after_power_cut(Surviving::Nothing))).unwrap();
    assert_eq!(history_of(&restarted), remembered((0..30).map(entry)));
}

#[test]
fn p3_replica_takes_over_nothing_of_another_history() {
    let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
    commit(&mut replica, (0..16).map(entry));
    let before = history_of(&replica);

    // The first leader of this history goes on past index 3, where the story has its second.
    let of_first_leader = |index| Committed { id: log_id(1, index), checksum: 7 };
    replica.state.inherit_history(&[of_first_leader(0), of_first_leader(13)]);
    assert_eq!(history_of(&replica), before);
}

#[test]
fn truncated_commands_are_kept_for_a_week() {
    let mut replica = Replica::open(Arc::new(MemEngine::new())).unwrap();
    run(replica.append((0..5).map(entry).collect())).unwrap();
    run(manual_driver::truncate_after(&mut replica.log, Some(entry(1).log_id))).unwrap();

    let kept_on_day = |day: u64| {
        replica.state.expire_truncated(day * DAY_MS).unwrap();
        replica.state.truncated_entries(0).unwrap()
    };
    assert_eq!(kept_on_day(100), [entry(3), entry(4)]);
    assert_eq!(kept_on_day(106), [entry(3), entry(4)]);
    assert!(kept_on_day(107).is_empty());
}
