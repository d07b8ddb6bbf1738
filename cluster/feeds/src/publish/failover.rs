//! Chooses among the servers of a broker in which any server takes any event, as in NATS. Kafka's producer does not use
//! this, since it must find each partition's leader.
//!
//! A server can refuse connections, accept them and stay silent, or fail in the middle of a batch. In each case the
//! next one gets the whole batch, and is used from then on. Events may so be stored twice, and keep their order.

use std::fmt::{self, Debug};
use std::time::Duration;

use anyhow::{Context as _, bail};
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use rowlock_cluster_base::socket::Server;
use tokio::time::{Instant, timeout};

use super::{Broker, DeadLetter, Event};

/// Time in which one server must accept a connection and its login.
pub const CONNECT_TIME_MAX: Duration = Duration::from_secs(5);
/// Timeout for storing events through one server.
const STORE_TIME_MAX: Duration = Duration::from_secs(60);
/// Age from which an idle connection is opened again: servers and firewalls drop those that are silent for minutes.
pub const IDLE_MAX: Duration = Duration::from_secs(60);

/// The way to talk to one kind of broker.
pub trait Protocol: Debug + Send + Sync {
    type Connection: Send;

    /// Connects and logs in. It succeeds only once the server has answered.
    fn connect(
        &self,
        server: &Server,
    ) -> impl Future<Output = anyhow::Result<Self::Connection>> + Send;

    /// See [`Broker::store`].
    fn store(
        &self,
        connection: &mut Self::Connection,
        events: &[Event],
    ) -> impl Future<Output = anyhow::Result<Vec<DeadLetter>>> + Send;
}

/// A broker, reached through any of its servers.
pub struct Failover<P: Protocol> {
    pub protocol: P,
    /// The one in use comes first.
    servers: Vec<Server>,
    /// The connection to the first server, and the time of its last use.
    idle: Option<(P::Connection, Instant)>,
}

impl<P: Protocol> Debug for Failover<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Failover").field("servers", &self.servers).finish_non_exhaustive()
    }
}

impl<P: Protocol> Failover<P> {
    pub const fn new(protocol: P, servers: Vec<Server>) -> Self {
        Self { protocol, servers, idle: None }
    }

    async fn store_anywhere(&mut self, events: &[Event]) -> anyhow::Result<Vec<DeadLetter>> {
        self.idle.take_if(|(_, used)| used.elapsed() >= IDLE_MAX);
        // An old connection may fail although its server is well, so that server gets a second try at the end.
        let tries = self.servers.len() + usize::from(self.idle.is_some());
        let mut failures = Vec::new();
        for _ in 0..tries {
            match self.store_at_first(events).await {
                Ok(refused) => {
                    if !failures.is_empty() {
                        let (server, failed) = (&self.servers[0], failures.join("; "));
                        tracing::warn!(%server, failed, "publishing works again");
                    }
                    return Ok(refused);
                }
                Err(error) => failures.push(format!("{}: {error:#}", self.servers[0])),
            }
            self.servers.rotate_left(1);
        }
        bail!("no server accepted the events: {}", failures.join("; "))
    }

    async fn store_at_first(&mut self, events: &[Event]) -> anyhow::Result<Vec<DeadLetter>> {
        // The connection is put back only after success: after an error or a cancelled call, it may be in the middle of
        // a request.
        let mut connection = match self.idle.take() {
            Some((connection, _)) => connection,
            None => timeout(CONNECT_TIME_MAX, self.protocol.connect(&self.servers[0]))
                .await
                .ok()
                .context("no answer while connecting: check the TLS options")??,
        };
        let stored = timeout(STORE_TIME_MAX, self.protocol.store(&mut connection, events)).await;
        let refused =
            stored.ok().context("no answer from the broker after the events were sent")??;
        self.idle = Some((connection, Instant::now()));
        Ok(refused)
    }
}

impl<P: Protocol> Broker for Failover<P> {
    fn store<'a>(
        &'a mut self,
        events: &'a [Event],
    ) -> BoxFuture<'a, anyhow::Result<Vec<DeadLetter>>> {
        self.store_anywhere(events).boxed()
    }
}
