//! Checks RocksDB's write-ahead logs before RocksDB reads them.
//!
//! RocksDB truncates a log at a record whose length exceeds the remaining bytes, since a crash leaves such torn tails.
//! It can't distinguish that from a complete record with a flipped bit in its length, and then silently loses
//! everything after it, synced or not. A flipped bit in the kind of a log's first record makes RocksDB skip the whole
//! log; in the kind of any other record, it makes RocksDB read forever. So this module detects corruption that is not a
//! torn tail, and the node refuses to start.
//!
//! ```text
//! log      blocks of 32 KiB, the last one shorter
//! record   crc:4 length:2 kind:1 payload       little-endian; never over the end of its block
//! kind     1 whole, 2 first, 3 middle, 4 last part of a batch
//! batch    sequence:8 count:4 writes           little-endian; each write takes one sequence number
//! crc      masked CRC-32C of kind and payload
//! ```
//!
//! If less than a header's length is left at the end of a block, it is filled with zeros. So is space that the file
//! system reserved and that was never written.
//!
//! A power cut can also leave logs whose last pages were allocated but not written yet: their last record, or the last
//! batch, ends in zeros. RocksDB refuses those, so zeros at the end are cut off here, as if the file had never been
//! longer.

#[cfg(feature = "rocksdb")]
pub(crate) mod tail;

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::ops::Range;
use std::path::{Path, PathBuf};

const BLOCK_BYTES: usize = 32 << 10;
const HEAD_BYTES: usize = 7;
/// Size of a page, which a file system writes at once. Larger pages are multiples of it.
const PAGE_BYTES: usize = 4 << 10;
/// Kinds of records. Others are written only with options that this project does not use.
const KINDS: std::ops::RangeInclusive<u8> = 1..=4;
/// Kinds of the records with which a batch ends.
const ENDING_KINDS: [u8; 2] = [1, 4];
const BATCH_HEAD_BYTES: usize = 12;
/// Castagnoli's polynomial, its bits reversed.
const POLYNOMIAL: u32 = 0x82f6_3b78;
const MASK: u32 = 0xa282_ead8;
const TABLE: [u32; 256] = table();

/// Reason why a write-ahead log can't be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("read {path}")]
    Read { path: PathBuf, source: io::Error },
    #[error("truncate the incomplete end of {path}")]
    Cut { path: PathBuf, source: io::Error },
    /// The log has corruption that no crash can cause. Synced data may be lost, so the store can't be trusted.
    #[error("write-ahead log {path} is damaged in the 32 KiB from byte {from}: {what}")]
    Damaged { path: PathBuf, from: u64, what: &'static str },
}

const fn table() -> [u32; 256] {
    let mut table = [0; 256];
    let mut byte = 0_u32;
    while byte < 256 {
        let mut crc = byte;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 1 == 1 { (crc >> 1) ^ POLYNOMIAL } else { crc >> 1 };
            bit += 1;
        }
        table[byte as usize] = crc;
        byte += 1;
    }
    table
}

fn crc_update(crc: u32, byte: u8) -> u32 {
    TABLE[usize::from(crc.to_le_bytes()[0] ^ byte)] ^ (crc >> 8)
}

/// Finishes and masks a running CRC, which gives the checksum as RocksDB stores it.
const fn masked(crc: u32) -> u32 {
    (!crc).rotate_right(15).wrapping_add(MASK)
}

/// Inverse of [`masked`]: returns the running CRC.
const fn unmasked(checksum: u32) -> u32 {
    !checksum.wrapping_sub(MASK).rotate_left(15)
}

fn crc_start(kind: u8) -> u32 {
    crc_update(u32::MAX, kind)
}

/// Returns the running CRC of a whole record.
fn record_crc(kind: u8, payload: &[u8]) -> u32 {
    !crc32c::crc32c_append(!crc_start(kind), payload)
}

/// True if the checksum matches any number of the remaining bytes: then they are a complete record whose length is
/// wrong. Of 130,000 records that were really torn, one matches by chance.
fn matches_at_some_length(kind: u8, rest: &[u8], checksum: u32) -> bool {
    let mut crc = crc_start(kind);
    rest.iter().any(|&byte| {
        let fits = masked(crc) == checksum;
        crc = crc_update(crc, byte);
        fits
    }) || masked(crc) == checksum
}

