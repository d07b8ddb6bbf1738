//! The format of a merged segment: the files of other segments, byte for byte, so that merging needs no key.
//!
//! ```text
//!   "rowlock-log-2\n", and then for each member "PATH SIZE\n" and its file. A member may be merged itself.
//! ```

use anyhow::Context as _;
use bytes::Bytes;

use super::{Segment, hash_of};

const MAGIC: &[u8] = b"rowlock-log-2\n";

/// A segment with its stored bytes.
pub(super) type File = (Segment, Bytes);

pub(super) fn is_merged(stored: &[u8]) -> bool {
    stored.starts_with(MAGIC)
}

/// Joins segments that are sorted and have no gap. The same members give the same name and bytes.
pub(super) fn pack(members: &[File]) -> (Segment, Vec<u8>) {
    let (mut whole, mut stored) = (members[0].0, MAGIC.to_vec());
    for (member, bytes) in members {
        stored.extend_from_slice(format!("{} {}\n", member.path(), bytes.len()).as_bytes());
        stored.extend_from_slice(bytes);
        whole.last = whole.last.max(member.last);
        whole.until_ms = whole.until_ms.max(member.until_ms);
    }
    (Segment { hash: hash_of(&stored), bytes: stored.len() as u64, ..whole }, stored)
}

/// Returns a file, followed by its members at any depth.
pub(super) fn unpack(file: File) -> anyhow::Result<Vec<File>> {
    let (mut found, mut left) = (Vec::new(), vec![file]);
    while let Some(file) = left.pop() {
        if is_merged(&file.1) {
            let wrong = || {
                format!("{} does not match its file name: it was renamed or changed", file.0.path())
            };
            left.extend(members(&file).with_context(wrong)?.into_iter().rev());
        }
        found.push(file);
    }
    Ok(found)
}

/// Returns `None` unless the members have their hashes, and add up to what the file's name says.
fn members((whole, stored): &File) -> Option<Vec<File>> {
    let (mut rest, mut members) = (stored.strip_prefix(MAGIC)?, Vec::new());
    let (mut next, mut until_ms) = (whole.first, 0);
    while !rest.is_empty() {
        let (line, after) = rest.split_at(rest.iter().position(|&byte| byte == b'\n')? + 1);
        let (path, size) = str::from_utf8(line).ok()?.trim_end().split_once(' ')?;
        let (bytes, after) = after.split_at_checked(size.parse().ok()?)?;
        let member = Segment::parse(path, bytes.len() as u64)?;
        if !whole.may_contain(&member) || member.first > next || hash_of(bytes) != member.hash {
            return None;
        }
        (rest, next, until_ms) = (after, next.max(member.last + 1), until_ms.max(member.until_ms));
        members.push((member, stored.slice_ref(bytes)));
    }
    ((next, until_ms) == (whole.last + 1, whole.until_ms)).then_some(members)
}
