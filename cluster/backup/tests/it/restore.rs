//! Tests of `src/restore.rs`.

use std::collections::BTreeMap;

use rowlock_cluster_backup::restore::{check_version, unrestored};
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{backup, v1};

/// Returns the shards that a node with such indexes and revisions still lacks.
fn left(replicas: [(u64, u64); 2], is_recorded: bool) -> anyhow::Result<Vec<u32>> {
    let begins = [5, 7].map(|revision| revision + backup::REVISIONS_SKIPPED);
    let replicas = (0..).zip(replicas).map(|(shard, (applied_index, revision))| {
        v1::ReplicaStatus { shard, applied_index, revision, ..v1::ReplicaStatus::default() }
    });
    let status = v1::StatusReply { replicas: replicas.collect(), ..Default::default() };
    unrestored(&begins, &BTreeMap::from([(1, status)]), is_recorded)
}

#[test]
fn backup_of_a_later_cluster_version_is_refused_by_name() {
    let node = |cluster_version_max| v1::StatusReply { cluster_version_max, ..Default::default() };
    let nodes = BTreeMap::from([(1, node(5)), (2, node(4))]);
    check_version(ClusterVersion::V1, &nodes).unwrap();
    let refused = check_version(ClusterVersion::V5, &nodes).unwrap_err().to_string();
    assert!(refused.contains("version 5, but node 2 supports only up to 4"), "{refused}");

    // The restore could not raise the backup on this node.
    let refused = check_version(ClusterVersion::V1, &BTreeMap::from([(1, node(3))])).unwrap_err();
    assert!(refused.to_string().contains("version 4, but node 1"), "{refused}");
}

#[test]
fn only_uninitialised_shards_are_restored() {
    let there = backup::REVISIONS_SKIPPED + 7;
    assert_eq!(left([(0, 0), (0, 0)], false).unwrap(), [0, 1]);
    assert_eq!(left([(0, 0), (2, there)], false).unwrap(), [0], "it goes on where it broke off");
    assert_eq!(left([(0, 0), (3, there + 1)], true).unwrap(), [0], "a hold has expired since");
    let refused = |replicas| left(replicas, false).unwrap_err().to_string();
    assert!(refused([(0, 0), (1, 0)]).contains("shard 1 is already initialised"));
    assert!(
        refused([(0, 0), (2, there + 1)]).contains("shard 1 is already initialised"),
        "a later backup"
    );
    assert!(refused([(3, 40), (2, there)]).contains("shard 0 is already initialised"));
    assert!(left([(2, there - 2), (2, there)], false).unwrap().is_empty());
}
