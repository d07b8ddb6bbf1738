//! Raft's network traits on top of [`Transport`].

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use openraft::OptionalSend;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetworkFactory, RaftNetworkV2};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use rowlock_proto::v1::frame::Kind;
use rowlock_proto::{NodeId, ReplicaId, ShardId};
use rowlock_raft_store::snapshot::SnapshotData;
use rowlock_raft_store::types::{ReplicaLocation, Snapshot, TypeConfig, Vote};

use super::acknowledged::{self, Acknowledged};
use super::commits::PiggybackCommits;
use super::transport::{Requests, Route, Transport, Transports, unreachable};
use super::wire;

type Rpc = RPCError<TypeConfig>;

/// Retry interval for an unreachable node. It is short: a restarted follower should catch up at once, and a failed
/// attempt is cheap.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// Makes the connections of one group.
#[derive(Clone, Debug)]
pub(crate) struct Factory {
    pub(crate) transports: Arc<Transports>,
    pub(crate) shard: ShardId,
    pub(crate) replica: ReplicaId,
}

impl RaftNetworkFactory<TypeConfig> for Factory {
    type Network = Network;

    async fn new_client(&mut self, target: u64, location: &ReplicaLocation) -> Network {
        let route = Route::new(self.shard, self.replica, target, location);
        Network {
            transports: Arc::clone(&self.transports),
            node: NodeId(location.node),
            route,
            acknowledged: None,
        }
    }
}

/// One group's connection to one other replica.
#[derive(Debug)]
pub(crate) struct Network {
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
        option: &RPCOption,
        decode: fn(Bytes) -> Result<T, wire::Error>,
    ) -> Result<T, Rpc> {
        let answer = self.transport()?.ask(self.route, kind, body, option.soft_ttl()).await?;
        Ok(decode(answer).map_err(unreachable)?)
    }
}

impl RaftNetworkV2<TypeConfig> for Network {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        _request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, Rpc> {
        // Only the default `stream_append`, which is replaced below, would come here.
        Err(unreachable("appends are supported only in streams").into())
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, Rpc>>, Rpc>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        // A stream may last for hours, so pings detect a dead node instead of a deadline.
        Box::pin(async move {
            let requests: Requests = PiggybackCommits::new(Box::pin(input));
            let transport = self.transport()?;
            let observer =
                acknowledged::observer(&mut self.acknowledged, self.node, transport.evidence());
            let results = transport.append(self.route, requests)?;
            Ok(results.inspect(observer).boxed())
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Rpc> {
        self.ask(Kind::Vote, wire::encode_vote(&request), &option, wire::decode_voted).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, Rpc> {
        self.ask(Kind::PreVote, wire::encode_vote(&request), &option, wire::decode_voted).await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, Rpc> {
        let body = wire::encode_transfer(&request);
        self.ask(Kind::TransferLeader, body, &option, wire::decode_transferred).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let transport = self.transport()?;
        tokio::select! {
            biased;
            sent = transport.send(self.route, vote, snapshot) => Ok(sent?),
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(RETRY_PAUSE)))
    }
}
