//! RocksDB as the storage engine: one database per node, shared by all groups.

use std::fmt;
use std::fs::OpenOptions;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use nix::fcntl::OFlag;
use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, BottommostLevelCompaction, Cache, ColumnFamily,
    ColumnFamilyDescriptor, CompactOptions, DB, DBCompressionType, DBRawIterator, DBRecoveryMode,
    Env, Options, ReadOptions, WriteBatch,
};

use super::mark::keeper::Keeper;
use super::mark::logs::Room;
use super::mark::{LostLog, Mark};
use super::{Batch, Engine, Error, Memory, OPEN_FILES_MAX, Op, Pace, Rows, View, scrub, wal};
use crate::engine::keys::{KeyRange, Space};

/// Total size of write-ahead logs at which RocksDB flushes the idle column families. Otherwise one vote that is never
/// written again would pin every log file after it.
const WAL_BYTES_MAX: u64 = 64 << 20;
/// A flush that is this many times overdue is urgent: memory and the time of a restart grow with the memtables.
const URGENT_FACTOR: u64 = 4;
/// With [`Setup::caller_flushes`], RocksDB flushes by itself only at this many times the usual limits.
const BACKSTOP_FACTOR: u8 = 16;
/// Table files are written at this rate. While that is the bottleneck, RocksDB raises it by 5 % every hundred periods.
const TABLE_BYTES_PER_S_MIN: i64 = 32 << 20;
/// Ratio of the highest rate of RocksDB's auto-tuned limiter to its lowest.
const RATE_RANGE: i64 = 20;
const RATE_PERIOD_US: i64 = 4_000;
/// RocksDB's default: a compaction goes before a flush in one period of ten.
const RATE_FAIRNESS: i32 = 10;
/// Without direct I/O, table files go to the disk in pieces of this size. A sync of the log would otherwise wait behind
/// a whole file. With direct I/O, a piece is what the rate allows in one period, and at most 1 MiB.
const TABLE_BYTES_PER_SYNC: u64 = 256 << 10;
/// Full memtables of a column family at which writes stop. With four or more, RocksDB would delay writes one earlier.
const WRITE_BUFFERS_MAX: i32 = 3;
/// Files in level 0 at which a compaction begins. Each file has rows of all groups, so a compaction rewrites most of
/// the next level, however few files it takes. Most feed rows are deleted before they are compacted.
const LEVEL_0_FILES: i32 = 12;
/// Size up to which the state has one level below level 0. Each further level rewrites a row up to ten times.
const STATE_BASE_BYTES: u64 = 1 << 30;
/// About one in a hundred reads of an absent row passes a table's filter. Each registration reads absent rows.
const FILTER_BITS_PER_KEY: f64 = 10.0;
/// Most bytes that a `WriteBatch` adds to a key and its value: a tag, the column family and two lengths.
const OP_BYTES_MAX: usize = 12;
const MEMTABLE_BYTES: &str = "rocksdb.cur-size-active-mem-table";
const BACKGROUND_ERRORS: &str = "rocksdb.background-errors";
const OLDEST_NEEDED_LOG: &str = "rocksdb.min-log-number-to-keep";
const KEEP_LOGS: &str = "avoid_flush_during_recovery=true";
/// A memtable remembers where it put the last row of each group, and starts there to search the place of the next.
const HINT_BY_GROUP: &str = "memtable_insert_with_hint_prefix_extractor=fixed:4";
/// Size and alignment of the write that tests for direct I/O.
const PROBE_BYTES: usize = 4096;
const LOG_FILES_KEPT: usize = 4;
/// RocksDB's default.
const LEVELS: usize = 7;
const UPPER_LEVELS: usize = 2;
const LIVE_BYTES: &str = "rocksdb.live-sst-files-size";
/// Turns off preallocation. A new log file would otherwise reserve more than a write buffer of space at its first
/// write, and stall all groups: on tmpfs for up to 100 ms. RocksDB takes this setting only as text.
const NO_PREALLOCATION: &str = "allow_fallocate=false";

