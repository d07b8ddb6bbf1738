//! A group's bounded queue of calls, shared fairly between events.
//!
//! All events of a shard share one FIFO queue. Load on one event must not starve the others, so no event may have more
//! calls queued than the queue has free capacity:
//!
//! - one event alone gets half of the queue, two get a third each, and so on;
//! - an event without queued calls is admitted as long as the queue is not full.
//!
//! Holds name their event, but payments name only their booking, and only the state can map that to an event id. So the
//! two are counted separately, and payments continue during a rush for seats.
//!
//! No event can exceed its share of a queue that is less than half full, so calls are counted only from then on.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Poll, Waker};

use rowlock_proto::EventId;
use rowlock_types::Subject;

use super::{Call, NO_LEADER_RETRY_MS, OVERLOADED_RETRY_MS, Retry};

/// An empty queue keeps the memory for this many calls.
const KEPT_CAPACITY: usize = 2048;

/// Key that waiting calls are counted by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Share {
    Event(EventId),
    /// Slot and number of the event that the bookings belong to.
    Bookings(u16, u32),
    /// Calls about no event.
    Other,
}

impl From<Option<Subject>> for Share {
    fn from(subject: Option<Subject>) -> Self {
        match subject {
            Some(Subject::Event(event) | Subject::EventAlone(event)) => Self::Event(event),
            Some(Subject::Booking(booking)) => {
                Self::Bookings(booking.slot().number(), booking.event_no())
            }
            None => Self::Other,
        }
    }
}

/// Function that returns the subject of a call.
pub(super) type SubjectOf<T> = fn(&T) -> Option<Subject>;

#[derive(Debug)]
pub struct State<T> {
    calls: VecDeque<Call<T>>,
    capacity: usize,
    subject_of: SubjectOf<T>,
    /// Number of calls in each share, among the first `counted` calls. Entries of 0 are removed.
    pub shares: HashMap<Share, usize>,
    counted: usize,
    /// The receiver while it waits, and the number of calls that it waits for.
    pub receiver: Option<(Waker, usize)>,
    is_closed: bool,
}

impl<T> State<T> {
    /// Returns the retry to answer with, or `None` if the call may be queued.
    fn refusal(&mut self, call: &Call<T>) -> Option<Retry> {
        if self.is_closed {
            return Some(Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS });
        }

        let len = self.calls.len();
        // The capacity that is free with this call in the queue.
        let free = self.capacity.checked_sub(len + 1);

        // If even the whole queue would be within one share, the calls need not be counted.
        let is_admitted = free.is_some_and(|free| len <= free || self.count_share(call) <= free);
        (!is_admitted).then_some(Retry::Overloaded { after_ms: OVERLOADED_RETRY_MS })
    }

    /// Returns the number of queued calls that have the share of `call`.
    fn count_share(&mut self, call: &Call<T>) -> usize {
        let share_of = |call: &Call<T>| Share::from((self.subject_of)(&call.body));

        // Earlier counts are kept, so each call is counted at most once.
        for queued in self.calls.range(self.counted..) {
            *self.shares.entry(share_of(queued)).or_default() += 1;
        }
        self.counted = self.calls.len();

        self.shares.get(&share_of(call)).copied().unwrap_or(0)
    }

    fn take(&mut self, into: &mut Vec<Call<T>>, max: usize) -> usize {
        let count = self.calls.len().min(max);

        // Only the first calls of the queue are in `shares`.
        let counted = self.counted.min(count);
        for call in self.calls.range(..counted) {
            let share = (self.subject_of)(&call.body).into();
            if let Entry::Occupied(mut queued) = self.shares.entry(share) {
                *queued.get_mut() -= 1;
                if *queued.get() == 0 {
                    queued.remove();
                }
            }
        }
        self.counted -= counted;

        if into.is_empty() && count == self.calls.len() {
            // Calls are large, so the two buffers are exchanged instead of copying them.
            let empty = VecDeque::from(std::mem::take(into));
            *into = Vec::from(std::mem::replace(&mut self.calls, empty));
            into.shrink_to(KEPT_CAPACITY);
        } else {
            into.extend(self.calls.drain(..count));
        }

        // Release the memory of a burst.
        if self.calls.is_empty() {
            self.calls.shrink_to(KEPT_CAPACITY);
        }
        count
    }
}

pub fn lock<T>(state: &Mutex<State<T>>) -> MutexGuard<'_, State<T>> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Sending end of a queue.
#[derive(Debug)]
pub struct Sender<T>(pub Arc<Mutex<State<T>>>);

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

/// Receiving end of a queue. Dropping it closes the queue, and drops the queued calls.
#[derive(Debug)]
pub struct Receiver<T>(Arc<Mutex<State<T>>>);

/// Creates a queue for `capacity` calls.
pub fn queue<T>(capacity: usize, subject_of: SubjectOf<T>) -> (Sender<T>, Receiver<T>) {
    let state = Arc::new(Mutex::new(State {
        calls: VecDeque::new(),
        capacity,
        subject_of,
        shares: HashMap::new(),
        counted: 0,
        receiver: None,
        is_closed: false,
    }));
    (Sender(Arc::clone(&state)), Receiver(state))
}

impl<T> Sender<T> {
    /// Queues a call without waiting. If it is not admitted, answers it with a retry, and returns that retry too.
    pub fn put(&self, call: Call<T>) -> Result<(), Retry> {
        let mut state = lock(&self.0);
        if let Some(retry) = state.refusal(&call) {
            drop(state);
            call.retry(retry);
            return Err(retry);
        }

        state.calls.push_back(call);

        // The receiver may be waiting for a whole batch, so it is woken only when that many calls are queued.
        let len = state.calls.len();
        let receiver = state.receiver.take_if(|(_, wanted)| *wanted <= len);
        drop(state);
        if let Some((receiver, _)) = receiver {
            receiver.wake();
        }
        Ok(())
    }

    /// Returns the number of queued calls.
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        lock(&self.0).calls.len()
    }
}

impl<T> Receiver<T> {
    /// Waits until `count` calls are queued, or the queue is closed. Cancel-safe.
    pub async fn wait_for(&mut self, count: usize) {
        poll_fn(|context| {
            let mut state = lock(&self.0);
            if state.calls.len() >= count || state.is_closed {
                return Poll::Ready(());
            }

            state.receiver = Some((context.waker().clone(), count));
            Poll::Pending
        })
        .await;
    }

    /// Waits for the first call, and takes up to `max` that are ready. Returns 0 if the queue is closed and empty.
    /// Cancel-safe.
    pub(super) async fn take(&mut self, into: &mut Vec<Call<T>>, max: usize) -> usize {
        self.wait_for(1).await;
        lock(&self.0).take(into, max)
    }

    /// Takes up to `max` calls that are ready.
    pub fn take_ready(&mut self, into: &mut Vec<Call<T>>, max: usize) {
        let mut state = lock(&self.0);
        // A wait that was given up must not wake the receiver later.
        state.receiver = None;
        state.take(into, max);
    }

    /// Returns the number of queued calls.
    #[expect(clippy::len_without_is_empty, reason = "callers need only the number")]
    pub fn len(&self) -> usize {
        lock(&self.0).calls.len()
    }

    /// Closes the queue for new calls.
    pub fn close(&mut self) {
        lock(&self.0).is_closed = true;
    }

    pub(super) fn is_closed(&self) -> bool {
        lock(&self.0).is_closed
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        self.close();
        self.take_ready(&mut Vec::new(), usize::MAX);
    }
}
