//! Queue for calls about events on disk. They wait here until their event is in memory, and hold up no other calls.
//!
//! Reading a sold-out event back takes some 20 ms. Apply would do it under the group's lock, and a crowd on another
//! event would wait for it. So the leader reads the event first, and then proposes or answers. An event that has left
//! memory again by that time is read by apply after all: being on disk never changes an answer.

use rowlock_raft_store::state_machine::StateHandle;
use rowlock_types::Subject;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::queue::{About, Receiver, Sender, queue};
use super::{Call, NO_LEADER_RETRY_MS, Retry};
use crate::metrics::Retries;

/// Calls that are taken at a time.
const TOGETHER_MAX: usize = 64;

/// Queue for calls that are put aside.
#[derive(Debug)]
pub(super) struct Aside<T> {
    state: StateHandle,
    waiting: Sender<T>,
    about: About<T>,
    retries: Retries,
}

/// Reads events for the calls put aside, one after the other: the rest of the node needs the disk, too.
pub(super) struct Fetcher<T> {
    state: StateHandle,
    waiting: Receiver<T>,
    about: About<T>,
    retries: Retries,
}

/// Makes a queue for `places` calls. A crowd on one event leaves some of them to the others.
pub(super) fn aside<T>(
    state: &StateHandle,
    places: usize,
    about: About<T>,
    retries: &Retries,
) -> (Aside<T>, Fetcher<T>) {
    let (sender, receiver) = queue(places, about);
    (
        Aside { state: state.clone(), waiting: sender, about, retries: retries.clone() },
        Fetcher { state: state.clone(), waiting: receiver, about, retries: retries.clone() },
    )
}

impl<T> Clone for Aside<T> {
    fn clone(&self) -> Self {
        let (state, retries) = (self.state.clone(), self.retries.clone());
        Self { state, waiting: self.waiting.clone(), about: self.about, retries }
    }
}

impl<T> Aside<T> {
    /// Moves calls about events on disk from `calls` to the queue, unless they have waited there before.
    pub(super) fn take(&self, calls: &mut Vec<Call<T>>) {
        let cold = self.state.read(|state| {
            let is_cold = |subject: Subject| state.cold(subject).is_some();
            let waits =
                |call: &mut Call<T>| !call.fetched && (self.about)(&call.body).is_some_and(is_cold);
            calls.extract_if(.., waits).collect::<Vec<_>>()
        });
        // If the state has halted, no call waits here: its next step finds out.
        for call in cold.unwrap_or_default() {
            if let Err(retry) = self.waiting.put(call) {
                self.retries.count(retry, 1);
            }
        }
    }
}

impl<T: Send + 'static> Fetcher<T> {
    /// Runs until `shutdown`. Passes each call to `go_on` once its event is in memory, on a thread that may block.
    pub(super) async fn run(
        mut self,
        shutdown: CancellationToken,
        go_on: impl Fn(Call<T>) + Clone + Send + 'static,
    ) {
        let mut calls = Vec::new();
        loop {
            let count = tokio::select! {
                biased;
                count = self.waiting.take(&mut calls, TOGETHER_MAX) => count,
                () = shutdown.cancelled(), if !self.waiting.is_closed() => {
                    self.waiting.close();
                    continue;
                }
            };
            if count == 0 {
                return;
            }
            let (state, about, retries) = (self.state.clone(), self.about, self.retries.clone());
            let (calls, shutdown) = (std::mem::take(&mut calls), shutdown.clone());
            let go_on = go_on.clone();
            let read = move || {
                for mut call in calls {
                    let is_late = shutdown.is_cancelled() || call.deadline <= Instant::now();
                    if is_late || state.read_of(about(&call.body), |_| ()).is_err() {
                        let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
                        retries.count(retry, 1);
                        call.retry(retry);
                    } else {
                        call.fetched = true;
                        go_on(call);
                    }
                }
            };
            tokio::task::spawn_blocking(read).await.ok();
        }
    }
}