/// Recovery mode for a corrupt or torn write-ahead log. Nodes always use the default. The other modes let the fault
/// suite show what each of them loses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Recovery {
    /// Truncates a torn tail and refuses corruption: [`Self::TolerateTail`], after `wal.rs` has ruled out corruption
    /// that RocksDB would mistake for a torn tail.
    #[default]
    Checked,
    /// RocksDB's `kTolerateCorruptedTailRecords`.
    TolerateTail,
    /// RocksDB's `kPointInTimeRecovery`, its default.
    PointInTime,
    /// RocksDB's `kAbsoluteConsistency`.
    Absolute,
}

/// Options of a database.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Setup {
    pub recovery: Recovery,
    /// Size of each column family's memtable. When it is full, it is flushed to a table file and the write-ahead log is
    /// rotated.
    pub write_buffer_bytes: usize,
    /// Size of the block cache for the state and its index. It holds their index and filter blocks too, which grow with
    /// the number of rows and would otherwise all be in memory. Blocks that it lacks come from the kernel's page cache.
    pub block_cache_bytes: usize,
    /// Limit of files that RocksDB keeps open; others are opened when they are read. Without a limit it would keep all
    /// open, and a large database would leave the process no file descriptor for its next log.
    pub open_files_max: u32,
    /// The caller flushes full memtables, when it knows that there is room: a flush on a full disk stops all writes.
    pub caller_flushes: bool,
    /// Opening keeps the write-ahead logs, instead of flushing their content to table files. They must be synced.
    pub keeps_logs: bool,
    /// The engine keeps a mark beside its directory.
    pub has_mark: bool,
}

impl Setup {
    const fn limit_factor(self) -> u8 {
        if self.caller_flushes { BACKSTOP_FACTOR } else { 1 }
    }
}

/// Memtables that should be flushed.
#[derive(Debug)]
pub(crate) struct FlushDue {
    pub(crate) spaces: Vec<Space>,
    pub(crate) bytes: u64,
    pub(crate) is_urgent: bool,
}

impl Default for Setup {
    fn default() -> Self {
        let Memory { block_cache_bytes, write_buffer_bytes } = Memory::default();
        Self {
            recovery: Recovery::default(),
            write_buffer_bytes,
            block_cache_bytes,
            open_files_max: OPEN_FILES_MAX,
            caller_flushes: false,
            keeps_logs: false,
            has_mark: false,
        }
    }
}

/// The database of one node.
pub struct RocksEngine {
    db: Arc<DB>,
    write_buffer_bytes: u64,
    mark: Option<Keeper>,
}

impl fmt::Debug for RocksEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("RocksEngine").field(&self.db.path()).finish()
    }
}

/// Returns true if a file in `dir` can be written with direct I/O. The test file has no name, so a crash leaves nothing
/// behind. Any failure, such as a full disk, counts as no: buffered writes work everywhere.
fn can_write_directly(dir: &Path) -> bool {
    // Direct I/O needs an aligned buffer. An array of twice the size always contains one.
    let zeros = [0_u8; 2 * PROBE_BYTES];
    let start = zeros.as_ptr().addr().wrapping_neg() % PROBE_BYTES;

    let flags = OFlag::O_TMPFILE | OFlag::O_DIRECT;
    let file = OpenOptions::new().write(true).custom_flags(flags.bits()).open(dir);
    file.and_then(|mut file| file.write_all(&zeros[start..start + PROBE_BYTES])).is_ok()
}

