//! Sends snapshots. Each has its own stream, so that it delays no other messages.
//!
//! Memory is bounded on both sides: a chunk is read when the stream has room, and written before
//! the next is taken. Chunks carry their own checksums, so `SnapshotChunk.crc` stays empty.

use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::raft::SnapshotResponse;
use rowlock_proto::v1;
use rowlock_raft_store::log::Transfer;
use rowlock_raft_store::raft_bytes;
use rowlock_raft_store::snapshot::{self, SnapshotReader};
use rowlock_raft_store::types::{Snapshot, TypeConfig, Vote};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::peer::Peer;
use super::transport::Route;
use super::wire;

/// Number of chunks buffered between the disk and the stream.
const CHUNKS_READY_MAX: usize = 2;
/// Chunks after which the receiver is known to be alive, and the snapshot to be large. The log is then kept for it.
const CHUNKS_BEFORE_KEEPING: usize = 4 * CHUNKS_READY_MAX;
/// A receiver that accepts no chunk for this long is stuck. A dead one is detected earlier by the connection's pings.
pub const TAKEN_WAIT_MAX: Duration = Duration::from_secs(60);
/// Installing loads the whole state before it is answered: half a minute a GiB on a slow machine.
pub const INSTALL_WAIT_MAX: Duration = Duration::from_secs(60 * 60);

/// Reason why a snapshot was not installed. It is sent again later.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("read a snapshot")]
    Read(#[from] snapshot::Error),
    #[error("send a snapshot")]
    Send(#[source] Box<Status>),
    #[error("timed out sending a snapshot")]
    Timeout,
    #[error("decode the response to a snapshot")]
    Answer(#[from] wire::Error),
}

/// Snapshots of this process since its start, each counted when it ends.
static SENT: AtomicU64 = AtomicU64::new(0);
static FAILED: AtomicU64 = AtomicU64::new(0);
pub(crate) static INSTALLED: AtomicU64 = AtomicU64::new(0);

/// Number of snapshots sent, failed, and received.
pub(crate) fn counts() -> [(&'static str, u64); 3] {
    [("sent", &SENT), ("failed", &FAILED), ("installed", &INSTALLED)]
        .map(|(what, count)| (what, count.load(Ordering::Relaxed)))
}

/// Sends a snapshot and waits until it is installed.
pub(super) async fn send(
    peer: &Peer,
    route: Route,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<SnapshotResponse<TypeConfig>, Error> {
    let sent = send_once(peer, route, vote, snapshot).await;
    let count = if sent.is_ok() { &SENT } else { &FAILED };
    count.fetch_add(1, Ordering::Relaxed);
    sent
}

async fn send_once(
    peer: &Peer,
    route: Route,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<SnapshotResponse<TypeConfig>, Error> {
    let head = head(peer.hello(), route, &vote, &snapshot);
    let reader = snapshot.snapshot.into_reader()?;

    let (sender, chunks) = mpsc::channel(CHUNKS_READY_MAX);
    let (taken, progress) = watch::channel(());
    let reading = tokio::task::spawn_blocking(move || read(reader, head, &sender, &taken));

    let mut client = peer.client();
    let answer = answer(client.snapshot(ReceiverStream::new(chunks)), progress).await;

    // The reader ends with the stream. Its error is returned first, since it is the cause.
    if let Ok(read) = reading.await {
        read?;
    }

    let ack = answer.ok_or(Error::Timeout)?.map_err(|status| Error::Send(Box::new(status)))?;
    Ok(wire::decode_installed(ack.into_inner().body)?)
}

/// Waits for the answer while chunks are being accepted, and then for the time that an installation may take. The whole
/// transfer has no deadline, since an aborted snapshot starts again from the beginning.
pub async fn answer<T>(
    answered: impl Future<Output = T>,
    mut progress: watch::Receiver<()>,
) -> Option<T> {
    let mut answered = pin!(answered);
    loop {
        tokio::select! {
            biased;
            answer = &mut answered => return Some(answer),
            taken = tokio::time::timeout(TAKEN_WAIT_MAX, progress.changed()) => match taken {
                Ok(Ok(())) => {}
                // All chunks are sent.
                Ok(Err(_)) => break,
                Err(_) => return None,
            }
        }
    }

    tokio::time::timeout(INSTALL_WAIT_MAX, answered).await.ok()
}

/// Reads chunks for as long as the stream takes them. For a large snapshot, returns a guard that keeps the log entries
/// after it, which the receiver needs next.
fn read(
    mut reader: SnapshotReader,
    head: v1::SnapshotHead,
    chunks: &mpsc::Sender<v1::SnapshotChunk>,
    taken: &watch::Sender<()>,
) -> Result<Option<Transfer>, snapshot::Error> {
    let first = v1::SnapshotChunk { head: Some(head), ..v1::SnapshotChunk::default() };
    if chunks.blocking_send(first).is_err() {
        return Ok(None);
    }

    let mut sent = 0;
    let mut transfer = None;
    while let Some(data) = reader.next_chunk()? {
        let chunk = v1::SnapshotChunk { data, ..v1::SnapshotChunk::default() };
        if chunks.blocking_send(chunk).is_err() {
            return Ok(None);
        }
        taken.send_replace(());

        sent += 1;
        if sent == CHUNKS_BEFORE_KEEPING {
            transfer = Some(reader.begin_transfer());
        }
    }

    Ok(transfer)
}

/// Returns the first message of a snapshot.
pub(super) fn head(
    hello: v1::Hello,
    route: Route,
    vote: &Vote,
    snapshot: &Snapshot,
) -> v1::SnapshotHead {
    let mut meta = Vec::new();
    raft_bytes::put_snapshot_meta(&snapshot.meta, &mut meta);

    v1::SnapshotHead {
        hello: Some(hello),
        group: route.group,
        from_replica: route.from.0,
        to_replica: route.to.0,
        to_incarnation: route.to_incarnation.0,
        meta: meta.into(),
        vote: wire::encode_plain_vote(vote),
    }
}
