//! One connection, with or without TLS, and the identity of its other end.

use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};
use std::{fmt, io};

use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio_rustls::TlsStream;

use crate::certificate::{Certificate, Identity};
use crate::explain::explain;
use crate::scope::Scope;

/// ALPN name of the frames between nodes.
pub(crate) const FRAMES: &[u8] = b"rowlock-raft/1";
/// ALPN name of a request for a tunnel.
pub(crate) const RELAY: &[u8] = b"rowlock-relay/1";

/// The remote end of a TLS connection, with the certificates that it presented.
#[derive(Debug)]
pub(crate) struct Peer {
    identity: Identity,
    scope: Scope,
    chain: Vec<CertificateDer<'static>>,
    /// True once the certificate is not accepted any more.
    rejected: AtomicBool,
    /// Wakes the task that waits for data, so that an idle connection ends too.
    reader: Mutex<Waker>,
}

impl Peer {
    pub(crate) fn new(
        identity: Identity,
        scope: Scope,
        chain: Vec<CertificateDer<'static>>,
    ) -> Self {
        let reader = Mutex::new(Waker::noop().clone());
        Self { identity, scope, chain, rejected: AtomicBool::new(false), reader }
    }

    pub(crate) fn identity(&self) -> &Identity {
        &self.identity
    }

    pub(crate) fn chain(&self) -> &[CertificateDer<'static>] {
        &self.chain
    }

    /// Ends the connection, and logs why.
    pub(crate) fn reject(&self, why: &str) {
        if !self.rejected.swap(true, Ordering::Relaxed) {
            tracing::warn!(who = %self.identity, why, "closing a connection");
        }
        self.reader.lock().unwrap_or_else(PoisonError::into_inner).wake_by_ref();
    }
}

/// The caller. gRPC adds it to each request of the connection.
#[derive(Clone, Debug)]
pub struct Caller {
    address: Option<SocketAddr>,
    peer: Option<Arc<Peer>>,
}

impl Caller {
    /// `None`: the connection has no TLS.
    pub fn identity(&self) -> Option<&Identity> {
        self.peer.as_deref().map(Peer::identity)
    }

    pub fn address(&self) -> Option<SocketAddr> {
        self.address
    }

    /// Returns when the caller's certificate expires, in seconds since 1970. `None`: the connection has no TLS.
    pub fn expires_unix_s(&self) -> Option<u64> {
        let leaf = self.peer.as_deref()?.chain().first()?;
        Certificate::read(leaf).ok().map(|certificate| certificate.expires_unix_s)
    }
}

impl Scope {
    /// Returns the scope of a caller's certificate. Without TLS, nothing restricts a caller.
    pub fn of(caller: &Caller) -> Self {
        caller.peer.as_ref().map_or(Self::Unrestricted, |peer| peer.scope)
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.peer {
            Some(peer) => peer.identity.fmt(f),
            None => f.write_str("somebody without a certificate"),
        }
    }
}

/// The socket under TLS. Rustls reads 4 KiB at a time, so without a buffer one batch would take many system calls.
pub(crate) type Socket = BufReader<TcpStream>;

pub(crate) fn buffered(tcp: TcpStream) -> Socket {
    BufReader::with_capacity(32 << 10, tcp)
}

#[derive(Debug)]
enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<Socket>>),
    /// A TLS session with one node, within a connection to another.
    Tunnelled(Box<TlsStream<Connection>>),
}

trait Io: AsyncRead + AsyncWrite + Unpin {}

impl<T: AsyncRead + AsyncWrite + Unpin> Io for T {}

impl Stream {
    fn io(&mut self) -> Pin<&mut dyn Io> {
        let io: &mut dyn Io = match self {
            Self::Plain(tcp) => tcp,
            Self::Tls(stream) => stream.as_mut(),
            Self::Tunnelled(stream) => stream.as_mut(),
        };
        Pin::new(io)
    }

    fn tcp(&self) -> &TcpStream {
        match self {
            Self::Plain(tcp) => tcp,
            Self::Tls(stream) => stream.get_ref().0.get_ref(),
            Self::Tunnelled(stream) => stream.get_ref().0.stream.tcp(),
        }
    }
}

/// A connection that gRPC or Raft's frames can run on.
#[derive(Debug)]
pub struct Connection {
    stream: Stream,
    peer: Option<Arc<Peer>>,
    /// The connection breaks when the sender is dropped.
    ended: Option<oneshot::Receiver<()>>,
    _counted: Option<Arc<()>>,
}

