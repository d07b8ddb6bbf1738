//! Membership changes, and the requests that nodes refuse during them.

use rowlock_proto::v1;
use rowlock_proto::v1::change_request::Change;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::members_client::MembersClient;
use rowlock_proto::version::ClusterVersion;
use tonic::{Code, Status};

use crate::cluster::{CLUSTER, Cluster, SHARDS, channel, until};

async fn change(cluster: &Cluster, change: Change) -> Result<v1::ChangeReply, Status> {
    let mut node = MembersClient::new(channel(cluster.addr(cluster.leader(0).await)));
    let request = v1::ChangeRequest { change: Some(change), from: None };
    Ok(node.change(request).await?.into_inner())
}

/// Waits until a change is refused for this reason, and not because a node or leader is not known yet.
async fn refused(cluster: &Cluster, wanted: Change, reason: &str) {
    let mut last = String::new();
    until(reason, async || {
        let refused = change(cluster, wanted.clone()).await.unwrap_err();
        last = refused.message().to_owned();
        refused.code() == Code::FailedPrecondition && last.contains(reason)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p10_a_node_is_replaced_only_where_a_majority_is_left() {
    // Shard 0 is on nodes 1 to 3, shard 1 on 2 to 4, shard 2 on 3 to 5.
    let mut cluster = Cluster::start(5);
    for shard in 0..SHARDS {
        cluster.leader(shard).await;
    }
    cluster.stop(4);
    cluster.stop(5);
    let replace = Change::Replace(v1::ReplaceNode { node: 5, addr: "127.0.0.1:9".to_owned() });
    refused(&cluster, replace.clone(), "do not answer either: 4").await;
    cluster.restart(4);
    // Node 4 answers before the others have connected to it again.
    until("a replacement", async || match change(&cluster, replace.clone()).await {
        Err(refused) if refused.code() == Code::FailedPrecondition => panic!("{refused}"),
        changed => changed.is_ok(),
    })
    .await;
    let reply = change(&cluster, replace).await.unwrap();
    assert_eq!(reply.node, 6, "it is done once");
    assert_eq!(reply.record.unwrap().epoch, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_reconfiguration_may_set_a_new_address() {
    // Shard 0, which keeps the record, is on nodes 1 to 3: node 4 never decides about itself.
    let mut cluster = Cluster::start(4);
    for shard in 0..SHARDS {
        cluster.leader(shard).await;
    }
    cluster.stop(4);
    cluster.restart_on_new_port(4);
    let is_at = |addr| Change::SetAddress(v1::SetAddress { node: 4, addr });
    refused(&cluster, is_at(cluster.addr(1).to_string()), "node 1 already uses").await;
    let moved = is_at(cluster.addr(4).to_string());
    until("the new address", async || change(&cluster, moved.clone()).await.is_ok()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_for_another_node_or_cluster_is_refused() {
    let cluster = Cluster::start(1);
    let mut node = MembersClient::new(channel(cluster.addr(1)));
    let hello = |cluster: [u8; 16], to_node| v1::Hello {
        cluster: cluster.to_vec().into(),
        from_node: 2,
        to_node,
        protocol: 1,
        shards: SHARDS,
        replicas: 1,
        clock_bound_ms: 250,
        incarnation: 7,
        cluster_version_max: ClusterVersion::NEWEST.number(),
        cluster_version_initial: ClusterVersion::NEWEST.number(),
        ..v1::Hello::default()
    };
    for (from, reason) in
        [(hello([9; 16], 1), "another cluster"), (hello(CLUSTER.0, 3), "meant for node 3")]
    {
        let open = v1::OpenReplicaRequest { from: Some(from.clone()), ..Default::default() };
        let open = node.open_replica(open).await.map(drop).unwrap_err();
        let change = Some(Change::Add(v1::AddNode { addr: "127.0.0.1:9".to_owned() }));
        let change = v1::ChangeRequest { change, from: Some(from) };
        let change = node.change(change).await.map(drop).unwrap_err();
        assert_eq!([open.message(), change.message()].map(|it| it.contains(reason)), [true; 2]);
    }
}

/// Otherwise a watcher would mistake the silence for an idle shard until the replica is deleted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removed_replica_ends_and_refuses_watches() {
    // Shard 0 is on nodes 1 to 3.
    let cluster = Cluster::start(4);
    for shard in 0..SHARDS {
        cluster.leader(shard).await;
    }
    let applied = async |node| {
        let replicas = cluster.status(node).await.replicas;
        replicas.iter().find(|it| it.shard == 0).map(|it| it.applied_index)
    };
    let follow = async |node| {
        let mut node = InventoryClient::new(channel(cluster.addr(node)));
        node.watch(v1::WatchRequest { shard: 0, after: 0 }).await.map(tonic::Response::into_inner)
    };
    let (mut from, mut to) = (3, 4);
    // On a busy machine the replica may be deleted before the test sees a refusal: then it moves back, and the test
    // tries again.
    until("a refusal by a replica that is still there", async || {
        until("a replica that can be followed", async || applied(from).await > Some(0)).await;
        let mut feed = follow(from).await.unwrap();
        let moved = Change::Move(v1::MoveReplica { shard: 0, from, to });
        until("a move", async || change(&cluster, moved.clone()).await.is_ok()).await;
        while let Ok(Some(_)) = feed.message().await {}
        let refused = follow(from).await.map(drop).unwrap_err();
        assert_eq!(refused.code(), Code::NotFound, "{refused}");
        let is_there = applied(from).await.is_some();
        std::mem::swap(&mut from, &mut to);
        is_there
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfer_to_a_stopped_node_is_refused() {
    let mut cluster = Cluster::start(3);
    let gone = cluster.leader(0).await % 3 + 1;
    cluster.stop(gone);
    // Until the leader notices that the node is down, the transfer is attempted and fails, and another leader is
    // elected.
    until("a refusal", async || {
        let mut leader = ClusterClient::new(channel(cluster.addr(cluster.leader(0).await)));
        let request = v1::TransferLeaderRequest { shard: 0, to_node: gone };
        let refused = leader.transfer_leader(request).await.unwrap_err();
        refused.message().contains("does not answer")
    })
    .await;
}
