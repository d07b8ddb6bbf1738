//! The calls of one connection, from their callers to their ends. No I/O: time is an argument, and wakers are returned,
//! so that they are woken outside the connection's lock.
//!
//! ```text
//!   queued ──> sent ──> ended: the answer, or `Broken::Sent`
//!      └──────────────> ended: `Broken::Unsent`
//! ```
//!
//! | what can go wrong | what happens |
//! |---|---|
//! | the deadline passes while a call is queued | it ends as unsent, and is never sent afterwards |
//! | an answer comes after its call has ended | it reaches nobody: see `slab.rs` |
//! | a call is slow | its caller is woken once, at the call's *reminder*, and the call goes on |
//! | a caller stops waiting | its call goes on, and is forgotten when it ends |

use std::collections::VecDeque;
use std::task::{Poll, Waker};

use bytes::Bytes;
use rowlock_proto::{batch, v1};
use tokio::time::Instant;

use super::slab::Slab;

/// Largest number of calls in one message.
const CALLS_PER_BATCH_MAX: usize = 1024;

/// Failure of an attempt that ended without an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Broken {
    /// The node never got the call.
    Unsent,
    /// The node may have got the call.
    Sent,
}

/// A [`v1::Call`] without its id.
#[derive(Debug)]
pub(crate) struct EncodedCall {
    pub(crate) slot: u32,
    pub(crate) timeout_ms: u32,
    pub(crate) trace: Option<Box<v1::Trace>>,
    /// The encoded field `body`, which all attempts of a call share.
    pub(crate) body: Bytes,
}

impl EncodedCall {
    /// Returns the call without a body, and the encoded body.
    pub(crate) fn into_parts(self, id: u64) -> (v1::Call, Bytes) {
        let Self { slot, timeout_ms, trace, body } = self;
        (v1::Call { id, slot, timeout_ms, trace, body: None }, body)
    }
}

/// The encoded answer, or the reason why there is none.
type Outcome = Result<Bytes, Broken>;

#[derive(Debug)]
enum Call {
    Open {
        deadline: Instant,
        /// `None`: there is none, or it has passed.
        reminder: Option<Instant>,
        sent: bool,
        /// `None`: the caller has stopped waiting.
        caller: Option<Waker>,
    },
    Ended(Outcome),
}

/// Returns the time at which an open call next needs attention.
pub(super) fn alarm_of(deadline: Instant, reminder: Option<Instant>) -> Instant {
    reminder.map_or(deadline, |reminder| reminder.min(deadline))
}

#[derive(Debug, Default)]
pub(super) struct Calls {
    all: Slab<Call>,
    /// Calls to send, by id. Some may have ended.
    queue: VecDeque<(u64, EncodedCall)>,
}

impl Calls {
    pub(super) fn queue_len(&self) -> usize {
        self.queue.len()
    }

    /// Queues a call, and returns its id. The caller must [`Self::poll`] it to its end, or [`Self::abandon`] it.
    pub(super) fn push(
        &mut self,
        attempt: EncodedCall,
        deadline: Instant,
        reminder: Option<Instant>,
    ) -> u64 {
        // `None` would mean an abandoned call. The first poll replaces this placeholder.
        let caller = Some(Waker::noop().clone());
        let id = self.all.insert(Call::Open { deadline, reminder, sent: false, caller });
        self.queue.push_back((id, attempt));
        id
    }

    /// Returns the outcome and forgets the call, if it has ended.
    pub(super) fn poll(&mut self, id: u64, waker: &Waker) -> Poll<Outcome> {
        if let Some(Call::Open { caller: Some(caller), .. }) = self.all.get_mut(id) {
            caller.clone_from(waker);
            return Poll::Pending;
        }

        Poll::Ready(match self.all.remove(id) {
            Some(Call::Ended(outcome)) => outcome,
            Some(Call::Open { .. }) | None => Err(Broken::Sent),
        })
    }

