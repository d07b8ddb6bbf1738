//! The file `history`, by which machines recognise a copy of the folder that is older than they are.
//!
//! The file has one line, a *mark*, for each state of the folder. A machine keeps the mark of the state that last
//! changed it, and refuses a folder whose history lacks that mark.
//!
//! Invariants:
//! - A mark is on this disk before any machine gets it, so an interruption never makes the right folder look old.
//! - A mark is a hash of the state and of the mark before it. Copies of a folder agree until they make different changes.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::Path;

use anyhow::Context as _;
use rowlock_cluster_admin::certs::write_secret;
use sha2::{Digest as _, Sha256};

const MARK_BYTES: usize = 12;

/// The marks of a folder, oldest first. A stored folder may have none.
#[derive(Clone, Debug, Default)]
pub struct History(Vec<String>);

impl History {
    /// The name in the cluster's folder, and in that of each machine.
    pub const FILE: &str = "history";

    pub fn read(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join(Self::FILE);
        match fs::read_to_string(&path) {
            Ok(text) => Ok(Self(text.lines().map(str::to_owned).collect())),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
        }
    }

    /// Adds a mark to a folder's history, unless its newest one stands for this state already.
    pub fn extend(dir: &Path, state: &str) -> anyhow::Result<Self> {
        let mut history = Self::read(dir)?;
        if history.ends_with(state) {
            return Ok(history);
        }

        let mark = mark_after(history.0.last(), state);
        history.0.push(mark);
        write_secret(&dir.join(Self::FILE), &history.text())?;
        File::open(dir).and_then(|it| it.sync_all()).context("sync the folder")?;
        Ok(history)
    }

    pub fn contains(&self, mark: &str) -> bool {
        self.0.iter().any(|it| it == mark)
    }

    pub fn newest(&self) -> Option<&str> {
        self.0.last().map(String::as_str)
    }

    pub fn text(&self) -> String {
        self.0.iter().map(|mark| format!("{mark}\n")).collect()
    }

    pub(super) fn ends_with(&self, state: &str) -> bool {
        self.0.split_last().is_some_and(|(last, before)| *last == mark_after(before.last(), state))
    }
}

fn mark_after(previous: Option<&String>, state: &str) -> String {
    let previous = previous.map_or("", String::as_str);
    let hash = Sha256::digest(format!("{previous}\n{state}"));
    hex::encode(&hash[..MARK_BYTES])
}
