//! The file `store.mark`, beside the store's directory, and the empty file `MARKED` inside it.
//!
//! ```text
//! file    two slots of 4 KiB; the valid one with the higher serial counts
//! slot    length:2  crc:4  version:1  serial:8  incarnation:8  sequence:8  manifest  log…  node:8
//! prefix  number:8  bytes:8           the manifest, and each write-ahead log that was in use
//! ```
//!
//! Numbers are big endian. Release 0.3.0 writes no `node`, and ignores it.
//!
//! Every write goes to both slots. If they took turns, damage to the newer one would pass for a torn write, and the store
//! would be compared with a mark that lacks its last syncs.
//!
//! `MARKED` shows that the store has had a mark. A row of the database would not do, since it is lost together with the
//! write-ahead log. The file is created only once the mark is durable, so a power cut never leaves it without one.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rowlock_proto::ids::NodeId;

use super::Mark;
use crate::engine::checksum;

const VERSION: u8 = 1;
const SLOT_BYTES: usize = 4 << 10;
const FILE_BYTES: usize = 2 * SLOT_BYTES;
const MARKED: &str = "MARKED";
/// Write-ahead logs that fit into a slot. A store has two or three.
const LOGS_MAX: usize = 250;

/// The durable beginning of one of RocksDB's numbered files.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Prefix {
    pub(crate) number: u64,
    pub(crate) bytes: u64,
}

/// Files whose loss the sequence would not show, because later writes can survive them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Files {
    pub(crate) manifest: Prefix,
    pub(crate) logs: Vec<Prefix>,
}

/// The content of a slot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Record {
    serial: u64,
    pub(crate) mark: Mark,
    pub(crate) files: Files,
}

impl Record {
    /// Returns the file's content, up to the end of the record in the second slot.
    fn encode(&self) -> Vec<u8> {
        let Self { serial, mark, files } = self;
        let prefixes = std::iter::once(&files.manifest).chain(files.logs.iter().take(LOGS_MAX));
        let numbers = [*serial, mark.incarnation, mark.sequence]
            .into_iter()
            .chain(prefixes.flat_map(|prefix| [prefix.number, prefix.bytes]))
            .chain(mark.node.map(|node| node.0));

        let mut bytes = Vec::with_capacity(FILE_BYTES);
        bytes.extend_from_slice(&[0; 2]);
        checksum::wrap(VERSION, &mut bytes, |out| {
            numbers.for_each(|number| out.extend_from_slice(&number.to_be_bytes()));
        });

        let record_bytes = bytes.len();
        let length = u16::try_from(record_bytes - 2).expect("the number of logs is limited");
        bytes[..2].copy_from_slice(&length.to_be_bytes());

        bytes.resize(SLOT_BYTES, 0);
        bytes.extend_from_within(..record_bytes);
        bytes
    }

    fn decode(slot: &[u8]) -> Option<Self> {
        let (length, rest) = slot.split_first_chunk()?;
        let stored = rest.get(..usize::from(u16::from_be_bytes(*length)))?;
        let body = checksum::verify(VERSION, stored).ok()?;

        let numbers: Vec<u64> =
            body.as_chunks().0.iter().copied().map(u64::from_be_bytes).collect();
        let (&[serial, incarnation, sequence], rest) = numbers.split_first_chunk::<3>()?;
        let (pairs, unpaired) = rest.as_chunks::<2>();

        let mark = Mark { incarnation, sequence, node: unpaired.first().copied().map(NodeId) };
        let mut prefixes = pairs.iter().map(|&[number, bytes]| Prefix { number, bytes });
        let files = Files { manifest: prefixes.next()?, logs: prefixes.collect() };

        Some(Self { serial, mark, files })
    }
}

fn path_beside(store: &Path) -> PathBuf {
    store.with_extension("mark")
}

/// Returns true if there is a file for the mark, whatever its content.
pub(crate) fn exists(store: &Path) -> io::Result<bool> {
    path_beside(store).try_exists()
}

/// Returns true if the store in this directory has the file `MARKED`.
pub(crate) fn is_marked(store: &Path) -> io::Result<bool> {
    store.join(MARKED).try_exists()
}

/// Returns the mark beside this directory, or `None` if the file is missing, cut short or without a valid slot.
pub(crate) fn read(store: &Path) -> io::Result<Option<Record>> {
    let bytes = match fs::read(path_beside(store)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    // In a file of release 0.3.0, the slot that is cut off may be the newer one.
    let Some(slots) = bytes.get(..FILE_BYTES) else { return Ok(None) };

    let records = slots.chunks(SLOT_BYTES).filter_map(Record::decode);
    Ok(records.max_by_key(|record| record.serial))
}

/// The open file.
#[derive(Debug)]
pub(super) struct MarkFile {
    /// Shared, so that a sync need not hold the lock that writers take.
    file: Arc<File>,
    record: Record,
    is_dirty: bool,
}

impl MarkFile {
    /// Replaces the store's mark durably. The whole file is written, so that later writes need no disk space.
    pub(super) fn create(store: &Path, mark: Mark, files: Files) -> io::Result<Self> {
        let serial = read(store)?.map_or(0, |earlier| earlier.serial + 1);
        let record = Record { serial, mark, files };
        let mut bytes = record.encode();
        bytes.resize(FILE_BYTES, 0);

        // The file is overwritten in place, so a power cut leaves the old or the new record in each slot.
        let path = path_beside(store);
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
        file.write_all_at(&bytes, 0)?;
        file.sync_data()?;
        File::open(store.join(".."))?.sync_all()?;

        if !is_marked(store)? {
            File::create(store.join(MARKED))?.sync_all()?;
            File::open(store)?.sync_all()?;
        }

        Ok(Self { file: Arc::new(file), record, is_dirty: false })
    }

    pub(super) const fn record(&self) -> &Record {
        &self.record
    }

    /// Two syncs can finish out of order, so a lower sequence is ignored.
    pub(super) fn raise(&mut self, sequence: u64) -> io::Result<()> {
        if sequence <= self.record.mark.sequence {
            return Ok(());
        }

        self.record.mark.sequence = sequence;
        self.write()
    }

    pub(super) fn set_files(&mut self, files: Files) -> io::Result<()> {
        self.record.files = files;
        self.write()
    }

    fn write(&mut self) -> io::Result<()> {
        self.record.serial += 1;
        self.is_dirty = true;
        self.file.write_all_at(&self.record.encode(), 0)
    }

    /// Returns the file if it needs a sync.
    pub(super) fn take_dirty(&mut self) -> Option<Arc<File>> {
        std::mem::take(&mut self.is_dirty).then(|| Arc::clone(&self.file))
    }

    /// Returns false if the file was deleted, replaced, cut short or overwritten.
    pub(super) fn is_in_place(&self, store: &Path) -> io::Result<bool> {
        let named = match fs::metadata(path_beside(store)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
            named => named?,
        };

        let is_same_file = named.ino() == self.file.metadata()?.ino();
        Ok(is_same_file && read(store)?.is_some_and(|found| found.mark == self.record.mark))
    }
}
