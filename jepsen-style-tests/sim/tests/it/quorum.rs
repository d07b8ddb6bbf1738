//! Tests of `src/quorum.rs`.

use rowlock_jepsen_sim::quorum::{is_majority, is_majority_of_longer_log};
use rowlock_node::simulated::ReplicaStatus;
use rowlock_proto::{ReplicaId, ShardId};

/// Replicas 1 to 4 are the committed voters, and `voters` the newest in the log, which ends at `last`.
pub(crate) fn replica(id: u64, last: u64, voters: &[u64]) -> ReplicaStatus {
    ReplicaStatus {
        shard: ShardId(0),
        replica: ReplicaId(id),
        term: 2,
        leads: id == 3,
        voters: voters.iter().copied().map(ReplicaId).collect(),
        quorums: vec![(1..=4).map(ReplicaId).collect()],
        last: Some(last),
        committed: None,
        applied: None,
        snapshot: None,
        purged: None,
    }
}

fn decide(holders: &[u64], voters: &[u64]) -> bool {
    is_majority(&replica(3, 1, voters), |replica| holders.contains(&replica.0))
}

#[test]
fn two_of_four_voters_decide_only_while_another_one_is_removed() {
    assert!(decide(&[1, 2], &[1, 2, 3]));

    assert!(!decide(&[1, 2], &[1, 2, 3, 4]));
    assert!(!decide(&[1, 4], &[1, 2, 3]));
    assert!(!decide(&[1], &[1, 2, 3]));
}

/// These are the logs of seed 572305516772. Entry 155 removes replica 4, and the leader then commits entry 154.
#[test]
fn follower_may_apply_by_a_change_of_members_that_has_not_reached_it() {
    let all = [1, 2, 3, 4];
    let follower = replica(1, 154, &all);
    let leader = replica(3, 156, &[1, 2, 3]);
    let decide = |holders: &[u64], leader: ReplicaStatus| {
        let others = [follower.clone(), replica(2, 153, &all), leader, replica(4, 146, &all)];
        is_majority_of_longer_log(&follower, &others, |replica| holders.contains(&replica.0))
    };

    assert!(decide(&[1, 3], leader.clone()));

    assert!(!decide(&[1, 4], leader.clone()));
    assert!(!decide(&[1, 3], replica(3, 156, &all)));
    assert!(!decide(&[1, 3], ReplicaStatus { last: Some(140), ..leader.clone() }));
    assert!(!decide(&[1, 3], ReplicaStatus { term: 1, ..leader.clone() }));
    assert!(!decide(&[1, 3], ReplicaStatus { shard: ShardId(1), ..leader.clone() }));
    assert!(!decide(&[1], ReplicaStatus { quorums: Vec::new(), ..leader }));
}
