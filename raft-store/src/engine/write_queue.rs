//! Appends to the Raft logs that the engine has not been given yet.
//!
//! The engine takes one write at a time, and a large flush of the state keeps it for tens of milliseconds. The Raft thread
//! must not wait for that: the other replicas can commit meanwhile. So it only queues its appends, and the log writer
//! writes those of all groups as one batch before it syncs (decision 0107).
//!
//! The code handles these cases:
//! - Another write follows an append, such as a truncation or a flush of the state: it writes the queue first, so a crash
//!   still leaves a prefix of all writes.
//! - A reader wants a queued row: it writes the queue first too.
//! - Another thread is writing the queue: the caller waits until that is done.
//! - Writing the queue fails: the fault is recorded before the next caller gets its turn, so no sync reports success.
//! - The disk hangs: the queue is bounded, and the append that fills it waits.
//! - No sync follows, as after a peer's mark on an idle node: the upkeep of the mark writes the queue once a second.
//! - The process is killed: queued appends are lost, like all that is not synced. Nobody was told that they are durable.

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::engine::Batch;

/// Size at which the caller must write the queue itself.
const QUEUED_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default)]
pub(super) struct WriteQueue {
    queued: Mutex<Batch>,
    /// Locked while the queue is being written, and empty otherwise. The two batches swap their memory.
    writing: Mutex<Batch>,
}

fn lock(batch: &Mutex<Batch>) -> MutexGuard<'_, Batch> {
    batch.lock().unwrap_or_else(PoisonError::into_inner)
}

impl WriteQueue {
    /// Adds writes to the queue, and returns true if it is full.
    pub(super) fn push(&self, batch: &Batch) -> bool {
        let mut queued = lock(&self.queued);
        queued.extend(batch);
        queued.size() >= QUEUED_BYTES_MAX
    }

    /// Passes all that was queued before the call to `write`, unless another thread has done so.
    pub(super) fn drain<E>(&self, write: impl FnOnce(&Batch) -> Result<(), E>) -> Result<(), E> {
        let mut writing = lock(&self.writing);
        std::mem::swap(&mut *writing, &mut *lock(&self.queued));
        if writing.is_empty() {
            return Ok(());
        }

        let written = write(&writing);
        writing.clear();
        written
    }
}

#[cfg(test)]
mod tests {
    use std::ops::ControlFlow;
    use std::sync::Arc;

    use super::*;
    use crate::engine::Engine as _;
    use crate::engine::fault::Disk;
    use crate::engine::keys::{KeyRange, Space};
    use crate::engine::memory::{MemEngine, StepFault, Surviving};

    fn open() -> (Arc<MemEngine>, Disk) {
        let engine = Arc::new(MemEngine::new());
        let disk = Disk::new(Arc::<MemEngine>::clone(&engine));
        (engine, disk)
    }

    fn put(space: Space, key: &[u8], value: &[u8]) -> Batch {
        let mut batch = Batch::default();
        batch.put(space, key, value);
        batch
    }

    #[test]
    fn appends_wait_for_the_sync_and_keep_their_order() {
        let (engine, disk) = open();
        disk.write_later(&put(Space::Log, b"a", b"old")).unwrap();
        disk.write_later(&put(Space::Log, b"bb", b"other")).unwrap();
        disk.write_later(&put(Space::Log, b"a", b"newer")).unwrap();
        assert_eq!(engine.step(), 0);

        disk.sync().unwrap();
        assert!(engine.has_durably(b"a", b"newer") && engine.has_durably(b"bb", b"other"));
    }

    #[test]
    fn every_kind_of_read_finds_a_queued_row() {
        type Read = fn(&Disk, Space) -> Option<Vec<u8>>;
        let reads: [Read; 3] = [
            |disk, space| disk.get(space, b"key").unwrap(),
            |disk, space| disk.view().unwrap().get(space, b"key").unwrap(),
            |disk, space| {
                let mut found = None;
                let mut keep = |_: &[u8], value: &[u8]| {
                    found = Some(value.to_vec());
                    ControlFlow::Break(())
                };
                disk.scan(space, &KeyRange::prefix(b"k"), &mut keep).unwrap();
                found
            },
        ];

        for read in reads {
            for space in [Space::Log, Space::Meta] {
                let (_, disk) = open();
                disk.write_later(&put(space, b"key", b"row")).unwrap();
                assert_eq!(read(&disk, space).as_deref(), Some(&b"row"[..]));
            }
        }
    }

    #[test]
    fn p3_power_cut_never_keeps_a_state_without_the_entry_before_it() {
        let (engine, disk) = open();
        disk.write_later(&put(Space::Log, b"key", b"entry")).unwrap();
        disk.write("flush", &put(Space::State, b"key", b"state")).unwrap();

        let mut outcomes = Vec::new();
        for thousandths in (0..=1_000).step_by(50) {
            let restarted = engine.after_power_cut(Surviving::Part(thousandths));
            let has = |space| restarted.get(space, b"key").unwrap().is_some();
            outcomes.push((has(Space::Log), has(Space::State)));
        }
        outcomes.dedup();
        assert_eq!(outcomes, [(false, false), (true, false), (true, true)]);
    }

    #[test]
    fn p3_sync_fails_if_a_reader_has_failed_to_write_the_queue() {
        let (engine, disk) = open();
        disk.write_later(&put(Space::Log, b"key", b"entry")).unwrap();
        engine.inject(1, StepFault::Failure);

        disk.get(Space::Log, b"key").unwrap_err();
        assert_eq!(disk.sync().unwrap_err().what, "append to a log");
        disk.write_later(&put(Space::Log, b"next", b"entry")).unwrap_err();
    }

    #[test]
    fn append_that_fills_the_queue_writes_it() {
        let (engine, disk) = open();
        let half = vec![0; QUEUED_BYTES_MAX / 2];
        disk.write_later(&put(Space::Log, b"a", &half)).unwrap();
        assert_eq!(engine.step(), 0);

        disk.write_later(&put(Space::Log, b"b", &half)).unwrap();
        assert_eq!(engine.step(), 1);
    }
}
