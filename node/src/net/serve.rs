//! The `Raft` service: frames and snapshots from other nodes.

use std::collections::HashMap;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::v1::raft_server::Raft;
use rowlock_proto::{NodeId, ReplicaId, ShardId, v1};
use rowlock_raft_store::types::{Entry, TypeConfig};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::handshake::{LocalNode, check_incarnation};
use super::{QUEUE_MAX, next_batch, snapshot, wire};
use crate::group::{Group, Groups};
use crate::meta::CurrentMap;

/// Capacity of one exchange's request queue.
const EXCHANGE_QUEUE_MAX: usize = 1024;
/// Maximum number of open exchanges on one connection. Each group of the two nodes needs a few.
const EXCHANGES_MAX: usize = 65_536;
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// Passes frames from other nodes to the groups of this one.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) map: CurrentMap,
    pub(crate) here: LocalNode,
    pub(crate) groups: Arc<Groups>,
    pub(crate) shutdown: CancellationToken,
}

impl Service {
    /// Validates a handshake message: it must be addressed to this node, from a known node. Returns the sender.
    pub(super) fn accept_handshake(&self, hello: Option<&v1::Hello>) -> Result<NodeId, Status> {
        let hello = hello.ok_or_else(|| Status::failed_precondition("no hello"))?;
        let there = NodeId(hello.from_node);
        let remote = self.here.check_hello(there, hello).map_err(Status::failed_precondition)?;
        if there == self.here.node || self.map.borrow().addr(there).is_none() {
            return Err(Status::failed_precondition(format!(
                "node {there} is not of this cluster"
            )));
        }
        let map = Arc::clone(&self.map.borrow());
        check_incarnation(&self.groups, there, remote.incarnation, map.discarded_stores(there))
            .map_err(Status::failed_precondition)?;
        self.here.versions.adopt(hello).map_err(Status::failed_precondition)?;
        Ok(there)
    }

    /// Returns the group that a frame is for, if its target replica is on this node and its source replica on `there`.
    pub(super) fn group(
        &self,
        there: NodeId,
        group: u32,
        from: u64,
        to: u64,
    ) -> Option<Arc<Group>> {
        let group = self.groups.get(ShardId(group))?;
        let from = ReplicaId(from);
        let source_node =
            group.node_of(from).or_else(|| self.map.borrow().node_of(group.shard(), from));
        // A joining replica does not know the members yet, so it accepts an unknown sender.
        let fits = source_node.is_none_or(|node| node == there);
        (fits && group.replica() == ReplicaId(to)).then_some(group)
    }
}

#[tonic::async_trait]
impl Raft for Service {
    type FramesStream = Pin<Box<dyn Stream<Item = Result<v1::FrameBatch, Status>> + Send>>;

    async fn frames(
        &self,
        request: Request<Streaming<v1::FrameBatch>>,
    ) -> Result<Response<Self::FramesStream>, Status> {
        let mut frames = request.into_inner();
        let first = tokio::time::timeout(HELLO_TIMEOUT, frames.message()).await;
        let first = first.map_err(|_| Status::deadline_exceeded("no hello"))??;
        let first = first.ok_or_else(|| Status::failed_precondition("no hello"))?;
        let there = self.accept_handshake(first.hello.as_ref())?;
        let (out, queue) = mpsc::channel(QUEUE_MAX);
        let connection =
            Connection { service: self.clone(), there, out, exchanges: HashMap::new() };
        tokio::spawn(connection.run(first.frames, frames));
        let hello = v1::FrameBatch { hello: Some(self.here.hello(there)), frames: Vec::new() };
        let answers = stream::unfold(queue, |mut queue| async move {
            next_batch(&mut queue).await.map(|batch| (Ok(batch), queue))
        });
        Ok(Response::new(Box::pin(stream::iter([Ok(hello)]).chain(answers))))
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<v1::SnapshotChunk>>,
    ) -> Result<Response<v1::SnapshotAck>, Status> {
        snapshot::receive(self, request.into_inner()).await.map(Response::new)
    }
}

