//! The mark: a record, outside the database, of how much the database must contain (decision 0098).
//!
//! Checksums find wrong bytes, but not missing ones. A write-ahead log that was cut short looks like one that a crash
//! has torn, and a replica that voted with it could elect a leader that lacks acknowledged entries (P3).
//!
//! ```text
//!   sync     read the engine's sequence ──> sync its log ──> write the mark ──> acknowledge
//!   opening  read the mark ──> open read-only ──> compare ──> open for writing        inspect.rs, gaps.rs
//!   running  once a second: are the files still there? ──> sync the mark              keeper.rs
//! ```
//!
//! Invariant: the mark may lag, but it never leads. It names only what is durable already, so it needs no sync of its
//! own before an acknowledgement. After a killed process it is exact. After a power cut it is only older, and so puts no
//! sound store in doubt.
//!
//! A store that has had a mark, and lacks a valid one of its own, is in doubt. The mark and the end of the log are the two
//! things that a node wrote last, so one accident is likely to take both.

#[cfg(feature = "rocksdb")]
pub(crate) mod file;
#[cfg(feature = "rocksdb")]
pub(crate) mod gaps;
#[cfg(feature = "rocksdb")]
pub(crate) mod inspect;
#[cfg(feature = "rocksdb")]
pub(crate) mod keeper;
#[cfg(feature = "rocksdb")]
pub(crate) mod logs;
#[cfg(feature = "rocksdb")]
mod seen;

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

use rowlock_core::fault_injection::{Bug, is_injected};
use rowlock_proto::ids::NodeId;

use crate::engine::doubt::Doubt;
use crate::engine::fault::Disk;

const UPKEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Selects whether a store keeps and checks a mark.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Marking {
    /// For copies and scratch stores, which never vote.
    #[default]
    Off,
    /// The store opens only if it has all that its mark names.
    Checked,
    /// An operator has accepted the store as it is, and it gets a new mark.
    Accepted,
}

/// A lower bound of what a store has synced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Mark {
    pub incarnation: u64,
    /// See [`super::Engine::sequence`].
    pub sequence: u64,
    /// Tells apart the oldest stores, which all have the incarnation 0. `None` in a mark of release 0.3.0.
    pub node: Option<NodeId>,
}

impl Mark {
    /// Checks a store that has this incarnation, if any, and ends at `sequence`.
    pub(crate) fn check(self, incarnation: Option<u64>, sequence: u64) -> Result<(), Doubt> {
        if is_injected(Bug::MarkIgnored) {
            return Ok(());
        }

        match incarnation {
            None => Err(Doubt::Emptied),
            Some(incarnation) if incarnation != self.incarnation => Err(Doubt::MarkLost),
            Some(_) if sequence < self.sequence => {
                Err(Doubt::BelowMark { found: sequence, marked: self.sequence })
            }
            Some(_) => Ok(()),
        }
    }
}

/// A write-ahead log was taken from under the open store, and the disk has no room for the flush that saves it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LostLog {
    /// Free space at which the flush begins.
    pub needed_bytes: u64,
    /// A copy has taken the log's place. Otherwise its writes are lost if the process ends.
    pub is_copied: bool,
}

/// The thread that calls [`super::Engine::secure_mark`]. Dropping this ends it.
#[derive(Debug)]
pub(crate) struct Upkeep {
    /// Dropping the sender ends the thread.
    stop: Option<mpsc::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl Upkeep {
    pub(crate) fn start(disk: Disk) -> std::io::Result<Self> {
        let (stop, stopped) = mpsc::channel();
        let thread = std::thread::Builder::new().name("mark".to_owned()).spawn(move || {
            while stopped.recv_timeout(UPKEEP_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                // The fault is recorded in `disk`, where the node sees it.
                if disk.secure_mark().is_err() {
                    return;
                }
            }
        })?;

        Ok(Self { stop: Some(stop), thread: Some(thread) })
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        self.stop = None;
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}
