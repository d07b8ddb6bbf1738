//! Named consumers of the feed.

use std::time::Duration;

use bytes::Bytes;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::{answer, call, consumer_command, query, query_reply, reply};
use rowlock_proto::{ErrorCode, EventId, Slot, v1};

use crate::cluster::{Client, Cluster, Decided, channel, until, user};

const SHORT_MS: u64 = 1_000;
/// Longer than the test.
const LONG_MS: u64 = 600_000;

fn command(kind: consumer_command::Kind) -> v1::command::Kind {
    v1::command::Kind::Consumer(v1::ConsumerCommand { name: "mail".to_owned(), kind: Some(kind) })
}

async fn send(
    client: &mut Client,
    slot: Slot,
    kind: consumer_command::Kind,
) -> Result<v1::Consumer, ErrorCode> {
    let key = client.key();
    match client.command(slot, key, command(kind)).await.1 {
        Decided::Reply(reply::Kind::Consumer(consumer)) => Ok(consumer),
        Decided::Refusal(refusal) => Err(ErrorCode::from_number(refusal.code).unwrap()),
        other => panic!("{other:?}"),
    }
}

fn lease(holder: &str, ttl_ms: u64) -> consumer_command::Kind {
    consumer_command::Kind::Lease(v1::LeaseConsumer { holder: holder.to_owned(), ttl_ms })
}

fn acknowledge(holder: &str, lease: u64, revision: u64) -> consumer_command::Kind {
    let holder = holder.to_owned();
    consumer_command::Kind::Acknowledge(v1::AcknowledgeChanges { holder, lease, revision })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn expired_lease_is_taken_over_and_position_survives_a_full_restart() {
    let mut cluster = Cluster::start(3);
    let mut client = cluster.client();
    let event: EventId = client.event_on_sale(40, 600_000).await;
    let slot = event.slot();
    let nobody = send(&mut client, slot, lease("api-1", SHORT_MS)).await;
    assert_eq!(nobody, Err(ErrorCode::ConsumerNotFound));
    let register = consumer_command::Kind::Register(v1::RegisterConsumer { after: Some(0) });
    assert_eq!(send(&mut client, slot, register).await.unwrap().position, 0);
    let began = std::time::Instant::now();
    let first = send(&mut client, slot, lease("api-1", SHORT_MS)).await.unwrap();
    let done = send(&mut client, slot, acknowledge("api-1", first.lease, 2)).await.unwrap();
    assert_eq!(done.position, 2);
    let mut second = None;
    until("the end of a lease", async || {
        second = send(&mut client, slot, lease("api-2", LONG_MS)).await.ok();
        second.is_some()
    })
    .await;
    assert!(began.elapsed() >= Duration::from_millis(SHORT_MS), "its time was not over");
    let second = second.unwrap();
    assert!(second.lease > first.lease);
    let back = send(&mut client, slot, lease("api-1", SHORT_MS)).await;
    assert_eq!(back, Err(ErrorCode::ConsumerLeased));
    let late = send(&mut client, slot, acknowledge("api-1", first.lease, 3)).await;
    assert_eq!(late, Err(ErrorCode::ConsumerFenced));
    send(&mut client, slot, acknowledge("api-2", second.lease, 3)).await.unwrap();

    for id in cluster.running() {
        cluster.stop(id);
    }
    for id in 1..=3 {
        cluster.restart(id);
    }
    let mut client = cluster.client();
    let list = query::Kind::ListConsumers(v1::ListConsumers {});
    let query_reply::Kind::Consumers(found) = client.query(slot, list).await else { panic!() };
    let [consumer] = &found.consumers[..] else { panic!("{found:?}") };
    assert_eq!((consumer.position, consumer.lease), (3, second.lease));
}

/// Registers the consumer in the first shard, and gives its lease to `api-1`.
async fn lease_in_first_shard(client: &mut Client) -> (Slot, v1::Consumer) {
    let slot = Slot::new(0).unwrap();
    let register = consumer_command::Kind::Register(v1::RegisterConsumer { after: Some(0) });
    send(client, slot, register).await.unwrap();
    (slot, send(client, slot, lease("api-1", LONG_MS)).await.unwrap())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_for_a_lease_writes_no_log_entry() {
    const REQUESTS: u64 = 100;
    let cluster = Cluster::start(1);
    let mut client = cluster.client();
    let (slot, held) = lease_in_first_shard(&mut client).await;
    let mut ask = async |holder: &str| {
        let key = client.key();
        client.command(slot, key, command(lease(holder, LONG_MS))).await
    };

    let (before, _) = ask("api-1").await;
    for _ in 0..REQUESTS {
        let (at, Decided::Refusal(refusal)) = ask("api-2").await else { panic!("not refused") };
        assert_eq!(ErrorCode::from_number(refusal.code).unwrap(), ErrorCode::ConsumerLeased);
        assert!(refusal.limit > held.until_ms);
        assert_eq!(at.index, 0, "the refusal has a position in the log");
    }
    // The node writes a few entries of its own.
    let (after, _) = ask("api-1").await;
    assert!(after.index - before.index < REQUESTS);

    let back = v1::YieldConsumer { holder: "api-1".to_owned(), lease: held.lease };
    client.done(slot, command(consumer_command::Kind::Yield(back))).await;
    assert_eq!(send(&mut client, slot, lease("api-2", LONG_MS)).await.unwrap().holder, "api-2");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_without_a_majority_does_not_refuse_a_lease() {
    let mut cluster = Cluster::start(3);
    lease_in_first_shard(&mut cluster.client()).await;
    let leader = cluster.leader(0).await;
    for follower in (1..=3).filter(|&node| node != leader) {
        cluster.stop(follower);
    }

    // For all that this node knows, another leader has given the lease to the caller.
    let kind = Some(command(lease("api-2", LONG_MS)));
    let request = v1::Command { principal: user(1), by: Bytes::new(), key: user(9), kind };
    let call = v1::Call { body: Some(call::Body::Command(request)), ..v1::Call::default() };
    let answer = InventoryClient::new(channel(cluster.addr(leader))).execute(call).await.unwrap();
    let body = answer.into_inner().body;
    assert!(matches!(body, Some(answer::Body::Retry(_))), "{body:?}");
}
