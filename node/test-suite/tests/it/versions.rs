//! The cluster version at which shards begin, and the raising of it.

use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;
use tonic::{Code, Status};

use crate::cluster::{Cluster, SHARDS, channel, until};
use crate::transport::{handshake, hello};

async fn raise(cluster: &Cluster, shard: u32, version: u32) -> Result<(), Status> {
    let mut result = Ok(());
    until("a leader that decides", async || {
        let mut leader = ClusterClient::new(channel(cluster.addr(cluster.leader(shard).await)));
        result = leader.raise_version(v1::RaiseVersionRequest { shard, version }).await.map(drop);
        !result.as_ref().is_err_and(|status| status.code() == Code::Unavailable)
    })
    .await;
    result
}

/// Waits until all replicas have begun, and have these versions by shard.
async fn have_versions(cluster: &Cluster, expected: [u32; SHARDS as usize]) {
    for node in cluster.running() {
        until("the versions of all replicas", async || {
            let replicas = cluster.status(node).await.replicas;
            let is_expected =
                |it: &v1::ReplicaStatus| it.cluster_version == expected[it.shard as usize];
            replicas.iter().all(|it| it.applied_index > 0 && is_expected(it))
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_cluster_begins_at_the_newest_version_and_reports_it() {
    let cluster = Cluster::start(3);
    have_versions(&cluster, [5; 4]).await;
    assert_eq!(cluster.metric(1, "rowlock_cluster_version{", "shard=\"3\"").await, 5);
    // Only a program's `main` names a commit.
    assert_eq!(cluster.metric(1, "rowlock_build_info", "commit=\"unknown\"").await, 1);
    let refused = raise(&cluster, 0, 6).await.unwrap_err();
    assert!(refused.message().contains("version 6 is needed"), "{refused}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn version_is_raised_only_with_all_nodes_up_and_then_earlier_programs_are_refused() {
    // Node 4 has no replica of shard 0, and still decides the version at which it begins.
    let mut cluster = Cluster::start_first(4, 3);
    cluster.at_version_1.push(4);
    cluster.restart(4);
    have_versions(&cluster, [1; 4]).await;
    let to_it = v1::Hello { from_node: 1, to_node: 2, ..hello() };
    let refused = handshake(&cluster, v1::Hello { protocol: 6, ..to_it }).await.unwrap_err();
    assert!(refused.message().contains("node 2 runs a program that supports"), "{refused}");

    cluster.stop(4);
    let refused = raise(&cluster, 0, 2).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert!(refused.message().contains("node 4 is down"), "{refused}");
    for node in cluster.running() {
        assert_eq!(cluster.status(node).await.cluster_version_required, 1, "the way back is open");
    }

    cluster.restart(4);
    raise(&cluster, 0, 2).await.unwrap();
    raise(&cluster, 0, 1).await.unwrap();
    have_versions(&cluster, [2, 1, 1, 1]).await;
    until("node 4 to adopt the version", async || {
        cluster.status(4).await.cluster_version_required == 2
    })
    .await;
    cluster.stop(4);
    cluster.restart(4);
    let earlier = v1::Hello { to_node: 4, cluster_version_max: 0, ..hello() };
    let refused = handshake(&cluster, earlier).await.unwrap_err();
    assert!(refused.message().contains("supports cluster version 1, and version 2"), "{refused}");

    // A cluster with half of its shards raised serves, and all can go on to the newest version.
    let mut client = cluster.client();
    let event = client.event_on_sale(40, 600_000).await;
    client.hold(event, &[1]).await;
    for shard in 0..SHARDS {
        raise(&cluster, shard, 5).await.unwrap();
    }
    have_versions(&cluster, [5; 4]).await;
    let previous = v1::Hello { to_node: 4, cluster_version_max: 4, ..hello() };
    let refused = handshake(&cluster, previous).await.unwrap_err();
    assert!(refused.message().contains("supports cluster version 4, and version 5"), "{refused}");
}
