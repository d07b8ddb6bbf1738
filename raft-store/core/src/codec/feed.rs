//! Rows of the feed: changes, and the commands that made them.
//!
//! The first version had changes only, so their commands are appended:
//!
//! ```text
//! row     = length:u32  changes  version:u8 count (command code, request key)*
//! changes = version:u8 count (revision, index, time_ms, principal, kind)*
//! ```

use rowlock_proto::ids::RequestKey;
use rowlock_types::{Change, CommandCode};

use super::{Error, FORMAT_VERSION, body, decode_front, encode_onto};

/// Bytes of an average change.
const CHANGE_BYTES: usize = 128;

/// Encodes changes without their commands.
pub fn encode_changes<'a>(changes: impl ExactSizeIterator<Item = &'a Change>) -> Vec<u8> {
    let mut out = Vec::new();
    append_changes(changes, &mut out);
    out
}

fn append_changes<'a>(changes: impl ExactSizeIterator<Item = &'a Change>, out: &mut Vec<u8>) {
    out.reserve(16 + changes.len() * CHANGE_BYTES);
    out.push(FORMAT_VERSION);
    encode_onto(out, changes.len() as u64);
    for Change { revision, index, time_ms, principal, command: _, key: _, kind } in changes {
        encode_onto(out, (revision, index, time_ms, principal, kind));
    }
}

pub fn decode_changes(bytes: &[u8]) -> Result<Vec<Change>, Error> {
    let mut rest = body(bytes)?;
    let count: u64 = decode_front(&mut rest)?;
    let mut changes = Vec::new();
    while !rest.is_empty() {
        let (revision, index, time_ms, principal, kind) = decode_front(&mut rest)?;
        let (command, key) = (CommandCode::default(), RequestKey(0));
        changes.push(Change { revision, index, time_ms, principal, command, key, kind });
    }
    if changes.len() as u64 == count { Ok(changes) } else { Err(Error::TrailingBytes) }
}

pub fn encode_row<'a>(
    changes: impl ExactSizeIterator<Item = &'a Change> + Clone,
    out: &mut Vec<u8>,
) {
    let header = out.len()..out.len() + size_of::<u32>();
    out.resize(header.end, 0);
    append_changes(changes.clone(), out);
    let length = u32::try_from(out.len() - header.end).expect("a row is under 4 GiB");
    out.get_mut(header).expect("the header was appended").copy_from_slice(&length.to_be_bytes());
    out.push(FORMAT_VERSION);
    encode_onto(out, changes.len() as u64);
    for change in changes {
        encode_onto(out, (change.command.0, change.key));
    }
}

pub fn decode_row(bytes: &[u8]) -> Result<Vec<Change>, Error> {
    let (length, rest) = bytes.split_first_chunk::<4>().ok_or(Error::Meaning)?;
    let length = usize::try_from(u32::from_be_bytes(*length)).map_err(|_| Error::Meaning)?;
    let (first, rest) = rest.split_at_checked(length).ok_or(Error::Meaning)?;
    let mut changes = decode_changes(first)?;
    let mut rest = body(rest)?;
    let count: u64 = decode_front(&mut rest)?;
    if count != changes.len() as u64 {
        return Err(Error::Meaning);
    }
    for change in &mut changes {
        (change.command.0, change.key) = decode_front(&mut rest)?;
    }
    if rest.is_empty() { Ok(changes) } else { Err(Error::TrailingBytes) }
}

#[cfg(test)]
#[expect(clippy::indexing_slicing, reason = "a panic fails the test")]
mod tests {
    use rowlock_proto::ids::{EventId, UserId, VenueId};
    use rowlock_types::{ChangeKind, EventState};

    use super::*;

    fn changes() -> Vec<Change> {
        let change = |revision: u64, number| Change {
            revision,
            index: 300,
            time_ms: 1_800_000_000_000,
            principal: UserId(0xaa),
            command: CommandCode(number),
            key: RequestKey(u128::from(revision)),
            kind: ChangeKind::VenuePut { venue: VenueId(5) },
        };
        vec![change(70_000, 9), change(70_001, 300)]
    }

    /// Golden bytes of a row of version 2.
    const ROW: &str = "000000660102fc70110100fb2c01fd00505c18a3010000000000000000000000000000000000aa09\
        00000000000000000000000000000005fc71110100fb2c01fd00505c18a301000000000000000000\
        0000000000000000aa09000000000000000000000000000000050102090000000000000000000000\
        0000011170fb2c0100000000000000000000000000011171";

    #[test]
    fn row_of_version_2_keeps_its_bytes() {
        let mut row = Vec::new();
        encode_row(changes().iter(), &mut row);
        let hex: String = row.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(hex, ROW);
        assert_eq!(decode_row(&row).unwrap(), changes());
    }

    #[test]
    fn damaged_rows_are_an_error_and_never_a_panic() {
        let mut row = Vec::new();
        encode_row(changes().iter(), &mut row);
        for end in 0..row.len() {
            decode_row(&row[..end]).expect_err("cut short");
        }
        row.push(0);
        decode_row(&row).expect_err("longer");
    }

    #[test]
    fn unknown_event_state_has_no_meaning() {
        let kind = ChangeKind::EventChanged { event: EventId(1), state: EventState::Ended };
        let mut bytes = encode_changes([Change { kind, ..changes().remove(0) }].iter());
        for number in [0, 6] {
            *bytes.last_mut().unwrap() = number;
            assert!(matches!(decode_changes(&bytes), Err(Error::Meaning)));
        }
    }
}
