//! The `Raft` service: frames and snapshots from other nodes.
//!
//! The task that reads a connection hands each append to its Raft core and collects the answers itself, so an entry
//! passes no other task or channel on its way in or out. Answers that are ready together leave in one message.

mod fork;
pub(crate) mod simulated;
mod snapshot;

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
use futures_util::stream::{self, FuturesUnordered};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use rowlock_proto::failure::FailureCode;
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::{NodeId, ReplicaId, ShardId, v1};
use rowlock_raft_store::types::{Entry, TypeConfig};
use tokio::task::JoinHandle;
use tokio::task::coop::unconstrained;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::service::serve;
use crate::base::meta::CurrentMap;
use crate::group::{Group, Groups};
use crate::net::framed::{Framed, Side};
use crate::net::handshake::{LocalNode, check_incarnation};
use crate::net::{QUEUE_MAX, wire};

/// Maximum number of unanswered appends in one exchange.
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
    fn accept_handshake(&self, hello: Option<&v1::Hello>) -> Result<NodeId, Status> {
        let hello =
            hello.ok_or_else(|| Status::failed_precondition("the handshake message is missing"))?;
        let there = NodeId(hello.from_node);
        let remote = self.here.check_hello(there, hello).map_err(Status::failed_precondition)?;

        if there == self.here.node || self.map.borrow().addr(there).is_none() {
            return Err(Status::failed_precondition(format!(
                "node {there} is not of this cluster"
            )));
        }

        // The incarnation reveals a wiped disk. An old copy of a disk has the right one, so the store is checked too.
        let map = Arc::clone(&self.map.borrow());
        check_incarnation(&*self.groups, there, remote.incarnation, map.discarded_stores(there))
            .map_err(|why| FailureCode::NodeWiped.attach(Status::failed_precondition(why)))?;
        self.here.check_store(hello).map_err(Status::failed_precondition)?;

        self.here.versions.adopt(hello).map_err(Status::failed_precondition)?;
        Ok(there)
    }

    /// Returns the group that a frame is for, if its target replica is on this node and its source replica on `there`.
    fn group(&self, there: NodeId, group: u32, from: u64, to: u64) -> Option<Arc<Group>> {
        let group = self.groups.get(ShardId(group))?;
        let from = ReplicaId(from);
        let source_node =
            group.node_of(from).or_else(|| self.map.borrow().node_of(group.shard(), from));

        // A joining replica does not know the members yet, so it accepts an unknown sender.
        let fits = source_node.is_none_or(|node| node == there);
        (fits && group.replica() == ReplicaId(to)).then_some(group)
    }

    /// Serves a connection without gRPC until it ends. A refused node gets no answer: it asks again by gRPC, and learns
    /// the reason there.
    pub(crate) async fn serve_framed(self, io: rowlock_tls::Connection) {
        let serve = async {
            let mut framed = Framed::new(io, Side::Server);

            // No message is sent until the other node's handshake has been accepted.
            let mut nothing = stream::pending();
            let first = tokio::time::timeout(HELLO_TIMEOUT, framed.next(&mut nothing)).await;
            let mut batch = first.ok()?.ok()??;
            let there = self.accept_handshake(batch.hello.as_ref()).ok()?;

            let hello =
                v1::FrameBatch { hello: Some(self.here.handshake(there)), frames: Vec::new() };
            framed.push(&hello).ok()?;

            let mut connection = Connection::new(self.clone(), there, batch.hello.as_ref());
            while connection.receive(batch.frames).is_ok() {
                batch = framed.next(&mut connection).await.ok()??;
            }
            Some(())
        };
        self.shutdown.run_until_cancelled(serve).await;
    }
}

type FrameBatches = Pin<Box<dyn Stream<Item = Result<v1::FrameBatch, Status>> + Send>>;

