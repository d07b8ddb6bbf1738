//! Tests of the program itself. Those of the library are in `node/test-suite`.
//!
//! `cargo test` builds a package's program only if it has such a test, and the tests of other packages start this one.
#![cfg(test)]

use std::process::Command;

use rowlock_testing::run;

#[test]
fn program_starts_and_prints_its_version() {
    let output = run(Command::new(env!("CARGO_BIN_EXE_rowlock-node")).arg("--version")).exits(0);

    let expected = format!("rowlock-node {} (", env!("CARGO_PKG_VERSION"));
    assert!(output.stdout.starts_with(&expected), "{}", output.stdout);
}
