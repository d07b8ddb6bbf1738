//! The background comparison of replicas.

use std::ops::ControlFlow;

use rowlock_core::RecordKey;
use rowlock_core::codec::ChainRecord;
use rowlock_proto::v1;
use rowlock_proto::v1::backup_client::BackupClient;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_raft_store::engine::rocks::RocksEngine;
use rowlock_raft_store::engine::{Batch, Engine as _};
use rowlock_raft_store::keys::{KeyRange, Space};

use crate::cluster::{Cluster, SHARDS, channel, until};

/// Changes the head of an audit chain in a stopped node's store, under valid checksums.
fn falsify(cluster: &Cluster, node: u64) {
    let engine = RocksEngine::open(&cluster.data(node).join("store")).unwrap();
    let mut batch = Batch::default();
    let mut visit = |key: &[u8], value: &[u8]| {
        if matches!(RecordKey::from_bytes(&key[8..]), Some(RecordKey::Chain(_))) {
            let chain = ChainRecord { head: [7; 32], ..ChainRecord::decode(value).unwrap() };
            batch.put(Space::State, key, &chain.encode());
        }
        ControlFlow::Continue(())
    };
    engine.scan(Space::State, &KeyRange::prefix(&[0]), &mut visit).unwrap();
    assert!(!batch.is_empty());
    engine.write(&batch).unwrap();
    engine.sync().unwrap();
}

async fn damage(cluster: &Cluster, node: u64) -> Vec<v1::Alarm> {
    let alarms = cluster.status(node).await.alarms.into_iter();
    alarms.filter(|alarm| alarm.kind.starts_with("replica")).collect()
}

#[tokio::test]
async fn replica_that_differs_from_the_majority_is_named_and_neither_leads_nor_is_saved() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(1, 600_000).await;
    let shard = u32::from(event.slot().number()) % SHARDS;
    // The preferred leader, which asks for the shard after each start.
    let odd = u64::from(shard % 3) + 1;
    until("the node leads", async || cluster.leader(shard).await == odd).await;
    client.hold(event, &[0]).await;
    cluster.stop(odd);
    falsify(&cluster, odd);
    cluster.restart(odd);

    // Holds go on, so the replicas are compared while their indexes move.
    let mut seats = 1..99;
    until("an alarm", async || {
        if let Some(seat) = seats.next() {
            client.hold(event, &[seat]).await;
        }
        !damage(&cluster, odd).await.is_empty()
    })
    .await;
    let alarms = damage(&cluster, odd).await;
    let [v1::Alarm { kind, shard: of, detail }] = &alarms[..] else { panic!("{alarms:?}") };
    assert_eq!((kind.as_str(), *of), ("replica-damaged", Some(shard)));
    assert!(detail.contains(&format!("rowctl node repair {odd}")), "{detail}");
    for node in (1..=3).filter(|&node| node != odd) {
        assert_eq!(damage(&cluster, node).await, []);
    }
    assert_eq!(cluster.metric(odd, "rowlock_replica_damaged", "shard").await, 1);
    until("another leader", async || cluster.leader(shard).await != odd).await;

    cluster.stop(odd);
    cluster.restart(odd);
    assert_eq!(damage(&cluster, odd).await.len(), 1, "the finding outlasts a restart");
    let save = v1::SaveShardRequest { shard, min_index: 0 };
    let refused = BackupClient::new(channel(cluster.addr(odd))).save(save).await.unwrap_err();
    assert!(refused.message().contains("damaged"), "{refused}");
    let mut leader = ClusterClient::new(channel(cluster.addr(cluster.leader(shard).await)));
    leader.transfer_leader(v1::TransferLeaderRequest { shard, to_node: odd }).await.ok();
    until("another leader", async || cluster.leader(shard).await != odd).await;
    client.hold(event, &[99]).await;
}