impl Connection {
    const fn new(stream: Stream, peer: Option<Arc<Peer>>) -> Self {
        Self { stream, peer, ended: None, _counted: None }
    }

    pub fn plain(tcp: TcpStream) -> Self {
        Self::new(Stream::Plain(tcp), None)
    }

    pub(crate) fn tls(stream: TlsStream<Socket>, peer: Arc<Peer>) -> Self {
        Self::new(Stream::Tls(Box::new(stream)), Some(peer))
    }

    pub(crate) fn tunnelled(stream: TlsStream<Self>, peer: Arc<Peer>) -> Self {
        Self::new(Stream::Tunnelled(Box::new(stream)), Some(peer))
    }

    pub(crate) fn ending_with(self, ended: oneshot::Receiver<()>) -> Self {
        Self { ended: Some(ended), ..self }
    }

    /// Counts a connection without TLS: it holds a clone of `plain` while it is open.
    #[must_use]
    pub fn counted(self, plain: &Arc<()>) -> Self {
        let is_plain = matches!(self.stream, Stream::Plain(_));
        Self { _counted: is_plain.then(|| Arc::clone(plain)), ..self }
    }

    /// Returns true if both sides agreed on Raft's frames instead of HTTP/2.
    pub fn is_framed(&self) -> bool {
        self.has_protocol(FRAMES)
    }

    /// Returns true if the TLS handshake agreed on the protocol with this ALPN name.
    pub(crate) fn has_protocol(&self, name: &[u8]) -> bool {
        match &self.stream {
            Stream::Plain(_) => false,
            Stream::Tls(stream) => stream.get_ref().1.alpn_protocol() == Some(name),
            Stream::Tunnelled(stream) => stream.get_ref().1.alpn_protocol() == Some(name),
        }
    }

    /// Returns the socket of a connection without TLS.
    pub fn plain_socket(&self) -> Option<&TcpStream> {
        match &self.stream {
            Stream::Plain(tcp) => Some(tcp),
            Stream::Tls(_) | Stream::Tunnelled(_) => None,
        }
    }

    /// Makes the caller's runtime wait for the socket, instead of the one that opened or accepted it. The TLS session and
    /// the bytes that it has buffered stay as they are.
    #[cfg(unix)]
    pub fn move_to_current_runtime(&mut self) -> io::Result<()> {
        let tcp = match &mut self.stream {
            Stream::Plain(tcp) => tcp,
            Stream::Tls(stream) => stream.get_mut().0.get_mut(),
            Stream::Tunnelled(stream) => return stream.get_mut().0.move_to_current_runtime(),
        };

        // The socket can't be taken out of a TLS stream, so a second descriptor replaces the first.
        let descriptor = std::os::fd::AsFd::as_fd(&*tcp).try_clone_to_owned()?;
        *tcp = TcpStream::from_std(descriptor.into())?;
        Ok(())
    }

    /// Fails once the peer's certificate is no longer accepted. Each read and write checks this.
    fn check(&self) -> io::Result<()> {
        match &self.peer {
            Some(peer) if peer.rejected.load(Ordering::Relaxed) => Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the peer's certificate is no longer accepted",
            )),
            Some(_) | None => Ok(()),
        }
    }
}

#[cfg(feature = "server")]
impl tonic::transport::server::Connected for Connection {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        Caller { address: self.stream.tcp().peer_addr().ok(), peer: self.peer.clone() }
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        // The waker is stored before the check, so a rejection is either seen here or wakes this task.
        if let Some(peer) = &self.peer {
            peer.reader.lock().unwrap_or_else(PoisonError::into_inner).clone_from(context.waker());
        }
        self.check()?;

        if self.ended.take_if(|ended| Pin::new(ended).poll(context).is_ready()).is_some() {
            let why = "the node can be reached directly again";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::ConnectionAborted, why)));
        }

        // A client learns here, and not in the handshake, that its certificate was refused.
        self.stream.io().poll_read(context, buffer).map_err(|error| {
            let inner = error.get_ref().and_then(|it| it.downcast_ref::<rustls::Error>());
            match inner.map(explain) {
                Some(text) => io::Error::new(error.kind(), text),
                None => error,
            }
        })
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        self.stream.io().poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        self.stream.io().poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        // TLS gathers the parts into records, and a socket takes them in one system call.
        self.stream.tcp().is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.io().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.io().poll_shutdown(context)
    }
}
