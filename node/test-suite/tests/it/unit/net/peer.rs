//! Tests of `src/net/peer.rs`.

use futures_util::stream;
use rowlock_node::net::peer::{Ended, channel};
use rowlock_proto::v1::raft_client::RaftClient;

#[tokio::test]
async fn grpc_call_to_a_closed_port_is_recognised() {
    // Bound, so that no other test gets the port, but not listening.
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let channel = channel(&socket.local_addr().unwrap().to_string(), None).unwrap();
    let status = RaftClient::new(channel).frames(stream::pending()).await.unwrap_err();
    assert!(matches!(Ended::by(&status), Ended::PortClosed), "{status:?}");
    assert!(matches!(Ended::by(&tonic::Status::unavailable("busy")), Ended::Down(_)));
}
