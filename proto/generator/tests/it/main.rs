//! Compares the committed code with what `build.rs` has generated.
#![cfg(test)]

use std::fs;

const GENERATED: &str = include_str!(concat!(env!("OUT_DIR"), "/rowlock.v1.rs"));
const COMMITTED: &str = "../generated/rowlock.v1.rs";

#[test]
fn committed_code_matches_the_proto_files() {
    // Writing the same text again would make every crate stale.
    if fs::read_to_string(COMMITTED).is_ok_and(|committed| committed == GENERATED) {
        return;
    }

    assert!(
        std::env::var_os("UPDATE").is_some(),
        "proto/generated is out of date; run `UPDATE=1 cargo test -p rowlock-proto-generator`"
    );
    fs::write(COMMITTED, GENERATED).unwrap();
}
