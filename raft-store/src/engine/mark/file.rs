//! The file `store.mark`, beside the store's directory.
//!
//! ```text
//! file    two slots of 4 KiB; the valid one with the higher serial counts
//! slot    length:2  crc:4  version:1  serial:8  incarnation:8  sequence:8  manifest  log…
//! prefix  number:8  bytes:8           the manifest, and each write-ahead log that was in use
//! ```
//!
//! Numbers are big endian. The slots take turns from one sync of the file to the next, so a torn write leaves the other.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::Mark;
use crate::engine::checksum;

const VERSION: u8 = 1;
const SLOT_BYTES: usize = 4 << 10;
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
    fn encode(&self) -> Vec<u8> {
        let Self { serial, mark, files } = self;
        let prefixes = std::iter::once(&files.manifest).chain(files.logs.iter().take(LOGS_MAX));
        let numbers = [*serial, mark.incarnation, mark.sequence]
            .into_iter()
            .chain(prefixes.flat_map(|prefix| [prefix.number, prefix.bytes]));

        let mut slot = Vec::with_capacity(128);
        slot.extend_from_slice(&[0; 2]);
        checksum::wrap(VERSION, &mut slot, |out| {
            numbers.for_each(|number| out.extend_from_slice(&number.to_be_bytes()));
        });

        let length = u16::try_from(slot.len() - 2).expect("the number of logs is limited");
        slot[..2].copy_from_slice(&length.to_be_bytes());
        slot
    }

    fn decode(slot: &[u8]) -> Option<Self> {
        let (length, rest) = slot.split_first_chunk()?;
        let stored = rest.get(..usize::from(u16::from_be_bytes(*length)))?;
        let body = checksum::verify(VERSION, stored).ok()?;

        let mut numbers = body.as_chunks().0.iter().copied().map(u64::from_be_bytes);
        let serial = numbers.next()?;
        let mark = Mark { incarnation: numbers.next()?, sequence: numbers.next()? };
        let mut prefixes =
            std::iter::from_fn(|| Some(Prefix { number: numbers.next()?, bytes: numbers.next()? }));
        let files = Files { manifest: prefixes.next()?, logs: prefixes.collect() };

        Some(Self { serial, mark, files })
    }
}

fn path_beside(store: &Path) -> PathBuf {
    store.with_extension("mark")
}

/// Returns the mark of the store in this directory, or `None` if the file is missing or has no valid slot.
pub(crate) fn read(store: &Path) -> io::Result<Option<Record>> {
    let bytes = match fs::read(path_beside(store)) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read?,
    };

    let records = bytes.chunks(SLOT_BYTES).take(2).filter_map(Record::decode);
    Ok(records.max_by_key(|record| record.serial))
}

/// The open file.
#[derive(Debug)]
pub(super) struct MarkFile {
    path: PathBuf,
    /// Shared, so that a sync need not hold the lock that writers take.
    file: Arc<File>,
    record: Record,
    /// Offset of the slot that is being overwritten.
    offset: u64,
    is_dirty: bool,
}

impl MarkFile {
    /// Replaces the store's mark durably. Both slots are written, so that later writes need no disk space.
    pub(super) fn create(store: &Path, mark: Mark, files: Files) -> io::Result<Self> {
        let serial = read(store)?.map_or(0, |earlier| earlier.serial + 1);
        let record = Record { serial, mark, files };
        let mut slot = record.encode();
        slot.resize(SLOT_BYTES, 0);

        let path = path_beside(store);
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&path)?;
        for offset in [0, SLOT_BYTES as u64] {
            file.write_all_at(&slot, offset)?;
            file.sync_data()?;
        }
        File::open(store.join(".."))?.sync_all()?;

        Ok(Self { path, file: Arc::new(file), record, offset: 0, is_dirty: false })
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
        self.file.write_all_at(&self.record.encode(), self.offset)
    }

    /// Returns the file if it needs a sync, and moves on to the other slot.
    pub(super) fn take_dirty(&mut self) -> Option<Arc<File>> {
        std::mem::take(&mut self.is_dirty).then(|| {
            self.offset = SLOT_BYTES as u64 - self.offset;
            Arc::clone(&self.file)
        })
    }

    /// Returns false if the file was deleted, replaced or cut short.
    pub(super) fn is_in_place(&self) -> io::Result<bool> {
        let named = match fs::metadata(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
            named => named?,
        };

        Ok(named.ino() == self.file.metadata()?.ino() && named.len() >= 2 * SLOT_BYTES as u64)
    }
}
