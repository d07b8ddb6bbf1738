//! Raft between nodes: one bidirectional stream for each ordered pair of nodes, for all groups.
//!
//! Owns: connections and their access control (`access/`), frames, Raft's network traits, and the tunnels of clients to
//! other nodes (`relay.rs`). Must not: know what an entry says, or call a group.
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

pub mod access;
pub mod acknowledged;
pub mod commits;
pub mod exchange;
pub mod framed;
pub mod handshake;
mod network;
pub mod origin;
pub mod peer;
pub mod peers;
mod relay;
pub(crate) mod simulated;
pub mod snapshot;
mod transport;
pub mod wire;

pub(crate) use handshake::LocalNode;
pub(crate) use network::Factory;
pub(crate) use peer::channel;
pub(crate) use peers::Peers;
pub(crate) use relay::Relay;
pub(crate) use simulated::Simulated;
pub(crate) use snapshot::counts as snapshot_counts;
pub(crate) use transport::{Transports, read_index};

use rowlock_proto::v1;

/// Capacity of one connection's frame queue.
pub const QUEUE_MAX: usize = 8192;
/// Maximum number of frames in one message.
pub const FRAMES_PER_BATCH_MAX: usize = 256;
/// A message of at least this size takes no further frame, so that it stays far below the limit.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// Maximum size of a request or response of any of our services.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Flow-control window of a stream and of a connection: a whole catch-up batch in flight. Nodes without TLS recognise one
/// another's connections by this value (`origin.rs`), so it must differ from the client's.
pub(crate) const WINDOW_BYTES: u32 = 16 << 20;

/// Returns all frames that are ready, in one message of a bounded size. `None` when all senders are gone.
pub async fn next_batch(
    queue: &mut tokio::sync::mpsc::Receiver<v1::Frame>,
) -> Option<v1::FrameBatch> {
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
