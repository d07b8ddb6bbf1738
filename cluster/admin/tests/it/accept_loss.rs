//! Tests of `src/accept_loss.rs`.

use rowlock_cluster_admin::accept_loss::{check_order, check_other_history};
use rowlock_proto::v1;

/// Accepts a node of three, each with the index at which its log ends and whether it is in doubt.
fn accept(node: u64, nodes: [(u64, bool); 3]) -> anyhow::Result<()> {
    let shard =
        v1::ShardEntry { replicas: vec![v1::ReplicaEntry::default(); 3], ..Default::default() };
    let surveys = (1..).zip(nodes).map(|(node, (index, is_in_doubt))| v1::SurveyReply {
        node,
        doubt: if is_in_doubt { "short" } else { "" }.to_owned(),
        replicas: vec![v1::SurvivingReplica { index, ..Default::default() }],
        ..Default::default()
    });
    check_order(
        node,
        &v1::ClusterMap { shards: vec![shard], ..Default::default() },
        &surveys.collect::<Vec<_>>(),
    )
}

#[test]
fn p3_majority_is_not_restored_without_the_node_that_has_most() {
    accept(1, [(5, true), (5, true), (8, true)]).unwrap();
    accept(3, [(5, false), (5, true), (8, true)]).unwrap();
    accept(2, [(8, false), (5, true), (8, true)]).unwrap();

    let refused = accept(2, [(5, false), (5, true), (8, true)]).unwrap_err().to_string();
    assert!(refused.contains("accept-loss 3` first"), "{refused}");
}

#[test]
fn p3_fork_is_not_accepted_while_the_other_history_runs() {
    let fork = v1::Fork { other_node: 1, is_old_copy: true, ..Default::default() };
    let replica = v1::ReplicaStatus { last_log_index: 9, ..Default::default() };
    let running = v1::StatusReply { replicas: vec![replica], ..Default::default() };

    let refused = check_other_history(2, fork, Some(&running)).unwrap_err().to_string();
    assert!(refused.contains("node 2 is an old copy"), "{refused}");
    assert!(refused.contains("--prefer-node 1 rescue-1"), "{refused}");

    let without_replicas = v1::StatusReply::default();
    check_other_history(2, fork, Some(&without_replicas)).unwrap();
    check_other_history(2, fork, None).unwrap();
}
