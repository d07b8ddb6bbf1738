//! Tests of `src/grpc/command.rs`.

use std::path::Path;

use prost::Message as _;
use rowlock_core::codec::encode_batch;
use rowlock_node::grpc::command::kind;
use rowlock_proto::{RequestKey, UserId, v1};
use rowlock_types::Command;

use crate::unit::base::change_bytes::goldens_file::{self, LINES, hex, unhex};

/// Returns the command as the log would store it, or the code of its refusal.
fn outcome(sample: &[u8]) -> String {
    let message = v1::Command::decode(sample).expect("a sample is a protobuf message");
    match kind(message.kind) {
        Ok(kind) => {
            let command = Command { principal: UserId(1), by: None, key: RequestKey(2), kind };
            hex(&encode_batch(0, [&command].into_iter()))
        }
        Err(refusal) => refusal.code.as_str().to_owned(),
    }
}

/// The samples have every kind of command with a different value in each field, and copies with one field missing or
/// out of range. Requests are fingerprinted after decoding, so a retry across an upgrade needs the same result.
#[test]
fn every_command_sample_decodes_to_its_golden_outcome() {
    let samples = goldens_file::read(Path::new("../tests/goldens/wire-commands.txt"), &LINES);
    assert!(!samples.is_empty(), "the samples are missing");
    let entry = |(name, sample): (String, String)| (name, outcome(&unhex(&sample)));
    let outcomes: Vec<_> = samples.into_iter().map(entry).collect();
    goldens_file::check(Path::new("../tests/goldens/decoded-commands.txt"), &LINES, &outcomes);
}
