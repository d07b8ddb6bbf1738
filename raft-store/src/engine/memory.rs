//! In-memory engine, on a simulated disk that can lose power and fail.
//!
//! The disk is one write-ahead log and the offset up to which it is synced. A power cut keeps the synced bytes and any
//! prefix of the rest, which may end within a record. Recovery reads records until the first incomplete one, as RocksDB
//! does. Every write and every sync is a *step*, and a test can inject a power cut or an I/O error at any step. A test
//! can also fill the disk, and free it again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::mark::Mark;
use super::{Batch, Engine, Error, Op, Rows, View};
use crate::engine::keys::{self, KeyRange, Space};

type Spaces = [Arc<BTreeMap<Vec<u8>, Vec<u8>>>; 4];

/// Fault that a test injects at a step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StepFault {
    /// The machine dies; a write of this step may be torn.
    PowerCut,
    /// The write or sync fails, but the machine keeps running.
    Failure,
}

/// How much of the unsynced data survives a power cut.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Surviving {
    Nothing,
    /// A prefix: this many thousandths of the bytes.
    Part(u16),
    /// All but the last byte: the last write is torn.
    AllButTheLastByte,
    Everything,
}

impl Surviving {
    /// The cuts that tests try at every step.
    pub const ALL: [Self; 4] =
        [Self::Nothing, Self::Part(500), Self::AllButTheLastByte, Self::Everything];
}

#[derive(Clone, Debug, Default)]
struct Disk {
    log: Vec<u8>,
    /// Bytes of the log that survive a power cut.
    synced: usize,
    /// Survives a power cut whole, which is the case that could put a sound store in doubt.
    mark: Option<Mark>,
    rows: Spaces,
    /// Keys of entries that were written since the last sync.
    unsynced: BTreeSet<Vec<u8>>,
    /// Writes that [`SilentFault::Delayed`] holds back until the next write.
    delayed: Vec<u8>,
    step: u64,
    fault: Option<(u64, StepFault)>,
    /// A sync failed: its dirty data is lost, and later syncs find nothing to do.
    sync_failed: bool,
    /// Bytes that still fit; `None`: the disk is not full.
    free_bytes: Option<usize>,
    silent_fault: Option<SilentFault>,
    dead: bool,
}

/// Silent fault of a disk or a store that can't be trusted: injected by tests, which have to find it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SilentFault {
    /// A sync reports success without syncing.
    SyncSkipped,
    /// Writes to keys that end in `end` are lost.
    Lost { space: Space, end: u8 },
    /// Writes to keys that end in `end` reach the log before the rest of their batch, not atomically with it.
    NonAtomic { space: Space, end: u8 },
    /// Writes to keys that end in `end` reach the log only after the next write.
    Delayed { space: Space, end: u8 },
}

impl SilentFault {
    /// Returns true if a fault for such keys affects `op`. The store's identity row is exempt: without it the node
    /// would count as a different one.
    fn affects(space: Space, end: u8, op: &Op<'_>) -> bool {
        match op {
            Op::Put { space: found, key, .. } | Op::Delete { space: found, key } => {
                *found == space && key.last() == Some(&end) && key[..] != keys::identity()
            }
            Op::DeleteRange { .. } => false,
        }
    }
}

/// The in-memory engine. Clones share the disk.
#[derive(Clone, Debug, Default)]
pub struct MemEngine {
    disk: Arc<Mutex<Disk>>,
}

impl Disk {
    fn apply(&mut self, op: Op<'_>) {
        match op {
            Op::Put { space, key, value } => {
                self.space(space).insert(key.to_vec(), value.to_vec());
            }
            Op::Delete { space, key } => {
                self.space(space).remove(key);
            }
            Op::DeleteRange { space, from, to } => {
                self.space(space).retain(|key, _| key.as_slice() < from || key.as_slice() >= to);
            }
        }
    }

