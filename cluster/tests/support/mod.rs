//! Runs the programs for `tests/it` and `tests/system`.
#![allow(dead_code, reason = "each of the two test binaries uses a part")]

pub(crate) mod node;
pub(crate) mod playground;
#[path = "../../../node/tests/it/ports.rs"]
pub(crate) mod ports;
pub(crate) mod shop;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// Runs `rowctl` to its end.
pub(crate) fn rowctl(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_rowctl")).args(args).output().unwrap()
}

/// Returns the path of a binary that was built beside `rowctl`.
pub(crate) fn beside(name: &str) -> PathBuf {
    Path::new(env!("CARGO_BIN_EXE_rowctl")).with_file_name(name)
}

/// Fails unless the servers were built there too. Cargo builds only this package's own binary for its tests.
pub(crate) fn require_servers() {
    for path in ["rowlock-node", "rowlock-api"].map(beside) {
        assert!(path.is_file(), "{} is missing: run `make build`", path.display());
    }
}

/// Returns a client that reuses no connection. Tests block their runtime while they run programs, so a pool would not
/// notice that the server has closed an idle one.
pub(crate) fn http_client() -> reqwest::Client {
    rowlock_cluster::socket::http().pool_max_idle_per_host(0).build().unwrap()
}
