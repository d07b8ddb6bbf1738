//! Starts openraft on a stored replica.
//!
//! openraft is generic, so its code is compiled in the crate that starts it. That code is most of a node's work in
//! tests, and must be optimised even in the quick build. This crate exists so that the rest of the node need not be.
//! Its interface must therefore stay free of generics and `async fn`, whose bodies the caller would compile.

mod adapter;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use openraft::errors::{RPCError, RaftError, StreamingError};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{Config, ConfigError};
use rowlock_raft_store::log::GroupLog;
use rowlock_raft_store::state_machine::StateMachine;
use rowlock_raft_store::types::{Raft, ReplicaLocation, Snapshot, TypeConfig, Vote};

use self::adapter::Factory;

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

/// Starts the tasks of a replica, and returns their handle.
#[inline(never)]
pub fn start(
    replica: u64,
    config: Arc<Config>,
    connector: Box<dyn Connector>,
    log: GroupLog,
    machine: StateMachine,
) -> BoxFuture<'static, Result<Raft, RaftError<TypeConfig, ConfigError>>> {
    Box::pin(Raft::new(replica, config, Factory(connector), log, machine))
}
