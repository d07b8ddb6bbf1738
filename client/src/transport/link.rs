//! The connection to a node: a stream of its own, or a transport that the caller provides.
//!
//! A simulation provides one, and so runs the client that production runs: its routing, its retries and its reading of
//! answers.

use std::fmt::Debug;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use futures_util::{Stream, TryFutureExt as _, TryStreamExt as _};
use prost::Message as _;
use rowlock_proto::v1;
use tokio::time::Instant;
pub use tonic::Status;

pub use crate::transport::connection::Broken;
use crate::transport::connection::{Attempted, Connection, EncodedCall, Health, unless};
use crate::transport::feed_codec::EncodedBatch;

/// Future that a [`Transport`] returns.
pub type Carried<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Change feed of a shard from one node. It lasts as long as the node and the connection to it.
pub struct Feed(Pin<Box<dyn Stream<Item = Result<EncodedBatch, Status>> + Send>>);

impl Debug for Feed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Feed").finish_non_exhaustive()
    }
}

impl Feed {
    /// Makes a feed of batches as they come from a node.
    pub fn new(
        batches: impl Stream<Item = Result<v1::WatchBatch, Status>> + Send + 'static,
    ) -> Self {
        Self(Box::pin(batches.map_ok(EncodedBatch::of)))
    }

    /// Returns the next batch; `None`: the node ended the feed. Safe to cancel.
    pub(crate) async fn next(&mut self) -> Result<Option<EncodedBatch>, Status> {
        self.0.try_next().await
    }
}

/// Carries calls to nodes. Calls may be lost, delayed and repeated.
pub trait Transport: Debug + Send + Sync {
    /// Makes one attempt of a call to the node at `addr`. The attempt ends by `deadline`.
    fn call(
        &self,
        addr: &str,
        call: v1::Call,
        deadline: Instant,
    ) -> Carried<'_, Result<v1::Answer, Broken>>;
    /// Returns the cluster map, if the node at `addr` provides it.
    fn map(&self, addr: &str) -> Carried<'_, Option<v1::ClusterMap>>;
    /// Opens the requested feed at the node at `addr`.
    fn watch(&self, addr: &str, request: v1::WatchRequest) -> Carried<'_, Result<Feed, Status>>;
}

fn decoded(attempt: EncodedCall) -> v1::Call {
    let (mut call, body) = attempt.into_parts(0);
    call.merge(body).expect("this client has encoded the body");
    call
}

/// The connection to one node.
#[derive(Debug)]
pub(crate) enum Link {
    Stream(Connection),
    Carried(Arc<dyn Transport>, String),
}

impl Link {
    pub(crate) fn health(&self) -> Health {
        match self {
            Self::Stream(connection) => connection.health(),
            Self::Carried(..) => Health::Up,
        }
    }

    /// Makes one attempt of a call.
    pub(crate) async fn call(&self, attempt: EncodedCall, deadline: Instant) -> Attempted {
        match self {
            Self::Stream(connection) => connection.call(attempt, deadline).await,
            Self::Carried(transport, addr) => {
                let answer = transport.call(addr, decoded(attempt), deadline);
                answer.await.map(Box::new)
            }
        }
    }

    /// Makes one attempt of a call, which may be given up: see [`Connection::call_unless`].
    pub(crate) async fn call_unless<'a, T>(
        &self,
        attempt: EncodedCall,
        deadline: Instant,
        slow_at: Instant,
        give_up: impl FnOnce() -> BoxFuture<'a, T>,
    ) -> Result<Attempted, T> {
        match self {
            Self::Stream(connection) => {
                connection.call_unless(attempt, deadline, slow_at, give_up).await
            }
            Self::Carried(transport, addr) => {
                let mut answer = transport.call(addr, decoded(attempt), deadline).map_ok(Box::new);
                match tokio::time::timeout_at(slow_at, &mut answer).await {
                    Ok(answer) => Ok(answer),
                    Err(_) => unless(answer, give_up()).await,
                }
            }
        }
    }

    /// Returns the cluster map, if the node provides it.
    pub(crate) async fn map(&self) -> Option<v1::ClusterMap> {
        match self {
            Self::Stream(connection) => connection.map().await,
            Self::Carried(transport, addr) => transport.map(addr).await,
        }
    }

    /// Opens a feed at this node.
    pub(crate) async fn watch(&self, request: v1::WatchRequest) -> Result<Feed, Status> {
        match self {
            Self::Stream(connection) => {
                let batches = connection.watch(request).await?;
                Ok(Feed(Box::pin(batches)))
            }
            Self::Carried(transport, addr) => transport.watch(addr, request).await,
        }
    }
}
