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

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rowlock_proto::EventId;
use rowlock_types::Subject;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use super::{Call, NO_LEADER_RETRY_MS, OVERLOADED_RETRY_MS, Retry};

/// Key that waiting calls are counted by.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Share {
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

/// Number of queued calls by share. Entries of 0 are removed.
#[derive(Debug, Default)]
struct Shares(Mutex<HashMap<Share, usize>>);

impl Shares {
    fn lock(&self) -> MutexGuard<'_, HashMap<Share, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a call. Returns false if its share already has more calls than the remaining capacity.
    fn try_admit(&self, share: Share, capacity: usize) -> bool {
        let mut waiting = self.lock();
        let count = waiting.entry(share).or_default();
        // A share without calls is never refused, so that no 0 stays behind.
        let admitted = *count <= capacity;
        *count += usize::from(admitted);
        admitted
    }

    fn release(&self, shares: impl Iterator<Item = Share>) {
        let mut waiting = self.lock();
        for share in shares {
            if let Entry::Occupied(mut count) = waiting.entry(share) {
                *count.get_mut() -= 1;
                if *count.get() == 0 {
                    count.remove();
                }
            }
        }
    }
}

/// Sending end of a queue.
#[derive(Debug)]
pub(super) struct Sender<T> {
    calls: mpsc::Sender<Call<T>>,
    shares: Arc<Shares>,
    subject_of: SubjectOf<T>,
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self {
            calls: self.calls.clone(),
            shares: Arc::clone(&self.shares),
            subject_of: self.subject_of,
        }
    }
}

/// Receiving end of a queue.
#[derive(Debug)]
pub(super) struct Receiver<T> {
    calls: mpsc::Receiver<Call<T>>,
    shares: Arc<Shares>,
    subject_of: SubjectOf<T>,
}

/// Creates a queue for `capacity` calls.
pub(super) fn queue<T>(capacity: usize, subject_of: SubjectOf<T>) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::channel(capacity);
    let shares = Arc::new(Shares::default());
    (
        Sender { calls: sender, shares: Arc::clone(&shares), subject_of },
        Receiver { calls: receiver, shares, subject_of },
    )
}

impl<T> Sender<T> {
    /// Queues a call without waiting. If it is not admitted, answers it with a retry, and returns that retry too.
    pub(super) fn put(&self, call: Call<T>) -> Result<(), Retry> {
        let share = (self.subject_of)(&call.body).into();
        let retry = match self.calls.try_reserve() {
            // `capacity()` already excludes the reserved permit.
            Ok(permit) if self.shares.try_admit(share, self.calls.capacity()) => {
                permit.send(call);
                return Ok(());
            }
            Ok(_) | Err(TrySendError::Full(())) => {
                Retry::Overloaded { after_ms: OVERLOADED_RETRY_MS }
            }
            Err(TrySendError::Closed(())) => Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS },
        };
        call.retry(retry);
        Err(retry)
    }

    /// Returns the number of queued calls.
    pub(super) fn len(&self) -> usize {
        self.calls.max_capacity() - self.calls.capacity()
    }
}

impl<T> Receiver<T> {
    /// Waits for the first call, and takes up to `max` that are ready. Returns 0 if the queue is closed and empty.
    /// Cancel-safe.
    pub(super) async fn take(&mut self, into: &mut Vec<Call<T>>, max: usize) -> usize {
        let before = into.len();
        let count = self.calls.recv_many(into, max).await;
        self.release_shares(&into[before..]);
        count
    }

    /// Takes up to `max` calls that are ready.
    pub(super) fn take_ready(&mut self, into: &mut Vec<Call<T>>, max: usize) {
        let before = into.len();
        while into.len() - before < max
            && let Ok(call) = self.calls.try_recv()
        {
            into.push(call);
        }
        self.release_shares(&into[before..]);
    }

    fn release_shares(&self, taken: &[Call<T>]) {
        if !taken.is_empty() {
            self.shares.release(taken.iter().map(|call| (self.subject_of)(&call.body).into()));
        }
    }

    /// Returns the number of queued calls.
    pub(super) fn len(&self) -> usize {
        self.calls.len()
    }

    /// Closes the queue for new calls.
    pub(super) fn close(&mut self) {
        self.calls.close();
    }

    pub(super) fn is_closed(&self) -> bool {
        self.calls.is_closed()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;
    use crate::group::AnswerTo;

    const CAPACITY: usize = 12;
    const BUSY: Subject = Subject::Event(EventId(1));

    fn call(subject_of: Option<Subject>) -> Call<Option<Subject>> {
        let since = Instant::now();
        let answer_to = AnswerTo::Nobody;
        let event_loaded = false;
        Call {
            id: 0,
            bytes: 0,
            body: subject_of,
            since,
            deadline: since,
            event_loaded,
            answer_to,
            trace: None,
        }
    }

    /// Returns the number of calls that get in before the first is refused.
    fn fill(sender: &Sender<Option<Subject>>, subject_of: Option<Subject>) -> usize {
        let count = (0..=CAPACITY).take_while(|_| sender.put(call(subject_of)).is_ok()).count();
        let refused = sender.put(call(subject_of));
        assert_eq!(refused, Err(Retry::Overloaded { after_ms: OVERLOADED_RETRY_MS }));
        count
    }

    #[test]
    fn one_event_cannot_fill_the_queue() {
        let (sender, mut receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
        assert_eq!(fill(&sender, Some(BUSY)), 6, "half of the queue");
        assert_eq!(fill(&sender, Some(Subject::Event(EventId(2)))), 3, "half of what is left");
        sender
            .put(call(Some(Subject::Event(EventId(3)))))
            .expect("an event without queued calls is admitted");
        sender.put(call(None)).expect("a call without an event is admitted");
        assert_eq!(sender.len(), 11);

        // First in, first out; the busy event is admitted again as its calls are taken.
        let mut taken = Vec::new();
        receiver.take_ready(&mut taken, 5);
        assert!(taken.iter().all(|call| call.body == Some(BUSY)));
        assert_eq!(fill(&sender, Some(BUSY)), 3);
        receiver.take_ready(&mut taken, CAPACITY);
        assert_eq!((taken.len(), sender.len()), (14, 0));
        assert!(sender.shares.lock().is_empty(), "empty shares are removed");
    }

    #[test]
    fn closed_queue_refuses_new_calls_and_keeps_queued_ones() {
        let (sender, mut receiver) = queue(CAPACITY, |subject: &Option<Subject>| *subject);
        sender.put(call(None)).expect("there is room");
        receiver.close();
        assert!(matches!(sender.put(call(None)), Err(Retry::Unavailable { .. })));
        let mut taken = Vec::new();
        receiver.take_ready(&mut taken, CAPACITY);
        assert_eq!(taken.len(), 1, "queued calls are still delivered");
    }
}
