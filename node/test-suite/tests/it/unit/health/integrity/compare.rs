//! Tests of `src/health/integrity/compare.rs`.

use Outcome::{Agrees, Outvoted, Undecided};
use rowlock_node::health::integrity::compare::judge;
use rowlock_proto::v1::comparison::Outcome;
use rowlock_proto::{NodeId, ShardId, v1};

/// Judges the answers of nodes 1, 2, …, each an index and a digest.
fn check(voters: usize, answers: &[(u64, u8)], expected: &[(u64, Outcome)]) {
    let digests = (1..).zip(answers).map(|(node, &(index, digest))| {
        (NodeId(node), v1::CutDigest { replica: node, index, digest: vec![digest].into() })
    });
    let results = judge(ShardId(0), digests.collect(), voters);
    let found: Vec<_> = results.iter().map(|(node, it)| (node.0, it.outcome())).collect();
    assert_eq!(found, expected, "{answers:?}");
}

#[test]
fn majority_names_the_odd_replica() {
    check(3, &[(9, 1), (9, 1), (9, 1)], &[(1, Agrees), (2, Agrees), (3, Agrees)]);
    check(3, &[(9, 2), (9, 1), (9, 1)], &[(1, Outvoted), (2, Agrees), (3, Agrees)]);
}

#[test]
fn without_a_majority_no_replica_is_called_damaged() {
    check(3, &[(9, 1), (9, 2), (9, 3)], &[(1, Undecided), (2, Undecided), (3, Undecided)]);
    check(3, &[(9, 1), (9, 2)], &[(1, Undecided), (2, Undecided)]);
    check(5, &[(9, 1), (9, 1), (9, 2)], &[(1, Undecided), (2, Undecided), (3, Undecided)]);
}

#[test]
fn lagging_and_missing_replicas_raise_nothing() {
    check(3, &[(9, 1), (7, 2), (9, 1)], &[(1, Agrees), (3, Agrees)]);
    check(3, &[(9, 1), (8, 2), (7, 3)], &[]);
    check(5, &[(9, 1), (9, 1)], &[]);
    check(3, &[], &[]);
}
