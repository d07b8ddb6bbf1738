//! Tests of `src/net/framed.rs`.

use std::io;
use std::pin::pin;
use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _, stream};
use rowlock_node::net::framed::{Framed, KEPT_BYTES_MAX, Side, TICK};
use rowlock_proto::v1::{Frame, FrameBatch};
use tokio::io::{AsyncWriteExt as _, DuplexStream, duplex};
use tokio::time::Instant;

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
