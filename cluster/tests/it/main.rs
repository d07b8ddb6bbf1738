//! `rowctl` as its users run it.
#![cfg(test)]

mod access;
mod analytics;
mod archive;
mod backup;
mod booking_lifecycle;
mod box_office;
mod compose;
mod conventions;
mod damaged_replica;
mod diagnosis;
mod full_disk;
mod growing;
mod imports;
mod kubernetes;
mod lost_majority;
mod members;
mod money;
mod node;
mod package;
mod playground;
mod point_in_time;
#[path = "../../../node/tests/it/ports.rs"]
mod ports;
mod publish;
#[path = "../../../api-server/tests/it/redis.rs"]
mod redis;
mod restore;
mod restored;
mod schema;
mod season;
mod shared_limits;
mod shop;
mod sizing;
mod slow_node;
mod tables;
mod tls_migration;
mod upgrade;
mod usage;
mod user_lists;
mod zones;

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// Runs `rowctl` to its end.
fn rowctl(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_rowctl")).args(args).output().unwrap()
}

/// Returns the path of a binary that was built beside `rowctl`.
fn beside(name: &str) -> PathBuf {
    Path::new(env!("CARGO_BIN_EXE_rowctl")).with_file_name(name)
}

/// Fails unless the servers were built there too. Cargo builds only this package's own binary for its tests.
fn require_servers() {
    for path in ["rowlock-node", "rowlock-api"].map(beside) {
        assert!(path.is_file(), "{} is missing: run `make build`", path.display());
    }
}

/// Returns a client that reuses no connection. Tests block their runtime while they run programs, so a pool would not
/// notice that the server has closed an idle one.
fn http_client() -> reqwest::Client {
    rowlock_cluster::socket::http().pool_max_idle_per_host(0).build().unwrap()
}
