//! Tests of `src/workload/connections.rs`.

use rowlock_cluster_load::workload::connections::{Connections, Error, take_answer};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

const CREATED: &str = "HTTP/1.1 201 Created\r\nContent-Length: 2\r\n\r\n{}";

#[test]
fn answer_is_taken_only_when_it_is_complete() {
    let take = |text: &str| take_answer(&mut text.as_bytes().to_vec());
    for end in 0..CREATED.len() {
        assert!(take(&CREATED[..end]).unwrap().is_none(), "{end}");
    }
    let answer = take(CREATED).unwrap().unwrap();
    assert_eq!((answer.status, answer.body(), answer.is_last), (201, &b"{}"[..], false));
    let last = take("HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n").unwrap().unwrap();
    assert!(last.is_last && last.body().is_empty());
    assert!(take("HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n").is_err());
    assert!(take("nonsense\r\n\r\n").is_err());
}

#[tokio::test]
async fn connection_is_reused_until_the_server_closes_it() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = Connections::new(listener.local_addr().unwrap().to_string());
    // Accepts one connection, reads a request for each of `answers`, and closes it.
    let serve = async |answers: &[&str]| {
        let (mut stream, _) = listener.accept().await.unwrap();
        for answer in answers {
            stream.read_u8().await.unwrap();
            stream.write_all(answer.as_bytes()).await.unwrap();
        }
    };
    tokio::join!(serve(&[CREATED, CREATED]), async {
        for _ in 0..2 {
            assert_eq!(server.send("x").await.unwrap().status, 201);
        }
    });
    let closed = server.lock_idle().pop().unwrap();
    closed.peek(&mut [0]).await.unwrap();
    server.lock_idle().push(closed);
    let cut_off = [&CREATED[..20]];
    let ((), sent) = tokio::join!(serve(&cut_off), server.send("x"));
    assert!(matches!(sent, Err(Error::Unanswered(_))));
    assert!(server.lock_idle().is_empty());
}
