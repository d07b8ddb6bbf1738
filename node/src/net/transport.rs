//! Replication's view of another node: [`Peer`] in a process, a simulated network in tests.
//!
//! There is one implementation of Raft's network traits, on top of this one, so Raft itself is compiled once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use openraft::errors::{RPCError, Unreachable};
use openraft::raft::{AppendEntriesRequest, AppendResult, SnapshotResponse};
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::{NodeId, ReplicaId, ShardId, v1};
use rowlock_raft_store::types::{Incarnation, ReplicaLocation, Snapshot, TypeConfig, Vote};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use super::commits::PiggybackCommits;
use super::exchange::Appends;
use super::handshake::{Evidence, RemoteNode};
use super::peer::Peer;
use super::{snapshot, wire};

/// The requests of one append stream.
pub(super) type Requests = PiggybackCommits<BoxStream<'static, AppendEntriesRequest<TypeConfig>>>;
/// Results of the requests, in the same order. Polling them also sends the requests.
pub(super) type Results = BoxStream<'static, Appended>;
pub(super) type Appended = Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>;

/// Transports to all other nodes. They change when nodes are added, removed or moved.
#[derive(Debug, Default)]
pub struct Transports {
    all: RwLock<BTreeMap<NodeId, Arc<dyn Transport>>>,
    /// Nodes whose machine refused the last attempt to connect: the machine is up, but the process is down.
    closed_ports: RwLock<BTreeSet<NodeId>>,
    port_closed: Notify,
}

impl Transports {
    pub(crate) fn get(&self, node: NodeId) -> Option<Arc<dyn Transport>> {
        self.all.read().unwrap_or_else(PoisonError::into_inner).get(&node).cloned()
    }

    /// Sets the transport to a node, or removes it.
    pub(crate) fn set(&self, node: NodeId, transport: Option<Arc<dyn Transport>>) {
        self.set_port_closed(node, false);

        let mut all = self.all.write().unwrap_or_else(PoisonError::into_inner);
        match transport {
            Some(transport) => all.insert(node, transport),
            None => all.remove(&node),
        };
    }

    pub(crate) fn is_port_closed(&self, node: NodeId) -> bool {
        self.closed_ports.read().unwrap_or_else(PoisonError::into_inner).contains(&node)
    }

    pub(crate) fn set_port_closed(&self, node: NodeId, is_closed: bool) {
        let mut closed = self.closed_ports.write().unwrap_or_else(PoisonError::into_inner);
        if !is_closed {
            closed.remove(&node);
        } else if closed.insert(node) {
            self.port_closed.notify_waiters();
        }
    }

    /// Completes when the port of any node closes after this call, even before the first poll.
    pub(crate) fn next_closed_port(&self) -> Notified<'_> {
        self.port_closed.notified()
    }
}

/// Sender and receiver of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Route {
    pub(super) group: u32,
    pub(super) from: ReplicaId,
    pub(super) to: ReplicaId,
    /// Incarnation of the store that `to` became a member with: a node that lost it gets no messages.
    pub(super) to_incarnation: Incarnation,
}

impl Route {
    /// Returns the route to a member, as the group's membership names it.
    pub(super) fn new(
        shard: ShardId,
        from: ReplicaId,
        to: u64,
        location: &ReplicaLocation,
    ) -> Self {
        Self { group: shard.0, from, to: ReplicaId(to), to_incarnation: location.incarnation }
    }

    pub(super) fn frame(&self, kind: Kind, exchange: u64, body: Bytes) -> v1::Frame {
        v1::Frame {
            kind: kind.into(),
            exchange,
            group: self.group,
            from_replica: self.from.0,
            to_replica: self.to.0,
            to_incarnation: self.to_incarnation.0,
            body,
        }
    }
}

/// Carries the messages of all groups to one other node.
pub(crate) trait Transport: std::fmt::Debug + Send + Sync {
    /// Waits for a successful handshake, and returns the other node.
    fn await_handshake(&self) -> BoxFuture<'_, RemoteNode>;

    /// Returns true if there is a connection to that node.
    fn is_up(&self) -> bool;

    fn evidence(&self) -> Option<Arc<dyn Evidence>> {
        None
    }

    /// Returns the body of the answer to one request.
    fn ask(
        &self,
        route: Route,
        kind: Kind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, Unreachable<TypeConfig>>>;

    /// Opens an append stream.
    fn append(
        self: Arc<Self>,
        route: Route,
        requests: Requests,
    ) -> Result<Results, Unreachable<TypeConfig>>;

    /// Sends a snapshot and waits until it is installed.
    fn send(
        &self,
        route: Route,
        vote: Vote,
        snapshot: Snapshot,
    ) -> BoxFuture<'_, Result<SnapshotResponse<TypeConfig>, Unreachable<TypeConfig>>>;
}

/// Asks the replica `to` of `shard` how far its log is committed. `None`: it can't be reached, or does not lead.
pub(crate) async fn read_index(
    transport: &dyn Transport,
    (shard, from): (ShardId, ReplicaId),
    (to, location): (u64, &ReplicaLocation),
    timeout: Duration,
) -> Option<u64> {
    let route = Route::new(shard, from, to, location);
    let answer = transport.ask(route, Kind::ReadIndex, Bytes::new(), timeout).await.ok()?;
    wire::decode_read_index(answer).ok()?
}

pub(super) fn unreachable(why: impl ToString) -> Unreachable<TypeConfig> {
    Unreachable::from_string(why)
}

impl Transport for Peer {
    fn await_handshake(&self) -> BoxFuture<'_, RemoteNode> {
        Box::pin(self.await_handshake())
    }

    fn is_up(&self) -> bool {
        self.is_connected()
    }

    fn evidence(&self) -> Option<Arc<dyn Evidence>> {
        self.here().evidence.clone()
    }

    fn ask(
        &self,
        route: Route,
        kind: Kind,
        body: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, Unreachable<TypeConfig>>> {
        Box::pin(async move {
            let answer = self.ask(route.frame(kind, 0, body), timeout).await;
            Ok(answer.map_err(unreachable)?.body)
        })
    }

    fn append(
        self: Arc<Self>,
        route: Route,
        requests: Requests,
    ) -> Result<Results, Unreachable<TypeConfig>> {
        let appends = Appends::open(self, route, requests).map_err(unreachable)?;
        Ok(Box::pin(appends))
    }

    fn send(
        &self,
        route: Route,
        vote: Vote,
        snapshot: Snapshot,
    ) -> BoxFuture<'_, Result<SnapshotResponse<TypeConfig>, Unreachable<TypeConfig>>> {
        Box::pin(
            async move { snapshot::send(self, route, vote, snapshot).await.map_err(unreachable) },
        )
    }
}
