//! Connects to a node at its recorded address, or else through any node that can be reached.
//!
//! Owns: the choice between the direct way and a [`tunnel`], for each new connection. Must not: know what is sent. All
//! calls and streams therefore work on either.
//!
//! The direct way is always tried, and has a head start. If it fails or is slow, relays are asked one after the other,
//! without waiting long for each. The first connection that is ready wins.
//!
//! Invariants:
//! - While the direct way is quick, no relay is contacted.
//! - A dial ends within `DIAL_WAIT`, and asks a bounded number of relays (`paths.rs`).

mod paths;

use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tonic::transport::{Channel, Endpoint, Error, Uri};

use self::paths::{Cause, DIRECT_WAIT, Paths, Plan, Relay, RelayFailure};
use crate::connection::Connection;
use crate::diagnose::diagnose;
use crate::tls::{Tls, dial};
use crate::tunnel::{self, Answer, Target};

/// Time limit of a dial with all its relays. It is below the two seconds that callers allow a silent node.
const DIAL_WAIT: Duration = Duration::from_millis(1_700);
/// Time after which the next relay is asked, although the previous one has not failed yet.
const RELAY_SPACING: Duration = Duration::from_millis(250);
/// Pause between two tries of the direct way while a tunnel is in use.
const PROBE_PAUSE: Duration = Duration::from_secs(2);

/// Opens gRPC channels to nodes. Clones share what they learn about the ways to them.
#[derive(Clone, Debug, Default)]
pub struct Dialer {
    tls: Option<Tls>,
    paths: Arc<Mutex<Paths>>,
    ends_tunnels: bool,
}

/// The end of one way to a node.
enum Attempt {
    Direct(io::Result<Connection>),
    Relayed(Relay, Result<Connection, RelayFailure>),
}

impl Dialer {
    /// The same dialer with these certificates, or without TLS.
    #[must_use]
    pub fn with_tls(&self, tls: Option<Tls>) -> Self {
        Self { tls, ..self.clone() }
    }

    /// The same dialer with tunnels that break as soon as the direct way works again. This suits callers that keep their
    /// connections, and repeat what a broken one has lost.
    #[must_use]
    pub fn returning_to_direct(&self) -> Self {
        Self { ends_tunnels: true, ..self.clone() }
    }