fn options(dir: &Path, setup: Setup) -> Result<Options, Error> {
    let Setup { recovery, open_files_max, keeps_logs, .. } = setup;
    let mut options = Options::default();
    options.create_if_missing(true);
    options.create_missing_column_families(true);

    // A write only fills a buffer; the log writer's sync hands it to the kernel and the disk.
    options.set_manual_wal_flush(true);
    options.set_max_total_wal_size(WAL_BYTES_MAX * u64::from(setup.limit_factor()));

    // A torn record at the end of the log was never synced, and is dropped. Corruption is an error: point-in-time
    // recovery, the default, would open with a shorter log, and this replica would vote without entries that it
    // acknowledged. `tests/it/storage/rocks.rs` pins this. Tracking log files in the manifest detects the truncation of
    // an older one.
    options.set_wal_recovery_mode(match recovery {
        Recovery::Checked | Recovery::TolerateTail => DBRecoveryMode::TolerateCorruptedTailRecords,
        Recovery::PointInTime => DBRecoveryMode::PointInTime,
        Recovery::Absolute => DBRecoveryMode::AbsoluteConsistency,
    });
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_paranoid_checks(true);

    options.set_keep_log_file_num(LOG_FILES_KEPT);
    options.set_max_open_files(i32::try_from(open_files_max).unwrap_or(i32::MAX));
    options.set_bytes_per_sync(TABLE_BYTES_PER_SYNC);
    // Most of a buffered flush goes into allocating page cache, for rows that are rarely read again.
    options.set_use_direct_io_for_flush_and_compaction(can_write_directly(dir));

    // Only the raised limits leave the memtables room to grow while a flush is slowed down.
    if setup.caller_flushes {
        let rate_max = TABLE_BYTES_PER_S_MIN * RATE_RANGE;
        options.set_auto_tuned_ratelimiter(rate_max, RATE_PERIOD_US, RATE_FAIRNESS);
        // This is the process's pool for compactions. Flushes keep their priority, since writes may wait for them.
        Env::new()?.lower_thread_pool_cpu_priority();
    }

    if keeps_logs {
        options = options.get_options_from_string(KEEP_LOGS)?;
    }
    Ok(options.get_options_from_string(NO_PREALLOCATION)?)
}

/// Returns the options of tables from which single rows are read. A program without them reads such tables too.
fn point_read_tables(cache_bytes: usize) -> BlockBasedOptions {
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(&Cache::new_lru_cache(cache_bytes));
    tables.set_bloom_filter(FILTER_BITS_PER_KEY, false);
    tables.set_cache_index_and_filter_blocks(true);

    // A table's index and filter are split into partitions of 4 KiB, so that a cache miss does not read all of them.
    tables.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    tables.set_partition_filters(true);
    tables.set_pin_top_level_index_and_filter(true);

    // Every read asks every table of level 0, and their number is bounded.
    tables.set_pin_l0_filter_and_index_blocks_in_cache(true);
    tables
}

/// Returns the options of tables that are read in order. They have a cache of their own, so that a follower or a consumer
/// that catches up does not push the state's blocks out.
fn scanned_tables(cache_bytes: usize) -> BlockBasedOptions {
    let mut tables = BlockBasedOptions::default();
    tables.set_block_cache(&Cache::new_lru_cache(cache_bytes));
    tables
}

fn space_options(
    space: Space,
    write_buffer_bytes: usize,
    point_reads: &BlockBasedOptions,
    scans: &BlockBasedOptions,
) -> Result<Options, Error> {
    let mut options = Options::default();
    match space {
        // Each group appends its rows in the order of their keys.
        Space::Log | Space::Feed => {
            options = options.get_options_from_string(HINT_BY_GROUP)?;
            options.set_block_based_table_factory(scans);
        }
        Space::Meta | Space::State => {
            options.set_block_based_table_factory(point_reads);
            options.set_max_bytes_for_level_base(STATE_BASE_BYTES);
        }
    }

    options.set_write_buffer_size(write_buffer_bytes);
    options.set_max_write_buffer_number(WRITE_BUFFERS_MAX);
    options.set_level_zero_file_num_compaction_trigger(LEVEL_0_FILES);
    options.set_level_zero_slowdown_writes_trigger(4 * LEVEL_0_FILES);
    options.set_level_zero_stop_writes_trigger(6 * LEVEL_0_FILES);

    match space {
        // Log rows are deleted within minutes, and batches are compact already.
        Space::Log => options.set_compression_type(DBCompressionType::None),
        // Under load, most of what is in the upper levels is soon replaced.
        Space::Meta | Space::State | Space::Feed => {
            let mut levels = [DBCompressionType::Lz4; LEVELS];
            levels[..UPPER_LEVELS].fill(DBCompressionType::None);
            options.set_compression_per_level(&levels);

            // RocksDB fills the levels from the bottom, and gives the second entry to the first one in use. In a small
            // store that level has all the data, which would stay uncompressed.
            options.set_bottommost_compression_type(DBCompressionType::Lz4);
        }
    }

    Ok(options)
}