/// Returns true if one flipped bit in the checksum, the kind or the payload explains the checksum mismatch.
fn is_one_bit_off(kind: u8, payload: &[u8], checksum: u32) -> bool {
    let crc = record_crc(kind, payload);
    if (0..u32::BITS).any(|bit| masked(crc) ^ (1 << bit) == checksum) {
        return true;
    }

    // A wrong bit changes the checksum in the same way whatever the other bits are. The bits are tried from the last
    // byte back.
    let difference = crc ^ unmasked(checksum);
    let mut changes = [0, 1, 2, 3, 4, 5, 6, 7].map(|bit| crc_update(0, 1 << bit));
    (0..=payload.len()).any(|_| {
        let explains = changes.contains(&difference);
        changes = changes.map(|change| crc_update(change, 0));
        explains
    })
}

/// The first invalid record of a block.
#[derive(PartialEq, Eq, Debug)]
struct BadRecord {
    at: usize,
    what: &'static str,
}

/// Checks one block, and returns the offset at which the log ends, if it ends there.
fn check_block(block: &[u8]) -> Result<Option<usize>, BadRecord> {
    let is_last = block.len() < BLOCK_BYTES;
    let mut rest = block;
    while let Some((head, payload)) = rest.split_first_chunk::<HEAD_BYTES>() {
        let at = block.len() - rest.len();
        let fault = |what| Err(BadRecord { at, what });

        if *head == [0; HEAD_BYTES] {
            let is_unwritten = payload.iter().all(|&byte| byte == 0);
            return if is_unwritten {
                Ok(Some(at))
            } else {
                fault("found records after a zero-filled gap")
            };
        }

        let [a, b, c, d, low, high, kind] = *head;
        if !KINDS.contains(&kind) {
            return fault("a record is of an unknown kind");
        }

        let checksum = u32::from_le_bytes([a, b, c, d]);
        let length = usize::from(u16::from_le_bytes([low, high]));
        let Some((payload, next)) = payload.split_at_checked(length) else {
            // A crash can tear only the last block. If the checksum fits a shorter payload, the length is corrupt.
            let is_torn = is_last && !matches_at_some_length(kind, payload, checksum);
            return if is_torn {
                Ok(Some(block.len()))
            } else {
                fault("a record has a wrong length")
            };
        };

        if masked(record_crc(kind, payload)) != checksum {
            return fault("a record's checksum does not match");
        }

        rest = next;
    }
    Ok(None)
}

/// Returns the offset of the unwritten pages, if they explain why the record at `at` is invalid: the record extends
/// into them, and they extend to the end of the log. A complete record that ends in zeros and has a flipped bit does
/// not qualify.
fn unwritten_from(block: &[u8], at: usize) -> Option<usize> {
    let data_end = block.iter().rposition(|&byte| byte != 0)? + 1;
    let from = data_end.next_multiple_of(PAGE_BYTES);

    let (head, rest) = block.get(at..)?.split_first_chunk::<HEAD_BYTES>()?;
    let [a, b, c, d, low, high, kind] = *head;
    let checksum = u32::from_le_bytes([a, b, c, d]);
    let length = usize::from(u16::from_le_bytes([low, high]));

    let reaches_zeros = at < from && from < block.len().min(at + HEAD_BYTES + length);
    let payload = rest.get(..length).unwrap_or(rest);
    let is_damaged =
        || matches_at_some_length(kind, rest, checksum) || is_one_bit_off(kind, payload, checksum);
    (reaches_zeros && !is_damaged()).then_some(from)
}

/// Checks that each record of a log is complete, up to an end that a crash can leave. `path` is for the error. If
/// zeros follow that end, returns the number of bytes to keep.
pub fn check_log(path: &Path, mut log: impl Read) -> Result<Option<u64>, Error> {
    let read_error = |source| Error::Read { path: path.to_owned(), source };
    let mut block = Vec::with_capacity(BLOCK_BYTES);
    let mut from = 0;
    let mut end = None;

    loop {
        block.clear();
        log.by_ref().take(BLOCK_BYTES as u64).read_to_end(&mut block).map_err(read_error)?;
        if block.is_empty() {
            // A log that ends where its file does needs no truncation.
            return Ok(end.filter(|end| *end < from));
        }

        let damaged = |what| Error::Damaged { path: path.to_owned(), from, what };
        if end.is_none() {
            let in_block = check_block(&block).or_else(|BadRecord { at, what }| {
                unwritten_from(&block, at).map(Some).ok_or_else(|| damaged(what))
            })?;
            end = in_block.map(|end| from + end as u64);
        } else if block.iter().any(|&byte| byte != 0) {
            return Err(damaged("found records after a zero-filled gap"));
        }

        from += block.len() as u64;
    }
}

