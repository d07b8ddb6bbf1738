//! Faults that this node can't survive: a write, a sync or a read that failed.
//!
//! After a failed sync the kernel may have dropped the dirty pages and call the next one a success, and RocksDB may or
//! may not have kept the record. So the first fault is final: it is recorded, every later write fails with it, and the
//! process must be stopped without another answer.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::ids::NodeId;
use tokio::sync::watch;

use crate::engine::doubt::Doubt;
use crate::engine::keys::{KeyRange, Space};
use crate::engine::mark::Mark;
use crate::engine::write_queue::WriteQueue;
use crate::engine::{Batch, Engine, Error, View};

/// Fault for which this node must stop. Clones share the cause.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{what}")]
pub struct Fault {
    /// Operation that failed.
    pub what: &'static str,
    #[source]
    cause: Arc<dyn std::error::Error + Send + Sync>,
    is_damage: bool,
}

impl Fault {
    /// Returns true if stored data is wrong or missing, so that a restart would meet the same fault.
    pub const fn is_damage(&self) -> bool {
        self.is_damage
    }

    /// Returns the evidence, if the store stopped because it is in doubt.
    pub fn doubt(&self) -> Option<&Doubt> {
        if let Some(Error::InDoubt(doubt)) = self.cause.downcast_ref() { Some(doubt) } else { None }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("a storage thread panicked")]
struct Panicked;

impl From<Fault> for std::io::Error {
    fn from(fault: Fault) -> Self {
        Self::other(fault)
    }
}

/// The engine, and its first fault. Clones share both.
#[derive(Clone, Debug)]
pub(crate) struct Disk {
    engine: Arc<dyn Engine>,
    first: watch::Sender<Option<Fault>>,
    /// Set if syncs write the mark, which belongs to this node and this incarnation of its store.
    mark_owner: Option<(NodeId, u64)>,
    /// The engine's sequence, as far as it is durable.
    synced: Arc<AtomicU64>,
    queue: Arc<WriteQueue>,
}

impl Disk {
    pub(crate) fn new(engine: Arc<dyn Engine>) -> Self {
        // An engine makes durable all that it finds when it opens.
        let synced = Arc::new(AtomicU64::new(engine.sequence()));
        let queue = Arc::default();
        Self { engine, first: watch::Sender::new(None), mark_owner: None, synced, queue }
    }

    /// Writes the mark now, and after every later sync. The store's identity must be durable.
    pub(crate) fn with_mark(self, node: NodeId, incarnation: u64) -> Result<Self, Fault> {
        let disk = Self { mark_owner: Some((node, incarnation)), ..self };
        disk.write_mark(disk.synced_sequence())?;
        Ok(disk)
    }

    pub(crate) fn synced_sequence(&self) -> u64 {
        self.synced.load(Ordering::SeqCst)
    }

    /// Returns a receiver that changes once: to the fault that stops this node.
    pub(crate) fn faults(&self) -> watch::Receiver<Option<Fault>> {
        self.first.subscribe()
    }

    pub(crate) fn check(&self) -> Result<(), Fault> {
        match &*self.first.borrow() {
            Some(fault) => Err(fault.clone()),
            None => Ok(()),
        }
    }

    /// Records the fault unless there is an earlier one. Returns the first fault.
    pub(crate) fn raise(
        &self,
        what: &'static str,
        cause: impl std::error::Error + Send + Sync + 'static,
    ) -> Fault {
        let cause: Arc<dyn std::error::Error + Send + Sync> = Arc::new(cause);
        let is_damage = cause.downcast_ref().is_some_and(Error::is_damage);
        self.record(Fault { what, cause, is_damage })
    }

    /// Like [`Self::raise`], for data that the engine returned and that is wrong.
    pub(crate) fn raise_damage(
        &self,
        what: &'static str,
        cause: impl std::error::Error + Send + Sync + 'static,
    ) -> Fault {
        self.record(Fault { what, cause: Arc::new(cause), is_damage: true })
    }

    fn record(&self, fault: Fault) -> Fault {
        let mut recorded = fault.clone();
        self.first.send_if_modified(|first| match first {
            Some(earlier) => {
                recorded = earlier.clone();
                false
            }
            None => {
                tracing::error!(what = fault.what, error = %fault.cause, "storage fault: this node must stop");
                *first = Some(fault.clone());
                true
            }
        });
        recorded
    }

