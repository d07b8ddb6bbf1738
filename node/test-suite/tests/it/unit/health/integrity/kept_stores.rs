//! Tests of `src/health/integrity/kept_stores.rs`.

use std::fs;
use std::path::{Path, PathBuf};

use rowlock_node::health::integrity::kept_stores::{
    Circumstances, Comparison, KEPT_MS, Label, STORE, compare_shard, keep_copy, list, set_aside,
    sweep,
};
use rowlock_node::health::integrity::suspension::Suspension;
use rowlock_proto::{NodeId, ShardId};
use rowlock_raft_store::engine::doubt::Doubt;
use rowlock_raft_store::log::history::Committed;
use rowlock_raft_store::types::{LeaderId, LogId};

const A_WEEK_LATER: Circumstances = Circumstances {
    time_ms: KEPT_MS,
    is_new_store_verified: true,
    is_disk_low: false,
    has_peer_accepted_loss: false,
};

/// Sets a store aside that has one file with this content, on a disk with room.
fn replace_store(data: &Path, content: &str) {
    fs::create_dir(data.join(STORE)).unwrap();
    fs::write(data.join("store/file"), content).unwrap();
    set_aside(data, 0).unwrap();

    let (_, dir) = list(data).unwrap().pop().unwrap();
    Label { lacks_room: false, ..Label::load(&dir).unwrap() }.save(&dir).unwrap();
}

fn left_after(data: &Path, now: Circumstances) -> Vec<String> {
    sweep(data, Some(now), |_| Comparison::NoForkFound).unwrap();
    let content = |(_, dir): (u64, PathBuf)| fs::read_to_string(dir.join("store/file")).unwrap();
    list(data).unwrap().into_iter().map(content).collect()
}

#[test]
fn p3_kept_store_outlives_its_successors_verification_and_a_fork_is_never_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path();
    let fork = Doubt::Forked { shard: ShardId(0), index: 7, other: NodeId(2) };
    Suspension::of(&fork, None).save(data).unwrap();
    replace_store(data, "forked");
    replace_store(data, "in doubt");

    let unverified =
        Circumstances { is_new_store_verified: false, is_disk_low: true, ..A_WEEK_LATER };
    assert_eq!(left_after(data, unverified), ["forked", "in doubt"]);
    assert_eq!(
        left_after(data, Circumstances { time_ms: 1, ..A_WEEK_LATER }),
        ["forked", "in doubt"]
    );
    assert_eq!(left_after(data, A_WEEK_LATER), ["forked"]);
}

#[test]
fn p3_store_that_was_replaced_from_a_peer_with_an_accepted_loss_is_never_deleted() {
    let dir = tempfile::tempdir().unwrap();
    replace_store(dir.path(), "old");

    assert_eq!(
        left_after(dir.path(), Circumstances { has_peer_accepted_loss: true, ..A_WEEK_LATER }),
        ["old"]
    );
    assert_eq!(left_after(dir.path(), A_WEEK_LATER), ["old"]);
}

#[test]
fn p3_store_is_deleted_only_after_its_history_was_compared_and_had_no_fork() {
    let short_of_space = Circumstances { is_disk_low: true, ..A_WEEK_LATER };
    for (comparison, now) in [
        (Comparison::Forked, A_WEEK_LATER),
        (Comparison::Postponed, A_WEEK_LATER),
        (Comparison::NoForkFound, short_of_space),
    ] {
        let dir = tempfile::tempdir().unwrap();
        replace_store(dir.path(), "old");

        let listed = sweep(dir.path(), Some(now), |_| comparison).unwrap();
        assert_eq!(listed, [dir.path().join("store.kept-1")], "{comparison:?}");

        let is_kept_for_good = !left_after(dir.path(), A_WEEK_LATER).is_empty();
        assert_eq!(is_kept_for_good, comparison == Comparison::Forked);
    }
}

#[test]
fn compared_store_is_deleted_early_if_the_space_is_needed() {
    let dir = tempfile::tempdir().unwrap();
    replace_store(dir.path(), "old");
    let soon = Circumstances { time_ms: 1, ..A_WEEK_LATER };

    assert_eq!(left_after(dir.path(), soon), ["old"]);
    assert_eq!(left_after(dir.path(), Circumstances { is_disk_low: true, ..soon }), [""; 0]);
}

#[test]
fn failed_attempt_to_keep_a_store_leaves_nothing_behind() {
    type Keep = fn(&Path, u64) -> std::io::Result<()>;
    let attempts: [(Keep, &str); 2] = [(keep_copy, "store.mark"), (set_aside, "node.json")];
    for (keep, unreadable) in attempts {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        fs::create_dir(data.join(STORE)).unwrap();
        fs::write(data.join("store/file"), "sales").unwrap();

        // A directory can't be copied as a file.
        fs::create_dir(data.join(unreadable)).unwrap();
        keep(data, 0).unwrap_err();
        fs::remove_dir(data.join(unreadable)).unwrap();
        assert_eq!(fs::read_dir(data).unwrap().count(), 1, "only the store is left");

        keep(data, 0).unwrap();
        assert_eq!(fs::read_to_string(data.join("store.kept-1/store/file")).unwrap(), "sales");
    }
}

#[test]
fn p3_kept_store_is_given_up_only_if_the_cluster_continues_its_history() {
    let history = |entries: &[(u64, u64)]| -> Vec<Committed> {
        let id = |term, index| LogId { leader_id: LeaderId { term, node_id: 1 }, index };
        entries
            .iter()
            .map(|&(term, index)| Committed { id: id(term, index), checksum: 0 })
            .collect()
    };
    // This store began with a snapshot in term 8, and committed up to index 60.
    let kept = history(&[(8, 55), (8, 60)]);

    for (cluster, expected) in [
        (&[(1, 1), (8, 50), (8, 60)][..], Comparison::NoForkFound),
        (&[(1, 1), (8, 50), (9, 61), (9, 70)], Comparison::NoForkFound),
        (&[(1, 1), (8, 50), (9, 58), (9, 70)], Comparison::Forked),
        // These clusters have gone back to an earlier leader, and to an earlier entry of the same one.
        (&[(1, 1), (2, 12), (2, 20)], Comparison::Unconfirmed),
        (&[(1, 1), (8, 50), (8, 57)], Comparison::Unconfirmed),
        // These say nothing about term 8.
        (&[(9, 65), (9, 70)], Comparison::Unconfirmed),
        (&[], Comparison::Unconfirmed),
    ] {
        assert_eq!(compare_shard(&kept, &history(cluster)), expected, "{cluster:?}");
    }
    assert_eq!(compare_shard(&[], &kept), Comparison::NoForkFound);
}
