//! Connections and their limits.

use std::net::SocketAddr;
use std::time::Duration;

use api_http::serve::{Limits, serve};
use axum::Router;
use axum::extract::ConnectInfo;
use axum::routing::get;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::harness::TIMEOUT;

struct Served {
    address: SocketAddr,
    stop: CancellationToken,
    task: JoinHandle<()>,
    /// Receives a message when a slow request has begun; `ends` sends one when it may end.
    began: mpsc::Receiver<()>,
    ends: mpsc::Sender<()>,
}

impl Served {
    async fn start(limits: Limits) -> Self {
        let (begin, began) = mpsc::channel(1);
        let (ends, end) = mpsc::channel::<()>(1);
        let end = std::sync::Arc::new(tokio::sync::Mutex::new(end));
        let slow = move || {
            let (begin, end) = (begin.clone(), end.clone());
            async move {
                begin.send(()).await.unwrap();
                end.lock().await.recv().await;
                "slow"
            }
        };
        let who = |ConnectInfo(peer): ConnectInfo<SocketAddr>| async move { peer.ip().to_string() };
        let router = Router::new().route("/", get(who)).route("/slow", axum::routing::any(slow));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let stop = CancellationToken::new();
        let task = tokio::spawn(serve(listener, router, limits, stop.clone()));
        Self { address, stop, task, began, ends }
    }

    /// Opens a connection, and writes `request` to it.
    async fn send(&self, request: &str) -> TcpStream {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        stream
    }
}

/// Reads everything until the server closes the connection.
async fn rest(stream: &mut TcpStream) -> String {
    let mut text = Vec::new();
    let read = stream.read_to_end(&mut text);
    // A connection that is cut off is closed too.
    drop(tokio::time::timeout(TIMEOUT, read).await.expect("an end"));
    String::from_utf8(text).unwrap()
}

async fn asked(served: &Served, request: &str) -> String {
    rest(&mut served.send(request).await).await
}

#[tokio::test]
async fn changing_request_is_served_although_its_hang_up_arrives_with_it() {
    let mut served = Served::start(Limits::default()).await;

    drop(served.send("POST /slow HTTP/1.1\r\nhost: x\r\ncontent-length: 0\r\n\r\n").await);

    tokio::time::timeout(TIMEOUT, served.began.recv()).await.expect("the handler runs");
}

#[tokio::test]
async fn a_request_is_answered_and_its_peer_is_known() {
    let served = Served::start(Limits::default()).await;
    let reply = asked(&served, "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
    assert!(reply.starts_with("HTTP/1.1 200") && reply.ends_with("127.0.0.1"), "{reply}");
}

#[tokio::test]
async fn slow_client_is_disconnected_after_timeout() {
    let head_time = Duration::from_millis(100);
    let served = Served::start(Limits { head_time, ..Limits::default() }).await;
    for head in ["", "GET / HT", "GET / HTTP/1.1\r\nhost: x\r\nx-slow: "] {
        check!(asked(&served, head).await => lacks "200 OK");
    }
}

#[tokio::test]
async fn oversized_request_head_is_refused() {
    let limits = Limits { headers: 10, head_bytes: 16 << 10, ..Limits::default() };
    let served = Served::start(limits).await;
    let many: String = (0..11).map(|number| format!("x-{number}: y\r\n")).collect();
    let reply = asked(&served, &format!("GET / HTTP/1.1\r\nhost: x\r\n{many}\r\n")).await;
    assert!(reply.starts_with("HTTP/1.1 431"), "{reply}");
    let long = "y".repeat(20 << 10);
    check!(asked(&served, &format!("GET / HTTP/1.1\r\nhost: x\r\nx-long: {long}\r\n\r\n")).await => lacks "200 OK");
}

#[tokio::test]
async fn connections_over_limit_wait() {
    let served = Served::start(Limits { connections: 1, ..Limits::default() }).await;
    let mut first = served.send("GET / HTTP/1.1\r\nhost: x\r\n\r\n").await;
    let mut head = [0; 12];
    first.read_exact(&mut head).await.unwrap();
    assert_eq!(&head, b"HTTP/1.1 200");
    let mut second = served.send("GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n").await;
    drop(first);
    assert!(rest(&mut second).await.starts_with("HTTP/1.1 200"));
}

#[tokio::test]
async fn shutdown_finishes_open_requests_and_refuses_new_ones() {
    let mut served = Served::start(Limits::default()).await;
    let mut idle = served.send("GET / HTTP/1.1\r\nhost: x\r\n\r\n").await;
    let mut head = [0; 12];
    idle.read_exact(&mut head).await.unwrap();
    let mut slow = served.send("GET /slow HTTP/1.1\r\nhost: x\r\n\r\n").await;
    served.began.recv().await.unwrap();
    served.stop.cancel();
    // The idle connection ends at once; the request that was begun gets its answer.
    rest(&mut idle).await;
    served.ends.send(()).await.unwrap();
    let reply = rest(&mut slow).await;
    assert!(reply.starts_with("HTTP/1.1 200") && reply.ends_with("slow"), "{reply}");
    tokio::time::timeout(TIMEOUT, served.task).await.unwrap().unwrap();
    assert!(TcpStream::connect(served.address).await.is_err());
}

#[tokio::test]
async fn shutdown_aborts_requests_after_grace_period() {
    let limits = Limits { drain_time: Duration::from_millis(50), ..Limits::default() };
    let mut served = Served::start(limits).await;
    let _slow = served.send("GET /slow HTTP/1.1\r\nhost: x\r\n\r\n").await;
    served.began.recv().await.unwrap();
    served.stop.cancel();
    tokio::time::timeout(TIMEOUT, served.task).await.unwrap().unwrap();
}
