//! Queue for calls about cold events, which are on disk. They wait here until their event is loaded, so that they delay
//! no other calls.
//!
//! Loading a sold-out event takes some 20 ms. Apply would load it under the group's lock, and stall the calls for all
//! other events. So the leader loads the event first, and then proposes or answers. If the event has been evicted again
//! by then, apply loads it: eviction never changes an answer.
//!
//! Queries for the head of an audit chain wait here too, since they always use the disk.

use rowlock_raft_store::state_machine::StateHandle;
use rowlock_types::Subject;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::queue::{Receiver, Sender, SubjectOf, queue};
use super::{Call, NO_LEADER_RETRY_MS, Retry};
use crate::metrics::Retries;

/// Maximum number of calls that the loader takes at a time.
const BATCH_MAX: usize = 64;

/// Sending side of the cold-event queue.
#[derive(Debug)]
pub(super) struct ColdQueue<T> {
    state: StateHandle,
    waiting: Sender<T>,
    subject_of: SubjectOf<T>,
    retries: Retries,
}

/// Loads the events of queued calls, one at a time: the rest of the node needs the disk too.
pub(super) struct ColdLoader<T> {
    state: StateHandle,
    waiting: Receiver<T>,
    subject_of: SubjectOf<T>,
    retries: Retries,
}

/// Creates a queue for `capacity` calls. No single event can fill it: see `queue.rs`.
pub(super) fn cold_queue<T>(
    state: &StateHandle,
    capacity: usize,
    subject_of: SubjectOf<T>,
    retries: &Retries,
) -> (ColdQueue<T>, ColdLoader<T>) {
    let (sender, receiver) = queue(capacity, subject_of);
    (
        ColdQueue { state: state.clone(), waiting: sender, subject_of, retries: retries.clone() },
        ColdLoader {
            state: state.clone(),
            waiting: receiver,
            subject_of,
            retries: retries.clone(),
        },
    )
}

impl<T> Clone for ColdQueue<T> {
    fn clone(&self) -> Self {
        let (state, retries) = (self.state.clone(), self.retries.clone());
        Self { state, waiting: self.waiting.clone(), subject_of: self.subject_of, retries }
    }
}

impl<T> ColdQueue<T> {
    /// Moves calls about cold events from `calls` to the queue, unless they have been through it before.
    pub(super) fn divert(&self, calls: &mut Vec<Call<T>>) {
        let cold = self.state.read(|state| {
            let is_cold = |subject: Subject| state.cold_event_for_subject(subject).is_some();
            let waits = |call: &mut Call<T>| {
                !call.event_loaded && (self.subject_of)(&call.body).is_some_and(is_cold)
            };
            calls.extract_if(.., waits).collect::<Vec<_>>()
        });
        // If the group has halted, no call is diverted: each fails in its next step.
        for call in cold.unwrap_or_default() {
            self.put(call);
        }
    }

    /// Queues a call that needs the disk. If the queue is full, the call is answered with a retry.
    pub(super) fn put(&self, call: Call<T>) {
        if let Err(retry) = self.waiting.put(call) {
            self.retries.count(retry, 1);
        }
    }
}

impl<T: Send + 'static> ColdLoader<T> {
    /// Runs until `shutdown`. Passes each call to `resume` once its event is loaded, on a thread that may block.
    pub(super) async fn run(
        mut self,
        shutdown: CancellationToken,
        resume: impl Fn(Call<T>) + Clone + Send + 'static,
    ) {
        let mut calls = Vec::new();
        loop {
            let count = tokio::select! {
                biased;
                count = self.waiting.take(&mut calls, BATCH_MAX) => count,
                () = shutdown.cancelled(), if !self.waiting.is_closed() => {
                    self.waiting.close();
                    continue;
                }
            };
            if count == 0 {
                return;
            }
            let (state, subject_of, retries) =
                (self.state.clone(), self.subject_of, self.retries.clone());
            let (calls, shutdown) = (std::mem::take(&mut calls), shutdown.clone());
            let resume = resume.clone();
            let read = move || {
                for mut call in calls {
                    let is_expired = shutdown.is_cancelled() || call.deadline <= Instant::now();
                    if is_expired || state.read_of(subject_of(&call.body), |_| ()).is_err() {
                        let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
                        retries.count(retry, 1);
                        call.retry(retry);
                    } else {
                        call.event_loaded = true;
                        resume(call);
                    }
                }
            };
            tokio::task::spawn_blocking(read).await.ok();
        }
    }
}
