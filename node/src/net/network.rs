//! Raft's connections on top of [`Transport`].

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use openraft::errors::{StreamingError, Unreachable};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use rowlock_consensus::{Connection, Connector, RpcResult};
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::{NodeId, ReplicaId, ShardId};
use rowlock_raft_store::types::{ReplicaLocation, Snapshot, TypeConfig, Vote};

use super::acknowledged::{self, Acknowledged};
use super::commits::PiggybackCommits;
use super::transport::{Route, Transport, Transports, unreachable};
use super::wire;

/// Makes the connections of one group.
#[derive(Clone, Debug)]
pub(crate) struct Factory {
    pub(crate) transports: Arc<Transports>,
    pub(crate) shard: ShardId,
    pub(crate) replica: ReplicaId,
}

impl Connector for Factory {
    fn connect(&self, replica: u64, location: &ReplicaLocation) -> Box<dyn Connection> {
        Box::new(Network {
            transports: Arc::clone(&self.transports),
            node: NodeId(location.node),
            route: Route::new(self.shard, self.replica, replica, location),
            acknowledged: None,
        })
    }
}

/// One group's connection to one other replica.
#[derive(Debug)]
struct Network {
    transports: Arc<Transports>,
    node: NodeId,
    route: Route,
    /// Raft makes a new connection for each term in which it leads.
    acknowledged: Option<Acknowledged>,
}

impl Network {
    /// Looked up each time: a node may move while Raft goes on.
    fn transport(&self) -> Result<Arc<dyn Transport>, Unreachable<TypeConfig>> {
        self.transports
            .get(self.node)
            .ok_or_else(|| unreachable("the replica's node is not a member of this cluster"))
    }

    async fn ask<T>(
        &self,
        kind: Kind,
        body: Bytes,
        timeout: Duration,
        decode: fn(Bytes) -> Result<T, wire::Error>,
    ) -> RpcResult<T> {
        let answer = self.transport()?.ask(self.route, kind, body, timeout).await?;
        Ok(decode(answer).map_err(unreachable)?)
    }
}

impl Connection for Network {
    fn append(
        &mut self,
        requests: BoxStream<'static, AppendEntriesRequest<TypeConfig>>,
    ) -> RpcResult<BoxStream<'_, RpcResult<AppendResult<TypeConfig>>>> {
        let requests = PiggybackCommits::new(requests);
        let transport = self.transport()?;
        let observer =
            acknowledged::observer(&mut self.acknowledged, self.node, transport.evidence());
        let results = transport.append(self.route, requests)?;
        Ok(results.inspect(observer).boxed())
    }

    fn vote(
        &self,
        request: &VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> BoxFuture<'_, RpcResult<VoteResponse<TypeConfig>>> {
        let body = wire::encode_vote(request);
        Box::pin(self.ask(Kind::Vote, body, timeout, wire::decode_voted))
    }

    fn pre_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> BoxFuture<'_, RpcResult<VoteResponse<TypeConfig>>> {
        let body = wire::encode_vote(request);
        Box::pin(self.ask(Kind::PreVote, body, timeout, wire::decode_voted))
    }

    fn transfer_leader(
        &self,
        request: &TransferLeaderRequest<TypeConfig>,
        timeout: Duration,
    ) -> BoxFuture<'_, RpcResult<TransferLeaderResponse<TypeConfig>>> {
        let body = wire::encode_transfer(request);
        Box::pin(self.ask(Kind::TransferLeader, body, timeout, wire::decode_transferred))
    }

    fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot,
    ) -> BoxFuture<'_, Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>>> {
        Box::pin(async move {
            let transport = self.transport()?;
            Ok(transport.send(self.route, vote, snapshot).await?)
        })
    }
}