/// Returns the kind and payload of each whole record in a block that has passed [`check_log`].
fn records(mut block: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let (&[.., low, high, kind], rest) = block.split_first_chunk::<HEAD_BYTES>()?;
        let (payload, next) =
            rest.split_at_checked(usize::from(u16::from_le_bytes([low, high])))?;
        block = next;
        KINDS.contains(&kind).then_some((kind, payload))
    })
}

/// Collects the head of a batch from its records. The end of a block can divide even the head.
#[derive(Clone, Copy, Debug, Default)]
struct BatchHead {
    bytes: [u8; BATCH_HEAD_BYTES],
    filled: usize,
}

impl BatchHead {
    /// Takes the next record. If that ends a batch, returns the sequence numbers of its writes.
    fn add(&mut self, kind: u8, payload: &[u8]) -> Option<Range<u64>> {
        let taken = payload.len().min(BATCH_HEAD_BYTES - self.filled);
        self.bytes[self.filled..][..taken].copy_from_slice(&payload[..taken]);
        self.filled += taken;

        if !ENDING_KINDS.contains(&kind) || std::mem::take(&mut self.filled) < BATCH_HEAD_BYTES {
            return None;
        }

        let start = u64::from_le_bytes(*self.bytes.first_chunk()?);
        let count = u32::from_le_bytes(*self.bytes.last_chunk()?);
        Some(start..start.saturating_add(count.into()))
    }
}

/// Returns the sequence numbers of the writes in a log that has passed [`check_log`]; `None` if it has no whole batch.
pub fn sequences(log: &[u8]) -> Option<Range<u64>> {
    let mut head = BatchHead::default();
    let all_records = log.chunks(BLOCK_BYTES).flat_map(records);
    let batches = all_records.filter_map(|(kind, payload)| head.add(kind, payload));

    // A batch in unwritten pages reads as zeros, and must not lower the end.
    batches.reduce(|all, batch| all.start..all.end.max(batch.end))
}

/// Cuts a damaged log off before its first invalid record, and returns true if it did. This loses synced writes, so it
/// is only for a copy from which the rest is to be saved.
pub fn cut_at_damage(path: &Path) -> io::Result<bool> {
    let bytes = fs::read(path)?;
    if check_log(path, &bytes[..]).is_ok() {
        return Ok(false);
    }

    let end = bytes.chunks(BLOCK_BYTES).enumerate().find_map(|(number, block)| {
        let in_block = check_block(block).unwrap_or_else(|bad| Some(bad.at))?;
        Some(number * BLOCK_BYTES + in_block)
    });
    OpenOptions::new().write(true).open(path)?.set_len(end.unwrap_or(bytes.len()) as u64)?;
    Ok(true)
}

/// Returns true if RocksDB takes the file for a write-ahead log. It ignores others, such as `rsync.log`.
pub(crate) fn is_log(path: &Path) -> bool {
    is_numbered(path, "", ".log")
}

#[cfg(feature = "rocksdb")]
pub(crate) fn is_manifest(path: &Path) -> bool {
    is_numbered(path, "MANIFEST-", "")
}

fn is_numbered(path: &Path, prefix: &str, suffix: &str) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    let digits = name.and_then(|name| name.strip_prefix(prefix)?.strip_suffix(suffix));
    digits.is_some_and(|digits| digits.parse::<u64>().is_ok())
}

