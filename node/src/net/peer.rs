//! The connection to one other node, client side.

use std::collections::BTreeMap;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _, stream};
use rowlock_proto::failure::FailureCode;
use rowlock_proto::v1::raft_client::RaftClient;
use rowlock_proto::version::ClusterVersion;
use rowlock_proto::{NodeId, v1};
use rowlock_tls::{Connection, Tls};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Streaming};

use super::framed::{Framed, Side};
use super::handshake::{LocalNode, Memberships, RemoteNode, check_incarnation};
use super::{MESSAGE_BYTES_MAX, QUEUE_MAX, WINDOW_BYTES, next_batch};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const HELLO_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);
/// A peer that does not answer pings counts as down, even if its socket is open.
const PING_INTERVAL: Duration = Duration::from_millis(500);
const PING_TIMEOUT: Duration = Duration::from_secs(1);

/// Receiver of the frames of an exchange.
pub(super) enum Waiting {
    Once(oneshot::Sender<v1::Frame>),
    Many(mpsc::UnboundedSender<v1::Frame>),
}

/// A live connection. Dropping it ends every exchange on it.
struct Link {
    serial: u64,
    out: mpsc::Sender<v1::Frame>,
    waiting: BTreeMap<u64, Waiting>,
}

/// One other node. Reconnects by itself whenever the connection ends.
pub(crate) struct Peer {
    here: LocalNode,
    there: NodeId,
    /// The other node, while the two are connected.
    remote: watch::Sender<Option<RemoteNode>>,
    addr: String,
    tls: Option<Tls>,
    channel: Channel,
    link: Mutex<Option<Link>>,
    /// Reason why one of the two nodes refuses the other's identity.
    refused: Mutex<Option<v1::RefusedNode>>,
    /// Stores of the other node that the cluster record lists as discarded.
    discarded: Mutex<Vec<u64>>,
    next_exchange: AtomicU64,
    /// True if a gRPC connection was dropped in order to try a framed one again. Reset when a connection is up.
    has_declined_grpc: AtomicBool,
    /// When an operator last accepted a loss on that node, as of the last connection.
    accepted_loss_ms: AtomicU64,
}

impl std::fmt::Debug for Peer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Peer").field("there", &self.there).finish_non_exhaustive()
    }
}

/// Reason why a frame was not sent or not answered.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("not connected to the node")]
    NotConnected,
    #[error("the queue to the node is full")]
    Full,
    #[error("the connection to the node ended")]
    Closed,
    #[error("the node did not answer in time")]
    Timeout,
    #[error("the node has no such replica")]
    Rejected,
}

/// Returns a channel to a node, which connects on first use.
pub fn channel(addr: &str, tls: Option<&Tls>) -> Result<Channel, tonic::transport::Error> {
    let endpoint = Endpoint::from_shared(format!("http://{addr}"))?
        .tcp_nodelay(true)
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES);
    Ok(rowlock_tls::channel(&endpoint, tls))
}

impl Peer {
    pub(crate) fn new(
        here: LocalNode,
        there: NodeId,
        addr: String,
        tls: Option<Tls>,
        channel: Channel,
    ) -> Arc<Self> {
        let link = Mutex::new(None);
        let refused = Mutex::new(None);
        let remote = watch::Sender::new(None);
        let next_exchange = AtomicU64::new(1);

        Arc::new(Self {
            here,
            there,
            remote,
            addr,
            tls,
            channel,
            link,
            refused,
            discarded: Mutex::default(),
            next_exchange,
            has_declined_grpc: AtomicBool::new(false),
            accepted_loss_ms: AtomicU64::new(0),
        })
    }

    pub(super) fn hello(&self) -> v1::Hello {
        self.here.handshake(self.there)
    }

    pub(super) const fn here(&self) -> &LocalNode {
        &self.here
    }

    pub(super) fn is_connected(&self) -> bool {
        self.lock().is_some()
    }

