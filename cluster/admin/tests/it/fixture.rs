//! A view of a cluster that several tests start from.

use rowlock_cluster_admin::members::View;
use rowlock_proto::v1;

/// Three nodes, and two shards on them; the second is moving to node 4.
pub(crate) fn view() -> View {
    let node = |node| v1::ClusterNode {
        node,
        addr: format!("h:{node}"),
        draining: node == 3,
        ..Default::default()
    };
    let place = |nodes: &[u64]| v1::Placement { nodes: nodes.to_vec() };
    let member = |node, votes, missing| v1::ShardMember {
        replica: node,
        node,
        votes,
        missing,
        incarnation: 0,
    };
    let voters = || vec![member(1, true, 0), member(2, true, 0), member(3, true, 4)];
    let moving = [voters(), vec![member(4, false, 700)]].concat();
    let led = |shard, members| v1::ShardMembers { shard, index: 7, members };
    View {
        cluster: "0a".repeat(16),
        record: v1::ClusterRecord {
            epoch: 2,
            nodes: (1..=4).map(node).collect(),
            last_node: 4,
            placements: vec![place(&[1, 2, 3]), place(&[1, 2, 4])],
        },
        up: [1, 2, 3, 4].into(),
        shards: [(0, (1, led(0, voters()))), (1, (2, led(1, moving)))].into(),
        ..View::default()
    }
}
