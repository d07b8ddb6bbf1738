//! One thread per node that makes the logs of all groups durable.
//!
//! Owns: the queue of writes that wait for a sync. Must not: know what a row says.
//!
//! ```text
//! group 1 --append--> queue its rows --.
//! group 2 --append--> queue its rows --+--> queue --> take all, write and sync ONCE, complete in order
//! group 3 --vote----> write unsynced --'
//! ```
//!
//! Invariants:
//! - Every waiter in the queue has already given its rows to the disk (`engine/write_queue.rs`): the queue is taken
//!   before the sync begins, so the sync covers all of them.
//! - Completion is in the order of the queue, and a group queues in the order of its writes.
//! - While one sync runs, the next queue forms. While several groups append, an idle thread is woken only after the tasks
//!   that are ready have run, so that their appends share the sync too.
//! - After a failed sync, nothing is ever reported as durable.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use openraft::storage::IOFlushed;
use rowlock_proto::shard::ShardId;
use tokio::runtime::Handle;
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;

use crate::engine::fault::{Disk, Fault};
use crate::raft::types::TypeConfig;

enum Waiter {
    Append(IOFlushed<TypeConfig>),
    Barrier(oneshot::Sender<Result<(), Fault>>),
}

#[derive(Default)]
struct Queue {
    waiting: Vec<Waiter>,
    /// True while the thread sleeps. Without this flag, every wake-up would cost a system call.
    parked: bool,
    /// True while a task is about to wake the thread.
    is_wake_scheduled: bool,
    /// The group that made the latest append.
    last_group: Option<ShardId>,
    stop: bool,
}

struct Shared {
    disk: Disk,
    queue: Mutex<Queue>,
    wake: Condvar,
    /// Set in manual mode, where there is no thread: wakes the caller that drives the rounds.
    manual: Option<Notify>,
    delay: Duration,
    syncs: AtomicU64,
    waiters: AtomicU64,
    synced_us: AtomicU64,
    /// Start of the current sync, if one is running: a disk may hang for ever.
    syncing_since: Mutex<Option<Instant>>,
    observer: OnceLock<Observer>,
}

/// Callback that gets the duration of each sync.
type Observer = Box<dyn Fn(Duration) + Send + Sync>;

/// Counters of the log writer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Totals {
    pub syncs: u64,
    /// Appends and votes that were made durable by `syncs`.
    pub waiters: u64,
    /// Total duration of `syncs`.
    pub synced: Duration,
    /// Duration so far of the sync that is under way; zero if none is.
    pub syncing: Duration,
}

/// Handle with which groups queue for a sync. Clones share the thread.
#[derive(Clone)]
pub(crate) struct Syncer {
    shared: Arc<Shared>,
}

impl std::fmt::Debug for Syncer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Syncer").field("totals", &self.totals()).finish_non_exhaustive()
    }
}

/// The thread. Dropping this completes the queue, and ends the thread.
#[derive(Debug)]
pub(crate) struct LogWriter {
    syncer: Syncer,
    thread: Option<JoinHandle<()>>,
}

impl LogWriter {
    /// `delay` is how long a round waits for more waiters after the first.
    pub(crate) fn start(disk: Disk, delay: Duration) -> std::io::Result<Self> {
        let shared = Shared::new(disk, None, delay);
        let writer = Arc::clone(&shared);
        let thread = std::thread::Builder::new()
            .name("log-writer".to_owned())
            // The fault is recorded in `disk`, where the node sees it.
            .spawn(move || drop(writer.disk.guard("sync the log", || writer.rounds())))?;
        Ok(Self { syncer: Syncer { shared }, thread: Some(thread) })
    }

    /// Creates a log writer in manual mode, without a thread: see [`Rounds`].
    pub(crate) fn manual(disk: Disk) -> Self {
        let shared = Shared::new(disk, Some(Notify::new()), Duration::ZERO);
        Self { syncer: Syncer { shared }, thread: None }
    }

    pub(crate) fn syncer(&self) -> Syncer {
        self.syncer.clone()
    }

    pub(crate) fn rounds(&self) -> Rounds {
        Rounds { shared: Arc::clone(&self.syncer.shared) }
    }
}

/// Lets the caller drive a log writer in manual mode. A simulation uses this to decide how long a sync takes, and what
/// happens meanwhile.
#[derive(Clone)]
pub struct Rounds {
    shared: Arc<Shared>,
}

impl std::fmt::Debug for Rounds {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rounds").finish_non_exhaustive()
    }
}

/// Waiters for one sync.
pub struct Round {
    shared: Arc<Shared>,
    waiting: Vec<Waiter>,
}

impl std::fmt::Debug for Round {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Round").field("waiting", &self.waiting.len()).finish_non_exhaustive()
    }
}

