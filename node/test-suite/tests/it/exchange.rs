//! The stream of calls, which the node serves without the generated server.

use std::net::SocketAddr;

use rowlock_proto::v1::inventory_client::InventoryClient;
use rowlock_proto::{ErrorCode, batch, v1};
use tokio_stream::StreamExt as _;
use tonic::codegen::http::uri::PathAndQuery;

use crate::cluster::{Cluster, channel};

/// A call that is refused without a leader.
fn without_slot(id: u64) -> v1::Call {
    v1::Call { id, slot: u32::MAX, ..v1::Call::default() }
}

#[tokio::test]
async fn generated_client_gets_the_answers_to_a_large_batch_in_one_message() {
    // Node 1 has client threads, and node 2 has none.
    let cluster = Cluster::start(2);
    check_large_batch(cluster.addr(1)).await;
    check_large_batch(cluster.addr(2)).await;
}

async fn check_large_batch(addr: SocketAddr) {
    let calls = v1::CallBatch { calls: (1..=1000).map(without_slot).collect() };
    let mut client = InventoryClient::new(channel(addr));
    let mut batches = client.exchange(tokio_stream::once(calls)).await.unwrap().into_inner();
    let answers = batches.message().await.unwrap().unwrap().answers;
    assert!(answers.iter().map(|answer| answer.id).eq(1..=1000));
    let Some(v1::answer::Body::Refusal(refusal)) = &answers[0].body else { panic!("a refusal") };
    assert_eq!(ErrorCode::from_number(refusal.code), Some(ErrorCode::Malformed));
    assert_eq!(batches.message().await.unwrap(), None);
}

#[tokio::test]
async fn call_that_is_not_protobuf_ends_the_stream_after_the_earlier_answers() {
    let cluster = Cluster::start(2);
    check_invalid_call(cluster.addr(1)).await;
    check_invalid_call(cluster.addr(2)).await;
}

async fn check_invalid_call(addr: SocketAddr) {
    let mut calls = batch::Outgoing::with_capacity(3);
    calls.push(&without_slot(1), &[]);
    calls.push(&without_slot(2), &[0xff]);
    calls.push(&without_slot(3), &[]);
    let calls = tonic::Request::new(tokio_stream::once(calls).chain(tokio_stream::pending()));
    let mut grpc = tonic::client::Grpc::new(channel(addr));
    grpc.ready().await.unwrap();
    let path = PathAndQuery::from_static(batch::EXCHANGE);
    let mut batches = grpc.streaming(calls, path, batch::Codec).await.unwrap().into_inner();
    assert_eq!(batches.message().await.unwrap().unwrap().messages.len(), 1);
    assert_eq!(batches.message().await.unwrap(), None);
}
