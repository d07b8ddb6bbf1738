//! A node's choice between frames on TLS and gRPC, seen by a mock of its peer.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::stream::{self, BoxStream, StreamExt as _};
use rowlock_cluster_admin::certs::{Authority, Issued};
use rowlock_proto::v1;
use rowlock_proto::v1::raft_server::{Raft, RaftServer};
use rowlock_testing::logged;
use rowlock_tls::{Files, Role, Tls};
use tokio::net::TcpListener;
use tonic::transport::Server;
use tonic::{Request, Response, Status, Streaming};

use crate::support::playground::free_ports;
use crate::support::{require_servers, start_node};

/// Accepts every handshake over gRPC.
struct Peer;

#[tonic::async_trait]
impl Raft for Peer {
    type FramesStream = BoxStream<'static, Result<v1::FrameBatch, Status>>;

    async fn frames(
        &self,
        request: Request<Streaming<v1::FrameBatch>>,
    ) -> Result<Response<Self::FramesStream>, Status> {
        let theirs = request.into_inner().message().await?.unwrap().hello.unwrap();
        let hello = v1::Hello { from_node: theirs.to_node, to_node: theirs.from_node, ..theirs };
        let first = v1::FrameBatch { hello: Some(hello), frames: Vec::new() };
        Ok(Response::new(stream::iter([Ok(first)]).chain(stream::pending()).boxed()))
    }

    async fn snapshot(
        &self,
        _: Request<Streaming<v1::SnapshotChunk>>,
    ) -> Result<Response<v1::SnapshotAck>, Status> {
        Err(Status::unimplemented("the mock has no replica"))
    }
}

/// Serves gRPC. Closes each framed connection, as a node does with a caller that it doesn't know, and counts those.
async fn serve(listener: TcpListener, tls: Tls, closed: Arc<AtomicUsize>) {
    let accept = move |(listener, tls, closed): (TcpListener, Tls, Arc<AtomicUsize>)| async move {
        loop {
            let connection = tls.accept(listener.accept().await.unwrap().0).await.unwrap();
            if !connection.is_framed() {
                return Some((std::io::Result::Ok(connection), (listener, tls, closed)));
            }
            closed.fetch_add(1, Ordering::SeqCst);
        }
    };
    let connections = stream::unfold((listener, tls, closed), accept);
    Server::builder().serve_with_incoming(RaftServer::new(Peer), connections).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_that_only_grpc_accepts_tries_frames_again_before_it_falls_back() {
    require_servers();
    let dir = tempfile::tempdir().unwrap();
    let (certs, data) = (dir.path().join("certs"), dir.path().join("data"));
    let cluster = "0".repeat(32);
    let (authority, _) = Authority::create(&certs, &cluster, 1).unwrap();
    let issue = |node| authority.issue(&authority.identity(Role::Node, node).unwrap(), &[], 1);

    let Issued { cert, key, .. } = issue("2").unwrap();
    let tls = Tls::open(Files { ca: certs.join("ca.crt"), cert, key }).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (peer, closed) = (listener.local_addr().unwrap(), Arc::new(AtomicUsize::new(0)));
    tokio::spawn(serve(listener, tls, Arc::clone(&closed)));

    let Issued { cert, key, .. } = issue("1").unwrap();
    std::fs::copy(cert, dir.path().join("node.crt")).unwrap();
    std::fs::copy(key, dir.path().join("node.key")).unwrap();
    let own = format!("127.0.0.1:{}", free_ports());
    let flags = format!(
        "--cluster {cluster} --node 1 --listen {own} --peers 1={own},2={peer} --replicas 1 \
         --tls-ca certs/ca.crt --tls-cert node.crt --tls-key node.key"
    );
    let _node = start_node(&flags, &data);
    logged(&data.with_extension("log"), &["connection up", "node=2", "framed=false"]);
    // A busy machine may add attempts that time out.
    assert!(closed.load(Ordering::SeqCst) >= 2);
}