pub(super) fn handle(db: &DB, space: Space) -> &ColumnFamily {
    db.cf_handle(space.name()).expect("every column family is opened with the database")
}

/// Returns the number below which all write-ahead logs are flushed, according to the manifest.
pub(super) fn oldest_needed_log(db: &DB) -> Result<u64, Error> {
    Ok(db.property_int_value(OLDEST_NEEDED_LOG)?.unwrap_or_default())
}

fn bounded(range: &KeyRange) -> ReadOptions {
    let mut options = ReadOptions::default();
    options.set_iterate_upper_bound(range.to.clone());
    options
}

fn read_rows(
    mut cursor: DBRawIterator<'_>,
    range: &KeyRange,
    bytes_max: usize,
) -> Result<Rows, Error> {
    let mut found = Rows::default();
    let mut bytes = 0;
    cursor.seek(&range.from);
    while let Some((key, value)) = cursor.item() {
        if bytes >= bytes_max && !found.rows.is_empty() {
            found.next = Some(key.to_vec());
            break;
        }
        bytes += key.len() + value.len();
        found.rows.push((key.to_vec(), value.to_vec()));
        cursor.next();
    }
    cursor.status()?;
    Ok(found)
}

impl RocksEngine {
    /// Opens the database in `dir`, or creates it.
    pub fn open(dir: &Path) -> Result<Self, Error> {
        Self::open_as(dir, Setup::default())
    }

    /// Opens the database with other settings than nodes use.
    pub fn open_as(dir: &Path, setup: Setup) -> Result<Self, Error> {
        // The check comes first, because RocksDB would mistake some corruption for a torn tail and drop synced writes.
        if setup.recovery == Recovery::Checked {
            wal::check(dir)?;
        }

        let memtable_bytes = setup.write_buffer_bytes * usize::from(setup.limit_factor());
        let mut spaces = Vec::new();
        let point_reads = point_read_tables(setup.block_cache_bytes);
        let scans = scanned_tables(setup.block_cache_bytes / 4);
        for space in Space::ALL {
            let options = space_options(space, memtable_bytes, &point_reads, &scans)?;
            spaces.push(ColumnFamilyDescriptor::new(space.name(), options));
        }

        let options = options(dir, setup)?;
        let db = Arc::new(DB::open_cf_descriptors(&options, dir, spaces)?);
        scrub::check_table_lengths(&db)?;

        let mark = setup.has_mark.then(|| Keeper::new(&db)).transpose()?;
        Ok(Self { db, write_buffer_bytes: setup.write_buffer_bytes as u64, mark })
    }

    fn property(&self, space: Space, name: &str) -> u64 {
        let value = self.db.property_int_value_cf(handle(&self.db, space), name);
        value.ok().flatten().unwrap_or_default()
    }

    /// Returns the size of all table files.
    pub(crate) fn table_bytes(&self) -> u64 {
        Space::ALL.into_iter().map(|space| self.space_bytes(space)).sum()
    }

    /// Returns the flush that RocksDB would start under its usual limits, given the size of the logs that it needs.
    pub(crate) fn flush_due(&self, log_bytes: u64) -> Option<FlushDue> {
        let sizes = Space::ALL.map(|space| (space, self.property(space, MEMTABLE_BYTES)));
        let largest = sizes.iter().map(|&(_, bytes)| bytes).max()?;
        let all = log_bytes >= WAL_BYTES_MAX;
        let (spaces, sizes): (Vec<Space>, Vec<u64>) =
            sizes.into_iter().filter(|&(_, bytes)| all || bytes >= self.write_buffer_bytes).unzip();
        let is_urgent = log_bytes >= WAL_BYTES_MAX * URGENT_FACTOR
            || largest >= self.write_buffer_bytes * URGENT_FACTOR;
        (!spaces.is_empty()).then(|| FlushDue { spaces, bytes: sizes.iter().sum(), is_urgent })
    }

    /// Writes memtables to table files, and waits for that.
    pub(crate) fn flush(&self, spaces: &[Space]) -> Result<(), Error> {
        self.protect_logs();
        let flushed =
            spaces.iter().try_for_each(|&space| self.db.flush_cf(handle(&self.db, space)));
        // This also opens the log that the flush has begun, before a clean-up can delete it.
        self.protect_logs();
        Ok(flushed?)
    }

