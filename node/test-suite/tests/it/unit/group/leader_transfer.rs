//! Tests of `src/group/leader_transfer.rs`.

use std::collections::BTreeMap;

use rowlock_node::group::leader_transfer::{Candidate, successor};
use rowlock_proto::{NodeId, ReplicaId};

fn check(last: [Option<u64>; 2], leads: [usize; 2], expected: u64) {
    let [second, third] = [(2, last[0]), (3, last[1])].map(|(node, last)| Candidate {
        node: NodeId(node),
        replica: ReplicaId(node),
        last,
        is_drained: false,
    });
    let leads = BTreeMap::from([(NodeId(2), leads[0]), (NodeId(3), leads[1])]);
    let (node, _) = successor(&[second, third], &leads, false).unwrap();
    assert_eq!(node, NodeId(expected), "{last:?} {leads:?}");
}

#[test]
fn drained_node_succeeds_only_if_no_other_can() {
    let candidates = [(2, true), (3, false)].map(|(node, is_drained)| Candidate {
        node: NodeId(node),
        replica: ReplicaId(node),
        last: Some(9),
        is_drained,
    });
    let leads = BTreeMap::from([(NodeId(3), 5)]);
    assert_eq!(successor(&candidates, &leads, false).unwrap().0, NodeId(3));
    assert_eq!(successor(&candidates[..1], &leads, false).unwrap().0, NodeId(2));
}

#[test]
fn successor_is_the_caught_up_node_with_fewest_leaderships() {
    check([Some(500), Some(500)], [5, 4], 3);
    check([Some(500), Some(500)], [4, 5], 2);
    check([Some(450), Some(500)], [4, 5], 2);
    check([Some(300), Some(500)], [4, 5], 3);
    check([None, Some(500)], [0, 5], 3);
    check([None, None], [1, 0], 3);
    assert_eq!(successor(&[], &BTreeMap::new(), false), None);
}

#[test]
fn successor_leads_the_most_shards_if_leaders_are_kept_together() {
    let candidates = [(2, false), (3, false), (4, true)].map(|(node, is_drained)| Candidate {
        node: NodeId(node),
        replica: ReplicaId(node),
        last: Some(9),
        is_drained,
    });
    let leads = BTreeMap::from([(NodeId(3), 1), (NodeId(4), 2)]);
    assert_eq!(successor(&candidates, &leads, true).unwrap().0, NodeId(3));
}