    /// Returns true if the call is open, and its reminder has not passed.
    pub(super) fn has_reminder(&mut self, id: u64) -> bool {
        matches!(self.all.get_mut(id), Some(Call::Open { reminder: Some(_), .. }))
    }

    /// Removes the reminders that are due at `now`. Returns the callers to wake.
    pub(super) fn remind(&mut self, now: Instant) -> Vec<Waker> {
        let mut callers = Vec::new();
        for call in self.all.values_mut() {
            if let Call::Open { reminder, caller, .. } = call
                && reminder.take_if(|at| *at <= now).is_some()
            {
                callers.extend(caller.clone());
            }
        }
        callers
    }

    /// Records that nobody waits for a call any more.
    pub(super) fn abandon(&mut self, id: u64) {
        match self.all.get_mut(id) {
            Some(Call::Open { caller, .. }) => *caller = None,
            Some(Call::Ended(_)) | None => drop(self.all.remove(id)),
        }
    }

    /// Takes the first queued calls that fit one message. They count as sent. `None`: there are none.
    pub(super) fn next_batch(&mut self) -> Option<batch::Outgoing> {
        let mut room = self.queue.len().min(CALLS_PER_BATCH_MAX);
        let mut batch = batch::Outgoing::with_capacity(room);

        while room > 0
            && !batch.is_full()
            && let Some((id, attempt)) = self.queue.pop_front()
        {
            // The caller of a call that has ended was told that it was not sent.
            if let Some(Call::Open { sent, .. }) = self.all.get_mut(id) {
                *sent = true;
                let (head, body) = attempt.into_parts(id);
                batch.push(&head, &body);
                room -= 1;
            }
        }

        (!batch.is_empty()).then_some(batch)
    }

    /// Ends a call with its encoded answer. Returns the caller to wake.
    pub(super) fn answer(&mut self, id: u64, answer: Bytes) -> Option<Waker> {
        self.end(id, Ok(answer))
    }

    /// Ends the open calls whose deadlines are `due`. Returns the callers to wake.
    pub(super) fn break_off(&mut self, due: impl Fn(Instant) -> bool) -> Vec<Waker> {
        let broken = self.open().filter(|&(_, deadline, _)| due(deadline));
        let broken: Vec<_> = broken
            .map(|(id, _, sent)| (id, if sent { Broken::Sent } else { Broken::Unsent }))
            .collect();
        broken.into_iter().filter_map(|(id, broken)| self.end(id, Err(broken))).collect()
    }

    /// Records that the node has refused the stream without reading a call.
    pub(super) fn mark_unsent(&mut self) {
        for id in self.open().map(|(id, ..)| id).collect::<Vec<_>>() {
            if let Some(Call::Open { sent, .. }) = self.all.get_mut(id) {
                *sent = false;
            }
        }
    }

    /// Ends all open calls. Returns the callers to wake.
    pub(super) fn break_off_all(&mut self) -> Vec<Waker> {
        self.queue.clear();
        self.break_off(|_| true)
    }

    /// Returns the earliest deadline or reminder.
    pub(super) fn next_alarm(&self) -> Option<Instant> {
        let alarms = self.all.iter().filter_map(|(_, call)| match call {
            Call::Open { deadline, reminder, .. } => Some(alarm_of(*deadline, *reminder)),
            Call::Ended(_) => None,
        });
        alarms.min()
    }

    /// Returns the id and deadline of each open call, and true if it was sent.
    fn open(&self) -> impl Iterator<Item = (u64, Instant, bool)> {
        self.all.iter().filter_map(|(id, call)| match call {
            Call::Open { deadline, sent, .. } => Some((id, *deadline, *sent)),
            Call::Ended(_) => None,
        })
    }

