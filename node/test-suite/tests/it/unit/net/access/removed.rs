//! Tests of `src/net/access/removed.rs`.

use rowlock_node::net::access::removed::{is_removal_of, node_of, refusal};
use rowlock_proto::NodeId;
use rowlock_proto::v1::{ClusterNode, ClusterRecord};
use rowlock_tls::{Identity, Role};

#[test]
fn only_certificates_of_former_nodes_are_void() {
    let nodes = [1, 3].map(|node| ClusterNode { node, ..ClusterNode::default() }).to_vec();
    let record = ClusterRecord { epoch: 2, nodes, last_node: 4, placements: Vec::new() };
    let is_void = |role, name| {
        node_of(&Identity::new(&"0".repeat(32), role, name).unwrap(), &record).is_some()
    };
    let names = ["1", "2", "3", "4", "5", "north"];
    assert_eq!(names.map(|it| is_void(Role::Node, it)), [false, true, false, true, false, false]);
    assert!(!is_void(Role::Api, "2"));
    assert!(is_removal_of(&refusal(NodeId(2)), NodeId(2)));
    assert!(!is_removal_of(&refusal(NodeId(2)), NodeId(5)));
}
