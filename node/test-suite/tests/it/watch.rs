//! The change feed.

use std::time::Instant;

use rowlock_proto::v1;
use rowlock_proto::v1::change::Kind;
use rowlock_proto::v1::inventory_client::InventoryClient;

use crate::cluster::{Cluster, channel, hold};
use crate::failure::replicas_agree;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn feed_is_ordered_and_resumes_from_a_revision() {
    let cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(30, 600_000).await;
    let shard = u32::from(event.slot().number()) % crate::cluster::SHARDS;
    let follow = async |after| {
        let mut node = InventoryClient::new(channel(cluster.addr(2)));
        node.watch(v1::WatchRequest { shard, after }).await.unwrap().into_inner()
    };
    // A follower that has applied nothing yet would end the feed.
    replicas_agree(&cluster, shard).await;
    let mut feed = follow(0).await;
    let booking = client.hold(event, &[1, 2]).await;
    let mut changes = Vec::new();
    while !changes.iter().any(|change: &v1::Change| matches!(change.kind, Some(Kind::SeatsHeld(_))))
    {
        changes.extend(feed.message().await.unwrap().unwrap().changes);
    }
    let revisions: Vec<u64> = changes.iter().map(|change| change.revision).collect();
    assert_eq!(revisions, (1..=revisions.len() as u64).collect::<Vec<_>>());
    let Some(Kind::SeatsHeld(held)) = &changes.last().unwrap().kind else { panic!() };
    assert_eq!((&held.booking, &held.seats[..]), (&booking.booking, &[1, 2][..]));

    let last = *revisions.last().unwrap();
    let mut feed = follow(last - 1).await;
    let batch = feed.message().await.unwrap().unwrap();
    assert_eq!(batch.changes[0].revision, last);
    assert_eq!(batch.revision, last);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_without_changes_share_feed_messages() {
    let cluster = Cluster::start(1);
    let mut client = cluster.client();
    let event = client.event_on_sale(30, 600_000).await;
    let shard = u32::from(event.slot().number()) % crate::cluster::SHARDS;
    client.hold(event, &[1]).await;
    let began = Instant::now();
    let mut node = InventoryClient::new(channel(cluster.addr(1)));
    let mut feed = node.watch(v1::WatchRequest { shard, after: 0 }).await.unwrap().into_inner();
    let mut seen = feed.message().await.unwrap().unwrap();
    let last = seen.revision + 1;
    for _ in 0..30 {
        let key = client.key();
        client.command(event.slot(), key, hold(event, &[1])).await;
    }
    client.hold(event, &[2]).await;
    let mut empty = 0;
    while seen.revision < last {
        seen = feed.message().await.unwrap().unwrap();
        empty += u128::from(seen.changes.is_empty());
    }
    // A slow machine only raises the limit.
    assert!(empty <= began.elapsed().as_millis() / 200, "{empty} messages without changes");
}
