//! The storage of one node: opened once, it hands out the groups.
//!
//! Owns: the engine, the threads that sync, flush and keep the mark, and the rows of the whole store. Must not:
//! know Raft's configuration or the network.

#[cfg(feature = "rocksdb")]
mod directory;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use rand::Rng as _;
use rowlock_proto::ids::{NodeId, ReplicaId};
use rowlock_proto::shard::ShardId;
use rowlock_proto::version::ClusterVersion;
use tokio::sync::watch;

use crate::engine::doubt::Doubt;
use crate::engine::fault::{Disk, Fault};
use crate::engine::keys::{self, KeyRange, NodeRow, Space};
use crate::engine::mark::{Marking, Upkeep};
use crate::engine::reserve::{self, Reserve};
use crate::engine::{self, Batch, Engine, OPEN_FILES_MAX, checksum};
use crate::feed::Retention;
use crate::feed::audit::ChangeBytes;
use crate::log::history::Committed;
use crate::log::log_writer::{LogWriter, Rounds, Totals};
use crate::log::{GroupLog, Pins};
use crate::raft::runtime::Random;
use crate::raft::types::Incarnation;
use crate::snapshot::{self, Snapshot};
use crate::state::group;
use crate::state::handle::StateHandle;
use crate::state::pressure::{CacheLimits, Floors, Pressure};
use crate::state::write_behind::WriteBehind;
use crate::state_machine::StateMachine;

/// Version of the identity row.
const VERSION: u8 = 2;
/// Version without an incarnation. Such a row is not upgraded: its groups' memberships have no incarnations either.
const VERSION_LEGACY: u8 = 1;
const NODE_ROW_VERSION: u8 = 1;
/// Smallest random id for a replica that joins later. Such ids are far above those of founding members, and still exact
/// as a 64-bit float.
const RANDOM_ID_MIN: u64 = 1 << 52;

/// Owner of a store, written when it is created. Cluster and node are compared at every later opening; the replicas are
/// read from the store, since they change. A wiped store has the same identity, but another [`Incarnation`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Identity {
    pub cluster: [u8; 16],
    pub node: NodeId,
    /// Replica of each shard on this node; at the first opening, the replicas that begin here.
    pub replicas: BTreeMap<ShardId, ReplicaId>,
}

/// Configuration for opening a store.
#[derive(Clone, Debug)]
pub struct Config {
    pub dir: PathBuf,
    pub identity: Identity,
    pub tuning: Tuning,
}

/// Settings that may differ from one opening to the next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tuning {
    /// Time that a sync waits for others to join its first waiter.
    pub sync_delay_us: u64,
    /// Time after which a change of the state is flushed; up to five times as long while a load is spread over many
    /// records. `None`: only the caller flushes.
    pub flush_interval_ms: Option<u64>,
    pub feed: Retention,
    /// Encoding of the changes that the audit chains hash.
    pub change_bytes: ChangeBytes,
    /// Memory limit for one group's seats and bookings. Events with holds are never evicted, and may exceed it.
    pub event_cache_bytes: u64,
    /// Memory limit for one group's users, and for the other rows that are read on demand. Changed rows stay until they
    /// are flushed, and may exceed it.
    pub user_cache_bytes: u64,
    pub cache_floors: Floors,
    pub engine_memory: engine::Memory,
    /// Halts a group that breaks an invariant, or uses a row that a command did not declare. For simulations and tests:
    /// the cost grows with an event's seats.
    pub checked: bool,
    /// Files that the engine may keep open.
    pub open_files_max: u32,
    /// Newest cluster version that is opened, received and applied. Simulations lower it to act as an earlier program.
    pub version_max: ClusterVersion,
    /// Disk space to keep in reserve. `None`: the store keeps none, and its disk always counts as having room.
    pub reserve: Option<reserve::Limits>,
    pub marking: Marking,
    pub inventory: rowlock_core::Config,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            sync_delay_us: 0,
            flush_interval_ms: Some(1_000),
            feed: Retention::default(),
            change_bytes: ChangeBytes::default(),
            event_cache_bytes: 1 << 30,
            user_cache_bytes: 64 << 20,
            cache_floors: Floors::default(),
            engine_memory: engine::Memory::default(),
            checked: false,
            open_files_max: OPEN_FILES_MAX,
            version_max: ClusterVersion::NEWEST,
            reserve: None,
            marking: Marking::Off,
            inventory: rowlock_core::Config::default(),
        }
    }
}

