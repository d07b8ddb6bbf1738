//! Tests of `src/membership/record.rs`.

use std::collections::{BTreeMap, BTreeSet};

use rowlock_node::membership::record::{
    Refused, add, drain, is_outdated, move_replica, observe, place, remove, remove_unused, replace,
};
use rowlock_proto::NodeId;
use rowlock_proto::placement::most_in_one_zone;
use rowlock_proto::v1::{ClusterNode, ClusterRecord, PlaceShard, Placement};

fn record(nodes: u64, shards: u64) -> ClusterRecord {
    let node = |node| ClusterNode { node, addr: format!("h{node}:1"), ..ClusterNode::default() };
    let position = |shard| Placement { nodes: (0..3).map(|i| (shard + i) % nodes + 1).collect() };
    ClusterRecord {
        epoch: 1,
        nodes: (1..=nodes).map(node).collect(),
        last_node: nodes,
        placements: (0..shards).map(position).collect(),
    }
}

/// Checks that each shard is on distinct nodes that are not draining, and that the load is balanced.
fn check(record: &ClusterRecord) {
    let eligible: BTreeSet<u64> =
        record.nodes.iter().filter(|node| !node.draining).map(|node| node.node).collect();
    let mut load: BTreeMap<u64, [usize; 2]> = eligible.iter().map(|&node| (node, [0, 0])).collect();
    for Placement { nodes } in &record.placements {
        assert_eq!(nodes.iter().collect::<BTreeSet<_>>().len(), 3, "{record:?}");
        for (position, node) in nodes.iter().enumerate() {
            let load = load.get_mut(node).expect("a node that may have replicas");
            load[0] += 1;
            load[1] += usize::from(position == 0);
        }
    }
    for what in [0, 1] {
        let loads = load.values().map(|load| load[what]);
        let (most, least) = (loads.clone().max().unwrap(), loads.min().unwrap());
        assert!(most - least <= 1, "{load:?}");
    }
}

fn moved(before: &ClusterRecord, after: &ClusterRecord) -> usize {
    let both = before.placements.iter().zip(&after.placements);
    both.map(|(was, is)| is.nodes.iter().filter(|node| !was.nodes.contains(node)).count()).sum()
}

#[test]
fn rebalancing_makes_the_fewest_moves() {
    for shards in [3, 4, 16, 64] {
        let before = record(3, shards);
        let mut after = before.clone();
        assert_eq!(add(&mut after, "h4:1"), Ok(4));
        check(&after);
        let share = usize::try_from(shards).unwrap() * 3 / 4;
        assert!((share..=share + 1).contains(&moved(&before, &after)), "{shards}");
        let grown = after.clone();
        assert_eq!(add(&mut after, "h4:1"), Ok(4));
        assert_eq!(after, grown, "it is there");

        drain(&mut after, 1, false).unwrap();
        check(&after);
        let had = grown.placements.iter().filter(|it| it.nodes.contains(&1)).count();
        assert_eq!(moved(&grown, &after), had);
        remove(&mut after, 1, 0).unwrap();
        remove(&mut after, 1, 0).unwrap();
        check(&after);
        assert_eq!(add(&mut after, "h1:1"), Ok(5), "an id is not used twice");
        check(&after);
    }
}

/// Lets the nodes report a zone for each letter. A node with `-` does not answer.
fn report(record: &mut ClusterRecord, zones: &str) {
    let zones = (1..).map(NodeId).zip(zones.chars().map(String::from));
    let zones = zones.filter(|(_, zone)| zone != "-").collect();
    assert!(is_outdated(record, &zones));
    observe(record, &zones);
    assert!(!is_outdated(record, &zones));
}

fn is_spread(record: &ClusterRecord) -> bool {
    record.placements.iter().all(|it| most_in_one_zone(record, &it.nodes) == 1)
}

#[test]
fn zones_move_replicas_by_themselves_only_in_a_new_cluster() {
    for (epoch, zones, moves) in [(0, "aabbcc", 6), (0, "aabbc-", 0), (1, "aabbcc", 0)] {
        let before = ClusterRecord { epoch, ..record(6, 6) };
        let mut after = before.clone();
        report(&mut after, zones);
        assert_eq!((moved(&before, &after), is_spread(&after)), (moves, moves > 0));
    }
}

