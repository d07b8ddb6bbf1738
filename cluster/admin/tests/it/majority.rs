//! Tests of `src/majority.rs`.

use rowlock_cluster_admin::majority::{lost, summary};
use rowlock_cluster_admin::status;
use rowlock_cluster_admin::upgrade::Survey;
use rowlock_proto::v1;

#[derive(Clone, Copy)]
enum Node {
    Down,
    Empty,
    HasData,
    /// Has data, and refuses the nodes that are empty.
    Refuses,
}
use Node::{Down, Empty, HasData, Refuses};

/// Returns the summary for five nodes, with shard 0 on the first three and shard 1 on the last three.
fn check(nodes: [Node; 5]) -> Option<String> {
    let entry = |shard, nodes: [u64; 3]| v1::ShardEntry {
        shard,
        replicas: nodes.map(|node| v1::ReplicaEntry { replica: node, node }).to_vec(),
        leader_node: 0,
    };
    let shards = vec![entry(0, [1, 2, 3]), entry(1, [3, 4, 5])];
    let map = v1::ClusterMap { shards, ..v1::ClusterMap::default() };
    let empty = (1..).zip(nodes).filter(|(_, it)| matches!(it, Empty));
    let empty: Vec<_> = empty
        .map(|(node, _)| v1::RefusedNode { node, reason: String::new(), wiped_node: None })
        .collect();
    let status = |node: Node| {
        let (last_log_index, refused_nodes) = match node {
            Down => return None,
            Empty => (0, Vec::new()),
            HasData => (9, Vec::new()),
            Refuses => (9, empty.clone()),
        };
        let replica = |shard| v1::ReplicaStatus { shard, last_log_index, ..Default::default() };
        let replicas = vec![replica(0), replica(1)];
        Some(v1::StatusReply { replicas, refused_nodes, ..Default::default() })
    };
    let lost = lost(&map, &(1..).zip(nodes.map(status)).collect());
    (!lost.is_empty()).then(|| summary(&lost))
}

#[test]
fn shard_is_lost_when_half_of_its_replicas_are_down_or_wiped() {
    assert_eq!(check([Down, HasData, HasData, Down, HasData]), None);
    assert_eq!(check([Empty, Down, Down, Down, Down]), None, "the cluster has not begun");
    assert_eq!(check([HasData, Empty, Empty, Empty, Empty]), None, "a restore is under way");
    let first = "the majority of shard 0 is lost without nodes 1, 2";
    assert_eq!(check([Down, Down, HasData, HasData, HasData]).unwrap(), first);
    assert_eq!(check([Empty, Down, Refuses, HasData, HasData]).unwrap(), first);
    assert_eq!(
        check([Down, Down, Down, Down, HasData]).unwrap(),
        "the majority of shards 0, 1 is lost without nodes 1, 2, 3, 4, and no replica of shard 0 answers"
    );
}

#[test]
fn of_two_leaders_in_one_term_the_higher_replica_leads() {
    // Node 1 got its replica last, so that replica has the highest id.
    let places = [(1, 4), (2, 2)].map(|(node, replica)| v1::ReplicaEntry { node, replica });
    let map = v1::ClusterMap {
        nodes: places.map(|it| v1::NodeEntry { node: it.node, ..Default::default() }).to_vec(),
        shards: vec![v1::ShardEntry { replicas: places.to_vec(), ..Default::default() }],
        ..Default::default()
    };
    let leading = |place: v1::ReplicaEntry, term| {
        let role = "leader".to_owned();
        let own = v1::ReplicaStatus { replica: place.replica, role, term, ..Default::default() };
        (place.node, Some(v1::StatusReply { replicas: vec![own], ..Default::default() }))
    };

    for (term_of_node_2, leader) in [(3, 1), (4, 2)] {
        let known = [leading(places[0], 3), leading(places[1], term_of_node_2)].into();
        assert_eq!(status::build(&map, &known).shards[0].leader, Some(leader));
        assert_eq!(Survey::of(&map, &known, &[]).shards[0].leader, Some(leader));
    }
}
