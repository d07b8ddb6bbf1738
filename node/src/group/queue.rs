//! The calls of one group that wait, and how many of them may be about one event.
//!
//! All events of a shard share one queue, first in, first out. A crowd on one of them must not keep the others out, so
//! no event may have more calls in the queue than there are free places:
//!
//! - one event alone gets half of the queue, two get a third each, and so on;
//! - an event without calls in the queue finds a place, however many crowds there are.
//!
//! Holds name their event, but payments only their booking, which only the state can trace to its event. So the two
//! are counted apart, and payments go on while a crowd wants seats.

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
enum Share {
    Event(EventId),
    /// Slot and number of the event that the bookings belong to.
    Bookings(u16, u32),
    /// Calls about no event.
    Rest,
}

impl From<Option<Subject>> for Share {
    fn from(subject: Option<Subject>) -> Self {
        match subject {
            Some(Subject::Event(event) | Subject::EventAlone(event)) => Self::Event(event),
            Some(Subject::Booking(booking)) => {
                Self::Bookings(booking.slot().number(), booking.event_no())
            }
            None => Self::Rest,
        }
    }
}

/// Function that returns the subject of a call.
pub(super) type About<T> = fn(&T) -> Option<Subject>;

/// Waiting calls by share; never 0.
#[derive(Debug, Default)]
struct Shares(Mutex<HashMap<Share, usize>>);

impl Shares {
    fn lock(&self) -> MutexGuard<'_, HashMap<Share, usize>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a call. Returns false if its share has more calls than there are places left.
    fn enter(&self, share: Share, places: usize) -> bool {
        let mut waiting = self.lock();
        let count = waiting.entry(share).or_default();
        // A share without calls is never refused, so that no 0 stays behind.
        let may = *count <= places;
        *count += usize::from(may);
        may
    }

    fn leave(&self, shares: impl Iterator<Item = Share>) {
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
    about: About<T>,
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self { calls: self.calls.clone(), shares: Arc::clone(&self.shares), about: self.about }
    }
}

/// Receiving end of a queue.
#[derive(Debug)]
pub(super) struct Receiver<T> {
    calls: mpsc::Receiver<Call<T>>,
    shares: Arc<Shares>,
    about: About<T>,
}

/// Makes a queue for `places` calls.
pub(super) fn queue<T>(places: usize, about: About<T>) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::channel(places);
    let shares = Arc::new(Shares::default());
    (
        Sender { calls: sender, shares: Arc::clone(&shares), about },
        Receiver { calls: receiver, shares, about },
    )
}

impl<T> Sender<T> {
    /// Queues a call. Never waits. If there is no place, the returned retry is also the answer to the call.
    pub(super) fn put(&self, call: Call<T>) -> Result<(), Retry> {
        let share = (self.about)(&call.body).into();
        let retry = match self.calls.try_reserve() {
            // The place that was reserved no longer counts in `capacity`.
            Ok(place) if self.shares.enter(share, self.calls.capacity()) => {
                place.send(call);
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

    /// Calls that wait.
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
        self.left(&into[before..]);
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
        self.left(&into[before..]);
    }

    fn left(&self, taken: &[Call<T>]) {
        if !taken.is_empty() {
            self.shares.leave(taken.iter().map(|call| (self.about)(&call.body).into()));
        }
    }

    /// Calls that wait.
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

    const PLACES: usize = 12;
    const CROWDED: Subject = Subject::Event(EventId(1));

    fn call(about: Option<Subject>) -> Call<Option<Subject>> {
        let since = Instant::now();
        let answer_to = AnswerTo::Nobody;
        let fetched = false;
        Call {
            id: 0,
            bytes: 0,
            body: about,
            since,
            deadline: since,
            fetched,
            answer_to,
            trace: None,
        }
    }

    /// Returns the number of calls that get in before the first is refused.
    fn crowd(sender: &Sender<Option<Subject>>, about: Option<Subject>) -> usize {
        let count = (0..=PLACES).take_while(|_| sender.put(call(about)).is_ok()).count();
        let refused = sender.put(call(about));
        assert_eq!(refused, Err(Retry::Overloaded { after_ms: OVERLOADED_RETRY_MS }));
        count
    }

    #[test]
    fn a_crowd_on_one_event_leaves_places_for_the_others() {
        let (sender, mut receiver) = queue(PLACES, |about: &Option<Subject>| *about);
        assert_eq!(crowd(&sender, Some(CROWDED)), 6, "half of the queue");
        assert_eq!(crowd(&sender, Some(Subject::Event(EventId(2)))), 3, "half of what is left");
        sender.put(call(Some(Subject::Event(EventId(3))))).expect("a place for who has none");
        sender.put(call(None)).expect("and for what is about no event");
        assert_eq!(sender.len(), 11);

        // First in, first out; the crowd gets in again as its calls are taken.
        let mut taken = Vec::new();
        receiver.take_ready(&mut taken, 5);
        assert!(taken.iter().all(|call| call.body == Some(CROWDED)));
        assert_eq!(crowd(&sender, Some(CROWDED)), 3);
        receiver.take_ready(&mut taken, PLACES);
        assert_eq!((taken.len(), sender.len()), (14, 0));
        assert!(sender.shares.lock().is_empty(), "nothing is kept of events that wait no more");
    }

    #[test]
    fn a_closed_queue_says_so() {
        let (sender, mut receiver) = queue(PLACES, |about: &Option<Subject>| *about);
        sender.put(call(None)).expect("there is room");
        receiver.close();
        assert!(matches!(sender.put(call(None)), Err(Retry::Unavailable { .. })));
        let mut taken = Vec::new();
        receiver.take_ready(&mut taken, PLACES);
        assert_eq!(taken.len(), 1, "what was let in is still worked on");
    }
}