serve! {
    v1::raft_server::Raft
    where FramesStream = FrameBatches;

    frames(Streaming<v1::FrameBatch>) -> FrameBatches;
    snapshot(Streaming<v1::SnapshotChunk>) -> v1::SnapshotAck;
}

impl Service {
    async fn frames(
        &self,
        request: Request<Streaming<v1::FrameBatch>>,
    ) -> Result<Response<FrameBatches>, Status> {
        let mut frames = request.into_inner();
        let first = tokio::time::timeout(HELLO_TIMEOUT, frames.message()).await;
        let first =
            first.map_err(|_| Status::deadline_exceeded("the handshake message is missing"))??;
        let first =
            first.ok_or_else(|| Status::failed_precondition("the handshake message is missing"))?;

        let there = self.accept_handshake(first.hello.as_ref())?;
        let mut connection = Connection::new(self.clone(), there, first.hello.as_ref());
        let hello = v1::FrameBatch { hello: Some(self.here.handshake(there)), frames: Vec::new() };

        // The first message may carry frames too. Polling the answers also reads the requests, so one task does both.
        let mut frames = stream::iter([Ok(first)]).chain(frames);
        let answers = stream::poll_fn(move |cx| {
            while let Poll::Ready(next) = frames.poll_next_unpin(cx) {
                let Some(Ok(batch)) = next else { return Poll::Ready(None) };
                if connection.receive(batch.frames).is_err() {
                    return Poll::Ready(None);
                }
            }
            connection.poll_next_unpin(cx)
        });

        let answers = answers.take_until(self.shutdown.clone().cancelled_owned());
        Ok(Response::new(Box::pin(stream::iter([hello]).chain(answers).map(Ok))))
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<v1::SnapshotChunk>>,
    ) -> Result<Response<v1::SnapshotAck>, Status> {
        snapshot::receive(self, request.into_inner()).await.map(Response::new)
    }
}

/// One connection from another node. Frames go in by [`Self::receive`], and it is the endless stream of their answers.
struct Connection {
    service: Service,
    there: NodeId,
    /// The mark in the other node's handshake. It replaces the remembered mark only at that node's first frame, which
    /// shows that the node has checked its store against the remembered one.
    unconfirmed_mark: Option<v1::StoreMark>,
    /// Append streams, until END has passed in both directions.
    exchanges: BTreeMap<u64, AppendStream>,
    /// Single requests. Each has a task, so that a transfer of leadership outlives the connection.
    requests: FuturesUnordered<JoinHandle<Option<v1::Frame>>>,
    answers: Vec<v1::Frame>,
}

/// Raft's answer to one append. `None`: the group has stopped.
type Appended = MaybeDone<BoxFuture<'static, Option<AppendResult<TypeConfig>>>>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Open,
    /// Further requests are dropped, and END follows the last answer. Raft resumes from the answers that it got.
    Draining,
    /// END or REJECT was sent.
    Ended,
}

/// The follower's end of one append stream.
struct AppendStream {
    /// The first frame, without its body.
    to: v1::Frame,
    /// Appends that Raft has and that are not answered yet, oldest first.
    pending: VecDeque<Appended>,
    phase: Phase,
    /// True once the leader's END has arrived.
    is_closed: bool,
}

impl AppendStream {
    /// Hands an append to Raft, without waiting for those before it.
    fn submit(&mut self, group: Arc<Group>, request: AppendEntriesRequest<TypeConfig>) {
        if self.phase != Phase::Open {
            return;
        }
        if self.pending.len() >= EXCHANGE_QUEUE_MAX {
            self.phase = Phase::Draining;
            return;
        }

        let last = request.entries.last().map(|entry| entry.log_id);
        let append = async move {
            // The guard defers applying, which would otherwise delay this acknowledgement.
            let _unacknowledged = last.map(|last| group.state().defer_apply(last.index));
            group.raft().append_entries(request).await.ok()
        };
        let mut appended = maybe_done(append.boxed());

        // The first poll queues the request at the core, and tokio's budget must not put that off. Only if the core's
        // queue is full can a later request overtake it: that one then conflicts, and the leader sends both again.
        unconstrained(&mut appended).now_or_never();
        self.pending.push_back(appended);
    }

