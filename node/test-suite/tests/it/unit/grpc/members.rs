//! Tests of `src/grpc/members.rs`.

use rowlock_node::base::config::ClusterId;
use rowlock_node::base::meta::{Layout, Map};
use rowlock_node::grpc::members::check_all_begun;
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::v1::{self, ClusterRecord};
use tonic::Code;

#[test]
fn node_is_added_only_once_every_shard_has_begun() {
    let layout = Layout { cluster: ClusterId([0; 16]), shards: 2, replicas: 1, clock_bound_ms: 1 };
    let nodes = vec![v1::ClusterNode { node: 1, ..Default::default() }];
    let placements = vec![v1::Placement { nodes: vec![1] }; 2];
    let record = ClusterRecord { nodes, placements, ..Default::default() };
    let mut map = Map::of_record(layout, record);
    let led = |shard| [v1::ShardMembers { shard, index: 1, members: Vec::new() }];
    let add = Change::Add(v1::AddNode::default());

    map.learn(None, &led(0));
    assert_eq!(check_all_begun(&map, &add).unwrap_err().code(), Code::Unavailable);
    assert!(check_all_begun(&map, &Change::Replace(v1::ReplaceNode::default())).is_ok());
    map.learn(None, &led(1));
    assert!(check_all_begun(&map, &add).is_ok());
}
