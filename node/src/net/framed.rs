//! Messages between nodes directly on TLS, without HTTP/2 and gRPC (decision 0062).
//!
//! ```text
//! length:4, big endian   a `FrameBatch` of that length; length 0 is a ping, or its answer
//! ```
//!
//! One task reads and writes a connection. The code handles these cases:
//! - Both sides write more than the sockets hold: each goes on reading, so neither blocks the other.
//! - The other side reads nothing: no further message is taken, and the bounded queue behind it fills.
//! - A length is above the limit, or a message can't be decoded: the connection ends. Memory grows only with the bytes
//!   that have arrived.
//! - The other side is dead or cut off, with its socket open: pings get no answer, and the connection ends. Silence is
//!   counted in ticks, so a pause of this process counts as only one.
//! - A message takes long on a slow link, and the client's ping waits behind it: the server pings while it arrives.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use futures_util::{Stream, StreamExt as _};
use prost::Message as _;
use rowlock_proto::v1::FrameBatch;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::time::{Instant, Sleep};

use super::MESSAGE_BYTES_MAX;

const LENGTH_BYTES: usize = 4;
const PING: [u8; LENGTH_BYTES] = [0; LENGTH_BYTES];
/// Minimum free space in the buffer before a read.
const READ_BYTES: usize = 32 << 10;
/// A buffer that has grown beyond this is freed after use.
pub const KEPT_BYTES_MAX: usize = 1 << 20;
pub const TICK: Duration = Duration::from_millis(250);

/// The side of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    /// Pings after each silent tick.
    Client,
    /// Answers pings, and pings after each tick in which a part of a message arrived.
    Server,
}

impl Side {
    const fn silent_ticks_max(self) -> u32 {
        match self {
            // This gives the first ping one second to be answered.
            Self::Client => 5,
            // Nothing waits for a dead client: its connection only takes memory.
            Self::Server => 40,
        }
    }
}

/// One connection.
#[derive(Debug)]
pub struct Framed<Io> {
    io: Io,
    side: Side,
    pub incoming: BytesMut,
    /// Bytes to send. It is empty once all are flushed.
    pub outgoing: Vec<u8>,
    written: usize,
    owes_ping: bool,
    tick: Pin<Box<Sleep>>,
    /// Number of ticks since the last bytes arrived, including the one in which they did.
    ticks_since_read: u32,
}

fn too_large(length: usize) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("a message of {length} bytes is too large"))
}

impl<Io: AsyncRead + AsyncWrite + Unpin> Framed<Io> {
    pub fn new(io: Io, side: Side) -> Self {
        Self {
            io,
            side,
            incoming: BytesMut::new(),
            outgoing: Vec::new(),
            written: 0,
            owes_ping: false,
            tick: Box::pin(tokio::time::sleep(TICK)),
            ticks_since_read: 0,
        }
    }

    /// Adds a message to the bytes that [`Self::next`] sends first.
    pub fn push(&mut self, message: &FrameBatch) -> io::Result<()> {
        let length = message.encoded_len();
        let prefix = u32::try_from(length).ok().filter(|_| length <= MESSAGE_BYTES_MAX);
        self.outgoing.extend_from_slice(&prefix.ok_or_else(|| too_large(length))?.to_be_bytes());

        self.outgoing.reserve(length);
        message.encode(&mut self.outgoing).map_err(io::Error::other)
    }

    /// Returns the next message, and sends those of `source` while it waits. `None`: the connection or `source` has
    /// ended. Nothing is lost if it is cancelled.
    pub async fn next(
        &mut self,
        source: &mut (impl Stream<Item = FrameBatch> + Unpin),
    ) -> io::Result<Option<FrameBatch>> {
        poll_fn(|cx| self.poll_next(cx, source)).await
    }

    fn poll_next(
        &mut self,
        cx: &mut Context<'_>,
        source: &mut (impl Stream<Item = FrameBatch> + Unpin),
    ) -> Poll<io::Result<Option<FrameBatch>>> {
        loop {
            if let Some(message) = self.take_message()? {
                return Poll::Ready(Ok(Some(message)));
            }

            // A full socket leaves the send pending, and reading goes on. Otherwise both sides could block each other.
            if self.poll_send(cx, source)?.is_ready() {
                return Poll::Ready(Ok(None));
            }

            self.incoming.reserve(READ_BYTES);
            let read = pin!(self.io.read_buf(&mut self.incoming)).poll(cx);
            match read {
                Poll::Ready(Ok(0)) => return Poll::Ready(Ok(None)),
                Poll::Ready(Ok(_)) => self.ticks_since_read = 0,
                // Nodes close their sockets without ending the TLS session.
                Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
                    return Poll::Ready(Ok(None));
                }
                Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
                Poll::Pending => ready!(self.poll_tick(cx))?,
            }
        }
    }

    /// Removes the first message from the bytes that were read, if it is complete.
    fn take_message(&mut self) -> io::Result<Option<FrameBatch>> {
        while let Some((prefix, rest)) = self.incoming.split_first_chunk::<LENGTH_BYTES>() {
            let length = usize::try_from(u32::from_be_bytes(*prefix)).unwrap_or(usize::MAX);
            if length > MESSAGE_BYTES_MAX {
                return Err(too_large(length));
            }
            let Some(bytes) = rest.get(..length) else { break };

            // The bodies are copied: an entry stays in the log's cache, and a slice would keep this whole buffer alive.
            let message = FrameBatch::decode(bytes).map_err(io::Error::other)?;
            self.incoming.advance(LENGTH_BYTES + length);
            if length > KEPT_BYTES_MAX {
                self.incoming = BytesMut::from(&self.incoming[..]);
            }

            if length > 0 {
                return Ok(Some(message));
            }

            // An empty message is a ping. Only the server answers, or pings would bounce back and forth forever.
            self.owes_ping |= self.side == Side::Server;
        }
        Ok(None)
    }

    /// Sends as much as the socket takes. It is ready when `source` has ended.
    fn poll_send(
        &mut self,
        cx: &mut Context<'_>,
        source: &mut (impl Stream<Item = FrameBatch> + Unpin),
    ) -> Poll<io::Result<()>> {
        loop {
            if !self.outgoing.is_empty() {
                ready!(self.poll_flush(cx))?;
            }

            if std::mem::take(&mut self.owes_ping) {
                self.outgoing.extend_from_slice(&PING);
                continue;
            }

            match ready!(source.poll_next_unpin(cx)) {
                Some(message) => self.push(&message)?,
                None => return Poll::Ready(Ok(())),
            }
        }
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.written < self.outgoing.len() {
            let rest = &self.outgoing[self.written..];
            match ready!(Pin::new(&mut self.io).poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                count => self.written += count,
            }
        }
        ready!(Pin::new(&mut self.io).poll_flush(cx))?;

        self.written = 0;
        self.outgoing.clear();
        self.outgoing.shrink_to(KEPT_BYTES_MAX);
        Poll::Ready(Ok(()))
    }

    /// Waits for the next tick, and fails if the other side has been silent for too long.
    fn poll_tick(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.tick.as_mut().poll(cx));
        self.tick.as_mut().reset(Instant::now() + TICK);

        let silent_ticks = self.ticks_since_read;
        self.ticks_since_read += 1;
        if silent_ticks >= self.side.silent_ticks_max() {
            let why = "the node does not answer pings";
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, why)));
        }

        self.owes_ping |= match self.side {
            Side::Client => silent_ticks > 0,
            Side::Server => silent_ticks == 0 && !self.incoming.is_empty(),
        };
        Poll::Ready(Ok(()))
    }
}
