//! Client threads. Nodes 1 and 3 of every test cluster have them, so the other tests run on both kinds of node.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use bytes::Bytes;
use futures_util::future::join_all;
use rowlock_node::grpc::raft_thread::PART_CALLS_MAX;
use rowlock_proto::v1::change::Kind;
use rowlock_proto::v1::cluster_client::ClusterClient;
use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::v1::{answer, call, reply};
use rowlock_proto::{ErrorCode, EventId, v1};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio_stream::StreamExt as _;
use tonic::{Code, Streaming};

use crate::cluster::{Cluster, SHARDS, channel, hold, peer_channel, until, user};

const SEATS: u32 = 100;
const STREAMS: u32 = 6;

fn shard(event: EventId) -> u32 {
    u32::from(event.slot().number()) % SHARDS
}

/// Returns a hold by a user who makes no other. The call's id is the seat.
fn hold_call(event: EventId, stream: u32, seat: u32) -> v1::Call {
    let principal = user(u128::from(1_000 + stream * SEATS + seat));
    let kind = Some(hold(event, &[seat]));
    let command = v1::Command { principal, by: Bytes::new(), key: user(1), kind };
    let body = Some(call::Body::Command(command));
    let slot = event.slot().number().into();
    v1::Call { id: seat.into(), slot, timeout_ms: 60_000, trace: None, body }
}

/// Sends one message on a new connection, and returns all answers.
async fn exchange(addr: SocketAddr, calls: Vec<v1::Call>) -> Vec<v1::Answer> {
    let mut node = InventoryClient::new(channel(addr));
    let message = tokio_stream::once(v1::CallBatch { calls });
    let mut batches = node.exchange(message).await.unwrap().into_inner();

    let mut answers = Vec::new();
    while let Some(batch) = batches.message().await.unwrap() {
        answers.extend(batch.answers);
    }
    answers
}

/// Lets all streams ask for all seats at once, until every call is decided. Returns the booking of each seat.
async fn race_for_seats(addr: SocketAddr, event: EventId) -> BTreeMap<u64, Bytes> {
    let mut answers: Vec<v1::Answer> = Vec::new();
    until("decisions on all holds", async || {
        let streams = (0..STREAMS).map(|stream| {
            exchange(addr, (0..SEATS).map(|seat| hold_call(event, stream, seat)).collect())
        });
        answers = join_all(streams).await.into_iter().flatten().collect();
        !answers.iter().any(|answer| matches!(answer.body, Some(answer::Body::Retry(_))))
    })
    .await;
    assert_eq!(answers.len(), (STREAMS * SEATS) as usize, "one answer for each call");

    let mut bookings = BTreeMap::new();
    for answer in answers {
        match answer.body.unwrap() {
            answer::Body::Reply(v1::Reply { kind: Some(reply::Kind::Booking(booking)) }) => {
                let earlier = bookings.insert(answer.id, booking.booking);
                assert_eq!(earlier, None, "seat {} was granted twice", answer.id);
            }
            answer::Body::Refusal(refusal) => {
                assert_eq!(ErrorCode::from_number(refusal.code), Some(ErrorCode::SeatTaken));
            }
            other => panic!("{other:?}"),
        }
    }
    bookings
}

async fn open_feed(addr: SocketAddr, event: EventId) -> Streaming<v1::WatchBatch> {
    let request = v1::WatchRequest { shard: shard(event), after: 0 };
    InventoryClient::new(channel(addr)).watch(request).await.unwrap().into_inner()
}

