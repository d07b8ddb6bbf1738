//! The handshake between nodes, and the addressing of frames.

use rowlock_proto::v1::frame::Kind;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::raft_client::RaftClient;
use rowlock_proto::v1::{self, answer, call, query};
use rowlock_proto::version::ClusterVersion;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use crate::cluster::{CLUSTER, Cluster, SHARDS, channel, until};
use crate::failure::replicas_agree;

pub(crate) fn hello() -> v1::Hello {
    let cluster = bytes::Bytes::copy_from_slice(&CLUSTER.0);
    v1::Hello {
        cluster,
        from_node: 2,
        to_node: 1,
        protocol: ClusterVersion::MINIMUM.number(),
        shards: SHARDS,
        replicas: 3,
        clock_bound_ms: 250,
        incarnation: 5,
        cluster_version_max: ClusterVersion::NEWEST.number(),
        cluster_version_initial: ClusterVersion::NEWEST.number(),
        ..v1::Hello::default()
    }
}

/// Opens a stream to the node `to`, as if from another.
async fn open(
    cluster: &Cluster,
    to: u64,
    hello: v1::Hello,
) -> Result<(mpsc::Sender<v1::FrameBatch>, Streaming<v1::FrameBatch>), Status> {
    let (sender, receiver) = mpsc::channel(4);
    let first = v1::FrameBatch { hello: Some(hello), frames: Vec::new() };
    sender.send(first).await.unwrap();
    let mut client = RaftClient::new(channel(cluster.addr(to)));
    let answers = client.frames(ReceiverStream::new(receiver)).await?.into_inner();
    Ok((sender, answers))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_of_another_cluster_or_node_are_refused() {
    let cluster = Cluster::start_first(3, 1);
    let wrong = [
        v1::Hello { cluster: bytes::Bytes::copy_from_slice(&[0; 16]), ..hello() },
        v1::Hello { to_node: 3, ..hello() },
        v1::Hello { from_node: 9, ..hello() },
        v1::Hello { from_node: 1, ..hello() },
        v1::Hello { protocol: 99, ..hello() },
        v1::Hello { shards: SHARDS + 1, ..hello() },
        v1::Hello { replicas: 2, ..hello() },
        v1::Hello { clock_bound_ms: 251, ..hello() },
    ];
    for hello in wrong {
        let refused = open(&cluster, 1, hello.clone()).await.map(drop).unwrap_err();
        assert_eq!(refused.code(), Code::FailedPrecondition, "{hello:?}");
    }
    assert!(open(&cluster, 1, hello()).await.is_ok());
}

/// Returns the node's own hello to a caller that it accepts.
pub(crate) async fn handshake(cluster: &Cluster, hello: v1::Hello) -> Result<v1::Hello, Status> {
    let (_sender, mut answers) = open(cluster, hello.to_node, hello).await?;
    Ok(answers.message().await?.unwrap().hello.unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p3_wiped_node_is_refused_under_its_old_id() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(40, 600_000).await;
    client.hold(event, &[1]).await;
    // Nodes recognise a wiped node only once they know the members of a group.
    replicas_agree(&cluster, u32::from(event.slot().number()) % SHARDS).await;
    cluster.stop(3);
    let (data, moved_away) = (cluster.data(3), cluster.data(9));
    std::fs::rename(&data, &moved_away).unwrap();
    cluster.restart(3);

    // The empty node knows no members, and so accepts every node. The nodes that know its old store refuse it.
    let to_it = v1::Hello { from_node: 1, to_node: 3, ..hello() };
    let wiped = handshake(&cluster, to_it).await.unwrap().incarnation;
    for knows in [1, 2] {
        let as_it = v1::Hello { from_node: 3, to_node: knows, incarnation: wiped, ..hello() };
        let refused = handshake(&cluster, as_it).await.unwrap_err();
        assert_eq!(refused.code(), Code::FailedPrecondition);
        assert!(refused.message().contains("put its data directory back"), "{refused}");
    }
    client.hold(event, &[2]).await;
    let status = cluster.status(3).await;
    assert!(status.replicas.iter().all(|replica| replica.term == 0), "{status:?}");

    // The status of the cluster shows it.
    for (node, others) in [(1, vec![3]), (3, vec![1, 2])] {
        until("a node that says whom it refuses", async || {
            let refused = cluster.status(node).await.refused_nodes;
            refused.iter().map(|it| it.node).eq(others.iter().copied())
                && refused.iter().all(|it| it.wiped_node == Some(3))
        })
        .await;
    }

    // Clients must not mistake it for a replica of an idle shard.
    let mut node = InventoryClient::new(channel(cluster.addr(3)));
    let shard = u32::from(event.slot().number()) % SHARDS;
    let mut feed = node.watch(v1::WatchRequest { shard, after: 0 }).await.unwrap().into_inner();
    assert_eq!(feed.message().await.unwrap(), None);
    let id = bytes::Bytes::copy_from_slice(&event.to_bytes());
    let kind = Some(query::Kind::GetEvent(v1::GetEvent { event: id }));
    let body = Some(call::Body::Query(v1::Query { stale: true, age_max_ms: None, kind }));
    let slot = event.slot().number().into();
    let asked = v1::Call { id: 1, slot, timeout_ms: 2000, trace: None, body };
    let answer = node.execute(asked).await.unwrap().into_inner();
    assert!(matches!(answer.body, Some(answer::Body::Retry(_))), "{answer:?}");

    cluster.stop(3);
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&moved_away, &data).unwrap();
    cluster.restart(3);
    replicas_agree(&cluster, u32::from(event.slot().number()) % SHARDS).await;
    until("nodes that accept one another", async || {
        cluster.status(1).await.refused_nodes.is_empty()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_frame_for_a_replica_that_is_not_here_is_rejected() {
    let cluster = Cluster::start_first(3, 1);
    let (sender, mut answers) = open(&cluster, 1, hello()).await.unwrap();
    let to_incarnation = answers.message().await.unwrap().unwrap().hello.unwrap().incarnation;
    // Valid frames would go from replica 2 to 1 in group 0, and from 1002 to 1001 in group 1.
    for (exchange, (group, from_replica, to_replica)) in
        (1..).zip([(0, 2, 77), (0, 3, 1), (1, 2, 1), (99, 2, 1)])
    {
        let body = bytes::Bytes::new();
        let kind = Kind::PreVote.into();
        let frame =
            v1::Frame { kind, exchange, group, from_replica, to_replica, body, to_incarnation };
        let batch = v1::FrameBatch { hello: None, frames: vec![frame] };
        sender.send(batch).await.unwrap();
        let answer = answers.message().await.unwrap().unwrap();
        assert_eq!(answer.frames[0].exchange, exchange);
        assert_eq!(answer.frames[0].kind(), Kind::Reject);
    }
    // A frame for the store that had this id before ends the connection.
    let kind = Kind::PreVote.into();
    let frame = v1::Frame { kind, group: 0, from_replica: 2, to_replica: 1, ..Default::default() };
    sender.send(v1::FrameBatch { hello: None, frames: vec![frame] }).await.unwrap();
    assert!(answers.message().await.unwrap().is_none());
}