/// Checks every log in `dir`, and truncates unwritten pages at their ends.
pub fn check(dir: &Path) -> Result<(), Error> {
    let read_error = |source| Error::Read { path: dir.to_owned(), source };
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(read_error(error)),
    };

    for entry in entries {
        let path = entry.map_err(read_error)?.path();
        if is_log(&path) {
            let log = File::open(&path);
            let log = log.map_err(|source| Error::Read { path: path.clone(), source })?;

            if let Some(valid_bytes) = check_log(&path, log)? {
                let cut = OpenOptions::new().write(true).open(&path).and_then(|log| {
                    log.set_len(valid_bytes)?;
                    log.sync_all()
                });
                cut.map_err(|source| Error::Cut { path, source })?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(kind: u8, payload: &[u8]) -> Vec<u8> {
        let crc = payload.iter().fold(crc_start(kind), |crc, &byte| crc_update(crc, byte));
        let mut record = masked(crc).to_le_bytes().to_vec();
        record.extend_from_slice(&u16::try_from(payload.len()).unwrap().to_le_bytes());
        record.push(kind);
        record.extend_from_slice(payload);
        record
    }

    #[test]
    fn sequences_count_whole_batches_wherever_they_are_divided() {
        let batch = |start: u64, count: u32| {
            [&start.to_le_bytes()[..], &count.to_le_bytes(), b"writes"].concat()
        };
        assert_eq!(sequences(&[]), None);

        let second = batch(12, 3);
        for at in 0..second.len() {
            let mut log = [record(1, &batch(10, 2)), record(2, &second[..at])].concat();
            assert_eq!(sequences(&log), Some(10..12));
            log.extend(record(4, &second[at..]));
            assert_eq!(sequences(&log), Some(10..15));
        }
    }

    #[test]
    fn checksum_is_crc32c() {
        let crc = b"123456789".iter().fold(u32::MAX, |crc, &byte| crc_update(crc, byte));
        assert_eq!(!crc, 0xe306_9283);
    }

    #[test]
    fn flipped_bit_is_never_mistaken_for_a_torn_tail() {
        let log = [record(1, b"first"), record(1, b"second"), record(1, b"last")].concat();
        assert_eq!(check_block(&log), Ok(None));
        for bit in 0..log.len() * 8 {
            let mut damaged = log.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            check_block(&damaged).expect_err(&format!("bit {bit}"));
        }
        for end in 0..log.len() {
            check_block(&log[..end]).unwrap_or_else(|what| panic!("torn at {end}: {what:?}"));
        }
    }

    #[test]
    fn records_after_zeros_are_corruption() {
        let mut log = record(1, b"first");
        log.extend_from_slice(&[0; 50]);
        assert_eq!(check_block(&log), Ok(Some(record(1, b"first").len())));
        log.extend_from_slice(&record(1, b"second"));
        let what = "found records after a zero-filled gap";
        assert_eq!(check_block(&log), Err(BadRecord { at: record(1, b"first").len(), what }));
    }

    #[test]
    fn a_last_record_whose_pages_were_not_all_written_is_cut_off() {
        let first = record(1, b"first");
        for (payload, pages) in [(9_000, 1), (9_000, 2), (30_000, 3)] {
            let mut log = [first.clone(), record(1, &vec![7; payload])].concat();
            log[pages * PAGE_BYTES..].fill(0);
            let valid_bytes = check_log(Path::new("log"), &log[..]).unwrap();
            assert_eq!(valid_bytes, Some((pages * PAGE_BYTES) as u64));
            let at = first.len();
            let fault = BadRecord { at, what: "a record's checksum does not match" };
            assert_eq!(check_block(&log), Err(fault));
            // Data follows the zeros, which no crash can cause.
            log.extend_from_slice(&first);
            check_log(Path::new("log"), &log[..]).unwrap_err();
        }
    }

    #[test]
    fn a_batch_whose_later_blocks_were_not_written_is_cut_off() {
        let mut log = record(2, &vec![7; BLOCK_BYTES - HEAD_BYTES]);
        log.resize(BLOCK_BYTES * 2 + 100, 0);
        let valid_bytes = check_log(Path::new("log"), &log[..]).unwrap();
        assert_eq!(valid_bytes, Some(BLOCK_BYTES as u64));
    }

    #[test]
    fn flipped_bit_in_a_record_that_ends_in_zeros_is_corruption() {
        let mut payload = vec![7; PAGE_BYTES];
        payload.resize(PAGE_BYTES * 2, 0);
        let log = [record(1, b"first"), record(1, &payload)].concat();
        let check = |log: &[u8]| check_log(Path::new("log"), log);
        assert_eq!(check(&log).unwrap(), None);
        let heads = 0..(record(1, b"first").len() + HEAD_BYTES) * 8;
        for bit in heads.chain((0..log.len() * 8).step_by(97)) {
            let mut damaged = log.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            check(&damaged).expect_err(&format!("bit {bit}"));
        }
    }
}
