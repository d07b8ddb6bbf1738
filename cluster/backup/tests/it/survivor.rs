//! Tests of `src/survivor.rs`.

use rowlock_cluster_backup::survivor::{check_complete, cluster_of, ranked};
use rowlock_proto::v1;

/// Returns the survey of a node whose logs end at these shards, terms and indexes.
fn survey(node: u64, ends: &[(u32, u64, u64)]) -> v1::SurveyReply {
    let replica = |&(shard, term, index): &(u32, u64, u64)| v1::SurvivingReplica {
        shard,
        term,
        index,
        ..Default::default()
    };
    let replicas = ends.iter().map(replica).collect();
    v1::SurveyReply {
        node,
        cluster: vec![7; 16].into(),
        shards: 4,
        replicas,
        incarnation: node,
        ..v1::SurveyReply::default()
    }
}

#[test]
fn later_term_ranks_above_longer_log() {
    let (one, two) = (survey(1, &[(0, 2, 90), (1, 5, 40)]), survey(2, &[(0, 3, 80), (1, 5, 39)]));
    assert_eq!(ranked(&[&one, &two], 0), [1, 0]);
    assert_eq!(ranked(&[&one, &two], 1), [0, 1]);
}

#[test]
fn shards_without_a_readable_replica_are_named() {
    let mut one = survey(1, &[(0, 1, 9), (1, 1, 9), (2, 0, 0)]);
    one.replicas[2].error = "checksum mismatch".to_owned();
    let refused = check_complete(&[&one], 4).unwrap_err().to_string();
    assert!(
        refused.contains("of shards 2, 3 (node 1 can't be read: checksum mismatch)"),
        "{refused}"
    );
    check_complete(&[&one, &survey(2, &[(2, 1, 5), (3, 1, 5)])], 4).unwrap();
}

#[test]
fn survivors_of_two_clusters_are_refused() {
    let other = v1::SurveyReply { cluster: vec![8; 16].into(), ..survey(2, &[]) };
    let refused = cluster_of(&[&survey(1, &[]), &other]).unwrap_err().to_string();
    assert!(refused.contains("node 2 to cluster 0808"), "{refused}");
}
