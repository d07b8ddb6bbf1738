//! The `Inventory` service: the path of all traffic.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, stream};
use prost::Message as _;
use rowlock_proto::{NodeId, ShardId, Slot, v1};
use rowlock_tls::{Caller, Scope};
use rowlock_types::{Command, Refusal, malformed};
use tokio::sync::oneshot;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::earlier_api_servers::EarlierApiServers;
use super::feeds::FeedMessage;
use super::status::no_replica;
use super::{RaftThread, command, reply};
use crate::base::meta::{CurrentMap, Map, Replica, Shard};
use crate::group::{
    Answer, AnswerTo, Body, Call, Consistency, Feed, FeedThread, Group, Groups, Query, Retry, Trace,
};
use crate::net::access::{CommandAudit, scopes};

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
    pub(crate) earlier_api_servers: EarlierApiServers,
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

    /// Returns the group that takes calls for a shard, or the answer to them.
    fn group_for_calls(&self, shard: ShardId) -> Result<Arc<Group>, Retry> {
        let unavailable = Retry::Unavailable { after_ms: STOPPING_RETRY_MS };
        if self.stopping.load(Ordering::Relaxed) {
            return Err(unavailable);
        }
        let group = self.group(shard).ok_or(Retry::WrongNode)?;
        if group.condition().serves_clients() { Ok(group) } else { Err(unavailable) }
    }

    /// Returns the map without keeping its lock, for which the Raft thread would have to wait.
    pub(super) fn current_map(&self) -> Arc<Map> {
        Arc::clone(&self.map.borrow())
    }

    pub(crate) fn map_reply(&self) -> v1::ClusterMap {
        let map = self.current_map();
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

    /// Passes on a single call, and waits for its answer.
    pub(crate) async fn execute(
        &self,
        request: Request<v1::Call>,
    ) -> Result<Response<v1::Answer>, Status> {
        let audit = CommandAudit::of(&request);
        let raft = request.extensions().get::<RaftThread>().cloned();
        let scope = scope_of(&request);
        let call = request.into_inner();
        if let Some(audit) = &audit {
            audit.for_calls().record_call(&call);
        }

        let (sender, answer) = oneshot::channel();
        let bytes = call.encoded_len();
        let call = Decoded::new(call, scope, bytes, Instant::now(), AnswerTo::One(sender));
        match raft {
            Some(raft) => raft.take_call(self.clone(), call),
            None => Intake::new(self).take(call),
        }

        // A call is dropped without an answer only after a failure, and its outcome is unknown.
        let answer = answer.await.map_err(|_| {
            Status::internal("the call was dropped without an answer; its outcome is unknown")
        })?;
        if let Some(audit) = &audit {
            reply::count(&answer, &mut audit.for_answers());
        }

        let answer = reply::answer(answer, &self.current_map());
        Ok(Response::new(answer))
    }

    /// Like [`Self::follow`], but decodes the changes, for callers in this process.
    pub(crate) fn watch(
        &self,
        request: &v1::WatchRequest,
    ) -> Result<BoxStream<v1::WatchBatch>, Status> {
        let batches = self.follow(request, FeedThread::Raft)?;
        Ok(Box::pin(batches.map(|batch| batch?.decode())))
    }

    /// Returns the changes of a shard after a revision, and all that follow.
    pub(super) fn follow(
        &self,
        &v1::WatchRequest { shard, after }: &v1::WatchRequest,
        thread: FeedThread,
    ) -> Result<BoxStream<FeedMessage>, Status> {
        let group = self.group(ShardId(shard)).ok_or_else(|| no_replica(shard))?;
        let feed = Feed::new(&group, after, thread);
        Ok(Box::pin(stream::unfold(Some(feed), |feed| async move {
            let mut feed = feed?;
            match feed.next().await {
                Ok(Some(batch)) => Some((Ok(batch.into()), Some(feed))),
                Ok(None) => None,
                Err(error) => Some((Err(reply::feed_error(&error, feed.newest())), None)),
            }
        })))
    }
}

/// Returns the scope of the caller's certificate. Only a request from this process has no caller.
pub(super) fn scope_of<T>(request: &Request<T>) -> Scope {
    request.extensions().get::<Caller>().map_or(Scope::Unrestricted, Scope::of)
}

/// A call whose message was decoded and checked. That needs no group, so any thread may do it.
pub(super) enum Decoded {
    Command(Slot, Call<Command>),
    Query(Slot, Call<Query>, Consistency),
    Invalid(Invalid),
}

