//! The file of a shard in a backup: `rowctl` writes and sends it, nodes check it.
//!
//! ```text
//! (length:4 chunk)*      the chunks of a Raft snapshot, as a node sent them; the length is big endian
//! ```

use std::io::{self, Read, Write};

/// A restored shard continues this many revisions after its backup. Search indexes, webhooks and the lists of users in
/// other shards remember revisions from after the backup, and none of these may name another change now.
pub const REVISIONS_SKIPPED: u64 = 1 << 40;
/// A restore registers a consumer with this prefix and the restored moment, in milliseconds since 1970, as its name.
/// API servers unregister it once they have compared the payments since that moment with the provider's.
pub const RESTORE_CONSUMER: &str = "restore-";
/// Limits the memory that a damaged length can allocate.
const CHUNK_BYTES_MAX: usize = 64 << 20;

/// Returns the number of restores that a shard at this revision has been through.
pub const fn restores(revision: u64) -> u64 {
    revision / REVISIONS_SKIPPED
}

/// Returns the number of changes after `position` and up to `revision`, without the revisions that restores skipped.
/// Across a restore into more shards it is an upper bound.
pub const fn changes_between(position: u64, revision: u64) -> u64 {
    (revision % REVISIONS_SKIPPED).saturating_sub(position % REVISIONS_SKIPPED)
}

pub fn write_chunk(chunk: &[u8], to: &mut impl Write) -> io::Result<()> {
    let len = u32::try_from(chunk.len()).map_err(io::Error::other)?;
    to.write_all(&len.to_be_bytes())?;
    to.write_all(chunk)
}

/// The next chunk; `None` at the end.
pub fn read_chunk(from: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    let mut len = Vec::with_capacity(4);
    from.by_ref().take(4).read_to_end(&mut len)?;
    if len.is_empty() {
        return Ok(None);
    }
    let len: [u8; 4] = len.try_into().map_err(|_| io::ErrorKind::UnexpectedEof)?;
    let len = usize::try_from(u32::from_be_bytes(len)).unwrap_or(usize::MAX);
    if len > CHUNK_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a chunk exceeds the maximum size"));
    }
    let mut chunk = vec![0; len];
    from.read_exact(&mut chunk)?;
    Ok(Some(chunk))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_revisions_are_not_counted_as_changes() {
        let began = REVISIONS_SKIPPED + 9;
        assert_eq!([4, 9, 10, began].map(|it| changes_between(it, began)), [5, 0, 0, 0]);
        assert_eq!(changes_between(4, began + REVISIONS_SKIPPED + 2), 7);
    }

    #[test]
    fn chunks_are_read_as_they_were_written_and_none_is_cut() {
        let mut file = Vec::new();
        write_chunk(b"first", &mut file).unwrap();
        write_chunk(b"", &mut file).unwrap();
        let mut rest = &file[..];
        assert_eq!(read_chunk(&mut rest).unwrap().as_deref(), Some(&b"first"[..]));
        assert_eq!(read_chunk(&mut rest).unwrap().as_deref(), Some(&b""[..]));
        assert_eq!(read_chunk(&mut rest).unwrap(), None);
        for cut in [2, 7] {
            assert!(read_chunk(&mut &file[..cut]).is_err());
        }
        assert!(read_chunk(&mut &[0xff; 9][..]).is_err());
    }
}