    /// Adds the answers that are ready, in the order of their requests. The first failure ends the stream.
    fn collect(&mut self, cx: &mut Context<'_>, answers: &mut Vec<v1::Frame>) {
        while let Some(oldest) = self.pending.front_mut()
            && oldest.poll_unpin(cx).is_ready()
        {
            let result = Pin::new(oldest).take_output().flatten();
            self.pending.pop_front();

            if let Some(result) = &result {
                answers.push(answer_frame(&self.to, Kind::Append, wire::encode_appended(result)));
            }
            if !matches!(result, Some(Ok(_))) {
                self.pending.clear();
                self.phase = Phase::Draining;
            }
        }

        let is_over = self.is_closed || self.phase == Phase::Draining;
        if is_over && self.pending.is_empty() && self.phase != Phase::Ended {
            answers.push(answer_frame(&self.to, Kind::End, Bytes::new()));
            self.phase = Phase::Ended;
        }
    }
}

/// Returns true if the disk has room for an entry. A follower without space falls behind instead of failing a write,
/// and still answers heartbeats and votes. A new leader that searches for the end of this log sends entries that are
/// here already. They need no space, and refusing one would stop the search for good.
fn fits(group: &Group, entry: &Entry) -> bool {
    match &entry.payload {
        EntryPayload::Normal(batch) => {
            group.admission().has_room_for(batch.bytes().len())
                || Some(entry.log_id.index) <= group.last_log_index()
        }
        EntryPayload::Blank | EntryPayload::Membership(_) => true,
    }
}

impl Connection {
    fn new(service: Service, there: NodeId, hello: Option<&v1::Hello>) -> Self {
        let unconfirmed_mark = hello.and_then(|hello| hello.mark);
        let exchanges = BTreeMap::new();
        let requests = FuturesUnordered::new();
        Self { service, there, unconfirmed_mark, exchanges, requests, answers: Vec::new() }
    }

    /// Hands frames to their groups; never waits. Poll the answers afterwards. After an error, the other side has to
    /// reconnect.
    fn receive(&mut self, frames: Vec<v1::Frame>) -> Result<(), ConnectionError> {
        if !frames.is_empty() {
            self.service.here.remember(self.there, self.unconfirmed_mark.take());
        }

        let received = frames.into_iter().try_for_each(|frame| self.dispatch(frame));
        received.inspect_err(|why| tracing::warn!(node = %self.there, %why, "connection ended"))
    }

    fn dispatch(&mut self, frame: v1::Frame) -> Result<(), ConnectionError> {
        let kind = frame.kind();
        if kind == Kind::End {
            if let Some(stream) = self.exchanges.get_mut(&frame.exchange) {
                stream.is_closed = true;
            }
            return Ok(());
        }

        // A vote or an acknowledgement counts only if it comes from the disk that the replica became a member with.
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
            return self.reject(&frame);
        };

        let is_full = self.exchanges.len() + self.requests.len() >= EXCHANGES_MAX;
        if is_full && !self.exchanges.contains_key(&frame.exchange) {
            return self.reject(&frame);
        }