    /// Lets the copies of lost logs use the store's reserve.
    pub(crate) fn use_reserve(&self, reserve: Box<dyn Room>) {
        if let Some(keeper) = &self.mark {
            keeper.use_reserve(reserve);
        }
    }

    fn protect_logs(&self) {
        if let Some(keeper) = &self.mark {
            keeper.protect_logs(&self.db);
        }
    }

    /// A failed write closes the store, and with it the last handles of deleted logs.
    fn protect_logs_on_error(&self, written: Result<(), rocksdb::Error>) -> Result<(), Error> {
        Ok(written.inspect_err(|_| self.protect_logs())?)
    }

    /// Compacts a column family fully, and returns the size of its files: its long-term size on disk.
    pub fn compacted_bytes(&self, space: Space) -> Result<u64, Error> {
        let family = handle(&self.db, space);
        self.db.flush_cf(family)?;
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::Force);
        // Without automatic compactions, level 0 would fill up and stop writes.
        options.set_exclusive_manual_compaction(false);
        self.db.compact_range_cf_opt(family, None::<&[u8]>, None::<&[u8]>, &options);
        let bytes = self.db.property_int_value_cf(family, LIVE_BYTES)?;
        Ok(bytes.unwrap_or_default())
    }
}

impl Engine for RocksEngine {
    fn write(&self, batch: &Batch) -> Result<(), Error> {
        // The header is no larger than that of an operation. With too little room, the whole batch would be moved.
        let capacity = batch.size() + (batch.ops().count() + 1) * OP_BYTES_MAX;
        let mut writes = WriteBatch::with_capacity_bytes(capacity);
        for op in batch.ops() {
            match op {
                Op::Put { space, key, value } => {
                    writes.put_cf(handle(&self.db, space), key, value);
                }
                Op::Delete { space, key } => writes.delete_cf(handle(&self.db, space), key),
                // An empty range takes a sequence number when it is written, but none when the log is replayed.
                Op::DeleteRange { from, to, .. } if from == to => {}
                Op::DeleteRange { space, from, to } => {
                    writes.delete_range_cf(handle(&self.db, space), from, to);
                }
            }
        }
        self.protect_logs_on_error(self.db.write(writes))
    }

    fn sync(&self) -> Result<(), Error> {
        self.protect_logs_on_error(self.db.flush_wal(true))?;
        if let Some(keeper) = &self.mark {
            keeper.extend_copies(self.db.path());
        }
        Ok(())
    }

    fn get(&self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.db.get_cf(handle(&self.db, space), key)?)
    }

    fn scan(
        &self,
        space: Space,
        range: &KeyRange,
        visit: &mut super::Visit<'_>,
    ) -> Result<(), Error> {
        let mut cursor = self.db.raw_iterator_cf_opt(handle(&self.db, space), bounded(range));
        cursor.seek(&range.from);
        while let Some((key, value)) = cursor.item() {
            if visit(key, value).is_break() {
                return Ok(());
            }
            cursor.next();
        }
        Ok(cursor.status()?)
    }

    fn view(&self) -> Result<Box<dyn View>, Error> {
        Ok(Box::new(RocksView::open(Arc::clone(&self.db))?))
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), Error> {
        self.sync()?;
        Ok(Checkpoint::new(&self.db)?.create_checkpoint(dir)?)
    }

    fn sequence(&self) -> u64 {
        self.db.latest_sequence_number()
    }

    fn write_mark(&self, mark: Mark) -> Result<(), Error> {
        let Some(keeper) = &self.mark else { return Ok(()) };
        keeper.write(self.db.path(), mark).map_err(Error::Mark)
    }

    fn secure_mark(&self) -> Result<(), Error> {
        let Some(keeper) = &self.mark else { return Ok(()) };
        keeper.secure(&self.db)?;

        // An idle store syncs nothing. What it last learnt of commits and of its peers should outlive the process.
        self.protect_logs_on_error(self.db.flush_wal(false))
    }

    fn lost_log(&self) -> Option<LostLog> {
        self.mark.as_ref()?.lost_log()
    }

    fn check_files(&self, pace: &mut Pace<'_>) -> Result<(), Error> {
        let checked = scrub::check(&self.db, pace);
        if let (Err(_), Some(keeper)) = (&checked, &self.mark) {
            keeper.check_logs_again();
        }
        checked
    }

    fn compact(&self) -> Result<(), Error> {
        // RocksDB's C API does not return the result of a compaction. It counts failures in the default column family.
        let failures = || self.db.property_int_value(BACKGROUND_ERRORS);
        let before = failures()?;
        for space in Space::ALL {
            self.compacted_bytes(space)?;
            if failures()? != before {
                return Err(Error::Compaction);
            }
        }
        Ok(())
    }

    fn stop_compactions(&self) {
        self.db.cancel_all_background_work(false);
    }

    fn space_bytes(&self, space: Space) -> u64 {
        self.property(space, LIVE_BYTES)
    }
}

