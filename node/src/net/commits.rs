//! Piggybacks commit notifications on the next append.
//!
//! Once an entry is committed, Raft notifies each follower with an empty append. Under load the next entry follows at
//! once and carries the same commit index, so the empty append is delayed briefly and dropped if that happens.
//! Otherwise half of all messages between nodes would be empty appends.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::Stream;
use openraft::raft::AppendEntriesRequest;
use rowlock_raft_store::types::TypeConfig;
use tokio::time::{Instant, Sleep};

/// Longest delay until a follower learns of a commit when nothing follows.
pub const WAIT_MAX: Duration = Duration::from_millis(5);

pub type Request = AppendEntriesRequest<TypeConfig>;

/// A stream of appends, without the empty ones that a following append makes redundant.
#[derive(Debug)]
pub struct PiggybackCommits<S> {
    /// `None` once it has ended.
    requests: Option<S>,
    /// True once an append was sent. The first is never delayed: it is either a heartbeat, or the probe for the end of
    /// the follower's log.
    began: bool,
    waiting: Option<Request>,
    /// Runs while an append is waiting.
    timer: Pin<Box<Sleep>>,
}

impl<S> PiggybackCommits<S> {
    pub fn new(requests: S) -> Self {
        let timer = Box::pin(tokio::time::sleep(Duration::ZERO));
        Self { requests: Some(requests), began: false, waiting: None, timer }
    }
}

impl<S: Stream<Item = Request> + Unpin> Stream for PiggybackCommits<S> {
    type Item = Request;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Request>> {
        let this = &mut *self;
        while let Some(requests) = &mut this.requests {
            match Pin::new(requests).poll_next(cx) {
                Poll::Ready(Some(request)) if this.began && request.entries.is_empty() => {
                    // The newer append supersedes the waiting one, without extending the delay.
                    if this.waiting.replace(request).is_none() {
                        this.timer.as_mut().reset(Instant::now() + WAIT_MAX);
                    }
                }
                Poll::Ready(Some(request)) => {
                    this.began = true;
                    this.waiting = None;
                    return Poll::Ready(Some(request));
                }
                Poll::Ready(None) => this.requests = None,
                Poll::Pending => break,
            }
        }

        // Once the stream has ended, no append can follow, so the waiting one leaves without delay.
        if this.requests.is_some() && this.waiting.is_some() {
            ready!(this.timer.as_mut().poll(cx));
        } else if this.requests.is_some() {
            return Poll::Pending;
        }
        Poll::Ready(this.waiting.take())
    }
}
