//! Request tracing: nodes are sent the id of the request, and a `Follower` is told how long each of its calls took.
//!
//! Without a follower, a call costs one look at its task's own memory.

use std::fmt::{Debug, Write as _};
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use rowlock_proto::v1;
use tokio::time::Instant;

use crate::model::error::Error;

tokio::task_local! {
    static FOLLOWED: Followed;
}

/// The request that this task works for, if somebody follows it.
pub(crate) fn followed() -> Option<Followed> {
    FOLLOWED.try_with(Clone::clone).ok()
}

/// Receives finished calls. It runs in the task that made them, and must not wait.
pub trait Follower: Debug + Send + Sync {
    fn called(&self, call: &Called);
}

/// A request that is followed.
#[derive(Clone, Debug)]
pub struct Followed {
    trace: v1::Trace,
    follower: Arc<dyn Follower>,
}

/// One call, over all its attempts.
#[derive(Clone, Debug)]
pub struct Called {
    /// Kind of command or query, such as `HoldSeats`.
    pub what: String,
    /// Shard that answered; 0 without an answer.
    pub shard: u32,
    pub attempts: u32,
    pub took: Duration,
    /// Time that the command waited in its shard's queue.
    pub queued: Duration,
    /// Time after the queue until the command was replicated, synced and applied.
    pub applied: Duration,
    pub error: Option<Error>,
    began: Instant,
    trace: v1::Trace,
}

impl Followed {
    /// `traceparent` is in the format of W3C Trace Context; `request` is the id that the request's caller is told.
    pub fn new(traceparent: String, request: String, follower: Arc<dyn Follower>) -> Self {
        Self { trace: v1::Trace { traceparent, request }, follower }
    }

    /// Does `work` as a part of the request.
    pub async fn scope<T>(self, work: impl Future<Output = T>) -> T {
        FOLLOWED.scope(self, work).await
    }

    pub(crate) fn begin(&self, body: &v1::call::Body) -> Called {
        Called {
            what: name(body),
            shard: 0,
            attempts: 0,
            took: Duration::ZERO,
            queued: Duration::ZERO,
            applied: Duration::ZERO,
            error: None,
            began: Instant::now(),
            trace: self.trace.clone(),
        }
    }

    pub(crate) fn end(&self, mut called: Called, error: Option<&Error>) {
        called.took = called.began.elapsed();
        called.error = error.cloned();
        self.follower.called(&called);
    }
}

impl Called {
    /// Counts an attempt. Returns the trace data to send to the node.
    pub(crate) fn attempt(&mut self) -> Box<v1::Trace> {
        self.attempts += 1;
        Box::new(self.trace.clone())
    }

    pub(crate) fn hear(&mut self, answer: &v1::Answer) {
        if let Some(at) = &answer.at {
            self.shard = at.shard;
            self.queued = Duration::from_micros(at.queued_us);
            self.applied = Duration::from_micros(at.applied_us);
        }
    }
}

/// Returns the kind of a command or query, without its content, which may be personal.
fn name(body: &v1::call::Body) -> String {
    let mut head = Head(String::new());
    // Writing ends with an error as soon as the name is complete.
    let (Ok(()) | Err(std::fmt::Error)) = match body {
        v1::call::Body::Command(v1::Command { kind: Some(kind), .. }) => {
            write!(head, "{:?}", innermost(kind))
        }
        v1::call::Body::Query(v1::Query { kind: Some(kind), .. }) => write!(head, "{kind:?}"),
        v1::call::Body::Command(_) | v1::call::Body::Query(_) => Ok(()),
    };
    head.0
}

fn innermost(kind: &v1::command::Kind) -> &v1::command::Kind {
    let inner = match kind {
        v1::command::Kind::RequestStep(step) => step.command.as_deref(),
        v1::command::Kind::IfHeld(condition) => condition.command.as_deref(),
        v1::command::Kind::WithSharedSeats(shared) => shared.command.as_deref(),
        _ => None,
    };
    inner.and_then(|it| it.kind.as_ref()).map_or(kind, innermost)
}

/// Writer that keeps the text up to the first bracket, and no more.
struct Head(String);

impl std::fmt::Write for Head {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        let (name, ended) = text.split_once('(').map_or((text, false), |(name, _)| (name, true));
        self.0.push_str(name);
        if ended { Err(std::fmt::Error) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_named_without_what_is_in_it() {
        let doc = Some(v1::User { email: "ann@example.org".to_owned(), ..v1::User::default() });
        let kind = v1::command::Kind::RegisterUser(v1::RegisterUser { doc, ..Default::default() });
        let command = v1::Command { kind: Some(kind), ..v1::Command::default() };
        assert_eq!(name(&v1::call::Body::Command(command)), "RegisterUser");
        assert_eq!(name(&v1::call::Body::Query(v1::Query::default())), "");
    }
}
