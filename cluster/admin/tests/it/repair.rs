//! Tests of `src/repair.rs`.

use rowlock_cluster_admin::members::View;
use rowlock_cluster_admin::repair::{Step, check_has_data, step, to_discard};

use crate::fixture::view;

/// Node 2 has a voter in both shards of this view. Gives them these stores; 0 removes the voter.
fn with_stores(stores: [u64; 2], discarded: &[u64]) -> View {
    let mut view = view();
    view.record.nodes[1].discarded_stores = discarded.to_vec();
    for ((_, led), store) in view.shards.values_mut().zip(stores) {
        led.members[1].incarnation = store;
        led.members.retain(|it| it.node != 2 || store > 0);
    }
    view
}

#[test]
fn repeated_repair_does_not_discard_the_new_store() {
    let none: [u64; 0] = [];
    assert_eq!(to_discard(&with_stores([7, 7], &[]), 2, Some(7), false), none);
    assert_eq!(to_discard(&with_stores([7, 7], &[]), 2, Some(7), true), [7]);
    assert_eq!(to_discard(&with_stores([7, 7], &[]), 2, None, false), [7], "it is down");
    assert_eq!(to_discard(&with_stores([7, 7], &[]), 2, Some(8), false), [7], "it was wiped");
    assert_eq!(to_discard(&with_stores([7, 0], &[7]), 2, Some(7), true), none);
    assert_eq!(to_discard(&with_stores([8, 0], &[7]), 2, Some(8), false), none);
}

#[test]
fn repair_is_done_when_every_wanted_replica_votes_in_a_new_store() {
    let step = |stores, running| step(&with_stores(stores, &[7]), 2, running);
    assert_eq!(step([7, 0], Some(7)), Step::Removing { left: 1 });
    assert_eq!(step([7, 7], Some(8)), Step::Removing { left: 2 });
    assert_eq!(step([0, 0], Some(7)), Step::Starting);
    assert_eq!(step([0, 0], None), Step::Starting);
    assert_eq!(step([8, 0], Some(8)), Step::Copying { done: 1, all: 2, entries_missing: 0 });
    assert_eq!(step([8, 8], Some(8)), Step::Done);
}

#[test]
fn wiped_node_of_a_shard_without_a_leader_is_not_called_undamaged() {
    let mut view = view();
    check_has_data(&view, 2).unwrap();

    view.shards.remove(&1);
    view.leaderless.insert(1, [1].into());
    let refused = check_has_data(&view, 2).unwrap_err().to_string();
    assert!(refused.contains("no data of shard 1") && refused.contains("no leader"), "{refused}");

    check_has_data(&view, 1).expect("it has its data");
    check_has_data(&view, 3).expect("the shard is not placed on it");
}
