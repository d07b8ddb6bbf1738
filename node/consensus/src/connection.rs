//! The network that a replica needs.

use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use openraft::errors::{RPCError, StreamingError};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use rowlock_raft_store::types::{ReplicaLocation, Snapshot, TypeConfig, Vote};

/// Retry interval for an unreachable node. It is short: a restarted follower should catch up at once, and a failed
/// attempt is cheap.
pub const RETRY_PAUSE: Duration = Duration::from_millis(100);

pub type RpcResult<T> = Result<T, RPCError<TypeConfig>>;

/// Makes the connections of one replica to the others of its group.
pub trait Connector: Send + Sync {
    fn connect(&self, replica: u64, location: &ReplicaLocation) -> Box<dyn Connection>;
}

/// Sends Raft's messages to one other replica.
pub trait Connection: Send + Sync {
    /// Sends entries and heartbeats, and returns the results in the same order.
    fn append(
        &mut self,
        requests: BoxStream<'static, AppendEntriesRequest<TypeConfig>>,
    ) -> RpcResult<BoxStream<'_, RpcResult<AppendResult<TypeConfig>>>>;

    fn vote(
        &self,
        request: &VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> BoxFuture<'_, RpcResult<VoteResponse<TypeConfig>>>;

    fn pre_vote(
        &self,
        request: &VoteRequest<TypeConfig>,
        timeout: Duration,
    ) -> BoxFuture<'_, RpcResult<VoteResponse<TypeConfig>>>;

    fn transfer_leader(
        &self,
        request: &TransferLeaderRequest<TypeConfig>,
        timeout: Duration,
    ) -> BoxFuture<'_, RpcResult<TransferLeaderResponse<TypeConfig>>>;

    fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: Snapshot,
    ) -> BoxFuture<'_, Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>>>;
}