impl Rounds {
    /// Waits until something is queued, and takes the whole queue.
    pub async fn next(&self) -> Round {
        loop {
            let waiting = std::mem::take(&mut self.shared.lock().waiting);
            if !waiting.is_empty() {
                // The caller lets the sync's time pass before it ends the round.
                self.shared.begin_sync();
                // A failure is recorded in `disk`, and fails the sync.
                self.shared.disk.write_queued().ok();
                return Round { shared: Arc::clone(&self.shared), waiting };
            }

            match &self.shared.manual {
                Some(queued) => queued.notified().await,
                // The thread runs all rounds, so none is ever returned here.
                None => std::future::pending().await,
            }
        }
    }
}

impl Round {
    /// Syncs, and completes the waiters of this round.
    pub fn sync(mut self) {
        self.shared.round(&mut self.waiting);
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        let shared = &self.syncer.shared;
        shared.lock().stop = true;
        shared.wake.notify_one();
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
        // Some queued rows have no waiter. A failure is recorded in `disk`.
        shared.disk.write_queued().ok();
    }
}

impl Syncer {
    /// Completes `done` when all that was written so far is durable.
    pub(crate) fn append_done(&self, group: ShardId, done: IOFlushed<TypeConfig>) {
        let Some(mut queue) = self.queue(Waiter::Append(done)) else { return };
        let is_only_busy_group = queue.last_group.replace(group) == Some(group);
        if !queue.parked || queue.is_wake_scheduled {
            return;
        }
        if is_only_busy_group {
            return self.shared.wake(queue);
        }

        // Other groups may be about to append. A new task runs after theirs.
        let Ok(runtime) = Handle::try_current() else { return self.shared.wake(queue) };
        queue.is_wake_scheduled = true;
        drop(queue);
        let wake = WakeOnDrop(Arc::clone(&self.shared));
        runtime.spawn(async move { drop(wake) });
    }

    /// Returns when all that was written before the call is durable.
    pub(crate) async fn barrier(&self) -> Result<(), Fault> {
        let (done, is_done) = oneshot::channel();
        if let Some(queue) = self.queue(Waiter::Barrier(done)) {
            self.shared.wake(queue);
        }
        match is_done.await {
            Ok(result) => result,
            Err(gone) => Err(self.shared.disk.raise("wait for a sync", gone)),
        }
    }

    /// Returns true in manual mode, where the store must start no threads.
    pub(crate) fn is_manual(&self) -> bool {
        self.shared.manual.is_some()
    }

    /// Adds a waiter, and returns the queue, which is still locked. `None`: the store is closed, and the waiter has failed.
    fn queue(&self, waiter: Waiter) -> Option<MutexGuard<'_, Queue>> {
        let mut queue = self.shared.lock();
        if queue.stop {
            drop(queue);
            complete(waiter, Err(self.shared.disk.raise("append to a closed store", Closed)));
            return None;
        }

        queue.waiting.push(waiter);
        if let Some(queued) = &self.shared.manual {
            queued.notify_one();
        }
        Some(queue)
    }

    pub(crate) fn totals(&self) -> Totals {
        Totals {
            syncs: self.shared.syncs.load(Ordering::Relaxed),
            waiters: self.shared.waiters.load(Ordering::Relaxed),
            synced: Duration::from_micros(self.shared.synced_us.load(Ordering::Relaxed)),
            syncing: self.shared.syncing_since().map_or(Duration::ZERO, |since| since.elapsed()),
        }
    }

    /// Calls `observe` with the duration of each sync from now on. Only the first observer is kept.
    pub(crate) fn on_sync(&self, observe: impl Fn(Duration) + Send + Sync + 'static) {
        self.shared.observer.get_or_init(|| Box::new(observe));
    }
}

/// Wakes the thread when it is dropped, so also if its task is cancelled.
struct WakeOnDrop(Arc<Shared>);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        let mut queue = self.0.lock();
        queue.is_wake_scheduled = false;
        self.0.wake(queue);
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the store is closed")]
struct Closed;

fn complete(waiter: Waiter, result: Result<(), Fault>) {
    match waiter {
        Waiter::Append(done) => done.io_completed(result.map_err(std::io::Error::from)),
        // A waiter that is gone needs no answer.
        Waiter::Barrier(done) => drop(done.send(result)),
    }
}

impl Shared {
    fn new(disk: Disk, manual: Option<Notify>, delay: Duration) -> Arc<Self> {
        Arc::new(Self {
            disk,
            queue: Mutex::default(),
            wake: Condvar::new(),
            manual,
            delay,
            syncs: AtomicU64::new(0),
            waiters: AtomicU64::new(0),
            synced_us: AtomicU64::new(0),
            syncing_since: Mutex::default(),
            observer: OnceLock::new(),
        })
    }

