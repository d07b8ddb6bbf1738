//! Starts openraft on a stored replica.
//!
//! openraft is generic, so its code is compiled in the crate that starts it. That code is most of a node's work in
//! tests, and must be optimised even in the quick build. This crate exists so that the rest of the node need not be.
//! Its interface must therefore stay free of generics and `async fn`, whose bodies the caller would compile.

mod adapter;
mod connection;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use openraft::errors::RaftError;
use openraft::{Config, ConfigError};
use rowlock_raft_store::log::GroupLog;
use rowlock_raft_store::state_machine::StateMachine;
use rowlock_raft_store::types::{Raft, TypeConfig};

use self::adapter::Factory;
pub use self::connection::{Connection, Connector, RETRY_PAUSE, RpcResult};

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
