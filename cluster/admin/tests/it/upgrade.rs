//! Tests of `src/upgrade.rs`.

use rowlock_cluster_admin::upgrade::{Stage, Survey, minimum};
use rowlock_proto::build;
use rowlock_proto::v1;
use rowlock_proto::version::ClusterVersion;

/// Supported version, required version, and the versions of shards 0 and 1. A replica with 0 has not begun.
type Reported = Option<(u32, u32, [u32; 2])>;

fn survey(nodes: [Reported; 2]) -> Survey {
    survey_with(nodes, &[])
}

fn survey_with(nodes: [Reported; 2], api_servers: &[v1::ApiServer]) -> Survey {
    let shard = |shard| v1::ShardEntry { shard, ..v1::ShardEntry::default() };
    let node = |node| v1::NodeEntry { node, ..v1::NodeEntry::default() };
    let (nodes_of_map, shards) = ([1, 2].map(node).to_vec(), [0, 1].map(shard).to_vec());
    let map = v1::ClusterMap { nodes: nodes_of_map, shards, ..v1::ClusterMap::default() };
    let replica = |(shard, cluster_version)| v1::ReplicaStatus {
        shard,
        cluster_version,
        applied_index: u64::from(cluster_version > 0),
        ..v1::ReplicaStatus::default()
    };
    let status = |(max, required, shards): (u32, u32, [u32; 2])| v1::StatusReply {
        cluster_version_max: max,
        cluster_version_required: required,
        replicas: (0..).zip(shards).map(replica).collect(),
        ..v1::StatusReply::default()
    };
    Survey::of(&map, &(1..).zip(nodes.map(|node| node.map(status))).collect(), api_servers)
}

#[test]
fn stage_and_obstacles_follow_from_the_nodes_reports() {
    let (old, new) = (Some((4, 1, [1, 1])), Some((5, 4, [1, 1])));
    let (previous, upgraded) = (Some((4, 4, [4, 4])), Some((5, 4, [4, 4])));
    for (nodes, stage, can_go_back, obstacle) in [
        ([old, old], Stage::Upgrading, true, "node 1 runs a program that supports only"),
        ([new, old], Stage::Upgrading, true, "node 2 runs a program that supports only"),
        ([new, None], Stage::Upgrading, false, "node 2 does not answer"),
        ([None, None], Stage::Unknown, false, "node 1 does not answer"),
        ([new, new], Stage::Ready, true, ""),
        ([new, Some((5, 4, [4, 1]))], Stage::Ready, true, ""),
        ([Some((5, 4, [0, 0])); 2], Stage::Unknown, false, ""),
        ([new, Some((5, 5, [1, 1]))], Stage::Finalizing, false, ""),
        ([old, Some((5, 5, [5, 1]))], Stage::Finalizing, false, "node 1 runs a program"),
        ([new, Some((5, 5, [5, 5]))], Stage::Finalized, false, ""),
        ([upgraded, previous], Stage::Upgrading, true, "node 2 runs a program"),
        ([upgraded, upgraded], Stage::Ready, true, ""),
    ] {
        let survey = survey(nodes);
        assert_eq!((survey.stage, survey.can_go_back), (stage, can_go_back), "{nodes:?}");
        let first = survey.obstacles.first().map_or("", String::as_str);
        assert!(first.starts_with(obstacle) && first.is_empty() == obstacle.is_empty(), "{first}");
    }
}

#[test]
fn running_api_server_that_announces_an_earlier_release_delays_the_finalisation() {
    let upgraded = Some((ClusterVersion::NEWEST.number(), 4, [4, 4]));
    let earlier = v1::ApiServer {
        name: "web-1/0.0.0.0:8080".to_owned(),
        build: "0.3.0 (0123456789ab)".to_owned(),
        health: Some(v1::ApiServerHealth::default()),
        ..v1::ApiServer::default()
    };

    let waiting = survey_with([upgraded; 2], std::slice::from_ref(&earlier));
    assert_eq!(waiting.stage, Stage::Upgrading);
    assert!(waiting.obstacles[0].contains(&earlier.name), "{:?}", waiting.obstacles);

    let harmless = [
        v1::ApiServer { build: build::text().to_owned(), ..earlier.clone() },
        v1::ApiServer { stopped: true, ..earlier.clone() },
        v1::ApiServer { age_ms: 60_000, ..earlier },
    ];
    assert_eq!(survey_with([upgraded; 2], &harmless).stage, Stage::Ready);
}

#[test]
fn shard_below_the_minimum_is_reported_with_the_command_that_raises_it() {
    let with = |shards| Some((5, 4, shards));
    for (nodes, is_below) in [
        ([with([3, 3]), with([3, 3])], true),
        ([with([4, 1]), None], true),
        ([with([4, 4]), with([4, 4])], false),
        // One node lags, or has not got its replicas yet.
        ([with([4, 4]), with([1, 3])], false),
        ([with([0, 0]), None], false),
    ] {
        let survey = survey(nodes);
        assert_eq!(survey.below_minimum, is_below, "{nodes:?}");
        assert_eq!(survey.advice().contains("rowctl upgrade finalize --minimum"), is_below);
    }
}

#[test]
fn only_a_seal_or_a_node_without_the_minimum_keeps_the_raise_from_being_tried() {
    let (previous, upgraded) = (Some((4, 3, [3, 3])), Some((5, 4, [3, 3])));
    assert_eq!(minimum::obstacle(&survey([upgraded, previous])), None);
    assert_eq!(minimum::obstacle(&survey([upgraded, None])), None);

    let too_old = minimum::obstacle(&survey([upgraded, Some((3, 3, [3, 3]))])).unwrap();
    assert!(too_old.starts_with("node 2 runs a program without that version"), "{too_old}");

    let sealed = Survey { is_sealed: true, ..survey([upgraded; 2]) };
    assert!(minimum::obstacle(&sealed).unwrap().contains("sealed"));
    assert!(!sealed.advice().contains("upgrade finalize"), "{}", sealed.advice());
}
