//! The values that a caller gets for the golden wire bytes of every kind of change.

#[path = "../../../raft-store/core/tests/it/goldens/file.rs"]
#[expect(dead_code, reason = "this test writes no bytes")]
mod goldens_file;

use std::path::Path;

use rowlock_client::types::Change;

use self::goldens_file::{LINES, unhex};

/// The node's tests write this file.
const WIRE: &str = "../node/tests/goldens/wire-changes.txt";
const DECODED: &str = "tests/it/decoded_changes.txt";

#[test]
fn golden_wire_bytes_decode_to_their_golden_changes() {
    let wire = goldens_file::read(Path::new(WIRE), &LINES);
    assert!(!wire.is_empty(), "{WIRE} is missing");
    let decode = |(name, bytes): (String, String)| {
        let change = Change::decode(&unhex(&bytes)).expect(&name);
        (name, format!("{:?}", Change { encoded: None, ..change }))
    };
    let decoded: Vec<_> = wire.into_iter().map(decode).collect();
    goldens_file::check(Path::new(DECODED), &LINES, &decoded);
}
