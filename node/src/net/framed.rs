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
/// Least room for one read.
const READ_BYTES: usize = 32 << 10;
/// A buffer that has grown beyond this is freed after use.
const KEPT_BYTES_MAX: usize = 1 << 20;
const TICK: Duration = Duration::from_millis(250);

/// The side of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Side {
    /// Pings after each silent tick.
    Client,
    /// Answers pings, and pings after each tick in which a part of a message arrived.
    Server,
}

impl Side {
    const fn silent_ticks_max(self) -> u32 {
        match self {
            // The first ping has had a second.
            Self::Client => 5,
            // Nothing waits for a dead client: its connection only takes memory.
            Self::Server => 40,
        }
    }
}

/// One connection.
pub(crate) struct Framed<Io> {
    io: Io,
    side: Side,
    incoming: BytesMut,
    /// Bytes to send. It is empty once all are flushed.
    outgoing: Vec<u8>,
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
    pub(crate) fn new(io: Io, side: Side) -> Self {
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
    pub(crate) fn push(&mut self, message: &FrameBatch) -> io::Result<()> {
        let length = message.encoded_len();
        let prefix = u32::try_from(length).ok().filter(|_| length <= MESSAGE_BYTES_MAX);
        self.outgoing.extend_from_slice(&prefix.ok_or_else(|| too_large(length))?.to_be_bytes());
        self.outgoing.reserve(length);
        message.encode(&mut self.outgoing).map_err(io::Error::other)
    }

    /// Returns the next message, and sends those of `source` while it waits. `None`: the connection or `source` has
    /// ended. Nothing is lost if it is cancelled.
    pub(crate) async fn next(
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

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt as _, stream};
    use rowlock_proto::v1::Frame;
    use tokio::io::{AsyncWriteExt as _, DuplexStream, duplex};

    use super::*;

    const SOCKET_BYTES: usize = 1000;

    fn pair() -> (Framed<DuplexStream>, Framed<DuplexStream>) {
        let (client, server) = duplex(SOCKET_BYTES);
        (Framed::new(client, Side::Client), Framed::new(server, Side::Server))
    }

    fn message(bytes: usize) -> FrameBatch {
        let frame = Frame { body: vec![7; bytes].into(), ..Frame::default() };
        FrameBatch { hello: None, frames: vec![frame] }
    }

    #[tokio::test(start_paused = true)]
    async fn messages_larger_than_the_socket_pass_both_ways_at_once() {
        let sizes = [1, 2 * KEPT_BYTES_MAX, 0, SOCKET_BYTES, 3];
        let exchange = async |mut framed: Framed<DuplexStream>| {
            let mut source = stream::iter(sizes.map(message)).chain(stream::pending());
            let mut received = Vec::new();
            while let Ok(next) = tokio::time::timeout(TICK, framed.next(&mut source)).await
                && let Some(next) = next.unwrap()
            {
                received.push(next);
            }
            assert!(received == sizes.map(message));
            assert!(framed.incoming.capacity().max(framed.outgoing.capacity()) <= KEPT_BYTES_MAX);
            framed
        };
        let (client, server) = pair();
        tokio::join!(exchange(client), exchange(server));
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connection_lasts_while_pings_are_answered() {
        let (mut client, mut server) = pair();
        let mut sources = (stream::pending(), stream::pending());
        tokio::select! {
            ended = client.next(&mut sources.0) => panic!("{ended:?}"),
            ended = server.next(&mut sources.1) => panic!("{ended:?}"),
            () = tokio::time::sleep(100 * TICK) => {}
        }
    }

    #[tokio::test(start_paused = true)]
    async fn connection_lasts_while_a_message_arrives_slowly() {
        let (mut client, mut server) = pair();
        let sent = message(20 * SOCKET_BYTES);
        let mut source = stream::iter([sent.clone()]).chain(stream::pending());
        // The server is polled once a tick, and then reads no more than the socket holds.
        let receive = async {
            loop {
                tokio::time::sleep(TICK).await;
                if let Some(received) = server.next(&mut stream::pending()).now_or_never() {
                    break received;
                }
            }
        };
        tokio::select! {
            ended = client.next(&mut source) => panic!("{ended:?}"),
            received = receive => assert!(received.unwrap() == Some(sent)),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn silent_peer_is_dropped_and_takes_only_one_message() {
        for (side, after_ms) in [(Side::Client, 1_500), (Side::Server, 10_250)] {
            let ((io, _silent), began) = (duplex(SOCKET_BYTES), Instant::now());
            let mut source = stream::iter(vec![message(SOCKET_BYTES); 3]);
            let error = Framed::new(io, side).next(&mut source).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::TimedOut);
            assert_eq!((began.elapsed().as_millis(), source.count().await), (after_ms, 2));
        }
    }

    /// The heartbeats of a leader that receives nothing would otherwise block elections for good.
    #[tokio::test(start_paused = true)]
    async fn connection_that_sends_but_never_receives_ends() {
        let ((incoming, _silent), began) = (duplex(SOCKET_BYTES), Instant::now());
        let io = tokio::io::join(incoming, tokio::io::sink());
        let beats = stream::iter(0..100).then(|_| tokio::time::sleep(Duration::from_millis(70)));
        let mut source = pin!(beats.map(|()| message(1)));
        let error = Framed::new(io, Side::Client).next(&mut source).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(began.elapsed().as_millis(), 1_500);
        assert_eq!(100 - source.count().await, 1_500 / 70, "heartbeats were sent until the end");
    }

    #[tokio::test(start_paused = true)]
    async fn bad_bytes_end_the_connection() {
        let read = async |bytes: &[u8]| {
            let (io, mut other) = duplex(SOCKET_BYTES);
            other.write_all(bytes).await.unwrap();
            drop(other);
            Framed::new(io, Side::Server).next(&mut stream::pending()).await
        };
        assert!(read(&[4, 0, 0, 1]).await.unwrap_err().to_string().contains("too large"));
        assert!(read(&[0, 0, 0, 1, 0xff]).await.is_err());
        assert_eq!(read(&[0, 0, 0, 9, 0x12]).await.unwrap(), None, "half a message");
    }
}
