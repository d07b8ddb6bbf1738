//! Middleware that authorises each request by its caller's role and scope, and writes changes to the audit log.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::{StreamExt as _, stream};
use http_body_util::{BodyStream, StreamBody};
use rowlock_tls::{Caller, Refused, Role, Scope};
use tokio::time::Instant;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use super::calls::{Call, GET_MAP, RAFT_FRAMES, find};
use super::incoming::LoggedRefusals;
use super::scopes::{self, Permit};
use super::{AUDIT, removed};
use crate::base::meta::CurrentMap;

/// A larger message is logged only by its size, and a longer text is truncated.
const LOGGED_BYTES_MAX: usize = 64 << 10;
const LOGGED_CHARS_MAX: usize = 500;
/// Header of a gRPC message: whether it is compressed, and its length.
const PREFIX_BYTES: usize = 5;

/// Middleware in front of all services.
#[derive(Clone, Debug)]
pub(crate) struct AuthorizeLayer {
    map: CurrentMap,
    logged: Arc<LoggedRefusals>,
}

impl AuthorizeLayer {
    pub(crate) fn new(map: CurrentMap) -> Self {
        Self { map, logged: Arc::default() }
    }

    /// Returns true if the caller may send Raft's frames, on a connection that has no gRPC.
    pub(crate) fn admits_frames(&self, caller: &Caller) -> bool {
        matches!(self.admit(caller, &RAFT_FRAMES), Ok(Permit::Granted))
    }

    /// Returns true if the caller may reach other nodes through this one. That gives it no more than their addresses do.
    pub(crate) fn admits_relay(&self, caller: &Caller) -> bool {
        matches!(self.admit(caller, &GET_MAP), Ok(Permit::Granted))
    }

    /// Fails, and logs why, unless the caller may make this call.
    fn admit(&self, caller: &Caller, call: &Call) -> Result<Permit, Status> {
        tracing::debug!(who = %caller, call = call.name, "call received");
        self.check_membership(caller, call.name)?;
        let role = caller.identity().map(rowlock_tls::Identity::role);
        // Without TLS callers have no identity, so every caller may do everything.
        if let Some(role) = role.filter(|role| !call.roles.contains(role)) {
            tracing::warn!(who = %caller, address = %address(caller), call = call.name, "call refused");
            let why = format!(
                "a certificate with the role {role} is not permitted to call {}",
                call.name
            );
            return Err(Status::permission_denied(why));
        }

        match scopes::permit(Scope::of(caller), call.name) {
            Permit::Denied => Err(outside_scope(caller, call.name)),
            permit @ (Permit::Granted | Permit::EmptyRequestOnly) => Ok(permit),
        }
    }

    /// Refuses a call if the caller's node or this one was removed from the cluster.
    fn check_membership(&self, caller: &Caller, call: &str) -> Result<(), Status> {
        let map = Arc::clone(&self.map.borrow());
        if let Some(node) = caller.identity().and_then(|it| removed::node_of(it, &map.record)) {
            let why = "its node was removed";
            let refused = Refused { who: Some(caller.to_string()), why: why.to_owned() };
            let from = caller.address().map(|address| address.ip());
            if from.is_some_and(|from| self.logged.is_new(from, &refused, Instant::now())) {
                tracing::warn!(who = %caller, address = %address(caller), call, why, "call refused");
            }
            return Err(removed::refusal(node));
        }
        // The map of a removed node gets no more updates, so callers must go on to their next endpoint.
        if map.is_shut_out && matches!(call, "Inventory/GetMap" | "Members/Change") {
            return Err(Status::unavailable("this node was removed from the cluster: ask another"));
        }
        Ok(())
    }
}

impl<S> Layer<S> for AuthorizeLayer {
    type Service = Authorize<S>;