/// One connection from another node.
struct Connection {
    service: Service,
    there: NodeId,
    out: mpsc::Sender<v1::Frame>,
    /// Append streams, until their END arrives. `None`: the stream has ended here, and its further frames are dropped.
    /// Dropping a sender ends its stream.
    exchanges: HashMap<u64, Option<Requests>>,
}

type Requests = mpsc::Sender<AppendEntriesRequest<TypeConfig>>;

impl Connection {
    async fn run(mut self, first: Vec<v1::Frame>, mut frames: Streaming<v1::FrameBatch>) {
        let mut shutdown = pin!(self.service.shutdown.clone().cancelled_owned());
        let mut batch = first;
        loop {
            for frame in batch.drain(..) {
                // The other side has to reconnect.
                if let Err(why) = self.dispatch(frame) {
                    tracing::warn!(node = %self.there, %why, "connection ended");
                    return;
                }
            }
            let next = tokio::select! {
                next = frames.message() => next,
                () = &mut shutdown => return,
            };
            match next {
                Ok(Some(next)) => batch = next.frames,
                Ok(None) | Err(_) => return,
            }
        }
    }

    /// Hands a frame to its group; never waits.
    fn dispatch(&mut self, frame: v1::Frame) -> Result<(), ConnectionError> {
        let kind = frame.kind();
        if kind == Kind::End {
            self.exchanges.remove(&frame.exchange);
            return Ok(());
        }
        if !self.service.here.has_incarnation(frame.to_incarnation) {
            return Err(ConnectionError::WrongIncarnation);
        }
        let found =
            self.service.group(self.there, frame.group, frame.from_replica, frame.to_replica);
        let Some(group) = found else {
            tracing::warn!(
                node = %self.there, group = frame.group, replica = frame.to_replica,
                "frame for a replica that is not here"
            );
            return self.reply(&frame, Kind::Reject);
        };
        match kind {
            Kind::Append => self.append(&group, frame),
            Kind::Vote | Kind::PreVote | Kind::TransferLeader | Kind::ReadIndex => {
                tokio::spawn(serve_request(group, kind, frame, self.out.clone()));
                Ok(())
            }
            // `End` is dealt with above.
            Kind::Unspecified | Kind::End | Kind::Reject => self.reply(&frame, Kind::Reject),
        }
    }

    fn append(&mut self, group: &Arc<Group>, mut frame: v1::Frame) -> Result<(), ConnectionError> {
        let request = match wire::decode_append(std::mem::take(&mut frame.body)) {
            Ok(request) => request,
            Err(error) => {
                tracing::error!(node = %self.there, group = frame.group, %error, "append not understood");
                self.exchanges.insert(frame.exchange, None);
                return self.reply(&frame, Kind::Reject);
            }
        };
        // A follower without space falls behind instead of failing a write. It still answers heartbeats and votes.
        // A new leader that searches for the end of this log sends entries that are here already. They need no space,
        // and refusing one would stop the search for good.
        let fits = |entry: &Entry| match &entry.payload {
            EntryPayload::Normal(batch) => {
                group.health().has_room_for(batch.bytes().len())
                    || Some(entry.log_id.index) <= group.last_log_index()
            }
            EntryPayload::Blank | EntryPayload::Membership(_) => true,
        };
        if !request.entries.iter().all(fits) {
            self.exchanges.insert(frame.exchange, None);
            return self.reply(&frame, Kind::Reject);
        }
        if !self.exchanges.contains_key(&frame.exchange) {
            if self.exchanges.len() >= EXCHANGES_MAX {
                return self.reply(&frame, Kind::Reject);
            }
            let (sender, requests) = mpsc::channel(EXCHANGE_QUEUE_MAX);
            tokio::spawn(serve_appends(
                Arc::clone(group),
                requests,
                frame.clone(),
                self.out.clone(),
            ));
            self.exchanges.insert(frame.exchange, Some(sender));
        }
        // A stream that has ended or overflowed takes no more requests: Raft resumes from the answers that it got.
        if let Some(requests) = self.exchanges.get_mut(&frame.exchange)
            && let Some(sender) = requests
            && sender.try_send(request).is_err()
        {
            *requests = None;
        }
        Ok(())
    }

