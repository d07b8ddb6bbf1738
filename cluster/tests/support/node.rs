//! Nodes that tests start by hand, outside a playground.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::beside;
use crate::support::playground::PATIENCE;

/// A node's process, which is killed when this is dropped.
pub(crate) struct Node(Child);

impl Node {
    /// Starts a node in the parent folder of `data`. Its log is beside `data`, with the ending `.log`.
    pub(crate) fn start<'a>(flags: impl IntoIterator<Item = &'a str>, data: &Path) -> Self {
        let log = File::options().create(true).append(true).open(data.with_extension("log"));
        let mut command = Command::new(beside("rowlock-node"));
        command.args(flags).arg("--data").arg(data).current_dir(data.parent().unwrap());
        Self(command.stdout(Stdio::null()).stderr(log.unwrap()).spawn().unwrap())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// Waits for a line of a log that has all of `parts`.
pub(crate) fn logged(log: &Path, parts: &[&str]) {
    let (began, text) = (Instant::now(), || std::fs::read_to_string(log).unwrap());
    while !text().lines().any(|line| parts.iter().all(|part| line.contains(part))) {
        assert!(began.elapsed() < PATIENCE, "{parts:?} is not in the log: {}", text());
        std::thread::sleep(Duration::from_millis(20));
    }
}
