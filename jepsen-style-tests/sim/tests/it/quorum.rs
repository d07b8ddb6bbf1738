//! Tests of `src/quorum.rs`.

use rowlock_jepsen_sim::quorum::is_majority;
use rowlock_node::simulated::ReplicaStatus;
use rowlock_proto::{ReplicaId, ShardId};

/// Replicas 1 to 4 are the committed voters, and `voters` the newest in the log.
fn decide(holders: &[u64], voters: &[u64]) -> bool {
    let leader = ReplicaStatus {
        shard: ShardId(0),
        replica: ReplicaId(1),
        term: 2,
        leads: true,
        voters: voters.iter().copied().map(ReplicaId).collect(),
        quorums: vec![(1..=4).map(ReplicaId).collect()],
        last: None,
        committed: None,
        applied: None,
        snapshot: None,
        purged: None,
    };
    is_majority(&leader, |replica| holders.contains(&replica.0))
}

#[test]
fn two_of_four_voters_decide_only_while_another_one_is_removed() {
    assert!(decide(&[1, 2], &[1, 2, 3]));

    assert!(!decide(&[1, 2], &[1, 2, 3, 4]));
    assert!(!decide(&[1, 4], &[1, 2, 3]));
    assert!(!decide(&[1], &[1, 2, 3]));
}