    fn space(&mut self, space: Space) -> &mut BTreeMap<Vec<u8>, Vec<u8>> {
        Arc::make_mut(&mut self.rows[usize::from(space.number())])
    }

    /// Writes the batch to the log, as far as there is room.
    fn log_batch(&mut self, batch: &Batch) -> Result<(), Error> {
        let before = self.log.len();
        put_batch(batch, self.silent_fault, &mut self.log, &mut self.delayed);
        let Some(free_bytes) = &mut self.free_bytes else { return Ok(()) };
        match free_bytes.checked_sub(self.log.len() - before) {
            Some(left) => *free_bytes = left,
            None => {
                self.log.truncate(before + *free_bytes);
                *free_bytes = 0;
                return Err(Error::Simulated("no space left on the disk"));
            }
        }
        Ok(())
    }

    /// Counts a step, and returns the fault that was injected for it.
    fn begin_step(&mut self) -> Result<Option<StepFault>, Error> {
        if self.dead {
            return Err(Error::Simulated("machine is down"));
        }
        self.step += 1;
        Ok(self.fault.filter(|(step, _)| *step == self.step).map(|(_, fault)| fault))
    }
}

fn put_part(part: &[u8], out: &mut Vec<u8>) {
    let len = u32::try_from(part.len()).expect("a key or value is under 4 GiB");
    out.extend_from_slice(&len.to_be_bytes());
    out.extend_from_slice(part);
}

/// `len:4 crc:4 ops`, each op `kind:1 space:1 len:4 bytes len:4 bytes`.
fn put_record<'a>(ops: impl Iterator<Item = Op<'a>>, log: &mut Vec<u8>) {
    let mut body = Vec::new();
    for op in ops {
        let (kind, space, first, second) = match op {
            Op::Put { space, key, value } => (0, space, key, value),
            Op::Delete { space, key } => (1, space, key, &[][..]),
            Op::DeleteRange { space, from, to } => (2, space, from, to),
        };
        body.extend_from_slice(&[kind, space.number()]);
        put_part(first, &mut body);
        put_part(second, &mut body);
    }
    let len = u32::try_from(body.len()).expect("a batch is under 4 GiB");
    log.extend_from_slice(&len.to_be_bytes());
    log.extend_from_slice(&crc32fast::hash(&body).to_be_bytes());
    log.extend_from_slice(&body);
}

/// Appends the batch to the log, distorted by `silent_fault`.
fn put_batch(
    batch: &Batch,
    silent_fault: Option<SilentFault>,
    log: &mut Vec<u8>,
    delayed: &mut Vec<u8>,
) {
    match silent_fault {
        None | Some(SilentFault::SyncSkipped) => put_record(batch.ops(), log),
        Some(SilentFault::Lost { space, end }) => {
            put_record(batch.ops().filter(|op| !SilentFault::affects(space, end, op)), log);
        }
        Some(SilentFault::NonAtomic { space, end }) => {
            put_record(batch.ops().filter(|op| SilentFault::affects(space, end, op)), log);
            put_record(batch.ops().filter(|op| !SilentFault::affects(space, end, op)), log);
        }
        Some(SilentFault::Delayed { space, end }) => {
            if batch.ops().any(|op| !SilentFault::affects(space, end, &op)) {
                put_record(batch.ops().filter(|op| !SilentFault::affects(space, end, op)), log);
                log.append(delayed);
            }
            if batch.ops().any(|op| SilentFault::affects(space, end, &op)) {
                put_record(batch.ops().filter(|op| SilentFault::affects(space, end, op)), delayed);
            }
        }
    }
}

fn take<'a>(bytes: &mut &'a [u8], len: usize) -> Option<&'a [u8]> {
    let (head, rest) = bytes.split_at_checked(len)?;
    *bytes = rest;
    Some(head)
}

fn take_len(bytes: &mut &[u8]) -> Option<usize> {
    let len = take(bytes, 4)?;
    usize::try_from(u32::from_be_bytes(len.try_into().ok()?)).ok()
}