enum ViewRequest {
    Get(Space, Vec<u8>, mpsc::Sender<Result<Option<Vec<u8>>, Error>>),
    Rows(Space, KeyRange, usize, mpsc::Sender<Result<Rows, Error>>),
}

/// A snapshot of the database borrows it, but a view outlives any borrow. So the snapshot is on the stack of a thread
/// that owns the database, and the view sends its reads there. Views are rare (a snapshot to send), and the thread
/// ends with the view.
#[derive(Debug)]
struct RocksView {
    /// Dropping the sender ends the thread.
    request: Option<mpsc::Sender<ViewRequest>>,
    thread: Option<JoinHandle<()>>,
}

impl RocksView {
    fn open(db: Arc<DB>) -> Result<Self, Error> {
        let (request, received) = mpsc::channel();
        let (ready, is_ready) = mpsc::channel();
        let thread = std::thread::Builder::new()
            .name("view".to_owned())
            .spawn(move || {
                let snapshot = db.snapshot();
                // The caller that opens the view must see no later write in it.
                if ready.send(()).is_err() {
                    return;
                }
                for request in received {
                    match request {
                        ViewRequest::Get(space, key, answer) => {
                            let row = snapshot.get_cf(handle(&db, space), key);
                            answer.send(row.map_err(Error::from)).ok();
                        }
                        ViewRequest::Rows(space, range, bytes_max, answer) => {
                            // A view is read in full, which would push everything else out of the cache.
                            let mut options = bounded(&range);
                            options.fill_cache(false);
                            let cursor = snapshot.raw_iterator_cf_opt(handle(&db, space), options);
                            answer.send(read_rows(cursor, &range, bytes_max)).ok();
                        }
                    }
                }
            })
            .map_err(Error::Thread)?;
        is_ready.recv().map_err(|_| Error::ViewGone)?;
        Ok(Self { request: Some(request), thread: Some(thread) })
    }

    fn request<T>(&self, build: impl FnOnce(mpsc::Sender<T>) -> ViewRequest) -> Result<T, Error> {
        let (answer, answered) = mpsc::channel();
        let sent = self.request.as_ref().is_some_and(|request| request.send(build(answer)).is_ok());
        if !sent {
            return Err(Error::ViewGone);
        }
        answered.recv().map_err(|_| Error::ViewGone)
    }
}

impl Drop for RocksView {
    /// Waits for the thread, since it owns the database: a closed store must not stay open there.
    fn drop(&mut self) {
        self.request = None;
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}

impl View for RocksView {
    fn get(&mut self, space: Space, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        self.request(|answer| ViewRequest::Get(space, key.to_vec(), answer))?
    }

    fn rows(&mut self, space: Space, range: &KeyRange, bytes_max: usize) -> Result<Rows, Error> {
        self.request(|answer| ViewRequest::Rows(space, range.clone(), bytes_max, answer))?
    }
}

#[cfg(test)]
mod tests {
    use super::can_write_directly;

    #[test]
    fn probe_for_direct_io_leaves_no_file_and_takes_an_error_as_no() {
        let dir = tempfile::tempdir().unwrap();
        can_write_directly(dir.path());
        assert!(!can_write_directly(&dir.path().join("missing")));
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}
