//! The `Raft` service on a simulated network.

use bytes::Bytes;
use futures_util::StreamExt as _;
use rowlock_proto::v1::frame::Kind;
use rowlock_raft_store::raft_bytes;

use super::snapshot;
use crate::grpc::raft::{Connection, Service, answer_frame, handle_request};
use crate::net::simulated::{Reply, Request};
use crate::net::wire;

/// Answers a request from another node's simulated transport. `None`: no answer.
pub(crate) async fn serve_simulated(service: &Service, request: Request) -> Option<Reply> {
    match request {
        Request::Hello(hello) => {
            let there = service.accept_handshake(Some(&hello)).ok()?;
            Some(Reply::Hello(service.here.hello(there)))
        }
        Request::Frame { hello, frame } => {
            let there = service.accept_handshake(Some(&hello)).ok();
            let found = there
                .filter(|_| service.here.has_incarnation(frame.to_incarnation))
                .and_then(|sender| {
                    service.group(sender, frame.group, frame.from_replica, frame.to_replica)
                });
            let Some((there, group)) = there.zip(found) else {
                return Some(Reply::Frame(answer_frame(&frame, Kind::Reject, Bytes::new())));
            };

            let kind = frame.kind();
            if kind == Kind::Append {
                let mut connection = Connection::new(service.clone(), there, None);
                connection.receive(vec![frame]).ok()?;
                let answer = connection.next().await?.frames.into_iter().next()?;
                // A group that has stopped only ends the stream.
                return (answer.kind() != Kind::End).then_some(Reply::Frame(answer));
            }

            let body = handle_request(&group, kind, frame.body.clone()).await.ok()??;
            Some(Reply::Frame(answer_frame(&frame, kind, body)))
        }
        Request::Snapshot { head, chunks } => {
            let there = service.accept_handshake(head.hello.as_ref()).ok()?;
            let found = service.group(there, head.group, head.from_replica, head.to_replica);
            let group = found.filter(|_| service.here.has_incarnation(head.to_incarnation))?;

            let vote = wire::decode_plain_vote(head.vote).ok()?;
            let announced = raft_bytes::decode_snapshot_meta(&head.meta).ok()?;

            let mut receiver = group.state().receive_snapshot();
            for chunk in chunks {
                // Between two chunks, other tasks can run, and the machine can die.
                tokio::task::yield_now().await;
                if receiver.push(&chunk).ok()? {
                    break;
                }
            }

            let ack = snapshot::install(&group, there, receiver, &announced, vote).await.ok()?;
            Some(Reply::Installed(ack.body))
        }
        Request::WallTime | Request::Call(_) | Request::Map => None,
    }
}
