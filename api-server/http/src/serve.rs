//! The HTTP server's connections: limits, timeouts and shutdown. It speaks only HTTP/1.1; a proxy in front provides TLS
//! and newer versions.
//!
//! The code handles these failures:
//! - A client sends nothing, or a byte a minute: request headers have a timeout, and idle connections are closed.
//! - A client reads a large response too slowly: the slow-client timeout closes the connection.
//! - More clients connect than the limit allows: they wait in the kernel's backlog.
//! - Shutdown: the listener closes, idle connections end at once, running requests finish, and the rest is cut off
//!   after a timeout.

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use api_base::fault_log::{Fault, FaultLog};
use axum::Router;
use axum::extract::ConnectInfo;
use axum::http::Request;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tower::Service as _;

use crate::run_to_end::RunToEnd;
use crate::slow_client::SlowClientTimeout;

const ACCEPTING: Fault =
    Fault::warning("accepting a connection failed", "accepting connections works again");
/// Without free file descriptors, each closed connection lets one more in. So the fault ends only after this long.
const ACCEPTING_STABLE_AFTER: Duration = Duration::from_secs(10);

/// Default limit of concurrent connections.
const CONNECTIONS_MAX: u32 = 10_000;
const _: () = assert!(api_app::broadcasters::VIEWERS_MAX < CONNECTIONS_MAX as usize);

/// Limits and timeouts of connections.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Limit of concurrent connections.
    pub connections: u32,
    /// Timeout for a request's head, from its first byte or the end of the previous request.
    pub head_time: Duration,
    /// Size limit of a request's head, in bytes.
    pub head_bytes: usize,
    pub headers: usize,
    /// Time that running requests have to finish once the server is told to stop.
    pub drain_time: Duration,
    /// Slow-client timeout: a client that reads almost nothing for this long is disconnected.
    pub write_time: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: CONNECTIONS_MAX,
            head_time: Duration::from_secs(20),
            head_bytes: 32 << 10,
            headers: 100,
            // Longer than any route takes.
            drain_time: Duration::from_secs(35),
            write_time: Duration::from_secs(30),
        }
    }
}

fn connection_builder(limits: &Limits) -> http1::Builder {
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).header_read_timeout(limits.head_time);
    builder.max_buf_size(limits.head_bytes).max_headers(limits.headers);
    builder
}

/// Serves until `stop`, then waits up to `drain_time` for running requests.
pub async fn serve(listener: TcpListener, router: Router, limits: Limits, stop: CancellationToken) {
    let builder = Arc::new(connection_builder(&limits));
    let connections_max = usize::try_from(limits.connections).unwrap_or(usize::MAX);
    let permits = Arc::new(Semaphore::new(connections_max));
    let (faults, mut last_failure) = (FaultLog::default(), None);
    loop {
        let permit = tokio::select! {
            permit = Arc::clone(&permits).acquire_owned() => permit,
            () = stop.cancelled() => break,
        };
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = stop.cancelled() => break,
        };
        let (stream, peer) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                // An error such as running out of file descriptors may clear up, so retry after a pause.
                faults.failed(ACCEPTING, "", error);
                last_failure = Some(tokio::time::Instant::now());
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        if last_failure.take_if(|at| at.elapsed() >= ACCEPTING_STABLE_AFTER).is_some() {
            faults.succeeded(ACCEPTING, "");
        }

        // Each wake-up of a connection locks its token, so connections don't share one.
        let (router, builder, stop) = (router.clone(), Arc::clone(&builder), stop.child_token());
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "setting TCP_NODELAY failed");
        }
        let stream = SlowClientTimeout::new(stream, limits.write_time);
        tokio::spawn(async move {
            serve_connection(stream, peer, router, &builder, &stop).await;
            drop(permit);
        });
    }
    // Closes the socket, so that the load balancer sends new clients to another server.
    drop(listener);
    // All permits are free once the last connection has ended.
    let empty = permits.acquire_many(limits.connections);
    if tokio::time::timeout(limits.drain_time, empty).await.is_err() {
        tracing::warn!("shutdown timed out; closing the remaining connections");
    }
}

async fn serve_connection(
    stream: SlowClientTimeout<TcpStream>,
    peer: SocketAddr,
    router: Router,
    builder: &http1::Builder,
    stop: &CancellationToken,
) {
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(peer));

        // If the hang-up arrives together with the request, hyper drops the future before the router has seen it.
        let may_change = !request.method().is_safe();
        // A router is always ready.
        RunToEnd::when(may_change, router.clone().call(request))
    });
    let connection = builder.serve_connection(TokioIo::new(stream), service).with_upgrades();
    let mut connection = pin!(connection);
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = stop.cancelled() => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "a connection ended early");
    }
}
