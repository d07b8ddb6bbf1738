//! Nodes that stop and come back.

use bytes::Bytes;
use rowlock_proto::shard::SLOTS;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::{answer, call, command, query, query_reply};
use rowlock_proto::{EventId, v1};

use crate::cluster::{Cluster, SHARDS, channel, until, user};

fn shard(event: EventId) -> u32 {
    const { assert!((SLOTS as u32).is_multiple_of(SHARDS)) };
    u32::from(event.slot().number()) % SHARDS
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_node_leads_when_the_leader_stops() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(10, 600_000).await;
    client.hold(event, &[1]).await;
    let leader = cluster.leader(shard(event)).await;
    cluster.stop(leader);
    let mut client = cluster.client();
    client.hold(event, &[2]).await;
    assert_eq!(client.seats(event).await[..4], [0, 1, 1, 0]);
    assert_ne!(cluster.leader(shard(event)).await, leader);

    // The stopped node comes back, and catches up.
    cluster.restart(leader);
    replicas_agree(&cluster, shard(event)).await;
}

/// Only queries follow the request, so the cancellation depends on the leader's sweeper. Nodes evict all they can.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn next_leader_cancels_an_event_at_the_end_of_its_grace_period() {
    let mut cluster = Cluster::start_without_cache(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(12, 600_000).await;
    let id = Bytes::copy_from_slice(&event.to_bytes());
    let schedule = v1::ScheduleCancellation { event: id.clone(), grace_ms: 3_000 };
    client.done(event.slot(), command::Kind::ScheduleCancellation(schedule)).await;
    let leader = cluster.leader(shard(event)).await;
    cluster.stop(leader);
    let mut client = cluster.client();
    until("the cancellation", async || {
        let get = query::Kind::GetEvent(v1::GetEvent { event: id.clone() });
        let found = client.query(event.slot(), get).await;
        matches!(found, query_reply::Kind::Event(it) if it.state() == v1::EventState::Cancelled)
    })
    .await;
    cluster.restart(leader);
    replicas_agree(&cluster, shard(event)).await;
}

/// Otherwise `rowctl status` and the alert on shards without a leader show no problem while nothing can be sold.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_without_a_majority_reports_no_leadership() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event = client.event_on_sale(11, 600_000).await;
    let (shard, mut leader) = (shard(event), cluster.leader(shard(event)).await);
    let metric = |shard: u32| format!("shard=\"{shard}\"");
    for _ in 0..2 {
        // A stopping node transfers its leaderships, so the last node leads all shards.
        leader = cluster.leader(shard).await;
        let other = cluster.running().into_iter().find(|&id| id != leader).unwrap();
        cluster.stop(other);
    }
    until("a shard without a leader", async || {
        let status = cluster.status(leader).await;
        let leads = status.replicas.iter().any(|replica| replica.role == "leader");
        !leads && cluster.metric(leader, "rowlock_leader{", &metric(shard)).await == 0
    })
    .await;
    let hold = v1::HoldSeats { event: event.to_bytes().to_vec().into(), seats: vec![1] };
    let command = v1::Command {
        principal: user(1),
        by: Bytes::new(),
        key: client.key(),
        kind: Some(command::Kind::HoldSeats(hold)),
    };
    let call = v1::Call {
        id: 1,
        slot: event.slot().number().into(),
        timeout_ms: 60_000,
        trace: None,
        body: Some(call::Body::Command(command)),
    };
    let mut node = InventoryClient::new(channel(cluster.addr(leader)));
    let answer = node.execute(call).await.unwrap().into_inner();
    let Some(answer::Body::Retry(retry)) = answer.body else { panic!("{answer:?}") };
    assert_eq!(retry.kind(), v1::retry::Kind::Unavailable, "nothing was proposed");

    for id in (1..=3).filter(|&id| id != leader) {
        cluster.restart(id);
    }
    cluster.client().hold(event, &[1]).await;
}

/// Otherwise the node that was restarted last leads nothing, and in the end one node leads everything.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_node_leads_its_share_again_after_all_were_restarted() {
    let mut cluster = Cluster::start(3);
    let mut first = Vec::new();
    for shard in 0..SHARDS {
        first.push(cluster.leader(shard).await);
    }
    for id in 1..=3 {
        cluster.stop(id);
        cluster.restart(id);
    }
    until("leaders as they were", async || {
        let mut now = Vec::new();
        for shard in 0..SHARDS {
            now.push(cluster.leader(shard).await);
        }
        now == first
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_restart_loses_no_data() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let mut events = Vec::new();
    for number in 20..24 {
        let event = client.event_on_sale(number, 600_000).await;
        client.hold(event, &[7, 8]).await;
        events.push(event);
    }
    for id in 1..=3 {
        cluster.stop(id);
    }
    for id in 1..=3 {
        cluster.restart(id);
    }
    let mut client = cluster.client();
    for event in events {
        assert_eq!(client.seats(event).await[6..10], [0, 1, 1, 0]);
        replicas_agree(&cluster, shard(event)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_transferred_to_the_requested_node() {
    let cluster = Cluster::start(3);
    // A node that has just started takes its shard back, and on a slow machine another one may be elected: either can
    // happen before the new leader is seen.
    until("a leader that hands over, and the new leader", async || {
        let leader = cluster.leader(0).await;
        let to_node = leader % 3 + 1;
        let mut admin = ClusterClient::new(channel(cluster.addr(leader)));
        let request = v1::TransferLeaderRequest { shard: 0, to_node };
        let sent = admin.transfer_leader(request).await;
        sent.is_ok_and(|sent| sent.into_inner().leader_node == to_node)
            && cluster.leader(0).await == to_node
    })
    .await;
}

/// Waits until every replica has the same state at the same index.
pub(crate) async fn replicas_agree(cluster: &Cluster, shard: u32) {
    until("replicas that agree", async || {
        let mut seen = Vec::new();
        for id in cluster.running() {
            let mut admin = ClusterClient::new(channel(cluster.addr(id)));
            let request = v1::DigestRequest { shard, min_index: 1, timeout_ms: 1000 };
            let Ok(digest) = admin.replica_digest(request).await else { return false };
            let digest = digest.into_inner();
            seen.push((digest.applied_index, digest.revision, digest.digest));
            let audit = admin.audit(v1::AuditRequest { shard }).await.unwrap().into_inner();
            assert!(audit.violations.is_empty(), "{:?}", audit.violations);
        }
        seen.windows(2).all(|pair| pair[0] == pair[1])
    })
    .await;
}