    pub const fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    /// Takes a cluster's id and its nodes' recorded addresses and ids. Only these addresses are reached through relays.
    pub fn set_nodes<'a>(&self, cluster: &[u8], nodes: impl Iterator<Item = (&'a str, u64)>) {
        if let Ok(cluster) = cluster.try_into() {
            self.paths().set_nodes(cluster, &nodes.collect());
        }
    }

    /// Adds addresses at which some node of a cluster answers, as further relays.
    pub fn add_endpoints(&self, cluster: &[u8], endpoints: &[String]) {
        if let Ok(cluster) = cluster.try_into() {
            self.paths().add_endpoints(cluster, endpoints);
        }
    }

    /// Records that a node has given the cluster's map at `address`, so that a later refusal there is the cluster's.
    pub fn confirm(&self, address: &str) {
        self.paths().confirm(address);
    }

    /// Returns why the latest connection to a node's recorded address failed, unless it succeeded.
    pub fn failure(&self, address: &str) -> Option<String> {
        self.paths().failure(address).map(str::to_owned)
    }

    /// Returns the mistake in the certificates, if that is why the endpoints did not relay to this node.
    pub fn denial(&self, address: &str) -> Option<String> {
        self.paths().denial(address).map(str::to_owned)
    }

    /// Returns true if some node was last reached through a relay. Silence at an address then proves nothing.
    pub fn has_relayed_node(&self) -> bool {
        self.paths().has_relayed_node()
    }

    /// Returns a channel that connects on first use. `endpoint` must have no connect timeout, which would cut the
    /// relays short.
    pub fn channel(&self, endpoint: &Endpoint) -> Channel {
        let dialer = self.clone();
        endpoint.connect_with_connector_lazy(tower::service_fn(move |uri| dialer.clone().open(uri)))
    }

    /// Like [`Self::channel`], but connects at once.
    pub async fn connect(&self, endpoint: &Endpoint) -> Result<Channel, Error> {
        let dialer = self.clone();
        let connector = tower::service_fn(move |uri| dialer.clone().open(uri));
        endpoint.connect_with_connector(connector).await
    }

    /// Nothing that can panic runs under the lock, so poisoned paths are consistent.
    fn paths(&self) -> MutexGuard<'_, Paths> {
        self.paths.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn open(self, uri: Uri) -> io::Result<TokioIo<Connection>> {
        let address = uri.authority().map_or("", |authority| authority.as_str());
        let plan = self.paths().plan(address, Instant::now());
        let connection = match plan {
            Some(plan) => self.race(address, plan).await,
            None => self.direct(address).await,
        };
        connection.map(TokioIo::new)
    }

    async fn race(&self, address: &str, plan: Plan) -> io::Result<Connection> {
        let began = Instant::now();
        let mut waiting = plan.relays.into_iter();
        let mut next_at = began + plan.head_start;

        // Dropping the set ends the attempts that have lost.
        let mut attempts = JoinSet::new();
        let (dialer, recorded) = (self.clone(), address.to_owned());
        attempts.spawn(async move { Attempt::Direct(dialer.direct(&recorded).await) });

        let mut direct_error = io::Error::from(ErrorKind::Interrupted);
        let mut failures = Vec::new();
        loop {
            let attempt = tokio::select! {
                biased;
                Some(attempt) = attempts.join_next() => attempt?,
                () = sleep_until(next_at), if !waiting.as_slice().is_empty() => {
                    if let Some(relay) = waiting.next() {
                        attempts.spawn(self.clone().relayed(relay, plan.target, began + DIAL_WAIT));
                    }
                    next_at = Instant::now() + RELAY_SPACING;
                    continue;
                }
                else => break,
            };

            match attempt {
                Attempt::Direct(Ok(connection)) => {
                    if self.paths().connected(address, false) {
                        tracing::info!(address, "a node is reached directly again");
                    }
                    return Ok(connection);
                }
                Attempt::Relayed(relay, Ok(connection)) => {
                    return Ok(self.adopt_tunnel(address, &relay, connection));
                }
                Attempt::Direct(Err(error)) => direct_error = error,
                Attempt::Relayed(_, Err(failure)) => failures.push(failure),
            }
            next_at = Instant::now();
        }

        let relayed = failures.into_iter().min_by_key(|failure| std::cmp::Reverse(failure.cause));
        let (kind, text) = self.paths().failed(address, &direct_error, relayed, Instant::now());
        Err(io::Error::new(kind, text))
    }

    async fn direct(&self, address: &str) -> io::Result<Connection> {
        let connecting = async {
            match &self.tls {
                Some(tls) => tls.connect(address).await,
                // Without TLS, the port defaults to 80.
                None if !address.contains(':') => plain(&format!("{address}:80")).await,
                None => plain(address).await,
            }
        };

        let connected = timeout(DIRECT_WAIT, Box::pin(connecting)).await;
        let connection = connected.unwrap_or_else(|_| Err(ErrorKind::TimedOut.into()));
        self.paths().rank(address, connection.is_ok());
        connection
    }

    async fn relayed(self, relay: Relay, target: Target, deadline: Instant) -> Attempt {
        // This is what the attempt is waiting for, so a timeout has the right cause too.
        let mut cause = Cause::Relay;
        let connecting = Box::pin(self.through(&relay.address, target, &mut cause));
        let connected = timeout_at(deadline, connecting).await;
        self.paths().rank(&relay.address, cause == Cause::Target);

        let mut error = match connected {
            Ok(Ok(connection)) => return Attempt::Relayed(relay, Ok(connection)),
            Ok(Err(error)) => error,
            Err(_) => ErrorKind::TimedOut.into(),
        };

        // A node that refuses this process at its recorded address speaks only for itself.
        if cause == Cause::Relay && relay.is_stand_in {
            let probe = timeout_at(deadline, Box::pin(diagnose(&relay.address, self.tls())));
            if let Ok(Some(mistake)) = probe.await {
                cause = Cause::Certificate;
                error = io::Error::new(ErrorKind::InvalidData, mistake);
            }
        }

        let text = format!("through {}: {error}", relay.address);
        Attempt::Relayed(relay, Err(RelayFailure { cause, kind: error.kind(), text }))
    }

    /// Connects to `target` through the node at `relay`. Sets `cause` once that node has done its part.
    async fn through(
        &self,
        relay: &str,
        target: Target,
        cause: &mut Cause,
    ) -> io::Result<Connection> {
        let mut connection = match &self.tls {
            Some(tls) => tls.connect_to_relay(relay).await?,
            None => plain(relay).await?,
        };

        let refusal = |why: &str| Err(io::Error::other(why));
        let failure = match tunnel::request(&mut connection, target).await? {
            None => return refusal("that node's release does not relay"),
            Some(Answer::NotMember) => return refusal("that node's cluster has no such node"),
            Some(Answer::Denied) => return refusal("that node does not relay for this caller"),
            Some(Answer::Full) => return refusal("that node relays too many connections"),
            Some(Answer::PortClosed) => ErrorKind::ConnectionRefused,
            Some(Answer::TimedOut) => ErrorKind::TimedOut,
            Some(Answer::Unreachable) => ErrorKind::HostUnreachable,
            Some(answer @ (Answer::Open | Answer::Here)) => {
                *cause = Cause::Target;
                return match self.tls.as_ref().filter(|_| answer == Answer::Open) {
                    Some(tls) => tls.connect_within(connection).await,
                    None => Ok(connection),
                };
            }
        };

        *cause = Cause::Target;
        Err(failure.into())
    }

    fn adopt_tunnel(&self, address: &str, relay: &Relay, connection: Connection) -> Connection {
        self.confirm(&relay.address);
        if self.paths().connected(address, true) {
            let relay = &relay.address;
            tracing::info!(address, relay, "a node is reached only through a relay");
        }
        if !self.ends_tunnels {
            return connection;
        }

        let (end, ended) = oneshot::channel();
        tokio::spawn(self.clone().end_once_direct(address.to_owned(), end));
        connection.ending_with(ended)
    }

    /// Drops `end` once the direct way works. Stops trying when the tunnel is closed.
    async fn end_once_direct(self, address: String, mut end: oneshot::Sender<()>) {
        let probe = async {
            sleep(PROBE_PAUSE).await;
            while self.direct(&address).await.is_err() {
                sleep(PROBE_PAUSE).await;
            }
            self.paths().recovered(&address);
        };

        tokio::select! {
            biased;
            () = end.closed() => {}
            () = probe => {}
        }
    }
}

async fn plain(address: &str) -> io::Result<Connection> {
    dial(address).await.map(Connection::plain)
}
