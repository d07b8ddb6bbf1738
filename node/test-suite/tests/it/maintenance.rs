//! Drains of leaders, compactions, and the record of a take-over.

use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;
use tonic::transport::Channel;

use crate::cluster::{Cluster, channel, until};

fn node(cluster: &Cluster, id: u64) -> ClusterClient<Channel> {
    ClusterClient::new(channel(cluster.addr(id)))
}

async fn leads(cluster: &Cluster, id: u64) -> bool {
    cluster.status(id).await.replicas.iter().any(|it| it.role == "leader")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drained_node_gets_no_shard_back_after_a_restart_until_that_is_undone() {
    let mut cluster = Cluster::start(3);
    until("a shard on node 1", async || leads(&cluster, 1).await).await;
    node(&cluster, 1).drain_leaders(v1::DrainLeadersRequest { undo: false }).await.unwrap();
    until("the drain", async || !leads(&cluster, 1).await).await;
    cluster.stop(1);
    cluster.restart(1);
    let clock = node(&cluster, 1).clock(v1::ClockRequest {}).await.unwrap().into_inner();
    assert!(clock.health.unwrap().leaders_drained);
    until("a refused transfer", async || {
        let request = v1::TransferLeaderRequest { shard: 0, to_node: 1 };
        let asked = node(&cluster, cluster.leader(0).await).transfer_leader(request).await;
        asked.is_err_and(|it| it.message().contains("--leaders-only --undo"))
    })
    .await;
    node(&cluster, 1).drain_leaders(v1::DrainLeadersRequest { undo: true }).await.unwrap();
    until("its shards to return", async || leads(&cluster, 1).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_replica_sells_during_a_drain_and_a_compaction() {
    let mut cluster = Cluster::start(1);
    node(&cluster, 1).drain_leaders(v1::DrainLeadersRequest { undo: false }).await.unwrap();
    let mut client = cluster.client();
    let event = client.event_on_sale(1, 600_000).await;
    let compact = async || node(&cluster, 1).compact(v1::CompactRequest {}).await.unwrap();
    let (first, _, _) = tokio::join!(compact(), compact(), client.hold(event, &[3]));
    assert!(first.into_inner().bytes_after > 0);
    let seats = client.seats(event).await;
    cluster.stop(1);
    cluster.restart(1);
    assert_eq!(cluster.client().seats(event).await, seats);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn take_over_is_reported_after_a_restart_until_it_is_deleted() {
    let mut cluster = Cluster::start_for_restore(1);
    let started = v1::TakeOver { cluster: vec![7; 16].into(), location: "s3://backups".into() };
    for take_over in [Some(started), None] {
        let request = v1::SetTakeOverRequest { take_over: take_over.clone() };
        node(&cluster, 1).set_take_over(request).await.unwrap();
        cluster.stop(1);
        cluster.restart(1);
        assert_eq!(cluster.status(1).await.take_over, take_over);
    }
}
