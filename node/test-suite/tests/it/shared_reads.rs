//! Reads that many API servers make: the seats of one event, and the change feed.

use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::{answer, call, query, query_reply};
use rowlock_proto::{EventId, v1};
use tokio_stream::StreamExt as _;

use crate::cluster::{Cluster, SHARDS, channel, until};
use crate::failure::replicas_agree;

const READERS: u64 = 100;

/// Sends `READERS` reads of the current seats in one message, for the two events in turns. Returns the answers that are
/// no retries, each with the index of its event.
async fn read_together(
    cluster: &Cluster,
    node: u64,
    events: [EventId; 2],
) -> Vec<(usize, v1::Seats)> {
    let index_of = |id: u64| usize::from(id.is_multiple_of(2));
    let read = |id: u64| {
        let event = events[index_of(id)];
        let get = v1::GetSeats { event: event.to_bytes().to_vec().into() };
        let kind = Some(query::Kind::GetSeats(get));
        let body = call::Body::Query(v1::Query { stale: true, age_max_ms: Some(0), kind });
        v1::Call { id, slot: event.slot().number().into(), body: Some(body), ..v1::Call::default() }
    };
    let calls = v1::CallBatch { calls: (1..=READERS).map(read).collect() };
    let calls = tokio_stream::once(calls).chain(tokio_stream::pending());
    let mut client = InventoryClient::new(channel(cluster.addr(node)));
    let mut batches = client.exchange(calls).await.unwrap().into_inner();

    let mut answers: Vec<v1::Answer> = Vec::new();
    while (answers.len() as u64) < READERS {
        answers.extend(batches.message().await.unwrap().unwrap().answers);
    }

    let seats = answers.into_iter().filter_map(|answer| match answer.body.unwrap() {
        answer::Body::Result(v1::QueryReply { kind: Some(query_reply::Kind::Seats(seats)) }) => {
            Some((index_of(answer.id), seats))
        }
        answer::Body::Retry(_) => None,
        other => panic!("{other:?}"),
    });
    seats.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p9_reads_that_share_a_scan_get_their_own_event_with_every_earlier_hold() {
    let cluster = Cluster::start(3);
    let mut client = cluster.client();
    let shard_of = |number: u128| u32::from(EventId(number).slot().number()) % SHARDS;
    let neighbour = (31..1_000).find(|&number| shard_of(number) == shard_of(30)).unwrap();
    let events =
        [client.event_on_sale(30, 600_000).await, client.event_on_sale(neighbour, 600_000).await];

    // Each node is asked right after a hold, so both the leader and the followers are.
    for (seat, node) in (0..).zip(cluster.running()) {
        client.hold(events[0], &[seat]).await;

        until("reads that share a scan", async || {
            let found = read_together(&cluster, node, events).await;
            for (index, seats) in &found {
                let held = seats.states.iter().filter(|&&state| state != 0).count();
                assert_eq!(held, [seat as usize + 1, 0][*index]);
            }

            let shared = cluster.metric(node, "rowlock_shared_scans_total", "").await;
            found.len() as u64 == READERS && shared >= READERS / 2
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_feeds_are_counted_by_shard() {
    let cluster = Cluster::start(1);
    replicas_agree(&cluster, 1).await;
    let open = async |shard: &str| cluster.metric(1, "rowlock_feed_streams", shard).await;

    let mut node = InventoryClient::new(channel(cluster.addr(1)));
    let request = || v1::WatchRequest { shard: 1, after: 0 };
    let first = node.watch(request()).await.unwrap();
    let _second = node.watch(request()).await.unwrap();
    assert_eq!((open("shard=\"0\"").await, open("shard=\"1\"").await), (0, 2));

    drop(first);
    until("one open feed", async || open("shard=\"1\"").await == 1).await;
}
