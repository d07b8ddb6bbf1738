//! A call to a group, and its answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rowlock_proto::{NodeId, ShardId};
use rowlock_types::{Refusal, Reply};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::Found;

/// A request to a group. It gets exactly one answer.
#[derive(Debug)]
pub struct Call<T> {
    pub id: u64,
    /// Size of the message that the call came in.
    pub bytes: usize,
    pub body: T,
    /// Arrival time.
    pub since: Instant,
    /// The caller waits until this time.
    pub deadline: Instant,
    /// True if the call has waited for its event or its rows to be read from disk.
    pub is_loaded: bool,
    pub answer_to: AnswerTo,
    pub trace: Option<Box<Trace>>,
}

/// Ids of a traced request.
#[derive(Debug)]
pub struct Trace {
    pub(crate) parent: String,
    pub(crate) request: String,
}

impl<T> Call<T> {
    /// Answers with a retry: the call was not processed, or its outcome is unknown.
    pub(crate) fn retry(self, retry: Retry) {
        self.answer_to.send(Answer { id: self.id, at: None, body: Body::Retry(retry) });
    }
}

/// Outcome of a call.
#[derive(Debug)]
pub struct Answer {
    pub id: u64,
    pub at: Option<Position>,
    pub body: Body,
}

/// Position of an answer in a shard's history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Position {
    pub shard: ShardId,
    pub term: u64,
    pub index: u64,
    /// Position of the command in its log entry.
    pub offset: u32,
    pub revision: u64,
    pub log_time_ms: u64,
    /// Log index of the original answer if this is a replayed one; otherwise 0.
    pub first_index: u64,
    /// For traced commands only: the time spent in the queue, and the time from proposal to apply.
    pub queued_us: u64,
    pub applied_us: u64,
    /// Staleness of the replica that answered a query: see `staleness.rs`.
    pub age_ms: Option<u32>,
}

/// Content of an answer. A write gets a reply, a refusal or a retry; a query gets its result in place of a reply.
#[derive(Debug)]
pub enum Body {
    Reply(Reply),
    /// Boxed, so that the answers to commands stay small.
    Found(Found),
    Refusal(Refusal),
    Retry(Retry),
}

/// Reason to try again. The call had no effect, except possibly with `UnknownOutcome`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Retry {
    NotLeader {
        leader: NodeId,
    },
    WrongNode,
    Overloaded {
        after_ms: u32,
    },
    Unavailable {
        after_ms: u32,
    },
    /// Unavailable for some time already, and unlikely to recover soon.
    Down,
    /// The shard is short of disk space, and does not take this command.
    DiskLow,
    /// The shard is short of memory, and does not take this command.
    MemoryLow,
    /// The cluster hands over to a successor, or has done so.
    Sealed,
    UnknownOutcome,
}

/// The caller that waits for an answer.
#[derive(Debug)]
pub enum AnswerTo {
    Connection(Connection),
    One(oneshot::Sender<Answer>),
}

impl AnswerTo {
    /// Never waits. If the caller has gone away, the answer is dropped.
    pub(crate) fn send(self, answer: Answer) {
        match self {
            Self::Connection(connection) => connection.send(answer),
            Self::One(sender) => drop(sender.send(answer)),
        }
    }
}

/// Sender of answers to a client's stream, shared by all its calls.
#[derive(Clone, Debug)]
pub struct Connection(Arc<AnswerSender>);

/// Shared state of a connection. It is behind one `Arc`, so each call's clone costs one pointer and one increment.
#[derive(Debug)]
struct AnswerSender {
    sender: mpsc::UnboundedSender<Answer>,
    waiting: Arc<AtomicUsize>,
}

/// Receiving end of a [`Connection`].
#[derive(Debug)]
pub(crate) struct Answers {
    receiver: mpsc::UnboundedReceiver<Answer>,
    waiting: Arc<AtomicUsize>,
}

/// Returns both ends of the queue for a client's answers.
pub(crate) fn connection() -> (Connection, Answers) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let waiting = Arc::new(AtomicUsize::new(0));
    let sender = AnswerSender { sender, waiting: Arc::clone(&waiting) };
    (Connection(Arc::new(sender)), Answers { receiver, waiting })
}

impl Connection {
    pub(crate) fn send(&self, answer: Answer) {
        self.0.waiting.fetch_add(1, Ordering::Relaxed);
        // The stream may have ended: then the answer is dropped.
        drop(self.0.sender.send(answer));
    }

    /// Returns the number of answers that the client has not received yet.
    pub(crate) fn waiting(&self) -> usize {
        self.0.waiting.load(Ordering::Relaxed)
    }
}

impl Answers {
    /// Waits for an answer, and takes all that are ready, at most `max`. Returns 0 at the end.
    pub(crate) async fn take(&mut self, into: &mut Vec<Answer>, max: usize) -> usize {
        let count = self.receiver.recv_many(into, max).await;
        self.waiting.fetch_sub(count, Ordering::Relaxed);
        count
    }
}
