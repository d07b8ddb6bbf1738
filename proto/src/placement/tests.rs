use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

const ALL_UP: &BTreeSet<u64> = &BTreeSet::new();

/// Returns a new cluster with a node for each letter, which is its zone. `-` is a node without a zone.
fn cluster(zones: &str, shards: u64, replicas: u64) -> ClusterRecord {
    let node = |(node, zone): (u64, char)| ClusterNode {
        node,
        zone: zone.to_string().replace('-', ""),
        ..ClusterNode::default()
    };
    let nodes: Vec<ClusterNode> = (1..).zip(zones.chars()).map(node).collect();
    let count = nodes.len() as u64;
    let placement =
        |shard| Placement { nodes: (0..replicas).map(|i| (shard + i) % count + 1).collect() };
    ClusterRecord { nodes, placements: (0..shards).map(placement).collect(), ..Default::default() }
}

fn planned(record: &ClusterRecord, down: &BTreeSet<u64>) -> ClusterRecord {
    ClusterRecord { placements: plan(record, down), ..record.clone() }
}

/// Returns the number of each node's replicas, or with `first = 1` of its leaderships.
fn loads(record: &ClusterRecord, first: usize) -> Vec<usize> {
    let all = || record.placements.iter().flat_map(|it| it.nodes.iter().take(first));
    let staying = record.nodes.iter().filter(|node| !is_leaving(node));
    staying.map(|node| all().filter(|&&it| it == node.node).count()).collect()
}

fn range(loads: &[usize]) -> usize {
    loads.iter().max().unwrap() - loads.iter().min().unwrap()
}

fn moved(before: &ClusterRecord, after: &ClusterRecord) -> usize {
    let both = before.placements.iter().zip(&after.placements);
    both.map(|(was, is)| is.nodes.iter().filter(|it| !was.nodes.contains(it)).count()).sum()
}

/// Returns the aims of the planner in their order: less is better.
fn score(before: &ClusterRecord, after: &ClusterRecord) -> [usize; 3] {
    let shares_zone = |one: u64, other: u64| {
        one < other && zone_of(after, one).is_some() && zone_of(after, one) == zone_of(after, other)
    };
    let pairs = after.placements.iter().map(|Placement { nodes }| {
        let with = |&one: &u64| nodes.iter().filter(|&&other| shares_zone(one, other)).count();
        nodes.iter().map(with).sum::<usize>()
    });
    let squares = loads(after, usize::MAX).into_iter().map(|load| load * load);
    [pairs.sum(), squares.sum(), moved(before, after)]
}

/// Tries every placement of the shards from `shard` on.
fn best_score(before: &ClusterRecord, after: &mut ClusterRecord, shard: usize) -> [usize; 3] {
    let Some(placement) = before.placements.get(shard) else { return score(before, after) };
    let staying = || before.nodes.iter().filter(|node| !is_leaving(node)).map(|node| node.node);
    let scores = (0_u32..1 << before.nodes.len()).filter_map(|set| {
        let nodes: Vec<u64> = staying().filter(|node| (set >> (node - 1)) & 1 == 1).collect();
        if nodes.len() != placement.nodes.len() || nodes.len() != set.count_ones() as usize {
            return None;
        }
        after.placements[shard].nodes = nodes;
        Some(best_score(before, after, shard + 1))
    });
    scores.min().unwrap()
}