/// Reads a feed until all seats are held, and returns the booking of each seat.
async fn read_holds(mut feed: Streaming<v1::WatchBatch>) -> BTreeMap<u64, Bytes> {
    let mut bookings = BTreeMap::new();
    let mut seen = 0;
    while bookings.len() < SEATS as usize {
        let batch = feed.message().await.unwrap().unwrap();
        assert!(!batch.changes.is_empty() || batch.revision == seen, "a heartbeat skips changes");

        for change in batch.changes {
            seen += 1;
            assert_eq!(change.revision, seen);
            if let Some(Kind::SeatsHeld(held)) = change.kind {
                bookings.insert(u64::from(held.seats[0]), held.booking);
            }
        }
        assert!(batch.revision >= seen, "a message is older than its changes");
    }
    bookings
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn p1_streams_on_several_threads_get_each_seat_once_and_feeds_agree() {
    let cluster = Cluster::start(1);
    let addr = cluster.addr(1);
    let event = cluster.client().event_on_sale(60, 600_000).await;
    let mut readers = Vec::new();
    for _ in 0..4 {
        readers.push(tokio::spawn(read_holds(open_feed(addr, event).await)));
    }

    let bookings = race_for_seats(addr, event).await;
    assert_eq!(bookings.len(), SEATS as usize);
    for reader in readers {
        assert_eq!(reader.await.unwrap(), bookings);
    }

    // P4: the same requests get the same bookings, on whichever threads their new connections are.
    assert_eq!(race_for_seats(addr, event).await, bookings);

    let connections = async |thread: &str| {
        let label = format!("thread=\"{thread}\"");
        cluster.metric(1, "rowlock_thread_connections_total{", &label).await
    };
    assert!(connections("client-1").await > 0 && connections("client-2").await > 0);
    assert_eq!(connections("raft").await, 0);
}

#[tokio::test]
async fn message_that_crosses_in_several_parts_is_answered_in_order() {
    let cluster = Cluster::start(1);
    let count = 3 * PART_CALLS_MAX as u64 + 1;
    let calls = (1..=count).map(|id| v1::Call { id, slot: u32::MAX, ..v1::Call::default() });

    let answers = exchange(cluster.addr(1), calls.collect()).await;

    assert!(answers.iter().map(|answer| answer.id).eq(1..=count));
}

/// Blocks the threads of these runtimes, until the result is dropped.
async fn block(runtimes: Vec<Handle>) -> Vec<std::sync::mpsc::Sender<()>> {
    let mut releases = Vec::new();
    for runtime in runtimes {
        let (release, released) = std::sync::mpsc::channel::<()>();
        let (report, blocked) = oneshot::channel();
        runtime.spawn(async move {
            report.send(()).unwrap();
            released.recv().ok();
        });

        blocked.await.unwrap();
        releases.push(release);
    }
    releases
}

/// Returns each node's term in a shard. `None`: a node did not answer.
async fn terms(cluster: &Cluster, shard: u32) -> Option<Vec<u64>> {
    let mut terms = Vec::new();
    for id in cluster.running() {
        let mut node = ClusterClient::new(peer_channel(cluster.addr(id)));
        let status = node.status(v1::StatusRequest {}).await.ok()?.into_inner();
        terms.push(status.replicas.iter().find(|replica| replica.shard == shard)?.term);
    }
    Some(terms)
}

/// Every majority has a node with client threads. The hold outlasts an election timeout, and its end needs a leader that
/// has a majority and a checked clock.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shard_keeps_its_leader_and_sells_while_all_client_threads_are_blocked() {
    let cluster = Cluster::start(3);
    let event = cluster.client().event_on_sale(61, 1_000).await;
    let releases = block(cluster.client_runtimes()).await;
    assert_eq!(releases.len(), 4);

    let mut client = InventoryClient::new(channel(cluster.addr(1)));
    let waiting = tokio::spawn(async move { client.get_map(v1::GetMapRequest {}).await.is_ok() });

    // A busy machine may cause an election too, and nodes that have just started take their shards back. Such a period
    // is repeated, with the threads still blocked.
    let mut peer = cluster.client_as_peer();
    until("a hold that begins and ends in one term", async || {
        let before = terms(&cluster, shard(event)).await;
        peer.hold(event, &[1]).await;
        until("the hold's end", async || peer.seats(event).await[1] == 0).await;
        before.is_some() && terms(&cluster, shard(event)).await == before
    })
    .await;

    assert!(!waiting.is_finished(), "the Raft thread has served a client's connection");
    drop(releases);
    assert!(waiting.await.unwrap());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refusal_of_an_administration_call_reaches_the_caller_through_a_client_thread() {
    let cluster = Cluster::start(1);
    let mut node = ClusterClient::new(channel(cluster.addr(1)));

    let refused = node.audit(v1::AuditRequest { shard: SHARDS }).await.unwrap_err();

    assert_eq!(refused.code(), Code::NotFound, "{refused}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stop_ends_the_streams_of_client_threads_and_frees_the_store_and_the_port() {
    let mut cluster = Cluster::start(1);
    let addr = cluster.addr(1);
    let mut client = cluster.client();
    let event = client.event_on_sale(62, 600_000).await;
    client.hold(event, &[1]).await;

    let mut feed = open_feed(addr, event).await;
    let mut node = InventoryClient::new(channel(addr));
    let calls = tokio_stream::once(v1::CallBatch { calls: vec![hold_call(event, 0, 1)] });
    let mut answers =
        node.exchange(calls.chain(tokio_stream::pending())).await.unwrap().into_inner();
    assert_eq!(answers.message().await.unwrap().unwrap().answers.len(), 1);

    cluster.stop(1);
    assert!(!matches!(answers.message().await, Ok(Some(_))));
    while let Ok(Some(_)) = feed.message().await {}

    cluster.restart(1);
    assert_eq!(cluster.client().seats(event).await[..3], [0, 1, 0]);
}
