//! One thread per node that writes the state of all groups in the background.
//!
//! Groups are flushed one after the other, when `backlog.rs` says so. Events are evicted once per interval, since
//! looking for idle ones takes time for each event. Users are evicted in every round.

use std::sync::{Arc, Condvar, Mutex, PoisonError, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::state::backlog::ROUNDS_PER_INTERVAL;
use crate::state::group::Group;

/// Rounds between two checks for sales that begin soon.
const READ_AHEAD_ROUNDS: u32 = 64 * ROUNDS_PER_INTERVAL;
/// Time for which a flush works before it lets other threads run.
const SLICE: Duration = Duration::from_micros(150);
/// Total time that a round gives to other threads, so that flushes keep up on a machine that is always busy.
const YIELDED_MAX: Duration = Duration::from_millis(50);

#[expect(clippy::disallowed_methods, reason = "the time of a flush does not affect the state")]
fn now() -> Instant {
    Instant::now()
}

/// Returns a function that yields the processor if a slice has passed. The kernel would let a thread that was woken
/// wait behind a flush for milliseconds. A lower priority would do the same job, but also while the flush holds a lock.
fn pauses() -> impl FnMut() {
    let mut resumed = now();
    let mut yielded = Duration::ZERO;
    move || {
        let paused = now();
        if paused.duration_since(resumed) >= SLICE && yielded < YIELDED_MAX {
            std::thread::yield_now();
            resumed = now();
            yielded += resumed.duration_since(paused);
        }
    }
}

#[derive(Debug, Default)]
struct Shared {
    signal: Mutex<Signal>,
    wake: Condvar,
    groups: Mutex<Vec<Weak<Group>>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Signal {
    #[default]
    None,
    /// A group wants an early flush.
    Flush,
    Stop,
}

/// Wakes the thread before its interval is over.
#[derive(Clone, Debug)]
pub(crate) struct Waker {
    shared: Arc<Shared>,
}

impl Waker {
    pub(crate) fn wake(&self) {
        let mut signal = self.shared.signal.lock().unwrap_or_else(PoisonError::into_inner);
        if *signal == Signal::None {
            *signal = Signal::Flush;
            self.shared.wake.notify_one();
        }
    }
}

/// The thread. Dropping this ends it; changes that were not flushed are still in the log.
#[derive(Debug)]
pub(crate) struct WriteBehind {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl WriteBehind {
    /// Starts the thread. Without an interval there is none, and the caller that opened the store flushes.
    pub(crate) fn start(interval: Option<Duration>) -> std::io::Result<Self> {
        let shared = Arc::new(Shared::default());
        let flusher = Arc::clone(&shared);
        let thread = match interval {
            None => None,
            Some(interval) => Some(
                std::thread::Builder::new()
                    .name("write-behind".to_owned())
                    .spawn(move || flusher.rounds(interval))?,
            ),
        };
        Ok(Self { shared, thread })
    }

    pub(crate) fn waker(&self) -> Waker {
        Waker { shared: Arc::clone(&self.shared) }
    }

    pub(crate) fn add(&self, group: &Arc<Group>) {
        let mut groups = self.shared.groups.lock().unwrap_or_else(PoisonError::into_inner);
        groups.retain(|group| group.strong_count() > 0);
        groups.push(Arc::downgrade(group));
    }

    /// The groups that are open.
    pub(crate) fn groups(&self) -> Vec<Arc<Group>> {
        self.shared.groups()
    }

    /// Ends the thread.
    pub(crate) fn stop(&mut self) {
        *self.shared.signal.lock().unwrap_or_else(PoisonError::into_inner) = Signal::Stop;
        self.shared.wake.notify_one();
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}

impl Drop for WriteBehind {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    fn groups(&self) -> Vec<Arc<Group>> {
        let groups = self.groups.lock().unwrap_or_else(PoisonError::into_inner);
        groups.iter().filter_map(Weak::upgrade).collect()
    }

    fn rounds(&self, interval: Duration) {
        let period = interval / ROUNDS_PER_INTERVAL;
        let mut round = 0_u32;
        let mut last_round = now();

        while self.wait(period.saturating_sub(last_round.elapsed())) {
            // An early wake-up does not count as a round, and flushes only the groups that ask for it.
            let is_due = last_round.elapsed() >= period;
            round = round.wrapping_add(u32::from(is_due));
            let ends_interval = is_due && round.is_multiple_of(ROUNDS_PER_INTERVAL);
            let reads_ahead = is_due && round.is_multiple_of(READ_AHEAD_ROUNDS);

            let mut pause = pauses();
            for group in &self.groups() {
                let work = || {
                    let flushes = if is_due {
                        group.is_flush_due(ends_interval)
                    } else {
                        group.read().wants_flush()
                    };
                    if flushes {
                        group.write_dirty(&mut pause)?;
                    }

                    group.evict_rows()?;
                    if ends_interval {
                        group.evict()?;
                    }
                    if reads_ahead { group.read_ahead() } else { Ok(()) }
                };

                let done = group.disk.guard("flush the shard's state", work);
                // The fault is recorded, and the node sees it. Nothing is written after it.
                if !matches!(done, Ok(Ok(()))) {
                    return;
                }
            }

            if is_due {
                last_round = now();
            }
        }
    }

    /// Waits for the interval or a signal. Returns false if the thread must stop.
    fn wait(&self, interval: Duration) -> bool {
        let signal = self.signal.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut signal, _) = self
            .wake
            .wait_timeout_while(signal, interval, |signal| *signal == Signal::None)
            .unwrap_or_else(PoisonError::into_inner);

        let keep_running = *signal != Signal::Stop;
        if keep_running {
            *signal = Signal::None;
        }
        keep_running
    }
}
