//! The checksum around our own values: `crc:4 version:1 body`.
//!
//! RocksDB checks its blocks and its log records; this checksum also covers our code, a bad copy, and a value that was
//! returned for another key.

/// The bytes are damaged, or were written by an unknown version.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Error {
    #[error("value is shorter than its checksum")]
    Short,
    #[error("checksum does not match")]
    Checksum,
    #[error("format version {0} is not known")]
    Version(u8),
}

/// Returns the checksum alone, for formats that place it themselves.
pub fn crc32(bytes: &[u8]) -> u32 {
    crc32fast::hash(bytes)
}

/// Appends a checksum, the version and whatever `body` writes to `out`.
pub fn wrap(version: u8, out: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    out.push(version);
    body(out);
    let crc = crc32fast::hash(&out[start + 4..]);
    out[start..start + 4].copy_from_slice(&crc.to_be_bytes());
}

/// Returns the body, if its checksum and version are right.
pub fn verify(version: u8, stored: &[u8]) -> Result<&[u8], Error> {
    let (crc, rest) = stored.split_first_chunk::<4>().ok_or(Error::Short)?;
    let (&found, body) = rest.split_first().ok_or(Error::Short)?;
    if crc32fast::hash(rest) != u32::from_be_bytes(*crc) {
        return Err(Error::Checksum);
    }
    if found != version {
        return Err(Error::Version(found));
    }
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_round_trips_and_every_flipped_bit_is_detected() {
        let mut stored = vec![9];
        wrap(1, &mut stored, |out| out.extend_from_slice(b"body"));
        let stored = &stored[1..];
        assert_eq!(verify(1, stored), Ok(&b"body"[..]));
        assert_eq!(verify(2, stored), Err(Error::Version(1)));
        assert_eq!(verify(1, &stored[..4]), Err(Error::Short));
        for bit in 0..stored.len() * 8 {
            let mut damaged = stored.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(verify(1, &damaged), Err(Error::Checksum), "bit {bit}");
        }
    }
}
