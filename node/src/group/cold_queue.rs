//! Queues for calls that need the disk. They wait here until their data is in memory, so that they delay no other calls.
//!
//! Apply would load the data under the group's lock, and stall all other calls. So the leader loads it first, and then
//! proposes or answers. If it has been evicted again by then, it is loaded once more: eviction never changes an answer.
//!
//! There are two queues, so that a sign-in never waits behind an event:
//! - Loading a sold-out event takes some 20 ms. Such calls go one at a time, as do those that need a seat map, and
//!   queries that flush the state.
//! - Loading a user takes a few reads of single rows. Such calls go in small batches, on several threads. So does the
//!   lookup of an event that is not in memory. If the event turns out to be archived, its call moves to the other queue.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use rowlock_core::State;
use rowlock_core::rows::{Missing, Wanted};
use rowlock_raft_store::state_machine::StateHandle;
use rowlock_types::{Command, Subject};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::queue::{Receiver, Sender, queue};
use super::{Call, NO_LEADER_RETRY_MS, Retry};
use crate::group::metrics::Retries;

/// Number of calls that a loader takes at a time, and of such batches in progress.
#[derive(Clone, Copy)]
struct Width {
    calls: usize,
    batches: usize,
}

/// The rest of the node needs the disk too.
const SLOW: Width = Width { calls: 64, batches: 1 };
/// A solid-state disk serves many small reads at once. The last call of a batch waits for the reads of the others.
const QUICK: Width = Width { calls: 16, batches: 8 };

/// The body of a call, which says what it needs in memory.
pub trait Needs: Send + 'static {
    /// Returns the event that the call concerns.
    fn subject(&self) -> Option<Subject>;
    /// Returns the rows that the call needs, and that are not in memory.
    fn missing(&self, state: &State) -> Vec<Missing>;
}

impl Needs for Command {
    fn subject(&self) -> Option<Subject> {
        self.kind.subject()
    }

    fn missing(&self, state: &State) -> Vec<Missing> {
        state.missing_for(&self.kind)
    }
}

/// Returns true if loading the data of a call is known to take long.
fn is_slow(body: &impl Needs, state: &State) -> bool {
    let is_map = |row: &Missing| matches!(row.wanted(), Wanted::SeatMap(_));
    body.subject().is_some_and(|subject| state.cold_event_for_subject(subject).is_some())
        || body.missing(state).iter().any(is_map)
}

/// Sending side of the queues.
#[derive(Debug)]
pub struct ColdQueue<T> {
    pub state: StateHandle,
    slow: Sender<T>,
    quick: Sender<T>,
    pub retries: Retries,
}

/// Loads the data of queued calls.
#[derive(Debug)]
pub struct ColdLoader<T> {
    slow: Receiver<T>,
    quick: Receiver<T>,
    /// For calls whose event turns out to be archived.
    to_slow: Sender<T>,
    pub state: StateHandle,
    pub retries: Retries,
}

/// Creates the queues, for `capacity` calls each. No single event can fill one: see `queue.rs`.
pub fn cold_queue<T: Needs>(
    state: &StateHandle,
    capacity: usize,
    retries: &Retries,
) -> (ColdQueue<T>, ColdLoader<T>) {
    let (slow_sender, slow_receiver) = queue(capacity, T::subject);
    let (quick_sender, quick_receiver) = queue(capacity, T::subject);
    let to_slow = slow_sender.clone();

    (
        ColdQueue {
            state: state.clone(),
            slow: slow_sender,
            quick: quick_sender,
            retries: retries.clone(),
        },
        ColdLoader {
            slow: slow_receiver,
            quick: quick_receiver,
            to_slow,
            state: state.clone(),
            retries: retries.clone(),
        },
    )
}

impl<T> Clone for ColdQueue<T> {
    fn clone(&self) -> Self {
        let state = self.state.clone();
        let retries = self.retries.clone();
        Self { state, slow: self.slow.clone(), quick: self.quick.clone(), retries }
    }
}

impl<T: Needs> ColdQueue<T> {
    /// Moves calls whose data is on disk from `calls` to a queue, unless they have been through one before.
    pub fn divert(&self, calls: &mut Vec<Call<T>>) {
        let cold = self.state.read(|state| {
            let is_cold = |subject: Subject| state.cold_event_for_subject(subject).is_some();
            let waits = |call: &mut Call<T>| {
                !call.is_loaded
                    && (!call.body.missing(state).is_empty()
                        || call.body.subject().is_some_and(is_cold))
            };
            calls
                .extract_if(.., waits)
                .map(|call| (is_slow(&call.body, state), call))
                .collect::<Vec<_>>()
        });

        // If the group has halted, no call is diverted: each fails in its next step.
        for (is_slow, call) in cold.unwrap_or_default() {
            put(if is_slow { &self.slow } else { &self.quick }, &self.retries, call);
        }
    }