    /// Runs the work of an essential thread, and turns a panic into a fault. Otherwise nothing would become durable any
    /// more, and nobody would notice.
    pub(crate) fn guard<T>(
        &self,
        what: &'static str,
        work: impl FnOnce() -> T,
    ) -> Result<T, Fault> {
        catch_unwind(AssertUnwindSafe(work)).map_err(|_| self.raise(what, Panicked))
    }

    fn or_raise<T>(&self, what: &'static str, result: Result<T, Error>) -> Result<T, Fault> {
        result.map_err(|error| self.raise(what, error))
    }

    pub(crate) fn write(&self, what: &'static str, batch: &Batch) -> Result<(), Fault> {
        self.write_queued()?;
        self.write_to_engine(what, batch)
    }

    fn write_to_engine(&self, what: &'static str, batch: &Batch) -> Result<(), Fault> {
        self.check()?;
        self.or_raise(what, self.engine.write(batch))
    }

    /// Writes rows of `Space::Log` or `Space::Meta` without waiting for the engine: see `write_queue.rs`. The next sync
    /// reports a failure of the write.
    pub(crate) fn write_later(&self, batch: &Batch) -> Result<(), Fault> {
        self.check()?;
        let is_full = self.queue.push(batch);
        if is_full { self.write_queued() } else { Ok(()) }
    }

    /// Hands the queued appends to the engine.
    pub(crate) fn write_queued(&self) -> Result<(), Fault> {
        // A panic must become a fault too, or a later sync would succeed without these rows.
        let what = "append to a log";
        self.queue.drain(|batch| self.guard(what, || self.write_to_engine(what, batch))?)
    }

    /// Makes the queued appends visible, if they may have rows in `space`.
    fn prepare_read(&self, space: Space) -> Result<(), Fault> {
        match space {
            Space::Log | Space::Meta => self.write_queued(),
            Space::State | Space::Feed => Ok(()),
        }
    }

    pub(crate) fn sync(&self) -> Result<(), Fault> {
        // Another thread may have failed to write the queue, so the check must follow.
        self.write_queued()?;
        self.check()?;

        // Writes go on during the sync, so a number that is read afterwards could name one that is not durable.
        let sequence = self.engine.sequence();
        let mut synced = self.engine.sync();
        if synced.is_err() && is_injected(Bug::SyncRetried) {
            synced = self.engine.sync();
        }
        self.or_raise("sync the write-ahead log", synced)?;

        self.synced.fetch_max(sequence, Ordering::SeqCst);
        self.write_mark(sequence)
    }

    fn write_mark(&self, sequence: u64) -> Result<(), Fault> {
        let Some((node, incarnation)) = self.mark_owner else { return Ok(()) };
        let mark = Mark { incarnation, sequence, node: Some(node) };
        self.or_raise("write the mark", self.engine.write_mark(mark))
    }

    pub(crate) fn secure_mark(&self) -> Result<(), Fault> {
        self.write_queued()?;
        self.check()?;
        self.or_raise("check the store's files", self.engine.secure_mark())
    }

    /// Stops the store because of what another node knows.
    pub(crate) fn put_in_doubt(&self, doubt: Doubt) -> Fault {
        self.raise("compare the store with another node", Error::InDoubt(doubt))
    }

    pub(crate) fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        self.prepare_read(space)?;
        self.or_raise("read a row", self.engine.get(space, key))
    }

    pub(crate) fn scan(
        &self,
        space: Space,
        range: &KeyRange,
        visit: &mut crate::engine::Visit<'_>,
    ) -> Result<(), Fault> {
        self.prepare_read(space)?;
        self.or_raise("read rows", self.engine.scan(space, range, visit))
    }

    pub(crate) fn is_empty(&self, space: Space, range: &KeyRange) -> Result<bool, Fault> {
        let mut empty = true;
        self.scan(space, range, &mut |_, _| {
            empty = false;
            std::ops::ControlFlow::Break(())
        })?;
        Ok(empty)
    }

    pub(crate) fn view(&self) -> Result<Box<dyn View>, Fault> {
        self.write_queued()?;
        self.or_raise("open a database snapshot", self.engine.view())
    }

    pub(crate) fn engine(&self) -> &dyn Engine {
        &*self.engine
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::memory::MemEngine;

    #[test]
    fn panic_in_a_guarded_thread_raises_a_fault() {
        let disk = Disk::new(Arc::new(MemEngine::new()));
        assert_eq!(disk.guard("count", || 3).unwrap(), 3);
        assert!(disk.check().is_ok());
        let fault = disk.guard("count", || assert_eq!(1, 2)).unwrap_err();
        assert_eq!(fault.what, "count");
        assert!(disk.faults().borrow().is_some());
    }
}
