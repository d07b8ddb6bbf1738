//! Small files with one protobuf message and its checksum.
//!
//! The checksum is a protobuf field with a number that no message uses, so the file is still that message. It comes
//! first, so that it is still there if the file is cut short.

use std::io::{self, ErrorKind};
use std::path::Path;

use prost::Message;
use rowlock_raft_store::checksum::crc32;

use super::identity::write_synced;

/// The tag of field 2047, of type `fixed32`.
pub const CHECKSUM_TAG: [u8; 2] = [0xfd, 0x7f];

/// Writes a file of the data directory atomically, and syncs it.
pub fn write_checked(data: &Path, name: &str, message: &impl Message) -> io::Result<()> {
    let body = message.encode_to_vec();
    let bytes = [&CHECKSUM_TAG[..], &crc32(&body).to_le_bytes(), &body].concat();
    write_synced(data, &data.join(name), &bytes)
}

/// Reads such a file, or a stored one that has no checksum yet. Returns `None` if there is none.
pub fn read_checked<M: Message + Default>(data: &Path, name: &str) -> io::Result<Option<M>> {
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
