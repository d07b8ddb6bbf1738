//! Tests of `src/membership/rebuild.rs`.

use std::time::Duration;

use rowlock_node::base::config::ClusterId;
use rowlock_node::base::meta::{Layout, Map};
use rowlock_node::membership::rebuild::{Obstacle, Silences, rebuild};
use rowlock_node::membership::record;
use rowlock_proto::NodeId;
use rowlock_proto::v1::{ClusterNode, ClusterRecord, Placement, ShardMember, ShardMembers};
use tokio::time::Instant;

const AFTER: Duration = Duration::from_secs(20);

/// Returns a map with a node for each letter, which is its zone, and one shard on the first three.
fn map(zones: &str, down: &[u64]) -> Map {
    let node = |(node, zone): (u64, char)| ClusterNode {
        node,
        zone: zone.into(),
        ..ClusterNode::default()
    };
    let nodes: Vec<ClusterNode> = (1..).zip(zones.chars()).map(node).collect();
    let up = nodes.iter().filter(|it| !down.contains(&it.node));
    let zones = up.map(|it| (NodeId(it.node), it.zone.clone())).collect();
    let placements = vec![Placement { nodes: vec![1, 2, 3] }];
    let record = ClusterRecord { epoch: 1, nodes, placements, ..ClusterRecord::default() };
    let layout = Layout { cluster: ClusterId([0; 16]), shards: 1, replicas: 3, clock_bound_ms: 1 };
    let mut map = Map { zones, ..Map::of_record(layout, record) };
    let member = |node| ShardMember { replica: node, node, votes: true, ..Default::default() };
    let members = [1, 2, 3].map(member).into();
    map.learn(None, &[ShardMembers { shard: 0, index: 1, members }]);
    map
}

fn rebuilt(zones: &str, down: &[u64]) -> Result<Vec<u64>, Obstacle> {
    Ok(rebuild(&map(zones, down), 3)?.placements.remove(0).nodes)
}

/// Looks at each map with its term, after its pause in seconds. Returns true if node 3 is overdue in the end.
fn is_overdue(looks: &[(&Map, u64, u64)]) -> bool {
    let (mut silences, mut now, mut overdue) = (Silences::default(), Instant::now(), vec![]);
    for &(map, term, pause) in looks {
        now += Duration::from_secs(pause);
        overdue = silences.overdue(map, (term, now), AFTER);
    }
    overdue == [3]
}

#[test]
fn node_is_overdue_only_after_a_silence_that_one_leader_watched() {
    let (up, down) = (&map("abcc", &[]), &map("abcc", &[3]));
    assert!(is_overdue(&[(down, 1, 0), (down, 1, 10), (down, 1, 10)]));
    assert!(!is_overdue(&[(down, 1, 0), (down, 1, 10), (down, 1, 9)]));
    assert!(!is_overdue(&[(down, 1, 0), (up, 1, 10), (down, 1, 10)]), "it came back");
    assert!(!is_overdue(&[(down, 1, 0), (down, 1, 10), (down, 3, 10)]), "another leader");
    assert!(!is_overdue(&[(down, 1, 0), (down, 1, 60)]), "the leader was frozen");
}

#[test]
fn node_that_another_one_reaches_is_not_overdue() {
    let hidden = &Map { reached: [3].into(), ..map("abcc", &[3]) };
    assert!(!is_overdue(&[(hidden, 1, 0), (hidden, 1, 10), (hidden, 1, 10)]));
}

#[test]
fn replica_is_rebuilt_in_a_zone_that_the_shard_lacks() {
    assert_eq!(rebuilt("abcabc", &[3]), Ok(vec![1, 2, 6]));
    assert_eq!(rebuilt("abcacd", &[3, 5]), Ok(vec![1, 2, 6]));
}

#[test]
fn p10_nothing_is_rebuilt_without_a_fit_node_or_a_majority() {
    assert_eq!(rebuilt("abcabc", &[3, 6]), Err(Obstacle::Zone(0)), "a whole zone is down");
    assert_eq!(rebuilt("abc", &[3]), Err(Obstacle::NoNode(0)));
    assert_eq!(rebuilt("abcc", &[3, 4]), Err(Obstacle::NoNode(0)));
    assert_eq!(rebuilt("abcabc", &[2, 3]), Err(Obstacle::NoMajority(0)));
    let mut map = map("abcc", &[3]);
    map.shards[0].index = None;
    assert_eq!(rebuild(&map, 3), Err(Obstacle::NoMajority(0)));
}

#[test]
fn dead_node_that_returns_gets_its_share_again() {
    let mut before = map("abcc", &[3]);
    before.record.placements.push(Placement { nodes: vec![2, 1, 4] });
    let mut after = rebuild(&before, 3).unwrap();
    let on_third = |record: &ClusterRecord| {
        record.placements.iter().filter(|it| it.nodes.contains(&3)).count()
    };
    record::observe(&mut after, &before.zones);
    assert_eq!((after.nodes[2].dead, on_third(&after)), (true, 0));
    record::observe(&mut after, &map("abcc", &[]).zones);
    assert_eq!((after.nodes[2].dead, on_third(&after)), (false, 1));
}
