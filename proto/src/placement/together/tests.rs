use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// Stands for a shard without a leader.
const NONE: u64 = 0;

/// Returns the wanted leaders in a new cluster with three replicas, and a shard for each of the current `leaders`.
fn gathered(nodes: u64, leaders: &[u64], down: &[u64]) -> Vec<u64> {
    let placement = |shard| Placement { nodes: (0..3).map(|i| (shard + i) % nodes + 1).collect() };
    let placements: Vec<Placement> = (0..leaders.len() as u64).map(placement).collect();
    let leaders = (0..).zip(leaders.iter().copied()).filter(|&(_, node)| node != NONE).collect();
    let up = (1..=nodes).filter(|node| !down.contains(node)).collect();
    gather(&placements, &leaders, &up).into_values().collect()
}

#[test]
fn shards_follow_the_leader_of_the_first() {
    assert_eq!(gathered(3, &[1, 2, 3], &[]), [1, 1, 1]);
    assert_eq!(gathered(3, &[3, 1, 1], &[]), [3, 3, 3]);
    assert_eq!(gathered(3, &[NONE, 2, 3], &[]), [2, 2, 2]);
}

#[test]
fn leaders_gather_on_a_survivor_and_stay_when_the_failed_node_returns() {
    assert_eq!(gathered(3, &[3, 2, 1], &[1]), [3, 3, 3]);
    assert_eq!(gathered(3, &[1, 2, 3], &[1]), [2, 2, 2]);
    assert_eq!(gathered(3, &[3, 3, 3], &[]), [3, 3, 3]);
}

#[test]
fn transfers_of_later_shards_do_not_change_the_leading_node() {
    // The leading node remembers an operator's transfer only while it stays the shard's wanted leader.
    assert_eq!(gathered(3, &[2, 1, 3], &[]), [2, 2, 2]);
    assert_eq!(gathered(3, &[2, 1, 1], &[]), [2, 2, 2]);
}

#[test]
fn six_shards_on_six_nodes_gather_on_two() {
    assert_eq!(gathered(6, &[1, 2, 3, 4, 5, 6], &[]), [1, 4, 4, 4, 1, 1]);
    assert_eq!(gathered(6, &[2, 2, 5, 5, 5, 2], &[]), [2, 2, 5, 5, 5, 2]);
}

#[test]
fn returning_node_takes_shards_only_if_fewer_nodes_lead_then() {
    // Only node 3 has all three shards.
    assert_eq!(gathered(4, &[2, 2, 4], &[3]), [2, 2, 4]);
    assert_eq!(gathered(4, &[2, 2, 4], &[]), [3, 3, 3]);

    // Node 3 has three of the four shards, but would still need a second node.
    assert_eq!(gathered(6, &[2, 2, 5, 5], &[]), [2, 2, 5, 5]);
}

#[test]
fn shard_whose_nodes_are_all_down_is_left_out() {
    assert_eq!(gathered(4, &[1, 2], &[1, 2, 3]), [4]);
}

/// Shards on three of up to seven nodes. The first node of each leads it.
fn clusters() -> impl Strategy<Value = Vec<Placement>> {
    (3..=7_u64).prop_flat_map(|nodes| {
        let order = Just((1..=nodes).collect::<Vec<u64>>()).prop_shuffle();
        vec(order.prop_map(|nodes| Placement { nodes: nodes[..3].into() }), 1..=12)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn moves_come_to_an_end_in_any_order(placements in clusters(), choices in vec(0..1_000_usize, 200)) {
        let up: BTreeSet<u64> = (1..=7).collect();
        let mut leaders: BTreeMap<u32, u64> =
            (0..).zip(&placements).map(|(shard, placement)| (shard, placement.nodes[0])).collect();

        for choice in choices {
            let mut moves = Vec::from_iter(gather(&placements, &leaders, &up));
            moves.retain(|(shard, node)| leaders[shard] != *node);
            if moves.is_empty() {
                break;
            }

            let (shard, node) = moves[choice % moves.len()];
            prop_assert!(placements[shard as usize].nodes.contains(&node));
            leaders.insert(shard, node);
        }

        prop_assert_eq!(gather(&placements, &leaders, &up), leaders);
    }
}
