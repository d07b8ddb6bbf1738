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
const WAIT_MAX: Duration = Duration::from_millis(5);

type Request = AppendEntriesRequest<TypeConfig>;

/// A stream of appends, without the empty ones that a following append makes redundant.
pub(crate) struct PiggybackCommits<S> {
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
    pub(super) fn new(requests: S) -> Self {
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
        if this.requests.is_some() && this.waiting.is_some() {
            ready!(this.timer.as_mut().poll(cx));
        } else if this.requests.is_some() {
            return Poll::Pending;
        }
        Poll::Ready(this.waiting.take())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt as _;
    use openraft::Vote;
    use openraft::entry::RaftEntry as _;
    use rowlock_raft_store::types::{Entry, LeaderId, LogId};
    use tokio::sync::mpsc;
    use tokio_stream::wrappers::UnboundedReceiverStream;

    use super::*;

    fn at(index: u64) -> LogId {
        LogId::new(LeaderId { term: 1, node_id: 1 }, index)
    }

    /// An append that says that everything up to `commit` is committed.
    fn append(commit: u64, entries: Vec<Entry>) -> Request {
        AppendEntriesRequest {
            vote: Vote::new(1, 1),
            prev_log_id: Some(at(commit)),
            entries,
            leader_commit: Some(at(commit)),
        }
    }

    fn commit(request: Option<Request>) -> Option<u64> {
        request?.leader_commit.map(|id| id.index)
    }

    #[tokio::test(start_paused = true)]
    async fn commit_is_piggybacked_or_sent_after_a_delay() {
        let (sender, requests) = mpsc::unbounded_channel();
        let mut sent = PiggybackCommits::new(UnboundedReceiverStream::new(requests));
        let start = Instant::now();

        sender.send(append(1, vec![])).unwrap();
        assert_eq!(commit(sent.next().await), Some(1), "the first goes at once");

        sender.send(append(2, vec![])).unwrap();
        sender.send(append(2, vec![Entry::new_blank(at(3))])).unwrap();
        let with_entry = sent.next().await.unwrap();
        assert_eq!((with_entry.entries.len(), start.elapsed()), (1, Duration::ZERO));

        sender.send(append(3, vec![])).unwrap();
        sender.send(append(4, vec![])).unwrap();
        assert_eq!(commit(sent.next().await), Some(4), "two in one");
        assert!(start.elapsed() >= WAIT_MAX && start.elapsed() < 2 * WAIT_MAX);

        sender.send(append(5, vec![])).unwrap();
        drop(sender);
        assert_eq!(commit(sent.next().await), Some(5), "nothing is lost at the end");
        assert_eq!(commit(sent.next().await), None);
    }
}