    fn reply(&self, to: &v1::Frame, kind: Kind) -> Result<(), ConnectionError> {
        self.out
            .try_send(answer_frame(to, kind, Bytes::new()))
            .map_err(|_| ConnectionError::Backlog)
    }
}

/// Why a connection can't go on.
#[derive(Debug, thiserror::Error)]
enum ConnectionError {
    /// The queue of answers is full, or nobody reads it.
    #[error("answers pile up")]
    Backlog,
    /// Since the handshake, the other side has learnt that the member is another incarnation of this node.
    #[error("frame addressed to another incarnation of this node")]
    WrongIncarnation,
}

pub(super) fn answer_frame(to: &v1::Frame, kind: Kind, body: Bytes) -> v1::Frame {
    v1::Frame {
        kind: kind.into(),
        exchange: to.exchange,
        group: to.group,
        from_replica: to.to_replica,
        to_replica: to.from_replica,
        // An answer needs no incarnation: it returns on the connection of its request.
        to_incarnation: 0,
        body,
    }
}

/// Serves one append stream until its requests end.
async fn serve_appends(
    group: Arc<Group>,
    requests: mpsc::Receiver<AppendEntriesRequest<TypeConfig>>,
    to: v1::Frame,
    out: mpsc::Sender<v1::Frame>,
) {
    let mut results = pin!(group.raft().stream_append(ReceiverStream::new(requests)));
    while let Some(Ok(result)) = results.next().await {
        if out.send(answer_frame(&to, Kind::Append, wire::encode_appended(&result))).await.is_err()
        {
            return;
        }
    }
    // The connection may be gone by now, and the exchange with it.
    drop(out.send(answer_frame(&to, Kind::End, Bytes::new())).await);
}

/// Answers a vote, a pre-vote, a transfer of leadership, or a follower that asks for the commit index. A group that
/// stops gives no answer: the request times out, as if this node were gone.
async fn serve_request(
    group: Arc<Group>,
    kind: Kind,
    mut frame: v1::Frame,
    out: mpsc::Sender<v1::Frame>,
) {
    let body = std::mem::take(&mut frame.body);
    match handle_request(&group, kind, body).await {
        Ok(Some(body)) => drop(out.send(answer_frame(&frame, kind, body)).await),
        Ok(None) => {}
        Err(error) => tracing::warn!(group = frame.group, %error, "no answer to a vote"),
    }
}

/// Returns the group's answer to a vote, a pre-vote, a transfer, or a request for the commit index. `None`: the frame
/// is none of these.
pub(super) async fn handle_request(
    group: &Group,
    kind: Kind,
    body: Bytes,
) -> Result<Option<Bytes>, String> {
    let raft = group.raft();
    let body = match kind {
        Kind::TransferLeader => {
            let request = wire::decode_transfer(body).map_err(|error| error.to_string())?;
            let answer = raft.handle_transfer_leader(request).await;
            wire::encode_transferred(&answer.map_err(|error| error.to_string())?)
        }
        Kind::Vote | Kind::PreVote => {
            let request = wire::decode_vote(body).map_err(|error| error.to_string())?;
            let answer = if kind == Kind::Vote {
                raft.vote(request).await
            } else {
                raft.pre_vote(request).await
            };
            wire::encode_voted(&answer.map_err(|error| error.to_string())?)
        }
        Kind::ReadIndex => wire::encode_read_index(group.read_index().await),
        Kind::Unspecified | Kind::Append | Kind::End | Kind::Reject => return Ok(None),
    };
    Ok(Some(body))
}
