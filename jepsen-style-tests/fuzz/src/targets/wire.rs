//! Decoders of what comes over the network: calls of clients, the feed that they follow, messages of other nodes.

use std::sync::OnceLock;

use rowlock_client::types::Change;
use rowlock_core::codec;
use rowlock_node::fuzz;

use super::store::world;
use super::{Checked, must};
use crate::corpus;

/// Numbers of the fields of `Command.kind` in `inventory.proto`.
const COMMANDS: &[u32] = &[
    10, 11, 12, 13, 14, 15, 20, 21, 22, 23, 24, 25, 26, 27, 28, 30, 31, 40, 41, 50, 51, 52, 53, 54,
    55, 60, 61, 62, 150, 151, 152, 170, 171, 172, 173, 174, 175, 180, 200, 201, 202, 203, 204, 205,
    220, 221, 240, 260, 280, 281, 290, 291, 300, 301, 302, 320, 321, 330, 340, 350, 360, 363, 400,
    420, 460, 484, 485, 493, 500, 510, 520, 521, 530,
];
/// The same for `Query.kind`.
const QUERIES: &[u32] = &[
    10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 65, 150, 155, 156, 170, 180, 200, 220, 240,
    241, 260, 261, 270, 276, 300, 301, 302, 320, 321, 322, 330, 331, 332, 340, 350, 360, 361, 362,
    363, 364, 365, 400, 401, 402, 410, 411, 412, 413, 420, 430, 437, 440, 441, 460, 461, 500, 501,
    540,
];

/// The same for `Change.kind`.
const CHANGES: &[u32] = &[
    10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 220,
    221, 240, 260, 300, 320, 340, 400,
];

/// Ids that exist in [`world`]: an event and its first bookings.
fn ids() -> Vec<Vec<u8>> {
    let Some(event) = world().events_after(None, 1).0.pop().map(|event| event.event) else {
        return Vec::new();
    };
    let bookings = world().bookings_of(event, 0, 3).unwrap_or_default().0;
    let bookings = bookings.iter().map(|booking| booking.booking.to_bytes().to_vec());
    std::iter::once(event.to_bytes().to_vec()).chain(bookings).collect()
}

fn messages(fields: &[u32]) -> Vec<Vec<u8>> {
    let ids = ids();
    let ids: Vec<&[u8]> = ids.iter().map(Vec::as_slice).collect();
    corpus::messages(fields, &ids)
}

pub(super) fn commands() -> Vec<Vec<u8>> {
    let callers = [[0; 16], 2_u128.to_be_bytes()];
    let head = |caller: &[u8; 16]| [corpus::bytes(1, caller), corpus::bytes(2, &[7; 16])].concat();
    let heads: Vec<Vec<u8>> = callers.iter().map(head).collect();
    let kinds = messages(COMMANDS);
    let all =
        kinds.iter().flat_map(|kind| heads.iter().map(move |it| [it.as_slice(), kind].concat()));
    all.collect()
}

/// Checks that a command that passes validation can be logged and applied.
pub(super) fn command(input: &[u8]) -> Checked {
    let Some(command) = fuzz::command(input) else { return Ok(false) };
    let logged = codec::decode_batch(&codec::encode_batch(1, std::iter::once(&command)));
    let logged = logged.map_err(|error| format!("can't be read from the log: {error}"))?;
    must(logged.commands.first() == Some(&command), "a command changed when written to the log")?;
    let mut state = world().clone();
    let stamp_ms = state.clock_ms();
    // The second time as a retry.
    for _ in 0..2 {
        state.apply(stamp_ms, u64::MAX >> 1, &command);
    }
    let wrong = state.audit();
    must(wrong.is_empty(), &format!("after {command:?}: {wrong:?}"))?;
    Ok(true)
}

pub(super) fn queries() -> Vec<Vec<u8>> {
    messages(QUERIES)
}

pub(super) fn query(input: &[u8]) -> Checked {
    Ok(fuzz::query(input))
}

pub(super) fn changes() -> Vec<Vec<u8>> {
    messages(CHANGES)
}

/// Decodes a change, as followers of the feed receive it and archives keep it.
pub(super) fn change(input: &[u8]) -> Checked {
    Ok(Change::decode(input).is_ok())
}

pub(super) fn frames() -> Vec<Vec<u8>> {
    static ENTRIES: OnceLock<Vec<Vec<u8>>> = OnceLock::new();
    let id = [corpus::number(1, 3), corpus::number(2, 1_002), corpus::number(3, 7)].concat();
    let vote = [corpus::number(1, 3), corpus::number(2, 1_002), corpus::number(3, 1)].concat();
    let head = [corpus::bytes(1, &vote), corpus::bytes(2, &id), corpus::bytes(3, &id)].concat();
    let entries = ENTRIES.get_or_init(super::store::entries);
    let append = |entry: &Vec<u8>| [head.as_slice(), &corpus::bytes(4, entry)].concat();
    let voting = [corpus::bytes(1, &vote), corpus::bytes(2, &id), corpus::number(5, 4)].concat();
    entries.iter().map(append).chain([head.clone(), voting, vote]).collect()
}

pub(super) fn frame(input: &[u8]) -> Checked {
    fuzz::raft_message(input)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    const PROTO: &str = include_str!("../../../../proto/proto/rowlock/v1/inventory.proto");

    /// Returns the numbers of a message's `kind` fields in the contract.
    fn kinds(message: &str) -> BTreeSet<u32> {
        let begins = format!("message {message} {{");
        let lines =
            PROTO.lines().skip_while(|line| *line != begins).take_while(|line| *line != "}");
        let kinds = lines.skip_while(|line| line.trim() != "oneof kind {");
        kinds.filter_map(|line| line.split_once(" = ")?.1.strip_suffix(';')?.parse().ok()).collect()
    }

    #[test]
    fn every_kind_of_call_and_of_change_is_fed() {
        assert_eq!(kinds("Command"), COMMANDS.iter().copied().collect());
        assert_eq!(kinds("Query"), QUERIES.iter().copied().collect());
        assert_eq!(kinds("Change"), CHANGES.iter().copied().collect());
    }
}