#[test]
fn added_drained_and_replaced_nodes_keep_replicas_in_different_zones() {
    let mut record = record(3, 12);
    let on = |record: &ClusterRecord, node: u64| {
        assert!(is_spread(record), "{record:?}");
        record.placements.iter().filter(|it| it.nodes.contains(&node)).count()
    };
    report(&mut record, "abc");
    assert_eq!((add(&mut record, "h4:1"), add(&mut record, "h5:1")), (Ok(4), Ok(5)));
    assert_eq!(on(&record, 4), 0, "its zone is not known yet");
    report(&mut record, "abca-");
    assert_eq!([1, 4, 5].map(|node| on(&record, node)), [6, 6, 0]);
    report(&mut record, "abcab");
    drain(&mut record, 1, false).unwrap();
    assert_eq!([1, 4, 5].map(|node| on(&record, node)), [0, 12, 6]);
    assert_eq!(replace(&mut record, 3, "h3:1"), Ok(6));
    assert_eq!(on(&record, 6), 12);
    drain(&mut record, 1, true).unwrap();
    report(&mut record, "ab-abd");
    assert_eq!([1, 4, 6].map(|node| on(&record, node)), [6, 6, 12]);
}

#[test]
fn placement_is_replaced_only_if_it_is_valid_and_based_on_the_current_one() {
    let mut record = record(5, 1);
    record.nodes[4].dead = true;
    let mut place = |shard, before: &[u64], after: &[u64]| {
        place(&mut record, &PlaceShard { shard, before: before.into(), after: after.into() })
    };
    let three = Err(Refused::Replicas { shard: 0, replicas: 3 });
    assert_eq!(place(0, &[1, 2, 3], &[1, 2, 2]), three);
    assert_eq!(place(0, &[1, 2, 3], &[1, 2, 3, 3]), three);
    assert_eq!(place(0, &[1, 2, 3], &[1, 2, 9]), Err(Refused::NoNode(9)));
    assert_eq!(place(0, &[1, 2, 3], &[1, 2, 5]), Err(Refused::Dead(5)));
    assert_eq!(place(1, &[1, 2, 3], &[1, 2, 4]), Err(Refused::NoShard(1)));
    assert_eq!(place(0, &[1, 2, 3], &[4, 2, 1]), Ok(()));
    assert_eq!(place(0, &[1, 2, 3], &[4, 2, 1]), Ok(()));
    assert_eq!(place(0, &[1, 2, 3], &[3, 2, 1]), Err(Refused::Changed(0)));
}

#[test]
fn node_that_never_ran_is_removed_without_a_drain() {
    let mut after = record(3, 4);
    add(&mut after, "h4:1").unwrap();
    remove_unused(&mut after, 4).unwrap();
    remove_unused(&mut after, 4).unwrap();
    check(&after);
    assert_eq!(moved(&record(3, 4), &after), 0);
    assert_eq!(replace(&mut after, 3, "h5:1"), Ok(5));
    let few = Refused::TooFewNodes { node: 5, left: 2, replicas: 3 };
    assert_eq!(remove_unused(&mut after, 5), Err(few));
}

#[test]
fn replacement_takes_over_all_replicas_of_a_lost_node() {
    let before = record(3, 16);
    let mut after = before.clone();
    assert_eq!(replace(&mut after, 3, "h2:1"), Err(Refused::AddrTaken(2)));
    assert_eq!(replace(&mut after, 9, "h9:1"), Err(Refused::NoNode(9)));
    assert_eq!(after, before);
    assert_eq!(replace(&mut after, 3, "h3:1"), Ok(4), "on the same machine");
    check(&after);
    assert_eq!(moved(&before, &after), 16);
    let done = after.clone();
    assert_eq!(replace(&mut after, 3, "h3:1"), Ok(4));
    assert_eq!(after, done);
}

#[test]
fn unsafe_or_invalid_change_is_refused_and_has_no_effect() {
    let before = record(3, 4);
    let mut after = before.clone();
    let few = Refused::TooFewNodes { node: 1, left: 2, replicas: 3 };
    assert_eq!(drain(&mut after, 1, false), Err(few));
    assert_eq!(remove(&mut after, 2, 0), Err(Refused::NotDrained { node: 2, shards: 4 }));
    assert_eq!(remove(&mut after, 7, 0), Err(Refused::NoNode(7)));
    assert_eq!(move_replica(&mut after, 0, 1, 2), Err(Refused::IsThere { shard: 0, node: 2 }));
    assert_eq!(move_replica(&mut after, 9, 1, 2), Err(Refused::NoShard(9)));
    for addr in ["", "h", "h:", "h:0", "h:70000", ":1", "http://h:1", "a b:1"] {
        assert_eq!(add(&mut after, addr), Err(Refused::Addr(addr.to_owned())));
    }
    assert_eq!(after, before);
    add(&mut after, "h4:1").unwrap();
    drain(&mut after, 1, false).unwrap();
    let wanted = Refused::NotDrained { node: 1, shards: 2 };
    assert_eq!(remove(&mut after, 1, 2), Err(wanted), "two moves are under way");
    assert_eq!(move_replica(&mut after, 0, 2, 1), Err(Refused::Draining(1)));
    drain(&mut after, 1, true).unwrap();
    check(&after);
}
