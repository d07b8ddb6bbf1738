//! Serves the port that peers and clients share, on the Raft thread alone or with client threads (decision 0106).
//!
//! ```text
//!                              ┌─ another node ──> raft
//!   listener ──> accept ───────┤
//!                (handshake,   └─ anybody else ──> client-1 … client-N
//!                 tunnels)
//! ```
//!
//! A peer's connection never touches a client thread. So votes, heartbeats and clock checks go on while those are busy.

use std::future::ready;
use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use prometheus_client::metrics::counter::Counter;
use rand::seq::SliceRandom as _;
use rowlock_tls::Connection;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::{Connected as _, TcpIncoming};

use super::threads::{Pool, Worker};
use crate::base::metrics::Metrics;
use crate::base::open_files;
use crate::grpc::{self, Dispatch, RaftThread};
use crate::net::access::{Access, AuthorizeLayer, incoming};
use crate::net::{self, Relay, origin};

/// Connections that may wait for one thread. Further ones are closed, and their callers connect again.
const WAITING_MAX: usize = 1024;
/// A caller that has vanished is dropped after both together. The pings are those of HTTP/2, since a proxy answers the
/// probes of TCP by itself. The timeout is long, because a ping may wait behind a backup on a slow link.
const PING_INTERVAL: Duration = Duration::from_secs(5);
const PING_TIMEOUT: Duration = Duration::from_secs(15);
/// TCP probes the connections that get no pings from this node: tunnels, and those on which HTTP/2 has not begun.
const TCP_IDLE_MAX: Duration = Duration::from_secs(30);

type Connections = BoxStream<'static, io::Result<Connection>>;
/// A thread's gRPC server. It ends after `shutdown`, once its connections are closed.
type Serving = JoinHandle<Result<(), tonic::transport::Error>>;

/// Everything that is needed to serve the port.
pub(super) struct Port {
    pub(super) access: Arc<Access>,
    pub(super) authorize: AuthorizeLayer,
    pub(super) relay: Relay,
    pub(super) routes: Routes,
    /// Serves Raft's frames on connections without gRPC.
    pub(super) frames: grpc::Raft,
    pub(super) metrics: Arc<Metrics>,
    pub(super) shutdown: CancellationToken,
}

impl Port {
    /// Starts a server on the Raft thread, and one on each client thread.
    pub(super) fn serve(
        self,
        listener: TcpListener,
        raft: &Worker,
        pool: Option<&Pool>,
    ) -> io::Result<Vec<Serving>> {
        let Some(pool) = pool else {
            let connections = self.divert_framed(self.accept(listener, raft)?);
            return Ok(vec![self.start_server(raft, connections, None)]);
        };

        let (to_raft, connections) = self.queue_for(raft);
        let mut servers = vec![self.start_server(raft, self.divert_framed(connections), None)];

        let mut to_clients = Vec::new();
        for client in &pool.clients {
            let (sender, connections) = self.queue_for(client);
            let raft = RaftThread(raft.runtime.clone());
            servers.push(self.start_server(client, connections, Some(raft)));
            to_clients.push(sender);
        }

        // The port closes when this task ends, and peers take that as the signal to elect other leaders.
        let distributing = distribute(self.accept(listener, &pool.accept)?, to_raft, to_clients);
        pool.accept.runtime.spawn(self.shutdown.run_until_cancelled_owned(distributing));
        Ok(servers)
    }

    /// Returns the connections that pass the handshake, and are meant for this node. `worker` must poll them.
    fn accept(&self, listener: TcpListener, worker: &Worker) -> io::Result<Connections> {
        let _entered = worker.runtime.enter();
        let listener = tokio::net::TcpListener::from_std(listener)?;

        let sockets =
            TcpIncoming::from(listener).with_nodelay(Some(true)).with_keepalive(Some(TCP_IDLE_MAX));
        let accepted = incoming(Arc::clone(&self.access), open_files::with_accept_backoff(sockets));
        Ok(self.relay.clone().divert(accepted).boxed())
    }

    /// Returns both ends of the queue by which connections reach `worker`.
    fn queue_for(&self, worker: &Worker) -> (mpsc::Sender<Connection>, Connections) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let adopted = self.metrics.thread_connections.get_or_create_owned(&worker.label);
        let connections = ReceiverStream::new(receiver)
            .filter_map(move |connection| ready(adopt(connection, &adopted).map(Ok)));
        (sender, connections.boxed())
    }

    /// Serves the connections that carry Raft's frames, and returns the others, which carry gRPC.
    fn divert_framed(&self, connections: Connections) -> Connections {
        let authorize = self.authorize.clone();
        let service = self.frames.clone();
        let others = connections.filter_map(move |connection| {
            ready(match connection {
                Ok(connection) if connection.is_framed() => {
                    if authorize.admits_frames(&connection.connect_info()) {
                        tokio::spawn(service.clone().serve_framed(connection));
                    }
                    None
                }
                other => Some(other),
            })
        });
        others.boxed()
    }

    fn start_server(
        &self,
        worker: &Worker,
        connections: Connections,
        raft: Option<RaftThread>,
    ) -> Serving {
        let services = Dispatch { routes: self.routes.clone(), raft };
        let shutdown = self.shutdown.clone().cancelled_owned();
        worker.runtime.spawn(
            Server::builder()
                .tcp_nodelay(true)
                .http2_keepalive_interval(Some(PING_INTERVAL))
                .http2_keepalive_timeout(Some(PING_TIMEOUT))
                .initial_stream_window_size(net::WINDOW_BYTES)
                .initial_connection_window_size(net::WINDOW_BYTES)
                .max_frame_size(rowlock_proto::batch::FRAME_BYTES_MAX)
                .layer(self.authorize.clone())
                .serve_with_incoming_shutdown(services, connections, shutdown),
        )
    }
}

/// Passes each connection to the thread that serves it from then on.
async fn distribute(
    mut connections: Connections,
    raft: mpsc::Sender<Connection>,
    clients: Vec<mpsc::Sender<Connection>>,
) {
    let mut round = Vec::new();
    while let Some(accepted) = connections.next().await {
        let Ok(connection) = accepted else { continue };

        // Each API server opens the same kinds of connection in the same order. In fixed turns, one thread could get the
        // feeds of all servers, so each round has a new order.
        if round.is_empty() {
            round.clone_from(&clients);
            round.shuffle(&mut rand::rng());
        }
        let client = round.pop().expect("a pool has a client thread");

        // A caller without TLS may be slow to send its first bytes, and must not delay the others.
        tokio::spawn(assign(connection, raft.clone(), client));
    }
}

async fn assign(
    connection: Connection,
    raft: mpsc::Sender<Connection>,
    client: mpsc::Sender<Connection>,
) {
    let thread = if origin::is_from_node(&connection).await { raft } else { client };
    if thread.try_send(connection).is_err() {
        tracing::debug!("closing a connection, because its thread is stuck or has stopped");
    }
}

/// Makes the calling thread wait for the connection's socket, instead of the thread that accepted it.
fn adopt(mut connection: Connection, adopted: &Counter) -> Option<Connection> {
    if let Err(error) = connection.move_to_current_runtime() {
        tracing::warn!(%error, "failed to move a connection to its thread");
        return None;
    }
    adopted.inc();
    Some(connection)
}
