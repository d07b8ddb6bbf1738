//! The stored bytes of every command and of every kind of change, in both directions.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::Path;

use rowlock_core::codec;
use rowlock_types::{Batch, CommandCode};

use super::every_change::changes;
use super::every_command::commands;
use super::file::{LINES, check, hex, unhex};
use super::samples::Named;

const STAMP_MS: u64 = 1_800_000_000_000;

fn check_both_directions<T: Debug + PartialEq>(
    file: &str,
    samples: Named<T>,
    encode: fn(&T) -> Vec<u8>,
    decode: fn(&[u8]) -> Result<T, codec::Error>,
) {
    let entry = |(name, sample): &(String, T)| (name.clone(), hex(&encode(sample)));
    let entries: Vec<_> = samples.iter().map(entry).collect();
    check(Path::new(file), &LINES, &entries);
    // The check has shown that these are the bytes of the file.
    for ((name, bytes), (_, sample)) in entries.iter().zip(samples) {
        assert_eq!(decode(&unhex(bytes)).expect(name), sample, "{name}");
    }
}

#[test]
fn every_command_encodes_to_its_golden_bytes_and_back() {
    let batch = |(name, command)| (name, Batch { stamp_ms: STAMP_MS, commands: vec![command] });
    check_both_directions(
        "tests/goldens/v1-every-command.txt",
        commands().into_iter().map(batch).collect(),
        |batch| codec::encode_batch(batch.stamp_ms, batch.commands.iter()).to_vec(),
        codec::decode_batch,
    );
}

#[test]
fn every_command_code_has_a_golden() {
    let pinned: BTreeSet<_> = commands().iter().map(|(_, command)| command.kind.code()).collect();
    let missing = CommandCode::ALL.iter().filter(|code| !pinned.contains(code));
    assert_eq!(missing.map(|code| code.name()).collect::<Vec<_>>(), Vec::<&str>::new());
}

#[test]
fn every_change_encodes_to_its_golden_feed_row_and_back() {
    check_both_directions(
        "tests/goldens/v1-every-change.txt",
        changes().into_iter().map(|(name, change)| (name, vec![change])).collect(),
        |changes| {
            let mut row = Vec::new();
            codec::encode_row(changes.iter(), &mut row);
            row
        },
        codec::decode_row,
    );
}