/// Reason why a store or a group can't be opened.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("create the data directory")]
    Dir(#[source] std::io::Error),
    #[error("open the storage engine")]
    Engine(#[source] engine::Error),
    /// The store may lack writes that it acknowledged: nothing was changed.
    #[error(transparent)]
    InDoubt(#[from] Doubt),
    #[error("free disk space to open the store")]
    Reserve(#[source] std::io::Error),
    #[error("start a thread")]
    Thread(#[source] std::io::Error),
    #[error(transparent)]
    Fault(#[from] Fault),
    #[error("cannot read the store's identity record")]
    Checksum(#[from] checksum::Error),
    #[error("the store's identity record is truncated")]
    Short,
    /// The data directory belongs to another cluster or node: nothing was changed.
    #[error(
        "the data directory belongs to another node or cluster: its store is that of node {} in cluster {:032x}, not of \
         node {} in cluster {:032x}. Mount the right volume. If this node's own store is lost, move that one away, and \
         start the node again",
        .found.node,
        u128::from_be_bytes(.found.cluster),
        .expected.node,
        u128::from_be_bytes(.expected.cluster)
    )]
    Foreign { expected: Box<Identity>, found: Box<Identity> },
    #[error("shard {0} has no replica {1} here")]
    NoReplica(ShardId, ReplicaId),
    #[error("shard {0} is open already")]
    AlreadyOpen(ShardId),
    #[error("the replica of shard {0} is still in use")]
    InUse(ShardId),
}

impl From<engine::Error> for Error {
    fn from(error: engine::Error) -> Self {
        if let engine::Error::InDoubt(doubt) = error {
            Self::InDoubt(doubt)
        } else {
            Self::Engine(error)
        }
    }
}

#[cfg(feature = "rocksdb")]
impl From<reserve::monitor::Error> for Error {
    fn from(error: reserve::monitor::Error) -> Self {
        match error {
            reserve::monitor::Error::Engine(error) => error.into(),
            reserve::monitor::Error::Reserve(error) => Self::Reserve(error),
            reserve::monitor::Error::Thread(error) => Self::Thread(error),
        }
    }
}

impl Error {
    /// Returns true if stored data is wrong or missing.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Engine(error) => error.is_damage(),
            Self::Fault(fault) => fault.is_damage(),
            Self::Checksum(error) => !matches!(error, checksum::Error::Version(_)),
            Self::Short | Self::InDoubt(_) => true,
            _ => false,
        }
    }

    /// Returns the evidence, if the store is in doubt.
    pub fn doubt(&self) -> Option<&Doubt> {
        match self {
            Self::InDoubt(doubt) => Some(doubt),
            Self::Fault(fault) => fault.doubt(),
            _ => None,
        }
    }
}

/// Returns true if the id belongs to a founding replica of its shard. Such an id is computed, not random.
pub const fn is_founder(replica: ReplicaId) -> bool {
    replica.0 < RANDOM_ID_MIN
}

/// Returns a random number from the source that the store draws its own ids from.
pub fn random_id() -> u64 {
    Random.next_u64()
}

/// An opened group: the parts for `Raft::new` and the node's services.
#[derive(Debug)]
pub struct Group {
    pub log: GroupLog,
    pub machine: StateMachine,
    pub state: StateHandle,
}

impl Group {
    fn of(group: Arc<group::Group>) -> Self {
        let log = group.log.clone();
        let machine = StateMachine::new(Arc::clone(&group));
        Self { log, machine, state: StateHandle::new(group) }
    }

    /// Replaces the state of a halted replica by one that it has received, and returns the parts for a new Raft. The
    /// old Raft must have stopped.
    pub async fn rebuild(state: &StateHandle, snapshot: Snapshot) -> Result<Self, snapshot::Error> {
        snapshot::rebuild(&state.group, snapshot).await?;
        Ok(Self::of(Arc::clone(&state.group)))
    }
}

/// An open store.
#[derive(Debug)]
pub struct Store {
    identity: Mutex<Identity>,
    incarnation: Incarnation,
    tuning: Tuning,
    pins: Arc<Pins>,
    pressure: Arc<Pressure>,
    disk: Disk,
    // Stopped and dropped in this order: state is flushed, then the last sync covers it.
    write_behind: Mutex<WriteBehind>,
    log_writer: LogWriter,
    _mark_upkeep: Option<Upkeep>,
    reserve: Option<Reserve>,
    opened: Mutex<BTreeMap<ShardId, Opened>>,
}

#[derive(Debug)]
enum Opened {
    /// The map is not locked meanwhile, so other groups can be opened.
    Opening,
    Open(Weak<group::Group>),
}

fn encode(identity: &Identity, out: &mut Vec<u8>) {
    out.extend_from_slice(&identity.cluster);
    out.extend_from_slice(&identity.node.0.to_be_bytes());
    for (shard, replica) in &identity.replicas {
        out.extend_from_slice(&shard.0.to_be_bytes());
        out.extend_from_slice(&replica.0.to_be_bytes());
    }
}

fn decode(body: &[u8]) -> Result<Identity, Error> {
    let (cluster, rest) = body.split_first_chunk::<16>().ok_or(Error::Short)?;
    let (node, mut rest) = rest.split_first_chunk::<8>().ok_or(Error::Short)?;
    let mut replicas = BTreeMap::new();
    while !rest.is_empty() {
        let (shard, tail) = rest.split_first_chunk::<4>().ok_or(Error::Short)?;
        let (replica, tail) = tail.split_first_chunk::<8>().ok_or(Error::Short)?;
        replicas
            .insert(ShardId(u32::from_be_bytes(*shard)), ReplicaId(u64::from_be_bytes(*replica)));
        rest = tail;
    }
    Ok(Identity { cluster: *cluster, node: NodeId(u64::from_be_bytes(*node)), replicas })
}

fn read(stored: &[u8]) -> Result<(Incarnation, Identity), Error> {
    match checksum::verify(VERSION, stored) {
        Ok(body) => {
            let (incarnation, rest) = body.split_first_chunk::<8>().ok_or(Error::Short)?;
            Ok((Incarnation(u64::from_be_bytes(*incarnation)), decode(rest)?))
        }
        Err(checksum::Error::Version(VERSION_LEGACY)) => {
            Ok((Incarnation::LEGACY, decode(checksum::verify(VERSION_LEGACY, stored)?)?))
        }
        Err(error) => Err(error.into()),
    }
}

fn put(incarnation: Incarnation, identity: &Identity, batch: &mut Batch) {
    batch.put_with(Space::Meta, &keys::identity(), |out| {
        checksum::wrap(VERSION, out, |out| {
            out.extend_from_slice(&incarnation.0.to_be_bytes());
            encode(identity, out);
        });
    });
}

/// Writes the identity if there is none, and otherwise compares it. A new incarnation is synced before it is returned.
fn write_or_check_identity(
    disk: &Disk,
    expected: &Identity,
) -> Result<(Incarnation, Identity), Error> {
    let stored = disk.get(Space::Meta, &keys::identity())?;
    let found = stored.map(|stored| read_own_identity(&stored, expected)).transpose()?;
    if let Some(mark) = disk.engine().mark() {
        let incarnation = found.as_ref().map(|(incarnation, _)| incarnation.0);
        mark.check(incarnation, disk.synced_sequence())?;
    }
    if let Some(found) = found {
        return Ok(found);
    }

    let incarnation = Incarnation(Random.next_u64().max(Incarnation::LEGACY.0 + 1));
    let mut batch = Batch::default();
    put(incarnation, expected, &mut batch);
    disk.write("write the identity", &batch)?;
    disk.sync()?;
    Ok((incarnation, expected.clone()))
}

/// Decodes the identity row, and refuses that of another node or cluster.
fn read_own_identity(stored: &[u8], expected: &Identity) -> Result<(Incarnation, Identity), Error> {
    let (incarnation, found) = read(stored)?;
    if (found.cluster, found.node) == (expected.cluster, expected.node) {
        return Ok((incarnation, found));
    }
    Err(Error::Foreign { expected: Box::new(expected.clone()), found: Box::new(found) })
}

/// A directory needs RocksDB, which the test kit lacks. These methods fail, and so spare callers conditional compilation of
/// their own.
#[cfg(not(feature = "rocksdb"))]
impl Store {
    fn unsupported<T>() -> Result<T, Error> {
        Err(Error::Dir(std::io::Error::other("this build lacks the feature `rocksdb`")))
    }

    pub fn open(_: Config) -> Result<Self, Error> {
        Self::unsupported()
    }

    pub fn check(_: &Config) -> Result<Option<Incarnation>, Error> {
        Self::unsupported()
    }

    pub fn check_copy(_: &Config, _: &std::path::Path) -> Result<(), Error> {
        Self::unsupported()
    }

    pub fn copy_shard(&self, _: ShardId, _: &std::path::Path) -> Result<(), Error> {
        Self::unsupported()
    }
}

impl Store {
    /// Opens the store on any engine.
    pub fn open_on(
        engine: Arc<dyn Engine>,
        identity: Identity,
        tuning: Tuning,
    ) -> Result<Self, Error> {
        let delay = Duration::from_micros(tuning.sync_delay_us);
        Self::with(engine, identity, tuning, |disk| {
            LogWriter::start(disk, delay).map_err(Error::Thread)
        })
    }

    /// Opens the store in manual mode, without threads: the caller drives the log writer's rounds, and flushes.
    pub fn open_manual(
        engine: Arc<dyn Engine>,
        identity: Identity,
        tuning: Tuning,
    ) -> Result<(Self, Rounds), Error> {
        let tuning = Tuning { flush_interval_ms: None, ..tuning };
        let store = Self::with(engine, identity, tuning, |disk| Ok(LogWriter::manual(disk)))?;
        let rounds = store.log_writer.rounds();
        Ok((store, rounds))
    }

    fn with(
        engine: Arc<dyn Engine>,
        identity: Identity,
        tuning: Tuning,
        log_writer: impl FnOnce(Disk) -> Result<LogWriter, Error>,
    ) -> Result<Self, Error> {
        let disk = Disk::new(engine);
        let (incarnation, identity) = write_or_check_identity(&disk, &identity)?;
        let disk = disk.with_mark(identity.node, incarnation.0)?;

        let has_mark_file = tuning.marking != Marking::Off;
        let mark_upkeep = has_mark_file
            .then(|| Upkeep::start(disk.clone()))
            .transpose()
            .map_err(Error::Thread)?;
        let log_writer = log_writer(disk.clone())?;
        let interval = tuning.flush_interval_ms.map(Duration::from_millis);
        let write_behind = WriteBehind::start(interval).map_err(Error::Thread)?;

        Ok(Self {
            identity: Mutex::new(identity),
            incarnation,
            tuning,
            pins: Arc::default(),
            pressure: Arc::default(),
            disk,
            write_behind: Mutex::new(write_behind),
            log_writer,
            _mark_upkeep: mark_upkeep,
            reserve: None,
            opened: Mutex::default(),
        })
    }

    /// Opens a group: reads its log and its state. Once for each shard.
    pub fn group(&self, shard: ShardId, replica: ReplicaId) -> Result<Group, Error> {
        if self.lock_identity().replicas.get(&shard) != Some(&replica) {
            return Err(Error::NoReplica(shard, replica));
        }
        match self.opened().entry(shard) {
            Entry::Vacant(vacant) => {
                vacant.insert(Opened::Opening);
            }
            Entry::Occupied(_) => return Err(Error::AlreadyOpen(shard)),
        }

        let write_behind = || self.write_behind.lock().unwrap_or_else(PoisonError::into_inner);
        let waker = write_behind().waker();
        let node = self.lock_identity().node;
        let group = group::Group::open(group::Parts {
            id: shard,
            node,
            disk: self.disk.clone(),
            syncer: self.log_writer.syncer(),
            pins: self.pins(),
            config: self.tuning.inventory,
            retention: self.tuning.feed,
            change_bytes: self.tuning.change_bytes,
            cache_limits: CacheLimits {
                event_bytes: self.tuning.event_cache_bytes,
                user_bytes: self.tuning.user_cache_bytes,
                floors: self.tuning.cache_floors,
                pressure: Arc::clone(&self.pressure),
            },
            checked: self.tuning.checked,
            version_max: self.tuning.version_max,
            waker,
        })?;

        write_behind().add(&group);
        self.opened().insert(shard, Opened::Open(Arc::downgrade(&group)));
        Ok(Group::of(group))
    }

    /// Opens all groups of this node, as many at a time as there are processors, since each reads all its events.
    pub fn groups(&self) -> Result<BTreeMap<ShardId, Group>, Error> {
        let unopened = Mutex::new(self.identity().replicas.into_iter());
        let next = || unopened.lock().unwrap_or_else(PoisonError::into_inner).next();
        let open = || {
            let groups = std::iter::from_fn(next);
            let groups = groups.map(|(shard, replica)| Ok((shard, self.group(shard, replica)?)));
            groups.collect::<Result<Vec<_>, Error>>()
        };

        if self.log_writer.syncer().is_manual() {
            return Ok(open()?.into_iter().collect());
        }

        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        std::thread::scope(|scope| {
            let threads: Vec<_> = (0..processors).map(|_| scope.spawn(open)).collect();
            let mut opened = BTreeMap::new();
            for thread in threads {
                let groups = thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
                opened.extend(groups?);
            }
            Ok(opened)
        })
    }

    /// Adds a replica of the shard, with an id that no replica ever had. If there is one already, returns its id.
    pub fn add_replica(&self, shard: ShardId) -> Result<ReplicaId, Error> {
        let mut identity = self.lock_identity();
        if let Some(&replica) = identity.replicas.get(&shard) {
            return Ok(replica);
        }

        let replica = ReplicaId((Random.next_u64() & (RANDOM_ID_MIN - 1)) | RANDOM_ID_MIN);
        let mut next = identity.clone();
        next.replicas.insert(shard, replica);

        let mut batch = Batch::default();
        put(self.incarnation, &next, &mut batch);
        self.disk.write("add a replica", &batch)?;
        // Sync before the id is returned: otherwise the replica would get another id after a power cut.
        self.disk.sync()?;

        *identity = next;
        Ok(replica)
    }

    /// Deletes a replica and all its data. Fails if it is still in use.
    pub fn delete_replica(&self, shard: ShardId) -> Result<(), Error> {
        let mut identity = self.lock_identity();
        let mut opened = self.opened();
        match opened.get(&shard) {
            Some(Opened::Opening) => return Err(Error::InUse(shard)),
            Some(Opened::Open(group)) if group.strong_count() > 0 => {
                return Err(Error::InUse(shard));
            }
            Some(Opened::Open(_)) | None => {}
        }

        let mut next = identity.clone();
        if next.replicas.remove(&shard).is_none() {
            return Ok(());
        }

        // One batch changes the identity and deletes the rows, so a crash can't leave a replica that has lost its log
        // and its vote.
        let mut batch = Batch::default();
        put(self.incarnation, &next, &mut batch);
        let all = KeyRange::prefix(&shard.0.to_be_bytes());
        Space::ALL.into_iter().for_each(|space| batch.delete_range(space, &all));
        self.disk.write("delete a replica", &batch)?;
        self.disk.sync()?;

        opened.remove(&shard);
        *identity = next;
        Ok(())
    }

    fn lock_identity(&self) -> MutexGuard<'_, Identity> {
        self.identity.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn opened(&self) -> MutexGuard<'_, BTreeMap<ShardId, Opened>> {
        self.opened.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn identity(&self) -> Identity {
        self.lock_identity().clone()
    }

    /// Returns the incarnation generated when this store was created; for older stores, [`Incarnation::LEGACY`].
    pub const fn incarnation(&self) -> Incarnation {
        self.incarnation
    }

    /// Reports a fault once this node must stop: then end the process, and answer nobody.
    pub fn faults(&self) -> watch::Receiver<Option<Fault>> {
        self.disk.faults()
    }

    /// Stops the store because another node has evidence of lost writes or a forked log. Every later write fails.
    pub fn put_in_doubt(&self, doubt: Doubt) {
        self.disk.put_in_doubt(doubt);
    }

    /// Returns [`Engine::sequence`], as far as it is durable.
    pub fn synced_sequence(&self) -> u64 {
        self.disk.synced_sequence()
    }

    /// Returns what each open replica knows to be committed, in the order of its log.
    pub fn histories(&self) -> BTreeMap<ShardId, Vec<Committed>> {
        let history = |(&shard, opened): (&ShardId, &Opened)| match opened {
            Opened::Open(group) => Some((shard, group.upgrade()?.log.history())),
            Opened::Opening => None,
        };
        self.opened().iter().filter_map(history).collect()
    }

    pub fn read_row(&self, row: NodeRow) -> Result<Option<Vec<u8>>, Fault> {
        let Some(stored) = self.disk.get(Space::Meta, &row.key())? else { return Ok(None) };
        let body = checksum::verify(NODE_ROW_VERSION, &stored)
            .map_err(|error| self.disk.raise_damage("read a row of the node", error))?;
        Ok(Some(body.to_vec()))
    }

    /// Writes a row without waiting for the disk. It becomes durable no later than any entry or vote that follows it.
    pub fn write_row(&self, row: NodeRow, body: &[u8]) -> Result<(), Fault> {
        let mut batch = Batch::default();
        batch.put_with(Space::Meta, &row.key(), |out| {
            checksum::wrap(NODE_ROW_VERSION, out, |out| out.extend_from_slice(body));
        });
        self.disk.write_later(&batch)
    }

    /// Copies the whole store to `dir`, which must not exist yet. A failure does not stop the store.
    pub fn checkpoint(&self, dir: &std::path::Path) -> Result<(), engine::Error> {
        // A store that can't write any more is still worth saving.
        self.disk.write_queued().ok();
        self.engine().checkpoint(dir)
    }

    /// Blocks until all that was written is durable.
    pub fn sync(&self) -> Result<(), Fault> {
        self.disk.sync()
    }

    /// Returns the pins that keep log entries for archives.
    pub fn pins(&self) -> Arc<Pins> {
        Arc::clone(&self.pins)
    }

    /// Returns the figures by which the caches of all groups share the node's memory.
    pub fn pressure(&self) -> &Pressure {
        &self.pressure
    }

    pub fn sync_totals(&self) -> Totals {
        self.log_writer.syncer().totals()
    }

    /// Writes a batch that changes nothing, and waits for its sync: this measures a disk that has nothing else to do.
    pub async fn probe_sync(&self) -> Result<(), Fault> {
        self.disk.write("probe the disk", &Batch::default())?;
        self.log_writer.syncer().barrier().await
    }

    /// Returns the space on the store's disk. Never waits for the disk.
    pub fn disk_usage(&self) -> reserve::Usage {
        self.reserve.as_ref().map(Reserve::usage).unwrap_or_default()
    }

    /// Calls `observe` with the duration of each sync of the log.
    pub fn on_sync(&self, observe: impl Fn(Duration) + Send + Sync + 'static) {
        self.log_writer.syncer().on_sync(observe);
    }

    pub fn engine(&self) -> &dyn Engine {
        self.disk.engine()
    }

    /// Writes all state and syncs it, so that the next opening has nothing to replay. Stop the
    /// groups first. The engine closes when the last group's handle is gone.
    pub fn close(&self) -> Result<(), Fault> {
        let mut write_behind = self.write_behind.lock().unwrap_or_else(PoisonError::into_inner);
        write_behind.stop();
        for group in write_behind.groups() {
            group.flush()?;
            group.save_unapplied()?;
        }

        self.disk.sync()?;
        self.disk.secure_mark()?;

        if self.has_writes_only_in_memory() {
            let cause = std::io::Error::from(std::io::ErrorKind::StorageFull);
            return Err(self.disk.raise("save a lost write-ahead log", cause));
        }
        Ok(())
    }

    /// Returns true if closing the store would lose synced writes, since their log is lost and waits for room.
    pub fn has_writes_only_in_memory(&self) -> bool {
        self.engine().lost_log().is_some_and(|lost| !lost.is_copied)
    }
}
