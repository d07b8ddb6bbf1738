//! Raft between nodes: one bidirectional stream for each ordered pair of nodes, for all groups.
//!
//! Owns: connections and their access control (`access/`), frames, and Raft's network traits. Must not: know what an
//! entry says, or call a group.
//!
//! ```text
//!   Raft core of a group ──> network.rs ──> transport.rs ──> peer.rs ══ Raft.Frames ══> grpc/raft ─> Raft core
//!        (leader)            commits.rs                    (one a peer)                              (follower)
//!                                                          exchange.rs
//! ```
//!
//! `Raft.Frames` runs directly on TLS where both nodes can do that (framed.rs), and otherwise as a gRPC call.
//!
//! Invariants:
//! - Frames reach only the replica that they name, on the node and in the cluster that the stream
//!   was opened for, and on the disk that it became a member with: a wiped node must never answer under its old id
//!   (handshake.rs).
//! - Every exchange ends: by END, by REJECT, or with its connection.
//! - No group waits for another: passing a frame on never blocks.
//! - Queues are bounded. A full one ends the exchange, and Raft tries again later.
//! - The bytes of a message are bounded too, and so are those that an append stream has in flight: a follower that is
//!   far behind can't use up the connection or the memory that the others need.

pub(crate) mod access;
pub(crate) mod acknowledged;
mod commits;
mod exchange;
pub(crate) mod framed;
pub(crate) mod handshake;
mod network;
mod peer;
mod peers;
pub(crate) mod simulated;
pub(crate) mod snapshot;
mod transport;
pub(crate) mod wire;

pub(crate) use handshake::LocalNode;
pub(crate) use network::Factory;
pub(crate) use peer::channel;
pub(crate) use peers::Peers;
pub(crate) use simulated::Simulated;
pub(crate) use snapshot::counts as snapshot_counts;
pub(crate) use transport::{Transports, read_index};

use rowlock_proto::v1;

/// Capacity of one connection's frame queue.
pub(crate) const QUEUE_MAX: usize = 8192;
/// Maximum number of frames in one message.
const FRAMES_PER_BATCH_MAX: usize = 256;
/// A message of at least this size takes no further frame, so that it stays far below the limit.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// Maximum size of a request or response of any of our services.
pub(crate) const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Flow-control window of a stream and of a connection: a whole catch-up batch in flight.
pub(crate) const WINDOW_BYTES: u32 = 16 << 20;

/// Returns all frames that are ready, in one message of a bounded size. `None` when all senders are gone.
async fn next_batch(queue: &mut tokio::sync::mpsc::Receiver<v1::Frame>) -> Option<v1::FrameBatch> {
    let first = queue.recv().await?;
    let mut bytes = first.body.len();
    let mut frames = vec![first];
    while frames.len() < FRAMES_PER_BATCH_MAX
        && bytes < BATCH_BYTES_MAX
        && let Ok(frame) = queue.try_recv()
    {
        bytes += frame.body.len();
        frames.push(frame);
    }
    Some(v1::FrameBatch { hello: None, frames })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;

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
}
