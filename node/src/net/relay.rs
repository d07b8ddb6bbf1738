//! Passes a caller's connection on to another node, which the caller can't reach. [`tunnel`] describes the protocol.
//!
//! Invariants:
//! - A tunnel leads only to the recorded address of a current member, and only for a caller that may fetch the map.
//! - This node's certificate is never used on a tunnel, so a caller gains none of its rights.
//! - The number of tunnels is bounded, and so are the bytes that wait in each.
//! - A tunnel ends when either side does. The target's pings thus also free the tunnel of a caller that has vanished.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, future};
use rowlock_process::open_files::{SERVER_LIMIT_MIN, limit};
use rowlock_proto::NodeId;
use rowlock_tls::tunnel::{self, Answer, Target};
use rowlock_tls::{Caller, Connection, Identity, Role};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Connected as _;

use super::access::{AUDIT, AuthorizeLayer, address};
use crate::base::meta::CurrentMap;
use crate::base::metrics::Metrics;

const TUNNELS_MAX: usize = 4096;
/// A tunnel takes two files, so all tunnels together get at most a quarter of the process's limit.
const FILE_LIMIT_PER_TUNNEL: u64 = 8;
/// New connections that are awaited at once: callers that send nothing must not shut out the others.
const WAITING_MAX: usize = 1024;
/// Time for each message of a caller before its tunnel is in use.
const CALLER_WAIT: Duration = Duration::from_secs(5);
const CONNECT_WAIT: Duration = Duration::from_secs(1);

/// Serves the requests for tunnels.
#[derive(Clone, Debug)]
pub(crate) struct Relay {
    here: NodeId,
    map: CurrentMap,
    authorize: AuthorizeLayer,
    /// One permit for each tunnel.
    room: Arc<Semaphore>,
    metrics: Arc<Metrics>,
    shutdown: CancellationToken,
}

impl Relay {
    pub(crate) fn new(
        here: NodeId,
        map: CurrentMap,
        authorize: AuthorizeLayer,
        metrics: Arc<Metrics>,
        shutdown: CancellationToken,
    ) -> Self {
        let share = limit().unwrap_or(SERVER_LIMIT_MIN) / FILE_LIMIT_PER_TUNNEL;
        let tunnels_max = usize::try_from(share).unwrap_or(TUNNELS_MAX).min(TUNNELS_MAX);
        let room = Arc::new(Semaphore::new(tunnels_max));
        Self { here, map, authorize, room, metrics, shutdown }
    }

    /// Serves the connections that are meant for other nodes, and returns the rest.
    pub(crate) fn divert(
        self,
        connections: impl Stream<Item = io::Result<Connection>>,
    ) -> impl Stream<Item = io::Result<Connection>> {
        connections
            .map(move |accepted| self.clone().sort(accepted))
            .buffer_unordered(WAITING_MAX)
            .filter_map(future::ready)
    }

    async fn sort(self, accepted: io::Result<Connection>) -> Option<io::Result<Connection>> {
        let Ok(mut connection) = accepted else { return Some(accepted) };
        if !timeout(CALLER_WAIT, tunnel::is_requested(&connection)).await.unwrap_or(false) {
            return Some(Ok(connection));
        }

        let target =
            timeout(CALLER_WAIT, tunnel::read_request(&mut connection)).await.ok()?.ok()?;
        let addr = match self.address_of(target, &connection.connect_info()) {
            Ok(addr) => addr,
            Err(answer) => {
                answer.send(&mut connection).await.ok()?;
                return (answer == Answer::Here).then_some(Ok(connection));
            }
        };

        let shutdown = self.shutdown.clone();
        tokio::spawn(shutdown.run_until_cancelled_owned(async move {
            if let Err(error) = self.serve(connection, target.node, &addr).await {
                tracing::debug!(node = target.node, addr, %error, "a tunnel has ended");
            }
        }));
        None
    }

    /// Returns the address to pass a caller on to, or else the answer to give it.
    fn address_of(&self, target: Target, caller: &Caller) -> Result<String, Answer> {
        if !self.authorize.admits_relay(caller) {
            return Err(Answer::Denied);
        }

        let map = self.map.borrow();
        if target.cluster != map.layout.cluster.0 {
            return Err(Answer::NotMember);
        }
        if target.node == self.here.0 {
            return Err(Answer::Here);
        }
        map.addr(NodeId(target.node)).map(str::to_owned).ok_or(Answer::NotMember)
    }

    async fn serve(&self, mut caller: Connection, node: u64, addr: &str) -> io::Result<()> {
        let Ok(_permit) = self.room.try_acquire() else {
            return Answer::Full.send(&mut caller).await;
        };
        let mut target = match connect(addr).await {
            Ok(target) => target,
            Err(answer) => return answer.send(&mut caller).await,
        };

        Answer::Open.send(&mut caller).await?;
        let opening = timeout(CALLER_WAIT, tunnel::read_opening(&mut caller)).await??;
        target.set_nodelay(true)?;
        target.write_all(&opening).await?;

        // The target's audit log has the caller's name with the address `relayed_as`. This line leads from there to the
        // caller's own address. The other roles make no calls that are audited.
        let who = caller.connect_info();
        if !matches!(who.identity().map(Identity::role), Some(Role::Api | Role::ReadOnly)) {
            let (address, relayed_as) = (address(&who), target.local_addr()?);
            tracing::info!(target: AUDIT, %who, %address, node, %relayed_as, "relaying a connection");
        }

        self.metrics.relayed_connections.inc();
        let copied = copy_until_either_ends(caller, target).await;
        self.metrics.relayed_connections.dec();
        copied
    }
}

async fn connect(addr: &str) -> Result<TcpStream, Answer> {
    let connected = timeout(CONNECT_WAIT, TcpStream::connect(addr)).await;
    connected.map_err(|_| Answer::TimedOut)?.map_err(|error| match error.kind() {
        ErrorKind::ConnectionRefused => Answer::PortClosed,
        _ => Answer::Unreachable,
    })
}

async fn copy_until_either_ends(caller: Connection, mut target: TcpStream) -> io::Result<()> {
    let (mut from_caller, mut to_caller) = tokio::io::split(caller);
    let (mut from_target, mut to_target) = target.split();

    let copied = tokio::select! {
        biased;
        copied = tokio::io::copy(&mut from_target, &mut to_caller) => copied,
        copied = tokio::io::copy(&mut from_caller, &mut to_target) => copied,
    };
    copied.map(drop)
}
