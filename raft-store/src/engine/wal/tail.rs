//! Checks the records of a log while RocksDB appends them, each of them once.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use super::{BLOCK_BYTES, BatchHead, HEAD_BYTES, KINDS, masked, record_crc};

/// The position up to which a log has valid records. The default is the log's beginning.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tail {
    block_start: u64,
    /// Offset of the next record in that block.
    in_block: usize,
    batch: BatchHead,
    /// Sequence number of the last write in a whole batch. It means nothing in a manifest.
    pub(crate) last_sequence: Option<u64>,
}

impl Tail {
    /// Reads on to the offset `end`, and returns `None` if a record is invalid. The last one may still be incomplete.
    pub(crate) fn follow(mut self, log: &File, end: u64) -> io::Result<Option<Self>> {
        let mut unread = Vec::new();

        loop {
            let remaining = usize::try_from(end.saturating_sub(self.block_start));
            let block_bytes = remaining.map_or(BLOCK_BYTES, |bytes| bytes.min(BLOCK_BYTES));
            unread.resize(block_bytes.saturating_sub(self.in_block), 0);
            log.read_exact_at(&mut unread, self.block_start + self.in_block as u64)?;

            if !self.pass_records(&unread) {
                return Ok(None);
            }
            if block_bytes < BLOCK_BYTES {
                return Ok(Some(self));
            }

            self.block_start += BLOCK_BYTES as u64;
            self.in_block = 0;
        }
    }

    /// Moves past the complete records in the rest of a block. Returns false at an invalid one.
    fn pass_records(&mut self, mut unread: &[u8]) -> bool {
        while let Some((head, rest)) = unread.split_first_chunk::<HEAD_BYTES>() {
            let [checksum @ .., low, high, kind] = *head;
            let length = usize::from(u16::from_le_bytes([low, high]));
            let record_end = self.in_block + HEAD_BYTES + length;
            if !KINDS.contains(&kind) || record_end > BLOCK_BYTES {
                return false;
            }

            let Some((payload, next)) = rest.split_at_checked(length) else { break };
            if masked(record_crc(kind, payload)) != u32::from_le_bytes(checksum) {
                return false;
            }

            let last_write = self.batch.add(kind, payload).and_then(Iterator::max);
            self.last_sequence = last_write.or(self.last_sequence);
            self.in_block = record_end;
            unread = next;
        }
        true
    }
}