/// Clusters with zones of unequal size, random placements, and perhaps a draining node.
fn clusters(nodes_max: usize, shards_max: usize) -> impl Strategy<Value = ClusterRecord> {
    let zones = vec(proptest::sample::select(&['a', 'a', 'b', 'c', 'd', '-'][..]), 1..=nodes_max);
    let parts = (zones, 1..=5_usize, any::<bool>());
    parts.prop_flat_map(move |(zones, replicas, drains)| {
        let mut record = cluster(&zones.iter().collect::<String>(), 0, 0);
        let replicas = replicas.min(zones.len());
        record.nodes[0].draining = drains && zones.len() > replicas;
        let order = Just((1..=zones.len() as u64).collect::<Vec<u64>>()).prop_shuffle();
        let placement = order.prop_map(move |nodes| Placement { nodes: nodes[..replicas].into() });
        vec(placement, 1..=shards_max)
            .prop_map(move |placements| ClusterRecord { placements, ..record.clone() })
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn plan_is_as_good_as_the_best_of_all_placements(before in clusters(5, 3)) {
        let best = best_score(&before, &mut before.clone(), 0);
        prop_assert_eq!(score(&before, &planned(&before, ALL_UP)), best);
    }

    #[test]
    fn plan_spreads_every_shard_and_needs_no_second_round(before in clusters(12, 24)) {
        let after = planned(&before, ALL_UP);
        prop_assert_eq!(&planned(&after, ALL_UP), &after);
        let staying: Vec<u64> =
            after.nodes.iter().filter(|it| !is_leaving(it)).map(|it| it.node).collect();
        for (was, is) in before.placements.iter().zip(&after.placements) {
            prop_assert_eq!(is.nodes.iter().collect::<BTreeSet<_>>().len(), was.nodes.len());
            prop_assert!(is.nodes.iter().all(|node| staying.contains(node)));
            // No node is free whose zone has two replicas fewer than the fullest.
            let most = most_in_one_zone(&after, &is.nodes);
            for &free in staying.iter().filter(|node| !is.nodes.contains(node)) {
                let zone = zone_of(&after, free);
                let there = is.nodes.iter().filter(|&&it| zone.is_some() && zone_of(&after, it) == zone);
                prop_assert!(there.count() + 1 >= most, "{:?}", after);
            }
        }
        let is_even = range(&loads(&after, usize::MAX)) <= 1;
        prop_assert!(!is_even || range(&loads(&after, 1)) <= 1, "{:?}", after);
        prop_assert!(is_even || staying.iter().any(|&node| zone_of(&after, node).is_some()));
    }

    #[test]
    fn shards_of_a_node_that_is_down_stay_and_it_gets_no_others(
        mut before in clusters(9, 12),
        down in 1..=9_u64,
    ) {
        before.nodes[0].draining = false;
        let after = planned(&before, &BTreeSet::from([down]));
        for (was, is) in before.placements.iter().zip(&after.placements) {
            prop_assert_eq!(was.nodes.contains(&down), is.nodes.contains(&down));
            prop_assert_eq!(was.nodes[0] == down, is.nodes[0] == down);
            let has_moved = !moves(&before, &was.nodes, &is.nodes).is_empty();
            prop_assert!(!(was.nodes.contains(&down) && has_moved));
        }
    }
}

#[test]
fn new_cluster_is_even_and_spread_whatever_the_order_of_its_zones() {
    for zones in ["aabbcc", "abcabc", "abbcac", "aaabbbccc", "cabbacacb"] {
        for shards in [zones.len() as u64, 3, 12, 64] {
            let after = planned(&cluster(zones, shards, 3), ALL_UP);
            assert!(after.placements.iter().all(|it| most_in_one_zone(&after, &it.nodes) == 1));
            assert!(range(&loads(&after, usize::MAX)) <= 1 && range(&loads(&after, 1)) <= 1);
        }
    }
    let sound = cluster("abcabc", 6, 3);
    assert_eq!(planned(&sound, ALL_UP), sound);
    let uneven = cluster("-----", 3, 3);
    assert_eq!(loads(&uneven, usize::MAX), [1, 2, 3, 2, 1]);
    assert_eq!(moved(&uneven, &planned(&uneven, ALL_UP)), 1);
}

#[test]
fn majority_is_in_a_zone_whose_loss_stops_the_shard() {
    let record = cluster("aabbc--", 0, 0);
    let zone = |nodes: &[u64]| majority_zone(&record, nodes);
    assert_eq!([zone(&[1, 2, 3]), zone(&[1, 2, 3, 5])], [Some("a"); 2]);
    for nodes in [&[1, 3, 5][..], &[1, 2, 3, 4, 5], &[1], &[1, 6, 7]] {
        assert_eq!(zone(nodes), None);
    }
    assert_eq!(moves(&record, &[5, 1, 3], &[4, 2, 6]), [(1, 2), (3, 4), (5, 6)]);
}

#[test]
fn zone_is_one_short_name() {
    for name in ["", "a", "eu-west-1a", "Rack_7.b", &"z".repeat(63)] {
        assert_eq!(parse_zone(name).as_deref(), Ok(name));
    }
    for name in ["a,b", "a b", "-", "zoné", "a\n", "a\"", &"z".repeat(64)] {
        assert!(parse_zone(name).is_err(), "{name}");
    }
}