    fn end(&mut self, id: u64, outcome: Outcome) -> Option<Waker> {
        let call = self.all.get_mut(id)?;
        let Call::Open { caller, .. } = call else { return None };

        // The outcome is kept only for a caller that will collect it.
        let caller = caller.take();
        if caller.is_some() {
            *call = Call::Ended(outcome);
        } else {
            self.all.remove(id);
        }
        caller
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use prost::Message as _;

    use super::*;

    const ANSWER: Bytes = Bytes::from_static(b"answer");

    fn push(calls: &mut Calls, deadline: Instant) -> u64 {
        let attempt = EncodedCall { slot: 0, timeout_ms: 1, trace: None, body: Bytes::new() };
        calls.push(attempt, deadline, None)
    }

    /// Returns the ids of the next message.
    fn send(calls: &mut Calls) -> Vec<u64> {
        let Some(batch) = calls.next_batch() else { return Vec::new() };
        let batch = v1::CallBatch::decode(batch.as_bytes()).unwrap();
        batch.calls.iter().map(|call| call.id).collect()
    }

    #[test]
    fn call_that_expires_in_the_queue_is_unsent_and_never_sent() {
        let (mut calls, now) = (Calls::default(), Instant::now());
        let later = now + Duration::from_secs(1);
        let sent = push(&mut calls, now);
        assert_eq!(send(&mut calls), [sent]);
        let [told, untold, patient] = [now, now, later].map(|it| push(&mut calls, it));
        assert_eq!(calls.break_off(|deadline| deadline <= now).len(), 3);
        assert_eq!(calls.next_alarm(), Some(later));
        assert_eq!(calls.poll(told, Waker::noop()), Poll::Ready(Err(Broken::Unsent)));
        // This one takes the place of `told`.
        let next = push(&mut calls, later);
        assert_eq!(send(&mut calls), [patient, next]);
        assert_eq!(calls.poll(untold, Waker::noop()), Poll::Ready(Err(Broken::Unsent)));
        assert_eq!(calls.poll(sent, Waker::noop()), Poll::Ready(Err(Broken::Sent)));
        assert_eq!(calls.poll(patient, Waker::noop()), Poll::Pending);
    }

    #[test]
    fn end_of_a_stream_keeps_answers_and_late_answers_reach_nobody() {
        let (mut calls, now) = (Calls::default(), Instant::now());
        let [answered, lost] = [now, now].map(|it| push(&mut calls, it));
        send(&mut calls);
        let queued = push(&mut calls, now);
        assert!(calls.answer(answered, ANSWER).is_some());
        assert_eq!(calls.break_off_all().len(), 2);
        assert!(calls.answer(lost, ANSWER).is_none());
        let outcomes = [answered, lost, queued].map(|id| calls.poll(id, Waker::noop()));
        assert_eq!(outcomes, [Ok(ANSWER), Err(Broken::Sent), Err(Broken::Unsent)].map(Poll::Ready));
        assert!(send(&mut calls).is_empty());
    }

    #[test]
    fn abandoned_calls_are_sent_and_leave_nothing_behind() {
        let (mut calls, now) = (Calls::default(), Instant::now());
        let ids @ [before, after, unanswered] = [now; 3].map(|it| push(&mut calls, it));
        calls.abandon(before);
        calls.abandon(unanswered);
        assert_eq!(send(&mut calls), ids);
        calls.answer(before, ANSWER);
        calls.answer(after, ANSWER);
        calls.abandon(after);
        assert!(calls.break_off(|_| true).is_empty());
        assert_eq!(calls.all.iter().count(), 0);
    }

    #[test]
    fn large_calls_go_in_messages_that_a_node_reads() {
        let (mut calls, body) = (Calls::default(), Bytes::from(vec![0; 1 << 20]));
        for _ in 0..10 {
            let attempt = EncodedCall { slot: 0, timeout_ms: 1, trace: None, body: body.clone() };
            calls.push(attempt, Instant::now(), None);
        }
        let count = |batch: batch::Outgoing| {
            batch::Incoming::decode(batch.as_bytes()).unwrap().messages.len()
        };
        let counts: Vec<_> = std::iter::from_fn(|| calls.next_batch()).map(count).collect();
        assert_eq!(counts, [4, 4, 2]);
    }
}
