//! [`Transport`] over a simulated network, which may lose, delay, repeat and reorder.
//!
//! It carries the real transport's frames, with the same encoding, but has no streams: each request travels alone with
//! its own handshake, and an append stream is a sequence of requests. A duplicated request is answered twice, and the
//! sender uses one answer.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use openraft::errors::Unreachable;
use openraft::raft::SnapshotResponse;
use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::{NodeId, v1};
use rowlock_raft_store::types::{Snapshot, TypeConfig, Vote};

use super::handshake::{LocalNode, RemoteNode};
use super::transport::{Requests, Results, Route, Transport, unreachable};
use super::{snapshot, wire};

/// Request of one machine to a node.
#[derive(Clone, Debug)]
pub enum Request {
    /// Handshake from another node.
    Hello(v1::Hello),
    /// Raft message from another node.
    Frame {
        hello: v1::Hello,
        frame: v1::Frame,
    },
    Snapshot {
        head: v1::SnapshotHead,
        chunks: Vec<Bytes>,
    },
    /// Clock sample request from another node.
    WallTime,
    /// From a client.
    Call(Box<v1::Call>),
    Map,
}

/// Reply of a node.
#[derive(Clone, Debug)]
pub enum Reply {
    Hello(v1::Hello),
    Frame(v1::Frame),
    Installed(Bytes),
    /// Microseconds since 1970, and the node's health.
    WallTime(u64, v1::NodeHealth),
    Answer(Box<v1::Answer>),
    Map(v1::ClusterMap),
}

/// The simulated network, as one node sees it.
pub trait SimulatedNetwork: std::fmt::Debug + Send + Sync {
    /// `None`: no answer came in time.
    fn ask(&self, to: NodeId, request: Request) -> BoxFuture<'_, Option<Reply>>;
}

/// One other node of the simulation.
#[derive(Clone, Debug)]
pub(crate) struct Simulated {
    pub(crate) network: Arc<dyn SimulatedNetwork>,
    pub(crate) here: LocalNode,
    pub(crate) there: NodeId,
}

impl Simulated {
    async fn request(
        &self,
        route: Route,
        kind: Kind,
        body: Bytes,
    ) -> Result<Bytes, Unreachable<TypeConfig>> {
        let hello = self.here.hello(self.there);
        let request = Request::Frame { hello, frame: route.frame(kind, 0, body) };
        match self.network.ask(self.there, request).await {
            Some(Reply::Frame(frame)) if frame.kind() == kind => Ok(frame.body),
            Some(_) => Err(unreachable("unexpected answer kind")),
            None => Err(unreachable("no answer")),
        }
    }

    async fn send_snapshot(
        &self,
        route: Route,
        vote: Vote,
        snapshot: Snapshot,
    ) -> Result<SnapshotResponse<TypeConfig>, Unreachable<TypeConfig>> {
        let head = snapshot::head(self.here.hello(self.there), route, &vote, &snapshot);
        let mut reader = snapshot.snapshot.into_reader().map_err(unreachable)?;
        let mut chunks = Vec::new();
        while let Some(chunk) = reader.next_chunk().map_err(unreachable)? {
            chunks.push(chunk);
        }
        match self.network.ask(self.there, Request::Snapshot { head, chunks }).await {
            Some(Reply::Installed(body)) => wire::decode_installed(body).map_err(unreachable),
            Some(_) | None => Err(unreachable("no answer to a snapshot")),
        }
    }

    async fn handshake(&self) -> RemoteNode {
        loop {
            let hello = Request::Hello(self.here.hello(self.there));
            if let Some(Reply::Hello(hello)) = self.network.ask(self.there, hello).await
                && let Ok(remote) = self.here.check_hello(self.there, &hello)
            {
                return remote;
            }
            tokio::time::sleep(rowlock_consensus::RETRY_PAUSE).await;
        }
    }
}

impl Transport for Simulated {
    fn await_handshake(&self) -> BoxFuture<'_, RemoteNode> {
        Box::pin(self.handshake())
    }

    /// There are no connections here: each message arrives or is lost.
    fn is_up(&self) -> bool {
        true
    }

    fn ask(
        &self,
        route: Route,
        kind: Kind,
        body: Bytes,
        _timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, Unreachable<TypeConfig>>> {
        Box::pin(self.request(route, kind, body))
    }

    fn append(
        self: Arc<Self>,
        route: Route,
        requests: Requests,
    ) -> Result<Results, Unreachable<TypeConfig>> {
        let results = stream::unfold(Some((self, requests)), move |run| async move {
            let (link, mut requests) = run?;
            let request = requests.next().await?;
            let last = request.entries.last().map_or(request.prev_log_id, |it| Some(it.log_id));
            let answer = link.request(route, Kind::Append, wire::encode_append(&request)).await;
            let mut result = answer
                .and_then(|body| wire::decode_appended(body).map_err(unreachable))
                .map_err(Into::into);
            if result.is_err() && is_injected(Bug::SilenceCounted) {
                result = Ok(Ok(last));
            }
            // The first failure ends the stream, as on a real connection.
            let rest = result.is_ok().then_some((link, requests));
            Some((result, rest))
        });
        Ok(Box::pin(results))
    }

    fn send(
        &self,
        route: Route,
        vote: Vote,
        snapshot: Snapshot,
    ) -> BoxFuture<'_, Result<SnapshotResponse<TypeConfig>, Unreachable<TypeConfig>>> {
        Box::pin(self.send_snapshot(route, vote, snapshot))
    }
}
