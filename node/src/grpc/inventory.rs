//! The `Inventory` service: the path of all traffic.

use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, stream};
use prost::Message as _;
use rowlock_proto::v1::inventory_server::Inventory;
use rowlock_proto::{NodeId, ShardId, Slot, v1};
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::command::malformed;
use super::feeds::FeedMessage;
use super::{command, query, reply};
use crate::access::CommandAudit;
use crate::group::{
    Answer, AnswerTo, Answers, Body, Call, Connection, Consistency, Feed, Group, Groups, Retry,
    Trace, connection,
};
use crate::meta::{CurrentMap, Replica, Shard};
use rowlock_types::Refusal;

/// Answers of one message.
const ANSWERS_PER_BATCH_MAX: usize = 1024;
/// A message of at least this size takes no further answer: a client reads messages of 32 MiB at most, and one that it
/// can't read ends all calls of its stream.
const BATCH_BYTES_MAX: usize = 4 << 20;
/// Answers that a client may leave unread before its stream is ended.
const ANSWERS_WAITING_MAX: usize = 65_536;
/// Default timeout of a call, and the longest that one may ask for.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);
const TIMEOUT_MAX: Duration = Duration::from_secs(60);
/// Most bytes of a trace's names. Requests with longer names are not traced.
const TRACE_BYTES_MAX: usize = 128;
/// Pause before a client tries again at a node that is stopping.
const STOPPING_RETRY_MS: u32 = 50;

/// Passes clients' calls to the groups of this node.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    pub(crate) map: CurrentMap,
    pub(crate) here: NodeId,
    pub(crate) groups: Arc<Groups>,
    pub(crate) metrics_addr: Arc<str>,
    /// True once no new calls are taken.
    pub(crate) stopping: Arc<AtomicBool>,
    pub(crate) shutdown: CancellationToken,
}

impl Service {
    /// Returns the shard's replica on this node, unless it is no member any more: calls would wait for it in vain.
    fn group(&self, shard: ShardId) -> Option<Arc<Group>> {
        self.groups.get(shard).filter(|group| !group.has_left())
    }

    /// Passes one call to its group. Never waits; the answer goes to `answer_to`.
    fn take(&self, call: v1::Call, now: Instant, answer_to: AnswerTo) {
        let (id, bytes) = (call.id, call.encoded_len());
        let timeout = match call.timeout_ms {
            0 => TIMEOUT_DEFAULT,
            ms => Duration::from_millis(ms.into()).min(TIMEOUT_MAX),
        };
        let deadline = now + timeout;
        let slot = u16::try_from(call.slot).ok().and_then(Slot::new);
        let Some(slot) = slot else {
            return refuse(id, answer_to, malformed("there is no such slot"));
        };
        if self.stopping.load(Ordering::Relaxed) {
            let retry = Retry::Unavailable { after_ms: STOPPING_RETRY_MS };
            return answer_to.send(Answer { id, at: None, body: Body::Retry(retry) });
        }
        let shard = self.map.borrow().shard_of(slot);
        let Some(group) = self.group(shard) else {
            let body = Body::Retry(Retry::WrongNode);
            return answer_to.send(Answer { id, at: None, body });
        };
        if !group.condition().serves_clients() {
            let retry = Retry::Unavailable { after_ms: STOPPING_RETRY_MS };
            return answer_to.send(Answer { id, at: None, body: Body::Retry(retry) });
        }
        let trace = call.trace.and_then(|wire| trace(*wire));
        match call.body {
            Some(v1::call::Body::Command(command)) => match command::decode(command) {
                Ok(body) => group.propose(Call {
                    id,
                    bytes,
                    body,
                    since: now,
                    deadline,
                    event_loaded: false,
                    answer_to,
                    trace,
                }),
                Err(refusal) => {
                    group.count_unreadable();
                    refuse(id, answer_to, refusal)
                }
            },
            Some(v1::call::Body::Query(query)) => {
                let fresh = Consistency::of(&query);
                match query::decode(query) {
                    Ok(body) => {
                        let call = Call {
                            id,
                            bytes,
                            body,
                            since: now,
                            deadline,
                            event_loaded: false,
                            answer_to,
                            trace,
                        };
                        group.query(call, fresh)
                    }
                    Err(refusal) => refuse(id, answer_to, refusal),
                }
            }
            None => refuse(id, answer_to, malformed("a call is a command or a query")),
        }
    }