/// Returns the body of the next record, if it is complete.
fn take_record<'a>(log: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = take_len(log)?;
    let crc = take(log, 4)?;
    let body = take(log, len)?;
    (crc32fast::hash(body).to_be_bytes() == crc).then_some(body)
}

fn take_op<'a>(body: &mut &'a [u8]) -> Option<Op<'a>> {
    let head = take(body, 2)?;
    let space = *Space::ALL.get(usize::from(head[1]))?;
    let len = take_len(body)?;
    let first = take(body, len)?;
    let len = take_len(body)?;
    let second = take(body, len)?;
    Some(match head[0] {
        0 => Op::Put { space, key: first, value: second },
        1 => Op::Delete { space, key: first },
        _ => Op::DeleteRange { space, from: first, to: second },
    })
}

impl MemEngine {
    pub fn new() -> Self {
        Self::default()
    }

    fn disk(&self) -> MutexGuard<'_, Disk> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Steps taken so far.
    pub fn step(&self) -> u64 {
        self.disk().step
    }

    /// Injects `fault` at the step with this number. The first step is 1.
    pub fn inject(&self, step: u64, fault: StepFault) {
        self.disk().fault = Some((step, fault));
    }

    /// Limits the free space on the disk. `None` removes the limit.
    pub fn set_free_bytes(&self, bytes: Option<usize>) {
        self.disk().free_bytes = bytes;
    }

    /// Sets the silent fault that the disk has from now on.
    pub fn set_silent_fault(&self, silent_fault: Option<SilentFault>) {
        self.disk().silent_fault = silent_fault;
    }

    /// Returns true if the log has this very entry, and it would survive a power cut.
    pub fn has_durably(&self, key: &[u8], entry: &[u8]) -> bool {
        let disk = self.disk();
        let there = disk.rows[usize::from(Space::Log.number())].get(key);
        there.is_some_and(|there| there == entry) && !disk.unsynced.contains(key)
    }

    /// Crashes the machine now.
    pub fn kill(&self) {
        self.disk().dead = true;
    }

    /// Returns an independent copy of the disk.
    pub fn copy(&self) -> Self {
        let disk = self.disk().clone();
        Self { disk: Arc::new(Mutex::new(disk)) }
    }

    /// Returns true if the machine is down.
    pub fn is_dead(&self) -> bool {
        self.disk().dead
    }

    /// Returns the disk as a restart would find it if the machine lost power now.
    pub fn after_power_cut(&self, surviving: Surviving) -> Self {
        let old = self.disk();
        let unsynced = old.log.len() - old.synced;
        let keep = old.synced
            + match surviving {
                Surviving::Nothing => 0,
                Surviving::Part(thousandths) => unsynced * usize::from(thousandths) / 1000,
                Surviving::AllButTheLastByte => unsynced.saturating_sub(1),
                Surviving::Everything => unsynced,
            };
        let mut new = Disk::default();
        let (mut rest, mut intact) = (&old.log[..keep], 0);
        while let Some(mut body) = take_record(&mut rest) {
            while let Some(op) = take_op(&mut body) {
                new.apply(op);
            }
            intact = keep - rest.len();
        }
        new.log = old.log[..intact].to_vec();
        new.synced = new.log.len();
        new.mark = old.mark;
        (new.silent_fault, new.free_bytes) = (old.silent_fault, old.free_bytes);
        Self { disk: Arc::new(Mutex::new(new)) }
    }

    /// Returns the disk without the writes after an earlier [`Engine::sequence`], synced or not. The mark stays.
    pub fn without_writes_after(&self, sequence: u64) -> Self {
        let shortened = self.copy();
        {
            let mut disk = shortened.disk();
            disk.log.truncate(usize::try_from(sequence).unwrap_or(usize::MAX));
            disk.synced = disk.log.len();
        }
        shortened.after_power_cut(Surviving::Everything)
    }

