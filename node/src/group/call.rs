//! A call on its way to a group, and the answer on its way back.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rowlock_proto::{NodeId, ShardId};
use rowlock_types::{Refusal, Reply};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::Found;

/// A request to a group. It is answered once, whatever happens.
#[derive(Debug)]
pub(crate) struct Call<T> {
    pub(crate) id: u64,
    /// Size of the message that the call came in.
    pub(crate) bytes: usize,
    pub(crate) body: T,
    /// When it came.
    pub(crate) since: Instant,
    /// The caller waits until this time.
    pub(crate) deadline: Instant,
    /// True if the call has waited for its event to be read from disk.
    pub(crate) fetched: bool,
    pub(crate) answer_to: AnswerTo,
    pub(crate) trace: Option<Box<Trace>>,
}

/// Names of a traced request.
#[derive(Debug)]
pub(crate) struct Trace {
    pub(crate) parent: String,
    pub(crate) request: String,
}

impl<T> Call<T> {
    /// Answers a call that was not worked on, or whose outcome is not known.
    pub(crate) fn retry(self, retry: Retry) {
        self.answer_to.send(Answer { id: self.id, at: None, body: Body::Retry(retry) });
    }
}

/// Outcome of a call.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) id: u64,
    pub(crate) at: Option<Position>,
    pub(crate) body: Body,
}

/// Position of an answer in a shard's history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Position {
    pub(crate) shard: ShardId,
    pub(crate) term: u64,
    pub(crate) index: u64,
    /// Place of the command in its entry.
    pub(crate) offset: u32,
    pub(crate) revision: u64,
    pub(crate) log_time_ms: u64,
    /// Index at which a repeated answer was first given; 0: here.
    pub(crate) first_index: u64,
    /// Only of a traced command: its wait for an entry, and from then on until it was applied.
    pub(crate) queued_us: u64,
    pub(crate) applied_us: u64,
    /// Only of a query that any replica may answer: see `current.rs`.
    pub(crate) age_ms: Option<u32>,
}

/// The three answers to a write (done, refused, and a retry of which one kind says *unknown*), and
/// what a query finds.
#[derive(Debug)]
pub(crate) enum Body {
    Reply(Reply),
    Found(Found),
    Refusal(Refusal),
    Retry(Retry),
}

/// Reason to try again. Nothing was decided here, except perhaps with an unknown outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Retry {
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
    /// Unavailable for some time already, and nothing here will change that soon.
    Down,
    UnknownOutcome,
}

/// The caller that waits for an answer.
#[derive(Debug)]
pub(crate) enum AnswerTo {
    Connection(Connection),
    One(oneshot::Sender<Answer>),
    Nobody,
}

impl AnswerTo {
    /// Never waits. If the caller has gone away, the answer is dropped.
    pub(crate) fn send(self, answer: Answer) {
        match self {
            Self::Connection(connection) => connection.send(answer),
            Self::One(sender) => drop(sender.send(answer)),
            Self::Nobody => {}
        }
    }
}

/// Sender of answers to a client's stream, shared by all its calls.
#[derive(Clone, Debug)]
pub(crate) struct Connection {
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
    (Connection { sender, waiting: Arc::clone(&waiting) }, Answers { receiver, waiting })
}

impl Connection {
    pub(crate) fn send(&self, answer: Answer) {
        self.waiting.fetch_add(1, Ordering::Relaxed);
        // The stream may have ended: then the answer is dropped.
        drop(self.sender.send(answer));
    }

    /// Answers that the client has not taken yet.
    pub(crate) fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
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