    fn map_reply(&self) -> v1::ClusterMap {
        let map = Arc::clone(&self.map.borrow());
        let entry = |node: &v1::ClusterNode| v1::NodeEntry {
            node: node.node,
            addr: node.addr.clone(),
            metrics_addr: if node.node == self.here.0 {
                self.metrics_addr.to_string()
            } else {
                String::new()
            },
        };
        let replica = |it: Replica| v1::ReplicaEntry { replica: it.id.0, node: it.node.0 };
        let shard = |shard: &Shard| v1::ShardEntry {
            shard: shard.id.0,
            replicas: map.known_replicas(shard).into_iter().map(replica).collect(),
            leader_node: self
                .groups
                .get(shard.id)
                .and_then(|group| group.leader())
                .map_or(0, |node| node.0),
        };
        let slots = (0..rowlock_proto::shard::SLOTS).filter_map(Slot::new);
        let number = |slot| u16::try_from(map.shard_of(slot).0).unwrap_or(u16::MAX);
        v1::ClusterMap {
            cluster: bytes::Bytes::copy_from_slice(&map.layout.cluster.0),
            epoch: map.record.epoch.max(1),
            nodes: map.record.nodes.iter().map(entry).collect(),
            shards: map.shards.iter().map(shard).collect(),
            slots: slots.flat_map(|slot| number(slot).to_le_bytes()).collect::<Vec<_>>().into(),
        }
    }
}

impl Service {
    /// Returns the changes of a shard after a revision, and all that follow.
    pub(super) fn follow(
        &self,
        &v1::WatchRequest { shard, after }: &v1::WatchRequest,
    ) -> Result<BoxStream<FeedMessage>, Status> {
        let group = self
            .group(ShardId(shard))
            .ok_or_else(|| Status::not_found("no replica of the shard is here"))?;
        let feed = Feed::new(&group, after);
        Ok(Box::pin(stream::unfold(Some(feed), |feed| async move {
            let mut feed = feed?;
            match feed.next().await {
                Ok(Some(batch)) => Some((Ok(batch.into()), Some(feed))),
                Ok(None) => None,
                Err(error) => Some((Err(reply::feed_error(&error)), None)),
            }
        })))
    }
}

fn refuse(id: u64, answer_to: AnswerTo, refusal: Refusal) {
    answer_to.send(Answer { id, at: None, body: Body::Refusal(refusal) });
}

fn trace(wire: v1::Trace) -> Option<Box<Trace>> {
    let v1::Trace { traceparent: parent, request } = wire;
    let fits = parent.len().max(request.len()) <= TRACE_BYTES_MAX;
    fits.then(|| Box::new(Trace { parent, request }))
}

pub(super) type BoxStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Inventory for Service {
    type ExchangeStream = BoxStream<v1::AnswerBatch>;
    type WatchStream = BoxStream<v1::WatchBatch>;

    async fn exchange(
        &self,
        request: Request<Streaming<v1::CallBatch>>,
    ) -> Result<Response<Self::ExchangeStream>, Status> {
        let (connection, answers) = connection();
        let audit = CommandAudit::of(&request);
        tokio::spawn(calls(self.clone(), request.into_inner(), connection, audit.clone()));
        let map = self.map.clone();
        let buffer = Vec::with_capacity(ANSWERS_PER_BATCH_MAX);
        let start = (answers, map, buffer, audit);
        let batches = stream::unfold(start, |(mut answers, map, mut buffer, audit)| async move {
            let batch = next_answers(&mut answers, &map, &mut buffer).await?;
            if let Some(audit) = &audit {
                audit.record_answers(&batch.answers);
            }
            Some((Ok(batch), (answers, map, buffer, audit)))
        });
        Ok(Response::new(Box::pin(batches)))
    }

    async fn execute(&self, request: Request<v1::Call>) -> Result<Response<v1::Answer>, Status> {
        let (sender, answer) = oneshot::channel();
        let (audit, call) = (CommandAudit::of(&request), request.into_inner());
        if let Some(audit) = &audit {
            audit.record_call(&call);
        }
        self.take(call, Instant::now(), AnswerTo::One(sender));
        // A call is dropped without an answer only after a failure, and its outcome is unknown.
        let answer = answer.await.map_err(|_| Status::internal("the call was dropped"))?;
        let answer = reply::answer(answer, &self.map.borrow());
        if let Some(audit) = &audit {
            audit.record_answers(std::slice::from_ref(&answer));
        }
        Ok(Response::new(answer))
    }

    /// For callers in this process: clients are served by [`super::Feeds`], which sends the same without decoding it.
    async fn watch(
        &self,
        request: Request<v1::WatchRequest>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let batches = self.follow(&request.into_inner())?;
        Ok(Response::new(Box::pin(batches.map(|batch| batch?.decode()))))
    }

    async fn get_map(
        &self,
        _request: Request<v1::GetMapRequest>,
    ) -> Result<Response<v1::ClusterMap>, Status> {
        Ok(Response::new(self.map_reply()))
    }
}