    /// Overwrites a value in place, as a fault of the disk or of our own code would.
    pub fn corrupt(&self, space: Space, key: &[u8], change: impl FnOnce(&mut Vec<u8>)) {
        if let Some(value) = self.disk().space(space).get_mut(key) {
            change(value);
        }
    }
}

fn range_of<'a>(
    rows: &'a BTreeMap<Vec<u8>, Vec<u8>>,
    range: &KeyRange,
) -> impl Iterator<Item = (&'a Vec<u8>, &'a Vec<u8>)> {
    // An empty or inverted range has no rows; the map would panic on it.
    let to = range.to.clone().max(range.from.clone());
    rows.range::<Vec<u8>, _>((Bound::Included(range.from.clone()), Bound::Excluded(to)))
}

impl Engine for MemEngine {
    fn write(&self, batch: &Batch) -> Result<(), Error> {
        let mut disk = self.disk();
        match disk.begin_step()? {
            None => {}
            Some(StepFault::Failure) => return Err(Error::Simulated("write failure")),
            Some(StepFault::PowerCut) => {
                disk.dead = true;
                disk.log_batch(batch)?;
                return Err(Error::Simulated("power cut"));
            }
        }
        disk.log_batch(batch)?;
        for op in batch.ops() {
            disk.apply(op);
            if let Op::Put { space: Space::Log, key, .. } = op {
                disk.unsynced.insert(key.to_vec());
            }
        }
        Ok(())
    }

    fn sync(&self) -> Result<(), Error> {
        let mut disk = self.disk();
        match disk.begin_step()? {
            None if disk.silent_fault == Some(SilentFault::SyncSkipped) || disk.sync_failed => {}
            None => {
                disk.synced = disk.log.len();
                disk.unsynced.clear();
            }
            Some(StepFault::Failure) => {
                disk.sync_failed = true;
                return Err(Error::Simulated("sync failure"));
            }
            Some(StepFault::PowerCut) => {
                disk.dead = true;
                return Err(Error::Simulated("power cut"));
            }
        }
        Ok(())
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.disk().rows[usize::from(space.number())].get(key).cloned())
    }

    fn scan(
        &self,
        space: Space,
        range: &KeyRange,
        visit: &mut super::Visit<'_>,
    ) -> Result<(), Error> {
        let rows = Arc::clone(&self.disk().rows[usize::from(space.number())]);
        for (key, value) in range_of(&rows, range) {
            if visit(key, value).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn view(&self) -> Result<Box<dyn View>, Error> {
        Ok(Box::new(MemView { rows: self.disk().rows.clone() }))
    }

    fn sequence(&self) -> u64 {
        self.disk().log.len() as u64
    }

    fn mark(&self) -> Option<Mark> {
        self.disk().mark
    }

    fn write_mark(&self, mark: Mark) -> Result<(), Error> {
        let mut disk = self.disk();
        // A disk that only pretends to sync loses the mark together with the log.
        if disk.silent_fault != Some(SilentFault::SyncSkipped) && !disk.sync_failed {
            disk.mark = Some(mark);
        }
        Ok(())
    }

    fn checkpoint(&self, _: &Path) -> Result<(), Error> {
        Err(Error::Simulated("disk has no directories"))
    }
}

#[derive(Debug)]
struct MemView {
    rows: Spaces,
}

impl View for MemView {
    fn get(&mut self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.rows[usize::from(space.number())].get(key).cloned())
    }

    fn rows(&mut self, space: Space, range: &KeyRange, bytes_max: usize) -> Result<Rows, Error> {
        let mut found = Rows::default();
        let mut bytes = 0;
        for (key, value) in range_of(&self.rows[usize::from(space.number())], range) {
            if bytes >= bytes_max && !found.rows.is_empty() {
                found.next = Some(key.clone());
                break;
            }
            bytes += key.len() + value.len();
            found.rows.push((key.clone(), value.clone()));
        }
        Ok(found)
    }
}