    /// Queues a call that may keep the disk busy for long.
    pub fn put(&self, call: Call<T>) {
        put(&self.slow, &self.retries, call);
    }

    /// Queues a call that makes a few small reads.
    pub(super) fn put_quick(&self, call: Call<T>) {
        put(&self.quick, &self.retries, call);
    }
}

/// If the queue is full, the call is answered with a retry.
fn put<T>(queue: &Sender<T>, retries: &Retries, call: Call<T>) {
    if let Err(retry) = queue.put(call) {
        retries.count(retry, 1);
    }
}

impl<T: Needs> ColdLoader<T> {
    /// Runs until `shutdown`. Passes each call to `resume` once its data is loaded, on a thread that may block.
    pub async fn run(
        self,
        shutdown: CancellationToken,
        resume: impl Fn(Call<T>) + Clone + Send + 'static,
    ) {
        let Self { slow, quick, to_slow, state, retries } = self;
        let loader = |to_slow: Option<Sender<T>>| {
            let state = state.clone();
            let shutdown = shutdown.clone();
            let retries = retries.clone();
            let resume = resume.clone();
            move |calls| load(&state, &shutdown, &retries, to_slow.as_ref(), calls, &resume)
        };
        let load_slow = loader(None);
        let load_quick = loader(Some(to_slow));

        futures_util::future::join(
            serve(slow, SLOW, &state, &shutdown, load_slow),
            serve(quick, QUICK, &state, &shutdown, load_quick),
        )
        .await;
    }
}

/// Passes the calls of one queue to `load` in batches, until the queue is closed and empty.
async fn serve<T: Needs>(
    mut waiting: Receiver<T>,
    width: Width,
    state: &StateHandle,
    shutdown: &CancellationToken,
    load: impl Fn(Vec<Call<T>>) + Clone + Send + 'static,
) {
    let mut calls = Vec::new();
    let mut running = FuturesUnordered::new();

    loop {
        let count = tokio::select! {
            biased;
            Some(()) = running.next() => continue,
            count = waiting.take(&mut calls, width.calls), if running.len() < width.batches => count,
            () = shutdown.cancelled(), if !waiting.is_closed() => {
                waiting.close();
                continue;
            }
        };
        if count == 0 {
            return running.collect().await;
        }

        // The batch gets a vector of its own, since `calls` may have the queue's large buffer.
        let mut batch = Vec::with_capacity(count);
        batch.append(&mut calls);
        let load = load.clone();
        running.push(state.run_blocking(move || load(batch)));
    }
}

/// Loads the data of `calls`, and passes each to `resume`. Calls for cold events go to `to_slow` instead. Blocks.
fn load<T: Needs>(
    state: &StateHandle,
    shutdown: &CancellationToken,
    retries: &Retries,
    to_slow: Option<&Sender<T>>,
    mut calls: Vec<Call<T>>,
    resume: &impl Fn(Call<T>),
) {
    let refuse = |call: Call<T>| {
        let retry = Retry::Unavailable { after_ms: NO_LEADER_RETRY_MS };
        retries.count(retry, 1);
        call.retry(retry);
    };
    let is_expired = |call: &Call<T>| shutdown.is_cancelled() || call.deadline <= Instant::now();
    calls.extract_if(.., |call| is_expired(call)).for_each(refuse);

    let missing = |state: &State| calls.iter().flat_map(|call| call.body.missing(state)).collect();
    let has_rows = state.read_with(None, missing, |_| ()).is_ok();

    // The rows just loaded may show that an event is archived. Loading it here would delay the quick queue.
    if let Some(to_slow) = to_slow {
        let take_slow =
            |state: &State| Vec::from_iter(calls.extract_if(.., |call| is_slow(&call.body, state)));
        for call in state.read(take_slow).unwrap_or_default() {
            put(to_slow, retries, call);
        }
    }

    // The empty read loads the call's event. That takes time, so each call's deadline is checked again.
    for mut call in calls {
        if !has_rows || is_expired(&call) || state.read_of(call.body.subject(), |_| ()).is_err() {
            refuse(call);
        } else {
            call.is_loaded = true;
            resume(call);
        }
    }
}
