//! Lets processes that know of each other choose which of them holds a lease.

use std::time::Duration;

use tokio::time::Instant;

/// Tells one process its position among those that could hold one lease. Its methods are called often, and must not
/// block.
///
/// A preference only decides who asks for the lease, and when. The cluster still grants it to one holder at a time,
/// even if the processes disagree, or if some of them have no preference.
pub trait Preference: Sync {
    /// Returns 0 for the preferred process, which asks for the lease often. The others take it only if it stays free
    /// or expired, and check less often the higher their rank is. `None` means that the order is unknown: the process
    /// then asks as if it had no preference.
    fn rank(&self) -> Option<u32>;

    /// Returns true if the preferred process is another one, and has reported [`LeaseStatus::Waiting`]. A holder then
    /// finishes the changes that it has begun, acknowledges them, and gives the lease back.
    fn is_awaited(&self) -> bool;

    /// Returns the time of a holder's next renewal, which is `due` one `interval` after the last. Processes that choose
    /// the same times share log entries. A time after `due` is ignored.
    fn renewal_time(&self, due: Instant, _interval: Duration) -> Instant {
        due
    }

    /// Receives this process's status, repeatedly.
    fn report(&self, status: LeaseStatus);
}

/// Status of a process that could hold a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LeaseStatus {
    /// The process holds the lease.
    Holding,
    /// The process is preferred and reaches the shard, but another one holds the lease.
    Waiting,
    /// The process is not preferred, or has no answer from the shard.
    Idle,
}