/// A call that can never be valid.
pub(super) struct Invalid {
    id: u64,
    /// With a slot, only a node that serves its shard refuses the call.
    slot: Option<Slot>,
    is_command: bool,
    refusal: Refusal,
    answer_to: AnswerTo,
}

impl Decoded {
    /// Decodes a call that arrived at `since`, in so many `bytes`, from a caller with this `scope`.
    pub(super) fn new(
        call: v1::Call,
        scope: Scope,
        bytes: usize,
        since: Instant,
        answer_to: AnswerTo,
    ) -> Self {
        let id = call.id;
        if let Err(refusal) = scopes::check_body(scope, &call) {
            return Self::refused(id, answer_to, refusal);
        }

        let timeout = match call.timeout_ms {
            0 => TIMEOUT_DEFAULT,
            ms => Duration::from_millis(ms.into()).min(TIMEOUT_MAX),
        };
        let deadline = since + timeout;

        let slot = u16::try_from(call.slot).ok().and_then(Slot::new);
        let Some(slot) = slot else {
            return Self::refused(id, answer_to, malformed("the slot number is out of range"));
        };

        let trace = call.trace.and_then(|wire| trace(*wire));
        let is_loaded = false;
        let is_command = matches!(call.body, Some(v1::call::Body::Command(_)));
        let refusal = match call.body {
            Some(v1::call::Body::Command(command)) => match command::decode(command) {
                Ok(body) => {
                    let call =
                        Call { id, bytes, body, since, deadline, is_loaded, answer_to, trace };
                    return Self::Command(slot, call);
                }
                Err(refusal) => refusal,
            },
            Some(v1::call::Body::Query(query)) => {
                let consistency = Consistency::of(&query);
                match Query::decode(query) {
                    Ok(body) => {
                        let call =
                            Call { id, bytes, body, since, deadline, is_loaded, answer_to, trace };
                        return Self::Query(slot, call, consistency);
                    }
                    Err(refusal) => refusal,
                }
            }
            None => malformed("a call must contain a command or a query"),
        };
        Self::Invalid(Invalid { id, slot: Some(slot), is_command, refusal, answer_to })
    }

    /// Returns a call that is refused before its slot is known.
    pub(super) fn refused(id: u64, answer_to: AnswerTo, refusal: Refusal) -> Self {
        Self::Invalid(Invalid { id, slot: None, is_command: false, refusal, answer_to })
    }
}

/// Passes the calls of one message to their groups, on the Raft thread. It must not be kept across an `await`, since it
/// remembers the map and a group.
pub(super) struct Intake<'a> {
    service: &'a Service,
    map: Arc<Map>,
    /// The shard of the last call, which the next one usually has too.
    last: Option<(ShardId, Result<Arc<Group>, Retry>)>,
}

impl<'a> Intake<'a> {
    pub(super) fn new(service: &'a Service) -> Self {
        Self { service, map: service.current_map(), last: None }
    }

    /// Passes on one call, or answers it. Never waits.
    pub(super) fn take(&mut self, call: Decoded) {
        match call {
            Decoded::Command(slot, call) => match self.group_of(slot) {
                Ok(group) => group.propose(call),
                Err(retry) => call.retry(*retry),
            },
            Decoded::Query(slot, call, consistency) => match self.group_of(slot) {
                Ok(group) => group.query(call, consistency),
                Err(retry) => call.retry(*retry),
            },
            Decoded::Invalid(invalid) => self.refuse(invalid),
        }
    }

    fn refuse(&mut self, invalid: Invalid) {
        let Invalid { id, slot, is_command, refusal, answer_to } = invalid;
        if let Some(slot) = slot {
            match self.group_of(slot) {
                Ok(group) if is_command => group.count_unreadable(),
                Ok(_) => {}
                Err(retry) => {
                    return answer_to.send(Answer { id, at: None, body: Body::Retry(*retry) });
                }
            }
        }
        answer_to.send(Answer { id, at: None, body: Body::Refusal(refusal) });
    }

    fn group_of(&mut self, slot: Slot) -> &Result<Arc<Group>, Retry> {
        let shard = self.map.shard_of(slot);
        self.last.take_if(|(last, _)| *last != shard);
        &self.last.get_or_insert_with(|| (shard, self.service.group_for_calls(shard))).1
    }
}

fn trace(wire: v1::Trace) -> Option<Box<Trace>> {
    let v1::Trace { traceparent: parent, request } = wire;
    let fits = parent.len().max(request.len()) <= TRACE_BYTES_MAX;
    fits.then(|| Box::new(Trace { parent, request }))
}

pub(super) type BoxStream<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;
