//! Nodes that run with `--leaders-together`.

use rowlock_proto::v1;
use rowlock_proto::v1::cluster_client::ClusterClient;

use crate::cluster::{Cluster, SHARDS, channel, until};

async fn leaders(cluster: &Cluster) -> Vec<u64> {
    let mut leaders = Vec::new();
    for shard in 0..SHARDS {
        leaders.push(cluster.leader(shard).await);
    }
    leaders
}

/// Waits until one node leads all shards, and returns it.
async fn only_leader(cluster: &Cluster) -> u64 {
    let mut found = Vec::new();
    until("one node to lead all shards", async || {
        found = leaders(cluster).await;
        found.dedup();
        found.len() == 1
    })
    .await;
    found[0]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_stay_together_until_a_node_lacks_the_flag() {
    let mut cluster = Cluster::start_first(3, 0);
    cluster.leaders_together = vec![1, 2, 3];
    for id in 1..=3 {
        cluster.restart(id);
    }
    let first = only_leader(&cluster).await;

    // The shards gather on another node while the first is down.
    cluster.stop(first);
    let second = only_leader(&cluster).await;
    cluster.restart(first);

    // An operator chooses the leading node by transferring shard 0.
    let third = (1..=3).find(|id| ![first, second].contains(id)).unwrap();
    until("the transfer of shard 0", async || {
        let leader = cluster.leader(0).await;
        let mut node = ClusterClient::new(channel(cluster.addr(leader)));
        let request = v1::TransferLeaderRequest { shard: 0, to_node: third };
        leader == third || node.transfer_leader(request).await.is_ok()
    })
    .await;
    assert_eq!(only_leader(&cluster).await, third);

    // One node without the flag makes all nodes follow the record.
    cluster.leaders_together.retain(|&id| id != third);
    cluster.stop(third);
    cluster.restart(third);
    until("the leaders to spread", async || leaders(&cluster).await == [1, 2, 3, 1]).await;
}
