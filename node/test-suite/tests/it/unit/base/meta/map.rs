//! Tests of `src/base/meta/map.rs`.

use std::collections::BTreeSet;

use rowlock_node::base::meta::map::{Map, Replica};
use rowlock_proto::v1::{ClusterRecord, ShardMember, ShardMembers};
use rowlock_proto::{NodeId, ReplicaId, Slot};

fn map(nodes: u64, shards: u32, replicas: u32) -> Map {
    Map::at_bootstrap(&super::example_config(nodes, shards, replicas))
}

#[test]
fn replicas_have_distinct_nodes_and_unique_ids() {
    let map = map(5, 16, 3);
    let mut ids = BTreeSet::new();
    for shard in &map.shards {
        let nodes: BTreeSet<_> = shard.replicas.iter().map(|replica| replica.node).collect();
        assert_eq!(nodes.len(), 3);
        for replica in &shard.replicas {
            assert!(ids.insert(replica.id));
        }
    }
}

#[test]
fn first_leaders_spread_over_the_nodes() {
    let map = map(3, 16, 3);
    for node in 1..=3 {
        let first =
            map.shards.iter().filter(|s| map.preferred_leader(s.id) == Some(NodeId(node))).count();
        assert!((5..=6).contains(&first), "{first}");
    }
}

#[test]
fn every_slot_has_a_shard() {
    let map = map(3, 7, 3);
    let slots = (0..4096).filter_map(Slot::new);
    let used: BTreeSet<_> = slots.map(|slot| map.shard_of(slot)).collect();
    assert_eq!(used.len(), 7);
    assert!(used.iter().all(|shard| map.shards.iter().any(|entry| entry.id == *shard)));
}

#[test]
fn map_ignores_older_records_and_memberships() {
    let mut map = map(3, 2, 3);
    let reported = |index, node| {
        let members = vec![ShardMember { replica: 7, node, votes: true, ..ShardMember::default() }];
        ShardMembers { shard: 1, index, members }
    };
    map.learn(None, &[reported(5, 9), reported(4, 8), ShardMembers { shard: 7, ..reported(9, 7) }]);
    let replicas_of_shard_1 = |map: &Map| map.known_replicas(&map.shards[1]);
    assert_eq!(replicas_of_shard_1(&map), [Replica { id: ReplicaId(7), node: NodeId(9) }]);
    let record = ClusterRecord { epoch: 2, ..map.record.clone() };
    map.learn(Some(record.clone()), &[]);
    map.learn(Some(ClusterRecord { epoch: 1, ..ClusterRecord::default() }), &[]);
    assert_eq!(map.record, record);
    let fresh = Map::of_record(map.layout, record);
    let nodes: Vec<u64> =
        replicas_of_shard_1(&fresh).iter().map(|replica| replica.node.0).collect();
    assert_eq!(nodes, [2, 3, 1], "the desired placement, until a leader reports the members");
}