        match kind {
            Kind::Append => self.append(group, frame),
            Kind::Vote | Kind::PreVote | Kind::TransferLeader | Kind::ReadIndex => {
                self.requests.push(tokio::spawn(serve_request(group, kind, frame)));
                Ok(())
            }
            // `End` is dealt with above.
            Kind::Unspecified | Kind::End | Kind::Reject => self.reject(&frame),
        }
    }

    fn append(&mut self, group: Arc<Group>, mut frame: v1::Frame) -> Result<(), ConnectionError> {
        let request = wire::decode_append(std::mem::take(&mut frame.body));
        let stream = self.exchanges.entry(frame.exchange).or_insert_with(|| AppendStream {
            to: frame.clone(),
            pending: VecDeque::new(),
            phase: Phase::Open,
            is_closed: false,
        });

        let is_forked = |request: &AppendEntriesRequest<TypeConfig>| {
            let entries = request.entries.iter().map(|entry| entry.log_id);
            let named = request.prev_log_id.into_iter().chain(entries).chain(request.leader_commit);
            !fork::admits(&group, self.there, &request.vote, named)
        };

        match request {
            Ok(request) if is_forked(&request) => {}
            Ok(request) if request.entries.iter().all(|entry| fits(&group, entry)) => {
                stream.submit(group, request);
                return Ok(());
            }
            Ok(_) => {}
            Err(error) => {
                tracing::error!(node = %self.there, group = frame.group, %error, "failed to decode an append request");
            }
        }

        // The request comes from a forked log, does not fit on the disk, or can't be decoded.
        stream.pending.clear();
        stream.phase = Phase::Ended;
        self.reject(&frame)
    }

    fn reject(&mut self, to: &v1::Frame) -> Result<(), ConnectionError> {
        if self.answers.len() >= QUEUE_MAX {
            return Err(ConnectionError::Backlog);
        }

        self.answers.push(answer_frame(to, Kind::Reject, Bytes::new()));
        Ok(())
    }
}

impl Stream for Connection {
    type Item = v1::FrameBatch;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<v1::FrameBatch>> {
        let Self { exchanges, requests, answers, .. } = self.get_mut();

        // All streams share one waker: they are about as many as the groups, and one sync completes them together.
        exchanges.retain(|_, stream| {
            stream.collect(cx, answers);
            !(stream.is_closed && stream.phase == Phase::Ended)
        });

        while !requests.is_empty()
            && let Poll::Ready(Some(answer)) = requests.poll_next_unpin(cx)
        {
            answers.extend(answer.ok().flatten());
        }

        if answers.is_empty() {
            return Poll::Pending;
        }
        Poll::Ready(Some(v1::FrameBatch { hello: None, frames: std::mem::take(answers) }))
    }
}

/// Reason to close a connection.
#[derive(Debug, thiserror::Error)]
enum ConnectionError {
    /// The other side sends requests, and does not read their answers.
    #[error("the peer is not reading its responses")]
    Backlog,
    /// Since the handshake, the other side has learnt that the member is another incarnation of this node.
    #[error("frame addressed to another incarnation of this node")]
    WrongIncarnation,
}

fn answer_frame(to: &v1::Frame, kind: Kind, body: Bytes) -> v1::Frame {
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

/// Answers a vote, a pre-vote, a transfer of leadership, or a follower that asks for the commit index. A group that
/// stops gives no answer: the request times out, as if this node were gone.
async fn serve_request(group: Arc<Group>, kind: Kind, mut frame: v1::Frame) -> Option<v1::Frame> {
    let body = std::mem::take(&mut frame.body);
    match handle_request(&group, kind, body).await {
        Ok(body) => body.map(|body| answer_frame(&frame, kind, body)),
        Err(error) => {
            tracing::warn!(group = frame.group, %error, "failed to answer a Raft request");
            None
        }
    }
}

/// Returns the group's answer to a vote, a pre-vote, a transfer, or a request for the commit index. `None`: the frame
/// is none of these.
async fn handle_request(group: &Group, kind: Kind, body: Bytes) -> Result<Option<Bytes>, String> {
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
                group.pre_vote(request).await
            };
            wire::encode_voted(&answer.map_err(|error| error.to_string())?)
        }
        Kind::ReadIndex => wire::encode_read_index(group.read_index().await),
        Kind::Unspecified | Kind::Append | Kind::End | Kind::Reject => return Ok(None),
    };
    Ok(Some(body))
}
