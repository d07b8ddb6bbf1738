//! Tests of `src/net/mod.rs`.

mod access;
mod commits;
mod exchange;
mod framed;
mod origin;
mod peer;
mod snapshot;
mod wire;

use prost::Message as _;
use rowlock_node::net::{FRAMES_PER_BATCH_MAX, MESSAGE_BYTES_MAX, QUEUE_MAX, next_batch};
use rowlock_proto::v1;

/// A message that is too large ends the connection of all groups, and the next one would be as large.
#[tokio::test]
async fn large_backlog_is_split_into_bounded_messages() {
    let (sender, mut queue) = tokio::sync::mpsc::channel(QUEUE_MAX);
    let body = bytes::Bytes::from(vec![7; 2 << 20]);
    for exchange in 0..FRAMES_PER_BATCH_MAX as u64 {
        let frame = v1::Frame { exchange, body: body.clone(), ..v1::Frame::default() };
        sender.try_send(frame).unwrap();
    }
    drop(sender);
    let mut arrived = Vec::new();
    while let Some(batch) = next_batch(&mut queue).await {
        assert!(batch.encoded_len() < MESSAGE_BYTES_MAX / 8);
        arrived.extend(batch.frames.into_iter().map(|frame| frame.exchange));
    }
    assert!(arrived.into_iter().eq(0..FRAMES_PER_BATCH_MAX as u64));
}
