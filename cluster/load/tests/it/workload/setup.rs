//! Tests of `src/workload/setup.rs`.

use std::sync::Arc;

use indicatif::ProgressBar;
use rowlock_client::transport::{Broken, Carried, Feed, Status, Transport};
use rowlock_client::types::EventId;
use rowlock_client::{Client, Config};
use rowlock_cluster_load::workload::{audit, setup};
use rowlock_proto::shard::SLOTS;
use rowlock_proto::v1;
use tokio::time::Instant;

/// A cluster whose only shard reports that it has no majority.
#[derive(Debug)]
struct Down;

impl Transport for Down {
    fn call(&self, _: &str, _: v1::Call, _: Instant) -> Carried<'_, Result<v1::Answer, Broken>> {
        let kind = v1::retry::Kind::Unavailable.into();
        let retry = v1::Retry { kind, down: true, ..v1::Retry::default() };
        let answer = v1::Answer { id: 0, at: None, body: Some(v1::answer::Body::Retry(retry)) };
        Box::pin(std::future::ready(Ok(answer)))
    }

    fn map(&self, addr: &str) -> Carried<'_, Option<v1::ClusterMap>> {
        let replicas = vec![v1::ReplicaEntry { replica: 1, node: 1 }];
        Box::pin(std::future::ready(Some(v1::ClusterMap {
            cluster: vec![1; 16].into(),
            epoch: 1,
            nodes: vec![v1::NodeEntry { node: 1, addr: addr.to_owned(), ..Default::default() }],
            shards: vec![v1::ShardEntry { shard: 0, replicas, leader_node: 1 }],
            slots: vec![0; 2 * usize::from(SLOTS)].into(),
        })))
    }

    fn watch(&self, _: &str, _: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>> {
        Box::pin(std::future::pending())
    }
}

#[tokio::test(start_paused = true)]
async fn set_up_and_reading_back_wait_half_a_minute_for_a_shard_that_is_down() {
    let config = Config { endpoints: vec!["memory:1".to_owned()], ..Config::default() };
    let client = Box::pin(Client::over(Arc::new(Down), config, 1)).await.unwrap();

    let began = Instant::now();
    let error = setup::events(&client, 1, 100, &ProgressBar::hidden()).await.unwrap_err();
    assert!(format!("{error:#}").contains("no majority"), "{error:#}");
    assert!((25..35).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());

    let began = Instant::now();
    audit::audit(&client, &[EventId(1)], &[]).await.unwrap_err();
    assert!((25..35).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
}
