//! What a replica remembers in order to tell two histories apart, and to show what a new leader has replaced.

use std::sync::Arc;

use rowlock_raft_store::engine::memory::{MemEngine, Surviving};
use rowlock_raft_store::log::history::{Committed, fork_index};
use rowlock_raft_store::manual_driver;
use rowlock_raft_store::types::Entry;

use super::replica::{Replica, SHARD, entry, log_id, run};

const DAY_MS: u64 = 24 * 3_600_000;

/// Commits entries, and returns what the replica knows of them after a power cut without a flush.
fn remembered(entries: impl Iterator<Item = Entry>) -> Vec<Committed> {
    let engine = MemEngine::new();
    let mut replica = Replica::open(Arc::new(engine.clone())).unwrap();
    for entry in entries {
        run(replica.append(vec![entry.clone()])).unwrap();
        run(replica.apply(vec![entry])).unwrap();
    }

    let restarted = Replica::open(Arc::new(engine.after_power_cut(Surviving::Nothing))).unwrap();
    restarted.store.histories().remove(&SHARD).unwrap()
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