    fn syncing_since(&self) -> MutexGuard<'_, Option<Instant>> {
        self.syncing_since.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().expect("nothing panics while it holds the queue")
    }

    /// Wakes the thread if it sleeps. The queue is unlocked first, or the thread would at once wait for it again.
    fn wake(&self, mut queue: MutexGuard<'_, Queue>) {
        let was_parked = std::mem::take(&mut queue.parked);
        drop(queue);
        if was_parked {
            self.wake.notify_one();
        }
    }

    fn rounds(&self) {
        let mut round = Vec::new();
        while self.take_queue(&mut round) {
            self.round(&mut round);
        }
    }

    fn begin_sync(&self) -> Instant {
        *self.syncing_since().get_or_insert_with(Instant::now)
    }

    fn round(&self, round: &mut Vec<Waiter>) {
        let began = self.begin_sync();
        let result = self.disk.sync();
        *self.syncing_since() = None;
        let took = began.elapsed();

        if let Some(observe) = self.observer.get() {
            observe(took);
        }
        let took_us = u64::try_from(took.as_micros()).unwrap_or(u64::MAX);
        self.synced_us.fetch_add(took_us, Ordering::Relaxed);
        self.syncs.fetch_add(1, Ordering::Relaxed);
        self.waiters.fetch_add(round.len() as u64, Ordering::Relaxed);

        for waiter in round.drain(..) {
            complete(waiter, result.clone());
        }
    }

    /// Waits until something is queued, and takes the whole queue. Returns false if the writer is to stop and nothing
    /// is queued.
    fn take_queue(&self, round: &mut Vec<Waiter>) -> bool {
        let mut queue = self.lock();
        while queue.waiting.is_empty() {
            if queue.stop {
                return false;
            }
            queue.parked = true;
            queue = self.wake.wait(queue).expect("nothing panics while it holds the queue");
        }
        queue.parked = false;

        // The lock is released during the delay, so that more waiters can join this round.
        if !self.delay.is_zero() && !queue.stop {
            drop(queue);
            std::thread::sleep(self.delay);
            queue = self.lock();
        }

        // `round` is empty here. Swapping reuses both allocations.
        std::mem::swap(&mut queue.waiting, round);
        true
    }
}

#[cfg(test)]
mod tests {
    use openraft::type_config::TypeConfigExt as _;

    use super::*;
    use crate::engine::Batch;
    use crate::engine::keys::Space;
    use crate::engine::memory::MemEngine;

    fn await_idle(writer: &LogWriter) {
        while !writer.syncer.shared.lock().parked {
            std::thread::yield_now();
        }
    }

    #[tokio::test]
    async fn group_that_appends_alone_does_not_wait_for_other_tasks() {
        let disk = Disk::new(Arc::new(MemEngine::new()));
        let writer = LogWriter::start(disk, Duration::ZERO).unwrap();

        let mut waits = Vec::new();
        for group in [1, 1, 1, 2, 1].map(ShardId) {
            await_idle(&writer);
            let (done, is_done) = TypeConfig::oneshot();
            writer.syncer.append_done(group, IOFlushed::signal(done));
            waits.push(writer.syncer.shared.lock().is_wake_scheduled);
            is_done.await.unwrap().unwrap();
        }
        assert_eq!(waits, [true, false, false, true, true]);
    }

    #[tokio::test]
    async fn appends_of_tasks_that_are_ready_together_share_one_write_and_one_sync() {
        let engine = Arc::new(MemEngine::new());
        let disk = Disk::new(Arc::<MemEngine>::clone(&engine));
        let writer = LogWriter::start(disk.clone(), Duration::ZERO).unwrap();
        await_idle(&writer);

        let appends = (0..100_u8).map(|group| {
            let (disk, syncer) = (disk.clone(), writer.syncer());
            tokio::spawn(async move {
                let mut batch = Batch::default();
                batch.put(Space::Log, &[group], b"entry");
                disk.write_later(&batch).unwrap();

                let (done, is_done) = TypeConfig::oneshot();
                syncer.append_done(ShardId(group.into()), IOFlushed::signal(done));
                // This gives a thread that was woken too early the time to sync.
                std::thread::yield_now();
                is_done.await.unwrap().unwrap();
            })
        });
        futures_util::future::try_join_all(appends).await.unwrap();

        let Totals { syncs, waiters, .. } = writer.syncer().totals();
        assert_eq!((syncs, waiters, engine.step()), (1, 100, 2));
        assert!((0..100).all(|group| engine.has_durably(&[group], b"entry")));
    }
}
