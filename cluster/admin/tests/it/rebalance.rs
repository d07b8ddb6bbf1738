//! Tests of `src/rebalance.rs`.

use rowlock_cluster_admin::members::View;
use rowlock_cluster_admin::rebalance::{Move, Rebalancing};

use crate::fixture::view;

fn moves(view: View) -> Vec<String> {
    Rebalancing::of(view).moves().iter().map(Move::to_string).collect()
}

#[test]
fn plan_begins_with_the_move_under_way_and_empties_a_draining_node() {
    let mut view = view();
    view.record.placements[1].nodes = vec![2, 1, 4];
    let expected =
        ["shard 1: replica from node 3 to node 4", "shard 0: replica from node 3 to node 4"];
    assert_eq!(moves(view), expected);
}

#[test]
fn plan_returns_no_leadership_to_a_drained_node() {
    let mut view = view();
    view.record.placements[1].nodes = vec![2, 1, 4];
    view.shards.get_mut(&0).unwrap().0 = 2;
    let back = "shard 0: leader from node 2 to node 1".to_owned();
    assert!(moves(view.clone()).contains(&back));
    view.leaders_drained.insert(1);
    assert!(!moves(view).contains(&back));
}

#[test]
fn move_to_a_node_that_is_down_is_a_problem_and_is_not_waited_for() {
    let mut view = view();
    view.record.nodes[2].draining = false;
    view.record.placements[1].nodes = vec![2, 1, 4];
    view.up.remove(&4);
    let plan = Rebalancing::of(view);
    assert!(plan.steps.is_empty(), "{plan:?}");
    assert_eq!(plan.problems[&1], "its replica is moving to node 4, which does not answer");
}

#[test]
fn plan_gathers_the_leaders_only_if_all_nodes_keep_them_together() {
    let mut view = view();
    view.record.placements[1].nodes = vec![2, 1, 4];
    let gathering = "shard 1: leader from node 2 to node 1".to_owned();

    view.leaders_together = [1, 2, 3].into();
    assert!(!moves(view.clone()).contains(&gathering));
    assert_eq!(view.wanted_leader(1), Some(2));

    view.leaders_together.insert(4);
    assert!(moves(view.clone()).contains(&gathering));
    assert_eq!(view.wanted_leader(1), Some(1));
}
