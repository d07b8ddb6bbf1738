//! Receives and installs the snapshots that `net/snapshot.rs` sends.

use std::sync::atomic::Ordering;
use std::time::Duration;

use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::raft_bytes;
use rowlock_raft_store::reserve::Level;
use rowlock_raft_store::snapshot::SnapshotReceiver;
use rowlock_raft_store::types::{Snapshot, SnapshotMeta, Vote};
use tonic::{Status, Streaming};

use crate::group::Group;
use crate::grpc::raft::{Service, fork};
use crate::net::snapshot::INSTALLED;
use crate::net::wire;

/// Timeout for the next incoming chunk.
const CHUNK_WAIT_MAX: Duration = Duration::from_secs(10);

/// Receives a snapshot and installs it.
pub(super) async fn receive(
    service: &Service,
    mut chunks: Streaming<v1::SnapshotChunk>,
) -> Result<v1::SnapshotAck, Status> {
    let first = next(&mut chunks).await?;
    let head = first.and_then(|chunk| chunk.head).ok_or_else(|| {
        Status::failed_precondition("the snapshot stream must start with a header")
    })?;

    let there = service.accept_handshake(head.hello.as_ref())?;
    let group = service
        .group(there, head.group, head.from_replica, head.to_replica)
        .filter(|_| service.here.has_incarnation(head.to_incarnation))
        .ok_or_else(|| Status::failed_precondition("this node has no such replica"))?;

    let vote = wire::decode_plain_vote(head.vote)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    let announced = raft_bytes::decode_snapshot_meta(&head.meta)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;

    // A snapshot is a second copy of the shard, which no reserve is large enough for.
    let check_space = || match group.admission().level() {
        Level::Normal => Ok(()),
        Level::Low | Level::Exhausted => Err(Status::resource_exhausted("the disk is almost full")),
    };
    check_space()?;

    tracing::info!(shard = head.group, from = %there, "receiving a snapshot");
    let mut receiver = group.state().receive_snapshot();
    while let Some(chunk) = next(&mut chunks).await? {
        check_space()?;

        // Writing a chunk blocks, so the receiver moves to another thread and back.
        let pushed = tokio::task::spawn_blocking(move || {
            let result = receiver.push(&chunk.data);
            (receiver, result)
        });
        let (back, result) = pushed.await.map_err(|error| Status::internal(error.to_string()))?;
        receiver = back;

        let is_last = result.map_err(|error| Status::data_loss(error.to_string()))?;
        if is_last {
            break;
        }
    }

    let ack = install(&group, there, receiver, &announced, vote).await?;
    let mut histories = head.hello.iter().flat_map(|hello| &hello.histories);
    if let Some(history) = histories.find(|history| history.shard == head.group) {
        group.state().inherit_history(&wire::decode_history(history));
    }

    INSTALLED.fetch_add(1, Ordering::Relaxed);
    tracing::info!(shard = head.group, from = %there, "installed a snapshot");
    Ok(ack)
}

/// Installs a received snapshot, if it is the one that was announced.
pub(super) async fn install(
    group: &Group,
    leader: NodeId,
    receiver: SnapshotReceiver,
    announced: &SnapshotMeta,
    vote: Vote,
) -> Result<v1::SnapshotAck, Status> {
    let (meta, data) = receiver.finish().map_err(|error| Status::data_loss(error.to_string()))?;
    if meta != *announced {
        return Err(Status::data_loss("the snapshot does not match its header"));
    }
    if !fork::admits(group, leader, &vote, meta.last_log_id) {
        return Err(Status::failed_precondition(
            "the snapshot lacks entries that this replica has committed",
        ));
    }

    let snapshot = Snapshot { meta, snapshot: data };
    let installed = group.raft().install_full_snapshot(vote, snapshot).await;
    let answer = installed.map_err(|error| Status::unavailable(error.to_string()))?;
    Ok(v1::SnapshotAck { body: wire::encode_installed(&answer) })
}

async fn next(
    chunks: &mut Streaming<v1::SnapshotChunk>,
) -> Result<Option<v1::SnapshotChunk>, Status> {
    let next = tokio::time::timeout(CHUNK_WAIT_MAX, chunks.message()).await;
    next.map_err(|_| Status::deadline_exceeded("timed out waiting for the next chunk"))?
}
