//! The feeds of many clients are spread over the replicas, as the nodes' gauge `rowlock_feed_streams` shows.

use rowlock_client::{Client, Config};
use rowlock_proto::ShardId;
use rowlock_testing::{Deadline, slices};
use tokio::task::JoinSet;

use crate::cluster::{Cluster, SHARDS};
use crate::failure::replicas_agree;

const CLIENTS: u32 = 24;

/// Connects clients that number themselves as API servers do.
async fn connect_fleet(cluster: &Cluster) -> Vec<Client> {
    let addrs = cluster.running().into_iter().map(|id| cluster.addr(id).to_string());
    let config = Config { endpoints: addrs.collect(), ..Config::default() };

    let mut clients = Vec::new();
    for position in 0..CLIENTS {
        let client = Box::pin(Client::connect_with(config.clone(), None)).await.unwrap();
        client.set_fleet_position(position);
        clients.push(client);
    }
    clients
}

/// Lets each client follow every shard, until the result is dropped.
fn follow_all_shards(clients: &[Client]) -> JoinSet<()> {
    let mut readers = JoinSet::new();
    for client in clients {
        for shard in (0..SHARDS).map(ShardId) {
            let mut feed = client.watch(shard, 0);
            readers.spawn(Box::pin(async move { while feed.next().await.is_ok() {} }));
        }
    }
    readers
}

/// Returns the number of a shard's streams on each running node.
async fn streams(cluster: &Cluster, shard: u32) -> Vec<u64> {
    let label = format!("shard=\"{shard}\"");
    let mut counts = Vec::new();
    for id in cluster.running() {
        counts.push(cluster.metric(id, "rowlock_feed_streams", &label).await);
    }
    counts
}

/// Returns true if each client has one stream, and each replica serves from 0.5 to 1.5 times its share. Without the lower
/// bound, two of three replicas could serve all.
fn is_spread(counts: &[u64]) -> bool {
    let total: u64 = counts.iter().sum();
    let share = u64::from(CLIENTS) / counts.len() as u64;
    let allowed = share / 2..=share * 3 / 2;
    total == u64::from(CLIENTS) && counts.iter().all(|count| allowed.contains(count))
}

async fn until_spread(cluster: &Cluster) {
    let deadline = Deadline::default();
    loop {
        let mut by_shard = Vec::new();
        for shard in 0..SHARDS {
            by_shard.push(streams(cluster, shard).await);
        }

        if by_shard.iter().all(|counts| is_spread(counts)) {
            return;
        }
        deadline.pause(format!("streams by shard and node: {by_shard:?}")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_replica_serves_more_than_one_and_a_half_times_its_share_of_feeds() {
    let mut cluster = Cluster::start(3);
    let clients = connect_fleet(&cluster).await;
    // A follower that has applied nothing yet would end its feeds, and they would return only after a review.
    for shard in 0..SHARDS {
        replicas_agree(&cluster, shard).await;
    }

    let _readers = follow_all_shards(&clients);
    until_spread(&cluster).await;

    // Feeds return to a restarted node at their next review, which takes ten seconds or more.
    if slices::has_long_case(2) {
        cluster.stop(1);
        until_spread(&cluster).await;

        cluster.restart(1);
        until_spread(&cluster).await;
    }
}
