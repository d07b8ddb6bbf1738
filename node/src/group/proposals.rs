//! Lets the proposers of one node make their entries at the same moment.
//!
//! Entries that begin together travel in one message to each follower, and share a sync on every node. Their callers are
//! then answered together, so the next entries tend to begin together too.
//!
//! A proposer waits here only while `gather.rs` wants it to wait for more commands anyway, and no longer than that.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;

/// The entries that a node's proposers have in flight. All of them run on the Raft thread.
#[derive(Debug, Default)]
pub struct Proposals {
    in_flight: AtomicUsize,
    began: Notify,
    all_ended: Notify,
}

/// Counts an entry as in flight until it is dropped.
#[derive(Debug)]
pub struct InFlight<'a>(&'a Proposals);

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        if self.0.in_flight.fetch_sub(1, Ordering::Relaxed) == 1 {
            self.0.all_ended.notify_waiters();
        }
    }
}

impl Proposals {
    /// Notes that an entry begins, and ends the waits of the other proposers.
    pub fn begin(&self) -> InFlight<'_> {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        self.began.notify_waiters();
        InFlight(self)
    }

    /// Waits until another proposer begins an entry.
    pub(super) async fn until_one_begins(&self) {
        self.began.notified().await;
    }

    /// Waits until no entry is in flight.
    pub(super) async fn until_all_have_ended(&self) {
        let all_ended = self.all_ended.notified();
        if self.in_flight.load(Ordering::Relaxed) > 0 {
            all_ended.await;
        }
    }
}
