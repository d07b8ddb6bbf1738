//! The cluster version at which shards begin, and the raising of it.

use rowlock_node::base::meta::identity::IdentityFile;
use rowlock_node::base::version::VersionStore as _;
use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::version::ClusterVersion;
use tonic::{Code, Status};

use crate::cluster::{Cluster, SHARDS, channel, until};
use crate::failure::replicas_agree;
use crate::transport::{handshake, hello};

/// The newest cluster version that the previous release supports.
const PREVIOUS_RELEASE: u32 = 4;

/// Starts three nodes, and waits until their shards have begun at `version`.
async fn cluster_at(version: u32) -> Cluster {
    let mut cluster = Cluster::start_first(3, 0);
    for node in 1..=3 {
        cluster.initial_versions.insert(node, ClusterVersion::of(version));
        cluster.restart(node);
    }

    have_versions(&cluster, [version; 4]).await;
    cluster
}

/// Returns the version that a program must support to start on a node's data directory.
fn stored_format(cluster: &Cluster, node: u64) -> u32 {
    IdentityFile(cluster.data(node)).load().unwrap().number()
}

/// Greets node 1 as node 2, with a program that supports at most `version_max`.
async fn handshake_of_program(cluster: &Cluster, version_max: u32) -> Result<v1::Hello, Status> {
    let hello = v1::Hello { protocol: 1, cluster_version_max: version_max, ..hello() };
    handshake(cluster, hello).await
}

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
async fn node_admits_the_previous_release_and_refuses_a_program_below_the_minimum() {
    // No shard has begun, so only the node's start can have required a version.
    let cluster = Cluster::start_first(3, 1);

    let refused = handshake_of_program(&cluster, 3).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert_eq!(
        refused.message(),
        "node 2 runs a program that supports cluster version 3, and version 4 is needed: install a later release \
         there, and restart it"
    );

    let answer = handshake_of_program(&cluster, PREVIOUS_RELEASE).await.unwrap();
    assert_eq!(answer.protocol, PREVIOUS_RELEASE);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_directory_of_an_old_format_sells_and_stays_open_to_the_previous_release() {
    let mut cluster = cluster_at(3).await;
    cluster.stop(1);
    IdentityFile(cluster.data(1)).save(ClusterVersion::of(3)).unwrap();

    cluster.restart(1);
    assert_eq!(cluster.status(1).await.cluster_version_required, 4);
    assert_eq!(stored_format(&cluster, 1), PREVIOUS_RELEASE);

    // Nodes neither raise a shard by themselves, nor refuse sales below the minimum.
    let mut client = cluster.client();
    let event = client.event_on_sale(40, 600_000).await;
    client.hold(event, &[1]).await;
    have_versions(&cluster, [3; 4]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn majority_raises_to_the_minimum_and_a_node_that_was_down_catches_up() {
    let mut cluster = cluster_at(1).await;
    let mut client = cluster.client();
    let event = client.event_on_sale(40, 600_000).await;
    client.hold(event, &[1]).await;

    cluster.stop(3);
    for shard in 0..SHARDS {
        raise(&cluster, shard, 4).await.unwrap();
    }
    client.hold(event, &[2]).await;

    cluster.restart(3);
    have_versions(&cluster, [4; 4]).await;
    for shard in 0..SHARDS {
        replicas_agree(&cluster, shard).await;
    }

    // Repeats change nothing, and a version never goes back.
    raise(&cluster, 0, 4).await.unwrap();
    raise(&cluster, 0, 2).await.unwrap();
    have_versions(&cluster, [4; 4]).await;

    for node in cluster.running() {
        assert_eq!(stored_format(&cluster, node), PREVIOUS_RELEASE, "the way back is open");
        assert_eq!(cluster.status(node).await.cluster_version_required, PREVIOUS_RELEASE);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newest_version_needs_all_nodes_and_then_the_previous_release_is_refused() {
    // Node 4 has no replica of shard 0, and still decides the version at which it begins.
    let mut cluster = Cluster::start_first(4, 3);
    cluster.initial_versions.insert(4, ClusterVersion::MINIMUM);
    cluster.restart(4);
    have_versions(&cluster, [4; 4]).await;
    let to_it = v1::Hello { from_node: 1, to_node: 2, ..hello() };
    let refused = handshake(&cluster, v1::Hello { protocol: 6, ..to_it }).await.unwrap_err();
    assert!(refused.message().contains("node 2 runs a program that supports"), "{refused}");

    cluster.stop(4);
    let refused = raise(&cluster, 0, 5).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert!(refused.message().contains("node 4 is down"), "{refused}");
    for node in cluster.running() {
        assert_eq!(stored_format(&cluster, node), PREVIOUS_RELEASE, "the way back is open");
    }

    cluster.restart(4);
    raise(&cluster, 0, 5).await.unwrap();
    have_versions(&cluster, [5, 4, 4, 4]).await;
    until("node 4 to adopt the version", async || {
        cluster.status(4).await.cluster_version_required == 5
    })
    .await;

    cluster.stop(4);
    cluster.restart(4);
    let previous = v1::Hello { to_node: 4, cluster_version_max: PREVIOUS_RELEASE, ..hello() };
    let refused = handshake(&cluster, previous).await.unwrap_err();
    assert!(refused.message().contains("supports cluster version 4, and version 5"), "{refused}");

    // A cluster with some of its shards raised serves, and the others can follow.
    let mut client = cluster.client();
    let event = client.event_on_sale(40, 600_000).await;
    client.hold(event, &[1]).await;
    for shard in 0..SHARDS {
        raise(&cluster, shard, 5).await.unwrap();
    }
    have_versions(&cluster, [5; 4]).await;
}
