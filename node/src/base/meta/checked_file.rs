//! Small files with one protobuf message and its checksum.
//!
//! The checksum is a protobuf field with a number that no message uses, so earlier releases read these files and skip
//! it. It comes first, so that it is still there if the file is cut short.

use std::io::{self, ErrorKind};
use std::path::Path;

use prost::Message;
use rowlock_raft_store::checksum::crc32;

use super::identity::write_synced;

/// The tag of field 2047, of type `fixed32`.
const CHECKSUM_TAG: [u8; 2] = [0xfd, 0x7f];

/// Writes a file of the data directory atomically, and syncs it.
pub(crate) fn write_checked(data: &Path, name: &str, message: &impl Message) -> io::Result<()> {
    let body = message.encode_to_vec();
    let bytes = [&CHECKSUM_TAG[..], &crc32(&body).to_le_bytes(), &body].concat();
    write_synced(data, &data.join(name), &bytes)
}

/// Reads such a file, or one without a checksum from an earlier release. Returns `None` if there is none.
pub(crate) fn read_checked<M: Message + Default>(data: &Path, name: &str) -> io::Result<Option<M>> {
    let path = data.join(name);
    let bytes = match std::fs::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read?,
    };
    let damaged =
        || io::Error::new(ErrorKind::InvalidData, format!("{} is damaged", path.display()));

    if let Some(rest) = bytes.strip_prefix(&CHECKSUM_TAG) {
        let (checksum, body) = rest.split_first_chunk().ok_or_else(damaged)?;
        if crc32(body) != u32::from_le_bytes(*checksum) {
            return Err(damaged());
        }
    }
    M::decode(&bytes[..]).map(Some).map_err(|_| damaged())
}

#[cfg(test)]
mod tests {
    use rowlock_proto::v1::ClusterRecord;

    use super::*;

    #[test]
    fn both_releases_read_each_others_files_and_damage_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let record = ClusterRecord { epoch: 7, last_node: 3, ..ClusterRecord::default() };
        let read = |bytes: &[u8]| {
            std::fs::write(dir.path().join("file"), bytes).unwrap();
            read_checked::<ClusterRecord>(dir.path(), "file")
        };

        write_checked(dir.path(), "file", &record).unwrap();
        let written = std::fs::read(dir.path().join("file")).unwrap();
        assert_eq!(ClusterRecord::decode(&written[..]).unwrap(), record);
        assert_eq!(read(&record.encode_to_vec()).unwrap().as_ref(), Some(&record));
        assert_eq!(read(&written).unwrap(), Some(record));

        for length in 1..written.len() {
            read(&written[..length]).unwrap_err();
        }
        for bit in CHECKSUM_TAG.len() * 8..written.len() * 8 {
            let mut flipped = written.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            read(&flipped).unwrap_err();
        }
    }
}