/// Reads a client's calls until its stream ends.
async fn calls(
    service: Service,
    mut batches: Streaming<v1::CallBatch>,
    connection: Connection,
    audit: Option<Arc<CommandAudit>>,
) {
    let mut shutdown = pin!(service.shutdown.clone().cancelled_owned());
    loop {
        let next = tokio::select! {
            next = batches.message() => next,
            () = &mut shutdown => return,
        };
        let Ok(Some(batch)) = next else { return };
        if connection.waiting() > ANSWERS_WAITING_MAX {
            tracing::warn!("a client does not read its answers; stream ended");
            return;
        }
        let now = Instant::now();
        for call in batch.calls {
            if let Some(audit) = &audit {
                audit.record_call(&call);
            }
            service.take(call, now, AnswerTo::Connection(connection.clone()));
        }
    }
}

/// Returns the answers that are ready, in one message of a bounded size. Those that are left in `buffer` come in the
/// next.
async fn next_answers(
    answers: &mut Answers,
    map: &CurrentMap,
    buffer: &mut Vec<Answer>,
) -> Option<v1::AnswerBatch> {
    if buffer.is_empty() && answers.take(buffer, ANSWERS_PER_BATCH_MAX).await == 0 {
        return None;
    }
    let map = map.borrow();
    let answers = take_fitting(buffer, |answer| reply::answer(answer, &map));
    Some(v1::AnswerBatch { answers })
}

/// Takes the first answers, as many as fit one message together.
fn take_fitting(ready: &mut Vec<Answer>, write: impl Fn(Answer) -> v1::Answer) -> Vec<v1::Answer> {
    let mut bytes = 0;
    let mut fitting = Vec::with_capacity(ready.len());
    let mut rest = ready.drain(..);
    while bytes < BATCH_BYTES_MAX
        && let Some(answer) = rest.next()
    {
        let answer = write(answer);
        bytes += answer.encoded_len();
        fitting.push(answer);
    }
    let rest: Vec<_> = rest.collect();
    ready.extend(rest);
    fitting
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Many ask for the seats of a stadium at once, and are answered at once.
    #[test]
    fn large_answers_come_in_messages_that_a_client_reads() {
        let answer = |id| Answer { id, at: None, body: Body::Retry(Retry::WrongNode) };
        let mut ready: Vec<Answer> = (0..100).map(answer).collect();
        let large = |Answer { id, .. }| {
            let refusal = v1::Refusal { detail: "x".repeat(1 << 20), ..v1::Refusal::default() };
            v1::Answer { id, at: None, body: Some(v1::answer::Body::Refusal(refusal)) }
        };
        let mut seen = Vec::new();
        while !ready.is_empty() {
            let answers = take_fitting(&mut ready, large);
            seen.extend(answers.iter().map(|answer| answer.id));
            assert!(v1::AnswerBatch { answers }.encoded_len() < 2 * BATCH_BYTES_MAX);
        }
        assert!(seen.into_iter().eq(0..100));
    }
}