    /// Returns why the handshake was refused by either side, or `None` if it succeeded or has not happened yet.
    pub(crate) fn refused(&self) -> Option<v1::RefusedNode> {
        self.refused.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_discarded(&self, stores: &[u64]) {
        *self.discarded.lock().unwrap_or_else(PoisonError::into_inner) = stores.to_vec();
    }

    fn set_refused(&self, why: Option<v1::RefusedNode>) {
        *self.refused.lock().unwrap_or_else(PoisonError::into_inner) = why;
    }

    /// Waits for a successful handshake, and returns the other node.
    pub(crate) async fn await_handshake(&self) -> RemoteNode {
        let seen = self.remote.subscribe().wait_for(Option::is_some).await.map(|seen| *seen);
        match seen {
            Ok(Some(remote)) => remote,
            // The sender lives as long as this peer, so this never happens.
            Ok(None) | Err(_) => std::future::pending().await,
        }
    }

    pub(super) fn client(&self) -> RaftClient<Channel> {
        RaftClient::new(self.channel.clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
            .max_encoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Keeps a connection open until `shutdown`. Tells `set_port_closed` how each attempt went.
    pub(crate) async fn run(
        self: Arc<Self>,
        groups: Arc<dyn Memberships>,
        set_port_closed: &(dyn Fn(bool) + Sync),
        shutdown: CancellationToken,
    ) {
        if self.here.is_suspended() {
            return;
        }

        let mut backoff = BACKOFF_MIN;
        let mut serial = 0_u64;
        // This starts as true, so that a failure of the first attempt is logged.
        let mut was_up = true;

        loop {
            serial += 1;
            let began = Instant::now();
            let ended = tokio::select! {
                ended = self.connection(serial, &*groups, set_port_closed) => ended,
                () = shutdown.cancelled() => {
                    *self.lock() = None;
                    return;
                }
            };

            // Dropping the link ends every exchange on it. A closed port also starts a failover in the groups that this
            // peer leads.
            let was_live = self.lock().take().is_some();
            self.remote.send_replace(None);
            set_port_closed(matches!(ended, Ended::PortClosed));

            // A node that was stopped may come back with other flags or a repaired store, but not with lost data.
            if matches!(ended, Ended::PortClosed) {
                self.set_refused(self.refused().filter(|refused| refused.wiped_node.is_some()));
            }

            match ended {
                // This lasts until an operator acts, so it is logged once, not at every try.
                Ended::Refused(why) if self.refused().as_ref() != Some(&why) => {
                    tracing::error!(node = %self.there, reason = why.reason, "connection refused");
                    self.set_refused(Some(why));
                }
                Ended::Down(reason) if was_live || was_up => {
                    tracing::info!(node = %self.there, reason, "connection down");
                }
                Ended::PortClosed if was_up => {
                    tracing::info!(node = %self.there, reason = "the port is closed", "connection down");
                }
                Ended::Refused(_) | Ended::Down(_) | Ended::PortClosed => {}
            }
            was_up = was_live;

            // Only a connection that lasted resets the backoff, so that one that fails at once is not retried rapidly.
            backoff = if was_live && began.elapsed() > BACKOFF_MAX {
                BACKOFF_MIN
            } else {
                (backoff * 2).min(BACKOFF_MAX)
            };
            tokio::select! {
                () = tokio::time::sleep(backoff) => {}
                () = shutdown.cancelled() => return,
            }
        }
    }

    /// Runs one connection from opening to end. Returns why it ended.
    async fn connection(
        &self,
        serial: u64,
        groups: &dyn Memberships,
        set_port_closed: &(dyn Fn(bool) + Sync),
    ) -> Ended {
        let down = |reason: &str| Ended::Down(reason.to_owned());
        let (out, queue) = mpsc::channel(QUEUE_MAX);
        let announced = self.here.versions.required();
        let mut required = self.here.versions.watch_required();
        let outgoing = Outgoing { queue, announced, required: required.clone() };

        let (mut answers, hello) = match self.connect(outgoing).await {
            Ok(opened) => opened,
            Err(ended) => return ended,
        };
        let Some(hello) = hello else { return down("the handshake message is missing") };
        let remote = match self.accept(&hello, groups) {
            Ok(remote) => remote,
            Err(why) => return Ended::Refused(why),
        };

        // This must precede the first append: a leader that has seen the shorter log without permission never recovers.
        let accepted_loss_ms = hello.mark.map_or(0, |mark| mark.accepted_loss_ms);
        if self.accepted_loss_ms.swap(accepted_loss_ms, Ordering::Relaxed) < accepted_loss_ms {
            groups.let_catch_up(self.there).await;
        }

        *self.lock() = Some(Link { serial, out, waiting: BTreeMap::new() });
        self.remote.send_replace(Some(remote));
        self.set_refused(None);
        set_port_closed(false);
        self.has_declined_grpc.store(false, Ordering::Relaxed);

        let framed = matches!(answers, Answers::Framed(..));
        tracing::info!(node = %self.there, framed, "connection up");

        let mut raised = pin!(required.changed());
        loop {
            let next = tokio::select! {
                biased;
                _ = &mut raised => return down("the cluster version was raised"),
                next = answers.next() => next,
            };
            match next {
                Ok(Some(batch)) => {
                    // `None`: an exchange has aborted this connection.
                    let mut guard = self.lock();
                    let Some(link) = guard.as_mut() else { return down("aborted by this node") };
                    for frame in batch.frames {
                        link.deliver(frame);
                    }
                }
                Ok(None) => return down("closed by the node"),
                Err(why) => return Ended::Down(why),
            }
        }
    }

    /// Connects without gRPC.
    async fn open_framed(&self, hello: &v1::FrameBatch) -> Result<FramedAttempt, Ended> {
        let Some(tls) = &self.tls else { return Ok(FramedAttempt::Unsupported) };
        let connect = Box::pin(tls.connect_framed(&self.addr));
        let io = match tokio::time::timeout(CONNECT_TIMEOUT, connect).await {
            Ok(Ok(Some(io))) => io,
            Ok(Ok(None)) => return Ok(FramedAttempt::Unsupported),
            Ok(Err(error)) => return Err(Ended::by(&error)),
            Err(_) => return Err(Ended::Down("the connection timed out".to_owned())),
        };

        let mut framed = Box::new(Framed::new(io, Side::Client));
        let mut nothing = stream::pending();
        framed.push(hello).map_err(|error| Ended::Down(error.to_string()))?;

        let first = tokio::time::timeout(HELLO_TIMEOUT, framed.next(&mut nothing)).await;
        match first.map_err(|_| Ended::unanswered())? {
            Ok(Some(first)) => Ok(FramedAttempt::Open(framed, first.hello.map(Box::new))),
            // A node that is only slow must not be left on gRPC for good.
            Err(error) if error.kind() == std::io::ErrorKind::TimedOut => Err(Ended::unanswered()),
            Ok(None) | Err(_) => Ok(FramedAttempt::Closed),
        }
    }

    /// Opens a connection that sends `outgoing` after the handshake. Returns it with the node's hello.
    async fn connect(&self, outgoing: Outgoing) -> Result<(Answers, Option<v1::Hello>), Ended> {
        let hello = v1::FrameBatch { hello: Some(self.hello()), frames: Vec::new() };
        let has_frames = match self.open_framed(&hello).await? {
            FramedAttempt::Open(framed, hello) => {
                return Ok((Answers::Framed(framed, outgoing), hello.map(|hello| *hello)));
            }
            FramedAttempt::Closed => true,
            FramedAttempt::Unsupported => false,
        };

        let mut client = self.client();
        let outgoing = stream::iter([hello]).chain(outgoing);
        let open = tokio::time::timeout(HELLO_TIMEOUT, async move {
            let mut answers = Box::new(client.frames(outgoing).await?.into_inner());
            let first = answers.message().await?;
            Ok::<_, tonic::Status>((answers, first.and_then(|batch| batch.hello)))
        });

        match open.await.map_err(|_| Ended::unanswered())? {
            // The peer closed the framed connection but accepts gRPC, perhaps because it learnt of this node in
            // between. Connections are long-lived, so the framed one gets another try.
            // If that happens twice in a row, gRPC is better than no connection.
            Ok(_) if has_frames && !self.has_declined_grpc.swap(true, Ordering::Relaxed) => {
                Err(Ended::Down("the node accepted only the second handshake".to_owned()))
            }
            Ok((answers, hello)) => Ok((Answers::Grpc(answers), hello)),
            Err(status) if status.code() == Code::FailedPrecondition => {
                Err(Ended::Refused(self.explain(&status)))
            }
            Err(status) => Err(Ended::by(&status)),
        }
    }

    /// Checks the other node's answer to the handshake.
    fn accept(
        &self,
        hello: &v1::Hello,
        groups: &dyn Memberships,
    ) -> Result<RemoteNode, v1::RefusedNode> {
        let node = self.there.0;
        let refused = |reason| v1::RefusedNode { node, reason, wiped_node: None };
        let remote = self.here.check_hello(self.there, hello).map_err(refused)?;

        let discarded = self.discarded.lock().unwrap_or_else(PoisonError::into_inner).clone();
        check_incarnation(groups, self.there, remote.incarnation, &discarded)
            .map_err(|reason| v1::RefusedNode { node, reason, wiped_node: Some(node) })?;
        self.here.check_store(hello).map_err(refused)?;

        self.here.versions.adopt(hello).map_err(refused)?;
        self.here.remember(self.there, hello.mark);
        Ok(remote)
    }

    /// Describes the other node's refusal of this one.
    fn explain(&self, refusal: &tonic::Status) -> v1::RefusedNode {
        let is_wiped = FailureCode::of(refusal) == Some(FailureCode::NodeWiped);
        v1::RefusedNode {
            node: self.there.0,
            reason: refusal.message().to_owned(),
            wiped_node: is_wiped.then_some(self.here.node.0),
        }
    }

    /// Opens an exchange, whose answers go to `waiting`.
    pub(super) fn open(&self, waiting: Waiting) -> Result<Exchange, Error> {
        let number = self.next_exchange.fetch_add(1, Ordering::Relaxed);
        let mut guard = self.lock();
        let link = guard.as_mut().ok_or(Error::NotConnected)?;
        link.waiting.insert(number, waiting);
        Ok(Exchange { number, serial: link.serial, out: link.out.clone() })
    }

    /// Forgets an exchange whose answers nobody waits for any more.
    pub(super) fn forget(&self, exchange: &Exchange) {
        if let Some(link) = self.lock().as_mut() {
            link.waiting.remove(&exchange.number);
        }
    }

    /// Aborts the connection of an exchange whose END could not be sent: the other side would keep the exchange for
    /// ever.
    pub(super) fn abort_connection(&self, exchange: &Exchange) {
        let mut guard = self.lock();
        if guard.as_ref().is_some_and(|link| link.serial == exchange.serial) {
            *guard = None;
        }
    }

    /// Sends one request, and waits for its answer.
    pub(super) async fn ask(
        &self,
        mut frame: v1::Frame,
        timeout: Duration,
    ) -> Result<v1::Frame, Error> {
        let (answer, answered) = oneshot::channel();
        let exchange = self.open(Waiting::Once(answer))?;
        frame.exchange = exchange.number;

        let sent = exchange.out.try_send(frame).map_err(|_| Error::Full);
        let answer = match sent {
            Ok(()) => tokio::time::timeout(timeout, answered).await,
            Err(full) => {
                self.forget(&exchange);
                return Err(full);
            }
        };

        match answer {
            Ok(Ok(frame)) if frame.kind() == v1::frame::Kind::Reject => Err(Error::Rejected),
            Ok(Ok(frame)) => Ok(frame),
            Ok(Err(_)) => Err(Error::Closed),
            Err(_) => {
                self.forget(&exchange);
                Err(Error::Timeout)
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<Link>> {
        self.link.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Why a connection ended.
#[derive(Debug)]
pub enum Ended {
    /// One of the two nodes refuses the other's identity.
    Refused(v1::RefusedNode),
    /// The node's machine is there, but nothing listens.
    PortClosed,
    Down(String),
}

impl Ended {
    /// Classifies the error of an attempt to connect. A proxy in front of a closed port accepts, and hangs up.
    pub fn by(error: &(dyn std::error::Error + 'static)) -> Self {
        use std::io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, UnexpectedEof};
        let is_closed = std::iter::successors(Some(error), |error| error.source())
            .filter_map(|cause| cause.downcast_ref::<std::io::Error>())
            .any(|cause| {
                matches!(
                    cause.kind(),
                    ConnectionRefused | ConnectionReset | BrokenPipe | UnexpectedEof
                )
            });
        if is_closed { Self::PortClosed } else { Self::Down(error.to_string()) }
    }

    fn unanswered() -> Self {
        Self::Down("the handshake timed out".to_owned())
    }
}

/// Result of connecting without gRPC.
enum FramedAttempt {
    /// With the node's answer to the handshake.
    Open(Box<Framed<Connection>>, Option<Box<v1::Hello>>),
    /// The node did not answer the handshake. If it refuses this one, gRPC will tell why.
    Closed,
    /// One of the two nodes has only gRPC.
    Unsupported,
}

/// The messages to the other node. Frames of all groups that are ready together go in one.
struct Outgoing {
    queue: mpsc::Receiver<v1::Frame>,
    announced: ClusterVersion,
    required: watch::Receiver<ClusterVersion>,
}

impl Stream for Outgoing {
    type Item = v1::FrameBatch;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<v1::FrameBatch>> {
        let batch = ready!(pin!(next_batch(&mut self.queue)).poll(cx));
        // A frame may have data of a version that was required after the handshake. It needs a new connection.
        Poll::Ready(batch.filter(|_| *self.required.borrow() == self.announced))
    }
}

/// The messages from the other node, by either transport.
enum Answers {
    Grpc(Box<Streaming<v1::FrameBatch>>),
    /// Waiting for an answer also sends the outgoing messages.
    Framed(Box<Framed<Connection>>, Outgoing),
}

impl Answers {
    async fn next(&mut self) -> Result<Option<v1::FrameBatch>, String> {
        match self {
            Self::Grpc(answers) => answers.message().await.map_err(|status| status.to_string()),
            Self::Framed(framed, outgoing) => {
                framed.next(outgoing).await.map_err(|error| error.to_string())
            }
        }
    }
}

/// One exchange on one connection.
pub(super) struct Exchange {
    pub(super) number: u64,
    serial: u64,
    pub(super) out: mpsc::Sender<v1::Frame>,
}

impl Link {
    /// Passes a frame to the exchange that waits for it. Frames of exchanges that are over are dropped.
    fn deliver(&mut self, frame: v1::Frame) {
        let number = frame.exchange;
        if frame.kind() == v1::frame::Kind::Append {
            if let Some(Waiting::Many(sender)) = self.waiting.get(&number)
                && sender.send(frame).is_err()
            {
                self.waiting.remove(&number);
            }
            return;
        }
        // The receiver may just have been dropped, which is harmless.
        match self.waiting.remove(&number) {
            Some(Waiting::Once(sender)) => drop(sender.send(frame)),
            Some(Waiting::Many(sender)) => drop(sender.send(frame)),
            None => {}
        }
    }
}