    fn layer(&self, inner: S) -> Authorize<S> {
        Authorize { inner, layer: self.clone() }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Authorize<S> {
    inner: S,
    layer: AuthorizeLayer,
}

type ResponseFuture = Pin<Box<dyn Future<Output = Result<Response<Body>, Infallible>> + Send>>;

impl<S> Service<Request<Body>> for Authorize<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S: Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> ResponseFuture {
        let caller = request.extensions().get::<Caller>().cloned();
        let (Some(caller), Some(call)) = (caller, find(request.uri().path())) else {
            return refuse(Status::unimplemented("unknown gRPC method"));
        };
        let permit = match self.layer.admit(&caller, call) {
            Ok(permit) => permit,
            Err(status) => return refuse(status),
        };
        let role = caller.identity().map(rowlock_tls::Identity::role);
        if call.describe.is_none() && permit == Permit::Granted {
            return Box::pin(self.inner.call(request));
        }
        // Only the original is known to be ready, so the request uses it, and the clone takes its place.
        let fresh = self.inner.clone();
        let ready = std::mem::replace(&mut self.inner, fresh);
        Box::pin(async move {
            let Peeked { request, asked, is_empty } = match peek_message(request, call).await {
                Ok(peeked) => peeked,
                Err(refused) => return Ok(refused.into_http()),
            };
            if permit == Permit::EmptyRequestOnly && !is_empty {
                return Ok(outside_scope(&caller, call.name).into_http());
            }

            let mut service = ready;
            let answer = service.call(request).await?;
            let status = Status::from_header_map(answer.headers());
            let outcome = status.map_or_else(|| "done".to_owned(), |it| it.message().to_owned());
            let (who, address, call) = (&caller, address(&caller), call.name);
            if role == Some(Role::Node) {
                tracing::info!(target: AUDIT, %who, %address, call, asked, outcome, "a node's call");
            } else {
                tracing::info!(target: AUDIT, %who, %address, call, asked, outcome, "an operator's call");
            }
            Ok(answer)
        })
    }
}

fn refuse(status: Status) -> ResponseFuture {
    Box::pin(async move { Ok(status.into_http()) })
}

/// Logs a call that the caller's scope does not allow, and returns its refusal.
fn outside_scope(caller: &Caller, call: &str) -> Status {
    tracing::warn!(who = %caller, address = %address(caller), call, "call refused");
    Status::permission_denied(scopes::denial(Scope::of(caller), &format!("call {call}")))
}

pub(crate) fn address(caller: &Caller) -> String {
    caller.address().map_or_else(|| "gone".to_owned(), |address| address.to_string())
}

/// A complete request, and what its first message says.
struct Peeked {
    request: Request<Body>,
    /// The message as text.
    asked: String,
    /// True if the message sets no field.
    is_empty: bool,
}

/// Reads the first message of a request.
async fn peek_message(request: Request<Body>, call: &Call) -> Result<Peeked, Status> {
    let (head, body) = request.into_parts();
    let (mut rest, mut frames, mut bytes) = (BodyStream::new(body), Vec::new(), Vec::new());
    let asked = loop {
        if let Some((prefix, message)) = bytes.split_first_chunk::<PREFIX_BYTES>() {
            let [_, length @ ..] = *prefix;
            let length = usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX);
            if length > LOGGED_BYTES_MAX {
                break format!("{length} bytes");
            }
            if let Some(message) = message.get(..length) {
                let text = call.describe.map(|describe| describe(message)).unwrap_or_default();
                break text.chars().take(LOGGED_CHARS_MAX).collect();
            }
        }
        match rest.next().await {
            Some(frame) => {
                let frame = frame?;
                bytes.extend_from_slice(frame.data_ref().map_or(&[], |data| &data[..]));
                frames.push(Ok(frame));
            }
            None => break String::new(),
        }
    };

    let is_empty = bytes.starts_with(&[0; PREFIX_BYTES]);
    let body = StreamBody::new(stream::iter(frames).chain(rest));
    Ok(Peeked { request: Request::from_parts(head, Body::new(body)), asked, is_empty })
}
