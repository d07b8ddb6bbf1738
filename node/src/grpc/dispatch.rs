//! Runs each request on the thread that its service needs.
//!
//! Client threads serve only `Inventory` and `Presence`. The other services start Raft groups, spawn tasks, and change
//! what they have just checked, which is safe only on the Raft thread. An operator's connection carries both kinds, so a
//! client thread forwards those requests, and passes on their responses.

use std::convert::Infallible;
use std::future::ready;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use http_body_util::{BodyExt as _, StreamBody};
use rowlock_proto::v1;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Body as _;
use tonic::codegen::http::{Request, Response};
use tonic::service::Routes;
use tower::Service;

use super::RaftThread;

const CLIENT_SERVICES: [&str; 2] =
    [v1::inventory_server::SERVICE_NAME, v1::presence_server::SERVICE_NAME];

/// All services of a node, as one thread serves them.
#[derive(Clone, Debug)]
pub(crate) struct Dispatch {
    pub(crate) routes: Routes,
    /// `None` on the Raft thread itself.
    pub(crate) raft: Option<RaftThread>,
}

impl Service<Request<Body>> for Dispatch {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        // A router is always ready.
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        if let Some(raft) = self.raft.clone() {
            if !is_client_call(request.uri().path()) {
                return Box::pin(forward(raft, self.routes.clone(), request));
            }
            request.extensions_mut().insert(raft);
        }
        Box::pin(self.routes.call(request))
    }
}

/// Takes a path of the form `/service/method`.
fn is_client_call(path: &str) -> bool {
    path.split('/').nth(1).is_some_and(|service| CLIENT_SERVICES.contains(&service))
}

/// Runs a request and its response's stream on the Raft thread. Both are cancelled if the caller hangs up.
async fn forward(
    raft: RaftThread,
    mut routes: Routes,
    request: Request<Body>,
) -> Result<Response<Body>, Infallible> {
    let (head_sender, head) = oneshot::channel();
    let (frame_sender, frames) = mpsc::channel(1);
    let respond = async move {
        let Ok(response) = routes.call(request).await;
        let (head, mut body) = response.into_parts();
        if head_sender.send((head, body.is_end_stream())).is_err() {
            return;
        }
        while let Some(frame) = body.frame().await {
            if frame_sender.send(frame).await.is_err() {
                return;
            }
        }
    };

    // Dropping the set aborts its task.
    let mut task = JoinSet::new();
    task.spawn_on(respond, &raft.0);
    let Ok((head, is_empty)) = head.await else { return Ok(dropped().into_http()) };

    // A refusal has its status in the headers, and gRPC requires that they end the stream.
    if is_empty {
        return Ok(Response::from_parts(head, Body::empty()));
    }

    // After a panic or a stop, the part that was sent must not pass for a whole stream, such as a whole backup.
    let has_failed = async move { matches!(task.join_next().await, Some(Err(_))) };
    let failure =
        stream::once(has_failed).filter_map(|has_failed| ready(has_failed.then(|| Err(dropped()))));
    let body = StreamBody::new(ReceiverStream::new(frames).chain(failure));
    Ok(Response::from_parts(head, Body::new(body)))
}

fn dropped() -> Status {
    Status::internal("the call was dropped before its answer was complete; its outcome is unknown")
}
